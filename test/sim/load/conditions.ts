/**
 * Register writes conditional on value, revision or existence. Some read first and use the result
 * in a second operation.
 */
import type { Reply } from '../../../src/common/reply.js';
import type { HistoryOut } from '../../../src/tools/verify/history.js';
import type { Draft, Load } from './load.js';
import type { Mix } from './mixes.js';
import {
  commandOf,
  contentOf,
  countOf,
  execOf,
  itemOf,
  type Operation,
  partOf,
  read,
  write,
  writtenOf,
} from './operation.js';
import { mgetOf } from './strings.js';

const setIfEqual: Draft = (load) => {
  const key = load.key('r');
  const [old, value] = [load.expected(key), load.fresh()];
  const lines = [{ op: 'cas', key, args: [old, value], out: writtenOf }];
  return write('set IFEQ', commandOf('set', [key, value, 'IFEQ', old]), { lines });
};

/** Values are unique, so comparing revisions is equivalent to compare-and-set on the value. */
const setIfRevision: Draft = (load) => {
  const key = load.key('r');
  const setNext = (revision: number, old: string | null): Operation => {
    const value = load.fresh();
    const line = { key, out: writtenOf };
    const lines =
      old === null
        ? [{ ...line, op: 'set', args: [value, 'NX'] }]
        : [{ ...line, op: 'cas', args: [old, value] }];
    return write('set IFREV', commandOf('set', [key, value, 'IFREV', String(revision)]), { lines });
  };
  return read('get', commandOf('get', [key]), {
    lines: [{ op: 'get', key, args: [], out: itemOf }],
    learn: (reply) => {
      const old = contentOf(reply) ?? null;
      const revision = reply.kind === 'item' ? reply.revision : 0;
      load.plan(() => setNext(revision, old));
      return null;
    },
  });
};

/** Modeled as a read plus a delete. */
const getdel: Draft = (load) => {
  const key = load.key('r');
  const deleted = ({ kind }: Reply): HistoryOut => ({ applied: kind === 'item' });
  const lines = [
    { op: 'get', key, args: [], out: itemOf },
    { op: 'del', key, args: [], out: deleted },
  ];
  return write('getdel', commandOf('getdel', [key]), { lines });
};

const incrfloat: Draft = (load) => {
  const [key, by] = [load.key('n'), String(1 + load.below(9))];
  const out = (reply: Reply): HistoryOut => ({ value: contentOf(reply) ?? null });
  const lines = [{ op: 'incr', key, args: [by], out }];
  return write('incrfloat', commandOf('incrfloat', [key, by]), { lines });
};

const COPIES = ['d0', 'd1', 'd2'];

/** Copies a register into a separate key family, where values may repeat. */
const dump: Draft = (load) => {
  const [from, to] = [load.key('r'), load.pick(COPIES)];
  const restore = (value: string, payload: Uint8Array): Operation => {
    const { code, args, database } = commandOf('restore', [to, '', 'REPLACE']);
    const command = { code, database, args: args.map((arg, at) => (at === 1 ? payload : arg)) };
    const lines = [{ op: 'set', key: to, args: [value], out: () => ({ applied: true }) }];
    return write('restore', command, { lines });
  };
  const commands = [commandOf('get', [from]), commandOf('dump', [from])];
  return write('exec of get and dump', execOf(commands), {
    learn: (reply) => {
      const [value, payload] = [contentOf(partOf(reply, 0)), partOf(reply, 1)];
      if (typeof value === 'string' && payload?.kind === 'bytes') {
        load.plan(() => restore(value, payload.bytes));
      }
      return null;
    },
  });
};

// Pairs of registers in the same shard.

const TAGS = 3;
const pairOf = (at: number): string[] => [`{u${at}}a`, `{u${at}}b`];

/** A no-op reply does not reveal which of the two keys existed. */
const msetnx: Draft = (load) => {
  const pairs = pairOf(load.below(TAGS)).map((key) => [key, load.name()] as const);
  const out = (reply: Reply): HistoryOut | null =>
    countOf(reply) === 1 ? { applied: true } : null;
  const lines = pairs.map(([key, value]) => ({ op: 'set', key, args: [value, 'NX'], out }));
  return write('msetnx', commandOf('msetnx', pairs.flat()), { lines });
};

const mdel: Draft = (load) => {
  const keys = pairOf(load.below(TAGS));
  const out = (reply: Reply): HistoryOut => {
    const count = countOf(reply);
    return count === 1 ? {} : { applied: count === keys.length };
  };
  const lines = keys.map((key) => ({ op: 'del', key, args: [], out }));
  return write('mdel', commandOf('mdel', keys), { lines });
};

const MIX_OF_CONDITIONS: Mix = [
  [16, setIfEqual],
  [34, setIfRevision],
  [46, getdel],
  [56, incrfloat],
  [70, dump],
  [82, msetnx],
  [89, mdel],
  [96, (load) => mgetOf(pairOf(load.below(TAGS)))],
  [100, () => mgetOf(COPIES)],
];

export const conditions: Draft = (load: Load) => load.from(MIX_OF_CONDITIONS);

export const everyPair = (): Operation[] => [
  mgetOf(COPIES),
  ...Array.from({ length: TAGS }, (_, at) => mgetOf(pairOf(at))),
];

/**
 * Register writes conditional on value, revision or existence. Some read first and use the result
 * in a second operation.
 */
import type { Reply } from '../../../src/api/reply.js';
import type { HistoryOut } from '../../../src/test-tools/verify/history.js';
import {
  buildCommand,
  buildExec,
  itemOut,
  type Operation,
  read,
  replyAt,
  replyCount,
  replyValue,
  write,
  writtenOut,
} from './operation.js';
import { buildMget } from './strings.js';
import type { Mix, OperationGenerator, Workload } from './workload.js';

const setIfEqual: OperationGenerator = (workload) => {
  const key = workload.key('r');
  const [old, value] = [workload.lastSeen(key), workload.paddedValue()];
  const lines = [{ op: 'cas', key, args: [old, value], out: writtenOut }];
  return write('set IFEQ', buildCommand('set', [key, value, 'IFEQ', old]), { lines });
};

/** Values are unique, so comparing revisions is equivalent to compare-and-set on the value. */
const setIfRevision: OperationGenerator = (workload) => {
  const key = workload.key('r');
  const setNext = (revision: number, old: string | null): Operation => {
    const value = workload.paddedValue();
    const line = { key, out: writtenOut };
    const lines =
      old === null
        ? [{ ...line, op: 'set', args: [value, 'NX'] }]
        : [{ ...line, op: 'cas', args: [old, value] }];
    return write('set IFREV', buildCommand('rkv.set', [key, value, 'IFREV', String(revision)]), {
      lines,
    });
  };
  return read('get', buildCommand('rkv.get', [key]), {
    lines: [{ op: 'get', key, args: [], out: (reply) => itemOut(replyAt(reply, 0) ?? null) }],
    onReply: (reply) => {
      const old = replyValue(replyAt(reply, 0)) ?? null;
      const revision = replyCount(replyAt(reply, 1)) ?? 0;
      workload.setFollowUp(() => setNext(revision, old));
      return null;
    },
  });
};

/** Modeled as a read plus a delete. */
const getdel: OperationGenerator = (workload) => {
  const key = workload.key('r');
  const deleted = (reply: Reply): HistoryOut => ({ applied: reply !== null });
  const lines = [
    { op: 'get', key, args: [], out: itemOut },
    { op: 'del', key, args: [], out: deleted },
  ];
  return write('getdel', buildCommand('getdel', [key]), { lines });
};

const incrfloat: OperationGenerator = (workload) => {
  const [key, by] = [workload.key('n'), String(1 + workload.below(9))];
  const out = (reply: Reply): HistoryOut => ({ value: replyValue(reply) ?? null });
  const lines = [{ op: 'incr', key, args: [by], out }];
  return write('incrfloat', buildCommand('incrbyfloat', [key, by]), { lines });
};

const COPIES = ['d0', 'd1', 'd2'];

/** Copies a register into a separate key family, where values may repeat. */
const dump: OperationGenerator = (workload) => {
  const [from, to] = [workload.key('r'), workload.pick(COPIES)];
  const restore = (value: string, payload: string): Operation => {
    const command = buildCommand('restore', [to, '0', payload, 'REPLACE']);
    const lines = [{ op: 'set', key: to, args: [value], out: () => ({ applied: true }) }];
    return write('restore', command, { lines });
  };
  const commands = [buildCommand('get', [from]), buildCommand('dump', [from])];
  return write('exec of get and dump', buildExec(commands), {
    onReply: (reply) => {
      const [value, payload] = [replyValue(replyAt(reply, 0)), replyValue(replyAt(reply, 1))];
      if (typeof value === 'string' && typeof payload === 'string') {
        workload.setFollowUp(() => restore(value, payload));
      }
      return null;
    },
  });
};

// Pairs of registers in the same shard.

const TAGS = 3;
const keyPair = (index: number): string[] => [`{u${index}}a`, `{u${index}}b`];

/** A no-op reply does not reveal which of the two keys existed. */
const msetnx: OperationGenerator = (workload) => {
  const pairs = keyPair(workload.below(TAGS)).map((key) => [key, workload.uniqueValue()] as const);
  const out = (reply: Reply): HistoryOut | null =>
    replyCount(reply) === 1 ? { applied: true } : null;
  const lines = pairs.map(([key, value]) => ({ op: 'set', key, args: [value, 'NX'], out }));
  return write('msetnx', buildCommand('msetnx', pairs.flat()), { lines });
};

const mdel: OperationGenerator = (workload) => {
  const keys = keyPair(workload.below(TAGS));
  const out = (reply: Reply): HistoryOut => {
    const count = replyCount(reply);
    return count === 1 ? {} : { applied: count === keys.length };
  };
  const lines = keys.map((key) => ({ op: 'del', key, args: [], out }));
  return write('mdel', buildCommand('del', keys), { lines });
};

const CONDITION_MIX: Mix = [
  [16, setIfEqual],
  [34, setIfRevision],
  [46, getdel],
  [56, incrfloat],
  [70, dump],
  [82, msetnx],
  [89, mdel],
  [96, (workload) => buildMget(keyPair(workload.below(TAGS)))],
  [100, () => buildMget(COPIES)],
];

export const conditions: OperationGenerator = (workload: Workload) =>
  workload.sample(CONDITION_MIX);

export const readAllPairs = (): Operation[] => [
  buildMget(COPIES),
  ...Array.from({ length: TAGS }, (_, index) => buildMget(keyPair(index))),
];

/**
 * Hash operations. In `h` hashes, fields change individually and the checker treats each field as a
 * key. A `w` hash is always written whole, with one value in all fields (or replaced by a string),
 * and counts as one key; mixed values or missing fields indicate a fractured read. Odd-numbered
 * hashes are in database 1, which is flushed occasionally.
 */
import type { Reply } from '../../../src/common/reply.js';
import type { Command } from '../../../src/common/request.js';
import type { HistoryOut } from '../../../src/tools/verify/history.js';
import type { Draft, Load } from './load.js';
import type { Mix } from './mixes.js';
import {
  commandOf,
  contentOf,
  countOf,
  deletedOf,
  execOf,
  fieldsOf,
  inside,
  type Line,
  latin1,
  numberOf,
  type Operation,
  partOf,
  read,
  write,
  writtenOf,
} from './operation.js';
import { everyTimedHash, timedDeletes } from './timed-hashes.js';

const HASHES = 4;
/** String and counter fields of `h` hashes. */
const VALUES = ['f0', 'f1', 'f2', 'f3', 'f4'];
const NUMBERS = ['n0', 'n1'];
const FIELDS = [...VALUES, ...NUMBERS];
/** Fields of `w` hashes. */
const WHOLE = Array.from({ length: 9 }, (_, at) => `w${at}`);

/** The last character of a hash's name is its number. */
export const databaseOf = (key: string): number => Number(key.slice(-1)) % 2;
export const FLUSHED = 1;

const hashCommand = (name: string, key: string, ...args: readonly string[]): Command =>
  commandOf(name, [key, ...args], databaseOf(key));

const hash = (load: Load, family: string): string => family + load.below(HASHES);

const some = (load: Load, fields: readonly string[]): string[] => [
  ...new Set(Array.from({ length: 1 + load.below(3) }, () => load.pick(fields))),
];

// Per-field operations.

/** A count reply determines each field's result only if it is zero or the number of fields. */
function forAll(reply: Reply, count: number): 'none' | 'all' | null {
  const found = countOf(reply);
  return found === 0 ? 'none' : found === count ? 'all' : null;
}

/**
 * Infers prior existence from an HSET reply: new fields act like SET NX, existing ones like SET XX.
 */
const presence =
  (count: number) =>
  (reply: Reply): string[] => {
    const fresh = forAll(reply, count);
    return fresh === null ? [] : [fresh === 'all' ? 'NX' : 'XX'];
  };

const ofReply =
  (seen: (reply: Reply) => string | null | undefined) =>
  (reply: Reply): HistoryOut => {
    const value = seen(reply);
    return value === undefined ? {} : { value };
  };

const readLine = (
  key: string,
  field: string,
  seen: (reply: Reply) => string | null | undefined,
): Line => ({ op: 'get', key: `${key}/${field}`, args: [], out: ofReply(seen) });

const hset: Draft = (load) => {
  const key = hash(load, 'h');
  const pairs = some(load, VALUES).map((field) => [field, load.fresh()] as const);
  const words = presence(pairs.length);
  const lines = pairs.map(([field, value]) => ({
    op: 'set',
    key: `${key}/${field}`,
    args: [value],
    words,
    out: (): HistoryOut => ({ applied: true }),
  }));
  return write('hset', hashCommand('hset', key, ...pairs.flat()), { lines });
};

const hsetnx: Draft = (load) => {
  const [key, field, value] = [hash(load, 'h'), load.pick(VALUES), load.fresh()];
  const line = { op: 'set', key: `${key}/${field}`, args: [value, 'NX'], out: deletedOf };
  return write('hsetnx', hashCommand('hsetnx', key, field, value), { lines: [line] });
};

const hincrby: Draft = (load) => {
  const [key, field, by] = [hash(load, 'h'), load.pick(NUMBERS), String(1 + load.below(9))];
  const line = { op: 'incr', key: `${key}/${field}`, args: [by], out: numberOf };
  return write('hincrby', hashCommand('hincrby', key, field, by), { lines: [line] });
};

const hincrbyfloat: Draft = (load) => {
  const [key, field, by] = [hash(load, 'h'), load.pick(NUMBERS), String(1 + load.below(9))];
  const line = { op: 'incr', key: `${key}/${field}`, args: [by], out: ofReply(contentOf) };
  const command = hashCommand('hincrbyfloat', key, field, by);
  return write('hincrbyfloat', command, { lines: [line] });
};

const hget: Draft = (load) => {
  const [key, field] = [hash(load, 'h'), load.pick(FIELDS)];
  const lines = [readLine(key, field, contentOf)];
  return read('hget', hashCommand('hget', key, field), { lines });
};

const hmget: Draft = (load) => {
  const key = hash(load, 'h');
  const fields = some(load, FIELDS);
  const lines = fields.map((field, at) =>
    readLine(key, field, (reply) => contentOf(partOf(reply, at))),
  );
  return read('hmget', hashCommand('hmget', key, ...fields), { lines });
};

const allFields = (key: string): Operation => {
  const lines = FIELDS.map((field) =>
    readLine(key, field, (reply) => {
      const found = fieldsOf(reply);
      return found === null ? undefined : (found.get(field) ?? null);
    }),
  );
  return read('hgetall', hashCommand('hgetall', key), { lines });
};

const deleteLines = (key: string, fields: readonly string[]): Line[] =>
  fields.map((field) => ({
    op: 'del',
    key: `${key}/${field}`,
    args: [],
    out: (reply) => {
      const found = forAll(reply, fields.length);
      return found === null ? {} : { applied: found === 'all' };
    },
  }));

const hdel: Draft = (load) => {
  const key = hash(load, 'h');
  const fields = some(load, FIELDS);
  const lines = deleteLines(key, fields);
  return write('hdel', hashCommand('hdel', key, ...fields), { lines });
};

/** Modeled as a read plus a delete of each field. */
const hgetdel: Draft = (load) => {
  const key = hash(load, 'h');
  const fields = some(load, FIELDS);
  const lines = fields.flatMap((field, at): Line[] => {
    const seen = (reply: Reply) => contentOf(partOf(reply, at));
    const out = (reply: Reply): HistoryOut => ({ applied: seen(reply) !== null });
    return [readLine(key, field, seen), { op: 'del', key: `${key}/${field}`, args: [], out }];
  });
  return write('hgetdel', hashCommand('hgetdel', key, ...fields), { lines });
};

/** A reply of 0 means that every field was absent; 1 says nothing about any single field. */
const delFields: Draft = (load) => {
  const key = hash(load, 'h');
  const lines = deleteLines(key, FIELDS).map((line) => ({
    ...line,
    out: (reply: Reply): HistoryOut => (countOf(reply) === 0 ? { applied: false } : {}),
  }));
  return write('del of a hash', hashCommand('del', key), { lines });
};

// Whole-hash operations.

const everyField = (value: string): string[] => WHOLE.flatMap((field) => [field, value]);

/**
 * Returns the common value of all fields, null if absent, or undefined for a fractured or non-hash
 * reply.
 */
function wholeOf(reply: Reply | undefined): string | null | undefined {
  const found = fieldsOf(reply);
  if (found === null) return undefined;
  if (found.size === 0) return null;
  const values = new Set(found.values());
  return found.size === WHOLE.length && values.size === 1 ? [...values][0] : undefined;
}

function tornHash(reply: Reply | undefined): string | null {
  if (fieldsOf(reply) === null || wholeOf(reply) !== undefined) return null;
  const fields = [...(fieldsOf(reply) ?? [])].map(([name, value]) => `${name}=${value}`);
  return `${fields.length} of ${WHOLE.length} fields: ${fields.join(' ')}`;
}

/** The count must be zero or all fields. */
function tornCount(reply: Reply | undefined): string | null {
  const count = countOf(reply);
  if (count === null || count === 0 || count === WHOLE.length) return null;
  return `${count} of ${WHOLE.length} fields`;
}

const applied = (): HistoryOut => ({ applied: true });
const wholeLine = (key: string, op: string, args: readonly string[], out: Line['out']): Line => ({
  op,
  key,
  args,
  out,
});

const setWhole: Draft = (load) => {
  const [key, value] = [hash(load, 'w'), load.name()];
  const words = presence(WHOLE.length);
  const lines = [{ ...wholeLine(key, 'set', [value], applied), words }];
  const command = hashCommand('hset', key, ...everyField(value));
  return write('hset of all fields', command, { lines, torn: tornCount });
};

const replaceWhole: Draft = (load) => {
  const [key, value] = [hash(load, 'w'), load.name()];
  const commands = [hashCommand('del', key), hashCommand('hset', key, ...everyField(value))];
  const words = (reply: Reply): string[] => [countOf(partOf(reply, 0)) === 0 ? 'NX' : 'XX'];
  const lines = [{ ...wholeLine(key, 'set', [value], inside(1, applied)), words }];
  const torn = (reply: Reply): string | null => {
    const added = countOf(partOf(reply, 1));
    return added === null || added === WHOLE.length ? null : `${added} fields are new after DEL`;
  };
  return write('exec of del and hset', execOf(commands), { lines, torn });
};

const setOver: Draft = (load) => {
  const [key, value] = [hash(load, 'w'), load.name()];
  const lines = [wholeLine(key, 'set', [value], writtenOf)];
  return write('set over a hash', hashCommand('set', key, value), { lines });
};

const delWhole: Draft = (load) => {
  const key = hash(load, 'w');
  const lines = [wholeLine(key, 'del', [], deletedOf)];
  return write('del of a hash', hashCommand('del', key), { lines });
};

const hdelWhole: Draft = (load) => {
  const key = hash(load, 'w');
  const out = (reply: Reply): HistoryOut => ({ applied: countOf(reply) !== 0 });
  const lines = [wholeLine(key, 'del', [], out)];
  return write('hdel of all fields', hashCommand('hdel', key, ...WHOLE), {
    lines,
    torn: tornCount,
  });
};

const readWhole = (key: string): Operation => {
  const lines = [wholeLine(key, 'get', [], ofReply(wholeOf))];
  return read('hgetall', hashCommand('hgetall', key), { lines, torn: tornHash });
};

/** A single page covers all fields. */
const scanWhole: Draft = (load) => {
  const key = hash(load, 'w');
  const page = (reply: Reply): Reply =>
    reply.kind === 'list' ? { kind: 'list', items: reply.items.slice(1) } : reply;
  const lines = [wholeLine(key, 'get', [], (reply) => ofReply(wholeOf)(page(reply)))];
  const torn = (reply: Reply): string | null => tornHash(page(reply));
  return read('hscan', hashCommand('hscan', key, 'COUNT', '100'), { lines, torn });
};

const hlen: Draft = (load) => {
  const key = hash(load, 'w');
  const out = (reply: Reply): HistoryOut => ({ found: countOf(reply) !== 0 });
  const lines = [wholeLine(key, 'exists', [], out)];
  return read('hlen', hashCommand('hlen', key), { lines, torn: tornCount });
};

/** WATCH, HGETALL, MULTI, DEL, HSET, EXEC: a compare-and-set on the whole hash. */
const watchWhole: Draft = (load) => {
  const key = hash(load, 'w');
  let revision = 0;
  let seen: string | null | undefined;
  const exec = (): Operation => {
    const value = load.name();
    const commands = [hashCommand('del', key), hashCommand('hset', key, ...everyField(value))];
    const watched = [{ database: databaseOf(key), key: latin1(key), revision }];
    const line =
      typeof seen === 'string'
        ? wholeLine(key, 'cas', [seen, value], inside(1, applied))
        : wholeLine(key, 'set', [value, 'NX'], inside(1, applied));
    const learn = ({ kind }: Reply): string =>
      kind === 'null' ? 'exec: aborted by watch' : 'exec: committed with watch';
    return write('exec with watch', execOf(commands, watched), { lines: [line], learn });
  };
  const look = (): Operation => ({
    ...readWhole(key),
    learn: (reply) => {
      seen = wholeOf(reply);
      if (seen !== undefined) load.plan(exec);
      return null;
    },
  });
  return read('rev', hashCommand('rev', key), {
    learn: (reply) => {
      revision = countOf(partOf(reply, 0)) ?? 0;
      load.plan(look);
      return null;
    },
  });
};

// Whole-database operations.

const ODD = Array.from({ length: HASHES }, (_, at) => at).filter((at) => at % 2 === FLUSHED);

const flush: Draft = () => {
  const none = (): HistoryOut => ({});
  const lines = ODD.flatMap((at) => [
    wholeLine(`w${at}`, 'del', [], none),
    ...FIELDS.map((field) => wholeLine(`h${at}/${field}`, 'del', [], none)),
  ]);
  const dues = timedDeletes(ODD);
  return write('flush', commandOf('flush', [], FLUSHED), { lines, dues });
};

const MIX_OF_HASHES: Mix = [
  [12, hset],
  [15, hsetnx],
  [22, hincrby],
  [24, hincrbyfloat],
  [30, hget],
  [33, hmget],
  [38, (load) => allFields(hash(load, 'h'))],
  [44, hdel],
  [46, hgetdel],
  [50, delFields],
  [61, setWhole],
  [69, replaceWhole],
  [73, setOver],
  [79, delWhole],
  [82, hdelWhole],
  [87, (load) => readWhole(hash(load, 'w'))],
  [89, scanWhole],
  [92, hlen],
  [97, watchWhole],
  [100, flush],
];

export const hashes: Draft = (load) => load.from(MIX_OF_HASHES);

export const everyHash = (): Operation[] => [
  ...Array.from({ length: HASHES }, (_, at) => allFields(`h${at}`)),
  ...Array.from({ length: HASHES }, (_, at) => readWhole(`w${at}`)),
  ...everyTimedHash(),
];

/**
 * Hash operations. In `h` hashes, fields change individually and the checker treats each field as a
 * key. A `w` hash is always written whole, with one value in all fields (or replaced by a string),
 * and counts as one key; mixed values or missing fields indicate a fractured read. Odd-numbered
 * hashes are in database 1, which is flushed occasionally.
 */
import type { Reply } from '../../../src/api/reply.js';
import type { Command } from '../../../src/api/request.js';
import type { HistoryOut } from '../../../src/test-tools/verify/history.js';
import { flushEvents, readAllExpiringHashes } from './expiring-hashes.js';
import {
  buildCommand,
  buildExec,
  deletedOut,
  inExec,
  type Line,
  latin1,
  numberOut,
  type Operation,
  read,
  replyAt,
  replyCount,
  replyFields,
  replyValue,
  watchCounter,
  write,
  writtenOut,
} from './operation.js';
import type { Mix, OperationGenerator, Workload } from './workload.js';

const HASHES = 4;
/** String and counter fields of `h` hashes. */
const VALUES = ['f0', 'f1', 'f2', 'f3', 'f4'];
const NUMBERS = ['n0', 'n1'];
const FIELDS = [...VALUES, ...NUMBERS];
/** Fields of `w` hashes. */
const WHOLE_FIELDS = Array.from({ length: 9 }, (_, index) => `w${index}`);

/** The last character of a hash's name is its number. */
export const databaseForKey = (key: string): number => Number(key.slice(-1)) % 2;
export const FLUSHED_DATABASE = 1;

const hashCommand = (name: string, key: string, ...args: readonly string[]): Command =>
  buildCommand(name, [key, ...args], databaseForKey(key));

const randomHashKey = (workload: Workload, family: string): string =>
  family + workload.below(HASHES);

const randomFields = (workload: Workload, fields: readonly string[]): string[] => [
  ...new Set(Array.from({ length: 1 + workload.below(3) }, () => workload.pick(fields))),
];

// Per-field operations.

/** A count reply determines each field's result only if it is zero or the number of fields. */
function allOrNone(reply: Reply, count: number): 'none' | 'all' | null {
  const found = replyCount(reply);
  return found === 0 ? 'none' : found === count ? 'all' : null;
}

/**
 * Infers prior existence from an HSET reply: new fields act like SET NX, existing ones like SET XX.
 */
const presence =
  (count: number) =>
  (reply: Reply): string[] => {
    const fresh = allOrNone(reply, count);
    return fresh === null ? [] : [fresh === 'all' ? 'NX' : 'XX'];
  };

const toValueOut =
  (seen: (reply: Reply) => string | null | undefined) =>
  (reply: Reply): HistoryOut => {
    const value = seen(reply);
    return value === undefined ? {} : { value };
  };

const readLine = (
  key: string,
  field: string,
  seen: (reply: Reply) => string | null | undefined,
): Line => ({ op: 'get', key: `${key}/${field}`, args: [], out: toValueOut(seen) });

const hset: OperationGenerator = (workload) => {
  const key = randomHashKey(workload, 'h');
  const pairs = randomFields(workload, VALUES).map(
    (field) => [field, workload.paddedValue()] as const,
  );
  const impliedArgs = presence(pairs.length);
  const lines = pairs.map(([field, value]) => ({
    op: 'set',
    key: `${key}/${field}`,
    args: [value],
    impliedArgs,
    out: (): HistoryOut => ({ applied: true }),
  }));
  return write('hset', hashCommand('hset', key, ...pairs.flat()), { lines });
};

const hsetnx: OperationGenerator = (workload) => {
  const [key, field, value] = [
    randomHashKey(workload, 'h'),
    workload.pick(VALUES),
    workload.paddedValue(),
  ];
  const line = { op: 'set', key: `${key}/${field}`, args: [value, 'NX'], out: deletedOut };
  return write('hsetnx', hashCommand('hsetnx', key, field, value), { lines: [line] });
};

const hincrby: OperationGenerator = (workload) => {
  const [key, field, by] = [
    randomHashKey(workload, 'h'),
    workload.pick(NUMBERS),
    String(1 + workload.below(9)),
  ];
  const line = { op: 'incr', key: `${key}/${field}`, args: [by], out: numberOut };
  return write('hincrby', hashCommand('hincrby', key, field, by), { lines: [line] });
};

const hincrbyfloat: OperationGenerator = (workload) => {
  const [key, field, by] = [
    randomHashKey(workload, 'h'),
    workload.pick(NUMBERS),
    String(1 + workload.below(9)),
  ];
  const line = { op: 'incr', key: `${key}/${field}`, args: [by], out: toValueOut(replyValue) };
  const command = hashCommand('hincrbyfloat', key, field, by);
  return write('hincrbyfloat', command, { lines: [line] });
};

const hget: OperationGenerator = (workload) => {
  const [key, field] = [randomHashKey(workload, 'h'), workload.pick(FIELDS)];
  const lines = [readLine(key, field, replyValue)];
  return read('hget', hashCommand('hget', key, field), { lines });
};

const hmget: OperationGenerator = (workload) => {
  const key = randomHashKey(workload, 'h');
  const fields = randomFields(workload, FIELDS);
  const lines = fields.map((field, index) =>
    readLine(key, field, (reply) => replyValue(replyAt(reply, index))),
  );
  return read('hmget', hashCommand('hmget', key, ...fields), { lines });
};

const readAllFields = (key: string): Operation => {
  const lines = FIELDS.map((field) =>
    readLine(key, field, (reply) => {
      const found = replyFields(reply);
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
      const found = allOrNone(reply, fields.length);
      return found === null ? {} : { applied: found === 'all' };
    },
  }));

const hdel: OperationGenerator = (workload) => {
  const key = randomHashKey(workload, 'h');
  const fields = randomFields(workload, FIELDS);
  const lines = deleteLines(key, fields);
  return write('hdel', hashCommand('hdel', key, ...fields), { lines });
};

/** Modeled as a read plus a delete of each field. */
const hgetdel: OperationGenerator = (workload) => {
  const key = randomHashKey(workload, 'h');
  const fields = randomFields(workload, FIELDS);
  const lines = fields.flatMap((field, index): Line[] => {
    const seen = (reply: Reply) => replyValue(replyAt(reply, index));
    const out = (reply: Reply): HistoryOut => ({ applied: seen(reply) !== null });
    return [readLine(key, field, seen), { op: 'del', key: `${key}/${field}`, args: [], out }];
  });
  return write('hgetdel', hashCommand('hgetdel', key, 'FIELDS', String(fields.length), ...fields), {
    lines,
  });
};

/** A reply of 0 means that every field was absent; 1 says nothing about any single field. */
const delFields: OperationGenerator = (workload) => {
  const key = randomHashKey(workload, 'h');
  const lines = deleteLines(key, FIELDS).map((line) => ({
    ...line,
    out: (reply: Reply): HistoryOut => (replyCount(reply) === 0 ? { applied: false } : {}),
  }));
  return write('del of a hash', hashCommand('del', key), { lines });
};

// Whole-hash operations.

const everyField = (value: string): string[] => WHOLE_FIELDS.flatMap((field) => [field, value]);

/**
 * Returns the common value of all fields, null if absent, or undefined for a fractured or non-hash
 * reply.
 */
function uniformValue(reply: Reply | undefined): string | null | undefined {
  const found = replyFields(reply);
  if (found === null) return undefined;
  if (found.size === 0) return null;
  const values = new Set(found.values());
  return found.size === WHOLE_FIELDS.length && values.size === 1 ? [...values][0] : undefined;
}

function checkUniformHash(reply: Reply | undefined): string | null {
  if (replyFields(reply) === null || uniformValue(reply) !== undefined) return null;
  const fields = [...(replyFields(reply) ?? [])].map(([name, value]) => `${name}=${value}`);
  return `${fields.length} of ${WHOLE_FIELDS.length} fields: ${fields.join(' ')}`;
}

/** The count must be zero or all fields. */
function checkFieldCount(reply: Reply | undefined): string | null {
  const count = replyCount(reply);
  if (count === null || count === 0 || count === WHOLE_FIELDS.length) return null;
  return `${count} of ${WHOLE_FIELDS.length} fields`;
}

const applied = (): HistoryOut => ({ applied: true });
const wholeLine = (key: string, op: string, args: readonly string[], out: Line['out']): Line => ({
  op,
  key,
  args,
  out,
});

const setWhole: OperationGenerator = (workload) => {
  const [key, value] = [randomHashKey(workload, 'w'), workload.uniqueValue()];
  const impliedArgs = presence(WHOLE_FIELDS.length);
  const lines = [{ ...wholeLine(key, 'set', [value], applied), impliedArgs }];
  const command = hashCommand('hset', key, ...everyField(value));
  return write('hset of all fields', command, { lines, checkAtomic: checkFieldCount });
};

const replaceWhole: OperationGenerator = (workload) => {
  const [key, value] = [randomHashKey(workload, 'w'), workload.uniqueValue()];
  const commands = [hashCommand('del', key), hashCommand('hset', key, ...everyField(value))];
  const impliedArgs = (reply: Reply): string[] => [
    replyCount(replyAt(reply, 0)) === 0 ? 'NX' : 'XX',
  ];
  const lines = [{ ...wholeLine(key, 'set', [value], inExec(1, applied)), impliedArgs }];
  const checkAtomic = (reply: Reply): string | null => {
    const added = replyCount(replyAt(reply, 1));
    return added === null || added === WHOLE_FIELDS.length
      ? null
      : `${added} fields are new after DEL`;
  };
  return write('exec of del and hset', buildExec(commands), { lines, checkAtomic });
};

const overwriteWithString: OperationGenerator = (workload) => {
  const [key, value] = [randomHashKey(workload, 'w'), workload.uniqueValue()];
  const lines = [wholeLine(key, 'set', [value], writtenOut)];
  return write('set over a hash', hashCommand('set', key, value), { lines });
};

const delWhole: OperationGenerator = (workload) => {
  const key = randomHashKey(workload, 'w');
  const lines = [wholeLine(key, 'del', [], deletedOut)];
  return write('del of a hash', hashCommand('del', key), { lines });
};

const hdelWhole: OperationGenerator = (workload) => {
  const key = randomHashKey(workload, 'w');
  const out = (reply: Reply): HistoryOut => ({ applied: replyCount(reply) !== 0 });
  const lines = [wholeLine(key, 'del', [], out)];
  return write('hdel of all fields', hashCommand('hdel', key, ...WHOLE_FIELDS), {
    lines,
    checkAtomic: checkFieldCount,
  });
};

const readWhole = (key: string): Operation => {
  const lines = [wholeLine(key, 'get', [], toValueOut(uniformValue))];
  return read('hgetall', hashCommand('hgetall', key), { lines, checkAtomic: checkUniformHash });
};

/** A single page covers all fields. */
const scanWhole: OperationGenerator = (workload) => {
  const key = randomHashKey(workload, 'w');
  const page = (reply: Reply): Reply => replyAt(reply, 1) ?? null;
  const lines = [wholeLine(key, 'get', [], (reply) => toValueOut(uniformValue)(page(reply)))];
  const checkAtomic = (reply: Reply): string | null => checkUniformHash(page(reply));
  return read('hscan', hashCommand('hscan', key, '0', 'COUNT', '100'), {
    lines,
    checkAtomic,
  });
};

const hlen: OperationGenerator = (workload) => {
  const key = randomHashKey(workload, 'w');
  const out = (reply: Reply): HistoryOut => ({ found: replyCount(reply) !== 0 });
  const lines = [wholeLine(key, 'exists', [], out)];
  return read('hlen', hashCommand('hlen', key), { lines, checkAtomic: checkFieldCount });
};

/** WATCH, HGETALL, MULTI, DEL, HSET, EXEC: a compare-and-set on the whole hash. */
const watchWhole: OperationGenerator = (workload) => {
  const key = randomHashKey(workload, 'w');
  let revision = 0;
  let seen: string | null | undefined;
  const exec = (): Operation => {
    const value = workload.uniqueValue();
    const commands = [hashCommand('del', key), hashCommand('hset', key, ...everyField(value))];
    const watched = [{ database: databaseForKey(key), key: latin1(key), revision }];
    const line =
      typeof seen === 'string'
        ? wholeLine(key, 'cas', [seen, value], inExec(1, applied))
        : wholeLine(key, 'set', [value, 'NX'], inExec(1, applied));
    return write('exec with watch', buildExec(commands, watched), {
      lines: [line],
      onReply: watchCounter,
    });
  };
  const readWatched = (): Operation => ({
    ...readWhole(key),
    onReply: (reply) => {
      seen = uniformValue(reply);
      if (seen !== undefined) workload.setFollowUp(exec);
      return null;
    },
  });
  return read('rev', hashCommand('rkv.revision', key), {
    onReply: (reply) => {
      revision = replyCount(replyAt(reply, 0)) ?? 0;
      workload.setFollowUp(readWatched);
      return null;
    },
  });
};

// Whole-database operations.

const ODD = Array.from({ length: HASHES }, (_, index) => index).filter(
  (index) => index % 2 === FLUSHED_DATABASE,
);

const flush: OperationGenerator = () => {
  const none = (): HistoryOut => ({});
  const lines = ODD.flatMap((index) => [
    wholeLine(`w${index}`, 'del', [], none),
    ...FIELDS.map((field) => wholeLine(`h${index}/${field}`, 'del', [], none)),
  ]);
  const expiryEvents = flushEvents(ODD);
  return write('flush', buildCommand('flushdb', [], FLUSHED_DATABASE), {
    lines,
    expiryEvents,
  });
};

const HASH_MIX: Mix = [
  [12, hset],
  [15, hsetnx],
  [22, hincrby],
  [24, hincrbyfloat],
  [30, hget],
  [33, hmget],
  [38, (workload) => readAllFields(randomHashKey(workload, 'h'))],
  [44, hdel],
  [46, hgetdel],
  [50, delFields],
  [61, setWhole],
  [69, replaceWhole],
  [73, overwriteWithString],
  [79, delWhole],
  [82, hdelWhole],
  [87, (workload) => readWhole(randomHashKey(workload, 'w'))],
  [89, scanWhole],
  [92, hlen],
  [97, watchWhole],
  [100, flush],
];

export const hashes: OperationGenerator = (workload) => workload.sample(HASH_MIX);

export const readAllHashes = (): Operation[] => [
  ...Array.from({ length: HASHES }, (_, index) => readAllFields(`h${index}`)),
  ...Array.from({ length: HASHES }, (_, index) => readWhole(`w${index}`)),
  ...readAllExpiringHashes(),
];

/** Operations on strings: registers `r`, numbers `n`, and lists of appended values `a`. */
import type { Reply } from '../../../src/api/reply.js';
import type { BucketRange } from '../../../src/shard/descriptor.js';
import { keyBucket } from '../../../src/shard/slot.js';
import type { HistoryOut } from '../../../src/test-tools/verify/history.js';
import {
  buildCommand,
  deletedOut,
  itemOut,
  latin1,
  lengthOut,
  numberOut,
  type Operation,
  previousOut,
  read,
  replyAt,
  replyItems,
  replyValue,
  singleKeyOp,
  write,
  writtenOut,
} from './operation.js';
import type { OperationGenerator, Workload } from './workload.js';
import { KEYS } from './workload.js';

export const get: OperationGenerator = (workload) =>
  singleKeyOp('get', workload.key(workload.below(5) === 0 ? 'n' : 'r'), [], itemOut);

export const getByScript: OperationGenerator = (workload) => {
  const key = workload.key('r');
  const command = buildCommand('eval', ["return redis.call('get', KEYS[1])", '1', key]);
  const lines = [{ op: 'get', key, args: [], out: itemOut }];
  return write('get by script', command, { lines, readLike: 'always' });
};

export const set: OperationGenerator = (workload) => {
  const variant = workload.below(10);
  const options = variant === 0 ? ['NX'] : variant === 1 ? ['XX'] : variant === 2 ? ['GET'] : [];
  const out = variant === 2 ? previousOut : writtenOut;
  return singleKeyOp('set', workload.key('r'), [workload.paddedValue(), ...options], out);
};

export const cas: OperationGenerator = (workload) => {
  const key = workload.key('r');
  const [old, value] = [workload.lastSeen(key), workload.paddedValue()];
  const command = buildCommand('rkv.set', [key, value, 'IFEQ', old, 'KEEPTTL']);
  return singleKeyOp('cas', key, [old, value], writtenOut, command);
};

export const incr: OperationGenerator = (workload) => {
  const [key, by] = [workload.key('n'), String(1 + workload.below(9))];
  return singleKeyOp('incr', key, [by], numberOut, buildCommand('incrby', [key, by]));
};

export const append: OperationGenerator = (workload) =>
  singleKeyOp('append', workload.key('a'), [`${workload.paddedValue()};`], lengthOut);

/** A bounded-staleness read from any sufficiently up-to-date replica. */
export const getStale: OperationGenerator = (workload) => {
  const staleMs = 50 + workload.below(2_000);
  return {
    ...singleKeyOp('get', workload.key('r'), [], itemOut),
    name: 'get that may be stale',
    staleMs,
  };
};

export const readList: OperationGenerator = (workload) =>
  singleKeyOp('get', workload.key('a'), [], itemOut);

export const readRegister: OperationGenerator = (workload) =>
  singleKeyOp('get', workload.key('r'), [], itemOut);

export const del: OperationGenerator = (workload) => {
  const family = workload.below(4) === 0 ? 'a' : workload.below(4) === 0 ? 'n' : 'r';
  return singleKeyOp('del', workload.key(family), [], deletedOut);
};

function randomKeys(workload: Workload): string[] {
  return [...new Set(Array.from({ length: 2 + workload.below(3) }, () => workload.key('r')))];
}

export const mget: OperationGenerator = (workload) => buildMget(randomKeys(workload));

export function buildMget(keys: readonly string[]): Operation {
  const lines = keys.map((key, index) => ({
    op: 'get',
    key,
    args: [],
    out: (reply: Reply) => {
      const item = replyAt(reply, index);
      return item === undefined ? {} : itemOut(item);
    },
  }));
  return read('mget', buildCommand('mget', keys), { lines });
}

export const mset: OperationGenerator = (workload) =>
  buildMset(
    'mset',
    randomKeys(workload).map((key) => [key, workload.paddedValue()] as const),
  );

function buildMset(name: string, pairs: readonly (readonly [string, string])[]): Operation {
  const lines = pairs.map(([key, value]) => ({
    op: 'mset',
    key,
    args: [value],
    out: (): HistoryOut => ({}),
  }));
  return write(name, buildCommand('mset', pairs.flat()), { lines });
}

function keyIn({ first, last }: BucketRange): string {
  for (let index = 0; ; index++) {
    const bucket = keyBucket(latin1(`l${index}`));
    if (bucket >= first && bucket <= last) return `l${index}`;
  }
}

/** One MSET with a key in every shard. */
export const writeToEveryShard = (workload: Workload, shards: readonly BucketRange[]): Operation =>
  buildMset(
    'mset over all shards',
    [...new Set(shards.map(keyIn))].map((key) => [key, workload.uniqueValue()] as const),
  );

export const scan: OperationGenerator = () => {
  const found = (reply: Reply, key: string): HistoryOut | null => {
    if (replyAt(reply, 0) !== null) return null;
    const item = replyItems(replyAt(reply, 1))?.find(
      (entry) => replyValue(replyAt(entry, 0)) === key,
    );
    return { value: replyValue(replyAt(item, 1)) ?? null };
  };
  const lines = Array.from({ length: KEYS }, (_, index) => `r${index}`).map((key) => ({
    op: 'get',
    key,
    args: [],
    out: (reply: Reply) => found(reply, key),
  }));
  return read('scan', buildCommand('rkv.scan', ['r', 's']), { lines });
};

export const readAllStrings = (): Operation[] =>
  ['r', 'n', 'a'].flatMap((family) =>
    Array.from({ length: KEYS }, (_, index) => singleKeyOp('get', family + index, [], itemOut)),
  );

/** Operations on strings: registers `r`, numbers `n`, and lists of appended values `a`. */
import type { PageItem, Reply } from '../../../src/common/reply.js';
import type { BucketRange } from '../../../src/common/shard/descriptor.js';
import { keyBucket } from '../../../src/common/shard/slot.js';
import type { HistoryOut } from '../../../src/tools/verify/history.js';
import type { Draft, Load } from './load.js';
import {
  commandOf,
  deletedOf,
  itemOf,
  latin1,
  lengthOf,
  numberOf,
  type Operation,
  previousOf,
  read,
  single,
  textOf,
  write,
  writtenOf,
} from './operation.js';

export const KEYS = 12;

export const get: Draft = (load) =>
  single('get', load.key(load.below(5) === 0 ? 'n' : 'r'), [], itemOf);

export const set: Draft = (load) => {
  const how = load.below(10);
  const words = how === 0 ? ['NX'] : how === 1 ? ['XX'] : how === 2 ? ['GET'] : [];
  const out = how === 2 ? previousOf : writtenOf;
  return single('set', load.key('r'), [load.fresh(), ...words], out);
};

export const cas: Draft = (load) => {
  const key = load.key('r');
  return single('cas', key, [load.expected(key), load.fresh()], writtenOf);
};

export const incr: Draft = (load) =>
  single('incr', load.key('n'), [String(1 + load.below(9))], numberOf);

export const append: Draft = (load) =>
  single('append', load.key('a'), [`${load.fresh()};`], lengthOf);

/** A bounded-staleness read from any sufficiently up-to-date replica. */
export const getStale: Draft = (load) => {
  const staleMs = 50 + load.below(2_000);
  return { ...single('get', load.key('r'), [], itemOf), name: 'get that may be stale', staleMs };
};

export const readList: Draft = (load) => single('get', load.key('a'), [], itemOf);

export const readRegister: Draft = (load) => single('get', load.key('r'), [], itemOf);

export const del: Draft = (load) => {
  const family = load.below(4) === 0 ? 'a' : load.below(4) === 0 ? 'n' : 'r';
  return single('del', load.key(family), [], deletedOf);
};

function several(load: Load): string[] {
  return [...new Set(Array.from({ length: 2 + load.below(3) }, () => load.key('r')))];
}

export const mget: Draft = (load) => mgetOf(several(load));

export function mgetOf(keys: readonly string[]): Operation {
  const lines = keys.map((key, at) => ({
    op: 'get',
    key,
    args: [],
    out: (reply: Reply) => {
      const item = reply.kind === 'list' ? reply.items[at] : undefined;
      return item === undefined ? {} : itemOf(item);
    },
  }));
  return read('mget', commandOf('mget', keys), { lines });
}

export const mset: Draft = (load) =>
  msetOf(
    'mset',
    several(load).map((key) => [key, load.fresh()] as const),
  );

function msetOf(name: string, pairs: readonly (readonly [string, string])[]): Operation {
  const lines = pairs.map(([key, value]) => ({
    op: 'mset',
    key,
    args: [value],
    out: (): HistoryOut => ({}),
  }));
  return write(name, commandOf('mset', pairs.flat()), { lines });
}

function keyIn({ first, last }: BucketRange): string {
  for (let at = 0; ; at++) {
    const bucket = keyBucket(latin1(`l${at}`));
    if (bucket >= first && bucket <= last) return `l${at}`;
  }
}

/** One MSET with a key in every shard. */
export const writeToEach = (load: Load, shards: readonly BucketRange[]): Operation =>
  msetOf(
    'mset over all shards',
    [...new Set(shards.map(keyIn))].map((key) => [key, load.name()] as const),
  );

export const scan: Draft = () => {
  const found = (reply: Reply, key: string): HistoryOut | null => {
    if (reply.kind !== 'page' || reply.next !== null) return null;
    const item = reply.items.find((one: PageItem) => textOf(one.key) === key);
    return { value: item === undefined ? null : textOf(item.value) };
  };
  const lines = Array.from({ length: KEYS }, (_, at) => `r${at}`).map((key) => ({
    op: 'get',
    key,
    args: [],
    out: (reply: Reply) => found(reply, key),
  }));
  return read('scan', commandOf('scan', ['r', 's']), { lines });
};

export const everyString = (): Operation[] =>
  ['r', 'n', 'a'].flatMap((family) =>
    Array.from({ length: KEYS }, (_, at) => single('get', family + at, [], itemOf)),
  );

/** Plain models of the data types in `trees.ts`, with the commands that change and probe them. */
import type { Rng } from '../world/rng.js';

/** A command without its key. `run` applies it to the model and returns the flattened reply. */
export interface Action<T> {
  readonly args: readonly (string | number)[];
  readonly run: (state: T) => readonly unknown[];
}

export interface Model<T> {
  readonly name: string;
  /** The state of a missing key. */
  create(): T;
  exists(state: T): boolean;
  /** Adds several tiny pages' worth of elements. */
  grow(rng: Rng): Action<T>[];
  readonly actions: readonly ((rng: Rng) => Action<T>)[];
  readonly readAll: Action<T>;
}

const action = <T>(args: Action<T>['args'], run: Action<T>['run']): Action<T> => ({ args, run });
const times = <T>(count: number, make: () => T): T[] => Array.from({ length: count }, make);

/** Few enough to repeat. The last is out of line in a tree with tiny pages. */
const VALUES = Array.from({ length: 12 }, (_, i) =>
  `e${i}`.padEnd(i === 11 ? 300 : 8 + 4 * i, '.'),
);

type List = string[];

function removeFromList(list: List, count: number, value: string): number {
  let removed = 0;
  for (; count === 0 || removed < Math.abs(count); removed++) {
    const at = count < 0 ? list.lastIndexOf(value) : list.indexOf(value);
    if (at < 0) break;
    list.splice(at, 1);
  }
  return removed;
}

export const LIST: Model<List> = {
  name: 'list',
  create: () => [],
  exists: (list) => list.length > 0,
  grow(rng) {
    const values = times(10 + rng.below(30), () => rng.pick(VALUES));
    return rng.below(2) === 0
      ? [action(['rpush', ...values], (list) => [list.push(...values)])]
      : [action(['lpush', ...values], (list) => [list.unshift(...values.toReversed())])];
  },
  actions: [
    (rng) => {
      const [start, end] = [rng.below(16), 1 + rng.below(16)];
      return action(['ltrim', start, -end - 1], (list) => {
        list.splice(0, list.length, ...list.slice(start, -end));
        return ['OK'];
      });
    },
    (rng) => {
      const [pivot, value] = [rng.pick(VALUES), rng.pick(VALUES)];
      return action(['linsert', 'AFTER', pivot, value], (list) => {
        if (!list.includes(pivot)) return [list.length === 0 ? 0 : -1];
        list.splice(list.indexOf(pivot) + 1, 0, value);
        return [list.length];
      });
    },
    (rng) => {
      const [count, value] = [rng.pick([0, 2, -2]), rng.pick(VALUES)];
      return action(['lrem', count, value], (list) => [removeFromList(list, count, value)]);
    },
    (rng) => {
      const [index, value] = [rng.below(40), rng.pick(VALUES)];
      return action(['lset', index, value], (list) => {
        if (index >= list.length) return ['error'];
        list[index] = value;
        return ['OK'];
      });
    },
    (rng) => {
      const start = rng.below(40);
      return action(['lrange', start, start + 9], (list) => list.slice(start, start + 10));
    },
  ],
  readAll: action(['lrange', 0, -1], (list) => list),
};

/** Scores by member. */
type SortedSet = Map<string, number>;

const SCORES = 100;
const randomMember = (rng: Rng): string => `m${rng.below(80)}`;
const byRank = (set: SortedSet): [string, number][] =>
  [...set].sort(([a, x], [b, y]) => x - y || (a < b ? -1 : 1));
const removeMembers = (set: SortedSet, members: readonly [string, number][]): [number] => [
  members.filter(([member]) => set.delete(member)).length,
];
const inScores = (set: SortedSet, min: number, max: number): [string, number][] =>
  [...set].filter(([, score]) => min <= score && score <= max);

export const SORTED_SET: Model<SortedSet> = {
  name: 'zset',
  create: () => new Map(),
  exists: (set) => set.size > 0,
  grow(rng) {
    const pairs = times(5 + rng.below(15), () => [rng.below(SCORES), randomMember(rng)] as const);
    return [
      action(['zadd', ...pairs.flat()], (set) => {
        const before = set.size;
        for (const [score, member] of pairs) set.set(member, score);
        return [set.size - before];
      }),
    ];
  },
  actions: [
    (rng) => {
      const [start, count] = [rng.below(20), 1 + rng.below(12)];
      return action(['zremrangebyrank', start, start + count - 1], (set) =>
        removeMembers(set, byRank(set).slice(start, start + count)),
      );
    },
    (rng) => {
      const min = rng.below(SCORES);
      return action(['zremrangebyscore', min, min + 25], (set) =>
        removeMembers(set, inScores(set, min, min + 25)),
      );
    },
    (rng) => {
      const member = randomMember(rng);
      return action(['zrank', member], (set) => [
        set.has(member) ? byRank(set).findIndex(([name]) => name === member) : null,
      ]);
    },
    (rng) => {
      const min = rng.below(SCORES);
      return action(['zcount', min, min + 40], (set) => [inScores(set, min, min + 40).length]);
    },
    (rng) => {
      const start = rng.below(20);
      return action(['zrevrange', start, start + 7, 'WITHSCORES'], (set) =>
        byRank(set)
          .reverse()
          .slice(start, start + 8)
          .flat(),
      );
    },
  ],
  readAll: action(['zrange', 0, -1, 'WITHSCORES'], (set) => byRank(set).flat()),
};

/** Entry IDs are `1-sequence`. */
interface Stream {
  nextSequence: number;
  entries: { readonly sequence: number; readonly value: string }[];
}

const flattenEntries = (entries: Stream['entries']): string[] =>
  entries.flatMap(({ sequence, value }) => [`1-${sequence}`, 'f', value]);

function keepEntries(stream: Stream, kept: Stream['entries']): [removed: number] {
  const removed = stream.entries.length - kept.length;
  stream.entries = kept;
  return [removed];
}

export const STREAM: Model<Stream> = {
  name: 'stream',
  create: () => ({ nextSequence: 0, entries: [] }),
  exists: (stream) => stream.nextSequence > 0,
  grow: (rng) =>
    times(4 + rng.below(8), () => {
      const value = rng.pick(VALUES);
      return action(['xadd', '1-*', 'f', value], (stream) => {
        stream.entries.push({ sequence: stream.nextSequence, value });
        return [`1-${stream.nextSequence++}`];
      });
    }),
  actions: [
    (rng) => {
      const length = 1 + rng.below(40);
      return action(['xtrim', 'MAXLEN', length], (stream) =>
        keepEntries(stream, stream.entries.slice(-length)),
      );
    },
    (rng) => {
      const deleted = rng.below(40);
      return action(['xdel', `1-${deleted}`], (stream) =>
        keepEntries(
          stream,
          stream.entries.filter(({ sequence }) => sequence !== deleted),
        ),
      );
    },
    (rng) => {
      const from = rng.below(40);
      return action(['xrange', `1-${from}`, '+', 'COUNT', 6], ({ entries }) =>
        flattenEntries(entries.filter(({ sequence }) => sequence >= from).slice(0, 6)),
      );
    },
  ],
  readAll: action(['xrange', '-', '+'], ({ entries }) => flattenEntries(entries)),
};

interface Bitmap {
  length: number;
  /** By offset. Other bytes are zero. */
  readonly bytes: Map<number, number>;
}

/** Just before a chunk boundary. Beyond 16 KiB the string is chunked. */
const randomOffset = (rng: Rng): number =>
  rng.below(40) === 0 ? 100_000_000 : 1024 * (1 + rng.below(24)) - rng.below(4);

function setByte(bitmap: Bitmap, offset: number, byte: number): void {
  bitmap.bytes.set(offset, byte);
  bitmap.length = Math.max(bitmap.length, offset + 1);
}

const countBits = action<Bitmap>(['bitcount'], ({ bytes }) => [
  [...bytes.values()].reduce((sum, byte) => sum + byte.toString(2).replaceAll('0', '').length, 0),
]);

export const BITMAP: Model<Bitmap> = {
  name: 'bitmap',
  create: () => ({ length: 0, bytes: new Map() }),
  exists: ({ length }) => length > 0,
  grow: (rng) =>
    times(2, () => {
      // Zeros shorten or delete a chunk.
      const [offset, text] = [randomOffset(rng), rng.pick(['patch', 'other', '\0'.repeat(8)])];
      return action(['setrange', offset, text], (bitmap) => {
        for (let i = 0; i < text.length; i++) setByte(bitmap, offset + i, text.charCodeAt(i));
        return [bitmap.length];
      });
    }),
  actions: [
    (rng) => {
      const [offset, bit, value] = [randomOffset(rng), rng.below(8), rng.below(2)];
      return action(['setbit', 8 * offset + bit, value], (bitmap) => {
        const [old, mask] = [bitmap.bytes.get(offset) ?? 0, 0x80 >> bit];
        setByte(bitmap, offset, value === 1 ? old | mask : old & ~mask);
        return [Number((old & mask) !== 0)];
      });
    },
    (rng) => {
      const start = randomOffset(rng);
      return action(['getrange', start, start + 7], ({ length, bytes }) => {
        const count = Math.max(0, Math.min(8, length - start));
        const codes = Array.from({ length: count }, (_, i) => bytes.get(start + i) ?? 0);
        return [String.fromCharCode(...codes)];
      });
    },
    () => countBits,
  ],
  readAll: countBits,
};

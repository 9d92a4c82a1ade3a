/**
 * Generates random operations on registers, counters, append-only strings and collections, with
 * unique values and a few hot keys.
 *
 * Each collection stands in for a string, so the history needs no other model: a list is the
 * concatenation of its elements, a hash or sorted set is a counter in one member, and a set is a flag.
 * Reads fetch the whole collection, so that leftover records show.
 */
import { must } from '../../common/assert.js';
import type { Prng } from '../../common/prng.js';
import type { HistoryOut } from '../verify/history.js';

type StringOperation =
  | {
      readonly op: 'get';
      readonly key: string;
      readonly args: readonly [];
      readonly isFollowerRead: boolean;
    }
  | { readonly op: 'del'; readonly key: string; readonly args: readonly [] }
  | {
      readonly op: 'set' | 'append' | 'incr';
      readonly key: string;
      readonly args: readonly [value: string, ...options: string[]];
    }
  | { readonly op: 'cas'; readonly key: string; readonly args: readonly [string, string] };

type CollectionType = 'list' | 'set' | 'hash' | 'zset';

export type WorkloadOperation = StringOperation & {
  /** Set if the key holds a collection that stands in for the string. */
  readonly collection?: CollectionType;
};

/** The only member of each set, hash and sorted set. */
const MEMBER = 'member';
/** All list elements have this size, so that a list's length gives the size of its contents. */
const LIST_ELEMENT_BYTES = 12;

type KeyKind = 'register' | 'counter' | 'log' | CollectionType;

const KEY_KINDS = [
  'register',
  'counter',
  'register',
  'log',
  'list',
  'zset',
  'set',
  'hash',
] as const;
const keyKind = (index: number): KeyKind => KEY_KINDS[index % KEY_KINDS.length] as KeyKind;

function onKind(kind: KeyKind, operation: StringOperation): WorkloadOperation {
  const isString = kind === 'register' || kind === 'counter' || kind === 'log';
  return isString ? operation : { ...operation, collection: kind };
}

/** Half of the operations go to this many keys. */
const HOT_KEYS = 8;

export class OperationGenerator {
  /** Every key that may be used. */
  readonly keys: readonly string[];
  readonly #prng: Prng;
  /** Last observed value per key, so that a compare-and-set has a chance to succeed. */
  readonly #seen = new Map<string, string>();
  #valueCount = 0;

  constructor(prng: Prng, prefix: string, keys: number) {
    this.#prng = prng;
    this.keys = Array.from({ length: keys }, (_, index) => `${prefix}${keyKind(index)}:${index}`);
  }

  /** A leader read of every key. */
  get finalReads(): WorkloadOperation[] {
    return this.keys.map((key, index) =>
      onKind(keyKind(index), { op: 'get', key, args: [], isFollowerRead: false }),
    );
  }

  /** Records a value that a client read or wrote. */
  observe(key: string, value: string): void {
    this.#seen.set(key, value);
  }

  next(): WorkloadOperation {
    const prng = this.#prng;
    const hot = prng.below(2) === 0;
    const index = prng.below(hot ? Math.min(HOT_KEYS, this.keys.length) : this.keys.length);
    const kind = keyKind(index);
    return onKind(kind, this.#operation(kind, this.keys[index] as string));
  }

  #operation(kind: KeyKind, key: string): StringOperation {
    const prng = this.#prng;
    const roll = prng.below(100);
    if (roll < 45) return { op: 'get', key, args: [], isFollowerRead: prng.below(3) === 0 };
    if (roll >= (kind === 'set' ? 75 : 96)) return { op: 'del', key, args: [] };
    switch (kind) {
      case 'register':
        if (roll < 70) return { op: 'set', key, args: [this.#nextValue()] };
        if (roll < 92)
          return { op: 'cas', key, args: [this.#seen.get(key) ?? '', this.#nextValue()] };
        return { op: 'append', key, args: [`+${this.#nextValue()}`] };
      case 'counter':
      case 'hash':
      case 'zset':
        return { op: 'incr', key, args: [String(1 + prng.below(1000))] };
      case 'log':
        return { op: 'append', key, args: [`${this.#nextValue()},`] };
      case 'list':
        return { op: 'append', key, args: [this.#nextValue().padEnd(LIST_ELEMENT_BYTES, ',')] };
      case 'set':
        return { op: 'set', key, args: [MEMBER, 'NX'] };
    }
  }

  #nextValue(): string {
    this.#valueCount += 1;
    return `v${this.#valueCount}`;
  }
}

/** Sends a command and returns the non-null scalars of its reply as text, in order. */
type Call = (name: string, args: readonly string[]) => Promise<string[]>;

/** Each command's name and its arguments after the key. */
type Commands = Partial<Record<WorkloadOperation['op'], readonly [string, ...string[]]>>;

const COMMANDS: Readonly<Record<CollectionType, (value: string) => Commands>> = {
  list: (value) => ({
    get: ['lrange', '0', '-1'],
    append: ['rpush', value],
    del: ['lpop', '1000000'],
  }),
  set: (value) => ({ get: ['smembers'], set: ['sadd', value], del: ['spop'] }),
  hash: (by) => ({ get: ['hgetall'], incr: ['hincrby', MEMBER, by], del: ['hdel', MEMBER] }),
  zset: (by) => ({
    get: ['zrange', '0', '-1', 'WITHSCORES'],
    incr: ['zincrby', by, MEMBER],
    del: ['zpopmin'],
  }),
};

/** Executes an operation as one command, and reports what the string operation would return. */
export async function executeOnCollection(
  type: CollectionType,
  { op, key, args }: WorkloadOperation,
  call: Call,
): Promise<HistoryOut> {
  const [name, ...rest] = must(COMMANDS[type](args[0] ?? '')[op], `${op} on a ${type}`);
  const items = await call(name, [key, ...rest]);
  switch (op) {
    case 'get': {
      const values = type === 'hash' || type === 'zset' ? items.slice(1) : items;
      return { value: items.length === 0 ? null : values.join('') };
    }
    case 'incr':
      return { value: items.join('') };
    case 'append':
      return { length: Number(items[0]) * LIST_ELEMENT_BYTES };
    default:
      return { applied: items.length > 0 && items[0] !== '0' };
  }
}

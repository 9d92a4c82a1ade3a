/**
 * Generates random operations on registers, counters, append-only strings and collections, with
 * unique values and a few hot keys.
 */
import type { Prng } from '../../common/prng.js';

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

export type CollectionType = 'list' | 'set' | 'hash' | 'zset';

export type WorkloadOperation = StringOperation & {
  /** Set if the key holds a collection that stands in for the string. */
  readonly collection?: CollectionType;
};

/** The only member of each set, hash and sorted set. */
export const MEMBER = 'member';
/** All list elements have this size, so that a list's length gives the size of its contents. */
export const LIST_ELEMENT_BYTES = 12;

type KeyKind = 'register' | 'counter' | 'log' | CollectionType;

const KEY_KINDS: readonly KeyKind[] = [
  'register',
  'counter',
  'register',
  'log',
  'list',
  'zset',
  'set',
  'hash',
];
const keyKind = (index: number): KeyKind => KEY_KINDS[index % KEY_KINDS.length] as KeyKind;

function onKind(kind: KeyKind, operation: StringOperation): WorkloadOperation {
  const isString = kind === 'register' || kind === 'counter' || kind === 'log';
  return isString ? operation : { ...operation, collection: kind };
}

/** Half of the operations go to this many keys. */
const HOT_KEYS = 8;

export class OperationGenerator {
  readonly #prng: Prng;
  readonly #prefix: string;
  readonly #keys: number;
  /** Last observed value per key, so that a compare-and-set has a chance to succeed. */
  readonly #seen = new Map<string, string>();
  #valueCount = 0;

  constructor(prng: Prng, prefix: string, keys: number) {
    this.#prng = prng;
    this.#prefix = prefix;
    this.#keys = keys;
  }

  /** Every key that may be used. */
  get keys(): string[] {
    return Array.from({ length: this.#keys }, (_, index) => this.#keyName(index));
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
    const index = prng.below(hot ? Math.min(HOT_KEYS, this.#keys) : this.#keys);
    const kind = keyKind(index);
    return onKind(kind, this.#operation(kind, this.#keyName(index)));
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

  #keyName(index: number): string {
    return `${this.#prefix}${keyKind(index)}:${index}`;
  }

  #nextValue(): string {
    this.#valueCount += 1;
    return `v${this.#valueCount}`;
  }
}

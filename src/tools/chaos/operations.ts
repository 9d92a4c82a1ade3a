/**
 * Generates random operations on registers, counters and append-only strings, with unique values
 * and a few hot keys.
 */
import type { Prng } from '../../common/prng.js';

export type WorkloadOperation =
  | {
      readonly op: 'get';
      readonly key: string;
      readonly args: readonly [];
      readonly follower: boolean;
    }
  | { readonly op: 'del'; readonly key: string; readonly args: readonly [] }
  | {
      readonly op: 'set' | 'append' | 'incr';
      readonly key: string;
      readonly args: readonly [string];
    }
  | { readonly op: 'cas'; readonly key: string; readonly args: readonly [string, string] };

type KeyKind = 'register' | 'counter' | 'list';

/** Half of the keys are registers. */
const KEY_KINDS: readonly KeyKind[] = ['register', 'counter', 'register', 'list'];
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

  /** Records a value that a client read or wrote. */
  observe(key: string, value: string): void {
    this.#seen.set(key, value);
  }

  next(): WorkloadOperation {
    const prng = this.#prng;
    const hot = prng.below(2) === 0;
    const index = prng.below(hot ? Math.min(HOT_KEYS, this.#keys) : this.#keys);
    const key = this.#keyName(index);
    const roll = prng.below(100);
    switch (KEY_KINDS[index % KEY_KINDS.length] as KeyKind) {
      case 'register':
        if (roll < 45) return this.#get(key);
        if (roll < 70) return { op: 'set', key, args: [this.#nextValue()] };
        if (roll < 92)
          return { op: 'cas', key, args: [this.#seen.get(key) ?? '', this.#nextValue()] };
        if (roll < 95) return { op: 'append', key, args: [`+${this.#nextValue()}`] };
        return { op: 'del', key, args: [] };
      case 'counter':
        if (roll < 45) return this.#get(key);
        if (roll < 97) return { op: 'incr', key, args: [String(1 + prng.below(1000))] };
        return { op: 'del', key, args: [] };
      case 'list':
        if (roll < 45) return this.#get(key);
        if (roll < 97) return { op: 'append', key, args: [`${this.#nextValue()},`] };
        return { op: 'del', key, args: [] };
    }
  }

  #get(key: string): WorkloadOperation {
    return { op: 'get', key, args: [], follower: this.#prng.below(3) === 0 };
  }

  #keyName(index: number): string {
    return `${this.#prefix}${KEY_KINDS[index % KEY_KINDS.length]}:${index}`;
  }

  #nextValue(): string {
    this.#valueCount += 1;
    return `v${this.#valueCount}`;
  }
}

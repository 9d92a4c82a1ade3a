/** Seeded random sampling, so that every replica picks the same members. */
import { createPrng, type Prng } from '../../common/prng.js';

/** A generator from a 64-bit seed. */
export const seededPrng = (seed: bigint): Prng =>
  createPrng(Number(BigInt.asUintN(32, seed ^ (seed >> 32n))));

/** Returns up to `count` distinct items in random order (partial Fisher-Yates shuffle). */
export function sampleWithoutReplacement<T>(items: readonly T[], count: number, prng: Prng): T[] {
  const pool = [...items];
  const size = Math.min(count, pool.length);
  for (let i = 0; i < size; i++) {
    const other = i + prng.below(pool.length - i);
    const swapped = pool[i] as T;
    pool[i] = pool[other] as T;
    pool[other] = swapped;
  }
  return pool.slice(0, size);
}

export function sampleWithReplacement<T>(items: readonly T[], count: number, prng: Prng): T[] {
  if (items.length === 0) return [];
  return Array.from({ length: count }, () => items[prng.below(items.length)] as T);
}

/** Samples `count` items uniformly from a stream (Algorithm R, J. Vitter, 1985). */
export class Reservoir<T> {
  readonly items: T[] = [];
  readonly #count: number;
  readonly #prng: Prng;
  #seen = 0;

  constructor(count: number, prng: Prng) {
    this.#count = count;
    this.#prng = prng;
  }

  add(item: T): void {
    this.#seen++;
    if (this.items.length < this.#count) {
      this.items.push(item);
      return;
    }
    const i = this.#prng.below(this.#seen);
    if (i < this.#count) this.items[i] = item;
  }
}

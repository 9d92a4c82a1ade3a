/** The simulator's only source of randomness: one seed, forked per component. */
import { createPrng, type Prng } from '../../../src/common/prng.js';

export class Rng implements Prng {
  readonly #prng: Prng;

  constructor(seed: number) {
    this.#prng = createPrng(seed);
  }

  below(bound: number): number {
    return this.#prng.below(bound);
  }

  /** Returns a real number in [low, high). */
  between(low: number, high: number): number {
    return low + ((high - low) * this.#prng.below(1_000_000)) / 1_000_000;
  }

  /** Returns true with probability `rate` / 1000. */
  permille(rate: number): boolean {
    return rate > 0 && this.#prng.below(1000) < rate;
  }

  pick<T>(list: readonly T[]): T {
    return list[this.#prng.below(list.length)] as T;
  }

  /** Keeps each item with probability `rate` / 1000. */
  subset<T>(list: readonly T[], rate: number): T[] {
    return list.filter(() => this.permille(rate));
  }

  /** Returns an independent stream, whose use does not perturb this one. */
  fork(): Rng {
    return new Rng(this.#prng.below(2 ** 32));
  }

  bytes(count: number): Buffer {
    const bytes = Buffer.alloc(count);
    for (let at = 0; at < count; at++) bytes[at] = this.#prng.below(256);
    return bytes;
  }
}

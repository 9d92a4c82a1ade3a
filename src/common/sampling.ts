import { createPrng, type Prng } from './prng.js';

/** The mean number of events per sample. */
export const SAMPLE_INTERVAL = 32;

/** Selects events at random intervals, which cannot align with a periodic workload. */
export class SampleCountdown {
  readonly #prng: Prng;
  #remaining = 1;

  constructor(seed: number) {
    this.#prng = createPrng(seed);
  }

  /** Returns how many of the next `events` events are to be sampled. */
  advance(events: number): number {
    let samples = 0;
    for (this.#remaining -= events; this.#remaining <= 0; samples++)
      this.#remaining += 1 + this.#prng.below(2 * SAMPLE_INTERVAL - 1);
    return samples;
  }
}

/** Exponential backoff with jitter for reconnects. */
import type { Prng } from '../../common/prng.js';

export interface Backoff {
  /** Returns the next delay in milliseconds, between half and all of the current step. */
  next(): number;
  reset(): void;
}

export function createBackoff(minMs: number, maxMs: number, random: Prng): Backoff {
  let step = minMs;
  return {
    next() {
      const half = Math.ceil(step / 2);
      step = Math.min(step * 2, maxMs);
      return half + random.below(half + 1);
    },
    reset() {
      step = minMs;
    },
  };
}

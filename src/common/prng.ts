/**
 * A deterministic seeded generator (xoshiro128**, Blackman and Vigna 2018) for election timeouts,
 * jitter and simulation. Not cryptographically secure.
 */
import { mix32 } from './integers.js';
export interface Prng {
  /** Returns an integer in [0, bound). */
  below(bound: number): number;
}

/** Unseeded, for jitter in code that never runs in the simulator. */
export const systemRandom: Prng = { below: (bound) => Math.floor(Math.random() * bound) };

function splitmix32(seed: number): () => number {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x9e3779b9) >>> 0;
    return mix32(state) >>> 0;
  };
}

const rotl = (x: number, k: number): number => ((x << k) | (x >>> (32 - k))) >>> 0;

export function createPrng(seed: number): Prng {
  const next = splitmix32(seed);
  let a = next();
  let b = next();
  let c = next();
  let d = next();
  const random32 = (): number => {
    const result = Math.imul(rotl(Math.imul(b, 5) >>> 0, 7), 9) >>> 0;
    const t = (b << 9) >>> 0;
    c = (c ^ a) >>> 0;
    d = (d ^ b) >>> 0;
    b = (b ^ c) >>> 0;
    a = (a ^ d) >>> 0;
    c = (c ^ t) >>> 0;
    d = rotl(d, 11);
    return result;
  };
  return {
    below(bound) {
      if (!(bound >= 1)) throw new RangeError(`bound must be at least 1, not ${bound}`);
      return Math.floor((random32() / 4_294_967_296) * bound);
    },
  };
}

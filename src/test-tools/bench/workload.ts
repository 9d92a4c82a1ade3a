/** The benchmark's keys, their distributions, and values that identify their write. */

import { randomBytes } from 'node:crypto';
import { toByteKey } from '../../common/bytes.js';
import { createPrng, type Prng } from '../../common/prng.js';

export const DISTRIBUTIONS = ['uniform', 'zipf'] as const;
export type Distribution = (typeof DISTRIBUTIONS)[number];

/** The skew that YCSB uses. */
const THETA = 0.99;
const PRNG_RANGE = 2 ** 30;

/** Returns a number from 0 to `keys` − 1. */
export type KeyChooser = () => number;

function zeta(count: number): number {
  let sum = 0;
  for (let rank = 1; rank <= count; rank += 1) sum += 1 / rank ** THETA;
  return sum;
}

/** Scatters ranks over the key space, so that hot keys do not share a shard. */
const scatter = (rank: number, keys: number): number => (rank * 2_654_435_761) % keys;

/**
 * Gray et al., "Quickly generating billion-record synthetic databases" (SIGMOD 1994), section 3.
 */
function zipf(keys: number, prng: Prng): KeyChooser {
  const zetaN = zeta(keys);
  const alpha = 1 / (1 - THETA);
  const half = 1 + 0.5 ** THETA;
  const eta = (1 - (2 / keys) ** (1 - THETA)) / (1 - half / zetaN);
  return () => {
    const u = prng.below(PRNG_RANGE) / PRNG_RANGE;
    const scaled = u * zetaN;
    if (scaled < 1) return 0;
    if (scaled < half) return scatter(1, keys);
    const rank = Math.floor(keys * (eta * u - eta + 1) ** alpha);
    return scatter(Math.min(rank, keys - 1), keys);
  };
}

export function keyChooser(distribution: Distribution, keys: number, prng: Prng): KeyChooser {
  if (distribution === 'zipf' && keys > 2) return zipf(keys, prng);
  return () => prng.below(keys);
}

/** Keys have a fixed length, as in redis-benchmark. */
export const keyName = (prefix: string, number: number): string =>
  `${prefix}${String(number).padStart(8, '0')}`;

export const keyBytes = (prefix: string, number: number): Buffer =>
  Buffer.from(keyName(prefix, number));

/** Bytes needed for the run ID, the write ID and a colon. */
export const VALUE_HEADER_BYTES = 16;

/**
 * Returns a random four-character ID. Write IDs repeat across runs, so without it a value left by
 * an earlier run could hide a lost write.
 */
export const newRunId = (): string => randomBytes(3).toString('base64');

/**
 * Benchmark values. Each starts with the run ID and write ID, so a read identifies the write it
 * observed. The rest is random padding, to resist compression.
 */
export function createValueGenerator(bytes: number, seed: number, runId: string) {
  const prng = createPrng(seed);
  const template = Buffer.alloc(bytes);
  for (let i = 0; i < bytes; i += 1) template[i] = 0x21 + prng.below(90);
  template.write(runId, 'latin1');
  const idOffset = Math.min(runId.length, bytes);
  return (id: number): Buffer => {
    const value = Buffer.from(template);
    value.write(`${id}:`, idOffset, 'latin1');
    return value;
  };
}

/** Returns the write ID in a value, or null if this run did not write it. */
export function parseWriteId(value: Uint8Array, runId: string): number | null {
  const header = toByteKey(value.subarray(0, VALUE_HEADER_BYTES));
  const digits = header.startsWith(runId) && /^\d+(?=:)/.exec(header.slice(runId.length));
  return digits ? Number(digits[0]) : null;
}

/**
 * Benchmark values. Each starts with the run ID and write ID, so a read identifies the write it
 * observed. The rest is random padding, to resist compression.
 */
import { randomBytes } from 'node:crypto';
import { createPrng } from '../../common/prng.js';

/** Bytes needed for the run ID, the write ID and a colon. */
export const MIN_NAMED_BYTES = 16;

export type ValueMaker = (id: number) => Buffer;

/**
 * Returns a random four-character ID. Write IDs repeat across runs, so without it a value left by
 * an earlier run could hide a lost write.
 */
export const newRunWord = (): string => randomBytes(3).toString('base64');

export function valueMaker(bytes: number, seed: number, word: string): ValueMaker {
  const prng = createPrng(seed);
  const noise = Buffer.alloc(bytes);
  for (let at = 0; at < bytes; at += 1) noise[at] = 0x21 + prng.below(90);
  noise.write(word, 'latin1');
  const numberAt = Math.min(word.length, bytes);
  return (id) => {
    const value = Buffer.from(noise);
    value.write(`${id}:`, numberAt, 'latin1');
    return value;
  };
}

/** Returns the write ID in a value, or null if this run did not write it. */
export function idOf(value: Uint8Array, word: string): number | null {
  for (let at = 0; at < word.length; at += 1) {
    if (value[at] !== word.charCodeAt(at)) return null;
  }
  let id = 0;
  for (let at = word.length; at < Math.min(value.length, MIN_NAMED_BYTES); at += 1) {
    const digit = (value[at] as number) - 0x30;
    if (digit === 10) return at === word.length ? null : id;
    if (digit < 0 || digit > 9) return null;
    id = id * 10 + digit;
  }
  return null;
}

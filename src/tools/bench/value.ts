/**
 * The values of a run: each names its run and the write that made it, so that a read tells which
 * write it saw. The rest is noise that no store can compress.
 */
import { randomBytes } from 'node:crypto';
import { createPrng } from '../../common/prng.js';

/** Bytes that the name of a write needs: the word of its run, digits and a colon. */
export const MIN_NAMED_BYTES = 16;

export type ValueMaker = (id: number) => Buffer;

/**
 * Four characters that a run has for itself: writes are numbered alike in each, and what an earlier
 * one has left would pass for a write that was lost.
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

/** The number of the write that made this value, or null when it is none of this run's values. */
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

/**
 * Benchmark values. Each starts with the run ID and write ID, so a read identifies the write it
 * observed. The rest is random padding, to resist compression.
 */
import { randomBytes } from 'node:crypto';
import { createPrng } from '../../common/prng.js';

/** Bytes needed for the run ID, the write ID and a colon. */
export const VALUE_HEADER_BYTES = 16;

export type ValueGenerator = (id: number) => Buffer;

/**
 * Returns a random four-character ID. Write IDs repeat across runs, so without it a value left by
 * an earlier run could hide a lost write.
 */
export const newRunId = (): string => randomBytes(3).toString('base64');

export function createValueGenerator(bytes: number, seed: number, runId: string): ValueGenerator {
  const prng = createPrng(seed);
  const template = Buffer.alloc(bytes);
  for (let i = 0; i < bytes; i += 1) template[i] = 0x21 + prng.below(90);
  template.write(runId, 'latin1');
  const idOffset = Math.min(runId.length, bytes);
  return (id) => {
    const value = Buffer.from(template);
    value.write(`${id}:`, idOffset, 'latin1');
    return value;
  };
}

/** Returns the write ID in a value, or null if this run did not write it. */
export function parseWriteId(value: Uint8Array, runId: string): number | null {
  for (let i = 0; i < runId.length; i += 1) {
    if (value[i] !== runId.charCodeAt(i)) return null;
  }
  let id = 0;
  for (let i = runId.length; i < Math.min(value.length, VALUE_HEADER_BYTES); i += 1) {
    const digit = (value[i] as number) - 0x30;
    if (digit === 10) return i === runId.length ? null : id;
    if (digit < 0 || digit > 9) return null;
    id = id * 10 + digit;
  }
  return null;
}

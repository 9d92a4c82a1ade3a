import { expect, it } from 'vitest';
import type { StoreRange } from '../../../src/storage/engine/ordered-store.js';
import { splitRange } from '../../../src/storage/engine/split-range.js';

const ALL = { gte: Buffer.from('a'), lt: Buffer.from('z') };

/** Splits keys that count as one byte each. Returns the number of keys in each piece. */
async function split(names: readonly string[], maxBytes: number): Promise<number[]> {
  const keys = names.map((name) => Buffer.from(name));
  const sizeOf = async ({ gte, lt }: StoreRange) =>
    keys.filter((key) => Buffer.compare(gte, key) <= 0 && Buffer.compare(key, lt) < 0).length;
  const pieces = await splitRange(ALL, maxBytes, sizeOf);
  expect([...pieces.map(({ gte }) => gte), ALL.lt]).toEqual([
    ALL.gte,
    ...pieces.map(({ lt }) => lt),
  ]);
  return Promise.all(pieces.map(sizeOf));
}

const numbered = (prefix: string) => Array.from({ length: 100 }, (_, i) => `${prefix}${i}`);

it('leaves a range that fits', async () => {
  expect(await split(numbered('k'), 100)).toEqual([100]);
});

it('divides keys with a long common prefix into few pieces', async () => {
  const sizes = await split(numbered('k'.repeat(40)), 10);
  expect(Math.max(...sizes)).toBeLessThanOrEqual(10);
  expect(sizes.length).toBeLessThanOrEqual(20);
});

it('ends if the keys cannot be told apart', async () => {
  expect(await split(numbered('k'.repeat(100)), 10)).toContain(100);
});

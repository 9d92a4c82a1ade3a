import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import type { StoreIterator } from '../../../../src/storage/engine/ordered-store.js';
import { PrefixReader } from '../../../../src/storage/store/scan/prefix-reader.js';

const bytes = (...values: number[]): Buffer => Buffer.from(values);

async function filled(keys: readonly Buffer[]) {
  const store = await openMemoryStore();
  const batch = store.batch();
  for (const key of keys) batch.put(key, key);
  await batch.write();
  return store;
}

/** An iterator that counts how often it is read. */
function counting(iterator: StoreIterator): StoreIterator & { reads: number } {
  return {
    reads: 0,
    next(count) {
      this.reads++;
      return iterator.next(count);
    },
    seek: (key) => iterator.seek(key),
    close: () => iterator.close(),
  };
}

const ALL = { gte: bytes(0), lt: bytes(255) };

describe('PrefixReader', () => {
  it('returns every record of a prefix, for any page size and prefix order', async () => {
    const pair = fc.tuple(fc.nat(5), fc.nat(3));
    const prefixes = fc.array(fc.nat(6), { maxLength: 12 });
    await fc.assert(
      fc.property(
        fc.uniqueArray(pair, { maxLength: 20, selector: String }),
        prefixes,
        fc.integer({ min: 1, max: 5 }),
        async (records, requested, count) => {
          const store = await filled(records.map(([prefix, at]) => bytes(prefix, at)));
          const iterator = store.iterate(ALL);
          const reader = new PrefixReader(iterator, count);
          for (const prefix of requested) {
            const expected = records
              .filter(([of]) => of === prefix)
              .map(([, at]) => at)
              .sort((a, b) => a - b);
            if (prefix % 2 === 0) {
              const first = await reader.first(bytes(prefix));
              expect(first?.[0][1] ?? null).toBe(expected[0] ?? null);
            }
            const found: number[] = [];
            await reader.read(bytes(prefix), (key) => void found.push(key[1] as number));
            expect(found).toEqual(expected);
          }
          await iterator.close();
          await store.close();
        },
      ),
      { numRuns: 200 },
    );
  });

  it('reuses one page across many empty prefixes', async () => {
    const store = await filled([bytes(3, 1), bytes(90, 1), bytes(90, 2), bytes(200, 7)]);
    const iterator = counting(store.iterate(ALL));
    const reader = new PrefixReader(iterator, 100);
    const found: string[] = [];
    for (let prefix = 0; prefix < 255; prefix++) {
      await reader.read(bytes(prefix), (key) => void found.push(key.toString('hex')));
    }
    expect(found).toEqual(['0301', '5a01', '5a02', 'c807']);
    expect(iterator.reads).toBe(2);
    await iterator.close();
    await store.close();
  });
});

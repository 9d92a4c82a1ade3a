import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import {
  MAX_CACHED_RECORD_BYTES,
  RecordCache,
} from '../../../../src/storage/store/read/record-cache.js';
import { openShard, put, refFor } from '../helpers.js';

const MIB = 1024 * 1024;
const keyOf = (i: number): Buffer => Buffer.from(`key:${i}`);

describe('RecordCache', () => {
  it('returns the latest value or nothing, within its limit', async () => {
    const step = fc.record({
      key: fc.nat(40),
      size: fc.constantFrom(null, 0, 30, 30, 200, 1500, MAX_CACHED_RECORD_BYTES),
      limit: fc.constantFrom(8000, 8000, 8000, 8000, 8000, 8000, 7000, 3000),
      read: fc.nat(40),
    });
    await fc.assert(
      fc.property(fc.array(step, { minLength: 100, maxLength: 300 }), (steps) => {
        const cache = new RecordCache(8000, 1);
        const model = new Map<number, Buffer | null>();
        return steps.every(({ key, size, limit, read }, i) => {
          if (i % 25 === 0) cache.resize(limit);
          const value = size === null ? null : Buffer.alloc(size, `${i},`);
          cache.set(keyOf(key), value);
          model.set(key, value);
          const found = cache.get(keyOf(read));
          const isCurrent = found === undefined || model.get(read)?.equals(found) === true;
          return isCurrent && cache.cachedBytes <= (i % 25 === 0 ? limit : 8000);
        });
      }),
    );
  });

  it('tells keys with the same hash apart', () => {
    const cache = new RecordCache(64 * MIB, 1);
    const keys = Array.from({ length: 100_000 }, (_, i) => keyOf(i * 7919));
    for (const key of keys) cache.set(key, key);
    expect(keys.filter((key) => cache.get(key)?.equals(key) === false)).toEqual([]);
    // Nothing was evicted, so each miss is a collision.
    expect(cache.lookups.misses).toBeGreaterThan(0);
    expect(cache.lookups.misses).toBeLessThan(30);
  });

  it('grows with the data and not with overwrites, and gives the memory back', () => {
    const cache = new RecordCache(16 * MIB, 1);
    expect(cache.cachedBytes).toBe(0);
    for (let i = 0; i < 20_000; i++) cache.set(keyOf(i % 1000), Buffer.alloc(1000 + (i % 7)));
    for (let i = 0; i < 1000; i++) cache.get(keyOf(i));
    expect(cache.lookups).toEqual({ hits: 1000, misses: 0 });
    expect(cache.cachedBytes).toBeLessThan(1.5 * MIB);
    cache.resize(MIB / 2);
    expect(cache.cachedBytes).toBeLessThanOrEqual(MIB / 2);
    for (let i = 0; i < 1000; i++) cache.set(keyOf(i), null);
    expect(cache.cachedBytes).toBe(0);
  });

  it('keeps a popular key through a bulk load', () => {
    const cache = new RecordCache(100_000, 1);
    for (let i = 0; i < 5000; i++) {
      cache.set(keyOf(i), Buffer.alloc(100));
      if (i % 20 === 0) cache.get(keyOf(0));
    }
    expect(cache.lookups.misses).toBe(0);
    expect(cache.get(keyOf(1))).toBeUndefined();
  });
});

it('a background load asks the store only for records that are not cached', async () => {
  const store = await openMemoryStore();
  const getMany = vi.fn(store.getMany);
  const options = { store: { ...store, getMany }, syncReadBudgetMs: 0, recordCacheBytes: MIB };
  const { state, shard } = await openShard(options);
  await put(shard, 'small', Buffer.from('value'));
  await put(shard, 'large', Buffer.alloc(MAX_CACHED_RECORD_BYTES));
  await state.flush();
  getMany.mockClear();
  await shard.load(['small', 'large'].map((key) => ({ ...refFor(key), need: 'value' })));
  expect(getMany.mock.calls.map(([keys]) => keys.length)).toEqual([1]);
  expect(String(shard.cachedValue(refFor('small')))).toBe('value');
  await state.close();
});

it('a shard reads small flushed records from the cache, and never an older one', async () => {
  const store = await openMemoryStore();
  const getSync = vi.fn(store.getSync);
  const options = { store: { ...store, getSync }, keyCacheBytes: 0, recordCacheBytes: MIB };
  const { state, shard } = await openShard(options);
  for (const [i, size] of [10, 10, 500, MAX_CACHED_RECORD_BYTES, 10].entries()) {
    const value = Buffer.alloc(size, i);
    await put(shard, 'k', value);
    await state.flush();
    getSync.mockClear();
    expect(Buffer.compare(shard.keyRecord(refFor('k'))!.value, value)).toBe(0);
    expect(getSync).toHaveBeenCalledTimes(size === MAX_CACHED_RECORD_BYTES ? 1 : 0);
  }
  shard.deleteKey(refFor('k'), shard.keyRecord(refFor('k'))!.revision);
  await state.flush();
  expect(shard.keyRecord(refFor('k'))).toBeNull();
  await state.close();
});

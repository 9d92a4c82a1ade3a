/** Limits on how much a prefetch loads at once. */
import { describe, expect, it } from 'vitest';
import { systemClock } from '../../../../src/common/clock.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import type { PrefetchRequest } from '../../../../src/storage/store/types.js';
import { openShard, put, refFor } from '../helpers.js';

const SIZE = 1000;
const LARGE = Buffer.alloc(SIZE, 'x');
const names = Array.from({ length: 20 }, (_, i) => `k${i}`);
const requestsFor = (keys: readonly string[], need: 'meta' | 'value'): PrefetchRequest[] =>
  keys.map((key) => ({ ...refFor(key), need }));

/** A store that records the number of keys in each `getMany` call. */
async function counting() {
  const store = await openMemoryStore();
  const slices: number[] = [];
  const getMany = (keys: readonly Uint8Array[]) => {
    slices.push(keys.length);
    return store.getMany(keys);
  };
  return { store: { ...store, getMany }, slices };
}

describe('a load', () => {
  it('loads all key metadata, and values up to the budget', async () => {
    for (const syncReadBudgetMs of [0, 1000]) {
      const { state, shard } = await openShard({ syncReadBudgetMs });
      for (const name of names) await put(shard, name, Buffer.alloc(SIZE, name));
      await state.flush();
      for (let i = 0; i < 4; i++) shard.advancePinEpoch();
      await shard.load(requestsFor(names, 'value'), 5 * SIZE);
      const refs = names.map((name) => refFor(name));
      expect(refs.filter((ref) => shard.keyRecord(ref) !== undefined)).toHaveLength(5);
      for (const ref of refs) {
        expect(shard.meta(ref)?.size).toBe(SIZE);
        expect(shard.readValue(ref)?.value).toEqual(Buffer.alloc(SIZE, ref.key));
      }
      expect(shard.readValue(refFor('another'))).toBeUndefined();
      await state.close();
    }
  });

  it('keeps a large value only for the iteration that reads it', async () => {
    const { state, shard } = await openShard({ syncReadBudgetMs: 0, keyCacheBytes: 0 });
    await put(shard, 'k', Buffer.alloc(1 << 20));
    await state.flush();
    for (let i = 0; i < 4; i++) shard.advancePinEpoch();
    await shard.load(requestsFor(['k'], 'value'));
    expect(shard.keyRecord(refFor('k'))).toBeUndefined();
    expect(shard.readValue(refFor('k'))?.value.length).toBe(1 << 20);
    expect(shard.keyRecord(refFor('k')) === undefined).toBe(false);
    await expect.poll(() => shard.keyRecord(refFor('k')) === undefined).toBe(true);
    await state.close();
  });

  it('yields to the event loop for many keys, even if all are cached', async () => {
    let turns = 0;
    const defer = (run: () => void): void => {
      turns++;
      systemClock.defer(run);
    };
    const { state, shard } = await openShard({ clock: { ...systemClock, defer } });
    const requests = requestsFor(
      Array.from({ length: 10_000 }, (_, i) => `k${i}`),
      'value',
    );
    await shard.load(requests);
    turns = 0;
    expect(shard.load(requests.slice(0, 4_000))).toBeUndefined();
    expect(turns).toBe(0);
    await shard.load(requests);
    expect(turns).toBeGreaterThanOrEqual(10);
    await state.close();
  });

  it('uses smaller slices for large records', async () => {
    for (const [size, expected] of [
      [10, [64, 256, 20]],
      [1 << 20, [64, 16, 4]],
    ] as const) {
      const { store, slices } = await counting();
      const { state, shard } = await openShard({ store, syncReadBudgetMs: 0, keyCacheBytes: 0 });
      const keys = Array.from({ length: size === 10 ? 340 : 84 }, (_, i) => `k${i}`);
      const value = Buffer.alloc(size);
      for (const key of keys) await put(shard, key, value);
      await state.flush();
      for (let i = 0; i < 4; i++) shard.advancePinEpoch();
      slices.length = 0;
      await shard.load(requestsFor(keys, 'meta'));
      expect(slices).toEqual(expected);
      await state.close();
    }
  });

  it('skips store reads for new keys during a background load', async () => {
    const { store, slices } = await counting();
    const { state, shard } = await openShard({ store, syncReadBudgetMs: 0 });
    await put(shard, 'old', LARGE);
    await state.flush();
    for (let i = 0; i < 4; i++) shard.advancePinEpoch();
    slices.length = 0;
    const keys = ['old', ...Array.from({ length: 3000 }, (_, i) => `new${i}`)];
    await shard.load(requestsFor(keys, 'value'));
    expect(slices.reduce((sum, records) => sum + records, 0)).toBeLessThan(10);
    expect(keys.every((key) => shard.keyRecord(refFor(key)) !== undefined)).toBe(true);
    await state.close();
  });
});

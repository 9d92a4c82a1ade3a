/** Limits on how much a shard loads at once, and keeps. */
import { describe, expect, it, vi } from 'vitest';
import { systemClock } from '../../../../src/common/clock.js';
import { PointReader } from '../../../../src/storage/store/read/point-reader.js';
import type { PrefetchRequest } from '../../../../src/storage/store/types.js';
import { manualClock } from '../../../support/manual-clock.js';
import { openShard, put, refFor } from '../helpers.js';

const SIZE = 1000;
const LARGE = Buffer.alloc(SIZE, 'x');
const names = Array.from({ length: 20 }, (_, i) => `k${i}`);
const requestsFor = (keys: readonly string[], need: 'meta' | 'value'): PrefetchRequest[] =>
  keys.map((key) => ({ ...refFor(key), need }));

describe('a load', () => {
  it.each([0, 1000])('caches keys and values, with a budget of %i ms', async (syncReadBudgetMs) => {
    const { state, shard } = await openShard({ syncReadBudgetMs });
    for (const name of names) await put(shard, name, Buffer.alloc(SIZE, name));
    await state.flush();
    await shard.load(requestsFor(names, 'value'));
    for (const name of names)
      expect(shard.cachedValue(refFor(name))).toEqual(Buffer.alloc(SIZE, name));
    expect(shard.cachedMeta(refFor('another'))).toBeUndefined();
    await state.close();
  });

  it('leaves a large value to the read that needs it, which keeps it only briefly', async () => {
    const { state, shard } = await openShard({ syncReadBudgetMs: 0, keyCacheBytes: 0 });
    await put(shard, 'k', Buffer.alloc(1 << 20));
    await state.flush();
    await shard.load(requestsFor(['k'], 'value'));
    const isCached = () => shard.cachedValue(refFor('k')) !== undefined;
    expect(isCached()).toBe(false);
    expect(shard.keyRecord(refFor('k'))?.value.length).toBe(1 << 20);
    expect(isCached()).toBe(true);
    await expect.poll(isCached).toBe(false);
    await state.close();
  });

  it("keeps an entry's logged metadata when its other keys exceed the limit", async () => {
    // Timers do not fire, so the grace period after the load cannot end before the eviction.
    const clock = { ...systemClock, after: manualClock().after };
    const { state, shard } = await openShard({ clock, syncReadBudgetMs: 0 });
    const keys = Array.from({ length: 120 }, (_, i) => `k${i}`);
    for (const key of keys) await put(shard, key, Buffer.alloc(200_000));
    await state.flush();
    const logged = { ...refFor('logged'), need: 'meta', previous: null } as const;
    await shard.load([logged, ...requestsFor(keys, 'value')]);
    await expect.poll(() => shard.cachedValue(refFor('k0'))).toBeUndefined();
    expect(shard.cachedMeta(logged)).toBeNull();
    await state.close();
  });

  it('yields to the event loop for many keys, even if none is stored', async () => {
    let turns = 0;
    const defer = (run: () => void): void => {
      turns++;
      systemClock.defer(run);
    };
    const clock = { ...systemClock, defer };
    const { state, shard } = await openShard({ clock, syncReadBudgetMs: 0 });
    const keys = Array.from({ length: 10_000 }, (_, i) => `k${i}`);
    await shard.load(requestsFor(keys, 'value'));
    expect(turns).toBeGreaterThanOrEqual(10);
    await state.close();
  });

  it('uses smaller slices for large records', async () => {
    for (const [size, expected] of [
      [10, [64, 256, 20]],
      [1 << 20, [64, 16, 4]],
    ] as const) {
      const { state, shard } = await openShard({ syncReadBudgetMs: 0, keyCacheBytes: 0 });
      const keys = Array.from({ length: size === 10 ? 340 : 84 }, (_, i) => `k${i}`);
      const value = Buffer.alloc(size);
      for (const key of keys) await put(shard, key, value);
      await state.flush();
      const getMany = vi.spyOn(PointReader.prototype, 'getMany');
      await shard.load(requestsFor(keys, 'meta'));
      expect(getMany.mock.calls.map(([slice]) => slice.length)).toEqual(expected);
      getMany.mockRestore();
      await state.close();
    }
  });

  it('skips store reads for new keys during a background load', async () => {
    const { state, shard, store } = await openShard({ syncReadBudgetMs: 0 });
    await put(shard, 'old', LARGE);
    await state.flush();
    const getMany = vi.spyOn(store, 'getMany');
    const keys = ['old', ...Array.from({ length: 3000 }, (_, i) => `new${i}`)];
    await shard.load(requestsFor(keys, 'value'));
    expect(getMany.mock.calls.flat(2).length).toBeLessThan(10);
    expect(shard.cachedValue(refFor('old'))).toEqual(LARGE);
    await state.close();
  });
});

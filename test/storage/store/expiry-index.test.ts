import { describe, expect, it } from 'vitest';
import { createPrng } from '../../../src/common/prng.js';
import type { EpochMs } from '../../../src/common/time.js';
import { BUCKETS } from '../../../src/shard/slot.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import type { StoreIterator, StoreRange } from '../../../src/storage/engine/ordered-store.js';
import { del, descriptorAt, GROUP, openShard, openState, put, refFor } from './helpers.js';

const at = (ms: number): EpochMs => ms as EpochMs;

describe('expiry index', () => {
  it('finds expired keys in order across overlay and store, and tracks the next expiry', async () => {
    const { state, shard, store } = await openShard();
    expect(shard.nextExpiry()).toBeNull();
    await put(shard, 'stored', 'v', 100);
    await put(shard, 'moved', 'v', 50);
    await put(shard, 'gone', 'v', 10);
    await put(shard, 'later', 'v', 900);
    await state.flush();
    await put(shard, 'moved', 'v', 300);
    await put(shard, 'persisted', 'v', 20);
    await put(shard, 'persisted', 'v');
    await del(shard, 'gone');
    await put(shard, 'fresh', 'v', 200);
    const names = async (until: number, count = 10) =>
      (await shard.findExpired(at(until), count)).map(
        ({ ref, expiresAt }) => `${ref.key}@${expiresAt}`,
      );
    expect(shard.nextExpiry()).toBe(10);
    expect(await names(500)).toEqual(['stored@100', 'fresh@200', 'moved@300']);
    expect(await names(500, 2)).toHaveLength(2);
    expect(shard.nextExpiry()).toBe(100);
    await state.flush();
    expect(await names(500)).toEqual(['stored@100', 'fresh@200', 'moved@300']);
    for (const key of ['stored', 'fresh', 'moved']) await del(shard, key);
    expect(await names(500)).toEqual([]);
    expect(shard.nextExpiry()).toBe(900);
    await state.close();
    const again = await openState({ store });
    expect(again.state.shard(GROUP).nextExpiry()).toBe(900);
    await again.state.close();
  });

  it('does not miss an expiry set during a search', async () => {
    const { state, shard } = await openShard();
    await put(shard, 'a', 'v', 100);
    await state.flush();
    const search = shard.findExpired(at(100), 10);
    await put(shard, 'a', 'v', 90);
    await search;
    expect(shard.nextExpiry()).toBeLessThanOrEqual(90);
    const found = await shard.findExpired(at(100), 10);
    expect(found.map(({ expiresAt }) => expiresAt)).toEqual([90]);
    await state.close();
  });

  it('respects the limit within one bucket and returns the rest later', async () => {
    const { state, shard } = await openShard();
    for (let i = 0; i < 200; i++) await put(shard, `{tag}${i}`, 'v', 1000 - i);
    await state.flush();
    const first = await shard.findExpired(at(1000), 70);
    expect(first.length).toBe(70);
    expect(first[0]?.expiresAt).toBe(801);
    for (const { ref } of first) await del(shard, ref.key);
    const second = await shard.findExpired(at(1000), 200);
    expect(second.map(({ expiresAt }) => expiresAt)).toEqual(
      Array.from({ length: 130 }, (_, i) => 871 + i),
    );
    await state.close();
  });

  it.each([BUCKETS, BUCKETS / 4])(
    'reads a quarter of %i buckets per search while many unflushed keys have expired',
    async (buckets) => {
      const { state } = await openState();
      const range = { first: 0, last: buckets - 1 };
      const shard = state.create(descriptorAt(state.allocatePrefix(), { range }));
      const putOwned = async (prefix: string, count: number) => {
        const keys = Array.from({ length: count }, (_, i) => `${prefix}${i}`);
        const owned = keys.filter((key) => refFor(key).bucket <= range.last);
        for (const key of owned) await put(shard, key, 'v', 100);
        return owned.length;
      };
      const storedCount = await putOwned('stored', 1000);
      await state.flush();
      const unflushedCount = await putOwned('unflushed', 3000);
      const stored = new Set<string>();
      for (let search = 0; search < 4; search++) {
        const found = (await shard.findExpired(at(100), 10_000)).map(({ ref }) => ref);
        const fromStore = found.filter(({ key }) => key.startsWith('stored'));
        expect(found.length - fromStore.length).toBe(unflushedCount);
        expect(new Set(fromStore.map(({ bucket }) => bucket)).size).toBeLessThanOrEqual(
          buckets / 4,
        );
        for (const { key } of fromStore) stored.add(key);
      }
      expect(stored.size).toBe(storedCount);
      await state.close();
    },
  );

  it('lets every key overtake a backlog that began before it expired', async () => {
    const { state, shard } = await openShard();
    for (let i = 0; i < 1000; i++) await put(shard, `{${i % 2}}${i}`, 'v', 1000);
    // There are more of these than fit in a search, in the store and in the overlay.
    for (let i = 0; i < 60; i++) await put(shard, `{${i % 3}}stored${i}`, 'v', 1100 + i);
    await put(shard, '{1}last', 'v', 1700);
    await state.flush();
    const purge = async (until: number) => {
      const found = await shard.findExpired(at(until), 50);
      for (const { ref } of found) await del(shard, ref.key);
      expect(found).toHaveLength(50);
      return found.filter(({ expiresAt }) => expiresAt > 1000).map(({ ref }) => ref.key);
    };
    expect(await purge(1020)).toEqual([]);
    for (let i = 0; i < 60; i++) await put(shard, `{${i % 3}}dirty${i}`, 'v', 1200);
    const overtakers: string[] = [];
    for (let i = 0; i < 7; i++) overtakers.push(...(await purge(1600)));
    expect(overtakers).toHaveLength(120);
    expect(await purge(1700)).toEqual(['{1}last']);
    await state.close();
  });

  it('fills a search from the overlay alone', async () => {
    const { state, shard } = await openShard();
    for (let i = 0; i < 100; i++) await put(shard, `${i}`, 'v', 1000);
    expect(await shard.findExpired(at(1000), 80)).toHaveLength(80);
    await state.close();
  });

  it('bounds its reads regardless of how many keys have expired', async () => {
    const base = await openMemoryStore();
    let records = 0;
    const iterate = (range: StoreRange): StoreIterator => {
      const iterator = base.iterate(range);
      const next = async (count: number) => {
        const pairs = await iterator.next(count);
        records += pairs.length;
        return pairs;
      };
      return { next, seek: (key) => iterator.seek(key), close: () => iterator.close() };
    };
    const { state, shard } = await openShard({ store: { ...base, iterate } });
    for (let i = 0; i < 1200; i++) await put(shard, `{${i % 20}}${i}`, 'v', 1000);
    await state.flush();
    for (let from = 0; from < 1200; from += 300) {
      records = 0;
      const found = await shard.findExpired(at(9999), 300);
      expect(found).toHaveLength(300);
      expect(records).toBe(300);
      for (const { ref } of found) await del(shard, ref.key);
    }
    // Only tombstones would be left to read.
    records = 0;
    expect(await shard.findExpired(at(9999), 300)).toEqual([]);
    expect([records, shard.nextExpiry()]).toEqual([0, null]);
    await state.close();
  });

  it('eventually finds every key despite concurrent changes', async () => {
    for (let seed = 1; seed <= 8; seed++) {
      const random = createPrng(seed);
      const { state, shard } = await openShard({ syncReadBudgetMs: random.below(2) });
      const model = new Map<string, number>();
      const running: Promise<unknown>[] = [];
      for (let step = 0; step < 150; step++) {
        const key = `{${random.below(3)}}${random.below(12)}`;
        const deadline = 1 + random.below(100);
        const kind = random.below(8);
        if (kind < 3) {
          await put(shard, key, 'v', deadline);
          model.set(key, deadline);
        } else if (kind === 3) {
          await del(shard, key);
          model.delete(key);
        } else if (kind === 4) running.push(state.flush());
        else if (kind === 5) await new Promise(setImmediate);
        else running.push(shard.findExpired(at(deadline), 1 + random.below(5)));
      }
      await Promise.all(running);
      const found = new Map<string, number>();
      for (let next = shard.nextExpiry(); next !== null; next = shard.nextExpiry()) {
        for (const { ref, expiresAt } of await shard.findExpired(next, 3)) {
          found.set(ref.key, expiresAt);
          await del(shard, ref.key);
        }
        if (random.below(3) === 0) await state.flush();
      }
      expect(new Map([...found].sort())).toEqual(new Map([...model].sort()));
      await state.close();
    }
  });
});

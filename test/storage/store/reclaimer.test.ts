import { setImmediate as endOfTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { revision, storagePrefix } from '../../../src/common/ids.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import type { StoreRange } from '../../../src/storage/engine/ordered-store.js';
import { BucketCounters } from '../../../src/storage/store/counters.js';
import { bucketOfKey, prefixOfKey } from '../../../src/storage/store/encoding/keys.js';
import { ReaderTracker } from '../../../src/storage/store/gc/reader-tracker.js';
import { Reclaimer } from '../../../src/storage/store/gc/reclaimer.js';
import type { ShardStore } from '../../../src/storage/store/shard-store.js';
import { fullSpan } from '../../../src/storage/store/spans.js';
import type { ShardState } from '../../../src/storage/store/types.js';
import { del, descriptorOf, GROUP, openShard, put } from './helpers.js';

const MIB = 1024 * 1024;
const VALUE = 'x'.repeat(MIB);

/** A store that records its compaction requests. */
async function watched() {
  const base = await openMemoryStore();
  const compacted: StoreRange[] = [];
  const tidied: number[] = [];
  const store = {
    ...base,
    compact: async (range: StoreRange) => {
      // Compacting an empty range only deletes obsolete files.
      if (Buffer.compare(range.gte, range.lt) === 0) tidied.push(compacted.length);
      else compacted.push(range);
    },
  };
  return { store, compacted, tidied };
}

/** Opens a shard holding `keys` flushed values of 1 MiB. */
async function filled(keys: number) {
  const { store, ...asked } = await watched();
  const opened = await openShard({ store });
  for (let i = 0; i < keys; i++) await put(opened.shard, `k${i}`, VALUE);
  await opened.state.flush();
  return { ...opened, ...asked };
}

async function remove(shard: ShardState, from: number, to: number): Promise<void> {
  for (let i = from; i < to; i++) await del(shard, `k${i}`);
}

/** Expects the ranges to cover every bucket exactly once, in order. */
function expectWhole(compacted: readonly StoreRange[], shard: ShardState): void {
  const { storagePrefix: space } = shard.descriptor.spans[0] ?? expect.fail('a piece');
  let next = 0;
  for (const { gte, lt } of compacted) {
    expect([prefixOfKey(Buffer.from(gte)), bucketOfKey(Buffer.from(gte))]).toEqual([space, next]);
    next = bucketOfKey(Buffer.from(lt));
  }
  expect(next).toBe(256);
}

describe('Reclaimer', () => {
  it('compacts once when half of a shard is deleted', async () => {
    const { state, shard, compacted } = await filled(40);
    await remove(shard, 0, 15);
    await state.flush();
    expect(compacted).toEqual([]);
    await remove(shard, 15, 21);
    await state.flush();
    await expect.poll(() => compacted.length).toBeGreaterThan(0);
    expectWhole(compacted, shard);
    compacted.length = 0;
    await put(shard, 'new', 'value');
    await state.flush();
    expect(compacted).toEqual([]);
    await state.close();
  });

  it('compacts sooner when disk space is low', async () => {
    const { state, shard, compacted } = await filled(60);
    await remove(shard, 0, 20);
    await state.flush();
    expect(compacted).toEqual([]);
    state.setDiskLow(true);
    await expect.poll(() => compacted.length).toBeGreaterThan(0);
    expectWhole(compacted, shard);
    await state.close();
  });

  it('waits for open readers to close', async () => {
    const { state, shard, compacted } = await filled(20);
    const reader = await state.snapshot(GROUP);
    await remove(shard, 0, 20);
    await state.flush();
    expect(compacted).toEqual([]);
    await reader.close();
    await expect.poll(() => compacted.length).toBeGreaterThan(0);
    expectWhole(compacted, shard);
    await state.close();
  });

  it('flushes deletes before compacting', async () => {
    const { state, shard, store, compacted } = await filled(20);
    const reader = await state.snapshot(GROUP);
    await remove(shard, 0, 20);
    await reader.close();
    await expect.poll(() => compacted.length).toBeGreaterThan(0);
    const rows = await store.iterate({ gte: compacted[0]!.gte, lt: compacted.at(-1)!.lt }).next(9);
    expect(rows).toEqual([]);
    expectWhole(compacted, shard);
    await state.close();
  });

  it('waits for a reader opened during the flush', async () => {
    const { store, compacted } = await watched();
    let write = (): void => undefined;
    const written = new Promise<void>((resolve) => {
      write = resolve;
    });
    const views = new ReaderTracker(store, () => reclaimer.maybeCompact());
    const reclaimer = new Reclaimer({
      readers: () => views,
      shards: () => [],
      isCollectionGcPending: () => false,
      flush: () => written,
      stopped: () => false,
      runInBackground: (work) => void work(),
    });
    reclaimer.compact([fullSpan(storagePrefix(1))], 20 * MIB);
    const reader = views.store.snapshot();
    write();
    await endOfTurn();
    expect(compacted).toEqual([]);
    await reader.close();
    await expect.poll(() => compacted.length).toBe(1);
  });

  it('counts per-key overhead when many small keys are deleted', async () => {
    const { store, compacted } = await watched();
    const counters = new BucketCounters();
    const shard = { counters, descriptor: descriptorOf(storagePrefix(1)) } as ShardStore;
    const views = new ReaderTracker(store, () => undefined);
    const reclaimer = new Reclaimer({
      readers: () => views,
      shards: () => [shard],
      isCollectionGcPending: () => false,
      flush: async () => undefined,
      stopped: () => false,
      runInBackground: (work) => void work(),
    });
    Object.assign(counters.getOrCreate(0, 0), { keys: 400_000, bytes: 4 * MIB });
    reclaimer.maybeCompact();
    Object.assign(counters.getOrCreate(0, 0), { keys: 0, bytes: 0 });
    reclaimer.maybeCompact();
    await expect.poll(() => compacted.length).toBe(1);
  });

  it('compacts after FLUSHALL once GC has finished', async () => {
    const { state, shard, store, compacted } = await filled(20);
    const at = revision(shard.descriptor.revision + 1);
    shard.clearDatabase(null, at);
    shard.update({ revision: at });
    await expect.poll(() => compacted.length).toBeGreaterThan(0);
    const rows = await store.iterate({ gte: compacted[0]!.gte, lt: compacted.at(-1)!.lt }).next(9);
    expect(rows).toEqual([]);
    expectWhole(compacted, shard);
    await state.close();
  });

  it('deletes obsolete files after readers close', async () => {
    const { state, shard, compacted, tidied } = await filled(20);
    await remove(shard, 0, 20);
    await state.flush();
    await expect.poll(() => tidied.length).toBe(1);
    expectWhole(compacted, shard);
    const reader = await state.snapshot(GROUP);
    state.setDiskLow(true);
    await state.flush();
    expect(tidied.length).toBe(1);
    await reader.close();
    await expect.poll(() => tidied.length).toBe(2);
    await state.close();
  });

  it('compacts a dropped replica in slices', async () => {
    const { state, shard, compacted } = await filled(130);
    state.drop(GROUP);
    await expect.poll(() => compacted.length).toBeGreaterThan(1);
    await state.close();
    expect(compacted.length).toBeLessThan(5);
    expectWhole(compacted, shard);
  });

  it('ignores small deletions', async () => {
    const { state, shard, compacted } = await filled(10);
    await remove(shard, 0, 10);
    await state.flush();
    state.drop(GROUP);
    await state.close();
    expect(compacted).toEqual([]);
  });
});

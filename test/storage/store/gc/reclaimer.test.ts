import { setImmediate as endOfTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { systemClock } from '../../../../src/common/clock.js';
import { groupId, revision, storagePrefix } from '../../../../src/shard/ids.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import type { StoreRange } from '../../../../src/storage/engine/ordered-store.js';
import { BucketCounters } from '../../../../src/storage/store/counters.js';
import { bucketOfKey, storagePrefixOf } from '../../../../src/storage/store/encoding/keys.js';
import { BackgroundTasks } from '../../../../src/storage/store/gc/context.js';
import { ReaderTracker } from '../../../../src/storage/store/gc/reader-tracker.js';
import { Reclaimer } from '../../../../src/storage/store/gc/reclaimer.js';
import { Pacer } from '../../../../src/storage/store/pacer.js';
import type { ShardStore } from '../../../../src/storage/store/shard-store.js';
import { fullSpan } from '../../../../src/storage/store/spans.js';
import type { ShardState } from '../../../../src/storage/store/types.js';
import { del, descriptorAt, GROUP, openShard, put, TestDisk } from '../helpers.js';

const MIB = 1024 * 1024;
const VALUE = 'x'.repeat(MIB);

/** A store that records its compaction requests. */
async function spyStore() {
  const base = await openMemoryStore();
  const compacted: StoreRange[] = [];
  const fileCleanups: number[] = [];
  const store = {
    ...base,
    // Any other number than at the last cleanup means that a compaction may have left files.
    tableBytesWritten: () => 1,
    compact: async (range: StoreRange) => {
      // Compacting an empty range only deletes obsolete files.
      if (Buffer.compare(range.gte, range.lt) === 0) fileCleanups.push(compacted.length);
      else compacted.push(range);
    },
  };
  return { store, compacted, tidied: fileCleanups };
}

/** Opens a shard holding `keys` flushed values of 1 MiB. */
async function filled(keys: number) {
  const { store, ...calls } = await spyStore();
  const opened = await openShard({ store });
  for (let i = 0; i < keys; i++) await put(opened.shard, `k${i}`, VALUE);
  await opened.state.flush();
  return { ...opened, ...calls };
}

async function remove(shard: ShardState, from: number, to: number): Promise<void> {
  for (let i = from; i < to; i++) await del(shard, `k${i}`);
}

/** Expects the ranges to cover every bucket exactly once, in order. */
function expectFullyCompacted(compacted: readonly StoreRange[], shard: ShardState): void {
  const { storagePrefix: space } = shard.descriptor.spans[0] ?? expect.fail('a piece');
  let next = 0;
  for (const { gte, lt } of compacted) {
    expect([storagePrefixOf(Buffer.from(gte)), bucketOfKey(Buffer.from(gte))]).toEqual([
      space,
      next,
    ]);
    next = bucketOfKey(Buffer.from(lt));
  }
  expect(next).toBe(256);
}

function createReclaimer(
  readers: ReaderTracker,
  shards: ShardStore[],
  flush: () => Promise<void>,
): Reclaimer {
  const tasks = new BackgroundTasks(systemClock, expect.unreachable as never);
  const pacer = new Pacer(readers.store, systemClock);
  const context = {
    store: readers.store,
    pacer,
    replicas: { shards },
    flusher: { flush },
    tasks,
    disk: new TestDisk(),
  };
  return new Reclaimer(context as never, readers, { size: 0 } as never);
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
    expectFullyCompacted(compacted, shard);
    compacted.length = 0;
    await put(shard, 'new', 'value');
    await state.flush();
    expect(compacted).toEqual([]);
    await state.close();
  });

  it('compacts sooner when disk space is low', async () => {
    const { state, setDiskLow, shard, compacted } = await filled(60);
    await remove(shard, 0, 20);
    await state.flush();
    expect(compacted).toEqual([]);
    setDiskLow(true);
    await expect.poll(() => compacted.length).toBeGreaterThan(0);
    expectFullyCompacted(compacted, shard);
    await state.close();
  });

  it('reclaims deletions that are spread over small shards when disk space is low', async () => {
    const { state, shard, compacted, setDiskLow } = await filled(10);
    for (const id of [2, 3, 4])
      state.create(descriptorAt(state.allocatePrefix(), { shard: groupId(id) }));
    await remove(shard, 0, 5);
    await state.flush();
    setDiskLow(true);
    await expect.poll(() => compacted.length).toBeGreaterThan(0);
    expectFullyCompacted(compacted, shard);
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
    expectFullyCompacted(compacted, shard);
    await state.close();
  });

  it('flushes deletes before compacting', async () => {
    const { state, shard, store, compacted } = await filled(20);
    const reader = await state.snapshot(GROUP);
    await remove(shard, 0, 20);
    await reader.close();
    await expect.poll(() => compacted.length).toBeGreaterThan(0);
    const records = await store
      .iterate({ gte: compacted[0]!.gte, lt: compacted.at(-1)!.lt })
      .next(9);
    expect(records).toEqual([]);
    expectFullyCompacted(compacted, shard);
    await state.close();
  });

  it('waits for a reader opened during the flush', async () => {
    const { store, compacted } = await spyStore();
    let write = (): void => undefined;
    const written = new Promise<void>((resolve) => {
      write = resolve;
    });
    const readers = new ReaderTracker(store, systemClock, () => reclaimer.maybeCompact());
    const reclaimer = createReclaimer(readers, [], () => written);
    reclaimer.compact([fullSpan(storagePrefix(1))], 20 * MIB);
    const reader = readers.store.snapshot();
    write();
    await endOfTurn();
    expect(compacted).toEqual([]);
    await reader.close();
    await expect.poll(() => compacted.length).toBe(1);
  });

  it('counts per-key overhead when many small keys are deleted', async () => {
    const { store, compacted } = await spyStore();
    const counters = new BucketCounters();
    const shard = { counters, descriptor: descriptorAt(storagePrefix(1)) } as ShardStore;
    const readers = new ReaderTracker(store, systemClock, () => undefined);
    const reclaimer = createReclaimer(readers, [shard], async () => undefined);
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
    const records = await store
      .iterate({ gte: compacted[0]!.gte, lt: compacted.at(-1)!.lt })
      .next(9);
    expect(records).toEqual([]);
    expectFullyCompacted(compacted, shard);
    await state.close();
  });

  it('deletes obsolete files after readers close', async () => {
    const { state, setDiskLow, shard, compacted, tidied: fileCleanups } = await filled(20);
    await remove(shard, 0, 20);
    await state.flush();
    await expect.poll(() => fileCleanups.length).toBe(1);
    expectFullyCompacted(compacted, shard);
    const reader = await state.snapshot(GROUP);
    setDiskLow(true);
    await state.flush();
    expect(fileCleanups.length).toBe(1);
    await reader.close();
    await expect.poll(() => fileCleanups.length).toBe(2);
    await state.close();
  });

  it('compacts a dropped replica in slices', async () => {
    const { state, shard, compacted } = await filled(130);
    state.drop(GROUP);
    await expect.poll(() => compacted.length).toBeGreaterThan(1);
    await state.close();
    expect(compacted.length).toBeLessThan(5);
    expectFullyCompacted(compacted, shard);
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

/**
 * Deleting a collection is O(1). Its pages are collected in the background, across crashes,
 * without affecting scrubs or snapshots.
 */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { openLevelStore } from '../../../../src/storage/engine/level-store.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import type { OrderedStore } from '../../../../src/storage/engine/ordered-store.js';
import {
  storagePrefixOf,
  TABLE_CODES,
  tableOfKey,
} from '../../../../src/storage/store/encoding/keys.js';
import {
  countPages,
  countRecords,
  expectCollected,
  fields,
  installSnapshot,
  readCollection,
  rename,
  scrubProblem,
  until,
  updateCollection,
  updateTree,
} from '../collection-helpers.js';
import { crashAfter, del, GROUP, openShard, openState, put, refFor } from '../helpers.js';

type Ops = Record<string, number>;

/** Counts each batch's puts and deletes by table, ignoring node-level records. */
function countOperations(store: OrderedStore): { store: OrderedStore; batches: Ops[] } {
  const batches: Ops[] = [];
  const counting: OrderedStore = {
    ...store,
    batch() {
      const batch = store.batch();
      const ops: Ops = {};
      const count = (operation: string, key: Uint8Array): void => {
        if (storagePrefixOf(key) === 0) return;
        const name = `${operation} ${String.fromCharCode(tableOfKey(key))}`;
        ops[name] = (ops[name] ?? 0) + 1;
      };
      return {
        put: (key, value) => {
          count('put', key);
          batch.put(key, value);
        },
        del: (key) => {
          count('del', key);
          batch.del(key);
        },
        get length() {
          return batch.length;
        },
        write: () => {
          batches.push(ops);
          return batch.write();
        },
        abandon: () => batch.abandon(),
      };
    },
  };
  return { batches, store: counting };
}

/** Pages deleted per GC batch. */
const SLICE = 64;

describe('a deleted collection', () => {
  it('costs two store operations to flush, regardless of size', async () => {
    for (const size of [30, 3000]) {
      const { store, batches } = countOperations(await openMemoryStore());
      const { state, shard } = await openShard({ store, gcBatchSize: SLICE });
      await updateCollection(shard, 'h', fields(size));
      await state.flush();
      const pages = await countPages(shard, 'h');
      batches.length = 0;
      await del(shard, 'h');
      await state.flush();
      expect(batches[0]).toEqual({ 'put b': 1, 'del d': 1 });
      await expectCollected({ state, store }, []);
      expect(batches.reduce((sum, ops) => sum + (ops['del c'] ?? 0), 0)).toBe(pages);
      expect(Math.max(...batches.map((ops) => ops['del c'] ?? 0))).toBeLessThanOrEqual(SLICE);
      expect(shard.counts()).toEqual({ keys: 0, bytes: 0 });
      await state.close();
    }
  });

  it('needs no GC marker if it is a single record', async () => {
    const { store, batches } = countOperations(await openMemoryStore());
    const { state, shard } = await openShard({ store });
    await updateCollection(shard, 'h', fields(3));
    await state.flush();
    await del(shard, 'h');
    await state.flush();
    expect(batches).toEqual([{ 'put d': 1 }, { 'del d': 1 }]);
    await state.close();
  });

  it('leaves no GC marker if it was never flushed', async () => {
    const { store, batches } = countOperations(await openMemoryStore());
    const { state, shard } = await openShard({ store });
    await updateCollection(shard, 'h', fields(50));
    await del(shard, 'h');
    await updateCollection(shard, 'g', fields(50));
    await put(shard, 'g', 'a string');
    await state.flush();
    expect(batches).toEqual([{ 'put d': 1 }]);
    await state.close();
  });

  it('is removed by the next flush if deleted during a flush', async () => {
    const { state, shard, store } = await openShard();
    await updateCollection(shard, 'h', fields(20));
    const first = state.flush();
    await Promise.resolve();
    await del(shard, 'h');
    await updateCollection(shard, 'h', { other: 'one' });
    await first;
    expect(await readCollection(shard, 'h')).toEqual({ other: 'one' });
    await expectCollected({ state, store }, []);
    await state.close();
  });

  it('is compacted once its pages are gone, so that the space comes back', async () => {
    const base = await openMemoryStore();
    const pagesAtCompaction: number[] = [];
    const compact = async () =>
      void pagesAtCompaction.push(await countRecords(base, TABLE_CODES.pages));
    const { state, shard } = await openShard({ store: { ...base, compact }, gcBatchSize: 4 });
    const value = Buffer.alloc(1024 * 1024);
    await updateTree(shard, 'h', (tree) => {
      for (let i = 0; i < 20; i++) tree.set(`f${i}`, value);
    });
    await state.flush();
    await del(shard, 'h');
    await state.flush();
    await until(() => pagesAtCompaction.length > 0);
    expect(pagesAtCompaction[0]).toBe(0);
    await state.close();
  });

  it('does not wait for a slow scrub to be compacted', async () => {
    let compactions = 0;
    const compact = async () => void compactions++;
    const { state, shard } = await openShard({ store: { ...(await openMemoryStore()), compact } });
    await updateTree(shard, 'h', (tree) => {
      for (let i = 0; i < 20; i++) tree.set(`f${i}`, Buffer.alloc(1024 * 1024));
    });
    // At this rate, the scrub would keep its snapshot open for hours.
    const scrub = state.scrub(GROUP, { bytesPerSecond: 1000 });
    await state.flush();
    await del(shard, 'h');
    await state.flush();
    await until(() => compactions > 0);
    await state.close();
    expect(await scrub).toMatchObject({ problem: null });
  });
});

it("a rename writes no page, and collects only the target's old tree", async () => {
  const { store, batches } = countOperations(await openMemoryStore());
  const { state, shard } = await openShard({ store });
  await updateCollection(shard, '{k}from', fields(100));
  await updateCollection(shard, '{k}to', fields(60, 'old'));
  await state.flush();
  batches.length = 0;
  await rename(shard, '{k}from', '{k}to');
  await state.flush();
  expect(batches[0]).toEqual({ 'put b': 1, 'put d': 1, 'del d': 1 });
  await expectCollected({ state, store }, ['{k}to']);
  expect(await readCollection(shard, '{k}to')).toEqual(fields(100));
  await state.close();
});

describe('GC markers', () => {
  it.each(['memory', 'LevelDB'])(
    'are resumed after a crash at every step on %s',
    async (engine) => {
      const folder = await mkdtemp(join(tmpdir(), 'rkv-page-gc-'));
      const store = await (engine === 'memory' ? openMemoryStore() : openLevelStore(folder));
      const { state, shard } = await openShard({ store: crashAfter(store, 2).store });
      await updateCollection(shard, 'deleted', fields(40));
      await updateCollection(shard, 'trimmed', fields(60));
      await state.flush();
      await del(shard, 'deleted');
      await updateTree(shard, 'trimmed', (tree) =>
        tree.edit({ index: 5, deleteCount: 45, element: null }),
      );
      const kept = await readCollection(shard, 'trimmed');
      await state.flush();
      const pageCounts = [await countRecords(store, TABLE_CODES.pages)];
      while ((await countRecords(store, TABLE_CODES.gcMarkers)) > 0) {
        const crashing = crashAfter(store, 1);
        const node = await openState({ store: crashing.store, gcBatchSize: 4, keyCacheBytes: 0 });
        await until(
          async () => (await countRecords(store, TABLE_CODES.pages)) < pageCounts.at(-1)!,
        );
        pageCounts.push(await countRecords(store, TABLE_CODES.pages));
        expect(await scrubProblem(node.state)).toBeNull();
        expect(await readCollection(node.state.shard(GROUP), 'trimmed')).toEqual(kept);
        expect(node.hooks.corrupt).toEqual([]);
      }
      expect(pageCounts.length).toBeGreaterThan(5);
      const last = await openState({ store });
      await expectCollected(last, ['trimmed']);
      await last.state.close();
      await store.close();
      await rm(folder, { recursive: true });
    },
  );

  it('are included in a snapshot taken during GC, and processed by the receiver', async () => {
    const { store, dead } = crashAfter(await openMemoryStore(), 3);
    const { state, shard } = await openShard({ store, gcBatchSize: SLICE });
    await updateCollection(shard, 'h', fields(100), 44);
    await updateCollection(shard, 'gone', fields(600));
    await state.flush();
    const pages = await countRecords(store, TABLE_CODES.pages);
    await del(shard, 'gone');
    await state.flush();
    await dead;
    expect(await countRecords(store, TABLE_CODES.pages)).toBeLessThan(pages);
    const snapshot = await state.snapshot(GROUP);
    const to = await openState();
    const received = await installSnapshot(snapshot, to.state);
    expect(snapshot.summary().records).toBeGreaterThan(pages - SLICE);
    expect(received.digest()).toBe(shard.digest());
    expect(received.nextExpiry()).toBe(44);
    expect(await readCollection(received, 'h')).toEqual(fields(100));
    expect(await readCollection(received, 'gone')).toBeNull();
    await expectCollected(to, ['h']);
    await to.state.close();
  });

  it('are skipped while their bucket has no owner, and resumed when it has one', async () => {
    const { state, shard, store } = await openShard();
    await updateCollection(shard, 'h', fields(30));
    await state.flush();
    const { bucket } = refFor('h');
    const pages = await countPages(shard, 'h');
    await del(shard, 'h');
    const { spans, range } = shard.descriptor;
    const { storagePrefix } = spans[0] as (typeof spans)[number];
    const halves = [
      { first: 0, last: bucket - 1 },
      { first: bucket + 1, last: 255 },
    ].map((part) => ({ range: part, storagePrefix }));
    const flushed = state.flush();
    for (let i = 0; i < 5; i++) await Promise.resolve();
    shard.update({ spans: halves });
    await flushed;
    await until(() => state.stats().pendingGcMarkers === 0);
    expect(await countRecords(store, TABLE_CODES.pages)).toBe(pages);
    shard.update({ spans: [{ range, storagePrefix }] });
    await expectCollected({ state, store }, []);
    await state.close();
  });
});

/**
 * Deleting a collection is O(1). Its elements are collected in the background, across crashes,
 * without affecting scrubs or snapshots.
 */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { asBuffer } from '../../../../src/common/bytes.js';
import { replicaId } from '../../../../src/common/ids.js';
import { openLevelStore } from '../../../../src/storage/engine/level-store.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import type { OrderedStore } from '../../../../src/storage/engine/ordered-store.js';
import {
  storagePrefixOf,
  TABLE_CODES,
  tableOfKey,
} from '../../../../src/storage/store/encoding/keys.js';
import { countRecords, readCollection, until, updateCollection } from '../collection-helpers.js';
import { damage, del, GROUP, openShard, openState, put, refFor } from '../helpers.js';

const fields = (count: number, value = 'v'): Record<string, string> =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [`f${i}`, `${value}${i}`]));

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

/** Records deleted per GC batch. */
const SLICE = 1000;

describe('a deleted collection', () => {
  it('costs two store operations to flush, regardless of size', async () => {
    for (const size of [10, 20_000]) {
      const { store, batches } = countOperations(await openMemoryStore());
      const { state, shard } = await openShard({ store });
      await updateCollection(shard, 'h', fields(size));
      await state.flush();
      batches.length = 0;
      await del(shard, 'h');
      await state.flush();
      expect(batches[0]).toEqual({ 'put b': 1, 'del d': 1 });
      await until(() => state.stats().pendingGcMarkers === 0);
      expect(batches.reduce((sum, ops) => sum + (ops['del c'] ?? 0), 0)).toBe(size);
      expect(Math.max(...batches.map((ops) => ops['del c'] ?? 0))).toBeLessThanOrEqual(SLICE);
      expect(await countRecords(store, TABLE_CODES.elements)).toBe(0);
      expect(await countRecords(store, TABLE_CODES.gcMarkers)).toBe(0);
      expect(shard.counts()).toEqual({ keys: 0, bytes: 0 });
      await state.close();
    }
  });

  it('leaves no GC marker if it was never flushed', async () => {
    const { store, batches } = countOperations(await openMemoryStore());
    const { state, shard } = await openShard({ store });
    await updateCollection(shard, 'h', fields(50));
    await del(shard, 'h');
    await updateCollection(shard, 'g', fields(5));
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
    await state.flush();
    await until(() => state.stats().pendingGcMarkers === 0);
    expect(await countRecords(store, TABLE_CODES.elements)).toBe(1);
    expect((await state.scrub(GROUP, { bytesPerSecond: 1e9 })).problem).toBeNull();
    await state.close();
  });
});

describe('GC markers', () => {
  it('are processed in key order', async () => {
    const base = await openMemoryStore();
    const deleted: Buffer[] = [];
    const batch = () => {
      const inner = base.batch();
      const del = (key: Uint8Array): void => {
        if (storagePrefixOf(key) !== 0 && tableOfKey(key) === TABLE_CODES.elements)
          deleted.push(asBuffer(key));
        inner.del(key);
      };
      return {
        put: (key: Uint8Array, value: Uint8Array) => inner.put(key, value),
        del,
        get length() {
          return inner.length;
        },
        write: () => inner.write(),
        abandon: () => inner.abandon(),
      };
    };
    const { state, shard } = await openShard({ store: { ...base, batch } });
    const names = Array.from({ length: 50 }, (_, i) => `h${i}`);
    for (const name of names) await updateCollection(shard, name, fields(3));
    await state.flush();
    for (const name of names.reverse()) await del(shard, name);
    await state.flush();
    await until(() => state.stats().pendingGcMarkers === 0);
    expect(deleted).toHaveLength(150);
    expect(deleted).toEqual([...deleted].sort(Buffer.compare));
    await state.close();
  });

  it('are resumed after a crash, on both engines', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'rkv-collection-gc-'));
    const level = await openLevelStore(folder);
    for (const base of [await openMemoryStore(), level]) {
      let left = Number.POSITIVE_INFINITY;
      const store: OrderedStore = {
        ...base,
        batch() {
          const batch = base.batch();
          return {
            put: (key, value) => batch.put(key, value),
            del: (key) => batch.del(key),
            get length() {
              return batch.length;
            },
            write: () => (left-- > 0 ? batch.write() : new Promise<void>(() => undefined)),
            abandon: () => batch.abandon(),
          };
        },
      };
      const { state, shard } = await openShard({ store });
      await updateCollection(shard, 'h', fields(3 * SLICE));
      await updateCollection(shard, 'stays', fields(10));
      await state.flush();
      await del(shard, 'h');
      // Crash after the flush and one GC batch.
      left = 2;
      await state.flush();
      await until(() => left < 0);
      const some = await countRecords(base, TABLE_CODES.elements);
      expect(some).toBe(2 * SLICE + 10);
      expect(await countRecords(base, TABLE_CODES.gcMarkers)).toBe(1);
      const again = await openState({ store: base });
      await until(async () => (await countRecords(base, TABLE_CODES.gcMarkers)) === 0);
      expect(await countRecords(base, TABLE_CODES.elements)).toBe(10);
      expect(await readCollection(again.state.shard(GROUP), 'stays')).toEqual(fields(10));
      expect((await again.state.scrub(GROUP, { bytesPerSecond: 1e9 })).problem).toBeNull();
      await again.state.close();
      await base.close();
    }
    await rm(folder, { recursive: true });
  });

  it('are included in a snapshot and processed by the receiver', async () => {
    const base = await openMemoryStore();
    const { state, shard } = await openShard({ store: base });
    await updateCollection(shard, 'h', fields(300), 44);
    await updateCollection(shard, 'gone', fields(2 * SLICE));
    await state.flush();
    await del(shard, 'gone');
    const snapshot = await state.snapshot(GROUP);
    const chunks: Uint8Array[] = [];
    for await (const chunk of snapshot.chunks) chunks.push(Buffer.from(chunk));
    const to = await openState();
    const encoded = state.encodeDescriptor(snapshot.descriptor);
    const incoming = to.state.receive(GROUP, replicaId(9), encoded);
    for (const chunk of chunks) await incoming.chunk(chunk);
    const summary = snapshot.summary();
    expect(summary.records).toBeGreaterThan(2 * SLICE + 300);
    const received = await to.state.install(GROUP, await incoming.finish(summary));
    expect(received.digest()).toBe(shard.digest());
    expect(received.nextExpiry()).toBe(44);
    expect(await readCollection(received, 'h')).toEqual(fields(300));
    expect(await readCollection(received, 'gone')).toBeNull();
    await until(async () => (await countRecords(to.store, TABLE_CODES.gcMarkers)) === 0);
    expect(await countRecords(to.store, TABLE_CODES.elements)).toBe(300);
    expect((await to.state.scrub(GROUP, { bytesPerSecond: 1e9 })).problem).toBeNull();
    await snapshot.close();
    await to.state.close();
    await state.close();
  });

  it('are skipped while their bucket has no owner, and resumed when it has one', async () => {
    const { state, shard, store } = await openShard();
    await updateCollection(shard, 'h', fields(30));
    await state.flush();
    const { bucket } = refFor('h');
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
    expect(await countRecords(store, TABLE_CODES.elements)).toBe(30);
    shard.update({ spans: [{ range, storagePrefix }] });
    await until(async () => (await countRecords(store, TABLE_CODES.gcMarkers)) === 0);
    expect(await countRecords(store, TABLE_CODES.elements)).toBe(0);
    await state.close();
  });
});

describe('a stored element', () => {
  const isElement = (key: Buffer): boolean =>
    storagePrefixOf(key) > 0 && tableOfKey(key) === TABLE_CODES.elements;

  async function populatedStore(): Promise<OrderedStore> {
    const { state, shard, store } = await openShard();
    await updateCollection(shard, 'h', { a: 'value a', b: 'value b' });
    await put(shard, 'plain', 'v');
    await state.flush();
    await state.close();
    return store;
  }

  it('is reported as corrupt by every read path if a bit is flipped', async () => {
    const store = await populatedStore();
    for (let bit = 0; bit < 8 * 12; bit += 5) {
      const flip = (value: Buffer) => {
        value[bit >> 3] = (value[bit >> 3] as number) ^ (1 << (bit & 7));
        return value;
      };
      const pick = (key: Buffer) => isElement(key) && key.toString('latin1').endsWith('a');
      expect(await damage(store, pick, flip)).toBe(1);
      const reads = [
        (shard: Parameters<typeof readCollection>[0]) => readCollection(shard, 'h', ['a']),
        (shard: Parameters<typeof readCollection>[0]) => readCollection(shard, 'h'),
      ];
      for (const readOnce of reads) {
        for (const syncReadBudgetMs of [0, 3]) {
          const { state, hooks } = await openState({ store, syncReadBudgetMs });
          await expect(readOnce(state.shard(GROUP))).rejects.toMatchObject({ code: 'CORRUPT' });
          expect(hooks.corrupt[0]?.group).toBe(GROUP);
          expect(await readCollection(state.shard(GROUP), 'h', ['b'])).toEqual({ b: 'value b' });
          await state.close();
        }
      }
      await damage(store, pick, flip);
    }
  });

  it('that is lost is found by scrub and snapshot', async () => {
    const store = await populatedStore();
    let once = true;
    const first = (key: Buffer) => {
      const hit = once && isElement(key);
      if (hit) once = false;
      return hit;
    };
    await damage(store, first, () => null);
    const { state } = await openState({ store });
    const { problem } = await state.scrub(GROUP, { bytesPerSecond: 1e9 });
    expect(problem).toMatch(/elements do not match .* differs by 1\)/);
    const snapshot = await state.snapshot(GROUP);
    const all = async () => {
      for await (const chunk of snapshot.chunks) expect(chunk.length).toBeGreaterThan(0);
    };
    await expect(all()).rejects.toMatchObject({ code: 'CORRUPT' });
    await snapshot.close();
    await state.close();
  });
});

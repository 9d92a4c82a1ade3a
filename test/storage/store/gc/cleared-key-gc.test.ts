/**
 * FLUSHDB and FLUSHALL hide keys immediately and delete them in the background, across crashes,
 * without affecting digests, scrubs or snapshots.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Revision, revision } from '../../../../src/shard/ids.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import { BucketCounters, decodeCounts } from '../../../../src/storage/store/counters.js';
import { TABLE_CODES, tableOfKey } from '../../../../src/storage/store/encoding/keys.js';
import type { ShardState } from '../../../../src/storage/store/types.js';
import {
  countRecords,
  expectCollected,
  fields,
  readCollection,
  updateCollection,
} from '../collection-helpers.js';
import {
  countByPrefix,
  damage,
  del,
  GROUP,
  get,
  killable,
  openShard,
  openState,
  put,
  refFor,
  scanAll,
} from '../helpers.js';

const next = (shard: ShardState): Revision => revision(shard.descriptor.revision + 1);

function clearDatabase(shard: ShardState, database: number | null = 0): void {
  const at = next(shard);
  shard.clearDatabase(database, at);
  shard.update({
    revision: at,
    applied: { ...shard.descriptor.applied, index: (shard.descriptor.applied.index + 1) as never },
  });
}

const totalRecords = async (store: Parameters<typeof countByPrefix>[0]): Promise<number> =>
  [...(await countByPrefix(store)).values()].reduce((sum, records) => sum + records, 0);

async function until(condition: () => Promise<boolean>): Promise<void> {
  for (let i = 0; i < 2000; i++) {
    if (await condition()) return;
    await new Promise((resolve) => setImmediate(resolve));
  }
  throw new Error('timed out waiting for the condition');
}

describe('clearDatabase', () => {
  it('immediately hides cached and stored keys of one or all databases', async () => {
    const { state, shard, store } = await openShard();
    for (let i = 0; i < 50; i++) await put(shard, `k${i}`, 'stored', i % 3 === 0 ? 1e6 : undefined);
    await put(shard, 'other', 'kept', undefined, 3);
    await put(shard, 'probe', 'kept', undefined, 255);
    await state.flush();
    for (let i = 40; i < 60; i++) await put(shard, `k${i}`, 'dirty');
    clearDatabase(shard);
    expect(shard.counts(0)).toEqual({ keys: 0, bytes: 0 });
    expect(await scanAll(shard)).toEqual([]);
    for (const key of ['k0', 'k45', 'k59']) expect(await get(shard, key)).toBeNull();
    await put(shard, 'k1', 'again', 2e6);
    expect(await get(shard, 'k1')).toBe('again');
    expect(await scanAll(shard)).toEqual([['k1', 'again']]);
    expect(await get(shard, 'other', 3)).toBe('kept');
    clearDatabase(shard, null);
    expect(await get(shard, 'other', 3)).toBeNull();
    expect(await get(shard, 'probe', 255)).toBe('kept');
    expect(shard.counts().keys).toBe(0);
    await until(async () => {
      await state.flush();
      return (await totalRecords(store)) === 1;
    });
    expect((await state.scrub(GROUP, { bytesPerSecond: 1e9 })).problem).toBeNull();
    expect(await shard.findExpired(9e6 as never, 100)).toEqual([]);
    await state.close();
  });

  it('resumes GC after a crash', async () => {
    for (const stop of ['before', 'flushed', 'cleaning'] as const) {
      const store = await openMemoryStore();
      const crashable = killable(store);
      const { state, shard } = await openShard({ store: crashable.store });
      for (let i = 0; i < 300; i++) await put(shard, `k${i}`, 'v', i % 2 === 0 ? 1e6 : undefined);
      await state.flush();
      clearDatabase(shard);
      if (stop !== 'before') await state.flush();
      if (stop === 'cleaning') await new Promise((resolve) => setImmediate(resolve));
      await crashable.kill();
      const again = await openState({ store });
      const reopened = again.state.shard(GROUP);
      if (stop === 'before') {
        expect(reopened.counts(0).keys).toBe(300);
        clearDatabase(reopened);
      }
      expect(reopened.counts(0).keys).toBe(0);
      expect(await scanAll(reopened)).toEqual([]);
      expect(await get(reopened, 'k7')).toBeNull();
      await put(reopened, 'k7', 'new');
      await until(async () => (await totalRecords(store)) <= 1);
      await again.state.flush();
      expect(await totalRecords(store)).toBe(1);
      expect((await again.state.scrub(GROUP, { bytesPerSecond: 1e9 })).problem).toBeNull();
      await again.state.close();
      const third = await openState({ store });
      expect(await get(third.state.shard(GROUP), 'k7')).toBe('new');
      await third.state.close();
    }
  });

  it.each([0, 3])('deletes pages, with a read budget of %i ms', async (syncReadBudgetMs) => {
    const { state, shard, store } = await openShard({ syncReadBudgetMs });
    for (const key of ['stored', 'again', 'loaded']) await updateCollection(shard, key, fields(50));
    await state.close();
    const again = await openState({ store, syncReadBudgetMs });
    const reopened = again.state.shard(GROUP);
    await reopened.load([refFor('loaded')]);
    await updateCollection(reopened, 'dirty', fields(50));
    clearDatabase(reopened);
    await updateCollection(reopened, 'again', fields(30, 'new'));
    await until(async () => {
      await again.state.flush();
      return (await countRecords(store, TABLE_CODES.keys)) === 1;
    });
    expect(await readCollection(reopened, 'stored')).toBeNull();
    expect(await readCollection(reopened, 'again')).toEqual(fields(30, 'new'));
    await expectCollected(again, ['again']);
    await again.state.close();
  });

  it('reports a corrupt record instead of skipping it', async () => {
    const first = await openShard();
    await put(first.shard, 'k', 'stored');
    await first.state.close();
    const { store } = first;
    const isKeyRecord = (key: Buffer): boolean => tableOfKey(key) === TABLE_CODES.keys;
    await damage(store, isKeyRecord, (value) => Buffer.from(value.map((byte) => byte ^ 1)));
    const { state, hooks } = await openState({ store });
    clearDatabase(state.shard(GROUP));
    await until(async () => hooks.corrupt.length > 0);
    await state.close();
  });

  it('finishes GC before a snapshot is sent', async () => {
    const { state, shard } = await openShard();
    for (let i = 0; i < 100; i++) await put(shard, `k${i}`, 'v');
    await state.flush();
    clearDatabase(shard);
    await put(shard, 'kept', 'v');
    const snapshot = await state.snapshot(GROUP);
    for await (const _chunk of snapshot.chunks);
    expect(snapshot.summary().records).toBe(1);
    await snapshot.close();
    await state.close();
  });

  it('encodes its watermarks with the counters', () => {
    const counts = new BucketCounters();
    counts.add(3, 5, 10, 77);
    counts.add(255, 0, 10, 78);
    counts.clearDatabase(5, 9);
    const read = decodeCounts(counts.encode()) as BucketCounters;
    expect([...read.cleared]).toEqual([[(3 << 8) | 5, 9]]);
    expect(read.total(0)).toEqual({ keys: 1, bytes: 10 });
    expect(read.isCleared(3, 5, 9)).toBe(true);
    expect(read.isCleared(3, 5, 10)).toBe(false);
    expect(read.isCleared(3, 4, 1)).toBe(false);
    read.markPurged((3 << 8) | 5, 8);
    expect(read.cleared.size).toBe(1);
    read.markPurged((3 << 8) | 5, 9);
    expect(read.cleared.size).toBe(0);
  });

  it('produces the same digest as deleting each key, regardless of flush timing', async () => {
    const key = fc.integer({ min: 0, max: 12 }).map((n) => `k${n}`);
    const step = fc.oneof(
      { weight: 5, arbitrary: fc.record({ put: key, value: fc.string({ maxLength: 4 }) }) },
      { weight: 2, arbitrary: fc.record({ del: key }) },
      { weight: 1, arbitrary: fc.constant({ wipe: true }) },
      { weight: 2, arbitrary: fc.constant({ flush: true }) },
      { weight: 1, arbitrary: fc.constant({ turn: true }) },
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), async (scenario) => {
        const { state, shard } = await openShard();
        const reference = await openShard();
        const model = new Map<string, string>();
        for (const action of scenario) {
          if ('put' in action) {
            const deadline =
              action.value.length === 2 ? 1e6 + action.value.charCodeAt(0) : undefined;
            await put(shard, action.put, action.value, deadline);
            await put(reference.shard, action.put, action.value, deadline);
            model.set(action.put, Buffer.from(action.value).toString('utf8'));
          } else if ('del' in action) {
            if (!model.delete(action.del)) continue;
            await del(shard, action.del);
            await del(reference.shard, action.del);
          } else if ('wipe' in action) {
            clearDatabase(shard);
            const at = shard.descriptor.revision;
            for (const name of model.keys()) await del(reference.shard, name, at);
            reference.shard.update({ revision: at });
            model.clear();
          } else if ('flush' in action) await state.flush();
          else await new Promise((resolve) => setImmediate(resolve));
          expect(shard.digest()).toBe(reference.shard.digest());
          expect(shard.counts(0)).toEqual(reference.shard.counts(0));
        }
        expect((await scanAll(shard)).map(([name]) => name)).toEqual([...model.keys()].sort());
        for (let i = 0; i <= 12; i++) {
          expect((await get(shard, `k${i}`)) === null).toBe(!model.has(`k${i}`));
        }
        await until(
          async () =>
            (await state.scrub(GROUP, { bytesPerSecond: 1e9 })).records > 0 || model.size === 0,
        );
        expect((await state.scrub(GROUP, { bytesPerSecond: 1e9 })).problem).toBeNull();
        await state.close();
        await reference.state.close();
      }),
      { numRuns: 60 },
    );
  });
});

import fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { groupId, replicaId, revision } from '../../../../src/shard/ids.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import { encodeDescriptor } from '../../../../src/storage/store/encoding/descriptor.js';
import { SegmentKeys, sealRecord } from '../../../../src/storage/store/index/encoding.js';
import { INDEX_CHANGED } from '../../../../src/storage/store/index/index-view.js';
import type { ShardState } from '../../../../src/storage/store/types.js';
import {
  advanceApplied,
  installSnapshot,
  OUT_OF_LINE_BYTES,
  until,
  updateCollection,
} from '../collection-helpers.js';
import {
  damage,
  del,
  descriptorAt,
  GROUP,
  killable,
  put,
  recordingHooks,
  refFor,
} from '../helpers.js';
import {
  countIndexRecords,
  expectIntact,
  find,
  findInView,
  INDEX,
  isIndexRecord,
  openIndexedShard,
  openNode,
  openView,
  readRows,
  settle,
} from './helpers.js';

const keysUpTo = (count: number): string[] =>
  Array.from({ length: count }, (_, i) => `doc:${i}`).sort();

async function load(shard: ShardState, count: number, status = 'open'): Promise<void> {
  for (const key of keysUpTo(count)) await updateCollection(shard, key, { status });
}

/** A promise that a test resolves by hand. */
function gate() {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { open, opened };
}

describe('an index', () => {
  it('finds a key while it is dirty, marked and indexed', async () => {
    const { state, shard, analyzer, store } = await openIndexedShard();
    const analysis = gate();
    analyzer.onRead = () => analysis.opened;
    await updateCollection(shard, 'doc:1', { status: 'open'.padEnd(OUT_OF_LINE_BYTES) });
    expect(await find(state, 'open')).toEqual(['doc:1']);
    await state.flush();
    expect(await countIndexRecords(store)).toEqual({ D: 1, I: 256, M: 1 });
    expect(await find(state, 'open')).toEqual(['doc:1']);
    analysis.open();
    await settle(state);
    expect(await countIndexRecords(store)).toEqual({ D: 1, I: 256, P: 1, R: 1 });
    expect(await find(state, 'open')).toEqual(['doc:1']);
  });

  it('covers only its prefix and type, and forgets a key that changes its type', async () => {
    const { state, shard, store, analyzer } = await openIndexedShard();
    await updateCollection(shard, 'other:1', { status: 'open' });
    await put(shard, 'doc:string', 'open');
    await updateCollection(shard, 'doc:1', { status: 'open' });
    await settle(state);
    expect(analyzer.analyzed).toEqual(['doc:1']);
    await put(shard, 'doc:1', 'open');
    await settle(state);
    expect(await countIndexRecords(store)).toEqual({ D: 1, I: 256 });
  });

  it('counts a document that fails, until it is corrected', async () => {
    const { state, shard } = await openIndexedShard();
    const stats = () => state.indexes.stats(shard.descriptor, INDEX.id);
    await updateCollection(shard, 'doc:1', { status: 'open', total: 'bad' });
    await settle(state);
    expect(stats()).toMatchObject({ documents: 0, failures: 1, postings: 0 });
    await updateCollection(shard, 'doc:1', { total: '5' });
    await settle(state);
    expect(stats()).toMatchObject({ documents: 1, failures: 0, postings: 2 });
    await del(shard, 'doc:1');
    await settle(state);
    expect(stats()).toMatchObject({ documents: 0, postings: 0, bytes: 0 });
  });

  it('keeps the marker of a key that a flush changes while it is being indexed', async () => {
    const { state, shard, analyzer } = await openIndexedShard();
    analyzer.onRead = async () => {
      analyzer.onRead = () => undefined;
      await updateCollection(shard, 'doc:1', { status: 'paid' });
      await state.flush();
    };
    await updateCollection(shard, 'doc:1', { status: 'open' });
    await state.flush();
    await until(() => analyzer.analyzed.length === 2);
    await settle(state);
    expect([await find(state, 'open'), await find(state, 'paid')]).toEqual([[], ['doc:1']]);
  });

  it('does not delay a flush while a document is being analyzed', async () => {
    const { state, shard, analyzer } = await openIndexedShard();
    const analysis = gate();
    analyzer.onRead = () => analysis.opened;
    await load(shard, 1);
    await state.flush();
    await until(() => analyzer.analyzed.length > 0);
    await put(shard, 'bystander', 'v');
    await state.flush();
    expect(state.flushed(GROUP)).toEqual(shard.descriptor.applied);
    analysis.open();
  });

  it.each([
    ['a few rows', {}],
    ['more rows than it tracks', { viewReplacedKeys: 5, stepDocuments: 4 }],
  ])('shows a view the state at its instant, although %s are replaced', async (_, indexLimits) => {
    const { state, shard } = await openIndexedShard({ indexLimits });
    await load(shard, 50);
    await settle(state);
    const view = openView(state, shard);
    await load(shard, 40, 'paid');
    await del(shard, 'doc:45');
    await settle(state);
    expect(await findInView(view, 'open')).toEqual(keysUpTo(50));
    const rows = await readRows(view, [refFor('doc:1'), refFor('doc:45')]);
    const documents = await view.readDocuments(rows);
    expect(documents.map((each) => each?.meta.revision)).toEqual(rows.map((row) => row.revision));
    await view.close();
  });

  it('answers no query while marks are only on disk, and catches up with them', async () => {
    const indexLimits = { markMemoryBytes: 1000, stepDocuments: 4 };
    const { state, shard, analyzer } = await openIndexedShard({ indexLimits });
    const analysis = gate();
    analyzer.onRead = () => analysis.opened;
    await load(shard, 60);
    await state.flush();
    expect(state.indexes.stats(shard.descriptor, INDEX.id).pendingKeys).toBeLessThan(10);
    expect(state.indexes.openView(shard, INDEX.id, shard.descriptor.range)).toBeNull();
    analysis.open();
    await settle(state);
    expect(await find(state, 'open')).toEqual(keysUpTo(60));
  });

  it('indexes other keys while hot ones are marked again during every step', async () => {
    const { state, shard, analyzer } = await openIndexedShard({
      indexLimits: { stepDocuments: 1 },
    });
    analyzer.onRead = async (key) => {
      if (analyzer.analyzed.includes('doc:2')) return;
      await updateCollection(shard, key, { status: `v${analyzer.analyzed.length}` });
      await state.flush();
    };
    await load(shard, 3);
    await state.flush();
    await until(() => analyzer.analyzed.includes('doc:2') || analyzer.analyzed.length > 10);
    expect(analyzer.analyzed.slice(0, 3)).toEqual(keysUpTo(3));
  });

  it('takes no more space while the disk is low, but frees it and stays correct', async () => {
    const { state, shard, store, setDiskLow, analyzer } = await openIndexedShard();
    await load(shard, 3);
    await settle(state);
    setDiskLow(true);
    await updateCollection(shard, 'doc:new', { status: 'open' });
    await del(shard, 'doc:0');
    await state.flush();
    await until(async () => (await countIndexRecords(store)).R === 2);
    expect(await find(state, 'open')).toEqual(['doc:1', 'doc:2', 'doc:new']);
    expect(analyzer.analyzed).toHaveLength(4);
    setDiskLow(false);
    await settle(state);
    expect((await countIndexRecords(store)).R).toBe(3);
  });

  it('goes on with the other buckets if a key is damaged', async () => {
    const { state, shard, store, analyzer, hooks } = await openIndexedShard({
      recordCacheBytes: 0,
    });
    const analysis = gate();
    analyzer.onRead = () => analysis.opened;
    await load(shard, 1);
    await state.flush();
    await until(() => analyzer.analyzed.length > 0);
    for (const key of ['doc:bad', 'doc:good'])
      await updateCollection(shard, key, { status: 'open' });
    await state.flush();
    const isBadKey = (key: Buffer) => !isIndexRecord(key, 'M') && key.includes('doc:bad');
    await damage(store, isBadKey, (value) => value.fill(0xff, 3, 5));
    analysis.open();
    await until(() => analyzer.analyzed.includes('doc:good'));
    expect(hooks.corrupt).toHaveLength(1);
    await state.close();
  });

  it('counts the postings that marked keys will need as backlog', async () => {
    const { state, shard, analyzer } = await openIndexedShard({
      indexLimits: { delayWritesBytes: 50_000 },
    });
    const words = Object.fromEntries(Array.from({ length: 200 }, (_, i) => [`f${i}`, `w${i}`]));
    await updateCollection(shard, 'doc:text', words);
    await settle(state);
    const analysis = gate();
    analyzer.onRead = () => analysis.opened;
    for (const key of keysUpTo(10)) await updateCollection(shard, key, words);
    await state.flush();
    expect(state.indexes.backlogs[0]?.bytes).toBeGreaterThan(50_000);
    analysis.open();
    await settle(state);
    expect(state.indexes.backlogs[0]?.bytes).toBe(0);
  });

  it('counts the markers of a changed key toward the size of the next flush', async () => {
    const { state, shard } = await openIndexedShard();
    for (let id = 8; id < 18; id++) state.indexes.add({ ...INDEX, id });
    await updateCollection(shard, `doc:${'k'.repeat(1000)}`, { status: 'open' });
    expect(state.stats().activeBytes).toBeGreaterThan(11_000);
    await state.close();
  });

  it('ignores the keys that FLUSHDB has removed before they are collected', async () => {
    const { state, shard, store } = await openIndexedShard();
    await load(shard, 20);
    await settle(state);
    advanceApplied(shard, shard.descriptor.revision + 1);
    shard.clearDatabase(0, revision(shard.descriptor.revision));
    expect(await find(state, 'open')).toEqual([]);
    await until(async () => (await countIndexRecords(store)).R === undefined);
  });
});

describe('a backfill', () => {
  async function openWithData(count: number, options: Parameters<typeof openNode>[0] = {}) {
    const node = await openNode({ indexLimits: { stepDocuments: 20 }, ...options });
    const shard = node.state.create(descriptorAt(node.state.allocatePrefix()));
    await load(shard, count);
    await node.state.flush();
    return { ...node, shard };
  }

  it('gives no view until it has finished, and includes the writes made meanwhile', async () => {
    const { state, shard, analyzer } = await openWithData(100);
    analyzer.onRead = async () => {
      if (analyzer.analyzed.length !== 50) return;
      expect(state.indexes.openView(shard, INDEX.id, shard.descriptor.range)).toBeNull();
      await load(shard, 120, 'paid');
      await state.flush();
    };
    state.indexes.add(INDEX);
    await settle(state);
    expect([await find(state, 'open'), await find(state, 'paid')]).toEqual([[], keysUpTo(120)]);
    await expectIntact(state);
  });

  it('follows several prefixes, including one without an end', async () => {
    const { state, shard } = await openWithData(0);
    const keys = ['{t}a1', '{t}a2', '{t}c1', '\xff\xff'];
    for (const key of [...keys, '{t}b1']) await updateCollection(shard, key, { status: 'open' });
    await state.flush();
    state.indexes.add({ ...INDEX, prefixes: ['{t}a', '{t}c', '\xff'] });
    await settle(state);
    expect(await find(state, 'open')).toEqual(keys);
    await expectIntact(state);
  });

  it('ends even if a client keeps appending keys to one bucket', async () => {
    const { state, shard, analyzer } = await openWithData(0, {
      indexLimits: { stepDocuments: 20 },
    });
    const keys: string[] = [];
    const append = async (): Promise<void> => {
      const key = `doc:{t}${String(keys.length).padStart(5, '0')}`;
      keys.push(key);
      await updateCollection(shard, key, { status: 'open' });
    };
    const isFilling = () => state.indexes.stats(shard.descriptor, INDEX.id).readyBuckets < 256;
    for (let i = 0; i < 50; i++) await append();
    await state.flush();
    analyzer.onRead = async () => {
      if (!isFilling() || keys.length > 1000) return;
      await append();
      await state.flush();
    };
    state.indexes.add(INDEX);
    await settle(state);
    expect(keys.length).toBeLessThan(1000);
    expect(await find(state, 'open')).toEqual(keys);
    await expectIntact(state);
  });

  it('resumes after a crash where it was', async () => {
    const store = await openMemoryStore();
    const first = killable(store);
    const { state, analyzer } = await openWithData(100, { store: first.store });
    analyzer.onRead = () => (analyzer.analyzed.length === 60 ? first.kill() : undefined);
    state.indexes.add(INDEX);
    await until(() => analyzer.analyzed.length >= 60);
    const next = await openNode({ store });
    await settle(next.state);
    expect(await find(next.state, 'open')).toEqual(keysUpTo(100));
    expect(next.analyzer.analyzed.length).toBeLessThan(50);
  });

  it('continues at the receiver of a snapshot', async () => {
    const { state, analyzer } = await openWithData(100);
    const analysis = gate();
    analyzer.onRead = () => (analyzer.analyzed.length >= 60 ? analysis.opened : undefined);
    state.indexes.add(INDEX);
    await until(() => analyzer.analyzed.length >= 60);
    const receiver = await openNode();
    await installSnapshot(await state.snapshot(GROUP), receiver.state);
    await settle(receiver.state);
    expect(await find(receiver.state, 'open')).toEqual(keysUpTo(100));
    expect(receiver.analyzer.analyzed.length).toBeLessThan(50);
    await expectIntact(receiver.state);
    analysis.open();
  });

  it('pauses while disk space is short, unlike a drop', async () => {
    const { state, shard, disk, store } = await openWithData(10);
    disk.hasAmpleSpace = false;
    state.indexes.add(INDEX);
    await until(async () => (await countIndexRecords(store)).I === 256);
    expect(state.indexes.stats(shard.descriptor, INDEX.id).readyBuckets).toBe(0);
    state.indexes.drop(INDEX.id);
    await until(async () => Object.keys(await countIndexRecords(store)).length === 0);
    await state.close();
  });
});

describe('nothing is analyzed again', () => {
  it('after a restart, except for the marked keys', async () => {
    const store = await openMemoryStore();
    const first = killable(store);
    const { state, shard, analyzer } = await openIndexedShard({ store: first.store });
    await load(shard, 30);
    await settle(state);
    analyzer.onRead = () => first.kill();
    await updateCollection(shard, 'doc:3', { status: 'paid' });
    await state.flush();
    await until(() => analyzer.analyzed.length > 30);
    const next = await openNode({ store });
    await settle(next.state);
    expect(await find(next.state, 'paid')).toEqual(['doc:3']);
    expect(next.analyzer.analyzed).toEqual(['doc:3']);
  });

  it('after a snapshot, which leaves no records of the replica that it replaces', async () => {
    const { state, shard } = await openIndexedShard();
    await load(shard, 30);
    await settle(state);
    const receiver = await openIndexedShard();
    await load(receiver.shard, 5, 'stale');
    await settle(receiver.state);
    await installSnapshot(await state.snapshot(GROUP), receiver.state);
    await settle(receiver.state);
    expect(await find(receiver.state, 'open')).toEqual(keysUpTo(30));
    expect(receiver.analyzer.analyzed).toHaveLength(5);
    await until(async () => (await countIndexRecords(receiver.store)).R === 30);
    expect(await countIndexRecords(receiver.store)).toEqual({ D: 1, I: 256, P: 30, R: 30 });
  });

  it('after a split, and the records of a dropped half are deleted', async () => {
    const { state, shard, analyzer, store } = await openIndexedShard();
    await load(shard, 40);
    await settle(state);
    const { storagePrefix } = shard.descriptor.spans[0]!;
    const child = groupId(2);
    state.expectSplitChild(child);
    const { range, spans } = descriptorAt(storagePrefix, { range: { first: 0, last: 127 } });
    shard.split(
      { range, spans },
      descriptorAt(storagePrefix, { shard: child, range: { first: 128, last: 255 } }),
    );
    const [lower, upper] = [await find(state, 'open'), await find(state, 'open', child)];
    expect(lower).toEqual(keysUpTo(40).filter((key) => refFor(key).bucket < 128));
    expect([...lower, ...upper].sort()).toEqual(keysUpTo(40));
    state.drop(child);
    await until(async () => (await countIndexRecords(store)).I === 128);
    expect(await countIndexRecords(store)).toEqual({
      D: 1,
      I: 128,
      P: lower.length,
      R: lower.length,
    });
    expect(analyzer.analyzed).toHaveLength(40);
    await expectIntact(state);
  });
});

describe('a drop', () => {
  it('ends the running queries, and deletes every record', async () => {
    const { state, shard, store } = await openIndexedShard({ indexLimits: { stepDocuments: 4 } });
    await load(shard, 30);
    await settle(state);
    const view = openView(state, shard);
    state.indexes.drop(INDEX.id);
    await until(async () => Object.keys(await countIndexRecords(store)).length === 0);
    await expect(findInView(view, 'open')).rejects.toBe(INDEX_CHANGED);
    await view.close();
  });

  it('is finished before the same index is filled again', async () => {
    const { state, shard, store } = await openIndexedShard({ indexLimits: { stepDocuments: 20 } });
    await load(shard, 30);
    await settle(state);
    state.indexes.drop(INDEX.id);
    await until(async () => (await countIndexRecords(store)).D === undefined);
    await load(shard, 10, 'paid');
    state.indexes.add(INDEX);
    await settle(state);
    expect(await find(state, 'paid')).toEqual(keysUpTo(10));
    await expectIntact(state);
  });

  it('of an aborted snapshot deletes its index records', async () => {
    const { state, shard } = await openIndexedShard();
    await load(shard, 30);
    await settle(state);
    const receiver = await openNode();
    const snapshot = await state.snapshot(GROUP);
    const incoming = receiver.state.receive(
      GROUP,
      replicaId(9),
      encodeDescriptor(snapshot.descriptor),
    );
    for await (const chunk of snapshot.chunks) await incoming.chunk(Buffer.from(chunk));
    await incoming.finish(snapshot.summary());
    await snapshot.close();
    expect((await countIndexRecords(receiver.store)).P).toBe(30);
    await incoming.abort();
    await until(async () => Object.keys(await countIndexRecords(receiver.store)).length === 0);
  });
});

describe('damage to an index', () => {
  const once = (table: string) => {
    let count = 0;
    return (key: Buffer): boolean => isIndexRecord(key, table) && count++ === 0;
  };
  const flip = (value: Buffer): Buffer => value.fill(value[1]! ^ 1, 1, 2);

  async function openDamaged(table: string, change: (value: Buffer) => Buffer | null) {
    const node = await openIndexedShard();
    await load(node.shard, 30);
    await settle(node.state);
    expect(await damage(node.store, once(table), change)).toBe(1);
    return node;
  }

  async function expectRepaired({ state, store, hooks }: Awaited<ReturnType<typeof openNode>>) {
    await until(() => state.indexes.repairs === 1);
    await settle(state);
    expect(await find(state, 'open')).toEqual(keysUpTo(30));
    expect(await countIndexRecords(store)).toEqual({ D: 1, I: 256, P: 30, R: 30 });
    expect([hooks.corrupt, hooks.fatal]).toEqual([[], []]);
  }

  it.each([
    ['a missing posting', 'P', () => null],
    ['a missing row', 'R', () => null],
    ['a row with a wrong checksum', 'R', flip],
  ])(
    'is found by the scrubber, and repaired without a quarantine: %s',
    async (_, table, change) => {
      const node = await openDamaged(table, change);
      await node.state.scrub(GROUP, { bytesPerSecond: Infinity });
      await expectRepaired(node);
      expect(node.analyzer.analyzed.length).toBeLessThan(35);
    },
  );

  it('is reported with its index and bucket', async () => {
    const onIndexRepair = vi.fn();
    const { state, shard, store } = await openIndexedShard({
      hooks: { ...recordingHooks(), onIndexRepair },
    });
    await load(shard, 1);
    await settle(state);
    await damage(store, once('P'), () => null);
    await state.scrub(GROUP, { bytesPerSecond: Infinity });
    await until(() => state.indexes.repairs === 1);
    expect(onIndexRepair.mock.calls).toEqual([['docs', [refFor('doc:0').bucket]]]);
  });

  it('is found by the scrubber: a leaked posting', async () => {
    const node = await openDamaged('P', (value) => value);
    const keys = new SegmentKeys(node.shard.descriptor.spans[0]!.storagePrefix, INDEX.id);
    const leaked = keys.posting('gone', 3, 'doc:x');
    const batch = node.store.batch();
    batch.put(leaked, sealRecord(leaked));
    await batch.write();
    await node.state.scrub(GROUP, { bytesPerSecond: Infinity });
    await expectRepaired(node);
  });

  it('is found by the scrubber: a lost marker', async () => {
    const store = await openMemoryStore();
    const { state, shard } = await openIndexedShard({ store });
    await load(shard, 29);
    await settle(state);
    state.indexes.stop();
    await state.close();
    const withoutIndexer = await openNode({ store, analyzer: undefined });
    await updateCollection(withoutIndexer.state.shard(GROUP), 'doc:29', { status: 'open' });
    await withoutIndexer.state.close();
    expect(await damage(store, once('M'), () => null)).toBe(1);
    const node = await openNode({ store });
    await node.state.scrub(GROUP, { bytesPerSecond: Infinity });
    await expectRepaired(node);
  });

  it('fails the query that meets it, instead of giving a wrong answer', async () => {
    const node = await openDamaged('R', () => null);
    await expect(find(node.state, 'open')).rejects.toBe(INDEX_CHANGED);
    await expectRepaired(node);
  });

  it('does not stop a snapshot, and is repaired at both ends', async () => {
    const sender = await openDamaged('R', flip);
    const receiver = await openNode();
    await installSnapshot(await sender.state.snapshot(GROUP), receiver.state);
    await settle(receiver.state);
    expect(await find(receiver.state, 'open')).toEqual(keysUpTo(30));
    await expectIntact(receiver.state);
    await expectRepaired(sender);
  });

  it('to a progress record rebuilds the index at the next start', async () => {
    const { state, store } = await openDamaged('I', flip);
    await state.close();
    const next = await openNode({ store });
    next.state.indexes.add(INDEX);
    await settle(next.state);
    expect(await find(next.state, 'open')).toEqual(keysUpTo(30));
  });
});

it('agrees with a model under random writes, flushes, views and restarts', async () => {
  const key = fc.integer({ min: 0, max: 11 }).map((i) => `doc:{${i % 3}}${i}`);
  const values = ['a', 'b', 'a'.padEnd(OUT_OF_LINE_BYTES), 'bad'];
  const step = fc.oneof(
    { weight: 6, arbitrary: fc.record({ key, value: fc.constantFrom(...values, null) }) },
    { weight: 5, arbitrary: fc.constantFrom('flush', 'turn', 'turn', 'query') },
    { weight: 1, arbitrary: fc.constantFrom('restart', 'recreate') },
  );
  const limits = fc.record({
    stepDocuments: fc.constantFrom(1, 100),
    markMemoryBytes: fc.constantFrom(1, 1e6),
  });
  const property = fc.asyncProperty(
    fc.array(step, { minLength: 30, maxLength: 60 }),
    limits,
    async (steps, indexLimits) => {
      const store = await openMemoryStore();
      let { state } = await openIndexedShard({ store, indexLimits });
      const model = new Map<string, string>();
      const expected = () =>
        [...model].flatMap(([name, value]) => (value.trim() === 'a' ? [name] : [])).sort();
      const queries: Promise<void>[] = [];
      for (const each of steps) {
        const shard = state.shard(GROUP);
        if (typeof each === 'object') {
          await updateCollection(shard, each.key, { status: each.value });
          if (each.value === null) model.delete(each.key);
          else model.set(each.key, each.value);
        } else if (each === 'flush') void state.flush();
        else if (each === 'turn') await new Promise((resolve) => setImmediate(resolve));
        else if (each === 'query') {
          const view = state.indexes.openView(shard, INDEX.id, shard.descriptor.range);
          const keys = expected();
          const check = (found: string[]) => expect(found).toEqual(keys);
          const tolerate = (error: unknown) => expect(error).toBe(INDEX_CHANGED);
          if (view !== null)
            queries.push(
              findInView(view, 'a')
                .then(check, tolerate)
                .finally(() => view.close()),
            );
        } else if (each === 'recreate') {
          state.indexes.drop(INDEX.id);
          await state.flush();
          state.indexes.add(INDEX);
        } else {
          await Promise.all(queries);
          await state.close();
          ({ state } = await openNode({ store, indexLimits }));
          state.indexes.add(INDEX);
        }
      }
      await Promise.all(queries);
      await settle(state);
      expect(await find(state, 'a')).toEqual(expected());
      await expectIntact(state);
      expect(state.indexes.repairs).toBe(0);
      await state.close();
    },
  );
  await fc.assert(property, { numRuns: 20 });
});

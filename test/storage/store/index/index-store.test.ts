import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { groupId, replicaId, revision, storagePrefix } from '../../../../src/shard/ids.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import { readFirstPage } from '../../../../src/storage/engine/ordered-store.js';
import { encodeDescriptor } from '../../../../src/storage/store/encoding/descriptor.js';
import {
  INDEX_ID_AT,
  SegmentKeys,
  sealRecord,
} from '../../../../src/storage/store/index/encoding.js';
import { STREAMS } from '../../../../src/storage/store/index/run/header.js';
import { INDEX_CHANGED } from '../../../../src/storage/store/index/segment.js';
import { receiveIndexRecord } from '../../../../src/storage/store/index/transfer.js';
import { manualClock } from '../../../support/manual-clock.js';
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
  testClock,
} from '../helpers.js';
import {
  awaitNoGarbage,
  countIndexRecords,
  expectIntact,
  find,
  findInView,
  findStored,
  gate,
  INDEX,
  isIndexRecord,
  keysUpTo,
  load,
  openIndexedShard,
  openNode,
  openView,
  segmentOf,
  settle,
  TINY_RUNS,
} from './helpers.js';

describe('an index', () => {
  it('finds a key while it is dirty, marked and indexed', async () => {
    const { state, shard, analyzer, store } = await openIndexedShard();
    const analysis = gate();
    analyzer.onRead = () => analysis.opened;
    await updateCollection(shard, 'doc:1', { status: 'open'.padEnd(OUT_OF_LINE_BYTES) });
    expect(await find(state, 'open')).toEqual(['doc:1']);
    await state.flush();
    expect(await countIndexRecords(store)).toEqual({ d: 1, s: 1, m: 1 });
    expect(await find(state, 'open')).toEqual(['doc:1']);
    analysis.open();
    await settle(state);
    expect(await countIndexRecords(store)).toEqual({ d: 1, s: 1, r: expect.any(Number) });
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
    await awaitNoGarbage(state, store);
    expect(await countIndexRecords(store)).toEqual({ d: 1, s: 1 });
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

  it('names a document that still fails, and does not count one that is excluded', async () => {
    const { state, shard } = await openIndexedShard();
    await load(shard, 3, 'bad');
    await settle(state);
    await updateCollection(shard, 'doc:0', { status: 'excluded' });
    await settle(state);
    await updateCollection(shard, 'doc:1', { status: 'open' });
    const view = openView(state, shard);
    const failures = await Promise.all((await view.runs()).map((run) => run.firstFailure()));
    expect(failures).toEqual([{ key: 'doc:2', reason: 'bad' }, null]);
    await view.close();
    await expectIntact(state);
    const stats = state.indexes.stats(shard.descriptor, INDEX.id);
    expect(stats).toMatchObject({ documents: 1, failures: 1 });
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

  it('shows a view the state at its instant, although its documents are replaced', async () => {
    const { state, shard, store } = await openIndexedShard({ indexLimits: { stepDocuments: 4 } });
    await load(shard, 50);
    await settle(state);
    await updateCollection(shard, 'doc:7', { status: 'open', total: '5' });
    const view = openView(state, shard);
    await load(shard, 40, 'paid');
    await del(shard, 'doc:45');
    await settle(state);
    expect(await findInView(view, 'open')).toEqual(keysUpTo(50));
    const refs = await findStored(view, 'open');
    const documents = await view.readDocuments(refs);
    expect(documents.map((each) => each?.meta.revision)).toEqual(refs.map((ref) => ref.revision));
    expect(segmentOf(state).retired).not.toEqual([]);
    await view.close();
    await awaitNoGarbage(state, store);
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

  it('takes no more space while none is spare, but frees it and stays correct', async () => {
    const { state, shard, disk, setDiskLow, analyzer } = await openIndexedShard();
    const stats = () => state.indexes.stats(shard.descriptor, INDEX.id);
    await load(shard, 3);
    await settle(state);
    setDiskLow(true);
    disk.spareBytes = 0;
    await updateCollection(shard, 'doc:new', { status: 'open' });
    await del(shard, 'doc:0');
    await state.flush();
    await until(() => stats().documents === 2);
    expect(await find(state, 'open')).toEqual(['doc:1', 'doc:2', 'doc:new']);
    expect(analyzer.analyzed).toHaveLength(3);
    // Clients may rewrite keys again, and the backlog must not grow with that.
    disk.spareBytes = 2 ** 30;
    await settle(state);
    expect(stats().documents).toBe(3);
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
    const isBadKey = (key: Buffer) => !isIndexRecord(key, 'm') && key.includes('doc:bad');
    await damage(store, isBadKey, (value) => value.fill(0xff, 3, 5));
    analysis.open();
    await until(() => analyzer.analyzed.includes('doc:good'));
    expect(hooks.corrupt).toHaveLength(1);
    await state.close();
  });

  it('counts dirty and marked documents as backlog, and flushes early for them', async () => {
    const { state, shard, analyzer } = await openIndexedShard({
      indexLimits: { delayWritesBytes: 50_000 },
    });
    const backlog = () => state.indexes.backlogs[0]!.bytes;
    const analysis = gate();
    analyzer.onRead = () => analysis.opened;
    await put(shard, 'other', 'v'.repeat(30_000));
    for (let i = 0; i < 100; i++) await updateCollection(shard, 'doc:hot', { status: `${i}` });
    expect(backlog()).toBeGreaterThan(500);
    expect(backlog()).toBeLessThan(1000);
    await load(shard, 30, 'v'.repeat(1000));
    await until(() => analyzer.analyzed.length > 0);
    expect(backlog()).toBeGreaterThan(45_000);
    analysis.open();
    await settle(state);
    expect(backlog()).toBe(0);
  });

  it('weighs a large hash by what its analysis needs', async () => {
    const { state, shard } = await openIndexedShard();
    const fields = Array.from({ length: 50 }, (_, i) => [`f${i}`, 'v'.padEnd(1000)]);
    await updateCollection(shard, 'doc:large', Object.fromEntries(fields));
    expect(state.indexes.backlogs[0]!.bytes).toBeGreaterThan(50_000);
    for (let i = 0; i < 10; i++) {
      await settle(state);
      await updateCollection(shard, 'doc:large', { status: `${i}` });
    }
    expect(state.indexes.backlogs[0]!.bytes).toBeLessThan(20_000);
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
    await until(async () => (await countIndexRecords(store)).r === undefined);
  });
});

describe('a key that is created again is in only one run', () => {
  async function expectOnce({ state }: Awaited<ReturnType<typeof openNode>>): Promise<void> {
    expect(await find(state, 'open')).toEqual(['doc:0']);
    await settle(state);
    expect(await find(state, 'open')).toEqual(['doc:0']);
    await expectIntact(state);
  }

  /** Indexes `doc:0`, and then holds the indexer in a step for another key. */
  async function openHeld(options: Parameters<typeof openNode>[0] = {}) {
    const node = await openIndexedShard(options);
    await load(node.shard, 1);
    await settle(node.state);
    const analysis = gate();
    node.analyzer.onRead = () => analysis.opened;
    await updateCollection(node.shard, 'doc:other', { status: 'paid' });
    await node.state.flush();
    await until(() => node.analyzer.analyzed.length === 2);
    return { ...node, resume: analysis.open };
  }

  it.each(['a deletion', 'a string', 'FLUSHDB'])('after %s that is not indexed', async (cause) => {
    const node = await openHeld();
    const { state, shard } = node;
    if (cause === 'FLUSHDB') {
      advanceApplied(shard, shard.descriptor.revision + 1);
      shard.clearDatabase(0, revision(shard.descriptor.revision));
    } else await (cause === 'a string' ? put(shard, 'doc:0', 'v') : del(shard, 'doc:0'));
    await state.flush();
    if (cause === 'a string') await del(shard, 'doc:0');
    await load(shard, 1);
    expect(await find(state, 'open')).toEqual(['doc:0']);
    await state.flush();
    node.resume();
    await expectOnce(node);
  });

  it.each(['restart', 'snapshot'])('if a %s brings the marker of its deletion', async (event) => {
    const store = await openMemoryStore();
    const first = killable(store);
    const { state, shard } = await openHeld({ store: first.store });
    await del(shard, 'doc:0');
    await state.flush();
    const next = await openNode({ ...(event === 'restart' && { store }), analyzer: undefined });
    if (event === 'snapshot') await installSnapshot(await state.snapshot(GROUP), next.state);
    await first.kill();
    await load(next.state.shard(GROUP), 1);
    await next.state.flush();
    expect(segmentOf(next.state).marks.get('doc:0')?.isNew).toBe(false);
    await next.state.close();
    const last = await openNode({ store: next.store });
    await settle(last.state);
    await expectOnce(last);
  });

  it('if the backfill reads it before its marker has its turn', async () => {
    const node = await openNode();
    const shard = node.state.create(descriptorAt(node.state.allocatePrefix()));
    node.disk.hasAmpleSpace = false;
    node.state.indexes.add(INDEX);
    await until(() => segmentOf(node.state) !== undefined);
    node.setDiskLow(true);
    await load(shard, 1);
    await node.state.flush();
    node.disk.spareBytes = 0;
    node.disk.hasAmpleSpace = true;
    node.state.indexes.wake();
    await until(() => node.state.indexes.isReady(shard, INDEX.id, shard.descriptor.range));
    expect([node.analyzer.analyzed, segmentOf(node.state).marks.size]).toEqual([['doc:0'], 1]);
    node.setDiskLow(false);
    await expectOnce(node);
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
    await until(async () => (await countIndexRecords(store)).s === 1);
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
    await awaitNoGarbage(receiver.state, receiver.store);
  });

  const CHILD = groupId(2);

  async function openSplit() {
    const node = await openIndexedShard();
    await load(node.shard, 40);
    await settle(node.state);
    const { storagePrefix } = node.shard.descriptor.spans[0]!;
    node.state.expectSplitChild(CHILD);
    const { range, spans } = descriptorAt(storagePrefix, { range: { first: 0, last: 127 } });
    node.shard.split(
      { range, spans },
      descriptorAt(storagePrefix, { shard: CHILD, range: { first: 128, last: 255 } }),
    );
    return { ...node, lower: keysUpTo(40).filter((key) => refFor(key).bucket < 128) };
  }

  it('after a split, and the documents of a dropped half are deleted', async () => {
    const { state, analyzer, store, lower } = await openSplit();
    expect(await find(state, 'open')).toEqual(lower);
    expect([...lower, ...(await find(state, 'open', CHILD))].sort()).toEqual(keysUpTo(40));
    state.drop(CHILD);
    await until(() => segmentOf(state).progress[128] === null);
    await awaitNoGarbage(state, store);
    expect(segmentOf(state).runs.map(({ deletedCount }) => deletedCount)).toEqual([
      40 - lower.length,
    ]);
    expect(analyzer.analyzed).toHaveLength(40);
    await expectIntact(state);
  });

  it('after the halves are merged again, and a view has each run once', async () => {
    const { state, shard } = await openSplit();
    const spans = [...shard.descriptor.spans, ...state.shard(CHILD).descriptor.spans];
    shard.merge(CHILD, { range: { first: 0, last: 255 }, spans });
    const view = openView(state, shard);
    const runs = await view.runs();
    expect(runs.map(({ liveCount }) => liveCount)).toEqual([40]);
    expect(await runs[0]!.totalLength()).toBe(40);
    await view.close();
  });

  it('after buckets have left, changed elsewhere, come back and been merged', async () => {
    const [home, away, third] = [await openSplit(), await openNode(), await openNode()];
    const { lower } = home;
    await installSnapshot(await home.state.snapshot(GROUP), away.state);
    expect(segmentOf(away.state).runs.map(({ stored }) => stored.run.size)).toEqual([lower.length]);
    await del(away.state.shard(GROUP), lower[0]!);
    await updateCollection(away.state.shard(GROUP), lower[1]!, { status: 'paid' });
    await settle(away.state);
    const shard = await installSnapshot(await away.state.snapshot(GROUP), home.state);
    const spans = [...shard.descriptor.spans, ...home.state.shard(CHILD).descriptor.spans];
    shard.merge(CHILD, { range: { first: 0, last: 255 }, spans });
    await installSnapshot(await home.state.snapshot(GROUP), third.state);
    for (const { state } of [home, third]) {
      await settle(state);
      const open = keysUpTo(40).filter((key) => !lower.slice(0, 2).includes(key));
      expect([await find(state, 'open'), await find(state, 'paid')]).toEqual([open, [lower[1]]]);
      await expectIntact(state);
    }
    expect([home, away, third].map(({ analyzer }) => analyzer.analyzed.length)).toEqual([40, 1, 0]);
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
    await until(async () => (await countIndexRecords(store)).d === undefined);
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
    expect((await countIndexRecords(receiver.store)).d).toBe(1);
    await incoming.abort();
    await until(async () => Object.keys(await countIndexRecords(receiver.store)).length === 0);
  });
});

describe('damage to an index', () => {
  /** A table's letter, or the stream of a block. */
  type Target = string | number;
  const once = (target: Target) => {
    let count = 0;
    const matches = (key: Buffer): boolean =>
      typeof target === 'string'
        ? isIndexRecord(key, target)
        : isIndexRecord(key, 'r') && key.readUInt16BE(key.length - 6) === target;
    return (key: Buffer): boolean => matches(key) && count++ === 0;
  };
  const flip = (value: Buffer): Buffer => value.fill(value[1]! ^ 1, 1, 2);

  /** The first run has 30 documents that are not deleted. */
  async function openDamaged(target: Target, change: (value: Buffer) => Buffer | null) {
    const node = await openIndexedShard();
    await load(node.shard, 31);
    await settle(node.state);
    await del(node.shard, 'doc:30');
    await settle(node.state);
    node.state.indexes.blockCache.resize(0);
    expect(await damage(node.store, once(target), change)).toBe(1);
    return node;
  }

  async function expectRepaired({ state, store, hooks }: Awaited<ReturnType<typeof openNode>>) {
    await until(() => state.indexes.repairs === 1);
    await awaitNoGarbage(state, store);
    expect(await find(state, 'open')).toEqual(keysUpTo(30));
    expect([hooks.corrupt, hooks.fatal]).toEqual([[], []]);
  }

  it.each([
    ['missing postings', STREAMS.postings, () => null],
    ['positions with a wrong checksum', STREAMS.positions, flip],
    ['a missing header', STREAMS.header, () => null],
    ['lost deletions', STREAMS.deletions, () => null],
    ['a manifest with a wrong checksum', 's', flip],
  ])(
    'is found by the scrubber, and repaired without a quarantine: %s',
    async (_, target, change) => {
      const node = await openDamaged(target, change);
      await node.state.scrub(GROUP, { bytesPerSecond: Infinity });
      await expectRepaired(node);
    },
  );

  it('is reported with its index, and repaired ever later if it recurs', async () => {
    const onIndexRepair = vi.fn();
    const clock = manualClock();
    const { state, shard } = await openIndexedShard({
      hooks: { ...recordingHooks(), onIndexRepair },
      clock: { ...testClock(), monotonic: clock.monotonic },
    });
    for (const repairs of [1, 2]) {
      await settle(state);
      segmentOf(state).reportDamage();
      await until(() => state.indexes.repairs === repairs);
    }
    expect(onIndexRepair.mock.calls).toEqual([['docs'], ['docs']]);
    await state.indexes.waitUntil(() => segmentOf(state) !== undefined, 20);
    expect(state.indexes.isReady(shard, INDEX.id, shard.descriptor.range)).toBe(false);
    clock.advance(1000);
    await settle(state);
  });

  it('is found by the scrubber: a block that is intact, but not the one in the header', async () => {
    const node = await openDamaged(STREAMS.postings, (value) => value);
    const { keys, runs } = segmentOf(node.state);
    const storeKey = keys.block(runs[0]!.stored.id, STREAMS.postings, 0);
    const batch = node.store.batch();
    batch.put(storeKey, sealRecord(storeKey, Buffer.alloc(31)));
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
    expect(await damage(store, once('m'), () => null)).toBe(1);
    const node = await openNode({ store });
    await node.state.scrub(GROUP, { bytesPerSecond: Infinity });
    await expectRepaired(node);
  });

  it('fails the query that meets it, instead of giving a wrong answer', async () => {
    const node = await openDamaged(STREAMS.postings, () => null);
    await expect(find(node.state, 'open')).rejects.toBe(INDEX_CHANGED);
    await expectRepaired(node);
  });

  it('does not stop a snapshot, and is repaired at both ends', async () => {
    const sender = await openDamaged(STREAMS.postings, flip);
    const receiver = await openNode();
    receiver.state.indexes.add(INDEX);
    await installSnapshot(await sender.state.snapshot(GROUP), receiver.state);
    await settle(receiver.state);
    expect(await find(receiver.state, 'open')).toEqual(keysUpTo(30));
    await expectIntact(receiver.state);
    await expectRepaired(sender);
  });

  it.each(['d', 's', STREAMS.deletions])(
    'to the record %s rebuilds the index at the next start',
    async (target) => {
      const { state, store } = await openDamaged(target, flip);
      await state.close();
      const next = await openNode({ store });
      next.state.indexes.add(INDEX);
      await awaitNoGarbage(next.state, store);
      expect(await find(next.state, 'open')).toEqual(keysUpTo(30));
    },
  );
});

describe('an index of cluster version 14', () => {
  /** A definition, a progress record and a posting, as far as their keys go. */
  const oldKeys = (keys: SegmentKeys): Buffer[] =>
    ['D', 'I\0', 'Popen\0\0\0doc:0'].map((rest) =>
      Buffer.concat([keys.all.gte, Buffer.from(rest)]),
    );

  async function storeWithOldIndex() {
    const { state, store } = await openNode();
    const shard = state.create(descriptorAt(state.allocatePrefix()));
    await load(shard, 5);
    await state.close();
    const keys = new SegmentKeys(shard.descriptor.spans[0]!.storagePrefix, INDEX.id);
    const batch = store.batch();
    for (const storeKey of oldKeys(keys)) batch.put(storeKey, sealRecord(storeKey));
    await batch.write();
    return { store, keys };
  }

  it('loses its definition in the first flush, so that a rollback cannot trust it', async () => {
    const { store } = await storeWithOldIndex();
    const { state } = await openNode({ store, analyzer: undefined });
    expect(await countIndexRecords(store)).toEqual({ D: 1, I: 1, P: 1 });
    await load(state.shard(GROUP), 1, 'paid');
    await state.flush();
    expect(await countIndexRecords(store)).toEqual({ I: 1, P: 1 });
    expect(state.stats().batches).toBe(1);
  });

  it('is deleted, and filled again only once that is enabled', async () => {
    const { store, keys } = await storeWithOldIndex();
    const { state } = await openNode({ store });
    state.indexes.setEnabled(false);
    state.indexes.add(INDEX);
    await until(async () => (await readFirstPage(store, keys.all, 1)).length === 0);
    await state.indexes.waitUntil(() => segmentOf(state) !== undefined, 20);
    expect(await countIndexRecords(store)).toEqual({});
    state.indexes.setEnabled(true);
    await settle(state);
    await load(state.shard(GROUP), 6);
    await awaitNoGarbage(state, store);
    expect(await find(state, 'open')).toEqual(keysUpTo(6));
  });

  it('is ignored in a snapshot', () => {
    const keys = new SegmentKeys(storagePrefix(1), INDEX.id);
    const batch = { put: vi.fn(), del: vi.fn() };
    for (const storeKey of [...oldKeys(keys), keys.manifest]) {
      const key = Buffer.concat([Buffer.of(1, 1), storeKey.subarray(INDEX_ID_AT)]);
      receiveIndexRecord(batch, keys.storagePrefix, { key, value: sealRecord(storeKey) });
    }
    expect(batch.put.mock.calls).toEqual([[keys.manifest, sealRecord(keys.manifest)]]);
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
  const limits = fc
    .record({
      stepDocuments: fc.constantFrom(1, 100),
      markMemoryBytes: fc.constantFrom(1, 1e6),
    })
    .map((chosen) => ({ ...TINY_RUNS, ...chosen }));
  const property = fc.property(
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
      await awaitNoGarbage(state, store);
      expect(await find(state, 'a')).toEqual(expected());
      await expectIntact(state);
      expect(state.indexes.repairs).toBe(0);
      await state.close();
    },
  );
  await fc.assert(property, { numRuns: 20 });
});

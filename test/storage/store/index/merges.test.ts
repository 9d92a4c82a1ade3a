import { describe, expect, it } from 'vitest';
import { groupId } from '../../../../src/shard/ids.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import type { OrderedStore } from '../../../../src/storage/engine/ordered-store.js';
import type { IndexLimits } from '../../../../src/storage/store/index/types.js';
import { until, updateCollection } from '../collection-helpers.js';
import { del, descriptorAt, GROUP, killable, refFor } from '../helpers.js';
import {
  awaitNoGarbage,
  countIndexRecords,
  expectIntact,
  find,
  findInView,
  INDEX,
  keysUpTo,
  load,
  openIndexedShard,
  openNode,
  openView,
  segmentOf,
  settle,
  TINY_RUNS,
} from './helpers.js';

type Node = Awaited<ReturnType<typeof openIndexedShard>>;

/** Notes the largest number of runs after any step of the indexer. */
function watchRuns({ state }: Node): { most: number } {
  const seen = { most: 0 };
  state.indexes.onStep(() => {
    seen.most = Math.max(seen.most, segmentOf(state)?.runs.length ?? 0);
  });
  return seen;
}

const runSizes = ({ state }: Pick<Node, 'state'>): number[] =>
  segmentOf(state).runs.map(({ stored }) => stored.run.size);

describe('the number of runs', () => {
  it('stays logarithmic under a trickle of writes', async () => {
    const node = await openIndexedShard({ indexLimits: { smallRunBytes: 200 } });
    const seen = watchRuns(node);
    for (let i = 0; i < 200; i++) {
      await updateCollection(node.shard, `doc:${i % 150}`, { status: 'open', version: `${i}` });
      await settle(node.state);
    }
    expect(seen.most).toBeLessThanOrEqual(3 * Math.ceil(Math.log(150) / Math.log(4)));
    expect(await find(node.state, 'open')).toEqual(keysUpTo(150));
    await awaitNoGarbage(node.state, node.store);
  });

  it('stays bounded under a bulk load that outruns the merges', async () => {
    const node = await openIndexedShard({
      indexLimits: { ...TINY_RUNS, stepDocuments: 2, smallRunBytes: 1e6 },
    });
    const seen = watchRuns(node);
    await load(node.shard, 200);
    await settle(node.state);
    // Twelve wait for their tier, whose merge has at most eight more.
    expect(seen.most).toBeLessThanOrEqual(20);
    expect(await find(node.state, 'open')).toEqual(keysUpTo(200));
  });

  it('grows with the documents once runs have their largest size', async () => {
    const node = await openIndexedShard({
      indexLimits: { stepDocuments: 10, maxRunDocuments: 50 },
    });
    await load(node.shard, 300);
    await awaitNoGarbage(node.state, node.store);
    expect(Math.max(...runSizes(node))).toBeLessThanOrEqual(50);
    expect(runSizes(node).length).toBeLessThanOrEqual(300 / 25 + 3);
  });
});

it('rewrites a run once a fifth of it is deleted', async () => {
  const node = await openIndexedShard({ indexLimits: { smallRunBytes: 200 } });
  await load(node.shard, 90);
  await settle(node.state);
  for (const key of keysUpTo(19)) await del(node.shard, key);
  await settle(node.state);
  await until(() => runSizes(node).join() === '71');
  await awaitNoGarbage(node.state, node.store);
});

describe('a merge in several steps', () => {
  const COUNT = 80;
  const indexLimits: Partial<IndexLimits> = { ...TINY_RUNS, pageBytes: 1024, smallRunBytes: 1e6 };

  /** Makes four runs, whose merge waits for disk space. */
  async function openMerging(store?: OrderedStore) {
    const node = await openIndexedShard({ indexLimits, ...(store && { store }) });
    node.disk.spareBytes = 0;
    for (let run = 0; run < 4; run++) {
      for (const key of keysUpTo(COUNT).filter((_, i) => i % 4 === run))
        await updateCollection(node.shard, key, { status: 'open', name: key });
      await settle(node.state);
    }
    return node;
  }

  /** Starts the merge, and runs `change` after its first batch. */
  async function duringMerge({ state, disk }: Node, change: () => unknown): Promise<void> {
    const segment = segmentOf(state);
    let changed: Promise<unknown> | undefined;
    state.indexes.onStep(() => {
      if (segment.unfinishedRuns.size > 0) changed ??= Promise.resolve(change());
    });
    disk.spareBytes = 2 ** 30;
    state.indexes.wake();
    await until(() => changed !== undefined);
    await changed;
  }

  it('waits for disk space, without holding up the marked keys', async () => {
    const node = await openMerging();
    for (let i = 0; i < 12; i++) {
      await updateCollection(node.shard, `doc:more${i}`, { status: 'paid' });
      await settle(node.state);
    }
    expect(runSizes(node)).toHaveLength(16);
    await duringMerge(node, () => undefined);
    await until(() => runSizes(node).length < 4);
  });

  it('keeps the deletions that arrive meanwhile, and the runs of an open view', async () => {
    const node = await openMerging();
    const { state, shard, store } = node;
    const view = openView(state, shard);
    // All of the first run is deleted, and a part of the second.
    const gone = keysUpTo(COUNT).filter((_, i) => i % 4 === 0 || i % 40 === 1);
    for (const key of gone) await del(shard, key);
    await updateCollection(shard, 'doc:10', { status: 'paid' });
    await duringMerge(node, () => state.flush());
    await until(() => segmentOf(state).retired.length === 4);
    const merged = segmentOf(state).runs.find(({ stored }) => stored.run.size === COUNT);
    expect(merged?.deletedCount).toBe(gone.length + 1);
    const open = keysUpTo(COUNT).filter((key) => !gone.includes(key) && key !== 'doc:10');
    expect([await find(state, 'open'), await find(state, 'paid')]).toEqual([open, ['doc:10']]);
    expect(await findInView(view, 'open')).toEqual(keysUpTo(COUNT));
    await view.close();
    await awaitNoGarbage(state, store);
    await expectIntact(state);
  });

  it('survives a crash after any batch, and reuses no ID of its garbage', async () => {
    for (let batches = 1, isComplete = false; !isComplete; batches++) {
      const store = await openMemoryStore();
      const first = killable(store);
      const node = await openMerging(first.store);
      const segment = segmentOf(node.state);
      const crashAt = node.state.stats().batches + batches;
      let killed: Promise<void> | undefined;
      node.state.indexes.onStep(() => {
        isComplete ||= killed === undefined && segment.runs.length === 1;
        if (isComplete || node.state.stats().batches >= crashAt) killed ??= first.kill();
      });
      await duringMerge(node, () => undefined);
      await until(() => killed !== undefined);
      await killed;
      const next = await openNode({ store, indexLimits });
      await until(() => runSizes(next).length === 1);
      await awaitNoGarbage(next.state, store);
      expect(segmentOf(next.state).runs[0]!.stored.id).toBe(isComplete ? 5 : 6);
      expect(await find(next.state, 'open')).toEqual(keysUpTo(COUNT));
      expect([next.analyzer.analyzed, next.state.indexes.repairs]).toEqual([[], 0]);
    }
  });

  it('ends with a drop of its index', async () => {
    const node = await openMerging();
    await duringMerge(node, () => node.state.indexes.drop(INDEX.id));
    await until(async () => Object.keys(await countIndexRecords(node.store)).length === 0);
    expect([node.state.indexes.memoryBytes, node.hooks.fatal]).toEqual([0, []]);
  });

  it('ends with damage to its segment', async () => {
    const node = await openMerging();
    await duringMerge(node, () => segmentOf(node.state).reportDamage());
    await until(() => node.state.indexes.repairs === 1);
    await awaitNoGarbage(node.state, node.store);
    expect(await find(node.state, 'open')).toEqual(keysUpTo(COUNT));
  });

  it('drops the documents of buckets that leave meanwhile', async () => {
    const node = await openMerging();
    const { state, shard, store } = node;
    const { storagePrefix } = shard.descriptor.spans[0]!;
    const { range, spans } = descriptorAt(storagePrefix, { range: { first: 0, last: 127 } });
    const child = { shard: groupId(2), range: { first: 128, last: 255 } };
    await duringMerge(node, () =>
      shard.split({ range, spans }, descriptorAt(storagePrefix, child)),
    );
    await until(() => segmentOf(state).progress[255] === null && runSizes(node).length === 1);
    await awaitNoGarbage(state, store);
    const lower = keysUpTo(COUNT).filter((key) => refFor(key).bucket < 128);
    const { stored, deletedCount } = segmentOf(state).runs[0]!;
    expect(stored.run.size - deletedCount).toBe(lower.length);
    expect(await find(state, 'open', GROUP)).toEqual(lower);
    await expectIntact(state);
  });
});

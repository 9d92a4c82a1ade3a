/**
 * After any writes, flushes, splits, merges and crashes, the collections must match some applied
 * index, and the store must end up with exactly their pages.
 */
import { setImmediate as endOfTurn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { groupId, revision } from '../../../../src/shard/ids.js';
import { createSplitRequest, planSplit } from '../../../../src/shard/split.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import type { OrderedStore } from '../../../../src/storage/engine/ordered-store.js';
import { TABLE_CODES } from '../../../../src/storage/store/encoding/keys.js';
import type { NodeState } from '../../../../src/storage/store/node-state.js';
import type { ShardState } from '../../../../src/storage/store/types.js';
import {
  countRecords,
  expectCollected,
  fields,
  installSnapshot,
  OUT_OF_LINE_BYTES,
  readCollection,
  rename,
  scrubProblem,
  until,
  updateCollection,
  updateTree,
} from '../collection-helpers.js';
import {
  crashAfter,
  del,
  descriptorAt,
  GROUP,
  gated,
  killable,
  openShard,
  openState,
  put,
  refFor,
} from '../helpers.js';

type Fields = Record<string, string>;
type Model = Readonly<Record<string, Fields | null>>;

/** Two pairs of keys that share a bucket, on either side of `SPLIT_BUCKET`. */
const KEYS = ['{a}', '{a}\0', '{b}', '{b}\xff'];
const [LOW_KEY, HIGH_KEY] = ['{a}', '{b}'].sort((a, b) => refFor(a).bucket - refFor(b).bucket) as [
  string,
  string,
];
const SPLIT_BUCKET = refFor(HIGH_KEY).bucket;
const CHILD = groupId(2);

const key = fc.nat(KEYS.length - 1);
const value = fc.constantFrom(null, '', 'x', 'y', 'value', 'z'.repeat(OUT_OF_LINE_BYTES));
const changes = fc.dictionary(
  fc.nat(99).map((n) => `f${n}`),
  value,
  { maxKeys: 40, size: 'max' },
);
const write = fc.oneof(
  { weight: 5, arbitrary: fc.record({ kind: fc.constant('change'), key, changes }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('cut'), key, index: fc.nat(9) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constantFrom('del', 'string', 'rename'), key }) },
);
type Write = typeof write extends fc.Arbitrary<infer T> ? T : never;

function ownerOf(state: NodeState, key: string): ShardState {
  const isInChild = state.descriptors.has(CHILD) && refFor(key).bucket >= SPLIT_BUCKET;
  return state.shard(isInChild ? CHILD : GROUP);
}

async function apply(state: NodeState, model: Model, step: Write): Promise<Model> {
  const key = KEYS[step.key] as string;
  const shard = ownerOf(state, key);
  const old = model[key] ?? null;
  const withEntries = (entries: [string, string | null][]): Model => {
    const kept = entries.filter(([, value]) => value !== null);
    return { ...model, [key]: kept.length === 0 ? null : (Object.fromEntries(kept) as Fields) };
  };
  switch (step.kind) {
    case 'change':
      await updateCollection(shard, key, step.changes);
      return withEntries(Object.entries({ ...old, ...step.changes }));
    case 'cut': {
      const entries = Object.entries(old ?? {}).sort(([a], [b]) => (a < b ? -1 : 1));
      const deleteCount = entries.splice(step.index, Math.ceil(0.7 * entries.length)).length;
      await updateTree(shard, key, (tree) =>
        tree.edit({ index: step.index, deleteCount, element: null }),
      );
      return withEntries(entries);
    }
    case 'rename': {
      if (old === null) return model;
      const target = KEYS[step.key ^ 1] as string;
      await rename(shard, key, target);
      return { ...model, [key]: null, [target]: old };
    }
    default:
      await (step.kind === 'del' ? del(shard, key) : put(shard, key, 'a string'));
      return withEntries([]);
  }
}

/** Without `keepsChild`, the buckets from `SPLIT_BUCKET` on leave this node. */
function split(state: NodeState, keepsChild = true): void {
  const parent = state.shard(GROUP);
  const plan = planSplit(
    parent.descriptor,
    createSplitRequest(parent.descriptor, SPLIT_BUCKET, CHILD)!,
  )!;
  if (keepsChild) state.expectSplitChild(CHILD);
  const { clusterTime, sessionHorizon, revision } = parent.descriptor;
  parent.split(plan.parent, { ...plan.child, clusterTime, sessionHorizon, revision });
}

function merge(state: NodeState): void {
  const [target, source] = [state.shard(GROUP).descriptor, state.shard(CHILD).descriptor];
  state.shard(GROUP).merge(CHILD, {
    range: { first: 0, last: 255 },
    spans: [...target.spans, ...source.spans],
    revision: revision(Math.max(target.revision, source.revision)),
  });
}

async function readAll(state: NodeState): Promise<Model> {
  const found: Record<string, Fields | null> = {};
  for (const key of KEYS) found[key] = await readCollection(ownerOf(state, key), key);
  return found;
}

const EMPTY: Model = Object.fromEntries(KEYS.map((key) => [key, null]));

async function startNode(base: OrderedStore, pageCacheBytes: number) {
  const { store, kill } = killable(base);
  const node = await openState({ store, keyCacheBytes: 4000, pageCacheBytes, gcBatchSize: 4 });
  const { state } = node;
  expect(state.damage).toBeNull();
  if (!state.descriptors.has(GROUP)) state.create(descriptorAt(state.allocatePrefix()));
  return { ...node, kill };
}

describe('against a model', () => {
  const event = fc.constantFrom('flush', 'flush', 'awaitFlush', 'turn', 'reshard', 'crash');
  const steps = fc.array(fc.oneof(write, write, event), { maxLength: 40, size: 'max' });

  it('the collections are always an exact prefix of what was applied', async () => {
    await fc.assert(
      fc.property(steps, fc.constantFrom(0, 3000, 1 << 20), async (steps, cacheBytes) => {
        const base = await openMemoryStore();
        let node = await startNode(base, cacheBytes);
        /** The states since the last one that is known to be durable. */
        let history = [EMPTY];
        for (const step of steps) {
          const { state } = node;
          if (step === 'flush') void state.flush();
          else if (step === 'reshard') (state.descriptors.has(CHILD) ? merge : split)(state);
          else if (step === 'turn') {
            await endOfTurn();
          } else if (step === 'awaitFlush') {
            await state.flush();
            history = history.slice(-1);
          } else if (step === 'crash') {
            await node.kill();
            expect(node.hooks.corrupt).toEqual([]);
            node = await startNode(base, cacheBytes);
            const found = await readAll(node.state);
            expect(history).toContainEqual(found);
            history = [found];
          } else history.push(await apply(state, history.at(-1)!, step));
        }
        expect(await readAll(node.state)).toEqual(history.at(-1));
        await expectCollected(node, KEYS);
        expect(await readAll(node.state)).toEqual(history.at(-1));
        expect([node.hooks.corrupt, node.hooks.fatal]).toEqual([[], []]);
        await node.state.close();
      }),
      { numRuns: 60 },
    );
  });

  it('the digest does not depend on when flushes run', async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(write, fc.boolean())), async (steps) => {
        const [first, second] = [await openShard({ pageCacheBytes: 0 }), await openShard()];
        let model = EMPTY;
        for (const [step, flushes] of steps) {
          await apply(first.state, model, step);
          model = await apply(second.state, model, step);
          if (flushes) await first.state.flush();
          expect(first.shard.digest()).toBe(second.shard.digest());
          expect(first.shard.counts()).toEqual(second.shard.counts());
        }
        await first.state.close();
        await second.state.close();
      }),
      { numRuns: 20 },
    );
  });
});

it('a running flush writes the pages as they were when it began', async () => {
  const base = await openMemoryStore();
  const { store, open } = gated(crashAfter(base, 1).store);
  const { state, shard } = await openShard({ store });
  await updateCollection(shard, 'h', fields(100));
  const flushed = state.flush();
  await until(() => state.stats().flushingBytes > 0);
  expect(await readCollection(shard, 'h')).toEqual(fields(100));
  await updateCollection(shard, 'h', fields(200, 'new'));
  open();
  await flushed;
  expect(await readCollection(shard, 'h')).toEqual(fields(200, 'new'));
  const again = await openState({ store: base });
  expect(await readCollection(again.state.shard(GROUP), 'h')).toEqual(fields(100));
  await expectCollected(again, ['h']);
  await again.state.close();
});

it('counts unflushed pages toward the flush threshold, and bounds the cache', async () => {
  const base = await openMemoryStore();
  let reads = 0;
  const getSync: OrderedStore['getSync'] = (key) => {
    reads++;
    return base.getSync(key);
  };
  const pageCacheBytes = 20_000;
  const { state, shard } = await openShard({ store: { ...base, getSync }, pageCacheBytes });
  await updateCollection(shard, 'large', fields(1000));
  await updateCollection(shard, 'small', fields(9, 'a longer value'));
  expect(state.stats().activeBytes).toBeGreaterThan(shard.counts().bytes);
  await state.flush();
  expect(await readCollection(shard, 'large')).toEqual(fields(1000));
  expect(state.stats().pageCacheBytes).toBeGreaterThan(pageCacheBytes / 2);
  expect(state.stats().pageCacheBytes).toBeLessThanOrEqual(pageCacheBytes);
  reads = 0;
  await readCollection(shard, 'small');
  expect(reads).toBeGreaterThan(2);
  reads = 0;
  await readCollection(shard, 'small');
  expect(reads).toBe(0);
  await state.close();
});

describe('unflushed pages', () => {
  async function withUnflushedPages(store: OrderedStore) {
    const node = await openShard({ store });
    for (const key of [LOW_KEY, HIGH_KEY]) await updateCollection(node.shard, key, fields(40));
    await node.state.flush();
    for (const key of [LOW_KEY, HIGH_KEY])
      await updateCollection(node.shard, key, fields(80, 'new'));
    return node;
  }

  const storedPages = (store: OrderedStore) => countRecords(store, TABLE_CODES.pages);

  it('of a dropped replica do not reach the store ahead of their keys', async () => {
    const base = await openMemoryStore();
    const { store, dead } = crashAfter(base, 2);
    const { state } = await withUnflushedPages(store);
    state.create(descriptorAt(state.allocatePrefix(), { shard: CHILD }));
    state.drop(GROUP);
    await dead;
    const again = await openState({ store: base });
    expect(await readCollection(again.state.shard(GROUP), LOW_KEY)).toEqual(fields(40));
    expect(await scrubProblem(again.state)).toBeNull();
    again.state.drop(GROUP);
    await until(async () => (await storedPages(base)) === 0);
    await again.state.close();
  });

  it('of buckets that a split takes off the node leave nothing behind', async () => {
    const node = await withUnflushedPages(await openMemoryStore());
    split(node.state, false);
    await until(async () => (await countRecords(node.store, TABLE_CODES.keys)) === 1);
    await expectCollected(node, [LOW_KEY]);
    expect(await readCollection(node.shard, LOW_KEY)).toEqual(fields(80, 'new'));
    await node.state.close();
  });

  it('are replaced by a snapshot that has the same tree and page IDs', async () => {
    const from = await openShard();
    await updateCollection(from.shard, LOW_KEY, fields(40, 'w'));
    const to = await withUnflushedPages(await openMemoryStore());
    const shard = await installSnapshot(await from.state.snapshot(GROUP), to.state);
    expect(await readCollection(shard, LOW_KEY)).toEqual(fields(40, 'w'));
    await put(shard, 'plain', 'makes the next flush run');
    await to.state.flush();
    await until(async () => (await countRecords(to.store, TABLE_CODES.keys)) === 2);
    await expectCollected(to, [LOW_KEY]);
    await to.state.close();
    await from.state.close();
  });
});

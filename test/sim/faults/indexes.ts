/** Faults that widen the races of secondary indexes. Only search seeds have them. */

import { toByteKey } from '../../../src/common/bytes.js';
import { SegmentBatch } from '../../../src/storage/store/index/segment-batch.js';
import type { ShardStore } from '../../../src/storage/store/shard-store.js';
import { isIndexKey } from '../invariants/clean-stores.js';
import type { SimNode } from '../node/sim-node.js';
import type { Fault } from './fault.js';
import { injectFailure } from './triggered.js';

/** By the block cache of a running process, which its segments refer to. */
const batchDelays = new WeakMap<object, () => Promise<void>>();
const { write } = SegmentBatch.prototype;
SegmentBatch.prototype.write = function (this: SegmentBatch) {
  const delay = batchDelays.get(this.segment.source.cache!);
  return delay ? delay().then(() => write.call(this)) : write.call(this);
};

/**
 * Makes the running process's indexer wait before it queues a batch, and so after it has read the
 * documents or the runs that the batch depends on.
 *
 * @returns A function that stops delaying further batches.
 */
export function delayIndexBatches(node: SimNode, delay: () => Promise<void>): () => void {
  const cache = node.indexes?.blockCache;
  if (cache !== undefined) batchDelays.set(cache, delay);
  return () => void (cache && batchDelays.get(cache) === delay && batchDelays.delete(cache));
}

/** Like `delayIndexBatches`, for the reads of blocks by queries and merges. It empties the cache first. */
export function delayBlockReads(node: SimNode, delay: () => Promise<void>): () => void {
  const store = (node.states()[0] as ShardStore | undefined)?.context.store;
  if (store === undefined) return () => undefined;
  node.indexes?.blockCache.resize(0);
  const { getMany, getIfCached } = store;
  const isBlock = (key: Uint8Array): boolean => isIndexKey(toByteKey(key));
  const delayed: Pick<typeof store, 'getMany' | 'getIfCached'> = {
    getMany: (keys) =>
      keys.some(isBlock)
        ? delay().then(() => getMany.call(store, keys))
        : getMany.call(store, keys),
    getIfCached: (key) => {
      if (isBlock(key)) return undefined;
      return getIfCached ? getIfCached.call(store, key) : (store.getSync(key) ?? null);
    },
  };
  Object.assign(store, delayed);
  return () => void Object.assign(store, { getMany, getIfCached });
}

const slowdown = (kind: string, slowDown: typeof delayBlockReads, limitsMs: number[]): Fault => ({
  kind,
  weight: 15,
  durationMs: [1_000, 6_000],
  inject({ nodes }, rng) {
    const maxMs = rng.pick(limitsMs);
    const undos = rng.subset(nodes, 700).map((node) => {
      const process = node.running?.process;
      const delays = rng.fork();
      const delay = () =>
        new Promise<void>((resolve) => process?.schedule(delays.below(maxMs), kind, resolve));
      return slowDown(node, delay);
    });
    return () => {
      for (const undo of undos) undo();
    };
  },
});

export const INDEX_FAULTS: readonly Fault[] = [
  slowdown('slow index batches', delayIndexBatches, [20, 200, 800]),
  slowdown('slow block reads', delayBlockReads, [1, 5, 20]),
  {
    // Expired keys and fields are otherwise purged before most queries can meet them.
    kind: 'late purges',
    weight: 15,
    durationMs: [1_000, 5_000],
    inject({ nodes }) {
      const states = nodes.flatMap((node) => node.states());
      for (const state of states) state.nextExpiry = () => null;
      return () => {
        for (const state of states) Reflect.deleteProperty(state, 'nextExpiry');
      };
    },
  },
  {
    // No fault in itself, but the scrubber must not mistake an index that is changing for a damaged one.
    kind: 'scrub',
    weight: 8,
    durationMs: [100, 500],
    inject({ nodes }, rng) {
      const node = rng.pick(nodes);
      const { process, store } = node.running ?? {};
      if (!node.serving || !process || !store) return null;
      process.schedule(0, 'scrub', () => {
        // The replica may be removed meanwhile, or another fault may fail a read.
        for (const { descriptor } of store.shards)
          store.scrub(descriptor.shard, { bytesPerSecond: Infinity }).catch(() => undefined);
      });
      return () => undefined;
    },
  },
  {
    kind: 'failure after an index batch',
    weight: 10,
    durationMs: [500, 3_000],
    inject(cluster, rng) {
      const node = rng.pick(cluster.nodes);
      const { onBatch } = node.store;
      let heal: (() => void) | null = null;
      node.store.onBatch = (changes) => {
        onBatch?.(changes);
        if (heal === null && changes.some(([key]) => isIndexKey(key)) && rng.below(4) === 0)
          heal = injectFailure(cluster, rng, node, rng.pick(['killed', 'power'] as const), 4);
      };
      return () => {
        node.store.onBatch = onBatch;
        heal?.();
      };
    },
  },
];

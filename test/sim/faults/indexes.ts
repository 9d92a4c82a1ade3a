/** Faults that widen the races of secondary indexes. Only search seeds have them. */

import { toByteKey } from '../../../src/common/bytes.js';
import type { ShardStore } from '../../../src/storage/store/shard-store.js';
import { isIndexKey } from '../invariants/clean-stores.js';
import type { SimNode } from '../node/sim-node.js';
import type { Fault } from './fault.js';
import { injectFailure } from './triggered.js';

/**
 * Makes the running process wait before it reads rows from the live store. The indexer does so after it
 * has read the documents that it has claimed, and a query after it has taken its snapshot.
 *
 * @returns A function that stops delaying further reads.
 */
export function delayRowReads(node: SimNode, delay: () => Promise<void>): () => void {
  const store = (node.states()[0] as ShardStore | undefined)?.context.store;
  if (store === undefined) return () => undefined;
  const { getMany, getIfCached } = store;
  const isRow = (key: Uint8Array): boolean => isIndexKey(toByteKey(key));
  const delayed: Pick<typeof store, 'getMany' | 'getIfCached'> = {
    getMany: (keys) =>
      keys.some(isRow) ? delay().then(() => getMany.call(store, keys)) : getMany.call(store, keys),
    getIfCached: (key) => {
      if (isRow(key)) return undefined;
      return getIfCached ? getIfCached.call(store, key) : (store.getSync(key) ?? null);
    },
  };
  Object.assign(store, delayed);
  return () => void Object.assign(store, { getMany, getIfCached });
}

export const INDEX_FAULTS: readonly Fault[] = [
  {
    kind: 'slow row reads',
    weight: 20,
    durationMs: [1_000, 6_000],
    inject({ nodes }, rng) {
      const maxMs = rng.pick([20, 200, 800]);
      const undos = rng.subset(nodes, 700).map((node) => {
        const process = node.running?.process;
        const delays = rng.fork();
        const delay = () =>
          new Promise<void>((resolve) =>
            process?.schedule(delays.below(maxMs), 'row read', resolve),
          );
        return delayRowReads(node, delay);
      });
      return () => {
        for (const undo of undos) undo();
      };
    },
  },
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

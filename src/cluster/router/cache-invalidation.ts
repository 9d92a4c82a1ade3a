/**
 * Invalidates the script cache or the function cache of every node. If a node does not confirm, the
 * invalidation waits until that node's lease on its copy has expired.
 */

import { sleep } from '../../common/clock.js';
import { nodeId } from '../../shard/ids.js';
import type { ClusterContext } from '../context.js';
import { readLatestMetadata } from '../metadata/linearizable-read.js';
import type { Messenger } from '../peers/messenger.js';

export const LEASE_MS = 1000;
/** Allows for clocks that run at different rates. */
const LEASE_WAIT_MS = 1.1 * LEASE_MS;

export type CacheName = 'scripts' | 'functions';

/** Registers this node's handler, and returns a function that invalidates a cache on every node. */
export type DefineInvalidation = (
  invalidate: (cache: CacheName) => void,
) => (cache: CacheName) => Promise<void>;

/** The invalidation takes `LEASE_WAIT_MS` if a node does not confirm it. */
export const clusterInvalidation =
  (cluster: ClusterContext, messenger: Messenger): DefineInvalidation =>
  (invalidate) => {
    const { clock, node, meta } = cluster;
    const call = messenger.define('invalidateScripts', (cache: CacheName) => {
      invalidate(cache);
      return true;
    });
    return async (cache) => {
      const leasesEndAt = clock.monotonic() + LEASE_WAIT_MS;
      invalidate(cache);
      // This node may not have heard of a peer that has just joined.
      const latest = await readLatestMetadata(cluster, LEASE_MS / 2).catch(() => null);
      const peers = (latest ?? meta.metadata).nodes.filter(({ id }) => id !== node);
      const confirmed = await Promise.all(
        peers.map(({ id }) => call(nodeId(id), cache, LEASE_MS / 2)),
      );
      if (latest === null || confirmed.includes(undefined))
        await sleep(clock, Math.max(0, leasesEndAt - clock.monotonic()));
    };
  };

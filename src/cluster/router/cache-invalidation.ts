/**
 * Invalidates the script cache or the function cache of every node. If a node does not confirm, the
 * invalidation waits until that node's lease on its copy has expired. It waits with
 * `leaderLeases off` too, because the silent node may still have leases on.
 *
 * The wait is skipped if every silent node has been disconnected from every confirming node, and from
 * this one, for longer than a lease. A lease begins with a linearizable read of the shard that stores
 * the code, so a silent node could only hold one if the silent nodes included a quorum of that shard.
 * But then this node could not have committed its change.
 */

import { sleep } from '../../common/clock.js';
import { nodeId } from '../../shard/ids.js';
import type { ClusterContext } from '../context.js';
import { readLatestMetadata } from '../metadata/linearizable-read.js';
import type { Messenger } from '../peers/messenger.js';

/** How long a node may use its cached copy without confirming it. */
export const CACHE_LEASE_MS = 1000;
/** Allows for clocks that run at different rates. */
const CACHE_LEASE_WAIT_MS = 1.1 * CACHE_LEASE_MS;
/** Covers a cache lease, the leader lease behind its read, and the time that an invalidation takes. */
const DISCONNECTED_MS = 3 * CACHE_LEASE_MS;

/** The nodes that have been disconnected for `DISCONNECTED_MS`. */
type Confirmation = readonly number[];

export type CacheName = 'scripts' | 'functions';

/** Registers this node's handler, and returns a function that invalidates a cache on every node. */
export type DefineInvalidation = (
  invalidate: (cache: CacheName) => void,
) => (cache: CacheName) => Promise<void>;

/** The invalidation takes `CACHE_LEASE_WAIT_MS` if a node that may have a lease does not confirm it. */
export const clusterInvalidation =
  (cluster: ClusterContext, messenger: Messenger): DefineInvalidation =>
  (invalidate) => {
    const { clock, node, meta, raftStore } = cluster;
    const isDisconnected = (id: number) =>
      raftStore.heartbeats.disconnectedMs(nodeId(id)) >= DISCONNECTED_MS;
    const call = messenger.define(
      'invalidateScripts',
      'binary',
      (cache: CacheName): Confirmation => {
        invalidate(cache);
        return meta.metadata.nodes.map(({ id }) => id).filter(isDisconnected);
      },
    );
    return async (cache) => {
      const leasesEndAt = clock.monotonic() + CACHE_LEASE_WAIT_MS;
      invalidate(cache);
      // This node may not have heard of a peer that has just joined.
      const latest = await readLatestMetadata(cluster, CACHE_LEASE_MS / 2).catch((error) =>
        cluster.errors.tolerate('cannot read the metadata', error),
      );
      const peers = (latest ?? meta.metadata).nodes.filter(({ id }) => id !== node);
      const confirmed = await Promise.all(
        peers.map(({ id }) => call(nodeId(id), cache, CACHE_LEASE_MS / 2)),
      );
      const hasNoLease = (id: number) =>
        isDisconnected(id) && confirmed.every((nodes) => nodes === undefined || nodes.includes(id));
      const isComplete = peers.every(({ id }, i) => confirmed[i] !== undefined || hasNoLease(id));
      if (latest === null || !isComplete)
        await sleep(clock, Math.max(0, leasesEndAt - clock.monotonic()));
    };
  };

/** Derives a new cluster's groups and metadata from this node's options. */

import { MIN_CLUSTER_VERSION, SINGLE_SHARD_CLUSTER_VERSION } from '../api/cluster-versions.js';
import { initialMetadata } from '../cluster/membership/initial-groups.js';
import type { ClusterMetadata } from '../cluster/metadata/cluster-metadata.js';
import { type GroupPlan, initialGroups } from '../shard/bootstrap.js';
import type { Log } from '../storage/wal/log.js';
import { maxClusterVersion, type NodeContext } from './context.js';

/**
 * The only version at which this process may bootstrap, or null if its plan is the same at every version.
 *
 * Nodes can negotiate different versions if one restarts meanwhile, and would then create overlapping
 * shards. Offering a single version in the handshake keeps nodes with different plans from connecting.
 */
export function requiredBootstrapVersion(context: NodeContext, log: Log): number | null {
  const { bootstrap, options } = context.nodeOptions;
  const { bootstrapped, bootstrapVersion } = context.dataDir.identity;
  if (bootstrapped || options.shards !== 'auto' || (bootstrap?.size ?? 1) <= options.replicas)
    return null;
  if (bootstrapVersion !== undefined) return bootstrapVersion;
  // Only 1.0.0-rc.2 starts to create these groups without recording the version.
  return log.restored.groups.size > 0 ? MIN_CLUSTER_VERSION : maxClusterVersion(context);
}

/**
 * Every bootstrap node must compute the same plan, including those that run an older release.
 *
 * @param version - The highest cluster version that all bootstrap nodes support.
 */
export function planCluster(
  { nodeOptions, self }: NodeContext,
  version: number,
): { readonly groups: readonly GroupPlan[]; readonly metadata: ClusterMetadata } {
  const { clusterName, listenPeer, shards, replicas } = nodeOptions.options;
  const peers = nodeOptions.bootstrap ?? new Map([[self, listenPeer]]);
  const hasOrdinals = nodeOptions.ordinal !== undefined;
  // Zones are not known yet, but the orchestrator puts the lowest ordinals in different ones.
  const maxNodes = hasOrdinals ? replicas : peers.size;
  const isAuto = shards === 'auto';
  const autoShards = version >= SINGLE_SHARD_CLUSTER_VERSION ? 1 : 'every-node';
  const groups = initialGroups([...peers.keys()], isAuto ? autoShards : shards, replicas, maxNodes);
  const metadata = initialMetadata(clusterName, peers, groups, replicas, isAuto);
  if (!hasOrdinals) return { groups, metadata };
  // A disk can be lost before its node has registered its labels.
  const nodes = metadata.nodes.map((node) => ({ ...node, labels: { ordinal: `${node.id}` } }));
  return { groups, metadata: { ...metadata, nodes } };
}

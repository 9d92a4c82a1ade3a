/** Derives a new cluster's groups and metadata from this node's options. */

import { initialMetadata } from '../../cluster/membership/initial-groups.js';
import type { ClusterMetadata } from '../../cluster/metadata/cluster-metadata.js';
import { type GroupPlan, initialGroups } from '../../shard/bootstrap.js';
import type { NodeContext } from '../context.js';

/** Every bootstrap node must compute the same plan, including those that run an older release. */
export function planCluster({ nodeOptions, self }: NodeContext): {
  readonly groups: readonly GroupPlan[];
  readonly metadata: ClusterMetadata;
} {
  const { clusterName, listenPeer, shards, replicas } = nodeOptions.options;
  const peers = nodeOptions.bootstrap ?? new Map([[self, listenPeer]]);
  const hasOrdinals = nodeOptions.ordinal !== undefined;
  // Zones are not known yet, but the orchestrator puts the lowest ordinals in different ones.
  const maxNodes = hasOrdinals ? replicas : peers.size;
  const isAuto = shards === 'auto';
  const groups = initialGroups([...peers.keys()], isAuto ? 1 : shards, replicas, maxNodes);
  const metadata = initialMetadata(clusterName, peers, groups, replicas, isAuto);
  if (!hasOrdinals) return { groups, metadata };
  // A disk can be lost before its node has registered its labels.
  const nodes = metadata.nodes.map((node) => ({ ...node, labels: { ordinal: `${node.id}` } }));
  return { groups, metadata: { ...metadata, nodes } };
}

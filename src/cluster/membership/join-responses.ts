/** Builds the answers that join-handler.ts and rebuild-handler.ts give to a starting node. */

import type { ErrorCode } from '../../common/errors.js';
import { META_GROUP } from '../../shard/ids.js';
import type { ClusterContext } from '../context.js';
import type { DataDir } from './data-dir.js';
import type { JoinResponse } from './join-protocol.js';

/** The member that answers. */
export interface MemberContext extends ClusterContext {
  readonly dataDir: DataDir;
}

export const refuse = (code: ErrorCode, message: string): JoinResponse => ({
  kind: 'refused',
  code,
  message,
});

/** A refusal after which the starting node asks again. */
export const notReady = (message: string): JoinResponse => refuse('NOT_READY', message);

/**
 * Tells a member all that it needs to start, from this node's copy of the metadata.
 *
 * A node with an empty disk must never act as a replica that it may have been on an earlier disk. It
 * finds those replica IDs in the metadata for the shards, and in `formerMetaReplica` for the metadata
 * group. IDs only grow, so one bound is enough. If the group's next ID is 6, the bound is 5. If the group
 * has already added the node as replica 6, the bound is 5 too.
 *
 * @param node - The member's node ID.
 * @param fresh - Whether its data directory is empty. It then needs that bound, and is refused with
 *   `NOT_READY` if this node has no replica of the metadata group to take it from.
 */
export function membershipResponse(
  cluster: MemberContext,
  node: number,
  fresh: boolean,
): JoinResponse {
  const { clusterId, raftStore, meta } = cluster;
  const { immutableOptions } = cluster.dataDir.identity;
  const metadata = { ...meta.metadata, clusterVersion: meta.clusterVersion };
  const descriptor = raftStore.replicas.get(META_GROUP)?.descriptor;
  if (fresh && (descriptor === undefined || descriptor.members.length === 0)) {
    return notReady('this node has no replica of the metadata group yet');
  }
  const currentReplica = descriptor?.members.find((member) => member.node === node)?.replica;
  const formerMetaReplica = (currentReplica ?? descriptor?.nextReplica ?? 1) - 1;
  const { clusterName } = metadata;
  return {
    kind: 'member',
    member: { clusterId, clusterName, node, immutableOptions, metadata, formerMetaReplica },
  };
}

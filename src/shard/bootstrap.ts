/**
 * The initial shard layout, computed deterministically by every bootstrap node: buckets are divided
 * evenly, replicas are placed round-robin, and replica IDs follow member order.
 */

import type { BucketRange, Member } from './descriptor.js';
import type { GroupId, NodeId } from './ids.js';
import { epoch, META_GROUP, replicaId, shardId } from './ids.js';
import { BUCKETS } from './slot.js';

/** A new group's log starts as if compacted up to this index (like TiKV's RAFT_INIT_LOG_INDEX). */
export const INITIAL_LOG_INDEX = 10;
export const INITIAL_LOG_TERM = 5;
/** Further nodes are learners of the metadata group. */
export const MAX_META_VOTERS = 5;

export interface GroupPlan {
  readonly group: GroupId;
  readonly range: BucketRange;
  readonly members: readonly Member[];
}

/** Caps the requested replication factor at the largest odd number not above `nodes`. */
export function effectiveReplicationFactor(nodes: number, requestedFactor: number): number {
  const odd = nodes % 2 === 0 ? nodes - 1 : nodes;
  return Math.max(1, Math.min(requestedFactor, odd));
}

const members = (nodes: readonly NodeId[], voters: number): Member[] =>
  nodes.map((node, i) => ({
    replica: replicaId(i + 1),
    node,
    role: i < voters ? 'voter' : 'learner',
    outgoing: null,
    demoted: false,
  }));

/**
 * Plans the metadata group (1, 3 or 5 voters; other nodes are learners) and the shards.
 *
 * @param maxNodes - Places the shards on only this many nodes, those with the lowest IDs.
 */
export function initialGroups(
  nodes: readonly NodeId[],
  shards: number,
  requestedFactor: number,
  maxNodes = nodes.length,
): readonly GroupPlan[] {
  const sorted = [...nodes].sort((a, b) => a - b);
  const metaVoters = effectiveReplicationFactor(sorted.length, MAX_META_VOTERS);
  const plans: GroupPlan[] = [
    { group: META_GROUP, range: { first: 0, last: 0 }, members: members(sorted, metaVoters) },
  ];
  const factor = effectiveReplicationFactor(sorted.length, requestedFactor);
  for (let i = 0; i < shards; i++) {
    const first = Math.floor((i * BUCKETS) / shards);
    const last = Math.floor(((i + 1) * BUCKETS) / shards) - 1;
    const chosen = Array.from(
      { length: factor },
      (_, n) => sorted[(i + n) % Math.min(maxNodes, sorted.length)] as NodeId,
    );
    plans.push({ group: shardId(i + 1), range: { first, last }, members: members(chosen, factor) });
  }
  return plans;
}

export const FIRST_EPOCH = epoch(1);

/**
 * Rewrites the cluster metadata after a permanent loss of quorum, keeping only the surviving nodes.
 * `rkv recover apply` writes the command into a survivor's log.
 */

import { isOver } from '../jobs/job.js';
import {
  type ClusterMetadata,
  type MergeRecord,
  type Placement,
  type ShardFacts,
  shardOf,
} from './cluster-metadata.js';
import { changed, type MetaResult, refuse, unchanged } from './result.js';

export interface Recovery {
  /** Nodes that are removed permanently, even if they come back. */
  readonly lost: readonly number[];
  /** All shards according to the surviving logs. Together they own every bucket. */
  readonly shards: readonly ShardFacts[];
  /** Shards that lost quorum and restart from a single replica. Their merges are aborted. */
  readonly kept: readonly number[];
  /** Higher than every shard ID ever allocated, including by the lost nodes. */
  readonly nextShard: number;
}

/** A shard that still has a quorum removes its lost replicas by a normal membership change. */
function without({ members }: ShardFacts, lost: readonly number[]): readonly Placement[] | null {
  const left = members.filter(({ node }) => !lost.includes(node));
  return left.length === members.length ? null : left.map(({ node, role }) => ({ node, role }));
}

/**
 * Merging shards are colocated, so either both kept their quorum or neither did. If they did, the
 * merge continues, since its commit may already be in the target's log.
 */
function standing(merge: MergeRecord, metadata: ClusterMetadata, recovery: Recovery): MergeRecord {
  const { attempt, target, source } = merge;
  const { kept, shards } = recovery;
  const bound = shards.filter(({ id }) => id === target || id === source);
  const isThere = bound.some(({ id }) => id === source);
  // An earlier, interrupted `rkv recover apply` may have released the shards.
  const isFree =
    isThere && bound.some(({ pact }) => pact.kind === 'none' && pact.attempt >= attempt);
  if (isFree || bound.some(({ id }) => kept.includes(id))) {
    return { ...merge, phase: 'abort', frozen: null, why: 'the cluster lost its quorum' };
  }
  if (isThere) return merge;
  // The merge committed, but some nodes have not applied it and still need the source's replica
  // IDs.
  return { ...merge, phase: 'commit', frozen: merge.frozen ?? shardOf(metadata, source) ?? null };
}

export function recover(metadata: ClusterMetadata, recovery: Recovery): MetaResult {
  const { lost, shards, nextShard } = recovery;
  const nodes = metadata.nodes.filter(({ id }) => !lost.includes(id));
  if (nodes.length === 0)
    return refuse(metadata, 'CONFLICT', 'recovery would remove every node of the cluster');
  // A repeated `rkv recover apply` must not overwrite changes made since the first one.
  if (nodes.length === metadata.nodes.length && nextShard <= metadata.nextShard) {
    return unchanged(metadata);
  }
  return changed({
    ...metadata,
    nodes,
    removedNodes: [...new Set([...metadata.removedNodes, ...lost])].sort((a, b) => a - b),
    shards: [...shards]
      .sort((a, b) => a.id - b.id)
      .map((shard) => ({ ...shard, leaderWish: null, wanted: without(shard, lost), cut: null })),
    nextShard: Math.max(metadata.nextShard, nextShard),
    merges: metadata.merges.map((merge) => standing(merge, metadata, recovery)),
    jobs: metadata.jobs.map((job) =>
      isOver(job)
        ? job
        : { ...job, state: 'failed', step: 'failed', error: 'the cluster lost its quorum' },
    ),
  });
}

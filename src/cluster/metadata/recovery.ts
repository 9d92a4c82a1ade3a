/**
 * The catalogue of a cluster that has lost a majority for good, as `rkv recover apply` writes it
 * into the log of what is left: only who is there counts from now on. Pure.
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
  /** Nodes that never take part again, whatever comes back of them. */
  readonly lost: readonly number[];
  /** All shards, as the surviving logs have them; together they own every bucket. */
  readonly shards: readonly ShardFacts[];
  /** Those that go on from one copy: no merge binds them any more. */
  readonly kept: readonly number[];
  /** Above every id that was ever given out, also by those who are lost. */
  readonly nextShard: number;
}

/** A shard that has kept its majority lets go of the others by itself. */
function without({ members }: ShardFacts, lost: readonly number[]): readonly Placement[] | null {
  const left = members.filter(({ node }) => !lost.includes(node));
  return left.length === members.length ? null : left.map(({ node, role }) => ({ node, role }));
}

/**
 * Both shards have kept their majority, or neither has: they live on the same nodes. Those that
 * have go on with it, since it may stand in the target's log already.
 */
function standing(merge: MergeRecord, metadata: ClusterMetadata, recovery: Recovery): MergeRecord {
  const { attempt, target, source } = merge;
  const { kept, shards } = recovery;
  const bound = shards.filter(({ id }) => id === target || id === source);
  const isThere = bound.some(({ id }) => id === source);
  // An earlier `apply` that was interrupted may have let them go.
  const isFree =
    isThere && bound.some(({ pact }) => pact.kind === 'none' && pact.attempt >= attempt);
  if (isFree || bound.some(({ id }) => kept.includes(id))) {
    return { ...merge, phase: 'abort', frozen: null, why: 'the cluster lost its majority' };
  }
  if (isThere) return merge;
  // Taken over, though not on every node: there its replicas are still to be known by name.
  return { ...merge, phase: 'commit', frozen: merge.frozen ?? shardOf(metadata, source) ?? null };
}

export function recover(metadata: ClusterMetadata, recovery: Recovery): MetaResult {
  const { lost, shards, nextShard } = recovery;
  const nodes = metadata.nodes.filter(({ id }) => !lost.includes(id));
  if (nodes.length === 0) return refuse(metadata, 'CONFLICT', 'nobody would be left');
  // Asked for again by a repeated `apply`: the cluster has gone on since.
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
        : { ...job, state: 'failed', step: 'failed', error: 'the cluster lost its majority' },
    ),
  });
}

/**
 * The meta group's state: nodes, shards, cluster version. A value that commands replace; every
 * replica holds the same one, so the routing table is local everywhere (DESIGN section 1).
 */

import type { BucketRange, MemberRole, MergeState } from '../../common/shard/descriptor.js';
import type { Addresses } from '../../common/status.js';
import type { JobRecord } from '../jobs/job.js';
import { byId } from './result.js';

export const METADATA_VERSION = 6;
/**
 * The cluster's version from which on a shard is refused fewer nodes than it has replicas, nearly
 * full nodes are chosen last, and what the cluster has begun for a node that is lost by now may
 * begin anew. Before it replicas of an older build apply the same log, and know none of this.
 */
export const SECOND_RULES = 2;

export interface NodeRecord {
  readonly id: number;
  /** Null until the node has registered: its identity is pinned then. */
  readonly diskId: string | null;
  readonly addresses: Addresses;
  readonly labels: Readonly<Record<string, string>>;
  readonly release: string | null;
  /**
   * Cluster versions at which the node can work: from the one that its data directory is marked
   * with, so that older builds refuse it, up to what its build speaks.
   */
  readonly versions: { readonly min: number; readonly max: number };
  /** Free disk space is below its reserve: others get new replicas, if there are any. */
  readonly nearlyFull?: true;
  readonly duty: Duty;
}

/**
 * `draining`: its replicas leave, and it is given no new ones. `lost`: its disk is gone for good;
 * its replicas are removed, and it is a peer again when it comes with another disk.
 */
export type Duty = 'serving' | 'draining' | 'lost';

/** What a node tells of itself; its duty is the operator's. */
export type NodeFacts = Omit<NodeRecord, 'duty'>;

export interface Placement {
  readonly node: number;
  readonly role: MemberRole;
}

export interface ShardMember {
  readonly replica: number;
  readonly node: number;
  readonly role: MemberRole;
}

/** Where a shard shall be led. What a person chose the balancer moves last. */
export interface LeaderWish {
  readonly node: number;
  readonly by: 'person' | 'balancer';
}

/** A copy of what the shard's own log decided; the larger epochs win. */
export interface ShardRecord {
  readonly id: number;
  readonly range: BucketRange;
  readonly rangeEpoch: number;
  readonly membersEpoch: number;
  readonly members: readonly ShardMember[];
  /** All ReplicaIds below it were given out, to members of today or of former times. */
  readonly nextReplica: number;
  /** Null: its voters take turns (`leaderHome`). */
  readonly leaderWish: LeaderWish | null;
  /** What binds it to a neighbour while they merge. */
  readonly pact: MergeState;
  /** Where its replicas shall live; null: as they are. The shard's leader works towards it. */
  readonly wanted: readonly Placement[] | null;
  /** The first bucket that shall leave for a new shard of this id; null: none. */
  readonly cut: ShardCut | null;
}

/** What a shard's own log has decided, without anybody's wishes. */
export type ShardFacts = Omit<ShardRecord, 'leaderWish' | 'wanted' | 'cut'>;

export interface ShardCut {
  readonly at: number;
  readonly child: number;
  /**
   * Merges from this attempt on came later. A shard that has heard of one was cut already, and may
   * have got its child back: a leader with an old catalogue must not cut it off once more.
   */
  readonly attempt: number;
}

/** An attempt to make one shard of two neighbours; `source` becomes part of `target`. */
export interface MergeRecord {
  /** Counted over all merges: what is left of an older one does nothing. */
  readonly attempt: number;
  readonly job: number;
  /** Attempts of that job that were given up before. */
  readonly tries: number;
  readonly target: number;
  readonly source: number;
  /** Settled once, by a command of this group: only what it says then is ever proposed. */
  readonly phase: 'prepare' | 'commit' | 'abort';
  /** Of a commit: the source as it froze, for good. */
  readonly frozen: ShardFacts | null;
  /** Why it was given up. */
  readonly why: string | null;
}

export interface MergedShard {
  readonly shard: number;
  readonly into: number;
  readonly attempt: number;
  /** Its last ones; any other had been removed before, and may have missed that. */
  readonly replicas: readonly number[];
}

export interface ClusterMetadata {
  readonly formatVersion: number;
  readonly clusterName: string;
  readonly clusterVersion: number;
  readonly nodes: readonly NodeRecord[];
  readonly shards: readonly ShardRecord[];
  /** Ids are never given out again: not a shard's, not a node's, not a job's. */
  readonly nextShard: number;
  readonly nextNode: number;
  readonly removedNodes: readonly number[];
  /** Not heard of for a while, by the word of this group's leader: they are given nothing new. */
  readonly silentNodes: readonly number[];
  /** Replicas of a shard as asked for; with fewer nodes there are fewer. */
  readonly factor: number;
  /** By id; of those that are over the `FINISHED_JOBS` that ended last. */
  readonly jobs: readonly JobRecord[];
  readonly nextJob: number;
  /** Leaders and replicas are spread, shards split and merged, without anybody asking. */
  readonly balancing: boolean;
  /**
   * Buckets before which the balancer was the last to cut, ascending: it may take that back. All
   * other borders between shards are somebody's wish, or there from birth.
   */
  readonly ownCuts: readonly number[];
  /** Under way; a shard has at most one. */
  readonly merges: readonly MergeRecord[];
  readonly nextAttempt: number;
  /** The last ones: a replica of theirs that slept through it is removed by name. */
  readonly merged: readonly MergedShard[];
}

/** Label `votes=no`: its replicas follow and are read from, but no majority waits for them. */
export const mayVote = ({ labels }: Pick<NodeRecord, 'labels'>): boolean => labels.votes !== 'no';

export const nodeOf = (metadata: ClusterMetadata, id: number): NodeRecord | undefined =>
  metadata.nodes.find((node) => node.id === id);

export const shardOf = (metadata: ClusterMetadata, id: number): ShardRecord | undefined =>
  metadata.shards.find((shard) => shard.id === id);

/** Those of them that are there. */
export const shardsOf = (
  metadata: ClusterMetadata,
  ids: readonly number[],
): readonly ShardRecord[] => ids.flatMap((id) => shardOf(metadata, id) ?? []);

export const jobOf = (metadata: ClusterMetadata, id: number): JobRecord | undefined =>
  metadata.jobs.find((job) => job.id === id);

export const withShard = (metadata: ClusterMetadata, shard: ShardRecord): ClusterMetadata => ({
  ...metadata,
  shards: byId(metadata.shards, shard),
});

export const withJob = (metadata: ClusterMetadata, job: JobRecord): ClusterMetadata => ({
  ...metadata,
  jobs: byId(metadata.jobs, job),
});

export const withDuty = (metadata: ClusterMetadata, id: number, duty: Duty): ClusterMetadata => ({
  ...metadata,
  nodes: metadata.nodes.map((node) => (node.id === id ? { ...node, duty } : node)),
});

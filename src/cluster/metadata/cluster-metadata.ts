/**
 * The cluster metadata: nodes, shards, jobs and the cluster version. It is an immutable value
 * replicated by the metadata group. Every node has a replica, so routing lookups are local.
 */

import type { RestoreState } from '../../api/backup.js';
import type { JobStatus } from '../../api/jobs.js';
import type { Addresses } from '../../api/status.js';
import type { UserRecord } from '../../api/users.js';
import type { ErrorCode } from '../../common/errors.js';
import type { BucketRange, MemberRole, MergeState } from '../../shard/descriptor.js';

export const METADATA_VERSION = 8;

export interface NodeRecord {
  readonly id: number;
  /** Null until the node first registers, which pins its disk. */
  readonly diskId: string | null;
  readonly addresses: Addresses;
  readonly labels: Readonly<Record<string, string>>;
  readonly release: string | null;
  /**
   * Cluster versions that the node can run at. `min` is recorded in its data directory, which makes
   * older builds refuse to open it. `max` is the highest version that its build supports, or
   * `min` while `holdClusterVersion` is set.
   */
  readonly versions: { readonly min: number; readonly max: number };
  /** Free disk space is below the reserve, so other nodes are preferred for new replicas. */
  readonly nearlyFull?: true;
  /** What the node can prove to its peers: `certificate`, or the IDs of its secrets. Absent if nothing. */
  readonly peerCredentials?: readonly string[];
  /** The node has recorded that all members share its credential, so it refuses plaintext after a restart. */
  readonly expectsPeerAuth?: true;
  readonly lifecycle: NodeLifecycle;
}

/**
 * `draining`: replicas are moved off the node and it gets no new ones. `lost`: its disk is
 * permanently lost; its replicas are removed, and it can rejoin with a new disk.
 */
export type NodeLifecycle = 'serving' | 'draining' | 'lost';

/** What a node reports about itself. The operator controls its lifecycle. */
export type NodeInfo = Omit<NodeRecord, 'lifecycle'>;

export interface Placement {
  readonly node: number;
  readonly role: MemberRole;
}

export interface ShardMember extends Placement {
  readonly replica: number;
}

/** The node that should lead a shard. The balancer overrides an operator's choice last. */
export interface LeaderPreference {
  readonly node: number;
  readonly by: 'operator' | 'balancer';
  /** The balancer moved the leader here to relieve a saturated node. */
  readonly isSpread?: true;
}

/** A shard's last reported state (its own log is authoritative) and its desired state. */
export interface ShardRecord {
  readonly id: number;
  readonly range: BucketRange;
  readonly rangeEpoch: number;
  readonly membersEpoch: number;
  readonly members: readonly ShardMember[];
  /** All lower replica IDs have been assigned, to current or former members. */
  readonly nextReplica: number;
  /** Null selects the voter with the lowest node ID. */
  readonly preferredLeader: LeaderPreference | null;
  /** The shard's part in a merge, if any. */
  readonly mergeState: MergeState;
  /** The placement that the shard's leader reconciles toward, or null if no change is pending. */
  readonly desired: readonly Placement[] | null;
  /** A requested split: buckets from `at` onward move to the new shard `child`. */
  readonly pendingSplit: PendingSplit | null;
}

/** The state committed in a shard's own log, without the desired state. */
export type ShardReport = Omit<ShardRecord, 'preferredLeader' | 'desired' | 'pendingSplit'>;

export interface PendingSplit {
  readonly at: number;
  readonly child: number;
  /**
   * The next merge attempt number when the split was requested. A shard that has seen this attempt
   * or a later one has already split, and may have merged the child back. This stops a leader with
   * stale metadata from repeating the split.
   */
  readonly attempt: number;
}

/** One attempt to merge `source` into the adjacent `target`. */
export interface MergeRecord {
  /** Increases across all merges, so that entries from older attempts can be ignored. */
  readonly attempt: number;
  readonly job: number;
  /** Earlier aborted attempts of the same job: a count, whereas `attempt` is an ID. */
  readonly tries: number;
  readonly target: number;
  readonly source: number;
  /** Decided once by the metadata group. Shard leaders only propose the decided outcome. */
  readonly phase: 'prepare' | 'commit' | 'abort';
  /** Set on commit: the final state of the frozen source. */
  readonly frozen: ShardReport | null;
  /** Set on abort. */
  readonly reason: string | null;
}

export interface MergedShard {
  readonly shard: number;
  readonly into: number;
  readonly attempt: number;
  /** Its replicas at the time of the merge. Any other was removed earlier and may not know it. */
  readonly replicas: readonly number[];
}

export interface UserTable {
  /** Increases with every change. */
  readonly version: number;
  readonly lastRequestId: string | null;
  /** Sorted by name. They contain password hashes, so they must never appear in a status. */
  readonly records: readonly UserRecord[];
}

/** See docs/internals/archive.md#the-lease. */
export interface ArchiveLease {
  /** Null once released. */
  readonly owner: string | null;
  /** When the first archiver started, in milliseconds of cluster time. */
  readonly startedAt: number;
  /** In milliseconds of cluster time. */
  readonly renewedAt: number;
  /** Null after `rkv recover`, until the next renewal. */
  readonly feed: string | null;
  readonly renewals: number;
  /** The last restorable point, in Unix milliseconds, or 0 if there is none yet. */
  readonly lastPointAt: number;
  /** The time between the archiver's marks. Absent means the default. */
  readonly intervalMs?: number;
  /** Describes the archive's damage. Absent if the archiver knows of none. */
  readonly damage?: string;
  /** Set if another copy of the cluster has written to the archive. */
  readonly isForked?: true;
}

export const NO_USERS: UserTable = { version: 0, lastRequestId: null, records: [] };

export interface StoredSetting {
  readonly name: string;
  /** Null is the tombstone of a reset, which keeps a delayed change from applying. */
  readonly value: string | null;
  /** The `settingsVersion` that last wrote it. */
  readonly version: number;
}

export const settingsVersion = (settings: readonly StoredSetting[]): number =>
  Math.max(0, ...settings.map(({ version }) => version));

/** The node that Redis Sentinel clients connect to. */
export interface SentinelMaster {
  readonly node: number;
  /** Starts at 1 and increases with every change. */
  readonly epoch: number;
}

export interface ClusterMetadata {
  readonly formatVersion: number;
  readonly clusterName: string;
  readonly clusterVersion: number;
  /**
   * Random, whereas clusters with the same bootstrap list share their cluster ID. Absent until the
   * first backup. See docs/internals/backup.md#the-cluster-uid.
   */
  readonly uid?: string;
  readonly nodes: readonly NodeRecord[];
  readonly shards: readonly ShardRecord[];
  /** Shard, node and job IDs are never reused. */
  readonly nextShard: number;
  readonly nextNode: number;
  readonly removedNodes: readonly number[];
  /** Nodes that the metadata leader has not heard from recently. They get no new replicas. */
  readonly unreachableNodes: readonly number[];
  /** Nodes whose latest drain, which may have been undone since, was requested by a resize. */
  readonly resizeDrains?: readonly number[];
  /** Nodes under maintenance. They hand over their leaders, and neither gain nor lose replicas. */
  readonly cordonedNodes?: readonly number[];
  /** Configured voters per shard. The effective number is lower if there are too few nodes. */
  readonly replicationFactor: number;
  /** Unfinished jobs and the last `MAX_FINISHED_JOBS` finished ones, sorted by ID. */
  readonly jobs: readonly JobRecord[];
  readonly nextJob: number;
  /** Unix time minus cluster time, in milliseconds. Absent until the wall clocks first jump. */
  readonly wallOffsetMs?: number;
  /** Absent until the first change. */
  readonly settings?: readonly StoredSetting[];
  /** Absent until a client first asks for it. */
  readonly sentinelMaster?: SentinelMaster;
  /** Absent until the first user is created. */
  readonly users?: UserTable;
  /** When a backup was last completed, in Unix milliseconds. */
  readonly lastBackupAt?: number;
  /** Absent unless the cluster expects an archiver. */
  readonly archive?: ArchiveLease;
  /** Absent until a backup is first restored. */
  readonly restore?: RestoreState;
  /** Whether the balancer is enabled. */
  readonly balancing: boolean;
  /**
   * Shard boundaries (buckets, ascending) that the balancer created and may therefore merge away.
   * All other boundaries come from an explicit shard count or an operator's split.
   */
  readonly autoSplitBoundaries: readonly number[];
  /** Merges in progress, at most one per shard. */
  readonly merges: readonly MergeRecord[];
  readonly nextAttempt: number;
  /** Recently merged-away shards, kept so that replicas that missed the merge can be removed. */
  readonly merged: readonly MergedShard[];
}

/** A node labeled `votes=no` hosts read replicas, which do not count toward a quorum. */
export const mayVote = ({ labels }: Pick<NodeRecord, 'labels'>): boolean => labels.votes !== 'no';

export const findNode = (metadata: ClusterMetadata, id: number): NodeRecord | undefined =>
  metadata.nodes.find((node) => node.id === id);

export const isCordoned = ({ cordonedNodes }: ClusterMetadata, id: number): boolean =>
  cordonedNodes?.includes(id) ?? false;

export const findShard = (metadata: ClusterMetadata, id: number): ShardRecord | undefined =>
  metadata.shards.find((shard) => shard.id === id);

/** Skips IDs that do not exist. */
export const findShards = (
  metadata: ClusterMetadata,
  ids: readonly number[],
): readonly ShardRecord[] => ids.flatMap((id) => findShard(metadata, id) ?? []);

export const findJob = (metadata: ClusterMetadata, id: number): JobRecord | undefined =>
  metadata.jobs.find((job) => job.id === id);

export const withShard = (metadata: ClusterMetadata, shard: ShardRecord): ClusterMetadata => ({
  ...metadata,
  shards: upsertById(metadata.shards, shard),
});

export const withJob = (metadata: ClusterMetadata, job: JobRecord): ClusterMetadata => ({
  ...metadata,
  jobs: upsertById(metadata.jobs, job),
});

export const withLifecycle = (
  metadata: ClusterMetadata,
  id: number,
  lifecycle: NodeLifecycle,
): ClusterMetadata => ({
  ...metadata,
  nodes: metadata.nodes.map((node) => (node.id === id ? { ...node, lifecycle } : node)),
});

export const upsertById = <T extends { readonly id: number }>(items: readonly T[], item: T): T[] =>
  [...items.filter((other) => other.id !== item.id), item].sort((a, b) => a.id - b.id);

/** Arguments of each job kind. Positions are buckets, not slots. */
export interface JobArgsByKind {
  readonly split: {
    /** Null divides the whole keyspace into `into` shards. */
    readonly shard: number | null;
    /** First bucket of the new shard, or null to split into `into` equal parts. */
    readonly at: number | null;
    readonly into: number;
    /** The balancer split the shard to relieve its leader. */
    readonly isForLoad?: boolean;
  };
  readonly move: { readonly shard: number; readonly from: number; readonly to: number };
  /** Moves all replicas off the node and stops placing new ones on it. */
  readonly drain: { readonly node: number };
  /** Removes the replicas of a lost disk and rebuilds them when the node rejoins with a new one. */
  readonly replace: { readonly node: number };
  /** Splits out a shard with exactly these buckets. If `nodes` is null, its replicas stay. */
  readonly create: {
    readonly first: number;
    readonly last: number;
    readonly nodes: readonly number[] | null;
  };
  /** Merges `source` into the adjacent `target`, which keeps its ID. */
  readonly merge: { readonly target: number; readonly source: number };
  /** Moves or adds replicas of one shard. */
  readonly rebalance: { readonly shard: number; readonly desired: readonly Placement[] };
}

export type JobKind = keyof JobArgsByKind;

/** The payload of `start-job`: a job kind with its arguments. */
type PlanForKind<K extends JobKind> = { readonly kind: K; readonly args: JobArgsByKind[K] };
export type JobPlan = { [K in JobKind]: PlanForKind<K> }[JobKind];

/**
 * A job has no coordinator process that could crash: it sets the desired state of shards, their
 * leaders reconcile toward it, and their reports complete the job
 * (docs/internals/sharding.md#jobs).
 */
export type JobRecord = JobPlan & {
  readonly id: number;
  /** Idempotency key chosen by the requester. */
  readonly request: string;
  readonly state: JobStatus['state'];
  /** Human-readable description of the current step. */
  readonly step: string;
  /** Shards that the job changes or has created. Later jobs on any of them are queued. */
  readonly shards: readonly number[];
  /** First buckets of the shards that a running job splits off, ascending. */
  readonly splitPoints: readonly number[];
  /** Number of aborted merge attempts. */
  readonly tries: number;
  readonly error: string | null;
  /** Position in the order in which jobs finished. Unset until the job finishes. */
  readonly finishOrder?: number;
};

export const isFinished = (job: JobRecord): boolean =>
  job.state !== 'queued' && job.state !== 'running';

/** Finds the node's queued or running job of this kind. It has at most one. */
export const findNodeJob = (
  { jobs }: ClusterMetadata,
  kind: 'drain' | 'replace',
  node: number,
): JobRecord | undefined =>
  jobs.find((job) => job.kind === kind && job.args.node === node && !isFinished(job));

export const isBeingReplaced = (metadata: ClusterMetadata, node: number): boolean =>
  findNodeJob(metadata, 'replace', node) !== undefined;

/** What requested the node's queued, running or completed drain. Null if it has none. */
export function drainedBy(metadata: ClusterMetadata, node: number): 'operator' | 'resize' | null {
  const isDraining = findNode(metadata, node)?.lifecycle === 'draining';
  if (!isDraining && findNodeJob(metadata, 'drain', node) === undefined) return null;
  return metadata.resizeDrains?.includes(node) ? 'resize' : 'operator';
}

export interface Rejection {
  readonly ok: false;
  readonly code: ErrorCode;
  readonly message: string;
}

export type MetaReply =
  | Rejection
  | {
      readonly ok: true;
      readonly changed: boolean;
      /** The new job, or the existing one with the same idempotency key. */
      readonly job?: number | undefined;
      /** The new node, or the existing one with the same disk. */
      readonly node?: number | undefined;
    };

/** The result of a metadata command. One that changes nothing returns the same object. */
export type MetaResult = ClusterMetadata | Rejection;

export const isRejection = (result: MetaResult): result is Rejection => 'ok' in result;
export const reject = (code: ErrorCode, message: string): Rejection => ({
  ok: false,
  code,
  message,
});
export const conflict = (message: string): Rejection => reject('CONFLICT', message);
export const notFound = (subject: string): Rejection =>
  reject('NOT_FOUND', `there is no ${subject}`);

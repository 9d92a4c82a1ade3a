/** Status types returned by the admin APIs and the CLI. The field names are public API. */

/** A node's `host:port` address for each listener, or null if it is disabled or unknown. */
export interface Addresses {
  readonly grpc: string | null;
  readonly redis: string | null;
  readonly http: string | null;
  readonly peer: string | null;
  readonly redisCluster: string | null;
  readonly sentinel: string | null;
}

export const NO_ADDRESSES: Addresses = {
  grpc: null,
  redis: null,
  http: null,
  peer: null,
  redisCluster: null,
  sentinel: null,
};

/** A shard's current state. `frozen` is a merge source that has stopped serving requests. */
export type ShardStateName =
  'serving' | 'no-leader' | 'frozen' | 'splitting' | 'merging' | 'moving';

/** Replication status of one replica of a shard. */
export interface MemberStatus {
  readonly node: number;
  readonly replica: number;
  readonly role: 'voter' | 'learner';
  /** The leader's Raft progress state for this replica, or `down` if it is unreachable. */
  readonly state: 'replicate' | 'probe' | 'snapshot' | 'down';
  /** Highest log index known to be replicated to this replica. */
  readonly match: number;
  /** Highest log index this replica has applied. */
  readonly applied: number;
  /** Number of committed entries that this replica has not applied yet. Only an upper bound while it is `down`. */
  readonly lag: number;
  /** Latest consistency-check digest and its log index, or null if none was reported. */
  readonly digest: { readonly index: number; readonly value: string } | null;
  /** Set if the replica is quarantined: it still appends and votes, but serves no requests. */
  readonly quarantined?: boolean;
  /** Set if the replica is halted. It may name a shard that was split or merged at the same time. */
  readonly applyFailure?: ApplyFailure;
}

/** An intact log entry that a replica cannot apply. */
export interface ApplyFailure {
  /** 0 is the metadata group. */
  readonly shard: number;
  readonly index: number;
  readonly reason: string;
}

export const groupName = (group: number): string =>
  group === 0 ? 'the metadata group' : `shard ${group}`;

/** Describes the failed entry and how to recover, in one line. */
export const describeApplyFailure = ({ shard, index, reason }: ApplyFailure): string =>
  `${groupName(shard)} cannot apply log entry ${index} (${reason}); restart with a fixed rkv ` +
  "to lose nothing, or stop all nodes and run 'rkv recover plan'";

/** A key that receives a significant share of a shard's requests, truncated to 256 bytes. */
export type HotKey = { readonly database: number; readonly requestsPerSecond: number } & (
  | { readonly key: string }
  /** Used if the key is not valid UTF-8. */
  | { readonly keyBase64: string }
);

/** Status of a shard or of the metadata group. */
export interface ShardStatus {
  readonly id: number;
  /** First and last hash slot, inclusive. */
  readonly slots: readonly [number, number];
  /** Increases with splits and merges. */
  readonly rangeEpoch: number;
  /** Increases with every membership change. */
  readonly membersEpoch: number;
  readonly state: ShardStateName;
  /** Node ID of the leader, or null if none is known. */
  readonly leader: number | null;
  /** The node to which a transfer has pinned the leader. Absent if the balancer chooses. */
  readonly pinnedTo?: number;
  readonly term: number;
  /** Raft commit index. */
  readonly commit: number;
  /** Highest applied log index. */
  readonly applied: number;
  readonly keys: number;
  readonly bytes: number;
  /** Both rates count commands, including retries. A request that spans shards counts once per key. */
  readonly readsPerSecond: number;
  readonly writesPerSecond: number;
  readonly members: readonly MemberStatus[];
  /** Hot keys, hottest first. Absent if there are none. */
  readonly hottest?: readonly HotKey[];
}

/** Whether any replica has reported. If none has, the group's size, load and log indexes are unknown. */
export const hasReport = ({ members }: ShardStatus): boolean =>
  members.some(({ state }) => state !== 'down');

/** A node's memory budget and its use. All sizes are in bytes. */
export interface MemoryStatus {
  readonly limitBytes: number;
  /** Where the limit came from: `option`, `container`, `machine` or `default`. */
  readonly source: string;
  /** The process's memory without mapped files, or 0 if it is not measured. */
  readonly residentBytes: number;
  /** The limit without the reserve for the runtime, Raft and the store. */
  readonly sharedBytes: number;
  /** The use of `sharedBytes`, by component. */
  readonly usedBytes: Readonly<Record<string, number>>;
  /** Reads of records and pages since the node started that a cache served, and that it did not. */
  readonly cacheHits?: number;
  readonly cacheMisses?: number;
}

/** Why a node counts as slow. Other nodes then lead its shards and serve its reads. */
export interface Slowness {
  readonly cause: 'disk' | 'reads' | 'link' | 'cpu' | 'flapping';
  /** The time of a WAL sync or a store read, the increase of a round trip, the wait for a core per second, or the length of recent link outages. */
  readonly delayMs: number;
  /** The median of the same delay on the node's healthy peers. */
  readonly peerDelayMs: number;
}

/** Status of a node. `version`, `pid` and `uptimeMs` are null if unknown. */
export interface NodeStatus {
  readonly id: number;
  /** `joining`: the node is being replaced, and has not reported from its new disk yet. */
  readonly state: 'up' | 'down' | 'draining' | 'joining';
  /** What requested the node's drain, also if that is queued or the node is down. */
  readonly drainedBy?: 'operator' | 'resize';
  /** Set while the node is cordoned for maintenance, also if it is down. */
  readonly cordoned?: boolean;
  readonly addresses: Addresses;
  readonly labels: Readonly<Record<string, string>>;
  /** Number of Raft groups this node leads. */
  readonly leaders: number;
  /** Number of replicas on this node. While it is down, those that are assigned to it. */
  readonly replicas: number;
  readonly version: string | null;
  readonly pid: number | null;
  readonly uptimeMs: number | null;
  /**
   * The main thread's recent share of one core, or the process's share of its cores if that is
   * higher, from 0 to 100. Absent while the node is down.
   */
  readonly cpuPercent?: number;
  /** Free disk space above the reserve. Absent while the node is down, and for the memory engine. */
  readonly availableBytes?: number;
  /** Name of the storage engine. */
  readonly engine?: string;
  /** Whether WAL writes are synced to disk. */
  readonly sync?: boolean;
  /** Absent while the node is down. */
  readonly memory?: MemoryStatus;
  /** Set if a torn write was truncated from the WAL at the last start. */
  readonly tornTail?: { readonly segment: string; readonly offset: number };
  /** Set while free disk space is below the reserve and writes that add data are rejected. */
  readonly nearlyFull?: { readonly freeBytes: number; readonly reserveBytes: number };
  /** Set while the node is much slower than its peers. */
  readonly slow?: Slowness;
  /** Milliseconds that the node's clock is ahead of the cluster's. Set beyond a second either way. */
  readonly clockSkewMs?: number;
  /** Net milliseconds that the cluster's wall clocks have jumped forward. Absent if 0. */
  readonly wallOffsetMs?: number;
  /** The active injected faults. Present only if fault injection is enabled. */
  readonly faults?: {
    readonly disk: { readonly kind: 'none' | 'slow' | 'hang' | 'error'; readonly delayMs?: number };
    readonly clockOffsetMs: number;
  };
}

/**
 * Every kind of finding; docs/guide/runbook.md has a row for each. `critical`: requests fail, or data
 * is incomplete or at risk. `warning`: act if it lasts. `info`: it may be intended.
 */
export const FINDING_SEVERITY = {
  'quorum-lost': 'critical',
  'no-leader': 'critical',
  'time-unknown': 'critical',
  'replica-halted': 'critical',
  'store-damaged': 'critical',
  'disk-full': 'critical',
  'disk-stalled': 'critical',
  'restore-unfinished': 'critical',
  'partly-restored': 'critical',
  'importer-stopped': 'critical',
  'index-unavailable': 'critical',
  'node-down': 'warning',
  'replacement-missing': 'warning',
  'peer-unreachable': 'warning',
  'replica-quarantined': 'warning',
  'index-repaired': 'warning',
  'index-paused': 'warning',
  'replica-catching-up': 'warning',
  'under-replicated': 'warning',
  'import-behind': 'warning',
  importing: 'warning',
  'archiver-stopped': 'warning',
  'archive-behind': 'warning',
  'archive-damaged': 'warning',
  'archive-forked': 'warning',
  'upgrade-unfinished': 'warning',
  'version-held': 'warning',
  'peers-unauthenticated': 'warning',
  'balancer-paused': 'warning',
  'unsafe-to-stop': 'warning',
  'node-cordoned': 'warning',
  'pinned-outside-zone': 'warning',
  'no-voter-in-zone': 'warning',
  'clock-skew': 'warning',
  'certificate-expiring': 'warning',
  'tls-reload-failed': 'warning',
  'setting-ignored': 'warning',
  'long-command': 'warning',
  'blocked-requests': 'warning',
  'shedding-load': 'warning',
  'slow-sync': 'warning',
  'slow-disk': 'warning',
  'slow-reads': 'warning',
  'slow-link': 'warning',
  'flapping-link': 'warning',
  'slow-cpu': 'warning',
  'stock-leveldb': 'warning',
  'disk-bound-reads': 'warning',
  'hot-key': 'warning',
  'clients-on-one-node': 'warning',
  'cross-shard-requests': 'warning',
  'saturated-leader': 'warning',
  'saturated-node': 'warning',
  'cpu-contention': 'warning',
  'shared-host': 'warning',
  'balancer-off': 'info',
  'backup-old': 'info',
  'no-replicas': 'info',
} as const;

/** Something that needs attention, limits the cluster or explains its layout. */
export interface Finding {
  /** Described in docs/guide/runbook.md. Later releases may add kinds. */
  readonly kind: keyof typeof FINDING_SEVERITY;
  /** IDs of the affected nodes. Empty if it concerns the whole cluster. */
  readonly nodes: readonly number[];
  /** What was observed. The wording may change, and never includes a key name. */
  readonly summary: string;
  /** What to do about it, with commands in backticks. */
  readonly remedy: string;
  /** Set for `hot-key`, if the caller may read every key. */
  readonly hotKey?: HotKey;
}

export const isCritical = ({ kind }: Finding): boolean => FINDING_SEVERITY[kind] === 'critical';

/** The state of continuous backup, as the archiver last reported it. */
export interface ArchiveStatus {
  /** False once the archiver has stopped, or has been silent for 15 s. */
  readonly running: boolean;
  /** When the first archiver started, in Unix milliseconds. */
  readonly startedAt: number;
  /** The last restorable point, in Unix milliseconds. Absent until the first full backup is stored. */
  readonly lastPointAt?: number;
  /** The age of that point by the cluster's clock, in milliseconds. */
  readonly lastPointAgeMs?: number;
  /** Describes the newest damaged chain. Absent if the archiver knows of none. */
  readonly damage?: string;
}

/** A secondary index. Its figures count one replica of each shard. */
export interface IndexStatus {
  /** Changes if the index is dropped and created again. */
  readonly id: number;
  /** Backslashes and unprintable bytes appear as `\xNN`. */
  readonly name: string;
  /**
   * `ready`: every shard has a replica that has finished its backfill. `unknown`: no replica of some
   * shard has reported on the index, so the figures leave out that shard.
   */
  readonly state: 'ready' | 'filling' | 'unknown';
  /** Progress of the backfill, from 0 to 1. */
  readonly progress: number;
  /** The nodes with a replica that is still filling. A `ready` index can have some. */
  readonly fillingNodes: readonly number[];
  /** Lags behind writes, usually by a second. FT.INFO gives the exact number. */
  readonly documents: number;
  /** Documents that could not be indexed, and that no query finds. */
  readonly failures: number;
  /** Size before compression. */
  readonly bytes: number;
  /** Changed keys that are waiting to be indexed. Queries already see these changes. */
  readonly pendingKeys: number;
}

/** Status of the cluster and all its nodes and shards. */
export interface ClusterStatus {
  readonly cluster: {
    readonly name: string;
    readonly id: string;
    readonly version: number;
    /**
     * `degraded`: a node is missing or slow, a replica is not replicating or is quarantined, or a finding is critical.
     * `unavailable`: a group has no leader, or a restore is unfinished.
     */
    readonly health: 'ok' | 'degraded' | 'unavailable';
    /** ID for the next node that joins. IDs of removed nodes are never reused. */
    readonly nextNode: number;
    /** When a backup was last completed, in Unix milliseconds, or 0 if none was. */
    readonly lastBackupAt?: number;
    /** Present from the first `rkv backup follow` until `rkv backup unfollow`. */
    readonly archive?: ArchiveStatus;
    /**
     * The ID of a backup whose restore is unfinished. Until it ends, keys cannot be accessed. It is
     * `import` while the cluster follows a Redis server, and is read-only.
     */
    readonly restoring?: string;
  };
  /** Status of the metadata group. */
  readonly meta: ShardStatus;
  readonly nodes: readonly NodeStatus[];
  readonly shards: readonly ShardStatus[];
  /** The indexes that the caller may list, sorted by name. Absent if there are none. */
  readonly indexes?: readonly IndexStatus[];
  /** The most severe first. Absent if there are none. */
  readonly findings?: readonly Finding[];
}

/** A command, script or MULTI block that runs in a worker thread, or waits for one. */
export interface LongCommandStatus {
  /** The node's ID and a counter, such as `2-17`. Unique until that node restarts. */
  readonly id: string;
  /** The node that received the command and runs it. */
  readonly node: number;
  /** In lowercase. `exec` for a transaction. */
  readonly name: string;
  /** The first declared key, if any, truncated to 256 bytes. */
  readonly key?: string;
  /** Replaces `key` if that is not valid UTF-8. */
  readonly keyBase64?: string;
  readonly user: string;
  /** Its first script's SHA-1 digest or, for a function, `name()`. Null if it has neither. */
  readonly script: string | null;
  /** A `queued` command holds no locks, and a `committing` one cannot be canceled. */
  readonly phase: 'queued' | 'running' | 'staging' | 'committing';
  /** Includes the time in the queue. */
  readonly ageMs: number;
  readonly lockedKeys: number;
  /** The chunks of writes that have been logged, and how many of those have been applied. */
  readonly stagedChunks: number;
  readonly appliedChunks: number;
}

/** The long commands of a cluster. */
export interface LongCommandList {
  /** Oldest first. */
  readonly commands: readonly LongCommandStatus[];
  /** Number of queued commands that are left out, because a node lists at most 256. */
  readonly omitted: number;
  /** IDs of the nodes that did not respond, whose commands are missing. */
  readonly unreachable: readonly number[];
}

/**
 * The client's routing table, pushed by the server whenever it changes. Bucket ranges are inclusive
 * (a bucket is 64 hash slots), and `leader` is a node ID.
 */
export interface Topology {
  readonly clusterId: string;
  readonly version: number;
  readonly nodes: readonly { readonly id: number; readonly grpc: string | null }[];
  readonly shards: readonly {
    readonly id: number;
    readonly firstBucket: number;
    readonly lastBucket: number;
    readonly rangeEpoch: number;
    readonly leader: number | null;
  }[];
}

/**
 * Finds the nodes with a voter that is still catching up. Under load the lag is rarely zero, so a
 * voter counts as caught up once it has applied everything that was committed one poll ago.
 *
 * @param previous - The preceding status, or null on the first poll.
 * @returns Node IDs. It includes all voters of a group that has no leader.
 */
export function laggingNodes(status: ClusterStatus, previous: ClusterStatus | null): Set<number> {
  const previousGroups = previous === null ? [] : [previous.meta, ...previous.shards];
  const lagging = new Set<number>();
  for (const group of [status.meta, ...status.shards]) {
    const { commit } =
      previousGroups.find(({ id, leader }) => id === group.id && leader !== null) ?? group;
    for (const { node, role, state, applied } of group.members) {
      if (role === 'voter' && (state !== 'replicate' || applied < commit)) lagging.add(node);
    }
  }
  return lagging;
}

/** The value that some nodes use for an option. */
export interface Setting {
  readonly name: string;
  /** Sizes are in bytes, and durations in the unit that the name gives. Null if unset. */
  readonly value: string | number | boolean | null;
  /** `program` is an argument of `startNode`. `derived` is a default that the node has adjusted. */
  readonly source: 'default' | 'derived' | 'file' | 'environment' | 'flag' | 'program' | 'cluster';
  /** Whether a cluster setting can change the option. */
  readonly dynamic: boolean;
  readonly nodes: readonly number[];
}

export interface SettingList {
  /** Increases with every change to the cluster settings. */
  readonly version: number;
  /** Sorted by name. An option appears several times if nodes differ in its value or source. */
  readonly settings: readonly Setting[];
  /** Cluster settings that a node does not know or finds invalid. */
  readonly ignored: readonly { node: number; name: string; reason: string }[];
  /** Nodes that did not respond. */
  readonly unreachable: readonly number[];
}

export interface SettingChange {
  /** By option name. Null removes the cluster setting. */
  readonly values: Readonly<Record<string, Setting['value']>>;
  /** Rejects the change if one of its settings was given a different value after this version. */
  readonly ifVersion?: number;
}

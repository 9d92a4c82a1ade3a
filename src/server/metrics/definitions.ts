/** Every exported metric and how to read it. docs/reference/metrics.md is generated from this. */

import { IMPORT_BACKUP_ID, isUnfinished } from '../../api/backup.js';
import { JOB_KIND_NAMES, JOB_STATES } from '../../api/jobs.js';
import { FINDING_SEVERITY, type Finding, type MemoryStatus } from '../../api/status.js';
import type { ClusterContext } from '../../cluster/context.js';
import { MAX_FINISHED_JOBS } from '../../cluster/jobs/job-lifecycle.js';
import { maxPointAgeMs } from '../../cluster/status/backup-findings.js';
import { hasOnlineRestore, importAppliedUntil } from '../../cluster/status/checkpoints.js';
import type { IndexReport, LocalIndexes } from '../../cluster/status/indexes.js';
import { type LongCommands, PHASES } from '../../cluster/txn/long/long-commands.js';
import { ERRORS } from '../../common/errors.js';
import {
  API_NAMES,
  type ApiMetrics,
  type LatencyHistogram,
  type NodeMetrics,
} from '../../common/metrics.js';
import type { MemoryPlan } from '../../config/memory.js';
import { RELEASE } from '../../config/release.js';
import type { Replica } from '../../raftstore/replica/replica.js';
import { META_GROUP, type NodeId, nodeId } from '../../shard/ids.js';
import type { StoreStats } from '../../storage/store/node-state.js';
import type { Log } from '../../storage/wal/log.js';
import type { Admin } from '../admin.js';
import type { ClientMemory } from '../client-pool.js';
import type { CertificateStore } from '../tls/certificate-store.js';
import type { MetricsHistory } from './history.js';

/** The components of a node that metrics are read from. */
export interface MetricSources extends ClusterContext {
  readonly memoryPlan: MemoryPlan;
  readonly memoryStatus: () => MemoryStatus;
  readonly clientMemory: ClientMemory;
  readonly metrics: NodeMetrics;
  readonly history: MetricsHistory;
  readonly longCommands: LongCommands;
  readonly admin: Pick<Admin, 'status'>;
  readonly indexes: LocalIndexes;
  readonly wal: Log;
  readonly storeStats: () => StoreStats;
  /** Free disk bytes above the reserve, or null for the memory engine. */
  readonly availableBytes: () => number | null;
  /** Absent without TLS. */
  readonly certificates?: CertificateStore;
}

export interface Scrape extends MetricSources {
  /** Null on a node that does not export them. */
  readonly findings: readonly Finding[] | null;
  /** The local copies of indexes, each with the value of its `index` label. */
  readonly indexCopies: readonly (IndexReport & { readonly label: string })[];
  readonly eventLoopDelay: LatencyHistogram;
  /** Null for a peer that did not respond. */
  readonly roundTripsMs: ReadonlyMap<NodeId, number | null>;
}

/** A value followed by its label values. A null value omits the series. */
export type Series = readonly [number | LatencyHistogram | null, ...(string | number)[]];

export interface MetricDefinition {
  readonly name: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  readonly labels: readonly string[];
  collect(scrape: Scrape): readonly Series[];
}

type Collector = Pick<MetricDefinition, 'labels' | 'collect'>;
type Read<Value> = (scrape: Scrape) => Value;

/** A metric without labels needs only the function that reads its value. */
const define =
  (type: MetricDefinition['type']) =>
  (help: string, source: Collector | Read<Series[0]>): Omit<MetricDefinition, 'name'> => ({
    type,
    help,
    ...(typeof source === 'function'
      ? { labels: [], collect: (scrape) => [[source(scrape)]] }
      : source),
  });
const counter = define('counter');
const gauge = define('gauge');
const histogram = define('histogram');

const seconds = (ms: number | null): number | null => (ms === null ? null : ms / 1000);
const replicas = (scrape: Scrape): Replica[] => [...scrape.raftStore.replicas.values()];

const perReplica =
  (type: MetricDefinition['type']) =>
  (help: string, read: (replica: Replica, scrape: Scrape) => Series[0]) =>
    define(type)(help, {
      labels: ['shard'],
      collect: (scrape) => replicas(scrape).map((it) => [read(it, scrape), it.group]),
    });
const replicaCounter = perReplica('counter');
const replicaGauge = perReplica('gauge');

const indexGauge = (help: string, read: (copy: IndexReport) => number) =>
  gauge(help, {
    labels: ['index', 'shard'],
    collect: ({ indexCopies }) => indexCopies.map((copy) => [read(copy), copy.label, copy.shard]),
  });

function hasFullRestore({ meta }: Scrape): boolean {
  const { restore } = meta.metadata;
  return restore !== undefined && restore.backupId !== IMPORT_BACKUP_ID && isUnfinished(restore);
}

function openImportId({ meta }: Scrape): number | null {
  const { restore } = meta.metadata;
  return restore?.backupId === IMPORT_BACKUP_ID && isUnfinished(restore) ? restore.id : null;
}

/** Null unless the copy is complete and this node leads the checkpoint's shard. A follower would add its own lag. */
function importLagMs(scrape: Scrape): number | null {
  const id = openImportId(scrape);
  if (id === null) return null;
  const leaders = replicas(scrape).filter(({ isLeader }) => isLeader);
  const appliedUntil = Math.max(0, ...leaders.map((replica) => importAppliedUntil(replica, id)));
  return appliedUntil === 0 ? null : Math.max(0, scrape.clock.wall() - appliedUntil);
}

const perPeer = (read: (peer: NodeId, scrape: Scrape) => Series[0]): Collector => ({
  labels: ['peer'],
  collect: (scrape) => [...scrape.roundTripsMs.keys()].map((peer) => [read(peer, scrape), peer]),
});

const perApi = (read: (metrics: ApiMetrics) => Series[0]): Collector => ({
  labels: ['api'],
  collect: ({ metrics }) => API_NAMES.map((api) => [read(metrics.api[api]), api]),
});

const perCommand = (read: (totals: { calls: number; sumMs: number }) => Series[0]): Collector => ({
  labels: ['api', 'command'],
  collect: ({ metrics }) =>
    API_NAMES.flatMap((api) =>
      Array.from(metrics.api[api].commands, ([name, totals]): Series => [read(totals), api, name]),
    ),
});

/** One series per property. The label's value is the property's name in snake case. */
const perProperty = (label: string, read: Read<Record<string, number>>): Collector => ({
  labels: [label],
  collect: (scrape) =>
    Object.entries(read(scrape)).map(([name, value]) => [
      value,
      name.replace(/[A-Z]/g, '_$&').toLowerCase(),
    ]),
});

/** Includes shards with no local replica, so that losing all replicas still raises an alert. */
const countVoters = (matches: (node: NodeId, scrape: Scrape) => boolean): Collector => ({
  labels: ['shard'],
  collect(scrape) {
    const metaMembers = scrape.raftStore.replicas.get(META_GROUP)?.descriptor.members ?? [];
    return [{ id: META_GROUP, members: metaMembers }, ...scrape.meta.metadata.shards]
      .filter(({ members }) => members.length > 0)
      .map(({ id, members }) => [
        members.filter(({ node, role }) => role !== 'learner' && matches(nodeId(node), scrape))
          .length,
        id,
      ]);
  },
});

function followerLag(replica: Replica): Series[] {
  const { commit, progress } = replica.view();
  return progress.flatMap(({ replica: follower, match }): Series[] => {
    const peer = replica.nodeForReplica(follower);
    if (follower === replica.self || peer === null) return [];
    return [[Math.max(0, commit - match), replica.group, peer]];
  });
}

/** Transient errors start at zero, because `rate()` ignores the first sample of a new series. */
const INITIAL_ERROR_COUNTS = Object.entries(ERRORS)
  .filter(([, { retryable, kind }]) => retryable || kind === 'unknown')
  .map(([code]) => [code, 0] as const);

const METRICS_BY_NAME = {
  rkv_node_info: gauge('Identifies the node. Always 1.', {
    labels: ['node', 'cluster_id', 'version', 'engine'],
    collect: ({ node, clusterId, options }) => [[1, node, clusterId, RELEASE, options.engine]],
  }),

  rkv_requests_total: counter(
    'Client requests completed, including failed ones.',
    perApi(({ count }) => count),
  ),
  rkv_request_duration_seconds: histogram(
    'Time from the arrival of a request to its result.',
    perApi((requests) => requests),
  ),
  rkv_request_errors_total: counter(
    'Failed requests by rkv error code, or else by Redis error prefix.',
    {
      labels: ['api', 'code'],
      collect: ({ metrics }) =>
        API_NAMES.flatMap((api) => {
          const counts = new Map([...INITIAL_ERROR_COUNTS, ...metrics.api[api].errors]);
          return [...counts].map(([code, count]): Series => [count, api, code]);
        }),
    },
  ),
  rkv_commands_total: counter(
    'Commands, RPCs and HTTP operations by lowercase name, including failed ones. Unknown commands and the calls of scripts are left out.',
    perCommand(({ calls }) => calls),
  ),
  rkv_command_seconds_total: counter(
    'Total time from the arrival of commands to their results. The time of a MULTI block counts for `exec`.',
    perCommand(({ sumMs }) => seconds(sumMs)),
  ),
  rkv_connections: gauge(
    'Open client connections. `resp` covers both Redis ports and the Sentinel port.',
    perApi(({ connections }) => connections.open),
  ),
  rkv_connections_accepted_total: counter(
    'Client connections accepted.',
    perApi(({ connections }) => connections.accepted),
  ),
  rkv_connections_rejected_total: counter(
    'Connections and logins refused because of `maxConnections`.',
    perApi(({ connections }) => connections.rejected),
  ),
  rkv_shed_requests_total: counter(
    'Requests that admission control refused under overload. A refused pipeline counts once.',
    ({ metrics }) => metrics.shedRequests,
  ),
  rkv_dropped_writes_total: counter(
    'Redis writes and publishes of closed connections that did not run. A lower bound for long pipelines.',
    ({ metrics }) => metrics.api.resp.droppedWrites,
  ),
  rkv_forwarded_requests_total: counter(
    'Commands forwarded to another node.',
    ({ peers }) => peers.forwardedCommands,
  ),

  rkv_raft_role: gauge('The current role of the replica. Always 1.', {
    labels: ['shard', 'role'],
    collect: (scrape) => replicas(scrape).map((replica) => [1, replica.group, replica.view().role]),
  }),
  rkv_raft_has_leader: replicaGauge('1 if the replica knows a leader.', (replica) =>
    Number(replica.view().leader !== null),
  ),
  rkv_raft_term: replicaGauge('Current Raft term.', (replica) => replica.view().term),
  rkv_raft_leader_changes_total: replicaCounter(
    'Terms in which this node has seen a leader.',
    ({ group }, { raftStore }) => raftStore.leaders.electionCount(group),
  ),
  rkv_raft_proposals_total: replicaCounter(
    'Client writes submitted to the replica as leader. Several can share a log entry.',
    ({ requests }) => requests.traffic.writes,
  ),
  rkv_raft_commit_index: replicaGauge(
    'Highest log index known to be committed.',
    (replica) => replica.view().commit,
  ),
  rkv_raft_applied_index: replicaGauge(
    'Highest log index applied by the replica.',
    ({ applied }) => applied,
  ),
  rkv_raft_writes_throttled: replicaGauge(
    '1 while the leader slows writes so that a follower can catch up.',
    ({ isLeader, throttle }) => Number(isLeader && throttle !== null),
  ),
  rkv_raft_follower_lag_entries: gauge(
    'Committed entries that a follower has not acknowledged. Reported by the leader.',
    {
      labels: ['shard', 'peer'],
      collect: (scrape) => replicas(scrape).flatMap(followerLag),
    },
  ),

  rkv_shard_voters: gauge(
    'Voting replicas. Every node reports every shard.',
    countVoters(() => true),
  ),
  rkv_shard_live_voters: gauge(
    'Voting replicas on this node or on peers that send it heartbeats.',
    countVoters((node, { raftStore }) => raftStore.heartbeats.isAlive(node)),
  ),
  rkv_shard_reads_total: replicaCounter(
    'Reads submitted to the replica.',
    ({ requests }) => requests.traffic.reads,
  ),
  rkv_txn_commits_total: counter(
    'Write commands and transactions that this node received and committed.',
    perProperty('scope', ({ metrics }) => metrics.transactions.commits),
  ),
  rkv_txn_conflicts_total: counter(
    'Cross-shard attempts that met a conflict. The server retries them.',
    ({ metrics }) => metrics.transactions.conflicts,
  ),
  rkv_lease_reads_total: replicaCounter(
    'Reads that the leader served under its lease, without waiting for a quorum.',
    ({ requests }) => requests.reads.leaseReadCount,
  ),
  rkv_txn_lock_waits_total: replicaCounter(
    "Requests that waited at the replica for a transaction's lock.",
    ({ lockWaits }) => lockWaits,
  ),
  rkv_txn_recoveries_total: counter(
    'Abandoned transactions that this node completed, or whose locks it released.',
    perProperty('outcome', ({ metrics }) => metrics.transactions.recoveries),
  ),
  rkv_shard_keys: replicaGauge(
    'Keys in the replica.',
    ({ stateMachine }) => stateMachine?.state.counts().keys ?? null,
  ),
  rkv_shard_bytes: replicaGauge(
    'Size of the data in the replica, before compression.',
    ({ stateMachine }) => stateMachine?.state.counts().bytes ?? null,
  ),
  rkv_shard_quarantined: replicaGauge(
    '1 if the replica is corrupt and waiting to be rebuilt.',
    (replica) =>
      Number(replica.quarantined && !replica.awaitingInitialSnapshot && !replica.applyFailure),
  ),
  rkv_shard_halted_index: replicaGauge(
    'The log entry that the replica cannot apply, or 0.',
    ({ group, applyFailure }) => (applyFailure?.shard === group ? applyFailure.index : 0),
  ),

  rkv_index_documents: indexGauge(
    "Documents in the replica's copy of a secondary index.",
    ({ documents }) => documents,
  ),
  rkv_index_failed_documents: indexGauge(
    'Documents that could not be indexed, and that no query finds.',
    ({ failures }) => failures,
  ),
  rkv_index_bytes: indexGauge(
    "Size of the replica's copy of the index, before compression.",
    ({ bytes }) => bytes,
  ),
  rkv_index_backfill_ratio: indexGauge(
    "Progress of the replica's backfill, from 0 to 1. The replica answers queries only at 1.",
    ({ readyBuckets, buckets }) => readyBuckets / buckets,
  ),
  rkv_index_pending_keys: indexGauge(
    'Changed keys that are waiting to be indexed. Each query has to evaluate these directly.',
    ({ pendingKeys }) => pendingKeys,
  ),
  rkv_index_repairs_total: counter(
    'Copies of indexes that this node found damaged and began to rebuild.',
    ({ indexes }) => indexes.repairs,
  ),

  rkv_long_commands: gauge(
    'Long commands of this node by phase: queued, running, staging or committing.',
    {
      labels: ['phase'],
      collect({ longCommands }) {
        const active = [...longCommands.active.values()];
        return PHASES.map((phase) => [active.filter((it) => it.phase === phase).length, phase]);
      },
    },
  ),
  rkv_long_command_oldest_seconds: gauge(
    'Age of the oldest long command of this node, including its time in the queue, or 0.',
    ({ longCommands, clock }) => {
      const [oldest] = longCommands.active.values();
      return oldest === undefined ? 0 : seconds(clock.monotonic() - oldest.startedAt);
    },
  ),
  rkv_long_command_workers: gauge(
    'Worker threads for long commands, including idle ones.',
    ({ longCommands }) => longCommands.workerCount,
  ),
  rkv_long_commands_ended_total: counter(
    'Long commands by outcome: completed, canceled, limit (time or memory) or failed (no free worker, or an unavailable shard).',
    perProperty('outcome', ({ longCommands }) => longCommands.ended),
  ),

  rkv_watchers: gauge('Watchers connected to this node.', ({ metrics }) => metrics.watch.watchers),
  rkv_watch_events_total: counter(
    'Events delivered to the watchers of this node.',
    ({ metrics }) => metrics.watch.events,
  ),
  rkv_watch_lagged_total: counter(
    'Watchers canceled for falling behind the retained history.',
    ({ metrics }) => metrics.watch.lagged,
  ),
  rkv_watch_registrations: replicaGauge(
    'Keys and prefixes whose changes the replica records.',
    ({ stateMachine }) => stateMachine?.watches.selectorCount ?? null,
  ),
  rkv_watch_history_bytes: replicaGauge(
    'Size of the changes that the replica retains for watchers.',
    ({ stateMachine }) => stateMachine?.watches.bytes ?? null,
  ),

  rkv_wal_fsync_duration_seconds: histogram(
    'Time to write and sync one WAL frame.',
    ({ metrics }) => metrics.walSync,
  ),
  rkv_wal_pending_fsync_seconds: gauge('Age of the WAL write in progress, or 0.', ({ wal }) =>
    seconds(wal.frameAgeMs()),
  ),
  rkv_node_slow: gauge(
    "1 while the node's disk, link or CPU is so much slower than its peers' that it declines leadership.",
    ({ raftStore }) => Number(raftStore.health.slowness !== null),
  ),
  rkv_wal_bytes: gauge('Size of the WAL.', ({ wal }) => wal.stats().bytes),
  rkv_store_read_duration_seconds: histogram(
    'Point reads of the store: `sync` on the event loop, or `pool` in a thread, including the wait for it. Absent with the memory engine.',
    {
      labels: ['mode'],
      collect: ({ storeStats }) =>
        Object.entries(storeStats().readLatency ?? {}).map(([mode, latency]) => [latency, mode]),
    },
  ),
  rkv_store_write_stall_seconds_total: counter(
    'Time for which apply was paused, because the write buffer filled up during a flush.',
    ({ storeStats }) => seconds(storeStats().writeStallMs),
  ),
  rkv_store_level0_tables: gauge(
    'Tables in level 0. LevelDB delays flushes from 8, and stops them at 12. Absent with the memory engine.',
    ({ storeStats }) => storeStats().level0Tables,
  ),
  rkv_store_flushed_bytes_total: counter(
    'Keys and values written to the store.',
    ({ storeStats }) => storeStats().batchBytes,
  ),
  rkv_store_table_bytes_total: counter(
    'Data that LevelDB wrote to tables, including compactions. Absent with the memory engine.',
    ({ storeStats }) => storeStats().tableBytes,
  ),
  rkv_store_write_amplification: gauge(
    'Table bytes per flushed byte since the node started. Absent with the memory engine.',
    ({ storeStats }) => {
      const { tableBytes, batchBytes } = storeStats();
      return tableBytes === null ? null : tableBytes / Math.max(1, batchBytes);
    },
  ),
  rkv_disk_available_bytes: gauge(
    'Free disk space above the reserve. Absent with the memory engine.',
    (scrape) => scrape.availableBytes(),
  ),
  rkv_snapshots_total: counter('Snapshots by outcome: sent, send_failed or installed.', {
    labels: ['outcome'],
    collect: ({ raftStore: { snapshots } }) => [
      [snapshots.stats.sent, 'sent'],
      [snapshots.stats.sendFailures, 'send_failed'],
      [snapshots.stats.installed, 'installed'],
    ],
  }),
  rkv_snapshot_sent_bytes_total: counter(
    'Snapshot data sent to peers.',
    ({ raftStore }) => raftStore.snapshots.stats.sentBytes,
  ),

  rkv_peer_up: gauge(
    '1 if the peer sent a heartbeat within the election timeout.',
    perPeer((peer, { raftStore }) => Number(raftStore.heartbeats.isAlive(peer))),
  ),
  rkv_peer_round_trip_seconds: gauge(
    'Duration of an empty RPC during this scrape. Absent if the peer did not respond.',
    perPeer((peer, { roundTripsMs }) => seconds(roundTripsMs.get(peer) ?? null)),
  ),
  rkv_jobs: gauge(
    `The cluster's unfinished jobs and its last ${MAX_FINISHED_JOBS} finished ones. Every node reports all of them.`,
    {
      labels: ['kind', 'state'],
      collect: ({ meta }) =>
        JOB_KIND_NAMES.flatMap((kind) => {
          const jobs = meta.metadata.jobs.filter((job) => job.kind === kind);
          return JOB_STATES.map(
            (state): Series => [jobs.filter((job) => job.state === state).length, kind, state],
          );
        }),
    },
  ),
  rkv_backup_last_completed_timestamp_seconds: gauge(
    'Unix time at which a backup of the cluster was last written in full, or 0 if none was.',
    ({ meta }) => seconds(meta.metadata.lastBackupAt ?? 0),
  ),
  rkv_archive_last_point_timestamp_seconds: gauge(
    'Unix time of the last restorable point of continuous backup, or 0 if there is none.',
    ({ meta }) => seconds(meta.metadata.archive?.lastPointAt ?? 0),
  ),
  rkv_archive_damaged: gauge(
    '1 if the archiver has found damage in a chain of the archive, and otherwise 0.',
    ({ meta }) => Number(meta.metadata.archive?.damage !== undefined),
  ),
  rkv_archive_max_point_age_seconds: gauge(
    'Age of the last restorable point above which the archive is behind: 5 minutes, or more with a longer `--interval`.',
    ({ meta }) => seconds(maxPointAgeMs(meta.metadata)),
  ),
  rkv_findings: gauge(
    'Findings of `rkv status` for the whole cluster, as this node sees it. Only the voters of the metadata group export it. The severity is `critical`, `warning` or `info`.',
    {
      labels: ['kind', 'severity'],
      collect: ({ findings }) =>
        Object.entries(FINDING_SEVERITY).map(([kind, severity]) => [
          findings?.filter((finding) => finding.kind === kind).length ?? null,
          kind,
          severity,
        ]),
    },
  ),
  rkv_restore_unfinished: gauge(
    '1 while a `full` or `online` restore is running or interrupted. Only the replicas of one shard report an online one.',
    {
      labels: ['kind'],
      collect: (scrape) => [
        [Number(hasFullRestore(scrape)), 'full'],
        [Number(replicas(scrape).some(hasOnlineRestore)), 'online'],
      ],
    },
  ),
  rkv_import_open: gauge(
    '1 from the start of `rkv migrate follow` until its cutover or abort.',
    (scrape) => Number(openImportId(scrape) !== null),
  ),
  rkv_import_following: gauge(
    '1 on the leader of slot 0 while the open import has a complete copy of its source.',
    (scrape) => Number(importLagMs(scrape) !== null),
  ),
  rkv_import_lag_seconds: gauge(
    "Age of the imported data, or 0 where `rkv_import_following` is 0. With an idle source, it rises until Redis's next ping, by default for 10 s.",
    (scrape) => seconds(importLagMs(scrape) ?? 0),
  ),
  rkv_clock_offset_seconds: gauge(
    "This node's wall clock minus the time that the cluster agrees on.",
    ({ raftStore: { clusterClock } }) =>
      clusterClock.trusted ? seconds(clusterClock.localSkewMs) : null,
  ),
  rkv_clock_jump_seconds: gauge(
    'Net forward jump of the wall clocks that the cluster has followed. Normally 0.',
    ({ raftStore }) => seconds(raftStore.clusterClock.wallOffsetMs),
  ),

  rkv_tls_certificate_expiry_time_seconds: gauge(
    "Unix time at which the node's certificate or one of its issuers expires. +Inf without TLS.",
    ({ certificates }) => seconds(certificates?.current.expiresAt ?? Infinity),
  ),
  rkv_tls_reload_failed: gauge(
    '1 while the TLS files are invalid and the previous certificate remains in use.',
    ({ certificates }) => (certificates?.reloadError ? 1 : 0),
  ),

  rkv_event_loop_delay_seconds: histogram(
    'Lateness of a periodic timer.',
    ({ eventLoopDelay }) => eventLoopDelay,
  ),
  rkv_process_cpu_seconds_total: counter('User and system CPU time.', () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
  }),
  rkv_memory_budget_bytes: gauge(
    'The parts of `--memory`. `shared` is for the components that have no part of their own, and lends `page_cache` and `record_cache` theirs.',
    perProperty('component', ({ memoryPlan }) => ({
      ...memoryPlan.reserved,
      pageCache: memoryPlan.pageCacheBytes,
      recordCache: memoryPlan.recordCacheBytes,
      shared: memoryPlan.sharedBytes,
    })),
  ),
  rkv_memory_used_bytes: gauge(
    'Memory held by each component, excluding the runtime, memtables and block cache.',
    perProperty('component', ({ memoryStatus, memoryPlan, storeStats, wal }) => {
      const { activeBytes, flushingBytes } = storeStats();
      return {
        ...memoryStatus().usedBytes,
        writeBuffer: activeBytes + flushingBytes,
        // Allocated in full at startup.
        keyCache: memoryPlan.reserved.keyCache,
        tombstones: memoryPlan.reserved.tombstones,
        walCache: wal.stats().cachedBytes,
      };
    }),
  ),
  rkv_cache_hits_total: counter(
    'Reads of key records and of pages of collections that a cache served.',
    perProperty('cache', ({ storeStats }) => storeStats().cacheHits),
  ),
  rkv_cache_misses_total: counter(
    'Reads of key records and of pages of collections that went to the store.',
    perProperty('cache', ({ storeStats }) => storeStats().cacheMisses),
  ),
  rkv_clients_evicted_total: counter(
    'Connections closed because they held too much memory, usually by not reading.',
    ({ clientMemory }) => clientMemory.evictions,
  ),
  rkv_process_resident_memory_bytes: gauge('Resident set size.', () => process.memoryUsage.rss()),
  rkv_process_heap_bytes: gauge('JavaScript heap in use.', () => process.memoryUsage().heapUsed),
  rkv_process_start_time_seconds: gauge('Unix time at which the process started.', () =>
    seconds(performance.timeOrigin),
  ),
};

export const METRICS: readonly MetricDefinition[] = Object.entries(METRICS_BY_NAME).map(
  ([name, metric]) => ({ name, ...metric }),
);

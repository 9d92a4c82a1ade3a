/** Every exported metric and how to read it. docs/reference/metrics.md is generated from this. */

import { ERRORS } from '../../api/errors.js';
import type { ClusterContext } from '../../cluster/context.js';
import { type LongCommands, PHASES } from '../../cluster/txn/long/long-commands.js';
import { API_NAMES, type LatencyHistogram, type NodeMetrics } from '../../common/metrics.js';
import type { MemoryPlan } from '../../config/memory.js';
import { RELEASE } from '../../config/release.js';
import type { Replica } from '../../raftstore/replica/replica.js';
import { META_GROUP, type NodeId, nodeId } from '../../shard/ids.js';
import type { StoreStats } from '../../storage/store/node-state.js';
import type { Log } from '../../storage/wal/log.js';
import type { ClientMemory } from '../client-pool.js';
import type { CertificateStore } from '../tls/certificate-store.js';
import type { MetricsHistory } from './history.js';

/** The components of a node that metrics are read from. */
export interface MetricSources extends ClusterContext {
  readonly memoryPlan: MemoryPlan;
  readonly clientMemory: ClientMemory;
  readonly metrics: NodeMetrics;
  readonly history: MetricsHistory;
  readonly longCommands: LongCommands;
  readonly wal: Log;
  readonly storeStats: () => StoreStats;
  /** Free disk bytes above the reserve, or null for the memory engine. */
  readonly availableBytes: () => number | null;
  /** Absent without TLS. */
  readonly certificates?: CertificateStore;
}

export interface Scrape extends MetricSources {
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

const define =
  (type: MetricDefinition['type']) =>
  (name: string, help: string, collector: Collector): MetricDefinition => ({
    name,
    type,
    help,
    ...collector,
  });
const counter = define('counter');
const gauge = define('gauge');
const histogram = define('histogram');

const seconds = (ms: number | null): number | null => (ms === null ? null : ms / 1000);
const replicas = (scrape: Scrape): Replica[] => [...scrape.raftStore.replicas.values()];

const perNode = (read: (scrape: Scrape) => Series[0]): Collector => ({
  labels: [],
  collect: (scrape) => [[read(scrape)]],
});

const perReplica = (read: (replica: Replica, scrape: Scrape) => Series[0]): Collector => ({
  labels: ['shard'],
  collect: (scrape) => replicas(scrape).map((replica) => [read(replica, scrape), replica.group]),
});

const perPeer = (read: (peer: NodeId, scrape: Scrape) => Series[0]): Collector => ({
  labels: ['peer'],
  collect: (scrape) => [...scrape.roundTripsMs.keys()].map((peer) => [read(peer, scrape), peer]),
});

const perApi = (read: (requests: LatencyHistogram) => Series[0]): Collector => ({
  labels: ['api'],
  collect: ({ metrics }) => API_NAMES.map((api) => [read(metrics.api[api]), api]),
});

const perComponent = (read: (scrape: Scrape) => Record<string, number>): Collector => ({
  labels: ['component'],
  collect: (scrape) =>
    Object.entries(read(scrape)).map(([name, bytes]) => [
      bytes,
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

export const METRICS: readonly MetricDefinition[] = [
  gauge('rkv_node_info', 'Identifies the node. Always 1.', {
    labels: ['node', 'cluster_id', 'version', 'engine'],
    collect: ({ node, clusterId, options }) => [[1, node, clusterId, RELEASE, options.engine]],
  }),

  counter(
    'rkv_requests_total',
    'Client requests completed, including failed ones.',
    perApi(({ count }) => count),
  ),
  histogram(
    'rkv_request_duration_seconds',
    'Time from the arrival of a request to its result.',
    perApi((requests) => requests),
  ),
  counter(
    'rkv_request_errors_total',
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
  counter(
    'rkv_shed_requests_total',
    'Requests that admission control refused under overload. A refused pipeline counts once.',
    perNode(({ metrics }) => metrics.shedRequests),
  ),
  counter(
    'rkv_dropped_writes_total',
    'Redis writes and publishes of closed connections that did not run. A lower bound for long pipelines.',
    perNode(({ metrics }) => metrics.api.resp.droppedWrites),
  ),
  counter(
    'rkv_forwarded_requests_total',
    'Commands forwarded to another node.',
    perNode(({ peers }) => peers.forwardedCommands),
  ),

  gauge('rkv_raft_role', 'The current role of the replica. Always 1.', {
    labels: ['shard', 'role'],
    collect: (scrape) => replicas(scrape).map((replica) => [1, replica.group, replica.view().role]),
  }),
  gauge(
    'rkv_raft_has_leader',
    '1 if the replica knows a leader.',
    perReplica((replica) => Number(replica.view().leader !== null)),
  ),
  gauge(
    'rkv_raft_term',
    'Current Raft term.',
    perReplica((replica) => replica.view().term),
  ),
  counter(
    'rkv_raft_leader_changes_total',
    'Terms in which this node has seen a leader.',
    perReplica(({ group }, { raftStore }) => raftStore.leaders.electionCount(group)),
  ),
  counter(
    'rkv_raft_proposals_total',
    'Client writes submitted to the replica as leader. Several can share a log entry.',
    perReplica(({ requests }) => requests.traffic.writes),
  ),
  gauge(
    'rkv_raft_commit_index',
    'Highest log index known to be committed.',
    perReplica((replica) => replica.view().commit),
  ),
  gauge(
    'rkv_raft_applied_index',
    'Highest log index applied by the replica.',
    perReplica(({ applied }) => applied),
  ),
  gauge(
    'rkv_raft_writes_throttled',
    '1 while the leader slows writes so that a follower can catch up.',
    perReplica(({ isLeader, throttle }) => Number(isLeader && throttle !== null)),
  ),
  gauge(
    'rkv_raft_follower_lag_entries',
    'Committed entries that a follower has not acknowledged. Reported by the leader.',
    {
      labels: ['shard', 'peer'],
      collect: (scrape) => replicas(scrape).flatMap(followerLag),
    },
  ),

  gauge(
    'rkv_shard_voters',
    'Voting replicas. Every node reports every shard.',
    countVoters(() => true),
  ),
  gauge(
    'rkv_shard_live_voters',
    'Voting replicas on this node or on peers that send it heartbeats.',
    countVoters((node, { raftStore }) => raftStore.heartbeats.isAlive(node)),
  ),
  counter(
    'rkv_shard_reads_total',
    'Reads submitted to the replica.',
    perReplica(({ requests }) => requests.traffic.reads),
  ),
  counter(
    'rkv_txn_commits_total',
    'Write commands and transactions that this node received and committed.',
    {
      labels: ['scope'],
      collect: ({ metrics }) => [
        [metrics.transactions.commits.singleShard, 'single_shard'],
        [metrics.transactions.commits.crossShard, 'cross_shard'],
      ],
    },
  ),
  counter(
    'rkv_txn_conflicts_total',
    'Cross-shard attempts that met a conflict. The server retries them.',
    perNode(({ metrics }) => metrics.transactions.conflicts),
  ),
  counter(
    'rkv_txn_lock_waits_total',
    "Requests that waited at the replica for a transaction's lock.",
    perReplica(({ lockWaits }) => lockWaits),
  ),
  counter(
    'rkv_txn_recoveries_total',
    'Abandoned transactions that this node completed, or whose locks it released.',
    {
      labels: ['outcome'],
      collect: ({ metrics }) =>
        Object.entries(metrics.transactions.recoveries).map(([outcome, count]) => [count, outcome]),
    },
  ),
  gauge(
    'rkv_shard_keys',
    'Keys in the replica.',
    perReplica(({ stateMachine }) => stateMachine?.state.counts().keys ?? null),
  ),
  gauge(
    'rkv_shard_bytes',
    'Size of the data in the replica, before compression.',
    perReplica(({ stateMachine }) => stateMachine?.state.counts().bytes ?? null),
  ),
  gauge(
    'rkv_shard_quarantined',
    '1 if the replica is corrupt and waiting to be rebuilt.',
    perReplica((replica) =>
      Number(replica.quarantined && !replica.awaitingInitialSnapshot && !replica.applyFailure),
    ),
  ),
  gauge(
    'rkv_shard_halted_index',
    'The log entry that the replica cannot apply, or 0.',
    perReplica(({ group, applyFailure }) =>
      applyFailure?.shard === group ? applyFailure.index : 0,
    ),
  ),

  gauge(
    'rkv_long_commands',
    'Long commands of this node by phase: queued, running, staging or committing.',
    {
      labels: ['phase'],
      collect({ longCommands }) {
        const active = [...longCommands.active.values()];
        return PHASES.map((phase) => [active.filter((it) => it.phase === phase).length, phase]);
      },
    },
  ),
  gauge(
    'rkv_long_command_oldest_seconds',
    'Age of the oldest long command of this node, including its time in the queue, or 0.',
    perNode(({ longCommands, clock }) => {
      const [oldest] = longCommands.active.values();
      return oldest === undefined ? 0 : seconds(clock.monotonic() - oldest.startedAt);
    }),
  ),
  gauge(
    'rkv_long_command_workers',
    'Worker threads for long commands, including idle ones.',
    perNode(({ longCommands }) => longCommands.workerCount),
  ),
  counter(
    'rkv_long_commands_ended_total',
    'Long commands by outcome: completed, canceled, limit (time or memory) or failed (no free worker, or an unavailable shard).',
    {
      labels: ['outcome'],
      collect: ({ longCommands }) =>
        Object.entries(longCommands.ended).map(([outcome, count]) => [count, outcome]),
    },
  ),

  gauge(
    'rkv_watchers',
    'Watchers connected to this node.',
    perNode(({ metrics }) => metrics.watch.watchers),
  ),
  counter(
    'rkv_watch_events_total',
    'Events delivered to the watchers of this node.',
    perNode(({ metrics }) => metrics.watch.events),
  ),
  counter(
    'rkv_watch_lagged_total',
    'Watchers canceled for falling behind the retained history.',
    perNode(({ metrics }) => metrics.watch.lagged),
  ),
  gauge(
    'rkv_watch_registrations',
    'Keys and prefixes whose changes the replica records.',
    perReplica(({ stateMachine }) => stateMachine?.watches.selectorCount ?? null),
  ),
  gauge(
    'rkv_watch_history_bytes',
    'Size of the changes that the replica retains for watchers.',
    perReplica(({ stateMachine }) => stateMachine?.watches.bytes ?? null),
  ),

  histogram(
    'rkv_wal_fsync_duration_seconds',
    'Time to write and sync one WAL frame.',
    perNode(({ metrics }) => metrics.walSync),
  ),
  gauge(
    'rkv_wal_pending_fsync_seconds',
    'Age of the WAL write in progress, or 0.',
    perNode(({ wal }) => seconds(wal.frameAgeMs())),
  ),
  gauge(
    'rkv_wal_bytes',
    'Size of the WAL.',
    perNode(({ wal }) => wal.stats().bytes),
  ),
  counter(
    'rkv_store_flushed_bytes_total',
    'Keys and values written to the store.',
    perNode(({ storeStats }) => storeStats().batchBytes),
  ),
  counter(
    'rkv_store_table_bytes_total',
    'Data that LevelDB wrote to tables, including compactions. Absent with the memory engine.',
    perNode(({ storeStats }) => storeStats().tableBytes),
  ),
  gauge(
    'rkv_store_write_amplification',
    'Table bytes per flushed byte since the node started. Absent with the memory engine.',
    perNode(({ storeStats }) => {
      const { tableBytes, batchBytes } = storeStats();
      return tableBytes === null ? null : tableBytes / Math.max(1, batchBytes);
    }),
  ),
  gauge(
    'rkv_disk_available_bytes',
    'Free disk space above the reserve. Absent with the memory engine.',
    perNode((scrape) => scrape.availableBytes()),
  ),
  counter('rkv_snapshots_total', 'Snapshots by outcome: sent, send_failed or installed.', {
    labels: ['outcome'],
    collect: ({ raftStore: { snapshots } }) => [
      [snapshots.stats.sent, 'sent'],
      [snapshots.stats.sendFailures, 'send_failed'],
      [snapshots.stats.installed, 'installed'],
    ],
  }),
  counter(
    'rkv_snapshot_sent_bytes_total',
    'Snapshot data sent to peers.',
    perNode(({ raftStore }) => raftStore.snapshots.stats.sentBytes),
  ),

  gauge(
    'rkv_peer_up',
    '1 if the peer sent a heartbeat within the election timeout.',
    perPeer((peer, { raftStore }) => Number(raftStore.heartbeats.isAlive(peer))),
  ),
  gauge(
    'rkv_peer_round_trip_seconds',
    'Duration of an empty RPC during this scrape. Absent if the peer did not respond.',
    perPeer((peer, { roundTripsMs }) => seconds(roundTripsMs.get(peer) ?? null)),
  ),
  gauge(
    'rkv_backup_last_completed_timestamp_seconds',
    'Unix time at which a backup of the cluster was last written in full, or 0 if none was.',
    perNode(({ meta }) => seconds(meta.metadata.lastBackupAt ?? 0)),
  ),
  gauge(
    'rkv_clock_offset_seconds',
    "This node's wall clock minus the time that the cluster agrees on.",
    perNode(({ raftStore: { clusterClock } }) =>
      clusterClock.trusted ? seconds(clusterClock.localSkewMs) : null,
    ),
  ),
  gauge(
    'rkv_clock_jump_seconds',
    'Net forward jump of the wall clocks that the cluster has followed. Normally 0.',
    perNode(({ raftStore }) => seconds(raftStore.clusterClock.wallOffsetMs)),
  ),

  gauge(
    'rkv_tls_certificate_expiry_time_seconds',
    "Unix time at which the node's certificate or one of its issuers expires. +Inf without TLS.",
    perNode(({ certificates }) => seconds(certificates?.expiresAt ?? Infinity)),
  ),
  gauge(
    'rkv_tls_reload_failed',
    '1 while the TLS files are invalid and the previous certificate remains in use.',
    perNode(({ certificates }) => (certificates?.reloadError ? 1 : 0)),
  ),

  histogram(
    'rkv_event_loop_delay_seconds',
    'Lateness of a periodic timer.',
    perNode(({ eventLoopDelay }) => eventLoopDelay),
  ),
  counter(
    'rkv_process_cpu_seconds_total',
    'User and system CPU time.',
    perNode(() => {
      const { user, system } = process.cpuUsage();
      return (user + system) / 1e6;
    }),
  ),
  gauge(
    'rkv_memory_budget_bytes',
    'The parts of `--memory`. `shared` is for the components that have no part of their own, and lends `page_cache` its part.',
    perComponent(({ memoryPlan }) => ({
      ...memoryPlan.reserved,
      pageCache: memoryPlan.pageCacheBytes,
      shared: memoryPlan.sharedBytes,
    })),
  ),
  gauge(
    'rkv_memory_used_bytes',
    'Memory held by each component, excluding the runtime and LevelDB.',
    perComponent(({ memory, memoryPlan, storeStats, wal }) => {
      const { activeBytes, flushingBytes, pageCacheBytes } = storeStats();
      return {
        ...memory.usage(),
        writeBuffer: activeBytes + flushingBytes,
        // Allocated in full at startup.
        keyCache: memoryPlan.reserved.keyCache,
        tombstones: memoryPlan.reserved.tombstones,
        pageCache: pageCacheBytes,
        walCache: wal.stats().cachedBytes,
      };
    }),
  ),
  counter(
    'rkv_clients_evicted_total',
    'Connections closed because they held too much memory, usually by not reading.',
    perNode(({ clientMemory }) => clientMemory.evictions),
  ),
  gauge(
    'rkv_process_resident_memory_bytes',
    'Resident set size.',
    perNode(() => process.memoryUsage.rss()),
  ),
  gauge(
    'rkv_process_heap_bytes',
    'JavaScript heap in use.',
    perNode(() => process.memoryUsage().heapUsed),
  ),
  gauge(
    'rkv_process_start_time_seconds',
    'Unix time at which the process started.',
    perNode(() => seconds(performance.timeOrigin)),
  ),
];

/**
 * Per-node status reports and their aggregation into the cluster status. A node without a report is
 * shown as down.
 */

import { isUtf8 } from 'node:buffer';
import { IMPORT_BACKUP_ID, isUnfinished } from '../../api/backup.js';
import type {
  ApplyFailure,
  ClusterStatus,
  HotKey,
  MemberStatus,
  NodeStatus,
  ShardStateName,
  ShardStatus,
} from '../../api/status.js';
import { fromByteKey } from '../../common/bytes.js';
import type { Clock } from '../../common/clock.js';
import type { MonoMs } from '../../common/time.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import type { LoadSampler } from '../../raftstore/replica/load-sampler.js';
import type { Replica } from '../../raftstore/replica/replica.js';
import { type BucketRange, slotRange } from '../../shard/descriptor.js';
import { META_GROUP, type NodeId } from '../../shard/ids.js';
import { findMerge } from '../jobs/merges.js';
import {
  type ClusterMetadata,
  drainedBy,
  isCordoned,
  type NodeRecord,
  type ShardMember,
  type ShardRecord,
} from '../metadata/cluster-metadata.js';
import { nextFreeNodeId } from '../metadata/nodes.js';
import type { CommandSpans } from '../router/span-sampler.js';
import type { NodeIndexReport } from './indexes.js';

export interface ProgressReport {
  readonly replica: number;
  readonly state: 'probe' | 'replicate' | 'snapshot';
  readonly match: number;
  readonly digest: { readonly index: number; readonly value: string } | null;
  /** Bytes of the current snapshot sent to this replica. */
  readonly sentBytes: number;
}

export interface GroupReport {
  readonly group: number;
  readonly replica: number;
  readonly isLeader: boolean;
  readonly term: number;
  readonly commit: number;
  readonly applied: number;
  readonly quarantined: boolean;
  readonly applyFailure?: ApplyFailure | null;
  readonly keys: number;
  readonly bytes: number;
  /** The rates of `LoadSampler.totals`. */
  readonly readsPerSecond: number;
  readonly writesPerSecond: number;
  /** The rate of `LoadSampler.commands`, of which `hottest` is a part. */
  readonly commandsPerSecond: number;
  /** The bucket boundary that best halves the load, and the lighter half's share. Leaders only. */
  readonly loadSplit: { readonly bucket: number; readonly lighterFraction: number } | null;
  /** Based on the requests that this node served. */
  readonly hottest: readonly HotKey[];
  readonly members: readonly ShardMember[];
  readonly range: BucketRange;
  readonly rangeEpoch: number;
  readonly membersEpoch: number;
  /** Replication progress of every member. Empty on followers. */
  readonly progress: readonly ProgressReport[];
}

/** A node's recent workload. */
export interface NodeLoadReport {
  /** Requests per second from clients that do not follow leaders. */
  readonly requests: number;
  /** Requests per second from clients that do. */
  readonly followingRequests: number;
  /** The main thread's share of one core, or the process's share of `cpuCores` if that is higher. */
  readonly cpuPercent: number;
  /** Percentage of the time, beyond `cpuPercent`, that the main thread waited for a core. */
  readonly waitPercent: number;
  /** The node's CPU quota, or else the machine's cores. */
  readonly cpuCores: number;
  /** Commands per second that this node has routed. */
  readonly commands: Readonly<CommandSpans>;
  /** The store's point reads. The memory engine omits it. */
  readonly storeReads?: {
    /** Percentage of the time that the main thread was blocked in a read, or idle behind a backlog. */
    readonly diskWaitPercent: number;
    /** The rate and latency of the synchronous or the pooled reads, whichever caused more of that. */
    readonly perSecond: number;
    readonly meanMs: number;
  };
}

/** What a node reports only for the findings. */
export interface NodeConditions {
  /** The nodes from which no heartbeats arrive. */
  readonly silentPeers: readonly number[];
  /** See `ClusterClock.missingClocks`. */
  readonly missingClocks: number;
  readonly isDiskStalled: boolean;
  readonly meanSyncMs: number;
  /** Requests that admission control refuses. */
  readonly shedPerSecond: number;
  /** See `SlowRequests.hasBlockedRequests`. */
  readonly hasBlockedRequests: boolean;
  readonly holdsVersion: boolean;
  readonly ignoredSettings: readonly string[];
  /** Only the leader of the checkpoint's shard reports these two; see checkpoints.ts. */
  readonly hasOnlineRestore: boolean;
  readonly importAppliedUntil: number;
  /** See `RestoreService.pollAgeMs`. */
  readonly restorePollAgeMs: number;
  /** The oldest long command that has left the queue. */
  readonly oldestCommand?: { readonly id: number; readonly name: string; readonly ageMs: number };
  /** `expiresAt` is in Unix milliseconds. */
  readonly tls?: { readonly expiresAt: number; readonly hasReloadFailed: boolean };
}

export interface StoreDamageReport {
  /** `unreadable` is a persistent I/O error, which may still end. */
  readonly kind: 'corrupt' | 'unreadable';
  /** Why the node has not rebuilt the store yet. */
  readonly blocker: string;
  /** The groups that the node has read in full, without an error, since it found the damage. */
  readonly verifiedGroups: readonly number[];
}

export interface NodeReport {
  readonly node: Omit<NodeStatus, 'leaders' | 'replicas' | 'state'>;
  readonly groups: readonly GroupReport[];
  readonly load: NodeLoadReport;
  readonly conditions: NodeConditions;
  /** Set while the node waits to rebuild its store. */
  readonly storeDamage?: StoreDamageReport | undefined;
  /** Absent if the node has no secondary index, or runs release 1.0. */
  readonly indexes?: NodeIndexReport | undefined;
  /** Whether the disk is failing a read, even if not yet for long. */
  readonly hasFailingRead?: boolean;
  /** Remaining disk capacity, or null for the memory engine. */
  readonly availableBytes: number | null;
  /** The fraction of the node's retained log that one second of writes fills. */
  readonly logFillPerSecond: number;
  /** See `StoreTables` and `NodeState.compressionRatio`. The memory engine omits it. */
  readonly tables?: {
    readonly isPatched: boolean;
    readonly isCompressed: boolean;
    readonly compressionRatio: number;
  };
}

/** The uncompressed size of a node's replicas. */
export const dataBytesOf = ({ groups }: Pick<NodeReport, 'groups'>): number =>
  groups.reduce((sum, { bytes }) => sum + bytes, 0);

/**
 * Estimates how many more bytes of shard data fit on a node's disk, or null without a disk. Uses the
 * compression ratio of all nodes that compress, because an empty node has none of its own.
 */
export function availableDataBytes(
  { availableBytes, tables }: NodeReport,
  cluster: Iterable<NodeReport>,
): number | null {
  if (availableBytes === null || !tables?.isPatched) return availableBytes;
  let [dataBytes, diskBytes] = [0, 0];
  for (const report of cluster) {
    if (!report.tables?.isPatched) continue;
    const bytes = dataBytesOf(report);
    dataBytes += bytes;
    diskBytes += bytes * report.tables.compressionRatio;
  }
  return diskBytes === 0 ? availableBytes : availableBytes * (dataBytes / diskBytes);
}

/** The data that unfinished snapshots have sent to a node. */
export function incomingSnapshotBytes(node: number, cluster: Iterable<NodeReport>): number {
  let bytes = 0;
  for (const { groups } of cluster) {
    for (const { members, progress } of groups) {
      const replica = members.find((member) => member.node === node)?.replica;
      bytes += progress.find((follower) => follower.replica === replica)?.sentBytes ?? 0;
    }
  }
  return bytes;
}

interface Sample {
  readonly at: MonoMs;
  readonly counters: readonly number[];
}

/** Computes rates from counter samples taken at least a second apart. */
export class Rates {
  readonly #clock: Clock;
  /** Keyed by object, so a shard that returns to this node starts from zero. */
  readonly #samples = new WeakMap<object, [Sample, Sample]>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns each counter's increase per second, or nothing if `source` has just appeared. */
  sample(source: object, counters: readonly number[]): readonly number[] {
    const now: Sample = { at: this.#clock.monotonic(), counters };
    const [older, newer] = this.#samples.get(source) ?? [now, now];
    const from = now.at - newer.at >= 1000 ? newer : older;
    if (newer === now || now.at - newer.at >= 1000) this.#samples.set(source, [newer, now]);
    const seconds = (now.at - from.at) / 1000;
    if (seconds < 0.5) return [];
    return counters.map((count, i) => Math.round((count - (from.counters[i] ?? 0)) / seconds));
  }
}

/** Reports on the initialized replicas of this node. */
export const groupReports = (raftStore: RaftStore, rates: Rates): GroupReport[] =>
  [...raftStore.replicas.values()]
    .filter((replica) => replica.stateMachine !== null)
    .map((replica) => groupReport(raftStore, rates, replica));

function groupReport(raftStore: RaftStore, rates: Rates, replica: Replica): GroupReport {
  const view = replica.view();
  const { descriptor } = replica;
  const counts = replica.stateMachine?.state.counts() ?? { keys: 0, bytes: 0 };
  const { loadSampler } = replica.requests;
  const counters = [loadSampler.totals.reads, loadSampler.totals.writes, loadSampler.commands];
  const [reads = 0, writes = 0, commands = 0] = rates.sample(replica, counters);
  return {
    group: replica.group,
    replica: replica.self,
    isLeader: replica.isLeader,
    term: view.term,
    commit: view.commit,
    applied: replica.applied,
    quarantined: replica.quarantined && !replica.awaitingInitialSnapshot,
    applyFailure: replica.applyFailure,
    keys: counts.keys,
    bytes: counts.bytes,
    readsPerSecond: reads,
    writesPerSecond: writes,
    commandsPerSecond: commands,
    loadSplit: replica.isLeader ? loadSampler.bestSplitPoint(descriptor.range) : null,
    hottest: localHotKeys(loadSampler, commands),
    range: descriptor.range,
    rangeEpoch: descriptor.rangeEpoch,
    membersEpoch: descriptor.membersEpoch,
    members: descriptor.members.map((member) => ({
      replica: member.replica,
      node: member.node,
      role: member.role ?? 'voter',
    })),
    progress: view.progress.map(({ replica: member, state, match }) => ({
      replica: member,
      state,
      match,
      digest: raftStore.consistency.digests.latest(replica.group, member),
      sentBytes: raftStore.snapshots.sentBytes(replica.group, member),
    })),
  };
}

/** The change in progress. The shard keeps serving during all of them except `frozen`. */
function shardActivity(
  metadata: ClusterMetadata,
  { id, pendingSplit, desired, mergeState }: ShardRecord,
): ShardStateName {
  if (mergeState.kind === 'frozen') return 'frozen';
  if (findMerge(metadata, id) !== undefined) return 'merging';
  if (pendingSplit !== null) return 'splitting';
  return desired === null ? 'serving' : 'moving';
}

/** Combines the available reports on one group. */
function groupStatus(
  id: number,
  slots: readonly [number, number],
  members: readonly ShardMember[],
  activity: ShardStateName,
  reports: ReadonlyMap<number, NodeReport>,
): ShardStatus {
  const byNode = new Map<number, GroupReport>();
  for (const [node, report] of reports) {
    const group = report.groups.find((candidate) => candidate.group === id);
    if (group !== undefined) byNode.set(node, group);
  }
  const leading = [...byNode].filter(([, group]) => group.isLeader);
  leading.sort(([, a], [, b]) => b.term - a.term);
  const [leaderNode, leader] = leading[0] ?? [null, null];
  const best = leader ?? [...byNode.values()].sort((a, b) => b.applied - a.applied)[0] ?? null;
  return {
    id,
    slots,
    rangeEpoch: best?.rangeEpoch ?? 0,
    membersEpoch: best?.membersEpoch ?? 0,
    state: leader === null ? 'no-leader' : activity,
    leader: leaderNode,
    term: best?.term ?? 0,
    commit: best?.commit ?? 0,
    applied: best?.applied ?? 0,
    keys: best?.keys ?? 0,
    bytes: best?.bytes ?? 0,
    readsPerSecond: [...byNode.values()].reduce((sum, group) => sum + group.readsPerSecond, 0),
    writesPerSecond: leader?.writesPerSecond ?? 0,
    members: members.map((member) => memberStatus(member, leader, byNode.get(member.node))),
    ...mergeHotKeys([...byNode.values()].map(({ hottest }) => hottest)),
  };
}

function memberStatus(
  member: ShardMember,
  leader: GroupReport | null,
  report: GroupReport | undefined,
): MemberStatus {
  const progress = leader?.progress.find((candidate) => candidate.replica === member.replica);
  const applied = report?.applied ?? 0;
  return {
    node: member.node,
    replica: member.replica,
    role: member.role,
    state: report === undefined ? 'down' : (progress?.state ?? 'probe'),
    match: progress?.match ?? 0,
    applied,
    lag: Math.max(0, (leader?.commit ?? applied) - applied),
    digest: progress?.digest ?? null,
    ...(report?.quarantined ? { quarantined: true } : {}),
    ...(report?.applyFailure ? { applyFailure: report.applyFailure } : {}),
  };
}

function nodeStatus(
  known: NodeRecord,
  report: NodeReport | undefined,
  groups: readonly ShardStatus[],
): NodeStatus {
  if (report === undefined) {
    return {
      id: known.id,
      state: known.lifecycle === 'lost' ? 'joining' : 'down',
      addresses: known.addresses,
      labels: known.labels,
      leaders: 0,
      replicas: groups.filter(({ members }) => members.some(({ node }) => node === known.id))
        .length,
      version: known.release,
      pid: null,
      uptimeMs: null,
    };
  }
  return {
    ...report.node,
    state: known.lifecycle === 'draining' ? 'draining' : 'up',
    leaders: report.groups.filter((group) => group.isLeader).length,
    replicas: report.groups.length,
    cpuPercent: report.load.cpuPercent,
    ...(report.availableBytes !== null && { availableBytes: report.availableBytes }),
  };
}

function clusterHealth(
  groups: readonly ShardStatus[],
  nodes: readonly NodeStatus[],
): ClusterStatus['cluster']['health'] {
  if (groups.some((group) => group.state === 'no-leader')) return 'unavailable';
  const replicasHealthy = groups.every((group) =>
    group.members.every((member) => member.state === 'replicate' && member.quarantined !== true),
  );
  const nodesHealthy = nodes.every(
    (node) =>
      node.state !== 'down' &&
      node.state !== 'joining' &&
      node.nearlyFull === undefined &&
      node.slow === undefined,
  );
  return replicasHealthy && nodesHealthy ? 'ok' : 'degraded';
}

export function clusterStatus(
  clusterId: string,
  metadata: ClusterMetadata,
  reports: ReadonlyMap<NodeId, NodeReport>,
): ClusterStatus {
  const meta = groupStatus(META_GROUP, [0, 0], metaMembers(reports), 'serving', reports);
  const shards = metadata.shards.map((shard) => {
    const slots = slotRange(shard.range);
    const activity = shardActivity(metadata, shard);
    const status = groupStatus(shard.id, slots, shard.members, activity, reports);
    const preference = shard.preferredLeader;
    return preference?.by === 'operator' ? { ...status, pinnedTo: preference.node } : status;
  });
  const nodes = metadata.nodes.map((node) => {
    const status = nodeStatus(node, reports.get(node.id as NodeId), [meta, ...shards]);
    const origin = drainedBy(metadata, node.id);
    return {
      ...status,
      ...(origin !== null && { drainedBy: origin }),
      ...(isCordoned(metadata, node.id) && { cordoned: true }),
    };
  });
  const { restore } = metadata;
  const isRestoring = restore !== undefined && isUnfinished(restore);
  const isClosed = isRestoring && restore.backupId !== IMPORT_BACKUP_ID;
  const lacksTime = [...reports.values()].some(({ conditions }) => conditions?.missingClocks);
  return {
    cluster: {
      name: metadata.clusterName,
      id: clusterId,
      version: metadata.clusterVersion,
      health: isClosed || lacksTime ? 'unavailable' : clusterHealth([meta, ...shards], nodes),
      ...(isRestoring ? { restoring: restore.backupId } : {}),
      nextNode: nextFreeNodeId(metadata) ?? metadata.nextNode,
      lastBackupAt: metadata.lastBackupAt ?? 0,
    },
    meta,
    nodes,
    shards,
  };
}

const MAX_HOT_KEYS = 5;
/** Shards below this load report no hot keys. */
const MIN_REQUESTS_PER_SECOND = 20;

function localHotKeys(sampler: LoadSampler, requestsPerSecond: number): readonly HotKey[] {
  if (requestsPerSecond < MIN_REQUESTS_PER_SECOND) return [];
  return sampler.hottest(MAX_HOT_KEYS).map(({ key, database, part }) => {
    const bytes = fromByteKey(key);
    const rate = { database, requestsPerSecond: Math.round(part * requestsPerSecond) };
    if (isUtf8(bytes)) return { key: bytes.toString('utf8'), ...rate };
    return { keyBase64: bytes.toString('base64'), ...rate };
  });
}

const hotKeyId = (key: HotKey): string =>
  `${key.database} ${'key' in key ? key.key : `base64 ${key.keyBase64}`}`;

/** The hottest keys of a shard, from the samples of all nodes that serve it. */
function mergeHotKeys(perNode: readonly (readonly HotKey[])[]): Pick<ShardStatus, 'hottest'> {
  const keys = new Map<string, HotKey>();
  for (const key of perNode.flat()) {
    const known = keys.get(hotKeyId(key))?.requestsPerSecond ?? 0;
    keys.set(hotKeyId(key), { ...key, requestsPerSecond: known + key.requestsPerSecond });
  }
  const hottest = [...keys.values()].sort((a, b) => b.requestsPerSecond - a.requestsPerSecond);
  return hottest.length === 0 ? {} : { hottest: hottest.slice(0, MAX_HOT_KEYS) };
}

/** Members of the metadata group, from the report with the highest membership epoch. */
function metaMembers(reports: ReadonlyMap<NodeId, NodeReport>): readonly ShardMember[] {
  const metaReports = [...reports.values()].flatMap(({ groups }) =>
    groups.filter((report) => report.group === META_GROUP),
  );
  metaReports.sort((a, b) => b.membersEpoch - a.membersEpoch);
  return metaReports[0]?.members ?? [];
}

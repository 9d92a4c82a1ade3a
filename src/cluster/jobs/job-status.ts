/** Builds a job's status from its record and the leaders' copy progress. */

import type { JobStatus } from '../../api/jobs.js';
import type { MonoMs } from '../../common/time.js';
import type { NodeId } from '../../shard/ids.js';
import {
  type ClusterMetadata,
  findNode,
  findShards,
  isFinished,
  type JobRecord,
  type ShardRecord,
} from '../metadata/cluster-metadata.js';
import {
  establishedShardsOn,
  hasVoterOn,
  includesNode,
  isPlacementCommitted,
  pickTargetNode,
  shardsOn,
} from '../metadata/shards.js';
import type { GroupReport, NodeReport } from '../status/reports.js';
import { otherUnreachableNodes } from './job-kinds.js';

export interface CopyProgress {
  readonly done: number;
  readonly total: number;
}

export const NO_PROGRESS: CopyProgress = { done: 0, total: 0 };

/** Estimates the copied and total bytes for a shard's new replicas. */
function shardCopyProgress(shard: ShardRecord, leader: GroupReport | undefined): CopyProgress {
  if (shard.desired === null || leader === undefined) return NO_PROGRESS;
  if (isPlacementCommitted(shard, shard.desired))
    return { done: leader.bytes, total: leader.bytes };
  let done = 0;
  let total = 0;
  for (const { node } of shard.desired.filter((placement) => !hasVoterOn(shard, placement.node))) {
    const replica = leader.members.find((member) => member.node === node)?.replica;
    const progress = leader.progress.find((candidate) => candidate.replica === replica);
    total += leader.bytes;
    if (progress?.state === 'replicate') done += leader.bytes;
    else done += Math.min(leader.bytes, progress?.sentBytes ?? 0);
  }
  return { done, total };
}

type Reports = ReadonlyMap<NodeId, NodeReport>;

function leaderReport(reports: Reports, shard: number): GroupReport | undefined {
  return [...reports.values()]
    .flatMap((report) => report.groups.filter((group) => group.group === shard && group.isLeader))
    .sort((a, b) => b.term - a.term)[0];
}

/** Progress of the shard that a running job is currently copying. */
export function jobCopyProgress(
  metadata: ClusterMetadata,
  job: JobRecord,
  reports: Reports,
): CopyProgress {
  if (job.state !== 'running') return NO_PROGRESS;
  const shard = findShards(metadata, job.shards).find(({ desired }) => desired !== null);
  return shard ? shardCopyProgress(shard, leaderReport(reports, shard.id)) : NO_PROGRESS;
}

/** Bytes in the shards that a drain or replace job has yet to start copying. */
export function queuedBytes(metadata: ClusterMetadata, job: JobRecord, reports: Reports): number {
  if (job.kind !== 'drain' && job.kind !== 'replace') return 0;
  return findShards(metadata, job.shards)
    .filter(({ desired }) => desired === null)
    .filter(({ members }) => includesNode(members, job.args.node) === (job.kind === 'drain'))
    .reduce((sum, { id }) => sum + (leaderReport(reports, id)?.bytes ?? 0), 0);
}

/** Describes what blocks a running job, or returns null if nothing does. */
export function describeBlocker(
  metadata: ClusterMetadata,
  job: JobRecord,
  isAvailable: { readonly node: (id: number) => boolean; readonly shard: (id: number) => boolean },
): string | null {
  if (job.state !== 'running') return null;
  const shards = findShards(metadata, job.shards);
  const changing = shards.filter((shard) => shard.desired !== null || shard.pendingSplit !== null);
  const leaderless = changing.find(({ id }) => !isAvailable.shard(id));
  if (leaderless !== undefined) return `waiting for shard ${leaderless.id}, which has no leader`;
  const nodes = changing.flatMap(({ desired }) => desired ?? []).map(({ node }) => node);
  const down = [...nodes, ...unreachableDrainTargets(metadata, job)].find(
    (node) => !isAvailable.node(node),
  );
  return down === undefined ? null : `waiting for node ${down}, which is down`;
}

/** If a drain has no target for its next replica, the unreachable nodes that might serve as one. */
function unreachableDrainTargets(metadata: ClusterMetadata, job: JobRecord): readonly number[] {
  if (job.kind !== 'drain') return [];
  const { node } = job.args;
  const [nextShard] = establishedShardsOn(metadata, node);
  if (nextShard === undefined || pickTargetNode(metadata, nextShard, node) !== null) return [];
  return otherUnreachableNodes(metadata, node);
}

export function jobStatus(
  metadata: ClusterMetadata,
  job: JobRecord,
  copied: CopyProgress,
  details: Pick<JobStatus, 'etaMs' | 'maxBytesPerSecond'> & { readonly blocker: string | null },
): JobStatus {
  const { id, kind, state, shards, error } = job;
  const { etaMs, blocker, maxBytesPerSecond } = details;
  const step = blocker === null ? job.step : `${job.step}; ${blocker}`;
  return {
    id,
    kind,
    state,
    step,
    progress: progressFraction(metadata, job, copied),
    etaMs,
    bytesDone: copied.done,
    bytesTotal: copied.total,
    maxBytesPerSecond: copied.total === 0 ? null : maxBytesPerSecond,
    shards,
    error,
  };
}

function progressFraction(metadata: ClusterMetadata, job: JobRecord, copied: CopyProgress): number {
  if (job.state === 'done') return 1;
  if (isFinished(job)) return 0;
  const { done, total } = countSteps(metadata, job);
  const copyFraction = copied.total === 0 ? 0 : copied.done / copied.total;
  return total === 0 ? 0 : Math.round((Math.min(total, done + copyFraction) / total) * 1000) / 1000;
}

/** Estimates a job's remaining milliseconds from its copy rate since it was first observed. */
export class EtaEstimator {
  readonly #firstSamples = new Map<number, { readonly at: MonoMs; readonly remaining: number }>();

  estimate(job: JobRecord, { done, total }: CopyProgress, now: MonoMs, queued = 0): number | null {
    if (isFinished(job) || total === 0) {
      this.#firstSamples.delete(job.id);
      return null;
    }
    const first = this.#firstSamples.get(job.id);
    const remaining = total - done + queued;
    // This is the first sample, or a copy has restarted.
    if (first === undefined || remaining > first.remaining) {
      this.#firstSamples.set(job.id, { at: now, remaining });
      return null;
    }
    const copiedSince = first.remaining - remaining;
    return copiedSince === 0 ? null : Math.round((remaining * (now - first.at)) / copiedSince);
  }
}

/** Counts a job's completed and total steps from the shard reports. */
function countSteps(metadata: ClusterMetadata, job: JobRecord): { done: number; total: number } {
  const firstBuckets = new Set(metadata.shards.map((shard) => shard.range.first));
  const splitsDone = job.splitPoints.filter((at) => firstBuckets.has(at)).length;
  switch (job.kind) {
    case 'split': {
      const mergesLeft = job.args.shard === null ? firstBuckets.size - 1 - splitsDone : 0;
      return { done: splitsDone, total: Math.max(1, job.splitPoints.length + mergesLeft) };
    }
    case 'create':
      return { done: splitsDone, total: job.splitPoints.length + (job.args.nodes ? 1 : 0) };
    case 'drain':
    case 'replace': {
      const { node } = job.args;
      const total = job.shards.length;
      const hosted = shardsOn(metadata, node).filter(({ id }) => job.shards.includes(id)).length;
      if (job.kind === 'drain') return { done: total - hosted, total };
      const hasRejoined = findNode(metadata, node)?.lifecycle === 'serving';
      return { done: hasRejoined ? hosted : 0, total };
    }
    case 'merge': {
      const merging = metadata.merges.some((merge) => merge.job === job.id);
      return { done: merging ? 1 : 0, total: 2 };
    }
    default:
      return { done: 0, total: 1 };
  }
}

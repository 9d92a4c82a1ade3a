/** Builds the user-visible status of a job from its record and the leaders' copy progress. */

import { isFinished, type JobRecord } from '../../cluster/jobs/job.js';
import { countSteps } from '../../cluster/jobs/progress.js';
import {
  type ClusterMetadata,
  findShard,
  findShards,
  type ShardRecord,
} from '../../cluster/metadata/cluster-metadata.js';
import {
  establishedShardsOn,
  isPlacementCommitted,
  pickTargetNode,
} from '../../cluster/metadata/shard-placement.js';
import type { MonoMs, NodeId } from '../../common/ids.js';
import type { JobStatus } from '../../common/jobs.js';
import type { GroupReport, NodeReport } from './reports.js';

export interface Copied {
  readonly done: number;
  readonly total: number;
}

const NOTHING: Copied = { done: 0, total: 0 };

/** Estimates the copied and total bytes for a shard's new replicas. */
function copiedOf(shard: ShardRecord, leader: GroupReport | undefined): Copied {
  if (shard.desired === null || leader === undefined) return NOTHING;
  if (isPlacementCommitted(shard, shard.desired))
    return { done: leader.bytes, total: leader.bytes };
  const votes = (node: number): boolean =>
    shard.members.some((member) => member.node === node && member.role === 'voter');
  let done = 0;
  let total = 0;
  for (const { node } of shard.desired.filter((place) => !votes(place.node))) {
    const replica = leader.members.find((member) => member.node === node)?.replica;
    const progress = leader.progress.find((one) => one.replica === replica);
    total += leader.bytes;
    if (progress?.state === 'replicate') done += leader.bytes;
    else done += Math.min(leader.bytes, progress?.sentBytes ?? 0);
  }
  return { done, total };
}

function leaderOf(
  reports: ReadonlyMap<NodeId, NodeReport>,
  shard: number,
): GroupReport | undefined {
  return [...reports.values()]
    .flatMap((report) => report.groups.filter((group) => group.group === shard && group.leads))
    .sort((a, b) => b.term - a.term)[0];
}

/** Progress of the shard that a running job is currently copying. */
export function copiesOf(
  metadata: ClusterMetadata,
  job: JobRecord,
  reports: ReadonlyMap<NodeId, NodeReport>,
): Copied {
  if (job.state !== 'running') return NOTHING;
  const shard = job.shards
    .map((id) => findShard(metadata, id))
    .find((one) => one !== undefined && one.desired !== null);
  return shard === undefined ? NOTHING : copiedOf(shard, leaderOf(reports, shard.id));
}

/** Bytes in the shards that a drain or replace job has yet to start copying. */
export function bytesAhead(
  metadata: ClusterMetadata,
  job: JobRecord,
  reports: ReadonlyMap<NodeId, NodeReport>,
): number {
  if (job.kind !== 'drain' && job.kind !== 'replace') return 0;
  const { node } = job.args;
  const shards = findShards(metadata, job.shards);
  return shards
    .filter(({ desired }) => desired === null)
    .filter(({ members }) => members.some((one) => one.node === node) === (job.kind === 'drain'))
    .reduce((sum, { id }) => sum + (leaderOf(reports, id)?.bytes ?? 0), 0);
}

/** Describes what blocks a running job, or returns null if nothing does. */
export function waitsFor(
  metadata: ClusterMetadata,
  job: JobRecord,
  lives: { readonly node: (id: number) => boolean; readonly shard: (id: number) => boolean },
): string | null {
  if (job.state !== 'running') return null;
  const shards = findShards(metadata, job.shards);
  const wished = shards.filter((shard) => shard.desired !== null || shard.pendingSplit !== null);
  const headless = wished.find(({ id }) => !lives.shard(id));
  if (headless !== undefined) return `waiting for shard ${headless.id}, which has no leader`;
  const nodes = wished.flatMap(({ desired }) => desired ?? []).map(({ node }) => node);
  const down = [...nodes, ...missedBy(metadata, job)].find((node) => !lives.node(node));
  return down === undefined ? null : `waiting for node ${down}, which is down`;
}

/** If a drain has no target for its next replica, the unreachable nodes that might serve as one. */
function missedBy(metadata: ClusterMetadata, job: JobRecord): readonly number[] {
  if (job.kind !== 'drain') return [];
  const { node } = job.args;
  const [held] = establishedShardsOn(metadata, node);
  if (held === undefined || pickTargetNode(metadata, held, node) !== null) return [];
  return metadata.unreachableNodes.filter((id) => id !== node);
}

export function jobStatus(
  metadata: ClusterMetadata,
  job: JobRecord,
  copied: Copied,
  more: Pick<JobStatus, 'etaMs' | 'maxBytesPerSecond'> & { readonly waits: string | null },
): JobStatus {
  const { id, kind, state, shards, error } = job;
  const { etaMs, waits, maxBytesPerSecond } = more;
  const step = waits === null ? job.step : `${job.step}; ${waits}`;
  return {
    id,
    kind,
    state,
    step,
    progress: progressOf(metadata, job, copied),
    etaMs,
    bytesDone: copied.done,
    bytesTotal: copied.total,
    maxBytesPerSecond: copied.total === 0 ? null : maxBytesPerSecond,
    shards,
    error,
  };
}

function progressOf(metadata: ClusterMetadata, job: JobRecord, copied: Copied): number {
  if (job.state === 'done') return 1;
  if (isFinished(job)) return 0;
  const { done, total } = countSteps(metadata, job);
  const part = copied.total === 0 ? 0 : copied.done / copied.total;
  return total === 0 ? 0 : Math.round((Math.min(total, done + part) / total) * 1000) / 1000;
}

/** Estimates a job's remaining milliseconds from its copy rate since it was first observed. */
export class Etas {
  readonly #first = new Map<number, { readonly at: MonoMs; readonly left: number }>();

  of(job: JobRecord, { done, total }: Copied, now: MonoMs, ahead = 0): number | null {
    if (isFinished(job) || total === 0) {
      this.#first.delete(job.id);
      return null;
    }
    const first = this.#first.get(job.id);
    const left = total - done + ahead;
    // This is the first sample, or a copy has restarted.
    if (first === undefined || left > first.left) {
      this.#first.set(job.id, { at: now, left });
      return null;
    }
    const came = first.left - left;
    return came === 0 ? null : Math.round((left * (now - first.at)) / came);
  }
}

/** How far a job has come, in whole steps, from what the reports show. Pure. */
import { type ClusterMetadata, findNode, findShard } from '../metadata/cluster-metadata.js';
import type { JobRecord } from './job.js';

export interface StepsDone {
  readonly done: number;
  readonly total: number;
}

/** Counts a job's completed and total steps from the shard reports. */
export function countSteps(metadata: ClusterMetadata, job: JobRecord): StepsDone {
  const firstBuckets = new Set(metadata.shards.map((shard) => shard.range.first));
  const splitsDone = job.splitPoints.filter((at) => firstBuckets.has(at)).length;
  switch (job.kind) {
    case 'split':
      return { done: splitsDone, total: Math.max(1, job.splitPoints.length) };
    case 'create':
      return {
        done: splitsDone,
        total: job.splitPoints.length + (job.args.nodes === null ? 0 : 1),
      };
    case 'replace': {
      const { node } = job.args;
      const hasRejoined = findNode(metadata, node)?.lifecycle === 'serving';
      const restored = job.shards.filter((id) =>
        findShard(metadata, id)?.members.some((member) => member.node === node),
      );
      return { done: hasRejoined ? restored.length : 0, total: job.shards.length };
    }
    case 'drain': {
      const { node } = job.args;
      const remaining = job.shards.filter((id) =>
        findShard(metadata, id)?.members.some((member) => member.node === node),
      );
      return { done: job.shards.length - remaining.length, total: job.shards.length };
    }
    case 'merge': {
      const merging = metadata.merges.some((merge) => merge.job === job.id);
      return { done: merging ? 1 : 0, total: 2 };
    }
    default:
      return { done: 0, total: 1 };
  }
}

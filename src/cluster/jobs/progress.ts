/** How far a job has come, in whole steps, from what the reports show. Pure. */
import { type ClusterMetadata, nodeOf, shardOf } from '../metadata/cluster-metadata.js';
import type { JobRecord } from './job.js';

export interface StepsDone {
  readonly done: number;
  readonly total: number;
}

/** Counts a job's completed and total steps from the shard reports. */
export function stepsOf(metadata: ClusterMetadata, job: JobRecord): StepsDone {
  const begins = new Set(metadata.shards.map((shard) => shard.range.first));
  const cuts = job.cuts.filter((at) => begins.has(at)).length;
  switch (job.kind) {
    case 'split':
      return { done: cuts, total: Math.max(1, job.cuts.length) };
    case 'create':
      return { done: cuts, total: job.cuts.length + (job.args.nodes === null ? 0 : 1) };
    case 'replace': {
      const { node } = job.args;
      const back = nodeOf(metadata, node)?.duty === 'serving';
      const held = job.shards.filter((id) =>
        shardOf(metadata, id)?.members.some((member) => member.node === node),
      );
      return { done: back ? held.length : 0, total: job.shards.length };
    }
    case 'drain': {
      const { node } = job.args;
      const left = job.shards.filter((id) =>
        shardOf(metadata, id)?.members.some((member) => member.node === node),
      );
      return { done: job.shards.length - left.length, total: job.shards.length };
    }
    case 'merge': {
      const merging = metadata.merges.some((merge) => merge.job === job.id);
      return { done: merging ? 1 : 0, total: 2 };
    }
    default:
      return { done: 0, total: 1 };
  }
}

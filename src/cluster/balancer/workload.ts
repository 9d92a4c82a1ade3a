/** Interprets the nodes' load reports: which nodes are busy, and whether more shards would help. */
import type { CommandSpans } from '../router/span-sampler.js';
import type { NodeLoadReport } from '../status/reports.js';

type CpuLoad = Pick<NodeLoadReport, 'cpuPercent' | 'waitPercent'>;

const SATURATED_PERCENT = 85;
const HEADROOM_PERCENT = 80;
const NEARLY_IDLE_PERCENT = 20;
/** A cross-shard command costs three to six times the CPU, so a larger share cancels the gain. */
const MAX_MULTI_BUCKET_SHARE = 1 / 3;

/** Whether the node uses nearly all of its main thread or of its CPU quota. */
export const isSaturated = ({ cpuPercent }: CpuLoad): boolean => cpuPercent >= SATURATED_PERCENT;

/** Whether the node could do more. Waiting for a core counts twice, since added work would wait too. */
export const hasHeadroom = ({ cpuPercent, waitPercent }: CpuLoad): boolean =>
  cpuPercent + 2 * waitPercent < HEADROOM_PERCENT;

export const isNearlyIdle = ({ cpuPercent }: CpuLoad): boolean => cpuPercent < NEARLY_IDLE_PERCENT;

/** Whether most commands would stay within one shard, however the keyspace is split. */
export const gainsFromSharding = (loads: readonly NodeLoadReport[]): boolean =>
  shareOf('multiBucket', loads) <= MAX_MULTI_BUCKET_SHARE;

/** Whether most commands currently pay for a cross-shard transaction. */
export const mostlySpansShards = (loads: readonly NodeLoadReport[]): boolean =>
  shareOf('crossShard', loads) > 1 / 2;

function shareOf(kind: keyof CommandSpans, loads: readonly NodeLoadReport[]): number {
  const sum = (field: keyof CommandSpans): number =>
    loads.reduce((total, load) => total + load.commands[field], 0);
  return sum(kind) / Math.max(1, sum('total'));
}

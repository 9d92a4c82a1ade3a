/** Formats jobs and the balancer's steps. */

import type { BalanceStatus, BalanceStep } from '../api/balance.js';
import type { JobStatus } from '../api/jobs.js';
import { formatDuration, formatSize } from './status-view.js';
import { type Cell, table, tableOf } from './table.js';

const percent = (job: JobStatus): string => `${Math.floor(job.progress * 100)} %`;

export function jobsTable(jobs: readonly JobStatus[]): string {
  return tableOf(jobs, {
    JOB: ({ id }) => id,
    KIND: ({ kind }) => kind,
    STATE: ({ state }) => state,
    DONE: percent,
    LEFT: ({ etaMs }) => formatDuration(etaMs),
    SHARDS: ({ shards }) => shards.join(' '),
    STEP: ({ error, step }) => error ?? step,
  });
}

export function progressLine(job: JobStatus): string {
  const copied =
    job.bytesTotal === 0 ? '' : `, ${formatSize(job.bytesDone)} of ${formatSize(job.bytesTotal)}`;
  const rateLimit =
    job.maxBytesPerSecond === null ? '' : ` at up to ${formatSize(job.maxBytesPerSecond)}/s`;
  const eta = job.etaMs === null ? '' : `, ${formatDuration(job.etaMs)} left`;
  return `job ${job.id}: ${percent(job)}${copied}${rateLimit}${eta}, ${job.step}`;
}

function stepRow(step: BalanceStep): readonly Cell[] {
  if (step.do === 'split') return [step.shard, `split at slot ${step.at}`, null, null, step.why];
  if (step.do === 'merge') {
    return [step.shard, `merge into shard ${step.into}`, null, null, step.why];
  }
  if (step.do === 'copy') return [step.shard, 'new replica', null, step.to, step.why];
  const action = step.do === 'lead' ? 'leader' : 'replica';
  return [step.shard, action, step.from, step.to, step.why];
}

export const leadershipTable = ({ nodes }: BalanceStatus): string =>
  table(
    ['NODE', 'LEADERS', 'REQUESTS/S', 'CPU', 'REASON'],
    nodes.map((it) => [it.node, it.leaders, it.requestsPerSecond, `${it.cpuPercent} %`, it.why]),
  );

export function balanceTable({ paused, steps }: BalanceStatus): string {
  const plan =
    steps.length === 0
      ? 'nothing to balance'
      : table(['SHARD', 'ACTION', 'FROM', 'TO', 'REASON'], steps.map(stepRow));
  return paused ? `The balancer is paused. Run "rkv balance resume" to resume it.\n${plan}` : plan;
}

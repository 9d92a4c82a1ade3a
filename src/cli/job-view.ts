/** Formats jobs as a table or a progress line. */
import type { JobStatus } from '../common/jobs.js';
import { formatDuration, formatSize } from './status-view.js';
import type { TableRenderer } from './table.js';

const percent = (job: JobStatus): string => `${Math.floor(job.progress * 100)} %`;

export function jobsTable(table: TableRenderer, jobs: readonly JobStatus[]): string {
  return table(
    ['JOB', 'KIND', 'STATE', 'DONE', 'LEFT', 'SHARDS', 'STEP'],
    jobs.map((job) => [
      job.id,
      job.kind,
      job.state,
      percent(job),
      formatDuration(job.etaMs),
      job.shards.join(' '),
      job.error ?? job.step,
    ]),
  );
}

export function progressLine(job: JobStatus): string {
  const copied =
    job.bytesTotal === 0 ? '' : `, ${formatSize(job.bytesDone)} of ${formatSize(job.bytesTotal)}`;
  const rateLimit =
    job.maxBytesPerSecond === null ? '' : ` at up to ${formatSize(job.maxBytesPerSecond)}/s`;
  const eta = job.etaMs === null ? '' : `, ${formatDuration(job.etaMs)} left`;
  return `job ${job.id}: ${percent(job)}${copied}${rateLimit}${eta}, ${job.step}`;
}

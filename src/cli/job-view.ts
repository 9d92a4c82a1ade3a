/** Formats jobs as a table or a progress line. */
import type { JobStatus } from '../common/jobs.js';
import { durationOf, sizeOf } from './status-view.js';
import type { Table } from './table.js';

const percent = (job: JobStatus): string => `${Math.floor(job.progress * 100)} %`;

export function jobsTable(table: Table, jobs: readonly JobStatus[]): string {
  return table(
    ['JOB', 'KIND', 'STATE', 'DONE', 'LEFT', 'SHARDS', 'STEP'],
    jobs.map((job) => [
      job.id,
      job.kind,
      job.state,
      percent(job),
      durationOf(job.etaMs),
      job.shards.join(' '),
      job.error ?? job.step,
    ]),
  );
}

export function progressLine(job: JobStatus): string {
  const copied =
    job.bytesTotal === 0 ? '' : `, ${sizeOf(job.bytesDone)} of ${sizeOf(job.bytesTotal)}`;
  const pace = job.maxBytesPerSecond === null ? '' : ` at up to ${sizeOf(job.maxBytesPerSecond)}/s`;
  const left = job.etaMs === null ? '' : `, ${durationOf(job.etaMs)} left`;
  return `job ${job.id}: ${percent(job)}${copied}${pace}${left}, ${job.step}`;
}

/** A fake job service that advances through scripted states, one per call. */

import type { JobRequest, JobStatus } from '../../../src/api/jobs.js';
import { RkvError } from '../../../src/common/errors.js';
import type { JobsAdmin } from '../../../src/server/admin.js';

export const fakeJob = (overrides: Partial<JobStatus> = {}): JobStatus => ({
  id: 12,
  kind: 'split',
  state: 'running',
  step: 'splits shard 4 at slot 14336',
  progress: 0,
  etaMs: null,
  bytesDone: 0,
  bytesTotal: 0,
  maxBytesPerSecond: null,
  shards: [4, 5],
  error: null,
  ...overrides,
});

export class FakeJobs implements JobsAdmin {
  readonly started: JobRequest[] = [];
  readonly requests = new Set<string>();
  watchCalls = 0;
  /** The states to return, in order. The last one repeats. */
  states: (JobStatus | RkvError)[] = [fakeJob({ state: 'done', progress: 1, step: 'done' })];

  #next(): JobStatus {
    const [current, ...rest] = this.states;
    if (rest.length > 0) this.states = rest;
    if (current instanceof RkvError) throw current;
    return current as JobStatus;
  }

  async start(request: string, job: JobRequest): Promise<JobStatus> {
    this.started.push(job);
    this.requests.add(request);
    return this.#next();
  }

  async preview(): Promise<JobStatus> {
    return { ...this.#next(), state: 'queued' };
  }

  async cancel(job: number): Promise<JobStatus> {
    return { ...this.#next(), id: job, state: 'cancelled' };
  }

  async watch(job: number): Promise<JobStatus> {
    this.watchCalls++;
    if (job === 99) throw new RkvError('NOT_FOUND', 'there is no job 99');
    return this.#next();
  }

  async list(): Promise<readonly JobStatus[]> {
    return [this.#next()];
  }
}

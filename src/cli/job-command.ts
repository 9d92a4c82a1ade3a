/**
 * Base class of commands that start a job and wait for it. Jobs run in the cluster, so they survive
 * both Ctrl-C and the failure of the node being polled.
 */

import { type Command, Flags } from '@oclif/core';
import { isFinished, type JobRequest, type JobStatus } from '../api/jobs.js';
import { retryFor } from '../api/retry.js';
import type { Client } from '../client/client.js';
import { RkvError } from '../common/errors.js';
import { ClientCommand } from './client-command.js';
import { exitOnSignal } from './exit.js';
import { jobsTable, progressLine } from './job-view.js';
import { CLEAR_LINE, drawStatusLine } from './output.js';
import { waitForLeaders } from './shard-wait.js';

export const noWaitFlag = {
  'no-wait': Flags.boolean({ description: 'Start the job and return without waiting for it' }),
};

export const dryRunFlag = {
  'dry-run': Flags.boolean({ description: 'Show the planned job without starting it' }),
};

/** Long-poll timeouts. The one for terminals is short to keep the progress line moving. */
const TERMINAL_POLL_MS = 250;
const SCRIPT_POLL_MS = 2_000;
const RETRY_MS = 100;

export abstract class JobCommand<T extends typeof Command> extends ClientCommand<T> {
  /** Starts a job, waits for it and prints the result. Honors `--dry-run` and `--no-wait`. */
  protected async runJob(
    request: JobRequest,
    formatResult: (job: JobStatus, client: Client) => Promise<string> | string,
    onStarted: (client: Client, job: JobStatus) => Promise<void> = async () => undefined,
  ): Promise<void> {
    const flags = this.flags as { readonly 'no-wait'?: boolean; readonly 'dry-run'?: boolean };
    await this.withClient(async (client) => {
      if (flags['dry-run']) return this.printJob(await client.admin.previewJob(request));
      const started = await client.admin.startJob(request);
      await onStarted(client, started);
      if (flags['no-wait']) return this.printJob(started);
      const job = await this.waitForJob(client, started);
      const text = await formatResult(job, client);
      await this.print({ job }, { text: () => text });
    });
  }

  protected async printJob(job: JobStatus): Promise<void> {
    await this.print({ job }, { table: () => jobsTable([job]) });
  }

  /**
   * Waits for a job to finish, and for its shards to serve. Rejects with `CONFLICT` if it fails or is cancelled.
   *
   * @param nextCommand - The command that completes the operation if the wait is interrupted.
   */
  protected async waitForJob(
    client: Client,
    started: JobStatus,
    nextCommand: string | null = null,
  ): Promise<JobStatus> {
    const job = await this.#followJob(client, started, nextCommand);
    await waitForLeaders(client, job.shards);
    return job;
  }

  async #followJob(client: Client, started: JobStatus, nextCommand: string | null) {
    const showProgress = process.stderr.isTTY === true && !this.structured;
    const suffix = nextCommand === null ? '' : `; then run again: ${nextCommand}`;
    const stopListening = exitOnSignal(
      this.forThisCluster(
        `job ${started.id} is still running; to watch it: rkv job watch ${started.id}${suffix}`,
      ),
      showProgress ? CLEAR_LINE : '',
    );
    const waitMs = showProgress ? TERMINAL_POLL_MS : SCRIPT_POLL_MS;
    try {
      let job = started;
      while (!isFinished(job)) {
        if (showProgress) drawStatusLine(progressLine(job));
        job = await this.getJob(client, started.id, waitMs);
      }
      return requireSuccess(job);
    } catch (thrown) {
      if (!(thrown instanceof RkvError) || !thrown.retryable) throw thrown;
      const watch = `rkv job watch ${started.id}`;
      const hint = nextCommand === null ? watch : `${watch} && ${nextCommand}`;
      throw new RkvError(
        thrown.code,
        `stopped watching job ${started.id}, which is still running: ${thrown.message}`,
        { hint },
      );
    } finally {
      if (showProgress) drawStatusLine('');
      stopListening();
    }
  }

  /** Fetches the status of a job. Retries for up to `--timeout`, to ride out node restarts. */
  protected getJob(client: Client, id: number, waitMs = 1): Promise<JobStatus> {
    const watch = () => client.admin.watchJob(id, waitMs);
    return retryFor(this.timeoutMs, RETRY_MS, (error) => error.retryable, watch);
  }
}

/** A `catch` handler that returns a `NOT_FOUND` error and rethrows any other. */
export function catchNotFound(thrown: unknown): RkvError {
  if (thrown instanceof RkvError && thrown.code === 'NOT_FOUND') return thrown;
  throw thrown;
}

/** Throws `CONFLICT` if the finished job has failed or was cancelled. */
export function requireSuccess(job: JobStatus): JobStatus {
  if (job.state === 'done') return job;
  const outcome = job.state === 'cancelled' ? 'was cancelled' : `failed: ${job.error}`;
  throw new RkvError('CONFLICT', `job ${job.id} ${outcome}`);
}

/**
 * Commands that follow a job (CLI contract, "These wait for the end of their job"): progress on a
 * terminal, the result at the end. The job lives in the cluster: neither Ctrl-C nor a node that
 * dies while it is asked changes anything for it.
 */

import { type Command, Flags } from '@oclif/core';
import type { Client } from '../client/client.js';
import { RkvError } from '../common/errors.js';
import { isFinished, type JobRequest, type JobStatus } from '../common/jobs.js';
import { TERMINATION_SIGNALS } from '../common/signals.js';
import { ClientCommand } from './client-command.js';
import { jobsTable, progressLine } from './job-view.js';

export const noWaitFlag = {
  'no-wait': Flags.boolean({ description: 'print the job and return; it goes on by itself' }),
};

export const dryRunFlag = {
  'dry-run': Flags.boolean({ description: 'print the job as it would begin, and begin nothing' }),
};

/** A person sees progress move; a script only waits for the end. */
const TERMINAL_WAIT_MS = 250;
const SCRIPT_WAIT_MS = 2_000;
const RETRY_MS = 100;

export abstract class JobCommand<T extends typeof Command> extends ClientCommand<T> {
  /** Starts the job and sees it through, unless `--no-wait` says to leave it there. */
  protected async runJob(
    request: JobRequest,
    result: (job: JobStatus, client: Client) => Promise<string> | string,
    onStarted: (client: Client, job: JobStatus) => Promise<void> = async () => undefined,
  ): Promise<void> {
    const flags = this.flags as { readonly 'no-wait'?: boolean; readonly 'dry-run'?: boolean };
    const noWait = flags['no-wait'] === true;
    await this.withClient(async (client) => {
      if (flags['dry-run'] === true) {
        await this.printJob(await client.admin.previewJob(request));
        return;
      }
      const started = await client.admin.startJob(request);
      await onStarted(client, started);
      if (noWait) {
        await this.printJob(started);
        return;
      }
      const job = await this.follow(client, started);
      const text = await result(job, client);
      await this.print({ job }, { text: () => text });
    });
  }

  protected async printJob(job: JobStatus): Promise<void> {
    const table = await this.table();
    await this.print({ job }, { table: () => jobsTable(table, [job]) });
  }

  /**
   * Resolves when the job is done; rejects CONFLICT when it failed or was cancelled. `then`: the
   * command that does the rest, when the job is not all of it.
   */
  protected async follow(
    client: Client,
    started: JobStatus,
    then: string | null = null,
  ): Promise<JobStatus> {
    const shows = process.stderr.isTTY === true && !this.structured;
    const stopListening = onSignal(started.id, then, shows);
    const waitMs = shows ? TERMINAL_WAIT_MS : SCRIPT_WAIT_MS;
    try {
      let job = started;
      while (!isFinished(job)) {
        if (shows) rewrite(progressLine(job));
        job = await this.#patiently(() => client.admin.watchJob(started.id, waitMs));
      }
      return mustBeDone(job);
    } catch (thrown) {
      if (!(thrown instanceof RkvError) || !thrown.retryable) throw thrown;
      const watch = `rkv job watch ${started.id}`;
      const hint = then === null ? watch : `${watch} && ${then}`;
      throw new RkvError(thrown.code, `job ${started.id} goes on, but ${thrown.message}`, { hint });
    } finally {
      if (shows) rewrite('');
      stopListening();
    }
  }

  /** The job as it stands, to follow it from there. */
  protected find(client: Client, id: number): Promise<JobStatus> {
    return this.#patiently(() => client.admin.watchJob(id, 1));
  }

  /** Nodes may die and come back meanwhile: only a silence of the whole time-out ends the wait. */
  async #patiently(look: () => Promise<JobStatus>): Promise<JobStatus> {
    const giveUp = performance.now() + this.timeoutMs;
    for (;;) {
      try {
        return await look();
      } catch (thrown) {
        if (!(thrown instanceof RkvError) || !thrown.retryable || performance.now() >= giveUp)
          throw thrown;
      }
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }
}

/** For `catch`: that something is not there is returned, all else goes on being thrown. */
export function unlessAbsent(thrown: unknown): RkvError {
  if (thrown instanceof RkvError && thrown.code === 'NOT_FOUND') return thrown;
  throw thrown;
}

function mustBeDone(job: JobStatus): JobStatus {
  if (job.state === 'done') return job;
  const why = job.state === 'cancelled' ? 'was cancelled' : `failed: ${job.error}`;
  throw new RkvError('CONFLICT', `job ${job.id} ${why}`);
}

/** One line that is written over itself. */
function rewrite(line: string): void {
  const columns = process.stderr.columns ?? 80;
  process.stderr.write(`\r\u001b[K${line.slice(0, columns - 1)}`);
}

/** Who stops waiting is told that the job does not. Returns how to stop listening. */
function onSignal(id: number, then: string | null, shows: boolean): () => void {
  const handlers = Object.entries(TERMINATION_SIGNALS).map(([signal, code]) => {
    const handler = (): void => {
      if (shows) rewrite('');
      const rest = then === null ? '' : `; then run again: ${then}`;
      const line = `job ${id} goes on; to watch it: rkv job watch ${id}${rest}`;
      process.stderr.write(`${line}\n`, () => process.exit(code));
    };
    process.once(signal, handler);
    return () => void process.removeListener(signal, handler);
  });
  return () => {
    for (const stop of handlers) stop();
  };
}

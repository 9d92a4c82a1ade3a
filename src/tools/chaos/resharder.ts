/**
 * Runs splits, merges, moves and leader transfers one at a time while faults are injected.
 * Rejections and timeouts are expected under faults and do not fail the run.
 */

import type { AdminClient } from '../../client/admin.js';
import { toRkvError } from '../../common/errors.js';
import { isFinished, type JobRequest, type JobStatus } from '../../common/jobs.js';
import { createPrng, type Prng } from '../../common/prng.js';
import { chooseReshard, RESHARD_KINDS, type Reshard, type ReshardKind } from './reshard-plan.js';

const PAUSE_MS = 200;
const WATCH_TIMEOUT_MS = 500;
/** How long the last job may take once all faults have ended. */
const STOP_TIMEOUT_MS = 10_000;

export interface ReshardCounts {
  readonly done: number;
  /** Operations that were rejected, failed or have an unknown outcome. */
  readonly failed: number;
}

export type Reshards = Readonly<Record<ReshardKind, ReshardCounts>>;

type Admin = Pick<AdminClient, 'status' | 'startJob' | 'watchJob' | 'cancelJob' | 'transferLeader'>;

export class Resharder {
  readonly #admin: Admin;
  readonly #prng: Prng;
  readonly #log: (message: string) => void;
  readonly #counts = new Map<ReshardKind, { done: number; failed: number }>(
    RESHARD_KINDS.map((kind) => [kind, { done: 0, failed: 0 }]),
  );
  #work: Promise<void> = Promise.resolve();
  /** When to cancel the current job. Infinite until `stop` is called. */
  #deadline = Number.POSITIVE_INFINITY;

  constructor(admin: Admin, seed: number, log: (message: string) => void) {
    this.#admin = admin;
    this.#prng = createPrng(seed);
    this.#log = log;
  }

  get counts(): Reshards {
    return Object.fromEntries(this.#counts) as Reshards;
  }

  start(): void {
    this.#work = this.#run();
  }

  /** Starts no more jobs. Resolves when the current one has finished or been canceled. */
  async stop(): Promise<void> {
    this.#deadline = Math.min(this.#deadline, performance.now() + STOP_TIMEOUT_MS);
    await this.#work;
  }

  async #run(): Promise<void> {
    while (this.#deadline === Number.POSITIVE_INFINITY) {
      const next = await this.#choose();
      if (next !== null) {
        const isDone = await this.#execute(next).catch((error: unknown) => {
          this.#log(`${next.kind}: ${toRkvError(error).message}`);
          return false;
        });
        const counts = this.#counts.get(next.kind);
        if (counts !== undefined) counts[isDone ? 'done' : 'failed'] += 1;
      }
      await pause();
    }
  }

  async #choose(): Promise<Reshard | null> {
    const status = await this.#admin.status().catch(() => null);
    return status === null ? null : chooseReshard(this.#prng, status);
  }

  async #execute(next: Reshard): Promise<boolean> {
    this.#log(describe(next));
    if (next.kind === 'transfer') {
      await this.#admin.transferLeader(next.shard, next.to);
      return true;
    }
    return (await this.#runJob(next)).state === 'done';
  }

  async #runJob(request: JobRequest): Promise<JobStatus> {
    let job = await this.#admin.startJob(request);
    while (!isFinished(job)) {
      if (performance.now() > this.#deadline) return this.#admin.cancelJob(job.id);
      // The queried node may have been killed; the job continues regardless.
      const latest = await this.#admin.watchJob(job.id, WATCH_TIMEOUT_MS).catch(pause);
      if (latest !== undefined) job = latest;
    }
    return job;
  }
}

const pause = (): Promise<undefined> =>
  new Promise((resolve) => setTimeout(() => resolve(undefined), PAUSE_MS));

function describe(next: Reshard): string {
  switch (next.kind) {
    case 'split':
      return `splitting shard ${next.shard}`;
    case 'merge':
      return `merging shard ${next.source} into ${next.target}`;
    case 'move':
      return `moving shard ${next.shard} from node ${next.from} to ${next.to}`;
    case 'transfer':
      return `transferring leadership of shard ${next.shard} to node ${next.to}`;
  }
}

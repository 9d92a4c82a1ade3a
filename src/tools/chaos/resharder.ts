/**
 * Splits, merges, moves and transfers beside the faults, one after the other, each seen through.
 * What nodes refuse or forget to answer while they are hit is no failure: the next is drawn.
 */

import type { AdminClient } from '../../client/admin.js';
import { toRkvError } from '../../common/errors.js';
import { isFinished, type JobRequest, type JobStatus } from '../../common/jobs.js';
import { createPrng, type Prng } from '../../common/prng.js';
import { drawReshard, RESHARD_KINDS, type Reshard, type ReshardKind } from './reshard-plan.js';

const PAUSE_MS = 200;
const LOOK_MS = 500;
/** With all faults over a job has so long to end. */
const END_MS = 10_000;

export interface ReshardCounts {
  readonly done: number;
  /** Refused, failed, or nobody knows. */
  readonly vain: number;
}

export type Reshards = Readonly<Record<ReshardKind, ReshardCounts>>;

type Admin = Pick<AdminClient, 'status' | 'startJob' | 'watchJob' | 'cancelJob' | 'transferLeader'>;

export class Resharder {
  readonly #admin: Admin;
  readonly #prng: Prng;
  readonly #say: (sentence: string) => void;
  readonly #counts = new Map<ReshardKind, { done: number; vain: number }>(
    RESHARD_KINDS.map((kind) => [kind, { done: 0, vain: 0 }]),
  );
  #work: Promise<void> = Promise.resolve();
  /** When nothing is waited for any more; infinite while it runs. */
  #until = Number.POSITIVE_INFINITY;

  constructor(admin: Admin, seed: number, say: (sentence: string) => void) {
    this.#admin = admin;
    this.#prng = createPrng(seed);
    this.#say = say;
  }

  get counts(): Reshards {
    return Object.fromEntries(this.#counts) as Reshards;
  }

  start(): void {
    this.#work = this.#run();
  }

  /** Begins nothing more; resolves when the last job is over, or was cancelled. */
  async stop(): Promise<void> {
    this.#until = Math.min(this.#until, performance.now() + END_MS);
    await this.#work;
  }

  async #run(): Promise<void> {
    while (this.#until === Number.POSITIVE_INFINITY) {
      const next = await this.#draw();
      if (next !== null) {
        const isDone = await this.#change(next).catch((error: unknown) => {
          this.#say(`${next.kind}: ${toRkvError(error).message}`);
          return false;
        });
        const counts = this.#counts.get(next.kind);
        if (counts !== undefined) counts[isDone ? 'done' : 'vain'] += 1;
      }
      await pause();
    }
  }

  async #draw(): Promise<Reshard | null> {
    const status = await this.#admin.status().catch(() => null);
    return status === null ? null : drawReshard(this.#prng, status);
  }

  async #change(next: Reshard): Promise<boolean> {
    this.#say(describe(next));
    if (next.kind === 'transfer') {
      await this.#admin.transferLeader(next.shard, next.to);
      return true;
    }
    return (await this.#seeThrough(next)).state === 'done';
  }

  async #seeThrough(request: JobRequest): Promise<JobStatus> {
    let job = await this.#admin.startJob(request);
    while (!isFinished(job)) {
      if (performance.now() > this.#until) return this.#admin.cancelJob(job.id);
      // Who was asked may just have been killed; the job goes on.
      const seen = await this.#admin.watchJob(job.id, LOOK_MS).catch(pause);
      if (seen !== undefined) job = seen;
    }
    return job;
  }
}

const pause = (): Promise<undefined> =>
  new Promise((resolve) => setTimeout(() => resolve(undefined), PAUSE_MS));

function describe(next: Reshard): string {
  switch (next.kind) {
    case 'split':
      return `shard ${next.shard} is split`;
    case 'merge':
      return `shard ${next.source} is merged into ${next.target}`;
    case 'move':
      return `shard ${next.shard} moves from node ${next.from} to ${next.to}`;
    case 'transfer':
      return `node ${next.to} shall lead shard ${next.shard}`;
  }
}

/**
 * Finishes transactions: resolves their intents and then deletes their commit markers. The coordinator
 * does this once, and shard leaders repeat it for whatever outlives its lease.
 *
 * @see docs/internals/transactions.md
 */

import { assert } from '../../common/assert.js';
import type { Timer } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { EpochMs, MonoMs } from '../../common/time.js';
import type { ChunkLock, Intent } from '../../kv/entry/intent.js';
import type { BucketItem, OperationResults, WeightedItem } from '../../kv/operation.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import type { OperationClient } from '../router/operation-client.js';
import type { Routing } from '../router/routing-table.js';
import {
  FORGET_DELAY_MS,
  MARKER_GRACE_MS,
  RESOLVE_TIMEOUT_MS,
  RESOLVES_IN_FLIGHT,
  SWEEP_INTERVAL_MS,
} from './limits.js';

/** Returns whether the work succeeded. If a shard is unavailable, recovery repeats it later. */
const succeeds = (work: Promise<void>): Promise<boolean> =>
  work.then(
    () => true,
    (error: unknown) => (error instanceof RkvError ? false : Promise.reject(error)),
  );

const toItems = (buckets: Iterable<number>): BucketItem[] =>
  Array.from(buckets, (bucket) => ({ bucket }));

/** Whether recovery should take over the attempt that has these intents and markers in a shard. */
function isAbandoned(intents: readonly Intent[], now: EpochMs): boolean {
  const graceMs = intents.every(({ state }) => state === 'committed') ? MARKER_GRACE_MS : 0;
  return intents.every(({ expiresAt }) => expiresAt + graceMs <= now);
}

export class Resolver {
  readonly #routing: Routing;
  readonly #operations: OperationClient;
  readonly #toForget: { bucket: number; id: string }[] = [];
  /** Set while `#toForget` is not empty. */
  #forgetting: { readonly since: MonoMs; readonly timer: Timer } | null = null;
  /** IDs of the transactions that are being recovered. */
  readonly #recovering = new Set<string>();

  constructor(routing: Routing, operations: OperationClient) {
    this.#routing = routing;
    this.#operations = operations;
  }

  /**
   * Applies the writes of an attempt that every participant has prepared.
   *
   * @param participants - Must be complete. The markers are deleted next, and recovery would then
   *   abort an intent that was left out.
   * @param progress - Set for a long command, whose client waits for this. Counts the applied chunks.
   * @returns Whether every shard has applied the writes.
   */
  async commit(
    id: string,
    participants: readonly WeightedItem[],
    progress?: { appliedChunks: number },
  ): Promise<boolean> {
    const { clock } = this.#routing;
    // Earlier markers are deleted in the log entries that this resolve needs anyway.
    if (this.#forgetting && clock.monotonic() - this.#forgetting.since >= FORGET_DELAY_MS.min)
      this.#forget();
    const items = participants.map(({ bucket, weight = 1 }) => ({ bucket, weight }));
    const buckets = await (progress === undefined
      ? this.#resolve(id, true, items)
      : this.#commitChunks(id, items, progress));
    if (buckets === null) return false;
    this.#forgetting ??= {
      since: clock.monotonic(),
      timer: clock.after(FORGET_DELAY_MS.max, () => this.#forget()),
    };
    for (const bucket of buckets) this.#toForget.push({ bucket, id });
    return true;
  }

  /** Releases the locks of an attempt that can no longer commit. Returns whether every shard did. */
  async abort(id: string, buckets: Iterable<number>): Promise<boolean> {
    return (await this.#resolve(id, false, toItems(buckets))) !== null;
  }

  /**
   * Runs several loops of resolves at once. A resolve names no chunk, but takes the next ones in the leader's
   * proposed state, so the loops share the work. The success of any one loop proves the whole commit:
   *
   * 1. The loops A and B each send a resolve for the last chunk. A's takes it, and its answer is lost.
   * 2. B's finds no chunk, and ends the intent. Its entry follows A's in the log.
   * 3. B's answer is sent once its entry has been applied, and so A's has been too.
   */
  async #commitChunks(
    id: string,
    participants: readonly WeightedItem[],
    progress: { appliedChunks: number },
  ): Promise<number[] | null> {
    const loops = Array.from({ length: RESOLVES_IN_FLIGHT }, () =>
      this.#resolve(id, true, participants, progress),
    );
    return (await Promise.all(loops)).find((buckets) => buckets !== null) ?? null;
  }

  /** Sends resolves until no chunk is left. Returns a bucket of each shard, or null if one failed. */
  async #resolve(
    id: string,
    isCommit: boolean,
    participants: readonly WeightedItem[],
    progress?: { appliedChunks: number },
  ): Promise<number[] | null> {
    const finished: number[] = [];
    for (let items = participants; items.length > 0;) {
      const unfinished: WeightedItem[] = [];
      const sent = this.#operations.send(
        { kind: 'resolve', id, isCommit, isAwaited: progress && true, items },
        {
          deadline: this.#deadline(),
          onResult: (result, own) => {
            if (result === null) finished.push((own[0] as BucketItem).bucket);
            else {
              unfinished.push(...own);
              if (progress) progress.appliedChunks += result.endedChunks;
            }
          },
        },
      );
      if (!(await succeeds(sent))) return null;
      items = unfinished;
    }
    return finished;
  }

  /**
   * Finds out whether an attempt has committed, and finishes it accordingly. Does nothing if that
   * depends on an unavailable shard.
   *
   * @param mayCommit - False if `buckets` may be only some of the participants.
   */
  async recover(id: string, buckets: Iterable<number>, mayCommit = true): Promise<void> {
    if (this.#recovering.has(id)) return;
    this.#recovering.add(id);
    try {
      const items = toItems(buckets);
      const states = new Set<OperationResults['inquire']>();
      let answeredBuckets = 0;
      const onResult = (state: OperationResults['inquire'], own: readonly BucketItem[]): void => {
        states.add(state);
        answeredBuckets += own.length;
      };
      const inquiry = this.#operations.send(
        { kind: 'inquire', id, items },
        { deadline: this.#deadline(), onResult },
      );
      const hasAllAnswers = await succeeds(inquiry);
      assert(
        !hasAllAnswers || answeredBuckets === items.length,
        'recovery must hear from every participant',
      );
      const { recoveries } = this.#routing.metrics;
      if (states.has('committed') || (hasAllAnswers && !states.has('missing'))) {
        if (mayCommit && (await this.commit(id, items))) recoveries.committed++;
      } else if (states.has('missing') && (await this.abort(id, buckets))) recoveries.aborted++;
    } finally {
      this.#recovering.delete(id);
    }
  }

  /** Periodically looks for abandoned transactions in the shards that this node leads. */
  startRecovery({ replicas }: Pick<RaftStore, 'replicas'>): { stop(): void } {
    const sweep = (): void => {
      timer = this.#routing.clock.after(SWEEP_INTERVAL_MS, sweep);
      for (const replica of replicas.values()) {
        const locks = replica.isLeader && !replica.unavailable && replica.stateMachine?.locks;
        if (!locks) continue;
        const now = this.#routing.clusterNow();
        const hasExpired = ({ expiresAt }: ChunkLock): boolean => expiresAt <= now;
        for (const [id, intents] of locks.intents)
          if (isAbandoned(intents, now)) void this.recover(id, (intents[0] as Intent).participants);
        // A running command renews only its grant, and not the leases of its chunks.
        for (const [id, chunks] of locks.chunks)
          if (!locks.intents.has(id) && !replica.holdsGrant(id) && chunks.every(hasExpired))
            void this.recover(id, new Set(chunks.map(({ bucket }) => bucket)), false);
      }
    };
    let timer = this.#routing.clock.after(SWEEP_INTERVAL_MS, sweep);
    return { stop: () => timer.cancel() };
  }

  #forget(): void {
    this.#forgetting?.timer.cancel();
    this.#forgetting = null;
    const items = this.#toForget.splice(0);
    void succeeds(this.#operations.send({ kind: 'forget', items }, { deadline: this.#deadline() }));
  }

  #deadline(): MonoMs {
    return (this.#routing.clock.monotonic() + RESOLVE_TIMEOUT_MS) as MonoMs;
  }
}

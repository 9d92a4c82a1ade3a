/**
 * Finishes transactions: resolves their intents and then deletes their commit markers. The coordinator
 * does this once, and shard leaders repeat it for whatever outlives its lease.
 *
 * @see docs/internals/transactions.md
 */

import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/ids.js';
import type { Intent } from '../../kv/locks/intent.js';
import type { BucketItem, OperationResults, WeightedItem } from '../../kv/operation.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import type { OperationClient } from '../router/operation-client.js';
import type { Routing } from '../router/types.js';

const STEP_TIMEOUT_MS = 2_000;
/** Markers are deleted in batches, but soon, so that a flush finds few of them. */
const FORGET_DELAY_MS = 20;
const SWEEP_INTERVAL_MS = 250;

/** Returns whether the work succeeded. If a shard is unavailable, recovery repeats it later. */
const succeeds = (work: Promise<void>): Promise<boolean> =>
  work.then(
    () => true,
    (error: unknown) => (error instanceof RkvError ? false : Promise.reject(error)),
  );

const toItems = (buckets: Iterable<number>): BucketItem[] =>
  Array.from(buckets, (bucket) => ({ bucket }));

export class Resolver {
  readonly #routing: Routing;
  readonly #operations: OperationClient;
  readonly #toForget: { bucket: number; id: string }[] = [];
  /** IDs of the transactions that are being recovered. */
  readonly #recovering = new Set<string>();

  constructor(routing: Routing, operations: OperationClient) {
    this.#routing = routing;
    this.#operations = operations;
  }

  /**
   * Applies the writes of an attempt that every participant has prepared.
   *
   * @param participants - All of them, or an intent could be left without a marker to vouch for it.
   * @returns Whether every shard did.
   */
  async commit(id: string, participants: readonly WeightedItem[]): Promise<boolean> {
    const items = participants.map(({ bucket, weight = 1 }) => ({ bucket, weight }));
    const markers: { bucket: number; id: string }[] = [];
    const resolved = this.#operations.send(
      { kind: 'resolve', id, isCommit: true, items },
      {
        deadline: this.#deadline(),
        onResult: (_, [first]) => markers.push({ bucket: (first as BucketItem).bucket, id }),
      },
    );
    if (!(await succeeds(resolved))) return false;
    if (this.#toForget.length === 0)
      this.#routing.clock.after(FORGET_DELAY_MS, () => this.#forget());
    this.#toForget.push(...markers);
    return true;
  }

  /** Releases the locks of an attempt that can no longer commit. Returns whether every shard did. */
  abort(id: string, buckets: Iterable<number>): Promise<boolean> {
    const abort = { kind: 'resolve', id, isCommit: false, items: toItems(buckets) } as const;
    return succeeds(this.#operations.send(abort, { deadline: this.#deadline() }));
  }

  /**
   * Finds out whether an attempt has committed, and finishes it accordingly. Does nothing if that
   * depends on an unavailable shard.
   *
   * @param isComplete - False if `buckets` may be only some of the participants.
   */
  async recover(
    id: string,
    buckets: Uint8Array | readonly number[],
    isComplete = true,
  ): Promise<void> {
    if (this.#recovering.has(id)) return;
    this.#recovering.add(id);
    const items = toItems(buckets);
    const states = new Set<OperationResults['inquire']>();
    const hasAllAnswers = await succeeds(
      this.#operations.send(
        { kind: 'inquire', id, items },
        { deadline: this.#deadline(), onResult: (state) => states.add(state) },
      ),
    );
    const { recoveries } = this.#routing.metrics;
    if (states.has('committed') || (hasAllAnswers && !states.has('missing'))) {
      if (isComplete && (await this.commit(id, items))) recoveries.committed++;
    } else if (states.has('missing') && (await this.abort(id, buckets))) recoveries.aborted++;
    this.#recovering.delete(id);
  }

  /** Periodically looks for abandoned transactions in the shards that this node leads. */
  startRecovery({ replicas }: Pick<RaftStore, 'replicas'>): { stop(): void } {
    const sweep = (): void => {
      timer = this.#routing.clock.after(SWEEP_INTERVAL_MS, sweep);
      for (const { isLeader, unavailable, stateMachine } of replicas.values())
        if (isLeader && !unavailable)
          for (const intents of stateMachine?.locks.intents.values() ?? []) this.#check(intents);
    };
    let timer = this.#routing.clock.after(SWEEP_INTERVAL_MS, sweep);
    return { stop: () => timer.cancel() };
  }

  /** @param intents - Those of one attempt in one shard. */
  #check(intents: readonly Intent[]): void {
    const now = this.#routing.clusterNow();
    if (intents.some(({ expiresAt }) => now < expiresAt)) return;
    const prepared = intents.find(({ state }) => state !== 'staged');
    const { id } = intents[0] as Intent;
    if (prepared !== undefined) void this.recover(id, prepared.participants);
    else void this.recover(id, [...new Set(intents.flatMap(({ buckets }) => buckets))], false);
  }

  #forget(): void {
    const items = this.#toForget.splice(0);
    void succeeds(this.#operations.send({ kind: 'forget', items }, { deadline: this.#deadline() }));
  }

  #deadline(): MonoMs {
    return (this.#routing.clock.monotonic() + STEP_TIMEOUT_MS) as MonoMs;
  }
}

/**
 * An attempt that reads without locks. It reads its keys, and after the handler has run, `validate` reads
 * them again. If none has changed, they all had these values at one moment between the two reads.
 *
 * The first read takes one of two forms:
 *
 * - Usually it is a plain read. In mode `local-read`, the nearest replicas answer without asking a
 *   quorum, since the validation has the consistency that the client asked for.
 * - If this node lacks a replica of some shard, both reads would cross the network. The first one then has
 *   the requested consistency and reports when the keys last changed, which often makes the second
 *   unnecessary. This is a *one-round read*.
 *
 * @see docs/internals/transactions.md, "Read-only requests"
 */

import { must } from '../../common/assert.js';
import type { MonoMs } from '../../common/time.js';
import { firstExpiry } from '../../kv/handler/source.js';
import type {
  OperationOf,
  OperationResults,
  ReadItem,
  ReadItemResult,
} from '../../kv/operation.js';
import type { Revision } from '../../shard/ids.js';
import { UNCONFIRMED } from '../router/replica-selector.js';
import {
  type AcquireFetch,
  Attempt,
  type AttemptDeps,
  type FetchedData,
  ResultsByItem,
} from './attempt.js';
import { AttemptClock } from './attempt-clock.js';
import type { Access, Fetched, RemoteSource } from './remote-source.js';
import { CONFLICT, type Transaction } from './transaction.js';

type ReadKeys = OperationOf<'read-keys'>;
type ReadAnswer = OperationResults['read-keys'];

export class OptimisticAttempt extends Attempt {
  protected readonly time: AttemptClock;
  /** By bucket, the lowest revision of its shard at which any of its keys was read. */
  readonly #readAt = new Map<number, Revision>();
  /** After a one-round read: how many of its keys were already unchanged, and the first expiry of those. */
  #unchanged: { keyCount: number; firstExpiry: number } | null = null;

  constructor(deps: AttemptDeps, txn: Transaction, nextDeadline: () => MonoMs) {
    super(deps, txn, nextDeadline);
    this.time = new AttemptClock({
      // The log time of an idle replica may be old.
      notBefore: deps.routing.clusterNow(),
      takesLocks: false,
      staging: 'none',
      horizonMs: 0,
    });
  }

  fetchLocally(item: ReadItem, access: Access, stableUntil: number): Fetched | null {
    if (this.txn.mode.kind !== 'local-read' || this.failure !== null) return null;
    const items = [item];
    const shard = this.localShard(item.bucket);
    const answer = shard?.readNow({ kind: 'read-keys', onLocked: 'wait', items });
    const [result] = answer ? this.#onAnswer(answer, items) : [];
    if (result === undefined) return null;
    if (access === 'acquire') {
      this.time.onObserved(stableUntil);
      this.#onAcquired(items, [result]);
    }
    return this.toFetched({ results: [result] });
  }

  /** Polling a shard's log time takes a grant, so this attempt gives up instead of waiting. */
  async awaitLogTimes(): Promise<void> {
    if (this.failure === null && this.time.isAheadOfShards()) this.fail(CONFLICT);
  }

  /** Fails the attempt if a key that the handler opened has changed, expired or been locked for writing. */
  async validate(source: RemoteSource): Promise<void> {
    if (this.#isKnownSnapshot(source)) return;
    const operation: ReadKeys = {
      kind: 'read-keys',
      onLocked: 'fail',
      items: source.openedKeys().map(({ id, bucket }) => ({
        bucket,
        key: id,
        maxValueBytes: 0,
        readAt: must(this.#readAt.get(bucket), 'an acquired bucket'),
      })),
    };
    const check = (answer: ReadAnswer, items: readonly ReadItem[]): void => {
      const buckets = [...new Set(items.map(({ bucket }) => bucket))];
      const isValid =
        answer?.results.every(({ snapshot }, i) =>
          source.isUnchanged((items[i] as ReadItem).key, snapshot),
        ) && buckets.every((bucket) => answer.logTime < this.time.validUntil(bucket, false));
      if (!isValid) this.fail(CONFLICT);
    };
    const { read } = this.txn.request;
    await this.send(operation, check, { read, prefersLeader: this.#unchanged !== null });
  }

  protected async acquire(fetch: AcquireFetch): Promise<FetchedData> {
    const { items } = fetch;
    const isStart = fetch.kind === 'start';
    if (isStart && fetch.queries.length > 0) return this.query();
    const isOneRound = isStart && this.#prefersOneRound(items);
    const results = await (isOneRound ? this.#readInOneRound(items) : this.reread(items));
    if (this.failure !== null) return null;
    this.#onAcquired(items, results);
    return { results };
  }

  /** The plain read, which also acquires keys. */
  protected async reread(items: readonly ReadItem[]): Promise<ReadItemResult[]> {
    const { read } = this.txn.request;
    const isLocal = this.txn.mode.kind === 'local-read';
    const results = new ResultsByItem();
    await this.send<ReadKeys>(
      { kind: 'read-keys', onLocked: 'wait', items },
      (answer, own) => results.add(own, this.#onAnswer(answer, own)),
      {
        // Validation confirms the read later. A follower read must keep its own routing.
        read: isLocal && read.kind !== 'follower' ? UNCONFIRMED : read,
        tryLocally: (part) =>
          (isLocal && this.localShard(part.items[0]?.bucket ?? 0)?.readNow(part)) || null,
      },
    );
    return results.inOrderOf(items);
  }

  /** Validation cannot detect a phantom, so a query needs an attempt with locks. */
  protected async query(): Promise<null> {
    return this.fail(CONFLICT);
  }

  protected grantToken(): undefined {
    return undefined;
  }

  /** With a replica of every shard, the plain read is free, and the validation is the only round. */
  #prefersOneRound(items: readonly ReadItem[]): boolean {
    return this.txn.needsSnapshot && items.some(({ bucket }) => this.localShard(bucket) === null);
  }

  /** Reads with the requested consistency, and counts the keys that had their values before it began. */
  async #readInOneRound(items: readonly ReadItem[]): Promise<ReadItemResult[]> {
    const unchanged = { keyCount: 0, firstExpiry: Infinity };
    this.#unchanged = unchanged;
    const areUnchanged = this.deps.revisions.beginRead(items);
    const results = new ResultsByItem();
    await this.send<ReadKeys>(
      { kind: 'read-keys', onLocked: 'wait', reportsChanges: true, items },
      (answer, own) => {
        const ownResults = this.#onAnswer(answer, own);
        results.add(own, ownResults);
        if (!areUnchanged(answer, own)) return;
        unchanged.keyCount += own.length;
        for (const { snapshot } of ownResults)
          unchanged.firstExpiry = Math.min(unchanged.firstExpiry, firstExpiry(snapshot));
      },
      { read: this.txn.request.read, prefersLeader: true },
    );
    return results.inOrderOf(items);
  }

  /** Whether a one-round read has shown that all keys had their values at the moment when it began. */
  #isKnownSnapshot(source: RemoteSource): boolean {
    return (
      // The counts differ if a shard has reported a change, or the handler has opened another key.
      this.#unchanged?.keyCount === source.keyCount &&
      this.#unchanged.firstExpiry > this.time.now &&
      !source.hasReadTime
    );
  }

  /** Records one shard's answer, which is null if a key stayed locked. Returns a result per item, or none. */
  #onAnswer(answer: ReadAnswer, items: readonly ReadItem[]): readonly ReadItemResult[] {
    if (answer === null) {
      this.fail(CONFLICT);
      return [];
    }
    const { logTime, revision = 0 } = answer;
    for (const { bucket } of items) {
      this.time.onLogTime(bucket, logTime);
      const lowest = Math.min(this.#readAt.get(bucket) ?? Infinity, revision);
      this.#readAt.set(bucket, lowest as Revision);
    }
    return answer.results;
  }

  #onAcquired(items: readonly ReadItem[], results: readonly ReadItemResult[]): void {
    for (const [i, { bucket }] of items.entries())
      this.time.onKey(bucket, (results[i] as ReadItemResult).snapshot, false);
    // For the rules of time, the first read of a key takes the place of its lock.
    this.time.onLocked(false);
  }
}

/**
 * An attempt that reads keys in several shards without locks (optimistic concurrency control).
 *
 * Shards have no common timestamp at which to read, so the attempt reads its keys twice: once for the
 * handler, and again in `validate`. If no key has changed, they all had these values at one moment
 * between the two reads. For example, `a` and `b` are in different shards, and both are 0:
 *
 * 1. The reader R, an `MGET a b`, reads `a` as 0.
 * 2. The writer W commits `MSET a 1 b 1`.
 * 3. R reads `b` as 1. The reply (0, 1) would show half of W.
 * 4. R validates. It finds that `a` has changed, or is still locked by W, whose write that shard has yet
 *    to apply. The attempt fails with a conflict, and `Transaction.next` starts another.
 *
 * The first read takes one of two forms:
 *
 * - A *plain read* leaves the proof to the validation. In mode `local-read`, the nearest replicas
 *   answer it without asking a quorum. A stale value does no harm, because the validation has the
 *   consistency that the client asked for, and would find that the key has changed.
 * - If this node lacks a replica of some shard, both reads would cross the network. A *one-round read*
 *   then tries to make the second one unnecessary. See `#readInOneRound`.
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

/** The keys of a one-round read that are known to have had their values when it began. */
interface UnchangedKeys {
  keyCount: number;
  /** The earliest expiry of these keys and their elements, in cluster time. Infinity if none expires. */
  firstExpiry: number;
}

export class OptimisticAttempt extends Attempt {
  protected readonly time: AttemptClock;
  /**
   * By bucket, the lowest revision of its shard at which any of its keys was read. A shard that is still
   * at that revision, and has no locks, can validate without looking at the keys.
   */
  readonly #readAt = new Map<number, Revision>();
  /** Null unless the attempt began with a one-round read. */
  #unchanged: UnchangedKeys | null = null;

  constructor(deps: AttemptDeps, txn: Transaction, nextDeadline: () => MonoMs) {
    super(deps, txn, nextDeadline);
    this.time = new AttemptClock({
      // A replica reports the time of its last log entry, which in an idle shard may be long ago. The
      // handler would then see keys alive that have expired since.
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
      // What the handler has read so far holds until `stableUntil`, when the first of it expires.
      this.time.onObserved(stableUntil);
      this.#onAcquired(items, [result]);
    }
    return this.toFetched({ results: [result] });
  }

  /**
   * Fails instead of waiting. Suppose that the handler has seen a key as expired at 100, while the key's
   * shard is only at 95. A `LockingAttempt` would poll that shard by renewing its locks. This attempt has
   * none to renew, so it leaves the wait to a retry.
   */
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
      if (!this.#confirms(answer, items, source)) this.fail(CONFLICT);
    };
    const { read } = this.txn.request;
    const wasOneRound = this.#unchanged !== null;
    await this.send(operation, check, { read, prefersLeader: wasOneRound });
  }

  protected async acquire(fetch: AcquireFetch): Promise<FetchedData> {
    const { items } = fetch;
    const isStart = fetch.kind === 'start';
    if (isStart && fetch.queries.length > 0) return this.query();
    const isOneRound = isStart && this.#prefersOneRound(items);
    const results = await (isOneRound ? this.#readInOneRound(items) : this.#readPlainly(items));
    if (this.failure !== null) return null;
    this.#onAcquired(items, results);
    return { results };
  }

  protected reread(items: readonly ReadItem[]): Promise<ReadItemResult[]> {
    return this.#readPlainly(items);
  }

  /**
   * Always fails, so that an attempt with range locks takes over. The validation reads only the keys that
   * the handler has opened, and would miss a key that was created after the listing (a phantom).
   */
  protected async query(): Promise<null> {
    return this.fail(CONFLICT);
  }

  protected grantToken(): undefined {
    return undefined;
  }

  // The first read.

  async #readPlainly(items: readonly ReadItem[]): Promise<ReadItemResult[]> {
    const { read } = this.txn.request;
    const isLocal = this.txn.mode.kind === 'local-read';
    const results = new ResultsByItem();
    await this.send<ReadKeys>(
      { kind: 'read-keys', onLocked: 'wait', items },
      (answer, own) => results.add(own, this.#onAnswer(answer, own)),
      {
        // Validation confirms the read later, so it needs no quorum now. A follower read keeps its mode,
        // because the client has asked to spare the leader, which the other mode might choose.
        read: isLocal && read.kind !== 'follower' ? UNCONFIRMED : read,
        tryLocally: (part) =>
          (isLocal && this.localShard(part.items[0]?.bucket ?? 0)?.readNow(part)) || null,
      },
    );
    return results.inOrderOf(items);
  }

  /** With a replica of every shard, the plain read is free, and the validation is the only round. */
  #prefersOneRound(items: readonly ReadItem[]): boolean {
    return this.txn.needsSnapshot && items.some(({ bucket }) => this.localShard(bucket) === null);
  }

  /**
   * Reads with the requested consistency, and counts the keys that already had their values at the
   * moment T at which the read began. What the node has learned from earlier reads serves as the first
   * of the two rounds. For example, with `a` in the shard A and `b` in the shard B:
   *
   * 1. From earlier answers, the node knows at T that A has reached revision 40, and B revision 70.
   * 2. A returns `a`, and reports that it has not changed since revision 35. So `a` was the same at
   *    revision 40, which is before T, and at the time of the answer, which is after T.
   * 3. B returns `b`, unchanged since revision 62. Both keys had these values at T, so the request takes
   *    effect at T and needs no validation.
   *
   * Had B reported revision 75, `b` might have been written after T, and `validate` would read again.
   *
   * @see docs/internals/transactions.md, "Reads in one round"
   */
  async #readInOneRound(items: readonly ReadItem[]): Promise<ReadItemResult[]> {
    const unchanged: UnchangedKeys = { keyCount: 0, firstExpiry: Infinity };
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

  /**
   * Records keys that were read for the first time, and moves the attempt's time up to that read.
   *
   * The validation shows that a key has not changed since its first read. It says nothing about the time
   * before, so the handler's time must not be earlier than that read. Otherwise this could happen:
   *
   * 1. The read-only script S calls TIME, and gets 100.
   * 2. At 110, another client deletes the key `k`.
   * 3. At 120, S reads `k` for the first time, and finds it missing.
   * 4. The validation succeeds, since `k` is still missing. S replies that `k` was missing at 100, which
   *    is false.
   *
   * A lock has the same gap: it protects a key only from the moment at which it is taken. So the read is
   * reported to `AttemptClock` as if it were a lock. In step 3, the clock then declares the run outdated,
   * and S runs again at 120. If the handler cannot tell the difference, its time simply advances.
   */
  #onAcquired(items: readonly ReadItem[], results: readonly ReadItemResult[]): void {
    for (const [i, { bucket }] of items.entries())
      this.time.onKey(bucket, (results[i] as ReadItemResult).snapshot, /* isStaged */ false);
    this.time.onLocked(/* coversAllShards */ false);
  }

  // The validation.

  /** Whether a one-round read has shown that all keys had their values at the moment T when it began. */
  #isKnownSnapshot(source: RemoteSource): boolean {
    return (
      // The counts differ if a shard has reported a change, or the handler has opened another key.
      this.#unchanged?.keyCount === source.keyCount &&
      // An expiry changes no revision, so a key that has expired may still have been alive at T.
      this.#unchanged.firstExpiry > this.time.now &&
      // The handler's time can be later than T, and a key may have changed in between.
      // (`hasReadTime` means that the handler has asked for the time, as TTL does.)
      !source.hasReadTime
    );
  }

  /** Whether one shard's answer to the validation shows that its keys are as the handler saw them. */
  #confirms(answer: ReadAnswer, items: readonly ReadItem[], source: RemoteSource): boolean {
    // A key is locked for writing, by a transaction that may have committed already.
    if (answer === null) return false;
    // There are no results if the whole shard is unchanged. See `#readAt`.
    const areUnchanged = answer.results.every(({ snapshot }, i) =>
      source.isUnchanged((items[i] as ReadItem).key, snapshot),
    );
    if (!areUnchanged) return false;
    // What the handler saw alive must not have expired since.
    const buckets = [...new Set(items.map(({ bucket }) => bucket))];
    return buckets.every(
      (bucket) => answer.logTime < this.time.validUntil(bucket, /* hasWrites */ false),
    );
  }
}

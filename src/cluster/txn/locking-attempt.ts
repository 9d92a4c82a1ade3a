/**
 * An attempt that locks what it reads, and holds the locks until it is decided (two-phase locking). Every
 * cross-shard write is one, and so is a read whose optimistic attempts have failed. So is every *long
 * command*, whose handler takes too long for the event loop and runs in a worker thread.
 *
 * Take the transaction T1, a `RENAME a b`, with `a` in the shard A and `b` in the shard B:
 *
 * 1. **Lock.** T1 asks both leaders to lock and read its keys. Each leader keeps T1's locks in memory, as
 *    a *grant*, and returns a *token* that identifies it. The handler then runs on this node.
 * 2. **Stage.** T1 skips this step, like most attempts. Others log *chunks* before they prepare: the writes
 *    of a long command, which do not fit in one entry, or locks that must block readers (staged-locks.ts).
 * 3. **Prepare.** T1 sends each shard its writes and its token. The shard replaces the grant with an
 *    *intent* in its log. T1 has committed once both have done so, and there is no separate commit record.
 *    The `Resolver` then applies the writes and releases the locks.
 *
 * A grant is lost if the leader changes or its lease ends, and the token reveals that. Suppose that A
 * elects a new leader after step 1, and T2 overwrites `a`. T1 must not commit with the value that it has
 * read. The new leader has no grant with T1's token, so it refuses the prepare, and T1 is retried.
 *
 * A *bucket* is one of the 256 hash ranges of which shards consist. The attempt records its locks by
 * bucket, because shards can split and merge while it runs.
 *
 * This class runs the protocol. The decisions along the way are made elsewhere:
 *
 * - `LockingPolicy`: how reads, writes, long commands and retries differ in their locking.
 * - `AttemptClock`: the one instant that the handler sees, for `TIME` and for every expiry. `LockStart`
 *   explains how each new lock affects it.
 * - `DiskSpaceCheck`: whether the writes fit on the shards' disks.
 *
 * @see docs/internals/transactions.md
 */

import { errorReply } from '../../api/reply.js';
import { assert, must } from '../../common/assert.js';
import type { ByteKey } from '../../common/bytes.js';
import { sleep } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { EpochMs, MonoMs } from '../../common/time.js';
import { Phase } from '../../common/trace.js';
import type { Execution } from '../../kv/execution/execute.js';
import { ExpiryFilter } from '../../kv/expiry-filter.js';
import type { Growth } from '../../kv/growth.js';
import type { KeyQuery } from '../../kv/handler/source.js';
import type {
  LockItem,
  NewChunk,
  OperationOf,
  OperationResults,
  PrepareItem,
  ReadItem,
  ReadItemResult,
} from '../../kv/operation.js';
import type { Refusal } from '../../kv/participant/participant.js';
import type { Revision } from '../../shard/ids.js';
import { BUCKETS } from '../../shard/slot.js';
import {
  type AcquireFetch,
  Attempt,
  type AttemptDeps,
  type FetchedData,
  ResultsByItem,
} from './attempt.js';
import { AttemptClock, type RerunReason } from './attempt-clock.js';
import { DiskSpaceCheck } from './disk-space-check.js';
import { ALL_BUCKETS, runQuery } from './key-query.js';
import { LOG_TIME_BACKOFF, MAX_TOTAL_RANGES } from './limits.js';
import { LockedRanges, type NewRanges } from './locked-ranges.js';
import { chooseLockingPolicy, type LockingPolicy } from './locking-policy.js';
import {
  addReplies,
  addWrites,
  type PrepareDraft,
  refusalOutcome,
  toDatabaseEffects,
} from './prepare.js';
import type { Access, Fetched } from './remote-source.js';
import { planStagedLocks } from './staged-locks.js';
import { CONFLICT, type InDoubt, type Outcome, type Transaction } from './transaction.js';

export interface LockingOptions {
  /** Unique in the cluster. */
  readonly id: string;
  /**
   * Whether the prepare logs an intent and stores the reply. Otherwise it only confirms the grants. True for
   * a write. Also true for a long read at the start of a pipeline in doubt: an earlier try may have committed
   * the pipeline's writes, and only a prepare under the same request ID finds that try's reply.
   */
  readonly logsIntent: boolean;
  /** How long the attempt may last. The locks of keys that expire later are not worth staging. */
  readonly stagingHorizonMs: number;
  /** Where a long command's progress is counted. */
  readonly progress?: { lockedKeys: number; stagedChunks: number; appliedChunks: number };
  /** The deadline of the next operation before the prepare. */
  deadline(): MonoMs;
  /** Receives each page of a key query, and may call `fail`. */
  onListed(keys: readonly ByteKey[]): void;
}

interface LockRequest extends Partial<NewRanges> {
  readonly access: Access;
  /** Locked and read. */
  readonly keys?: readonly ReadItem[];
  /** Further buckets in which to get or renew a grant, although they hold none of the keys. */
  readonly buckets?: readonly number[];
}

interface LockedBucket {
  /** Identifies the grant. The buckets of one shard have the same one. */
  readonly token: string;
  /** The number of acquired keys, which estimates the work of the bucket's prepare. */
  keyCount: number;
}

/** The shards' answers to a prepare. A shard that gave none has set `Attempt.failure`. */
interface Votes {
  readonly refusals: Refusal[];
  preparedBuckets: number;
  /** Whether some try of the prepare got no answer, even if a later try did. */
  hasLostAnswer: boolean;
}

/**
 * The time from which a new lock counts.
 *
 * The attempt's time must not be before any of its locks. Suppose that a script reads the time 100, and
 * locks a missing key at 120. Another client may have deleted that key at 110, so the script must run
 * again at 120. But if the key has been unused since 90, a lock taken at 90 would have made no
 * difference. The lock is then *backdated* to 90, and the run stands.
 *
 * - `now`: the latest log time that the shards have reported. This is always safe.
 * - `last-use`: backdated to the time that each shard's leader reports. See `lastUse`.
 * - `range-lock`: the attempt's range locks already cover the keys, and have been counted.
 *
 * `fetchLocally` can improve on the first two, because a local leader also reports its last write.
 *
 * @see docs/internals/transactions.md, "Locks on missing keys"
 */
type LockStart = 'now' | 'last-use' | 'range-lock';

type LockAnswer = OperationResults['lock'];

const TOO_MANY_RANGES = errorReply(
  'LIMIT',
  `ERR a command can list keys in at most ${MAX_TOTAL_RANGES} separate ranges; nothing was written`,
);

/** A leader knows the last use only if all requested keys are missing. Otherwise it may be just now. */
const lastUse = ({ grant, logTime }: LockAnswer): EpochMs => grant?.unusedSince ?? logTime;

export class LockingAttempt extends Attempt {
  /** Whether a key query has got its range lock, and has begun to read. */
  hasStartedQuery = false;
  protected readonly time: AttemptClock;
  readonly #options: LockingOptions;
  readonly #policy: LockingPolicy;
  readonly #diskSpace: DiskSpaceCheck;

  /** The buckets in which a lock was granted. They are the participants of the prepare. */
  readonly #lockedBuckets = new Map<number, LockedBucket>();
  /** The buckets that `abort` releases. A lock request that got no answer may still have been granted. */
  readonly #requestedBuckets = new Set<number>();
  readonly #ranges = new LockedRanges();
  /** Null until the attempt has locked the keys that were known in advance. */
  #initialKeysLockedAt: MonoMs | null = null;
  #nextChunkSequence = 0;
  /** How many of the chunks the shards have confirmed. */
  #loggedChunks = 0;
  /** From the moment at which the prepare is sent, only the shards' votes decide the attempt. */
  #hasSentPrepare = false;

  constructor(deps: AttemptDeps, txn: Transaction, options: LockingOptions) {
    super(deps, txn, options.deadline);
    this.#options = options;
    this.#policy = chooseLockingPolicy(txn, options.logsIntent);
    this.#diskSpace = new DiskSpaceCheck(txn.request.work);
    this.time = new AttemptClock({
      // A leader answers a lock with its current time, so no other lower bound is needed.
      notBefore: 0 as EpochMs,
      takesLocks: true,
      staging: this.#policy.staging,
      horizonMs: options.stagingHorizonMs,
    });
  }

  // Step 1: locking and reading.

  fetchLocally(item: ReadItem, access: Access, stableUntil: number): Fetched | null {
    const shard = this.localShard(item.bucket);
    // Staging needs a log entry, so it cannot be synchronous.
    if (shard === null || this.#policy.staging !== 'none' || this.failure !== null) return null;
    const items = [item];
    const answer = shard.lockNow(this.#lockOperation(items, { ranges: [] }, access));
    if (!answer?.grant) return null;
    const [result] = this.#onLockAnswer(answer, items, access);
    if (!result || this.failure !== null) return null;
    if (access === 'acquire') {
      this.time.onObserved(stableUntil);
      this.#recordKey(item, result, /* isStaged */ false);
      const start = this.#lockStart(items);
      const lockedAt = start === 'last-use' ? lastUse(answer) : answer.logTime;
      // A local leader also reports the shard's last write, after which no key can have changed.
      if (start !== 'range-lock')
        this.#countLocksFrom(Math.min(lockedAt, answer.lastWriteAt) as EpochMs);
    }
    return this.toFetched({ results: [result] });
  }

  /** Extends the lease of the buckets' grants, and learns their shards' log times. */
  async renew(buckets: Iterable<number> = this.#lockedBuckets.keys()): Promise<void> {
    await this.#lock({ access: 'reread', buckets: [...buckets] });
  }

  protected async acquire(fetch: AcquireFetch): Promise<FetchedData> {
    const { items } = fetch;
    const { progress } = this.#options;
    const isStart = fetch.kind === 'start';
    const { results, lastUses } = await this.#lock({
      access: 'acquire',
      keys: items,
      // The primary bucket stores the reply, so it takes part even if the request has no key.
      buckets: isStart ? [this.txn.request.work.primaryBucket] : [],
      ...(isStart && this.#addRanges(fetch.queries)),
    });
    if (this.failure !== null) return null;
    const staged = this.#policy.staging === 'none' ? null : await this.#stageLocks(items, results);
    if (this.failure !== null) return null;
    if (progress) progress.lockedKeys += items.length;
    for (const [i, item] of items.entries())
      this.#recordKey(item, results[i] as ReadItemResult, staged?.has(item) ?? false);

    // Backdating the first locks could put the attempt's time before its request.
    const start = isStart ? 'now' : this.#lockStart(items, staged?.size);
    if (start === 'now') await this.#countLocksFromNow();
    else if (start === 'last-use') for (const usedAt of lastUses) this.#countLocksFrom(usedAt);
    if (isStart) this.#initialKeysLockedAt = this.deps.routing.clock.monotonic();
    return { results };
  }

  protected async reread(keys: readonly ReadItem[]): Promise<ReadItemResult[]> {
    return (await this.#lock({ access: 'reread', keys })).results;
  }

  /** Locks the query's range against phantoms, and then lists the keys that are alive at the attempt's time. */
  protected async query(query: KeyQuery): Promise<FetchedData> {
    if (!this.#ranges.coversQuery(query)) {
      await this.#lock({ access: 'acquire', ...this.#addRanges([query]) });
      await this.#countLocksFromNow();
    }
    if (this.failure !== null) return null;
    if (query.flush !== undefined) {
      // A flush lock cannot be staged, so readers would pass it. See rule 3 of `AttemptClock`.
      const needsKeyLocks = this.#policy.staging === 'all';
      return { listed: { keys: [], needsKeyLocks, expiresAt: Infinity } };
    }
    this.hasStartedQuery = true;
    const { deadline, onListed } = this.#options;
    const filter = new ExpiryFilter(this.time.now);
    this.txn.request.trace?.enter(Phase.scan);
    const result = await runQuery(this.deps.operations, query, filter, deadline, (keys) => {
      onListed(keys);
      return this.failure === null;
    });
    this.txn.request.trace?.enter(Phase.execution);
    if (!this.#policy.ignoresExpiry) this.time.onListing(filter.expiries);
    return { listed: { ...result, expiresAt: filter.expiries.firstListed } };
  }

  protected grantToken(bucket: number): string {
    return this.#lockedBucket(bucket).token;
  }

  /**
   * Sends a lock operation to each shard concerned.
   *
   * @returns Unless the attempt has failed: a result for each key, and each shard's `lastUse`.
   */
  async #lock({ access, keys = [], buckets = [], ranges = [], flushes }: LockRequest) {
    if (flushes !== undefined) await this.#awaitAllShards();
    const items: LockItem[] = [...keys];
    // Keys are hashed, so a range is locked in every bucket. An item without a key asks for a
    // grant in its bucket, which the first key's bucket gets anyway.
    for (const bucket of ranges.length > 0 ? Array(BUCKETS).keys() : buckets)
      if (bucket !== keys[0]?.bucket) items.push({ bucket });
    const operation = this.#lockOperation(items, { ranges, flushes }, access);
    const results = new ResultsByItem();
    const lastUses: EpochMs[] = [];
    const onAnswer = (answer: LockAnswer, own: readonly LockItem[]): void => {
      lastUses.push(lastUse(answer));
      results.add(own, this.#onLockAnswer(answer, own, access));
    };
    // A renewal runs in the background, so the slow log must not count its time.
    const isRenewal = access === 'reread' && keys.length === 0;
    const trace = isRenewal ? undefined : this.txn.request.trace;
    await this.send(operation, onAnswer, { isSequential: operation.waits, trace });
    return { results: results.inOrderOf(keys), lastUses };
  }

  /**
   * Waits until every shard has answered a read. A flush lock stops all writes to its database. If one
   * shard had no leader, each try of a flush would otherwise stall the other shards for a whole lease.
   */
  async #awaitAllShards(): Promise<void> {
    if (this.failure !== null) return;
    const read = { kind: 'count-keys', database: 0, buckets: ALL_BUCKETS } as const;
    await this.deps.operations.broadcast(read, this.nextDeadline()).catch((error: unknown) => {
      // A restore refuses the read. It is for the lock to say whether this request may go on.
      if (!(error instanceof RkvError) || error.code !== 'RESTORING') throw error;
    });
  }

  /** Also records the items' buckets for `abort`. */
  #lockOperation(
    items: readonly LockItem[],
    { ranges, flushes }: NewRanges,
    access: Access,
  ): OperationOf<'lock'> {
    // Other attempts wait for an intent in any order. That is free of deadlocks only because the intent's
    // own attempt takes no more locks.
    assert(!this.#hasSentPrepare, 'an attempt must not lock after its prepare');
    for (const { bucket } of items) this.#requestedBuckets.add(bucket);
    const { lockMode, restoreRole, isLong } = this.#policy;
    const isAcquiring = access === 'acquire';
    return {
      kind: 'lock',
      id: this.#options.id,
      leaseMs: this.txn.leaseMs,
      mode: lockMode,
      // `writer` is the default, and is not sent.
      role: restoreRole === 'writer' ? undefined : restoreRole,
      isLong: isLong || undefined,
      growsData: isAcquiring && this.#diskSpace.refusesLocksIfLow,
      ranges,
      flushes,
      items,
      waits: isAcquiring && this.#waitsForNextLock(),
      waitingSince: this.txn.waitingSince,
      maxWaitMs: this.#maxLockWaitMs(),
    };
  }

  #waitsForNextLock(): boolean {
    const { waitsFor } = this.#policy;
    return (
      waitsFor === 'all-locks' || (waitsFor === 'first-locks' && this.#initialKeysLockedAt === null)
    );
  }

  /**
   * A long command that has run for 3 s waits at most 3 s for another long command's lock. From then on,
   * waiting would cost more than starting over.
   */
  #maxLockWaitMs(): number | undefined {
    const startedAt = this.#initialKeysLockedAt;
    if (this.#policy.waitsFor !== 'all-locks' || startedAt === null) return undefined;
    return this.deps.routing.clock.monotonic() - startedAt;
  }

  /** Records one shard's answer. Returns a result per item, or none after a conflict. */
  #onLockAnswer(answer: LockAnswer, items: readonly LockItem[], access: Access) {
    const { logTime, grant } = answer;
    if (answer.disk !== undefined) this.#diskSpace.onReport(items, answer.disk);
    if (grant === null) {
      this.fail(CONFLICT);
      return [];
    }
    for (const { bucket } of items) this.#onGranted(bucket, grant.token, logTime);
    // The writes get a revision above that of each shard at the time when it granted a lock.
    if (access === 'acquire')
      this.revision = Math.max(this.revision, grant.revision + 1) as Revision;
    return grant.results;
  }

  #onGranted(bucket: number, token: string, logTime: EpochMs): void {
    this.time.onLogTime(bucket, logTime);
    const known = this.#lockedBuckets.get(bucket);
    if (known === undefined) this.#lockedBuckets.set(bucket, { token, keyCount: 0 });
    // Another token means another grant, so the bucket's earlier locks were lost.
    else if (known.token !== token) this.fail(CONFLICT);
  }

  #recordKey({ bucket }: ReadItem, { snapshot }: ReadItemResult, isStaged: boolean): void {
    this.#lockedBucket(bucket).keyCount++;
    if (!this.#policy.ignoresExpiry) this.time.onKey(bucket, snapshot, isStaged);
  }

  /** Returns the ranges that the queries need and that are not locked yet. */
  #addRanges(queries: readonly KeyQuery[]): NewRanges {
    const added = this.#ranges.add(queries, this.txn.request.authority);
    if (added.flushes !== undefined && this.txn.mayWaitForMark && this.deps.flushMarks.isNeeded)
      this.fail({ kind: 'needs-mark' });
    if (this.#ranges.size > MAX_TOTAL_RANGES)
      this.fail({ kind: 'stopped', reply: TOO_MANY_RANGES });
    return added;
  }

  #lockedBucket(bucket: number): LockedBucket {
    return must(this.#lockedBuckets.get(bucket), 'a locked bucket');
  }

  // The attempt's time. `AttemptClock` has the rules, and these methods give it the facts.

  /** Polls the shards until they have reached what the handler has seen (rule 2 of `AttemptClock`). */
  async awaitLogTimes(): Promise<void> {
    const { clock } = this.deps.routing;
    const deadline = this.nextDeadline() + this.time.remainingLeadMs;
    for (let polls = 0; this.failure === null && this.time.isAheadOfShards(); polls++) {
      if (clock.monotonic() >= deadline) this.fail(CONFLICT);
      else if (polls > 0) await sleep(clock, LOG_TIME_BACKOFF.delayMs(polls - 1));
      await this.renew();
    }
  }

  protected override async beginRerun(reason: RerunReason): Promise<null> {
    // The next run's time is derived from the log times, which have aged during a long run.
    if (reason === 'outdated' && this.#policy.isLong) await this.renew(this.#oneBucketPerShard());
    this.time.onRerun(reason);
    return null;
  }

  /** Decides from when the locks on these keys count. Call it after `#recordKey`. */
  #lockStart(items: readonly ReadItem[], stagedCount = 0): LockStart {
    // An ordinary lock exists only in the leader's memory, and blocks writers but not readers. A staged
    // lock is in the log, and blocks both. An attempt that stages all its locks relies on no reader
    // having seen its keys since its time. That would be false for the period by which a lock is backdated.
    if (this.#policy.staging === 'all') return 'now';
    // Keys within the locked ranges were counted when those were locked. Any other lock of such an attempt
    // is not backdated, because the listed keys may expire, and only `#countLocksFromNow` checks for that.
    if (this.#ranges.size > 0) return this.#ranges.coversKeys(items) ? 'range-lock' : 'now';
    return stagedCount === 0 && this.#mayBackdateLocks ? 'last-use' : 'now';
  }

  get #mayBackdateLocks(): boolean {
    const { backdating } = this.#policy;
    if (backdating === 'if-expiries-are-staged') return !this.time.hasUnstagedExpiry;
    return backdating === 'allowed';
  }

  #countLocksFrom(unchangedSince: EpochMs): void {
    this.time.onLocked(/* coversAllShards */ false, unchangedSince);
  }

  /**
   * Counts the new locks from the latest log time. If a key is likely to expire before the prepare, it
   * first asks all shards for their log times, so that the expiry need not fail the attempt.
   *
   * The shards' clocks differ, and the earlier answers are too old to show what readers have seen:
   *
   * 1. The long read T1 locks `a` in the shard A, at 90. The key expires at 100.
   * 2. A's clock is ahead. It reaches 105, and a client finds `a` expired. That client then writes `b`.
   * 3. T1 locks `b` in the shard B, whose clock says 95. At 95, T1 would see `a` alive together with a
   *    write that followed its expiry.
   *
   * Asking A again moves T1's time to 105, where it sees `a` expired. If A is still before 100 instead, T1
   * has held all its locks at a moment when `a` was alive. It takes effect at that moment, whatever expires
   * later. See `AttemptClock.validUntil`.
   */
  async #countLocksFromNow(): Promise<void> {
    const expectsExpiry =
      this.#ranges.size > 0 || (this.#policy.isLong && this.time.hasUnstagedExpiry);
    const shards = expectsExpiry ? this.#oneBucketPerShard() : [];
    // A single shard has just reported its log time with the lock.
    if (shards.length > 1) await this.renew(shards);
    this.time.onLocked(/* coversAllShards */ expectsExpiry);
  }

  /** The locked buckets of one shard have the same token, so one of them can stand for the shard. */
  #oneBucketPerShard(): number[] {
    const byToken = new Map<string, number>();
    for (const [bucket, { token }] of this.#lockedBuckets) byToken.set(token, bucket);
    return [...byToken.values()];
  }

  // Step 2: staging.

  /** Logs chunks in buckets that are locked. */
  async stage(chunks: readonly NewChunk[]): Promise<void> {
    assert(!this.#hasSentPrepare, 'an attempt must not stage after its prepare');
    const { id, progress } = this.#options;
    const items = chunks.map((chunk) => ({
      ...chunk,
      sequence: this.#nextChunkSequence++,
      token: this.grantToken(chunk.bucket),
    }));
    const [leaseMs, needsSpace] = [this.txn.leaseMs, this.#diskSpace.needsSpace || undefined];
    await this.send({ kind: 'stage', id, leaseMs, needsSpace, items }, (answer, staged) => {
      if (answer === null) return void this.fail(CONFLICT);
      for (const { bucket } of staged) this.time.onLogTime(bucket, answer.logTime);
      this.#loggedChunks += staged.length;
      if (progress) progress.stagedChunks += staged.length;
    });
  }

  /** Stages the locks that must block readers, and returns their items. See staged-locks.ts. */
  async #stageLocks(items: readonly ReadItem[], results: readonly ReadItemResult[]) {
    const { staged, chunks } = planStagedLocks(this.time, items, results);
    await this.stage(chunks);
    return staged;
  }

  // Step 3: preparing or aborting.

  /** Fails the attempt with `FULL` if the disks lack room. Call it before any write is staged or prepared. */
  checkGrowth(measure: () => Growth): void {
    const error = this.#diskSpace.check(measure, this.deps.routing);
    if (error !== null) this.fail({ kind: 'failed', error });
  }

  /** Releases the locks and drops the chunks of an attempt that has not begun to prepare. */
  async abort(): Promise<void> {
    assert(!this.#hasSentPrepare, 'an attempt that may have committed must not be aborted');
    await this.deps.resolver.abort(this.#options.id, this.#requestedBuckets);
  }

  /**
   * Commits a write. For a read, confirms that the locks were held and that what it saw has committed.
   * Either way, it then starts to release the locks. No other call may be in progress.
   *
   * @param hasMutations - Whether there are any, in `writes` or in staged chunks.
   */
  async prepare(
    execution: Omit<Execution, 'kind'>,
    hasMutations: boolean,
    deadline: MonoMs,
  ): Promise<Outcome> {
    this.#assertMayPrepare();
    const { revocation, leaseMs } = this.txn;
    if (revocation !== null) return this.abort().then(() => revocation);
    const { id, logsIntent } = this.#options;
    const identity = logsIntent ? this.#identityForPrepare() : null;
    const { result, writes } = execution;
    const clusterVersion = this.deps.routing.clusterVersion();
    const databaseEffects = toDatabaseEffects(execution, this.revision, clusterVersion);
    const isFlush = databaseEffects?.flushes !== undefined;
    const hasWrites = hasMutations || isFlush;
    const drafts = this.#draftPrepare(hasWrites);
    addWrites(drafts, writes, this.revision);
    if (identity) addReplies(drafts, this.txn, identity.requestId, result);
    const items = [...drafts.values()];
    // Without participants, a shard only confirms the grant and logs no intent.
    const participants = logsIntent ? Uint8Array.from(items, ({ bucket }) => bucket) : null;

    const votes: Votes = { refusals: [], preparedBuckets: 0, hasLostAnswer: false };
    const onLostResponse = (): void => {
      votes.hasLostAnswer = true;
    };
    this.#hasSentPrepare = true;
    await this.send(
      { kind: 'prepare', id, leaseMs, participants, databaseEffects, items },
      (answer, own) => {
        if (answer.outcome === 'prepared') votes.preparedBuckets += own.length;
        else votes.refusals.push(answer);
      },
      { deadline, onLostResponse },
    );
    const resolved = this.#resolve(items, votes);

    const outcome = this.#conclude(votes, identity, result, hasWrites);
    this.txn.request.trace?.enter(Phase.replication);
    // Applying chunks takes long, and the client's next command would only wait for these keys.
    // Likewise after a flush, which a client also expects to see in statistics that wait for no lock.
    if (this.#policy.isLong || isFlush) await resolved;
    return outcome;
  }

  /**
   * Returns the outcome that the votes amount to, and releases the request ID unless a retry needs it.
   *
   * A refusal normally proves that the attempt has not committed. After a lost answer, it does not:
   *
   * 1. T1 prepares in the shards A and B, and so has committed. But B's answer is lost.
   * 2. T1's lease ends. Recovery finds both intents, applies the writes, and then forgets T1.
   * 3. T1's prepare is sent to B again. B has neither a grant nor an intent for it, and refuses.
   *
   * A retry under a new request ID would now apply the writes twice. So the outcome is `unknown`: the retry
   * keeps the ID, and finds the reply that T1 has stored. An attempt without writes is safe to repeat.
   *
   * @param identity - Null if the attempt has logged no intent.
   */
  #conclude(
    votes: Votes,
    identity: InDoubt | null,
    result: Execution['result'],
    hasWrites: boolean,
  ): Outcome {
    const refused = refusalOutcome(votes.refusals, identity?.requestId, this.hasStartedQuery);
    let outcome: Outcome = refused ?? this.failure ?? { kind: 'committed', result };
    if (identity && hasWrites && votes.hasLostAnswer && outcome.kind !== 'committed')
      outcome = { kind: 'unknown', identity };
    // An ID that an earlier try has left in doubt stays in use until some attempt commits.
    else if (outcome.kind === 'committed' || identity !== this.txn.identity) identity?.release();
    return outcome;
  }

  #assertMayPrepare(): void {
    assert(!this.#hasSentPrepare, 'an attempt must prepare only once');
    assert(this.failure === null, 'a failed attempt must not prepare');
    // A shard cannot tell that a chunk is missing, and would commit the others without it.
    assert(this.#loggedChunks === this.#nextChunkSequence, 'all chunks must precede the prepare');
    assert(!this.time.isOutdated, "an attempt's time must not be before any of its locks");
    assert(!this.time.isAheadOfShards(), "the shards must have reached an attempt's time");
  }

  /** The identity under which the reply is stored. The request keeps it if the outcome is unknown. */
  #identityForPrepare(): InDoubt {
    const { identity, request } = this.txn;
    if (identity.kind === 'in-doubt') return identity;
    const { requestId, end } = identity.clientId
      ? { requestId: identity.clientId, end: () => undefined }
      : this.deps.operations.beginRequest(request.work.primaryBucket, request.user);
    return { kind: 'in-doubt', requestId, release: end };
  }

  /** Returns an item without writes or replies for each locked bucket. */
  #draftPrepare(hasWrites: boolean): Map<number, PrepareDraft> {
    const drafts = new Map<number, PrepareDraft>();
    for (const [bucket, { token, keyCount }] of this.#lockedBuckets) {
      // A long command's keys are in its chunks instead.
      const weight = this.#policy.isLong ? 0 : keyCount;
      const validUntil = this.time.validUntil(bucket, hasWrites);
      drafts.set(bucket, { bucket, token, weight, validUntil, writes: [], replies: [] });
    }
    return drafts;
  }

  /** Acts on the votes. Resolves once the shards have released the locks, or could not be reached. */
  #resolve(items: readonly PrepareItem[], votes: Votes): Promise<unknown> {
    const { resolver } = this.deps;
    const { id, logsIntent, progress } = this.#options;
    const buckets = items.map(({ bucket }) => bucket);
    // A read has nothing to commit. After a refusal, the attempt can no longer commit. It may have done
    // so earlier (see `#conclude`), but then this abort finds no intent to undo: recovery forgets an
    // attempt only after it has applied the writes in every shard.
    if (!logsIntent || votes.refusals.length > 0) return resolver.abort(id, buckets);
    // A shard that has not answered may or may not have prepared, and only recovery can find out.
    if (this.failure !== null) return resolver.recover(id, buckets);
    assert(votes.preparedBuckets === items.length, 'a commit needs the vote of every participant');
    return resolver.commit(id, items, progress);
  }
}

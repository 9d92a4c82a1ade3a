/**
 * An attempt that locks what it reads, and holds the locks until it is decided (two-phase locking). Every
 * write and every long command is one, and so is a read whose optimistic attempts have failed.
 *
 * 1. **Lock.** Each shard's leader keeps the attempt's locks in memory, as a *grant*. The grant is lost
 *    if the leader changes or its lease ends. A later grant has another *token*, so every operation
 *    checks that the token is still the one under which the keys were read.
 * 2. **Stage**, for some attempts. A grant does not block readers. A *chunk* in the log does, and it also
 *    carries the writes of a long command, which do not fit in one entry. `Staging` says which locks
 *    are staged.
 * 3. **Prepare.** Each shard replaces the grant with an *intent* in its log. The attempt has committed
 *    once all of them have done so, and the `Resolver` then applies the writes and releases the locks.
 *
 * The handler sees one instant, the attempt's time, for `TIME` and for every expiry. `AttemptClock` keeps
 * it, and `LockStart` explains how each new lock affects it.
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
import { restoreRole } from '../../kv/evaluation/restore-access.js';
import { ExpiryFilter } from '../../kv/expiry-filter.js';
import {
  type BucketGrowth,
  type Growth,
  isJudgedByWrites,
  isNetGrowth,
  neededDiskBytes,
} from '../../kv/growth.js';
import type { Execution } from '../../kv/handler/execute.js';
import type { KeyQuery } from '../../kv/handler/source.js';
import type {
  LockItem,
  NewChunk,
  OperationOf,
  OperationResults,
  PrepareItem,
  ReadItem,
  ReadItemResult,
  RestoreRole,
} from '../../kv/operation.js';
import { encodeWrites, type KeyId, type KeyIdRange } from '../../kv/participant/intent.js';
import type { Refusal } from '../../kv/participant/participant.js';
import { isImportBatch } from '../../kv/request.js';
import type { Revision } from '../../shard/ids.js';
import { BUCKETS } from '../../shard/slot.js';
import { diskFullError } from '../router/shard-request.js';
import {
  type AcquireFetch,
  Attempt,
  type AttemptDeps,
  type FetchedData,
  ResultsByItem,
} from './attempt.js';
import { AttemptClock, type RerunReason, type Staging } from './attempt-clock.js';
import { runQuery } from './key-query.js';
import { LOG_TIME_BACKOFF, MAX_TOTAL_RANGES } from './limits.js';
import { LockedRanges } from './locked-ranges.js';
import { addReplies, addWrites, type PrepareDraft, refusalOutcome } from './prepare.js';
import type { Access, Fetched } from './remote-source.js';
import { CONFLICT, type InDoubt, type Outcome, type Transaction } from './transaction.js';

export interface LockingOptions {
  /** Unique in the cluster. */
  readonly id: string;
  /** Whether the prepare logs an intent. For a read, it only confirms the grants. */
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

interface LockRequest {
  readonly access: Access;
  /** Locked and read. */
  readonly keys?: readonly ReadItem[];
  /** Further buckets in which to get or renew a grant, although they hold none of the keys. */
  readonly buckets?: readonly number[];
  readonly ranges?: readonly KeyIdRange[];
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
type ChunkDraft = NewChunk & { weight: number; keys: KeyId[]; firstKeyExpiry?: EpochMs };

const MIB = 1024 * 1024;

const TOO_MANY_RANGES = errorReply(
  'LIMIT',
  `ERR a command can list keys in at most ${MAX_TOTAL_RANGES} separate ranges; nothing was written`,
);
const NO_WRITES = encodeWrites([]);

/** A leader knows the last use only if all requested keys are missing. Otherwise it may be just now. */
const lastUse = ({ grant, logTime }: LockAnswer): EpochMs => grant?.unusedSince ?? logTime;

export class LockingAttempt extends Attempt {
  /** Whether a key query has got its range lock, and has begun to read. */
  hasStartedQuery = false;
  protected readonly time: AttemptClock;
  readonly #options: LockingOptions;
  /** Whether this is a long command, whose handler runs in a worker. */
  readonly #isLong: boolean;
  /** Tells the shards whether the request may lock keys during a restore or an import. */
  readonly #restoreRole: RestoreRole;
  /** An import batch sees expired data as alive, so no expiry can invalidate what it has read. */
  readonly #ignoresExpiry: boolean;
  /** Whether `checkGrowth` decides about a nearly full disk. Otherwise the shards do, when they lock. */
  readonly #isJudgedByWrites: boolean;
  readonly #staging: Staging;

  /** The buckets in which a lock was granted. They are the participants of the prepare. */
  readonly #lockedBuckets = new Map<number, LockedBucket>();
  /** The buckets that `abort` releases. A lock request that got no answer may still have been granted. */
  readonly #requestedBuckets = new Set<number>();
  /** The disk space of the locked buckets' leaders, if they have reported it. Null if none has. */
  #diskSpace: Map<number, NonNullable<LockAnswer['disk']>> | null = null;
  /** Set by `checkGrowth` if the writes need disk space. */
  #needsSpace = false;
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
    const { work } = txn.request;
    this.#options = options;
    this.#isLong = txn.mode.kind === 'worker';
    this.#restoreRole = restoreRole(work);
    this.#ignoresExpiry = isImportBatch(work);
    this.#isJudgedByWrites = isJudgedByWrites(work);
    this.#staging = this.#chooseStaging();
    this.time = new AttemptClock({
      // A leader answers a lock with its current time, so no other lower bound is needed.
      notBefore: 0 as EpochMs,
      takesLocks: true,
      staging: this.#staging,
      horizonMs: options.stagingHorizonMs,
    });
  }

  // Step 1: locking and reading.

  fetchLocally(item: ReadItem, access: Access, stableUntil: number): Fetched | null {
    const shard = this.localShard(item.bucket);
    // Staging needs a log entry, so it cannot be synchronous.
    if (shard === null || this.#staging !== 'none' || this.failure !== null) return null;
    const items = [item];
    const answer = shard.lockNow(this.#lockOperation(items, [], access));
    if (!answer?.grant) return null;
    const [result] = this.#onLockAnswer(answer, items, access);
    if (!result || this.failure !== null) return null;
    if (access === 'acquire') {
      this.time.onObserved(stableUntil);
      this.#recordKey(item, result, false);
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
      ranges: isStart ? this.#addRanges(fetch.queries) : [],
    });
    if (this.failure !== null) return null;
    const staged = this.#staging === 'none' ? null : await this.#stageLocks(items, results);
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

  protected async query(query: KeyQuery): Promise<FetchedData> {
    if (!this.#ranges.coversQuery(query)) {
      await this.#lock({ access: 'acquire', ranges: this.#addRanges([query]) });
      await this.#countLocksFromNow();
    }
    if (this.failure !== null) return null;
    this.hasStartedQuery = true;
    const { deadline, onListed } = this.#options;
    const filter = new ExpiryFilter(this.time.now);
    this.txn.request.trace?.enter(Phase.scan);
    const result = await runQuery(this.deps.operations, query, filter, deadline, (keys) => {
      onListed(keys);
      return this.failure === null;
    });
    this.txn.request.trace?.enter(Phase.execution);
    if (!this.#ignoresExpiry) this.time.onListing(filter.expiries);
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
  async #lock({ access, keys = [], buckets = [], ranges = [] }: LockRequest) {
    const items: LockItem[] = [...keys];
    // Keys are hashed, so a range is locked in every bucket. An item without a key asks for a
    // grant in its bucket, which the first key's bucket gets anyway.
    for (const bucket of ranges.length > 0 ? Array(BUCKETS).keys() : buckets)
      if (bucket !== keys[0]?.bucket) items.push({ bucket });
    const operation = this.#lockOperation(items, ranges, access);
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

  /** Also records the items' buckets for `abort`. */
  #lockOperation(
    items: readonly LockItem[],
    ranges: readonly KeyIdRange[],
    access: Access,
  ): OperationOf<'lock'> {
    // Others wait for an intent without fear of a deadlock, because its attempt takes no more locks.
    assert(!this.#hasSentPrepare, 'an attempt must not lock after its prepare');
    for (const { bucket } of items) this.#requestedBuckets.add(bucket);
    const { id, logsIntent } = this.#options;
    const { request, leaseMs, isContended, waitingSince } = this.txn;
    const isAcquiring = access === 'acquire';
    const startedAt = this.#initialKeysLockedAt;
    return {
      kind: 'lock',
      id,
      leaseMs,
      // A read that stages needs exclusive locks too, because a chunk cannot hold shared ones.
      mode: logsIntent || this.#staging !== 'none' ? 'exclusive' : 'shared',
      // `writer` is the default, and is not sent.
      role: this.#restoreRole === 'writer' ? undefined : this.#restoreRole,
      isLong: this.#isLong || undefined,
      growsData: isAcquiring && request.work.growsData && !this.#isJudgedByWrites,
      ranges,
      items,
      // Only the first locks are taken in bucket order, so waiting for a later one could deadlock.
      waits: isAcquiring && (this.#isLong || (isContended && startedAt === null)),
      waitingSince,
      // A long command also waits for later locks, but at most for as long as a restart would cost.
      maxWaitMs:
        this.#isLong && startedAt !== null
          ? this.deps.routing.clock.monotonic() - startedAt
          : undefined,
    };
  }

  /** Records one shard's answer. Returns a result per item, or none after a conflict. */
  #onLockAnswer(answer: LockAnswer, items: readonly LockItem[], access: Access) {
    const { logTime, grant } = answer;
    if (answer.disk !== undefined) {
      this.#diskSpace ??= new Map();
      for (const { bucket } of items) this.#diskSpace.set(bucket, answer.disk);
    }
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
    if (!this.#ignoresExpiry) this.time.onKey(bucket, snapshot, isStaged);
  }

  /** Returns the ranges that the queries need and that are not locked yet. */
  #addRanges(queries: readonly KeyQuery[]): KeyIdRange[] {
    const added = this.#ranges.add(queries, this.txn.request.authority);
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
    if (reason === 'outdated' && this.#isLong) await this.renew(this.#oneBucketPerShard());
    this.time.onRerun(reason);
    return null;
  }

  /** Decides from when the locks on these keys count. Call it after `#recordKey`. */
  #lockStart(items: readonly ReadItem[], stagedCount = 0): LockStart {
    // With all locks staged, readers must have been blocked since the attempt's time. A backdated
    // lock did not block them.
    if (this.#staging === 'all') return 'now';
    // Listed keys may expire, and `#countLocksFromNow` guards against that.
    if (this.#ranges.size > 0) return this.#ranges.coversKeys(items) ? 'range-lock' : 'now';
    return stagedCount === 0 && this.#mayBackdateLocks ? 'last-use' : 'now';
  }

  /**
   * False if the attempt may have to commit after a key that it has read has expired.
   * `AttemptClock.validUntil` permits such a commit only if it knows when the locks were really taken.
   */
  get #mayBackdateLocks(): boolean {
    if (!this.#isLong) return this.txn.mode.kind === 'locking' && this.#staging === 'none';
    // A long write protects its expiring keys by staging them, and a missing key is not among those.
    return this.#options.logsIntent && this.#staging === 'expiring' && !this.time.hasUnstagedExpiry;
  }

  #countLocksFrom(unchangedSince: EpochMs): void {
    this.time.onLocked(/* coversAllShards */ false, unchangedSince);
  }

  /**
   * If a key is likely to expire before the prepare, first asks all shards for their log times. That
   * proves that the attempt held all its locks before any shard had passed its time, so that a later
   * expiry need not fail it. See `AttemptClock.validUntil`.
   */
  async #countLocksFromNow(): Promise<void> {
    const expectsExpiry = this.#ranges.size > 0 || (this.#isLong && this.time.hasUnstagedExpiry);
    const shards = expectsExpiry ? this.#oneBucketPerShard() : [];
    // A single shard has just reported its log time with the lock.
    if (shards.length > 1) await this.renew(shards);
    this.time.onLocked(expectsExpiry);
  }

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
    const [leaseMs, needsSpace] = [this.txn.leaseMs, this.#needsSpace || undefined];
    await this.send({ kind: 'stage', id, leaseMs, needsSpace, items }, (answer, staged) => {
      if (answer === null) return void this.fail(CONFLICT);
      for (const { bucket } of staged) this.time.onLogTime(bucket, answer.logTime);
      this.#loggedChunks += staged.length;
      if (progress) progress.stagedChunks += staged.length;
    });
  }

  #chooseStaging(): Staging {
    if (this.#ignoresExpiry) return 'none';
    const { staging } = this.txn;
    // A long write is too costly to repeat, so it does not wait for its first `key-expired`.
    return staging === 'none' && this.#isLong && this.#options.logsIntent ? 'expiring' : staging;
  }

  /**
   * Logs chunks without writes, so that no reader sees a key expire that the handler has seen alive.
   * Returns the items whose locks it has staged.
   */
  async #stageLocks(items: readonly ReadItem[], results: readonly ReadItemResult[]) {
    const staged = new Set<ReadItem>();
    const chunks = new Map<number, ChunkDraft>();
    for (const [i, item] of items.entries()) {
      const { bucket, key } = item;
      const { snapshot } = results[i] as ReadItemResult;
      const blocksScansAt = this.time.planStaging(bucket, snapshot);
      if (blocksScansAt === null) continue;
      staged.add(item);
      const chunk = chunks.get(bucket) ?? { bucket, keys: [], weight: 0, writes: NO_WRITES };
      chunks.set(bucket, chunk);
      chunk.keys.push(key);
      chunk.weight = chunk.keys.length;
      if (blocksScansAt < (chunk.firstKeyExpiry ?? Infinity))
        chunk.firstKeyExpiry = blocksScansAt as EpochMs;
    }
    await this.stage([...chunks.values()]);
    return staged;
  }

  // Step 3: preparing or aborting.

  /**
   * Fails the attempt with `FULL` if its scripts add more than they free in the shards that are low on
   * disk space, or if its writes do not fit. Call it before any write is staged or prepared.
   */
  checkGrowth(measure: () => Growth): void {
    const disks = this.#diskSpace;
    if (disks === null) return;
    const growth = measure().filter(({ bucket }) => disks.has(bucket));
    const diskOf = ({ bucket }: BucketGrowth) => must(disks.get(bucket), "a bucket's disk space");
    const low = growth.filter((each) => diskOf(each).isLow);
    // The shards may all be on the same nodes, so each one must have room for all the writes.
    const neededBytes = neededDiskBytes(growth);
    this.#needsSpace = neededBytes > 0;
    const spareBytes = Math.min(...growth.map((each) => diskOf(each).spareBytes));
    if (this.#isJudgedByWrites && isNetGrowth(low)) {
      const { bucket } = must(low[0], 'a written bucket');
      this.fail({ kind: 'failed', error: diskFullError(this.deps.routing, bucket) });
    } else if (neededBytes > spareBytes) {
      const [needed, spare] = [neededBytes, spareBytes].map((bytes) => Math.ceil(bytes / MIB));
      const message = `the write needs ${needed} MiB of disk space, but only ${spare} MiB can be spared`;
      this.fail({ kind: 'failed', error: new RkvError('FULL', message, { hint: 'rkv status' }) });
    }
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
   * @param hasWrites - Whether there are mutations, in `writes` or in staged chunks.
   */
  async prepare(
    { result, writes }: Omit<Execution, 'kind'>,
    hasWrites: boolean,
    deadline: MonoMs,
  ): Promise<Outcome> {
    this.#assertMayPrepare();
    const { revocation, leaseMs } = this.txn;
    if (revocation !== null) return this.abort().then(() => revocation);
    const { id, logsIntent } = this.#options;
    const identity = logsIntent ? this.#identityForPrepare() : null;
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
      { kind: 'prepare', id, leaseMs, participants, items },
      (answer, own) => {
        if (answer.outcome === 'prepared') votes.preparedBuckets += own.length;
        else votes.refusals.push(answer);
      },
      { deadline, onLostResponse },
    );
    const resolved = this.#resolve(items, votes);

    const refused = refusalOutcome(votes.refusals, identity?.requestId, this.#ranges.size > 0);
    let outcome: Outcome = refused ?? this.failure ?? { kind: 'committed', result };
    // Even a refusal proves nothing after a lost answer: recovery may have committed the attempt and
    // forgotten it before the prepare was sent again. Without writes, that makes no difference.
    if (identity && hasWrites && votes.hasLostAnswer && outcome.kind !== 'committed')
      outcome = { kind: 'unknown', identity };
    // An ID that an earlier try has left in doubt stays in use until some attempt commits.
    else if (outcome.kind === 'committed' || identity !== this.txn.identity) identity?.release();
    this.txn.request.trace?.enter(Phase.replication);
    // Applying chunks takes long, and the client's next command would only wait for these keys.
    if (this.#isLong) await resolved;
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
      const weight = this.#isLong ? 0 : keyCount;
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
    // A read has nothing to commit, and a refusal is final.
    if (!logsIntent || votes.refusals.length > 0) return resolver.abort(id, buckets);
    // A shard that has not answered may or may not have prepared, and only recovery can find out.
    if (this.failure !== null) return resolver.recover(id, buckets);
    assert(votes.preparedBuckets === items.length, 'a commit needs the vote of every participant');
    return resolver.commit(id, items, progress);
  }
}

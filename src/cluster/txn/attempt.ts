/**
 * One attempt at a transaction, whether its handler runs on the event loop or in a worker. It owns the
 * grants (locks in the leaders' memory), picks the handler's revision, and sends every operation up
 * to the prepare. Its `AttemptClock` decides everything that depends on time.
 *
 * The code that runs the handler drives an attempt through these steps:
 *
 * 1. `fetch` and `fetchLocally` acquire keys: they read each key, and lock it unless the attempt is an
 *    optimistic read. The keys known in advance come first, then those that the handler finds.
 * 2. `stage` logs a long command's writes in chunks, and `renew` keeps its grants alive.
 * 3. `awaitLogTimes` lets the shards catch up with the time at which the handler ran.
 * 4. `prepare` ends an attempt with locks, `validate` one without, and `abort` one that has failed.
 *
 * Its methods do not throw. The first failure is kept in `failure`, and later calls send nothing.
 *
 * @see docs/internals/transactions.md, whose "Terms" define grants, tokens, staging and intents
 */

import {
  DISK_REPORT_CLUSTER_VERSION,
  ONE_ROUND_READ_CLUSTER_VERSION,
} from '../../api/cluster-versions.js';
import { RkvError, toRkvError } from '../../api/errors.js';
import { errorReply, fromRecorded, isGroupResult, type Result } from '../../api/reply.js';
import { isSameRequest, type RequestId } from '../../api/request.js';
import { must } from '../../common/assert.js';
import type { ByteKey } from '../../common/bytes.js';
import { sleep } from '../../common/clock.js';
import { NameMap } from '../../common/map-key.js';
import type { RunCommand, StepRunner } from '../../common/steps.js';
import type { EpochMs, MonoMs } from '../../common/time.js';
import { Phase } from '../../common/trace.js';
import { restoreRole } from '../../kv/evaluation/restore-access.js';
import { ExpiryFilter } from '../../kv/expiry-filter.js';
import { type Growth, isJudgedByWrites, isNetGrowth } from '../../kv/growth.js';
import { OVER_BUDGET } from '../../kv/handler/budget.js';
import type { Execution } from '../../kv/handler/execute.js';
import { firstExpiry, type KeyQuery, mutationBytes } from '../../kv/handler/source.js';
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
import {
  encodeWrites,
  type IntentReply,
  type IntentWrite,
  type KeyId,
  type KeyIdRange,
} from '../../kv/participant/intent.js';
import { inRanges } from '../../kv/participant/lock-scope.js';
import type { Refusal } from '../../kv/participant/participant.js';
import { isImportBatch } from '../../kv/request.js';
import { toStoredResult } from '../../kv/sessions/stored-result.js';
import type { Revision } from '../../shard/ids.js';
import { BUCKETS } from '../../shard/slot.js';
import type { TreeRef } from '../../storage/store/types.js';
import type { Page, PageRef } from '../../storage/tree/page.js';
import type { PubSub } from '../pubsub/pubsub.js';
import {
  BYTES_PER_KEY,
  type ItemOperation,
  type OperationClient,
  type SendOptions,
} from '../router/operation-client.js';
import type { LocalShard, Routing } from '../router/routing-table.js';
import { BUSY, diskFullError, UNCONFIRMED } from '../router/shard-request.js';
import { AttemptClock, type RerunReason, type Staging } from './attempt-clock.js';
import { lockedRange, rangeId, runQuery } from './key-query.js';
import type { KnownRevisions } from './known-revisions.js';
import { LOG_TIME_BACKOFF, MAX_RANGES, MAX_TOTAL_RANGES } from './limits.js';
import type { LongCommands } from './long/long-commands.js';
import type { Access, Fetch, Fetched, RemoteSource, SourceSettings } from './remote-source.js';
import type { Resolver } from './resolver.js';
import { type InDoubt, type Outcome, type Transaction, timedOut } from './transaction.js';

export interface AttemptDeps {
  readonly routing: Routing;
  readonly longCommands: LongCommands;
  readonly operations: OperationClient;
  readonly resolver: Resolver;
  readonly revisions: KnownRevisions;
  readonly scheduler: StepRunner;
  readonly runCommand: RunCommand;
  readonly pubsub: Pick<PubSub, 'publish' | 'countReceivers'>;
}

export interface AttemptOptions {
  /** Unique in the cluster. */
  readonly id: string;
  /** Whether the prepare logs an intent. For a read, it only confirms the grants. */
  readonly logsIntent: boolean;
  /** Staging (logging locks before the prepare) covers the keys that expire within this time. */
  readonly stagingHorizonMs: number;
  /** Where a long command's progress is counted. */
  readonly progress?: { lockedKeys: number; stagedChunks: number; appliedChunks: number };
  /** The deadline of the next operation before the prepare. */
  deadline(): MonoMs;
  /** Receives each page of a key query, and may call `fail`. */
  onListed(keys: readonly ByteKey[]): void;
}

interface BucketState {
  /** Identifies the bucket's grant. `NO_TOKEN` for an optimistic read. */
  readonly token: string;
  /** Without locks, the lowest revision of the shard at which any of the bucket's keys was read. */
  readAt: Revision;
  /** The number of acquired keys, which estimates the work of the bucket's prepare. */
  keyCount: number;
}

type ChunkDraft = NewChunk & { weight: number; keys: KeyId[]; firstKeyExpiry?: EpochMs };
type PrepareDraft = PrepareItem & { weight: number; writes: IntentWrite[]; replies: IntentReply[] };

const CONFLICT: Outcome = { kind: 'conflict' };
const ALL_NAMES = { from: '', to: null };
const TOO_MANY_RANGES = errorReply(
  'LIMIT',
  `ERR a command can list keys in at most ${MAX_TOTAL_RANGES} separate ranges; nothing was written`,
);
const NO_TOKEN = '';
const NO_WRITES = encodeWrites([]);

export class Attempt {
  failure: Outcome | null = null;
  /** Null for an optimistic read, which takes no locks. See `validate`. */
  readonly lockMode: 'shared' | 'exclusive' | null = null;
  /** Whether a key query has got its range lock, and has begun to read. */
  hasStartedQuery = false;
  readonly #deps: AttemptDeps;
  readonly #txn: Transaction;
  readonly #options: AttemptOptions;
  /** Whether this is a long command, whose handler runs in a worker. */
  readonly #isLong: boolean;
  /** Tells the shards whether the request may lock keys during a restore or an import. */
  readonly #restoreRole: RestoreRole;
  /** An import batch sees expired data as alive, so no expiry can invalidate what it has read. */
  readonly #ignoresExpiry: boolean;
  /** Whether `checkGrowth` decides about a nearly full disk. Otherwise the shards do, when they lock. */
  readonly #isJudgedByWrites: boolean;
  /** The locked buckets whose leaders are low on disk space. Null if there are none. */
  #lowSpaceBuckets: Set<number> | null = null;
  readonly #staging: Staging = 'none';
  readonly #clock: AttemptClock;
  readonly #buckets = new Map<number, BucketState>();
  /**
   * The buckets that `abort` must release. Unlike `#buckets`, it includes those whose lock request
   * got no answer, since the lock may still have been granted.
   */
  readonly #requestedBuckets = new Set<number>();
  /** The key ranges that the attempt has asked to lock, by `rangeId`. */
  readonly #ranges = new NameMap<KeyIdRange>();
  /** Null until the attempt has acquired the keys that were known in advance. */
  #initialKeysAcquiredAt: MonoMs | null = null;
  /** The revision of the writes: above that of each shard at the time it granted a lock. */
  #revision = 0 as Revision;
  #nextChunkSequence = 0;
  /** Whether the first keys were acquired by `#readConfirmed`. */
  #hasConfirmedRead = false;
  /** The number of keys that had their values when `#readConfirmed` began, and their first expiry. */
  readonly #unchanged = { keyCount: 0, firstExpiry: Infinity };

  constructor(deps: AttemptDeps, txn: Transaction, options: AttemptOptions) {
    this.#deps = deps;
    this.#txn = txn;
    this.#options = options;
    this.failure = txn.revocation;
    const { kind } = txn.mode;
    this.#isLong = kind === 'worker';
    this.#restoreRole = restoreRole(txn.request.work);
    this.#ignoresExpiry = isImportBatch(txn.request.work);
    this.#isJudgedByWrites =
      deps.routing.clusterVersion() >= DISK_REPORT_CLUSTER_VERSION &&
      isJudgedByWrites(txn.request.work);
    const takesLocks = kind !== 'local-read' && kind !== 'read';
    if (takesLocks) {
      this.#staging = this.#chooseStaging();
      // A read that stages needs exclusive locks too, because a chunk cannot hold shared ones.
      this.lockMode = options.logsIntent || this.#staging !== 'none' ? 'exclusive' : 'shared';
    }
    this.#clock = new AttemptClock({
      // A leader answers a lock with its current time, but an idle replica's log time may be old.
      notBefore: takesLocks ? (0 as EpochMs) : deps.routing.clusterNow(),
      takesLocks,
      staging: this.#staging,
      horizonMs: options.stagingHorizonMs,
    });
  }

  get settings(): SourceSettings {
    const { wallOffsetMs, keyspaceEvents, clusterVersion, pageBytes } = this.#deps.routing;
    return {
      wallOffsetMs: wallOffsetMs(),
      keyspaceEvents: keyspaceEvents(),
      clusterVersion: clusterVersion(),
      pageBytes,
    };
  }

  /** Ends the attempt with this outcome, unless it has failed already. */
  fail(outcome: Outcome): null {
    this.failure ??= outcome;
    return null;
  }

  /** Gets data for the handler. Returns null if the attempt has failed. */
  async fetch(fetch: Fetch): Promise<Fetched | null> {
    this.#clock.onObserved(fetch.stableUntil ?? Infinity);
    const data = await this.#fetch(fetch).catch((thrown) => this.#onError(thrown));
    return this.failure === null ? this.#toFetched(data) : null;
  }

  /**
   * Like `fetch` for one key, but synchronous, so that the handler need not run again.
   *
   * @param stableUntil - See `Fetch.stableUntil`.
   * @returns Null unless a replica on this node can answer at once.
   */
  fetchLocally(item: ReadItem, access: Access, stableUntil: number): Fetched | null {
    const shard = this.#localShard(item.bucket);
    if (shard === null || this.#staging !== 'none' || this.failure !== null) return null;
    const items = [item];
    let result: ReadItemResult | null | undefined;
    let unchangedSince: EpochMs | undefined;
    if (this.lockMode !== null) {
      const answer = shard.lockNow(this.#lockOperation(items, [], access));
      if (answer?.grant) [result] = this.#onLocked(answer, items, access);
      if (answer)
        unchangedSince = Math.min(answer.lastWriteAt, this.#lockedSince(answer)) as EpochMs;
    } else if (this.#txn.mode.kind === 'local-read') {
      const answer = shard.readNow({ kind: 'read-keys', onLocked: 'wait', items });
      if (answer) [result] = this.#onRead(answer, items);
    }
    if (!result || this.failure !== null) return null;
    if (access === 'acquire') {
      this.#clock.onObserved(stableUntil);
      this.#recordKey(item, result, false);
      if (!this.#areCoveredByRangeLocks(items)) this.#clock.onLocked(false, unchangedSince);
    }
    return this.#toFetched({ results: [result] });
  }

  /**
   * A committed version of a page is the same everywhere, so any local replica that has it will do.
   * If the key was read from a proposed write that never commits, neither does this attempt.
   */
  findLocalPage(tree: TreeRef, ref: PageRef): Page | null {
    const token = this.#bucket(tree.bucket).token || undefined;
    const { routing } = this.#deps;
    const group = routing.route(tree.bucket)?.group;
    if (group === undefined || !routing.isReadable(group)) return null;
    try {
      return routing.local(group)?.findPage(tree, ref, token) ?? null;
    } catch {
      // The failed read has quarantined the replica, and the shard's leader still has the page.
      return null;
    }
  }

  /** Extends the lease of the buckets' grants, and updates their log times. */
  async renew(buckets: Iterable<number> = this.#buckets.keys()): Promise<void> {
    await this.#lockOrRead([], 'reread', [...buckets]);
  }

  /**
   * Fails the attempt with `FULL` if its scripts add more than they free in the shards that are low on
   * disk space. Call it before any write is staged or prepared.
   */
  checkGrowth(measure: () => Growth): void {
    const low = this.#lowSpaceBuckets;
    if (low === null || !this.#isJudgedByWrites) return;
    const growth = measure().filter(([bucket]) => low.has(bucket));
    if (!isNetGrowth(growth)) return;
    const [bucket] = must(growth[0], 'a written bucket');
    this.fail({ kind: 'failed', error: diskFullError(this.#deps.routing, bucket) });
  }

  /** Logs chunks in buckets that are locked. */
  async stage(chunks: readonly NewChunk[]): Promise<void> {
    const { id, progress } = this.#options;
    const items = chunks.map((chunk) => ({
      ...chunk,
      sequence: this.#nextChunkSequence++,
      token: this.#bucket(chunk.bucket).token,
    }));
    await this.#send({ kind: 'stage', id, leaseMs: this.#txn.leaseMs, items }, (answer, staged) => {
      if (answer === null) return void this.fail(CONFLICT);
      for (const { bucket, token } of staged) this.#updateBucket(bucket, token, answer.logTime);
      if (progress) progress.stagedChunks += staged.length;
    });
  }

  /**
   * Waits until the shards have reached the handler's time, as far as its result depends on that. Call it
   * after the last run, and before `validate` or `prepare`.
   */
  async awaitLogTimes(): Promise<void> {
    const { clock } = this.#deps.routing;
    const deadline = this.#options.deadline() + this.#clock.remainingLeadMs;
    for (let polls = 0; this.failure === null && this.#clock.isAheadOfShards(); polls++) {
      // Log times are polled by renewing grants. An optimistic read has none, and must retry.
      if (this.lockMode === null || clock.monotonic() >= deadline) this.fail(CONFLICT);
      else if (polls > 0) await sleep(clock, LOG_TIME_BACKOFF.delayMs(polls - 1));
      await this.renew();
    }
  }

  /**
   * Reads the keys of an attempt without locks again. If none has changed, expired or been locked for
   * writing, they all had these values at one moment between the two reads. Sends nothing if the
   * first read has shown that already.
   */
  async validate(source: RemoteSource): Promise<void> {
    // The counts differ if a shard has reported a change, or the handler has opened another key.
    const isSnapshot =
      this.#unchanged.keyCount === source.keyCount &&
      this.#unchanged.firstExpiry > this.#clock.now &&
      !source.hasReadTime;
    if (isSnapshot) return;
    const operation: OperationOf<'read-keys'> = {
      kind: 'read-keys',
      onLocked: 'fail',
      items: source.openedKeys().map(({ id, bucket }) => ({
        bucket,
        key: id,
        maxValueBytes: 0,
        readAt: this.#bucket(bucket).readAt,
      })),
    };
    const check = (answer: OperationResults['read-keys'], items: readonly ReadItem[]): void => {
      const buckets = [...new Set(items.map(({ bucket }) => bucket))];
      const isValid =
        answer?.results.every(({ snapshot }, i) =>
          source.isUnchanged((items[i] as ReadItem).key, snapshot),
        ) && buckets.every((bucket) => answer.logTime < this.#clock.validUntil(bucket, false));
      if (!isValid) this.fail(CONFLICT);
    };
    const { read } = this.#txn.request;
    await this.#send(operation, check, { read, prefersLeader: this.#hasConfirmedRead });
  }

  /** Releases the locks and drops the chunks of an attempt that has not begun to prepare. */
  async abort(): Promise<void> {
    await this.#deps.resolver.abort(this.#options.id, this.#requestedBuckets);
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
    const { revocation } = this.#txn;
    if (revocation !== null) return this.abort().then(() => revocation);
    const { resolver } = this.#deps;
    const { id, logsIntent, progress } = this.#options;
    const identity = logsIntent ? this.#identityForPrepare() : null;
    const replies = identity ? this.#repliesToStore(identity, result) : [];
    const items = this.#prepareItems(writes, replies, hasWrites);
    const buckets = items.map(({ bucket }) => bucket);
    // Without participants, a shard only confirms the grant and logs no intent.
    const participants = logsIntent ? Uint8Array.from(buckets) : null;
    const refusals: Refusal[] = [];
    let hasLostAnswer = false;
    const onLostResponse = (): void => {
      hasLostAnswer = true;
    };
    await this.#send(
      { kind: 'prepare', id, leaseMs: this.#txn.leaseMs, participants, items },
      (answer) => answer.outcome !== 'prepared' && refusals.push(answer),
      { deadline, onLostResponse },
    );

    // A read has nothing to commit, and a refusal is final, so both just release the locks. After
    // an error, every shard may or may not have prepared, and only recovery can find out.
    let resolved: Promise<unknown>;
    if (participants === null || refusals.length > 0) resolved = resolver.abort(id, buckets);
    else if (this.failure === null) resolved = resolver.commit(id, items, progress);
    else resolved = resolver.recover(id, participants);

    let outcome = refusalOutcome(refusals, identity?.requestId, this.#ranges.size > 0) ??
      this.failure ?? { kind: 'committed', result };
    // Even a refusal proves nothing after a lost answer: recovery may have committed the attempt and
    // forgotten it before the prepare was sent again. Without writes, that makes no difference.
    if (identity && hasWrites && hasLostAnswer && outcome.kind !== 'committed')
      outcome = { kind: 'unknown', identity };
    // An ID that an earlier try has left in doubt stays in use until some attempt commits.
    else if (outcome.kind === 'committed' || identity !== this.#txn.identity) identity?.release();
    this.#txn.request.trace?.enter(Phase.replication);
    // Applying chunks takes long, and the client's next command would only wait for these keys.
    if (this.#isLong) await resolved;
    return outcome;
  }

  #chooseStaging(): Staging {
    if (this.#ignoresExpiry) return 'none';
    const { staging } = this.#txn;
    // A long write is too costly to repeat, so it does not wait for its first `key-expired`.
    return staging === 'none' && this.#isLong && this.#options.logsIntent ? 'expiring' : staging;
  }

  #toFetched(data: Partial<Fetched> | null): Fetched {
    const { now, isOutdated } = this.#clock;
    return { now, isOutdated, revision: this.#revision, ...data };
  }

  async #fetch(fetch: Fetch): Promise<Partial<Fetched> | null> {
    switch (fetch.kind) {
      case 'start':
      case 'acquire':
        return this.#acquire(fetch);
      case 'reread':
        return { results: await this.#lockOrRead(fetch.items, 'reread') };
      case 'count-receivers':
        return { receivers: await this.#deps.pubsub.countReceivers(fetch.channels) };
      case 'query':
        return this.#query(fetch.query);
      case 'rerun':
        return this.#beginRerun(fetch.reason);
    }
  }

  async #beginRerun(reason: RerunReason): Promise<null> {
    // The next run's time is derived from the log times, which have aged during a long run.
    if (reason === 'outdated' && this.#isLong) await this.renew(this.#oneBucketPerShard());
    this.#clock.onRerun(reason);
    return null;
  }

  /** Lists or counts keys, under a range lock that prevents phantoms. */
  async #query(query: KeyQuery) {
    // Like a key, a range inside one that is already locked has not changed since.
    const [from, to] = lockedRange(query);
    const held = [...this.#ranges.values()];
    const isAlreadyLocked = held.some(([start, end]) => start <= from && to <= end);
    if (!isAlreadyLocked) {
      await this.#lockOrRead([], 'acquire', [], this.#addRanges([query]));
      await this.#advanceClock();
    }
    if (this.failure !== null) return null;
    this.hasStartedQuery = true;
    const { deadline, onListed } = this.#options;
    const filter = new ExpiryFilter(this.#clock.now);
    this.#txn.request.trace?.enter(Phase.scan);
    const result = await runQuery(this.#deps.operations, query, filter, deadline, (keys) => {
      onListed(keys);
      return this.failure === null;
    });
    this.#txn.request.trace?.enter(Phase.execution);
    if (!this.#ignoresExpiry) this.#clock.onListing(filter.expiries);
    return { listed: { ...result, expiresAt: filter.expiries.firstListed } };
  }

  /**
   * Locks and reads new keys, stages the locks that need it, and moves the attempt's time past
   * them.
   */
  async #acquire(fetch: Extract<Fetch, { kind: 'start' | 'acquire' }>) {
    const { items } = fetch;
    const { progress } = this.#options;
    const isStart = fetch.kind === 'start';
    // The primary bucket stores the reply, so it takes part even if the request has no key.
    const primary = isStart ? [this.#txn.request.work.primaryBucket] : [];
    const ranges = isStart ? this.#addRanges(fetch.queries) : [];
    const lockTimes: EpochMs[] = [];
    const results = await this.#lockOrRead(items, 'acquire', primary, ranges, lockTimes);
    if (this.failure !== null) return null;
    const staged = this.#staging === 'none' ? null : await this.#stageLocks(items, results);
    if (this.failure !== null) return null;
    if (progress) progress.lockedKeys += items.length;
    for (const [i, item] of items.entries())
      this.#recordKey(item, results[i] as ReadItemResult, staged?.has(item) ?? false);
    // The first locks count from now, so that the attempt's time is not before its request.
    if (!isStart && this.#mayBackdateLocks)
      for (const time of lockTimes) this.#clock.onLocked(false, time);
    else if (isStart || !this.#areCoveredByRangeLocks(items)) await this.#advanceClock();
    if (isStart) this.#initialKeysAcquiredAt = this.#deps.routing.clock.monotonic();
    return { results };
  }

  /** False if the attempt may use an exception of `AttemptClock.validUntil`, which need the real times. */
  get #mayBackdateLocks(): boolean {
    return this.#txn.mode.kind === 'locking' && this.#staging === 'none' && this.#ranges.size === 0;
  }

  /** The log time from which a lock counts. See "Locks on missing keys" in transactions.md. */
  #lockedSince({ grant, logTime }: OperationResults['lock']): EpochMs {
    return this.#mayBackdateLocks ? (grant?.unusedSince ?? logTime) : logTime;
  }

  #recordKey({ bucket }: ReadItem, { snapshot }: ReadItemResult, isStaged: boolean): void {
    this.#bucket(bucket).keyCount++;
    if (!this.#ignoresExpiry) this.#clock.onKey(bucket, snapshot, isStaged);
  }

  /**
   * Whether the attempt's range locks have kept writes and purges away from these keys, so that locking
   * them need not advance its time. Never true when it stages all locks: it then relies on blocking
   * readers from its time on, which a range lock does not do.
   */
  #areCoveredByRangeLocks(items: readonly ReadItem[]): boolean {
    if (this.#ranges.size === 0 || this.#staging === 'all') return false;
    const ranges = [...this.#ranges.values()];
    return items.every(({ key }) => inRanges(ranges, key));
  }

  /**
   * Tells the clock about new locks. If something is likely to expire before the prepare, it first asks
   * all shards for their log times, which can spare the attempt a retry. See `AttemptClock.validUntil`.
   */
  async #advanceClock(): Promise<void> {
    const expectsExpiry = this.#ranges.size > 0 || (this.#isLong && this.#clock.hasUnstagedExpiry);
    const shards = expectsExpiry ? this.#oneBucketPerShard() : [];
    // A single shard has just reported its log time with the lock.
    if (shards.length > 1) await this.renew(shards);
    this.#clock.onLocked(expectsExpiry);
  }

  /** The buckets of one shard have the same grant, and therefore the same token. */
  #oneBucketPerShard(): number[] {
    const byToken = new Map<string, number>();
    for (const [bucket, { token }] of this.#buckets) byToken.set(token, bucket);
    return [...byToken.values()];
  }

  /** Logs chunks without writes, which lock keys against readers. Returns the staged items. */
  async #stageLocks(items: readonly ReadItem[], results: readonly ReadItemResult[]) {
    const staged = new Set<ReadItem>();
    const chunks = new Map<number, ChunkDraft>();
    for (const [i, item] of items.entries()) {
      const { bucket, key } = item;
      const { snapshot } = results[i] as ReadItemResult;
      const blocksScansAt = this.#clock.planStaging(bucket, snapshot);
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

  /**
   * Records the ranges that the queries need, and returns the new ones for the caller to lock.
   * Beyond `MAX_RANGES`, a range is widened so that later queries are likely to fall inside it.
   */
  #addRanges(queries: readonly KeyQuery[]): KeyIdRange[] {
    return queries.flatMap((query) => {
      const isExact = this.#ranges.size < MAX_RANGES;
      const bounds = isExact ? query : (this.#txn.request.authority?.widen(query) ?? ALL_NAMES);
      const range = lockedRange({ ...query, ...bounds });
      if (this.#ranges.has(rangeId(range))) return [];
      this.#ranges.set(rangeId(range), range);
      if (this.#ranges.size > MAX_TOTAL_RANGES)
        this.fail({ kind: 'stopped', reply: TOO_MANY_RANGES });
      return [range];
    });
  }

  /**
   * Reads the keys, and locks them and the ranges if the attempt takes locks.
   *
   * @param buckets - Further buckets to get a grant in, even if they hold none of the keys.
   * @param lockTimes - Receives the `#lockedSince` of each answer.
   * @returns A result for each key, unless the attempt has failed.
   */
  async #lockOrRead(
    keys: readonly ReadItem[],
    access: Access,
    buckets: readonly number[] = [],
    ranges: readonly KeyIdRange[] = [],
    lockTimes?: EpochMs[],
  ): Promise<ReadItemResult[]> {
    const byItem = new Map<LockItem, ReadItemResult | null | undefined>();
    const collect = (items: readonly LockItem[], results: readonly (ReadItemResult | null)[]) => {
      for (const [i, item] of items.entries()) byItem.set(item, results[i]);
    };
    if (this.lockMode !== null) {
      const items: LockItem[] = [...keys];
      // Keys are hashed, so a range is locked in every bucket. An item without a key asks for a
      // grant in its bucket, which the first key's bucket gets anyway.
      for (const bucket of ranges.length > 0 ? Array(BUCKETS).keys() : buckets)
        if (bucket !== keys[0]?.bucket) items.push({ bucket });
      const lock = this.#lockOperation(items, ranges, access);
      const onAnswer = (answer: OperationResults['lock'], own: readonly LockItem[]): void => {
        lockTimes?.push(this.#lockedSince(answer));
        collect(own, this.#onLocked(answer, own, access));
      };
      // A renewal runs in the background, so its time is not the request's.
      const isRenewal = access === 'reread' && keys.length === 0;
      const trace = isRenewal ? undefined : this.#txn.request.trace;
      await this.#send(lock, onAnswer, { isSequential: lock.waits, trace });
    } else if (ranges.length > 0) {
      // Validation cannot detect a phantom, so a query needs locks.
      this.fail(CONFLICT);
    } else if (this.#mayReadInOneRound(keys)) {
      await this.#readConfirmed(keys, collect);
    } else {
      const { read } = this.#txn.request;
      const isLocal = this.#txn.mode.kind === 'local-read';
      await this.#send<OperationOf<'read-keys'>>(
        { kind: 'read-keys', onLocked: 'wait', items: keys },
        (answer, own) => collect(own, this.#onRead(answer, own)),
        {
          // Validation confirms the read later. A follower read must keep its own routing.
          read: isLocal && read.kind !== 'follower' ? UNCONFIRMED : read,
          tryLocally: (part) =>
            (isLocal && this.#localShard(part.items[0]?.bucket ?? 0)?.readNow(part)) || null,
        },
      );
    }
    return keys.map((item) => byItem.get(item) as ReadItemResult);
  }

  /** With a replica of every shard, the first read is free, and the validation is the only round. */
  #mayReadInOneRound(keys: readonly ReadItem[]): boolean {
    return (
      this.#initialKeysAcquiredAt === null &&
      this.#txn.needsSnapshot &&
      this.#deps.routing.clusterVersion() >= ONE_ROUND_READ_CLUSTER_VERSION &&
      keys.some(({ bucket }) => this.#localShard(bucket) === null)
    );
  }

  /** Reads with the requested consistency, and notes the keys that have not changed since before. */
  #readConfirmed(
    keys: readonly ReadItem[],
    collect: (items: readonly ReadItem[], results: readonly ReadItemResult[]) => void,
  ): Promise<void> {
    this.#hasConfirmedRead = true;
    const unchanged = this.#unchanged;
    const areUnchanged = this.#deps.revisions.beginRead(keys);
    return this.#send<OperationOf<'read-keys'>>(
      { kind: 'read-keys', onLocked: 'wait', reportsChanges: true, items: keys },
      (answer, own) => {
        const results = this.#onRead(answer, own);
        collect(own, results);
        if (!areUnchanged(answer, own)) return;
        unchanged.keyCount += own.length;
        for (const { snapshot } of results)
          unchanged.firstExpiry = Math.min(unchanged.firstExpiry, firstExpiry(snapshot));
      },
      { read: this.#txn.request.read, prefersLeader: true },
    );
  }

  #lockOperation(
    items: readonly LockItem[],
    ranges: readonly KeyIdRange[],
    access: Access,
  ): OperationOf<'lock'> {
    const { request, leaseMs, isContended, waitingSince } = this.#txn;
    const { id } = this.#options;
    const isLong = this.#isLong || undefined;
    const mode = must(this.lockMode, 'a lock mode');
    // Only the first locks are taken in bucket order, so waiting for a later one could deadlock. A long
    // command waits only for as long as it has run, which is what starting over would cost.
    const maxWaitMs =
      isLong && this.#initialKeysAcquiredAt !== null
        ? this.#deps.routing.clock.monotonic() - this.#initialKeysAcquiredAt
        : undefined;
    const waits =
      access === 'acquire' &&
      (this.#isLong || (isContended && this.#initialKeysAcquiredAt === null));
    const growsData = access === 'acquire' && request.work.growsData && !this.#isJudgedByWrites;
    for (const { bucket } of items) this.#requestedBuckets.add(bucket);
    const waiting = { waits, waitingSince, maxWaitMs };
    // `writer` is the default, and is not sent.
    const role = this.#restoreRole === 'writer' ? undefined : this.#restoreRole;
    return { kind: 'lock', id, leaseMs, mode, role, isLong, growsData, ranges, items, ...waiting };
  }

  /** Records one shard's answer to a lock. Returns a result per item, or none after a conflict. */
  #onLocked(answer: OperationResults['lock'], items: readonly LockItem[], access: Access) {
    const { logTime, grant } = answer;
    if (answer.isDiskLow) {
      this.#lowSpaceBuckets ??= new Set();
      for (const { bucket } of items) this.#lowSpaceBuckets.add(bucket);
    }
    if (grant === null) this.fail(CONFLICT);
    else for (const { bucket } of items) this.#updateBucket(bucket, grant.token, logTime);
    if (grant !== null && access === 'acquire')
      this.#revision = Math.max(this.#revision, grant.revision + 1) as Revision;
    return grant?.results ?? [];
  }

  /** Like `#onLocked`, for an optimistic read. */
  #onRead(answer: OperationResults['read-keys'], items: readonly ReadItem[]) {
    if (answer === null) this.fail(CONFLICT);
    else
      for (const { bucket } of items)
        this.#updateBucket(bucket, NO_TOKEN, answer.logTime, answer.revision);
    return answer?.results ?? [];
  }

  #updateBucket(bucket: number, token: string, logTime: EpochMs, readAt = 0 as Revision): void {
    this.#clock.onLogTime(bucket, logTime);
    const state = this.#buckets.get(bucket);
    if (state === undefined) this.#buckets.set(bucket, { token, readAt, keyCount: 0 });
    else if (state.token === token) state.readAt = Math.min(state.readAt, readAt) as Revision;
    // The grant has been issued again, so the bucket's earlier locks were lost.
    else this.fail(CONFLICT);
  }

  /** The identity under which the reply is stored. The request keeps it if the outcome is unknown. */
  #identityForPrepare(): InDoubt {
    const { identity, request } = this.#txn;
    if (identity.kind === 'in-doubt') return identity;
    const { requestId, end } = identity.clientId
      ? { requestId: identity.clientId, end: () => undefined }
      : this.#deps.operations.beginRequest(request.work.primaryBucket, request.user);
    return { kind: 'in-doubt', requestId, release: end };
  }

  /** The deduplication records: one for the request, and one per group member with a client's ID. */
  #repliesToStore({ requestId }: InDoubt, fullResult: Result): IntentReply[] {
    const { work } = this.#txn.request;
    const result = toStoredResult(work, fullResult);
    const replies = [{ requestId, bucket: work.primaryBucket, result }];
    for (const { index, ...member } of this.#txn.memberIds ?? []) {
      const own = isGroupResult(result) ? result.memberResults[index] : undefined;
      if (own !== undefined) replies.push({ ...member, result: fromRecorded(own) });
    }
    return replies;
  }

  #prepareItems(
    writes: Execution['writes'],
    replies: readonly IntentReply[],
    hasWrites: boolean,
  ): PrepareItem[] {
    const items = new Map<number, PrepareDraft>();
    for (const [bucket, { token, keyCount }] of this.#buckets) {
      // A long command's keys are in its chunks instead.
      const weight = this.#isLong ? 0 : keyCount;
      const validUntil = this.#clock.validUntil(bucket, hasWrites);
      items.set(bucket, { bucket, token, weight, validUntil, writes: [], replies: [] });
    }
    const itemOf = (bucket: number) => must(items.get(bucket), 'a locked bucket');
    for (const [i, mutations] of writes.entries()) {
      // The members of a group write at consecutive revisions.
      const revision = (this.#revision + i) as Revision;
      for (const mutation of mutations) {
        const item = itemOf(mutation.ref.bucket);
        item.weight += Math.floor(mutationBytes(mutation) / BYTES_PER_KEY);
        item.writes.push({ revision, mutation });
      }
    }
    for (const reply of replies) itemOf(reply.bucket).replies.push(reply);
    return [...items.values()];
  }

  /** Divides the operation among the shards, and calls `onResult` with each answer and its items. */
  async #send<Op extends ItemOperation>(
    operation: Op,
    onResult: NonNullable<SendOptions<Op>['onResult']>,
    options?: Partial<SendOptions<Op>>,
  ): Promise<void> {
    const isCanceled = (): boolean => this.failure !== null;
    if (isCanceled()) return;
    const { trace } = this.#txn.request;
    const deadline = this.#options.deadline();
    try {
      await this.#deps.operations.send(operation, {
        deadline,
        trace,
        isCanceled,
        onResult,
        ...options,
      });
    } catch (thrown) {
      this.#onError(thrown);
    }
  }

  #onError(thrown: unknown): null {
    if (thrown === BUSY) return this.fail({ kind: 'busy' });
    if (thrown === OVER_BUDGET) return this.fail({ kind: 'over-budget' });
    const error = toRkvError(thrown);
    // Only `prepare` can tell whether a lost answer leaves the request in doubt.
    return this.fail({ kind: 'failed', error: error.kind === 'unknown' ? timedOut() : error });
  }

  #bucket(bucket: number): BucketState {
    return must(this.#buckets.get(bucket), 'an acquired bucket');
  }

  #localShard(bucket: number): LocalShard | null {
    const route = this.#deps.routing.route(bucket);
    return route && this.#deps.routing.local(route.group);
  }
}

/**
 * Returns what the shards' refusals of a prepare amount to, or null if there are none.
 *
 * @param ownId - The ID under which the attempt prepared. A duplicate of it means that an earlier
 *   try has committed. Any other duplicate is that of a group's member.
 */
export function refusalOutcome(
  refusals: readonly Refusal[],
  ownId?: RequestId,
  hasListedKeys = false,
): Outcome | null {
  let error: RkvError | null = null;
  for (const refusal of refusals) {
    if (refusal.outcome === 'refused') error = new RkvError(refusal.code, refusal.message);
    if (refusal.outcome !== 'duplicate') continue;
    if (isSameRequest(refusal.requestId, ownId))
      return { kind: 'committed', result: refusal.result };
    error = new RkvError('ALREADY_COMPLETED', 'a member of the group has already been applied');
  }
  // A duplicate member may have been applied by an earlier try of this very group. A shard that
  // reports a conflict has not confirmed or ruled that out, so the attempt must retry and not fail.
  const hasConflict = refusals.some(({ outcome }) => outcome === 'conflict');
  if (error !== null && !hasConflict) return { kind: 'failed', error };
  if (refusals.some(({ outcome }) => outcome === 'key-expired'))
    return { kind: 'key-expired', hasListedKeys };
  if (refusals.some(({ outcome }) => outcome === 'needs-exclusive'))
    return { kind: 'needs-exclusive' };
  return refusals.length > 0 ? CONFLICT : null;
}

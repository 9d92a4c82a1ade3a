/**
 * Executes read-only commands against the applied state, after the replica has reached the read
 * index. Returns synchronously unless data must be loaded in the background.
 */

import { replyError, replyOf, type ScanReply, type WalkReply } from '../../api/reply.js';
import { must } from '../../common/assert.js';
import { RkvError } from '../../common/errors.js';
import { createPrng } from '../../common/prng.js';
import { Phase } from '../../common/trace.js';
import { type BucketRange, contains } from '../../shard/descriptor.js';
import type { ShardState } from '../../storage/store/types.js';
import type { AppliedState } from '../apply.js';
import { parseScan, parseWalk, type WalkOptions } from '../commands/keyspace.js';
import { fromKeyId, keyIdBucket, type LockScope } from '../entry/intent.js';
import { RESTORING } from '../handler/errors.js';
import type { KeySetReport, PageMark } from '../key-set.js';
import { MAX_ABANDONED_LOADS } from '../loading/loader.js';
import { isEmptyScope } from '../locks/lock-scope.js';
import {
  bucketRange,
  completed,
  isIndexOperation,
  isRequest,
  type OperationOf,
  type ReadItemResult,
  type ShardWork,
} from '../operation.js';
import { readItems } from '../participant/remote-reads.js';
import { type CommandRequest, coveredBuckets } from '../request.js';
import { replied } from '../routing.js';
import {
  type Interruption,
  type LongRange,
  type ReadResult,
  type ReadTime,
  requestSeed,
  ShardSource,
} from '../source/shard-source.js';
import {
  newResumeCache,
  type ResumeCache,
  randomKey,
  scanBuckets,
  scanBucketsInTxn,
} from './bucket-scan.js';
import { SCAN_LIMITS, type ScanTime, scan, toScanRange, toScanTime } from './scan.js';
import type { ShardSearches } from './shard-searches.js';
import type { SlicedReads } from './sliced-reads.js';
import { scanUsage } from './usage-scan.js';
import { readHistory, readInitialState, readsInitialState } from './watch.js';

const TIMED_OUT = new RkvError('TIMEOUT', 'the data could not be read before the deadline');
const DISK_BEHIND = new RkvError(
  'OVERLOADED',
  'the disk is still busy with reads that have timed out',
);

type Attempt = ReadResult | Interruption | Promise<ReadResult>;

type RangeRead =
  CommandRequest | OperationOf<'scan-keys' | 'walk-keys' | 'count-keys' | 'watch-read'>;

const isRangeRead = (work: ShardWork): work is RangeRead =>
  work.kind === 'command'
    ? work.spec.plan !== undefined
    : work.kind === 'scan-keys' ||
      work.kind === 'walk-keys' ||
      work.kind === 'count-keys' ||
      work.kind === 'watch-read';

/** A transaction scans under its own locks, and events are recorded only once they are resolved. */
const waitsForLocks = (read: RangeRead): boolean =>
  read.kind === 'watch-read' ? readsInitialState(read.query) : read.kind === 'command';

export class Reader {
  readonly #shard: AppliedState;
  readonly #state: ShardState;
  readonly #searches: ShardSearches | undefined;
  readonly #slicedReads: SlicedReads | undefined;
  #walks: ResumeCache | undefined;
  #lastPicks: ResumeCache | undefined;
  #requestCount = 0;
  readonly #abandonedLoads = new Set<Promise<void>>();

  constructor(shard: AppliedState, searches?: ShardSearches, slicedReads?: SlicedReads) {
    this.#slicedReads = slicedReads;
    this.#searches = searches;
    this.#shard = shard;
    this.#state = shard.state;
  }

  read(work: ShardWork, time: ReadTime): ReadResult | Promise<ReadResult> {
    const seed = requestSeed(time.now, this.#requestCount++);
    if (isRangeRead(work)) {
      time.trace?.enter(Phase.scan);
      const asOf = 'asOf' in work ? work.asOf : undefined;
      return this.#readRange(work, toScanTime(this.#state, time, asOf), seed);
    }
    if (this.#searches !== undefined && isIndexOperation(work)) {
      if (this.#isRestoring(work.buckets)) return Promise.reject(replyError(RESTORING.reply));
      time.trace?.enter(Phase.scan);
      return this.#searches.read(this.#shard, work, time);
    }
    const source = new ShardSource(this.#state, null, work, seed);
    source.allowsSlices = this.#slicedReads !== undefined;
    const result = this.#attempt(source, time);
    return !(result instanceof Promise) && result.kind === 'loading'
      ? this.#retry(source, time, result)
      : result;
  }

  #attempt(source: ShardSource, time: ReadTime): Attempt {
    const { work } = source;
    if (!isRequest(work) && work.kind !== 'read-keys')
      throw new RkvError('NOT_ALLOWED', `${work.kind} is not a read`);
    source.begin(time, this.#shard.locks);
    const attempt = work.kind === 'read-keys' ? this.#readKeys(source, work) : source.run(work);
    if (source.longRange !== null) return this.#readInSlices(source.longRange, time);
    return attempt.kind === 'ran' ? replied(attempt.result) : attempt;
  }

  /** The read may outlast its deadline, so each load gets the time that is left now. */
  #readInSlices(long: LongRange, time: ReadTime): Promise<ReadResult> {
    const { clock } = this.#state;
    const leftMs = (time.deadline ?? Infinity) - clock.monotonic();
    return must(this.#slicedReads, 'sliced reads').read(this.#state, long, time, (load) =>
      this.#loadBefore(clock.monotonic() + leftMs, load),
    );
  }

  #readKeys(source: ShardSource, read: OperationOf<'read-keys'>): ReadResult | Interruption {
    const { clusterTime: logTime, revision, range } = this.#state.descriptor;
    const isUnchanged = read.items.every(
      (item) => item.readAt === revision && contains(range, item.bucket),
    );
    if (isUnchanged && this.#shard.locks.isEmpty && !this.#isRestoring(range))
      return completed(read, { logTime, revision, results: [] });
    const result = source.runOperation(() => {
      const results = readItems(source, read.items);
      if (!read.reportsChanges) return completed(read, { logTime, revision, results });
      let changedAt = 0;
      for (const [i, { bucket }] of read.items.entries()) {
        const { snapshot } = results[i] as ReadItemResult;
        changedAt = Math.max(changedAt, this.#shard.changes.changedAt(bucket, snapshot));
      }
      const changes = { first: range.first, last: range.last, changedAt };
      return completed(read, { logTime, revision, results, changes });
    });
    return result.kind === 'locked' && read.onLocked === 'fail' ? completed(read, null) : result;
  }

  /** @param isCount - A restore allows DBSIZE. */
  #isRestoring(buckets: BucketRange, isCount = false): boolean {
    for (const [bucket, { hasEnded, importPhase }] of this.#shard.locks.restores) {
      const isClosed = importPhase === undefined ? !isCount : importPhase === 'copying';
      if (!hasEnded && isClosed && contains(buckets, bucket)) return true;
    }
    return false;
  }

  /** Each attempt starts over on the latest applied state, so the result is a consistent view. */
  async #retry(source: ShardSource, time: ReadTime, first: Interruption): Promise<ReadResult> {
    let result: ReadResult | Interruption = first;
    const attempt = (): Attempt => {
      if (this.#state.detached)
        throw new RkvError('NOT_READY', 'the replica was replaced during the read');
      time.trace?.enter(Phase.execution);
      return this.#attempt(source, time);
    };
    while (result.kind === 'loading') {
      time.trace?.enter(Phase.diskRead);
      await this.#loadBefore(time.deadline ?? Infinity, result.load);
      time.trace?.enter(Phase.queue);
      result = await (time.runCommand?.(attempt) ?? attempt());
    }
    return result;
  }

  /** Rejects with `TIMEOUT` at the monotonic `deadline`, even if the disk never answers. */
  #loadBefore(deadline: number, load: () => Promise<void>): Promise<void> {
    const { clock } = this.#state;
    const leftMs = deadline - clock.monotonic();
    if (leftMs <= 0) return Promise.reject(TIMED_OUT);
    if (this.#abandonedLoads.size >= MAX_ABANDONED_LOADS) return Promise.reject(DISK_BEHIND);
    const loading = load();
    if (leftMs === Infinity) return loading;
    return new Promise((resolve, reject) => {
      // Node.js keeps one timer list per duration, so whole milliseconds are cheaper.
      const timer = clock.after(Math.ceil(leftMs), () => {
        this.#abandonedLoads.add(loading);
        reject(TIMED_OUT);
      });
      void loading.then(resolve, reject).then(() => {
        timer.cancel();
        this.#abandonedLoads.delete(loading);
      });
    });
  }

  #readRange(read: RangeRead, time: ScanTime, seed: number): ReadResult | Promise<ReadResult> {
    const state = this.#state;
    const buckets = coveredBuckets(bucketRange(read), state.descriptor.range);
    if (buckets === null) return { kind: 'moved' };
    const isCount =
      read.kind === 'command' && (read.name === 'dbsize' || read.name === 'rkv.keyset');
    if (this.#isRestoring(buckets, isCount)) return Promise.reject(replyError(RESTORING.reply));
    if (waitsForLocks(read)) {
      const table = this.#shard.locks;
      const now = Math.max(time.now, state.descriptor.clusterTime);
      const locks = table
        .all()
        .filter((lock) => lock.state !== 'chunk' && !isEmptyScope(lock))
        // After one wait, the remaining intents are newer than the read, which may therefore ignore
        // them unless they lock an expired key. DBSIZE counts expired keys too.
        .filter((lock) => !time.hasWaitedForLocks || (!isCount && this.#locksExpiredKey(lock, now)))
        .concat(table.chunkedIntents(), table.locksOnExpiredKeys(now));
      if (locks.length > 0) return { kind: 'locked', locks };
    }
    if (read.kind === 'command') return this.#readKeyspace(read, buckets, time, seed);
    if (read.kind === 'scan-keys') {
      const range = toScanRange(read.database, read.options, buckets, time.deadline);
      return scan(state, range, time, read.includesExpired).then((result) =>
        result.kind === 'reply'
          ? completed(read, [...(replyOf(result) as ScanReply), time.filter.expiries])
          : result,
      );
    }
    if (read.kind === 'count-keys')
      return completed(read, state.counts(read.database, buckets).keys);
    if (read.kind === 'walk-keys') {
      this.#walks ??= newResumeCache();
      const request = { ...read.options, database: read.database };
      return scanBucketsInTxn(state, request, time, this.#walks).then((result) =>
        result.kind === 'reply'
          ? completed(read, [...(replyOf(result) as WalkReply), time.filter.expiries])
          : result,
      );
    }
    const { query } = read;
    const { watches } = this.#shard;
    if (!readsInitialState(query))
      return completed(read, readHistory(watches, query, buckets, state.descriptor.revision));
    return readInitialState(state, watches, query, buckets, SCAN_LIMITS).then((page) =>
      completed(read, page),
    );
  }

  /**
   * Whether one of the lock's keys has expired by `now`. A scan must wait for such an intent,
   * even if the intent is newer than the scan. Otherwise:
   *
   * 1. The scan waits for transaction A. Key `k` is about to expire.
   * 2. Transaction B prepares `PERSIST k`, and then the old expiry of `k` passes.
   * 3. A ends. The scan ignores B, and omits `k` as expired.
   * 4. B commits. So `k` has existed all the time, but the scan has missed it.
   *
   * A shared key counts too, because a scan that sees it expire must also see B's writes. So does a
   * cold key, whose expiry is unknown. A range does not: B cannot renew a key through it, and range
   * locks can overlap without a pause, which would starve the scan.
   *
   * @see docs/internals/transactions.md#time-and-expiry, rule 3
   */
  #locksExpiredKey({ keys, sharedKeys }: LockScope, now: number): boolean {
    return [...keys, ...sharedKeys].some((id) => {
      const meta = this.#state.tryMeta(fromKeyId(keyIdBucket(id), id));
      return meta === undefined || (meta?.expiresAt ?? Infinity) <= now;
    });
  }

  /** RKV.WALK. KEYS uses the mark to find out whether it may have seen half of a command. */
  async #walk(database: number, options: WalkOptions, time: ScanTime): Promise<ReadResult> {
    const state = this.#state;
    const { range, revision, applied } = state.descriptor;
    const result = await scanBuckets(state, { ...options, database }, time);
    if (result.kind !== 'reply') return result;
    const after = state.descriptor;
    // After a merge, the page may have gone on into the buckets that the shard has gained.
    const last = Math.max(range.last, after.range.last);
    const mark: PageMark = [
      range.first,
      last,
      revision,
      Number(after.applied.index === applied.index),
    ];
    return { kind: 'reply', reply: [...(replyOf(result) as WalkReply), mark] };
  }

  #readKeyspace(
    { name, database, args }: CommandRequest,
    buckets: BucketRange,
    time: ScanTime,
    seed: number,
  ): ReadResult | Promise<ReadResult> {
    const state = this.#state;
    switch (name) {
      case 'dbsize':
        return { kind: 'reply', reply: state.counts(database, buckets).keys };
      case 'rkv.keyset': {
        const { keySets } = this.#shard;
        const reply: KeySetReport = [
          buckets.first,
          buckets.last,
          state.descriptor.revision,
          state.counts(database, buckets).keys,
          keySets.changedAt(database, 'cross-shard'),
          keySets.changedAt(database, 'any'),
        ];
        return { kind: 'reply', reply };
      }
      case 'randomkey': {
        this.#lastPicks ??= newResumeCache();
        const request = { database, random: createPrng(seed), buckets, lastPicks: this.#lastPicks };
        return randomKey(state, request, time);
      }
      case 'rkv.walk':
        return this.#walk(database, parseWalk(args), time);
      case 'rkv.usage':
        return scanUsage(state, database, args, time);
      case 'rkv.scan':
        return scan(state, toScanRange(database, parseScan(args), buckets, time.deadline), time);
      default:
        throw new RkvError('NOT_ALLOWED', `${name} is not a read-only command`);
    }
  }
}

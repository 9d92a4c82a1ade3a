/** The read phase of one attempt: acquires keys and fetches data until the handler completes. */

import { must } from '../../common/assert.js';
import { Backoff } from '../../common/backoff.js';
import { type ByteKey, EMPTY_BYTES, fromByteKey, toByteKey } from '../../common/bytes.js';
import { sleep, yieldToEventLoop } from '../../common/clock.js';
import type { EpochMs, MonoMs, Revision } from '../../common/ids.js';
import { MAX_REPLY_BYTES } from '../../common/limits.js';
import type { NameMap } from '../../common/map-key.js';
import type { ScanReply } from '../../common/reply.js';
import type { ReadMode } from '../../common/request.js';
import { BUCKETS } from '../../common/shard/slot.js';
import {
  forEachInSteps,
  mapInSteps,
  type RunCommand,
  runSliced,
  type StepRunner,
  type Steps,
} from '../../common/steps.js';
import { mergePages, type ScanOptions } from '../../kv/commands/keyspace.js';
import { valueBytes } from '../../kv/entry/value.js';
import { INLINE_VALUE_BYTES } from '../../kv/evaluation/remote-reads.js';
import type { KeyId, KeyIdRange, LockOwner } from '../../kv/locks/lock-table.js';
import type {
  KeySnapshot,
  LockItem,
  OperationOf,
  ReadItem,
  ReadItemResult,
} from '../../kv/operation.js';
import type { Request } from '../../kv/request.js';
import { OVER_BUDGET } from '../../kv/txn/errors.js';
import { MAX_SCANNED_KEYS } from '../../kv/txn/txn.js';
import type { OperationClient } from '../router/operation-client.js';
import type { Routing } from '../router/types.js';
import type { RemoteKey } from './remote-key.js';
import { Footprint, type HandlerResult, RemoteSource } from './remote-source.js';

/** Ends an attempt that must be retried. */
export const CONFLICT = new Error('the transaction attempt met a conflict');

const MAX_FETCHED_BYTES = 96 * 1024 * 1024;
/** Keeps a shard's lock records within one log entry. */
const MAX_LOCKED_BYTES = MAX_REPLY_BYTES;
const LOCK_OVERHEAD_BYTES = 48;
export const MAX_KEYS = MAX_LOCKED_BYTES / LOCK_OVERHEAD_BYTES;
/** The snapshots of a bucket's keys must fit in one reply. */
const MAX_KEYS_PER_BUCKET = 100_000;
/** With more keys, the attempt yields to the event loop between its phases. */
const MANY_KEYS = 4096;
const CLOCK_BACKOFF = new Backoff(1, 100);

export interface ReadPhaseDeps {
  readonly routing: Routing;
  readonly operations: OperationClient;
  readonly scheduler: StepRunner;
  readonly runCommand: RunCommand;
}

export interface ReadPhaseOptions {
  readonly work: Request;
  readonly seed: number;
  /** What to acquire first. The attempt adds what it discovers, for the benefit of a retry. */
  readonly footprint: Footprint;
  readonly read: ReadMode;
  readonly deadline: MonoMs;
  /** Null to read without locks. */
  readonly locking: {
    readonly owner: LockOwner;
    readonly isShared: boolean;
    /** Locks the footprint in bucket order, waiting for the current holders. */
    readonly waitsForLocks: boolean;
  } | null;
}

export class ReadPhase {
  readonly source: RemoteSource;
  /** Includes the buckets whose lock request failed, since it may still have been applied. */
  readonly lockedBuckets = new Set<number>();
  latestLogTime = 0;
  readonly #deps: ReadPhaseDeps;
  readonly #options: ReadPhaseOptions;
  #fetchedBytes = 0;
  #acquiredBytes = 0;
  #hasRun = false;

  constructor(deps: ReadPhaseDeps, options: ReadPhaseOptions) {
    this.#deps = deps;
    this.#options = options;
    this.source = new RemoteSource(deps.routing);
    if (options.locking === null) this.source.now = deps.routing.clusterNow();
  }

  /** @throws `CONFLICT`, `OVER_BUDGET`, or an `RkvError` if a shard is unavailable. */
  async run(): Promise<HandlerResult> {
    const { source } = this;
    const { work, seed, footprint } = this.#options;
    const { routing } = this.#deps;
    if (footprint.keys.size > MANY_KEYS) await yieldToEventLoop(routing.clock);
    await this.#acquire(footprint);
    for (;;) {
      this.#hasRun = true;
      const result = await this.#deps.runCommand(() => {
        if (routing.clock.monotonic() >= this.#options.deadline) throw CONFLICT;
        return source.run(work, seed);
      });
      if (footprint.keys.size > MANY_KEYS) await yieldToEventLoop(routing.clock);
      if (result !== null) return result;
      const { discovered } = source;
      for (const [id, bucket] of discovered.keys) footprint.keys.set(id, bucket);
      for (const [id, range] of discovered.ranges) footprint.ranges.set(id, range);
      // Fetching is cheaper than locking, and may show that the new keys are not needed.
      if (source.incomplete.size > 0) await this.#fetch();
      else await this.#acquire(discovered);
    }
  }

  /**
   * Reads the keys again. If none has changed, expired or been locked for writing, they all had
   * these values at one moment between the two reads.
   */
  async validate(keys: readonly RemoteKey[]): Promise<void> {
    const toItems = mapInSteps(keys, ({ bucket, id }): ReadItem => readItem(bucket, id, 0));
    const listing = runSliced(this.#deps.scheduler, keys.length, toItems);
    const items = listing instanceof Promise ? await listing : listing;
    return this.#read('fail', items, ({ key: id }, { snapshot }, logTime) => {
      const key = this.#key(id);
      if (!key.isUnchanged(snapshot) || key.mayExpireBetween(this.source.now, logTime))
        throw CONFLICT;
    });
  }

  async #acquire(footprint: Footprint): Promise<void> {
    const { keys, ranges } = footprint;
    for (const id of keys.keys()) this.#acquiredBytes += LOCK_OVERHEAD_BYTES + id.length;
    for (const id of ranges.keys())
      this.#acquiredBytes += BUCKETS * (LOCK_OVERHEAD_BYTES + id.length);
    if (this.#acquiredBytes > MAX_LOCKED_BYTES) throw OVER_BUDGET;
    if (this.#options.locking === null && ranges.size === 0) {
      const toItems = mapInSteps(
        keys,
        ([id, bucket]): ReadItem => readItem(bucket, id, INLINE_VALUE_BYTES),
      );
      const listing = runSliced(this.#deps.scheduler, keys.size, toItems);
      const items = listing instanceof Promise ? await listing : listing;
      await this.#read('wait', items, ({ bucket, key }, { snapshot }, logTime) =>
        this.#addKey(bucket, key, snapshot, logTime),
      );
    } else await this.#lock(footprint);
    await this.#syncLogTimes();
    for (const [id, range] of ranges) this.source.scans.set(id, await this.#scan(range));
  }

  async #lock({ keys, ranges }: Footprint): Promise<void> {
    const { locking, work, deadline } = this.#options;
    if (locking === null) throw CONFLICT;
    // Only the first acquisition is in bucket order. Waiting in a later one could deadlock.
    const waitsForLocks = locking.waitsForLocks && this.lockedBuckets.size === 0;
    const toItems = lockItems(keys, [...ranges.values()]);
    const listing = runSliced(this.#deps.scheduler, keys.size, toItems);
    const items = listing instanceof Promise ? await listing : listing;
    for (const { bucket } of items) this.lockedBuckets.add(bucket);
    const { owner, isShared } = locking;
    return this.#deps.operations.send(
      { kind: 'lock', owner, isShared, waits: waitsForLocks, growsData: work.growsData, items },
      {
        deadline,
        isSequential: waitsForLocks,
        onResult: ({ logTime, grant }, locked) => {
          this.latestLogTime = Math.max(this.latestLogTime, logTime);
          if (grant === null) throw CONFLICT;
          const { revision, snapshots, hasWatcher } = grant;
          this.source.hasWatcher ||= hasWatcher;
          this.#countFetched(snapshots);
          this.source.revision = Math.max(this.source.revision, revision + 1) as Revision;
          for (const [i, { bucket, keys: ids }] of locked.entries()) {
            for (const [j, id] of ids.entries())
              this.#addKey(bucket, id, snapshots[i]?.[j] as KeySnapshot, logTime);
          }
        },
      },
    );
  }

  #addKey(bucket: number, id: KeyId, snapshot: KeySnapshot, logTime: EpochMs): void {
    const { source } = this;
    const known = source.keys.get(id);
    if (known !== undefined) {
      known.logTime = logTime;
      return;
    }
    const key = source.addKey(bucket, id, snapshot, logTime);
    // Time stays fixed between runs where possible, because a script may derive key names from it.
    if (this.#hasRun ? key.mayExpireBetween(source.now, logTime) : logTime > source.now)
      source.now = logTime;
  }

  /** An expiry may only be observed once the key's own shard has logged it. Locking again does that. */
  async #syncLogTimes(): Promise<void> {
    const { source } = this;
    const { routing } = this.#deps;
    if (source.now === 0) source.now = routing.clusterNow();
    for (let waits = 0; ; waits++) {
      const behind = new Footprint();
      for (const key of source.keys.values())
        if (key.mayExpireBetween(key.logTime, source.now)) behind.keys.set(key.id, key.bucket);
      if (behind.keys.size === 0) return;
      if (routing.clock.monotonic() >= this.#options.deadline) throw CONFLICT;
      await sleep(routing.clock, CLOCK_BACKOFF.delayMs(waits));
      await this.#lock(behind);
    }
  }

  #fetch(): Promise<void> {
    const items = Array.from(this.source.incomplete, (key) => key.takeMisses());
    return this.#read('ignore', items, (item, result) => {
      const key = this.#key(item.key);
      if (!key.isUnchanged(result.snapshot)) throw CONFLICT;
      key.add(result);
    });
  }

  #read(
    onLocked: OperationOf<'read-keys'>['onLocked'],
    items: readonly ReadItem[],
    onItem: (item: ReadItem, result: ReadItemResult, logTime: EpochMs) => void,
  ): Promise<void> {
    const { deadline, read } = this.#options;
    return this.#deps.operations.send(
      { kind: 'read-keys', onLocked, items },
      {
        deadline,
        read,
        onResult: (result, requested) => {
          if (result === null) throw CONFLICT;
          const { logTime, results } = result;
          this.#countFetched(results);
          for (const [i, item] of requested.entries())
            onItem(item, results[i] as ReadItemResult, logTime);
        },
      },
    );
  }

  async #scan([from, to]: KeyIdRange): Promise<ByteKey[]> {
    const options: ScanOptions = {
      from: fromByteKey(from.slice(1)),
      to: fromByteKey(to.slice(1)),
      reverse: false,
      limit: Infinity,
      output: 'KEYSONLY',
      prefix: EMPTY_BYTES,
      cursor: null,
    };
    const buckets = { first: 0, last: BUCKETS - 1 };
    const scan = { kind: 'scan-keys', database: from.charCodeAt(0), options, buckets } as const;
    const found: ByteKey[] = [];
    for (;;) {
      const pages = await this.#deps.operations.broadcast(scan, this.#options.deadline);
      const [cursor, items] = mergePages(options, pages) as ScanReply;
      this.#countFetched(items);
      for (const [key] of items) found.push(toByteKey(key));
      if (found.length > MAX_SCANNED_KEYS) throw OVER_BUDGET;
      if (cursor === null) return found;
      options.cursor = cursor;
    }
  }

  #key(id: KeyId): RemoteKey {
    return must(this.source.keys.get(id), 'an acquired key');
  }

  #countFetched(data: unknown): void {
    this.#fetchedBytes += valueBytes(data);
    if (this.#fetchedBytes > MAX_FETCHED_BYTES) throw OVER_BUDGET;
  }
}

const readItem = (bucket: number, key: KeyId, maxValueBytes: number): ReadItem => ({
  bucket,
  key,
  maxValueBytes,
});

/** Keys are hashed, so a range is locked in every bucket. */
function* lockItems(keys: NameMap<number>, ranges: readonly KeyIdRange[]): Steps<LockItem[]> {
  const byBucket = new Map<number, KeyId[]>();
  if (ranges.length > 0) for (let bucket = 0; bucket < BUCKETS; bucket++) byBucket.set(bucket, []);
  yield* forEachInSteps(keys, ([id, bucket]) => {
    const ids = byBucket.get(bucket);
    if (ids === undefined) byBucket.set(bucket, [id]);
    else if (ids.push(id) > MAX_KEYS_PER_BUCKET) throw OVER_BUDGET;
  });
  return Array.from(byBucket, ([bucket, ids]) => ({ bucket, keys: ids, ranges }));
}

/**
 * Runs one request against a shard. Reads go through the proposed batches (for writes only), the
 * applied overlay and the store. If data must be loaded first, the attempt is discarded, and what
 * is loaded stays pinned for the next attempt.
 *
 * An uncached range first appears to be empty, and the attempt continues, although it will be
 * discarded. It thus finds the misses of many collections at once. One rerun for each of them would
 * take quadratic time.
 */

import { must } from '../../common/assert.js';
import type { ByteKey } from '../../common/bytes.js';
import { yieldToEventLoop } from '../../common/clock.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import type { EpochMs, MonoMs, Revision } from '../../common/ids.js';
import { PROBE_DATABASE } from '../../common/limits.js';
import { type Result, replyError } from '../../common/reply.js';
import { contains } from '../../common/shard/descriptor.js';
import { mergeSorted, type NameRange } from '../../common/sorted-map.js';
import { SLICE_MS } from '../../common/steps.js';
import { collectionRef } from '../../storage/store/encoding/elements.js';
import type { CollectionRef, KeyRef, ShardState } from '../../storage/store/types.js';
import type { KeyWrite } from '../entry/types.js';
import type { Lock, LockTable } from '../locks/lock-table.js';
import { isRequest, type ShardWork } from '../operation.js';
import { declaredKeys, type Request } from '../request.js';
import { BufferedTxn, internalError } from '../txn/buffered-txn.js';
import { OVER_BUDGET, RESTORING } from '../txn/errors.js';
import type { ElementVersion, TxnSource } from '../txn/source.js';
import { type ElementRange, NONE } from '../txn/txn.js';
import type { WatchHistory } from '../watch/history.js';
import type { ProposedKey, ProposedState } from './proposed-state.js';

/** Why an attempt ended without a reply. */
export type Interruption =
  /** A key of the command belongs to another shard. */
  | { readonly kind: 'moved' }
  /** The handler opened an undeclared key of another shard, or a key range. */
  | { readonly kind: 'needs-coordinator' }
  /** A cross-shard transaction has locked a key. */
  | { readonly kind: 'locked'; readonly locks: readonly [Lock]; readonly ref: KeyRef }
  /** A read met an expiry time that has passed on the clock, but not yet in log time. */
  | { readonly kind: 'needs-time' }
  /** Try again when `loaded` resolves. */
  | { readonly kind: 'loading'; readonly loaded: Promise<void> };

export type HandlerOutcome =
  | Interruption
  | { readonly kind: 'ran'; readonly result: Result; readonly txn: BufferedTxn };

/** The value is present if it came with the metadata. */
type KeyVersion = Omit<ProposedKey, 'value'> & { readonly value?: Uint8Array };

/** A range that an attempt did not find in the cache. */
interface RangeMiss {
  readonly collection: CollectionRef;
  readonly range: NameRange;
  /** Number of elements to load. */
  readonly count: number;
}

/** Unwinds the handler. */
const INTERRUPTED = new Error('the attempt was interrupted');
/** Ends an attempt that has range misses. They are loaded afterwards. */
const MISSED: Interruption = { kind: 'loading', loaded: Promise.resolve() };

/** Limit on the elements or values that one request loads into memory. */
const MAX_LOADED_BYTES = 96 * 1024 * 1024;
const MIN_READ_AHEAD = 32;
/** Read-ahead where a cached range ends, which suggests sequential access. */
const SEQUENTIAL_READ_AHEAD = 512;
const MAX_MISSES_PER_ATTEMPT = 256;
/** Only an attempt's first miss is sure to be needed, so loading stops at this size. */
const MAX_SPECULATIVE_BYTES = 4 * 1024 * 1024;
const READS_PER_CLOCK_CHECK = 16;
/** After this long, blocking key reads fail the request. Declared keys are loaded beforehand. */
const MAX_KEY_READ_MS = 400;

/** The clocks and settings that an attempt runs with. */
export interface AttemptTime {
  /** Cluster time. For a write, the timestamp of the entry that will carry it. */
  readonly now: EpochMs;
  /** Wall-clock time minus cluster time. */
  readonly wallOffsetMs: number;
  /** The `notify-keyspace-events` mask. Default: none. */
  readonly keyspaceEvents?: number;
  /** For a read: log time has been advanced for it, and alone decides what has expired. */
  readonly logTimeSynced?: boolean;
}

export class ShardSource implements TxnSource {
  now = 0 as EpochMs;
  wallOffsetMs = 0;
  keyspaceEvents = 0;
  revision = 0 as Revision;
  /** What an operation must load if reads are too slow to block on. A request declares its keys. */
  keysToLoad: readonly KeyRef[] = [];

  readonly work: ShardWork;
  #logTimeSynced = false;
  #locks: LockTable | null = null;
  #watches: WatchHistory | null = null;
  readonly #state: ShardState;
  readonly #proposed: ProposedState | null;
  readonly #seed: number;
  readonly #deadline: MonoMs | null;
  #interruption: Interruption | null = null;
  /** The attempt's first key and its latest collection, which most commands use repeatedly. */
  #firstRef: KeyRef | null = null;
  #firstVersion: KeyVersion | null = null;
  #collectionKey: KeyRef | null = null;
  #collection: CollectionRef | null = null;
  #blockingReads = 0;
  #blockingSince = 0;
  #hasLoadedKeys = false;
  #sequentialMisses = 0;
  /** The current attempt's misses, by collection ID. */
  #misses: Map<string, RangeMiss> | null = null;
  #maxMisses = 1;
  #loadedBytes = 0;
  #unpins: Map<string, () => void> | null = null;
  /** Whether keys were pinned in the store's key cache. */
  hasPinnedKeys = false;

  /** @param proposed - Null for a read. */
  constructor(
    state: ShardState,
    proposed: ProposedState | null,
    work: ShardWork,
    seed: number,
    deadline: MonoMs | null,
  ) {
    this.#state = state;
    this.#proposed = proposed;
    this.work = work;
    this.#seed = seed;
    this.#deadline = deadline;
  }

  /**
   * Starts an attempt on the latest state. Continue with `attempt` or `attemptStep`.
   *
   * @param locks - The locks to respect, if any.
   * @param revision - For a write, the revision that its keys get.
   * @param watches - For a write, the applied registrations.
   */
  begin(
    time: AttemptTime,
    locks: LockTable | null,
    revision = 0,
    watches: WatchHistory | null = null,
  ): void {
    this.now = Math.max(time.now, this.#state.descriptor.clusterTime) as EpochMs;
    this.wallOffsetMs = time.wallOffsetMs;
    this.keyspaceEvents = time.keyspaceEvents ?? 0;
    this.revision = revision as Revision;
    this.#logTimeSynced = time.logTimeSynced === true;
    this.#locks = locks;
    this.#watches = watches;
  }

  /**
   * Runs the request.
   *
   * @throws {RkvError} `CORRUPT` if stored data fails verification.
   */
  attempt(request: Request): HandlerOutcome {
    this.#reset(MAX_MISSES_PER_ATTEMPT);
    return this.#discardIfMissed(this.#runRequest(request));
  }

  /** Like `attempt`, for an operation, which reads this source directly. */
  attemptStep<T extends { readonly kind: string }>(step: () => T): T | Interruption {
    // A step that writes changes the proposed state itself, so it must not continue past a miss.
    this.#reset(this.#proposed === null ? MAX_MISSES_PER_ATTEMPT : 1);
    return this.#discardIfMissed(this.#runStep(step));
  }

  #runRequest(request: Request): HandlerOutcome {
    const txn = new BufferedTxn(this, this.#seed);
    try {
      return { kind: 'ran', result: txn.run(request), txn };
    } catch (thrown) {
      if (thrown === INTERRUPTED) return must(this.#interruption, 'interruption');
      const error = toRkvError(thrown);
      if (error.code !== 'INTERNAL') throw error;
      // Nothing was changed. Crashing instead would let the retries take down every replica.
      return { kind: 'ran', result: internalError(request, error), txn };
    }
  }

  #runStep<T>(step: () => T): T | Interruption {
    try {
      return step();
    } catch (thrown) {
      if (thrown === INTERRUPTED) return must(this.#interruption, 'interruption');
      if (thrown === RESTORING)
        return { kind: 'loading', loaded: Promise.reject(replyError(RESTORING.reply)) };
      if (thrown !== OVER_BUDGET) throw thrown;
      const error = new RkvError('OVERLOADED', 'the data of the transaction could not be loaded');
      return { kind: 'loading', loaded: Promise.reject(error) };
    }
  }

  #reset(maxMisses: number): void {
    this.#maxMisses = maxMisses;
    this.#misses = null;
    this.#firstRef = null;
    this.#collectionKey = null;
    this.#blockingReads = 0;
  }

  /** Unpins what the attempts have loaded. */
  release(): void {
    if (this.#unpins === null) return;
    for (const unpin of this.#unpins.values()) unpin();
    this.#unpins = null;
  }

  isExpired(expiresAt: EpochMs): boolean {
    if (expiresAt > this.now) return false;
    // A write's own entry advances log time to `now`.
    if (this.#proposed !== null || expiresAt <= this.#state.descriptor.clusterTime) return true;
    return this.#logTimeSynced ? false : this.#interrupt({ kind: 'needs-time' });
  }

  mayHaveWatcher({ database, key }: KeyRef): boolean {
    if (this.#proposed === null) return false;
    return this.#watches?.isWatched(database, key) || this.#proposed.isWatched(database, key);
  }

  meta(ref: KeyRef): KeyVersion | null {
    if (ref === this.#firstRef) return this.#firstVersion;
    const version = this.#lookup(ref);
    if (this.#firstRef === null) {
      this.#firstRef = ref;
      this.#firstVersion = version;
    }
    return version;
  }

  /** See `KeyWrite.previous`. Reads nothing from the store. */
  appliedMeta(ref: KeyRef): KeyWrite['previous'] {
    const meta = this.#proposed?.key(ref) === undefined ? this.#state.meta(ref) : undefined;
    return meta?.stats ? undefined : meta;
  }

  value(ref: KeyRef): Uint8Array {
    const value = this.meta(ref)?.value ?? this.#state.keyRecord(ref)?.value;
    if (value !== undefined) return value;
    this.#beforeKeyRead();
    return must(this.#state.readValue(ref), 'the value of an existing key').value;
  }

  lastDeletionRevision(ref: KeyRef): number {
    return this.#proposed?.lastDeletionRevision(ref) ?? this.#state.lastDeletionRevision(ref);
  }

  element(ref: KeyRef, name: ByteKey): Uint8Array | null {
    const collection = this.collection(ref);
    const proposed = this.#proposed?.elements(collection)?.get(name);
    if (proposed !== undefined) return proposed.value;
    if (!this.#isApplied(collection)) return null;
    const { elements, clock } = this.#state;
    const cached = elements.peek(collection, name);
    if (cached !== undefined) return cached;
    if (this.#blockingReads >= READS_PER_CLOCK_CHECK) this.#pin(collection);
    if (this.#hasBlockedFor(SLICE_MS.elementReads))
      this.#interrupt({ kind: 'loading', loaded: yieldToEventLoop(clock) });
    const value = elements.read(collection, name);
    this.#loadedBytes += value?.length ?? 0;
    return value;
  }

  elements(ref: KeyRef, range: ElementRange): Iterable<ElementVersion> {
    const collection = this.collection(ref);
    const applied = this.#isApplied(collection)
      ? this.#state.elements.range(collection, range, (rest, yielded) =>
          this.#onRangeMiss(collection, range, rest, yielded),
        )
      : [];
    const proposed = this.#proposed?.elements(collection);
    return proposed === undefined
      ? applied
      : mergeSorted<ElementVersion>(proposed.range(range), applied, range.reverse);
  }

  scanKeys(): never {
    return this.#interrupt({ kind: 'needs-coordinator' });
  }

  /** Returns the collection that an existing key held before the transaction. */
  collection(ref: KeyRef): CollectionRef {
    if (ref !== this.#collectionKey) {
      this.#collection = collectionRef(ref, must(this.meta(ref), 'the key of a collection'));
      this.#collectionKey = ref;
    }
    return this.#collection as CollectionRef;
  }

  #isApplied({ generation }: CollectionRef): boolean {
    return generation <= this.#state.descriptor.revision;
  }

  #lookup(ref: KeyRef): KeyVersion | null {
    const state = this.#state;
    if (!contains(state.descriptor.range, ref.bucket)) this.#onForeignKey();
    // Probes still pass, so that a cluster can restart during a restore.
    if (this.#locks?.isRestoring(ref.bucket) && ref.database !== PROBE_DATABASE) throw RESTORING;
    const lock = this.#locks?.findBlocker(ref, this.#proposed === null ? 'read' : 'write');
    if (lock !== undefined) this.#interrupt({ kind: 'locked', locks: [lock], ref });
    if (this.#proposed !== null) {
      const proposed = this.#proposed.key(ref);
      if (proposed !== undefined) return proposed.type === NONE ? null : proposed;
    } else if (this.#firstRef === null && returnsValue(this.work)) {
      // Reading the key with its value, and not caching it, is cheapest for a GET.
      const keyRecord = state.readKeyRecord(ref);
      if (keyRecord !== undefined) return keyRecord;
    }
    this.hasPinnedKeys = true;
    const cached = state.meta(ref);
    if (cached !== undefined) return cached;
    this.#beforeKeyRead();
    const stored = state.readMeta(ref, this.#hasLoadedKeys);
    return stored === undefined ? this.#loadKeys() : stored;
  }

  #onForeignKey(): never {
    const { range } = this.#state.descriptor;
    // The router only knows the declared keys, so a retry would come back to this shard.
    const isUndeclared = this.#declaredKeys().every(({ bucket }) => contains(range, bucket));
    return this.#interrupt({ kind: isUndeclared ? 'needs-coordinator' : 'moved' });
  }

  #declaredKeys(): readonly KeyRef[] {
    return isRequest(this.work) ? declaredKeys(this.work) : this.keysToLoad;
  }

  #beforeKeyRead(): void {
    if (!this.#hasBlockedFor(this.#hasLoadedKeys ? MAX_KEY_READ_MS : SLICE_MS.elementReads)) return;
    if (this.#hasLoadedKeys) throw OVER_BUDGET;
    this.#loadKeys();
  }

  /** Counts a blocking read. The first few of an attempt are not timed. */
  #hasBlockedFor(limitMs: number): boolean {
    if (++this.#blockingReads % READS_PER_CLOCK_CHECK !== 0) return false;
    const now = this.#state.clock.monotonic();
    if (this.#blockingReads === READS_PER_CLOCK_CHECK) this.#blockingSince = now;
    return now - this.#blockingSince > limitMs;
  }

  /** Loads all declared keys in the background. */
  #loadKeys(): never {
    this.#hasLoadedKeys = true;
    const { range } = this.#state.descriptor;
    const requests = this.#declaredKeys()
      .filter(({ bucket }) => contains(range, bucket))
      .map((ref) => ({ ...ref, need: 'value' }) as const);
    const loaded =
      this.#state.load(requests, MAX_LOADED_BYTES) ?? yieldToEventLoop(this.#state.clock);
    return this.#interrupt({ kind: 'loading', loaded });
  }

  /** @param rest - The uncached part of `range`, which follows the `yielded` elements. */
  #onRangeMiss(
    collection: CollectionRef,
    range: ElementRange,
    rest: NameRange,
    yielded: number,
  ): void {
    // The handler may be waiting for this collection to yield an element.
    if (this.#misses?.has(collection.id)) this.#interrupt(MISSED);
    const isSequential = rest !== range;
    // Growing geometrically keeps the total cost of the reruns linear.
    const readAhead = isSequential
      ? SEQUENTIAL_READ_AHEAD * (1 + this.#sequentialMisses++)
      : MIN_READ_AHEAD;
    const wanted =
      range.limit === undefined ? SEQUENTIAL_READ_AHEAD + 7 * yielded : range.limit - yielded;
    this.#pin(collection);
    this.#misses ??= new Map();
    const count = Math.max(wanted, 0) + readAhead;
    this.#misses.set(collection.id, { collection, range: rest, count });
    if (isSequential || this.#misses.size >= this.#maxMisses) this.#interrupt(MISSED);
  }

  /** After a miss, any result may be wrong, including an error or another interruption. */
  #discardIfMissed<T extends { readonly kind: string }>(
    result: T | Interruption,
  ): T | Interruption {
    if (this.#misses === null) return result;
    const maxLoadedBytes = this.#loadedBytes + MAX_SPECULATIVE_BYTES;
    const ranges = this.#loadRanges(this.#misses.values(), maxLoadedBytes);
    const other = 'loaded' in result ? result.loaded : null;
    return { kind: 'loading', loaded: Promise.all([ranges, other]).then(() => undefined) };
  }

  /** Loads one range at a time, so that a request cannot fill the store's queue of scans. */
  #loadRanges(
    misses: Iterator<RangeMiss, undefined>,
    maxLoadedBytes: number,
  ): Promise<void> | undefined {
    const { descriptor, detached, elements } = this.#state;
    const { value: miss } = misses.next();
    const isReleased = this.#unpins === null;
    if (miss === undefined || isReleased || detached) return undefined;
    if (!contains(descriptor.range, miss.collection.bucket)) return undefined;
    return elements.load(miss.collection, miss.range, miss.count, this.#deadline).then((bytes) => {
      this.#loadedBytes += bytes;
      if (this.#loadedBytes > maxLoadedBytes) return undefined;
      return this.#loadRanges(misses, maxLoadedBytes);
    });
  }

  #pin(collection: CollectionRef): void {
    if (this.#loadedBytes > MAX_LOADED_BYTES) throw OVER_BUDGET;
    this.#unpins ??= new Map();
    if (!this.#unpins.has(collection.id))
      this.#unpins.set(collection.id, this.#state.elements.pin(collection));
  }

  #interrupt(interruption: Interruption): never {
    this.#interruption = interruption;
    throw INTERRUPTED;
  }
}

const returnsValue = (work: ShardWork): boolean =>
  work.kind === 'command' && work.spec.keys?.flags.includes('ACCESS') === true;

/** Derives a request's random seed without a source of randomness, so that simulations repeat. */
export const requestSeed = (now: EpochMs, requestCount: number): number =>
  (Math.imul(requestCount, 0x85ebca6b) ^ now) & 0x3fff_ffff;

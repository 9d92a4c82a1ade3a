/**
 * A shard's intents, chunks and restore markers, indexed in memory. The leader's proposed copy also has its
 * grants. Records are stored per bucket, so they follow splits, merges and snapshots.
 *
 * Every replica has an applied table, which changes through `apply` and reaches the store through
 * `store`. The leader's `Evaluator` has the proposed copy, which runs ahead of it through
 * `propose`.
 *
 * A `Lock` is a grant, a chunk or a prepared intent. A commit marker is kept as an intent in the
 * state `committed`, but locks nothing.
 *
 * @see docs/internals/transactions.md, whose "Terms" define attempts, grants, staging and intents
 */

import { LRUCache } from 'lru-cache';
import { isSameRequest, type RequestId } from '../../api/request.js';
import { assert, must, unreachable } from '../../common/assert.js';
import { EMPTY_BYTES } from '../../common/bytes.js';
import { NameMap, NameSet } from '../../common/map-key.js';
import type { EpochMs } from '../../common/time.js';
import { type BucketRange, contains } from '../../shard/descriptor.js';
import { decode, encode, list } from '../../storage/layout.js';
import type { KeyRef, ShardState } from '../../storage/store/types.js';
import {
  CHUNK,
  type Chunk,
  type ChunkId,
  type ChunkLock,
  divideByBucket,
  INTENT,
  type Intent,
  type IntentWrite,
  type KeyId,
  type KeyIdRange,
  keyIdDatabase,
  type LockScope,
  toKeyId,
  writesOf,
} from '../entry/intent.js';
import { type FlushTarget, isFlushed } from '../entry/mutation.js';
import type { LockChange, RestoreMarker } from '../entry/types.js';
import {
  type ClearScope,
  conflictsWithClear,
  haveFlushConflict,
  inRanges,
  isClearScope,
  writesInRanges,
} from './lock-scope.js';
import { Reservations } from './reservations.js';

/** The keys of a `LockScope` that is still growing. */
export interface LockedKeys {
  readonly keys: KeyId[];
  readonly sharedKeys: KeyId[];
}

/** The locks that one attempt holds in a leader's memory. */
export interface Grant extends LockScope {
  readonly id: string;
  readonly state: 'granted';
  readonly token: string;
  /** A long command locks its keys in the log with chunks, not with its intent. */
  readonly isLong: boolean;
  /** The attempt writes in no shard, and logs no intent. */
  readonly isReadOnly: boolean;
  expiresAt: EpochMs;
  readonly keys: KeyId[];
  readonly sharedKeys: KeyId[];
  readonly ranges: KeyIdRange[];
  flushes?: readonly FlushTarget[];
  /** The `firstExpiry` of the shared keys that have one. It cannot change while they are locked. */
  readonly expiries: NameMap<number>;
  /** The keys of each bucket that has not been prepared yet. */
  readonly unprepared: Map<number, LockedKeys>;
}

export type Lock = Grant | Intent | ChunkLock;

/** A bucket that a grant covers, and optionally a key in it. */
export interface LockedItem {
  readonly bucket: number;
  readonly key: KeyId | null;
  readonly isShared: boolean;
}

/** The store key of a bucket's intents is this, followed by the attempt's ID. */
const INTENT_KEY_PREFIX = 'i';
/** See `chunkKey`. */
const CHUNK_KEY_PREFIX = 'c';
const RESTORE_KEY = 'r';
const NONE: readonly never[] = [];

/** Whether the lock's attempt may write in any shard, even if it only shares keys in this one. */
export const belongsToWriter = (lock: Lock): boolean =>
  lock.state !== 'granted' || !lock.isReadOnly;

/** Filled on demand, since most intents never meet a reader. */
const writtenKeys = new WeakMap<Intent, NameSet>();

/** Whether the holder of this exclusive lock on the key is certain not to write it. */
export function onlyReads(lock: Lock, ref: KeyRef): boolean {
  if (lock.state !== 'prepared' || isFlushed(lock.flushes, ref.database)) return false;
  const written =
    writtenKeys.get(lock) ??
    new NameSet(writesOf(lock).map(({ mutation }) => toKeyId(mutation.ref)));
  writtenKeys.set(lock, written);
  return !written.has(toKeyId(ref));
}

interface ListMap<Key, Item> {
  get(key: Key): Item[] | undefined;
  set(key: Key, items: Item[]): unknown;
  delete(key: Key): unknown;
}

function addTo<Key, Item>(map: ListMap<Key, Item>, key: Key, item: Item): void {
  map.get(key)?.push(item) ?? map.set(key, [item]);
}

function removeFrom<Key, Item>(map: ListMap<Key, Item>, key: Key, item: Item): void {
  const items = map.get(key) ?? [];
  const index = items.indexOf(item);
  // Otherwise another attempt's lock would be released in its place.
  assert(index >= 0, 'a lock must be indexed until it is released');
  if (items.length === 1) map.delete(key);
  else items.splice(index, 1);
}

const INTENT_LIST = list(INTENT);

const chunkKey = ({ id, sequence }: ChunkId): string => `${CHUNK_KEY_PREFIX}${sequence} ${id}`;

/** Locates the records of a chunk. */
export type ChunkAddress = ChunkId & Pick<Chunk, 'bucket'>;

const withoutWrites = (chunk: Chunk): Chunk => ({ ...chunk, writes: EMPTY_BYTES });

/**
 * Reads the writes of a chunk whose entry has been applied. That holds for all chunks of a prepared
 * bucket, because a coordinator prepares only after its stage operations have been answered.
 *
 * @throws {RkvError} `CORRUPT` if the record is damaged.
 */
export const readStagedWrites = (state: ShardState, chunk: ChunkAddress): readonly IntentWrite[] =>
  writesOf({ writes: state.readRecord('stagedWrites', chunk.bucket, chunkKey(chunk)) });

/** Brings the chunks' writes into memory. Returns undefined if `readStagedWrites` need not wait for the disk. */
export const warmStagedWrites = (
  state: ShardState,
  chunks: readonly ChunkAddress[],
): Promise<void> | undefined =>
  state.warmRecords(
    'stagedWrites',
    chunks.map((chunk) => ({ bucket: chunk.bucket, key: chunkKey(chunk) })),
  );

/** The heap that a lock on this key takes up in a table, in bytes. */
export const lockMemory = (key: KeyId): number => 128 + key.length;

/** The holders of each key, by mode. */
interface KeyIndex {
  readonly exclusive: NameMap<Lock[]>;
  readonly shared: NameMap<Lock[]>;
}

export class LockTable {
  /** The `lockMemory` of the indexed keys. */
  memoryBytes = 0;
  /** By attempt ID. Includes commit markers. */
  readonly intents = new Map<string, Intent[]>();
  /** By attempt ID. */
  readonly grants = new Map<string, Grant>();
  /** By attempt ID, in order of sequence number. */
  readonly chunks = new Map<string, ChunkLock[]>();
  /** By bucket. */
  readonly restores = new Map<number, RestoreMarker>();
  /** Like grants, they exist only in the leader's copy. */
  readonly reservations = new Reservations();
  /**
   * Attempt IDs. A lock request that arrives after its attempt's resolve is denied, since nothing
   * would release the keys before the lease ends.
   */
  readonly recentlyResolved = new LRUCache<string, true>({
    maxSize: 1024,
    sizeCalculation: () => 1,
  });
  readonly #locks = new Set<Lock>();
  /** Lacks the keys of `#unindexed`. Lookups must use `#byKey`, which adds them first. */
  readonly #keyIndex: KeyIndex = { exclusive: new NameMap(), shared: new NameMap() };
  /** The intents that are not in `#keyIndex` yet. On a follower, most end before any key is looked up. */
  readonly #unindexed = new Set<Lock>();
  readonly #rangeLocks = new Set<Lock>();
  /** The grants and intents that have `flushes`. */
  readonly #flushLocks = new Set<Grant | Intent>();
  /** The unresolved intents that hold a reply, by the `sequence` of its request ID. */
  readonly #intentsByRequestSequence = new Map<number, Intent[]>();
  /** For each attempt whose intents changed since `store`: the buckets with its stored records. */
  readonly #unstored = new Map<string, readonly number[]>();
  readonly #unstoredRestores = new Set<number>();

  static async load(state: ShardState): Promise<LockTable> {
    const table = new LockTable();
    for await (const { bucket, key, value } of state.records('locks')) {
      if (key === RESTORE_KEY)
        table.restores.set(bucket, JSON.parse(Buffer.from(value).toString()));
      else if (key.startsWith(CHUNK_KEY_PREFIX)) table.#addChunk(decode(CHUNK, value));
      else for (const intent of decode(INTENT_LIST, value)) table.#addIntent(intent);
    }
    return table;
  }

  /** Copies the part of some tables that lies within `range`, without grants or unstored changes. */
  static copyOf(tables: readonly LockTable[], range: BucketRange): LockTable {
    const copy = new LockTable();
    const isInside = ({ buckets }: Intent) => buckets.every((bucket) => contains(range, bucket));
    for (const table of tables) {
      for (const intent of [...table.intents.values()].flat())
        for (const part of isInside(intent) ? [intent] : divideByBucket(intent).filter(isInside))
          copy.#addIntent(part);
      for (const chunk of [...table.chunks.values()].flat())
        if (contains(range, chunk.bucket)) copy.#addChunk(chunk);
      for (const [bucket, marker] of table.restores)
        if (contains(range, bucket)) copy.restores.set(bucket, marker);
    }
    return copy;
  }

  /** Hands the changes since the last call to the store. Most intents are gone by then. */
  store(state: ShardState): void {
    for (const [id, stored] of this.#unstored) {
      const byBucket = new Map<number, Intent[]>();
      for (const part of this.intents.get(id)?.flatMap(divideByBucket) ?? NONE)
        addTo(byBucket, part.buckets[0] as number, part);
      for (const bucket of new Set(stored))
        if (!byBucket.has(bucket)) state.deleteRecord('locks', bucket, INTENT_KEY_PREFIX + id);
      for (const [bucket, parts] of byBucket) {
        const value = encode(INTENT_LIST, parts);
        state.putRecord('locks', bucket, INTENT_KEY_PREFIX + id, value, !stored.includes(bucket));
      }
    }
    for (const bucket of this.#unstoredRestores) {
      const value = Buffer.from(JSON.stringify(this.restores.get(bucket)));
      state.putRecord('locks', bucket, RESTORE_KEY, value, false);
    }
    this.#unstored.clear();
    this.#unstoredRestores.clear();
  }

  get isEmpty(): boolean {
    return this.#locks.size === 0;
  }

  isHeld(lock: Lock): boolean {
    return this.#locks.has(lock);
  }

  /** Whether a long command holds the lock. */
  isLong({ id }: Lock): boolean {
    const grant = this.grants.get(id);
    if (grant !== undefined) return grant.isLong;
    // A short transaction can have chunks too, but its intent lists its keys.
    return this.chunks.has(id) && !this.intents.get(id)?.some(({ keys }) => keys.length > 0);
  }

  /** Whether a request for `wants` would have to wait for this grant. */
  isBlocking(grant: Grant, wants: LockScope | ClearScope): boolean {
    if (isClearScope(wants)) return conflictsWithClear(grant, wants);
    const isExclusive = (key: KeyId) => this.isExclusive(grant, key);
    if (wants.keys.some((key) => isExclusive(key) || this.isSharing(grant, key))) return true;
    if (wants.sharedKeys.some(isExclusive) || haveFlushConflict(grant, wants)) return true;
    return writesInRanges(wants, grant.ranges) || writesInRanges(grant, wants.ranges);
  }

  /** Whether the grant holds the key in exclusive mode. */
  isExclusive(grant: Grant, key: KeyId): boolean {
    return this.#byKey.exclusive.get(key)?.includes(grant) ?? false;
  }

  /** Whether the grant holds the key in shared mode. */
  isSharing(grant: Grant, key: KeyId): boolean {
    return this.#byKey.shared.get(key)?.includes(grant) ?? false;
  }

  /** The grants, the chunks and the unresolved intents. */
  all(): Lock[] {
    return [...this.#locks];
  }

  /** Whether a transaction may still have writes to apply, here or in another shard. */
  get hasWriter(): boolean {
    return this.all().some(belongsToWriter);
  }

  /** Like `hasWriter`, but ignores the long commands that have yet to prepare. */
  get hasImminentWrites(): boolean {
    return this.all().some(
      (lock) =>
        belongsToWriter(lock) &&
        lock.state !== 'chunk' &&
        !(lock.state === 'granted' && lock.isLong),
    );
  }

  /** The intents of long commands that may have committed, and still have chunks to apply. */
  chunkedIntents(): Intent[] {
    return [...this.chunks.keys()]
      .flatMap((id) => this.intents.get(id) ?? [])
      .filter(({ state, keys }) => state === 'prepared' && keys.length === 0);
  }

  /** The locks of the attempts that may flush the database. */
  flushesOf(database: number): Lock[] {
    return [...this.#flushLocks].filter(({ flushes }) => isFlushed(flushes, database));
  }

  /** The staged locks on keys that have expired by `now`, but that their holders may still write, as PERSIST does. */
  locksOnExpiredKeys(now: number): ChunkLock[] {
    const chunks = [...this.chunks.values()].flat();
    return chunks.filter(({ firstKeyExpiry = Infinity }) => firstKeyExpiry <= now);
  }

  findChunk(id: string, sequence: number): ChunkLock | undefined {
    return this.chunks.get(id)?.find((chunk) => chunk.sequence === sequence);
  }

  isImporting(bucket: number): boolean {
    const marker = this.restores.get(bucket);
    return marker?.importPhase !== undefined && !marker.hasEnded;
  }

  /** Returns the marker of a restore or import that has not ended in one of the buckets. */
  findOpenRestore(buckets: BucketRange): RestoreMarker | undefined {
    for (const [bucket, marker] of this.restores)
      if (!marker.hasEnded && contains(buckets, bucket)) return marker;
    return undefined;
  }

  /** Returns an exclusive lock on the key or its database. A reader may pass if it `onlyReads`. */
  findExclusive(key: KeyId, exceptId?: string): Lock | undefined {
    const holder = this.#byKey.exclusive.get(key)?.find(({ id }) => id !== exceptId);
    if (this.#flushLocks.size === 0) return holder;
    // The flush comes first, because a reader might pass the other lock.
    return this.flushesOf(keyIdDatabase(key)).find(({ id }) => id !== exceptId) ?? holder;
  }

  /**
   * Returns the shared lock on the key that is likely to end last: a long command's, or else the newest.
   * Failing that, returns a lock on its range.
   */
  findShared(key: KeyId, exceptId?: string): Lock | undefined {
    const holders: readonly Lock[] = this.#byKey.shared.get(key) ?? NONE;
    const holder =
      holders.find((lock) => lock.state === 'granted' && lock.isLong && lock.id !== exceptId) ??
      holders.findLast(({ id }) => id !== exceptId);
    return holder ?? this.findRange(key, exceptId);
  }

  /** Returns a lock on a range that contains the key. */
  findRange(key: KeyId, exceptId?: string): Lock | undefined {
    for (const lock of this.#rangeLocks)
      if (lock.id !== exceptId && inRanges(lock.ranges, key)) return lock;
    return undefined;
  }

  /** Returns a lock that a write to the key must wait for. */
  findBlocker(ref: KeyRef): Lock | undefined {
    if (this.#locks.size === 0) return undefined;
    const key = toKeyId(ref);
    return this.findExclusive(key) ?? this.findShared(key);
  }

  /** Returns another attempt's lock whose mode conflicts with the scope. */
  findConflict(id: string, scope: LockScope): Lock | undefined {
    const { keys, sharedKeys, ranges } = scope;
    if (this.#locks.size === 0) return undefined;
    for (const key of keys) {
      const holder = this.findExclusive(key, id) ?? this.findShared(key, id);
      if (holder !== undefined) return holder;
    }
    for (const key of sharedKeys) {
      const writer = this.findExclusive(key, id);
      if (writer !== undefined) return writer;
    }
    if (ranges.length === 0) return undefined;
    return this.all().find(
      (lock) => lock.id !== id && (writesInRanges(lock, ranges) || haveFlushConflict(lock, scope)),
    );
  }

  /** Returns another attempt's intent with a shared lock on the key, or on a range that contains it. */
  findSharedIntent(key: KeyId, exceptId: string): Lock | undefined {
    const isOther = ({ state, id }: Lock): boolean => state === 'prepared' && id !== exceptId;
    for (const lock of this.#rangeLocks)
      if (isOther(lock) && inRanges(lock.ranges, key)) return lock;
    return this.#byKey.shared.get(key)?.find(isOther);
  }

  /** The keys within the ranges that intents hold in shared mode. */
  sharedIntentKeys(ranges: readonly KeyIdRange[]): readonly KeyId[] {
    if (ranges.length === 0) return NONE;
    const keys = [...this.intents.values()].flat().flatMap(({ sharedKeys }) => sharedKeys);
    return keys.filter((key) => inRanges(ranges, key));
  }

  /** Returns the unresolved intent that holds a reply to this request. */
  findRequest(id: RequestId): Intent | undefined {
    if (this.#intentsByRequestSequence.size === 0) return undefined;
    return this.#intentsByRequestSequence
      .get(id.sequence)
      ?.find(({ replies }) => replies.some(({ requestId }) => isSameRequest(requestId, id)));
  }

  /** Adds the items' buckets and keys, and the ranges, to a grant that may be new. */
  grant(grant: Grant, items: readonly LockedItem[], ranges: readonly KeyIdRange[]): void {
    this.grants.set(grant.id, grant);
    this.#locks.add(grant);
    for (const { bucket, key, isShared } of items) {
      const own = grant.unprepared.get(bucket) ?? { keys: [], sharedKeys: [] };
      grant.unprepared.set(bucket, own);
      const index = isShared ? this.#byKey.shared : this.#byKey.exclusive;
      if (key === null || index.get(key)?.includes(grant)) continue;
      (isShared ? own.sharedKeys : own.keys).push(key);
      (isShared ? grant.sharedKeys : grant.keys).push(key);
      this.#indexKey(index, key, grant);
    }
    for (const range of ranges) grant.ranges.push(range);
    if (ranges.length > 0) this.#rangeLocks.add(grant);
  }

  /** Adds flush locks to a grant that has their ranges. */
  grantFlushes(grant: Grant, flushes: readonly FlushTarget[]): void {
    grant.flushes = [...new Set([...(grant.flushes ?? NONE), ...flushes])];
    this.#flushLocks.add(grant);
  }

  revoke(id: string): void {
    const grant = this.grants.get(id);
    if (grant === undefined) return;
    this.grants.delete(id);
    this.#unindex(grant);
  }

  /** Applies a change to the applied table. Stores a chunk at once, and notes anything else for `store`. */
  apply(change: LockChange, state: ShardState): void {
    if (change.kind === 'chunk') {
      const chunk = withoutWrites(change.chunk);
      state.putRecord('locks', chunk.bucket, chunkKey(chunk), encode(CHUNK, chunk), true);
      // A view would keep its whole log entry alive until the flush.
      const writes = Buffer.from(change.chunk.writes);
      state.putRecord('stagedWrites', chunk.bucket, chunkKey(chunk), writes, true);
      this.#addChunk(chunk);
      return;
    }
    if (change.kind === 'end-chunk') {
      const chunk = this.#removeChunk(change);
      state.deleteRecord('locks', chunk.bucket, chunkKey(chunk));
      state.deleteRecord('stagedWrites', chunk.bucket, chunkKey(chunk));
      return;
    }
    if (change.kind === 'restore') {
      this.#unstoredRestores.add(change.bucket);
      this.propose(change);
      return;
    }
    const { id } = change.kind === 'intent' ? change.intent : change;
    // Before an attempt's first change since `store`, its intents in memory match those in the
    // store. An attempt that begins and ends between two calls of `store` is never written.
    const stored =
      this.#unstored.get(id) ?? this.intents.get(id)?.flatMap(({ buckets }) => buckets) ?? NONE;
    this.propose(change);
    if (stored.length === 0 && !this.intents.has(id)) this.#unstored.delete(id);
    else this.#unstored.set(id, stored);
  }

  /** Applies a change in memory only. That is all that a leader's copy needs. */
  propose(change: LockChange): void {
    switch (change.kind) {
      case 'restore':
        this.restores.set(change.bucket, change.marker);
        break;
      case 'intent':
        this.#addIntent(change.intent);
        break;
      case 'chunk':
        this.#addChunk(withoutWrites(change.chunk));
        break;
      case 'end-chunk':
        this.#removeChunk(change);
        break;
      case 'forget':
        this.#forgetMarkers(change.id);
        break;
      case 'commit':
      case 'abort':
        this.#resolve(change.id, change.buckets, change.kind);
        break;
      default:
        unreachable(change);
    }
  }

  #forgetMarkers(id: string): void {
    const kept = this.intents.get(id)?.filter(({ state }) => state !== 'committed');
    if (kept?.length) this.intents.set(id, kept);
    else this.intents.delete(id);
  }

  /** Ends an attempt's intents in these buckets. A commit leaves markers in their place. */
  #resolve(id: string, buckets: readonly number[], decision: 'commit' | 'abort'): void {
    const intents: readonly Intent[] = this.intents.get(id) ?? NONE;
    const { resolved, others } = selectResolved(intents, buckets);
    this.intents.delete(id);
    for (const intent of intents) {
      if (others.includes(intent)) addTo(this.intents, intent.id, intent);
      else this.#unindex(intent);
    }
    // An intent that was resolved in only some of its buckets has been divided into new parts.
    for (const part of others) if (!intents.includes(part)) this.#addIntent(part);
    if (decision === 'commit') for (const intent of resolved) this.#addIntent(toMarker(intent));
  }

  get #byKey(): KeyIndex {
    if (this.#unindexed.size === 0) return this.#keyIndex;
    for (const lock of this.#unindexed) this.#indexKeys(lock);
    this.#unindexed.clear();
    return this.#keyIndex;
  }

  #addIntent(intent: Intent): void {
    addTo(this.intents, intent.id, intent);
    if (intent.state === 'committed') return;
    this.#index(intent);
    if (intent.flushes !== undefined) this.#flushLocks.add(intent);
    for (const { requestId } of intent.replies)
      addTo(this.#intentsByRequestSequence, requestId.sequence, intent);
  }

  #addChunk(chunk: ChunkLock): void {
    const chunks = this.chunks.get(chunk.id) ?? [];
    chunks.splice(chunks.findLastIndex(({ sequence }) => sequence < chunk.sequence) + 1, 0, chunk);
    this.chunks.set(chunk.id, chunks);
    this.#index(chunk);
  }

  #removeChunk({ id, sequence }: ChunkId): ChunkLock {
    const chunk = must(this.findChunk(id, sequence), 'the chunk to end');
    removeFrom(this.chunks, id, chunk);
    this.#unindex(chunk);
    return chunk;
  }

  #index(lock: Lock): void {
    this.#locks.add(lock);
    if (lock.ranges.length > 0) this.#rangeLocks.add(lock);
    if (lock.state === 'prepared') this.#unindexed.add(lock);
    else this.#indexKeys(lock);
  }

  #indexKeys(lock: Lock): void {
    for (const key of lock.keys) this.#indexKey(this.#keyIndex.exclusive, key, lock);
    for (const key of lock.sharedKeys) this.#indexKey(this.#keyIndex.shared, key, lock);
  }

  #indexKey(index: NameMap<Lock[]>, key: KeyId, lock: Lock): void {
    this.memoryBytes += lockMemory(key);
    addTo(index, key, lock);
  }

  #unindexKey(index: NameMap<Lock[]>, key: KeyId, lock: Lock): void {
    this.memoryBytes -= lockMemory(key);
    removeFrom(index, key, lock);
  }

  #unindex(lock: Lock): void {
    this.#locks.delete(lock);
    this.#rangeLocks.delete(lock);
    if (lock.state !== 'chunk') this.#flushLocks.delete(lock);
    if (!this.#unindexed.delete(lock)) {
      for (const key of lock.keys) this.#unindexKey(this.#keyIndex.exclusive, key, lock);
      for (const key of lock.sharedKeys) this.#unindexKey(this.#keyIndex.shared, key, lock);
    }
    if (lock.state === 'granted' || lock.state === 'chunk') return;
    for (const { requestId } of lock.replies)
      removeFrom(this.#intentsByRequestSequence, requestId.sequence, lock);
  }
}

/**
 * Divides an attempt's intents into what a resolve of `buckets` ends, and the rest. The outcome does
 * not depend on how a replica has grouped the buckets, which changes when it restarts.
 */
export function selectResolved(intents: readonly Intent[], buckets: readonly number[]) {
  const resolved: Intent[] = [];
  const others: Intent[] = [];
  const isListed = (bucket: number): boolean => buckets.includes(bucket);
  for (const intent of intents) {
    if (intent.state === 'committed' || !intent.buckets.some(isListed)) others.push(intent);
    else if (intent.buckets.every(isListed)) resolved.push(intent);
    else
      for (const part of divideByBucket(intent))
        (part.buckets.some(isListed) ? resolved : others).push(part);
  }
  return { resolved, others };
}

export const toMarker = ({ id, buckets, participants, expiresAt }: Intent): Intent => ({
  id,
  state: 'committed',
  buckets,
  participants,
  expiresAt,
  keys: NONE,
  ranges: NONE,
  writes: NONE,
  replies: NONE,
  sharedKeys: NONE,
});

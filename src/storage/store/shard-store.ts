/**
 * Implements `ShardState` for one replica. Owns the descriptor and connects the components that hold
 * keys, pages, auxiliary records and counters. Writes are synchronous and in memory; the next
 * flush persists them atomically with the descriptor.
 */

import { assert, must } from '../../common/assert.js';
import { type ByteKey, fromByteKey } from '../../common/bytes.js';
import type { Clock } from '../../common/clock.js';
import type { EpochMs } from '../../common/time.js';
import type { BucketRange, Descriptor, Span } from '../../shard/descriptor.js';
import { type GroupId, META_GROUP, type Revision, type StoragePrefix } from '../../shard/ids.js';
import type { Page, PageRef, PageVersion, TreeRoot } from '../tree/page.js';
import type { TreeChange } from '../tree/tree.js';
import {
  reportCorruption,
  type ShardAccess,
  type StoreContext,
  toCorruptionError,
} from './context.js';
import type { BucketCounters } from './counters.js';
import { descriptorChecksum } from './encoding/descriptor.js';
import { dataKey, pageName, recordKey, type Table } from './encoding/keys.js';
import { decodeRecord } from './encoding/records.js';
import { ExpiryIndex } from './expiry-index.js';
import { AuxOverlay } from './overlay/aux-overlay.js';
import type { GcMarker } from './overlay/cached-records.js';
import { KeyOverlay } from './overlay/key-overlay.js';
import { describeDamage, encodeMarker, pageKey, type StoredTree } from './pages/page-store.js';
import { KeyReader } from './read/key-reader.js';
import type { ReadRecord } from './read/point-reader.js';
import { ReadValidator } from './read/read-validator.js';
import { KeyLists } from './scan/key-lists.js';
import { scanShard } from './scan/key-scan.js';
import { streamTable } from './scan/table-scan.js';
import { prefixesByBucket } from './spans.js';
import type { Tombstones } from './tombstones.js';
import type {
  Cached,
  ExpiredKey,
  KeyMeta,
  KeyRecord,
  KeyRef,
  NewKeyRecord,
  PageAddress,
  PinnedTree,
  PrefetchRequest,
  ScanPage,
  ScanRange,
  ShardState,
  TableRecord,
  TreeRef,
} from './types.js';

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

const DESCRIPTOR_BYTES = 512;

/** Adds the callbacks through which a shard reaches the node-wide components. */
export interface ShardStoreContext extends StoreContext {
  /** See `ShardState.pageBytes`. */
  readonly pageBytes: number;
  readonly tombstones: Tombstones;
  /** Notifies the flusher of a change. */
  readonly onDirty: () => void;
  /** Called when the set of buckets owned by a shard changes. */
  readonly onSpansChanged: (shard: ShardStore) => void;
  /** Creates a split child's store. Returns null if it already exists or must not be created. */
  readonly createSplitChild: (child: Descriptor, salt: number) => ShardStore | null;
  /** Called after a split has transferred `spans`. `child` is null if they have no local owner. */
  readonly onSplit: (child: ShardStore | null, spans: readonly Span[]) => void;
  /** Called for each side of a split or merge, before it changes. */
  readonly beforeReshard: (shard: ShardStore) => void;
  /** Unregisters a merge source and returns its store. */
  readonly detachReplica: (group: GroupId) => ShardStore | undefined;
  /** Returns the shard that currently owns a bucket under a storage prefix. */
  readonly findOwner: (storagePrefix: StoragePrefix, bucket: number) => ShardStore | undefined;
  /** Schedules GC of the keys removed by FLUSHDB. */
  readonly onCleared: (shard: ShardStore) => void;
}

export class ShardStore implements ShardState, ShardAccess {
  readonly context: ShardStoreContext;
  readonly counters: BucketCounters;
  readonly aux: AuxOverlay;
  readonly expiryIndex: ExpiryIndex;
  readonly pageBytes: number;
  readonly clock: Clock;
  readonly reader = new KeyReader(this);
  readonly readValidator = new ReadValidator();
  /** True if the next flush must include this shard. */
  needsFlush = false;
  /** See `ShardState.detached`. A detached replica must not be written to. */
  detached = false;
  /** True until a flush first includes this replica's descriptor and counters. */
  unwritten: boolean;
  readonly #current: Mutable<Descriptor>;
  readonly beforeSealHooks: (() => void)[] = [];
  readonly keys: KeyOverlay;
  readonly keyLists: KeyLists;
  /** Storage prefix of each bucket, or 0 if not owned. Never modified in place. */
  prefixes: Uint32Array;
  /** Replicas merged in since the last flush began. The next flush deletes their descriptors. */
  mergedSources: GroupId[] = [];
  /** GC markers created since the last flush began. */
  gcMarkers: GcMarker[] = [];

  /** @param salt - A split child passes its parent's salt to inherit the cached key metadata. */
  constructor(
    context: ShardStoreContext,
    descriptor: Descriptor,
    counts: BucketCounters,
    unwritten: boolean,
    salt = context.metaCache.newSalt(),
  ) {
    this.context = context;
    this.#current = { ...descriptor };
    this.counters = counts;
    this.keys = new KeyOverlay(this, salt);
    this.keyLists = new KeyLists(context.keyListCache, counts);
    this.unwritten = unwritten;
    this.aux = new AuxOverlay(context.overlay, counts);
    this.expiryIndex = new ExpiryIndex(this);
    this.pageBytes = context.pageBytes;
    this.clock = context.clock;
    this.prefixes = prefixesByBucket(this.#current.spans);
    // Tombstones are not persisted, so earlier deletions are unknown after a restart or snapshot.
    if (!unwritten) context.tombstones.forget(descriptor.range, descriptor.revision);
  }

  get descriptor(): Descriptor {
    return this.#current;
  }

  update(change: Partial<Descriptor>): void {
    this.#assertAlive();
    Object.assign(this.#current, change);
    if (change.spans !== undefined) {
      this.prefixes = prefixesByBucket(this.#current.spans);
      // Invalidate cached metadata: buckets may leave, change elsewhere, and come back.
      this.keys.invalidateMetaCache();
      this.keyLists.dropAll();
      this.readValidator.invalidate();
      this.context.onSpansChanged(this);
    }
    this.markChanged(0);
  }

  split(parent: Partial<Descriptor>, child: Descriptor): ShardStore | null {
    this.#assertAlive();
    this.context.beforeReshard(this);
    const childStore = this.context.createSplitChild(child, this.keys.salt);
    if (childStore !== null) this.context.beforeReshard(childStore);
    transferBuckets(this, childStore, child.range.first);
    // Cached metadata stays valid, because bucket and salt together still identify one owner.
    Object.assign(this.#current, parent);
    this.prefixes = prefixesByBucket(this.#current.spans);
    this.markChanged(0);
    this.context.onSplit(childStore, child.spans);
    return childStore;
  }

  merge(source: GroupId, change: Partial<Descriptor>): void {
    this.#assertAlive();
    const from = must(
      this.context.detachReplica(source),
      `a local replica of merge source ${source}`,
    );
    for (const shard of [this, from]) this.context.beforeReshard(shard);
    transferBuckets(from, this, 0);
    from.prefixes = prefixesByBucket([]);
    this.mergedSources.push(source, ...from.mergedSources);
    // If both shards have kept the same salt since a split, their cached metadata is still valid.
    if (from.keys.salt !== this.keys.salt) this.keys.invalidateMetaCache();
    Object.assign(this.#current, change);
    this.prefixes = prefixesByBucket(this.#current.spans);
    this.markChanged(0);
    this.context.onSpansChanged(this);
    this.context.onCleared(this);
  }

  meta(ref: KeyRef): KeyMeta | null {
    return this.reader.open(ref).meta;
  }

  keyRecord(ref: KeyRef): KeyRecord | null {
    return this.reader.keyRecord(ref);
  }

  tryMeta(ref: KeyRef): Cached<KeyMeta> {
    return this.reader.tryOpen(ref)?.meta;
  }

  tryKeyRecord(ref: KeyRef): Cached<KeyRecord> {
    return this.reader.tryKeyRecord(ref);
  }

  cachedMeta(ref: KeyRef): Cached<KeyMeta> {
    return this.keys.lookup(ref)?.meta;
  }

  cachedValue(ref: KeyRef): Uint8Array | undefined {
    return this.keys.peek(ref)?.keyRecord()?.value;
  }

  load(requests: readonly PrefetchRequest[]): Promise<void> | undefined {
    return this.reader.load(requests);
  }

  warmKey({ bucket, database, key }: KeyRef): Promise<void> {
    return this.context.points.warm([dataKey(this.prefixForBucket(bucket), bucket, database, key)]);
  }

  warmPages(pages: readonly PageAddress[]): Promise<void> {
    const keys = pages.map(({ tree, id }) => pageKey(this.#storedTree(tree), id));
    // Neighboring pages share a block, which one thread then reads for several of them.
    return this.context.points.warm(keys.sort().map(fromByteKey));
  }

  putKey(ref: KeyRef, input: NewKeyRecord, treeMoved = false): KeyMeta {
    this.#assertAlive();
    return this.keys.put(ref, input, treeMoved);
  }

  deleteKey(ref: KeyRef, revision: Revision, treeMoved = false): void {
    this.#assertAlive();
    this.keys.delete(ref, treeMoved);
    this.context.tombstones.add(ref, revision);
  }

  recordCreation(ref: KeyRef, shardRevision: Revision, keyRevision: Revision): void {
    this.context.tombstones.onCreate(ref, shardRevision, keyRevision);
  }

  readPage(tree: TreeRef, version: PageVersion): Page {
    const page = this.findPage(tree, version);
    if (page !== null) return page;
    throw reportCorruption(this.context, this.#current.shard, describeDamage(tree, version));
  }

  findPage(tree: TreeRef, version: PageVersion): Page | null {
    return this.#findPage(tree, version, this.context.points.get) ?? null;
  }

  tryPage(tree: TreeRef, version: PageVersion): Cached<Page> {
    return this.#findPage(tree, version, this.context.points.tryGet);
  }

  cachedPage(tree: TreeRef, version: PageVersion): Cached<Page> {
    return this.#findPage(tree, version, () => undefined);
  }

  pinTree(tree: TreeRef, root: TreeRoot): PinnedTree {
    const { pages, points } = this.context;
    const stored = this.#storedTree(tree);
    const pin = pages.pin(stored, root);
    const readers = { memory: () => undefined, 'no-wait': points.tryGet, disk: points.get };
    const isOwned = (): boolean =>
      !this.detached && this.prefixForBucket(tree.bucket) === stored.storagePrefix;
    return {
      find: (page, reach) =>
        isOwned()
          ? (pin.replaced.get(page.id) ?? this.#findPage(tree, page, readers[reach]))
          : null,
      warm: (ids) => this.warmPages(ids.map((id) => ({ tree, id }))),
      release: () => pages.unpin(pin),
    };
  }

  #findPage(tree: TreeRef, version: PageVersion, read: ReadRecord): Cached<Page> {
    try {
      return this.context.pages.find(this.#storedTree(tree), version, read);
    } catch (error) {
      throw toCorruptionError(this, error);
    }
  }

  writePages(tree: TreeRef, change: TreeChange): void {
    this.#assertAlive();
    if (change.pages.size > 0) this.context.pages.write(this.#storedTree(tree), change);
    if (change.unlinked.length > 0) this.unlinkPages(tree, change.unlinked);
    this.markChanged(0);
  }

  /** Called when the replica is replaced, dropped or merged away. */
  detach(): void {
    this.detached = true;
    this.keyLists.dropAll();
  }

  clearDatabase(database: number | null, revision: Revision, buckets = this.#current.range): void {
    this.#assertAlive();
    this.keyLists.onClear(database, buckets);
    this.keys.clear(database, buckets);
    this.context.tombstones.onClear(database, buckets);
    this.counters.clearDatabase(database, revision, buckets);
    this.markChanged(0);
    this.context.onCleared(this);
  }

  putRecord(table: Table, bucket: number, key: ByteKey, value: Uint8Array, isNew: boolean): void {
    assert(
      table !== 'clusterMetadata' || this.#current.shard === META_GROUP,
      'only the metadata group may write cluster metadata records',
    );
    assert(this.prefixForBucket(bucket) !== 0, 'the shard must own the bucket');
    this.aux.put(table, bucket, key, value, isNew);
    this.markChanged(0);
  }

  deleteRecord(table: Table, bucket: number, key: ByteKey): void {
    this.aux.delete(table, bucket, key);
    this.markChanged(0);
  }

  readRecord(table: Table, bucket: number, key: ByteKey): Uint8Array {
    const unflushed = this.aux.find(table, bucket, key);
    if (unflushed !== undefined) return must(unflushed.value, 'a record that has not been deleted');
    try {
      const storeKey = recordKey(this.prefixForBucket(bucket), bucket, table, key);
      const stored = this.context.store.getSync(storeKey);
      const value = stored && decodeRecord(storeKey, stored);
      if (value) return value;
      throw new Error(`a record in table ${table} of bucket ${bucket} is damaged or missing`);
    } catch (error) {
      throw toCorruptionError(this, error);
    }
  }

  warmRecords(
    table: Table,
    records: readonly Pick<TableRecord, 'bucket' | 'key'>[],
  ): Promise<void> | undefined {
    const keys = records
      .filter(({ bucket, key }) => this.aux.find(table, bucket, key) === undefined)
      .map(({ bucket, key }) => recordKey(this.prefixForBucket(bucket), bucket, table, key));
    return keys.length === 0 ? undefined : this.context.points.warm(keys);
  }

  beforeSeal(collect: () => void): void {
    this.beforeSealHooks.push(collect);
  }

  records(table: Table): AsyncIterable<TableRecord> {
    return streamTable(this, table);
  }

  scan(range: ScanRange): Promise<ScanPage> {
    return scanShard(this, range);
  }

  findExpired(until: EpochMs, count: number): Promise<readonly ExpiredKey[]> {
    return this.expiryIndex.findExpired(until, count);
  }

  nextExpiry(): EpochMs | null {
    return this.expiryIndex.next();
  }

  counts(database?: number, buckets?: BucketRange): { keys: number; bytes: number } {
    return this.counters.total(database, buckets);
  }

  tombstoneRevision(ref: KeyRef): number {
    // Another replica on this node may have had the bucket at a higher revision.
    return Math.min(this.context.tombstones.get(ref), this.#current.revision);
  }

  expiringKeyCount(database: number): number {
    return this.counters.expiringKeyCount(database);
  }

  keyCount(bucket: number, database: number): number {
    return this.counters.keyCount(bucket, database);
  }

  mayHaveLiveKeys(bucket: number, database: number, asOf: EpochMs): boolean {
    const time = Math.min(asOf, this.descriptor.clusterTime);
    return this.counters.mayHaveLiveKeys(bucket, database, time);
  }

  digest(): string {
    return formatDigest(this.#current, this.counters.digest());
  }

  // Internal API for the other store components. See `ShardAccess`.

  prefixForBucket(bucket: number): StoragePrefix {
    return this.prefixes[bucket] as StoragePrefix;
  }

  markChanged(bytes: number): void {
    const { overlay } = this.context;
    overlay.activeBytes += bytes;
    if (!this.needsFlush) {
      this.needsFlush = true;
      overlay.activeBytes += DESCRIPTOR_BYTES;
    }
    this.context.onDirty();
  }

  /** Schedules the deletion of subtrees that no root or page refers to any longer. */
  unlinkPages(tree: TreeRef, subtrees: readonly PageRef[]): void {
    const stored = this.#storedTree(tree);
    const garbage = this.context.pages.discard(stored, subtrees);
    if (garbage[0] !== undefined) {
      const { storagePrefix, bucket } = stored;
      const name = pageName(tree.id, garbage[0].id);
      this.aux.put('gcMarkers', bucket, name, encodeMarker(garbage), true);
      this.gcMarkers.push({ storagePrefix, bucket, name });
    }
  }

  #storedTree({ bucket, id }: TreeRef): StoredTree {
    return { storagePrefix: this.prefixForBucket(bucket), bucket, id };
  }

  #assertAlive(): void {
    assert(!this.detached, 'cannot write to a replica that was replaced or dropped');
  }
}

/**
 * Moves the in-memory state of `firstBucket` and above between two local replicas for a split or
 * merge, or discards it if `to` is null. Must run between log entries.
 *
 * Nothing moves on disk. A running flush keeps writing the records it sealed, with the storage
 * prefixes it captured, and looks up their new owner when it releases them.
 */
function transferBuckets(from: ShardStore, to: ShardStore | null, firstBucket: number): void {
  to?.readValidator.inheritFrom(from.readValidator);
  from.keyLists.dropAll();
  from.keys.transferTo(to?.keys ?? null, firstBucket);
  from.aux.transferTo(to?.aux ?? null, firstBucket);
  if (to !== null)
    to.gcMarkers = to.gcMarkers.concat(
      from.gcMarkers.filter(({ bucket }) => bucket >= firstBucket),
    );
  from.gcMarkers = from.gcMarkers.filter(({ bucket }) => bucket < firstBucket);
  from.expiryIndex.transferTo(to?.expiryIndex ?? null, firstBucket);
  from.counters.transferTo(to?.counters ?? null, firstBucket);
}

/**
 * Formats the digest that replicas compare to detect divergence: 13 hex digits for the sum of the
 * record CRCs, then 8 for the CRC of the replicated descriptor fields. Session records are excluded
 * because their lifetime in memory differs between replicas.
 */
function formatDigest(descriptor: Descriptor, recordDigest: number): string {
  const checksum = descriptorChecksum(descriptor);
  return recordDigest.toString(16).padStart(13, '0') + checksum.toString(16).padStart(8, '0');
}

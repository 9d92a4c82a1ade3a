/**
 * Reads one page of an ordered key scan by merging the overlay with a cursor for each bucket. The
 * overlay and a store snapshot are captured at the same instant, so a concurrent flush can neither
 * hide nor duplicate a key. RKV.SCAN merges in key order, and SCAN and KEYS in bucket order.
 * A bucket whose names are cached (key-lists.ts) needs no cursor: its keys take the overlay's place.
 */

import TinyQueue from 'tinyqueue';
import { MAX_VALUE_BYTES } from '../../../api/limits.js';
import { must } from '../../../common/assert.js';
import {
  asBuffer,
  type ByteKey,
  EMPTY_BYTES,
  fromByteKey,
  type Patch,
  toByteKey,
} from '../../../common/bytes.js';
import { RkvError } from '../../../common/errors.js';
import { contains } from '../../../shard/descriptor.js';
import type { StoragePrefix } from '../../../shard/ids.js';
import type { StoreIterator, StorePage, StoreSnapshot } from '../../engine/ordered-store.js';
import { joinSegments, toSegment } from '../../tree/chunks.js';
import { decodeTreeValue } from '../../tree/page.js';
import { reportCorruption, type ShardAccess } from '../context.js';
import { DATA_KEY_HEADER_BYTES, dataKey, TABLE_CODES, tableStart } from '../encoding/keys.js';
import { dataKeyLength, decodeKeyMeta, keyRecordValue } from '../encoding/records.js';
import type { CachedKey } from '../overlay/cached-records.js';
import { type PageView, readElements } from '../pages/page-store.js';
import { commonIndexedPrefix } from '../read/key-filter.js';
import { iterateShard, prefixesByBucket } from '../spans.js';
import type { KeyMeta, ScanPage, ScanRange } from '../types.js';
import { type BucketRun, RECORDS_PER_SEEK, toRuns } from './bucket-runs.js';
import type { KeyList } from './key-lists.js';
import {
  listedNames,
  listedRecords,
  MAX_LOOKUPS,
  type MemoryKey,
  pageOfNames,
  UNREAD_META,
} from './listed-keys.js';

const MIN_REFILL_KEYS = 2;
const MAX_REFILL_KEYS = 1000;
const REFILL_GROWTH = 4;
/** The read of a run takes this many more records than estimated, so that it reaches the run's end. */
const RUN_SLACK_RECORDS = 8;
/** A busy node completes one read per event-loop iteration, so consecutive keys are read in large pages. */
const BUCKET_READ_AHEAD_BYTES = 128 * 1024;
/** A page starts with a seek in every bucket. On cold data, one iterator would take seconds for them. */
const MAX_ITERATORS = 4;
/** Limits the names that one read loads for the key lists. */
const MAX_LOAD_BYTES = 1024 * 1024;

/** An iterator that some of the cursors share. */
interface SharedIterator {
  readonly iterator: StoreIterator;
  /** The cursor that has read last, and can therefore continue without a seek. */
  lastReader: BucketCursor | null;
}

interface Item {
  readonly bucket: number;
  readonly key: Uint8Array;
  readonly meta: KeyMeta;
  value: Uint8Array | null;
}

export function scanShard(shard: ShardAccess, range: ScanRange): Promise<ScanPage> {
  // A walk that needs every key's metadata reads whole buckets, which the store does best.
  const usesLists = range.byBucket
    ? range.needsOnlyExpiry && !range.reverse
    : range.count <= MAX_LOOKUPS;
  const read = usesLists ? readWithLists : readFromStore;
  return shard.context.scans.run(range.deadline ?? null, () => read(shard, range));
}

function beginPage(shard: ShardAccess, range: ScanRange): void {
  const { buckets } = range;
  // Buckets may have left the shard while the request was queued.
  const isOwned = (bucket: number): boolean => shard.prefixForBucket(bucket) !== 0;
  if (shard.detached) throw replicaReplacedError();
  if (buckets && !(isOwned(buckets.first) && isOwned(buckets.last))) throw replicaReplacedError();
  range.onSnapshot?.();
}

async function readFromStore(shard: ShardAccess, range: ScanRange): Promise<ScanPage> {
  beginPage(shard, range);
  const candidates = candidateBuckets(shard, range, nonemptyBuckets(shard, range));
  return mergePage(shard, range, overlayKeys(shard, range), candidates);
}

/** Loads the lists that are worth it. Reads from the store only the buckets that still have none. */
async function readWithLists(shard: ShardAccess, range: ScanRange): Promise<ScanPage> {
  const { keyLists } = shard;
  const { database, byBucket, selectivity = byBucket ? 1 : 0 } = range;
  let found = findLists(shard, range);
  const loads = keyLists.chooseLoads(found.candidates, database, selectivity);
  if (loads.length > 0) {
    await keyLists.load(loads, database, (buckets) => readAllKeys(shard, database, buckets));
    found = findLists(shard, range);
  }
  const { lists, unlisted, candidates } = found;
  if (shard.detached) throw replicaReplacedError();
  const listed = byBucket ? listedNames(lists, range) : listedRecords(shard, lists, range);
  if (listed === null) return readFromStore(shard, range);
  beginPage(shard, range);
  const dirty =
    unlisted.length === 0 ? [] : overlayKeys(shard, range, (bucket) => !lists.has(bucket));
  if (byBucket && dirty.length === 0 && candidates.length === 0) return pageOfNames(listed, range);
  return mergePage(shard, range, listed.concat(dirty), candidates);
}

/** Divides the range's buckets into those with a list and those without, and finds the candidates among the latter. */
function findLists(shard: ShardAccess, range: ScanRange) {
  const now = shard.context.clock.monotonic();
  const lists = new Map<number, KeyList>();
  const unlisted: number[] = [];
  for (const bucket of nonemptyBuckets(shard, range)) {
    const list = shard.keyLists.get(bucket, range.database, now);
    if (list === undefined) unlisted.push(bucket);
    else lists.set(bucket, list);
  }
  return { lists, unlisted, candidates: candidateBuckets(shard, range, unlisted) };
}

/** Reads the keys for the lists of some nonempty buckets. Returns null if their names are too long. */
async function readAllKeys(shard: ShardAccess, database: number, buckets: readonly number[]) {
  const range: ScanRange = {
    database,
    from: EMPTY_BYTES,
    to: null,
    reverse: false,
    count: Infinity,
    bytes: MAX_LOAD_BYTES,
    budgetMs: Infinity,
    keysOnly: true,
    needsOnlyExpiry: true,
    byBucket: true,
  };
  if (shard.detached) throw replicaReplacedError();
  const wanted = new Set(buckets);
  const overlay = overlayKeys(shard, range, (bucket) => wanted.has(bucket));
  const { items, done } = await mergePage(shard, range, overlay, buckets);
  return done ? items : null;
}

/**
 * Merges keys from memory with the stored keys of `candidates`. The store's view is opened before this
 * first awaits, so the caller must have captured `overlay` in the same synchronous step.
 */
async function mergePage(
  shard: ShardAccess,
  range: ScanRange,
  overlay: MemoryKey[],
  candidates: readonly number[],
): Promise<ScanPage & { items: Item[] }> {
  const skipsRecords = canSkipRecords(shard, range, candidates);
  const cursors = candidates.map((bucket) => new BucketCursor(shard, bucket, range, skipsRecords));
  if (cursors.length === 0 && overlay.length === 0) return { items: [], done: true };
  const options = { ...iteratorOptions(cursors, range), keysOnly: skipsRecords };
  const { descriptor } = shard;
  const { store } = shard.context;
  const merge = (snapshot: StoreSnapshot | null) => {
    const builder = new ScanPageBuilder(shard, range, overlay, cursors, snapshot);
    const iterators = builder.shares.map(() =>
      iterateShard(descriptor, snapshot ?? store, options),
    );
    return builder
      .read(iterators)
      .finally(() => Promise.all(iterators.map((iterator) => iterator.close())));
  };
  // Each iterator is consistent with the overlay. Only values need further reads of the same state.
  if (range.keysOnly) return merge(null);
  // The snapshot lacks only those pages whose keys are in the overlay.
  const needsPages = overlay.some(({ meta }) => chunkedLength(meta) !== null);
  const unflushed = needsPages ? shard.context.pages.unflushed() : undefined;
  const prefixes = prefixesByBucket(descriptor.spans);
  const fail = (reason: string): never => {
    throw reportCorruption(shard.context, descriptor.shard, reason);
  };
  const snapshot = store.snapshot();
  try {
    const page = await merge(snapshot);
    for (const item of page.items) {
      if (item.meta.tree === null || item.value === null) continue;
      const storagePrefix = prefixes[item.bucket] as StoragePrefix;
      item.value = await readChunked({ snapshot, unflushed, fail }, storagePrefix, item);
    }
    return page;
  } finally {
    await snapshot.close();
  }
}

/**
 * Whether the names of the stored keys are all that a scan needs, which saves copying and checking their
 * values. A record is needed to tell whether its key has expired or was flushed. On the stock binary,
 * which verifies no blocks, the record's CRC is also all that protects the name.
 */
function canSkipRecords(
  { context, counters }: ShardAccess,
  { needsOnlyExpiry, database }: ScanRange,
  buckets: readonly number[],
): boolean {
  if (!needsOnlyExpiry || !context.store.tables?.isPatched) return false;
  return buckets.every((bucket) => counters.areAllStoredKeysLive(bucket, database));
}

function iteratorOptions(cursors: readonly BucketCursor[], { reverse, byBucket }: ScanRange) {
  const last = cursors.at(-1);
  if (last === undefined || reverse || (cursors.length > 1 && !byBucket)) return { reverse };
  // Without the bound, a read would run on past the range, through other tables and their tombstones.
  // Several buckets have no common bound, because their storage prefixes can be in any order.
  const bound = cursors.length === 1 ? { lt: last.endKey() } : {};
  return { readAheadBytes: BUCKET_READ_AHEAD_BYTES, ...bound };
}

function nonemptyBuckets(shard: ShardAccess, range: ScanRange): number[] {
  const { first, last } = range.buckets ?? shard.descriptor.range;
  const buckets: number[] = [];
  for (let bucket = first; bucket <= last; bucket++) {
    const isOwned = shard.prefixForBucket(bucket) !== 0;
    if (isOwned && shard.counters.keyCount(bucket, range.database) > 0) buckets.push(bucket);
  }
  return buckets;
}

/** Those of the buckets that may have stored keys in the range, according to the key filter. */
function candidateBuckets(shard: ShardAccess, range: ScanRange, buckets: number[]): number[] {
  const indexedPrefix = buckets.length === 0 ? null : commonIndexedPrefix(range.from, range.to);
  if (indexedPrefix === null) return buckets;
  const keyPrefix = toByteKey(indexedPrefix);
  return buckets.filter((bucket) =>
    shard.context.keyFilter.mayContain(
      dataKey(shard.prefixForBucket(bucket), bucket, range.database, keyPrefix),
    ),
  );
}

/** The length of a chunked string that a scan returns, or null for any other key. */
function chunkedLength(meta: KeyMeta | null): number | null {
  const length = meta?.tree?.stringLength ?? Infinity;
  return length <= MAX_VALUE_BYTES ? length : null;
}

/** Turns the stored value of a key with a tree into the value that a scan returns. */
async function readChunked(
  view: PageView,
  storagePrefix: StoragePrefix,
  { bucket, meta, value }: Item,
): Promise<Buffer | null> {
  const length = chunkedLength(meta);
  if (length === null || meta.tree === null || value === null) return null;
  const tree = { storagePrefix, bucket, id: meta.tree.id };
  const segments: Patch[] = [];
  for await (const chunks of readElements(view, tree, decodeTreeValue(value).root.page))
    segments.push(...chunks.map(toSegment));
  return joinSegments(segments, 0, length);
}

const replicaReplacedError = (): RkvError =>
  new RkvError('NOT_READY', 'the replica was replaced during a scan; retry the request');

/** Captures the current state of the dirty keys in the range. */
function overlayKeys(
  shard: ShardAccess,
  range: ScanRange,
  includesBucket?: (bucket: number) => boolean,
): MemoryKey[] {
  const from = toByteKey(range.from);
  const to = range.to === null ? null : toByteKey(range.to);
  const found: MemoryKey[] = [];
  const collect = (cachedKey: CachedKey): void => {
    if (range.buckets !== undefined && !contains(range.buckets, cachedKey.bucket)) return;
    if (cachedKey.database !== range.database || cachedKey.key < from) return;
    if (to !== null && cachedKey.key >= to) return;
    const { bucket, key, meta, record } = cachedKey;
    if (includesBucket?.(bucket) !== false) found.push({ bucket, key, meta, record });
  };
  const { nextFlush } = shard.context.overlay;
  for (const cachedKey of shard.keys.dirty) collect(cachedKey);
  for (const cachedKey of shard.keys.flushing) {
    // Skip keys that are already stored, or that changed again and were collected above.
    if (cachedKey.dirtyFlushNumber !== 0 && cachedKey.dirtyFlushNumber !== nextFlush)
      collect(cachedKey);
  }
  return found;
}

type Comparator = (a: MemoryKey | StoredKey, b: MemoryKey | StoredKey) => number;

/** The order in which a scan returns its keys. */
function comparatorFor({ reverse, byBucket }: ScanRange): Comparator {
  const sign = reverse ? -1 : 1;
  const byKey: Comparator = (a, b) => (a.key < b.key ? -sign : a.key === b.key ? 0 : sign);
  return byBucket ? (a, b) => sign * (a.bucket - b.bucket) || byKey(a, b) : byKey;
}

class ScanPageBuilder {
  /** The cursors of each iterator, grouped by the read that fetches their first keys. */
  readonly shares: BucketRun<BucketCursor>[][] = [];
  readonly #shard: ShardAccess;
  readonly #range: ScanRange;
  readonly #compare: Comparator;
  readonly #overlay: TinyQueue<MemoryKey>;
  readonly #stored: TinyQueue<BucketCursor>;
  /** Null for a keys-only scan. */
  readonly #snapshot: StoreSnapshot | null;
  readonly #iterators = new Map<BucketCursor, SharedIterator>();
  readonly #items: Item[] = [];
  #bytes = 0;
  readonly #bucketCount: number;
  /** Unflushed deletions that the scan has passed. More are likely to follow. */
  #deletedCount = 0;

  constructor(
    shard: ShardAccess,
    range: ScanRange,
    overlay: MemoryKey[],
    cursors: readonly BucketCursor[],
    snapshot: StoreSnapshot | null,
  ) {
    this.#shard = shard;
    this.#range = range;
    this.#snapshot = snapshot;
    const compare = comparatorFor(range);
    this.#compare = compare;
    this.#overlay = new TinyQueue<MemoryKey>(overlay, compare);
    this.#stored = new TinyQueue<BucketCursor>([], (a, b) =>
      compare(a.current as StoredKey, b.current as StoredKey),
    );
    this.#bucketCount = Math.max(1, cursors.length);
    const estimates = {
      storedRecords: (bucket: number) => shard.counters.estimateRecords(bucket, range.database),
      wantedRecords: (cursor: BucketCursor) => this.#refillKeys(cursor),
    };
    // A reverse iterator would leave each bucket toward the previous one.
    const maxRunRecords = range.reverse ? -1 : MAX_REFILL_KEYS;
    // No run spans two shares. If its estimate is wrong, its buckets need their seeks after all.
    const share = Math.ceil(cursors.length / MAX_ITERATORS);
    for (let i = 0; i < cursors.length; i += share)
      this.shares.push(toRuns(cursors.slice(i, i + share), estimates, maxRunRecords));
  }

  async read(iterators: readonly StoreIterator[]): Promise<ScanPage & { items: Item[] }> {
    const shard = this.#shard;
    const range = this.#range;
    const { clock } = shard.context;
    const startedAt = clock.monotonic();
    await this.#prime(iterators);
    // Every page repeats this setup, so amortize it by reading for at least as long again.
    const primedAt = clock.monotonic();
    const end = primedAt + Math.max(range.budgetMs, primedAt - startedAt);
    for (;;) {
      const blockedOn = this.#mergeBuffered();
      if (blockedOn === 'end') return { items: this.#items, done: true };
      if (blockedOn === 'full') {
        const next = this.#pickNext(this.#overlay.peek(), this.#stored.peek()?.current);
        return { items: this.#items, done: false, nextBucket: next.bucket };
      }
      if (blockedOn instanceof BucketCursor) {
        if (this.#items.length > 0 && clock.monotonic() >= end) {
          return { items: this.#items, done: false };
        }
        await this.#refillCursor(blockedOn);
      } else {
        await this.#readLarge(blockedOn);
      }
    }
  }

  /** Reads the first keys of every bucket, without which the merge cannot emit anything. */
  async #prime(iterators: readonly StoreIterator[]): Promise<void> {
    const reads = iterators.map(async (iterator, i) => {
      const shared = { iterator, lastReader: null };
      for (const run of this.shares[i] ?? []) await this.#primeRun(run, shared);
    });
    // Even after a failure, all reads must end before their iterators are closed.
    await Promise.allSettled(reads);
    await Promise.all(reads);
  }

  /**
   * Hands the records of one read to as many cursors as they reach, and repeats that for the rest. The
   * estimate omits other databases, among other things. So once a read has cost more than the seeks that
   * it saved, the remaining cursors read on their own.
   */
  async #primeRun({ reads, records }: BucketRun<BucketCursor>, shared: SharedIterator) {
    for (const cursor of reads) this.#iterators.set(cursor, shared);
    let next = 0;
    for (let isWorthwhile = true; isWorthwhile && reads.length - next > 1;) {
      const first = next;
      shared.iterator.seek((reads[first] as BucketCursor).seekTarget());
      shared.lastReader = null;
      const count = Math.ceil(records * (1 - first / reads.length)) + RUN_SLACK_RECORDS;
      const pairs = await shared.iterator.next(count);
      if (this.#shard.detached) throw replicaReplacedError();
      for (let index = 0; next < reads.length; next++) {
        const cursor = reads[next] as BucketCursor;
        index = cursor.addPage(pairs, index);
        if (cursor.current !== undefined) this.#stored.push(cursor);
        else if (!cursor.done) break;
      }
      const savedSeeks = next - first - 1;
      isWorthwhile = pairs.length < savedSeeks * (records / reads.length + RECORDS_PER_SEEK);
    }
    for (const cursor of reads.slice(next)) await this.#refillCursor(cursor);
  }

  /**
   * Emits buffered keys in order. When it needs a read, returns the cursor to refill or the key
   * whose value was too large to buffer.
   */
  #mergeBuffered(): 'end' | 'full' | BucketCursor | StoredKey {
    for (;;) {
      const stored = this.#stored.peek()?.current;
      const dirty = this.#overlay.peek();
      if (stored === undefined && dirty === undefined) return 'end';
      const first = this.#pickNext(dirty, stored);
      if (first.meta !== null && this.#isFull(first.key, first.meta)) return 'full';
      if (first === stored && stored.value === null && !this.#range.keysOnly) return stored;
      const blockedOn = stored?.key === first.key ? this.#advanceCursor() : null;
      if (first === stored) this.#emit(stored, stored.meta, stored.value);
      else this.#emitDirty(this.#overlay.pop() as MemoryKey);
      if (blockedOn !== null) return blockedOn;
    }
  }

  /**
   * Picks the key that sorts first, preferring the overlay on a tie. At least one must be defined.
   */
  #pickNext(dirty: MemoryKey | undefined, stored: StoredKey | undefined) {
    if (dirty === undefined) return stored as StoredKey;
    if (stored === undefined) return dirty;
    return this.#compare(dirty, stored) <= 0 ? dirty : stored;
  }

  #emitDirty(dirty: MemoryKey): void {
    const { key, meta, record, value = null } = dirty;
    if (meta === null) this.#deletedCount++;
    else if (this.#range.keysOnly) this.#emit(dirty, meta, null);
    else if (record === null) this.#emit(dirty, meta, value);
    else this.#emit(dirty, meta, keyRecordValue(record.subarray(dataKeyLength(key.length))));
  }

  async #readLarge(record: StoredKey): Promise<void> {
    const shard = this.#shard;
    const key = dataKey(record.storagePrefix, record.bucket, this.#range.database, record.key);
    const [stored] = await must(this.#snapshot, 'the snapshot of a scan with values').getMany([
      key,
    ]);
    if (shard.detached) throw replicaReplacedError();
    const meta = stored === undefined ? null : decodeKeyMeta(key, stored);
    if (stored === undefined || meta?.crc !== record.meta.crc) {
      const reason = `key ${JSON.stringify(record.key)} changed under a snapshot`;
      throw reportCorruption(shard.context, shard.descriptor.shard, reason);
    }
    record.value = keyRecordValue(asBuffer(stored));
  }

  /** Advances the cursor at the top of the heap. Returns it if it needs a refill. */
  #advanceCursor(): BucketCursor | null {
    const cursor = this.#stored.peek() as BucketCursor;
    cursor.advance();
    if (this.#range.byBucket && cursor.current !== undefined) return null;
    this.#stored.pop();
    if (cursor.current !== undefined) this.#stored.push(cursor);
    else if (!cursor.done) return cursor;
    return null;
  }

  async #refillCursor(cursor: BucketCursor): Promise<void> {
    const count = Math.min(Math.max(this.#refillKeys(cursor), MIN_REFILL_KEYS), MAX_REFILL_KEYS);
    const shared = must(this.#iterators.get(cursor), 'the iterator of a cursor');
    if (shared.lastReader !== cursor) shared.iterator.seek(cursor.seekTarget());
    shared.lastReader = cursor;
    await cursor.refill(shared.iterator, count);
    if (this.#shard.detached) throw replicaReplacedError();
    if (cursor.current !== undefined) this.#stored.push(cursor);
  }

  /**
   * How many records to read for a cursor. Too few cost another read. Too many are wasted, because
   * an iterator that serves several buckets does not stop at the end of the range.
   */
  #refillKeys({ bucket, keysRead }: BucketCursor): number {
    const { count, database, byBucket, selectivity = 1 } = this.#range;
    const remaining = count - this.#items.length + this.#deletedCount;
    // A little over the fair share: keys are spread over the buckets by their hash.
    const share = Math.ceil((remaining / this.#bucketCount) * 1.25) + 1;
    if (!byBucket || this.#bucketCount === 1) return share;
    // One bucket may hold the whole rest of the page, for example the keys of one hash tag.
    if (keysRead > 0) return Math.min(REFILL_GROWTH * keysRead, remaining + 1);
    // The mean plus one standard deviation, and one more record to see that the range has ended.
    const keyCount = this.#shard.counters.keyCount(bucket, database);
    const mean = keyCount * selectivity;
    return Math.min(Math.ceil(mean + Math.sqrt(mean)), keyCount, remaining) + 1;
  }

  #isFull(key: ByteKey, meta: KeyMeta): boolean {
    if (this.#items.length === 0) return false;
    if (this.#items.length >= this.#range.count) return true;
    return this.#bytes + this.#sizeOf(key, meta) > this.#range.bytes;
  }

  #sizeOf(key: ByteKey, meta: KeyMeta): number {
    return key.length + (this.#range.keysOnly ? 0 : (chunkedLength(meta) ?? meta.size));
  }

  #emit({ bucket, key }: MemoryKey | StoredKey, meta: KeyMeta, value: Uint8Array | null): void {
    this.#bytes += this.#sizeOf(key, meta);
    this.#items.push({ bucket, key: fromByteKey(key), meta, value });
  }
}

interface StoredKey {
  readonly key: ByteKey;
  readonly meta: KeyMeta;
  /** Null for a keys-only scan, and for a value that is too large to buffer until its turn. */
  value: Buffer | null;
  readonly bucket: number;
  readonly storagePrefix: StoragePrefix;
}

/** Every bucket of a shard may buffer a page at once, so larger values are reread when emitted. */
const MAX_BUFFERED_VALUE_BYTES = 64 * 1024;

/**
 * A paged cursor over the stored keys of one bucket and database. Many cursors share one iterator,
 * which the caller positions. Records are verified as they are read.
 */
class BucketCursor {
  readonly bucket: number;
  /** The records in the range that were read so far. */
  keysRead = 0;
  readonly #shard: ShardAccess;
  readonly #range: ScanRange;
  /** Captured at construction, because the bucket may leave the shard during the scan. */
  readonly storagePrefix: StoragePrefix;
  readonly #keyPrefix: Buffer;
  readonly #from: ByteKey;
  readonly #to: ByteKey | null;
  #page: StoredKey[] = [];
  #index = 0;
  #last: ByteKey | null = null;
  #ended = false;
  /** Keys up to this revision were removed by FLUSHDB. Captured at construction. */
  readonly #clearedUpTo: number;
  readonly #skipsRecords: boolean;

  /** @param skipsRecords - The iterator returns only keys. See `canSkipRecords`. */
  constructor(shard: ShardAccess, bucket: number, range: ScanRange, skipsRecords: boolean) {
    this.#skipsRecords = skipsRecords;
    this.#shard = shard;
    this.bucket = bucket;
    this.#range = range;
    this.#from = toByteKey(range.from);
    this.#to = range.to === null ? null : toByteKey(range.to);
    this.storagePrefix = shard.prefixForBucket(bucket);
    this.#keyPrefix = dataKey(this.storagePrefix, bucket, range.database, '');
    this.#clearedUpTo = shard.counters.clearedUpTo(bucket, range.database);
  }

  /** The current key, or undefined if the cursor is done or needs a `refill`. */
  get current(): StoredKey | undefined {
    return this.#page[this.#index];
  }

  get done(): boolean {
    return this.#ended && this.#index >= this.#page.length;
  }

  advance(): void {
    this.#index++;
  }

  /** Reads about `count` more keys, and at least one unless the range is exhausted. */
  async refill(iterator: StoreIterator, count: number): Promise<void> {
    this.#page = [];
    this.#index = 0;
    // A reverse seek may land on a key outside the range, so read one extra.
    const pageSize = this.#range.reverse ? count + 1 : count;
    // A page stays empty while it has only keys that FLUSHDB removed, and there can be many of them.
    for (let size = pageSize; this.#page.length === 0 && !this.#ended; size *= REFILL_GROWTH)
      this.addPage(await iterator.next(Math.min(size, MAX_REFILL_KEYS)));
  }

  /**
   * Takes its keys from a read that began at or before `seekTarget`.
   *
   * @returns The index of the first pair after the cursor's range, or the number of pairs.
   */
  addPage(pairs: StorePage, start = 0): number {
    if (pairs.length === 0) this.#ended = true;
    for (let index = start; index < pairs.length; index++) {
      const [raw, stored] = pairs[index] as StorePage[number];
      const key = asBuffer(raw);
      const prefixOrder = this.#comparePrefix(key);
      // Earlier buckets and tables come first in a run. A reverse seek may land in the next database.
      if (this.#range.reverse ? prefixOrder > 0 : prefixOrder < 0) continue;
      const name = key.toString('latin1', DATA_KEY_HEADER_BYTES);
      const location = prefixOrder === 0 ? this.#locate(name) : 'after';
      if (location === 'before') continue;
      if (location === 'after') {
        this.#ended = true;
        return index;
      }
      this.#last = name;
      this.keysRead++;
      const record = this.#decode(key, name, stored);
      // Skip keys that FLUSHDB removed but GC has not yet deleted.
      if (record.meta.revision > this.#clearedUpTo) this.#page.push(record);
    }
    return pairs.length;
  }

  /** Negative if a store key sorts before the keys of this bucket and database, and positive if after. */
  #comparePrefix(key: Uint8Array): number {
    for (let i = 0; i < DATA_KEY_HEADER_BYTES; i++) {
      const order = (key[i] ?? -1) - (this.#keyPrefix[i] as number);
      if (order !== 0) return order;
    }
    return 0;
  }

  /** The store key at which the next `refill` must start. */
  seekTarget(): Buffer {
    const range = this.#range;
    const last = this.#last;
    const { storagePrefix, bucket } = this;
    const encode = (key: ByteKey) => dataKey(storagePrefix, bucket, range.database, key);
    if (!range.reverse) {
      return encode(last === null ? this.#from : `${last}\0`);
    }
    return last === null ? this.endKey() : encode(last);
  }

  /** The exclusive upper bound of the range's store keys in this bucket. */
  endKey(): Buffer {
    const range = this.#range;
    const { storagePrefix, bucket } = this;
    if (this.#to !== null) return dataKey(storagePrefix, bucket, range.database, this.#to);
    if (range.database < 255) return dataKey(storagePrefix, bucket, range.database + 1, '');
    return tableStart(storagePrefix, bucket, TABLE_CODES.keys + 1);
  }

  /** Locates a key relative to the unread part of the range, in scan direction. */
  #locate(name: ByteKey): 'before' | 'inside' | 'after' {
    const last = this.#last;
    const below = name < this.#from;
    const above = this.#to !== null && name >= this.#to;
    if (this.#range.reverse) {
      if (above || (last !== null && name >= last)) return 'before';
      return below ? 'after' : 'inside';
    }
    if (below) return 'before';
    return above ? 'after' : 'inside';
  }

  #decode(key: Buffer, name: ByteKey, stored: Uint8Array): StoredKey {
    const meta = this.#skipsRecords ? UNREAD_META : decodeKeyMeta(key, stored);
    if (meta === null) {
      const shard = this.#shard;
      const reason = `checksum mismatch in key ${JSON.stringify(name)} of bucket ${this.bucket}`;
      throw reportCorruption(shard.context, shard.descriptor.shard, reason);
    }
    const keep = !this.#range.keysOnly && meta.size <= MAX_BUFFERED_VALUE_BYTES;
    const { bucket, storagePrefix } = this;
    return {
      key: name,
      meta,
      value: keep ? keyRecordValue(asBuffer(stored)) : null,
      bucket,
      storagePrefix,
    };
  }
}

import type { ByteKey } from '../../common/bytes.js';
import type { Clock } from '../../common/clock.js';
import type { EpochMs, MonoMs } from '../../common/time.js';
import type { EntryId } from '../../raft/types.js';
import type { BucketRange, Descriptor } from '../../shard/descriptor.js';
import type { GroupId, Revision } from '../../shard/ids.js';
import type { Page, PageVersion, TreeRoot } from '../tree/page.js';
import type { TreeChange } from '../tree/tree.js';
import type { Table } from './encoding/keys.js';

/** A key's metadata: everything in its record except the value. */
export interface KeyMeta {
  readonly type: number;
  readonly flags: number;
  readonly revision: Revision;
  readonly created: Revision;
  readonly expiresAt: EpochMs | null;
  /** Bytes of the value. */
  readonly size: number;
  /** CRC-32 of the record. A bucket's digest is the sum of these. */
  readonly crc: number;
  /** Set for a collection or a chunked string. The value is then that of `encodeTreeValue`. */
  readonly tree: TreeStats | null;
}

/** What is known about a key's tree without reading its root. */
export interface TreeStats {
  /** See `newTreeId`. A rename within the bucket keeps it. */
  readonly id: ByteKey;
  /** Approximate size of the root and all pages. */
  readonly bytes: number;
  /** Lower bound on the elements' expiry times, or null if none expires. */
  readonly nextElementExpiry: EpochMs | null;
  /** The length of a chunked string, or null for a collection. */
  readonly stringLength: number | null;
  /** False if the whole tree is certain to be in the key's record. */
  readonly hasPages: boolean;
}

/** Identifies a tree within a cluster. */
export interface TreeRef {
  readonly bucket: number;
  readonly id: ByteKey;
}

export interface KeyRecord extends KeyMeta {
  readonly value: Uint8Array;
}

/** Input to `putKey`. The store computes the size and CRC. */
export interface NewKeyRecord extends Omit<KeyRecord, 'size' | 'crc' | 'tree'> {
  readonly tree?: TreeStats | null;
}

/** Identifies a key, along with the bucket that its hash slot maps to. */
export interface KeyRef {
  readonly bucket: number;
  readonly database: number;
  readonly key: ByteKey;
}

/** A page to load, in whichever version is stored. */
export interface PageAddress {
  readonly tree: TreeRef;
  readonly id: number;
}

/** A key to load. */
export interface PrefetchRequest extends KeyRef {
  /** The default, `meta`, is enough to overwrite or delete the key. */
  readonly need?: 'meta' | 'value';
  /** The key's current metadata, if the caller knows it and is about to overwrite the key. */
  readonly previous?: Cached<KeyMeta>;
}

/** Result of an in-memory lookup: undefined if not loaded, null if known not to exist. */
export type Cached<T> = T | null | undefined;

/** Reads one version of a tree while writes continue. */
export interface PinnedTree {
  /**
   * Returns a page, or null if this version of it is gone, or the replica has lost the bucket.
   *
   * @param reach - Where to look. Unless that is `disk`, undefined means that the page must be loaded.
   * @throws {RkvError} `CORRUPT` if the stored page fails its checksum.
   */
  find(page: PageVersion, reach: 'memory' | 'no-wait' | 'disk'): Cached<Page>;
  /** See `ShardState.warmPages`. */
  warm(pageIds: readonly number[]): Promise<void>;
  /** Call once. */
  release(): void;
}

/** One replica's data: an in-memory overlay on top of the store. */
export interface ShardState {
  readonly descriptor: Descriptor;
  /** The leaf size that this node chooses for new trees, in bytes. */
  readonly pageBytes: number;
  readonly clock: Clock;
  /** True once the replica is dropped, abandoned, merged away or replaced by a snapshot. */
  readonly detached: boolean;
  /** Replaces fields of the descriptor; becomes durable with the next flush. */
  update(change: Partial<Descriptor>): void;

  /**
   * Transfers the buckets of `child` to a new local replica without copying, and applies `parent`
   * to this descriptor. One flush persists both descriptors.
   *
   * @returns The child's state, or null if no child was created (see `NodeState.expectSplitChild`),
   *   in which case the buckets are discarded.
   */
  split(parent: Partial<Descriptor>, child: Descriptor): ShardState | null;

  /**
   * Absorbs the local replica of `source` without copying, and applies `change` to this descriptor.
   * The flush that persists it also deletes the source's descriptor.
   */
  merge(source: GroupId, change: Partial<Descriptor>): void;

  /**
   * Returns a key's metadata, and keeps the key in memory for the rest of the event-loop iteration.
   * Blocks the event loop on a cache miss.
   *
   * @throws {RkvError} `CORRUPT` if the record fails verification.
   */
  meta(ref: KeyRef): KeyMeta | null;
  /** Like `meta`, with the value. A key that is not in memory is not cached, which suits a GET. */
  keyRecord(ref: KeyRef): KeyRecord | null;
  /** These two return undefined instead of waiting for the disk. */
  tryMeta(ref: KeyRef): Cached<KeyMeta>;
  tryKeyRecord(ref: KeyRef): Cached<KeyRecord>;
  /** These two never read from the store. */
  cachedMeta(ref: KeyRef): Cached<KeyMeta>;
  cachedValue(ref: KeyRef): Uint8Array | undefined;
  /**
   * Reads keys ahead, in the thread pool if they are cold or many. Only a hint: the
   * keys may be evicted again.
   *
   * @returns Undefined if loading finished synchronously, otherwise a promise, which rejects with
   *   `CORRUPT` on a checksum mismatch.
   */
  load(requests: readonly PrefetchRequest[]): Promise<void> | undefined;
  /** These two bring records into the operating system's cache. They never reject. */
  warmKey(ref: KeyRef): Promise<void>;
  warmPages(pages: readonly PageAddress[]): Promise<void>;

  /**
   * `putKey` and `deleteKey` maintain the digest, counters and expiry index, for which they need the
   * key's `meta`. A tree that the key no longer refers to is garbage-collected, unless `treeMoved`
   * says that another key has taken it.
   */
  putKey(ref: KeyRef, keyRecord: NewKeyRecord, treeMoved?: boolean): KeyMeta;
  /** @param revision - The revision of the deletion, which is recorded in the key's tombstone. */
  deleteKey(ref: KeyRef, revision: Revision, treeMoved?: boolean): void;
  /** Must accompany the `putKey` of a key that was missing or expired. */
  recordCreation(ref: KeyRef, shardRevision: Revision, keyRevision: Revision): void;

  /**
   * Reads a page of a tree's applied state. Blocks the event loop on a cache miss.
   *
   * @throws {RkvError} `CORRUPT` if the page is damaged or missing, or has another version.
   */
  readPage(tree: TreeRef, page: PageVersion): Page;
  /** Like `readPage`, but returns null if the page is missing or has another version. */
  findPage(tree: TreeRef, page: PageVersion): Page | null;
  /** Like `findPage`, but returns undefined instead of waiting for the disk. */
  tryPage(tree: TreeRef, page: PageVersion): Cached<Page>;
  /** Like `tryPage`, but never reads from the store. */
  cachedPage(tree: TreeRef, page: PageVersion): Cached<Page>;
  /** Keeps the pages of a tree's current root that later writes replace, as far as memory allows. */
  pinTree(tree: TreeRef, root: TreeRoot): PinnedTree;
  /** Applies a change to a tree's pages. Its root must be put in the same log entry. */
  writePages(tree: TreeRef, change: TreeChange): void;

  /**
   * For WATCH: an upper bound on the shard revision at which the key was last created, not counting
   * the version that is stored now. Replicas may return different bounds.
   */
  tombstoneRevision(ref: KeyRef): number;
  /**
   * Deletes all keys of a database (null: all user databases) in `buckets`. Stored keys at or below
   * `revision` become invisible immediately and are deleted in the background.
   */
  clearDatabase(database: number | null, revision: Revision, buckets?: BucketRange): void;

  /**
   * Writes to an auxiliary table. Set `isNew` if the record is known not to be stored, so that
   * deleting it before the next flush needs no write.
   */
  putRecord(table: Table, bucket: number, key: ByteKey, value: Uint8Array, isNew: boolean): void;
  deleteRecord(table: Table, bucket: number, key: ByteKey): void;
  /**
   * Reads a record of an auxiliary table synchronously.
   *
   * @throws {RkvError} `CORRUPT` if it is damaged or missing.
   */
  readRecord(table: Table, bucket: number, key: ByteKey): Uint8Array;
  /** Like `warmKey`, for `readRecord`. Returns undefined if the overlay has all the records. */
  warmRecords(
    table: Table,
    records: readonly Pick<TableRecord, 'bucket' | 'key'>[],
  ): Promise<void> | undefined;
  /**
   * Registers a hook that runs synchronously, between log entries, just before a flush captures
   * this shard's changes. Records that it puts are part of that flush. This lets session records be
   * encoded only if they are still live by then.
   */
  beforeSeal(collect: () => void): void;
  /** Streams an auxiliary table in key order, including the overlay, when a replica opens. */
  records(table: Table): AsyncIterable<TableRecord>;

  /**
   * Reads a consistent page of one database's keys, in order across the shard's buckets. The page
   * is limited by `count`, `bytes` and, approximately, `budgetMs`. If `done` is false, more keys
   * may follow the last item.
   */
  scan(range: ScanRange): Promise<ScanPage>;
  /**
   * Returns up to `count` keys that expire at or before `until`. The next call continues after them.
   * Keys that expire during a backlog get up to half of `count`. A call that has found thousands
   * of keys may return before it has `count`.
   */
  findExpired(until: EpochMs, count: number): Promise<readonly ExpiredKey[]>;
  /** A cheap lower bound on the next expiry time, or null if nothing expires. */
  nextExpiry(): EpochMs | null;

  /** Key and byte totals for one database, or for all user databases if omitted. */
  counts(
    database?: number,
    buckets?: BucketRange,
  ): { readonly keys: number; readonly bytes: number };
  /** Number of keys with an expiry, including expired keys that are not yet deleted. */
  expiringKeyCount(database: number): number;
  /** Number of keys in a bucket and database, including expired keys that are not yet deleted. */
  keyCount(bucket: number, database: number): number;
  /** False only if every key in a bucket and database has expired, by `asOf` and in log time. Reads nothing. */
  mayHaveLiveKeys(bucket: number, database: number, asOf: EpochMs): boolean;
  digest(): string;
}

/** An expired key, or a collection that may have expired elements. Its metadata shows which. */
export interface ExpiredKey {
  readonly ref: KeyRef;
  readonly expiresAt: EpochMs;
}

/** A record of an auxiliary table. */
export interface TableRecord {
  readonly bucket: number;
  readonly key: ByteKey;
  readonly value: Uint8Array;
}

export interface ScanRange {
  readonly database: number;
  /** Inclusive start. */
  readonly from: Uint8Array;
  /** Exclusive end, or null for no limit. */
  readonly to: Uint8Array | null;
  /** Scan in descending order. Pass the last key as `to` for the next page. */
  readonly reverse: boolean;
  readonly count: number;
  readonly bytes: number;
  readonly budgetMs: number;
  readonly keysOnly: boolean;
  /** For a keys-only scan: the caller uses nothing of an item's `meta` but `expiresAt`. */
  readonly needsOnlyExpiry?: boolean;
  /** Restricts the scan to these buckets. */
  readonly buckets?: BucketRange;
  /** Sorts by bucket first, and by key within a bucket. `from` and `to` apply to every bucket. */
  readonly byBucket?: boolean;
  /** The estimated fraction of a bucket's keys that are in the range. Affects only speed. Default: 1. */
  readonly selectivity?: number;
  /** The scan fails with `TIMEOUT` if it is still queued at this time. */
  readonly deadline?: MonoMs;
  /** Called at the instant whose state the page shows. */
  readonly onSnapshot?: () => void;
}

export interface ScanPage {
  readonly items: readonly {
    readonly key: Uint8Array;
    readonly meta: KeyMeta;
    /** Null for a keys-only scan, a collection, or a string beyond `MAX_VALUE_BYTES`. */
    readonly value: Uint8Array | null;
  }[];
  readonly done: boolean;
  /** The bucket of the next key in the range, if the page is full. */
  readonly nextBucket?: number;
}

export interface NodeStateHooks {
  /** A flush finished: these groups are durable up to these indexes. */
  onFlushed(groups: readonly (EntryId & { readonly group: GroupId })[]): void;
  /** The store failed. The process must exit (code 8, or 5 if the disk is full). */
  onFatal(error: unknown): void;
  /** The disk has failed a read. Called at most once for each call of `findUnreadable`. */
  onReadError?(error: Error): void;
  /** A secondary index was found damaged, and is being rebuilt. */
  readonly onIndexRepair?: ((name: ByteKey) => void) | undefined;
  /** Back-pressure has ended, and apply may resume. */
  onDrained(): void;
  /** A record failed verification. The replica must be quarantined. */
  onCorrupt(group: GroupId, reason: string): void;
}

export interface StoredKey extends KeyRef {
  readonly meta: KeyMeta;
  /** The string, or the header if the key has a tree. */
  readonly value: Uint8Array;
  readonly root: TreeRoot | null;
}

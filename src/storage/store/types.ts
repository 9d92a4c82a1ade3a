import type { ByteKey } from '../../common/bytes.js';
import type {
  EpochMs,
  GroupId,
  LogIndex,
  MonoMs,
  ReplicaId,
  Revision,
  StoragePrefix,
  Term,
} from '../../common/ids.js';
import type { BucketRange, Descriptor } from '../../common/shard/descriptor.js';
import type { CollectionStats } from './collection-stats.js';
import type { IncomingSnapshot, OutgoingSnapshot } from './snapshot-types.js';

/**
 * Tables of DESIGN section 6: heads, collection parts, deadlines, sessions, history, locks, meta;
 * and `b`, the generations of collections that are buried: their heads are gone, their elements are
 * deleted behind.
 */
export type Table = 'b' | 'd' | 'c' | 'x' | 's' | 'h' | 'l' | 'm';

/** What a head row says of its key without its value. */
export interface KeyMeta {
  readonly type: number;
  readonly flags: number;
  readonly revision: Revision;
  readonly created: Revision;
  readonly expiresAt: EpochMs | null;
  /** Element generation of a collection; 0 for strings. */
  readonly generation: number;
  /** Bytes of the value. */
  readonly size: number;
  /** CRC-32 of the row, the unit of a bucket's digest. */
  readonly crc: number;
  /** Of a collection; null for strings. */
  readonly stats: CollectionStats | null;
}

export interface KeyRecord extends KeyMeta {
  readonly value: Uint8Array;
}

/** What a writer says of a head; size, CRC and facts are computed below. */
export interface NewKeyRecord extends Omit<KeyRecord, 'size' | 'crc' | 'facts'> {
  /** Of a collection: no element is due before; left out: as it was. */
  readonly nextElementExpiry?: EpochMs | null;
  /**
   * All elements of this key of the same bucket come along in O(1), with their generation. Its own
   * head must be deleted next.
   */
  readonly moveElementsFrom?: KeyRef;
}

/** A key with its place: bucket of its slot, database, name. */
export interface KeyRef {
  readonly bucket: number;
  readonly database: number;
  readonly key: ByteKey;
}

/** `header`: enough to overwrite or delete · `head`: the value too. */
export interface PrefetchRequest extends KeyRef {
  readonly need: 'header' | 'head';
  /** Names of element rows, if the key is a collection. */
  readonly elements?: readonly ByteKey[];
  /** All its elements, if it has no more bytes than MAX_WHOLE_BYTES. */
  readonly allElements?: boolean;
}

/** A part of a collection, in the order of names. */
export interface ElementRange {
  /** First name, included. */
  readonly from: ByteKey;
  /** First name no longer of the range; null: to the end. */
  readonly to: ByteKey | null;
  readonly count: number;
  /** Names and payloads; a page has at least one element. */
  readonly bytes: number;
  /** As of a scan. */
  readonly deadline?: MonoMs;
}

export interface ElementPage {
  readonly items: readonly { readonly name: ByteKey; readonly value: Uint8Array }[];
  /** False: more may follow the last item. */
  readonly done: boolean;
  /** Applied cluster time at the page's instant. */
  readonly time: EpochMs;
}

/** `undefined`: not in memory, `load` it first · `null`: it surely is not there. */
export type Cached<T> = T | null | undefined;

/** Rows of one replica: memory first, the store behind it. */
export interface ShardState {
  readonly descriptor: Descriptor;
  /** Replaces fields of the descriptor; becomes durable with the next flush. */
  update(change: Partial<Descriptor>): void;

  /**
   * The buckets of `child` leave with all their rows, at once and without a copy, for a replica of
   * that shard on this node; `parent`: what the descriptor says from here on. Both are written by
   * the same flush. Returns the child's; null: no such replica was made (`NodeState.expect`), the
   * rows are nobody's.
   */
  split(parent: Partial<Descriptor>, child: Descriptor): ShardState | null;

  /**
   * All rows of another replica on this node come here, at once and without a copy; `change`: what
   * the descriptor says from here on. The source is no more: its descriptor goes with the flush
   * that writes this one.
   */
  merge(source: GroupId, change: Partial<Descriptor>): void;

  meta(ref: KeyRef): Cached<KeyMeta>;
  keyRecord(ref: KeyRef): Cached<KeyRecord>;
  /**
   * For a read of one key: as `head`, but what memory does not have comes straight from the store,
   * and nothing of it stays, within the turn's read budget. Throws CORRUPT when the row is wrong.
   */
  readKeyRecord(ref: KeyRef): Cached<KeyRecord>;
  /**
   * Brings these into memory and pins them until `endRun`. Returns undefined when nothing is left
   * to wait for: all in memory, or read synchronously within the turn's read budget. Rejects
   * with an RkvError CORRUPT when a row's CRC is wrong. Of values that have no room in so many
   * bytes only the headers come, of elements the starts; what is looked at is read synchronously.
   */
  load(requests: readonly PrefetchRequest[], maxValueBytes?: number): Promise<void> | undefined;
  readValue(ref: KeyRef): Cached<KeyRecord>;
  /** After an entry, or after a `read`: of those one a turn counts, as others wait beside it. */
  advancePinEpoch(after?: 'read'): void;

  /**
   * Both need the old header in memory (asserted); they keep digest, counts and table `x` right.
   */
  putKey(ref: KeyRef, keyRecord: NewKeyRecord): KeyMeta;
  deleteKey(ref: KeyRef, revision: Revision): void;
  /** Revision at which a key of the place's bucket and database was last removed; 0: never. */
  lastRemovalRevision(ref: Pick<KeyRef, 'bucket' | 'database'>): number;
  /**
   * All keys of a database (null: of every one but the probes') in these buckets are gone, with
   * their elements; what the store still has of them is no larger than `revision` and is cleaned up
   * behind.
   */
  clearDatabase(database: number | null, revision: Revision, buckets?: BucketRange): void;

  /**
   * Rows of one generation of a collection, by names that the collection's type gives them. The
   * head must be in memory; `generation` is its own, or the one it is about to be put with, which
   * is empty. A head put with another generation, or deleted, takes all elements of the old one
   * with it, at once. With 'start' it may end after 16 bytes, for who deletes or overwrites it.
   */
  element(ref: KeyRef, generation: number, name: ByteKey, part?: 'start'): Cached<Uint8Array>;
  /** The same, read synchronously when it is not in memory. Throws CORRUPT. */
  readElement(ref: KeyRef, generation: number, name: ByteKey): Uint8Array | null;
  /** Tells what an element surely is, because another one says so; instead of a load. */
  cacheElement(ref: KeyRef, generation: number, name: ByteKey, payload: Uint8Array | null): void;
  /**
   * Both need the old element in memory (asserted). The head must be put after them and before the
   * entry ends (asserted): it takes over what they came to.
   */
  putElement(ref: KeyRef, generation: number, name: ByteKey, payload: Uint8Array): void;
  deleteElement(ref: KeyRef, generation: number, name: ByteKey): void;
  /** All elements in order of names; null: they are not all in memory. */
  allElements(ref: KeyRef, generation: number): ElementPage['items'] | null;
  /**
   * A part of a live collection as of one instant, overlay and store merged; its head is in memory.
   * Null: it had to wait, and the head has gone or left memory meanwhile. Rejects CORRUPT; as a
   * scan: OVERLOADED, TIMEOUT, and NOT_READY when the replica is replaced meanwhile.
   */
  elements(ref: KeyRef, generation: number, range: ElementRange): Promise<ElementPage | null>;

  /**
   * Rows of the other tables. `fresh`: surely not in the store, so that put and delete before a
   * flush cost nothing.
   */
  putRecord(table: Table, bucket: number, key: ByteKey, value: Uint8Array, isNew: boolean): void;
  deleteRecord(table: Table, bucket: number, key: ByteKey): void;
  /**
   * `collect` runs synchronously, between two entries, right before what a flush writes is sealed
   * (for a snapshot too, when an entry was applied since the last seal); the rows it puts belong to
   * that flush. So session records are encoded only when still alive at a seal.
   */
  beforeSeal(collect: () => void): void;
  /** All rows of a table, in key order, overlay included; for opening (sessions, meta). */
  records(
    table: Table,
  ): AsyncIterable<{ readonly bucket: number; readonly key: ByteKey; readonly value: Uint8Array }>;

  /**
   * Heads of one database in key order across the shard's buckets: bucket by bucket streams merged
   * by one iterator that seeks, overlay included, at most `count` keys or `bytes`, within about
   * `budgetMs`. `done` false: more may follow `items`' last key (or `resume` when it is set).
   */
  scan(range: ScanRange): Promise<ScanPage>;
  /** The earliest deadlines not after `until`, at most `count`. */
  findExpired(until: EpochMs, count: number): Promise<readonly ExpiredKey[]>;
  /** A lower bound of the next deadline, null when there is none; cheap. */
  nextExpiry(): EpochMs | null;

  /** Keys and bytes of a database (all without one), the digest of everything replicated. */
  counts(
    database?: number,
    buckets?: BucketRange,
  ): { readonly keys: number; readonly bytes: number };
  /** Of the keys of a database those that have a deadline, passed ones too. */
  expiringKeyCount(database: number): number;
  /** Keys of one bucket and database, expired ones included until their entry comes. */
  keyCount(bucket: number, database: number): number;
  digest(): string;
}

/** A key that is due, or a collection of which elements may be: its header tells. */
export interface ExpiredKey {
  readonly ref: KeyRef;
  readonly expiresAt: EpochMs;
}

export interface ScanRange {
  readonly database: number;
  /** First key, included. */
  readonly from: Uint8Array;
  /** First key no longer of the range; null: to the end. */
  readonly to: Uint8Array | null;
  /** The same range from its end: the next page has the last key as its `to`. */
  readonly reverse: boolean;
  readonly count: number;
  readonly bytes: number;
  readonly budgetMs: number;
  readonly keysOnly: boolean;
  /** Keys of these buckets alone. */
  readonly buckets?: BucketRange;
  /** Nobody waits for the page after this: one that has not begun by then is not read. */
  readonly deadline?: MonoMs;
}

export interface ScanPage {
  readonly items: readonly {
    readonly key: Uint8Array;
    readonly meta: KeyMeta;
    readonly value: Uint8Array | null;
  }[];
  readonly done: boolean;
  /** Where the budget ended, beyond the last item: exclusive start of the next page. */
  readonly resume?: Uint8Array;
}

/** All replicas' rows on one node: the store, the overlay, the one flushing writer. */
export interface NodeState {
  /** Descriptors found at open, by group. */
  readonly descriptors: ReadonlyMap<GroupId, Descriptor>;
  shard(group: GroupId): ShardState;
  /**
   * A new replica with this descriptor (bootstrap, child of a split): written by the next flush.
   */
  create(descriptor: Descriptor): ShardState;
  /** The log of this group has begun here: the split that names it as its child makes its rows. */
  expectSplitChild(group: GroupId): void;
  allocatePrefix(): StoragePrefix;
  /** Flushes everything applied so far; resolves when it is synced. */
  flush(): Promise<void>;
  /** True: the next flush is full while the last one still runs; apply must wait. */
  readonly saturated: boolean;
  /** Durable applied index of a group: the log may be released up to it. */
  flushed(group: GroupId): { readonly index: LogIndex; readonly term: Term };
  /** Reads the replica under one store snapshot, after a flush. */
  snapshot(group: GroupId): Promise<OutgoingSnapshot>;
  /** Receives into a new space; rows are checked; nothing is visible before `install`. */
  receive(group: GroupId, replica: ReplicaId, descriptor: Uint8Array): IncomingSnapshot;
  /**
   * Switches a group to a received space (after the log's record is durable); idempotent at start.
   */
  install(group: GroupId, descriptor: Descriptor): Promise<ShardState>;
  /** Forgets a replica; its pieces are deleted in slices behind. */
  drop(group: GroupId): void;
  /** While the disk is nearly full, room that deletes leave is given back sooner. */
  setDiskLow(low: boolean): void;
  encodeDescriptor(descriptor: Descriptor): Uint8Array;
  decodeDescriptor(bytes: Uint8Array): Descriptor;
  close(): Promise<void>;
}

export interface NodeStateHooks {
  /** A flush finished: these groups are durable up to these indexes. */
  onFlushed(
    groups: readonly { readonly group: GroupId; readonly index: LogIndex; readonly term: Term }[],
  ): void;
  /** The store failed (exit 8, or 5 when the disk is full): nothing after it is trusted. */
  onFatal(error: unknown): void;
  /** Saturation ended: apply may go on. */
  onDrained(): void;
  /** A row of this group failed its check: fence the replica. */
  onCorrupt(group: GroupId, reason: string): void;
}

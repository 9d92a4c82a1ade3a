/**
 * The stored state of all replicas on a node. Owns the batch writer, the flusher and garbage
 * collection, and provides a `ShardState` for each replica.
 */

import { assert, must } from '../../common/assert.js';
import type { Clock } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { SLICE_MS, Slicer } from '../../common/steps.js';
import type { EntryId } from '../../raft/types.js';
import type { Descriptor, Span } from '../../shard/descriptor.js';
import {
  type GroupId,
  META_GROUP,
  type ReplicaId,
  type StoragePrefix,
  storagePrefix,
  ZERO_INDEX,
  ZERO_TERM,
} from '../../shard/ids.js';
import { BUCKETS } from '../../shard/slot.js';
import { type DiskSpace, UNLIMITED_SPACE } from '../disk-space.js';
import { isStoreCorruption, type OrderedStore, type StoreFailed } from '../engine/ordered-store.js';
import { ReadErrorTracker } from '../engine/read-errors.js';
import { DEFAULT_PAGE_BYTES } from '../tree/page.js';
import { BatchWriter, type PrefixCounter, putNodeRecord } from './batch-writer.js';
import { type Overlay, reportCorruption } from './context.js';
import { BucketCounters } from './counters.js';
import { encodeDescriptor } from './encoding/descriptor.js';
import { NODE_RECORDS, nodeKey } from './encoding/keys.js';
import { ClearedKeyGc } from './gc/cleared-key-gc.js';
import { CompactionDebt } from './gc/compaction-debt.js';
import { BackgroundTasks, type GcContext } from './gc/context.js';
import { PageGc } from './gc/page-gc.js';
import { ReaderTracker } from './gc/reader-tracker.js';
import { Reclaimer } from './gc/reclaimer.js';
import { SpanGc } from './gc/span-gc.js';
import { IndexStore } from './index/index-store.js';
import { scrubIndexes } from './index/scrub.js';
import { SegmentTable } from './index/segment-table.js';
import { type Analyzer, DEFAULT_INDEX_LIMITS, type IndexLimits } from './index/types.js';
import {
  deleteDroppedReplica,
  deleteReplica,
  type OpenedStore,
  readIncomingCounts,
  readNodeRecords,
} from './node-records.js';
import { Flusher, type FlusherOptions, type SealedShard } from './overlay/flusher.js';
import { Pacer } from './pacer.js';
import { PageStore } from './pages/page-store.js';
import {
  createKeyCaches,
  MAX_LOADED_STORE_BYTES,
  RELOAD_WRITTEN_SHARE,
} from './read/key-filter.js';
import { PointReader } from './read/point-reader.js';
import { ReadProbe } from './read/read-probe.js';
import { RecordCache } from './read/record-cache.js';
import { ReplicaRegistry } from './replica-registry.js';
import { KeyListCache } from './scan/key-lists.js';
import { ScanLimiter } from './scan/scan-limiter.js';
import { createThrottle, type ScrubOptions, type ScrubResult, scrubReplica } from './scrub.js';
import { ShardStore, type ShardStoreContext } from './shard-store.js';
import { KeyView } from './snapshot/key-view.js';
import {
  type IncomingSnapshot,
  type OutgoingSnapshot,
  openIncoming,
  openOutgoing,
} from './snapshot/transfer.js';
import { spansOverlap } from './spans.js';
import { Tombstones } from './tombstones.js';
import type { NodeStateHooks, ShardState } from './types.js';

const DEFAULT_PAGE_CACHE_BYTES = 16 * 1024 * 1024;
const DEFAULT_TOMBSTONE_BYTES = 1024 * 1024;

export interface NodeStateOptions extends FlusherOptions {
  readonly store: OrderedStore;
  readonly clock: Clock;
  readonly hooks: NodeStateHooks;
  /** The free space on the store's disk. Default: unlimited. */
  readonly disk?: DiskSpace | undefined;
  /** Memory shared by the key metadata cache and the key filter. Default: 16 MiB. */
  readonly keyCacheBytes?: number;
  /** The largest size of the cache of key records. Default: none. */
  readonly recordCacheBytes?: number;
  /** The largest size of the cache of key names. Default: none. */
  readonly keyListBytes?: number;
  /** Size of the cache of tree pages. Default: 16 MiB. */
  readonly pageCacheBytes?: number;
  /** Memory for recent deletions. Default: 1 MiB. */
  readonly tombstoneBytes?: number;
  /** The leaf size of new trees. Default: `DEFAULT_PAGE_BYTES`. */
  readonly pageBytes?: number;
  /** Seed for hashing keys in memory, below 2^53. Random, so that nodes do not share collisions. */
  readonly hashSeed: number;
  /** Overrides `SLICE_MS.pointReads`. For tests. */
  readonly syncReadBudgetMs?: number | undefined;
  /** Without it, flushes still mark the keys of secondary indexes, but nothing indexes them. */
  readonly analyzer?: Analyzer | undefined;
  /** For tests. */
  readonly indexLimits?: Partial<IndexLimits> | undefined;
  /** Records per GC batch. For tests. */
  readonly gcBatchSize?: number;
  /** Overrides `LOSS_DETECTION_WINDOW_BYTES`. For tests. */
  readonly lossDetectionWindowBytes?: number;
}

/** A cache that borrows from the node's memory budget. */
type ResizableCache = Pick<RecordCache, 'cachedBytes' | 'lookups' | 'resize'>;

/** Ends `holdWrites`. Only the first call of either method has an effect. */
export interface HeldWrites {
  /** Writes the changes of all replicas in one atomic batch. */
  commit(): Promise<void>;
  /** Makes every write fail, so that the store can only be closed. */
  discard(): void;
}

/**
 * Loads a node's state from an open store. The caller remains responsible for closing the store.
 */
export async function openNodeState(options: NodeStateOptions): Promise<NodeState> {
  const opened = await readNodeRecords(options.store);
  const state = new NodeState(options, opened);
  if (opened.damage === null) await state.openShards(opened);
  return state;
}

export class NodeState {
  /**
   * Describes the batch or node-level record that the store has lost, if any. The state is then
   * unusable: either delete the store and restore it from peers' snapshots, or refuse to start
   * (exit code 8).
   */
  readonly damage: string | null;
  /** Groups with corrupt records, including those found at startup. They must be quarantined. */
  readonly corrupt = new Map<GroupId, string>();
  readonly pacer: Pacer;
  readonly indexes: IndexStore;
  readonly #context: ShardStoreContext;
  readonly #writer: BatchWriter;
  readonly #flusher: Flusher;
  readonly #spanGc: SpanGc;
  readonly #pageGc: PageGc;
  readonly #clearedKeyGc: ClearedKeyGc;
  readonly #reclaimer: Reclaimer;
  readonly #debt: CompactionDebt;
  readonly #gc: GcContext;
  readonly #readErrors: ReadErrorTracker;
  readonly #tasks: BackgroundTasks;
  /** Split children announced with `expectSplitChild`. */
  readonly #expectedChildren = new Set<GroupId>();
  readonly #replicas = new ReplicaRegistry();
  readonly #prefixes: PrefixCounter;
  #filterLoads = 0;
  #writtenBytesAtFilterReset = 0;
  #scrubPosition: number;
  /** Resolves once the changes held by `holdWrites` are committed or discarded. */
  #hold: Promise<void> | null = null;

  constructor(options: NodeStateOptions, opened: OpenedStore) {
    const { clock, disk = UNLIMITED_SPACE } = options;
    const readers = new ReaderTracker(options.store, clock, () => this.releaseSpace());
    const { store } = readers;
    const hooks = wrapHooks(options.hooks, this.corrupt);
    this.pacer = new Pacer(store, clock);
    this.#readErrors = new ReadErrorTracker(options.store, clock, options.hooks.onReadError);
    this.damage = opened.damage;
    this.#scrubPosition = opened.scrubPosition;
    this.#prefixes = { next: opened.nextPrefix, durable: opened.nextPrefix };
    const overlay: Overlay = { nextFlush: 1, activeBytes: 0, flushingBytes: 0 };
    const caches = createKeyCaches(options, opened.nextPrefix);
    const pages = new PageStore(options.pageCacheBytes ?? DEFAULT_PAGE_CACHE_BYTES);
    const records = new RecordCache(options.recordCacheBytes ?? 0, options.hashSeed);
    // Loading a list reads a whole bucket, and could meet damage that the scan itself would not.
    const keyListBytes = store.tables?.isSalvaging ? 0 : (options.keyListBytes ?? 0);
    const tasks = new BackgroundTasks(clock, hooks.onFatal);
    this.#tasks = tasks;
    this.#debt = new CompactionDebt({ store, disk, tasks, replicas: this.#replicas }, readers);
    this.#writer = new BatchWriter({
      debt: this.#debt,
      clock,
      records,
      store,
      keyFilter: caches.keyFilter,
      numbers: opened.numbers,
      prefixes: this.#prefixes,
      onFatal: hooks.onFatal,
      lossDetectionWindowBytes: options.lossDetectionWindowBytes,
    });
    const limits = { ...DEFAULT_INDEX_LIMITS, ...options.indexLimits };
    const segments = new SegmentTable(limits);
    this.#flusher = new Flusher(
      options,
      { clock, hooks, overlay, pages, segments },
      this.#writer,
      this.#replicas,
      (sealedShards) => this.#onFlushed(sealedShards),
    );
    this.#context = {
      store,
      clock,
      hooks,
      overlay,
      segments,
      ...caches,
      records,
      keyListCache: new KeyListCache(clock, keyListBytes),
      pages,
      tombstones: new Tombstones(
        options.tombstoneBytes ?? DEFAULT_TOMBSTONE_BYTES,
        options.hashSeed,
      ),
      pageBytes: options.pageBytes ?? DEFAULT_PAGE_BYTES,
      pacer: this.pacer,
      points: new PointReader(store, clock, options.syncReadBudgetMs ?? SLICE_MS.pointReads),
      scans: new ScanLimiter(clock),
      onDirty: () => this.#flusher.onDirty(),
      onSpansChanged: (shard) => this.#pageGc.loadMarkers(shard),
      onCleared: (shard) => this.#clearedKeyGc.schedule(shard),
      createSplitChild: (child, salt) => this.#createSplitChild(child, salt),
      onSplit: (child, spans) => this.#onSplit(child, spans),
      beforeReshard: (shard) => this.#replicas.markResharded(shard),
      detachReplica: (group) => this.#replicas.unregister(group),
      findOwner: (storagePrefix, bucket) => this.#replicas.findOwner(storagePrefix, bucket),
    };
    this.#gc = {
      store,
      disk,
      clock,
      pacer: this.pacer,
      writer: this.#writer,
      flusher: this.#flusher,
      replicas: this.#replicas,
      tasks: this.#tasks,
      sliceRecords: options.gcBatchSize,
    };
    this.#pageGc = new PageGc(this.#gc, () => this.#reclaimer.maybeCompact());
    this.#clearedKeyGc = new ClearedKeyGc(this.#gc);
    this.#reclaimer = new Reclaimer(this.#gc, readers, this.#pageGc);
    this.#spanGc = new SpanGc(this.#gc, this.#reclaimer);
    this.indexes = new IndexStore(
      {
        ...this.#gc,
        records,
        points: this.#context.points,
        limits,
        reclaimer: this.#reclaimer,
        onRepair: options.hooks.onIndexRepair,
      },
      segments,
      options.analyzer,
    );
  }

  /**
   * Lists a shard that failed to open in `corrupt`, so that the other shards can be salvaged.
   *
   * @throws `error`, unless it is a damaged table of a data shard in a store that is being salvaged.
   */
  skipDamagedShard(group: GroupId, error: unknown): void {
    if (!this.tables?.isSalvaging || group === META_GROUP || !isStoreCorruption(error)) throw error;
    this.#context.hooks.onCorrupt(group, String(error));
  }

  async openShards(opened: OpenedStore): Promise<void> {
    for (const { descriptor, counts } of opened.replicas) {
      const shard = new ShardStore(this.#context, descriptor, counts, false);
      this.#replicas.flushedPositions.set(descriptor.shard, { ...descriptor.applied });
      try {
        await this.#openShard(shard);
      } catch (error) {
        const isReported = error instanceof RkvError && error.code === 'CORRUPT';
        if (!isReported) this.skipDamagedShard(descriptor.shard, error);
        // Register the replica anyway so that it can be quarantined. It is listed in `corrupt`.
        this.#replicas.register(shard);
      }
    }
  }

  /** The current descriptor of each local replica. */
  get descriptors(): ReadonlyMap<GroupId, Descriptor> {
    return this.#replicas.descriptors;
  }

  /** Back-pressure: true if the overlay is full while a flush is still running. Apply must wait. */
  get saturated(): boolean {
    return this.#flusher.saturated;
  }

  /** Unlike `descriptors`, omits replicas that are abandoned or switching to a snapshot. */
  get shards(): readonly ShardState[] {
    return [...this.#replicas.shards.values()];
  }

  shard(group: GroupId): ShardState {
    return must(this.#replicas.shards.get(group), `a replica of shard ${group} in the store`);
  }

  /** Creates an empty replica, which the next flush persists. */
  create(descriptor: Descriptor): ShardState {
    const group = descriptor.shard;
    assert(
      !this.#replicas.shards.has(group),
      `a replica of shard ${group} already exists on this node`,
    );
    const taken = this.#replicas.liveSpans;
    const isTaken = descriptor.spans.some((span) =>
      taken.some((other) => spansOverlap(span, other)),
    );
    assert(!isTaken, 'a new replica must not overlap existing spans');
    const shard = new ShardStore(this.#context, descriptor, new BucketCounters(), true);
    this.#replicas.register(shard);
    shard.markChanged(0);
    return shard;
  }

  /** Allows a split to create this group's state. Call after initializing the group in the WAL. */
  expectSplitChild(group: GroupId): void {
    this.#expectedChildren.add(group);
  }

  allocatePrefix(): StoragePrefix {
    return storagePrefix(this.#prefixes.next++);
  }

  /** Flushes everything applied so far; resolves when it is synced. */
  flush(): Promise<void> {
    return this.#flusher.flush();
  }

  /** Durable applied index of a group: the log may be released up to it. */
  flushed(group: GroupId): EntryId {
    return this.#replicas.flushedPositions.get(group) ?? { index: ZERO_INDEX, term: ZERO_TERM };
  }

  /** Flushes, and opens a view of all replicas. */
  async openKeyView(): Promise<KeyView> {
    await this.flush();
    return new KeyView(this.#context);
  }

  /** Reads the replica under one store snapshot, after a flush. */
  async snapshot(group: GroupId): Promise<OutgoingSnapshot> {
    await this.flush();
    await this.#clearedKeyGc.drain(group);
    return openOutgoing(this.#context, this.indexes, group);
  }

  /** Receives and verifies a snapshot under a new storage prefix, invisible until `install`. */
  receive(group: GroupId, replica: ReplicaId, descriptor: Uint8Array): IncomingSnapshot {
    const target = { group, replica, storagePrefix: this.allocatePrefix() };
    return openIncoming(this.#context, this.#gc, this.#spanGc, this.indexes, target, descriptor);
  }

  /** Switches a group to a received snapshot once its WAL record is durable. Idempotent. */
  async install(group: GroupId, descriptor: Descriptor): Promise<ShardState> {
    const previous = this.#replicas.shards.get(group);
    const { storagePrefix } = must(descriptor.spans[0], 'the span of a received snapshot');
    const received = this.#replicas.incoming.get(storagePrefix);
    const counts = received ?? readIncomingCounts(this.#context, group, storagePrefix);
    if (counts === null) {
      if (previous) return previous;
      throw reportCorruption(
        this.#context,
        group,
        `the snapshot at storage prefix ${storagePrefix} is incomplete`,
      );
    }
    const shard = new ShardStore(this.#context, descriptor, counts, false);
    // Detach the old state. Any flush that includes it is queued ahead of the batch below.
    if (previous) {
      previous.detach();
      this.#replicas.shards.delete(group);
    }
    await this.#writer.write((batch) => {
      putNodeRecord(batch, NODE_RECORDS.replica, group, encodeDescriptor(descriptor));
      putNodeRecord(batch, NODE_RECORDS.counts, group, counts.encode());
      batch.del(nodeKey(NODE_RECORDS.incoming, storagePrefix));
      for (const source of previous?.mergedSources ?? []) deleteReplica(batch, source);
    });
    this.#replicas.flushedPositions.set(group, { ...descriptor.applied });
    this.corrupt.delete(group);
    try {
      // A node that is starting must fail instead of waiting, or a bad sector would go unreported.
      await (received ? this.retryReads(() => this.#openShard(shard)) : this.#openShard(shard));
    } finally {
      // Register the replica even if it is corrupt, so that the next snapshot can replace it.
      this.#replicas.register(shard);
      this.#replicas.incoming.delete(storagePrefix);
      this.indexes.wake();
      if (previous) this.#tasks.run(() => this.#spanGc.remove(previous.descriptor.spans));
    }
    // The key filter may have been reset while the snapshot arrived.
    this.#tasks.run(() => this.#loadKeyFilter(descriptor.spans));
    return shard;
  }

  /** Removes a replica. Its data is deleted in the background. */
  drop(group: GroupId): void {
    const shard = this.#replicas.unregister(group);
    if (!shard) return;
    this.corrupt.delete(group);
    this.indexes.wake();
    this.#tasks.run(async () => {
      // The deletion must not be queued ahead of the held changes, which replace this replica.
      if (this.#hold !== null) await this.#hold;
      // Until the next flush, a split child may exist on disk only as part of this replica.
      await this.flush();
      await this.retryReads(() =>
        this.#writer.write((batch) => {
          for (const source of shard.mergedSources) deleteReplica(batch, source);
          return deleteDroppedReplica(this.#context.store, batch, shard.descriptor);
        }),
      );
      await this.#spanGc.remove(shard.descriptor.spans);
    });
  }

  /**
   * Detaches a replica without flushing it, and keeps its stored state for the next start. Both
   * sides of a split or merge must be flushed together, so abandoning a replica with an unflushed
   * split or merge abandons all such replicas.
   */
  abandon(group: GroupId): void {
    this.#replicas.abandon(group);
  }

  /** Keeps all further changes in memory. End the hold before `close`. */
  async holdWrites(): Promise<HeldWrites> {
    const before = [...this.descriptors.keys()];
    // A flush that is already queued would capture the caller's first changes.
    const earlier = this.#writer.idle();
    const resume = this.#writer.pause();
    this.#hold = this.#writer.idle();
    await earlier;
    return {
      commit: () => {
        // Delete dropped descriptors in this batch. `drop` would do it after their spans are reused.
        const meta = must(this.#replicas.shards.get(META_GROUP), 'a metadata replica');
        meta.mergedSources.push(...before.filter((group) => !this.descriptors.has(group)));
        meta.markChanged(0);
        resume();
        return this.flush();
      },
      discard: () => resume(new RkvError('NOT_READY', 'the store is closing')),
    };
  }

  /** Starts the compactions that are due. Call when disk space becomes low, which makes more of them due. */
  releaseSpace(): void {
    this.#reclaimer.releaseSpace();
    this.#debt.maybeCompact();
  }

  /** See `DiskSpaceMonitor.makeRoom`. */
  makeRoom(): Promise<void> {
    return this.#gc.disk.makeRoom(0);
  }

  /** The disk space that a client's write may take, in bytes, even if only for a moment. */
  get spareDiskBytes(): number {
    return this.#gc.disk.spareBytes;
  }

  /**
   * Back-pressure for leaders on a nearly full disk, where a flush may have to wait for a compaction.
   * If apply paused, reads would wait too. So new writes wait instead.
   *
   * @param unappliedBytes - The size of the writes that the leader has evaluated but not applied.
   */
  admitsWrites(unappliedBytes: number): boolean {
    if (!this.#reclaimer.diskLow) return true;
    return !this.#debt.isWaitingForReader && this.#flusher.hasRoomFor(unappliedBytes);
  }

  /**
   * Deletes unreferenced spans and reclaims disk space left over from before the restart, loads the
   * key filter, and starts the indexer. Call once at startup, after installing the pending snapshots recorded in the WAL.
   */
  async sweep(): Promise<void> {
    const end = this.#prefixes.next;
    this.indexes.start();
    await Promise.all([
      this.#spanGc
        .sweep()
        .then(() => {
          this.indexes.deleteOrphans();
          this.#reclaimer.scheduleBloatCheck(end);
        })
        .catch((error: unknown) => {
          // As in `BackgroundTasks`, neither a shutdown nor reading a damaged table is fatal.
          if (!(error instanceof RkvError || isStoreCorruption(error))) throw error;
        }),
      this.#loadKeyFilter(),
    ]);
  }

  async scrub(group: GroupId, options: ScrubOptions): Promise<ScrubResult> {
    await this.flush();
    // Stop when disk space is low: an open reader keeps obsolete SSTables from being deleted.
    const stopped = () =>
      this.#tasks.stopped || this.#reclaimer.diskLow || options.stopped?.() === true;
    // A rate-limited scrub of a large bucket would delay a pending compaction for minutes.
    const isUrgent = () => this.#reclaimer.isWaitingForReaders;
    const result = await scrubReplica(this.#context, group, { ...options, stopped, isUrgent });
    if (result.problem !== null || group === META_GROUP || stopped()) return result;
    const { clock } = this.#context;
    await scrubIndexes(this.#context, this.indexes, group, {
      buckets: options.buckets ?? { first: 0, last: BUCKETS - 1 },
      slicer: new Slicer(clock, SLICE_MS.snapshot),
      throttle: createThrottle(clock, { ...options, stopped, isUrgent }),
      stopped,
    });
    return result;
  }

  /** Scrubs what is stored of a replica at full speed. Unlike `scrub`, it works while writes are held. */
  verify(group: GroupId): Promise<ScrubResult> {
    return scrubReplica(this.#context, group, { bytesPerSecond: Infinity, readsClearedKeys: true });
  }

  /** The next bucket to scrub. It survives a restart. */
  get scrubPosition(): number {
    return this.#scrubPosition;
  }

  /** Moves on to the next bucket, or from the last to the first. */
  advanceScrubPosition(): void {
    // A write that finds the disk full is fatal.
    if (this.#tasks.stopped || this.#reclaimer.diskLow) return;
    this.#scrubPosition = (this.#scrubPosition + 1) % BUCKETS;
    const position = Uint8Array.of(this.#scrubPosition);
    // Not synced, since losing this write only repeats some work.
    this.#tasks.run(() =>
      this.#writer.write((batch) => putNodeRecord(batch, NODE_RECORDS.scrubPosition, 0, position), {
        sync: false,
      }),
    );
  }

  createReadProbe(clock: Clock): ReadProbe {
    return new ReadProbe(this.#context.store, clock);
  }

  get recordCache(): ResizableCache {
    return this.#context.records;
  }

  get keyListCache(): Omit<ResizableCache, 'lookups'> {
    return this.#context.keyListCache;
  }

  get pageCache(): ResizableCache {
    return this.#context.pages;
  }

  /** See `BackgroundTasks.retryReads`. */
  retryReads<T>(step: () => Promise<T>): Promise<T> {
    return this.#tasks.retryReads(step);
  }

  /** See `ReadErrorTracker.isFailing`. */
  get hasFailingRead(): boolean {
    return this.#readErrors.isFailing;
  }

  /** See `ReadErrorTracker.findPersistent`. */
  findUnreadable(): Promise<StoreFailed | null> {
    return this.#readErrors.findPersistent();
  }

  get tables(): OrderedStore['tables'] {
    return this.#context.store.tables;
  }

  /**
   * Bytes on disk per byte of the shards' data, at most 1. Garbage counts, and data that is not in
   * a table yet counts as uncompressed. 1 if the engine does not compress.
   */
  get compressionRatio(): number {
    if (!this.tables?.isPatched) return 1;
    let dataBytes = 0;
    for (const shard of this.#replicas.shards.values()) dataBytes += shard.counts().bytes;
    const { activeBytes, flushingBytes } = this.stats();
    return Math.min(1, (this.tables.diskBytes() + activeBytes + flushingBytes) / dataBytes);
  }

  /** Lets metrics and tests observe writes, caching and garbage collection. */
  stats() {
    const { store, overlay, pages, records, metaCache } = this.#context;
    const shards = [...this.#replicas.shards.values()];
    return {
      batches: this.#writer.written,
      /** Bytes of keys and values in all written batches. */
      batchBytes: this.#writer.writtenBytes,
      /** Bytes that memtable flushes and compactions have written, or null for the memory engine. */
      tableBytes: store.tableBytesWritten?.() ?? null,
      level0Tables: store.tables?.level0Count() ?? null,
      readLatency: store.tables?.reads.latency ?? null,
      writeStallMs: this.#flusher.stallMs,
      activeBytes: overlay.activeBytes + pages.dirtyBytes,
      /** Number of keys in the shards' key maps. */
      recordsInMemory: shards.reduce((sum, { keys }) => sum + keys.size, 0),
      flushingBytes: overlay.flushingBytes,
      pageCacheBytes: pages.cachedBytes,
      recordCacheBytes: records.cachedBytes,
      cacheHits: { record: records.lookups.hits, page: pages.lookups.hits },
      cacheMisses: { record: records.lookups.misses, page: pages.lookups.misses },
      metaCacheEntries: metaCache.size,
      /** GC markers whose pages are still to be deleted. */
      pendingGcMarkers: this.#pageGc.size,
    };
  }

  async close(): Promise<void> {
    if (this.#tasks.stopped) return;
    this.#tasks.stopped = true;
    this.#context.scans.close();
    this.indexes.stop();
    // A write failure has already been reported through `onFatal`.
    await this.flush().catch(() => undefined);
    await this.#tasks.wait();
    this.#flusher.close();
    await this.#writer.idle();
  }

  #onFlushed(sealedShards: readonly SealedShard[]): void {
    for (const { gcMarkers } of sealedShards) this.#pageGc.add(gcMarkers);
    const groups = sealedShards
      .filter(({ shard }) => !shard.detached)
      .map(({ shard, applied }) => ({ group: shard.descriptor.shard, ...applied }));
    for (const { group, ...position } of groups)
      this.#replicas.flushedPositions.set(group, position);
    if (groups.length > 0) this.#context.hooks.onFlushed(groups);
    this.#reclaimer.maybeCompact();
    this.#reloadKeyFilterIfStale();
    this.indexes.wake();
  }

  #reloadKeyFilterIfStale(): void {
    let keys = 0;
    for (const shard of this.#replicas.shards.values()) keys += shard.counts().keys;
    const { keyFilter, store } = this.#context;
    if (this.#filterLoads > 0 || this.#tasks.stopped || !keyFilter.isStale(keys)) return;
    const diskBytes = store.tables?.diskBytes() ?? 0;
    const writtenBytes = this.#writer.writtenBytes - this.#writtenBytesAtFilterReset;
    const paysOff = keyFilter.canHold(keys) && writtenBytes >= RELOAD_WRITTEN_SHARE * diskBytes;
    if (diskBytes > MAX_LOADED_STORE_BYTES && !paysOff) return;
    this.#writtenBytesAtFilterReset = this.#writer.writtenBytes;
    this.#tasks.run(() => this.#loadKeyFilter(undefined, { reset: true }));
  }

  /** @param spans - The spans whose keys to add. Default: all live spans. */
  async #loadKeyFilter(spans?: readonly Span[], { reset = false } = {}): Promise<void> {
    const { keyFilter, store } = this.#context;
    const isLarge = (store.tables?.diskBytes() ?? 0) > MAX_LOADED_STORE_BYTES;
    if (isLarge && !reset) return;
    this.#filterLoads++;
    try {
      // Reset between two batches, or the filter would miss the keys of a batch in progress.
      if (reset) await this.#writer.write(() => keyFilter.reset(this.#prefixes.next));
      const stopped = () => this.#tasks.stopped;
      await keyFilter.load(this.#context, spans ?? this.#replicas.liveSpans, stopped, isLarge);
    } finally {
      this.#filterLoads--;
    }
    this.#reloadKeyFilterIfStale();
  }

  /** Loads the state needed before the first write, then registers the replica. */
  async #openShard(shard: ShardStore): Promise<void> {
    await this.indexes.load(shard.descriptor.spans);
    await shard.expiryIndex.open();
    if (shard.descriptor.shard === META_GROUP) {
      for await (const record of shard.records('clusterMetadata'))
        shard.aux.trackStoredMetadata(record);
    }
    this.#replicas.register(shard);
    this.#pageGc.loadMarkers(shard);
    this.#clearedKeyGc.schedule(shard);
  }

  /**
   * Creates a split child's empty store, or returns null if this node must not create it.
   *
   * A child is created only if it was announced after its WAL was initialized, so a descriptor
   * never becomes durable before its log. If the child already has state here or has been removed,
   * the split only shrinks the parent.
   */
  #createSplitChild(child: Descriptor, salt: number): ShardStore | null {
    if (!this.#expectedChildren.delete(child.shard) || this.#replicas.shards.has(child.shard))
      return null;
    const shard = new ShardStore(this.#context, child, new BucketCounters(), true, salt);
    this.#replicas.register(shard);
    return shard;
  }

  /** Called after the buckets have been transferred. Without a child, their spans are deleted. */
  #onSplit(child: ShardStore | null, spans: readonly Span[]): void {
    if (child === null) {
      this.#tasks.run(() => this.#spanGc.remove(spans));
      return;
    }
    child.markChanged(0);
    this.#pageGc.loadMarkers(child);
    this.#clearedKeyGc.schedule(child);
  }
}

/**
 * Wraps the hooks so that `onFatal` fires at most once, and so that corruption found before the
 * replicas start is remembered in `corrupt`.
 */
function wrapHooks(hooks: NodeStateHooks, corrupt: Map<GroupId, string>): NodeStateHooks {
  let fatalReported = false;
  return {
    onFlushed: (groups) => hooks.onFlushed(groups),
    onDrained: () => hooks.onDrained(),
    onCorrupt(group, reason) {
      if (!corrupt.has(group)) corrupt.set(group, reason);
      hooks.onCorrupt(group, reason);
    },
    onFatal(error) {
      if (fatalReported) return;
      fatalReported = true;
      hooks.onFatal(error);
    },
  };
}

export type StoreStats = ReturnType<NodeState['stats']>;

/**
 * All replicas' rows on one node: opens the store, owns the one writer and the flusher, and hands
 * out each replica's rows. Host and replicas see `NodeState`; scrub, sweep and what was found wrong
 * at the start are for the node.
 */
import { assert, must } from '../../common/assert.js';
import type { Clock } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import {
  type GroupId,
  type LogIndex,
  META_GROUP,
  type ReplicaId,
  type StoragePrefix,
  storagePrefix,
  type Term,
  ZERO_INDEX,
  ZERO_TERM,
} from '../../common/ids.js';
import type { Descriptor, Span } from '../../common/shard/descriptor.js';
import type { OrderedStore } from '../engine/ordered-store.js';
import { BatchWriter, type PrefixCounter } from './batch-writer.js';
import { SplitChildren } from './births.js';
import { type Overlay, reportCorruption, type StoreContext } from './context.js';
import { BucketCounters } from './counts.js';
import { SpanGc } from './dead-pieces.js';
import { decodeDescriptor, encodeDescriptor } from './descriptor-codec.js';
import type { SealedShard } from './flush-part.js';
import { Flusher, flushedPositions, flusherOptions, putNodeRecord } from './flusher.js';
import { CollectionGc } from './graves.js';
import { openIncoming, readIncomingCounts } from './incoming-snapshot.js';
import { NODE_RECORDS, nodeKey } from './keys.js';
import { type OpenedStore, readNodeRecords } from './open.js';
import { ReaderTracker } from './open-views.js';
import { openOutgoing } from './outgoing-snapshot.js';
import { fullSpan, spansOverlap } from './pieces.js';
import { ReadBudget } from './read-budget.js';
import { Reclaimer } from './reclaimer.js';
import { deleteDropped, deleteReplica, ReplicaRegistry } from './replicas.js';
import { ScanLimiter } from './scan-slots.js';
import { type ScrubOptions, type ScrubResult, scrubReplica } from './scrub.js';
import { ShardStore } from './shard-rows.js';
import type { IncomingSnapshot, OutgoingSnapshot } from './snapshot-types.js';
import { memoryStats, type StoreStats } from './stats.js';
import { createKeyCaches } from './stored-keys.js';
import type { NodeState, NodeStateHooks, ShardState } from './types.js';
import { wrapHooks } from './watched-hooks.js';
import { ClearedKeyGc } from './wipes.js';

export interface NodeStateOptions {
  readonly store: OrderedStore;
  readonly clock: Clock;
  readonly hooks: NodeStateHooks;
  /** So many bytes of changes are flushed at once. */
  readonly flushBytes?: number;
  /** Fewer are flushed when the first change is this old. */
  readonly flushAgeMs?: number;
  /** Apply pauses when so many wait while a flush still runs. */
  readonly saturateBytes?: number;
  /** What is remembered of keys that are no rows in memory. */
  readonly headerCacheBytes?: number;
  /** Seed of the table's hash, below 2^53; random, so that no other process has its collisions. */
  readonly hashSeed: number;
  /** How long synchronous look-ups may block a turn. */
  readonly syncReadBudgetMs?: number;
  /** Rows that one slice of a clean-up has; for tests. */
  readonly gcSliceRecords?: number;
  /** How many bytes of batches keep their numbers; for tests. */
  readonly numberedBytes?: number;
}

/** NodeState as the node sees it. */
export interface OpenedNodeState extends NodeState {
  /**
   * True: the store has lost a batch or a row of the node itself. Nothing of this state may be
   * used: delete the store and take snapshots from peers, or refuse to start (exit 8).
   */
  readonly lostBatch: boolean;
  /** What was found, in words; null when all is well. */
  readonly damage: string | null;
  /** Groups of which a wrong row has been found so far, at the opening too: to be fenced. */
  readonly corrupt: ReadonlyMap<GroupId, string>;
  /**
   * Deletes pieces that no descriptor lists, and gives back what an earlier run deleted. Call once
   * after the start, when unfinished snapshot records of the log have been installed.
   */
  sweep(): Promise<void>;
  scrub(group: GroupId, options: ScrubOptions): Promise<ScrubResult>;
  stats(): StoreStats;
}

/** Opens the state of a node over an open store; the store stays the caller's to close. */
export async function openNodeState(options: NodeStateOptions): Promise<OpenedNodeState> {
  const opened = await readNodeRecords(options.store);
  const state = new StoreBackedState(options, opened);
  if (opened.damage === null) await state.openShards(opened);
  return state;
}

class StoreBackedState implements OpenedNodeState {
  readonly damage: string | null;
  readonly corrupt = new Map<GroupId, string>();
  private readonly readers: ReaderTracker;
  private readonly context: StoreContext;
  private readonly writer: BatchWriter;
  private readonly flusher: Flusher;
  private readonly spanGc: SpanGc;
  private readonly collectionGc: CollectionGc;
  private readonly clearedKeyGc: ClearedKeyGc;
  private readonly splitChildren: SplitChildren;
  private readonly replicas = new ReplicaRegistry();
  private readonly prefixes: PrefixCounter;
  /** Spaces that are being received or wait for their descriptor; counts once whole. */
  private readonly incoming = new Map<StoragePrefix, BucketCounters | null>();
  private readonly backgroundTasks = new Set<Promise<void>>();
  private readonly reclaimer = new Reclaimer({
    readers: () => this.readers,
    shards: () => this.replicas.shards.values(),
    isCollectionGcPending: () => this.collectionGc.size > 0,
    flush: () => this.flush(),
    stopped: () => this.closed,
    runInBackground: (work) => this.runInBackground(work),
  });
  private closed = false;

  constructor(options: NodeStateOptions, opened: OpenedStore) {
    const { clock } = options;
    this.readers = new ReaderTracker(options.store, () => this.reclaimer.maybeCompact());
    const { store } = this.readers;
    const hooks = wrapHooks(options.hooks, this.corrupt);
    this.damage = opened.damage;
    this.prefixes = { next: opened.nextPrefix, durable: opened.nextPrefix };
    const overlay: Overlay = { nextFlush: 1, activeBytes: 0, flushingBytes: 0 };
    const caches = createKeyCaches(options, opened);
    this.writer = new BatchWriter({
      store,
      keyFilter: caches.keyFilter,
      numbers: opened.numbers,
      prefixes: this.prefixes,
      onFatal: (error) => hooks.onFatal(error),
      ...(options.numberedBytes === undefined ? {} : { numberedBytes: options.numberedBytes }),
    });
    this.flusher = new Flusher({
      options: flusherOptions(options),
      context: () => this.context,
      writer: this.writer,
      overlay,
      shards: () => this.replicas.shards.values(),
      onFlushed: (parts) => this.onFlushed(parts),
    });
    this.context = {
      store,
      clock,
      hooks,
      overlay,
      ...caches,
      budget: new ReadBudget(clock, options.syncReadBudgetMs ?? 3),
      scans: new ScanLimiter(clock),
      onDirty: () => this.flusher.onDirty(),
      onSpansChanged: (shard) => this.collectionGc.loadMarkers(shard),
      onCleared: (shard) => this.clearedKeyGc.schedule(shard),
      createSplitChild: (child, salt) => this.splitChildren.createSplitChild(child, salt),
      onSplit: (child, spans) => this.splitChildren.onSplit(child, spans),
      detachReplica: (group) => this.replicas.unregister(group),
      findOwner: (storagePrefix, bucket) => this.replicas.findOwner(storagePrefix, bucket),
    };
    const runInBackground = (work: () => Promise<void>) => this.runInBackground(work);
    const backgroundTasks = {
      stopped: () => this.closed,
      inBackground: runInBackground,
      sliceRows: options.gcSliceRecords,
    };
    this.collectionGc = new CollectionGc({
      store,
      writer: this.writer,
      isOwned: (storagePrefix, bucket) =>
        this.replicas.findOwner(storagePrefix, bucket) !== undefined,
      onIdle: () => this.reclaimer.maybeCompact(),
      ...backgroundTasks,
    });
    this.clearedKeyGc = new ClearedKeyGc({ flush: () => this.flush(), ...backgroundTasks });
    this.splitChildren = new SplitChildren({
      context: () => this.context,
      hasReplica: (group) => this.replicas.shards.has(group),
      register: (shard) => this.replicas.register(shard),
      remove: (spans) => this.spanGc.remove(spans),
      runInBackground,
    });
    this.spanGc = new SpanGc({
      store,
      writer: this.writer,
      liveSpans: () => this.liveSpans(),
      flush: () => this.flush(),
      stopped: () => this.closed,
      onRemoved: (storagePrefix, bytes) => this.reclaimer.compact([fullSpan(storagePrefix)], bytes),
    });
  }

  async openShards(opened: OpenedStore): Promise<void> {
    for (const { descriptor, counts } of opened.replicas) {
      const shard = new ShardStore(this.context, descriptor, counts, false);
      this.replicas.positions.set(descriptor.shard, { ...descriptor.applied });
      try {
        await this.openShard(shard);
      } catch (error) {
        if (!(error instanceof RkvError) || error.code !== 'CORRUPT') throw error;
        // Named in `corrupt`: the replica is there to be fenced, the others go on.
        this.replicas.register(shard);
      }
    }
  }

  get descriptors(): ReadonlyMap<GroupId, Descriptor> {
    return this.replicas.descriptors;
  }

  get lostBatch(): boolean {
    return this.damage !== null;
  }

  get saturated(): boolean {
    return this.flusher.saturated;
  }

  shard(group: GroupId): ShardState {
    return must(this.replicas.shards.get(group), `a replica of shard ${group} in the store`);
  }

  create(descriptor: Descriptor): ShardState {
    const group = descriptor.shard;
    assert(!this.replicas.shards.has(group), `no second replica of shard ${group} on this node`);
    const taken = this.liveSpans();
    const isTaken = descriptor.pieces.some((span) =>
      taken.some((other) => spansOverlap(span, other)),
    );
    assert(!isTaken, 'a new replica has spaces of its own');
    const shard = new ShardStore(this.context, descriptor, new BucketCounters(), true);
    this.replicas.register(shard);
    shard.markChanged(0);
    return shard;
  }

  expectSplitChild(group: GroupId): void {
    this.splitChildren.expect(group);
  }

  allocatePrefix(): StoragePrefix {
    return storagePrefix(this.prefixes.next++);
  }

  flush(): Promise<void> {
    return this.flusher.flush();
  }

  flushed(group: GroupId): { readonly index: LogIndex; readonly term: Term } {
    return this.replicas.positions.get(group) ?? { index: ZERO_INDEX, term: ZERO_TERM };
  }

  async snapshot(group: GroupId): Promise<OutgoingSnapshot> {
    await this.flush();
    await this.clearedKeyGc.drain(() => this.replicas.shards.get(group));
    return openOutgoing(this.context, group);
  }

  receive(group: GroupId, replica: ReplicaId, descriptor: Uint8Array): IncomingSnapshot {
    const storagePrefix = this.allocatePrefix();
    this.incoming.set(storagePrefix, null);
    return openIncoming({
      context: this.context,
      writer: this.writer,
      group,
      replica,
      storagePrefix,
      descriptor,
      onComplete: (prefix, counts) => void this.incoming.set(prefix, counts),
      onAbort: async (prefix) => {
        // Installed by now: it is the replica's.
        if (!this.incoming.delete(prefix)) return;
        await this.writer.write((batch) => batch.del(nodeKey(NODE_RECORDS.incoming, prefix)));
        await this.spanGc.remove([fullSpan(prefix)]);
      },
    });
  }

  async install(group: GroupId, descriptor: Descriptor): Promise<ShardState> {
    const previous = this.replicas.shards.get(group);
    const { space: storagePrefix } = must(descriptor.pieces[0], 'the piece that was received');
    const counts =
      this.incoming.get(storagePrefix) ?? readIncomingCounts(this.context, group, storagePrefix);
    if (counts === null) {
      if (previous) return previous;
      throw reportCorruption(
        this.context,
        group,
        `the snapshot in space ${storagePrefix} is not whole`,
      );
    }
    const shard = new ShardStore(this.context, descriptor, counts, false);
    // From here the old rows are nobody's; a flush that has them in its batch comes before this
    // one.
    if (previous) {
      previous.detached = true;
      this.replicas.shards.delete(group);
    }
    await this.writer.write((batch) => {
      putNodeRecord(batch, NODE_RECORDS.replica, group, encodeDescriptor(descriptor));
      putNodeRecord(batch, NODE_RECORDS.counts, group, counts.encode());
      batch.del(nodeKey(NODE_RECORDS.incoming, storagePrefix));
      for (const source of previous?.mergedSources ?? []) deleteReplica(batch, source);
    });
    this.replicas.positions.set(group, { ...descriptor.applied });
    this.corrupt.delete(group);
    try {
      await this.openShard(shard);
    } finally {
      // With rows that are wrong too it is the replica: the next snapshot replaces it.
      this.replicas.register(shard);
      this.incoming.delete(storagePrefix);
      if (previous) this.runInBackground(() => this.spanGc.remove(previous.descriptor.pieces));
    }
    return shard;
  }

  drop(group: GroupId): void {
    const shard = this.replicas.unregister(group);
    if (!shard) return;
    this.corrupt.delete(group);
    this.runInBackground(async () => {
      // A child that it has borne may be on the disk as a part of it only.
      await this.flush();
      await this.writer.write((batch) => deleteDropped(this.context, batch, shard));
      await this.spanGc.remove(shard.descriptor.pieces);
    });
  }

  setDiskLow(low: boolean): void {
    this.reclaimer.setDiskLow(low);
  }

  encodeDescriptor(descriptor: Descriptor): Uint8Array {
    return encodeDescriptor(descriptor);
  }

  decodeDescriptor(bytes: Uint8Array): Descriptor {
    return decodeDescriptor(bytes);
  }

  sweep(): Promise<void> {
    const end = this.prefixes.next;
    return this.spanGc.sweep().then(() => this.reclaimer.scheduleBloatCheck(end));
  }

  async scrub(group: GroupId, options: ScrubOptions): Promise<ScrubResult> {
    await this.flush();
    // Tables that compactions replace stay while somebody reads: that could take the last room.
    const stopped = () => this.closed || this.reclaimer.diskLow || options.stopped?.() === true;
    return scrubReplica(this.context, group, { ...options, stopped });
  }

  stats(): StoreStats {
    return {
      flushes: this.flusher.flushes,
      batches: this.writer.written,
      pendingGcMarkers: this.collectionGc.size,
      ...memoryStats(this.context, this.replicas.shards.values()),
    };
  }

  async close(): Promise<void> {
    if (this.closed) return;
    this.closed = true;
    this.context.scans.close();
    // After a failed write nothing can be flushed; the node was told when it failed.
    await this.flush().catch(() => undefined);
    await Promise.all(this.backgroundTasks);
    this.flusher.close();
    await this.writer.idle();
  }

  private onFlushed(parts: readonly SealedShard[]): void {
    for (const { gcMarkers: collectionGc } of parts) this.collectionGc.add(collectionGc);
    const groups = flushedPositions(parts);
    for (const { group, ...position } of groups) this.replicas.positions.set(group, position);
    if (groups.length > 0) this.context.hooks.onFlushed(groups);
    this.reclaimer.maybeCompact();
  }

  /** Reads what must be in memory before the first change, then makes the replica visible. */
  private async openShard(shard: ShardStore): Promise<void> {
    await shard.expiryIndex.open();
    if (shard.descriptor.shard === META_GROUP) {
      for await (const record of shard.records('m')) shard.aux.trackStoredMetadata(record);
    }
    this.replicas.register(shard);
    this.collectionGc.loadMarkers(shard);
    this.clearedKeyGc.schedule(shard);
  }

  /** What must not be deleted. */
  private liveSpans(): readonly Span[] {
    return [...this.incoming.keys()].map(fullSpan).concat(this.replicas.spans);
  }

  private runInBackground(work: () => Promise<void>): void {
    const running = work()
      .catch((error: unknown) => {
        if (!(error instanceof RkvError)) this.context.hooks.onFatal(error);
      })
      .finally(() => this.backgroundTasks.delete(running));
    this.backgroundTasks.add(running);
  }
}

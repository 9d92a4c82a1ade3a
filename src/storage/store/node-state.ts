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
  type SpaceId,
  spaceId,
  type Term,
  ZERO_INDEX,
  ZERO_TERM,
} from '../../common/ids.js';
import type { Descriptor, Piece } from '../../common/shard/descriptor.js';
import type { OrderedStore } from '../engine/ordered-store.js';
import { BatchWriter, type SpaceCounter } from './batch-writer.js';
import { Births } from './births.js';
import { corrupt, type Overlay, type StoreContext } from './context.js';
import { Counts } from './counts.js';
import { DeadPieces } from './dead-pieces.js';
import { decodeDescriptor, encodeDescriptor } from './descriptor-codec.js';
import type { FlushPart } from './flush-part.js';
import { Flusher, flusherOptions, positionsOf, putNodeRow } from './flusher.js';
import { Graves } from './graves.js';
import { openIncoming, readIncoming } from './incoming-snapshot.js';
import { NODE_ROWS, nodeKey } from './keys.js';
import { type OpenedStore, readNodeRows } from './open.js';
import { OpenViews } from './open-views.js';
import { openOutgoing } from './outgoing-snapshot.js';
import { overlap, wholeSpace } from './pieces.js';
import { ReadBudget } from './read-budget.js';
import { Reclaimer } from './reclaimer.js';
import { deleteDropped, deleteReplica, Replicas } from './replicas.js';
import { ScanSlots } from './scan-slots.js';
import { type ScrubOptions, type ScrubResult, scrubReplica } from './scrub.js';
import { ShardRows } from './shard-rows.js';
import type { IncomingSnapshot, OutgoingSnapshot } from './snapshot-types.js';
import { memoryStats, type StoreStats } from './stats.js';
import { rememberedKeys } from './stored-keys.js';
import type { NodeState, NodeStateHooks, ShardState } from './types.js';
import { watchedHooks } from './watched-hooks.js';
import { Wipes } from './wipes.js';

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
  readonly cleanUpRows?: number;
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
  const opened = await readNodeRows(options.store);
  const state = new StoreBackedState(options, opened);
  if (opened.damage === null) await state.openShards(opened);
  return state;
}

class StoreBackedState implements OpenedNodeState {
  readonly damage: string | null;
  readonly corrupt = new Map<GroupId, string>();
  private readonly views: OpenViews;
  private readonly context: StoreContext;
  private readonly writer: BatchWriter;
  private readonly flusher: Flusher;
  private readonly dead: DeadPieces;
  private readonly graves: Graves;
  private readonly wipes: Wipes;
  private readonly births: Births;
  private readonly replicas = new Replicas();
  private readonly spaces: SpaceCounter;
  /** Spaces that are being received or wait for their descriptor; counts once whole. */
  private readonly incoming = new Map<SpaceId, Counts | null>();
  private readonly behind = new Set<Promise<void>>();
  private readonly reclaimer = new Reclaimer({
    views: () => this.views,
    shards: () => this.replicas.shards.values(),
    burying: () => this.graves.size > 0,
    flush: () => this.flush(),
    stopped: () => this.closed,
    inBackground: (work) => this.inBackground(work),
  });
  private closed = false;

  constructor(options: NodeStateOptions, opened: OpenedStore) {
    const { clock } = options;
    this.views = new OpenViews(options.store, () => this.reclaimer.look());
    const { store } = this.views;
    const hooks = watchedHooks(options.hooks, this.corrupt);
    this.damage = opened.damage;
    this.spaces = { next: opened.nextSpace, durable: opened.nextSpace };
    const overlay: Overlay = { nextFlush: 1, activeBytes: 0, flushingBytes: 0 };
    const remembered = rememberedKeys(options, opened);
    this.writer = new BatchWriter({
      store,
      keys: remembered.keys,
      numbers: opened.numbers,
      spaces: this.spaces,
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
      ...remembered,
      budget: new ReadBudget(clock, options.syncReadBudgetMs ?? 3),
      scans: new ScanSlots(clock),
      onDirty: () => this.flusher.onDirty(),
      onPieces: (shard) => this.graves.open(shard),
      onWiped: (shard) => this.wipes.open(shard),
      bear: (child, salt) => this.births.bear(child, salt),
      onSplit: (heir, pieces) => this.births.onSplit(heir, pieces),
      take: (group) => this.replicas.forget(group),
      ownerOf: (space, bucket) => this.replicas.ownerOf(space, bucket),
    };
    const inBackground = (work: () => Promise<void>) => this.inBackground(work);
    const behind = { stopped: () => this.closed, inBackground, sliceRows: options.cleanUpRows };
    this.graves = new Graves({
      store,
      writer: this.writer,
      isOwned: (space, bucket) => this.replicas.ownerOf(space, bucket) !== undefined,
      onCleaned: () => this.reclaimer.look(),
      ...behind,
    });
    this.wipes = new Wipes({ flush: () => this.flush(), ...behind });
    this.births = new Births({
      context: () => this.context,
      isHere: (group) => this.replicas.shards.has(group),
      show: (shard) => this.replicas.show(shard),
      remove: (pieces) => this.dead.remove(pieces),
      inBackground,
    });
    this.dead = new DeadPieces({
      store,
      writer: this.writer,
      listed: () => this.listedPieces(),
      flush: () => this.flush(),
      stopped: () => this.closed,
      onRemoved: (space, bytes) => this.reclaimer.compact([wholeSpace(space)], bytes),
    });
  }

  async openShards(opened: OpenedStore): Promise<void> {
    for (const { descriptor, counts } of opened.replicas) {
      const shard = new ShardRows(this.context, descriptor, counts, false);
      this.replicas.positions.set(descriptor.shard, { ...descriptor.applied });
      try {
        await this.adopt(shard);
      } catch (error) {
        if (!(error instanceof RkvError) || error.code !== 'CORRUPT') throw error;
        // Named in `corrupt`: the replica is there to be fenced, the others go on.
        this.replicas.show(shard);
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
    const taken = this.listedPieces();
    const isTaken = descriptor.pieces.some((piece) => taken.some((other) => overlap(piece, other)));
    assert(!isTaken, 'a new replica has spaces of its own');
    const shard = new ShardRows(this.context, descriptor, new Counts(), true);
    this.replicas.show(shard);
    shard.markChanged(0);
    return shard;
  }

  expect(group: GroupId): void {
    this.births.expect(group);
  }

  allocateSpace(): SpaceId {
    return spaceId(this.spaces.next++);
  }

  flush(): Promise<void> {
    return this.flusher.flush();
  }

  flushed(group: GroupId): { readonly index: LogIndex; readonly term: Term } {
    return this.replicas.positions.get(group) ?? { index: ZERO_INDEX, term: ZERO_TERM };
  }

  async snapshot(group: GroupId): Promise<OutgoingSnapshot> {
    await this.flush();
    await this.wipes.settle(() => this.replicas.shards.get(group));
    return openOutgoing(this.context, group);
  }

  receive(group: GroupId, replica: ReplicaId, descriptor: Uint8Array): IncomingSnapshot {
    const space = this.allocateSpace();
    this.incoming.set(space, null);
    return openIncoming({
      context: this.context,
      writer: this.writer,
      group,
      replica,
      space,
      descriptor,
      onWhole: (of, counts) => void this.incoming.set(of, counts),
      onAbort: async (of) => {
        // Installed by now: it is the replica's.
        if (!this.incoming.delete(of)) return;
        await this.writer.write((batch) => batch.del(nodeKey(NODE_ROWS.incoming, of)));
        await this.dead.remove([wholeSpace(of)]);
      },
    });
  }

  async install(group: GroupId, descriptor: Descriptor): Promise<ShardState> {
    const before = this.replicas.shards.get(group);
    const { space } = must(descriptor.pieces[0], 'the piece that was received');
    const counts = this.incoming.get(space) ?? readIncoming(this.context, group, space);
    if (counts === null) {
      if (before) return before;
      throw corrupt(this.context, group, `the snapshot in space ${space} is not whole`);
    }
    const shard = new ShardRows(this.context, descriptor, counts, false);
    // From here the old rows are nobody's; a flush that has them in its batch comes before this
    // one.
    if (before) {
      before.dead = true;
      this.replicas.shards.delete(group);
    }
    await this.writer.write((batch) => {
      putNodeRow(batch, NODE_ROWS.replica, group, encodeDescriptor(descriptor));
      putNodeRow(batch, NODE_ROWS.counts, group, counts.encode());
      batch.del(nodeKey(NODE_ROWS.incoming, space));
      for (const gone of before?.swallowed ?? []) deleteReplica(batch, gone);
    });
    this.replicas.positions.set(group, { ...descriptor.applied });
    this.corrupt.delete(group);
    try {
      await this.adopt(shard);
    } finally {
      // With rows that are wrong too it is the replica: the next snapshot replaces it.
      this.replicas.show(shard);
      this.incoming.delete(space);
      if (before) this.inBackground(() => this.dead.remove(before.descriptor.pieces));
    }
    return shard;
  }

  drop(group: GroupId): void {
    const shard = this.replicas.forget(group);
    if (!shard) return;
    this.corrupt.delete(group);
    this.inBackground(async () => {
      // A child that it has borne may be on the disk as a part of it only.
      await this.flush();
      await this.writer.write((batch) => deleteDropped(this.context, batch, shard));
      await this.dead.remove(shard.descriptor.pieces);
    });
  }

  setSpaceLow(low: boolean): void {
    this.reclaimer.setSpaceLow(low);
  }

  encodeDescriptor(descriptor: Descriptor): Uint8Array {
    return encodeDescriptor(descriptor);
  }

  decodeDescriptor(bytes: Uint8Array): Descriptor {
    return decodeDescriptor(bytes);
  }

  sweep(): Promise<void> {
    const end = this.spaces.next;
    return this.dead.sweep().then(() => this.reclaimer.survey(end));
  }

  async scrub(group: GroupId, options: ScrubOptions): Promise<ScrubResult> {
    await this.flush();
    // Tables that compactions replace stay while somebody reads: that could take the last room.
    const stopped = () => this.closed || this.reclaimer.spaceLow || options.stopped?.() === true;
    return scrubReplica(this.context, group, { ...options, stopped });
  }

  stats(): StoreStats {
    return {
      flushes: this.flusher.flushes,
      batches: this.writer.written,
      buried: this.graves.size,
      ...memoryStats(this.context, this.replicas.shards.values()),
    };
  }

  async close(): Promise<void> {
    if (this.closed) return;
    this.closed = true;
    this.context.scans.close();
    // After a failed write nothing can be flushed; the node was told when it failed.
    await this.flush().catch(() => undefined);
    await Promise.all(this.behind);
    this.flusher.close();
    await this.writer.idle();
  }

  private onFlushed(parts: readonly FlushPart[]): void {
    for (const { graves } of parts) this.graves.add(graves);
    const groups = positionsOf(parts);
    for (const { group, ...at } of groups) this.replicas.positions.set(group, at);
    if (groups.length > 0) this.context.hooks.onFlushed(groups);
    this.reclaimer.look();
  }

  /** Reads what must be in memory before the first change, then makes the replica visible. */
  private async adopt(shard: ShardRows): Promise<void> {
    await shard.deadlines.open();
    if (shard.descriptor.shard === META_GROUP) {
      for await (const row of shard.rows('m')) shard.plain.knowMeta(row);
    }
    this.replicas.show(shard);
    this.graves.open(shard);
    this.wipes.open(shard);
  }

  /** What must not be deleted. */
  private listedPieces(): readonly Piece[] {
    return [...this.incoming.keys()].map(wholeSpace).concat(this.replicas.pieces);
  }

  private inBackground(work: () => Promise<void>): void {
    const running = work()
      .catch((error: unknown) => {
        if (!(error instanceof RkvError)) this.context.hooks.onFatal(error);
      })
      .finally(() => this.behind.delete(running));
    this.behind.add(running);
  }
}

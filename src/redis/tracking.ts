/**
 * Client-side caching: remembers which of this node's clients may have cached which keys, and turns
 * the cluster's key changes into invalidation messages. As in Redis, databases are not told apart.
 *
 * @see docs/internals/connections.md#client-side-caching
 */

import { LRUCache } from 'lru-cache';
import { bulk } from '../api/reply.js';
import { TRACKING_CHANNEL } from '../cluster/pubsub/subscriptions.js';
import type { KeyChange, KeyChangeListener } from '../cluster/watch/key-change-feed.js';
import { partitionPoint } from '../common/binary-search.js';
import { type ByteKey, fromByteKey, toByteKey } from '../common/bytes.js';
import type { Timer } from '../common/clock.js';
import { mapKey, NameMap, NameSet } from '../common/map-key.js';
import {
  forEachInSteps,
  ITEMS_PER_STEP,
  mapInSteps,
  runToEnd,
  type Steps,
} from '../common/steps.js';
import type { Options } from '../config/options.js';
import { commandsOf } from '../kv/request.js';
import { SelectorIndex } from '../kv/watch/selector.js';
import type { MemoryBudget } from '../memory/budget.js';
import { BUCKETS, keyBucket } from '../shard/slot.js';
import type { Client, Clients } from './connection/client.js';
import { type TrackedCommand, Tracker, type TrackingOptions } from './connection/tracker.js';
import type { RespServerOptions } from './types.js';

const TICK_MS = 1000;
/** The feed outlives the last tracker, so that short connections do not keep restarting it. */
const LINGER_TICKS = 10;

const MAX_TABLE_BYTES = 256 * 1024 * 1024;
/** Approximate memory of a key in the table, excluding its name, and of each of its readers. */
const KEY_BYTES = 96;
const READER_BYTES = 48;
/** The size limit of `#lastChanges`, and separately of `#writers`. */
const MAX_RECENT_BYTES = 8 * 1024 * 1024;
/** Limits `Tracker.held`. A hot key would otherwise pile up changes for a reader with a slow write. */
const MAX_HELD = 1024;

const INVALIDATE = bulk('invalidate');
const MESSAGE = bulk('message');
const CHANNEL = bulk(TRACKING_CHANNEL);
const REDIRECT_BROKEN = bulk('tracking-redir-broken');

const prefixId = (prefix: ByteKey): string => `\0p${prefix}`;
const changeId = ([key, database, revision]: KeyChange): string =>
  mapKey(`${revision} ${database} ${key}`);

/** The IDs of the trackers that have read each key. A closed tracker's stay until the key is invalidated. */
class ReaderTable {
  readonly #readers = new NameMap<number | Set<number>>();
  items = 0;
  bytes = 0;

  get size(): number {
    return this.#readers.size;
  }

  /** Oldest first. */
  keys(): Iterable<ByteKey> {
    return this.#readers.keys();
  }

  readersOf(key: ByteKey): Iterable<number> {
    const readers = this.#readers.get(key) ?? [];
    return typeof readers === 'number' ? [readers] : readers;
  }

  add(key: ByteKey, id: number): void {
    const readers = this.#readers.get(key);
    if (readers === undefined) {
      this.#readers.set(key, id);
      this.bytes += KEY_BYTES + key.length;
    } else if (typeof readers === 'number') {
      if (readers === id) return;
      this.#readers.set(key, new Set([readers, id]));
    } else if (readers.has(id)) return;
    else readers.add(id);
    this.items++;
    this.bytes += READER_BYTES;
  }

  /** Returns whether the tracker was a reader of the key. */
  delete(key: ByteKey, id: number): boolean {
    const readers = this.#readers.get(key);
    if (typeof readers === 'object' ? !readers.delete(id) : readers !== id) return false;
    this.items--;
    this.bytes -= READER_BYTES;
    if (typeof readers !== 'object' || readers.size === 0) {
      this.#readers.delete(key);
      this.bytes -= KEY_BYTES + key.length;
    }
    return true;
  }
}

interface RecentRead {
  readonly tracker: Tracker;
  readonly keys: readonly ByteKey[];
  readonly repliedAt: number;
  readonly spansFlush: boolean;
}

interface TrackingDeps extends Pick<RespServerOptions, 'keyChanges' | 'scheduler' | 'clock'> {
  readonly clients: Clients;
  readonly options: Options;
  readonly memory: MemoryBudget;
}

export class Tracking implements KeyChangeListener {
  /** By `Tracker.id`. */
  readonly trackers = new Map<number, Tracker>();
  /** The trackers in BCAST mode, by `prefixId`. */
  readonly byPrefix = new Map<string, Set<Tracker>>();
  table = new ReaderTable();
  readonly #deps: TrackingDeps;
  readonly #prefixes = new SelectorIndex();
  /** Orders the starts of commands, the arrivals of changes, and flushes. */
  #sequence = 0;
  #lastFlushSeq = 0;
  /** For each bucket, the sequence number at which the feed last lost some of its changes. */
  readonly #lastLossSeqs = new Float64Array(BUCKETS);
  /** The buckets in which a key has been tracked since the feed last lost their changes. */
  readonly #trackedBuckets = new Set<number>();
  #lastTickSeq = 0;
  /** The sequence number of the last change that `#lastChanges` has evicted. */
  #lastEvictedSeq = 0;
  readonly #lastChanges = new LRUCache<string, { sequence: number; change: KeyChange }>({
    maxSize: MAX_RECENT_BYTES,
    sizeCalculation: ({ change }) => 2 * KEY_BYTES + change[0].length,
    dispose: ({ sequence }, _, reason) => {
      if (reason === 'evict') this.#lastEvictedSeq = sequence;
    },
  });
  /** The ID of the tracker that made a change, by `changeId`. */
  readonly #writers = new LRUCache<string, number>({
    maxSize: MAX_RECENT_BYTES,
    sizeCalculation: (_, id) => KEY_BYTES + id.length,
  });
  /** The tracked reads of the current tick, and of the previous one. */
  #recentReads: [RecentRead[], RecentRead[]] = [[], []];
  /** When lost changes or new permissions last flushed a cache, in monotonic milliseconds. */
  #lostAt = -Infinity;
  #following: Promise<void> | null = null;
  #timer: Timer | null = null;
  #idleTicks = 0;

  constructor(deps: TrackingDeps) {
    this.#deps = deps;
    deps.memory.meter(
      'tracking',
      () => this.table.bytes + this.#lastChanges.calculatedSize + this.#writers.calculatedSize,
    );
  }

  /** Follows the cluster's changes. Await it before `enable`, or the feed's start flushes the new cache. */
  start(): Promise<void> {
    this.#idleTicks = 0;
    if (this.#following === null) {
      this.#following = this.#deps.keyChanges.follow(this);
      this.#scheduleTick();
    }
    return this.#following;
  }

  /** Turns tracking on, or changes its options and adds prefixes, which must have been validated. */
  enable(client: Client, options: TrackingOptions, prefixes: readonly ByteKey[]): void {
    if (this.#deps.clients.get(client.id) === undefined) return;
    client.tracker ??= new Tracker(++this.#sequence, client.id, options);
    const { tracker } = client;
    this.trackers.set(tracker.id, tracker);
    tracker.options = options;
    tracker.isRedirectBroken = false;
    for (const prefix of prefixes) {
      const id = prefixId(prefix);
      if (!this.byPrefix.has(id)) this.#prefixes.add(id);
      this.byPrefix.set(id, (this.byPrefix.get(id) ?? new Set<Tracker>()).add(tracker));
      tracker.prefixes.add(prefix);
    }
  }

  disable(client: Client): void {
    const { tracker } = client;
    if (tracker === null) return;
    client.tracker = null;
    this.trackers.delete(tracker.id);
    for (const id of Array.from(tracker.prefixes, prefixId)) {
      const others = this.byPrefix.get(id) as Set<Tracker>;
      others.delete(tracker);
      if (others.size > 0) continue;
      this.byPrefix.delete(id);
      this.#prefixes.delete(id);
    }
    if (this.trackers.size === 0) this.table = new ReaderTable();
  }

  /** Stops following the cluster's changes. */
  stop(): void {
    this.#timer?.cancel();
    this.#following = null;
    this.#deps.keyChanges.unfollow();
    this.#lastChanges.clear();
    this.#writers.clear();
  }

  /** Call before a tracker's request is routed, and pass the result to `onReplied`. */
  begin(tracker: Tracker, request: TrackedCommand['request']): TrackedCommand {
    const { tracksReads } = tracker;
    const command = { tracker, request, tracksReads, sequence: ++this.#sequence, report: null };
    const mayBlock = request.kind === 'command' && request.spec.flags.includes('blocking');
    if (request.isWrite && !mayBlock) tracker.writes.add(command);
    return command;
  }

  /** Call once the reply is in the connection's output, so that invalidations follow it. */
  onReplied(command: TrackedCommand): void {
    const { tracker, request, report } = command;
    const steps = this.#complete(command);
    const keys =
      request.argumentCount + (report?.scriptReads?.length ?? 0) + (report?.writes.length ?? 0);
    if (tracker.backlog === null && keys <= ITEMS_PER_STEP) {
      runToEnd(steps);
      return;
    }
    const backlog = Promise.resolve(tracker.backlog).then(async () => {
      await this.#deps.scheduler.runSteps(steps);
      if (tracker.backlog === backlog) tracker.backlog = null;
    });
    tracker.backlog = backlog;
  }

  /**
   * Returns the connection with this ID, if the client may redirect to it. A user could otherwise flood
   * the connections of others. The answer changes when either connection logs in again.
   */
  findTarget({ caller }: Client, id: number): Client | undefined {
    const target = this.#deps.clients.get(id);
    return caller.isUnrestricted || target?.caller.user === caller.user ? target : undefined;
  }

  /** Tells a client to empty its cache. */
  flush(tracker: Tracker): void {
    tracker.flushedAt = this.#deps.clock.monotonic();
    this.#send(tracker, null);
  }

  /** Forgets what a client has read, so that it hears of no change to a key that it may no longer read. */
  reset(tracker: Tracker): void {
    this.trackers.delete(tracker.id);
    tracker.id = ++this.#sequence;
    this.trackers.set(tracker.id, tracker);
    this.#lostAt = this.#deps.clock.monotonic();
    this.flush(tracker);
  }

  onChanges(changes: readonly KeyChange[]): Promise<void> {
    return this.#deps.scheduler.runSteps(this.#invalidate(changes));
  }

  onAllChanged(reason: 'cleared' | 'lost'): void {
    this.#lastFlushSeq = ++this.#sequence;
    this.table = new ReaderTable();
    if (reason === 'lost' && this.trackers.size > 0) this.#lostAt = this.#deps.clock.monotonic();
    const trackers = [...this.trackers.values()];
    void this.#deps.scheduler.runSteps(forEachInSteps(trackers, (each) => this.#flushOnce(each)));
  }

  onBucketsLost(buckets: ReadonlySet<number>): void {
    for (const bucket of buckets) this.#lastLossSeqs[bucket] = ++this.#sequence;
    const { scheduler } = this.#deps;
    // The keys that a BCAST client has cached are unknown.
    const broadcast = [...this.trackers.values()].filter(({ isBroadcast }) => isBroadcast);
    void scheduler.runSteps(forEachInSteps(broadcast, (tracker) => this.flush(tracker)));
    // A silent shard is reported every second, and walking a large table takes almost as long.
    const tracked = new Set([...buckets].filter((bucket) => this.#trackedBuckets.delete(bucket)));
    if (tracked.size === 0) return;
    void scheduler.runSteps(
      forEachInSteps(this.table.keys(), (key) => {
        if (tracked.has(keyBucket(fromByteKey(key)))) this.#invalidateKey(key);
      }),
    );
  }

  /** Invalidates a key for all of its readers. */
  #invalidateKey(key: ByteKey): void {
    for (const id of this.table.readersOf(key)) {
      this.table.delete(key, id);
      const tracker = this.trackers.get(id);
      if (tracker !== undefined) this.#send(tracker, [key]);
    }
  }

  /** Each shard reports a FLUSHDB, but one message is enough until the client reads again. */
  #flushOnce(tracker: Tracker): void {
    const wasFlushed = this.#deps.clock.monotonic() - tracker.flushedAt < TICK_MS;
    if (!wasFlushed || tracker.isBroadcast) this.flush(tracker);
  }

  *#complete(command: TrackedCommand): Steps {
    const { tracker, request, report } = command;
    const { scriptReads = [], writes = [], revision = 0 } = report ?? {};
    const written = yield* mapInSteps(writes, ([name, database]) => {
      const key = toByteKey(name);
      this.#writers.set(changeId([key, database, revision]), tracker.id);
      return key;
    });
    const reads = [...(scriptReads ?? [])];
    let isFlush = false;
    yield* forEachInSteps(commandsOf(request), ({ name, spec, args, keyIndexes }) => {
      isFlush ||= name === 'flushdb' || name === 'flushall';
      if (spec.flags.includes('readonly') && spec.group !== 'scripting')
        for (const i of keyIndexes) reads.push(args[i] as Uint8Array);
    });
    if (command.tracksReads) {
      if (scriptReads === null) this.flush(tracker);
      if (reads.length > 0) yield* this.#track(command, reads);
    }
    // A client must see its own writes at once, and the feed may be slower than its next read.
    if (isFlush && !tracker.isBroadcast) this.#flushOnce(tracker);
    if (!tracker.options.noLoop) yield* this.#invalidateFor(tracker, written);
    tracker.writes.delete(command);
    const [oldest] = tracker.writes;
    yield* this.#sendHeld(tracker, oldest?.sequence ?? Infinity);
  }

  /** A change that arrived while the command ran may be newer than its reply, so it is sent now. */
  *#track({ tracker, sequence }: TrackedCommand, names: readonly Uint8Array[]): Steps {
    const keys = yield* mapInSteps(names, (name) => {
      const key = toByteKey(name);
      const last = this.#lastChanges.peek(mapKey(key));
      const bucket = keyBucket(name);
      const mayBeStale =
        Math.max(this.#lastFlushSeq, this.#lastEvictedSeq, this.#lastLossSeqs[bucket]!) >
          sequence ||
        (last !== undefined && last.sequence > sequence && !this.#isOwn(tracker, last.change));
      tracker.flushedAt = -Infinity;
      if (!tracker.isBroadcast) {
        this.table.add(key, tracker.id);
        this.#trackedBuckets.add(bucket);
      }
      if (mayBeStale && this.#untrack(tracker, key)) this.#send(tracker, [key]);
      return key;
    });
    if (tracker.isBroadcast) return;
    const repliedAt = this.#deps.clock.monotonic();
    const spansFlush = this.#lastFlushSeq > sequence;
    this.#recentReads[0].push({ tracker, keys, repliedAt, spansFlush });
    yield* this.#evict(keys.length + ITEMS_PER_STEP);
  }

  /**
   * Evicts a thousandth of the table at once, since finding its oldest key takes linear time.
   *
   * @param maxCount - Spreads the work over many commands after the limit has been lowered.
   */
  *#evict(maxCount: number): Steps {
    const maxKeys = this.#deps.options.trackingMaxKeys || Infinity;
    const maxBytes = this.#deps.memory.scaled(MAX_TABLE_BYTES);
    const isAbove = (share: number): boolean =>
      this.table.size > Math.ceil(share * maxKeys) || this.table.bytes > share * maxBytes;
    if (!isAbove(1)) return;
    let count = 0;
    yield* forEachInSteps(this.table.keys(), (key) => {
      this.#invalidateKey(key);
      return isAbove(0.999) && ++count < maxCount;
    });
  }

  *#invalidate(changes: readonly KeyChange[]): Steps {
    const byPrefix = new Map<string, KeyChange[]>();
    let work = 0;
    for (const change of changes) {
      const [key] = change;
      this.#lastChanges.set(mapKey(key), { sequence: ++this.#sequence, change });
      for (const id of this.#prefixes.match(0, key)) {
        if (!byPrefix.get(id)?.push(change)) byPrefix.set(id, [change]);
      }
      // Copied, because clients can read the key again between steps.
      for (const id of [...this.table.readersOf(key)]) {
        const tracker = this.trackers.get(id);
        if (tracker === undefined) this.table.delete(key, id);
        else runToEnd(this.#deliver(tracker, [change]));
        if (++work % ITEMS_PER_STEP === 0) yield;
      }
      if (++work % ITEMS_PER_STEP === 0) yield;
    }
    for (const [id, matching] of byPrefix) {
      for (const tracker of [...(this.byPrefix.get(id) ?? [])]) {
        yield* this.#deliver(tracker, matching);
        work += matching.length;
        if (work < ITEMS_PER_STEP) continue;
        work = 0;
        yield;
      }
    }
  }

  /** Holds changes back while the client has writes in flight, whose replies tell which are its own. */
  *#deliver(tracker: Tracker, changes: readonly KeyChange[]): Steps {
    const count = tracker.held.push({ sequence: ++this.#sequence, changes });
    if (tracker.writes.size === 0 || count > MAX_HELD) yield* this.#sendHeld(tracker, Infinity);
  }

  /** Sends the changes that were held before `sequence`. */
  *#sendHeld(tracker: Tracker, sequence: number): Steps {
    const { held } = tracker;
    const due = held.splice(
      0,
      partitionPoint(held.length, (i) => held[i]!.sequence < sequence),
    );
    const keys = new NameSet();
    yield* forEachInSteps(
      due.flatMap(({ changes }) => changes),
      (change) => {
        if (!this.#isOwn(tracker, change)) keys.add(change[0]);
      },
    );
    yield* this.#invalidateFor(tracker, keys);
  }

  #isOwn(tracker: Tracker, change: KeyChange): boolean {
    return this.#writers.size > 0 && this.#writers.peek(changeId(change)) === tracker.id;
  }

  *#invalidateFor(tracker: Tracker, keys: Iterable<ByteKey>): Steps {
    const batch: ByteKey[] = [];
    yield* forEachInSteps(keys, (key) => {
      if (!this.#untrack(tracker, key)) return;
      batch.push(key);
      if (!tracker.isBroadcast || batch.length === ITEMS_PER_STEP)
        this.#send(tracker, batch.splice(0));
    });
    if (batch.length > 0) this.#send(tracker, batch);
  }

  /** Returns whether the client may have cached the key, and must now be sent its invalidation. */
  #untrack(tracker: Tracker, key: ByteKey): boolean {
    return tracker.isBroadcast
      ? this.#prefixes.match(0, key).some((id) => this.byPrefix.get(id)?.has(tracker))
      : this.table.delete(key, tracker.id);
  }

  #send(tracker: Tracker, keys: readonly ByteKey[] | null): void {
    const { clients } = this.#deps;
    const { clientId, options } = tracker;
    const client = clients.get(clientId);
    if (client?.tracker !== tracker) return;
    const target = this.findTarget(client, options.redirect || clientId);
    const names = keys?.map(bulk) ?? null;
    if (target === undefined) {
      tracker.isRedirectBroken = true;
      if (client.protocol === 3) client.control.sendPush([REDIRECT_BROKEN, options.redirect]);
    } else if (target.protocol === 3) target.control.sendPush([INVALIDATE, names]);
    else if (options.redirect !== 0 && target.isSubscribed)
      target.control.sendPush([MESSAGE, CHANNEL, names]);
  }

  #scheduleTick(): void {
    this.#timer = this.#deps.clock.after(TICK_MS, () => {
      const [current, previous] = this.#recentReads;
      this.#recentReads = [[], current];
      void this.#deps.scheduler.runSteps(this.#sendOverdue(previous, this.#lastTickSeq));
      this.#lastTickSeq = ++this.#sequence;
      this.#idleTicks = this.trackers.size === 0 ? this.#idleTicks + 1 : 0;
      if (this.#idleTicks < LINGER_TICKS) this.#scheduleTick();
      else this.stop();
    });
  }

  /**
   * Stops waiting for slow writes, and invalidates by name the keys that were read around a flush.
   * node-redis caches a reply even if a flush, and then the key's invalidation, arrive along with it.
   */
  *#sendOverdue(reads: readonly RecentRead[], heldBefore: number): Steps {
    for (const tracker of [...this.trackers.values()])
      if (tracker.held.length > 0) yield* this.#sendHeld(tracker, heldBefore);
    for (const { tracker, keys, repliedAt, spansFlush } of reads) {
      if (!spansFlush && repliedAt > this.#lostAt + TICK_MS) continue;
      yield* forEachInSteps(keys, (key) => {
        this.table.delete(key, tracker.id);
        this.#send(tracker, [key]);
      });
      yield;
    }
  }
}

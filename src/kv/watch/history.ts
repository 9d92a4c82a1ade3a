/**
 * A replica's watch registrations and the recent changes that match them. Both are held in memory
 * and stored under buckets, so they follow snapshots, splits and merges.
 *
 * Replicas record the same events, but may compact at different times. That is safe because a
 * registration is updated in the same flush that deletes one of its events.
 *
 * @see docs/internals/watch.md
 */

import { MAX_USER_DATABASE } from '../../api/limits.js';
import {
  MAX_NESTED_WATCH_PREFIXES,
  MAX_WATCH_SELECTORS,
  MAX_WATCH_VALUE_BYTES,
} from '../../api/watch.js';
import { partitionPoint } from '../../common/binary-search.js';
import { type ByteKey, toByteKey } from '../../common/bytes.js';
import type { EpochMs } from '../../common/time.js';
import { type BucketRange, contains, limitShare } from '../../shard/descriptor.js';
import { BUCKETS } from '../../shard/slot.js';
import type { ShardState } from '../../storage/store/types.js';
import type { DatabaseClear, KeyWrite, WatchRegistration, WriteBatch } from '../entry/types.js';
import { NONE, STRING } from '../handler/txn.js';
import { comparePositions, endOfRevision, eventBucket, type Position } from './position.js';
import {
  type Change,
  EVENT_CODEC,
  type HistoryEvent,
  REGISTRATION_CODEC,
  type Registration,
} from './records.js';
import { parseSelector, type SelectorId, SelectorIndex, selectorBuckets } from './selector.js';

export interface HistoryLimits {
  readonly watchHistoryBytes: number;
  readonly watchRetentionMs: number;
  /** The memory for a burst. Outside one, at most a quarter of this is retained. */
  readonly maxBurstBytes?: number;
}

/** Removes every registration, which expires all resume tokens. Identified by its expiry time. */
export const UNREGISTER_ALL: WatchRegistration = { selectors: [], expiresAt: 0 as EpochMs };

// The first character of a record's key.
const EVENT = 'e';
const REGISTRATION = 'r';

const EVENT_OVERHEAD_BYTES = 160;
/** Log time for which events may exceed `watchHistoryBytes`, so that watchers can read a burst. */
const BURST_GRACE_MS = 5000;
/**
 * The hard cap, as a multiple of the shard's share. By default that is at least 96 MiB, which fits the
 * largest write: 64 MiB of values, `MAX_BATCH_BYTES` of keys, and the event overhead.
 */
const BURST_FACTOR = 12;
/** Beyond this, waking every watcher is cheaper than listing the selectors. */
const MAX_CHANGED_SELECTORS = 4096;

const eventKey = ({ revision, offset }: Position): ByteKey => `${EVENT}${revision}.${offset}`;

/** Merges two sorted lists of user names. */
function union(a: readonly string[], b: readonly string[]): readonly string[] {
  if (a.length === 0) return b;
  return b.every((user) => a.includes(user)) ? a : [...new Set([...a, ...b])].sort();
}

export const changeBytes = ({ key, value }: Change): number =>
  EVENT_OVERHEAD_BYTES + key.length + (value?.length ?? 0);

/** Reports the value only for a string within the size limit. */
export function putChange(
  key: ByteKey,
  keyRevision: number,
  valueType: number,
  bytes: Uint8Array | null,
): Change {
  const isReported = valueType === STRING && bytes && bytes.length <= MAX_WATCH_VALUE_BYTES;
  return { type: 'put', key, keyRevision, valueType, value: isReported ? toByteKey(bytes) : null };
}

function removal(type: Change['type'], key: ByteKey, keyRevision: number): Change {
  return { type, key, keyRevision, valueType: NONE, value: null };
}

/** The events that the same users watch, oldest first. Compacted ones are removed in bulk. */
interface EventQueue {
  events: HistoryEvent[];
  compactedCount: number;
  /** The size of the events that have not been compacted. */
  bytes: number;
}

export class WatchHistory {
  /** Approximate memory of the retained events. */
  bytes = 0;
  /** Called once, during apply, on the next event, split or merge. Must not read the shard. */
  readonly listeners = new Set<() => void>();
  readonly #state: ShardState;
  readonly #limits: HistoryLimits;
  /** The registrations of one selector are disjoint. A merge leaves several. */
  readonly #registrations = new Map<SelectorId, Registration[]>();
  readonly #index = new SelectorIndex();
  readonly #selectorsByUser = new Map<string, SelectorIndex>();
  /** A lower bound on the registrations' expiry times. */
  #nextExpiry = Infinity;
  /** The events of all queues. After a merge, their order by position differs from that by age. */
  #byPosition: HistoryEvent[] = [];
  /** By the users that watch the events, so that one user's events cannot displace another's. */
  readonly #queues = new Map<string, EventQueue>();
  #compactedBytes = 0;
  /** No event above this revision has been compacted. */
  #compactedRevision: number;
  /** The revision of each selector's last key event since this object was created. */
  readonly #lastRevisions = new Map<SelectorId, number>();
  /** An upper bound for all other events: flushes, and those that were loaded or inherited. */
  #lastSharedRevision: number;

  private constructor(state: ShardState, limits: HistoryLimits) {
    this.#state = state;
    this.#limits = limits;
    this.#lastSharedRevision = state.descriptor.revision;
    this.#compactedRevision = state.descriptor.revision;
  }

  static async load(state: ShardState, limits: HistoryLimits): Promise<WatchHistory> {
    const history = new WatchHistory(state, limits);
    const events: HistoryEvent[] = [];
    for await (const { key, value } of state.records('history')) {
      if (key.startsWith(EVENT)) events.push(EVENT_CODEC.decode(value));
      else history.#addRegistration(key.slice(1), REGISTRATION_CODEC.decode(value));
    }
    history.#setEvents(events);
    return history;
  }

  /** Returns the history of a shard after a split or merge, given those of its predecessors. */
  static inherit(
    state: ShardState,
    sources: readonly [WatchHistory, ...WatchHistory[]],
  ): WatchHistory {
    const { range } = state.descriptor;
    const history = new WatchHistory(state, sources[0].#limits);
    for (const source of sources) {
      for (const [id, registrations] of source.#registrations) {
        for (const registration of registrations)
          if (contains(range, registration.first)) history.#addRegistration(id, registration);
      }
      source.#notify();
    }
    const events = sources.flatMap((source) => source.#retainedEvents());
    history.#setEvents(events.filter((event) => contains(range, eventBucket(event))));
    return history;
  }

  /** Cuts the registrations that span the split point, while this shard still owns both sides. */
  beforeSplit(at: number): void {
    for (const [id, registrations] of this.#registrations) {
      const i = registrations.findIndex(({ first, last }) => first < at && at <= last);
      const whole = registrations[i];
      if (whole === undefined) continue;
      const halves = [
        { ...whole, last: at - 1 },
        { ...whole, first: at },
      ];
      registrations.splice(i, 1, ...halves);
      for (const half of halves) this.#storeRegistration(id, half);
    }
  }

  get selectorCount(): number {
    return this.#registrations.size;
  }

  /** Whether a user may add a selector. A user can hold as many as remain free for the others. */
  hasRoomFor(user: string, id: SelectorId): boolean {
    const own = this.#selectorsByUser.get(user);
    return (
      (own?.size ?? 0) <
        limitShare(MAX_WATCH_SELECTORS, this.#state.descriptor.range) - this.selectorCount &&
      (own?.nesting(id) ?? 0) < MAX_NESTED_WATCH_PREFIXES
    );
  }

  registrations(id: SelectorId): readonly Registration[] {
    return this.#registrations.get(id) ?? [];
  }

  /** Spares an idle watcher a search through the events of busy selectors. */
  mayHaveEventsAfter(id: SelectorId, { revision }: Position): boolean {
    return revision <= Math.max(this.#lastSharedRevision, this.#lastRevisions.get(id) ?? 0);
  }

  isWatched(database: number, key: ByteKey): boolean {
    return this.#index.match(database, key).length > 0;
  }

  /** Calls `visit` with each later event, in order, until it returns false. */
  visitAfter(position: Position, visit: (event: HistoryEvent) => boolean): void {
    const events = this.#byPosition;
    let i = partitionPoint(events.length, (at) => comparePositions(events[at]!, position) <= 0);
    while (i < events.length && visit(events[i]!)) i++;
  }

  /** Returns the selectors that have events after a revision, or null if any of them may have. */
  changedSince(revision: number): SelectorId[] | null {
    if (revision < this.#compactedRevision) return null;
    const changed = new Set<SelectorId>();
    let isComplete = true;
    this.visitAfter(endOfRevision(revision), ({ type, database, key }) => {
      for (const id of this.#index.match(database, key)) changed.add(id);
      isComplete = type !== 'flush' && changed.size <= MAX_CHANGED_SELECTORS;
      return isComplete;
    });
    return isComplete ? [...changed] : null;
  }

  /** Extends existing registrations, and creates new ones for the buckets that have none. */
  register({ selectors, expiresAt, user }: WatchRegistration, revision: number): void {
    if (expiresAt === UNREGISTER_ALL.expiresAt) this.#expireRegistrations(Infinity);
    const { range, clusterTime: createdAt } = this.#state.descriptor;
    const fresh = { createdAt, expiresAt, compactedThrough: endOfRevision(revision), users: [] };
    for (const id of selectors) {
      const wanted = selectorBuckets(id);
      let first = Math.max(wanted.first, range.first);
      const fillThrough = (last: number): void => {
        if (first <= last) this.#addRegistration(id, { ...fresh, first, last });
      };
      for (const existing of [...this.registrations(id)].sort((a, b) => a.first - b.first)) {
        existing.expiresAt = Math.max(existing.expiresAt, expiresAt);
        fillThrough(existing.first - 1);
        first = existing.last + 1;
      }
      fillThrough(Math.min(wanted.last, range.last));
      if (user !== undefined) this.#addUsers(id, [user]);
      for (const registration of this.registrations(id)) this.#storeRegistration(id, registration);
    }
  }

  /** Call before the write is applied. `value` is the key's new value, or null if it is not reported. */
  recordWrite(
    { revision, requestId, extra }: WriteBatch,
    write: KeyWrite,
    value: Uint8Array | null,
  ): void {
    if (this.#registrations.size === 0) return;
    const { bucket, database, key, type: valueType } = write;
    const selectors = this.#index.match(database, key);
    if (selectors.length === 0) return;
    for (const id of selectors) this.#lastRevisions.set(id, revision);
    const queue = this.#queueOf(selectors);
    const keyRevision = extra?.keyRevision ?? revision;
    const old = this.#state.meta(write);
    const isExpired = (old?.expiresAt ?? Infinity) <= this.#state.descriptor.clusterTime;
    if (isExpired || (old != null && valueType === NONE)) {
      // The leader's own writes also remove a hash whose last field has expired.
      const type = isExpired || (requestId === null && extra === undefined) ? 'expire' : 'delete';
      this.#append(queue, revision, bucket, database, removal(type, key, keyRevision));
    }
    if (valueType !== NONE && !write.tree?.isPartial)
      this.#append(
        queue,
        revision,
        bucket,
        database,
        putChange(key, keyRevision, valueType, value),
      );
  }

  recordClear(clear: DatabaseClear, revision: number): void {
    this.#lastSharedRevision = revision;
    const flush = removal('flush', '', revision);
    for (const database of [...this.#index.databases].sort((a, b) => a - b)) {
      if (clear.database === null ? database > MAX_USER_DATABASE : database !== clear.database)
        continue;
      for (let bucket = clear.first; bucket <= clear.last; bucket++)
        this.#append(this.#queueOf([]), revision, bucket, database, flush);
    }
  }

  /**
   * Drops the events beyond the retention time, and then the oldest of the largest queue while the
   * history is too large. Runs before each entry; `now` is log time.
   */
  compact(now: number): void {
    if (now >= this.#nextExpiry) this.#expireRegistrations(now);
    if (this.bytes === 0) return;
    const { watchRetentionMs, watchHistoryBytes, maxBurstBytes = Infinity } = this.#limits;
    const { range } = this.#state.descriptor;
    const retainedBytes = limitShare(Math.min(watchHistoryBytes, maxBurstBytes / 4), range);
    const burstBytes = Math.min(BURST_FACTOR * retainedBytes, limitShare(maxBurstBytes, range));
    const queues = [...this.#queues.values()];
    const oldestAgeMs = ({ events, compactedCount }: EventQueue): number =>
      now - (events[compactedCount]?.time ?? now);
    const dropped: HistoryEvent[] = [];
    for (const queue of queues)
      while (oldestAgeMs(queue) > watchRetentionMs) dropped.push(this.#dropOldest(queue));
    while (this.bytes > retainedBytes) {
      const largest = queues.reduce((a, b) => (b.bytes > a.bytes ? b : a));
      const isBurst = oldestAgeMs(largest) <= BURST_GRACE_MS;
      if (isBurst && this.bytes <= burstBytes) break;
      dropped.push(this.#dropOldest(largest));
    }
    if (dropped.length === 0) return;
    this.#markCompacted(dropped);
    if (4 * this.#compactedBytes <= this.bytes) return;
    for (const [users, queue] of this.#queues) {
      queue.events = queue.events.slice(queue.compactedCount);
      queue.compactedCount = 0;
      if (queue.bytes === 0) this.#queues.delete(users);
    }
    this.#byPosition = this.#retainedEvents().sort(comparePositions);
    this.#compactedBytes = 0;
  }

  #dropOldest(queue: EventQueue): HistoryEvent {
    const event = queue.events[queue.compactedCount++]!;
    this.#state.deleteRecord('history', eventBucket(event), eventKey(event));
    this.#compactedRevision = Math.max(this.#compactedRevision, event.revision);
    const bytes = changeBytes(event);
    this.#compactedBytes += bytes;
    queue.bytes -= bytes;
    this.bytes -= bytes;
    return event;
  }

  /** Only the selectors that match lose history, so a busy prefix cannot expire others' tokens. */
  #markCompacted(events: readonly HistoryEvent[]): void {
    const changed = new Map<Registration, SelectorId>();
    const mark = (id: SelectorId, find: (buckets: BucketRange) => Position | undefined): void => {
      for (const registration of this.registrations(id)) {
        const event = find(registration);
        if (event === undefined || comparePositions(event, registration.compactedThrough) <= 0)
          continue;
        registration.compactedThrough = { revision: event.revision, offset: event.offset };
        changed.set(registration, id);
      }
    };
    /** The last flush, by database and bucket. */
    const flushes: HistoryEvent[][] = [];
    for (const event of events) {
      const { database, key } = event;
      if (event.type === 'flush') {
        flushes[database] ??= [];
        flushes[database][eventBucket(event)] = event;
      } else {
        for (const id of this.#index.match(database, key))
          mark(id, (buckets) => (contains(buckets, eventBucket(event)) ? event : undefined));
      }
    }
    if (flushes.length > 0) {
      for (const id of this.#registrations.keys()) {
        const byBucket = flushes[parseSelector(id).database];
        mark(
          id,
          ({ first, last }) =>
            byBucket?.slice(first, last + 1).sort((a, b) => comparePositions(b, a))[0],
        );
      }
    }
    for (const [registration, id] of changed) this.#storeRegistration(id, registration);
  }

  #expireRegistrations(now: number): void {
    this.#nextExpiry = Infinity;
    for (const [id, registrations] of this.#registrations) {
      for (const { first, expiresAt } of registrations) {
        if (expiresAt <= now) this.#state.deleteRecord('history', first, REGISTRATION + id);
        else this.#nextExpiry = Math.min(this.#nextExpiry, expiresAt);
      }
      const live = registrations.filter(({ expiresAt }) => expiresAt > now);
      if (live.length === 0) {
        for (const user of this.#usersOf(id)) {
          const own = this.#selectorsByUser.get(user)!;
          own.delete(id);
          if (own.size === 0) this.#selectorsByUser.delete(user);
        }
        this.#registrations.delete(id);
        this.#index.delete(id);
        this.#lastRevisions.delete(id);
      } else if (live.length < registrations.length) this.#registrations.set(id, live);
    }
  }

  #append(
    queue: EventQueue,
    revision: number,
    bucket: number,
    database: number,
    { type, key, keyRevision, valueType, value }: Change,
  ): void {
    const previous = this.#byPosition.at(-1);
    const sequence =
      previous?.revision === revision ? Math.floor(previous.offset / BUCKETS) + 1 : 1;
    const offset = sequence * BUCKETS + bucket;
    const time = this.#state.descriptor.clusterTime;
    const event = { revision, offset, database, time, type, key, keyRevision, valueType, value };
    this.#byPosition.push(event);
    this.#enqueue(queue, event);
    this.#state.putRecord('history', bucket, eventKey(event), EVENT_CODEC.encode(event), true);
    this.#notify();
  }

  #notify(): void {
    if (this.listeners.size === 0) return;
    for (const listener of this.listeners) listener();
    this.listeners.clear();
  }

  /** Call once, after the registrations have been added. */
  #setEvents(events: HistoryEvent[]): void {
    this.#byPosition = events.sort(comparePositions);
    for (const event of events.toSorted((a, b) => a.time - b.time)) {
      const selectors = event.type === 'flush' ? [] : this.#index.match(event.database, event.key);
      this.#enqueue(this.#queueOf(selectors), event);
    }
  }

  #retainedEvents(): HistoryEvent[] {
    return [...this.#queues.values()].flatMap((queue) => queue.events.slice(queue.compactedCount));
  }

  #queueOf(selectors: readonly SelectorId[]): EventQueue {
    let users: readonly string[] = [];
    for (const id of selectors) users = union(users, this.#usersOf(id));
    const name = users.join('\0');
    let queue = this.#queues.get(name);
    if (queue === undefined) {
      queue = { events: [], compactedCount: 0, bytes: 0 };
      this.#queues.set(name, queue);
    }
    return queue;
  }

  #enqueue(queue: EventQueue, event: HistoryEvent): void {
    queue.events.push(event);
    queue.bytes += changeBytes(event);
    this.bytes += changeBytes(event);
  }

  /** All registrations of a selector have the same users. */
  #usersOf(id: SelectorId): readonly string[] {
    return this.#registrations.get(id)?.[0]?.users ?? [];
  }

  #addUsers(id: SelectorId, added: readonly string[]): void {
    const known = this.#usersOf(id);
    for (const user of added) {
      if (known.includes(user)) continue;
      const own = this.#selectorsByUser.get(user) ?? new SelectorIndex();
      this.#selectorsByUser.set(user, own);
      own.add(id);
    }
    const users = union(known, added);
    for (const registration of this.registrations(id)) registration.users = users;
  }

  #addRegistration(id: SelectorId, registration: Registration): void {
    if (!this.#registrations.has(id)) this.#index.add(id);
    this.#registrations.set(id, [...this.registrations(id), { ...registration, users: [] }]);
    this.#addUsers(id, registration.users);
    this.#nextExpiry = Math.min(this.#nextExpiry, registration.expiresAt);
  }

  #storeRegistration(id: SelectorId, registration: Registration): void {
    const value = REGISTRATION_CODEC.encode(registration);
    this.#state.putRecord('history', registration.first, REGISTRATION + id, value, false);
  }
}

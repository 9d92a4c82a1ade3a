/**
 * Consumer groups, stored as elements of their stream. Names in brackets are length-prefixed.
 *
 *     g group                    the group's position and counters
 *     c [group] consumer         a consumer
 *     d [group] ID               index of the dangling pending entries, whose stream entries are gone
 *     n [group] order ID         index of the released pending entries, in the order of their release
 *     p [group] ID               a pending entry: delivered, but not acknowledged
 *     q [group] [consumer] ID    index of the pending entries by consumer
 *     r [group] time ID          index of the pending entries by delivery time
 *
 * The index by time costs an edit for each delivery and acknowledgment, so a group has it only from its
 * first XREADGROUP with CLAIM. It may omit dangling entries.
 *
 * XNACK releases a pending entry, which then has neither a consumer nor a delivery time. It is in the
 * index of released entries instead of those two, and that index may also omit dangling entries.
 *
 * The index of dangling entries may omit those before the first stream entry, so trimming need not
 * update it. Any other omission, as in a backup from rc.1, can only make ACKED trim an entry later.
 */

import { NEWER_COMMANDS_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import type { NameRange } from '../../api/key-range.js';
import { must } from '../../common/assert.js';
import {
  asBuffer,
  type ByteKey,
  EMPTY_BYTES,
  fromByteKey,
  getLatin1,
  putLatin1,
} from '../../common/bytes.js';
import { INT64_MAX } from '../../common/decimal.js';
import { NameMap } from '../../common/map-key.js';
import { CommandError } from '../handler/errors.js';
import type { Element, Key } from '../handler/txn.js';
import { idRange, type Stream } from './stream.js';
import {
  ID_BYTES,
  idInName,
  MAX_ID,
  nameWithId,
  readId,
  type StreamId,
  writeId,
} from './stream-id.js';

/** Times are in cluster time. */
export interface Consumer {
  readonly name: ByteKey;
  /** The last attempt to read or claim. */
  seenAt: number;
  /** The last successful read or claim, or null. */
  activeAt: number | null;
  pendingCount: number;
}

export interface OwnedEntry {
  readonly id: StreamId;
  readonly consumer: ByteKey;
  readonly deliveredAt: number;
  readonly deliveryCount: bigint;
}

export interface ReleasedEntry {
  readonly id: StreamId;
  readonly consumer: null;
  /** XREADGROUP claims the released entries by ascending order, and then by ID. */
  readonly order: number;
  readonly deliveryCount: bigint;
}

export type PendingEntry = OwnedEntry | ReleasedEntry;

/** The count saturates, so that the maximum, with which XNACK FATAL marks an entry, survives a delivery. */
export const nextDeliveryCount = (count: bigint): bigint =>
  count < INT64_MAX ? count + 1n : count;

export interface PendingQuery {
  readonly start?: StreamId;
  readonly end?: StreamId;
  readonly limit?: number;
  readonly reverse?: boolean;
  readonly consumer?: ByteKey | undefined;
}

type BoundedRange = NameRange & { readonly to: ByteKey };

/** A group name and a consumer name must fit in one element name. */
export const MAX_NAME_BYTES = 16 * 1024;
const NAME_TOO_LONG = new CommandError(
  `ERR group or consumer name exceeds the limit of ${MAX_NAME_BYTES} bytes`,
  'LIMIT',
);
/** Execution budget for decoding a pending entry. */
const PENDING_STEPS = 100;
/** One more byte follows if the group has an index by time. */
const GROUP_BYTES = 40;
const CONSUMER_BYTES = 24;
const PENDING_HEADER_BYTES = 16;
/** Stored as the delivery time of a released entry, whose order then takes the place of the consumer. */
const RELEASED = -Infinity;
const TIME_BYTES = 8;
/** Makes negative times sort first. */
const TIME_BIAS = 2n ** 63n;

/** A `DataView` converts a bigint in one step, where the methods of `Buffer` allocate several. */
const scratch = new DataView(new ArrayBuffer(8));
const scratchBytes = new Uint8Array(scratch.buffer);

/** Ends with a colon, for `prefixRange`. */
const scope = (name: ByteKey): ByteKey => `${name.length}:${name}:`;
const prefixRange = (prefix: ByteKey): BoundedRange => ({
  from: prefix,
  to: `${prefix.slice(0, -1)};`,
});

/** Splits the name of an element that belongs to a group, such as a consumer. */
export function splitScopedName(name: ByteKey): { group: ByteKey; rest: ByteKey } {
  const start = name.indexOf(':') + 1;
  const end = start + Number(name.slice(1, start - 1));
  return { group: name.slice(start, end), rest: name.slice(end + 1) };
}

export function decodeGroup(value: Uint8Array) {
  const bytes = asBuffer(value);
  const entriesRead = bytes.readBigInt64BE(16);
  return {
    lastDeliveredId: readId(bytes),
    entriesRead: entriesRead === -1n ? null : entriesRead,
    pendingCount: bytes.readDoubleBE(24),
    consumerCount: bytes.readDoubleBE(32),
  };
}

function encodeConsumer({ seenAt, activeAt, pendingCount }: Consumer): Buffer {
  const bytes = Buffer.allocUnsafe(CONSUMER_BYTES);
  bytes.writeDoubleBE(seenAt, 0);
  bytes.writeDoubleBE(activeAt ?? -1, 8);
  bytes.writeDoubleBE(pendingCount, 16);
  return bytes;
}

function decodeConsumer(name: ByteKey, value: Uint8Array): Consumer {
  const bytes = asBuffer(value);
  const activeAt = bytes.readDoubleBE(8);
  return {
    name,
    seenAt: bytes.readDoubleBE(0),
    activeAt: activeAt === -1 ? null : activeAt,
    pendingCount: bytes.readDoubleBE(16),
  };
}

function encodePending(entry: PendingEntry): Buffer {
  const bytes = Buffer.allocUnsafe(PENDING_HEADER_BYTES + (entry.consumer?.length ?? TIME_BYTES));
  bytes.writeDoubleBE(entry.consumer === null ? RELEASED : entry.deliveredAt, 0);
  scratch.setBigInt64(0, entry.deliveryCount);
  bytes.set(scratchBytes, 8);
  if (entry.consumer === null) bytes.writeDoubleBE(entry.order, 16);
  else putLatin1(bytes, 16, entry.consumer);
  return bytes;
}

export function decodePending(id: StreamId, value: Uint8Array): PendingEntry {
  const bytes = asBuffer(value);
  const deliveredAt = bytes.readDoubleBE(0);
  for (let i = 0; i < scratchBytes.length; i++) scratchBytes[i] = bytes[8 + i] as number;
  const deliveryCount = scratch.getBigInt64(0);
  return deliveredAt === RELEASED
    ? { id, consumer: null, order: bytes.readDoubleBE(16), deliveryCount }
    : { id, consumer: getLatin1(bytes, 16, bytes.length), deliveredAt, deliveryCount };
}

function nameWithTime(prefix: ByteKey, time: number, id: StreamId): ByteKey {
  scratch.setBigUint64(0, BigInt(Math.floor(time)) + TIME_BIAS);
  return nameWithId(prefix + getLatin1(scratchBytes, 0, TIME_BYTES), id);
}

const timeInName = (name: ByteKey): number =>
  Number(fromByteKey(name.slice(-TIME_BYTES - ID_BYTES)).readBigUInt64BE() - TIME_BIAS);

/** Converts the times of a consumer, a pending entry or the index by time. Other elements have none. */
export function mapGroupTimes(
  { name, value }: Element,
  convert: (time: number) => number,
): Element {
  if (name.startsWith('r')) {
    const prefix = name.slice(0, -TIME_BYTES - ID_BYTES);
    return { name: nameWithTime(prefix, convert(timeInName(name)), idInName(name)), value };
  }
  if (name.startsWith('p') && value.length >= PENDING_HEADER_BYTES) {
    const entry = decodePending(0n, value);
    if (entry.consumer === null) return { name, value };
    return { name, value: encodePending({ ...entry, deliveredAt: convert(entry.deliveredAt) }) };
  }
  if (!name.startsWith('c') || value.length !== CONSUMER_BYTES) return { name, value };
  const consumer = decodeConsumer(name, value);
  consumer.seenAt = convert(consumer.seenAt);
  if (consumer.activeAt !== null) consumer.activeAt = convert(consumer.activeAt);
  return { name, value: encodeConsumer(consumer) };
}

/** A consumer group within one command. Call `save` after changing it or its consumers. */
export class ConsumerGroup {
  readonly stream: Stream;
  readonly name: ByteKey;
  lastDeliveredId: StreamId;
  /** The position of `lastDeliveredId` among all entries ever added, or null if it is unknown. */
  entriesRead: bigint | null;
  pendingCount: number;
  consumerCount: number;
  readonly #key: Key;
  readonly #consumerPrefix: ByteKey;
  readonly #danglingPrefix: ByteKey;
  readonly #pendingPrefix: ByteKey;
  readonly #releasedPrefix: ByteKey;
  readonly #timePrefix: ByteKey;
  #hasTimeIndex: boolean;
  /** Looked up once, so that a large XACK does not search an empty index for each ID. */
  #hasDangling: boolean | undefined;
  readonly #openConsumers = new NameMap<Consumer>();
  /**
   * The changes to the indexes, in order. `save` writes them together,
   * since alternating with the pending entries would descend the tree for every edit.
   */
  readonly #indexChanges: { readonly name: ByteKey; readonly exists: boolean }[] = [];

  private constructor(stream: Stream, name: ByteKey, value: Uint8Array) {
    this.stream = stream;
    this.name = name;
    this.#key = stream.key;
    this.#consumerPrefix = `c${scope(name)}`;
    this.#danglingPrefix = `d${scope(name)}`;
    this.#pendingPrefix = `p${scope(name)}`;
    this.#releasedPrefix = `n${scope(name)}`;
    this.#timePrefix = `r${scope(name)}`;
    this.#hasTimeIndex = value.length > GROUP_BYTES;
    const stored = decodeGroup(value);
    this.lastDeliveredId = stored.lastDeliveredId;
    this.entriesRead = stored.entriesRead;
    this.pendingCount = stored.pendingCount;
    this.consumerCount = stored.consumerCount;
  }

  static open(stream: Stream, name: ByteKey): ConsumerGroup | null {
    const value = stream.key.element(`g${name}`);
    return value && new ConsumerGroup(stream, name, value);
  }

  /** The group must not exist. */
  static create(stream: Stream, name: ByteKey): ConsumerGroup {
    if (name.length > MAX_NAME_BYTES) throw NAME_TOO_LONG;
    return new ConsumerGroup(stream, name, Buffer.alloc(GROUP_BYTES));
  }

  static all(stream: Stream): ConsumerGroup[] {
    return Array.from(
      stream.key.range({ from: 'g', to: 'h' }),
      ({ name, value }) => new ConsumerGroup(stream, name.slice(1), value),
    );
  }

  /** The number of entries still to be delivered, or null if it is unknown. */
  get lag(): bigint | null {
    const { stream, lastDeliveredId, entriesRead } = this;
    if (stream.length === 0) return 0n;
    if (lastDeliveredId < stream.firstId && !stream.hasGapFrom(0n)) return BigInt(stream.length);
    const position =
      entriesRead === null || stream.hasGapFrom(lastDeliveredId)
        ? stream.entriesAddedUpTo(lastDeliveredId)
        : entriesRead;
    return position === null ? null : BigInt.asIntN(64, stream.entriesAdded - position);
  }

  /** Records the delivery of the next entry. */
  advanceTo(id: StreamId): void {
    const { stream, entriesRead, lastDeliveredId } = this;
    const mayHaveSkipped = lastDeliveredId < stream.firstId || stream.hasGapFrom(lastDeliveredId);
    this.entriesRead =
      entriesRead === null || mayHaveSkipped ? stream.entriesAddedUpTo(id) : entriesRead + 1n;
    this.lastDeliveredId = id;
  }

  /** Writes the records that have changed. */
  save(): void {
    const changes = this.#indexChanges.splice(0);
    this.#key.updateElements(changes, ({ exists }) => (exists ? EMPTY_BYTES : null));
    const bytes = Buffer.allocUnsafe(GROUP_BYTES + Number(this.#hasTimeIndex)).fill(1, GROUP_BYTES);
    writeId(bytes, this.lastDeliveredId);
    bytes.writeBigInt64BE(BigInt.asIntN(64, this.entriesRead ?? -1n), 16);
    bytes.writeDoubleBE(this.pendingCount, 24);
    bytes.writeDoubleBE(this.consumerCount, 32);
    this.#putIfChanged(`g${this.name}`, bytes);
    for (const [name, consumer] of this.#openConsumers)
      this.#putIfChanged(this.#consumerPrefix + name, encodeConsumer(consumer));
  }

  destroy(): void {
    for (const kind of 'cdnpqr') {
      const { from, to } = prefixRange(kind + scope(this.name));
      this.#key.deleteRange(this.#key.rank(from), this.#key.rank(to));
    }
    this.#key.deleteElement(`g${this.name}`);
  }

  consumer(name: ByteKey): Consumer | null {
    const open = this.#openConsumers.get(name);
    if (open !== undefined) return open;
    const value = this.#key.element(this.#consumerPrefix + name);
    const consumer = value && decodeConsumer(name, value);
    if (consumer !== null) this.#openConsumers.set(name, consumer);
    return consumer;
  }

  /** Returns a consumer, creating it if necessary. */
  ensureConsumer(name: ByteKey, now: number): Consumer {
    const existing = this.consumer(name);
    if (existing !== null) return existing;
    if (name.length > MAX_NAME_BYTES) throw NAME_TOO_LONG;
    const consumer = { name, seenAt: now, activeAt: null, pendingCount: 0 };
    this.#openConsumers.set(name, consumer);
    this.consumerCount++;
    return consumer;
  }

  /** Returns the saved consumers, ordered by name. */
  consumers(): readonly Readonly<Consumer>[] {
    return Array.from(this.#key.range(prefixRange(this.#consumerPrefix)), ({ name, value }) =>
      decodeConsumer(name.slice(this.#consumerPrefix.length), value),
    );
  }

  /** Returns the number of pending entries that were deleted with the consumer. */
  deleteConsumer(name: ByteKey): number {
    if (this.consumer(name) === null) return 0;
    const ids = this.pendingIds({ consumer: name });
    this.acknowledge(ids);
    this.#openConsumers.delete(name);
    this.#key.deleteElement(this.#consumerPrefix + name);
    this.consumerCount--;
    return ids.length;
  }

  pendingEntry(id: StreamId): PendingEntry | null {
    const value = this.#key.element(nameWithId(this.#pendingPrefix, id));
    return value && decodePending(id, value);
  }

  /** Iterates in ID order; for one consumer, as of the last `save`. The stream must not be modified until the iteration ends. */
  *pendingEntries(query: PendingQuery): Generator<PendingEntry, void> {
    for (const { name, value } of this.#pendingElements(query)) {
      this.stream.txn.charge(PENDING_STEPS);
      const id = idInName(name);
      yield query.consumer === undefined
        ? decodePending(id, value)
        : must(this.pendingEntry(id), 'indexed pending entry');
    }
  }

  /** The IDs of `pendingEntries`. */
  pendingIds(query: PendingQuery): StreamId[] {
    return Array.from(this.#pendingElements(query), ({ name }) => idInName(name));
  }

  #pendingElements(query: PendingQuery): Iterable<Element> {
    const { start = 0n, end = MAX_ID, limit = Infinity, reverse = false, consumer } = query;
    const prefix = consumer === undefined ? this.#pendingPrefix : this.#indexPrefix(consumer);
    return this.#key.range({ ...idRange(prefix, start, end, limit), reverse });
  }

  /** Counts the stream entries from the entry `start` to `end` inclusive that are pending. */
  countPending(start: StreamId, end: StreamId): number {
    return (
      this.#count(idRange(this.#pendingPrefix, start, end, Infinity)) -
      this.#count(idRange(this.#danglingPrefix, start, end, Infinity))
    );
  }

  /** Indexes those of `ids` that are pending but have no stream entry. Call it last, after `save`. */
  indexDangling(ids: readonly StreamId[]): void {
    if (this.pendingCount === 0) return;
    this.#key.addElements(
      ids
        .filter((id) => this.stream.startsBefore(id) && !this.stream.has(id))
        .filter((id) => this.pendingEntry(id) !== null)
        .map((id) => ({ name: nameWithId(this.#danglingPrefix, id), value: EMPTY_BYTES })),
    );
  }

  /**
   * Returns the released entries, and then those that were delivered by `time`, longest idle first.
   * Leaves out the ones that are gone from the stream.
   */
  claimable(time: number, limit: number): PendingEntry[] {
    if (!this.#hasTimeIndex && this.stream.length > 0) {
      const index: Element[] = [];
      for (const entry of this.pendingEntries({ start: this.stream.firstId }))
        if (entry.consumer !== null)
          index.push({ name: this.#claimName(entry), value: EMPTY_BYTES });
      this.#key.addElements(index);
    }
    this.#hasTimeIndex = true;
    const entries: PendingEntry[] = [];
    for (const range of [prefixRange(this.#releasedPrefix), this.#deliveredBy(time)])
      for (const { name } of this.#key.range(range)) {
        if (entries.length === limit) break;
        const id = idInName(name);
        if (this.stream.has(id)) entries.push(must(this.pendingEntry(id), 'indexed pending entry'));
        else this.#indexChanges.push({ name, exists: false });
      }
    return entries;
  }

  /** An upper bound on the length of `claimable`. It is 0 once that has found nothing and the group is saved. */
  countClaimable(time: number): number {
    if (!this.#hasTimeIndex) return this.pendingCount;
    return this.#count(prefixRange(this.#releasedPrefix)) + this.#count(this.#deliveredBy(time));
  }

  /** The first time in the index by time, or null. */
  get oldestDeliveryAt(): number | null {
    const [first] = this.#key.range({ ...prefixRange(this.#timePrefix), limit: 1 });
    return first === undefined ? null : timeInName(first.name);
  }

  /** The highest order of a released entry, or 0. */
  get lastReleaseOrder(): number {
    const [last] = this.#key.range({
      ...prefixRange(this.#releasedPrefix),
      limit: 1,
      reverse: true,
    });
    return last === undefined ? 0 : timeInName(last.name);
  }

  /**
   * Adds, changes or removes the pending entries of some IDs, like `Key.updateElements`.
   *
   * @param update - Gets the entry of `ids[index]`, or null if that is not pending. Returns the entry to
   *   store, whose consumer must exist if it has one, or null for none, or `old` to leave it alone.
   */
  updatePending(
    ids: readonly StreamId[],
    update: (old: PendingEntry | null, id: StreamId, index: number) => PendingEntry | null,
  ): void {
    const { txn } = this.stream;
    txn.charge(ids.length * PENDING_STEPS);
    const items = ids.map((id, index) => ({
      name: nameWithId(this.#pendingPrefix, id),
      id,
      index,
    }));
    this.#key.updateElements(items, ({ id, index }, value) => {
      const old = value && decodePending(id, value);
      const entry = update(old, id, index);
      if (entry === old) return value;
      if (entry?.consumer === null)
        txn.requireClusterVersion(
          NEWER_COMMANDS_CLUSTER_VERSION,
          'an entry that XNACK has released',
        );
      if (old !== null) this.#indexForClaims(old, false);
      if (entry === null) this.#dropDangling(id);
      else this.#indexForClaims(entry, true);
      if (old?.consumer !== entry?.consumer) {
        if (old !== null) this.#setAssigned(old, false);
        if (entry !== null) this.#setAssigned(entry, true);
      }
      return entry && encodePending(entry);
    });
  }

  /** Adds, updates or reassigns pending entries. Their consumers must exist. */
  putPending(entries: readonly PendingEntry[]): void {
    const ids = entries.map(({ id }) => id);
    this.updatePending(ids, (_old, _id, index) => entries[index] as PendingEntry);
  }

  /** Removes pending entries. Returns for each ID whether it was pending. */
  acknowledge(ids: readonly StreamId[]): boolean[] {
    const werePending = new Array<boolean>(ids.length).fill(false);
    this.updatePending(ids, (old, _id, index) => {
      werePending[index] = old !== null;
      return null;
    });
    return werePending;
  }

  #dropDangling(id: StreamId): void {
    this.#hasDangling ??= this.#count(prefixRange(this.#danglingPrefix)) > 0;
    if (this.#hasDangling)
      this.#indexChanges.push({ name: nameWithId(this.#danglingPrefix, id), exists: false });
  }

  /** The entry's name in the index that `claimable` finds it in. */
  #claimName(entry: PendingEntry): ByteKey {
    return entry.consumer === null
      ? nameWithTime(this.#releasedPrefix, entry.order, entry.id)
      : nameWithTime(this.#timePrefix, entry.deliveredAt, entry.id);
  }

  #indexForClaims(entry: PendingEntry, exists: boolean): void {
    if (this.#hasTimeIndex || entry.consumer === null)
      this.#indexChanges.push({ name: this.#claimName(entry), exists });
  }

  #deliveredBy(time: number): BoundedRange {
    return { from: this.#timePrefix, to: nameWithTime(this.#timePrefix, time + 1, 0n) };
  }

  #count({ from, to }: BoundedRange): number {
    return this.#key.rank(to) - this.#key.rank(from);
  }

  #setAssigned({ id, consumer }: PendingEntry, exists: boolean): void {
    const change = exists ? 1 : -1;
    this.pendingCount += change;
    if (consumer === null) return;
    this.#indexChanges.push({ name: nameWithId(this.#indexPrefix(consumer), id), exists });
    must(this.consumer(consumer), 'consumer').pendingCount += change;
  }

  #indexPrefix(consumer: ByteKey): ByteKey {
    return `q${scope(this.name)}${scope(consumer)}`;
  }

  #putIfChanged(name: ByteKey, value: Buffer): void {
    if (!value.equals(this.#key.element(name) ?? EMPTY_BYTES)) this.#key.putElement(name, value);
  }
}

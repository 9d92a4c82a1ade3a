/**
 * Streams in Redis's RDB format. Entries are grouped into listpack nodes. Each node starts with a
 * master entry, and its entries store their IDs relative to the node's.
 *
 * A group lists its pending entries, and then each consumer's IDs. Joining or separating the two takes
 * about 40 bytes of memory per pending entry.
 */
import { must } from '../../../common/assert.js';
import { partitionPoint } from '../../../common/binary-search.js';
import { type ByteKey, fromByteKey, toByteKey } from '../../../common/bytes.js';
import { parseInteger } from '../../../common/decimal.js';
import { NameMap, NameSet } from '../../../common/map-key.js';
import { BAD_FORMAT } from '../../handler/errors.js';
import { NODE_ENTRIES, type Stream, type StreamEntry } from '../stream.js';
import type { Consumer, OwnedEntry, PendingEntry, ReleasedEntry } from '../stream-group.js';
import {
  encodeId,
  ID_BYTES,
  idSequence,
  idTime,
  readId,
  type StreamId,
  streamId,
} from '../stream-id.js';
import { encodeListpack, type ListpackItem, readListpack } from './listpack.js';
import {
  encodeLength,
  encodeString,
  encodeTime,
  type RdbReader,
  wellFormed,
} from './rdb-strings.js';

type Counters = Readonly<Pick<Stream, 'lastId' | 'maxDeletedId' | 'entriesAdded'>>;

interface Group {
  readonly name: ByteKey;
  readonly lastDeliveredId: StreamId;
  /** Null if it is unknown, and undefined if the format predates it. */
  readonly entriesRead: bigint | null | undefined;
}

type ConsumerTimes = Omit<Consumer, 'pendingCount'>;

/**
 * Entries come first, then the counters, then each group with its consumers and pending entries. A
 * consumer precedes its pending entries. Times are Unix milliseconds.
 */
export type RdbStreamItem =
  | ({ readonly kind: 'entry' } & StreamEntry)
  | ({ readonly kind: 'counters' } & Counters)
  | ({ readonly kind: 'group' } & Group)
  | ({ readonly kind: 'consumer' } & ConsumerTimes)
  | ({ readonly kind: 'pending' } & OwnedEntry)
  | ({ readonly kind: 'released' } & ReleasedEntry);

/** The revision of the format that added each feature. */
const HAS_COUNTERS = 2;
const HAS_ACTIVE_TIME = 3;
const HAS_PRODUCERS = 4;
const HAS_RELEASED_ENTRIES = 5;

/** The defaults of Redis's IDMP-DURATION and IDMP-MAXSIZE, followed by no producers and two counters. */
const WITHOUT_PRODUCERS = [100, 100, 0, 0, 0];

const DELETED_FLAG = 1;
const SAME_FIELDS_FLAG = 2;
/** A node ends once its fields have this size. */
const NODE_BYTES = 1024 * 1024;
const PENDING_STEPS = 60;
/** The cost of parsing a node or a deleted entry, neither of which is charged as a write. */
const RECORD_STEPS = 200;

/** A growing buffer, which is much smaller than an array of short ones. */
class ByteList {
  #buffer = Buffer.alloc(0);
  #length = 0;

  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.#length);
  }

  push(...chunks: Uint8Array[]): void {
    for (const chunk of chunks) {
      const length = this.#length + chunk.length;
      if (length > this.#buffer.length) this.#buffer = Buffer.concat([this.bytes], 2 * length);
      this.#buffer.set(chunk, this.#length);
      this.#length = length;
    }
  }
}

const encodeIdParts = (id: StreamId): Buffer[] => [
  encodeLength(idTime(id)),
  encodeLength(idSequence(id)),
];
const readIdParts = (reader: RdbReader): StreamId => streamId(reader.uint64(), reader.uint64());

function* toNodes(items: Iterable<RdbStreamItem>): Iterable<StreamEntry[]> {
  const node: StreamEntry[] = [];
  let bytes = 0;
  for (const item of items) {
    if (item.kind !== 'entry') break;
    for (const { length } of item.fields) bytes += length + 1;
    if (node.push(item) < NODE_ENTRIES && bytes < NODE_BYTES) continue;
    yield node.splice(0);
    bytes = 0;
  }
  if (node.length > 0) yield node;
}

function* encodeNode(entries: readonly StreamEntry[]): Iterable<Uint8Array> {
  const master = must(entries[0], 'first entry');
  const names = master.fields.filter((_, i) => i % 2 === 0);
  const [masterTime, masterSequence] = [idTime(master.id), idSequence(master.id)];
  const items: ListpackItem[] = [entries.length, 0, names.length, ...names, 0];
  for (const { id, fields } of entries) {
    const start = items.length;
    const hasSameFields =
      fields.length === master.fields.length &&
      names.every((name, i) => Buffer.compare(name, fields[2 * i] as Uint8Array) === 0);
    items.push(
      hasSameFields ? SAME_FIELDS_FLAG : 0,
      BigInt.asIntN(64, idTime(id) - masterTime),
      BigInt.asIntN(64, idSequence(id) - masterSequence),
    );
    if (!hasSameFields) items.push(fields.length / 2);
    for (let i = 0; i < fields.length; i++)
      if (!hasSameFields || i % 2 === 1) items.push(fields[i] as Uint8Array);
    items.push(items.length - start);
  }
  yield* encodeString(encodeId(master.id));
  yield* encodeString(encodeListpack(items));
}

class GroupEncoder {
  readonly #group: Group;
  readonly #pending = new ByteList();
  #pendingCount = 0;
  readonly #consumers = new NameMap<ConsumerTimes & { readonly ids: ByteList }>();
  readonly #released: Pick<ReleasedEntry, 'id' | 'order'>[] = [];

  constructor(group: Group) {
    this.#group = group;
  }

  /** Returns the IDs that the consumer owns. Keeps the times of a known consumer. */
  addConsumer(times: ConsumerTimes): ByteList {
    const consumer = this.#consumers.get(times.name) ?? { ...times, ids: new ByteList() };
    this.#consumers.set(times.name, consumer);
    return consumer.ids;
  }

  addPending(entry: PendingEntry): void {
    const { id, consumer: name, deliveryCount } = entry;
    const deliveredAt = name === null ? 0 : entry.deliveredAt;
    const count = encodeLength(BigInt.asUintN(64, deliveryCount));
    this.#pending.push(encodeId(id), encodeTime(deliveredAt), count);
    this.#pendingCount++;
    if (name === null) this.#released.push({ id, order: entry.order });
    else this.addConsumer({ name, seenAt: deliveredAt, activeAt: deliveredAt }).push(encodeId(id));
  }

  *encode(revision: number): Iterable<Uint8Array> {
    const { name, lastDeliveredId, entriesRead } = this.#group;
    yield* [...encodeString(fromByteKey(name)), ...encodeIdParts(lastDeliveredId)];
    if (revision >= HAS_COUNTERS) yield encodeLength(BigInt.asUintN(64, entriesRead ?? -1n));
    yield* [encodeLength(this.#pendingCount), this.#pending.bytes];
    yield encodeLength(this.#consumers.size);
    for (const { name, seenAt, activeAt, ids } of this.#consumers.values()) {
      yield* [...encodeString(fromByteKey(name)), encodeTime(seenAt)];
      if (revision >= HAS_ACTIVE_TIME) yield encodeTime(activeAt);
      yield* [encodeLength(ids.bytes.length / ID_BYTES), ids.bytes];
    }
    if (revision < HAS_RELEASED_ENTRIES) return;
    yield encodeLength(this.#released.length);
    for (const { id } of this.#released.sort((a, b) => a.order - b.order)) yield encodeId(id);
  }
}

/**
 * Pending entries must be in ID order. A stream that changed while it was read is made valid: the
 * counters are raised to cover the entries, and missing consumers are added.
 *
 * @param revision - The revision of Redis's stream format, from 1 to 5. Released entries need 5.
 */
export function* encodeStream(
  items: Iterable<RdbStreamItem>,
  revision: number,
): Iterable<Uint8Array> {
  let nodeCount = 0;
  for (const _ of toNodes(items)) nodeCount++;
  yield encodeLength(nodeCount);
  for (const node of toNodes(items)) yield* encodeNode(node);
  let [length, firstId, lastId, maxDeletedId, entriesAdded] = [0n, 0n, 0n, 0n, 0n];
  const groups: GroupEncoder[] = [];
  for (const item of items) {
    if (item.kind === 'entry') {
      if (length === 0n) firstId = item.id;
      lastId = item.id;
      entriesAdded = ++length;
    } else if (item.kind === 'counters') {
      if (item.lastId > lastId) lastId = item.lastId;
      if (item.entriesAdded > entriesAdded) entriesAdded = item.entriesAdded;
      maxDeletedId = item.maxDeletedId;
    } else if (item.kind === 'group') groups.push(new GroupEncoder(item));
    else if (item.kind === 'consumer') must(groups.at(-1), 'group').addConsumer(item);
    else must(groups.at(-1), 'group').addPending(item);
  }
  yield* [encodeLength(length), ...encodeIdParts(lastId)];
  if (revision >= HAS_COUNTERS)
    yield* [...[firstId, maxDeletedId].flatMap(encodeIdParts), encodeLength(entriesAdded)];
  yield encodeLength(groups.length);
  for (const group of groups) yield* group.encode(revision);
  if (revision >= HAS_PRODUCERS) yield* WITHOUT_PRODUCERS.map((value) => encodeLength(value));
}

function* decodeNode(reader: RdbReader): Iterable<StreamEntry> {
  const nodeKey = reader.string();
  if (nodeKey.length !== ID_BYTES) throw BAD_FORMAT;
  const masterId = readId(nodeKey);
  reader.txn?.charge(RECORD_STEPS);
  const elements = readListpack(reader);
  let position = 0;
  const next = (): Buffer => {
    position++;
    return wellFormed(elements.next().value);
  };
  const integer = (): bigint => wellFormed(parseInteger(next()));
  const take = (count: bigint): Buffer[] => {
    const taken = [next()];
    while (taken.length < count) taken.push(next());
    if (count < 1) throw BAD_FORMAT;
    return taken;
  };
  const liveAndDeleted = integer() + integer();
  const names = take(integer());
  if (integer() !== 0n) throw BAD_FORMAT;
  for (let i = 0; i < liveAndDeleted; i++) {
    const start = position;
    const flags = Number(integer());
    const id = streamId(
      BigInt.asUintN(64, idTime(masterId) + integer()),
      BigInt.asUintN(64, idSequence(masterId) + integer()),
    );
    const fields = flags & SAME_FIELDS_FLAG ? [] : take(2n * integer());
    if (flags & SAME_FIELDS_FLAG) for (const name of names) fields.push(name, next());
    if (position - start !== Number(integer())) throw BAD_FORMAT;
    if (flags & DELETED_FLAG) reader.txn?.charge(RECORD_STEPS);
    else yield { id, fields };
  }
  if (!elements.next().done) throw BAD_FORMAT;
}

/** An ID, a delivery time, a delivery count, and whether the entry has been assigned. */
const ROW_BYTES = ID_BYTES + 8 + 8 + 1;

/** A group's pending entries, until each has been assigned to a consumer or found to be released. */
class UnassignedEntries {
  readonly #rows: Buffer;
  count: number;

  constructor(reader: RdbReader) {
    this.count = reader.number();
    const rows = new ByteList();
    const row = Buffer.alloc(ROW_BYTES);
    for (let i = 0; i < this.count; i++) {
      reader.txn?.charge(PENDING_STEPS);
      row.set(reader.take(ID_BYTES));
      row.writeDoubleBE(Math.min(reader.time() ?? 0, 2 ** 52), ID_BYTES);
      row.writeBigUInt64BE(reader.uint64(), ID_BYTES + 8);
      rows.push(row);
    }
    this.#rows = rows.bytes;
  }

  /** Finds the entry by binary search, since Redis writes them in ID order. */
  assign(id: Buffer): Omit<OwnedEntry, 'consumer'> {
    const rows = this.#rows;
    const isBefore = (i: number) => id.compare(rows, i * ROW_BYTES, i * ROW_BYTES + ID_BYTES) > 0;
    const low = partitionPoint(rows.length / ROW_BYTES, isBefore);
    const row = rows.subarray(low * ROW_BYTES, (low + 1) * ROW_BYTES);
    if (!id.equals(row.subarray(0, ID_BYTES)) || row[ROW_BYTES - 1] === 1) throw BAD_FORMAT;
    row[ROW_BYTES - 1] = 1;
    this.count--;
    const deliveredAt = row.readDoubleBE(ID_BYTES);
    const deliveryCount = row.readBigUInt64BE(ID_BYTES + 8);
    return { id: readId(id), deliveredAt, deliveryCount };
  }
}

function readUniqueName(reader: RdbReader, seen: NameSet): ByteKey {
  const name = toByteKey(reader.string());
  if (seen.has(name)) throw BAD_FORMAT;
  seen.add(name);
  return name;
}

function* decodeGroup(reader: RdbReader, revision: number, name: ByteKey): Iterable<RdbStreamItem> {
  const lastDeliveredId = readIdParts(reader);
  const read = revision >= HAS_COUNTERS ? BigInt.asIntN(64, reader.uint64()) : undefined;
  const entriesRead = read !== undefined && read < 0n ? null : read;
  yield { kind: 'group', name, lastDeliveredId, entriesRead };
  const unassigned = new UnassignedEntries(reader);
  const names = new NameSet();
  for (let consumers = reader.number(); consumers > 0; consumers--) {
    const name = readUniqueName(reader, names);
    const seenAt = reader.time() ?? 0;
    const activeAt = revision >= HAS_ACTIVE_TIME ? reader.time() : seenAt;
    yield { kind: 'consumer', name, seenAt, activeAt };
    for (let left = reader.number(); left > 0; left--)
      yield { kind: 'pending', consumer: name, ...unassigned.assign(reader.take(ID_BYTES)) };
  }
  const released = revision >= HAS_RELEASED_ENTRIES ? reader.number() : 0;
  if (released !== unassigned.count) throw BAD_FORMAT;
  for (let order = 1; order <= released; order++) {
    const { id, deliveryCount } = unassigned.assign(reader.take(ID_BYTES));
    yield { kind: 'released', id, consumer: null, order, deliveryCount };
  }
}

/** Skips the settings, recent IDs and statistics of XADD's IDMP option, which rkv does not have. */
function skipProducers(reader: RdbReader): void {
  reader.uint64();
  reader.uint64();
  for (let producers = reader.number(); producers > 0; producers--) {
    reader.skippedProducers++;
    reader.txn?.charge(PENDING_STEPS);
    reader.string();
    for (let left = reader.number(); left > 0; left--) {
      reader.txn?.charge(PENDING_STEPS);
      reader.string();
      readIdParts(reader);
    }
  }
  reader.uint64();
  reader.uint64();
}

/**
 * @param revision - The revision of Redis's stream format, from 1 to 5.
 * @throws {CommandError} `BAD_FORMAT`.
 */
export function* decodeStream(reader: RdbReader, revision: number): Iterable<RdbStreamItem> {
  let length = 0;
  let topId = 0n;
  for (let nodes = reader.number(); nodes > 0; nodes--)
    for (const { id, fields } of decodeNode(reader)) {
      if (id <= topId) throw BAD_FORMAT;
      topId = id;
      length++;
      yield { kind: 'entry', id, fields };
    }
  if (reader.number() !== length) throw BAD_FORMAT;
  const lastId = readIdParts(reader);
  const hasCounters = revision >= HAS_COUNTERS;
  // The first ID is already known from the entries.
  if (hasCounters) readIdParts(reader);
  const maxDeletedId = hasCounters ? readIdParts(reader) : 0n;
  const entriesAdded = hasCounters ? reader.uint64() : BigInt(length);
  if (lastId < topId || lastId < maxDeletedId || entriesAdded < length) throw BAD_FORMAT;
  yield { kind: 'counters', lastId, maxDeletedId, entriesAdded };
  const names = new NameSet();
  for (let groups = reader.number(); groups > 0; groups--)
    yield* decodeGroup(reader, revision, readUniqueName(reader, names));
  if (revision >= HAS_PRODUCERS) skipProducers(reader);
}

/**
 * DUMP and RESTORE of streams, in Redis's RDB format. Entries are grouped into listpack nodes. Each
 * node starts with a master entry, and its entries store their IDs relative to the node's.
 */
import { must } from '../../common/assert.js';
import { fromByteKey, toByteKey } from '../../common/bytes.js';
import { parseInteger } from '../../common/decimal.js';
import { mapKey } from '../../common/map-key.js';
import { BAD_FORMAT } from '../txn/errors.js';
import { STREAM, type Txn } from '../txn/txn.js';
import { encodeListpack } from '../values/listpack.js';
import { encodeLength, encodeString, type RdbReader } from '../values/rdb-strings.js';
import { readListpack } from './rdb-items.js';
import { NODE_ENTRIES, Stream, type StreamEntry } from './stream.js';
import { ConsumerGroup, mapGroupTimes } from './stream-group.js';
import {
  encodeId,
  ID_BYTES,
  idSequence,
  idTime,
  readId,
  type StreamId,
  streamId,
} from './stream-id.js';
import type { ValueType } from './value-type.js';

/** Redis 5. */
const LISTPACKS = 15;
/** Redis 7.0 added the counters that a group's lag is computed from. */
const LISTPACKS_2 = 19;
/** Redis 7.2 added the active time of consumers. */
const LISTPACKS_3 = 21;
const RDB_VERSION = 11;

const DELETED_FLAG = 1;
const SAME_FIELDS_FLAG = 2;
const LISTPACK_ITEM_STEPS = 60;
/** Parsing a node or a deleted entry, neither of which is charged as a write. */
const RECORD_STEPS = 200;

function valid<T>(value: T | null | undefined): T {
  if (value === null || value === undefined) throw BAD_FORMAT;
  return value;
}

const encodeIdParts = (id: StreamId): Buffer[] => [
  encodeLength(idTime(id)),
  encodeLength(idSequence(id)),
];
const readIdParts = (reader: RdbReader): StreamId =>
  streamId(valid(reader.uint64()), valid(reader.uint64()));
const readRawId = (reader: RdbReader): StreamId => readId(valid(reader.take(ID_BYTES)));

function encodeTime(txn: Txn, time: number | null): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64LE(BigInt(time === null ? -1 : time + txn.wallOffsetMs));
  return bytes;
}

function readTime(txn: Txn, reader: RdbReader): number | null {
  const time = Number(valid(reader.take(8)).readBigInt64LE());
  return time < 0 ? null : Math.min(time, 2 ** 52) - txn.wallOffsetMs;
}

function* dumpNode(txn: Txn, entries: readonly StreamEntry[]): Iterable<Uint8Array> {
  const master = must(entries[0], 'first entry');
  const names = master.fields.filter((_, i) => i % 2 === 0);
  const items = entries.flatMap(({ id, fields }) => {
    txn.charge((fields.length + 5) * LISTPACK_ITEM_STEPS);
    const hasSameFields =
      fields.length === master.fields.length &&
      names.every((name, i) => Buffer.compare(name, fields[2 * i] as Uint8Array) === 0);
    const body = hasSameFields
      ? fields.filter((_, i) => i % 2 === 1)
      : [fields.length / 2, ...fields];
    const head = [
      hasSameFields ? SAME_FIELDS_FLAG : 0,
      BigInt.asIntN(64, idTime(id) - idTime(master.id)),
      BigInt.asIntN(64, idSequence(id) - idSequence(master.id)),
    ];
    return [...head, ...body, head.length + body.length];
  });
  yield* encodeString(encodeId(master.id));
  yield* encodeString(encodeListpack([entries.length, 0, names.length, ...names, 0, ...items]));
}

function* dumpGroup(txn: Txn, group: ConsumerGroup): Iterable<Uint8Array> {
  yield* encodeString(fromByteKey(group.name));
  yield* encodeIdParts(group.lastDeliveredId);
  yield encodeLength(BigInt.asUintN(64, group.entriesRead ?? -1n));
  yield encodeLength(group.pendingCount);
  const consumers = group.consumers();
  const idsByConsumer = new Map(consumers.map(({ name }) => [mapKey(name), [] as Buffer[]]));
  for (const { id, consumer, deliveredAt, deliveryCount } of group.pendingEntries({})) {
    yield* [
      encodeId(id),
      encodeTime(txn, deliveredAt),
      encodeLength(BigInt.asUintN(64, deliveryCount)),
    ];
    idsByConsumer.get(mapKey(consumer))?.push(encodeId(id));
  }
  yield encodeLength(consumers.length);
  for (const { name, seenAt, activeAt, pendingCount } of consumers) {
    yield* encodeString(fromByteKey(name));
    yield* [encodeTime(txn, seenAt), encodeTime(txn, activeAt), encodeLength(pendingCount)];
    yield* idsByConsumer.get(mapKey(name)) ?? [];
  }
}

function* dumpStream(txn: Txn, stream: Stream): Iterable<Uint8Array> {
  const entries = stream.entries();
  const groups = ConsumerGroup.all(stream);
  yield Buffer.of(LISTPACKS_3);
  yield encodeLength(Math.ceil(entries.length / NODE_ENTRIES));
  for (let i = 0; i < entries.length; i += NODE_ENTRIES)
    yield* dumpNode(txn, entries.slice(i, i + NODE_ENTRIES));
  yield encodeLength(stream.length);
  yield* [stream.lastId, stream.firstId, stream.maxDeletedId].flatMap(encodeIdParts);
  yield encodeLength(stream.entriesAdded);
  yield encodeLength(groups.length);
  for (const group of groups) yield* dumpGroup(txn, group);
}

function restoreNode(txn: Txn, stream: Stream, reader: RdbReader): void {
  const nodeKey = valid(reader.string());
  if (nodeKey.length !== ID_BYTES) throw BAD_FORMAT;
  const masterId = readId(nodeKey);
  txn.charge(RECORD_STEPS);
  const items = readListpack(txn, reader);
  let position = 0;
  const next = (): Buffer => valid(items[position++]);
  const integer = (): bigint => valid(parseInteger(next()));
  const take = (count: bigint): Buffer[] => {
    if (count < 1 || count > items.length - position) throw BAD_FORMAT;
    return Array.from({ length: Number(count) }, next);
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
    const fields =
      flags & SAME_FIELDS_FLAG ? names.flatMap((name) => [name, next()]) : take(2n * integer());
    if (position - start !== Number(integer())) throw BAD_FORMAT;
    if (flags & DELETED_FLAG) {
      txn.charge(RECORD_STEPS);
      continue;
    }
    if (id <= stream.lastId) throw BAD_FORMAT;
    stream.append(id, fields);
  }
  if (position !== items.length) throw BAD_FORMAT;
}

function restoreGroup(txn: Txn, stream: Stream, rdbType: number, reader: RdbReader): void {
  const groupName = toByteKey(valid(reader.string()));
  if (ConsumerGroup.open(stream, groupName) !== null) throw BAD_FORMAT;
  const group = ConsumerGroup.create(stream, groupName);
  group.lastDeliveredId = readIdParts(reader);
  group.entriesRead =
    rdbType === LISTPACKS ? stream.entriesAddedUpTo(group.lastDeliveredId) : valid(reader.uint64());
  // Keyed by text: V8 hashes only the low 64 bits of a bigint, which most IDs have in common.
  const unassigned = new Map<string, { deliveredAt: number; deliveryCount: bigint }>();
  const pendingCount = valid(reader.number());
  txn.charge(pendingCount * LISTPACK_ITEM_STEPS);
  for (let i = 0; i < pendingCount; i++) {
    unassigned.set(String(readRawId(reader)), {
      deliveredAt: readTime(txn, reader) ?? 0,
      deliveryCount: valid(reader.uint64()),
    });
  }
  for (let consumers = valid(reader.number()); consumers > 0; consumers--) {
    const name = toByteKey(valid(reader.string()));
    if (group.consumer(name) !== null) throw BAD_FORMAT;
    const consumer = group.ensureConsumer(name, readTime(txn, reader) ?? 0);
    consumer.activeAt = rdbType === LISTPACKS_3 ? readTime(txn, reader) : consumer.seenAt;
    for (let owned = valid(reader.number()); owned > 0; owned--) {
      const id = readRawId(reader);
      group.putPending({ ...valid(unassigned.get(String(id))), id, consumer: name });
      unassigned.delete(String(id));
    }
  }
  if (group.pendingCount !== pendingCount) throw BAD_FORMAT;
  group.save();
}

export const STREAM_TYPE: ValueType = {
  code: STREAM,
  rdbTypes: [LISTPACKS, LISTPACKS_2, LISTPACKS_3],
  encoding: () => 'stream',
  mapElementTimes: mapGroupTimes,
  dump: (txn, key) => ({
    chunks: [...dumpStream(txn, must(Stream.open(txn, key), 'stream'))],
    rdbVersion: RDB_VERSION,
  }),
  restore(txn, key, rdbType, reader) {
    const stream = Stream.create(txn, key);
    for (let nodes = valid(reader.number()); nodes > 0; nodes--) restoreNode(txn, stream, reader);
    if (reader.number() !== stream.length) throw BAD_FORMAT;
    const lastId = readIdParts(reader);
    if (lastId < stream.lastId) throw BAD_FORMAT;
    stream.lastId = lastId;
    if (rdbType !== LISTPACKS) {
      // The first ID is already known from the entries.
      readIdParts(reader);
      stream.maxDeletedId = readIdParts(reader);
      stream.entriesAdded = valid(reader.uint64());
    }
    stream.save();
    for (let groups = valid(reader.number()); groups > 0; groups--)
      restoreGroup(txn, stream, rdbType, reader);
  },
};

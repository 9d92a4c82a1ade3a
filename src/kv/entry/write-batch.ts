/** Encoding of write batches. */

import { type ByteReader, type ByteWriter, MalformedRecord } from '../../common/byte-codec.js';
import { EMPTY_BYTES, type Patch } from '../../common/bytes.js';
import { type EpochMs, epochMs, revision } from '../../common/ids.js';
import { replyBytes } from '../../common/reply.js';
import type { KeyMeta } from '../../storage/store/types.js';
import { readRecorded, writeReply } from './reply.js';
import { RequestIdReader, RequestIdWriter } from './request-ids.js';
import type {
  BucketReply,
  CollectionWrite,
  DatabaseClear,
  KeyWrite,
  LockTableChange,
  WatchRegistration,
  WriteBatch,
} from './types.js';

// Flags of a batch.
const HAS_REQUEST_ID = 1;
const HAS_STEP = 2;
const HAS_WATCH = 4;
const HAS_WATCH_USER = 8;

// Flags of a key write.
const PATCHED = 1;
const COLLECTION = 2;
const ELEMENTS_MOVED = 4;
const WAS_ABSENT = 8;
const HAS_PREVIOUS = 16;

// Operations on an element.
const DELETE = 0;
const UPDATE = 1;
const INSERT = 2;

/** Returns an upper bound on the encoded size of a batch. */
export function batchBytes({ replies, writes, clears, step, watch }: WriteBatch): number {
  let bytes = 64 + 4 * clears.length;
  if (step !== undefined)
    for (const { key, value } of step.lockWrites) bytes += 16 + key.length + (value?.length ?? 0);
  if (watch !== undefined)
    bytes += watch.selectors.reduce((sum, { length }) => sum + 4 + length, 0);
  for (const { reply } of replies) bytes += 32 + replyBytes(reply);
  for (const { key, value, patches, collection, previous } of writes) {
    bytes += 20 + key.length + (previous ? 48 : 0);
    if (patches === null) bytes += value.length;
    else for (const patch of patches) bytes += 8 + patch.bytes.length;
    if (collection === null) continue;
    bytes += 56 + (collection.stats.origin?.key.length ?? 0);
    for (const element of collection.elements)
      bytes += 8 + element.name.length + (element.value?.length ?? 0);
  }
  return bytes;
}

export function writeBatches(out: ByteWriter, batches: readonly WriteBatch[]): void {
  const requestIds = new RequestIdWriter(out);
  out.varint(batches.length);
  for (const batch of batches) {
    out.byte(
      (batch.requestId ? HAS_REQUEST_ID : 0) |
        (batch.step ? HAS_STEP : 0) |
        (batch.watch ? HAS_WATCH : 0) |
        (batch.watch?.user === undefined ? 0 : HAS_WATCH_USER),
    );
    if (batch.requestId !== null) requestIds.write(batch.requestId);
    out.varint(batch.replies.length);
    for (const { bucket, reply } of batch.replies) {
      out.byte(bucket);
      writeReply(out, reply);
    }
    out.varint(batch.revision);
    out.varint(batch.writes.length);
    for (const write of batch.writes) writeKey(out, write);
    out.varint(batch.clears.length);
    for (const { first, last, database } of batch.clears) {
      out.byte(first);
      out.byte(last);
      out.optionalVarint(database);
    }
    if (batch.step !== undefined) writeStep(out, batch.step);
    if (batch.watch !== undefined) writeWatch(out, batch.watch);
  }
}

export function readBatches(reader: ByteReader): WriteBatch[] {
  const requestIds = new RequestIdReader(reader);
  return reader.list(() => {
    const flags = reader.byte();
    if (flags > (HAS_REQUEST_ID | HAS_STEP | HAS_WATCH | HAS_WATCH_USER))
      throw new MalformedRecord(`batch flags ${flags}`);
    const batch = {
      requestId: flags & HAS_REQUEST_ID ? requestIds.read() : null,
      replies: reader.list(readBucketReply),
      revision: revision(reader.varint()),
      writes: reader.list(readKey),
      clears: reader.list(readClear),
    };
    const withStep = flags & HAS_STEP ? { ...batch, step: readStep(reader) } : batch;
    return flags & HAS_WATCH ? { ...withStep, watch: readWatch(reader, flags) } : withStep;
  });
}

function writeStep(out: ByteWriter, { keyRevision, lockWrites }: LockTableChange): void {
  out.varint(keyRevision);
  out.varint(lockWrites.length);
  for (const { bucket, key, value } of lockWrites) {
    out.byte(bucket);
    out.text(key);
    out.flag(value !== null);
    if (value !== null) out.bytes(value);
  }
}

const readStep = (reader: ByteReader): LockTableChange => ({
  keyRevision: revision(reader.varint()),
  lockWrites: reader.list(() => ({
    bucket: reader.byte(),
    key: reader.text(),
    value: reader.flag() ? reader.bytes() : null,
  })),
});

function writeWatch(out: ByteWriter, { expiresAt, selectors, user }: WatchRegistration): void {
  out.varint(expiresAt);
  out.varint(selectors.length);
  for (const selector of selectors) out.text(selector);
  if (user !== undefined) out.text(user);
}

const readWatch = (reader: ByteReader, flags: number): WatchRegistration => ({
  expiresAt: epochMs(reader.varint()),
  selectors: reader.list(() => reader.text()),
  ...(flags & HAS_WATCH_USER ? { user: reader.text() } : {}),
});

const readTime = (reader: ByteReader): EpochMs | null =>
  reader.flag() ? epochMs(reader.varint()) : null;

const readBucketReply = (reader: ByteReader): BucketReply => ({
  bucket: reader.byte(),
  reply: readRecorded(reader),
});

const readClear = (reader: ByteReader): DatabaseClear => ({
  first: reader.byte(),
  last: reader.byte(),
  database: reader.optionalVarint(),
});

const readPatch = (reader: ByteReader): Patch => ({
  offset: reader.varint(),
  bytes: reader.bytes(),
});

function writeKey(out: ByteWriter, write: KeyWrite): void {
  const { patches, collection, elementsMoved, previous } = write;
  out.byte(
    (patches ? PATCHED : 0) |
      (collection ? COLLECTION : 0) |
      (elementsMoved ? ELEMENTS_MOVED : 0) |
      (previous === null ? WAS_ABSENT : 0) |
      (previous ? HAS_PREVIOUS : 0),
  );
  out.byte(write.bucket);
  out.byte(write.database);
  out.text(write.key);
  out.byte(write.type);
  out.optionalVarint(write.expiresAt);
  if (patches === null) out.bytes(write.value);
  else {
    out.varint(patches.length);
    for (const { offset, bytes } of patches) {
      out.varint(offset);
      out.bytes(bytes);
    }
  }
  if (collection !== null) writeCollection(out, collection);
  if (previous) writePrevious(out, previous);
}

function writePrevious(out: ByteWriter, meta: KeyMeta): void {
  out.byte(meta.type);
  out.byte(meta.flags);
  out.varint(meta.revision);
  out.varint(meta.created);
  out.optionalVarint(meta.expiresAt);
  out.varint(meta.size);
  out.varint(meta.crc);
}

function readPrevious(reader: ByteReader, flags: number): KeyWrite['previous'] {
  if ((flags & HAS_PREVIOUS) === 0) return flags & WAS_ABSENT ? null : undefined;
  return {
    type: reader.byte(),
    flags: reader.byte(),
    revision: revision(reader.varint()),
    created: revision(reader.varint()),
    expiresAt: readTime(reader),
    generation: 0,
    size: reader.varint(),
    crc: reader.varint(),
    stats: null,
  };
}

function readKey(reader: ByteReader): KeyWrite {
  const flags = reader.byte();
  if (flags > (PATCHED | COLLECTION | ELEMENTS_MOVED | HAS_PREVIOUS))
    throw new MalformedRecord(`key write flags ${flags}`);
  return {
    bucket: reader.byte(),
    database: reader.byte(),
    key: reader.text(),
    type: reader.byte(),
    expiresAt: readTime(reader),
    value: flags & PATCHED ? EMPTY_BYTES : reader.bytes(),
    patches: flags & PATCHED ? reader.list(readPatch) : null,
    collection: flags & COLLECTION ? readCollection(reader) : null,
    elementsMoved: (flags & ELEMENTS_MOVED) !== 0,
    previous: readPrevious(reader, flags),
  };
}

function writeCollection(out: ByteWriter, { generation, stats, elements }: CollectionWrite): void {
  out.varint(generation);
  out.varint(stats.records);
  out.varint(stats.bytes);
  out.varint(stats.digest);
  out.optionalVarint(stats.nextElementExpiry);
  out.optionalVarint(stats.origin?.database ?? null);
  if (stats.origin !== undefined) out.text(stats.origin.key);
  out.varint(elements.length);
  for (const { name, value, isNew } of elements) {
    out.text(name);
    if (value === null) out.byte(DELETE);
    else {
      out.byte(isNew ? INSERT : UPDATE);
      out.bytes(value);
    }
  }
}

function readCollection(reader: ByteReader): CollectionWrite {
  const generation = reader.varint();
  const totals = {
    records: reader.varint(),
    bytes: reader.varint(),
    digest: reader.varint(),
    nextElementExpiry: readTime(reader),
  };
  const stats = reader.flag()
    ? { ...totals, origin: { database: reader.varint(), key: reader.text() } }
    : totals;
  return { generation, stats, elements: reader.list(readElement) };
}

function readElement(reader: ByteReader): CollectionWrite['elements'][number] {
  const name = reader.text();
  const operation = reader.byte();
  if (operation > INSERT) throw new MalformedRecord(`element operation ${operation}`);
  return { name, value: operation === DELETE ? null : reader.bytes(), isNew: operation === INSERT };
}

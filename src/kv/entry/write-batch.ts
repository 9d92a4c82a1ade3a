/** Encoding of write batches. */

import { replyBytes } from '../../api/reply.js';
import { type ByteReader, type ByteWriter, MalformedRecord } from '../../common/byte-codec.js';
import { EMPTY_BYTES, type Patch } from '../../common/bytes.js';
import { epochMs } from '../../common/time.js';
import { revision } from '../../shard/ids.js';
import {
  byte,
  bytes,
  double,
  flag,
  list,
  nullable,
  oneOf,
  optional,
  struct,
  text,
  uint,
  union,
} from '../../storage/layout.js';
import { TREE_ID_BYTES } from '../../storage/store/encoding/keys.js';
import type { KeyMeta, KeyRef } from '../../storage/store/types.js';
import { editBytes, patchBytes, readEdit, writeEdits } from './edits.js';
import { CHUNK, type ChunkId, chunkBytes, INTENT, intentBytes } from './intent.js';
import { readTime } from './mutation.js';
import { readRecorded, writeReply } from './reply.js';
import { readRequestId, writeRequestId } from './request-ids.js';
import type {
  BucketReply,
  DatabaseClear,
  ExtraEffects,
  KeyWrite,
  LockChange,
  RestoreMarker,
  TreeWrite,
  WatchRegistration,
  WriteBatch,
} from './types.js';

// Flags of a batch.
const HAS_REQUEST_ID = 1;
const HAS_EXTRA = 2;
const HAS_WATCH = 4;
const OMITS_INTENT_DATA = 8;
const HAS_FLUSH_ID = 16;
const OMITS_CHUNK_DATA = 32;

// Flags of a key write.
const PATCHED = 1;
const HAS_TREE = 2;
const TREE_MOVED = 4;
const WAS_ABSENT = 8;
const HAS_PREVIOUS = 16;
const REMOVES_EXPIRED = 32;
const PARTIAL = 64;

// The base of a tree write.
const SAME_KEY = 0;
const OTHER_KEY = 1;
const NEW_TREE = 2;

const PATCHES = list(struct<Patch>({ offset: uint(), bytes }));
export const CLEARS = list(
  struct<DatabaseClear>({ first: byte, last: byte, database: nullable(uint()) }),
);

const RESOLVE = { id: text, buckets: list(byte) };

/** The order of the kinds and of their fields is persisted. Only append. */
const LOCK_CHANGE = union<LockChange, 'kind'>('kind', {
  intent: { intent: INTENT },
  commit: RESOLVE,
  abort: RESOLVE,
  forget: { id: text },
  restore: {
    bucket: byte,
    marker: struct<RestoreMarker>({
      id: uint(),
      hasEnded: flag,
      importPhase: oneOf('import phase', [undefined, 'following', 'copying']),
      loadedChunks: uint(),
      timeShiftMs: double,
    }),
  },
  chunk: { chunk: CHUNK },
  'end-chunk': { id: text, sequence: uint() },
});

const EXTRA = struct<ExtraEffects>({ keyRevision: uint(revision), changes: list(LOCK_CHANGE) });

const CHUNK_ID = struct<ChunkId>({ id: text, sequence: uint() });

const WATCH = struct<WatchRegistration>({
  expiresAt: uint(epochMs),
  selectors: list(text),
  user: optional(text),
});

/** Returns an upper bound on the encoded size of a batch. It includes any data that the encoding omits. */
export function batchBytes(batch: WriteBatch): number {
  const { replies, writes, clears, flushId, extra, watch, chunk } = batch;
  let size = 64 + 4 * clears.length + (flushId?.length ?? 0) + (chunk?.id.length ?? 0);
  if (extra !== undefined) for (const change of extra.changes) size += changeBytes(change);
  if (watch !== undefined) size += watch.selectors.reduce((sum, { length }) => sum + 4 + length, 0);
  for (const { reply } of replies) size += 32 + replyBytes(reply);
  for (const { key, value, patches, tree, previous, expiredRevision } of writes) {
    size += 20 + key.length + (previous ? 48 : 0) + (expiredRevision === undefined ? 0 : 8);
    size += patches === null ? value.length : patchBytes(patches);
    if (tree === null) continue;
    const { base, edits } = tree;
    const isRenamed = base.kind === 'key' && base.ref.key !== key;
    size += 40 + editBytes(edits) + (isRenamed ? base.ref.key.length : 0);
  }
  return size;
}

export function writeBatches(out: ByteWriter, batches: readonly WriteBatch[]): void {
  const sessions = new Map<string, number>();
  out.varint(batches.length);
  for (const batch of batches) {
    const omitsData = batch.intentData !== undefined;
    out.byte(
      (batch.requestId ? HAS_REQUEST_ID : 0) |
        (omitsData ? OMITS_INTENT_DATA : 0) |
        (batch.chunk ? OMITS_CHUNK_DATA : 0) |
        (batch.extra ? HAS_EXTRA : 0) |
        (batch.watch ? HAS_WATCH : 0) |
        (batch.flushId === undefined ? 0 : HAS_FLUSH_ID),
    );
    if (batch.requestId !== null) writeRequestId(out, batch.requestId, sessions);
    const replies = omitsData ? [] : batch.replies;
    out.varint(replies.length);
    for (const { bucket, reply } of replies) {
      out.byte(bucket);
      writeReply(out, reply);
    }
    out.varint(batch.revision);
    out.varint(batch.writes.length);
    const omit = omitsData || batch.chunk ? 'data' : 'nothing';
    for (const write of batch.writes) writeKey(out, write, omit);
    CLEARS.write(out, batch.clears);
    if (batch.flushId !== undefined) out.text(batch.flushId);
    if (batch.extra !== undefined) EXTRA.write(out, batch.extra);
    if (batch.watch !== undefined) WATCH.write(out, batch.watch);
    if (batch.chunk !== undefined) CHUNK_ID.write(out, batch.chunk);
  }
}

export function readBatches(reader: ByteReader): readonly WriteBatch[] {
  const sessions: string[] = [];
  return reader.list(() => {
    const flags = reader.byte();
    if (flags >= 2 * OMITS_CHUNK_DATA) throw new MalformedRecord(`batch flags ${flags}`);
    return {
      requestId: flags & HAS_REQUEST_ID ? readRequestId(reader, sessions) : null,
      replies: reader.list(readBucketReply),
      revision: revision(reader.varint()),
      writes: reader.list(readKey),
      clears: CLEARS.read(reader),
      flushId: flags & HAS_FLUSH_ID ? reader.text() : undefined,
      extra: flags & HAS_EXTRA ? EXTRA.read(reader) : undefined,
      watch: flags & HAS_WATCH ? WATCH.read(reader) : undefined,
      intentData: flags & OMITS_INTENT_DATA ? 'omitted' : undefined,
      chunk: flags & OMITS_CHUNK_DATA ? { ...CHUNK_ID.read(reader), data: 'omitted' } : undefined,
    };
  });
}

function changeBytes(change: LockChange): number {
  if (change.kind === 'intent') return intentBytes(change.intent);
  if (change.kind === 'restore') return 32;
  if (change.kind === 'chunk') return chunkBytes(change.chunk);
  return 16 + change.id.length + ('buckets' in change ? change.buckets.length : 0);
}

const readBucketReply = (reader: ByteReader): BucketReply => ({
  bucket: reader.byte(),
  reply: readRecorded(reader),
});

/**
 * @param omit - `data` is what an intent or a chunk has logged. `revisions` are the fields that describe
 *   the key's previous record, which are wrong in any other store.
 */
export function writeKey(
  out: ByteWriter,
  write: KeyWrite,
  omit: 'nothing' | 'data' | 'revisions',
): void {
  const { patches, tree, treeMoved } = write;
  const omitsData = omit === 'data';
  const previous = omit === 'revisions' ? undefined : write.previous;
  const expiredRevision = omit === 'revisions' ? undefined : write.expiredRevision;
  out.byte(
    (patches ? PATCHED : 0) |
      (tree ? HAS_TREE : 0) |
      (tree?.isPartial ? PARTIAL : 0) |
      (treeMoved ? TREE_MOVED : 0) |
      (previous === null ? WAS_ABSENT : 0) |
      (previous ? HAS_PREVIOUS : 0) |
      (expiredRevision === undefined ? 0 : REMOVES_EXPIRED),
  );
  out.byte(write.bucket);
  out.byte(write.database);
  out.text(write.key);
  out.byte(write.type);
  out.optionalVarint(write.expiresAt);
  if (patches === null) out.bytes(omitsData && tree === null ? EMPTY_BYTES : write.value);
  else PATCHES.write(out, patches);
  if (tree !== null) writeTree(out, write, tree, omitsData);
  if (previous) writePrevious(out, previous);
  if (expiredRevision !== undefined) out.varint(expiredRevision);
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
    size: reader.varint(),
    crc: reader.varint(),
    tree: null,
  };
}

/** @throws {MalformedRecord} */
export function readKey(reader: ByteReader): KeyWrite {
  const flags = reader.byte();
  if (flags > (PATCHED | HAS_TREE | TREE_MOVED | HAS_PREVIOUS | REMOVES_EXPIRED | PARTIAL))
    throw new MalformedRecord(`key write flags ${flags}`);
  const ref = { bucket: reader.byte(), database: reader.byte(), key: reader.text() };
  return {
    bucket: ref.bucket,
    database: ref.database,
    key: ref.key,
    type: reader.byte(),
    expiresAt: readTime(reader),
    value: flags & PATCHED ? EMPTY_BYTES : reader.bytes(),
    patches: flags & PATCHED ? PATCHES.read(reader) : null,
    tree: flags & HAS_TREE ? readTree(reader, ref, flags) : null,
    treeMoved: (flags & TREE_MOVED) !== 0,
    previous: readPrevious(reader, flags),
    expiredRevision: flags & REMOVES_EXPIRED ? revision(reader.varint()) : undefined,
  };
}

function writeTree(out: ByteWriter, own: KeyRef, tree: TreeWrite, omitsData: boolean): void {
  const { base } = tree;
  if (base.kind === 'new') {
    out.byte(NEW_TREE);
    out.latin1(base.id);
    out.varint(base.leafBytes);
  } else if (base.ref.key === own.key) {
    out.byte(SAME_KEY);
    out.byte(base.ref.database);
  } else {
    out.byte(OTHER_KEY);
    out.byte(base.ref.database);
    out.text(base.ref.key);
  }
  out.optionalVarint(tree.nextElementExpiry);
  out.optionalVarint(tree.stringLength);
  writeEdits(out, omitsData ? [] : tree.edits);
}

function readBase(reader: ByteReader, { bucket, key }: KeyRef): TreeWrite['base'] {
  const kind = reader.byte();
  if (kind > NEW_TREE) throw new MalformedRecord(`tree base ${kind}`);
  if (kind === NEW_TREE)
    return { kind: 'new', id: reader.latin1(TREE_ID_BYTES), leafBytes: reader.varint() };
  const database = reader.byte();
  return { kind: 'key', ref: { bucket, database, key: kind === SAME_KEY ? key : reader.text() } };
}

const readTree = (reader: ByteReader, own: KeyRef, flags: number): TreeWrite => ({
  base: readBase(reader, own),
  nextElementExpiry: readTime(reader),
  stringLength: reader.optionalVarint(),
  edits: reader.list(readEdit),
  isPartial: flags & PARTIAL ? true : undefined,
});

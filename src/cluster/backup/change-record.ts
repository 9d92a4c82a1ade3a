/**
 * The change record of a log entry, and its encoding. Archives store these bytes, so any change to
 * them, or to the encoding of key writes and cells, needs a new segment format.
 *
 * @see docs/internals/archive.md#the-change-feed
 */

import { ByteReader, ByteWriter } from '../../common/byte-codec.js';
import type { DatabaseClear, KeyWrite, WriteBatch } from '../../kv/entry/types.js';
import { CLEARS, readKey, writeKey } from '../../kv/entry/write-batch.js';
import type { LockTable } from '../../kv/locks/lock-table.js';
import { type BucketRange, hasAllBuckets } from '../../shard/descriptor.js';
import type { RevisionSpan } from './position.js';
import { isBackedUp } from './read-chunks.js';

/** What the archiver needs to know of a batch. */
export interface BatchSummary {
  /** Whether the state after the batch can be restored. */
  readonly endsAtPoint: boolean;
  readonly clears: readonly DatabaseClear[];
  /** Set for FLUSHDB and FLUSHALL. The parts of one request in different shards have the same value. */
  readonly flushId: string | null;
}

export interface ChangeBatch extends BatchSummary {
  readonly writes: readonly KeyWrite[];
}

export interface RecordHeader extends RevisionSpan {
  /** The entry's timestamp, in milliseconds of cluster time. */
  readonly time: number;
}

/** A record whose batches have not been decoded. The buffers are views into the input. */
export interface ChangeRecord extends RecordHeader {
  /** The whole record. */
  readonly bytes: Buffer;
  readonly body: Buffer;
}

// Flags of a batch.
const ENDS_AT_POINT = 1;
const HAS_CLEARS = 2;
const IS_FLUSH = 4;

const LENGTH_BYTES = 4;
const NONE: readonly never[] = [];
const BARE_POINT: ChangeBatch = { endsAtPoint: true, clears: NONE, flushId: null, writes: NONE };

/** Whether a transaction may have applied some of its writes, but not all. */
function hasUnappliedWrites({ intents, chunks }: LockTable): boolean {
  for (const [id, parts] of intents)
    for (const { state, keys, flushes } of parts)
      if (state === 'prepared' && (keys.length > 0 || flushes !== undefined || chunks.has(id)))
        return true;
  return false;
}

/**
 * Selects what an archive needs of an entry's batches, and finds the points among them.
 *
 * @param locks - The shard's lock table after the entry.
 * @see docs/internals/archive.md#points
 */
export function toChangeBatches(
  batches: readonly WriteBatch[],
  range: BucketRange,
  locks: LockTable,
): ChangeBatch[] {
  const isOnlyShard = hasAllBuckets(range);
  const entryEndsAtPoint =
    isOnlyShard && !hasUnappliedWrites(locks) && locks.findOpenRestore(range) === undefined;
  const changesLocks = batches.some(({ extra }) => extra !== undefined && extra.changes.length > 0);
  const endsAtPoint = entryEndsAtPoint && !changesLocks;
  const changes: ChangeBatch[] = [];
  for (const batch of batches) {
    const { requestId, clears, extra, writes: allWrites } = batch;
    const writes = allWrites.every(isBackedUp) ? allWrites : allWrites.filter(isBackedUp);
    if (writes.length + clears.length === 0) continue;
    // The clears of a restore or of a transaction have extra effects.
    const isDirectFlush = clears.length > 0 && extra === undefined;
    // In the only shard, such a flush waits for all intents, so no transaction is partly applied before it.
    if (isDirectFlush && isOnlyShard) changes.push(BARE_POINT);
    const flushId =
      batch.flushId ?? (isDirectFlush ? `${requestId?.session} ${requestId?.sequence}` : null);
    changes.push({ endsAtPoint, clears, flushId, writes });
  }
  if (entryEndsAtPoint && changesLocks) changes.push(BARE_POINT);
  return changes;
}

const out = new ByteWriter();

/** Returns a view that is valid until the next call. */
export function encodeRecord(header: RecordHeader, batches: readonly ChangeBatch[]): Buffer {
  out.reset();
  out.advance(LENGTH_BYTES);
  out.byte(header.first);
  out.byte(header.last);
  out.varint(header.from);
  out.varint(header.to - header.from);
  out.varint(header.time);
  // The summaries come first, so that the archiver need not decode any write.
  out.varint(batches.length);
  for (const { endsAtPoint, clears, flushId } of batches) {
    out.byte(
      (endsAtPoint ? ENDS_AT_POINT : 0) |
        (clears.length > 0 ? HAS_CLEARS : 0) |
        (flushId === null ? 0 : IS_FLUSH),
    );
    if (clears.length > 0) CLEARS.write(out, clears);
    if (flushId !== null) out.text(flushId);
  }
  for (const { writes } of batches) {
    out.varint(writes.length);
    for (const write of writes) writeKey(out, write, 'revisions');
  }
  out.buffer.writeUInt32BE(out.offset - LENGTH_BYTES);
  return out.buffer.subarray(0, out.offset);
}

/** @throws {MalformedRecord} */
export function readRecord(reader: ByteReader): ChangeRecord {
  const { buffer } = reader;
  const start = reader.advance(LENGTH_BYTES);
  const end = reader.offset + buffer.readUInt32BE(start);
  const first = reader.byte();
  const last = reader.byte();
  const from = reader.varint();
  const to = from + reader.varint();
  const time = reader.varint();
  const body = buffer.subarray(reader.advance(Math.max(0, end - reader.offset)), end);
  return { first, last, from, to, time, body, bytes: buffer.subarray(start, end) };
}

/** Yields concatenated records. Throws `MalformedRecord`. */
export function* readRecords(bytes: Uint8Array): Generator<ChangeRecord, void> {
  const reader = new ByteReader(bytes);
  while (reader.remaining > 0) yield readRecord(reader);
}

function readSummary(reader: ByteReader): BatchSummary {
  const flags = reader.byte();
  return {
    endsAtPoint: (flags & ENDS_AT_POINT) !== 0,
    clears: flags & HAS_CLEARS ? CLEARS.read(reader) : NONE,
    flushId: flags & IS_FLUSH ? reader.text() : null,
  };
}

/** @throws {MalformedRecord} */
export const decodeSummaries = ({ body }: ChangeRecord): BatchSummary[] =>
  new ByteReader(body).list(readSummary);

/** Values are views into the record. Throws `MalformedRecord`. */
export function decodeBatches({ body }: ChangeRecord): ChangeBatch[] {
  const reader = new ByteReader(body);
  const batches = reader.list(readSummary).map(({ endsAtPoint, clears, flushId }) => {
    return { endsAtPoint, clears, flushId, writes: reader.list(readKey) };
  });
  reader.end();
  return batches;
}

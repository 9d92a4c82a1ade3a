/**
 * Internal encoding of replies, used in session records, write batches and forwarded responses: a
 * version byte, then a tagged value. Decoded byte strings are views into the input.
 */

import {
  type ChannelMessage,
  doubleReply,
  errorReply,
  fixedDoubleReply,
  isArrayReply,
  isGroupResult,
  isOmitted,
  isResult,
  type KeyReport,
  MAX_REPLY_DEPTH,
  NULL_ARRAY,
  OK,
  omittedReply,
  PackedReply,
  type PackedShape,
  type Recorded,
  type RecordedResult,
  type Reply,
  type SingleResult,
  type TaggedReply,
} from '../../api/reply.js';
import { ByteReader, ByteWriter, MalformedRecord } from '../../common/byte-codec.js';
import { crc32 } from '../../common/checksum.js';
import { isErrorCode } from '../../common/errors.js';
import { ITEMS_PER_STEP, type Steps } from '../../common/steps.js';
import { UnknownEntryError } from './errors.js';

const REPLY_VERSION = 2;

/** Persisted tags. Never reuse a number. */
const TAG = {
  null: 0,
  ok: 1,
  status: 2,
  unsigned: 3,
  negative: 4,
  int64: 5,
  bulk: 6,
  array: 7,
  false: 8,
  true: 9,
  error: 10,
  double: 11,
  'null-array': 12,
  set: 13,
  map: 14,
  pairs: 15,
  'nested-map': 16,
  fixedDouble: 17,
  result: 21,
  group: 22,
  omitted: 23,
  'by-protocol': 24,
  /** Only between nodes and threads. */
  packed: 25,
} as const;

const PACKED_SHAPES: readonly PackedShape[] = ['array', 'set', 'map', 'pairs'];

const AGGREGATE_KINDS = new Map(
  (['array', 'set', 'map', 'pairs', 'nested-map', 'by-protocol'] as const).map((kind) => [
    TAG[kind] as number,
    kind,
  ]),
);

export function writeReply(out: ByteWriter, reply: RecordedResult): void {
  if (typeof reply !== 'object') writeScalar(out, reply);
  else if (reply === null) out.byte(TAG.null);
  else if (reply instanceof Uint8Array) {
    out.byte(TAG.bulk);
    out.bytes(reply);
  } else if (isArrayReply(reply)) {
    out.byte(TAG.array);
    writeItems(out, reply);
  } else if (reply instanceof PackedReply) writePacked(out, reply);
  else if (isOmitted(reply)) {
    out.byte(TAG.omitted);
    out.varint(reply.checksum);
  } else if (!isResult(reply)) writeTagged(out, reply);
  else if (isGroupResult(reply)) {
    out.byte(TAG.group);
    writeItems(out, reply.memberResults);
  } else {
    out.byte(TAG.result);
    writeResult(out, reply);
  }
}

/** Writes a result without a tag. */
export function writeResult(out: ByteWriter, { reply, messages, keyReport }: SingleResult): void {
  writeReply(out, reply);
  writeReply(out, messages ?? null);
  writeReply(out, keyReport ? [keyReport.scriptReads, keyReport.writes, keyReport.revision] : null);
}

/** Builds a result from the three values that `writeResult` writes. */
function toResult(reply: Reply, messages: Reply, report: Reply): SingleResult {
  if (report !== null && !isArrayReply(report)) throw new MalformedRecord('key report');
  const [scriptReads, writes, revision] = report ?? [];
  return {
    reply,
    messages: (messages as readonly ChannelMessage[] | null) ?? undefined,
    keyReport: report === null ? undefined : ({ scriptReads, writes, revision } as KeyReport),
  };
}

function writeScalar(out: ByteWriter, reply: string | boolean | number | bigint): void {
  if (reply === OK) out.byte(TAG.ok);
  else if (typeof reply === 'boolean') out.byte(reply ? TAG.true : TAG.false);
  else if (typeof reply === 'string') {
    out.byte(TAG.status);
    out.text(reply);
  } else if (typeof reply === 'number' && Number.isSafeInteger(reply)) {
    out.byte(reply < 0 ? TAG.negative : TAG.unsigned);
    out.varint(Math.abs(reply));
  } else {
    out.byte(TAG.int64);
    out.int64(BigInt(reply));
  }
}

function writeItems(out: ByteWriter, items: readonly RecordedResult[]): void {
  out.varint(items.length);
  for (const item of items) writeReply(out, item);
}

function writePacked(out: ByteWriter, { shape, itemCount, valueCount, chunks }: PackedReply): void {
  out.byte(TAG.packed);
  out.byte(PACKED_SHAPES.indexOf(shape));
  out.varint(itemCount);
  out.varint(valueCount);
  out.varint(chunks.length);
  for (const chunk of chunks) out.bytes(chunk);
}

function readPacked(reader: ByteReader): PackedReply {
  const shape = PACKED_SHAPES[reader.byte()];
  if (shape === undefined) throw new MalformedRecord('shape of a packed reply');
  const [itemCount, valueCount] = [reader.varint(), reader.varint()];
  const chunks = reader.list(() => reader.bytes());
  return new PackedReply(shape, itemCount, valueCount, chunks);
}

function writeTagged(out: ByteWriter, reply: TaggedReply): void {
  out.byte(reply.kind === 'double' && reply.isFixed ? TAG.fixedDouble : TAG[reply.kind]);
  if (reply.kind === 'error') {
    out.text(reply.code);
    out.text(reply.text);
  } else if (reply.kind === 'double') out.double(reply.value);
  else if (reply.kind !== 'null-array') writeItems(out, reply.items);
}

/**
 * Reads anything that `writeReply` has written.
 *
 * @param tag - The first byte, if the caller has already read it.
 */
export function readRecorded(reader: ByteReader, tag = reader.byte()): RecordedResult {
  if (tag !== TAG.group) return readSingle(reader, tag);
  return { memberResults: reader.list(() => readSingle(reader, reader.byte())) };
}

const readSingle = (reader: ByteReader, tag: number): Recorded<SingleResult> =>
  tag === TAG.result
    ? toResult(readReply(reader), readReply(reader), readReply(reader))
    : readReply(reader, 0, tag);

export function readReply(reader: ByteReader, depth = 0, tag = reader.byte()): Reply {
  if (depth > MAX_REPLY_DEPTH) throw new MalformedRecord('reply nested too deep');
  switch (tag) {
    case TAG.null:
      return null;
    case TAG.ok:
      return OK;
    case TAG.status:
      return reader.text();
    case TAG.unsigned:
      return reader.varint();
    case TAG.negative:
      return -reader.varint();
    case TAG.int64:
      return reader.int64();
    case TAG.bulk:
      return reader.bytes();
    case TAG.false:
      return false;
    case TAG.true:
      return true;
    case TAG.error: {
      const code = reader.text();
      if (!isErrorCode(code)) throw new UnknownEntryError(`error code ${code}`);
      return errorReply(code, reader.text());
    }
    case TAG.omitted:
      return omittedReply(reader.varint());
    case TAG.packed:
      return readPacked(reader);
    case TAG.double:
      return doubleReply(reader.double());
    case TAG.fixedDouble:
      return fixedDoubleReply(reader.double());
    case TAG['null-array']:
      return NULL_ARRAY;
    default: {
      const kind = AGGREGATE_KINDS.get(tag);
      if (kind === undefined) throw new UnknownEntryError(`reply tag ${tag}`);
      const items = reader.list(() => readReply(reader, depth + 1));
      return kind === 'array' ? items : ({ kind, items } as TaggedReply);
    }
  }
}

/** Like `readReply`, for a trusted reply of any size. */
function* readReplyInSteps(reader: ByteReader, counted = { items: 0 }): Steps<Reply> {
  const tag = reader.byte();
  const kind = AGGREGATE_KINDS.get(tag);
  if (kind === undefined) return readReply(reader, 0, tag);
  const items = new Array<Reply>(reader.count());
  for (let i = 0; i < items.length; i++) {
    const isAggregate = AGGREGATE_KINDS.has(reader.buffer[reader.offset] as number);
    items[i] = isAggregate ? yield* readReplyInSteps(reader, counted) : readReply(reader);
    if (++counted.items % ITEMS_PER_STEP === 0) yield;
  }
  return kind === 'array' ? items : ({ kind, items } as TaggedReply);
}

/** Reverses `writeResult`, for a trusted result of any size. */
export function* readResultInSteps(reader: ByteReader): Steps<SingleResult> {
  const read = () => readReplyInSteps(reader);
  return toResult(yield* read(), yield* read(), yield* read());
}

const writer = new ByteWriter();

export function encodeReply(reply: RecordedResult): Buffer {
  writer.reset();
  writer.byte(REPLY_VERSION);
  writeReply(writer, reply);
  return writer.finish();
}

/** The CRC-32 of a reply's encoding. */
export function replyChecksum(reply: Reply): number {
  writer.reset();
  writeReply(writer, reply);
  return crc32(writer.buffer.subarray(0, writer.offset));
}

/** Throws `UnknownEntryError` for a newer version, or `RkvError` `CORRUPT` if malformed. */
export const decodeReply = (bytes: Uint8Array): Reply => decode(bytes, readReply);

/** Like `decodeReply`, for a deduplication record. */
export const decodeRecorded = (bytes: Uint8Array): RecordedResult => decode(bytes, readRecorded);

function decode<T>(bytes: Uint8Array, read: (reader: ByteReader) => T): T {
  const reader = new ByteReader(bytes);
  const version = reader.byte();
  if (version !== REPLY_VERSION) throw new UnknownEntryError(`reply version ${version}`);
  const reply = read(reader);
  reader.end();
  return reply;
}

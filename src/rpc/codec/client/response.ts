/**
 * Codec for `ServerFrame` in proto/kv.proto: responses with their replies, and topology updates.
 * Decoded bytes are views of the frame, and integers decode to numbers if they are safe.
 *
 * Not generated, because generated code builds an object for every item, which adds about a sixth to
 * the CPU time of a GET or a scan.
 */

import {
  bulk,
  doubleReply,
  errorReply,
  ITEM_OVERHEAD_BYTES,
  inProtocol,
  isArrayReply,
  MAX_REPLY_DEPTH,
  NULL_ARRAY,
  type Reply,
  replyBytesUpTo,
  type TaggedReply,
} from '../../../api/reply.js';
import type { Topology } from '../../../api/status.js';
import { toByteKey } from '../../../common/bytes.js';
import { isErrorCode, RkvError } from '../../../common/errors.js';
import { rkv } from '../generated/client.js';
import type { Writer } from '../generated/runtime.js';
import {
  bytesTag,
  decoder,
  encode,
  fixed64Tag,
  parse,
  varintTag,
  WireError,
  WireReader,
} from '../wire.js';
import { decodeError, encodeError } from './error.js';

const { ServerFrame } = rkv.v1;

export type ReplyOrError = Reply | RkvError;

/** A response queued for sending. `size` is its `sizeOfResult`. */
export interface WireResponse {
  readonly id: number;
  readonly result: ReplyOrError;
  readonly size: number;
}

/** Field tags of `ServerFrame` and `Response`. */
const RESPONSE = bytesTag(1);
const TOPOLOGY = bytesTag(2);
const NOW = varintTag(3);
const LONG_REQUEST = varintTag(4);
const WALL_OFFSET = fixed64Tag(5);
const ID = varintTag(1);
const REPLY = bytesTag(2);
const ERROR = bytesTag(3);

const RESPONSE_FRAMING_BYTES = 32;

/** Estimates the encoded size of a response. */
export const sizeOfResult = (result: ReplyOrError): number =>
  RESPONSE_FRAMING_BYTES +
  (result instanceof RkvError
    ? result.message.length
    : replyBytesUpTo(result, Infinity, ITEM_OVERHEAD_BYTES));

function writeResponses(responses: readonly WireResponse[], writer: Writer): void {
  for (const { id, result } of responses) {
    writer.uint32(RESPONSE).fork().uint32(ID).uint64(id);
    if (result instanceof RkvError) writer.uint32(ERROR).bytes(encodeError(result));
    else writeReply(writer.uint32(REPLY), result);
    writer.ldelim();
  }
}

export function encodeResponses(responses: readonly WireResponse[]): Buffer {
  const bytes = responses.reduce((sum, { size }) => sum + size, 0);
  return encode({ encode: writeResponses }, responses, bytes);
}

export const encodeLongRequest = (id: number): Buffer => encode(ServerFrame, { longRequest: id });

/** Pass 0 for `nowMs` if the cluster time is not known yet. */
export function encodeTopologyFrame(topology: Topology, nowMs: number, wallOffsetMs = 0): Buffer {
  const wire = { ...topology, nodes: [...topology.nodes], shards: [...topology.shards] };
  return encode(ServerFrame, { topology: wire, nowMs, wallOffsetMs });
}

const decodeTopology = decoder(
  rkv.v1.Topology,
  ({ clusterId, version, nodes, shards }): Topology => ({
    clusterId,
    version,
    nodes: nodes.map((node) => ({ id: node.id ?? 0, grpc: node.grpc || null })),
    shards: shards.map((shard) => ({
      id: shard.id ?? 0,
      firstBucket: shard.firstBucket ?? 0,
      lastBucket: shard.lastBucket ?? 0,
      rangeEpoch: shard.rangeEpoch ?? 0,
      leader: shard.leader || null,
    })),
  }),
);

export interface ServerFrameHandler {
  onResponse(id: number, result: ReplyOrError): void;
  onTopology(topology: Topology): void;
  /** Receives the cluster time, in Unix milliseconds. */
  onClusterTime(nowMs: number): void;
  /** Receives Unix time minus cluster time, in milliseconds. */
  onWallOffset?(offsetMs: number): void;
  /** Receives the ID of a request that has become a long command. */
  onLongRequest?(id: number): void;
}

function readResponse(reader: WireReader): { id: number; result: ReplyOrError } {
  let id = 0;
  let result: ReplyOrError | undefined;
  for (const end = reader.enter(); reader.hasField(end);) {
    const tag = reader.tag();
    if (tag === ID) id = reader.uint64();
    else if (tag === ERROR) result = decodeError(reader.bytes());
    else if (tag === REPLY) result = readReply(reader);
    else reader.skipField(tag);
  }
  if (result === undefined) throw new WireError('response without a result');
  return { id, result };
}

/**
 * Decodes a frame, calling the handler for each item. Bytes are views of the frame. Throws
 * `WireError` if malformed.
 */
export function readServerFrame(bytes: Uint8Array, handler: ServerFrameHandler): void {
  const reader = new WireReader(bytes);
  const readNumber = () => reader.uint64();
  while (reader.hasField(reader.len)) {
    // The handler runs outside of `parse`, so that its exceptions are not blamed on the frame.
    const tag = parse(() => reader.tag());
    if (tag === RESPONSE) {
      const { id, result } = parse(() => readResponse(reader));
      handler.onResponse(id, result);
    } else if (tag === TOPOLOGY) handler.onTopology(decodeTopology(parse(() => reader.bytes())));
    else if (tag === NOW) handler.onClusterTime(parse(readNumber));
    else if (tag === WALL_OFFSET) {
      const offsetMs = parse(() => reader.double());
      handler.onWallOffset?.(offsetMs);
    } else if (tag === LONG_REQUEST) {
      const id = parse(readNumber);
      handler.onLongRequest?.(id);
    } else parse(() => reader.skipField(tag));
  }
}

/** Field tags of `Reply`. */
const TAG = {
  null: bytesTag(1),
  integer: varintTag(2),
  bulk: bytesTag(3),
  status: bytesTag(4),
  array: bytesTag(5),
  error: bytesTag(6),
  double: fixed64Tag(7),
  boolean: varintTag(8),
  'null-array': bytesTag(9),
  set: bytesTag(10),
  map: bytesTag(11),
  pairs: bytesTag(12),
  'nested-map': bytesTag(13),
} as const;

const AGGREGATE_KINDS = new Map(
  (['set', 'map', 'pairs', 'nested-map'] as const).map((kind) => [TAG[kind], kind]),
);

const LIST_ITEM = bytesTag(1);

/**
 * Reserves a four-byte length, and returns the offset after it. `fork` reserves only one byte and
 * later shifts the contents, which would move a large value once per level of nesting.
 */
const reserveLength = (writer: Writer): number => writer.fixed32(0).pos;

/** Fills in a reserved length as a padded varint, which can be up to 256 MiB. */
function fillLength({ buf, pos }: Writer, start: number): void {
  const length = pos - start;
  for (let i = 0; i < 4; i++)
    buf[start - 4 + i] = ((length >> (7 * i)) & 0x7f) | (i < 3 ? 0x80 : 0);
}

function writeAggregate(writer: Writer, tag: number, items: readonly Reply[]): void {
  const replyStart = reserveLength(writer);
  const listStart = reserveLength(writer.uint32(tag));
  for (const item of items) writeReply(writer.uint32(LIST_ITEM), item);
  fillLength(writer, listStart);
  fillLength(writer, replyStart);
}

function writeTagged(writer: Writer, reply: TaggedReply): void {
  if ('items' in reply) {
    if (reply.kind === 'by-protocol') writeReply(writer, inProtocol(reply, 3));
    else writeAggregate(writer, TAG[reply.kind], reply.items);
    return;
  }
  writer.fork().uint32(TAG[reply.kind]);
  if (reply.kind === 'error')
    rkv.v1.Failure.encode({ code: reply.code, text: bulk(reply.text) }, writer.fork()).ldelim();
  else if (reply.kind === 'double') writer.double(reply.value);
  else writer.uint32(0);
  writer.ldelim();
}

/** Writes a length-prefixed reply. */
function writeReply(writer: Writer, reply: Reply): void {
  if (reply === null) writer.fork().uint32(TAG.null).uint32(0).ldelim();
  else if (typeof reply === 'string') writer.fork().uint32(TAG.status).bytes(bulk(reply)).ldelim();
  else if (typeof reply === 'boolean') writer.fork().uint32(TAG.boolean).bool(reply).ldelim();
  else if (typeof reply === 'number') writer.fork().uint32(TAG.integer).sint64(reply).ldelim();
  else if (typeof reply === 'bigint')
    writer.fork().uint32(TAG.integer).sint64(toLong(reply)).ldelim();
  else if (reply instanceof Uint8Array) writer.fork().uint32(TAG.bulk).bytes(reply).ldelim();
  else if (isArrayReply(reply)) writeAggregate(writer, TAG.array, reply);
  else writeTagged(writer, reply);
}

const toLong = (value: bigint) => ({
  low: Number(BigInt.asIntN(32, value)),
  high: Number(value >> 32n),
  unsigned: false,
});

/** Unlike `reader.sint64`, this is exact whatever the application's global `Long` setting. */
function readInteger(reader: WireReader): number | bigint {
  const start = reader.pos;
  const { buf, pos: end } = reader.skip();
  if (end - start <= 7) {
    let small = 0;
    for (let i = end - 1; i >= start; i--) small = small * 128 + (buf[i]! & 0x7f);
    return small % 2 === 0 ? small / 2 : -(small + 1) / 2;
  }
  if (end - start > 10) throw new WireError('varint is longer than 10 bytes');
  let zigzag = 0n;
  for (let i = end - 1; i >= start; i--) zigzag = (zigzag << 7n) | BigInt(buf[i]! & 0x7f);
  if (zigzag >> 64n !== 0n) throw new WireError('varint exceeds 64 bits');
  const value = (zigzag >> 1n) ^ -(zigzag & 1n);
  return Number.isSafeInteger(Number(value)) ? Number(value) : value;
}

function readList(reader: WireReader, depth: number): Reply[] {
  const items: Reply[] = [];
  for (const end = reader.enter(); reader.hasField(end);) {
    const tag = reader.tag();
    if (tag === LIST_ITEM) items.push(readReply(reader, depth + 1));
    else reader.skipField(tag);
  }
  return items;
}

function readFailure(reader: WireReader): Reply {
  const { code, text } = rkv.v1.Failure.decode(reader.bytes());
  // A newer server may use a code that this build does not know.
  return errorReply(isErrorCode(code) ? code : 'INTERNAL', toByteKey(text));
}

/** Reads a length-prefixed reply. Throws if it is malformed. */
function readReply(reader: WireReader, depth = 0): Reply {
  if (depth > MAX_REPLY_DEPTH) throw new WireError('reply is nested too deeply');
  let reply: Reply | undefined;
  for (const end = reader.enter(); reader.hasField(end);) {
    const tag = reader.tag();
    if (tag === TAG.integer) reply = readInteger(reader);
    else if (tag === TAG.bulk) reply = reader.bytes();
    else if (tag === TAG.status) reply = reader.latin1();
    else if (tag === TAG.array) reply = readList(reader, depth);
    else if (tag === TAG.error) reply = readFailure(reader);
    else if (tag === TAG.double) reply = doubleReply(reader.double());
    else if (tag === TAG.boolean) reply = reader.bool();
    else if (tag === TAG.null || tag === TAG['null-array']) {
      reader.skipField(tag);
      reply = tag === TAG.null ? null : NULL_ARRAY;
    } else {
      const kind = AGGREGATE_KINDS.get(tag);
      if (kind === undefined) reader.skipField(tag);
      else reply = { kind, items: readList(reader, depth) };
    }
  }
  if (reply === undefined) throw new WireError('unknown reply kind');
  return reply;
}

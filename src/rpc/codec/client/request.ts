/** Codec for `ClientFrame` in proto/kv.proto. */

import { MAX_REQUEST_BYTES } from '../../../api/limits.js';
import {
  ARGUMENT_OVERHEAD_BYTES,
  type Command,
  type ReadMode,
  requestBytes,
} from '../../../api/request.js';
import { fromByteKey } from '../../../common/bytes.js';
import type { EpochMs } from '../../../common/time.js';
import { BUCKETS } from '../../../shard/slot.js';
import { rkv } from '../generated/client.js';
import { bytesTag, encode, parse, varintTag, WireError, WireReader } from '../wire.js';

export const SESSION_BYTES = 16;

/** A request in wire form. `sequence` is 0 if the request has no session. */
export interface WireRequest {
  readonly id: number;
  readonly command: Command;
  readonly sequence: number;
  readonly ackWatermark: number;
  readonly firstAttemptAt: EpochMs;
  /** 0 selects the server default. */
  readonly timeoutMs: number;
  readonly read: ReadMode;
}

/** A batch of consecutive requests from one frame. */
export interface FrameSlice {
  /** Session ID as 16 Latin-1 characters, or empty if there is none. */
  readonly session: string;
  /** The arguments are views of the frame. */
  readonly requests: readonly WireRequest[];
  /** The ID of a long request that the client cancels. */
  readonly cancel?: number;
}

/**
 * The most arguments a valid request can have. One extra is decoded so that validation rejects it.
 */
const MAX_ARGS = MAX_REQUEST_BYTES / ARGUMENT_OVERHEAD_BYTES;
/** A slice ends after the request that reaches this size, to bound decoding time. */
const SLICE_BYTES = 256 * 1024;
/** A slice also ends after this many fields, even in the middle of a request. */
const SLICE_FIELDS = 16 * 1024;

/** Indexed by the ReadMode enum. */
export const READ_MODES = ['linearizable', 'follower', 'lease', 'stale'] as const;
const REQUEST_FRAMING_BYTES = 64;

function requestProperties(request: WireRequest): rkv.v1.Request.$Properties {
  const { command, read, sequence } = request;
  return {
    id: request.id,
    command: command.name,
    database: command.database,
    args: command.args as Uint8Array[],
    sequence,
    ackWatermark: sequence === 0 ? 0 : request.ackWatermark,
    firstAttemptMs: sequence === 0 ? 0 : request.firstAttemptAt,
    timeoutMs: request.timeoutMs,
    read: READ_MODES.indexOf(read.kind),
    maxStalenessMs: read.kind === 'stale' ? read.maxStalenessMs : 0,
    firstBucket: command.buckets?.first ?? 0,
    endBucket: command.buckets === undefined ? 0 : command.buckets.last + 1,
  };
}

export function encodeClientFrame(session: string, requests: readonly WireRequest[]): Buffer {
  let bytes = 0;
  for (const { command } of requests) bytes += REQUEST_FRAMING_BYTES + requestBytes(command);
  const frame = { session: fromByteKey(session), requests: requests.map(requestProperties) };
  return encode(rkv.v1.ClientFrame, frame, bytes);
}

export const encodeCancelFrame = (id: number): Buffer =>
  encode(rkv.v1.ClientFrame, { cancel: id }, REQUEST_FRAMING_BYTES);

function toReadMode(number: number, maxStalenessMs: number): ReadMode {
  const kind = READ_MODES[number];
  if (kind === undefined) throw new WireError('unknown read mode');
  return kind === 'stale' ? { kind, maxStalenessMs } : { kind };
}

function withBuckets(command: Command, first: number, end: number): Command {
  if (first === 0 && end === 0) return command;
  if (first >= end || end > BUCKETS) throw new WireError('invalid bucket range');
  return { ...command, buckets: { first, last: end - 1 } };
}

/** Field tags of `ClientFrame` and `Request`. */
const SESSION = bytesTag(1);
const REQUEST = bytesTag(2);
const CANCEL = varintTag(3);
const ID = varintTag(1);
const COMMAND = bytesTag(2);
const DATABASE = varintTag(3);
const ARG = bytesTag(4);
const SEQUENCE = varintTag(5);
const ACK_WATERMARK = varintTag(6);
const FIRST_ATTEMPT = varintTag(7);
const TIMEOUT = varintTag(8);
const READ = varintTag(9);
const STALENESS = varintTag(10);
const FIRST_BUCKET = varintTag(11);
const END_BUCKET = varintTag(12);

/** The fields of a request that have been decoded so far. */
class RequestFields {
  readonly args: Uint8Array[] = [];
  id = 0;
  name = '';
  firstBucket = 0;
  endBucket = 0;
  database = 0;
  sequence = 0;
  ackWatermark = 0;
  firstAttemptAt = 0;
  timeoutMs = 0;
  read = 0;
  maxStalenessMs = 0;

  readField(reader: WireReader, tag: number): void {
    if (tag === ARG && this.args.length <= MAX_ARGS) this.args.push(reader.bytes());
    else if (tag === ID) this.id = reader.uint64();
    else if (tag === COMMAND) this.name = reader.latin1();
    else if (tag === DATABASE) this.database = reader.uint32();
    else if (tag === SEQUENCE) this.sequence = reader.uint64();
    else if (tag === ACK_WATERMARK) this.ackWatermark = reader.uint64();
    else if (tag === FIRST_ATTEMPT) this.firstAttemptAt = reader.uint64();
    else if (tag === TIMEOUT) this.timeoutMs = reader.uint32();
    else if (tag === READ) this.read = reader.uint32();
    else if (tag === STALENESS) this.maxStalenessMs = reader.uint32();
    else if (tag === FIRST_BUCKET) this.firstBucket = reader.uint32();
    else if (tag === END_BUCKET) this.endBucket = reader.uint32();
    else reader.skipField(tag);
  }

  finish(): WireRequest {
    const { name, database, args } = this;
    return {
      id: this.id,
      command: withBuckets({ name, database, args }, this.firstBucket, this.endBucket),
      sequence: this.sequence,
      ackWatermark: this.ackWatermark,
      firstAttemptAt: this.firstAttemptAt as EpochMs,
      timeoutMs: this.timeoutMs,
      read: toReadMode(this.read, this.maxStalenessMs),
    };
  }
}

/**
 * Decodes a frame incrementally, so that one with millions of requests, arguments or unknown fields
 * cannot block the event loop. The generated decoder cannot be interrupted.
 */
export class ClientFrameReader {
  readonly #reader: WireReader;
  #session: string | null = null;
  /** The request that the reader is inside of. */
  #request: RequestFields | null = null;
  #requestEnd = 0;

  constructor(bytes: Uint8Array) {
    this.#reader = new WireReader(bytes);
  }

  get atEnd(): boolean {
    return (
      this.#session !== null && this.#request === null && this.#reader.pos === this.#reader.len
    );
  }

  /** The number of arguments held for a request that a later slice will return. */
  get partialArguments(): number {
    return this.#request?.args.length ?? 0;
  }

  /**
   * Decodes the next slice, which may be empty. Throws `WireError` if malformed; commands are
   * validated by the caller.
   */
  next(maxRequests: number): FrameSlice {
    return parse(() => this.#next(maxRequests));
  }

  #next(maxRequests: number): FrameSlice {
    const reader = this.#reader;
    const requests: WireRequest[] = [];
    if (this.#session === null) {
      this.#session = this.#findSession();
      if (this.#session === null) return { session: '', requests };
      reader.pos = 0;
    }
    const end = reader.pos + SLICE_BYTES;
    for (let fields = 0; fields < SLICE_FIELDS && requests.length < maxRequests; fields++) {
      const request = this.#request;
      if (request === null) {
        if (reader.pos === reader.len || reader.pos >= end) break;
        const tag = reader.tag();
        if (tag === CANCEL) return { session: this.#session, requests, cancel: reader.uint64() };
        if (tag === REQUEST) {
          this.#requestEnd = reader.enter();
          this.#request = new RequestFields();
        } else reader.skipField(tag);
      } else if (reader.hasField(this.#requestEnd)) request.readField(reader, reader.tag());
      else {
        this.#request = null;
        requests.push(request.finish());
      }
    }
    return { session: this.#session, requests };
  }

  /**
   * The session field normally comes first, but protobuf allows any field order. Returns null if the
   * search must continue in the next slice.
   */
  #findSession(): string | null {
    const reader = this.#reader;
    for (let fields = 0; fields < SLICE_FIELDS; fields++) {
      if (reader.pos === reader.len) return '';
      const tag = reader.tag();
      if (tag === SESSION) {
        const session = reader.latin1();
        if (session.length !== SESSION_BYTES) throw new WireError('session ID must be 16 bytes');
        return session;
      }
      reader.skipField(tag);
    }
    return null;
  }
}

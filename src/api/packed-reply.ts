/**
 * Aggregate replies whose items are already encoded in RESP, so that they need no object per item.
 *
 * @see docs/internals/collections.md#range-reads
 */
import { ByteWriter } from '../common/byte-codec.js';
import { getLatin1, putBytes, putLatin1 } from '../common/bytes.js';
import { formatDouble } from '../common/double.js';
import type { Steps } from '../common/steps.js';
import {
  doubleReply,
  isGroupResult,
  PackedReply,
  type PackedShape,
  type RecordedResult,
  type Reply,
  type Result,
} from './reply.js';

const CR = 0x0d;
const LF = 0x0a;
const ZERO = 0x30;
const BULK = '$'.charCodeAt(0);
const ARRAY = '*'.charCodeAt(0);
const DOUBLE = ','.charCodeAt(0);
/** `*2`, CR and LF. */
const PAIR_HEADER_BYTES = 4;
/** A safe integer splits at this many digits into two parts that each have 31 bits at most. */
const LOW_DIGITS = 8;
const LOW_DIGITS_SCALE = 10 ** LOW_DIGITS;

function countDigits(value: number): number {
  let digits = 1;
  for (let limit = 10; limit <= value; limit *= 10) digits++;
  return digits;
}

/** Writes a value of up to 31 bits in decimal, padded with zeros. */
function putDigits(to: Uint8Array, at: number, digits: number, value: number): void {
  for (let i = digits - 1, rest = value | 0; i >= 0; i--, rest = (rest / 10) | 0)
    to[at + i] = ZERO + (rest % 10);
}

/** Encodes items in RESP2. All packers share one buffer, so `take` must follow without a pause. */
export class ReplyPacker {
  static readonly #out = new ByteWriter();
  #itemCount = 0;
  #valueCount = 0;

  constructor() {
    ReplyPacker.#out.reset();
  }

  get bytes(): number {
    return ReplyPacker.#out.offset;
  }

  /** The number of values so far, including nested ones. */
  get valueCount(): number {
    return this.#valueCount;
  }

  /** Adds the bytes `start <= offset < end` as a bulk string. */
  bulk(source: Uint8Array, start = 0, end = source.length): void {
    const at = this.#beginBulk(end - start);
    putBytes(ReplyPacker.#out.buffer, at, source, start, end);
  }

  /** Adds Latin-1 text as a bulk string. */
  text(text: string): void {
    const at = this.#beginBulk(text.length);
    putLatin1(ReplyPacker.#out.buffer, at, text);
  }

  /** Adds a number as a bulk string. In the shape `pairs`, it must be the second item of a pair. */
  score(value: number): void {
    // Many scores are timestamps, for which V8 would use its slow conversion of doubles.
    if (value < LOW_DIGITS_SCALE || !Number.isSafeInteger(value)) {
      this.text(formatDouble(value));
      return;
    }
    const low = value % LOW_DIGITS_SCALE;
    const high = (value - low) / LOW_DIGITS_SCALE;
    const highDigits = countDigits(high);
    const at = this.#beginBulk(highDigits + LOW_DIGITS);
    putDigits(ReplyPacker.#out.buffer, at, highDigits, high);
    putDigits(ReplyPacker.#out.buffer, at + highDigits, LOW_DIGITS, low);
  }

  /** Adds an array of the next `length` values. */
  array(length: number): void {
    this.#header(ARRAY, length, 0);
    this.#itemCount -= length;
  }

  /** Adds an array of another reply's items. */
  nest({ itemCount, valueCount, chunks }: PackedReply): void {
    this.#header(ARRAY, itemCount, 0);
    this.#valueCount += valueCount;
    for (const chunk of chunks) ReplyPacker.#out.raw(chunk);
  }

  take(shape: PackedShape): PackedReply {
    return new PackedReply(shape, this.#itemCount, this.#valueCount, [ReplyPacker.#out.finish()]);
  }

  /** Writes all but the contents of a bulk string, and returns their offset. */
  #beginBulk(length: number): number {
    const at = this.#header(BULK, length, length + 2);
    const { buffer } = ReplyPacker.#out;
    buffer[at + length] = CR;
    buffer[at + length + 1] = LF;
    return at;
  }

  /** Returns the offset after the header, where it leaves room for `bodyBytes`. */
  #header(type: number, length: number, bodyBytes: number): number {
    const digits = countDigits(length);
    const at = ReplyPacker.#out.advance(digits + 3 + bodyBytes);
    const { buffer } = ReplyPacker.#out;
    buffer[at] = type;
    putDigits(buffer, at + 1, digits, length);
    buffer[at + digits + 1] = CR;
    buffer[at + digits + 2] = LF;
    this.#itemCount++;
    this.#valueCount++;
    return at + digits + 3;
  }
}

/** Concatenates at least one reply of the same shape. */
export function joinPacked(parts: readonly PackedReply[]): PackedReply {
  return new PackedReply(
    (parts[0] as PackedReply).shape,
    parts.reduce((sum, { itemCount }) => sum + itemCount, 0),
    parts.reduce((sum, { valueCount }) => sum + valueCount, 0),
    parts.flatMap(({ chunks }) => chunks),
  );
}

/** Reads what a `ReplyPacker` has written. */
class ChunkReader {
  offset = 0;
  readonly #chunk: Uint8Array;

  constructor(chunk: Uint8Array) {
    this.#chunk = chunk;
  }

  get isAtEnd(): boolean {
    return this.offset >= this.#chunk.length;
  }

  /** Moves past a header, and returns its length. */
  header(): number {
    let length = 0;
    let at = this.offset + 1;
    for (let byte = this.#chunk[at] ?? CR; byte !== CR; byte = this.#chunk[++at] ?? CR)
      length = 10 * length + byte - ZERO;
    this.offset = at + 2;
    return length;
  }

  /** Moves past a bulk string, and returns the offset of its contents. They end 2 bytes before `offset`. */
  skipBulk(): number {
    const length = this.header();
    const start = this.offset;
    this.offset += length + 2;
    return start;
  }

  value(): Reply {
    if (this.#chunk[this.offset] === BULK)
      return this.#chunk.subarray(this.skipBulk(), this.offset - 2);
    const items = new Array<Reply>(this.header());
    for (let i = 0; i < items.length; i++) items[i] = this.value();
    return items;
  }

  score(): Reply {
    const text = getLatin1(this.#chunk, this.skipBulk(), this.offset - 2);
    return doubleReply(Number(text.endsWith('inf') ? text.replace('inf', 'Infinity') : text));
  }
}

/** Appends the items of one chunk to `items`, as views of it. */
export function unpackChunk(shape: PackedShape, chunk: Uint8Array, items: Reply[]): void {
  for (const reader = new ChunkReader(chunk); !reader.isAtEnd;) {
    items.push(reader.value());
    if (shape === 'pairs') items.push(reader.score());
  }
}

export const withShape = (shape: PackedShape, items: readonly Reply[]): Reply =>
  shape === 'array' ? items : { kind: shape, items };

const isPacked = (reply: RecordedResult): reply is PackedReply => reply instanceof PackedReply;

export const hasPackedReply = (result: Result): boolean =>
  isGroupResult(result) ? result.memberResults.some(isPacked) : isPacked(result.reply);

function* unpack({ shape, chunks }: PackedReply): Steps<Reply> {
  const items: Reply[] = [];
  for (const [i, chunk] of chunks.entries()) {
    if (i > 0) yield;
    unpackChunk(shape, chunk, items);
  }
  return withShape(shape, items);
}

/** Replaces the packed replies of a result with ordinary ones. */
export function* unpackResult(result: Result): Steps<Result> {
  if (!isGroupResult(result))
    return isPacked(result.reply) ? { ...result, reply: yield* unpack(result.reply) } : result;
  const memberResults = [...result.memberResults];
  for (const [i, own] of memberResults.entries())
    if (isPacked(own)) memberResults[i] = yield* unpack(own);
  return { memberResults };
}

/** Returns one chunk's items in a version of RESP. In RESP3, pairs are nested, and scores have their own type. */
export function chunkInProtocol(
  shape: PackedShape,
  chunk: Uint8Array,
  protocol: 2 | 3,
): Uint8Array {
  if (protocol === 2 || shape !== 'pairs') return chunk;
  // The header of a score shrinks by at least 3 bytes, and a pair takes at least 13.
  const out = Buffer.allocUnsafe(chunk.length + Math.ceil(chunk.length / 13));
  let at = 0;
  for (const reader = new ChunkReader(chunk); !reader.isAtEnd;) {
    putLatin1(out, at, '*2\r\n');
    const memberStart = reader.offset;
    reader.skipBulk();
    at = putBytes(out, at + PAIR_HEADER_BYTES, chunk, memberStart, reader.offset);
    out[at] = DOUBLE;
    at = putBytes(out, at + 1, chunk, reader.skipBulk(), reader.offset);
  }
  return out.subarray(0, at);
}

/**
 * RDB length and string encodings. The encoder never compresses. The decoder treats its input as
 * untrusted: it checks lengths before allocating.
 */
import { ByteWriter } from '../../../common/byte-codec.js';
import { copyRange, EMPTY_BYTES } from '../../../common/bytes.js';
import { formatInteger, parseInteger } from '../../../common/decimal.js';
import { BAD_FORMAT } from '../../handler/errors.js';
import type { Txn } from '../../handler/txn.js';

// Length prefixes. If the top two bits are `ENCODED`, the other six select a string encoding.
const LENGTH_6_BIT = 0;
const LENGTH_14_BIT = 1;
const LENGTH_32_BIT = 0x80;
const LENGTH_64_BIT = 0x81;
const ENCODED = 3;
const INT8 = 0;
const INT16 = 1;
const INT32 = 2;
const COMPRESSED = 3;

const MAX_INTEGER_TEXT = 11;
/** Three bytes of LZF can copy 264. */
const MAX_LZF_RATIO = 88;
const MAX_LZF_RUN = 264;
const MAX_LZF_DISTANCE = 8192;
/** Redis's limit for a listpack. */
const MAX_STRING_BYTES = 2 ** 30;
const PIECE_BYTES = 1024 * 1024;
const READ_AHEAD_BYTES = 64 * 1024;
/** `encodeItems` yields a chunk once it has this size. */
const CHUNK_BYTES = 32 * 1024;

export function writeLength(out: ByteWriter, value: number | bigint): void {
  const length = Number(value);
  if (length < 64) out.byte(length);
  else if (length < 16_384) {
    out.byte(0x40 | (length >> 8));
    out.byte(length & 0xff);
  } else if (length < 2 ** 32) {
    out.byte(LENGTH_32_BIT);
    const at = out.advance(4);
    out.buffer.writeUInt32BE(length, at);
  } else {
    out.byte(LENGTH_64_BIT);
    out.int64(BigInt.asIntN(64, BigInt(value)));
  }
}

/**
 * Writes what precedes a string's bytes, and returns whether they must follow. The decimal text of a
 * 32-bit integer is written as that integer instead.
 */
function writeStringHeader(out: ByteWriter, value: Uint8Array): boolean {
  const number = value.length > MAX_INTEGER_TEXT ? NaN : Number(parseInteger(value) ?? NaN);
  if (number !== (number | 0)) {
    writeLength(out, value.length);
    return true;
  }
  const size = number >= -128 && number <= 127 ? 1 : number >= -32_768 && number <= 32_767 ? 2 : 4;
  out.byte((ENCODED << 6) | (size === 1 ? INT8 : size === 2 ? INT16 : INT32));
  for (let i = 0; i < size; i++) out.byte(number >> (8 * i));
  return false;
}

export function writeString(out: ByteWriter, value: Uint8Array): void {
  if (writeStringHeader(out, value)) out.raw(value);
}

const header = new ByteWriter(Buffer.alloc(9));
const headerBytes = (): Buffer => copyRange(header.buffer, 0, header.offset);

export function encodeLength(value: number | bigint): Buffer {
  header.reset();
  writeLength(header, value);
  return headerBytes();
}

/** Returns the encoded string as chunks to concatenate. Unlike `writeString`, it does not copy the value. */
export function encodeString(value: Uint8Array): readonly Uint8Array[] {
  header.reset();
  return writeStringHeader(header, value) ? [headerBytes(), value] : [headerBytes()];
}

/** Is empty at every `yield`, so that several encodings can be in progress. */
const chunk = new ByteWriter();

/** Encodes many items into few chunks, since a buffer for each would cost more than its bytes. */
export function* encodeItems<Item>(
  items: Iterable<Item>,
  write: (out: ByteWriter, item: Item) => void,
): Iterable<Uint8Array> {
  const take = (): Buffer => {
    const bytes = chunk.finish();
    chunk.reset();
    return bytes;
  };
  // An earlier encoding may have ended with an exception.
  chunk.reset();
  for (const item of items) {
    write(chunk, item);
    if (chunk.offset >= CHUNK_BYTES) yield take();
  }
  if (chunk.offset > 0) yield take();
}

/** Encodes Unix milliseconds, or null as -1. */
export function encodeTime(time: number | null): Buffer {
  const bytes = Buffer.allocUnsafe(8);
  bytes.writeBigInt64LE(BigInt(time ?? -1));
  return bytes;
}

/** Unwraps the result of a decoder that returns nothing for malformed input. */
export function wellFormed<T>(decoded: T | null | undefined): T {
  if (decoded === null || decoded === undefined) throw BAD_FORMAT;
  return decoded;
}

/** A `Buffer`, or a file that is read on demand. */
export interface ByteSource {
  readonly length: number;
  subarray(start: number, end: number): Buffer;
}

/** Every method throws `BAD_FORMAT` if the input is malformed or ends too early. */
export class RdbReader {
  /** The transaction that pays for the decoding, if any. */
  readonly txn: Pick<Txn, 'charge' | 'checkSize'> | undefined;
  /** How many IDMP producers of streams the decoding has discarded. */
  skippedProducers = 0;
  readonly #source: ByteSource;
  /** The part of the source that is in memory, and where it starts. */
  #window: Buffer = Buffer.alloc(0);
  #windowStart = 0;
  /** Relative to the window. */
  #offset = 0;
  #decompressedBytes = 0;

  constructor(source: ByteSource, txn?: RdbReader['txn']) {
    this.#source = source;
    this.txn = txn;
  }

  get position(): number {
    return this.#windowStart + this.#offset;
  }

  get ended(): boolean {
    return this.position === this.#source.length;
  }

  peek(): number {
    this.#fill(1);
    return this.#window[this.#offset] as number;
  }

  byte(): number {
    this.#fill(1);
    return this.#window[this.#offset++] as number;
  }

  /** Returns a view that stays valid. */
  take(count: number): Buffer {
    this.#fill(count);
    this.#offset += count;
    return this.#window.subarray(this.#offset - count, this.#offset);
  }

  /** Reads a length-encoded number, which must be a safe integer. */
  number(): number {
    const first = this.byte();
    if (first >> 6 === LENGTH_6_BIT) return first;
    if (first >> 6 === LENGTH_14_BIT) return ((first & 0x3f) << 8) | this.byte();
    if (first === LENGTH_32_BIT) return this.take(4).readUInt32BE();
    if (first !== LENGTH_64_BIT) throw BAD_FORMAT;
    const number = Number(this.take(8).readBigUInt64BE());
    if (!Number.isSafeInteger(number)) throw BAD_FORMAT;
    return number;
  }

  /** Like `number`, but for the whole unsigned 64-bit range. */
  uint64(): bigint {
    return this.peek() === LENGTH_64_BIT ? this.take(9).readBigUInt64BE(1) : BigInt(this.number());
  }

  /** Reads a signed little-endian integer of `size` bytes, as decimal text. */
  integerText(size: number): Buffer {
    const bytes = this.take(size);
    return formatInteger(size === 8 ? bytes.readBigInt64LE() : bytes.readIntLE(0, size));
  }

  /** Reads Unix milliseconds, clamped to a safe integer. Returns null for a negative time. */
  time(): number | null {
    const time = Number(this.take(8).readBigInt64LE());
    return time < 0 ? null : Math.min(time, Number.MAX_SAFE_INTEGER);
  }

  /** Reads a string in any encoding. */
  string(): Buffer {
    if (this.peek() >> 6 !== ENCODED) return this.take(this.number());
    const { length, pieces } = this.longString();
    if (length > MAX_STRING_BYTES) throw BAD_FORMAT;
    return Buffer.concat([...pieces]);
  }

  /** Starts to read a string in pieces of about 1 MiB, which the caller must consume. */
  longString(): { readonly length: number; readonly pieces: Iterable<Buffer> } {
    if (this.peek() >> 6 !== ENCODED) {
      const length = this.number();
      return { length, pieces: this.#pieces(length) };
    }
    const encoding = this.byte() & 0x3f;
    if (encoding <= INT32) {
      const text = this.integerText(2 ** encoding);
      return { length: text.length, pieces: [text] };
    }
    if (encoding !== COMPRESSED) throw BAD_FORMAT;
    const inputBytes = this.number();
    const length = this.number();
    const end = this.position + inputBytes;
    if (end > this.#source.length || length > MAX_LZF_RATIO * inputBytes) throw BAD_FORMAT;
    this.#decompressedBytes += length;
    // The pieces are concatenated, which takes as much again.
    this.txn?.checkSize(this.#decompressedBytes, 2 * length);
    this.txn?.charge(length / 2);
    return { length, pieces: this.#decompress(end, length) };
  }

  #fill(count: number): void {
    if (this.#offset + count <= this.#window.length) return;
    const { position } = this;
    const available = Math.min(this.#source.length - position, MAX_STRING_BYTES);
    if (count > available) throw BAD_FORMAT;
    const size = Math.min(count + READ_AHEAD_BYTES, available);
    this.#window = this.#source.subarray(position, position + size);
    this.#windowStart = position;
    this.#offset = 0;
  }

  *#pieces(length: number): Iterable<Buffer> {
    for (let left = length; left > 0; left -= PIECE_BYTES)
      yield this.take(Math.min(left, PIECE_BYTES));
  }

  /** LZF (Marc Lehmann). The input up to position `end` must decode to exactly `length` bytes. */
  *#decompress(end: number, length: number): Iterable<Buffer> {
    let history = EMPTY_BYTES;
    for (let left = length; left > 0;) {
      const start = history.length;
      const out = Buffer.allocUnsafe(start + Math.min(left, PIECE_BYTES + MAX_LZF_RUN));
      out.set(history);
      let to = start;
      while (to < out.length && to < start + PIECE_BYTES) {
        const control = this.byte();
        if (control < 32) {
          for (let i = 0; i <= control; i++) out[to++] = this.byte();
          continue;
        }
        const run = 2 + (control >> 5) + (control >> 5 === 7 ? this.byte() : 0);
        const from = to - ((control & 0x1f) << 8) - this.byte() - 1;
        if (from < 0) throw BAD_FORMAT;
        for (let i = 0; i < run; i++) out[to++] = out[from + i] as number;
      }
      if (to > out.length) throw BAD_FORMAT;
      yield out.subarray(start, to);
      left -= to - start;
      history = out.subarray(Math.max(0, to - MAX_LZF_DISTANCE), to);
    }
    if (this.position !== end) throw BAD_FORMAT;
  }
}

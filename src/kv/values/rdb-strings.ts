/**
 * RDB length and string encodings. The encoder never compresses. The decoder treats its input as
 * untrusted: it checks lengths before allocating.
 */
import { formatInteger, parseInteger } from '../../common/decimal.js';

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
const SHORT_LENGTHS = Array.from({ length: 64 }, (_, length) => Buffer.of(length));

export function encodeLength(value: number | bigint): Buffer {
  const length = Number(value);
  if (length < 64) return SHORT_LENGTHS[length] as Buffer;
  if (length < 16_384) return Buffer.of(0x40 | (length >> 8), length & 0xff);
  if (length < 2 ** 32) {
    const bytes = Buffer.alloc(5);
    bytes[0] = LENGTH_32_BIT;
    bytes.writeUInt32BE(length, 1);
    return bytes;
  }
  const bytes = Buffer.alloc(9);
  bytes[0] = LENGTH_64_BIT;
  bytes.writeBigUInt64BE(BigInt(value), 1);
  return bytes;
}

/** Returns null unless the value is the decimal text of a 32-bit integer. */
function encodeInteger(value: Uint8Array): Buffer | null {
  const number = value.length > MAX_INTEGER_TEXT ? null : parseInteger(value);
  if (number === null || number !== BigInt.asIntN(32, number)) return null;
  const small = Number(number);
  const bytes = Buffer.allocUnsafe(5);
  bytes.writeInt32LE(small, 1);
  const size = small >= -128 && small <= 127 ? 1 : small >= -32_768 && small <= 32_767 ? 2 : 4;
  bytes[0] = (ENCODED << 6) | (size === 1 ? INT8 : size === 2 ? INT16 : INT32);
  return bytes.subarray(0, 1 + size);
}

/** Returns the encoded string as chunks to concatenate. */
export function encodeString(value: Uint8Array): readonly Uint8Array[] {
  const integer = encodeInteger(value);
  return integer === null ? [encodeLength(value.length), value] : [integer];
}

export class RdbReader {
  readonly #bytes: Buffer;
  readonly #onDecompress: ((bytes: number) => void) | undefined;
  #offset = 0;

  /** @param onDecompress - Called with the output size before each decompression. May throw. */
  constructor(bytes: Buffer, onDecompress?: (bytes: number) => void) {
    this.#onDecompress = onDecompress;
    this.#bytes = bytes;
  }

  get ended(): boolean {
    return this.#offset === this.#bytes.length;
  }

  /** Consumes `count` bytes. Returns null if fewer remain. */
  take(count: number): Buffer | null {
    if (count > this.#bytes.length - this.#offset) return null;
    this.#offset += count;
    return this.#bytes.subarray(this.#offset - count, this.#offset);
  }

  /** Reads a length-encoded number. Returns null if it is malformed or not a safe integer. */
  number(): number | null {
    const header = this.#length();
    return header !== null && 'length' in header && Number.isSafeInteger(header.length)
      ? header.length
      : null;
  }

  /** Like `number`, but for the whole unsigned 64-bit range. */
  uint64(): bigint | null {
    if (this.#bytes[this.#offset] === LENGTH_64_BIT)
      return this.take(9)?.readBigUInt64BE(1) ?? null;
    const number = this.number();
    return number === null ? null : BigInt(number);
  }

  /** Reads a string in any encoding. Returns null if it is malformed. */
  string(): Buffer | null {
    const header = this.#length();
    if (header === null) return null;
    if ('length' in header) return this.take(header.length);
    switch (header.encoding) {
      case INT8:
        return this.#integer(1);
      case INT16:
        return this.#integer(2);
      case INT32:
        return this.#integer(4);
      case COMPRESSED:
        return this.#compressed();
      default:
        return null;
    }
  }

  #length(): { readonly length: number } | { readonly encoding: number } | null {
    const first = this.take(1)?.[0];
    if (first === undefined) return null;
    if (first >> 6 === LENGTH_6_BIT) return { length: first };
    if (first >> 6 === ENCODED) return { encoding: first & 0x3f };
    if (first >> 6 === LENGTH_14_BIT) {
      const low = this.take(1)?.[0];
      return low === undefined ? null : { length: ((first & 0x3f) << 8) | low };
    }
    const bytes =
      first === LENGTH_32_BIT ? this.take(4) : first === LENGTH_64_BIT ? this.take(8) : null;
    if (bytes === null) return null;
    return { length: bytes.length === 4 ? bytes.readUInt32BE() : Number(bytes.readBigUInt64BE()) };
  }

  #integer(size: number): Buffer | null {
    const bytes = this.take(size);
    return bytes === null ? null : formatInteger(bytes.readIntLE(0, size));
  }

  #compressed(): Buffer | null {
    const compressedLength = this.number();
    const length = this.number();
    const input = compressedLength === null ? null : this.take(compressedLength);
    if (input === null || length === null || length > MAX_LZF_RATIO * input.length) return null;
    this.#onDecompress?.(length);
    return decompress(input, length);
  }
}

/**
 * LZF decompression (Marc Lehmann), used for compressed strings in Redis dumps.
 *
 * Returns null unless the input decodes to exactly `length` bytes. The caller must bound `length`.
 */
function decompress(input: Uint8Array, length: number): Buffer | null {
  const out = Buffer.alloc(length);
  let offset = 0;
  let to = 0;
  while (offset < input.length) {
    const control = input[offset++] as number;
    if (control < 32) {
      const end = offset + control + 1;
      if (end > input.length || to + control + 1 > length) return null;
      out.set(input.subarray(offset, end), to);
      to += control + 1;
      offset = end;
      continue;
    }
    let run = control >> 5;
    if (run === 7) run += input[offset++] ?? 0;
    const from = to - ((control & 0x1f) << 8) - (input[offset++] ?? 0) - 1;
    if (offset > input.length || from < 0 || to + run + 2 > length) return null;
    for (let i = 0; i < run + 2; i++) out[to + i] = out[from + i] as number;
    to += run + 2;
  }
  return to === length ? out : null;
}

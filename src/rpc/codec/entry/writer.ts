import { putLatin1 } from '../../../common/bytes.js';

const INITIAL_BYTES = 64 * 1024;
/** A buffer that has grown beyond this is released on reset. */
const MAX_RETAINED_BYTES = 1024 * 1024;
const MAX_VARINT_BYTES = 8;
/** For copies up to this size, a loop is faster than a native call. */
const SHORT_COPY_BYTES = 32;

/** Encodes entries and replies into a reusable, growable buffer. `finish` copies the result out. */
export class ByteWriter {
  #buffer = Buffer.allocUnsafeSlow(INITIAL_BYTES);
  #length = 0;

  #ensureCapacity(bytes: number): void {
    const needed = this.#length + bytes;
    if (needed <= this.#buffer.length) return;
    const larger = Buffer.allocUnsafeSlow(Math.max(needed, this.#buffer.length * 2));
    this.#buffer.copy(larger, 0, 0, this.#length);
    this.#buffer = larger;
  }

  byte(value: number): void {
    this.#ensureCapacity(1);
    this.#buffer[this.#length++] = value;
  }

  /** Writes an integer in [0, 2^53 − 1] as an unsigned LEB128 varint. */
  varint(value: number): void {
    if (!Number.isSafeInteger(value) || value < 0) {
      throw new RangeError(`expected a non-negative safe integer, got ${value}`);
    }
    this.#ensureCapacity(MAX_VARINT_BYTES);
    const buffer = this.#buffer;
    let rest = value;
    let offset = this.#length;
    while (rest > 0x7fff_ffff) {
      buffer[offset++] = (rest % 128) | 0x80;
      rest = Math.floor(rest / 128);
    }
    while (rest > 0x7f) {
      buffer[offset++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    buffer[offset++] = rest;
    this.#length = offset;
  }

  /** Writes the contents of another writer as a length-prefixed byte string. */
  bytesFrom(other: ByteWriter): void {
    const length = other.#length;
    this.varint(length);
    this.#ensureCapacity(length);
    other.#buffer.copy(this.#buffer, this.#length, 0, length);
    this.#length += length;
  }

  int64(value: bigint): void {
    this.#ensureCapacity(8);
    this.#length = this.#buffer.writeBigInt64BE(value, this.#length);
  }

  bytes(value: Uint8Array): void {
    const { length } = value;
    this.varint(length);
    this.#ensureCapacity(length);
    if (length > SHORT_COPY_BYTES) this.#buffer.set(value, this.#length);
    else {
      const buffer = this.#buffer;
      const offset = this.#length;
      for (let i = 0; i < length; i++) buffer[offset + i] = value[i] as number;
    }
    this.#length += length;
  }

  double(value: number): void {
    this.#ensureCapacity(8);
    this.#length = this.#buffer.writeDoubleBE(value, this.#length);
  }

  /** Writes a length-prefixed Latin-1 string. */
  text(value: string): void {
    this.varint(value.length);
    this.latin1(value);
  }

  /** Writes a Latin-1 string without a length prefix. */
  latin1(value: string): void {
    this.#ensureCapacity(value.length);
    putLatin1(this.#buffer, this.#length, value);
    this.#length += value.length;
  }

  /** Discards the contents. Call before each use, since the previous encoder may have thrown. */
  reset(): void {
    this.#length = 0;
    if (this.#buffer.length > MAX_RETAINED_BYTES)
      this.#buffer = Buffer.allocUnsafeSlow(INITIAL_BYTES);
  }

  /** Returns a copy of the written bytes. */
  finish(): Buffer {
    const copy = Buffer.allocUnsafe(this.#length);
    this.#buffer.copy(copy, 0, 0, this.#length);
    return copy;
  }
}

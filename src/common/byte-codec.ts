/**
 * The byte reader and writer under every binary format: log entries, WAL records, peer calls and the
 * protobuf codecs that are not generated. Varints are unsigned LEB128, from 0 to 2^53 − 1.
 */

import { assert } from './assert.js';
import { asBuffer, copyRange, getLatin1, putBytes, putLatin1 } from './bytes.js';
import { RkvError } from './errors.js';

const INITIAL_BYTES = 64 * 1024;
/** A buffer that has grown beyond this is released on reset. */
const MAX_RETAINED_BYTES = 1024 * 1024;
/** Room for the fields after a large value, which would otherwise cause a second copy of it. */
const TRAILER_BYTES = 1024;
/** 2^53 needs eight bytes, but protobuf allows a varint to be padded to ten. */
const MAX_VARINT_BYTES = 10;

/** A record is truncated or has an invalid field. It passed a CRC check, so the code is `CORRUPT`. */
export class MalformedRecord extends RkvError {
  constructor(detail: string) {
    super('CORRUPT', `malformed record: ${detail}`);
  }

  /** The inherited check would match every `RkvError`. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return Function.prototype[Symbol.hasInstance].call(MalformedRecord, value);
  }
}

export function sizeOfVarint(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x20_0000) return 3;
  if (value < 0x1000_0000) return 4;
  let size = 5;
  for (let rest = Math.floor(value / 0x8_0000_0000); rest > 0; rest = Math.floor(rest / 128)) {
    size++;
  }
  return size;
}

export class ByteWriter {
  buffer: Buffer;
  /** Where the next byte goes. */
  offset = 0;
  /** Receives the size of a larger buffer before it is allocated, and may throw to prevent that. */
  beforeGrowth: ((bytes: number) => void) | null = null;
  readonly #isGrowable: boolean;

  /**
   * @param buffer - Written in place, and must have room for everything. Without it, the writer owns
   *   a buffer that grows and is reused: `reset`, write, then `finish`.
   */
  constructor(buffer?: Buffer, offset = 0) {
    this.buffer = buffer ?? Buffer.allocUnsafeSlow(INITIAL_BYTES);
    this.offset = offset;
    this.#isGrowable = buffer === undefined;
  }

  #grow(bytes: number): void {
    const needed = this.offset + bytes;
    if (needed <= this.buffer.length) return;
    assert(this.#isGrowable, 'encoded size exceeds the computed size');
    const size = Math.max(needed + TRAILER_BYTES, this.buffer.length * 2);
    this.beforeGrowth?.(size);
    const larger = Buffer.allocUnsafeSlow(size);
    this.buffer.copy(larger, 0, 0, this.offset);
    this.buffer = larger;
  }

  /** Makes room for `bytes` more and returns their offset. May replace `buffer`, so call it first. */
  advance(bytes: number): number {
    const start = this.offset;
    if (start + bytes > this.buffer.length) this.#grow(bytes);
    this.offset = start + bytes;
    return start;
  }

  byte(value: number): void {
    const at = this.advance(1);
    this.buffer[at] = value;
  }

  flag(value: boolean): void {
    this.byte(value ? 1 : 0);
  }

  /** @throws {RangeError} Unless `value` is a non-negative safe integer. */
  varint(value: number): void {
    // Most values fit one byte, and this much is small enough for V8 to inline everywhere.
    if ((value & 0x7f) === value) this.byte(value);
    else this.#longVarint(value);
  }

  #longVarint(value: number): void {
    if (!Number.isSafeInteger(value) || value < 0) {
      throw new RangeError(`expected a non-negative safe integer, got ${value}`);
    }
    let offset = this.offset;
    if (offset + MAX_VARINT_BYTES > this.buffer.length) this.#grow(sizeOfVarint(value));
    const buffer = this.buffer;
    let rest = value;
    while (rest > 0x7fff_ffff) {
      buffer[offset++] = (rest % 128) | 0x80;
      rest = Math.floor(rest / 128);
    }
    while (rest > 0x7f) {
      buffer[offset++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    buffer[offset++] = rest;
    this.offset = offset;
  }

  /** Writes a flag, followed by a varint unless `value` is null. */
  optionalVarint(value: number | null): void {
    this.flag(value !== null);
    if (value !== null) this.varint(value);
  }

  int64(value: bigint): void {
    const at = this.advance(8);
    this.buffer.writeBigInt64BE(value, at);
  }

  double(value: number): void {
    const at = this.advance(8);
    this.buffer.writeDoubleBE(value, at);
  }

  /** Writes a length-prefixed byte string. */
  bytes(value: Uint8Array): void {
    this.varint(value.length);
    this.raw(value);
  }

  /** Writes the bytes `start <= offset < end` without a length prefix. */
  raw(value: Uint8Array, start = 0, end = value.length): void {
    const at = this.advance(end - start);
    putBytes(this.buffer, at, value, start, end);
  }

  /** Writes the contents of another writer as a length-prefixed byte string. */
  bytesFrom(other: ByteWriter): void {
    this.varint(other.offset);
    const at = this.advance(other.offset);
    other.buffer.copy(this.buffer, at, 0, other.offset);
  }

  /** Writes a length-prefixed Latin-1 string. */
  text(value: string): void {
    this.varint(value.length);
    this.latin1(value);
  }

  /** Writes a Latin-1 string without a length prefix. */
  latin1(value: string): void {
    const at = this.advance(value.length);
    putLatin1(this.buffer, at, value);
  }

  /** Discards the contents. Call before each use, since the previous encoder may have thrown. */
  reset(): void {
    this.offset = 0;
    if (this.#isGrowable && this.buffer.length > MAX_RETAINED_BYTES)
      this.buffer = Buffer.allocUnsafeSlow(INITIAL_BYTES);
  }

  /** Returns the written bytes: a copy if the buffer will be reused, and otherwise a view. */
  finish(): Buffer {
    const { buffer, offset } = this;
    if (!this.#isGrowable) return offset === buffer.length ? buffer : buffer.subarray(0, offset);
    // `reset` replaces such a buffer, and a view of a nearly full one wastes no memory.
    if (buffer.length > MAX_RETAINED_BYTES && buffer.length - offset <= TRAILER_BYTES)
      return buffer.subarray(0, offset);
    return copyRange(buffer, 0, offset);
  }
}

/**
 * Safe for untrusted input: every read is bounds-checked, and no allocation depends on a declared
 * length. Byte strings are views, which keep the whole input alive.
 */
export class ByteReader {
  readonly buffer: Buffer;
  /** Where the next read starts. Can be restored to an earlier value. */
  offset = 0;
  /** Where the input ends. */
  readonly #limit: number;

  constructor(bytes: Uint8Array) {
    this.buffer = asBuffer(bytes);
    this.#limit = bytes.length;
  }

  get remaining(): number {
    return this.#limit - this.offset;
  }

  /** Skips `length` bytes and returns their offset. */
  advance(length: number): number {
    const start = this.offset;
    if (length > this.#limit - start) throw new MalformedRecord('unexpected end of input');
    this.offset = start + length;
    return start;
  }

  byte(): number {
    return this.buffer[this.advance(1)] as number;
  }

  flag(): boolean {
    const flag = this.byte();
    if (flag > 1) throw new MalformedRecord(`flag ${flag}`);
    return flag === 1;
  }

  varint(): number {
    const { offset } = this;
    const byte = offset < this.#limit ? (this.buffer[offset] as number) : 0x80;
    if (byte >= 0x80) return this.#longVarint();
    this.offset = offset + 1;
    return byte;
  }

  #longVarint(): number {
    const { buffer } = this;
    const limit = this.#limit;
    let offset = this.offset;
    // The first four bytes, and thus every length, need only 32-bit integer arithmetic.
    let low = 0;
    for (let shift = 0; shift < 28 && offset < limit; shift += 7) {
      const byte = buffer[offset++] as number;
      low |= (byte & 0x7f) << shift;
      if (byte < 0x80) {
        this.offset = offset;
        return low;
      }
    }
    let value = low;
    let scale = 2 ** 28;
    for (let i = 4; i < MAX_VARINT_BYTES; i++) {
      if (offset >= limit) throw new MalformedRecord('unexpected end of input');
      const byte = buffer[offset++] as number;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (!Number.isSafeInteger(value)) throw new MalformedRecord('varint exceeds 2^53');
        this.offset = offset;
        return value;
      }
      scale *= 128;
    }
    throw new MalformedRecord('varint is longer than 10 bytes');
  }

  optionalVarint(): number | null {
    return this.flag() ? this.varint() : null;
  }

  int64(): bigint {
    return this.buffer.readBigInt64BE(this.advance(8));
  }

  double(): number {
    return this.buffer.readDoubleBE(this.advance(8));
  }

  bytes(): Buffer {
    const start = this.advance(this.varint());
    return this.buffer.subarray(start, this.offset);
  }

  text(): string {
    return this.latin1(this.varint());
  }

  latin1(length: number): string {
    const start = this.advance(length);
    return getLatin1(this.buffer, start, this.offset);
  }

  /** Reads a list length and checks it against the remaining input, at one byte or more per item. */
  count(): number {
    const count = this.varint();
    if (count > this.remaining)
      throw new MalformedRecord('list length exceeds the remaining input');
    return count;
  }

  /** Reads a count followed by that many items. */
  list<T>(readItem: (reader: ByteReader) => T): T[] {
    const items = new Array<T>(this.count());
    for (let i = 0; i < items.length; i++) items[i] = readItem(this);
    return items;
  }

  end(): void {
    if (this.remaining !== 0) throw new MalformedRecord(`${this.remaining} trailing bytes`);
  }
}

/** Unsigned 64-bit little-endian, for values up to 2^53 - 1. */
export function writeU64(buffer: Buffer, value: number, offset: number): void {
  buffer.writeUInt32LE(value % 4_294_967_296, offset);
  buffer.writeUInt32LE(Math.floor(value / 4_294_967_296), offset + 4);
}

/** Returns NaN if the value is not a safe integer. */
export function readU64(buffer: Buffer, offset: number): number {
  const value = buffer.readUInt32LE(offset + 4) * 4_294_967_296 + buffer.readUInt32LE(offset);
  return Number.isSafeInteger(value) ? value : Number.NaN;
}

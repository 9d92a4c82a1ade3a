/**
 * Protobuf writer for hot-path messages. The caller computes the exact size first, so a frame needs
 * one allocation and each value is copied once.
 */
import { assert } from '../../../common/assert.js';

/** Builds a tag from a field number. Tags of fields 1 to 15 fit in one byte. */
export const varintField = (field: number): number => field << 3;
export const fixed64Field = (field: number): number => (field << 3) | 1;
export const bytesField = (field: number): number => (field << 3) | 2;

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

/** Size of a length-delimited field with a one-byte tag. */
export const sizeOfBytes = (length: number): number => 1 + sizeOfVarint(length) + length;

/** Size of a varint field. Zero, the proto3 default, is omitted. */
export const sizeOfNumber = (value: number): number => (value === 0 ? 0 : 1 + sizeOfVarint(value));

export const sizeOfText = (text: string): number =>
  text === '' ? 0 : sizeOfBytes(Buffer.byteLength(text, 'utf8'));

/** For copies up to this size, a loop is faster than a native call. */
const SHORT_COPY_BYTES = 32;

export class ProtoWriter {
  readonly buffer: Buffer;
  #offset = 0;

  constructor(size: number) {
    this.buffer = Buffer.allocUnsafe(size);
  }

  /** Returns the message. Asserts that the buffer is full, so no uninitialized memory can leak. */
  finish(): Buffer {
    assert(this.#offset === this.buffer.length, 'encoded size differs from the computed size');
    return this.buffer;
  }

  tag(tag: number): void {
    this.buffer[this.#offset++] = tag;
  }

  /** Writes an integer in [0, 2^53 − 1]. */
  varint(value: number): void {
    const buffer = this.buffer;
    let offset = this.#offset;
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
    this.#offset = offset;
  }

  /** Writes an unsigned 64-bit integer. */
  varint64(value: bigint): void {
    let rest = value;
    while (rest > 0x7fn) {
      this.buffer[this.#offset++] = Number(rest & 0x7fn) | 0x80;
      rest >>= 7n;
    }
    this.buffer[this.#offset++] = Number(rest);
  }

  number(tag: number, value: number): void {
    if (value === 0) return;
    this.tag(tag);
    this.varint(value);
  }

  double(tag: number, value: number): void {
    this.tag(tag);
    this.#offset = this.buffer.writeDoubleLE(value, this.#offset);
  }

  bytes(tag: number, bytes: Uint8Array): void {
    const length = bytes.length;
    this.tag(tag);
    this.varint(length);
    if (length <= SHORT_COPY_BYTES) {
      const buffer = this.buffer;
      let offset = this.#offset;
      for (let i = 0; i < length; i++) buffer[offset++] = bytes[i] as number;
      this.#offset = offset;
    } else {
      this.buffer.set(bytes, this.#offset);
      this.#offset += length;
    }
  }

  text(tag: number, text: string): void {
    if (text === '') return;
    this.tag(tag);
    this.varint(Buffer.byteLength(text, 'utf8'));
    this.#offset += this.buffer.write(text, this.#offset, 'utf8');
  }

  latin1(tag: number, text: string): void {
    this.tag(tag);
    this.varint(text.length);
    this.#offset += this.buffer.write(text, this.#offset, 'latin1');
  }
}

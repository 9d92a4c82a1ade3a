/**
 * Integer encoding for the WAL. Varints are unsigned LEB128, up to 2^53 - 1 (at most eight bytes).
 */

export const MAX_VARINT_BYTES = 8;

/** A record is truncated or contains an invalid field. */
export class MalformedRecord extends Error {
  override readonly name = 'MalformedRecord';
}

export class ByteWriter {
  readonly buffer: Buffer;
  offset: number;

  constructor(buffer: Buffer, offset: number) {
    this.buffer = buffer;
    this.offset = offset;
  }

  u8(value: number): void {
    this.buffer[this.offset++] = value;
  }

  varint(value: number): void {
    let rest = value;
    while (rest > 0x7fff_ffff) {
      this.buffer[this.offset++] = (rest % 128) | 0x80;
      rest = Math.floor(rest / 128);
    }
    while (rest > 0x7f) {
      this.buffer[this.offset++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    this.buffer[this.offset++] = rest;
  }

  bytes(bytes: Uint8Array): void {
    this.buffer.set(bytes, this.offset);
    this.offset += bytes.length;
  }
}

export class ByteReader {
  readonly buffer: Uint8Array;
  offset: number;

  constructor(buffer: Uint8Array, offset: number) {
    this.buffer = buffer;
    this.offset = offset;
  }

  get done(): boolean {
    return this.offset >= this.buffer.length;
  }

  u8(): number {
    const value = this.buffer[this.offset];
    if (value === undefined) throw new MalformedRecord('record ends early');
    this.offset += 1;
    return value;
  }

  varint(): number {
    let value = 0;
    let scale = 1;
    for (let i = 0; i < MAX_VARINT_BYTES; i++) {
      const byte = this.u8();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (!Number.isSafeInteger(value)) break;
        return value;
      }
      scale *= 128;
    }
    throw new MalformedRecord('number too long');
  }

  /** Skips `length` bytes and returns their start offset. */
  skip(length: number): number {
    const offset = this.offset;
    if (length > this.buffer.length - offset) throw new MalformedRecord('record ends early');
    this.offset += length;
    return offset;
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

/**
 * Zero-copy protobuf reader for untrusted input. Lengths are bounds-checked, integers above 2^53
 * are rejected, and byte fields are returned as views.
 */
import { asBuffer } from '../../../common/bytes.js';
import { WireError } from '../wire-error.js';

const VARINT = 0;
const FIXED64 = 1;
const BYTES = 2;
const FIXED32 = 5;

const MAX_UINT32 = 0xffff_ffff;

export class ProtoReader {
  readonly #buffer: Buffer;
  #at = 0;
  #end: number;

  constructor(bytes: Uint8Array) {
    this.#buffer = asBuffer(bytes);
    this.#end = bytes.length;
  }

  /** Reads the next field tag, or returns 0 (never a valid tag) at the end of the message. */
  tag(): number {
    if (this.#at >= this.#end) return 0;
    const tag = this.varint();
    if (tag < 8 || tag > MAX_UINT32) throw new WireError('field number out of range');
    return tag;
  }

  /** The read offset. Can be restored to an earlier value. */
  get position(): number {
    return this.#at;
  }

  set position(at: number) {
    this.#at = at;
  }

  atEnd(): boolean {
    return this.#at >= this.#end;
  }

  varint(): number {
    const buffer = this.#buffer;
    let value = 0;
    let scale = 1;
    for (let i = 0; i < 10; i++) {
      if (this.#at >= this.#end) throw new WireError('truncated varint');
      const byte = buffer[this.#at++] as number;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (!Number.isSafeInteger(value)) throw new WireError('varint exceeds 2^53');
        return value;
      }
      scale *= 128;
    }
    throw new WireError('varint is longer than 10 bytes');
  }

  uint32(): number {
    const value = this.varint();
    if (value > MAX_UINT32) throw new WireError('varint exceeds 2^32');
    return value;
  }

  bool(): boolean {
    return this.varint() !== 0;
  }

  /** Reads a zigzag-encoded signed 64-bit integer. */
  sint64(): bigint {
    let value = 0n;
    for (let shift = 0n; shift < 70n; shift += 7n) {
      if (this.#at >= this.#end) throw new WireError('truncated varint');
      const byte = this.#buffer[this.#at++] as number;
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) {
        if (value >> 64n !== 0n) throw new WireError('varint exceeds 64 bits');
        return (value >> 1n) ^ -(value & 1n);
      }
    }
    throw new WireError('varint is longer than 10 bytes');
  }

  /** Returns a view, which keeps the whole message buffer alive. */
  bytes(): Buffer {
    const from = this.#length();
    return this.#buffer.subarray(from, this.#at);
  }

  text(): string {
    const from = this.#length();
    return this.#buffer.toString('utf8', from, this.#at);
  }

  latin1(): string {
    const from = this.#length();
    return this.#buffer.toString('latin1', from, this.#at);
  }

  /** Enters a nested message. Pass the return value to `leave`. */
  enter(): number {
    const from = this.#length();
    const outer = this.#end;
    this.#end = this.#at;
    this.#at = from;
    return outer;
  }

  leave(outer: number): void {
    this.#at = this.#end;
    this.#end = outer;
  }

  /** Skips an unknown field. */
  skip(tag: number): void {
    switch (tag & 7) {
      case VARINT:
        this.#skipVarint();
        return;
      case FIXED64:
        this.#advance(8);
        return;
      case BYTES:
        this.#length();
        return;
      case FIXED32:
        this.#advance(4);
        return;
      default:
        throw new WireError(`unsupported wire type ${tag & 7}`);
    }
  }

  #skipVarint(): void {
    for (let i = 0; i < 10; i++) {
      if (this.#at >= this.#end) throw new WireError('truncated varint');
      if ((this.#buffer[this.#at++] as number) < 0x80) return;
    }
    throw new WireError('varint is longer than 10 bytes');
  }

  /** Skips a length-delimited value and returns its start offset. */
  #length(): number {
    const length = this.varint();
    const from = this.#at;
    this.#advance(length);
    return from;
  }

  #advance(length: number): void {
    if (length > this.#end - this.#at)
      throw new WireError('field extends past the end of its message');
    this.#at += length;
  }
}

/**
 * Zero-copy protobuf reader for untrusted input. Lengths are bounds-checked, integers above 2^53
 * are rejected, and byte fields are returned as views.
 */
import { asBuffer } from '../../../common/bytes.js';
import { WireError } from '../wire.js';

const VARINT = 0;
const FIXED64 = 1;
const BYTES = 2;
const FIXED32 = 5;

const MAX_UINT32 = 0xffff_ffff;

export class ProtoReader {
  readonly #buffer: Buffer;
  #offset = 0;
  #end: number;

  constructor(bytes: Uint8Array) {
    this.#buffer = asBuffer(bytes);
    this.#end = bytes.length;
  }

  /** Reads the next field tag, or returns 0 (never a valid tag) at the end of the message. */
  tag(): number {
    if (this.#offset >= this.#end) return 0;
    const tag = this.varint();
    if (tag < 8 || tag > MAX_UINT32) throw new WireError('field number out of range');
    return tag;
  }

  /** The read offset. Can be restored to an earlier value. */
  get position(): number {
    return this.#offset;
  }

  set position(offset: number) {
    this.#offset = offset;
  }

  atEnd(): boolean {
    return this.#offset >= this.#end;
  }

  varint(): number {
    const buffer = this.#buffer;
    let value = 0;
    let scale = 1;
    for (let i = 0; i < 10; i++) {
      if (this.#offset >= this.#end) throw new WireError('truncated varint');
      const byte = buffer[this.#offset++] as number;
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

  double(): number {
    this.#advance(8);
    return this.#buffer.readDoubleLE(this.#offset - 8);
  }

  /** Reads a zigzag-encoded signed 64-bit integer, as a number if it is safe. */
  sint64(): number | bigint {
    const start = this.#offset;
    this.#skipVarint();
    if (this.#offset - start <= 7) {
      this.#offset = start;
      const small = this.varint();
      return small % 2 === 0 ? small / 2 : -(small + 1) / 2;
    }
    let encoded = 0n;
    for (let i = this.#offset - 1; i >= start; i--)
      encoded = (encoded << 7n) | BigInt((this.#buffer[i] as number) & 0x7f);
    if (encoded >> 64n !== 0n) throw new WireError('varint exceeds 64 bits');
    const value = (encoded >> 1n) ^ -(encoded & 1n);
    return Number.isSafeInteger(Number(value)) ? Number(value) : value;
  }

  /** Returns a view, which keeps the whole message buffer alive. */
  bytes(): Buffer {
    const start = this.#skipDelimited();
    return this.#buffer.subarray(start, this.#offset);
  }

  text(): string {
    const start = this.#skipDelimited();
    return this.#buffer.toString('utf8', start, this.#offset);
  }

  latin1(): string {
    const start = this.#skipDelimited();
    return this.#buffer.toString('latin1', start, this.#offset);
  }

  /** Enters a nested message. Pass the return value to `leave`. */
  enter(): number {
    const start = this.#skipDelimited();
    const outer = this.#end;
    this.#end = this.#offset;
    this.#offset = start;
    return outer;
  }

  leave(outer: number): void {
    this.#offset = this.#end;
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
        this.#skipDelimited();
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
      if (this.#offset >= this.#end) throw new WireError('truncated varint');
      if ((this.#buffer[this.#offset++] as number) < 0x80) return;
    }
    throw new WireError('varint is longer than 10 bytes');
  }

  /** Skips a length-delimited value and returns its start offset. */
  #skipDelimited(): number {
    const length = this.varint();
    const start = this.#offset;
    this.#advance(length);
    return start;
  }

  #advance(length: number): void {
    if (length > this.#end - this.#offset)
      throw new WireError('field extends past the end of its message');
    this.#offset += length;
  }
}

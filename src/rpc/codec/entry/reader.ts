/**
 * Reads the output of `ByteWriter`. Byte strings are views into the input, and no allocation
 * depends on a declared length. Entries have already passed a CRC check, so malformed input is
 * reported as `CORRUPT`.
 */
import { asBuffer } from '../../../common/bytes.js';
import { RkvError } from '../../../common/errors.js';

const MAX_VARINT_BYTES = 8;

export const malformed = (detail: string): RkvError =>
  new RkvError('CORRUPT', `malformed log entry: ${detail}`);

export class ByteReader {
  readonly #buffer: Buffer;
  #offset = 0;

  constructor(bytes: Uint8Array) {
    this.#buffer = asBuffer(bytes);
  }

  get remaining(): number {
    return this.#buffer.length - this.#offset;
  }

  byte(): number {
    const value = this.#buffer[this.#offset];
    if (value === undefined) throw malformed('unexpected end of input');
    this.#offset++;
    return value;
  }

  varint(): number {
    const buffer = this.#buffer;
    let value = 0;
    let scale = 1;
    for (let i = 0; i < MAX_VARINT_BYTES; i++) {
      const byte = buffer[this.#offset];
      if (byte === undefined) throw malformed('unexpected end of input');
      this.#offset++;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (!Number.isSafeInteger(value)) throw malformed('number too large');
        return value;
      }
      scale *= 128;
    }
    throw malformed('number too long');
  }

  /**
   * Reads a list length and checks it against the remaining input, at one byte per element or more.
   */
  count(): number {
    const count = this.varint();
    if (count > this.remaining) throw malformed('list length exceeds the remaining input');
    return count;
  }

  int64(): bigint {
    if (this.remaining < 8) throw malformed('unexpected end of input');
    const value = this.#buffer.readBigInt64BE(this.#offset);
    this.#offset += 8;
    return value;
  }

  double(): number {
    if (this.remaining < 8) throw malformed('unexpected end of input');
    this.#offset += 8;
    return this.#buffer.readDoubleBE(this.#offset - 8);
  }

  text(): string {
    return this.latin1(this.varint());
  }

  /** Reads a count followed by that many items. */
  list<T>(readItem: (reader: ByteReader) => T): T[] {
    const items = new Array<T>(this.count());
    for (let i = 0; i < items.length; i++) items[i] = readItem(this);
    return items;
  }

  bytes(): Buffer {
    const length = this.varint();
    if (length > this.remaining) throw malformed('unexpected end of input');
    const start = this.#offset;
    this.#offset = start + length;
    return this.#buffer.subarray(start, this.#offset);
  }

  latin1(length: number): string {
    if (length > this.remaining) throw malformed('unexpected end of input');
    const start = this.#offset;
    this.#offset = start + length;
    return this.#buffer.toString('latin1', start, this.#offset);
  }

  end(): void {
    if (this.remaining !== 0) throw malformed(`${this.remaining} trailing bytes`);
  }
}

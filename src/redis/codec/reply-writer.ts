/**
 * Encodes one connection's replies. RESP3 types are downgraded for RESP2 as in Redis: a map to a
 * flat array, a double to a bulk string, a boolean to 1 or 0.
 *
 * Aggregates are streamed: write the header, then the items. Small values are copied once. Values
 * of 8 KiB or more are referenced and must not change until sent (values from the store never do).
 */
import { assert } from '../../common/assert.js';
import { asBuffer } from '../../common/bytes.js';
import { formatDouble } from '../../common/double.js';

const CR = 0x0d;
const LF = 0x0a;
const ZERO = 0x30;
const NO_BYTES = Buffer.alloc(0);
const INITIAL_CHUNK_BYTES = 1024;
const MAX_CHUNK_BYTES = 16 * 1024;

export type Protocol = 2 | 3;

/** Values of at least this size are passed to the socket without copying. */
export const REFERENCE_BYTES = 8 * 1024;
/** Up to this size, a loop copies faster than a call into the runtime. */
const SMALL_COPY_BYTES = 32;
/** Errors can quote arguments of any size. Also caps a status that needs sanitizing, which is slow. */
const MAX_ERROR_LENGTH = 64 * 1024;
const LINE_ENDS = /[\r\n]/g;
/** Truncating one of these characters to a byte could produce CR or LF. */
const BEYOND_LATIN1 = /[\u0100-\uffff]/g;

export class ReplyWriter {
  protocol: Protocol;
  /** The current chunk, allocated on first use. */
  #bytes: Buffer = NO_BYTES;
  /** The next byte to write. */
  #offset = 0;
  /** End of the bytes already moved to `#ready`. */
  #sealedOffset = 0;
  #nextChunkBytes = INITIAL_CHUNK_BYTES;
  /** Sealed chunks and large values that precede the current chunk. */
  #ready: Buffer[] = [];
  #readyBytes = 0;

  constructor(protocol: Protocol = 2) {
    this.protocol = protocol;
  }

  /** Bytes written and not taken. */
  get pendingBytes(): number {
    return this.#readyBytes + this.#offset - this.#sealedOffset;
  }

  /** Returns the output written since the last call, which is not overwritten until `rewind`. */
  take(): Buffer[] {
    this.#seal();
    const taken = this.#ready;
    this.#ready = [];
    this.#readyBytes = 0;
    return taken;
  }

  /**
   * Allows the current chunk to be reused. Optional; call only when all taken bytes have been sent
   * (`socket.writableLength === 0`).
   */
  rewind(): void {
    if (this.pendingBytes > 0) return;
    this.#offset = 0;
    this.#sealedOffset = 0;
  }

  ok(): void {
    this.#line('+', 'OK');
  }

  /** Writes latin1 text. As in `error`, CR and LF are replaced with spaces. */
  simple(text: string): void {
    this.#line('+', sanitizeLine(text));
  }

  /** `text` begins with its code: `ERR syntax error`. */
  error(text: string): void {
    this.#line('-', sanitizeLine(text.slice(0, MAX_ERROR_LENGTH)));
  }

  integer(value: number | bigint): void {
    assert(
      typeof value === 'bigint' || Number.isSafeInteger(value),
      'integers beyond 2^53 must be passed as bigint',
    );
    this.#line(':', String(value));
  }

  /** Null is encoded as `$-1` in RESP2 and `_` in RESP3. */
  bulk(bytes: Uint8Array | null): void {
    if (bytes === null) this.null();
    else this.#blob('$', bytes);
  }

  /** Appends bytes that are already RESP-encoded, without copying. They must not change until sent. */
  reference(bytes: Buffer): void {
    this.#seal();
    this.#ready.push(bytes);
    this.#readyBytes += bytes.length;
  }

  /** Writes a UTF-8 bulk string. */
  text(text: string): void {
    this.#blob('$', Buffer.from(text));
  }

  null(): void {
    if (this.protocol === 3) this.#line('_', '');
    else this.#line('$', '-1');
  }

  /** The null that RESP2 uses in place of an array, for example after an aborted EXEC. */
  nullArray(): void {
    if (this.protocol === 3) this.null();
    else this.array(-1);
  }

  /** `length` items follow. */
  array(length: number): void {
    this.#line('*', String(length));
  }

  /** `length` key-value pairs follow. */
  map(length: number): void {
    if (this.protocol === 3) this.#line('%', String(length));
    else this.array(2 * length);
  }

  set(length: number): void {
    this.#line(this.protocol === 3 ? '~' : '*', String(length));
  }

  /** Starts an out-of-band message, which is an array in RESP2. */
  push(length: number): void {
    this.#line(this.protocol === 3 ? '>' : '*', String(length));
  }

  double(value: number, isFixed = false): void {
    const text = formatDouble(value, isFixed);
    if (this.protocol === 3) this.#line(',', text);
    else {
      this.#line('$', String(text.length));
      this.#line('', text);
    }
  }

  boolean(value: boolean): void {
    if (this.protocol === 3) this.#line('#', value ? 't' : 'f');
    else this.integer(value ? 1 : 0);
  }

  /** Writes a verbatim string in the format `txt`. */
  verbatim(text: string, encoding: 'utf8' | 'latin1' = 'utf8'): void {
    if (this.protocol === 3) this.#blob('=', Buffer.from(`txt:${text}`, encoding));
    else this.#blob('$', Buffer.from(text, encoding));
  }

  /** Copies bytes that are already RESP-encoded. */
  raw(bytes: Uint8Array): void {
    if (bytes.length >= REFERENCE_BYTES) this.reference(Buffer.from(bytes));
    else this.#copy(bytes);
  }

  /** Moves the output of another writer, which must not be used again, to this one. */
  append(other: ReplyWriter): void {
    const isSmall = other.pendingBytes < REFERENCE_BYTES;
    for (const chunk of other.take()) {
      if (isSmall) this.raw(chunk);
      else this.reference(chunk);
    }
  }

  #blob(type: string, bytes: Uint8Array): void {
    this.#blobHeader(type, bytes.length);
    if (bytes.length >= REFERENCE_BYTES) this.reference(asBuffer(bytes));
    else this.#copy(bytes);
    this.#endLine();
  }

  /** Like `#line`, without converting the length to a string. */
  #blobHeader(type: string, length: number): void {
    let digits = 1;
    for (let limit = 10; limit <= length; limit *= 10) digits++;
    const bytes = this.#reserve(1 + digits);
    const offset = this.#offset;
    bytes[offset] = type.charCodeAt(0);
    for (let i = digits, rest = length; i > 0; i--, rest = (rest / 10) | 0)
      bytes[offset + i] = ZERO + (rest % 10);
    this.#offset = offset + 1 + digits;
    this.#endLine();
  }

  #endLine(): void {
    const bytes = this.#reserve(2);
    bytes[this.#offset++] = CR;
    bytes[this.#offset++] = LF;
  }

  /** Writes a type character, unless it is empty, then latin1 text and CRLF. */
  #line(type: string, text: string): void {
    if (text.length >= REFERENCE_BYTES) {
      this.reference(Buffer.from(`${type}${text}\r\n`, 'latin1'));
      return;
    }
    const bytes = this.#reserve(text.length + 3);
    let offset = this.#offset;
    if (type !== '') bytes[offset++] = type.charCodeAt(0);
    for (let i = 0; i < text.length; i++) bytes[offset++] = text.charCodeAt(i);
    bytes[offset] = CR;
    bytes[offset + 1] = LF;
    this.#offset = offset + 2;
  }

  #copy(source: Uint8Array): void {
    const { length } = source;
    const bytes = this.#reserve(length);
    const offset = this.#offset;
    if (length > SMALL_COPY_BYTES) bytes.set(source, offset);
    else for (let i = 0; i < length; i++) bytes[offset + i] = source[i]!;
    this.#offset = offset + length;
  }

  /** Returns the current chunk, which has room for `size` more bytes. Larger data needs `reference`. */
  #reserve(size: number): Buffer {
    if (this.#bytes.length - this.#offset >= size) return this.#bytes;
    this.#seal();
    while (this.#nextChunkBytes < size) this.#nextChunkBytes *= 2;
    this.#bytes = Buffer.allocUnsafeSlow(this.#nextChunkBytes);
    this.#nextChunkBytes = Math.min(2 * this.#nextChunkBytes, MAX_CHUNK_BYTES);
    this.#offset = 0;
    this.#sealedOffset = 0;
    return this.#bytes;
  }

  #seal(): void {
    if (this.#offset === this.#sealedOffset) return;
    const chunk = this.#bytes.subarray(this.#sealedOffset, this.#offset);
    this.#ready.push(chunk);
    this.#readyBytes += chunk.length;
    this.#sealedOffset = this.#offset;
  }
}

const sanitizeLine = (text: string): string =>
  text.search(LINE_ENDS) < 0 && text.search(BEYOND_LATIN1) < 0
    ? text
    : text.slice(0, MAX_ERROR_LENGTH).replace(LINE_ENDS, ' ').replace(BEYOND_LATIN1, '?');

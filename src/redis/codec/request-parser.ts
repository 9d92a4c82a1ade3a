/**
 * An incremental parser for pipelined Redis requests: arrays of bulk strings and inline commands.
 *
 * `push` adds a socket chunk and `next` advances `command` to the next complete request. A request
 * within one chunk is not copied. One that spans chunks is reassembled in its own buffer; its
 * offsets stay valid because they are relative to the start of the request.
 *
 * Guarantees:
 * - Time is linear in the input. Only the length line of an incomplete argument is scanned again.
 * - Memory depends on the bytes received, never on a declared length.
 * - Commands and errors do not depend on chunk boundaries.
 * - Errors are final: the connection sends the error and closes.
 *
 * Error texts match Redis (processInlineBuffer and processMultibulkBuffer in networking.c). Unlike
 * Redis, the parser verifies the CRLF after each length and argument, and rejects an invalid digit
 * without waiting for the end of the line.
 */

import { assert } from '../../common/assert.js';
import { asBuffer } from '../../common/bytes.js';
import { splitArgs } from '../../common/split-args.js';
import { Command } from './command.js';

const LF = 0x0a;
const CR = 0x0d;
const DOLLAR = 0x24;
const STAR = 0x2a;
const MINUS = 0x2d;
const ZERO = 0x30;

const INVALID_COUNT = 'Protocol error: invalid multibulk length';
const INVALID_LENGTH = 'Protocol error: invalid bulk length';

const MAX_REDIS_ARGUMENTS = 2 ** 31 - 1;
/** Returned instead of a position if the input ends too early or is invalid. */
const STOPPED = -1;
/** 2^63 plus a margin for floating-point rounding. */
const MAX_MAGNITUDE = 2 ** 63 + 2 ** 12;

const NO_BYTES = Buffer.alloc(0);
/** Copying more than this at once would stall the event loop. */
const MAX_COPY_BYTES = 16 * 1024 * 1024;

/** Read on every use, so they can be changed at runtime. */
export interface RequestLimits {
  /** An inline line without its line feed. */
  readonly maxInlineBytes: number;
  /** Arguments of one request, its name included. */
  readonly maxArguments: number;
  /** One argument; Redis's proto-max-bulk-len. */
  readonly maxBulkBytes: number;
  /** One request with all its framing; Redis's client-query-buffer-limit. Below 1 GiB. */
  readonly maxRequestBytes: number;
  /** The option that sets `maxArguments` and `maxRequestBytes`, for errors. */
  readonly sizeOption?: string | undefined;
}

/** Describes the limits on a request's size, to follow an error message. */
export const sizeLimitText = (limits: RequestLimits): string =>
  limits.sizeOption === undefined
    ? ''
    : `; the limit is ${limits.maxRequestBytes} bytes and ${limits.maxArguments} arguments (--${limits.sizeOption})`;

/** The step in which a request of unknown size is reassembled. It bounds the copying past its end. */
const READ_AHEAD_BYTES = 1024;
/** Small queued chunks are joined, or their per-buffer overhead would dwarf `unreadBytes`. */
const COALESCE_BYTES = 4096;
/** Copying or hashing this many bytes costs about as much as handling one argument. */
const BYTES_PER_WORK = 256;

export class RequestParser {
  /** The current request, valid until the next call to `next`. */
  readonly command = new Command();
  limits: RequestLimits;
  /** The estimated cost of the requests parsed so far, in units of one argument. Callers may reset it. */
  work = 0;
  /** The protocol error that stopped the parser, or null. */
  error: string | null = null;
  /** Total bytes copied. Tests use it to verify linear time. */
  copiedBytes = 0;
  #chunk: Buffer = NO_BYTES;
  /** The next byte to read in the chunk. */
  #offset = 0;
  #queuedChunks: Buffer[] = [];
  #queuedBytes = 0;
  /** Holds the start of a request that spans chunks, in its first `#partialBytes`. */
  #partial: Buffer = NO_BYTES;
  #partialBytes = 0;
  /** Where parsing resumes, relative to the start of the request. */
  #parsedBytes = 0;
  /** Where the last argument with a known length ends, relative to the start of the request. */
  #declaredBytes = 0;
  #remainingArgs = 0;
  /** The result of `#readNumber`. Exact below 2^53, and larger values exceed every limit anyway. */
  #number = 0;

  constructor(limits: RequestLimits) {
    assert(limits.maxRequestBytes < 2 ** 30, 'maxRequestBytes must be below 1 GiB');
    this.limits = limits;
  }

  /** Bytes pushed but not yet returned as a request. */
  get unreadBytes(): number {
    return this.#chunk.length - this.#offset + this.#queuedBytes + this.#partialBytes;
  }

  /** A lower bound on the size of a request that spans chunks and is incomplete, or else 0. */
  get incompleteBytes(): number {
    return Math.max(this.#partialBytes, this.#declaredBytes);
  }

  /** Whether `next` has input left to look at. */
  get hasInput(): boolean {
    return this.#offset < this.#chunk.length || this.#queuedBytes > 0;
  }

  /** Memory allocated by the parser, excluding the caller's chunks. */
  get allocatedBytes(): number {
    // Pages that have never been written take no memory.
    const capacity = Math.min(this.#partial.length, Math.max(this.#partialBytes, MAX_COPY_BYTES));
    return capacity + this.command.offsetBytes;
  }

  /**
   * Adds input, which must not be modified until `next` returns false and no argument view is in
   * use. Ignored after an error.
   */
  push(chunk: Uint8Array): void {
    if (this.error !== null || chunk.length === 0) return;
    const last = this.#queuedChunks.at(-1);
    if (last !== undefined && last.length + chunk.length <= COALESCE_BYTES) {
      this.#queuedChunks[this.#queuedChunks.length - 1] = Buffer.concat([last, chunk]);
    } else this.#queuedChunks.push(asBuffer(chunk));
    this.#queuedBytes += chunk.length;
  }

  /**
   * Advances `command` to the next request, skipping empty lines and arrays. Returns false if more
   * input is needed, `error` is set, or `work` has reached `maxWork`.
   */
  next(maxWork = Number.POSITIVE_INFINITY): boolean {
    if (this.#partialBytes === 0) this.command.clear();
    while (this.#offset < this.#chunk.length || this.#takeChunk()) {
      if (this.work >= maxWork) return false;
      this.work++;
      if (this.#step()) {
        const { command } = this;
        const bytes = command.end(command.argc - 1) - command.start(0);
        this.work += command.argc + Math.floor(bytes / BYTES_PER_WORK);
        return true;
      }
    }
    return false;
  }

  /** Returns an independent parser for the unread input. */
  fork(): RequestParser {
    const fork = new RequestParser(this.limits);
    fork.push(this.#partial.subarray(0, this.#partialBytes));
    fork.push(this.#chunk.subarray(this.#offset));
    for (const chunk of this.#queuedChunks) fork.push(chunk);
    return fork;
  }

  /** Frees all input, including the current request. */
  close(): void {
    this.#fail('the connection is closed');
  }

  #takeChunk(): boolean {
    this.#offset = 0;
    this.#chunk = this.#queuedChunks.shift() ?? NO_BYTES;
    this.#queuedBytes -= this.#chunk.length;
    this.work += Math.floor(this.#chunk.length / BYTES_PER_WORK);
    return this.#chunk.length > 0;
  }

  /** Consumes input of a non-empty chunk. Returns true when a request is complete. */
  #step(): boolean {
    if (this.#partialBytes === 0) {
      const end = this.#parse(this.#chunk, this.#offset);
      if (end === STOPPED) {
        this.#reassemble(Number.POSITIVE_INFINITY);
        return false;
      }
      this.#offset = end;
    } else {
      this.#reassemble(Math.max(this.#declaredBytes - this.#partialBytes, READ_AHEAD_BYTES));
      const end = this.#parse(this.#partial.subarray(0, this.#partialBytes), 0);
      if (end === STOPPED) return false;
      this.#offset -= this.#partialBytes - end;
    }
    this.#resetRequest();
    return this.command.argc > 0;
  }

  /**
   * Moves up to `maxBytes` from the chunk to `#partial`, which grows with the bytes received, never
   * with a declared length: memory is at most twice, and total copying at most three times, those bytes.
   */
  #reassemble(maxBytes: number): void {
    const isSizeKnown = this.#remainingArgs === 1 && this.#declaredBytes > this.#parsedBytes;
    const wantedBytes = isSizeKnown ? this.#declaredBytes - this.#partialBytes : maxBytes;
    const part = this.#chunk.subarray(this.#offset, this.#offset + wantedBytes);
    const length = this.#partialBytes + part.length;
    if (length > this.#partial.length) {
      // A large request grows to the limit at once.
      const limitBytes = this.limits.maxRequestBytes + 2 * READ_AHEAD_BYTES;
      const capacity = 2 * length > MAX_COPY_BYTES ? Math.max(limitBytes, length) : 2 * length;
      const larger = Buffer.allocUnsafe(
        isSizeKnown ? Math.min(capacity, this.#declaredBytes) : capacity,
      );
      this.copiedBytes += this.#partial.copy(larger, 0, 0, this.#partialBytes);
      this.#partial = larger;
    }
    this.#partial.set(part, this.#partialBytes);
    this.#partialBytes = length;
    this.#offset += part.length;
    this.copiedBytes += part.length;
  }

  /** Continues with the request that starts at `origin`. Returns its end, or `STOPPED`. */
  #parse(bytes: Buffer, origin: number): number {
    if (bytes[origin] !== STAR) return this.#parseInline(bytes, origin);
    const { maxArguments, maxBulkBytes, maxRequestBytes } = this.limits;
    let position = origin + this.#parsedBytes;
    if (position === origin) {
      position = this.#readNumber(bytes, origin + 1, INVALID_COUNT);
      if (position === STOPPED) return STOPPED;
      const count = this.#number;
      if (count > MAX_REDIS_ARGUMENTS) return this.#fail(INVALID_COUNT);
      if (count > maxArguments) return this.#fail(INVALID_COUNT + sizeLimitText(this.limits));
      this.#remainingArgs = Math.max(count, 0);
    }
    for (; this.#remainingArgs > 0; this.#remainingArgs--) {
      this.#parsedBytes = position - origin;
      if (position === bytes.length) return STOPPED;
      if (bytes[position] !== DOLLAR)
        return this.#fail(`Protocol error: expected '$', got '${printable(bytes[position]!)}'`);
      const start = this.#readNumber(bytes, position + 1, INVALID_LENGTH);
      if (start === STOPPED) return STOPPED;
      if (this.#number < 0 || this.#number > maxBulkBytes) return this.#fail(INVALID_LENGTH);
      const end = start + this.#number;
      this.#declaredBytes = end + 2 - origin;
      if (this.#declaredBytes > maxRequestBytes)
        return this.#fail(`Protocol error: too big request${sizeLimitText(this.limits)}`);
      position = this.#readLineEnd(bytes, end, INVALID_LENGTH);
      if (position === STOPPED) return STOPPED;
      this.command.add(start - origin, end - origin);
    }
    this.command.finish(bytes, origin);
    return position;
  }

  #parseInline(bytes: Buffer, origin: number): number {
    const newline = bytes.indexOf(LF, origin + this.#parsedBytes);
    this.#parsedBytes = (newline < 0 ? bytes.length : newline) - origin;
    if (this.#parsedBytes > this.limits.maxInlineBytes)
      return this.#fail('Protocol error: too big inline request');
    if (newline < 0) return STOPPED;
    const isBalanced = splitInline(bytes.toString('latin1', origin, newline), this.command);
    return isBalanced ? newline + 1 : this.#fail('Protocol error: unbalanced quotes in request');
  }

  /**
   * Reads the line after `*` or `$` into `#number`, and returns its end or `STOPPED`. Accepts the same
   * 64-bit integers as Redis's `string2ll`: no plus sign, leading zeros or `-0`.
   */
  #readNumber(bytes: Buffer, from: number, errorMessage: string): number {
    const isNegative = bytes[from] === MINUS;
    const first = isNegative ? from + 1 : from;
    let magnitude = 0;
    let position = first;
    for (; position < bytes.length && (bytes[position] !== CR || position === first); position++) {
      const digit = bytes[position]! - ZERO;
      const hasLeadingZero = position === first ? isNegative && digit === 0 : magnitude === 0;
      magnitude = 10 * magnitude + digit;
      if (digit < 0 || digit > 9 || hasLeadingZero || magnitude > MAX_MAGNITUDE)
        return this.#fail(errorMessage);
    }
    this.#number = isNegative ? -magnitude : magnitude;
    return this.#readLineEnd(bytes, position, errorMessage);
  }

  /** Returns the position after the CRLF at `position`, or `STOPPED`. */
  #readLineEnd(bytes: Buffer, position: number, errorMessage: string): number {
    if (position < bytes.length && bytes[position] !== CR) return this.#fail(errorMessage);
    if (position + 1 >= bytes.length) return STOPPED;
    return bytes[position + 1] === LF ? position + 2 : this.#fail(errorMessage);
  }

  #resetRequest(): void {
    this.#partial = NO_BYTES;
    this.#partialBytes = 0;
    this.#parsedBytes = 0;
    this.#declaredBytes = 0;
    this.#remainingArgs = 0;
  }

  #fail(errorMessage: string): typeof STOPPED {
    this.error = errorMessage;
    this.#chunk = NO_BYTES;
    this.#offset = 0;
    this.#queuedChunks = [];
    this.#queuedBytes = 0;
    this.#resetRequest();
    this.command.clear();
    return STOPPED;
  }
}

/** Replaces control characters, which could end the error reply or affect a terminal. */
function printable(c: number): string {
  return c < 0x20 || c === 0x7f ? ' ' : String.fromCharCode(c);
}

/** Splits a latin1 line without its line feed into `command`. Returns false for unbalanced quotes. */
function splitInline(line: string, command: Command): boolean {
  const tokens = splitArgs(line);
  if (tokens === null) return false;
  let start = 0;
  for (const { length } of tokens) {
    command.add(start, start + length);
    start += length;
  }
  command.finish(Buffer.from(tokens.join(''), 'latin1'), 0);
  return true;
}

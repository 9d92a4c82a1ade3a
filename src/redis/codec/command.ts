/**
 * A parsed request. Arguments are stored as offsets and materialized on demand, so a request with
 * very many of them takes little memory until it is admitted.
 *
 * The parser reuses one instance, which is valid until its next call. See `retainedArgs`.
 */

import { ITEMS_PER_STEP, type Steps } from '../../common/steps.js';

const NO_BYTES = Buffer.alloc(0);
/** A larger offset array is released between commands. */
const MAX_RETAINED_ARGUMENTS = 1024;
const INITIAL_ARGUMENTS = 8;
const MAX_NAME_BYTES = 64;
/** Far more than a socket read, so a larger buffer holds a single request. */
const MAX_COPIED_BYTES = 8 * 1024 * 1024;

export class Command {
  /**
   * The socket chunk, or a dedicated buffer if the request spanned chunks. The codec never modifies
   * it.
   */
  bytes: Buffer = NO_BYTES;
  argc = 0;
  /** Start of the request in `bytes`. Offsets are relative to it. */
  #origin = 0;
  #unpacked: Buffer[] | null = null;
  #offsets = new Int32Array(2 * INITIAL_ARGUMENTS);

  /** First byte of argument `i` in `bytes`; 0 <= i < argc. */
  start(i: number): number {
    return this.#origin + this.#offsets[2 * i]!;
  }

  /** Exclusive end of argument `i` in `bytes`. */
  end(i: number): number {
    return this.#origin + this.#offsets[2 * i + 1]!;
  }

  /**
   * Returns a view of argument `i`. It pins all of `bytes` (up to a 64 KiB socket slab), so copy it
   * if it must outlive the request.
   */
  arg(i: number): Buffer {
    return this.bytes.subarray(this.start(i), this.end(i));
  }

  /** Copies argument `i` to a latin1 string. */
  latin1(i: number): string {
    return this.bytes.toString('latin1', this.start(i), this.end(i));
  }

  /** Returns argument `i` in lowercase, or an empty string if it is too long to name a command. */
  name(i: number): string {
    return this.end(i) - this.start(i) > MAX_NAME_BYTES ? '' : this.latin1(i).toLowerCase();
  }

  /** Returns views of up to `limit` arguments, starting at `from`. */
  args(from = 0, limit = this.argc): Buffer[] {
    if (this.#unpacked?.length === this.argc - from && limit === this.argc) return this.#unpacked;
    const views: Buffer[] = [];
    const end = Math.min(this.argc, from + limit);
    for (let i = from; i < end; i++) views.push(this.arg(i));
    return views;
  }

  /** Like `args`, in steps. Later calls of `args(from)` return the same array. */
  *unpack(from: number): Steps<Buffer[]> {
    const views: Buffer[] = [];
    for (let i = from; i < this.argc; i++) {
      if (views.push(this.arg(i)) % ITEMS_PER_STEP === 0) yield;
    }
    this.#unpacked = views;
    return views;
  }

  /** Like `args`, for arguments that outlive the request and so must not pin a socket buffer. */
  retainedArgs(from: number): Buffer[] {
    const hasOwnBuffer = this.#unpacked !== null || this.bytes.length > MAX_COPIED_BYTES;
    if (hasOwnBuffer) return this.args(from);
    const origin = this.start(0);
    const copy = Buffer.from(this.bytes.subarray(origin, this.end(this.argc - 1)));
    const views: Buffer[] = [];
    for (let i = from; i < this.argc; i++)
      views.push(copy.subarray(this.start(i) - origin, this.end(i) - origin));
    return views;
  }

  get offsetBytes(): number {
    return this.#offsets.byteLength;
  }

  /** Resets the command. Called by the parser. */
  clear(): void {
    this.bytes = NO_BYTES;
    this.argc = 0;
    this.#unpacked = null;
    this.#origin = 0;
    if (this.#offsets.length > 2 * MAX_RETAINED_ARGUMENTS) {
      this.#offsets = new Int32Array(2 * INITIAL_ARGUMENTS);
    }
  }

  /** Appends an argument, with offsets relative to the request's start. Called by the parser. */
  add(start: number, end: number): void {
    const offset = 2 * this.argc;
    if (offset === this.#offsets.length) this.#grow();
    this.#offsets[offset] = start;
    this.#offsets[offset + 1] = end;
    this.argc++;
  }

  /** Attaches the buffer once all arguments have been added. Called by the parser. */
  finish(bytes: Buffer, origin: number): void {
    this.bytes = bytes;
    this.#origin = origin;
  }

  #grow(): void {
    const larger = new Int32Array(2 * this.#offsets.length);
    larger.set(this.#offsets);
    this.#offsets = larger;
  }
}

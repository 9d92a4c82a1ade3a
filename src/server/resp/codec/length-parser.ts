/**
 * Incrementally parses the number and CRLF after `*` or `$`. Accepts the same 64-bit integers as
 * Redis's `string2ll`: no plus sign, leading zeros or `-0`.
 */
import { CR, LF, MINUS, ZERO } from './ascii.js';

export const INCOMPLETE = -1;
export const INVALID = -2;
/** 2^63 plus a margin for floating-point rounding. */
const MAX_MAGNITUDE = 2 ** 63 + 2 ** 12;

export class LengthParser {
  #magnitude = 0;
  #digits = 0;
  #negative = false;
  #sawCr = false;

  /** Exact below 2^53. Larger values exceed every limit anyway. */
  get value(): number {
    return this.#negative ? -this.#magnitude : this.#magnitude;
  }

  reset(): void {
    this.#magnitude = 0;
    this.#digits = 0;
    this.#negative = false;
    this.#sawCr = false;
  }

  /** Returns the position after the line, `INCOMPLETE` if the chunk ends first, or `INVALID`. */
  read(chunk: Uint8Array, offset: number): number {
    for (let p = offset; p < chunk.length; p++) {
      const c = chunk[p]!;
      if (this.#sawCr) return c === LF ? p + 1 : INVALID;
      if (c === CR && this.#digits > 0) this.#sawCr = true;
      else if (c === MINUS && this.#digits === 0 && !this.#negative) this.#negative = true;
      else if (!this.#takeDigit(c - ZERO)) return INVALID;
    }
    return INCOMPLETE;
  }

  #takeDigit(digit: number): boolean {
    if (digit < 0 || digit > 9) return false;
    if (this.#digits > 0 && this.#magnitude === 0) return false;
    if (this.#negative && this.#digits === 0 && digit === 0) return false;
    this.#magnitude = 10 * this.#magnitude + digit;
    this.#digits++;
    return this.#magnitude <= MAX_MAGNITUDE;
  }
}

/**
 * Parses and formats canonical decimal integers. As in Redis, `+` and leading zeros are invalid.
 */
import { fromByteKey, toByteKey } from './bytes.js';

export const INT64_MIN = -(2n ** 63n);
export const INT64_MAX = 2n ** 63n - 1n;

const MINUS = 0x2d;
const ZERO = 0x30;
const NINE = 0x39;
const MAX_DIGITS = 19;
/** Integers with this many digits are exact as doubles. */
const SAFE_DIGITS = 15;

/** Parses a signed 64-bit integer. Returns null if it is invalid. */
export function parseInteger(text: Uint8Array): bigint | null {
  const negative = text[0] === MINUS;
  const start = negative ? 1 : 0;
  const digits = text.length - start;
  if (digits < 1 || digits > MAX_DIGITS) return null;
  if (text[start] === ZERO && (digits > 1 || negative)) return null;
  let small = 0;
  for (let i = start; i < text.length; i++) {
    const digit = text[i] as number;
    if (digit < ZERO || digit > NINE) return null;
    small = small * 10 + (digit - ZERO);
  }
  if (digits <= SAFE_DIGITS) return BigInt(negative ? -small : small);
  const value = BigInt(toByteKey(text));
  return value < INT64_MIN || value > INT64_MAX ? null : value;
}

/** Parses an integer from `min` to 2^53 − 1. Returns null if it is invalid. */
export function parseSafeInteger(text: Uint8Array, min: number): number | null {
  const value = parseInteger(text);
  if (value === null) return null;
  const number = Number(value);
  return Number.isSafeInteger(number) && number >= min ? number : null;
}

export const formatInteger = (value: bigint | number): Buffer => fromByteKey(value.toString());

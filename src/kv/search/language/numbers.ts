/** Parses NUMERIC values and bounds without rounding 64-bit integers. */

import { type ByteKey, fromByteKey } from '../../../common/bytes.js';
import { parseDouble } from '../../encodings/strtod.js';

/**
 * A number as the nearest double, and what rounding has taken away. 9007199254740993 has the value
 * 9007199254740992 and the remainder 1. Two numbers compare by their values, and then by their remainders.
 */
export interface ExactNumber {
  readonly value: number;
  /** 0 unless the magnitude of `value` is from 2^53 to 2^64. */
  readonly remainder: number;
}

const DECIMAL = /^[+-]?(\d*)\.?(\d*)(?:e([+-]?\d+))?$/i;

/** @param value - The double that is nearest to `text`. */
export function remainderOf(text: ByteKey, value: number): number {
  const magnitude = Math.abs(value);
  const match = magnitude >= 2 ** 53 && magnitude <= 2 ** 64 ? DECIMAL.exec(text) : null;
  if (match === null) return 0;
  const [, whole = '', fraction = '', exponent = '0'] = match;
  const point = whole.length + Number(exponent);
  const digits = (whole + fraction).padEnd(point, '0');
  const rest =
    Number(BigInt(digits.slice(0, point)) - BigInt(magnitude)) + Number(`0.${digits.slice(point)}`);
  return value < 0 ? 0 - rest : rest;
}

/** Returns null if the text is no number, or is beyond the range of a double. */
export function parseExactNumber(text: ByteKey): ExactNumber | null {
  const value = parseDouble(fromByteKey(text));
  return value === null ? null : { value, remainder: remainderOf(text, value) };
}

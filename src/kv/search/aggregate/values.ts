/** The values that expressions and reducers work on, with Redis's conversions between them. */

import { type ByteKey, fromByteKey, toByteKey } from '../../../common/bytes.js';
import { formatDouble } from '../../../common/double.js';
import { mapKey } from '../../../common/map-key.js';
import { parseDouble } from '../../encodings/strtod.js';

/**
 * A `bigint` is an integer that no double equals, such as a 64-bit ID. Each number thus has one form,
 * and `===` compares scalars exactly.
 */
export type Numeric = number | bigint;
export type Scalar = Numeric | ByteKey | null;
/** Lists come from JSON arrays, `split`, TOLIST and RANDOM_SAMPLE. */
export type Value = Scalar | readonly Value[];

/** The values of a document or group, by slot. A property that it lacks is undefined. */
export type Row = (Value | undefined)[];

export const isNumeric = (value: Value | undefined): value is Numeric =>
  typeof value === 'number' || typeof value === 'bigint';

export const isList = (value: Value | undefined): value is readonly Value[] => Array.isArray(value);

/** Zero, null and the empty string are false. A list is true if any of its elements is. */
export function isTrue(value: Value): boolean {
  if (value === null) return false;
  return isList(value) ? value.some(isTrue) : value !== 0 && value !== '';
}

const LONG_INTEGER = /^[+-]?\d{16,20}$/;
const MAX_NUMBER_BYTES = 1024;

/** Returns null if the value is neither a number nor the text of one. */
export function toNumeric(value: Value | undefined): Numeric | null {
  if (isNumeric(value)) return value;
  if (typeof value !== 'string' || value.length > MAX_NUMBER_BYTES) return null;
  if (!LONG_INTEGER.test(value)) return parseDouble(fromByteKey(value));
  const exact = BigInt(value);
  return BigInt(Number(exact)) === exact ? Number(exact) : exact;
}

/** Like `toNumeric`, but rounds a long integer. */
export function toNumber(value: Value | undefined): number | null {
  const numeric = toNumeric(value);
  return typeof numeric === 'bigint' ? Number(numeric) : numeric;
}

const SIGNIFICANT_DIGITS = 12;

/** Writes an integer in full, and any other number like C's `%.12g`, as Redis does. */
export function formatNumber(value: Numeric): string {
  if (typeof value === 'bigint') return String(value);
  if (!Number.isFinite(value)) return formatDouble(value);
  if (Number.isSafeInteger(value)) return String(value);
  if (Number.isInteger(value) && Math.abs(value) < 2 ** 64) return String(BigInt(value));
  const [mantissa, power] = value.toExponential(SIGNIFICANT_DIGITS - 1).split('e');
  const exponent = Number(power);
  if (exponent >= -4 && exponent < SIGNIFICANT_DIGITS)
    return String(Number(`${mantissa}e${power}`));
  const digits = String(Math.abs(exponent)).padStart(2, '0');
  return `${Number(mantissa)}e${exponent < 0 ? '-' : '+'}${digits}`;
}

/** True for what a sort puts last in either direction. */
export const isAbsent = (value: Value | undefined): value is null | undefined =>
  value === undefined || value === null || Number.isNaN(value);

const rankOf = (value: Value): number => (isNumeric(value) ? 0 : isList(value) ? 2 : 1);

/**
 * A total order: numbers, then strings by their bytes, then lists, and last the absent values.
 *
 * @param direction - -1 reverses the order of the values that are not absent.
 */
export function compareValues(
  a: Value | undefined,
  b: Value | undefined,
  direction: 1 | -1 = 1,
): number {
  if (a === b) return 0;
  if (isAbsent(a) || isAbsent(b)) return Number(isAbsent(a)) - Number(isAbsent(b));
  if (typeof a !== typeof b && rankOf(a) !== rankOf(b)) return direction * (rankOf(a) - rankOf(b));
  if (!isList(a) || !isList(b)) return a < b ? -direction : direction;
  for (let i = 0; i < a.length && i < b.length; i++) {
    const order = compareValues(a[i], b[i], direction);
    if (order !== 0) return order;
  }
  return direction * (a.length - b.length);
}

/** Returns a key for a `Map`, which two values share only if they are equal. */
export function identityOf(value: Value): Scalar {
  if (!isList(value)) return typeof value === 'string' ? mapKey(value) : value;
  // These marks are not Latin-1, so no string has them.
  let text = '\u0101';
  for (const element of value)
    text += `${typeof element === 'string' ? '\u0102' : '\u0103'}${identityOf(element)}`;
  return mapKey(`${text}\u0104`);
}

/** V8 copies a shorter substring anyway. */
const MIN_SLICE_LENGTH = 13;

/** Copies a substring, which would keep all of its original in memory. */
export const detached = (text: ByteKey): ByteKey =>
  text.length < MIN_SLICE_LENGTH ? text : toByteKey(fromByteKey(text));

const VALUE_OVERHEAD_BYTES = 24;

/** Estimates the memory that a value takes in a row or a set. */
export function valueBytes(value: Value | undefined): number {
  if (typeof value === 'string') return VALUE_OVERHEAD_BYTES + value.length;
  return isList(value) ? rowBytes(value) : VALUE_OVERHEAD_BYTES;
}

export function rowBytes(row: Readonly<Row>): number {
  let bytes = 2 * VALUE_OVERHEAD_BYTES;
  for (const value of row) bytes += valueBytes(value);
  return bytes;
}

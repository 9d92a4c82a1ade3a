/** Parses numeric and option arguments, with Redis's error texts. */
import { toByteKey } from '../../../common/bytes.js';
import { formatInteger, INT64_MAX, parseInteger } from '../../../common/decimal.js';

/** Limits amplification in COMMAND and CONFIG GET, where each name produces a much larger reply. */
export const MAX_NAMES = 512;
export const TOO_MANY_NAMES = `ERR at most ${MAX_NAMES} names in one command`;

export const SYNTAX_ERROR = 'ERR syntax error';
export const NOT_AN_INTEGER = 'ERR value is not an integer or out of range';

/** For arguments that Redis stores in a C int. */
export const OUT_OF_INT_RANGE = `ERR value is out of range, value must between ${-(2 ** 31)} and ${2 ** 31 - 1}`;

const MAX_OPTION_BYTES = 32;

/** Returns the argument in uppercase, or an empty string if it is too long to be an option. */
export const optionToken = (arg: Uint8Array | undefined): string =>
  arg === undefined || arg.length > MAX_OPTION_BYTES ? '' : toByteKey(arg).toUpperCase();

export const invalidExpire = (name: string): string =>
  `ERR invalid expire time in '${name}' command`;

export type TimeUnit = 'EX' | 'PX' | 'EXAT' | 'PXAT';

export const isRelative = (unit: TimeUnit): boolean => unit === 'EX' || unit === 'PX';

/** Redis refuses a relative time that overflows 64 bits when added to its clock. */
const MIN_NOW_MS = BigInt(Date.UTC(2020, 0, 1));
const MAX_TIME_MS = BigInt(Number.MAX_SAFE_INTEGER);

/** Returns the time in milliseconds, clamped to 2^53 − 1, or Redis's error text. */
export function parseTime(arg: Uint8Array, unit: TimeUnit, name: string): bigint | string {
  const value = parseInteger(arg);
  if (value === null) return NOT_AN_INTEGER;
  const milliseconds = unit === 'EX' || unit === 'EXAT' ? value * 1000n : value;
  const base = isRelative(unit) ? MIN_NOW_MS : 0n;
  if (milliseconds + base > INT64_MAX || milliseconds < -INT64_MAX) return invalidExpire(name);
  return milliseconds > MAX_TIME_MS ? MAX_TIME_MS : milliseconds;
}

/** Like `parseTime`, but requires a positive time (SET, SETEX, GETEX). */
export function parseExpiry(arg: Uint8Array, unit: TimeUnit, name: string): Uint8Array | string {
  const milliseconds = parseTime(arg, unit, name);
  if (typeof milliseconds === 'string') return milliseconds;
  return milliseconds <= 0n ? invalidExpire(name) : formatInteger(milliseconds);
}

/** Parses a 64-bit integer and clamps it to the safe integer range. Returns null if invalid. */
export function safeInteger(arg: Uint8Array): number | null {
  const value = parseInteger(arg);
  if (value === null) return null;
  const number = Number(value);
  return Math.max(Math.min(number, Number.MAX_SAFE_INTEGER), Number.MIN_SAFE_INTEGER);
}

/**
 * Emulates the 80-bit long double that Redis uses for INCRBYFLOAT on x86-64: `strtold` parsing,
 * round-to-nearest-even addition, and `%.17Lf` formatting without trailing zeros. Uses bigints so
 * that replicas agree on any processor. A finite value is a signed mantissa × 2^exponent.
 */

import { toByteKey } from '../../common/bytes.js';

export interface FiniteLongDouble {
  readonly kind: 'finite';
  readonly mantissa: bigint;
  readonly exponent: number;
}

export type LongDouble = FiniteLongDouble | { readonly kind: 'infinite'; readonly sign: number };

const PRECISION = 64;
/** Exponents of the least significant bit in the smallest subnormal and the largest number. */
const MIN_EXPONENT = -16_445;
const MAX_EXPONENT = 16_384 - PRECISION;
const FRACTION_DIGITS = 17;
/** Redis rejects longer input. */
const MAX_TEXT_BYTES = 5 * 1024;
/** Larger exponents always overflow or underflow. */
const MAX_DECIMAL_EXPONENT = 20_000;

export const LONG_DOUBLE_ZERO: FiniteLongDouble = { kind: 'finite', mantissa: 0n, exponent: 0 };
export const LONG_DOUBLE_MAX: FiniteLongDouble = {
  kind: 'finite',
  mantissa: 2n ** BigInt(PRECISION) - 1n,
  exponent: MAX_EXPONENT,
};

function bitLength(value: bigint): number {
  const hex = value.toString(16);
  return (hex.length - 1) * 4 + (32 - Math.clz32(Number.parseInt(hex[0] as string, 16)));
}

/** numerator ÷ denominator, both positive, to the nearest integer, ties to even. */
function divideRounded(numerator: bigint, denominator: bigint): bigint {
  const quotient = numerator / denominator;
  const twice = (numerator % denominator) * 2n;
  const roundsUp = twice > denominator || (twice === denominator && (quotient & 1n) === 1n);
  return roundsUp ? quotient + 1n : quotient;
}

/** The nearest long double to numerator ÷ denominator × 2^scale, both positive. */
function nearest(numerator: bigint, denominator: bigint, scale: number): LongDouble {
  const excess = bitLength(numerator) - bitLength(denominator) - PRECISION;
  // If the quotient has 65 bits, divide again instead of rounding twice.
  let shift = Math.max(excess, MIN_EXPONENT - scale);
  let mantissa = shifted(numerator, denominator, shift);
  if (bitLength(mantissa || 1n) > PRECISION) {
    shift++;
    mantissa = shifted(numerator, denominator, shift);
  }
  if (bitLength(mantissa || 1n) > PRECISION) {
    mantissa >>= 1n;
    shift++;
  }
  const exponent = shift + scale;
  if (mantissa === 0n) return LONG_DOUBLE_ZERO;
  if (bitLength(mantissa) + exponent > PRECISION + MAX_EXPONENT) {
    return { kind: 'infinite', sign: 1 };
  }
  return { kind: 'finite', mantissa, exponent };
}

/** numerator ÷ (denominator × 2^shift), rounded. */
function shifted(numerator: bigint, denominator: bigint, shift: number): bigint {
  return shift >= 0
    ? divideRounded(numerator, denominator << BigInt(shift))
    : divideRounded(numerator << BigInt(-shift), denominator);
}

export const negateLongDouble = (value: LongDouble): LongDouble =>
  value.kind === 'finite'
    ? { ...value, mantissa: -value.mantissa }
    : { ...value, sign: -value.sign };

const withSign = (value: LongDouble, negative: boolean): LongDouble =>
  negative ? negateLongDouble(value) : value;

const DECIMAL = /^([+-]?)(?:(\d+)(?:\.(\d*))?|\.(\d+))(?:[eE]([+-]?\d+))?$/;
const HEX =
  /^([+-]?)0[xX](?:([0-9a-fA-F]+)(?:\.([0-9a-fA-F]*))?|\.([0-9a-fA-F]+))(?:[pP]([+-]?\d+))?$/;
const INFINITE = /^[+-]?inf(?:inity)?$/i;

/** Returns null if the number overflows or underflows, for which strtold reports ERANGE. */
function parseMagnitude(match: RegExpExecArray, isHex: boolean): FiniteLongDouble | null {
  const fraction = match[3] ?? match[4] ?? '';
  const digits = BigInt((isHex ? '0x' : '') + (match[2] ?? '') + fraction);
  if (digits === 0n) return LONG_DOUBLE_ZERO;
  // A power of two if hexadecimal, and otherwise of ten.
  const power = Number(match[5] ?? 0) - (isHex ? 4 : 1) * fraction.length;
  // The text has at most 5 KiB of digits, so these cannot be in range.
  if (Math.abs(power) > (isHex ? 5 : 1) * MAX_DECIMAL_EXPONENT) return null;
  let value: LongDouble;
  if (isHex) value = nearest(digits, 1n, power);
  else if (power >= 0) value = nearest(digits * 10n ** BigInt(power), 1n, 0);
  else value = nearest(digits, 10n ** BigInt(-power), 0);
  return value.kind === 'infinite' || value.mantissa === 0n ? null : value;
}

/** Returns null for malformed or out-of-range input, and for NaN. */
export function parseLongDouble(bytes: Uint8Array): LongDouble | null {
  if (bytes.length === 0 || bytes.length >= MAX_TEXT_BYTES) return null;
  const text = toByteKey(bytes);
  if (INFINITE.test(text)) return { kind: 'infinite', sign: text.startsWith('-') ? -1 : 1 };
  const decimal = DECIMAL.exec(text);
  const match = decimal ?? HEX.exec(text);
  if (match === null) return null;
  const value = parseMagnitude(match, decimal === null);
  return value === null ? null : withSign(value, match[1] === '-');
}

/** Rounds the sum, which is infinite if it overflows. */
export function addFinite(a: FiniteLongDouble, b: FiniteLongDouble): LongDouble {
  const exponent = Math.min(a.exponent, b.exponent);
  const sum =
    (a.mantissa << BigInt(a.exponent - exponent)) + (b.mantissa << BigInt(b.exponent - exponent));
  if (sum === 0n) return LONG_DOUBLE_ZERO;
  return withSign(nearest(sum < 0n ? -sum : sum, 1n, exponent), sum < 0n);
}

/** Returns null if the sum is NaN or infinite. */
export function addLongDoubles(a: LongDouble, b: LongDouble): FiniteLongDouble | null {
  if (a.kind === 'infinite' || b.kind === 'infinite') return null;
  const sum = addFinite(a, b);
  return sum.kind === 'infinite' ? null : sum;
}

const infiniteSign = (value: LongDouble): number => (value.kind === 'infinite' ? value.sign : 0);

/** Whether `a < b`. */
export function isBelow(a: LongDouble, b: LongDouble): boolean {
  if (a.kind === 'infinite' || b.kind === 'infinite') return infiniteSign(a) < infiniteSign(b);
  const exponent = Math.min(a.exponent, b.exponent);
  return a.mantissa << BigInt(a.exponent - exponent) < b.mantissa << BigInt(b.exponent - exponent);
}

/** Formats with up to 17 decimal places and no exponent. */
export function formatLongDouble({ mantissa, exponent }: FiniteLongDouble): string {
  const negative = mantissa < 0n;
  const scaled = (negative ? -mantissa : mantissa) * 10n ** BigInt(FRACTION_DIGITS);
  const rounded = shifted(scaled, 1n, -exponent);
  const digits = rounded.toString().padStart(FRACTION_DIGITS + 1, '0');
  const whole = digits.slice(0, -FRACTION_DIGITS);
  const fraction = digits.slice(-FRACTION_DIGITS).replace(/0+$/, '');
  const text = fraction === '' ? whole : `${whole}.${fraction}`;
  return negative && text !== '0' ? `-${text}` : text;
}

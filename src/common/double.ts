/**
 * Formats doubles like Redis 7.2 and later (d2string in util.c, fpconv_dtoa): the shortest digits
 * that round-trip, with an exponent only where the plain form would be long.
 */

/** Integers up to this magnitude never use an exponent. */
const MAX_PLAIN_INTEGER = 2 ** 62;
/** fpconv's thresholds for switching to exponent notation. */
const TRAILING_ZEROS = 7;
const SMALLEST_SCALE = -7;
const SMALLEST_POINT = 4;

/**
 * `nan`, `inf`, `-inf`, `-0`, `3`, `0.1`, `1e+25`.
 *
 * @param isFixed - Writes up to 17 decimal places instead, as Redis does for coordinates.
 */
export function formatDouble(value: number, isFixed = false): string {
  if (isFixed) return value.toFixed(17).replace(/\.?0+$/, '');
  if (Number.isNaN(value)) return 'nan';
  if (!Number.isFinite(value)) return value > 0 ? 'inf' : '-inf';
  if (value === 0) return Object.is(value, -0) ? '-0' : '0';
  if (Number.isInteger(value) && Math.abs(value) <= MAX_PLAIN_INTEGER)
    return String(Number.isSafeInteger(value) ? value : BigInt(value));
  const magnitude = Math.abs(value);
  // In this range, JavaScript's notation is the same, and several times faster to get.
  if (magnitude >= 1e-3 && magnitude < 1e4) return String(value);
  const sign = value < 0 ? '-' : '';
  const [mantissa = '', exponent = ''] = magnitude.toExponential().split('e');
  return sign + formatDigits(mantissa.replace('.', ''), Number(exponent));
}

/** Formats d.ddd × 10^exponent, given the digits without a decimal point. */
function formatDigits(digits: string, exponent: number): string {
  const scale = exponent - digits.length + 1;
  if (scale >= 0 && Math.abs(exponent) < digits.length + TRAILING_ZEROS) {
    return digits + '0'.repeat(scale);
  }
  if (scale < 0 && (scale > SMALLEST_SCALE || Math.abs(exponent) < SMALLEST_POINT)) {
    const integerDigits = digits.length + scale;
    if (integerDigits <= 0) return `0.${'0'.repeat(-integerDigits)}${digits}`;
    return `${digits.slice(0, integerDigits)}.${digits.slice(integerDigits)}`;
  }
  const fraction = digits.length > 1 ? `.${digits.slice(1)}` : '';
  return `${digits[0]}${fraction}e${exponent < 0 ? '-' : '+'}${Math.abs(exponent)}`;
}

/** The arithmetic of INCRBY, INCRBYFLOAT and their hash variants. */

import { bulk } from '../../api/reply.js';
import { INT64_MAX, INT64_MIN } from '../../common/decimal.js';
import {
  addLongDoubles,
  formatLongDouble,
  type LongDouble,
  parseLongDouble,
} from '../encodings/long-double.js';
import { CommandError, NOT_A_FLOAT } from '../handler/errors.js';
import type { Txn } from '../handler/txn.js';

const OVERFLOW = new CommandError('ERR increment or decrement would overflow', 'OVERFLOW');
const NOT_FINITE = new CommandError(
  'ERR increment would produce NaN or Infinity',
  'NAN_OR_INFINITY',
);

const FLOAT_STEPS = 300;
const STEPS_PER_DIGIT = 4;
/** Cost of the largest power of ten that is computed before a number is found to be out of range. */
const INVALID_FLOAT_STEPS = 50_000;

export function addIntegers(a: bigint, b: bigint): bigint {
  const sum = a + b;
  if (sum < INT64_MIN || sum > INT64_MAX) throw OVERFLOW;
  return sum;
}

/** Parses a long double. The emulation's cost grows with the exponent, so it is charged here. */
export function longDouble(txn: Txn, text: Uint8Array, error = NOT_A_FLOAT): LongDouble {
  const value = parseLongDouble(text);
  if (value === null) {
    txn.charge(INVALID_FLOAT_STEPS);
    throw error;
  }
  const digits = text.length + (value.kind === 'finite' ? Math.abs(value.exponent) : 0);
  txn.charge(FLOAT_STEPS + digits * STEPS_PER_DIGIT);
  return value;
}

/** Returns the sum as decimal text. */
export function addFloats(a: LongDouble, b: LongDouble): Uint8Array {
  const sum = addLongDoubles(a, b);
  if (sum === null) throw NOT_FINITE;
  return bulk(formatLongDouble(sum));
}

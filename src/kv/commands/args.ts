/** Parses command arguments, throwing Redis's errors. */
import { INT64_MAX, parseInteger } from '../../common/decimal.js';
import { CommandError, NOT_AN_INTEGER, SYNTAX_ERROR } from '../txn/errors.js';
import type { Args } from './spec.js';

const MAX_OPTION_BYTES = 32;

/** Returns an argument, or throws a syntax error if it is missing. */
export function arg(args: Args, index: number): Uint8Array {
  const value = args[index];
  if (value === undefined) throw SYNTAX_ERROR;
  return value;
}

/** Returns the argument in uppercase, or an empty string if it cannot be an option. */
export function optionToken(value: Uint8Array | undefined): string {
  if (value === undefined || value.length > MAX_OPTION_BYTES) return '';
  let token = '';
  // Only ASCII letters are folded: toUpperCase() would turn the byte 0xdf into SS.
  for (const byte of value)
    token += String.fromCharCode(byte >= 0x61 && byte <= 0x7a ? byte - 0x20 : byte);
  return token;
}

/** Parses a signed 64-bit integer. */
export function int64Arg(args: Args, index: number, error = NOT_AN_INTEGER): bigint {
  const value = parseInteger(arg(args, index));
  if (value === null) throw error;
  return value;
}

/** Parses a signed 64-bit integer and clamps it to the safe integer range. */
export function integerArg(args: Args, index: number, error = NOT_AN_INTEGER): number {
  const value = Number(int64Arg(args, index, error));
  return Math.max(Math.min(value, Number.MAX_SAFE_INTEGER), Number.MIN_SAFE_INTEGER);
}

/** Parses a signed 64-bit integer within inclusive bounds. */
export function boundedArg(args: Args, index: number, min: bigint, max: bigint): bigint {
  const value = int64Arg(args, index);
  if (value >= min && value <= max) return value;
  throw new CommandError(
    `ERR value is out of range, value must between ${min} and ${max}`,
    'OUT_OF_RANGE',
  );
}

/** Parses `key count [option]`, as in HRANDFIELD with WITHVALUES. */
export function randomCountArgs(args: Args, option: string): { count: number; hasOption: boolean } {
  const count = boundedArg(args, 1, -INT64_MAX, INT64_MAX);
  const hasOption = args.length > 2;
  if (args.length > 3 || (hasOption && optionToken(args[2]) !== option)) throw SYNTAX_ERROR;
  if (hasOption && (count < 0n ? -count : count) > INT64_MAX / 2n)
    throw new CommandError('ERR value is out of range', 'OUT_OF_RANGE');
  return { count: Number(count), hasOption };
}

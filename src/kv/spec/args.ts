/** Parses command arguments, throwing Redis's errors. */
import { INT64_MAX, parseInteger, parseSafeInteger } from '../../common/decimal.js';
import { parseDouble } from '../encodings/strtod.js';
import { CommandError, NOT_A_FLOAT, NOT_AN_INTEGER, SYNTAX_ERROR } from '../handler/errors.js';
import type { Args } from './spec.js';

const MAX_OPTION_BYTES = 32;

/** Returns an argument, or throws a syntax error if it is missing. */
export function arg(args: Args, index: number): Uint8Array {
  const value = args[index];
  if (value === undefined) throw SYNTAX_ERROR;
  return value;
}

/** Parses arguments before the command runs. Returns null if they are invalid, which the handler reports. */
export function unlessInvalid<T>(parse: () => T): T | null {
  try {
    return parse();
  } catch (error) {
    if (error instanceof CommandError) return null;
    throw error;
  }
}

/** Returns the argument in uppercase, or an empty string if it cannot be an option. */
export function optionToken(value: Uint8Array | undefined): string {
  if (value === undefined || value.length > MAX_OPTION_BYTES) return '';
  const codes = new Array<number>(value.length);
  // Only ASCII letters are folded: toUpperCase() would turn the byte 0xdf into SS.
  for (let i = 0; i < codes.length; i++) {
    const byte = value[i] as number;
    codes[i] = byte >= 0x61 && byte <= 0x7a ? byte - 0x20 : byte;
  }
  return String.fromCharCode.apply(null, codes);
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

/** Parses a double, which may be infinite but not NaN. */
export function doubleArg(args: Args, index: number, error = NOT_A_FLOAT): number {
  const value = parseDouble(arg(args, index));
  if (value === null) throw error;
  return value;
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

export const NEGATIVE_COUNT = new CommandError('ERR value is out of range, must be positive');
export const NEGATIVE_LIMIT = new CommandError("ERR LIMIT can't be negative");
export const BAD_NUMKEYS = new CommandError('ERR numkeys should be greater than 0');
const BAD_POP_COUNT = new CommandError('ERR count should be greater than 0');

/** Parses an integer, throwing `error` if it is malformed or below `min`. */
export function atLeastArg(args: Args, index: number, min: number, error: CommandError): number {
  const value = integerArg(args, index, error);
  if (value < min) throw error;
  return value;
}

/** Parses a count whose sign selects a mode. Its magnitude must fit in 64 signed bits. */
export const signedCountArg = (args: Args, index: number): number =>
  Number(boundedArg(args, index, -INT64_MAX, INT64_MAX));

/** Parses one of several uppercase keywords. */
export function choiceArg<T extends string>(args: Args, index: number, choices: readonly T[]): T {
  const token = optionToken(args[index]) as T;
  if (!choices.includes(token)) throw SYNTAX_ERROR;
  return token;
}

/** ASYNC and SYNC behave the same: data disappears at once and is reclaimed in the background. */
export function checkFlushMode(args: Args, error = SYNTAX_ERROR): void {
  if (args.length > 1 || args.some((mode) => !/^A?SYNC$/.test(optionToken(mode)))) throw error;
}

/** Converts inclusive indexes, negative from the end, to `0 <= start <= end <= length`. */
export function clampIndexes(
  first: number,
  last: number,
  length: number,
): [start: number, end: number] {
  const start = first < 0 ? Math.max(length + first, 0) : first;
  const end = Math.min((last < 0 ? length + last : last) + 1, length);
  return start < end ? [start, end] : [0, 0];
}

/** Returns the indexes of the keys after the `numkeys` at `index`, or null if it is invalid. */
export function countedKeys(args: Args, index = 0, step = 1): number[] | null {
  const count = parseSafeInteger(arg(args, index), 1);
  if (count === null || index + count * step >= args.length) return null;
  return Array.from({ length: count }, (_, i) => index + 1 + i * step);
}

/** Parses `numkeys key [key ...] end [COUNT count]`. */
export function multiPopArgs<T extends string>(
  args: Args,
  ends: readonly T[],
): { names: Args; end: T; count: number } {
  const endIndex = 1 + atLeastArg(args, 0, 1, BAD_NUMKEYS);
  const end = choiceArg(args, endIndex, ends);
  let count = 1;
  if (args.length > endIndex + 1) {
    choiceArg(args, endIndex + 1, ['COUNT']);
    count = atLeastArg(args, endIndex + 2, 1, BAD_POP_COUNT);
    if (args.length > endIndex + 3) throw SYNTAX_ERROR;
  }
  return { names: args.slice(1, endIndex), end, count };
}

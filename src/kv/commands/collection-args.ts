/** Arguments and key positions that list, set and sorted-set commands share. */
import { INT64_MAX, parseSafeInteger } from '../../common/decimal.js';
import { CommandError, SYNTAX_ERROR } from '../txn/errors.js';
import { arg, boundedArg, integerArg, optionToken } from './args.js';
import { type Args, type KeyPositions, ONE_KEY, OVERWRITE, READ } from './spec.js';

export const INSERT: KeyPositions = { ...ONE_KEY, flags: ['RW', 'INSERT'] };
export const REMOVE: KeyPositions = { ...ONE_KEY, flags: ['RW', 'DELETE'] };
export const POP: KeyPositions = { ...ONE_KEY, flags: ['RW', 'ACCESS', 'DELETE'] };
/** Pops from the first key and inserts into the second, like LMOVE. */
export const SOURCE_AND_DESTINATION: KeyPositions = {
  ...POP,
  last: 2,
  otherKeyFlags: INSERT.flags,
};
/** Overwrites the first key and reads the others, like SUNIONSTORE. */
export const DESTINATION_AND_SOURCES: KeyPositions = { ...OVERWRITE, otherKeyFlags: READ.flags };
/** For commands whose keys all follow a `numkeys` argument. */
export const NUMKEYS_READ: KeyPositions = { ...READ, first: 0, last: 0, step: 0 };
export const NUMKEYS_POP: KeyPositions = { ...NUMKEYS_READ, flags: POP.flags };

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
export function countedKeys(args: Args, index = 0): number[] | null {
  const count = parseSafeInteger(arg(args, index), 1);
  if (count === null || index + count >= args.length) return null;
  return Array.from({ length: count }, (_, i) => index + 1 + i);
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

/**
 * Regular expressions for the `=~` operator. RE2 matches in linear time, but cannot be interrupted.
 * The worst case of each call is therefore charged first, which moves a costly one to a worker.
 */

import { RE2JS, RE2JSSyntaxException } from 're2js';
import { SHORT_STEPS } from '../handler/budget.js';
import { CommandError } from '../handler/errors.js';
import type { Meter } from './node.js';

const MAX_PATTERN_BYTES = 4096;
/** RE2 rejects a higher repetition count, also as the product of nested counts. */
const MAX_REPETITIONS = 1000;

const COMPILE_STEPS = 5000;
const COMPILE_STEPS_PER_INSTRUCTION = 1000;
/** RE2's analysis of an anchored pattern can take quadratic time. */
const COMPILE_STEPS_PER_INSTRUCTION_PAIR = 8;
const BYTES_PER_INSTRUCTION = 256;
const MATCH_STEPS = 100;
/** The cost of running one instruction on one byte. */
const INSTRUCTION_STEPS = 4;

/** `{n}`, `{n,}` or `{n,m}`. Captures the end of a preceding group or quotation, and the last count. */
const REPETITION = /(\)|\\E)?\{(?:\d+,)?(\d+),?\}/g;
const UNICODE_PROPERTY = /\\p/i;
const CASE_INSENSITIVE_FLAG = /\(\?[a-zA-Z]*i/;
const NON_ASCII_RANGE = /-(?:\\[x\d]|[^ -~])/;

/** Returns true if the pattern matches any part of a UTF-8 string. */
export type RegexMatcher = (subject: Buffer) => boolean;

/**
 * Compiles a pattern in RE2 syntax. RedisJSON lets a malformed pattern match nothing. Here, that
 * would hide the use of syntax that only RedisJSON supports.
 *
 * @throws {CommandError} If the pattern is malformed or too long.
 */
export function compileRegex(utf8: Buffer, meter: Meter): RegexMatcher {
  if (utf8.length > MAX_PATTERN_BYTES)
    throw new CommandError(
      `ERR regular expression exceeds the limit of ${MAX_PATTERN_BYTES} bytes`,
      'LIMIT',
    );
  const pattern = utf8.toString();
  const instructions = estimateInstructions(pattern);
  meter.charge(COMPILE_STEPS + COMPILE_STEPS_PER_INSTRUCTION * instructions);
  meter.charge(Math.min(SHORT_STEPS, COMPILE_STEPS_PER_INSTRUCTION_PAIR * instructions ** 2));
  if (expandsUnicodeClasses(pattern)) meter.charge(SHORT_STEPS);
  // Reserves the memory of the program, which adds nothing to the size of the reply.
  meter.checkSize(0, BYTES_PER_INSTRUCTION * instructions);
  let regex: RE2JS;
  try {
    regex = RE2JS.compile(pattern);
  } catch (error) {
    if (!(error instanceof RE2JSSyntaxException)) throw error;
    throw new CommandError(`ERR invalid regular expression: ${error.getDescription()}`);
  }
  return (subject) => {
    meter.charge(MATCH_STEPS + INSTRUCTION_STEPS * regex.programSize() * (subject.length + 1));
    // Unlike `test`, `find` builds no DFA, whose states can take 8 MiB per pattern.
    return regex.matcher(subject.toString()).find();
  };
}

/** Estimates the program's size without parsing, by assuming that a repeated group is the whole pattern. */
function estimateInstructions(pattern: string): number {
  let size = pattern.length;
  for (const [, groupEnd, digits] of pattern.matchAll(REPETITION)) {
    const count = Math.max(1, Number(digits));
    size = groupEnd === undefined ? size + 2 * count : size * count;
  }
  return Math.min(size, MAX_REPETITIONS * pattern.length);
}

/** True if compiling may visit thousands of code points for a few bytes of the pattern. */
function expandsUnicodeClasses(pattern: string): boolean {
  return (
    UNICODE_PROPERTY.test(pattern) ||
    (CASE_INSENSITIVE_FLAG.test(pattern) && NON_ASCII_RANGE.test(pattern))
  );
}

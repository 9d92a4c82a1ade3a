/**
 * Reads the arguments of FT.CREATE and FT.SEARCH. Redis's search errors have no `ERR` prefix, and
 * clients match their first words.
 */

import { type ByteKey, toByteKey } from '../../../common/bytes.js';
import { parseSafeInteger } from '../../../common/decimal.js';
import { parseDouble } from '../../encodings/strtod.js';
import { CommandError } from '../../handler/errors.js';
import { optionToken } from '../../spec/args.js';
import type { Args } from '../../spec/spec.js';

const EXCERPT_BYTES = 128;

/** Shortens a client's text to one line that an error can quote. */
export const excerpt = (text: ByteKey): ByteKey =>
  text.slice(0, EXCERPT_BYTES).replace(/[\r\n]/g, ' ');

/** The error for a feature that Redis has and rkv does not. */
export const unsupported = (feature: string, advice?: string): CommandError =>
  new CommandError(`ERR ${feature} is not supported${advice === undefined ? '' : `; ${advice}`}`);

const badArguments = (option: string, reason: string): CommandError =>
  new CommandError(`Bad arguments for ${option}: ${reason}`);

const MISSING = 'Expected an argument, but none provided';
const MALFORMED = 'Could not convert argument to expected type';
const OUT_OF_BOUNDS = 'Value is outside acceptable bounds';

/** Each method that takes an `option` consumes arguments, or throws an error that names the option. */
export class ArgCursor {
  readonly #args: Args;
  #position: number;

  constructor(args: Args, position = 0) {
    this.#args = args;
    this.#position = position;
  }

  get position(): number {
    return this.#position;
  }

  get isAtEnd(): boolean {
    return this.#position >= this.#args.length;
  }

  /** Returns the next argument in uppercase, or an empty string if it cannot be a keyword. */
  peek(): string {
    return optionToken(this.#args[this.#position]);
  }

  /** Consumes the next argument if it is the uppercase `keyword`, in any case. */
  accept(keyword: string): boolean {
    if (this.#args[this.#position]?.length !== keyword.length || this.peek() !== keyword)
      return false;
    this.#position++;
    return true;
  }

  bytes(option: string): Uint8Array {
    if (this.isAtEnd) throw badArguments(option, MISSING);
    return this.#args[this.#position++]!;
  }

  text(option: string): ByteKey {
    return toByteKey(this.bytes(option));
  }

  /** Like `peek`, but consumes the argument. */
  keyword(option: string): string {
    return optionToken(this.bytes(option));
  }

  integer(option: string, min = 0): number {
    const value = parseSafeInteger(this.bytes(option), Number.MIN_SAFE_INTEGER);
    if (value === null) throw badArguments(option, MALFORMED);
    if (value < min) throw badArguments(option, OUT_OF_BOUNDS);
    return value;
  }

  /** Reads a finite number. */
  number(option: string, min = -Infinity): number {
    const value = parseDouble(this.bytes(option));
    if (value === null) throw badArguments(option, MALFORMED);
    if (value < min || !Number.isFinite(value)) throw badArguments(option, OUT_OF_BOUNDS);
    return value;
  }

  /** Reads a count, and then that many arguments. */
  list(option: string): Args {
    const count = this.integer(option);
    const start = this.#position;
    if (start + count > this.#args.length) throw badArguments(option, MISSING);
    this.#position += count;
    return this.#args.slice(start, this.#position);
  }

  /** Reads the argument of LANGUAGE. */
  english(): void {
    const language = this.bytes('LANGUAGE');
    if (optionToken(language) !== 'ENGLISH')
      throw unsupported(`LANGUAGE ${excerpt(toByteKey(language))}`, 'the only language is english');
  }
}

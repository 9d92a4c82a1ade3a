/**
 * Validates arguments against a command spec and parses its options. Servers call `checkCommand`
 * before proposing; apply parses the same options again from the log.
 */
import { unreachable } from '../assert.js';
import { toByteKey } from '../bytes.js';
import { RkvError } from '../errors.js';
import { MAX_KEY_BYTES, MAX_REQUEST_BYTES, MAX_VALUE_BYTES } from '../limits.js';
import type { Command } from '../request.js';
import { decodeExec, parseTransaction } from './exec.js';
import { parseInteger, parseSafeInteger } from '../decimal.js';
import { parseLongDouble } from '../../kv/values/long-double.js';
import { decodePosition } from '../../kv/scan-cursor.js';
import type { CommandSpec, OptionSpec, Positional } from './spec.js';
import { specByCode } from './table.js';

/** Option words that were there, in capitals: true, or what they took. */
export type Options = ReadonlyMap<string, true | number | Uint8Array>;

export interface Problem {
  readonly code: 'SYNTAX' | 'LIMIT';
  readonly message: string;
}

const NO_OPTIONS: Options = new Map();
const MAX_DATABASE = 255;
/** What an argument costs on any wire besides its own bytes, so that a million empty ones count. */
export const ARGUMENT_OVERHEAD_BYTES = 8;
const MAX_WORD_BYTES = 16;

export const isProblem = (result: Options | Problem): result is Problem => 'code' in result;

const syntax = (message: string): Problem => ({ code: 'SYNTAX', message });

/** The number an integer option took; undefined when it was not there. */
export const integerOption = (options: Options, word: string): number | undefined =>
  options.get(word) as number | undefined;

export const bytesOption = (options: Options, word: string): Uint8Array | undefined =>
  options.get(word) as Uint8Array | undefined;

/** Whether the number of arguments can be right; options are not looked at. */
export function fitsArity(spec: CommandSpec, args: readonly Uint8Array[]): boolean {
  const group = spec.positionals.length;
  if (spec.repeats) return args.length > 0 && args.length % group === 0;
  if (spec.tail !== undefined) {
    const rest = args.length - group;
    return rest >= (spec.tailMin ?? 1) * spec.tail.length && rest % spec.tail.length === 0;
  }
  return spec.options ? args.length >= group : args.length === group;
}

function takeOption(
  spec: CommandSpec,
  option: OptionSpec,
  args: readonly Uint8Array[],
  at: number,
): true | number | Uint8Array | Problem {
  if (option.takes === undefined) return true;
  const arg = args[at];
  if (arg === undefined) return syntax(`${spec.name}: ${option.word} requires an argument`);
  if (option.takes === 'integer') {
    const { min = 0, max = Number.MAX_SAFE_INTEGER } = option;
    const value = parseSafeInteger(arg, min);
    if (value !== null && value <= max) return value;
    return syntax(`${spec.name}: ${option.word} must be an integer from ${min} to ${max}`);
  }
  const limit = option.takes === 'value' ? MAX_VALUE_BYTES : MAX_KEY_BYTES;
  if (arg.length <= limit) return arg;
  return { code: 'LIMIT', message: `${option.word} is longer than ${limit} bytes` };
}

const NO_GROUPS: readonly string[] = [];

function groupsOf({ group }: OptionSpec): readonly string[] {
  if (group === undefined) return NO_GROUPS;
  return typeof group === 'string' ? [group] : group;
}

const wordAt = (args: readonly Uint8Array[], at: number): string =>
  toByteKey(args[at] as Uint8Array).toUpperCase();

/** The options of a command whose arity fits, or what is wrong with them. */
export function parseOptions(spec: CommandSpec, args: readonly Uint8Array[]): Options | Problem {
  const first = spec.positionals.length;
  const known = spec.options;
  if (known === undefined || (args.length === first && !spec.requires)) return NO_OPTIONS;
  const options = new Map<string, true | number | Uint8Array>();
  const groups = new Set<string>();
  for (let at = first; at < args.length; at++) {
    const word = (args[at] as Uint8Array).length > MAX_WORD_BYTES ? '' : wordAt(args, at);
    const option = known.find((one) => one.word === word);
    if (option === undefined) return syntax(`${spec.name}: unknown option at argument ${at + 1}`);
    if (options.has(word)) return syntax(`${spec.name}: ${word} is specified twice`);
    for (const group of groupsOf(option)) {
      if (groups.has(group)) return syntax(`${spec.name}: ${word} conflicts with another option`);
      groups.add(group);
    }
    const value = takeOption(spec, option, args, at + 1);
    if (typeof value === 'object' && 'code' in value) return value;
    if (option.takes !== undefined) at++;
    options.set(word, value);
  }
  const missing = spec.requires?.find((group) => !groups.has(group));
  if (missing === undefined) return options;
  const words = known.filter((one) => groupsOf(one).includes(missing)).map((one) => one.word);
  return syntax(`${spec.name}: one of ${words.join(', ')} is needed`);
}

function checkPositional(
  spec: CommandSpec,
  positional: Positional,
  arg: Uint8Array,
): Problem | null {
  switch (positional.type) {
    case 'integer':
      if (parseInteger(arg) !== null) return null;
      return syntax(`${spec.name}: ${positional.name} is not a 64-bit integer`);
    case 'float':
      if (parseLongDouble(arg) !== null) return null;
      return syntax(`${spec.name}: ${positional.name} is not a number`);
    case 'word': {
      const words = positional.words ?? [];
      if (arg.length <= MAX_WORD_BYTES && words.includes(toByteKey(arg).toUpperCase())) return null;
      return syntax(`${spec.name}: ${positional.name} is one of ${words.join(', ')}`);
    }
    case 'position':
      if (decodePosition(arg) !== null) return null;
      return syntax(`${spec.name}: ${positional.name} is not a valid scan position`);
    case 'key':
    case 'bound':
    case 'element':
    case 'bytes': {
      const { type, maxBytes = MAX_VALUE_BYTES } = positional;
      const limit = type === 'bytes' ? maxBytes : MAX_KEY_BYTES;
      if (arg.length <= limit) return null;
      const message = `${positional.name} has ${arg.length} bytes, the limit is ${limit}`;
      return { code: 'LIMIT', message };
    }
    default:
      return unreachable(positional.type);
  }
}

/**
 * The positional that the argument with this number fills; undefined: an option or its argument.
 */
function positionalAt(spec: CommandSpec, at: number): Positional | undefined {
  const group = spec.positionals;
  if (spec.repeats) return group[at % group.length];
  if (at < group.length || spec.tail === undefined) return group[at];
  return spec.tail[(at - group.length) % spec.tail.length];
}

/** Everything the words alone can tell: arity, integers, lengths, options. */
export function checkArgs(spec: CommandSpec, args: readonly Uint8Array[]): Problem | null {
  if (!fitsArity(spec, args)) return syntax(`${spec.name}: wrong number of arguments`);
  for (let i = 0; i < args.length; i++) {
    const positional = positionalAt(spec, i);
    if (positional === undefined) break;
    const problem = checkPositional(spec, positional, args[i] as Uint8Array);
    if (problem !== null) return problem;
  }
  if (spec.nests) return checkNested(spec, args);
  const options = parseOptions(spec, args);
  return isProblem(options) ? options : null;
}

/** What a transaction watches and runs: keys, and commands that each touch keys of their own. */
function checkNested(spec: CommandSpec, args: readonly Uint8Array[]): Problem | null {
  const transaction = decodeExec(args);
  if (transaction === null) return syntax(`${spec.name}: the plan does not fit its arguments`);
  for (const { key } of transaction.watched) {
    if (key.length > MAX_KEY_BYTES) {
      return { code: 'LIMIT', message: `a watched key is longer than ${MAX_KEY_BYTES} bytes` };
    }
  }
  for (const command of transaction.commands) {
    const inner = specByCode(command.code);
    if (inner === undefined) return syntax(`${spec.name}: no command has number ${command.code}`);
    if (inner.nests || inner.routing === 'shards' || inner.routing === 'bucket') {
      return syntax(`${spec.name}: ${inner.name} cannot be part of a transaction`);
    }
    const problem = checkArgs(inner, command.args);
    if (problem !== null) return problem;
  }
  return null;
}

/** The largest database that a command names, its own or one of what it carries. */
export function largestDatabase(command: Command): number {
  const spec = specByCode(command.code);
  let largest = command.database;
  if (spec?.nests) {
    const { watched, commands } = parseTransaction(command);
    for (const { database } of watched) largest = Math.max(largest, database);
    for (const inner of commands) largest = Math.max(largest, largestDatabase(inner));
  } else if (spec?.options?.some((one) => one.names === 'database')) {
    largest = Math.max(largest, secondDatabase(spec, command));
  }
  return largest;
}

/** The database of the second key of a command that fits its row. */
export function secondDatabase(spec: CommandSpec, { args, database }: Command): number {
  const option = spec.options?.find((one) => one.names === 'database');
  if (option === undefined) return database;
  const options = parseOptions(spec, args);
  return isProblem(options) ? database : (integerOption(options, option.word) ?? database);
}

/** What the request counts against its limit. */
export function requestBytes({ args }: Command): number {
  let bytes = args.length * ARGUMENT_OVERHEAD_BYTES;
  for (const arg of args) bytes += arg.length;
  return bytes;
}

/** Returns the validation error for a command, or null if it is valid. */
export function checkCommand(command: Command): RkvError | null {
  const spec = specByCode(command.code);
  if (spec === undefined) {
    return new RkvError('UNKNOWN_COMMAND', `unknown command code ${command.code}`);
  }
  const { database } = command;
  if (!Number.isInteger(database) || database < 0 || database > MAX_DATABASE) {
    return new RkvError('SYNTAX', `databases are numbered 0 to ${MAX_DATABASE}`);
  }
  const problem = checkArgs(spec, command.args);
  if (problem !== null) return new RkvError(problem.code, problem.message);
  const bytes = requestBytes(command);
  if (bytes <= MAX_REQUEST_BYTES) return null;
  return new RkvError('LIMIT', `the request has ${bytes} bytes, the limit is ${MAX_REQUEST_BYTES}`);
}

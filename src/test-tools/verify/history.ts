/**
 * The history format: one JSON line per operation, written by `rkv bench --record`, `rkv chaos` and
 * the simulator, and read by `rkv verify`. Parsing is strict: an invalid line is rejected with its
 * number and the reason. Strings are latin1, one character per byte.
 */
import { INT64_MAX, INT64_MIN } from '../../common/decimal.js';

/** `refused`: the operation certainly had no effect. `unknown`: it may have taken effect. */
export type HistoryResult = 'ok' | 'refused' | 'unknown';

/** An operation's reply. Missing fields do not constrain the check. */
export interface HistoryOut {
  /** get: the value, null for none. incr: the new number. */
  readonly value?: string | null;
  /** set, cas, cad, del: whether it changed anything. */
  readonly applied?: boolean;
  /** set with GET: the previous value. */
  readonly previous?: string | null;
  /** append: the new length in bytes. */
  readonly length?: number;
  /** exists: whether the key was present. */
  readonly found?: boolean;
  /** Error code of a refused or unknown operation. */
  readonly code?: string;
}

/** One operation of one client on one key. */
export interface HistoryOp {
  readonly client: number;
  /** A key of `OPERATIONS`. */
  readonly op: string;
  readonly key: string;
  /** Arguments after the key, in Redis order. For set: VALUE [NX|XX|IFREV n] [GET]. */
  readonly args: readonly string[];
  /** Microseconds on one clock for the whole file. */
  readonly call: number;
  /** For an unknown outcome, when the client gave up; the operation may take effect later. */
  readonly return: number;
  readonly result: HistoryResult;
  readonly out: HistoryOut;
}

/** A fault injected by `rkv chaos`. Informational only. */
export interface FaultLine {
  readonly fault: string;
}

/**
 * Marks the start or end of a recording. Operations are written on completion, so a recording
 * without an end marker may lack in-flight writes and show false violations.
 */
export interface RecordingLine {
  readonly recording: 'begin' | 'end';
}

export const RECORDING_BEGIN = '{"recording":"begin"}';
export const RECORDING_END = '{"recording":"end"}';

export type HistoryLine = HistoryOp | FaultLine | RecordingLine;

export const isFaultLine = (line: HistoryLine): line is FaultLine => 'fault' in line;
export const isRecordingLine = (line: HistoryLine): line is RecordingLine => 'recording' in line;

/**
 * Supported operations with their arity and reply field. mset, mget and mdel are recorded as one
 * line per key.
 */
const OPERATIONS: ReadonlyMap<
  string,
  readonly [min: number, max: number, replyField: keyof HistoryOut]
> = new Map([
  ['get', [0, 0, 'value']],
  ['mget', [0, 0, 'value']],
  ['exists', [0, 0, 'found']],
  ['set', [1, 6, 'applied']],
  ['mset', [1, 1, 'applied']],
  ['cas', [2, 2, 'applied']],
  ['cad', [1, 1, 'applied']],
  ['incr', [0, 1, 'value']],
  ['append', [1, 1, 'length']],
  ['del', [0, 0, 'applied']],
  ['mdel', [0, 0, 'applied']],
]);

/** Options of set, other than IFREV. */
const SET_OPTIONS: ReadonlySet<string> = new Set(['NX', 'XX', 'GET']);

/** An invalid history line. `line` is 1-based. */
export class HistoryError extends Error {
  override readonly name = 'HistoryError';
  readonly line: number;

  constructor(line: number, problem: string) {
    super(`line ${line}: ${problem}`);
    this.line = line;
  }
}

type Fields = Readonly<Record<string, unknown>>;

const isRecord = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const isBytes = (value: unknown): boolean =>
  typeof value === 'string' && !/[\u0100-\uffff]/.test(value);

/** What a field must be. */
type Rule = readonly [expected: string, isValid: (value: unknown) => boolean];

const INTEGER_RULE: Rule = ['an integer', Number.isSafeInteger];
const TIME_RULE: Rule = ['a number of microseconds', Number.isFinite];
const FLAG_RULE: Rule = ['a boolean', (value) => typeof value === 'boolean'];
const VALUE_RULE: Rule = ['a byte string or null', (value) => value === null || isBytes(value)];

const OP_RULES: Record<keyof HistoryOp, Rule> = {
  client: INTEGER_RULE,
  op: [`one of ${[...OPERATIONS.keys()].join(', ')}`, (op) => OPERATIONS.has(op as string)],
  key: ['a byte string, with characters up to U+00FF', isBytes],
  args: ['an array of byte strings', (args) => Array.isArray(args) && args.every(isBytes)],
  call: TIME_RULE,
  return: TIME_RULE,
  result: [
    'ok, refused or unknown',
    (result) => result === 'ok' || result === 'refused' || result === 'unknown',
  ],
  out: ['an object', isRecord],
};

const OUT_RULES: Record<keyof HistoryOut, Rule> = {
  value: VALUE_RULE,
  applied: FLAG_RULE,
  previous: VALUE_RULE,
  length: INTEGER_RULE,
  found: FLAG_RULE,
  code: ['a string', (code) => typeof code === 'string'],
};

/** Ignoring a misspelled field would drop its constraint and could hide a lost write. */
function validateFields(
  fields: Fields,
  rules: Record<string, Rule>,
  where: '' | ' in out',
): string | null {
  for (const [name, [expected, isValid]] of Object.entries(rules)) {
    const isOmitted = where === ' in out' && fields[name] === undefined;
    if (!isOmitted && !isValid(fields[name])) return `${name} must be ${expected}`;
  }
  const other = Object.keys(fields).find((name) => !Object.hasOwn(rules, name));
  if (other === undefined) return null;
  return `unknown field ${JSON.stringify(other)}${where}; expected one of ${Object.keys(rules).join(', ')}`;
}

/** Rejects reply fields that the operation does not have, since the model would ignore them. */
function validateOperation({ op, args, call, return: end, result, out }: HistoryOp): string | null {
  const [minArgs, maxArgs, replyField] = OPERATIONS.get(op)!;
  if (args.length < minArgs || args.length > maxArgs)
    return `${op} does not take ${args.length} args`;
  if (end < call) return 'return is earlier than call';
  const argsProblem = result === 'refused' ? null : validateArgs(op, args);
  if (argsProblem !== null) return argsProblem;
  for (const name of Object.keys(out)) {
    if (name === 'code') {
      if (result === 'ok') return 'result ok must not have a code';
    } else if (name === 'previous' && op === 'set') {
      if (!args.slice(1).some((option) => option.toUpperCase() === 'GET'))
        return 'set without GET must not have a previous value';
    } else if (name !== replyField) return `${op} returns "${replyField}", not "${name}"`;
  }
  return null;
}

/** Rejects arguments that the model would ignore, since it would then check a different command. */
function validateArgs(op: string, args: readonly string[]): string | null {
  if (op === 'incr' && args[0] !== undefined && parseCounter(args[0]) === null) {
    return `invalid incr amount ${JSON.stringify(args[0])}`;
  }
  if (op !== 'set') return null;
  const options = args.slice(1);
  let conditions = 0;
  for (let i = 0; i < options.length; i += 1) {
    const option = (options[i] as string).toUpperCase();
    if (option !== 'GET') conditions += 1;
    if (option === 'IFREV') {
      i += 1;
      if (!/^\d+$/.test(options[i] ?? '')) return 'set with IFREV requires a revision';
    } else if (!SET_OPTIONS.has(option)) {
      return `unsupported set option ${JSON.stringify(options[i])}`;
    }
  }
  // Conditions are mutually exclusive.
  return conditions > 1 ? 'set with more than one condition' : null;
}

/** Throws HistoryError. An unknown outcome may have `return` null. */
export function parseHistoryLine(text: string, lineNumber: number): HistoryLine {
  let fields: unknown;
  try {
    fields = JSON.parse(text);
  } catch (error) {
    throw new HistoryError(lineNumber, `invalid JSON: ${(error as Error).message}`);
  }
  if (!isRecord(fields)) throw new HistoryError(lineNumber, 'not a JSON object');
  if (typeof fields.fault === 'string' && fields.op === undefined) return { fault: fields.fault };
  const { recording } = fields;
  if (recording === 'begin' || recording === 'end') return { recording };
  const end = fields.return ?? (fields.result === 'unknown' ? fields.call : undefined);
  const line = { out: {}, ...fields, return: end };
  const problem =
    validateFields(line, OP_RULES, '') ??
    validateFields(line.out, OUT_RULES, ' in out') ??
    validateOperation(line as HistoryOp);
  if (problem !== null) throw new HistoryError(lineNumber, problem);
  return line as HistoryOp;
}

export function formatHistoryLine(op: HistoryOp): string {
  const { client, op: name, key, args, call, return: end, result, out } = op;
  return JSON.stringify({ client, op: name, key, args, call, return: end, result, out });
}

const INTEGER = /^(0|-?[1-9]\d{0,18})$/;

/** Parses a value as INCR does (absent is 0). Returns null if it is not a 64-bit integer. */
export function parseCounter(text: string | null): bigint | null {
  if (text === null) return 0n;
  if (!INTEGER.test(text)) return null;
  const value = BigInt(text);
  return value < INT64_MIN || value > INT64_MAX ? null : value;
}

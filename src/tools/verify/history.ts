/**
 * The history of a run: one line per operation, written by `rkv bench --record`, `rkv chaos` and
 * the simulator, read by `rkv verify`. Promise kept here: a line that is not an operation is
 * refused with its number and what is wrong with it; nothing is guessed.
 *
 *   parseHistoryLine(line, number): HistoryLine   throws HistoryError
 *   formatHistoryLine(op): string                 one line without its newline
 *
 * Strings are byte strings in latin1: one character per byte.
 */

import { integerOf } from './model.js';

export type HistoryResult = 'ok' | 'refused' | 'unknown';

export const RESULTS: readonly HistoryResult[] = ['ok', 'refused', 'unknown'];

/** What an answer said, as far as the operation has it. What is missing binds nothing. */
export interface HistoryOut {
  /** get: the value, null for none. incr: the new number. */
  readonly value?: string | null;
  /** set, cas, cad, del: whether it changed anything. */
  readonly applied?: boolean;
  /** set with GET: the value before. */
  readonly previous?: string | null;
  /** append: bytes of the value afterwards. */
  readonly length?: number;
  /** exists. */
  readonly found?: boolean;
  /** Why it was refused, or what is not known. */
  readonly code?: string;
}

/** One operation of one client on one key. */
export interface HistoryOp {
  readonly client: number;
  /** A name of OPERATIONS. */
  readonly op: string;
  readonly key: string;
  /** What follows the key on the command line of Redis: set VALUE [NX|XX|IFREV n] [GET] */
  readonly args: readonly string[];
  /** Microseconds on one clock for the whole file. */
  readonly call: number;
  /** Of an unknown outcome: when the client gave up; the effect may come later. */
  readonly return: number;
  readonly result: HistoryResult;
  readonly out: HistoryOut;
}

/** What was done to the cluster meanwhile, beside the operations (rkv chaos). Nothing to check. */
export interface FaultLine {
  readonly fault: string;
}

/**
 * Around what rkv records itself. An operation gets its line when it has ended; so a recording
 * without its end lacks writes that were on their way, and what they did seems to come from
 * nowhere.
 */
export interface RecordingLine {
  readonly recording: 'begin' | 'end';
}

export const RECORDING_BEGIN = '{"recording":"begin"}';
export const RECORDING_END = '{"recording":"end"}';
export const RECORDING_MARKS = { first: RECORDING_BEGIN, last: RECORDING_END } as const;

export type HistoryLine = HistoryOp | FaultLine | RecordingLine;

export const isFaultLine = (line: HistoryLine): line is FaultLine => 'fault' in line;
export const isRecordingLine = (line: HistoryLine): line is RecordingLine => 'recording' in line;

/**
 * Known operations with the fewest and the most arguments, and what their answers say; docs/api.md
 * has them as a table. Parts of mset, mget and mdel are lines of their own.
 */
export const OPERATIONS: ReadonlyMap<
  string,
  readonly [min: number, max: number, answer: keyof HistoryOut]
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

/** What may follow the value of set, beside IFREV with its number. */
const SET_WORDS: ReadonlySet<string> = new Set(['NX', 'XX', 'GET']);

const OP_FIELDS = ['client', 'op', 'key', 'args', 'call', 'return', 'result', 'out'];

/** What stands in a file is not a history. `line` counts from 1. */
export class HistoryError extends Error {
  override readonly name = 'HistoryError';
  readonly line: number;
  readonly isJson: boolean;

  constructor(line: number, problem: string, isJson = true) {
    super(`line ${line}: ${problem}`);
    this.line = line;
    this.isJson = isJson;
  }
}

const NOT_LATIN1 = /[\u0100-\uffff]/;

type Fields = Readonly<Record<string, unknown>>;

const isRecord = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const isBytes = (value: unknown): value is string =>
  typeof value === 'string' && !NOT_LATIN1.test(value);

const isTime = (value: unknown): value is number =>
  typeof value === 'number' && Number.isFinite(value);

const OUT_FIELDS = 'value, applied, previous, length, found, code';

/** What is wrong with the answer's fields, or null. */
function problemOfOut(out: Fields): string | null {
  const { value, applied, previous, length, found, code, ...others } = out;
  // Passed over, it would bind nothing: whatever was lost would be explained.
  const [other] = Object.keys(others);
  if (other !== undefined) {
    return `out has ${JSON.stringify(other)}, which is none of ${OUT_FIELDS}`;
  }
  for (const bytes of [value, previous]) {
    if (bytes !== undefined && bytes !== null && !isBytes(bytes))
      return 'a value is no byte string';
  }
  for (const flag of [applied, found]) {
    if (flag !== undefined && typeof flag !== 'boolean') return 'applied or found is no boolean';
  }
  if (length !== undefined && !Number.isSafeInteger(length)) return 'length is no whole number';
  if (code !== undefined && typeof code !== 'string') return 'code is no string';
  return null;
}

/** An answer under a field that its operation does not have would bind nothing either. */
function problemOfAnswer({ op, args, result }: HistoryOp, out: Fields): string | null {
  const answer = OPERATIONS.get(op)?.[2];
  for (const name of Object.keys(out)) {
    if (name === 'code') {
      if (result === 'ok') return 'result ok with a code';
    } else if (name === 'previous' && op === 'set') {
      if (!args.slice(1).some((word) => word.toUpperCase() === 'GET')) {
        return 'set without GET has a previous value';
      }
    } else if (name !== answer) return `${op} answers "${answer}", not "${name}"`;
  }
  return null;
}

/** A word that the model passes over would make its verdict one on another command. */
function problemOfArgs(op: string, args: readonly string[]): string | null {
  if (op === 'incr' && args[0] !== undefined && integerOf(args[0]) === null) {
    return `incr by ${JSON.stringify(args[0])}`;
  }
  if (op !== 'set') return null;
  const words = args.slice(1);
  let conditions = 0;
  for (let at = 0; at < words.length; at += 1) {
    const word = (words[at] as string).toUpperCase();
    if (word !== 'GET') conditions += 1;
    if (word === 'IFREV') {
      at += 1;
      if (!/^\d+$/.test(words[at] ?? '')) return 'set with IFREV and no revision';
    } else if (!SET_WORDS.has(word)) {
      return `set with ${JSON.stringify(words[at])}, which cannot be checked`;
    }
  }
  // No store takes them together; whichever the model went by would be a guess.
  return conditions > 1 ? 'set with more than one condition' : null;
}

function problemOf(fields: Fields): string | null {
  const { client, op, key, args, call, result, out } = fields;
  if (!Number.isSafeInteger(client)) return 'client is no whole number';
  const arity = typeof op === 'string' ? OPERATIONS.get(op) : undefined;
  if (arity === undefined) return `op ${JSON.stringify(op)} is none that can be checked`;
  if (!isBytes(key)) return 'key is no byte string';
  if (!Array.isArray(args) || !args.every(isBytes)) return 'args is no list of byte strings';
  if (args.length < arity[0] || args.length > arity[1]) return `${op} with ${args.length} args`;
  if (!RESULTS.includes(result as HistoryResult)) return 'result is none of ok, refused, unknown';
  const unclear = result === 'refused' ? null : problemOfArgs(op as string, args);
  if (unclear !== null) return unclear;
  const end = fields.return ?? (result === 'unknown' ? call : undefined);
  if (!isTime(call) || !isTime(end)) return 'call or return is no number of microseconds';
  if (end < call) return 'it returned before it was called';
  if (out !== undefined && !isRecord(out)) return 'out is no object';
  const misnamed = Object.keys(fields).find((name) => !OP_FIELDS.includes(name));
  if (misnamed !== undefined) {
    return `it has ${JSON.stringify(misnamed)}, which is none of ${OP_FIELDS.join(', ')}`;
  }
  const answer = out ?? {};
  return problemOfOut(answer) ?? problemOfAnswer(fields as unknown as HistoryOp, answer);
}

/** Throws HistoryError. An unknown outcome may have `return` null. */
export function parseHistoryLine(line: string, number: number): HistoryLine {
  let fields: unknown;
  try {
    fields = JSON.parse(line);
  } catch {
    throw new HistoryError(number, 'it is not JSON', false);
  }
  if (!isRecord(fields)) throw new HistoryError(number, 'it is no JSON object');
  if (typeof fields.fault === 'string' && fields.op === undefined) return { fault: fields.fault };
  const { recording } = fields;
  if (recording === 'begin' || recording === 'end') return { recording };
  const problem = problemOf(fields);
  if (problem !== null) throw new HistoryError(number, problem);
  const op = fields as unknown as HistoryOp;
  return {
    client: op.client,
    op: op.op,
    key: op.key,
    args: op.args,
    call: op.call,
    return: op.return ?? op.call,
    result: op.result,
    out: op.out ?? {},
  };
}

export function formatHistoryLine(op: HistoryOp): string {
  const { client, op: name, key, args, call, return: end, result, out } = op;
  return JSON.stringify({ client, op: name, key, args, call, return: end, result, out });
}

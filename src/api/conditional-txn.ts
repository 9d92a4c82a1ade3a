/** Conditional transactions as the typed APIs describe them, and their encoding as RKV.TXN. */
import { types } from 'node:util';
import { copyBytes, EMPTY_BYTES } from '../common/bytes.js';
import { RkvError } from '../common/errors.js';
import { keyRange } from './key-range.js';
import { bytesField, decodeBytesField, notFoundJson, valueJson } from './kv-json.js';
import { MAX_TXN_ITEMS } from './limits.js';
import type { ItemReply, Reply } from './reply.js';

export const TXN = 'rkv.txn';
export const READ_ONLY_TXN = 'rkv.txn_ro';
/** In the order of the protobuf enum. */
export const COMPARE_OPERATORS = ['=', '!=', '<', '<=', '>', '>='] as const;

/** Relates the stored quantity, on the left, to the operand. The default is `=`. */
export type CompareOperator = (typeof COMPARE_OPERATORS)[number];

/** A condition on the data before the transaction. Strings are encoded as UTF-8. */
export type TxnCompare =
  | { key: string | Uint8Array; exists: boolean }
  /** Compares bytes. A missing key satisfies only `!=`. */
  | { key: string | Uint8Array; op?: CompareOperator; value: string | Uint8Array }
  /** Compares the value as a signed 64-bit integer. A missing key counts as 0. */
  | { key: string | Uint8Array; op?: CompareOperator; integer: number | bigint }
  /** A missing key has revision 0. */
  | { key: string | Uint8Array; op?: CompareOperator; revision: number }
  /** Counts the keys with `from <= key < to` that start with `prefix`. */
  | {
      prefix?: string | Uint8Array;
      from?: string | Uint8Array;
      to?: string | Uint8Array;
      op?: CompareOperator;
      count: number;
    };

/** One step of a transaction. It sees the writes of the earlier steps. */
export type TxnOperation =
  | { op: 'get' | 'delete'; key: string | Uint8Array }
  /** Without `ttlMs`, any existing expiry is removed. */
  | { op: 'put'; key: string | Uint8Array; value: string | Uint8Array; ttlMs?: number | undefined }
  /** `by` defaults to 1. */
  | { op: 'increment'; key: string | Uint8Array; by?: number | bigint };

/** Runs `success` if every comparison holds, and `failure` otherwise. */
export interface TxnRequest {
  readonly compare?: readonly TxnCompare[];
  readonly success?: readonly TxnOperation[];
  readonly failure?: readonly TxnOperation[];
}

/** The result of one operation. `item` is null for a missing key; `expiresAt` is in Unix milliseconds. */
export type TxnOperationResult = { readonly key: Buffer } & (
  | { op: 'get'; item: { value: Buffer; revision: number; expiresAt: number | null } | null }
  | { op: 'put'; revision: number }
  | { op: 'delete'; deleted: boolean }
  | { op: 'increment'; value: bigint }
);

/** The outcome of a conditional transaction. */
export interface TxnResult {
  /** Whether every comparison held. */
  readonly succeeded: boolean;
  /** One result per operation of the branch that ran. */
  readonly results: readonly TxnOperationResult[];
}

/** The reply of RKV.TXN. `succeeded` is 0 or 1. */
export type ConditionalTxnReply = readonly [succeeded: number, results: readonly Reply[]];

type Token = Buffer | string | bigint;
type EncodedOperation = readonly [op: TxnOperation['op'], key: Buffer, ...operands: Token[]];

const OPERATIONS = ['get', 'put', 'delete', 'increment'] as const;
const TARGETS = ['value', 'integer', 'revision', 'exists', 'count'] as const;
const SAFE_MAX = BigInt(Number.MAX_SAFE_INTEGER);

/** Reads the fields of an untrusted object. Errors name the path of the offending field. */
class FieldReader {
  readonly #path: string;
  readonly #fields: Record<string, unknown>;
  readonly #known = new Set<string>();

  constructor(path: string, input: unknown) {
    this.#path = path;
    if (typeof input !== 'object' || input === null || Array.isArray(input))
      this.fail('expected an object');
    this.#fields = input as Record<string, unknown>;
  }

  fail(reason: string): never {
    throw new RkvError('USAGE', `${this.#path}: ${reason}`);
  }

  has(name: string): boolean {
    return this.#fields[name] !== undefined || this.#fields[`${name}Base64`] !== undefined;
  }

  list(name: string): readonly unknown[] {
    const value = this.#take(name, []);
    return Array.isArray(value) ? value : this.fail(`${name} must be a list`);
  }

  choice<T>(name: string, choices: readonly T[], fallback?: T): T {
    const value = this.#take(name, fallback) as T;
    if (choices.includes(value)) return value;
    return this.fail(`${name} must be one of ${choices.join(', ')}`);
  }

  /** Accepts bytes, text, or base64 in the field `${name}Base64`. */
  bytes(name: string): Buffer {
    if (!this.has(name)) this.fail(`${name} is required`);
    const value = this.#take(name);
    if (types.isUint8Array(value)) return copyBytes(value);
    const base64 = this.#take(`${name}Base64`);
    if (typeof (value ?? base64) !== 'string') this.fail(`${name} must be a string; quote it`);
    return decodeBytesField(name, value as string | undefined, base64 as string | undefined);
  }

  /** Accepts decimal text too, since a JSON number cannot hold 64 bits. */
  integer(name: string, min = -(2n ** 63n), max = 2n ** 63n - 1n): bigint {
    const value = this.#take(name);
    const isExact =
      typeof value === 'string'
        ? /^-?\d{1,19}$/.test(value)
        : typeof value === 'bigint' || Number.isSafeInteger(value);
    const integer = isExact ? BigInt(value as string) : null;
    if (integer !== null && integer >= min && integer <= max) return integer;
    return this.fail(`${name} must be an exact integer from ${min} to ${max}`);
  }

  /** Rejects the fields that were not read: a misspelled condition must not be ignored. */
  end(): void {
    for (const [name, value] of Object.entries(this.#fields)) {
      if (value !== undefined && !this.#known.has(name))
        this.fail(`unexpected field '${name.slice(0, 64)}'`);
    }
  }

  #take(name: string, fallback?: unknown): unknown {
    this.#known.add(name);
    return this.#fields[name] === undefined ? fallback : this.#fields[name];
  }
}

function encodeCompare(fields: FieldReader): Token[] {
  const [target, ...others] = TARGETS.filter((name) => fields.has(name));
  if (target === undefined || others.length > 0)
    fields.fail(`expected exactly one of ${TARGETS.join(', ')}`);
  if (target === 'exists')
    return ['revision', fields.bytes('key'), fields.choice(target, [true, false]) ? '>' : '=', 0n];
  const operator = fields.choice('op', COMPARE_OPERATORS, '=');
  if (target === 'count') {
    const bound = (name: string) => (fields.has(name) ? fields.bytes(name) : EMPTY_BYTES);
    const { from, to } = keyRange(bound('prefix'), bound('from'), bound('to'));
    const count = fields.integer(target, 0n, SAFE_MAX);
    return [target, copyBytes(from), to === null ? '' : copyBytes(to), operator, count];
  }
  const clause = [target, fields.bytes('key'), operator];
  if (target === 'value') return [...clause, fields.bytes(target)];
  if (target === 'integer') return [...clause, fields.integer(target)];
  return [...clause, fields.integer(target, 0n, SAFE_MAX)];
}

function encodeOperation(fields: FieldReader): EncodedOperation {
  const op = fields.choice('op', OPERATIONS);
  const key = fields.bytes('key');
  if (op === 'increment') return [op, key, fields.has('by') ? fields.integer('by') : 1n];
  if (op !== 'put') return [op, key];
  const ttlMs = fields.has('ttlMs') ? fields.integer('ttlMs', 1n, SAFE_MAX) : 0n;
  return [op, key, fields.bytes('value'), ttlMs];
}

function decodeResult([op, key]: EncodedOperation, reply: Reply): TxnOperationResult {
  if (op === 'put') return { op, key, revision: reply as number };
  if (op === 'delete') return { op, key, deleted: reply === 1 };
  if (op === 'increment') return { op, key, value: BigInt(reply as number | bigint) };
  if (reply === null) return { op, key, item: null };
  const [value, revision, expiresAt] = reply as ItemReply;
  return { op, key, item: { value: copyBytes(value), revision, expiresAt } };
}

/** @throws {RkvError} `LIMIT` if a transaction cannot have this many comparisons and operations. */
export function checkTxnSize(itemCount: number): void {
  if (itemCount <= MAX_TXN_ITEMS) return;
  throw new RkvError('LIMIT', `a transaction may have at most ${MAX_TXN_ITEMS} reads and writes`);
}

/**
 * Validates a `TxnRequest` from an untrusted source. Returns its command and a decoder of the reply.
 *
 * @throws {RkvError} `USAGE` or `LIMIT`.
 */
export function encodeConditionalTxn(request: unknown) {
  const root = new FieldReader('transaction', request);
  let itemCount = 0;
  const encodeList = <T>(name: string, encode: (fields: FieldReader) => T): T[] => {
    const items = root.list(name);
    itemCount += items.length;
    checkTxnSize(itemCount);
    return Array.from(items, (item, i) => {
      const fields = new FieldReader(`${name}[${i}]`, item);
      const encoded = encode(fields);
      fields.end();
      return encoded;
    });
  };
  const compare = encodeList('compare', encodeCompare);
  const success = encodeList('success', encodeOperation);
  const failure = encodeList('failure', encodeOperation);
  root.end();
  if (itemCount === 0) root.fail('expected at least one item in compare, success or failure');
  const tokens: Token[] = [];
  for (const clause of [...compare, ...success, ['else'], ...failure]) tokens.push(...clause);
  return {
    name: [...success, ...failure].every(([op]) => op === 'get') ? READ_ONLY_TXN : TXN,
    args: tokens.map((token) => (typeof token === 'object' ? token : Buffer.from(String(token)))),
    decode: ([succeeded, replies]: ConditionalTxnReply): TxnResult => ({
      succeeded: succeeded === 1,
      results: (succeeded ? success : failure).map((operation, i) =>
        decodeResult(operation, replies[i] as Reply),
      ),
    }),
  };
}

/** One item of `results` in `txnResultJson`. */
export function operationJson({ key, ...result }: TxnOperationResult): Record<string, unknown> {
  const { op } = result;
  if (op === 'get')
    return { op, ...(result.item ? valueJson(key, result.item) : notFoundJson(key)) };
  const outcome = op === 'increment' ? { value: String(result.value) } : result;
  return { op, ...bytesField('key', key), ...outcome };
}

/** The JSON that the CLI and HTTP return. Never rename or remove a field. */
export const txnResultJson = ({ succeeded, results }: TxnResult) => ({
  succeeded,
  results: results.map(operationJson),
});

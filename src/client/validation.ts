/**
 * Copies the caller's arguments, and validates what the wire format cannot carry. The server checks
 * everything else.
 */

import { types } from 'node:util';
import { type ScanParameters, token } from '../api/kv-calls.js';
import { MAX_USER_DATABASE } from '../api/limits.js';
import { type Command, checkRequestSize, type ReadMode, requestBytes } from '../api/request.js';
import { copyBytes } from '../common/bytes.js';
import { RkvError } from '../common/errors.js';
import type { Bytes, CallArgument, ScanOptions } from './types.js';

const MAX_UINT32 = 0xffff_ffff;

const isByte = (value: number): boolean => (value & 0xff) === value;

/** Validates a shard, node, job or database ID. Throws `USAGE`. */
export function validateId(name: string, value: number): number {
  if (Number.isInteger(value) && value >= 0 && value <= MAX_UINT32) return value;
  throw new RkvError('USAGE', `${name} must be a non-negative integer, got ${value}`);
}

/** Returns an error for a command that would make the server close the whole stream. */
export function checkCommand(command: Command): RkvError | null {
  const { name, database, buckets } = command;
  if (typeof name !== 'string' || !/^[!-~]{1,64}$/.test(name))
    return new RkvError('UNKNOWN_COMMAND', `invalid command name '${name}'`);
  if (!isByte(database))
    return new RkvError('SYNTAX', `databases are numbered 0 to ${MAX_USER_DATABASE}`);
  if (buckets && !(isByte(buckets.first) && isByte(buckets.last) && buckets.first <= buckets.last))
    return new RkvError('SYNTAX', 'invalid bucket range');
  return checkRequestSize(requestBytes(command));
}

/** Caps a duration at the uint32 maximum (49 days). Throws `USAGE` if it is negative or NaN. */
function clampMs(name: string, value: number): number {
  if (value >= 0) return Math.min(value, MAX_UINT32);
  throw new RkvError(
    'USAGE',
    `${name} must be a non-negative number of milliseconds, got ${value}`,
  );
}

/** Rounds up to whole milliseconds, because 0 selects the server's default. Throws `USAGE`. */
export const normalizeTimeoutMs = (name: string, value: number): number =>
  Math.ceil(clampMs(name, value));

/** Validates a read mode and rounds its staleness bound down. Throws `USAGE`. */
export function normalizeReadMode(read: ReadMode): ReadMode {
  switch (read.kind) {
    case 'linearizable':
    case 'follower':
    case 'lease':
      return read;
    case 'stale': {
      const maxStalenessMs = Math.floor(clampMs('maxStalenessMs', read.maxStalenessMs));
      return maxStalenessMs === read.maxStalenessMs ? read : { kind: 'stale', maxStalenessMs };
    }
    default:
      // Reachable from untyped callers. The server would close the whole stream.
      throw new RkvError('USAGE', `unknown read mode ${JSON.stringify(read)}`);
  }
}

/**
 * Copies a key or value. Requests are serialized later and again on each retry, by which time the
 * caller may have reused its buffer.
 *
 * @throws {RkvError} `USAGE` for any other type.
 */
export function toBytes(value: Bytes): Uint8Array {
  if (typeof value === 'string') return Buffer.from(value, 'utf8');
  if (types.isUint8Array(value)) return copyBytes(value);
  throw new RkvError('USAGE', 'keys and values must be strings or Uint8Arrays');
}

/** Throws `USAGE` unless the option is absent or a positive integer. */
export function checkPositive(name: string, value: number | undefined): void {
  if (value === undefined || (Number.isSafeInteger(value) && value >= 1)) return;
  throw new RkvError('USAGE', `${name} must be a positive integer, got ${value}`);
}

/** Encodes an argument of `Client.call`. */
export const toArgument = (value: CallArgument): Uint8Array =>
  typeof value === 'number' || typeof value === 'bigint' ? token(String(value)) : toBytes(value);

/** Copies the range bounds, so that later pages are unaffected if the caller reuses a buffer. */
export function copyScanOptions(options: ScanOptions): ScanOptions & ScanParameters {
  const copy: { -readonly [Name in keyof ScanOptions]: ScanOptions[Name] } = { ...options };
  for (const name of ['prefix', 'from', 'to', 'cursor'] as const) {
    const bytes = options[name];
    if (bytes !== undefined) copy[name] = toBytes(bytes);
  }
  return copy as ScanOptions & ScanParameters;
}

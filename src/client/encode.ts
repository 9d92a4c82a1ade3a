/** Encodes the options of typed calls as command arguments. */
import { types } from 'node:util';
import { copyBytes } from '../common/bytes.js';
import { type Buckets, bucketRangeArgs } from '../common/commands/buckets.js';
import { commandCode, specByName } from '../common/commands/table.js';
import { RkvError } from '../common/errors.js';
import type { Command } from '../common/request.js';
import type { Bytes, ScanOptions, SetOptions } from './types.js';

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

const token = (text: string): Buffer => Buffer.from(text, 'latin1');

const NX = token('NX');
const XX = token('XX');
const IFREV = token('IFREV');
const GET = token('GET');
const PX = token('PX');
const PXAT = token('PXAT');
const REVERSE = token('REVERSE');
const LIMIT = token('LIMIT');
const KEYSONLY = token('KEYSONLY');
const COUNTONLY = token('COUNTONLY');
const PREFIX = token('PREFIX');
const CURSOR = token('CURSOR');
const UNBOUNDED = Buffer.alloc(0);

/** Encodes an integer in decimal. Throws `SYNTAX` for other numbers. */
function integerToken(value: number | bigint, name: string): Buffer {
  if (typeof value === 'bigint' || Number.isSafeInteger(value)) return token(value.toString());
  throw new RkvError('SYNTAX', `${name} must be an integer, got ${value}`);
}

/** Looks up a command by name. Throws `UNKNOWN_COMMAND`. */
export function buildCommand(name: string, database: number, args: readonly Uint8Array[]): Command {
  const spec = specByName(name);
  if (spec === undefined) throw new RkvError('UNKNOWN_COMMAND', `unknown command '${name}'`);
  return { code: spec.code, database, args };
}

export const CODES = {
  get: commandCode('get'),
  set: commandCode('set'),
  del: commandCode('del'),
  exists: commandCode('exists'),
  incr: commandCode('incr'),
  append: commandCode('append'),
  mget: commandCode('mget'),
  mset: commandCode('mset'),
  mdel: commandCode('mdel'),
  scan: commandCode('scan'),
  expire: commandCode('expire'),
  persist: commandCode('persist'),
  ttl: commandCode('ttl'),
  cas: commandCode('cas'),
  cad: commandCode('cad'),
} as const;

/** Encodes `PX` or `PXAT`. If both are set, both are emitted so that validation rejects them. */
export function expiryArgs({
  ttlMs,
  expiresAt,
}: Pick<SetOptions, 'ttlMs' | 'expiresAt'>): Uint8Array[] {
  const args: Uint8Array[] = [];
  if (ttlMs !== undefined) args.push(PX, integerToken(ttlMs, 'ttlMs'));
  if (expiresAt !== undefined) args.push(PXAT, integerToken(expiresAt, 'expiresAt'));
  return args;
}

export function setArgs(key: Bytes, value: Bytes, options: SetOptions): Uint8Array[] {
  const args = [toBytes(key), toBytes(value)];
  if (options.ifAbsent) args.push(NX);
  if (options.ifPresent) args.push(XX);
  if (options.ifRevision !== undefined) {
    args.push(IFREV, integerToken(options.ifRevision, 'ifRevision'));
  }
  if (options.getOld) args.push(GET);
  args.push(...expiryArgs(options));
  return args;
}

export const integerArg = (value: number | bigint): Uint8Array => integerToken(value, 'by');

/** Copies the range bounds, so that later pages are unaffected if the caller reuses a buffer. */
export function copyScanOptions(options: ScanOptions): ScanOptions {
  const copy: { -readonly [Name in keyof ScanOptions]: ScanOptions[Name] } = { ...options };
  for (const name of ['prefix', 'from', 'to', 'cursor'] as const) {
    const bytes = options[name];
    if (types.isUint8Array(bytes)) copy[name] = copyBytes(bytes);
  }
  return copy;
}

/** Encodes a scan, optionally restricted to a bucket range. */
export function scanArgs(
  options: ScanOptions,
  countOnly: boolean,
  buckets?: Buckets,
): Uint8Array[] {
  const args: Uint8Array[] = [
    options.from === undefined ? UNBOUNDED : toBytes(options.from),
    options.to === undefined ? UNBOUNDED : toBytes(options.to),
  ];
  if (options.reverse) args.push(REVERSE);
  if (options.pageSize !== undefined) args.push(LIMIT, integerToken(options.pageSize, 'pageSize'));
  if (countOnly) args.push(COUNTONLY);
  else if (options.keysOnly) args.push(KEYSONLY);
  if (options.prefix !== undefined && options.prefix.length > 0) {
    args.push(PREFIX, toBytes(options.prefix));
  }
  if (options.cursor !== undefined) args.push(CURSOR, toBytes(options.cursor));
  if (buckets !== undefined) args.push(...bucketRangeArgs(buckets));
  return args;
}

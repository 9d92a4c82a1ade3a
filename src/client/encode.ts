/** Arguments of the catalogue's commands, as bytes. */
import { types } from 'node:util';
import { ownCopy } from '../common/bytes.js';
import { type Buckets, namesOf } from '../common/commands/buckets.js';
import { codeOf, rowByName } from '../common/commands/catalog.js';
import { RkvError } from '../common/errors.js';
import type { Command } from '../common/request.js';
import type { Bytes, ScanOptions, SetOptions } from './types.js';

/**
 * A copy: requests are written at the end of the turn, and again at every retry, when the caller's
 * buffer may hold something else. Throws USAGE: callers without types may hand over what has a
 * length but no bytes.
 */
export function toBytes(value: Bytes): Uint8Array {
  if (typeof value === 'string') return Buffer.from(value, 'utf8');
  if (types.isUint8Array(value)) return ownCopy(value);
  throw new RkvError('USAGE', 'keys and values are text or a Uint8Array');
}

const word = (text: string): Buffer => Buffer.from(text, 'latin1');

const NX = word('NX');
const XX = word('XX');
const IFREV = word('IFREV');
const GET = word('GET');
const PX = word('PX');
const PXAT = word('PXAT');
const REVERSE = word('REVERSE');
const LIMIT = word('LIMIT');
const KEYSONLY = word('KEYSONLY');
const COUNTONLY = word('COUNTONLY');
const PREFIX = word('PREFIX');
const CURSOR = word('CURSOR');
const OPEN = Buffer.alloc(0);

/** A whole number as decimal text. Throws SYNTAX. */
function numberWord(value: number | bigint, name: string): Buffer {
  if (typeof value === 'bigint' || Number.isSafeInteger(value)) return word(value.toString());
  throw new RkvError('SYNTAX', `${name} must be a whole number, not ${value}`);
}

/** A command by name. Throws UNKNOWN_COMMAND. */
export function commandOf(name: string, database: number, args: readonly Uint8Array[]): Command {
  const row = rowByName(name);
  if (row === undefined) throw new RkvError('UNKNOWN_COMMAND', `there is no command '${name}'`);
  return { code: row.code, database, args };
}

export const CODES = {
  get: codeOf('get'),
  set: codeOf('set'),
  del: codeOf('del'),
  exists: codeOf('exists'),
  incr: codeOf('incr'),
  append: codeOf('append'),
  mget: codeOf('mget'),
  mset: codeOf('mset'),
  mdel: codeOf('mdel'),
  scan: codeOf('scan'),
  expire: codeOf('expire'),
  persist: codeOf('persist'),
  ttl: codeOf('ttl'),
  cas: codeOf('cas'),
  cad: codeOf('cad'),
} as const;

/** `PX 100` or `PXAT 1700000000000`; both, for the grammar to refuse, when both are given. */
export function expiryArgs({
  ttlMs,
  expiresAt,
}: Pick<SetOptions, 'ttlMs' | 'expiresAt'>): Uint8Array[] {
  const args: Uint8Array[] = [];
  if (ttlMs !== undefined) args.push(PX, numberWord(ttlMs, 'ttlMs'));
  if (expiresAt !== undefined) args.push(PXAT, numberWord(expiresAt, 'expiresAt'));
  return args;
}

export function setArgs(key: Bytes, value: Bytes, options: SetOptions): Uint8Array[] {
  const args = [toBytes(key), toBytes(value)];
  if (options.ifAbsent) args.push(NX);
  if (options.ifPresent) args.push(XX);
  if (options.ifRevision !== undefined) {
    args.push(IFREV, numberWord(options.ifRevision, 'ifRevision'));
  }
  if (options.getOld) args.push(GET);
  args.push(...expiryArgs(options));
  return args;
}

export const integerArg = (value: number | bigint): Uint8Array => numberWord(value, 'by');

/**
 * The same range for all of its pages, whatever the caller's buffers hold when one is asked for.
 */
export function keepRange(options: ScanOptions): ScanOptions {
  const kept: { -readonly [Name in keyof ScanOptions]: ScanOptions[Name] } = { ...options };
  for (const name of ['prefix', 'from', 'to', 'cursor'] as const) {
    const bytes = options[name];
    if (types.isUint8Array(bytes)) kept[name] = ownCopy(bytes);
  }
  return kept;
}

/** `part`: only keys of these buckets. */
export function scanArgs(options: ScanOptions, countOnly: boolean, part?: Buckets): Uint8Array[] {
  const args: Uint8Array[] = [
    options.from === undefined ? OPEN : toBytes(options.from),
    options.to === undefined ? OPEN : toBytes(options.to),
  ];
  if (options.reverse) args.push(REVERSE);
  if (options.pageSize !== undefined) args.push(LIMIT, numberWord(options.pageSize, 'pageSize'));
  if (countOnly) args.push(COUNTONLY);
  else if (options.keysOnly) args.push(KEYSONLY);
  if (options.prefix !== undefined && options.prefix.length > 0) {
    args.push(PREFIX, toBytes(options.prefix));
  }
  if (options.cursor !== undefined) args.push(CURSOR, toBytes(options.cursor));
  if (part !== undefined) args.push(...namesOf(part));
  return args;
}

/**
 * Maps the typed key-value calls to commands, and their replies to results. The TypeScript client and
 * the HTTP and gRPC servers all use this mapping.
 */
import { EMPTY_BYTES, toByteKey } from '../common/bytes.js';
import { RkvError } from '../common/errors.js';
import type { ItemReply, ScanReply, WriteReply } from './reply.js';
import type { UsagePage } from './usage.js';

/** Returns the bytes to put in a result: a view of the reply, or a copy that does not pin it. */
export type Keep = (bytes: Uint8Array) => Buffer;

/** A command, and the decoder of its successful reply. */
export interface KvCall<Result> {
  readonly name: string;
  readonly args: readonly Uint8Array[];
  decode(reply: never, keep: Keep): Result;
}

/** The options of RKV.SET. See `SetOptions`. */
export interface SetParameters {
  readonly ifAbsent?: boolean;
  readonly ifPresent?: boolean;
  readonly ifRevision?: number | undefined;
  readonly getOld?: boolean;
  readonly ttlMs?: number | undefined;
  readonly expiresAt?: number;
}

/** Selects keys with `from <= key < to` that start with `prefix`. Empty means unrestricted. */
export interface ScanParameters {
  readonly prefix?: Uint8Array;
  readonly from?: Uint8Array;
  readonly to?: Uint8Array;
  readonly reverse?: boolean;
  readonly keysOnly?: boolean;
  /** Maximum keys in the page. */
  readonly pageSize?: number;
  /** Resumes after this key. */
  readonly cursor?: Uint8Array | null;
}

export const token = (text: string): Buffer => Buffer.from(text, 'latin1');

/** Encodes an integer in decimal. Throws `SYNTAX` for other numbers. */
export function integerToken(value: number | bigint, name: string): Buffer {
  if (typeof value === 'bigint' && BigInt.asIntN(64, value) !== value)
    throw new RkvError('SYNTAX', `${name} must be a 64-bit integer, got ${value}`);
  if (typeof value === 'bigint' || Number.isSafeInteger(value)) return token(value.toString());
  throw new RkvError('SYNTAX', `${name} must be an integer, got ${value}`);
}

/** Rejects a time that is not positive, which would make PEXPIRE delete the key. */
export function timeToken(timeMs: number, name: string): Buffer {
  if (timeMs < 1) throw new RkvError('SYNTAX', `${name} must be at least 1, got ${timeMs}`);
  return integerToken(timeMs, name);
}

/** A call whose result is its reply. `Shape` is what the command is known to return. */
export const rawCall = <Shape = number>(
  name: string,
  args: readonly Uint8Array[],
): KvCall<Shape> => ({
  name,
  args,
  decode: (reply: Shape) => reply,
});

function toValue(reply: ItemReply | null, keep: Keep) {
  if (reply === null) return null;
  const [value, revision, expiresAt, type] = reply;
  const stored = { value: keep(value), revision, expiresAt };
  return type === undefined ? stored : { ...stored, type };
}

export const getCall = (key: Uint8Array) => ({ name: 'rkv.get', args: [key], decode: toValue });

export const mgetCall = (keys: readonly Uint8Array[]) => ({
  name: 'rkv.mget',
  args: keys,
  decode: (items: readonly (ItemReply | null)[], keep: Keep) =>
    items.map((item) => toValue(item, keep)),
});

/** Describes RKV.SET or RKV.DEL. */
export const writeCall = (name: 'rkv.set' | 'rkv.del', args: readonly Uint8Array[]) => ({
  name,
  args,
  decode: ([applied, revision, previous]: WriteReply, keep: Keep) => ({
    applied: applied === 1,
    revision,
    previous: previous && keep(previous),
  }),
});

const revisionArgs = (ifRevision: number | undefined): Buffer[] =>
  ifRevision === undefined ? [] : [token('IFREV'), integerToken(ifRevision, 'ifRevision')];

export function setCall(key: Uint8Array, value: Uint8Array, options: SetParameters) {
  const { ttlMs, expiresAt } = options;
  const args = [key, value, ...revisionArgs(options.ifRevision)];
  if (options.ifAbsent) args.push(token('NX'));
  if (options.ifPresent) args.push(token('XX'));
  if (options.getOld) args.push(token('GET'));
  if (ttlMs !== undefined) args.push(token('PX'), timeToken(ttlMs, 'ttlMs'));
  if (expiresAt !== undefined) args.push(token('PXAT'), timeToken(expiresAt, 'expiresAt'));
  return writeCall('rkv.set', args);
}

export const deleteCall = (key: Uint8Array, ifRevision?: number) =>
  writeCall('rkv.del', [key, ...revisionArgs(ifRevision)]);

export const incrementCall = (key: Uint8Array, by: number | bigint) => ({
  name: 'incrby',
  args: [key, integerToken(by, 'by')],
  decode: (value: number | bigint) => BigInt(value),
});

function scanArgs(scan: ScanParameters): Uint8Array[] {
  const args = [scan.from ?? EMPTY_BYTES, scan.to ?? EMPTY_BYTES];
  if (scan.reverse) args.push(token('REVERSE'));
  if (scan.pageSize !== undefined)
    args.push(token('LIMIT'), integerToken(scan.pageSize, 'pageSize'));
  if (scan.prefix?.length) args.push(token('PREFIX'), scan.prefix);
  if (scan.cursor) args.push(token('CURSOR'), scan.cursor);
  return args;
}

/** Reads one page. Its cursor is null on the last page; a short or empty page may not be the last. */
export const scanCall = (scan: ScanParameters) => ({
  name: 'rkv.scan',
  args: scan.keysOnly ? [...scanArgs(scan), token('KEYSONLY')] : scanArgs(scan),
  decode: ([cursor, items]: ScanReply, keep: Keep) => ({
    items: items.map(([key, value, revision, expiresAt, type]) => ({
      key: keep(key),
      value: keep(value),
      revision,
      expiresAt,
      type,
    })),
    cursor: cursor && keep(cursor),
  }),
});

/** Counts the keys of one page. */
export const countCall = (scan: ScanParameters) =>
  rawCall<[cursor: Uint8Array | null, count: number]>('rkv.scan', [
    ...scanArgs(scan),
    token('COUNTONLY'),
  ]);

type UsageReply = readonly [
  cursor: Uint8Array | null,
  types: UsagePage['types'],
  prefixes: readonly (readonly [Uint8Array, number, number])[],
  largest: readonly (readonly [Uint8Array, string, number])[],
];

/** The arguments are byte strings in latin1. */
export const usageCall = (cursor: string, prefix: string, separators: string) => ({
  name: 'rkv.usage',
  args: [cursor, prefix, separators].map(token),
  decode: ([next, types, prefixes, largest]: UsageReply): UsagePage => ({
    cursor: next && toByteKey(next),
    types,
    prefixes: prefixes.map(([part, keys, bytes]) => [toByteKey(part), keys, bytes]),
    largest: largest.map(([key, type, bytes]) => [toByteKey(key), type, bytes]),
  }),
});

/**
 * Values in Redis's RDB format, for DUMP, RESTORE and RDB files. Both directions work item by item,
 * so a value need not fit in memory.
 */
import type { ByteWriter } from '../../../common/byte-codec.js';
import { parseInteger } from '../../../common/decimal.js';
import { parseDouble } from '../../encodings/strtod.js';
import { BAD_FORMAT, CommandError } from '../../handler/errors.js';
import { readIntset, readListpack, readZiplist, readZipmap } from './listpack.js';
import { decodeDocument, encodeDocument } from './rdb-json.js';
import { MODULE, ModuleReader } from './rdb-module.js';
import { decodeStream, encodeStream, type RdbStreamItem } from './rdb-stream.js';
import {
  encodeItems,
  encodeLength,
  encodeString,
  encodeTime,
  type RdbReader,
  wellFormed,
  writeLength,
  writeString,
} from './rdb-strings.js';

/** The RDB version that each server writes. It also reads the lower ones, but Valkey none above 11. */
export const RDB_VERSIONS = {
  'redis-6.2': 9,
  'redis-7.0': 10,
  'redis-7.2': 11,
  'redis-7.4': 12,
  'redis-8.8': 14,
  'valkey-9': 80,
} as const;

export const isValkeyVersion = (version: number): boolean => version >= RDB_VERSIONS['valkey-9'];

/** Object types. */
const STRING = 0;
const LIST = 1;
const SET = 2;
const ZSET = 3;
const HASH = 4;
const ZSET_2 = 5;
const HASH_ZIPMAP = 9;
const LIST_ZIPLIST = 10;
const SET_INTSET = 11;
const ZSET_ZIPLIST = 12;
const HASH_ZIPLIST = 13;
const LIST_QUICKLIST = 14;
const HASH_LISTPACK = 16;
const ZSET_LISTPACK = 17;
const LIST_QUICKLIST_2 = 18;
const SET_LISTPACK = 20;
/** From here on, Redis and Valkey assign the numbers independently. */
const VALKEY_HASH_2 = 22;
/** The release candidates of Redis 7.4 did not store a hash's earliest expiry. */
const HASH_METADATA_PRE_GA = 22;
const HASH_LISTPACK_EX_PRE_GA = 23;
const HASH_METADATA = 24;
const HASH_LISTPACK_EX = 25;
/** The five revisions of the stream format, from Redis 5, 7.0, 7.2, 8.6 and 8.8. */
const STREAM_TYPES = [15, 19, 21, 26, 27];

const PLAIN_NODE = 1;
const PACKED_NODE = 2;

/** Length bytes that stand for a whole score. */
const SPECIAL_SCORES: Readonly<Record<number, number>> = {
  253: NaN,
  254: Infinity,
  255: -Infinity,
};

export interface RdbField {
  readonly field: Uint8Array;
  readonly value: Uint8Array;
  /** Unix milliseconds. */
  readonly expiresAt: number | null;
}

/** What each type of value is a sequence of. */
export interface RdbItems {
  /** Consecutive pieces. */
  string: Uint8Array;
  list: Uint8Array;
  set: Uint8Array;
  zset: { readonly member: Uint8Array; readonly score: number };
  hash: RdbField;
  stream: RdbStreamItem;
  /** The only item is the JSON text, which the decoder has not validated. */
  'ReJSON-RL': Uint8Array;
}

export type RdbValue = {
  [Type in keyof RdbItems]: {
    readonly type: Type;
    readonly items: Iterable<RdbItems[Type]>;
    /** The length of a decoded string. */
    readonly length?: number;
  };
}[keyof RdbItems];

/** Reads a count, then yields that many items. */
function* sequence<Item>(reader: RdbReader, readItem: () => Item): Iterable<Item> {
  for (let left = reader.number(); left > 0; left--) yield readItem();
}

/** Builds each item from several consecutive elements. */
function* tuples<Item>(
  elements: Generator<Buffer, undefined>,
  build: (first: Buffer, next: () => Buffer) => Item,
): Iterable<Item> {
  const next = (): Buffer => wellFormed(elements.next().value);
  for (const first of elements) yield build(first, next);
}

function* readQuicklist(reader: RdbReader, hasZiplists: boolean): Iterable<Buffer> {
  for (let left = reader.number(); left > 0; left--) {
    const container = hasZiplists ? PACKED_NODE : reader.number();
    if (container === PLAIN_NODE) yield reader.string();
    else if (container === PACKED_NODE) yield* (hasZiplists ? readZiplist : readListpack)(reader);
    else throw BAD_FORMAT;
  }
}

function scored(member: Buffer, score: number | null): RdbItems['zset'] {
  if (score === null || Number.isNaN(score)) throw BAD_FORMAT;
  return { member, score };
}

/** Before Redis 4.0, scores were saved as text. */
function readTextScore(reader: RdbReader): number | null {
  const length = reader.byte();
  return SPECIAL_SCORES[length] ?? parseDouble(reader.take(length));
}

function validExpiry(time: number): number {
  if (!Number.isSafeInteger(time) || time < 0) throw BAD_FORMAT;
  return time;
}

const readField = (reader: RdbReader): RdbField => ({
  field: reader.string(),
  value: reader.string(),
  expiresAt: null,
});

/** @param baseTime - What the stored times are relative to. A stored zero means no expiry. */
const expiringFields = (reader: RdbReader, baseTime: number): Iterable<RdbField> =>
  sequence(reader, () => {
    const time = reader.number();
    return { ...readField(reader), expiresAt: time === 0 ? null : validExpiry(baseTime + time) };
  });

const packedFields = (
  elements: Generator<Buffer, undefined>,
  hasExpiry = false,
): Iterable<RdbField> =>
  tuples(elements, (field, next) => {
    const value = next();
    const time = hasExpiry ? Number(wellFormed(parseInteger(next()))) : 0;
    return { field, value, expiresAt: time === 0 ? null : validExpiry(time) };
  });

const hash = (items: Iterable<RdbField>): RdbValue => ({ type: 'hash', items });
const zset = (items: Iterable<RdbItems['zset']>): RdbValue => ({ type: 'zset', items });

/**
 * Starts to decode a value. The caller must consume its items, once, before using the reader again.
 * Empty collections and duplicate members are not detected.
 *
 * @param version - The RDB version of the file or payload.
 * @returns Null if rkv has no such type.
 * @throws {CommandError} `BAD_FORMAT`, also while iterating, or an error of `decodeDocument`.
 */
export function decodeValue(rdbType: number, version: number, reader: RdbReader): RdbValue | null {
  if (isValkeyVersion(version) && rdbType >= VALKEY_HASH_2)
    return rdbType === VALKEY_HASH_2
      ? hash(sequence(reader, () => ({ ...readField(reader), expiresAt: reader.time() })))
      : null;
  switch (rdbType) {
    case STRING: {
      const { length, pieces } = reader.longString();
      return { type: 'string', items: pieces, length };
    }
    case LIST:
      return { type: 'list', items: sequence(reader, () => reader.string()) };
    case SET:
      return { type: 'set', items: sequence(reader, () => reader.string()) };
    case LIST_ZIPLIST:
      return { type: 'list', items: readZiplist(reader) };
    case LIST_QUICKLIST:
    case LIST_QUICKLIST_2:
      return { type: 'list', items: readQuicklist(reader, rdbType === LIST_QUICKLIST) };
    case SET_INTSET:
      return { type: 'set', items: readIntset(reader) };
    case SET_LISTPACK:
      return { type: 'set', items: readListpack(reader) };
    case ZSET:
      return zset(sequence(reader, () => scored(reader.string(), readTextScore(reader))));
    case ZSET_2:
      return zset(sequence(reader, () => scored(reader.string(), reader.take(8).readDoubleLE())));
    case ZSET_ZIPLIST:
    case ZSET_LISTPACK: {
      const elements = (rdbType === ZSET_ZIPLIST ? readZiplist : readListpack)(reader);
      return zset(tuples(elements, (member, next) => scored(member, parseDouble(next()))));
    }
    case HASH:
      return hash(sequence(reader, () => readField(reader)));
    case HASH_ZIPMAP:
      return hash(packedFields(readZipmap(reader)));
    case HASH_ZIPLIST:
      return hash(packedFields(readZiplist(reader)));
    case HASH_LISTPACK:
      return hash(packedFields(readListpack(reader)));
    case HASH_METADATA_PRE_GA:
      return hash(expiringFields(reader, 0));
    case HASH_METADATA:
      return hash(expiringFields(reader, (reader.time() ?? 0) - 1));
    case HASH_LISTPACK_EX_PRE_GA:
    case HASH_LISTPACK_EX:
      if (rdbType === HASH_LISTPACK_EX) reader.time();
      return hash(packedFields(readListpack(reader), true));
    case MODULE: {
      const text = decodeDocument(new ModuleReader(reader), reader.txn);
      return text && { type: 'ReJSON-RL', items: [text] };
    }
    default: {
      const revision = STREAM_TYPES.indexOf(rdbType) + 1;
      return revision === 0 ? null : { type: 'stream', items: decodeStream(reader, revision) };
    }
  }
}

export interface EncodedValue {
  readonly rdbType: number;
  /** The lowest RDB version that has this type, but at least that of Redis 6.2. */
  readonly version: number;
  readonly chunks: Iterable<Uint8Array>;
}

function* encodeSequence<Item>(
  items: Iterable<Item>,
  write: (out: ByteWriter, item: Item) => void,
  header: readonly Uint8Array[] = [],
): Iterable<Uint8Array> {
  let count = 0;
  for (const _ of items) count++;
  yield* [...header, encodeLength(count)];
  yield* encodeItems(items, write);
}

function* encodePieces(pieces: Iterable<Uint8Array>): Iterable<Uint8Array> {
  let length = 0;
  for (const piece of pieces) length += piece.length;
  const [first] = pieces;
  if (first?.length === length) return yield* encodeString(first);
  yield encodeLength(length);
  yield* pieces;
}

function writeScored(out: ByteWriter, { member, score }: RdbItems['zset']): void {
  writeString(out, member);
  const at = out.advance(8);
  out.buffer.writeDoubleLE(score, at);
}

function writePair(out: ByteWriter, { field, value }: RdbField): void {
  writeString(out, field);
  writeString(out, value);
}

const plain = (rdbType: number, chunks: Iterable<Uint8Array>): EncodedValue => ({
  rdbType,
  version: RDB_VERSIONS['redis-6.2'],
  chunks,
});

function encodeHash(fields: Iterable<RdbField>, target: number): EncodedValue {
  let earliest = Infinity;
  for (const { expiresAt } of fields) earliest = Math.min(earliest, expiresAt ?? Infinity);
  if (earliest === Infinity) return plain(HASH, encodeSequence(fields, writePair));
  if (isValkeyVersion(target)) {
    const chunks = encodeSequence(fields, (out, item) => {
      writePair(out, item);
      out.raw(encodeTime(item.expiresAt));
    });
    return { rdbType: VALKEY_HASH_2, version: target, chunks };
  }
  const version = RDB_VERSIONS['redis-7.4'];
  if (target < version) throw new CommandError('field expiry needs Redis 7.4 or Valkey 9', 'USAGE');
  const write = (out: ByteWriter, item: RdbField): void => {
    writeLength(out, item.expiresAt === null ? 0 : item.expiresAt - earliest + 1);
    writePair(out, item);
  };
  const chunks = encodeSequence(fields, write, [encodeTime(earliest)]);
  return { rdbType: HASH_METADATA, version, chunks };
}

function encodeStreamFor(items: Iterable<RdbStreamItem>, target: number): EncodedValue {
  let hasReleased = false;
  for (const { kind } of items) hasReleased ||= kind === 'released';
  if (hasReleased && target !== RDB_VERSIONS['redis-8.8'])
    throw new CommandError(
      'entries that XNACK has released need Redis 8.8; for other servers, claim them first with XAUTOCLAIM',
      'USAGE',
    );
  // Each version up to that of Redis 7.2 added a revision. Of the later additions, rkv stores only released entries.
  const version = hasReleased ? target : Math.min(target, RDB_VERSIONS['redis-7.2']);
  const revision = hasReleased ? STREAM_TYPES.length : 1 + version - RDB_VERSIONS['redis-6.2'];
  const rdbType = STREAM_TYPES[revision - 1] as number;
  return { rdbType, version, chunks: encodeStream(items, revision) };
}

/**
 * Encodes a value without compression. Counts precede items, so `items` is iterated several times.
 *
 * @param target - The RDB version of the server that will read the value.
 * @throws {CommandError} `USAGE` if that server cannot hold the value.
 */
export function encodeValue(
  { type, items }: RdbValue,
  target: number = RDB_VERSIONS['redis-8.8'],
): EncodedValue {
  switch (type) {
    case 'string':
      return plain(STRING, encodePieces(items));
    case 'list':
    case 'set':
      return plain(type === 'list' ? LIST : SET, encodeSequence(items, writeString));
    case 'zset':
      return plain(ZSET_2, encodeSequence(items, writeScored));
    case 'hash':
      return encodeHash(items, target);
    case 'ReJSON-RL':
      return plain(MODULE, [...items].flatMap(encodeDocument));
    case 'stream':
      return encodeStreamFor(items, target);
  }
}

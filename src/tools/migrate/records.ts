/**
 * The records that export and import exchange. Each holds a key, or one part of a large value.
 *
 * @see docs/guide/import-export.md#ndjson-format
 */

import { isUtf8 } from 'node:buffer';
import { type Static, type TProperties, type TSchema, Type } from '@sinclair/typebox';
import { decodeBytesField } from '../../api/kv-json.js';
import { MAX_USER_DATABASE } from '../../api/limits.js';
import { asBuffer } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import type { IndexDefinition } from '../../storage/store/index/types.js';

const strict = <Properties extends TProperties>(properties: Properties) =>
  Type.Object(properties, { additionalProperties: false });

// A description replaces TypeBox's own wording in error messages.
const EncodedBytes = Type.Union([Type.String(), strict({ base64: Type.String() })], {
  description: 'a string or {"base64": "..."}',
});
/** Records from an RDB file never become JSON, so they keep their bytes. */
const JsonBytes = Type.Unsafe<Static<typeof EncodedBytes> | Uint8Array>(EncodedBytes);
const Time = Type.Union([Type.String(), Type.Null()], { description: 'an RFC 3339 time or null' });
const Count = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER });
const StreamId = Type.String({ pattern: '^\\d{1,20}-\\d{1,20}$' });

const HashField = strict({ field: JsonBytes, value: JsonBytes, expiresAt: Type.Optional(Time) });
const ScoredMember = strict({
  member: JsonBytes,
  score: Type.Union([Type.Number(), Type.Literal('inf'), Type.Literal('-inf')], {
    description: 'a number, "inf" or "-inf"',
  }),
});
const StreamItem = Type.Union(
  [
    strict({ kind: Type.Literal('entry'), id: StreamId, fields: Type.Array(JsonBytes) }),
    strict({
      kind: Type.Literal('counters'),
      lastId: StreamId,
      entriesAdded: Count,
      maxDeletedId: StreamId,
    }),
    strict({
      kind: Type.Literal('group'),
      group: JsonBytes,
      lastDeliveredId: StreamId,
      entriesRead: Type.Union([Count, Type.Null()]),
    }),
    strict({ kind: Type.Literal('consumer'), group: JsonBytes, consumer: JsonBytes }),
    strict({
      kind: Type.Literal('pending'),
      group: JsonBytes,
      consumer: JsonBytes,
      id: StreamId,
      deliveredAt: Type.String(),
      deliveryCount: Count,
    }),
    /** A pending entry that XNACK has released. Those of a group are claimed by ascending `order`. */
    strict({
      kind: Type.Literal('released'),
      group: JsonBytes,
      id: StreamId,
      order: Count,
      deliveryCount: Count,
    }),
  ],
  { description: 'a valid item of kind entry, counters, group, consumer, pending or released' },
);

const KEY_PROPERTIES = {
  database: Type.Optional(Type.Integer({ minimum: 0, maximum: MAX_USER_DATABASE })),
  key: Type.Optional(Type.String()),
  keyBase64: Type.Optional(Type.String()),
  expiresAt: Type.Optional(Time),
  /** Counts from 0. */
  part: Type.Optional(Count),
  /** Whether the next record continues this key. */
  more: Type.Optional(Type.Boolean()),
};

const collection = <Name extends string, Item extends TSchema>(type: Name, item: Item) =>
  strict({ ...KEY_PROPERTIES, type: Type.Literal(type), value: Type.Array(item) });

export const RECORD_SCHEMAS = {
  string: strict({
    ...KEY_PROPERTIES,
    type: Type.Literal('string'),
    value: Type.Optional(Type.String()),
    valueBase64: Type.Optional(Type.String()),
  }),
  list: collection('list', JsonBytes),
  set: collection('set', JsonBytes),
  hash: collection('hash', HashField),
  zset: collection('zset', ScoredMember),
  stream: collection('stream', StreamItem),
  'ReJSON-RL': strict({
    ...KEY_PROPERTIES,
    part: Type.Optional(Type.Literal(0)),
    more: Type.Optional(Type.Literal(false)),
    type: Type.Literal('ReJSON-RL'),
    /** JSON text. As a nested value, a document would lose its order and its exact numbers. */
    value: JsonBytes,
  }),
};

/**
 * The lines of an export that hold no key. Other properties are ignored, so that a filter such as
 * `jq '.database = 1'` may change every line.
 */
export const CONTROL_SCHEMAS = {
  begin: Type.Object({ rkv: Type.Literal('begin') }),
  end: Type.Object({ rkv: Type.Literal('end') }),
  library: Type.Object({ rkv: Type.Literal('library'), code: JsonBytes }),
  index: Type.Object({ rkv: Type.Literal('index'), name: JsonBytes, args: Type.Array(JsonBytes) }),
};

export type ControlLine = Static<(typeof CONTROL_SCHEMAS)[keyof typeof CONTROL_SCHEMAS]>;
export type JsonBytes = Static<typeof JsonBytes>;
export type HashField = Static<typeof HashField>;
export type StreamItem = Static<typeof StreamItem>;
export type KeyRecord = Static<(typeof RECORD_SCHEMAS)[keyof typeof RECORD_SCHEMAS]>;
type CollectionRecord = Exclude<KeyRecord, { type: 'string' | 'ReJSON-RL' }>;
export type Element = CollectionRecord['value'][number];

/** A record read from a source. The parts of a key are consecutive. */
export interface SourceRecord {
  readonly record: KeyRecord;
  /** The file and line, for error messages. */
  readonly location?: string;
  /** How much of the source has been read, from 0 to 1. */
  readonly fraction?: number | undefined;
}

export type KeyName = Pick<KeyRecord, 'database' | 'key' | 'keyBase64'>;

/** What an export holds besides keys. */
export interface Definitions {
  /** The code of each function library. */
  readonly libraries: Uint8Array[];
  /** Each name, with the arguments that follow it in FT.CREATE. */
  readonly indexes: Pick<IndexDefinition, 'name' | 'args'>[];
}

export interface ReadOptions {
  /** The only database to read. */
  readonly database?: number | null;
  /** Whether the keys go to another database, so that the source's number does not matter. */
  readonly hasTargetDatabase: boolean;
  /** Called for a key that rkv cannot store. The key is skipped unless this throws. */
  readonly onUnsupported: (error: RkvError, key?: KeyName) => void;
  /** If set, a reader may omit data that is certainly valid, and then reports its own progress. */
  readonly onChecked?: (totals: Totals) => void;
  /** Called, possibly repeatedly, with each kind of state that is not copied. See `OMISSIONS`. */
  readonly onOmitted?: ((omission: string) => void) | undefined;
  /** Called with the code of each function library. */
  readonly onLibrary: (code: Buffer) => void;
  /** Called with each search index of a file that `rkv export` wrote. */
  readonly onIndex?: (index: Definitions['indexes'][number]) => void;
  /** Called with the database of each key that is read from a file, even if `onChecked` omits the key. */
  readonly onDatabase?: (database: number) => void;
}

/** Reads a source's records from the start, each time that it is called. */
export type RecordReader = (options: ReadOptions) => AsyncIterable<SourceRecord>;

export interface Totals {
  keys: number;
  bytes: number;
  fraction?: number | undefined;
}

export const toJsonBytes = (bytes: Buffer): JsonBytes =>
  isUtf8(bytes) ? bytes.toString() : { base64: bytes.toString('base64') };

/** @throws {RkvError} `USAGE` for invalid base64 or a lone surrogate. */
export const fromJsonBytes = (json: JsonBytes): Buffer =>
  typeof json === 'string'
    ? decodeBytesField('value', json)
    : json instanceof Uint8Array
      ? asBuffer(json)
      : decodeBytesField('value', undefined, json.base64);

export const toScore = (score: number): number | 'inf' | '-inf' =>
  Number.isFinite(score) ? score : score > 0 ? 'inf' : '-inf';

/** RFC 3339, and the offsets `+0000` and `+00`, which `strftime` and PostgreSQL write. */
const TIME =
  /^(?<date>(?:\d{4}|\+\d{6})-\d\d-\d\d)[T ](?<clock>\d\d:\d\d:\d\d(?:\.\d+)?) ?(?<zone>Z|[+-]\d\d(?::?\d\d)?)?$/i;

/** The inverse of `formatTimestamp`. Returns positive Unix milliseconds, or throws `USAGE`. */
export function parseTime(text: string): number {
  // Only times beyond the range of `Date` are written as a number.
  if (/^\d{16}$/.test(text) && Number.isSafeInteger(Number(text))) return Math.max(Number(text), 1);
  const invalid = (reason: string) => new RkvError('USAGE', `'${text.slice(0, 64)}' ${reason}`);
  const { date, clock = '', zone } = TIME.exec(text)?.groups ?? {};
  if (date === undefined) throw invalid('is not a time such as 2030-01-01T00:00:00Z');
  if (zone === undefined) throw invalid('has no time zone; add Z or an offset such as +01:00');
  const offset = zone.length === 1 ? 'Z' : `${zone.slice(0, 3)}:${zone.slice(3).slice(-2) || '00'}`;
  const time = Date.parse(`${date}T${clock}${offset}`);
  // `Date` rolls February 30 and 24:00 over to a later day.
  const isRolledOver =
    new Date(date).getUTCDate() !== Number(date.slice(-2)) || clock.startsWith('24');
  if (Number.isNaN(time) || isRolledOver) throw invalid('is not a possible date and time');
  return Math.max(time, 1);
}

export function describeKey({ key, keyBase64, database = 0 }: KeyName): string {
  const name = JSON.stringify((key ?? keyBase64 ?? '').slice(0, 200));
  return `key ${name}${key === undefined ? ' (base64)' : ''} in database ${database}`;
}

/** Prefixes the message of an `RkvError`. Returns other errors unchanged. */
export const withContext = (context: string, error: unknown): unknown =>
  error instanceof RkvError
    ? new RkvError(error.code, `${context}: ${error.message}`, error.details)
    : error;

/** Bounds the size of reads, lines and writes. */
export const CHUNK_ITEMS = 1000;
export const CHUNK_BYTES = 1024 * 1024;

/** The total length of the strings and byte arrays in a value. */
export function payloadBytes(value: unknown): number {
  if (typeof value === 'string') return value.length;
  if (ArrayBuffer.isView(value)) return value.byteLength;
  if (typeof value !== 'object' || value === null) return 0;
  let bytes = 0;
  if (Array.isArray(value)) for (const item of value) bytes += payloadBytes(item);
  else for (const name in value) bytes += payloadBytes(value[name as keyof object]);
  return bytes;
}

/** Splits items into non-empty chunks. Only a chunk of one item can exceed `CHUNK_BYTES`. */
export function* lazyChunks<Item>(
  items: Iterable<Item>,
  sizeOf: (item: Item) => number = payloadBytes,
): Generator<Item[]> {
  const chunk: Item[] = [];
  let bytes = 0;
  for (const item of items) {
    const size = sizeOf(item);
    bytes += size;
    if (chunk.length === CHUNK_ITEMS || (chunk.length > 0 && bytes > CHUNK_BYTES)) {
      yield chunk.splice(0);
      bytes = size;
    }
    chunk.push(item);
  }
  if (chunk.length > 0) yield chunk;
}

export const toChunks = <Item>(items: readonly Item[]): Item[][] => [...lazyChunks(items)];

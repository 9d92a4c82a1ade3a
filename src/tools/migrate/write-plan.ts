/** Translates a record into commands, checking everything that could make them fail halfway. */
import { RkvError } from '../../common/errors.js';
import { decodeBytesField } from '../../common/kv-json.js';
import {
  MAX_ELEMENT_BYTES,
  MAX_FIELD_EXPIRY_MS,
  MAX_KEY_BYTES,
  MAX_VALUE_BYTES,
} from '../../common/limits.js';
import { checkLength } from '../../common/request.js';
import {
  type CollectionRecord,
  fromJsonBytes,
  type HashField,
  type JsonBytes,
  type KeyRecord,
  parseTime,
  type StreamItem,
  toChunks,
} from './records.js';

/** A command without its first argument, the key. */
export interface Operation {
  readonly name: string;
  readonly args: readonly Buffer[];
}

export interface WritePlan {
  readonly key: Buffer;
  /** Unix milliseconds. */
  readonly expiresAt: number | null;
  /** Each batch fits in one transaction. */
  readonly batches: readonly (readonly Operation[])[];
}

export const operation = (name: string, ...args: (Buffer | string | number)[]): Operation => ({
  name,
  args: args.map((arg) => (typeof arg === 'object' ? arg : Buffer.from(String(arg)))),
});

function requireMaxLength(subject: string, bytes: Buffer, maxBytes: number): Buffer {
  const error = checkLength(subject, bytes.length, maxBytes);
  if (error !== null) throw error;
  return bytes;
}

const toValue = (json: JsonBytes): Buffer =>
  requireMaxLength('an element', fromJsonBytes(json), MAX_VALUE_BYTES);
const toName = (json: JsonBytes): Buffer =>
  requireMaxLength('a field or member', fromJsonBytes(json), MAX_ELEMENT_BYTES);

function hashOperations(fields: readonly HashField[]): Operation[] {
  const expiries = fields.flatMap(({ field, expiresAt = null }) => {
    if (expiresAt === null) return [];
    const time = Math.min(parseTime(expiresAt), MAX_FIELD_EXPIRY_MS);
    return operation('hpexpireat', time, 'FIELDS', 1, toName(field));
  });
  return [
    operation('hset', ...fields.flatMap(({ field, value }) => [toName(field), toValue(value)])),
    ...expiries,
  ];
}

function streamOperation(item: StreamItem): Operation {
  switch (item.kind) {
    case 'entry': {
      if (item.fields.length === 0 || item.fields.length % 2 === 1)
        throw new RkvError('USAGE', `entry ${item.id} must have pairs of field names and values`);
      const fields = item.fields.map(toValue);

      return { name: 'xadd', args: [Buffer.from(item.id), ...fields] };
    }
    case 'counters':
      return operation(
        'xsetid',
        item.lastId,
        'ENTRIESADDED',
        item.entriesAdded,
        'MAXDELETEDID',
        item.maxDeletedId,
      );
    case 'group':
      return operation(
        'xgroup|create',
        toName(item.group),
        item.lastDeliveredId,
        'ENTRIESREAD',
        item.entriesRead ?? -1,
      );
    case 'consumer':
      return operation('xgroup|createconsumer', toName(item.group), toName(item.consumer));
    case 'pending':
      return operation(
        'rkv.xsetpending',
        toName(item.group),
        toName(item.consumer),
        item.id,
        parseTime(item.deliveredAt),
        item.deliveryCount,
      );
  }
}

/** Creates a stream without advancing its last ID. */
const CREATE_STREAM = [
  operation('xgroup|create', '', 0, 'MKSTREAM'),
  operation('xgroup|destroy', ''),
];

function collectionBatches(record: CollectionRecord): Operation[][] {
  switch (record.type) {
    case 'list':
      return toChunks(record.value).map((chunk) => [operation('rpush', ...chunk.map(toValue))]);
    case 'set':
      return toChunks(record.value).map((chunk) => [operation('sadd', ...chunk.map(toName))]);
    case 'hash':
      return toChunks(record.value).map(hashOperations);
    case 'zset':
      return toChunks(record.value).map((chunk) => [
        operation('zadd', ...chunk.flatMap(({ member, score }) => [score, toName(member)])),
      ]);
    case 'stream':
      return toChunks([
        ...(record.part ? [] : CREATE_STREAM),
        ...record.value.map(streamOperation),
      ]);
  }
}

/** @throws {RkvError} `USAGE` for a malformed record, or `LIMIT` if rkv cannot store it. */
export function planWrite(record: KeyRecord): WritePlan {
  const key = requireMaxLength(
    'the key',
    decodeBytesField('key', record.key, record.keyBase64),
    MAX_KEY_BYTES,
  );
  const expiresAt = typeof record.expiresAt === 'string' ? parseTime(record.expiresAt) : null;
  if (record.type !== 'string') return { key, expiresAt, batches: collectionBatches(record) };
  const value = requireMaxLength(
    'the value',
    decodeBytesField('value', record.value, record.valueBase64),
    MAX_VALUE_BYTES,
  );
  if (record.part || record.more)
    return { key, expiresAt, batches: [[operation('append', value)]] };
  const set = operation('set', value, ...(expiresAt === null ? [] : ['PXAT', expiresAt]));
  return { key, expiresAt, batches: [[set]] };
}

/** Translates records into the commands that write them. */

import { RkvError } from '../../api/errors.js';
import { decodeBytesField } from '../../api/kv-json.js';
import {
  MAX_FIELD_AND_VALUE_BYTES,
  MAX_FIELD_EXPIRY_MS,
  MAX_KEY_BYTES,
  MAX_MEMBER_BYTES,
  MAX_VALUE_BYTES,
} from '../../api/limits.js';
import { bulk, replyError } from '../../api/reply.js';
import { type Command, checkLength } from '../../api/request.js';
import { toByteKey } from '../../common/bytes.js';
import { CommandError } from '../../kv/handler/errors.js';
import { UNMETERED } from '../../kv/json/node.js';
import { parseJson } from '../../kv/json/parse.js';
import { MAX_NAME_BYTES } from '../../kv/types/stream-group.js';
import { tryParseId } from '../../kv/types/stream-id.js';
import {
  CHUNK_BYTES,
  type CollectionRecord,
  fromJsonBytes,
  type HashField,
  type JsonBytes,
  type KeyRecord,
  parseTime,
  payloadBytes,
  type StreamItem,
  toChunks,
} from './records.js';

/** A write's weight is its bytes plus this much per argument, which may cost the server a write. */
const ARGUMENT_WEIGHT = 64;
/** Keeps a transaction within `SHORT_STEPS`, beyond which it would run again as a long command. */
export const MAX_BATCH_WEIGHT = 192 * 1024;
/** Each command of a batch repeats the key, so a batch under a longer key might not fit. */
const MAX_DIRECT_KEY_BYTES = 1024;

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
  args: args.map((arg) => (typeof arg === 'object' ? arg : bulk(String(arg)))),
});

function requireMaxLength(subject: string, bytes: Buffer, maxBytes: number): Buffer {
  const error = checkLength(subject, bytes.length, maxBytes);
  if (error !== null) throw error;
  return bytes;
}

const toValue = (json: JsonBytes): Buffer =>
  requireMaxLength('an element', fromJsonBytes(json), MAX_VALUE_BYTES);
const toName = (json: JsonBytes): Buffer =>
  requireMaxLength('a field or member', fromJsonBytes(json), MAX_MEMBER_BYTES);

/**
 * Returns the canonical text of a JSON document.
 *
 * @throws {RkvError} `LIMIT` if the document is too large or too deep, or is not valid JSON. Other
 *   servers accept some text that rkv does not, such as `1e999`, so such a key can be skipped too.
 */
export function toDocument(json: JsonBytes): Buffer {
  try {
    const text = parseJson(fromJsonBytes(json), UNMETERED);
    return requireMaxLength('the document', text, MAX_VALUE_BYTES);
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    throw new RkvError('LIMIT', `invalid document: ${replyError(error.reply).message}`);
  }
}

function hashBatches(fields: readonly HashField[]): Operation[][] {
  const args: Buffer[] = [];
  const operations: Operation[] = [{ name: 'hset', args }];
  for (const { field, value, expiresAt = null } of fields) {
    const [name, bytes] = [toName(field), toValue(value)];
    const error = checkLength(
      'a field with its value',
      name.length + bytes.length,
      MAX_FIELD_AND_VALUE_BYTES,
    );
    if (error !== null) throw error;
    args.push(name, bytes);
    if (expiresAt === null) continue;
    const time = Math.min(parseTime(expiresAt), MAX_FIELD_EXPIRY_MS);
    operations.push(operation('hpexpireat', time, 'FIELDS', 1, name));
  }
  // A request may not have room for a large field twice.
  const isLarge = fields.length === 1 && (args[0] as Buffer).length > CHUNK_BYTES;
  return isLarge ? operations.map((each) => [each]) : [operations];
}

function streamOperation(item: StreamItem): Operation {
  switch (item.kind) {
    case 'entry': {
      if (item.fields.length === 0 || item.fields.length % 2 === 1)
        throw new RkvError('USAGE', `entry ${item.id} must have pairs of field names and values`);
      const fields = item.fields.map(toValue);

      return { name: 'xadd', args: [bulk(item.id), ...fields] };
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

/** Whether the server is certain to accept every item. If not, only the server can name the error. */
function isValidStream(items: readonly StreamItem[]): boolean {
  const parse = (id: string): bigint => tryParseId(bulk(id)) ?? -1n;
  const groups = new Set<string>();
  let lastId = 0n;
  let length = 0;
  return items.every((item) => {
    const previousId = lastId;
    if (item.kind === 'entry') {
      lastId = parse(item.id);
      length++;
      const bytes = item.fields.length + payloadBytes(item.fields);
      return lastId > previousId && bytes <= CHUNK_BYTES;
    }
    if (item.kind === 'counters') {
      lastId = parse(item.lastId);
      const deletedId = parse(item.maxDeletedId);
      return (
        lastId >= previousId &&
        lastId >= deletedId &&
        deletedId >= 0n &&
        item.entriesAdded >= length
      );
    }
    const group = toByteKey(toName(item.group));
    if (item.kind === 'group') {
      if (groups.has(group)) return false;
      groups.add(group);
      return group.length <= MAX_NAME_BYTES && parse(item.lastDeliveredId) >= 0n;
    }
    if (item.kind === 'pending' && parse(item.id) < 0n) return false;
    return groups.has(group) && toName(item.consumer).length <= MAX_NAME_BYTES;
  });
}

export type MemberRecord = Extract<KeyRecord, { type: 'hash' | 'set' | 'zset' }>;
export type Member = MemberRecord['value'][number];

export function nameOf(member: Member): JsonBytes {
  if (typeof member === 'string') return member;
  if ('field' in member) return member.field;
  return 'member' in member ? member.member : member;
}

/** Whether one transaction can write the whole key. It would not roll back after a command failed. */
export function fitsOneTransaction(record: KeyRecord, { key, batches }: WritePlan): boolean {
  if (record.part || record.more || batches.length > 1) return false;
  if (record.type === 'string') return true;
  if (key.length > MAX_DIRECT_KEY_BYTES) return false;
  return record.type !== 'stream' || isValidStream(record.value);
}

function collectionBatches(record: CollectionRecord): Operation[][] {
  switch (record.type) {
    case 'list':
      return toChunks(record.value).map((chunk) => [{ name: 'rpush', args: chunk.map(toValue) }]);
    case 'set':
      return toChunks(record.value).map((chunk) => [{ name: 'sadd', args: chunk.map(toName) }]);
    case 'hash':
      return toChunks(record.value).flatMap(hashBatches);
    case 'zset':
      return toChunks(record.value).map((chunk) => {
        const args: Buffer[] = [];
        for (const { member, score } of chunk) args.push(bulk(`${score}`), toName(member));
        return [{ name: 'zadd', args }];
      });
    case 'stream':
      return toChunks([
        ...(record.part || record.value[0]?.kind === 'entry' ? [] : CREATE_STREAM),
        ...record.value.map(streamOperation),
      ]);
  }
}

/**
 * Translates a record into commands, checking everything that could make them fail halfway.
 *
 * @throws {RkvError} `USAGE` for a malformed record, or `LIMIT` if rkv cannot store it.
 */
export function planWrite(record: KeyRecord): WritePlan {
  const key = requireMaxLength(
    'the key',
    decodeBytesField('key', record.key, record.keyBase64),
    MAX_KEY_BYTES,
  );
  const expiresAt = typeof record.expiresAt === 'string' ? parseTime(record.expiresAt) : null;
  if (record.type === 'ReJSON-RL')
    return { key, expiresAt, batches: [[operation('json.set', '$', toDocument(record.value))]] };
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

export const DELETE = operation('del');

export const expiryOperation = ({ expiresAt }: WritePlan): Operation =>
  expiresAt === null ? operation('persist') : operation('pexpireat', expiresAt);

export const toCommands = (
  database: number,
  key: Buffer,
  operations: readonly Operation[],
): Command[] => operations.map(({ name, args }) => ({ name, database, args: [key, ...args] }));

/** The commands that replace a key for which `fitsOneTransaction` holds. */
export function replaceCommands(database: number, { type }: KeyRecord, plan: WritePlan): Command[] {
  const [batch = []] = plan.batches;
  if (type === 'string') return toCommands(database, plan.key, batch);
  const expiry = plan.expiresAt === null ? [] : [expiryOperation(plan)];
  return toCommands(database, plan.key, [DELETE, ...batch, ...expiry]);
}

export function planBytes({ key, batches }: WritePlan): number {
  let bytes = key.length;
  for (const batch of batches)
    for (const { args } of batch) for (const arg of args) bytes += arg.length;
  return bytes;
}

/** Also counts the name of each operation, and the key that it repeats. */
export function planWeight(plan: WritePlan): number {
  let weight = planBytes(plan) + ARGUMENT_WEIGHT;
  for (const batch of plan.batches)
    for (const { args } of batch) weight += plan.key.length + (args.length + 2) * ARGUMENT_WEIGHT;
  return weight;
}

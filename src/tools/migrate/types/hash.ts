import { formatTimestamp } from '../../../api/kv-json.js';
import { MAX_FIELD_AND_VALUE_BYTES, MAX_FIELD_EXPIRY_MS } from '../../../api/limits.js';
import { toPairs } from '../../../api/reply.js';
import { checkLength } from '../../../api/request.js';
import type { RdbItems } from '../../../kv/types/rdb/rdb-object.js';
import { expiresWithin, isSameExpiry } from '../expiry-tolerance.js';
import { type Operation, operation, toName, toValue } from '../operations.js';
import {
  CHUNK_BYTES,
  fromJsonBytes,
  type HashField,
  parseTime,
  toChunks,
  toJsonBytes,
} from '../records.js';
import type { SourceKey } from '../source-key.js';
import {
  compareMembers,
  elementsToParts,
  isLargeElement,
  type Matches,
  pagesToParts,
} from './collection.js';
import type { Comparison, KeyCopy, ValueType } from './value-type.js';

async function* readPages(key: SourceKey): AsyncGenerator<HashField[]> {
  for await (const items of key.scan('HSCAN')) {
    const pairs = toPairs(items);
    const names = pairs.map(([name]) => name);
    const times = key.server.hasFieldExpiry
      ? await key.call<number[]>('HPEXPIRETIME', 'FIELDS', names.length, ...names)
      : [];
    yield pairs.flatMap(([name, value], i) => {
      const field = { field: toJsonBytes(name), value: toJsonBytes(value) };
      // HPEXPIRETIME returns -1 for a field without an expiry, and -2 for one that has disappeared since the scan.
      const time = times[i] ?? -1;
      if (time === -1) return field;
      return time < 0 ? [] : { ...field, expiresAt: formatTimestamp(time) };
    });
  }
}

function* toFields(items: Iterable<RdbItems['hash']>): Iterable<HashField> {
  for (const { field, value, expiresAt } of items)
    yield { field, value, expiresAt: formatTimestamp(expiresAt) };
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

async function matchFields(
  fields: readonly HashField[],
  { key, server }: KeyCopy,
  { ttlMs, now }: Comparison<'hash'>,
): Promise<Matches> {
  const names = fields.map(({ field }) => fromJsonBytes(field));
  const [values, times] = await Promise.all([
    server.call<(Buffer | null)[]>('HMGET', key, ...names),
    server.hasFieldExpiry
      ? server.call<number[]>('HPEXPIRETIME', key, 'FIELDS', names.length, ...names)
      : [],
  ]);
  let count = 0;
  for (const [i, field] of fields.entries()) {
    const expiresAt = field.expiresAt ? parseTime(field.expiresAt) : null;
    const time = times[i] ?? -1;
    const isGone = values[i] === null || time < -1;
    if (isGone && expiresWithin(expiresAt, ttlMs, now)) continue;
    if (!values[i]?.equals(fromJsonBytes(field.value))) return 'value';
    if (!isSameExpiry(expiresAt, time < 0 ? null : time, ttlMs)) return 'expiry';
    count++;
  }
  return count;
}

export const HASH_TYPE: ValueType<'hash'> = {
  read: (key) => pagesToParts(readPages(key)),
  fromRdb: ({ items }) => elementsToParts(toFields(items)),
  isSuspect: isLargeElement,
  toRdb: (record) =>
    record.value.map(({ field, value, expiresAt }) => ({
      field: fromJsonBytes(field),
      value: fromJsonBytes(value),
      expiresAt: expiresAt ? parseTime(expiresAt) : null,
    })),
  write: ({ value }) => toChunks(value).flatMap(hashBatches),
  compare: (comparison) =>
    compareMembers(comparison, 'HLEN', ({ value }, other) => matchFields(value, other, comparison)),
};

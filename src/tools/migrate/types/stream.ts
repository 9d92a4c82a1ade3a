import { createHash, hash } from 'node:crypto';
import { formatTimestamp } from '../../../api/kv-json.js';
import { bulk } from '../../../api/reply.js';
import { fromByteKey, toByteKey } from '../../../common/bytes.js';
import { INT64_MAX } from '../../../common/decimal.js';
import { RkvError } from '../../../common/errors.js';
import type { RdbStreamItem } from '../../../kv/types/rdb/rdb-stream.js';
import { MAX_NAME_BYTES, type PendingEntry } from '../../../kv/types/stream-group.js';
import { formatId, parseId, tryParseId } from '../../../kv/types/stream-id.js';
import { type Operation, operation, toName, toValue } from '../operations.js';
import {
  CHUNK_BYTES,
  fromJsonBytes,
  parseTime,
  payloadBytes,
  type StreamItem,
  toChunks,
} from '../records.js';
import { elementsToParts, isLargeElement, pagesToParts } from './collection.js';
import { readStream } from './stream-reader.js';
import type { RecordOf, ValueType } from './value-type.js';

export const toCount = (count: bigint): number => Math.min(Number(count), Number.MAX_SAFE_INTEGER);
export const toIdText = (id: bigint): string => formatId(id).toString();

/** The highest count of a record stands for the highest of Redis, with which XNACK FATAL marks an entry. */
const fromDeliveryCount = (count: number): bigint =>
  count === Number.MAX_SAFE_INTEGER ? INT64_MAX : BigInt(count);

/** @param toUnix - Converts the entry's delivery time. */
export function toPendingItem(
  group: Uint8Array,
  entry: PendingEntry,
  toUnix = (time: number): number => time,
): StreamItem {
  const [id, deliveryCount] = [toIdText(entry.id), toCount(entry.deliveryCount)];
  if (entry.consumer === null)
    return { kind: 'released', group, id, order: entry.order, deliveryCount };
  const deliveredAt = formatTimestamp(toUnix(entry.deliveredAt)) as string;
  const consumer = fromByteKey(entry.consumer);
  return { kind: 'pending', group, consumer, id, deliveredAt, deliveryCount };
}

function* toStreamItems(items: Iterable<RdbStreamItem>): Iterable<StreamItem> {
  let group: Uint8Array = Buffer.alloc(0);
  for (const item of items) {
    const { kind } = item;
    if (kind === 'entry') yield { kind, id: toIdText(item.id), fields: [...item.fields] };
    else if (kind === 'counters')
      yield {
        kind,
        lastId: toIdText(item.lastId),
        entriesAdded: toCount(item.entriesAdded),
        maxDeletedId: toIdText(item.maxDeletedId),
      };
    else if (kind === 'group') {
      group = fromByteKey(item.name);
      const entriesRead = typeof item.entriesRead === 'bigint' ? toCount(item.entriesRead) : null;
      yield { kind, group, lastDeliveredId: toIdText(item.lastDeliveredId), entriesRead };
    } else if (kind === 'consumer') yield { kind, group, consumer: fromByteKey(item.name) };
    else yield toPendingItem(group, item);
  }
}

const toId = (text: string): bigint => parseId(Buffer.from(text));

/** Records have no idle times of consumers, so a consumer counts as seen `now`. */
function fromStreamItem(item: StreamItem, now: number): RdbStreamItem {
  const { kind } = item;
  switch (kind) {
    case 'entry':
      return { kind, id: toId(item.id), fields: item.fields.map(fromJsonBytes) };
    case 'counters':
      return {
        kind,
        lastId: toId(item.lastId),
        entriesAdded: BigInt(item.entriesAdded),
        maxDeletedId: toId(item.maxDeletedId),
      };
    case 'group':
      return {
        kind,
        name: toByteKey(fromJsonBytes(item.group)),
        lastDeliveredId: toId(item.lastDeliveredId),
        entriesRead: item.entriesRead === null ? null : BigInt(item.entriesRead),
      };
    case 'consumer':
      return { kind, name: toByteKey(fromJsonBytes(item.consumer)), seenAt: now, activeAt: null };
    case 'pending':
      return {
        kind,
        consumer: toByteKey(fromJsonBytes(item.consumer)),
        id: toId(item.id),
        deliveredAt: parseTime(item.deliveredAt),
        deliveryCount: fromDeliveryCount(item.deliveryCount),
      };
    case 'released':
      return {
        kind,
        consumer: null,
        id: toId(item.id),
        order: item.order,
        deliveryCount: fromDeliveryCount(item.deliveryCount),
      };
  }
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
        `${fromDeliveryCount(item.deliveryCount)}`,
      );
    case 'released':
      return operation(
        'rkv.xsetreleased',
        toName(item.group),
        item.id,
        item.order,
        `${fromDeliveryCount(item.deliveryCount)}`,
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
    // Whether the cluster's version allows a released entry is unknown here.
    if (item.kind === 'released') return false;
    if (item.kind === 'pending' && parse(item.id) < 0n) return false;
    return groups.has(group) && toName(item.consumer).length <= MAX_NAME_BYTES;
  });
}

/** Leaves out the times and statistics, which differ even between Redis and its own replicas. */
export async function digestStream(
  records: AsyncIterable<RecordOf<'stream'>>,
): Promise<{ value: string; groups: bigint }> {
  const value = createHash('sha256');
  // A sum does not depend on the order of the groups.
  let groups = 0n;
  const addToGroups = (...fields: unknown[]): void => {
    groups += BigInt(`0x${hash('sha256', JSON.stringify(fields))}`);
  };
  for await (const record of records)
    for (const item of record.value) {
      if (item.kind === 'entry') value.update(JSON.stringify(item));
      else if (item.kind === 'counters') value.update(item.lastId);
      else if (item.kind === 'group') addToGroups(item.group, item.lastDeliveredId);
      else if (item.kind === 'pending') addToGroups(item.group, item.id, item.consumer);
      else if (item.kind === 'released') addToGroups(item.group, item.id, null);
    }
  return { value: value.digest('hex'), groups };
}

export const STREAM_TYPE: ValueType<'stream'> = {
  read: (key) => pagesToParts(readStream(key)),
  fromRdb: ({ items }) => elementsToParts(toStreamItems(items)),
  isSuspect: isLargeElement,
  toRdb: ({ value }) => value.map((item) => fromStreamItem(item, Date.now())),
  write: ({ part, value }) =>
    toChunks([
      ...(part || value[0]?.kind === 'entry' ? [] : CREATE_STREAM),
      ...value.map(streamOperation),
    ]),
  isCertainToWrite: ({ value }) => isValidStream(value),
  async compare({ source, target, read }) {
    const [expected, actual] = await Promise.all([
      digestStream(read(source)),
      digestStream(read(target)),
    ]);
    if (expected.value !== actual.value) return 'value';
    return expected.groups === actual.groups ? null : 'groups';
  },
};

/** Decodes a backup's keys, which are in their stored form, into the importer's write plans. */

import { bytesField, formatTimestamp } from '../../api/kv-json.js';
import type { Command } from '../../api/request.js';
import { asBuffer, type ByteKey, fromByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { clampTime } from '../../kv/handler/time.js';
import {
  type Element,
  HASH,
  JSON_DOCUMENT,
  LIST,
  SET,
  STREAM,
  STRING,
  TYPE_NAMES,
  ZSET,
} from '../../kv/handler/txn.js';
import { decodeMember, MEMBERS_FROM } from '../../kv/types/element-names.js';
import { inInsertionOrder, toNamedField } from '../../kv/types/hash.js';
import { decodeMembers } from '../../kv/types/set.js';
import { decodeScore } from '../../kv/types/sorted-set.js';
import { decodeFields, decodeStreamHeader, ENTRY_PREFIX } from '../../kv/types/stream.js';
import { decodeGroup, decodePending, splitScopedName } from '../../kv/types/stream-group.js';
import { idInName } from '../../kv/types/stream-id.js';
import { toSegment } from '../../storage/tree/chunks.js';
import { operation } from '../migrate/operations.js';
import {
  type HashField,
  type Element as Item,
  type KeyRecord,
  lazyChunks,
  type SourceRecord,
  type StreamItem,
  toScore,
} from '../migrate/records.js';
import { inTreeOrder } from '../migrate/tree-order.js';
import { toCount, toIdText, toPendingItem } from '../migrate/types/stream.js';
import {
  fitsOneTransaction,
  planWrite,
  replaceCommands,
  toCommands,
  type WritePlan,
} from '../migrate/write-plan.js';
import type { WholeKey } from './indexed-backup.js';

export interface KeyPart {
  readonly plan: WritePlan;
  /** The commands that replace the whole key, or null if its parts must be staged. */
  readonly commands: readonly Command[] | null;
}

/** Converts the backup's cluster time to Unix milliseconds. */
type ToUnix = (time: number) => number;

function* elementsWithPrefix(key: WholeKey, prefix: string): Generator<Element> {
  for (const element of key.elements()) {
    if (element.name.startsWith(prefix)) yield element;
    else if (element.name > prefix) return;
  }
}

/** A collection that is small enough to have an insertion order fits in one chunk. */
const memberChunks = (key: WholeKey) => lazyChunks(elementsWithPrefix(key, MEMBERS_FROM));

function* liveFields(key: WholeKey, toUnix: ToUnix, nowMs: number): Generator<HashField> {
  for (const chunk of memberChunks(key))
    for (const { name, value, expiresAt } of inInsertionOrder(chunk.map(toNamedField))) {
      const time = expiresAt === null ? null : toUnix(expiresAt);
      if (time === null || time > nowMs)
        yield { field: name, value, expiresAt: formatTimestamp(time) };
    }
}

/** Returns a function that yields the next elements of a kind, for as long as they belong to a group. */
function byGroup(key: WholeKey, prefix: string): (group: ByteKey) => Generator<Element> {
  const elements = elementsWithPrefix(key, prefix);
  let next = elements.next();
  return function* (group) {
    for (; !next.done && splitScopedName(next.value.name).group === group; next = elements.next())
      yield next.value;
  };
}

/** Consumers and pending entries are stored under their group's name with a length prefix, which changes the order. */
const scopeOf = (group: ByteKey): string => `${group.length}:${group}`;

/**
 * Yields the entries, the counters, and then each group with its consumers and pending entries, as an RDB
 * file needs them. That is not the stored order, so it takes one pass per kind of element.
 */
function* streamItems(key: WholeKey, toUnix: ToUnix): Generator<StreamItem> {
  for (const { name, value } of elementsWithPrefix(key, ENTRY_PREFIX))
    yield { kind: 'entry', id: toIdText(idInName(name)), fields: decodeFields(value) };
  const { lastId, entriesAdded, maxDeletedId } = decodeStreamHeader(key.value);
  yield {
    kind: 'counters',
    lastId: toIdText(lastId),
    entriesAdded: toCount(entriesAdded),
    maxDeletedId: toIdText(maxDeletedId),
  };
  const groups = Array.from(elementsWithPrefix(key, 'g'), ({ name, value }) => ({
    name: name.slice(1),
    ...decodeGroup(value),
  })).sort((a, b) => (scopeOf(a.name) < scopeOf(b.name) ? -1 : 1));
  if (groups.length === 0) return;
  const [consumersOf, pendingOf] = [byGroup(key, 'c'), byGroup(key, 'p')];
  for (const { name: groupName, lastDeliveredId, entriesRead } of groups) {
    const group = fromByteKey(groupName);
    yield {
      kind: 'group',
      group,
      lastDeliveredId: toIdText(lastDeliveredId),
      entriesRead: entriesRead === null ? null : toCount(entriesRead),
    };
    for (const { name } of consumersOf(groupName))
      yield { kind: 'consumer', group, consumer: fromByteKey(splitScopedName(name).rest) };
    for (const { name, value } of pendingOf(groupName))
      yield toPendingItem(group, decodePending(idInName(name), value), toUnix);
  }
}

/** Yields the elements of any type but a string. Leaves out the fields that have expired by `nowMs`. */
export function* collectionItems(key: WholeKey, toUnix: ToUnix, nowMs: number): Generator<Item> {
  switch (key.type) {
    case LIST:
    case JSON_DOCUMENT:
      for (const { value } of key.elements()) yield value;
      return;
    case SET:
      for (const chunk of memberChunks(key)) yield* decodeMembers(chunk);
      return;
    case ZSET:
      for (const { name, value } of elementsWithPrefix(key, MEMBERS_FROM))
        yield { member: decodeMember(name), score: toScore(decodeScore(value)) };
      return;
    case HASH:
      return yield* liveFields(key, toUnix, nowMs);
    case STREAM:
      return yield* streamItems(key, toUnix);
    default:
      throw new RkvError('CORRUPT', 'the backup contains an unknown data type');
  }
}

async function* toRecords(
  key: WholeKey,
  expiresAt: number | null,
  items: Iterable<Item>,
): AsyncGenerator<SourceRecord> {
  const common = {
    ...bytesField('key', fromByteKey(key.key)),
    type: TYPE_NAMES[key.type],
    expiresAt: formatTimestamp(expiresAt),
  };
  const chunks = lazyChunks(items);
  for (let part = 0, next = chunks.next(); !next.done; part++) {
    // The only element of a document is its text.
    const value = key.type === JSON_DOCUMENT ? next.value[0] : next.value;
    next = chunks.next();
    yield { record: { ...common, value, part, more: !next.done } as KeyRecord };
  }
}

/** Bypasses records, which would spell out the zeros of a sparse bitmap. */
function* stringParts(stored: WholeKey, expiresAt: number | null): Generator<KeyPart> {
  const key = fromByteKey(stored.key);
  if (stored.stringLength === null) {
    const expiry = expiresAt === null ? [] : ['PXAT', expiresAt];
    const batch = [operation('set', asBuffer(stored.value), ...expiry)];
    yield {
      plan: { key, expiresAt, batches: [batch] },
      commands: toCommands(stored.database, key, batch),
    };
    return;
  }
  const setLength = operation('setrange', stored.stringLength - 1, '\0');
  yield { plan: { key, expiresAt, batches: [[setLength]] }, commands: null };
  for (const chunk of lazyChunks(stored.elements())) {
    const batch = chunk
      .map(toSegment)
      .map(({ offset, bytes }) => operation('setrange', offset, asBuffer(bytes)));
    yield { plan: { key, expiresAt, batches: [batch] }, commands: null };
  }
}

/**
 * Yields a key's parts, each of a bounded size. There are none if the key, or each of its fields, has expired.
 *
 * @param wallOffsetMs - From the manifest.
 * @param nowMs - Unix time in milliseconds.
 */
export async function* keyParts(
  key: WholeKey,
  wallOffsetMs: number,
  nowMs: number,
): AsyncGenerator<KeyPart, void> {
  const toUnix: ToUnix = (time) => clampTime(time + wallOffsetMs);
  const expiresAt = key.expiresAt === null ? null : toUnix(key.expiresAt);
  if (expiresAt !== null && expiresAt <= nowMs) return;
  if (key.type === STRING) return yield* stringParts(key, expiresAt);
  const records = toRecords(key, expiresAt, collectionItems(key, toUnix, nowMs));
  // The other types are already in the order of their trees.
  for await (const { record } of key.type === ZSET ? inTreeOrder(records) : records) {
    const plan = planWrite(record);
    const isWhole = fitsOneTransaction(record, plan);
    yield { plan, commands: isWhole ? replaceCommands(key.database, record, plan) : null };
  }
}

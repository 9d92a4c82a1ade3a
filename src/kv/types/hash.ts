/**
 * The hash type. A field's value is preceded by a varint of its sequence number × 2, plus 1 if a
 * 7-byte expiry follows. Sequence numbers give a small hash the insertion order that it has in Redis.
 * Each expiring field also has an empty index element, ordered by expiry. The header counts the index
 * elements, and holds the last sequence number.
 *
 * An expired field is invisible, but counts toward the length until it is purged or overwritten.
 */

import { MAX_FIELD_AND_VALUE_BYTES, MAX_MEMBER_BYTES, MAX_VALUE_BYTES } from '../../api/limits.js';
import type { ReplyPacker } from '../../api/packed-reply.js';
import { ByteReader, ByteWriter, sizeOfVarint } from '../../common/byte-codec.js';
import { type ByteKey, EMPTY_BYTES, fromByteKey } from '../../common/bytes.js';
import { getUint56, putUint56, UINT56_BYTES } from '../../common/integers.js';
import type { EpochMs } from '../../common/time.js';
import { weightOf } from '../../storage/store/expiry-index.js';
import type { ElementView } from '../../storage/tree/element-view.js';
import { BAD_FORMAT, CommandError, MEMBER_TOO_LARGE, VALUE_TOO_LARGE } from '../handler/errors.js';
import type { RangeReply } from '../handler/range-reply.js';
import { toClusterTime, toUnixTime } from '../handler/time.js';
import { type Element, HASH, type Key, type Txn } from '../handler/txn.js';
import {
  decodeMember,
  EXPIRY_INDEX_FROM,
  EXPIRY_PREFIX_BYTES,
  expiryIndexMember,
  expiryIndexName,
  expiryIndexTime,
  memberInSpan,
  memberName,
  memberText,
  packMember,
} from './element-names.js';
import type { RdbField } from './rdb/rdb-object.js';
import { RESTORED_ITEM_STEPS, type ValueType } from './value-type.js';

/** Redis's default `hash-max-listpack-entries`. Only this many fields are kept in insertion order. */
const MAX_LISTPACK_FIELDS = 512;
/** Redis's default `hash-max-listpack-value`. */
const MAX_LISTPACK_VALUE_BYTES = 64;
const DECODE_STEPS = 50;

const PAIR_TOO_LARGE = new CommandError(
  `ERR a field and its value together exceed the limit of ${MAX_FIELD_AND_VALUE_BYTES} bytes`,
  'LIMIT',
);

export interface Field {
  readonly value: Uint8Array;
  readonly expiresAt: EpochMs | null;
  /** 0 if the hash was too large to keep its order when the field was added. */
  readonly sequence: number;
}

function encodeField({ value, expiresAt, sequence }: Field): Buffer {
  const tag = 2 * sequence + Number(expiresAt !== null);
  const offset = sizeOfVarint(tag) + (expiresAt === null ? 0 : UINT56_BYTES);
  const out = new ByteWriter(Buffer.allocUnsafe(offset + value.length));
  out.varint(tag);
  if (expiresAt !== null) putUint56(out.buffer, out.offset, expiresAt);
  out.buffer.set(value, offset);
  return out.buffer;
}

/** Decodes the value of a field's element, which is the bytes `start <= offset < end` of `record`. */
export function decodeField(record: Uint8Array, start = 0, end = record.length): Field {
  const reader = new ByteReader(record);
  reader.offset = start;
  const tag = reader.varint();
  const expiresAt =
    tag % 2 === 0 ? null : (getUint56(record, reader.advance(UINT56_BYTES)) as EpochMs);
  return { value: record.subarray(reader.offset, end), expiresAt, sequence: Math.floor(tag / 2) };
}

/** Returns the offset after the varint that starts at `start`. */
function skipVarint(bytes: Uint8Array, start: number): number {
  let at = start;
  while ((bytes[at] as number) >= 0x80) at++;
  return at + 1;
}

function sequenceOf({ value: { bytes, start } }: ElementView): number {
  let tag = 0;
  for (let at = skipVarint(bytes, start) - 1; at >= start; at--)
    tag = 128 * tag + ((bytes[at] as number) & 0x7f);
  return Math.floor(tag / 2);
}

/** What a reply has of each field. */
export type FieldParts = 'names' | 'values' | 'both';

/** What a command stores in a field. An expiry in the past deletes the field. */
export type FieldContent = Pick<Field, 'value' | 'expiresAt'>;

/**
 * Gets a field, or null if it is missing or expired, and the index of its name. Returns the content to
 * store, or null to delete the field, or undefined to leave it alone.
 */
type FieldUpdate = (field: Field | null, index: number) => FieldContent | null | undefined;

function checkSizes(name: Uint8Array, value: Uint8Array): void {
  if (name.length > MAX_MEMBER_BYTES) throw MEMBER_TOO_LARGE;
  if (value.length > MAX_VALUE_BYTES) throw VALUE_TOO_LARGE;
  if (name.length + value.length > MAX_FIELD_AND_VALUE_BYTES) throw PAIR_TOO_LARGE;
}

/**
 * A class, because V8 allocates a literal in the old generation once many have survived a collection.
 * Each would then keep its two buffers alive until the next full collection.
 */
export class NamedField implements Field {
  readonly name: Uint8Array;
  readonly value: Uint8Array;
  readonly expiresAt: EpochMs | null;
  readonly sequence: number;

  constructor(name: Uint8Array, { value, expiresAt, sequence }: Field) {
    this.name = name;
    this.value = value;
    this.expiresAt = expiresAt;
    this.sequence = sequence;
  }
}

export const toNamedField = ({ name, value }: Element): NamedField =>
  new NamedField(decodeMember(name), decodeField(value));

const viewToNamedField = ({ name, value }: ElementView): NamedField =>
  new NamedField(memberInSpan(name), decodeField(value.bytes, value.start, value.end));

/** Sorts fields into insertion order, if they are few enough to have one. */
export const inInsertionOrder = (fields: NamedField[]): NamedField[] =>
  fields.length > MAX_LISTPACK_FIELDS ? fields : fields.sort((a, b) => a.sequence - b.sequence);

const EXPIRING_COUNT_AT = 0;
const LAST_SEQUENCE_AT = UINT56_BYTES;
const EMPTY_HEADER = Buffer.alloc(2 * UINT56_BYTES);

/** A missing key has an empty header. */
const headerField = (key: Key, offset: number): number =>
  key.size === 0 ? 0 : getUint56(key.value(), offset);

function setHeaderField(key: Key, offset: number, value: number): void {
  const header = Buffer.from(key.value());
  putUint56(header, offset, value);
  key.setHeader(header);
}

const expiringCount = (key: Key): number => headerField(key, EXPIRING_COUNT_AT);
const fieldCount = (key: Key): number => key.elementCount - expiringCount(key);

/** Adds or removes an index element. */
interface ExpiryChange {
  readonly name: ByteKey;
  readonly expiresAt: EpochMs;
  readonly exists: boolean;
}

const expiryChange = (fieldName: ByteKey, expiresAt: EpochMs, exists: boolean): ExpiryChange => ({
  name: expiryIndexName(expiresAt, memberText(fieldName)),
  expiresAt,
  exists,
});

/** A view of a key as a hash. The first field creates the key, and deleting the last removes it. */
export class Hash {
  readonly key: Key;
  readonly #txn: Txn;

  /** @throws {CommandError} `WRONG_TYPE` if the key holds another type. */
  constructor(txn: Txn, key: Key) {
    key.holds(HASH);
    this.key = key;
    this.#txn = txn;
  }

  get length(): number {
    return fieldCount(this.key);
  }

  get(field: Uint8Array): Field | null {
    const record = this.key.element(memberName(field));
    return this.#ifLive(record && decodeField(record));
  }

  /** An expiry in the past deletes the field. */
  set(field: Uint8Array, value: Uint8Array, expiresAt: EpochMs | null): void {
    this.update([field], () => ({ value, expiresAt }));
  }

  /** Adds, changes or deletes fields. Calls `update` in the order of `Key.updateElements`. */
  update(names: readonly Uint8Array[], update: FieldUpdate): void {
    const { key } = this;
    const oldSequence = headerField(key, LAST_SEQUENCE_AT);
    let lastSequence = oldSequence;
    let { length } = this;
    const expiryChanges: ExpiryChange[] = [];
    const items = names.map((field, index) => ({ name: memberName(field), index }));
    key.updateElements(items, ({ name, index }, record) => {
      const old = record && decodeField(record);
      const live = this.#ifLive(old);
      const content = update(live, index);
      if (content === undefined) return record;
      if (content !== null) checkSizes(names[index] as Uint8Array, content.value);
      const kept = content === null || this.#txn.isExpired(content.expiresAt) ? null : content;
      const [from, to] = [old?.expiresAt ?? null, kept?.expiresAt ?? null];
      if (from !== to) {
        if (from !== null) expiryChanges.push(expiryChange(name, from, false));
        if (to !== null) expiryChanges.push(expiryChange(name, to, true));
      }
      // The number follows from the field's place in the command, which may leave harmless gaps.
      const sequence =
        live?.sequence ?? (length < MAX_LISTPACK_FIELDS ? oldSequence + 1 + index : 0);
      length += Number(kept !== null) - Number(old !== null);
      if (kept === null) return null;
      lastSequence = Math.max(lastSequence, sequence);
      if (!key.exists) key.createCollection(HASH, EMPTY_HEADER);
      return encodeField({ value: kept.value, expiresAt: kept.expiresAt, sequence });
    });
    if (lastSequence > oldSequence) setHeaderField(key, LAST_SEQUENCE_AT, lastSequence);
    if (expiryChanges.length > 0) this.#updateExpiryIndex(expiryChanges);
    if (length === 0 && key.exists) key.delete();
  }

  /** Returns all fields, including expired ones. */
  fields(): NamedField[] {
    const { length } = this;
    this.#txn.charge(length * DECODE_STEPS);
    return inInsertionOrder(this.key.mapSlice(0, length, viewToNamedField));
  }

  /** Like `get` for each field, but visits each page once. See `Key.mapElements`. */
  mapFields<T>(fields: readonly Uint8Array[], toResult: (field: Field | null) => T): T[] {
    return this.key.mapElements(fields.map(memberName), (record) =>
      toResult(this.#ifLive(record && decodeField(record))),
    );
  }

  /** Describes the reply with the fields that have not expired. */
  rangeReply(parts: FieldParts): RangeReply {
    const txn = this.#txn;
    const { length } = this;
    const shape = parts === 'both' ? 'map' : 'array';
    const write = ({ name, value }: ElementView, out: ReplyPacker): void => {
      const { bytes } = value;
      let at = skipVarint(bytes, value.start);
      if ((bytes[value.start] as number) % 2 === 1) {
        if (txn.isExpired(getUint56(bytes, at) as EpochMs)) return;
        at += UINT56_BYTES;
      }
      if (parts !== 'values') packMember(name, out);
      if (parts !== 'names') out.bulk(bytes, at, value.end);
    };
    const orderBy = length > MAX_LISTPACK_FIELDS ? undefined : sequenceOf;
    return { start: 0, end: length, shape, write, orderBy };
  }

  #ifLive(field: Field | null): Field | null {
    return field === null || this.#txn.isExpired(field.expiresAt) ? null : field;
  }

  #updateExpiryIndex(changes: readonly ExpiryChange[]): void {
    const { key } = this;
    key.updateElements(changes, ({ exists }) => (exists ? EMPTY_BYTES : null));
    let count = expiringCount(key);
    let next = key.nextElementExpiry;
    for (const { expiresAt, exists } of changes) {
      count += exists ? 1 : -1;
      if (exists && expiresAt < (next ?? Infinity)) next = expiresAt;
    }
    key.setNextElementExpiry(count === 0 ? null : next);
    setHeaderField(key, EXPIRING_COUNT_AT, count);
  }
}

export const HASH_TYPE: ValueType<'hash'> = {
  name: 'hash',
  encoding(key) {
    if (fieldCount(key) > MAX_LISTPACK_FIELDS) return 'hashtable';
    for (const element of key.select(0, fieldCount(key))) {
      const { name, value } = toNamedField(element);
      if (Math.max(name.length, value.length) > MAX_LISTPACK_VALUE_BYTES) return 'hashtable';
    }
    return expiringCount(key) === 0 ? 'listpack' : 'listpackex';
  },

  /** Includes expired fields, since an empty hash is not a valid object. RESTORE drops them. */
  dump(txn, key) {
    return new Hash(txn, key).fields().map(({ name, value, expiresAt }) => ({
      field: name,
      value,
      expiresAt: expiresAt === null ? null : toUnixTime(txn, expiresAt),
    }));
  },

  restore(txn, key, items) {
    const fields = Array.from(items, (item) => {
      txn.charge(RESTORED_ITEM_STEPS);
      return item;
    });
    if (fields.length === 0) throw BAD_FORMAT;
    let previous: Uint8Array | null = null;
    const names = fields.map(({ field }) => field);
    new Hash(txn, key).update(names, (_old, index) => {
      const { field, value, expiresAt } = fields[index] as RdbField;
      // Equal names are visited one after the other.
      if (previous !== null && Buffer.compare(previous, field) === 0) throw BAD_FORMAT;
      previous = field;
      return { value, expiresAt: expiresAt === null ? null : toClusterTime(txn, expiresAt) };
    });
  },

  mapElementTimes({ name, value }, convert) {
    if (name >= EXPIRY_INDEX_FROM) {
      const time = convert(expiryIndexTime(name));
      return { name: expiryIndexName(time, expiryIndexMember(name)), value };
    }
    const field = decodeField(value);
    if (field.expiresAt === null) return { name, value };
    return { name, value: encodeField({ ...field, expiresAt: convert(field.expiresAt) }) };
  },

  expireElements(txn, key, limit) {
    const { elementCount } = key;
    const length = fieldCount(key);
    const expiryAt = (rank: number) => expiryIndexTime(key.namePrefix(rank, EXPIRY_PREFIX_BYTES));
    if (length > 0 && expiringCount(key) === length && txn.isExpired(expiryAt(elementCount - 1))) {
      key.delete();
      return 1;
    }
    const members: { name: ByteKey }[] = [];
    let weight = 0;
    let nextExpiry: EpochMs | null = null;
    for (let rank = length; rank < elementCount; rank++) {
      if (weight >= limit || !txn.isExpired(expiryAt(rank))) {
        nextExpiry = expiryAt(rank);
        break;
      }
      const name = key.namePrefix(rank, Infinity);
      members.push({ name: memberName(fromByteKey(expiryIndexMember(name))) });
      weight += weightOf(name);
    }
    setHeaderField(key, EXPIRING_COUNT_AT, expiringCount(key) - members.length);
    key.setNextElementExpiry(nextExpiry);
    key.deleteRange(length, length + members.length);
    key.deleteElements(members);
    return weight;
  },
};

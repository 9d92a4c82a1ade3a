/**
 * Streams. Each entry is an element named `s` + ID, whose value holds the length-prefixed fields and
 * values. Consumer groups are further elements of the same key (see stream-group.ts).
 */
import { MAX_VALUE_BYTES } from '../../api/limits.js';
import type { ReplyPacker } from '../../api/packed-reply.js';
import { asBuffer, type ByteKey } from '../../common/bytes.js';
import type { ElementView } from '../../storage/tree/element-view.js';
import { VALUE_TOO_LARGE } from '../handler/errors.js';
import type { RangeReply } from '../handler/range-reply.js';
import { type ElementRange, type Key, STREAM, type Txn } from '../handler/txn.js';
import {
  ID_BYTES,
  idInName,
  idText,
  MAX_ID,
  nameWithId,
  readId,
  type StreamId,
  writeId,
} from './stream-id.js';

export interface StreamEntry {
  readonly id: StreamId;
  /** Alternating field names and values. */
  readonly fields: readonly Uint8Array[];
}

/** Redis stores entries in nodes of at most this many (stream-node-max-entries). */
export const NODE_ENTRIES = 100;
/** Redis also starts a new node before one reaches this size (stream-node-max-bytes). */
const NODE_BYTES = 4096;

/** Sorts after the groups' elements, so that entries are appended at the end of the tree. */
export const ENTRY_PREFIX = 's';
const ENTRY_NAME_BYTES = nameWithId(ENTRY_PREFIX, 0n).length;
const HEADER_BYTES = 64;
const LENGTH_BYTES = 4;
/** Execution budget for decoding an entry and each of its fields. */
const RECORD_STEPS = 100;
const FIELD_STEPS = 16;

/** The elements named `prefix` + ID, for the IDs from `start` to `end` inclusive. */
export function idRange(
  prefix: ByteKey,
  start: StreamId,
  end: StreamId,
  limit: number,
): ElementRange & { readonly to: ByteKey } {
  if (start > end) return { from: prefix, to: prefix };
  return { from: nameWithId(prefix, start), to: `${nameWithId(prefix, end)}\0`, limit };
}

function encodeFields(fields: readonly Uint8Array[]): Buffer {
  const bytes = Buffer.allocUnsafe(
    fields.reduce((sum, field) => sum + LENGTH_BYTES + field.length, 0),
  );
  let offset = 0;
  for (const field of fields) {
    if (field.length > MAX_VALUE_BYTES) throw VALUE_TOO_LARGE;
    offset = bytes.writeUInt32BE(field.length, offset);
    bytes.set(field, offset);
    offset += field.length;
  }
  return bytes;
}

/** Decodes the value of an entry's element, and charges `txn` for each field. */
export function decodeFields(value: Uint8Array, txn?: Txn): Uint8Array[] {
  const bytes = asBuffer(value);
  const fields: Uint8Array[] = [];
  for (let offset = 0; offset < bytes.length;) {
    txn?.charge(FIELD_STEPS);
    const start = offset + LENGTH_BYTES;
    offset = start + bytes.readUInt32BE(offset);
    fields.push(bytes.subarray(start, offset));
  }
  return fields;
}

function packEntry({ name, value }: ElementView, out: ReplyPacker): void {
  const bytes = asBuffer(value.bytes);
  let fieldCount = 0;
  for (let at = value.start; at < value.end; fieldCount++)
    at += LENGTH_BYTES + bytes.readUInt32BE(at);
  out.array(2);
  out.text(idText(asBuffer(name.bytes), name.end - ID_BYTES));
  out.array(fieldCount);
  for (let at = value.start; at < value.end;) {
    const start = at + LENGTH_BYTES;
    at = start + bytes.readUInt32BE(at);
    out.bulk(bytes, start, at);
  }
}

export function decodeStreamHeader(value: Uint8Array) {
  const header = asBuffer(value);
  return {
    firstId: readId(header, 0),
    lastId: readId(header, 16),
    maxDeletedId: readId(header, 32),
    entriesAdded: header.readBigUInt64BE(48),
    length: header.readDoubleBE(56),
  };
}

/** A stream within one command. Call `save` after changing it. */
export class Stream {
  readonly key: Key;
  length: number;
  /** The first remaining entry, or 0. */
  firstId: StreamId;
  /** The highest ID ever added. */
  lastId: StreamId;
  /** The highest ID removed by XDEL. */
  maxDeletedId: StreamId;
  entriesAdded: bigint;
  readonly txn: Txn;

  private constructor(txn: Txn, key: Key) {
    const header = decodeStreamHeader(key.value());
    this.txn = txn;
    this.key = key;
    this.firstId = header.firstId;
    this.lastId = header.lastId;
    this.maxDeletedId = header.maxDeletedId;
    this.entriesAdded = header.entriesAdded;
    this.length = header.length;
  }

  /** Returns null if the key does not exist. Throws `WRONG_TYPE`. */
  static open(txn: Txn, key: Key): Stream | null {
    return key.holds(STREAM) ? new Stream(txn, key) : null;
  }

  static create(txn: Txn, key: Key): Stream {
    key.createCollection(STREAM, Buffer.alloc(HEADER_BYTES));
    return new Stream(txn, key);
  }

  save(): void {
    const header = Buffer.allocUnsafe(HEADER_BYTES);
    writeId(header, this.firstId, 0);
    writeId(header, this.lastId, 16);
    writeId(header, this.maxDeletedId, 32);
    header.writeBigUInt64BE(BigInt.asUintN(64, this.entriesAdded), 48);
    header.writeDoubleBE(this.length, 56);
    this.key.setHeader(header);
  }

  /**
   * Estimates how many entries Redis would store per node, which is the unit of approximate
   * trimming. Uses the average entry size, so that a capped XADD reads no entries.
   *
   * @returns A number from 1 to `NODE_ENTRIES`.
   */
  get entriesPerNode(): number {
    if (this.length === 0) return NODE_ENTRIES;
    // Consumer groups inflate the average, which only brings trimming closer to its threshold.
    const entryBytes = this.key.elementBytes / this.length - ENTRY_NAME_BYTES;
    return Math.max(1, Math.min(NODE_ENTRIES, Math.floor(NODE_BYTES / entryBytes)));
  }

  /** `id` must be greater than `lastId`. */
  append(id: StreamId, fields: readonly Uint8Array[]): void {
    this.appendAll([{ id, fields }]);
  }

  /** Like `append` for each entry in turn. */
  appendAll(entries: readonly StreamEntry[]): void {
    this.key.appendElements(
      entries.map(({ id, fields }) => ({
        name: nameWithId(ENTRY_PREFIX, id),
        value: encodeFields(fields),
      })),
    );
    for (const { id } of entries) {
      if (this.length++ === 0) this.firstId = id;
      this.lastId = id;
      this.entriesAdded++;
    }
  }

  entry(id: StreamId): StreamEntry | null {
    const value = this.key.element(nameWithId(ENTRY_PREFIX, id));
    return value && this.#decode(id, value);
  }

  has(id: StreamId): boolean {
    return this.key.element(nameWithId(ENTRY_PREFIX, id)) !== null;
  }

  /** The ID of the entry with `index` older ones, or 0 if there is none. */
  idAt(index: number): StreamId {
    const [element] = this.key.select(this.#firstRank + index, this.#firstRank + index + 1);
    return element === undefined ? 0n : idInName(element.name);
  }

  /** Returns the entries from `start` to `end` inclusive. */
  entries(start = 0n, end = MAX_ID, limit = Infinity, reverse = false): StreamEntry[] {
    const elements = this.key.range({ ...idRange(ENTRY_PREFIX, start, end, limit), reverse });
    let bytes = 0;
    return Array.from(elements, ({ name, value }) => {
      bytes += value.length;
      this.txn.checkSize(bytes);
      return this.#decode(idInName(name), value);
    });
  }

  /** Describes the reply with the entries that `entries` would return. */
  rangeReply(firstId: StreamId, lastId: StreamId, limit: number, reverse = false): RangeReply {
    const { from, to } = idRange(ENTRY_PREFIX, firstId, lastId, limit);
    const [low, high] = [this.key.rank(from), this.key.rank(to)];
    const start = reverse ? Math.max(low, high - limit) : low;
    const end = reverse ? high : Math.min(high, low + limit);
    return { start, end, reverse, shape: 'array', write: packEntry };
  }

  lastEntry(): StreamEntry | null {
    return this.entries(0n, MAX_ID, 1, true)[0] ?? null;
  }

  /** Counts the entries whose IDs are below `id`. */
  countBelow(id: StreamId): number {
    return this.key.rank(nameWithId(ENTRY_PREFIX, id)) - this.#firstRank;
  }

  countAbove(id: StreamId): number {
    return id >= this.lastId ? 0 : this.length - this.countBelow(id + 1n);
  }

  /** Returns for each ID whether its entry existed. */
  delete(ids: readonly StreamId[]): boolean[] {
    const existed = ids.map(() => false);
    const items = ids.map((id, index) => ({ name: nameWithId(ENTRY_PREFIX, id), id, index }));
    let hasDeletedFirst = false;
    this.key.updateElements(items, ({ id, index }, old) => {
      if (old === null) return null;
      existed[index] = true;
      this.length--;
      if (id > this.maxDeletedId) this.maxDeletedId = id;
      hasDeletedFirst ||= id === this.firstId;
      return null;
    });
    if (hasDeletedFirst) this.firstId = this.idAt(0);
    return existed;
  }

  /** Trims the entries with `start <= index < end <= length`. */
  deleteRange(start: number, end: number): void {
    this.key.deleteRange(this.#firstRank + start, this.#firstRank + end);
    this.length -= end - start;
    if (start === 0) this.firstId = this.idAt(0);
  }

  /** Whether there is an entry below `id`. */
  startsBefore(id: StreamId): boolean {
    return this.length > 0 && this.firstId < id;
  }

  /** Whether XDEL has left a gap at or after `id`. */
  hasGapFrom(id: StreamId): boolean {
    return this.length > 0 && this.maxDeletedId >= this.firstId && this.maxDeletedId >= id;
  }

  /** The number of entries ever added up to `id`, or null if the counters do not determine it. */
  entriesAddedUpTo(id: StreamId): bigint | null {
    if (this.entriesAdded === 0n) return 0n;
    if (id > this.lastId) return null;
    if (this.length === 0 || id === this.lastId) return this.entriesAdded;
    if (id > this.firstId || this.hasGapFrom(0n)) return null;
    return this.entriesAdded - BigInt(this.length) + (id === this.firstId ? 1n : 0n);
  }

  get #firstRank(): number {
    return this.key.elementCount - this.length;
  }

  #decode(id: StreamId, value: Uint8Array): StreamEntry {
    this.txn.charge(RECORD_STEPS);
    const fields = decodeFields(value, this.txn);
    return { id, fields };
  }
}

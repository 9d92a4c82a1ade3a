/**
 * Sorted sets. Each member has two elements: one named by `memberName` that holds the score, and an
 * empty index element named by the score and the member. The index follows the members,
 * so a member's rank is that of its index element, minus the number of members.
 */
import { asBuffer, type ByteKey, EMPTY_BYTES, fromByteKey, toByteKey } from '../../common/bytes.js';
import { inNameOrder } from '../txn/bulk.js';
import { BAD_FORMAT } from '../txn/errors.js';
import { type Element, type Key, type Txn, ZSET } from '../txn/txn.js';
import { encodeLength, encodeString, type RdbReader } from '../values/rdb-strings.js';
import { parseDouble } from '../values/strtod.js';
import { memberName, memberText } from './element-names.js';
import { RESTORED_ITEM_STEPS, readListpack, readSequence, wellFormed } from './rdb-items.js';
import { fitsListpack, memberCount } from './set.js';
import type { ValueType } from './value-type.js';

export interface ScoredMember {
  readonly member: Uint8Array;
  readonly score: number;
}

/** Like `ScoredMember`, with the name of the member's element. */
export interface ScoredName {
  readonly name: ByteKey;
  readonly score: number;
}

export const toScoredName = ({ member, score }: ScoredMember): ScoredName => ({
  name: memberName(member),
  score,
});

/** The index elements with `from <= name < to`. */
export interface IndexRange {
  readonly from: ByteKey;
  readonly to: ByteKey;
}

export const WHOLE_INDEX: IndexRange = { from: '\x01', to: '\x02' };

const SCORE_BYTES = 8;
const SIGN_BIT = 0x80;
/** Ranges up to this size are removed member by member, however few remain. */
const SHORT_RANGE = 128;

/** Little-endian, as in RDB. */
function encodeScore(score: number): Buffer {
  const bytes = Buffer.allocUnsafe(SCORE_BYTES);
  bytes.writeDoubleLE(score);
  return bytes;
}

/** Decodes the value of a member element. */
export const decodeScore = (value: Uint8Array): number => asBuffer(value).readDoubleLE();

const scratch = Buffer.alloc(SCORE_BYTES);

/** IEEE 754 doubles sort bytewise after flipping the sign bit, or every bit if negative. */
function flipScratch(isNegative: boolean): void {
  if (isNegative) for (let i = 0; i < SCORE_BYTES; i++) scratch[i] = ~(scratch[i] as number);
  else scratch[0] = (scratch[0] as number) ^ SIGN_BIT;
}

/** The index position before or after all members with this score. */
export function scorePosition(score: number, side: 'before' | 'after'): ByteKey {
  scratch.writeDoubleBE(score === 0 ? 0 : score);
  flipScratch(score < 0);
  if (side === 'after') scratch.writeBigUInt64BE(scratch.readBigUInt64BE() + 1n);
  return WHOLE_INDEX.from + toByteKey(scratch);
}

export const indexName = ({ member, score }: ScoredMember): ByteKey =>
  scorePosition(score, 'before') + toByteKey(member);

/** Stores -0 as 0. */
const memberRecord = ({ name, score }: ScoredName): Element => ({
  name,
  value: encodeScore(score === 0 ? 0 : score),
});

const indexRecord = ({ name, score }: ScoredName): Element => ({
  name: scorePosition(score, 'before') + memberText(name),
  value: EMPTY_BYTES,
});

function decodeIndexRecord({ name }: Element): ScoredMember {
  for (let i = 0; i < SCORE_BYTES; i++) scratch[i] = name.charCodeAt(1 + i);
  flipScratch(name.charCodeAt(1) < SIGN_BIT);
  return { member: fromByteKey(name.slice(1 + SCORE_BYTES)), score: scratch.readDoubleBE() };
}

/** A view of a key as a sorted set. A missing key is an empty set. */
export class SortedSet {
  readonly key: Key;

  /** @throws {CommandError} `WRONG_TYPE` if the key holds another type. */
  constructor(key: Key) {
    key.holds(ZSET);
    this.key = key;
  }

  /**
   * Replaces a value of any type, and its expiry. Deletes the key if there are no entries.
   *
   * @returns The number of distinct members. The set is valid only if all of them are.
   */
  static store(key: Key, entries: readonly ScoredName[]): number {
    key.delete();
    if (entries.length === 0) return 0;
    key.createCollection(ZSET);
    const size = key.addElements(entries.map(memberRecord));
    key.addElements(entries.map(indexRecord));
    return size;
  }

  get size(): number {
    return memberCount(this.key);
  }

  score(member: Uint8Array): number | null {
    const value = this.key.element(memberName(member));
    return value === null ? null : decodeScore(value);
  }

  /**
   * Adds members or changes their scores, in order.
   *
   * @param choose - Given a member's current score and that of its entry, returns the score to store,
   *   which must not be NaN, or null to leave the member alone.
   */
  putAll(
    txn: Txn,
    entries: readonly ScoredMember[],
    choose: (old: number | null, given: number) => number | null,
  ): void {
    const { key } = this;
    const removed: Element[] = [];
    const added: ScoredName[] = [];
    for (const { name, score: given } of inNameOrder(txn, entries.map(toScoredName))) {
      const stored = key.element(name);
      const old = stored && decodeScore(stored);
      const score = choose(old, given);
      if (score === null || score === old) continue;
      if (!key.exists) key.createCollection(ZSET);
      const entry = { name, score };
      key.putElement(name, memberRecord(entry).value);
      if (added.at(-1)?.name === name) added.pop();
      else if (old !== null) removed.push(indexRecord({ name, score: old }));
      added.push(entry);
    }
    if (added.length === 0) return;
    // Alternating between the members and the index would descend the tree for every edit.
    key.deleteElements(removed);
    key.addElements(added.map(indexRecord));
  }

  /** Returns how many of the members existed. Deletes the key with its last member. */
  removeAll(txn: Txn, members: readonly Uint8Array[]): number {
    const { key } = this;
    const names = members.map((member) => ({ name: memberName(member) }));
    const removed: Element[] = [];
    for (const { name } of inNameOrder(txn, names)) {
      const old = key.deleteElement(name);
      if (old !== null) removed.push(indexRecord({ name, score: decodeScore(old) }));
    }
    if (key.deleteElements(removed) > 0 && key.elementCount === 0) key.delete();
    return removed.length;
  }

  /** Counts the members below an index position. */
  rank(position: ByteKey): number {
    return this.key.rank(position) - this.size;
  }

  /** Returns the ranks `start <= rank < end` of the members in a range. */
  ranks({ from, to }: IndexRange): [start: number, end: number] {
    const start = this.rank(from);
    return [start, Math.max(start, this.rank(to))];
  }

  /** Reads up to `count` entries of a range, after skipping `offset`. */
  range(range: IndexRange, reverse = false, offset = 0, count = Infinity): ScoredMember[] {
    const { size } = this;
    const [low, high] = this.ranks(range);
    const [start, end] = reverse ? [size - high, size - low] : [low, high];
    return this.slice(start + offset, Math.min(end, start + offset + count), reverse);
  }

  /** Iterates lazily over the entries of a range. */
  *iterate(range: IndexRange): Generator<ScoredMember, void> {
    for (const record of this.key.range(range)) yield decodeIndexRecord(record);
  }

  /** Reads the entries with `start <= rank < end`. If `reverse`, ranks count from the highest. */
  slice(start: number, end: number, reverse = false): ScoredMember[] {
    const { size, key } = this;
    const records = reverse
      ? key.slice(Math.max(2 * size - end, size), 2 * size - start, true)
      : key.slice(size + start, size + end);
    return records.map(decodeIndexRecord);
  }

  /** Removes the entries with `start <= rank < end <= size`. */
  removeSlice(start: number, end: number): void {
    const { size, key } = this;
    if (end - start > SHORT_RANGE && 2 * (end - start) > size) {
      // Rewriting the smaller part leaves the rest to background garbage collection.
      const { expiresAt } = key;
      const kept = [...this.slice(0, start), ...this.slice(end, size)];
      if (SortedSet.store(key, kept.map(toScoredName)) > 0) key.setExpiry(expiresAt);
    } else if (start < end) {
      const removed = this.slice(start, end);
      key.deleteRange(size + start, size + end);
      key.deleteElements(removed.map(toScoredName));
      if (key.elementCount === 0) key.delete();
    }
  }
}

const RDB_ZSET_2 = 5;
const RDB_ZSET_LISTPACK = 17;

function* readEntries(txn: Txn, rdbType: number, reader: RdbReader): Iterable<ScoredMember> {
  if (rdbType === RDB_ZSET_2) {
    yield* readSequence(reader, () => ({
      member: wellFormed(reader.string()),
      score: decodeScore(wellFormed(reader.take(SCORE_BYTES))),
    }));
    return;
  }
  const items = readListpack(txn, reader);
  for (let i = 0; i < items.length; i += 2)
    yield {
      member: items[i] as Buffer,
      score: wellFormed(parseDouble(items[i + 1] ?? EMPTY_BYTES)),
    };
}

export const SORTED_SET_TYPE: ValueType = {
  code: ZSET,
  rdbTypes: [RDB_ZSET_2, RDB_ZSET_LISTPACK],
  encoding: (key) => (fitsListpack(key) ? 'listpack' : 'skiplist'),
  dump(_txn, key) {
    const set = new SortedSet(key);
    const entries = set
      .slice(0, set.size)
      .flatMap(({ member, score }) => [...encodeString(member), encodeScore(score)]);
    return { chunks: [Buffer.of(RDB_ZSET_2), encodeLength(set.size), ...entries] };
  },
  restore(txn, key, rdbType, reader) {
    const entries = Array.from(readEntries(txn, rdbType, reader), (entry) => {
      txn.charge(RESTORED_ITEM_STEPS);
      if (Number.isNaN(entry.score)) throw BAD_FORMAT;
      return toScoredName(entry);
    });
    if (SortedSet.store(key, entries) < entries.length || !key.exists) throw BAD_FORMAT;
  },
};

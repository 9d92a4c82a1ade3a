/**
 * Sorted sets. Each member has two records: one named by `memberName` that holds the score, and an
 * empty index record named by the score and the member. Ranks are not stored, so that a write
 * changes a constant number of records; they are found by counting index records.
 */
import { asBuffer, type ByteKey, EMPTY_BYTES, fromByteKey, toByteKey } from '../../common/bytes.js';
import { BAD_FORMAT, checkWriteCount } from '../txn/errors.js';
import { type Element, type Key, type Txn, ZSET } from '../txn/txn.js';
import { encodeLength, encodeString, type RdbReader } from '../values/rdb-strings.js';
import { parseDouble } from '../values/strtod.js';
import { memberName } from './element-names.js';
import { readListpack, readSequence, wellFormed } from './rdb-items.js';
import { fitsListpack, memberCount } from './set.js';
import type { ValueType } from './value-type.js';

export interface ScoredMember {
  readonly member: Uint8Array;
  readonly score: number;
}

/** The index records with `from <= name < to`. */
export interface IndexRange {
  readonly from: ByteKey;
  readonly to: ByteKey;
}

export const WHOLE_INDEX: IndexRange = { from: '\x01', to: '\x02' };

const SCORE_BYTES = 8;
const SIGN_BIT = 0x80;
/** Ranges up to this size are counted or removed without considering the rest of the index. */
const SHORT_RANGE = 128;

/** Little-endian, as in RDB. */
function encodeScore(score: number): Buffer {
  const bytes = Buffer.allocUnsafe(SCORE_BYTES);
  bytes.writeDoubleLE(score);
  return bytes;
}

/** Decodes the value of a member record. */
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

  /** Replaces a value of any type, and its expiry. Deletes the key if there are no entries. */
  static store(key: Key, entries: readonly ScoredMember[]): number {
    key.delete();
    const set = new SortedSet(key);
    for (const { member, score } of entries) set.put(member, score);
    return set.size;
  }

  get size(): number {
    return memberCount(this.key);
  }

  score(member: Uint8Array): number | null {
    const value = this.key.element(memberName(member));
    return value === null ? null : decodeScore(value);
  }

  /** Adds a member or changes its score, which must not be NaN. Stores -0 as 0. */
  put(member: Uint8Array, score: number): void {
    const { key } = this;
    if (!key.exists) key.createCollection(ZSET);
    const old = key.putElement(memberName(member), encodeScore(score === 0 ? 0 : score));
    if (old !== null) key.deleteElement(indexName({ member, score: decodeScore(old) }));
    key.putElement(indexName({ member, score }), EMPTY_BYTES);
  }

  /** Returns true if the member existed. Deletes the key with its last member. */
  remove(member: Uint8Array): boolean {
    const { key } = this;
    const old = key.deleteElement(memberName(member));
    if (old === null) return false;
    key.deleteElement(indexName({ member, score: decodeScore(old) }));
    if (key.elementCount === 0) key.delete();
    return true;
  }

  /** Reads up to `count` entries of a range, after skipping `offset`. */
  range({ from, to }: IndexRange, reverse = false, offset = 0, count = Infinity): ScoredMember[] {
    if (offset >= this.size || count <= 0) return [];
    const range = { from, to, reverse };
    const records = this.key.range(
      count === Infinity ? range : { ...range, limit: Math.min(offset + count, this.size) },
    );
    return records.slice(offset).map(decodeIndexRecord);
  }

  /** Reads the entries with `start <= rank < end <= size`, from whichever end is nearer. */
  slice(start: number, end: number, reverse = false): ScoredMember[] {
    const behind = this.size - end;
    return start <= behind
      ? this.range(WHOLE_INDEX, reverse, start, end - start)
      : this.range(WHOLE_INDEX, !reverse, behind, end - start).reverse();
  }

  /** Counts the members in a range. Reads inside and outside it in step until one side ends. */
  count(range: IndexRange): number {
    const outside = this.#outside(range);
    let insideCount = 0;
    let outsideCount = 0;
    for (const _ of this.key.iterate(range)) {
      if (++insideCount <= SHORT_RANGE) continue;
      if (outside.next().done) return this.size - outsideCount;
      outsideCount++;
    }
    return insideCount;
  }

  /** Removes a range and returns its size. */
  removeRange(range: IndexRange): number {
    const count = this.count(range);
    this.#checkRemovalCost(count);
    if (this.#isCheaperToRebuild(count))
      this.#rebuild(Array.from(this.#outside(range), decodeIndexRecord));
    else for (const { member } of this.range(range, false, 0, count)) this.remove(member);
    return count;
  }

  /** Removes the entries with `start <= rank < end <= size`. */
  removeSlice(start: number, end: number): void {
    this.#checkRemovalCost(end - start);
    if (this.#isCheaperToRebuild(end - start))
      this.#rebuild([...this.slice(0, start), ...this.slice(end, this.size)]);
    else for (const { member } of this.slice(start, end)) this.remove(member);
  }

  #checkRemovalCost(removedCount: number): void {
    checkWriteCount(2 * Math.min(removedCount, this.size - removedCount));
  }

  #isCheaperToRebuild(removedCount: number): boolean {
    return removedCount > SHORT_RANGE && 2 * removedCount > this.size;
  }

  /** Leaves the old records to background garbage collection. */
  #rebuild(kept: readonly ScoredMember[]): void {
    const { expiresAt } = this.key;
    if (SortedSet.store(this.key, kept) > 0) this.key.setExpiry(expiresAt);
  }

  *#outside({ from, to }: IndexRange): Generator<Element, void> {
    yield* this.key.iterate({ from: WHOLE_INDEX.from, to: from });
    yield* this.key.iterate({ from: to, to: WHOLE_INDEX.to });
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
    const set = new SortedSet(key);
    for (const { member, score } of readEntries(txn, rdbType, reader)) {
      if (Number.isNaN(score) || set.score(member) !== null) throw BAD_FORMAT;
      set.put(member, score);
    }
    if (!key.exists) throw BAD_FORMAT;
  },
};

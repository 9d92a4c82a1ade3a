/**
 * Sorted sets. Each member has two elements: one named by `memberName` that holds the score, and an
 * empty index element named by the score and the member. The index follows the members,
 * so a member's rank is that of its index element, minus the number of members.
 */
import type { ReplyPacker } from '../../api/packed-reply.js';
import {
  asBuffer,
  type ByteKey,
  copyBytes,
  EMPTY_BYTES,
  fromByteKey,
  toByteKey,
} from '../../common/bytes.js';
import type { ByteSpan, ElementView } from '../../storage/tree/element-view.js';
import { BAD_FORMAT } from '../handler/errors.js';
import type { RangeReply } from '../handler/range-reply.js';
import { type Element, type Key, ZSET } from '../handler/txn.js';
import {
  checkMemberName,
  memberName,
  memberText,
  memberTextInSpan,
  packMember,
} from './element-names.js';
import { fitsListpack, MAX_LISTPACK_MEMBERS, memberCount } from './set.js';
import { RESTORED_ITEM_STEPS, type ValueType } from './value-type.js';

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

/** How to traverse a range: in which direction, and how many entries to skip and to take. */
export interface Traversal {
  readonly reverse: boolean;
  readonly offset: number;
  readonly count: number;
}

/** `start <= rank < end`. In a reverse traversal, ranks count from the highest. */
export type Ranks = [start: number, end: number];

const INDEX_PREFIX = '\x01';
/** As the bound of a lexicographic range, sorts after every member. */
export const AFTER_ALL_MEMBERS = '\u0100';

export const SCORE_BYTES = 8;
const SIGN_BIT = 0x80;
/** Ranges up to this size are removed member by member, however few remain. */
const SHORT_RANGE = 128;

function encodeScore(score: number): Buffer {
  const bytes = Buffer.allocUnsafe(SCORE_BYTES);
  bytes.writeDoubleLE(score);
  return bytes;
}

/** Decodes the value of a member element. */
export const decodeScore = (value: Uint8Array): number => asBuffer(value).readDoubleLE();

const scratch = Buffer.alloc(SCORE_BYTES);
const scratchView = new DataView(scratch.buffer, scratch.byteOffset);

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
  return INDEX_PREFIX + toByteKey(scratch);
}

export const indexName = ({ member, score }: ScoredMember): ByteKey =>
  scorePosition(score, 'before') + toByteKey(member);

/** Stores -0 as 0. */
function memberRecord({ name, score }: ScoredName): Element {
  checkMemberName(name);
  return { name, value: encodeScore(score === 0 ? 0 : score) };
}

const indexRecord = ({ name, score }: ScoredName): Element => ({
  name: scorePosition(score, 'before') + memberText(name),
  value: EMPTY_BYTES,
});

function decodeIndexRecord({ name }: Pick<Element, 'name'>): ScoredMember {
  for (let i = 0; i < SCORE_BYTES; i++) scratch[i] = name.charCodeAt(1 + i);
  flipScratch(name.charCodeAt(1) < SIGN_BIT);
  return { member: fromByteKey(name.slice(1 + SCORE_BYTES)), score: scratch.readDoubleBE() };
}

function packIndexMember({ name }: ElementView, out: ReplyPacker): void {
  out.bulk(name.bytes, name.start + 1 + SCORE_BYTES, name.end);
}

function scoreInIndexName({ bytes, start }: ByteSpan): number {
  for (let i = 0; i < SCORE_BYTES; i++) scratch[i] = bytes[start + 1 + i] as number;
  flipScratch((scratch[0] as number) < SIGN_BIT);
  return scratchView.getFloat64(0);
}

function packEntry(element: ElementView, out: ReplyPacker): void {
  packIndexMember(element, out);
  out.score(scoreInIndexName(element.name));
}

/** Like `decodeScore`, in place. */
function scoreInSpan({ bytes, start }: ByteSpan): number {
  for (let i = 0; i < SCORE_BYTES; i++) scratch[i] = bytes[start + i] as number;
  return scratchView.getFloat64(0, true);
}

/** Describes a reply of member elements, as opposed to index elements. A small set's is in rank order. */
export const scanReply = (
  key: Key,
  withScores: boolean,
): Pick<RangeReply, 'write' | 'orderBy'> => ({
  write({ name, value }, out) {
    packMember(name, out);
    if (withScores) out.score(scoreInSpan(value));
  },
  orderBy:
    memberCount(key) > MAX_LISTPACK_MEMBERS
      ? undefined
      : ({ name, value }) => scorePosition(scoreInSpan(value), 'before') + memberTextInSpan(name),
});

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

  /** Like `score` for each member, but visits each page once. */
  scores(members: readonly Uint8Array[]): (number | null)[] {
    return this.key.mapElements(members.map(memberName), (value) => value && decodeScore(value));
  }

  /**
   * Adds members or changes their scores, in order.
   *
   * @param choose - Given a member's current score and that of its entry, returns the score to store,
   *   which must not be NaN, or null to leave the member alone.
   */
  putAll(
    entries: readonly ScoredMember[],
    choose: (old: number | null, given: number) => number | null,
  ): void {
    const { key } = this;
    // Alternating between the members and the index would descend the tree for every edit.
    const removed: Element[] = [];
    const added: Element[] = [];
    let lastChanged: ByteKey | null = null;
    key.updateElements(entries.map(toScoredName), ({ name, score: given }, stored) => {
      const old = stored && decodeScore(stored);
      const score = choose(old, given);
      if (score === null || score === old) return stored;
      if (!key.exists) key.createCollection(ZSET);
      if (name === lastChanged) added.pop();
      else if (old !== null) removed.push(indexRecord({ name, score: old }));
      lastChanged = name;
      const entry = { name, score };
      added.push(indexRecord(entry));
      return memberRecord(entry).value;
    });
    key.deleteElements(removed);
    key.addElements(added);
  }

  /** Returns how many of the members existed. Deletes the key with its last member. */
  removeAll(members: readonly Uint8Array[]): number {
    const { key } = this;
    const names = members.map((member) => ({ name: memberName(member) }));
    const removed: Element[] = [];
    key.updateElements(names, ({ name }, old) => {
      if (old !== null) removed.push(indexRecord({ name, score: decodeScore(old) }));
      return null;
    });
    if (key.deleteElements(removed) > 0 && key.elementCount === 0) key.delete();
    return removed.length;
  }

  /** Counts the members below an index position. */
  rank(position: ByteKey): number {
    return this.key.rank(position) - this.size;
  }

  /** Returns the ranks that a traversal of a range takes. */
  ranks({ from, to }: IndexRange, { reverse, offset, count }: Traversal): Ranks {
    const [low, high] = [this.rank(from), this.rank(to)];
    const start = (reverse ? this.size - high : low) + offset;
    return [start, start + Math.max(0, Math.min(high - low - offset, count))];
  }

  /** Like `ranks`, for the members with `from <= member < to`. */
  lexRanks(from: ByteKey, to: ByteKey, traversal: Traversal): Ranks {
    const { size, key } = this;
    if (size === 0 || from >= to) return [0, 0];
    // The rest of a member, which may be large, cannot change how it compares with the bounds.
    const prefixBytes = 1 + SCORE_BYTES + Math.max(from.length, to.length);
    const first = decodeIndexRecord({ name: key.namePrefix(size, prefixBytes) });
    const last = decodeIndexRecord({ name: key.namePrefix(2 * size - 1, prefixBytes) });
    if (toByteKey(last.member) < from || toByteKey(first.member) >= to) return [0, 0];
    if (first.score !== last.score) return this.#walkLexRange(from, to, traversal);
    const position = (bound: ByteKey): ByteKey =>
      bound === AFTER_ALL_MEMBERS
        ? scorePosition(first.score, 'after')
        : scorePosition(first.score, 'before') + bound;
    return this.ranks({ from: position(from), to: position(to) }, traversal);
  }

  /**
   * With differing scores, the members need not be in order. Like Redis, this finds a member that
   * has reached the near bound, and continues until one is past the far bound.
   */
  #walkLexRange(from: ByteKey, to: ByteKey, { reverse, offset, count }: Traversal): Ranks {
    const { size } = this;
    const isBefore = (member: ByteKey): boolean => (reverse ? member >= to : member < from);
    const isPast = (member: ByteKey): boolean => (reverse ? member < from : member >= to);
    /** Counts the members in `start <= rank < end` up to the first that `stops`. */
    const countUntil = (start: number, end: number, stops: typeof isPast): number => {
      let passed = 0;
      for (const { name } of this.key.select(...this.#indexRanks(start, end, reverse), reverse)) {
        if (stops(name.slice(1 + SCORE_BYTES))) break;
        passed++;
      }
      return passed;
    };
    const skipBefore = (start: number, end: number): number =>
      countUntil(start, end, (member) => !isBefore(member));
    // Redis searches a small set linearly, and a large one by bisection.
    let [low, high] = [0, size];
    while (high - low > MAX_LISTPACK_MEMBERS) {
      const middle = Math.floor((low + high) / 2);
      if (skipBefore(middle, middle + 1) === 1) low = middle + 1;
      else high = middle;
    }
    const first = low + skipBefore(low, high);
    if (countUntil(first, first + 1, isPast) === 0) return [0, 0];
    const start = first + offset;
    return [start, start + countUntil(start, start + count, isPast)];
  }

  /** Converts ranks of members to those of their index elements. */
  #indexRanks(start: number, end: number, reverse: boolean): Ranks {
    const { size } = this;
    const [low, high] = [Math.min(start, size), Math.min(end, size)];
    return reverse ? [2 * size - high, 2 * size - low] : [size + low, size + high];
  }

  /** Reads the entries with `start <= rank < end`. If `reverse`, ranks count from the highest. */
  slice(start: number, end: number, reverse = false): ScoredMember[] {
    return this.key.slice(...this.#indexRanks(start, end, reverse), reverse).map(decodeIndexRecord);
  }

  /**
   * Visits the entries with `start <= rank < end`, until `visit` returns false. Charges only for the pages.
   *
   * @param visit - May call `readMember` to get a copy of the member.
   */
  forEach(
    start: number,
    end: number,
    visit: (score: number, readMember: () => Uint8Array) => boolean,
  ): void {
    let current: ByteSpan;
    const readMember = () => copyBytes(current.toBytes(1 + SCORE_BYTES));
    this.key.forEach(...this.#indexRanks(start, end, false), ({ name }) => {
      current = name;
      return visit(scoreInIndexName(name), readMember);
    });
  }

  /** Describes the reply with the entries that `slice` would read. */
  rangeReply(ranks: Ranks, reverse: boolean, withScores: boolean): RangeReply {
    const [start, end] = this.#indexRanks(...ranks, reverse);
    return withScores
      ? { start, end, reverse, shape: 'pairs', write: packEntry }
      : { start, end, reverse, shape: 'array', write: packIndexMember };
  }

  /**
   * Removes the entries with `start <= rank < end <= size`.
   *
   * @param entries - Those entries in any order, if the caller has read them.
   */
  removeSlice(start: number, end: number, entries?: readonly ScoredMember[]): void {
    const { size, key } = this;
    if (end - start > SHORT_RANGE && 2 * (end - start) > size) {
      // Rewriting the smaller part leaves the rest to background garbage collection.
      const { expiresAt } = key;
      const kept = [...this.slice(0, start), ...this.slice(end, size)];
      if (SortedSet.store(key, kept.map(toScoredName)) > 0) key.setExpiry(expiresAt);
    } else if (start < end) {
      const removed = entries ?? this.slice(start, end);
      key.deleteRange(size + start, size + end);
      key.deleteElements(removed.map(toScoredName));
      if (key.elementCount === 0) key.delete();
    }
  }
}

export const SORTED_SET_TYPE: ValueType<'zset'> = {
  name: 'zset',
  encoding: (key) => (fitsListpack(key) ? 'listpack' : 'skiplist'),
  dump: (_txn, key) => new SortedSet(key).slice(0, memberCount(key)),
  restore(txn, key, items) {
    const entries = Array.from(items, (entry) => {
      txn.charge(RESTORED_ITEM_STEPS);
      return toScoredName(entry);
    });
    if (SortedSet.store(key, entries) < entries.length || !key.exists) throw BAD_FORMAT;
  },
};

/**
 * The set type, and the operations that sorted sets share with it.
 *
 * A member is the client's string. The set stores one element per member in its tree, named by
 * `memberName`, so the elements are ordered by a hash. A sorted set has the same elements with the score
 * as their value, followed by as many that index the scores.
 *
 * Redis promises no order for a set, but applications see one in small sets: an intset is sorted
 * numerically, and its first non-integer turns it into a listpack, which appends from then on. To reply
 * in that order, a small set gives each appended member a sequence number:
 *
 *     Command        Element values           Header    SMEMBERS
 *     SADD s 7 3     7: empty, 3: empty       empty     3 7
 *     SADD s b       b: 1                     1         3 7 b
 *     SADD s 5 a     5: 2, a: 3               3         3 7 b 5 a
 *
 * An empty value counts as 0. A set of `MAX_LISTPACK_MEMBERS` or more stops numbering, since Redis then
 * uses a hash table, or still an intset, whose order needs no numbers.
 *
 * @see docs/internals/collections.md, "Data types"
 */
import { EMPTY_BYTES } from '../../common/bytes.js';
import { parseInteger } from '../../common/decimal.js';
import { getUint56, putUint56, UINT56_BYTES } from '../../common/integers.js';
import type { ElementView } from '../../storage/tree/element-view.js';
import { inNameOrder } from '../handler/bulk.js';
import { BAD_FORMAT } from '../handler/errors.js';
import type { RangeReply } from '../handler/range-reply.js';
import { type Element, type Key, SET, type Txn } from '../handler/txn.js';
import {
  checkMemberName,
  decodeMember,
  memberInSpan,
  memberName,
  packMember,
} from './element-names.js';
import { RESTORED_ITEM_STEPS, type ValueType } from './value-type.js';

// Redis's default thresholds for its compact encodings.
export const MAX_INTSET_MEMBERS = 512;
export const MAX_LISTPACK_MEMBERS = 128;
const MAX_LISTPACK_MEMBER_BYTES = 64;

/** The cost of reading a member of an operand, and of comparing it with a neighbor. */
const OPERAND_STEPS = 15;
/** An intersection reads its smallest set in batches of at most this size. */
const MAX_BATCH_MEMBERS = 1024;
const MAX_BATCH_BYTES = 256 * 1024;
/** A difference scans a set instead of probing it, if the first set is this many times larger. */
const MIN_SCAN_RATIO = 4;

type Keys = [Key, ...Key[]];

/** The element of a member, without a sequence number. */
export const toSetElement = (member: Uint8Array): Element => ({
  name: memberName(member),
  value: EMPTY_BYTES,
});

const isInteger = (member: Uint8Array): boolean => parseInteger(member) !== null;

/** @param value - An element's value, or the set's header. */
const decodeSequence = (value: Uint8Array): number =>
  value.length === 0 ? 0 : getUint56(value, 0);

/** Gives elements the values that they would get if added, in order, to a small set with this header. */
function withSequenceNumbers(
  elements: readonly Element[],
  header: Uint8Array = EMPTY_BYTES,
): Element[] {
  let sequence = decodeSequence(header);
  return elements.map(({ name }) => {
    const staysIntset = sequence === 0 && isInteger(decodeMember(name));
    if (staysIntset) return { name, value: EMPTY_BYTES };
    const value = Buffer.allocUnsafe(UINT56_BYTES);
    putUint56(value, 0, ++sequence);
    return { name, value };
  });
}

/** Adds elements to a set in order, creating the key if needed. Returns how many are new. */
export function addToSet(key: Key, elements: readonly Element[]): number {
  if (elements.length === 0) return 0;
  for (const { name } of elements) checkMemberName(name);
  if (!key.exists) key.createCollection(SET);
  const isSmall =
    key.elementCount < MAX_LISTPACK_MEMBERS && elements.length <= MAX_LISTPACK_MEMBERS;
  if (!isSmall) return key.addElements(elements);
  const numbered = withSequenceNumbers(elements, key.value());
  // A member that already exists keeps its number, which leaves a harmless gap.
  const count = key.addElements(numbered);
  if (count > 0) key.setHeader((numbered.at(-1) as Element).value);
  return count;
}

/** Returns how many of the elements existed. Deletes the key with its last member. */
export function removeFromSet(key: Key, elements: readonly Element[]): number {
  const count = key.deleteElements(elements);
  if (count > 0 && key.elementCount === 0) key.delete();
  return count;
}

/** The number of members of a set, or of a sorted set, which has two elements for each. */
export const memberCount = (key: Key): number =>
  key.type === SET ? key.elementCount : key.elementCount / 2;

/**
 * Reads one element per member of a set or sorted set, in name order, for a union, intersection or
 * difference, which pays for its own result.
 */
export const operandElements = (key: Key, start = 0, end = memberCount(key)): Element[] =>
  key.slice(start, end, false, OPERAND_STEPS);

/** Stops reading at the first member that fails the test, since members can be large. */
function everyMember(key: Key, test: (member: Uint8Array) => boolean): boolean {
  for (const { name } of key.select(0, memberCount(key)))
    if (!test(decodeMember(name))) return false;
  return true;
}

/** Whether Redis would store this set or sorted set as a listpack. */
export const fitsListpack = (key: Key): boolean =>
  memberCount(key) <= MAX_LISTPACK_MEMBERS &&
  everyMember(key, ({ length }) => length <= MAX_LISTPACK_MEMBER_BYTES);

/**
 * Sorts a set's elements into the order of Redis's replies: the members of the intset by value, and then
 * the appended ones by sequence number. Leaves them as they are if they are too many for either encoding.
 */
export function inRedisOrder(elements: readonly Element[]): readonly Element[] {
  if (elements.length > MAX_INTSET_MEMBERS) return elements;
  return elements
    .map((element) => {
      const sequence = decodeSequence(element.value);
      const integer = sequence === 0 ? parseInteger(decodeMember(element.name)) : null;
      return { element, sequence, integer: integer ?? 0n };
    })
    .sort((a, b) => a.sequence - b.sequence || Number(a.integer - b.integer))
    .map(({ element }) => element);
}

/**
 * Renumbers a set's elements as if they were added to an empty set, which is how Redis builds the result
 * of SDIFF. The integers before the first other member thereby become sorted.
 */
export const renumberAsNewSet = (elements: Element[]): Element[] =>
  elements.length > MAX_INTSET_MEMBERS ? elements : withSequenceNumbers(inRedisOrder(elements));

/** Returns the members for a reply, in the order of `inRedisOrder`. */
export const decodeMembers = (elements: readonly Element[]): Buffer[] =>
  inRedisOrder(elements).map(({ name }) => decodeMember(name));

/** Reads all members of a set, in the order of `inRedisOrder`. */
export const readMembers = (key: Key): Uint8Array[] =>
  key.elementCount > MAX_INTSET_MEMBERS
    ? key.mapSlice(0, key.elementCount, ({ name }) => memberInSpan(name))
    : decodeMembers(key.slice(0, key.elementCount));

/** The integers, which have 64 bits, come before the members with a sequence number. */
const FIRST_SEQUENCE_ORDER = 2n ** 63n;

/** Gives the order of `inRedisOrder`. */
function orderOf({ name, value }: ElementView): bigint {
  return value.length === 0
    ? (parseInteger(memberInSpan(name)) ?? 0n)
    : FIRST_SEQUENCE_ORDER + BigInt(getUint56(value.bytes, value.start));
}

/** Describes the reply with all members of a set. */
export const membersReply = ({ elementCount }: Key): RangeReply => ({
  start: 0,
  end: elementCount,
  shape: 'set',
  write: ({ name }, out) => packMember(name, out),
  orderBy: elementCount > MAX_INTSET_MEMBERS ? undefined : orderOf,
});

export const SET_TYPE: ValueType<'set'> = {
  name: 'set',
  encoding(key) {
    // As in Redis, a listpack does not become an intset again when its non-integers are removed.
    const hasHeader = key.size > 0;
    if (!hasHeader && key.elementCount <= MAX_INTSET_MEMBERS && everyMember(key, isInteger))
      return 'intset';
    return fitsListpack(key) ? 'listpack' : 'hashtable';
  },
  dump: (_txn, key) => readMembers(key),
  restore(txn, key, members) {
    const elements = Array.from(members, (member) => {
      txn.charge(RESTORED_ITEM_STEPS);
      return toSetElement(member);
    });
    const hasDuplicates = addToSet(key, elements) < elements.length;
    if (hasDuplicates || !key.exists) throw BAD_FORMAT;
  },
};

/**
 * Returns one element per member of any of the sets, in name order. A small result is numbered as if the
 * sets had been added to an empty one, one after the other.
 *
 * @param keys - At least one set. Sorted sets are not supported.
 */
export function union(keys: readonly Key[], txn: Txn): Element[] {
  const sets = [...new Set(keys)].map((key) => operandElements(key));
  const isSmall = sets.reduce((sum, { length }) => sum + length, 0) <= MAX_INTSET_MEMBERS;
  const all: Element[] = [];
  for (const set of sets)
    for (const element of isSmall ? inRedisOrder(set) : set) all.push(element);
  // Each large set is already in name order, so the sort only has to merge them.
  const sorted = isSmall
    ? inNameOrder(txn, withSequenceNumbers(all))
    : inNameOrder(txn, all, sets.length);
  // The sort is stable, so a member keeps the number of its first occurrence.
  return sorted.filter(({ name }, i) => i === 0 || name !== (sorted[i - 1] as Element).name);
}

/** Keeps the elements whose members a set has (`isWanted`), or those that it lacks. */
function filterByMembership(elements: readonly Element[], key: Key, isWanted: boolean): Element[] {
  const names = elements.map(({ name }) => name);
  const isMember = key.mapElements(names, (value) => value !== null);
  return elements.filter((_, i) => isMember[i] === isWanted);
}

/**
 * Returns the elements of the smallest set whose members are in all others. Only that set is scanned.
 *
 * @param keys - At least one set or sorted set.
 * @param limit - The scan stops after this many results.
 */
export function intersection(keys: readonly Key[], limit = Infinity): Element[] {
  const [smallest, ...others] = keys.toSorted((a, b) => memberCount(a) - memberCount(b)) as Keys;
  const count = memberCount(smallest);
  const maxBatch = Math.min(MAX_BATCH_MEMBERS, (MAX_BATCH_BYTES * count) / smallest.elementBytes);
  const found: Element[] = [];
  for (let start = 0; start < count && found.length < limit;) {
    // With a limit, the first batch has only that many members, and the batches then double.
    const end = Math.min(count, start + Math.ceil(Math.min(Math.max(limit, start), maxBatch)));
    let batch = operandElements(smallest, start, end);
    for (const key of others) if (batch.length > 0) batch = filterByMembership(batch, key, true);
    found.push(...batch.slice(0, limit - found.length));
    start = end;
  }
  return found;
}

/**
 * Returns the elements of the first set whose members are in no other. Each subtraction takes time in
 * proportion to the smaller of its two operands.
 *
 * @param keys - At least one set or sorted set.
 */
export function difference(keys: readonly Key[]): Element[] {
  const [first, ...others] = keys as Keys;
  const all = operandElements(first);
  const isSmall = (key: Key): boolean => MIN_SCAN_RATIO * memberCount(key) < all.length;
  const isRemoved = new Uint8Array(all.length);
  for (const key of others.filter(isSmall))
    for (const { name } of operandElements(key))
      if (first.element(name) !== null) isRemoved[first.rank(name)] = 1;
  let rest = all.filter((_, rank) => isRemoved[rank] === 0);
  for (const key of others) if (!isSmall(key)) rest = filterByMembership(rest, key, false);
  return rest;
}

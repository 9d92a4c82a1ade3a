/**
 * Sets. Each member is a record named by `memberName`. Sorted sets have the same member elements, so
 * they share union, intersection and difference.
 *
 * In Redis, a small set is sorted while it has only integers, and from then on appends its members. The
 * value of an appended member is therefore a sequence number, the last of which is also the header.
 * Other values are empty.
 */
import { EMPTY_BYTES } from '../../common/bytes.js';
import { parseInteger } from '../../common/decimal.js';
import { getUint56, putUint56, UINT56_BYTES } from '../../common/integers.js';
import { mapKey } from '../../common/map-key.js';
import { inNameOrder } from '../handler/bulk.js';
import { BAD_FORMAT } from '../handler/errors.js';
import { type Element, type Key, SET, type Txn } from '../handler/txn.js';
import { checkMemberName, decodeMember, memberName } from './element-names.js';
import { RESTORED_ITEM_STEPS, type ValueType } from './value-type.js';

// Redis's default thresholds for its compact encodings.
export const MAX_INTSET_MEMBERS = 512;
export const MAX_LISTPACK_MEMBERS = 128;
const MAX_LISTPACK_MEMBER_BYTES = 64;

export const toRecord = (member: Uint8Array): Element => ({
  name: memberName(member),
  value: EMPTY_BYTES,
});

const decodeSequence = (value: Uint8Array): number =>
  value.length === 0 ? 0 : getUint56(value, 0);

/** Numbers records as if they were added, in order, to a small set with this header. */
function withSequences(records: readonly Element[], header: Uint8Array = EMPTY_BYTES): Element[] {
  let sequence = decodeSequence(header);
  return records.map(({ name }) => {
    if (sequence === 0 && isInteger(decodeMember(name))) return { name, value: EMPTY_BYTES };
    const value = Buffer.allocUnsafe(UINT56_BYTES);
    putUint56(value, 0, ++sequence);
    return { name, value };
  });
}

/** Adds records to a set in order, creating the key if needed. Returns how many are new. */
export function addToSet(key: Key, records: readonly Element[]): number {
  if (records.length === 0) return 0;
  for (const { name } of records) checkMemberName(name);
  if (!key.exists) key.createCollection(SET);
  if (key.elementCount >= MAX_LISTPACK_MEMBERS || records.length > MAX_LISTPACK_MEMBERS)
    return key.addElements(records);
  const numbered = withSequences(records, key.value());
  const count = key.addElements(numbered);
  if (count > 0) key.setHeader((numbered.at(-1) as Element).value);
  return count;
}

/** Returns how many of the records existed. Deletes the key with its last member. */
export function removeFromSet(key: Key, records: readonly Element[]): number {
  const count = key.deleteElements(records);
  if (count > 0 && key.elementCount === 0) key.delete();
  return count;
}

/** The number of members of a set or sorted set. */
export const memberCount = (key: Key): number =>
  key.type === SET ? key.elementCount : key.elementCount / 2;

/** Reads all member elements of a set or sorted set. */
export const memberRecords = (key: Key): Element[] => key.slice(0, memberCount(key));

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

/** Sorts the records of a small set into the order that it has in Redis. */
export function inSetOrder(records: readonly Element[]): readonly Element[] {
  if (records.length > MAX_INTSET_MEMBERS) return records;
  return records
    .map((record) => {
      const sequence = decodeSequence(record.value);
      const integer = sequence === 0 ? parseInteger(decodeMember(record.name)) : null;
      return { record, sequence, integer: integer ?? 0n };
    })
    .sort((a, b) => a.sequence - b.sequence || Number(a.integer - b.integer))
    .map(({ record }) => record);
}

/** Renumbers records as if they were copied to a new set, which sorts the leading integers. */
export const asNewSet = (records: Element[]): Element[] =>
  records.length > MAX_INTSET_MEMBERS ? records : withSequences(inSetOrder(records));

/** Returns the members of a set's records, in the order of `inSetOrder`. */
export const decodeMembers = (records: readonly Element[]): Buffer[] =>
  inSetOrder(records).map(({ name }) => decodeMember(name));

const isInteger = (member: Uint8Array): boolean => parseInteger(member) !== null;

export const SET_TYPE: ValueType<'set'> = {
  name: 'set',
  encoding(key) {
    if (key.size === 0 && key.elementCount <= MAX_INTSET_MEMBERS && everyMember(key, isInteger))
      return 'intset';
    return fitsListpack(key) ? 'listpack' : 'hashtable';
  },
  dump: (_txn, key) => decodeMembers(memberRecords(key)),
  restore(txn, key, members) {
    const records = Array.from(members, (member) => {
      txn.charge(RESTORED_ITEM_STEPS);
      return toRecord(member);
    });
    if (addToSet(key, records) < records.length || !key.exists) throw BAD_FORMAT;
  },
};

/** Like `intersection` and `difference`, takes at least one key and returns a record per member. */
export function union(keys: readonly Key[], txn: Txn): Element[] {
  const sets = [...new Set(keys)].map(memberRecords);
  const isSmall = sets.reduce((sum, { length }) => sum + length, 0) <= MAX_INTSET_MEMBERS;
  const all = isSmall
    ? inNameOrder(txn, withSequences(sets.flatMap(inSetOrder)))
    : inNameOrder(txn, sets.flat(), keys.length);
  return all.filter(({ name }, i) => i === 0 || name !== (all[i - 1] as Element).name);
}

/** Scans only the smallest set, and stops after `limit` members. */
export function intersection(keys: readonly Key[], limit = Infinity): Element[] {
  const [smallest, ...others] = keys.toSorted((a, b) => memberCount(a) - memberCount(b));
  const records: Element[] = [];
  for (const record of (smallest as Key).select(0, memberCount(smallest as Key))) {
    if (others.some((key) => key.element(record.name) === null)) continue;
    if (records.push(record) === limit) break;
  }
  return records;
}

/** Returns records of the first set. Each subtraction scans the smaller of its two operands. */
export function difference([first, ...others]: readonly Key[]): Element[] {
  const records = new Map(
    memberRecords(first as Key).map((record) => [mapKey(record.name), record]),
  );
  for (const key of others) {
    if (memberCount(key) < records.size)
      for (const { name } of memberRecords(key)) records.delete(mapKey(name));
    else for (const [id, { name }] of records) if (key.element(name) !== null) records.delete(id);
  }
  return [...records.values()];
}

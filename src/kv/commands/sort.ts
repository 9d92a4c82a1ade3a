/** SORT and SORT_RO. */
import { type ByteKey, EMPTY_BYTES, fromByteKey, toByteKey } from '../../common/bytes.js';
import { parseSafeInteger } from '../../common/decimal.js';
import { parseLenientDouble } from '../encodings/strtod.js';
import { BYTES_PER_STEP, ELEMENT_SCAN_STEPS } from '../handler/budget.js';
import { inNameOrder, inScoreOrder, mapToReplies } from '../handler/bulk.js';
import { CommandError, SYNTAX_ERROR } from '../handler/errors.js';
import { HASH, type Key, SET, STRING, type Txn, ZSET } from '../handler/txn.js';
import { type Access, scanPrefix } from '../spec/access.js';
import { arg, integerArg, optionToken, unlessInvalid } from '../spec/args.js';
import { type Args, type CommandSpec, type Handler, KEY_SPECS } from '../spec/spec.js';
import { List } from '../types/list.js';
import { readMembers } from '../types/set.js';
import { SortedSet } from '../types/sorted-set.js';
import { notifyStored } from './notify.js';

const BAD_WEIGHT = new CommandError(
  "ERR One or more scores can't be converted into double",
  'NOT_FLOAT',
);

/** The cost of parsing a weight that is not a plain integer. */
const PARSE_STEPS = 60;

class SortOptions {
  descending = false;
  alpha = false;
  offset = 0;
  count = Infinity;
  by: ByteKey | null = null;
  /** Set by a BY pattern without `*`. */
  unsorted = false;
  gets: ByteKey[] = [];
  /** The index of the destination in the arguments. */
  storeIndex: number | null = null;
}

function sortOptions(args: Args, mayStore: boolean): SortOptions {
  const options = new SortOptions();
  for (let i = 1; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'ASC' || token === 'DESC') options.descending = token === 'DESC';
    else if (token === 'ALPHA') options.alpha = true;
    else if (token === 'GET') options.gets.push(toByteKey(arg(args, ++i)));
    else if (token === 'STORE' && mayStore && i + 1 < args.length) options.storeIndex = ++i;
    else if (token === 'BY') {
      options.by = toByteKey(arg(args, ++i));
      options.unsorted ||= !options.by.includes('*');
    } else if (token === 'LIMIT' && i + 2 < args.length) {
      options.offset = Math.max(integerArg(args, ++i), 0);
      options.count = integerArg(args, ++i);
    } else throw SYNTAX_ERROR;
  }
  if (options.count < 0) options.count = Infinity;
  return options;
}

/** Resolves `#`, `key*` or `key*->field` for an element. Returns null if there is no such value. */
function lookUp(txn: Txn, pattern: ByteKey, element: Uint8Array): Uint8Array | null {
  txn.charge(ELEMENT_SCAN_STEPS + pattern.length + element.length);
  if (pattern === '#') return element;
  const star = pattern.indexOf('*');
  if (star === -1) return null;
  const arrow = pattern.indexOf('->', star);
  const field = arrow === -1 ? '' : pattern.slice(arrow + 2);
  const suffix = pattern.slice(star + 1, field === '' ? pattern.length : arrow);
  const name = fromByteKey(pattern.slice(0, star) + toByteKey(element) + suffix);
  const key = txn.key(name);
  if (field === '') return key.type === STRING ? key.value() : null;
  if (key.type !== HASH) return null;
  const args = [name, fromByteKey(field)];
  const value = txn.call({ name: 'hget', database: txn.database, args });
  return value instanceof Uint8Array ? value : null;
}

/** Reads elements in their stored order. A set has no order to reverse. */
function readElements(key: Key, offset = 0, count = Infinity, reverse = false): Uint8Array[] {
  if (key.type === SET) return readMembers(key).slice(offset, offset + count);
  const source = key.type === ZSET ? new SortedSet(key) : new List(key);
  const length = source instanceof List ? source.length : source.size;
  const [start, end] = [Math.min(offset, length), Math.min(offset + count, length)];
  if (source instanceof SortedSet)
    return source.slice(start, end, reverse).map(({ member }) => member);
  return reverse ? source.slice(length - end, length - start).reverse() : source.slice(start, end);
}

function numericWeight(txn: Txn, weight: Uint8Array | null): number {
  const integer = weight === null ? 0 : parseSafeInteger(weight, -Infinity);
  if (integer !== null) return integer;
  txn.charge(PARSE_STEPS);
  const parsed = parseLenientDouble(weight as Uint8Array);
  if (parsed === null || parsed.isOutOfRange) throw BAD_WEIGHT;
  return parsed.value;
}

/** In either direction, equal items keep their order. */
function sortElements(txn: Txn, key: Key, options: SortOptions): Uint8Array[] {
  const { by, alpha, descending, offset, count } = options;
  const elements = readElements(key);
  if (descending) elements.reverse();
  const comparisons = Math.log2(elements.length + 1);
  let weightBytes = 0;
  const weightOf = (element: Uint8Array): Uint8Array | null => {
    const weight = by === null ? element : lookUp(txn, by, element);
    weightBytes += weight?.length ?? 0;
    txn.checkSize(weightBytes);
    txn.charge((comparisons * (weight?.length ?? 0)) / BYTES_PER_STEP);
    return weight;
  };
  const withName = (element: Uint8Array) => {
    const weight = weightOf(element);
    // A missing weight sorts before an empty one.
    return { element, name: weight === null ? '' : `\0${toByteKey(weight)}` };
  };
  const withScore = (element: Uint8Array) => ({
    element,
    score: numericWeight(txn, weightOf(element)),
  });
  const items = alpha
    ? inNameOrder(txn, elements.map(withName))
    : inScoreOrder(txn, elements.map(withScore), (a, b) => Buffer.compare(a.element, b.element));
  const sorted = items.map(({ element }) => element);
  return (descending ? sorted.reverse() : sorted).slice(offset, offset + count);
}

function selectElements(txn: Txn, key: Key, options: SortOptions): Uint8Array[] {
  if (!options.unsorted) return sortElements(txn, key, options);
  // Like Redis, give a stored result a defined order.
  if (key.type === SET && options.storeIndex !== null)
    return sortElements(txn, key, { ...options, by: null, alpha: true });
  return readElements(key, options.offset, options.count, options.descending);
}

const sort =
  ({ mayStore }: { mayStore: boolean }): Handler =>
  (txn, args) => {
    const options = sortOptions(args, mayStore);
    const { gets, storeIndex } = options;
    const elements = selectElements(txn, txn.key(arg(args, 0)), options);
    const values =
      gets.length === 0
        ? elements
        : mapToReplies(txn, elements, (element) =>
            mapToReplies(txn, gets, (pattern) => lookUp(txn, pattern, element)),
          ).flat();
    if (storeIndex === null) return values;
    const destination = txn.key(arg(args, storeIndex));
    destination.delete();
    new List(destination).pushAll(
      'RIGHT',
      values.map((value) => value ?? EMPTY_BYTES),
    );
    notifyStored(destination, 'sortstore');
    return values.length;
  };

function sortKeys(args: Args): number[] {
  const storeIndex = unlessInvalid(() => sortOptions(args, true).storeIndex);
  return storeIndex === null ? [0] : [0, storeIndex];
}

/** A pattern can reach any key that starts with the text before its star. */
function sortAccesses(args: Args): Access[] {
  const { by, gets, storeIndex } = sortOptions(args, true);
  const accesses = [by ?? '', ...gets]
    .filter((pattern) => pattern.includes('*'))
    .map((pattern) => scanPrefix(fromByteKey(pattern.slice(0, pattern.indexOf('*')))));
  accesses.push({ kind: 'read', name: arg(args, 0) });
  if (storeIndex !== null) accesses.push({ kind: 'write', name: arg(args, storeIndex) });
  return accesses;
}

const COMMON = {
  arity: -2,
  hasUndeclaredKeys: true,
  accesses: sortAccesses,
  group: 'generic',
  complexity: 'O(N log N) with N elements',
  differs: 'ALPHA compares bytes and ignores the locale. LIMIT does not reduce the sorting work.',
} as const;

export const SORT_COMMANDS: readonly CommandSpec[] = [
  {
    name: 'sort',
    ...COMMON,
    flags: ['write', 'denyoom', 'movablekeys'],
    keys: { ...KEY_SPECS.READ, otherKeyFlags: KEY_SPECS.OVERWRITE.flags },
    movableKeys: sortKeys,
    since: '1.0.0',
    summary: 'Returns or stores the elements of a list, set or sorted set in order.',
    handler: sort({ mayStore: true }),
  },
  {
    name: 'sort_ro',
    ...COMMON,
    flags: ['readonly', 'movablekeys'],
    keys: KEY_SPECS.READ,
    since: '7.0.0',
    summary: 'SORT without STORE, served as a read.',
    handler: sort({ mayStore: false }),
  },
];

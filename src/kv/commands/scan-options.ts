/** The options of the SCAN family, and the scan over a collection's members. */

import { glob } from '../../api/glob.js';
import type { Reply } from '../../api/reply.js';
import { type ByteKey, EMPTY_BYTES, toByteKey } from '../../common/bytes.js';
import { formatInteger } from '../../common/decimal.js';
import { RkvError } from '../../common/errors.js';
import { CommandError, SYNTAX_ERROR } from '../handler/errors.js';
import { type Element, HASH, type Txn, ZSET } from '../handler/txn.js';
import { arg, integerArg, optionToken } from '../spec/args.js';
import type { Args } from '../spec/spec.js';
import { decodePosition, MEMBERS_TO, memberText, positionName } from '../types/element-names.js';
import { valueType } from '../types/registry.js';

/**
 * Redis defaults to 10. Here each page costs a quorum round trip: scanning 100,000 keys took 7 s with 10 per page.
 */
const DEFAULT_COUNT = 128;
/** Redis returns a collection with one of these encodings in one page, whatever COUNT says. */
const COMPACT_ENCODINGS: ReadonlySet<string> = new Set(['intset', 'listpack', 'listpackex']);
const MAX_PAGE_MEMBERS = 10_000;
const MAX_PAGE_BYTES = 1024 * 1024;
/** Matching is charged in advance, this many steps at a time. */
const MATCH_STEPS = 256;
const COMPILE_STEPS_PER_BYTE = 16;
const NAMES_ONLY_OPTIONS: Readonly<Record<number, 'NOVALUES' | 'NOSCORES'>> = {
  [HASH]: 'NOVALUES',
  [ZSET]: 'NOSCORES',
};
const INVALID_CURSOR = new CommandError('ERR invalid cursor');

export interface ScanOptions {
  count: number;
  /** Null matches everything. */
  pattern: Uint8Array | null;
  type: Uint8Array | null;
  /** Set by NOVALUES or NOSCORES. */
  noValues: boolean;
}

/** Parses MATCH, COUNT and the command's `extraOption`. */
export function parseScanOptions(
  args: Args,
  extraOption?: 'TYPE' | 'NOVALUES' | 'NOSCORES',
): ScanOptions {
  const options: ScanOptions = { count: DEFAULT_COUNT, pattern: null, type: null, noValues: false };
  for (let i = 0; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'COUNT') options.count = integerArg(args, ++i);
    else if (token === 'MATCH') options.pattern = arg(args, ++i);
    else if (token !== extraOption) throw SYNTAX_ERROR;
    else if (token === 'TYPE') options.type = arg(args, ++i);
    else options.noValues = true;
    if (options.count < 1) throw SYNTAX_ERROR;
  }
  if (toByteKey(options.pattern ?? EMPTY_BYTES) === '*') options.pattern = null;
  return options;
}

/** Parses like C's strtoul, as Redis does: empty is 0, negative numbers wrap, and NUL ends it. */
export function parseCursor(bytes: Uint8Array): number {
  const [text = ''] = toByteKey(bytes.subarray(0, 32)).split('\0');
  if (!/^([+-]?\d{1,21})?$/.test(text)) throw INVALID_CURSOR;
  const cursor = BigInt(text);
  if (cursor >= 2n ** 64n || cursor <= -(2n ** 64n)) throw INVALID_CURSOR;
  return Number(BigInt.asUintN(64, cursor));
}

/** @throws {CommandError} If the pattern is too long. */
export function filterByGlob<T>(
  txn: Txn,
  items: readonly T[],
  pattern: Uint8Array,
  nameOf: (item: T) => ByteKey,
): T[] {
  txn.charge(pattern.length * COMPILE_STEPS_PER_BYTE);
  const refill = (): number => {
    txn.charge(MATCH_STEPS);
    return MATCH_STEPS;
  };
  try {
    const matches = glob(pattern, false, { remaining: 0, refill });
    return items.filter((item) => matches(nameOf(item)));
  } catch (error) {
    throw error instanceof RkvError ? new CommandError(`ERR ${error.message}`, error.code) : error;
  }
}

/**
 * Runs HSCAN, SSCAN or ZSCAN over elements named by `memberName`. The cursor is a position, so members
 * with the same position always share a page.
 *
 * @param toItems - Returns the reply items of the page's matching members.
 */
export function scanMembers(
  txn: Txn,
  args: Args,
  type: number,
  toItems: (elements: readonly Element[], options: ScanOptions) => readonly Reply[],
): Reply {
  const from = parseCursor(arg(args, 1));
  const key = txn.key(arg(args, 0));
  if (!key.holds(type)) return [formatInteger(0), []];
  const options = parseScanOptions(args.slice(2), NAMES_ONLY_OPTIONS[type]);
  const end = key.rank(MEMBERS_TO);
  const isOnePage = end <= options.count || COMPACT_ENCODINGS.has(valueType(type).encoding(key));
  const count = Math.min(isOnePage ? end : options.count, MAX_PAGE_MEMBERS);
  const page: Element[] = [];
  let pageBytes = 0;
  let lastPosition = -1;
  let cursor = 0;
  for (const element of key.select(key.rank(positionName(from)), end)) {
    const position = decodePosition(element.name);
    if ((page.length >= count || pageBytes >= MAX_PAGE_BYTES) && position !== lastPosition) {
      cursor = position;
      break;
    }
    page.push(element);
    pageBytes += element.name.length + element.value.length;
    lastPosition = position;
  }
  const memberOf = ({ name }: Element): ByteKey => memberText(name);
  const matching =
    options.pattern === null ? page : filterByGlob(txn, page, options.pattern, memberOf);
  return [formatInteger(cursor), toItems(matching, options)];
}

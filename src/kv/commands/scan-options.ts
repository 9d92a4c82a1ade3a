/** The options of the SCAN family, and the scan over a collection's members. */

import { glob } from '../../api/glob.js';
import { ReplyPacker } from '../../api/packed-reply.js';
import type { Reply } from '../../api/reply.js';
import { type ByteKey, EMPTY_BYTES, toByteKey } from '../../common/bytes.js';
import { formatInteger } from '../../common/decimal.js';
import { RkvError } from '../../common/errors.js';
import { BYTES_PER_STEP } from '../handler/budget.js';
import { CommandError, SYNTAX_ERROR } from '../handler/errors.js';
import { type RangeReply, sorted } from '../handler/range-reply.js';
import { HASH, type Key, type Txn, ZSET } from '../handler/txn.js';
import { arg, integerArg, optionToken } from '../spec/args.js';
import type { Args } from '../spec/spec.js';
import {
  MEMBERS_TO,
  memberTextInSpan,
  positionInSpan,
  positionName,
} from '../types/element-names.js';
import { valueType } from '../types/registry.js';

/**
 * Redis defaults to 10. Here each page costs a quorum round trip: scanning 100,000 keys took 7 s with 10 per page.
 */
const DEFAULT_COUNT = 128;
/** Redis returns a collection with one of these encodings in one page, whatever COUNT says. */
const COMPACT_ENCODINGS: ReadonlySet<string> = new Set(['intset', 'listpack', 'listpackex']);
const MAX_PAGE_MEMBERS = 10_000;
const MAX_PAGE_BYTES = 1024 * 1024;
/** The cost of visiting and packing a member. */
const MEMBER_STEPS = 20;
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

/** Compiles a pattern. The matcher throws a `CommandError` if the pattern is too long. */
export function chargedGlob(txn: Txn, pattern: Uint8Array): (name: ByteKey) => boolean {
  txn.charge(pattern.length * COMPILE_STEPS_PER_BYTE);
  const refill = (): number => {
    txn.charge(MATCH_STEPS);
    return MATCH_STEPS;
  };
  const matches = glob(pattern, false, { remaining: 0, refill });
  return (name) => {
    try {
      return matches(name);
    } catch (error) {
      if (!(error instanceof RkvError)) throw error;
      throw new CommandError(`ERR ${error.message}`, error.code);
    }
  };
}

/**
 * Runs HSCAN, SSCAN or ZSCAN over elements named by `memberName`. The cursor is a position, so members
 * with the same position always share a page.
 *
 * @param describe - Returns how to write a member, and the order of a page that has all members.
 */
export function scanMembers(
  txn: Txn,
  args: Args,
  type: number,
  describe: (key: Key, options: ScanOptions) => Pick<RangeReply, 'write' | 'orderBy'>,
): Reply {
  const from = parseCursor(arg(args, 1));
  const key = txn.key(arg(args, 0));
  if (!key.holds(type)) return [formatInteger(0), []];
  const options = parseScanOptions(args.slice(2), NAMES_ONLY_OPTIONS[type]);
  const end = key.rank(MEMBERS_TO);
  const start = key.rank(positionName(from));
  const isOnePage = end <= options.count || COMPACT_ENCODINGS.has(valueType(type).encoding(key));
  const { write, orderBy } = describe(key, options);
  // A page that may end early must be in the order of the positions.
  const isOrdered = orderBy !== undefined && isOnePage && key.elementBytes < MAX_PAGE_BYTES;
  const source = isOrdered ? sorted(txn, key, { start, end }, orderBy) : key;
  const matches = options.pattern && chargedGlob(txn, options.pattern);
  const items = new ReplyPacker();
  let remaining = Math.min(isOnePage ? end : options.count, MAX_PAGE_MEMBERS);
  let pageBytes = 0;
  let lastPosition = -1;
  let cursor = 0;
  source.forEach(start, end, (element) => {
    const position = positionInSpan(element.name);
    if ((remaining <= 0 || pageBytes >= MAX_PAGE_BYTES) && position !== lastPosition) {
      cursor = position;
      return false;
    }
    const bytes = element.name.length + element.value.length;
    remaining--;
    pageBytes += bytes;
    lastPosition = position;
    txn.charge(MEMBER_STEPS + bytes / BYTES_PER_STEP);
    txn.checkSize(items.bytes);
    if (matches === null || matches(memberTextInSpan(element.name))) write(element, items);
    return true;
  });
  const packedItems = items.take('array');
  const page = new ReplyPacker();
  page.text(String(cursor));
  page.nest(packedItems);
  return txn.replyWithParts([page.take('array')]);
}

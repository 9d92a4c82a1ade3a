/**
 * Keyspace-wide commands. On its own, such a command follows a plan: the shards run it without a `Txn`,
 * and their replies are merged. In MULTI or a script, its handler runs instead and locks a key range. So does
 * that of a flush that spans shards.
 */

import { literalPrefix } from '../../api/glob.js';
import { keyRange, prefixRange } from '../../api/key-range.js';
import { MAX_KEY_BYTES, MAX_REPLY_BYTES, MAX_VALUE_BYTES } from '../../api/limits.js';
import {
  errorReply,
  ITEM_OVERHEAD_BYTES,
  OK,
  type Reply,
  replyBytes,
  type ShardScanItem,
} from '../../api/reply.js';
import { type ByteKey, EMPTY_BYTES, fromByteKey, toByteKey } from '../../common/bytes.js';
import { formatInteger } from '../../common/decimal.js';
import { NameSet } from '../../common/map-key.js';
import { BUCKETS, prefixSlot, slotToBucket } from '../../shard/slot.js';
import { REDIS } from '../access/categories.js';
import { CommandError, SYNTAX_ERROR } from '../handler/errors.js';
import { decodePosition, encodeCursor, type ScanPosition } from '../handler/scan-cursor.js';
import { type Txn, TYPE_NAMES } from '../handler/txn.js';
import { Catalog } from '../search/catalog.js';
import { type Access, run, SCAN_ALL, scanPrefix } from '../spec/access.js';
import { arg, checkFlushMode, integerArg, optionToken, unlessInvalid } from '../spec/args.js';
import {
  type Args,
  type CommandSpec,
  flagsAndAcl,
  type KeyspacePlan,
  rkvCommand,
} from '../spec/spec.js';
import { chargedGlob, parseCursor, parseScanOptions } from './scan-options.js';

function integerAtLeast(args: Args, index: number, min: number): number {
  const value = integerArg(args, index);
  if (value < min) throw SYNTAX_ERROR;
  return value;
}

export function boundArg(args: Args, index: number): Uint8Array {
  const bound = arg(args, index);
  // One extra byte allows the successor of the longest key.
  if (bound.length <= MAX_KEY_BYTES + 1) return bound;
  throw new CommandError(`ERR scan bound exceeds the key limit of ${MAX_KEY_BYTES} bytes`, 'LIMIT');
}

export class ScanOptions {
  from = EMPTY_BYTES;
  /** Exclusive; empty for no bound. */
  to = EMPTY_BYTES;
  reverse = false;
  limit = Infinity;
  output: 'ITEMS' | 'KEYSONLY' | 'COUNTONLY' = 'ITEMS';
  prefix = EMPTY_BYTES;
  /** The last key examined by the previous page. */
  cursor: Uint8Array | null = null;
}

export function parseScan(args: Args): ScanOptions {
  const options = new ScanOptions();
  options.from = boundArg(args, 0);
  options.to = boundArg(args, 1);
  for (let i = 2; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'REVERSE') options.reverse = true;
    else if (token === 'LIMIT') options.limit = integerAtLeast(args, ++i, 1);
    else if (token === 'PREFIX') options.prefix = boundArg(args, ++i);
    else if (token === 'CURSOR') options.cursor = boundArg(args, ++i);
    else if ((token === 'KEYSONLY' || token === 'COUNTONLY') && options.output === 'ITEMS')
      options.output = token;
    else throw SYNTAX_ERROR;
  }
  return options;
}

export class WalkOptions {
  position: ScanPosition = { bucket: 0, after: null };
  /** Hash of the last key returned, if the key itself is unknown; otherwise 0. */
  hash = 0;
  /** Maximum number of keys to examine. */
  count = Infinity;
  /** Type code to match, or null for all types. */
  type: number | null = null;
  /** Only keys with this prefix are examined. */
  prefix = EMPTY_BYTES;
  /** Slot filter. If set, the scan ends with the current bucket. */
  slot: number | null = null;
}

/** Ignores case. Returns -1, which matches no key, for an unknown name. */
const typeCode = (name: Uint8Array): number =>
  TYPE_NAMES.findIndex((each) => each.toUpperCase() === optionToken(name));

export function parseWalk(args: Args): WalkOptions {
  const position = decodePosition(arg(args, 0));
  if (position === null) throw new CommandError('ERR invalid cursor');
  const options = { ...new WalkOptions(), position };
  for (let i = 1; i < args.length; i += 2) {
    const token = optionToken(args[i]);
    if (token === 'LIMIT') options.count = integerAtLeast(args, i + 1, 1);
    else if (token === 'HASH') options.hash = integerAtLeast(args, i + 1, 0);
    else if (token === 'SLOT') options.slot = integerAtLeast(args, i + 1, 0);
    else if (token === 'PREFIX') options.prefix = arg(args, i + 1);
    else if (token === 'TYPE') options.type = typeCode(arg(args, i + 1));
    else throw SYNTAX_ERROR;
  }
  return options;
}

/** One shard's candidate for RANDOMKEY. `draw` is a random integer. */
export type RandomKeyReply = readonly [keyCount: number, key: Uint8Array | null, draw: number];

type ShardPage = readonly [next: Uint8Array | null, items: readonly ShardScanItem[]];

const valueTooLarge = ([key]: ShardScanItem): Reply =>
  errorReply(
    'REPLY_TOO_LARGE',
    `ERR the value of key ${JSON.stringify(toByteKey(key.subarray(0, 200)))} exceeds the ` +
      `${MAX_VALUE_BYTES} bytes that a scan returns; scan only the keys, and read it with GETRANGE`,
  );

/** Returns how many items fit in one reply: at least one, if there are any. */
function countFitting(items: readonly ShardScanItem[]): number {
  let bytes = 0;
  const firstExcess = items.findIndex((item, i) => {
    bytes += ITEM_OVERHEAD_BYTES + replyBytes(item);
    return i > 0 && bytes > MAX_REPLY_BYTES;
  });
  return firstExcess === -1 ? items.length : firstExcess;
}

/** Nothing is known beyond a shard's cursor, so the merged page ends at the nearest one. */
export function mergePages(
  { reverse, limit, output }: ScanOptions,
  pages: readonly ShardPage[],
): Reply {
  const order = (a: Uint8Array, b: Uint8Array): number => (reverse ? -1 : 1) * Buffer.compare(a, b);
  const [end = null] = pages
    .map(([cursor]) => cursor)
    .filter((cursor) => cursor !== null)
    .sort(order);
  const items = pages
    .flatMap((page) => page[1])
    .filter((item) => end === null || order(item[0], end) <= 0)
    .sort((a, b) => order(a[0], b[0]));
  const count = Math.min(limit, output === 'COUNTONLY' ? items.length : countFitting(items));
  const next = count < items.length ? (items[count - 1] as ShardScanItem)[0] : end;
  if (output === 'COUNTONLY') return [next, count];
  const page = items.slice(0, count);
  const tooLarge = page.find(([, value]) => value === null);
  return tooLarge === undefined ? [next, page] : valueTooLarge(tooLarge);
}

function planScan(args: Args): KeyspacePlan {
  const options = parseScan(args);
  const merge = (pages: readonly Reply[]): Reply => mergePages(options, pages as ShardPage[]);
  const slot = prefixSlot(options.prefix);
  if (slot === null) return { kind: 'all-shards', isScan: true, merge };
  // A prefix that contains a complete hash tag can only match keys in one bucket.
  const bucket = slotToBucket(slot);
  return { kind: 'all-shards', isScan: true, merge, buckets: { first: bucket, last: bucket } };
}

/** Picks one shard's candidate, weighted by key count. */
function pickRandomKey(replies: readonly Reply[]): Reply {
  const candidates = (replies as RandomKeyReply[]).filter(([, key]) => key !== null);
  const total = candidates.reduce((sum, [keyCount]) => sum + keyCount, 0);
  let index = (candidates[0]?.[2] ?? 0) % total;
  for (const [keyCount, key] of candidates) {
    if (index < keyCount) return key;
    index -= keyCount;
  }
  return null;
}

const matchKeys = (txn: Txn, keys: readonly ByteKey[], pattern: Uint8Array | null): Uint8Array[] =>
  (pattern === null ? keys : keys.filter(chargedGlob(txn, pattern))).map(fromByteKey);

function patternPrefix(txn: Txn, pattern: Uint8Array | null): ByteKey {
  txn.charge(pattern?.length ?? 0);
  return toByteKey(literalPrefix(pattern ?? EMPTY_BYTES));
}

function scanAccesses(args: Args): readonly Access[] {
  const options = unlessInvalid(() => parseScanOptions(args.slice(1), 'TYPE'));
  return [options === null ? SCAN_ALL : scanPrefix(literalPrefix(options.pattern ?? EMPTY_BYTES))];
}

const RANDOM_CANDIDATES = 256;

/** Picks among the keys that follow the start of a random bucket, wrapping around at the end. */
function randomKey(txn: Txn): Reply {
  const cursor = encodeCursor({ bucket: txn.random.below(BUCKETS), after: null });
  const { keys } = txn.walkKeys('', cursor, RANDOM_CANDIDATES);
  const wrapped =
    keys.length < RANDOM_CANDIDATES ? txn.walkKeys('', 0, RANDOM_CANDIDATES).keys : [];
  const candidates = [...new NameSet([...keys, ...wrapped])];
  if (candidates.length === 0) return null;
  return fromByteKey(candidates[txn.random.below(candidates.length)] as ByteKey);
}

const flushCommand = (name: 'flushdb' | 'flushall', summary: string): CommandSpec => ({
  name,
  arity: -1,
  ...flagsAndAcl('server', 'write', 'slow'),
  since: '1.0.0',
  complexity: 'O(N) with N cached keys; disk space is reclaimed in the background',
  summary,
  accesses: () => [{ kind: 'write-all' }],
  plan(args) {
    checkFlushMode(args);
    return { kind: 'all-shards', isScan: false, merge: () => OK };
  },
  handler(txn, args) {
    checkFlushMode(args);
    txn.flush(name === 'flushall' ? null : txn.database);
    if (name === 'flushall' || txn.database === 0) new Catalog(txn).clear();
    return OK;
  },
});

export const KEYSPACE_COMMANDS: readonly CommandSpec[] = [
  flushCommand('flushdb', 'Deletes all keys of the database.'),
  flushCommand('flushall', 'Deletes all keys of all databases.'),
  {
    name: 'dbsize',
    arity: 1,
    ...flagsAndAcl('server', 'read', 'fast'),
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Counts the keys of a database.',
    handler: (txn) => txn.countKeys(),
    accesses: () => [SCAN_ALL],
    plan: () => ({
      kind: 'all-shards',
      isScan: false,
      merge: (counts) => counts.reduce((sum: number, count) => sum + Number(count), 0),
    }),
  },
  {
    name: 'randomkey',
    arity: 1,
    ...flagsAndAcl('generic', 'read', 'slow'),
    since: '1.0.0',
    complexity: 'O(N) with N keys of a bucket, at most 4096',
    summary: 'Returns a key at random.',
    differs:
      'Above about a million keys, or 4096 with one hash tag, successive picks are not independent. ' +
      'In MULTI or a script, it picks among 256 consecutive keys, and is biased above about 65,000.',
    handler: randomKey,
    accesses: () => [SCAN_ALL],
    plan: () => ({ kind: 'all-shards', isScan: true, merge: pickRandomKey }),
  },
  {
    name: 'scan',
    arity: -2,
    ...flagsAndAcl('generic', 'read', 'slow'),
    since: '2.8.0',
    complexity: 'O(1) for each call',
    summary: 'Iterates over the keys of a database.',
    differs:
      'Cursors stay valid across nodes, splits and leader changes, in any call order. A page ' +
      'examines 128 keys by default.',
    accesses: scanAccesses,
    handler(txn, args) {
      const from = parseCursor(arg(args, 0));
      const { count, pattern, type } = parseScanOptions(args.slice(1), 'TYPE');
      const { cursor, keys } = txn.walkKeys(patternPrefix(txn, pattern), from, count);
      const code = type && typeCode(type);
      const matching = matchKeys(txn, keys, pattern);
      return [
        formatInteger(cursor),
        code === null ? matching : matching.filter((key) => txn.key(key).type === code),
      ];
    },
  },
  {
    name: 'keys',
    arity: 2,
    ...flagsAndAcl('generic', 'read', 'slow'),
    since: '1.0.0',
    complexity: 'O(N) with N keys',
    summary: 'Lists the keys that match a pattern.',
    differs: 'The reply is limited by --memory.',
    accesses: (args) => [scanPrefix(literalPrefix(arg(args, 0)))],
    handler(txn, args) {
      const pattern = arg(args, 0);
      return matchKeys(txn, txn.scanKeys(prefixRange(patternPrefix(txn, pattern))), pattern);
    },
  },
  {
    name: 'rkv.scan',
    arity: -3,
    ...rkvCommand('readonly'),
    complexity: 'O(N) with N keys on the page, for each shard',
    summary: 'Returns a cursor and a page of the keys in a range, in byte order.',
    usage: 'from to [REVERSE] [LIMIT count] [KEYSONLY | COUNTONLY] [PREFIX prefix] [CURSOR key]',
    accesses(args) {
      const { prefix, from, to, output } = parseScan(args);
      const range: Access = { kind: 'scan', ...keyRange(prefix, from, to) };
      return output === 'ITEMS' ? [run(REDIS.scan, REDIS.get), range] : [range];
    },
    plan: planScan,
  },
  {
    name: 'rkv.keyset',
    arity: 1,
    ...rkvCommand('readonly'),
    complexity: 'O(1) for each shard',
    summary:
      'Returns for each shard its first and last bucket, its revision, its number of keys, and the ' +
      'revisions at which a cross-shard command, and any command, last created or deleted several keys. ' +
      'DBSIZE and KEYS are built on it.',
    accesses: () => [SCAN_ALL],
    plan: () => ({ kind: 'all-shards', isScan: false, merge: (reports) => reports }),
  },
  {
    name: 'rkv.walk',
    arity: -2,
    ...rkvCommand('readonly'),
    complexity: 'O(N) with N keys examined',
    summary:
      'Returns the next position, a page of keys in bucket order, the number examined, and the state of ' +
      'the shard when the page began. SCAN and KEYS are built on it.',
    usage: 'position [LIMIT count] [TYPE type] [PREFIX prefix] [SLOT slot] [HASH hash]',
    accesses: (args) => [scanPrefix(parseWalk(args).prefix)],
    plan: (args) => ({ kind: 'bucket', bucket: parseWalk(args).position.bucket }),
  },
];

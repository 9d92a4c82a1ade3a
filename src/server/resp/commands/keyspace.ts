/**
 * Keyspace-wide commands: SCAN, KEYS, RANDOMKEY, DBSIZE, FLUSHDB and FLUSHALL. SCAN and KEYS
 * proceed in bucket order, so each page involves one shard. The cursor format is in
 * `common/commands/scan-cursor.ts`.
 */
import { copyBytes, EMPTY_BYTES, toByteKey } from '../../../common/bytes.js';
import type { Buckets } from '../../../common/commands/buckets.js';
import { formatInteger } from '../../../common/decimal.js';
import {
  decodeCursor,
  decodePosition,
  encodePosition,
  keyHash,
  type ScanPosition,
} from '../../../kv/scan-cursor.js';
import { commandCode } from '../../../common/commands/table.js';
import { RkvError } from '../../../common/errors.js';
import { MAX_REPLY_BYTES } from '../../../common/limits.js';
import type { Command } from '../../../common/request.js';
import { contains } from '../../../common/shard/descriptor.js';
import { keyBucket } from '../../../common/shard/slot.js';
import { ReplyWriter } from '../codec/reply-writer.js';
import { glob, literalPrefix } from '../../../common/glob.js';
import type { LocalCall, RespSpec } from '../registry.js';
import { ALL_BUCKETS, visibleBuckets } from '../topology.js';
import { cacheCursor, cachedKey, hasCursorCollision } from './cursor-cache.js';
import { optionToken, SYNTAX_ERROR } from './parse.js';
import { ok, writeValue } from './replies.js';
import { parseScan, type ScanOptions } from './scan-options.js';
import { randomSeed } from './seed.js';

const WALK = commandCode('walk');
const DBSIZE = commandCode('dbsize');
const RANDOMKEY = commandCode('randomkey');
const FLUSH = commandCode('flush');

const LIMIT = Buffer.from('LIMIT');
const TYPE = Buffer.from('TYPE');
const PREFIX = Buffer.from('PREFIX');
const HASH = Buffer.from('HASH');
const ALL = Buffer.from('ALL');

const PAGE_SIZE = 1000;
const EMPTY_PAGE: KeyPage = { keys: [], next: null };
const TOO_MANY_KEYS = 'ERR over 16 MiB of keys match: use SCAN';

const DATA = { kind: 'data', group: 'server', since: '1.0.0', complexity: 'O(1)' } as const;
const LOCAL = {
  kind: 'local',
  group: 'generic',
  since: '1.0.0',
  isBarrier: true,
  isKeyspaceWide: true,
} as const;
const READ_ACL = ['@keyspace', '@read', '@slow'];

interface KeyPage {
  readonly keys: readonly Uint8Array[];
  /** Null at the end of the scan. */
  readonly next: ScanPosition | null;
}

/** `buckets` is fixed when the command starts, so that a leader change cannot skip a range. */
interface ScanCall extends LocalCall {
  readonly buckets: readonly Buckets[];
}

type KeyFilter = Pick<ScanOptions, 'type' | 'prefix'>;
const ANY_KEY: KeyFilter = { type: null, prefix: EMPTY_BYTES };

interface ScanStart {
  readonly position: ScanPosition;
  /** Hash of the last key returned, if the key itself is unknown; otherwise 0. */
  readonly hash: number;
}

/** Resumes after the cursor's key if it is cached; otherwise the shard searches by hash. */
function resolveCursor(cursor: number): ScanStart | null {
  const decoded = decodeCursor(cursor);
  if (decoded === null) return null;
  const after = cachedKey(cursor);
  const position = { bucket: decoded.bucket, after };
  return { position, hash: after === null ? decoded.hash : 0 };
}

/** Returns the first position in `buckets` at or after `position`, or null if there is none. */
function clampToBuckets(buckets: readonly Buckets[], position: ScanPosition): ScanPosition | null {
  const { bucket } = position;
  const range = buckets.find(({ last }) => bucket <= last);
  if (range === undefined) return null;
  return bucket >= range.first ? position : { bucket: range.first, after: null };
}

function isInBuckets(buckets: readonly Buckets[], key: Uint8Array): boolean {
  if (buckets === ALL_BUCKETS) return true;
  const bucket = keyBucket(key);
  return buckets.some((range) => contains(range, bucket));
}

async function readPage(
  { client, execute, buckets }: ScanCall,
  from: ScanStart,
  count: number,
  { type, prefix }: KeyFilter = ANY_KEY,
): Promise<KeyPage> {
  const args: Uint8Array[] = [encodePosition(from.position), LIMIT, formatInteger(count)];
  if (type !== null) args.push(TYPE, type);
  if (prefix.length > 0) args.push(PREFIX, prefix);
  if (from.hash !== 0) args.push(HASH, formatInteger(from.hash));
  const command: Command = { code: WALK, database: client.database, args };
  const result = await execute(command);
  if (result instanceof RkvError) throw result;
  if (result.kind !== 'page')
    throw new RkvError('INTERNAL', 'expected a page reply from the bucket scan');
  const next = result.next === null ? null : decodePosition(result.next);
  // The shard may have gained buckets since the command started.
  const keys = result.items.map(({ key }) => key).filter((key) => isInBuckets(buckets, key));
  return { keys, next: next && clampToBuckets(buckets, next) };
}

/** Parses an unsigned 64-bit integer, or returns null. Valid cursors are below 2^53, so exact. */
function parseCursor(arg: Uint8Array): number | null {
  const text = arg.length > 20 ? '' : toByteKey(arg);
  return /^\d+$/.test(text) && BigInt(text) < 2n ** 64n ? Number(text) : null;
}

/** Matching a page can be slow, so it goes through the scheduler. */
const filterKeys = (
  { context }: LocalCall,
  keys: readonly Uint8Array[],
  matches: (name: string) => boolean,
): Promise<readonly Uint8Array[]> =>
  context.scheduler.runTimed(() => keys.filter((key) => matches(toByteKey(key))));

async function scan(call: LocalCall): Promise<void> {
  const { args, out } = call;
  const cursor = parseCursor(args[0] as Uint8Array);
  if (cursor === null) return out.error('ERR invalid cursor');
  const options = parseScan(args.slice(1), 'TYPE');
  if (typeof options === 'string') return out.error(options);
  const { keys, next } = await readPageAtCursor(call, cursor, options);
  const { matches } = options;
  const found = matches === null ? keys : await filterKeys(call, keys, matches);
  out.array(2);
  out.text(String(next === null ? 0 : cacheCursor(next)));
  out.array(found.length);
  for (const key of found) out.bulk(key);
}

async function readPageAtCursor(
  call: LocalCall,
  cursor: number,
  options: ScanOptions,
): Promise<KeyPage> {
  const start = resolveCursor(cursor);
  // Treat a cursor that rkv cannot have issued as the end of the scan.
  if (start === null) return EMPTY_PAGE;
  const cursorBucket = cursor === 0 ? undefined : start.position.bucket;
  const scanCall = {
    ...call,
    buckets: visibleBuckets(call.context.node, call.client, cursorBucket),
  };
  const position = clampToBuckets(scanCall.buckets, start.position);
  if (position === null) return EMPTY_PAGE;
  const hash = position === start.position ? start.hash : 0;
  const { keys, next } = await readPage(scanCall, { position, hash }, options.count, options);
  let found: KeyPage = { keys, next };
  // Two keys in a bucket can hash to the same cursor. Never end a page on the second one.
  while (
    found.next !== null &&
    (hasCursorCollision(found.next) ||
      (hash !== 0 && (await cursorWouldRewind(scanCall, found.next))))
  ) {
    const more = await readPage(scanCall, { position: found.next, hash: 0 }, 1, options);
    found = { keys: [...found.keys, ...more.keys], next: more.next };
  }
  return found;
}

/** Whether a node without this cursor in its cache would resume at an earlier key. */
async function cursorWouldRewind(
  scanCall: ScanCall,
  { bucket, after }: ScanPosition,
): Promise<boolean> {
  if (after === null) return false;
  const start = { position: { bucket, after: null }, hash: keyHash(after) };
  const { next } = await readPage(scanCall, start, 1);
  return next?.bucket === bucket && next.after !== null && Buffer.compare(next.after, after) <= 0;
}

async function keys(call: LocalCall): Promise<void> {
  const { args, client, context, out } = call;
  // Encode keys as they arrive, so that memory use stays close to the reply size.
  const found = new ReplyWriter(out.protocol);
  let count = 0;
  const scanCall = { ...call, buckets: visibleBuckets(context.node, client) };
  const filter = { type: null, prefix: literalPrefix(args[0] as Uint8Array) };
  let from = clampToBuckets(scanCall.buckets, { bucket: 0, after: null });
  while (from !== null) {
    const page: KeyPage = await readPage(scanCall, { position: from, hash: 0 }, PAGE_SIZE, filter);
    const matched = await filterKeys(call, page.keys, glob(args[0] as Uint8Array));
    count += matched.length;
    for (const key of matched) found.bulk(copyBytes(key));
    if (found.pendingBytes > MAX_REPLY_BYTES) return out.error(TOO_MANY_KEYS);
    from = page.next;
  }
  out.array(count);
  for (const chunk of found.take()) out.raw(chunk);
}

async function dbsize({ client, context, out }: LocalCall): Promise<void> {
  const command: Command = { code: DBSIZE, database: client.database, args: [] };
  const ranges = visibleBuckets(context.node, client);
  const results = await Promise.all(ranges.map((buckets) => context.execute(command, { buckets })));
  let sum = 0n;
  for (const result of results) {
    if (result instanceof RkvError) throw result;
    if (result.kind !== 'integer')
      throw new RkvError('INTERNAL', 'expected an integer reply from DBSIZE');
    sum += result.value;
  }
  out.integer(sum);
}

/** ASYNC and SYNC behave the same: keys disappear at once and are reclaimed in the background. */
function flushSpec(name: string, all: boolean, summary: string): RespSpec {
  return {
    ...DATA,
    name,
    arity: -1,
    flags: ['write'],
    acl: ['@keyspace', '@write', '@slow', '@dangerous'],
    complexity: 'O(N) with N cached keys; disk space is reclaimed in the background',
    summary,
    differs: 'Atomic per shard, not across shards.',
    translate: (args, database) => {
      const token = args.length === 0 ? 'SYNC' : optionToken(args[0]);
      if (args.length > 1 || (token !== 'SYNC' && token !== 'ASYNC')) return SYNTAX_ERROR;
      return { code: FLUSH, database, args: all ? [ALL] : [] };
    },
    writeReply: (_reply, out) => ok(out),
  };
}

export const KEYSPACE_SPECS: readonly RespSpec[] = [
  {
    ...LOCAL,
    name: 'scan',
    arity: -2,
    flags: ['readonly'],
    acl: READ_ACL,
    since: '2.8.0',
    complexity: 'O(1) for each call',
    summary: 'Iterates over the keys of a database.',
    differs:
      'Cursors stay valid across nodes, splits and leader changes, in any call order. A page ' +
      'examines 128 keys by default and at most 1000.',
    handle: scan,
  },
  {
    ...LOCAL,
    name: 'keys',
    arity: 2,
    flags: ['readonly'],
    acl: ['@keyspace', '@read', '@slow', '@dangerous'],
    complexity: 'O(N) with N keys',
    summary: 'Lists the keys that match a pattern.',
    differs: 'Not a point-in-time snapshot. Replies over 16 MiB are rejected; use SCAN.',
    handle: keys,
  },
  {
    ...DATA,
    group: 'generic',
    name: 'randomkey',
    arity: 1,
    flags: ['readonly'],
    acl: READ_ACL,
    complexity: 'O(N) with N keys of a bucket, at most 4096',
    summary: 'Returns a key at random.',
    differs:
      'Picks among the first 4096 keys of a bucket, so it is biased above about a million keys.',
    translate: (_args, database) => ({
      code: RANDOMKEY,
      database,
      args: [randomSeed()],
    }),
    writeReply: writeValue,
  },
  flushSpec('flushdb', false, 'Deletes all keys of the database.'),
  flushSpec('flushall', true, 'Deletes all keys of all databases.'),
  {
    ...LOCAL,
    group: 'server',
    name: 'dbsize',
    arity: 1,
    flags: ['readonly', 'fast'],
    acl: ['@keyspace', '@read', '@fast'],
    complexity: 'O(1)',
    summary: 'Counts the keys of a database.',
    differs: 'Shards are counted independently, not at a single point in time.',
    handle: dbsize,
  },
];

/**
 * SCAN, KEYS and DBSIZE outside MULTI. They normally take no locks, and show a cluster client only this node's
 * share of the keys. Scans proceed in bucket order, one shard at a time. The cursor format is in
 * `kv/handler/scan-cursor.ts`.
 */

import { LRUCache } from 'lru-cache';
import { glob, literalPrefix } from '../../api/glob.js';
import { bulk, unwrapReply, type WalkReply } from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import { must } from '../../common/assert.js';
import { asBuffer, copyBytes, EMPTY_BYTES, toByteKey } from '../../common/bytes.js';
import { formatInteger } from '../../common/decimal.js';
import { parseCursor, parseScanOptions } from '../../kv/commands/scan-options.js';
import { findSpec } from '../../kv/commands/table.js';
import {
  decodeCursor,
  decodePosition,
  encodeCursor,
  encodePosition,
  keyHash,
  type ScanPosition,
} from '../../kv/handler/scan-cursor.js';
import { hasKeySetChanged, type KeySetReport, type PageMark } from '../../kv/key-set.js';
import { commandRequest } from '../../kv/request.js';
import { type BucketRange, contains } from '../../shard/descriptor.js';
import { keyBucket, SLOTS_PER_BUCKET } from '../../shard/slot.js';
import { ReplySpool } from '../connection/spool.js';
import { ALL_BUCKETS } from '../discovery/slot-maps.js';
import type { LocalCall, LocalSpec } from '../registry.js';

/**
 * The keys of recent SCAN cursors, so that a scan can resume without searching by hash. This is only
 * an optimization: cursors are self-contained and node-independent, which also lets all servers in
 * the process share the cache. With ten million keys, a page of 100 takes 6 ms of CPU time instead of
 * 251 ms.
 */
const cursorKeys = new LRUCache<number, Uint8Array>({
  max: 4096,
  maxSize: 4 * 1024 * 1024,
  sizeCalculation: (key) => Math.max(1, key.length),
});

/** Caches the position's key and returns its cursor. */
export function cacheCursor(position: ScanPosition): number {
  const cursor = encodeCursor(position);
  if (position.after !== null) cursorKeys.set(cursor, copyBytes(position.after));
  return cursor;
}

const cachedKey = (cursor: number): Uint8Array | null => cursorKeys.peek(cursor) ?? null;

/** Whether a different key is cached under this position's cursor. */
function hasCursorCollision(position: ScanPosition): boolean {
  const cached = cachedKey(encodeCursor(position));
  return cached !== null && position.after !== null && !asBuffer(position.after).equals(cached);
}

const PAGE_SIZE = 1000;

const tooManyKeys = (limitBytes: number): string =>
  `ERR the matching keys exceed the limit of ${limitBytes} bytes; use SCAN`;

interface KeyPage {
  readonly keys: readonly Uint8Array[];
  readonly examined: number;
  /** Null at the end of the scan. */
  readonly next: ScanPosition | null;
  /** Undefined if a node of an earlier release has read the page. */
  readonly mark: PageMark | undefined;
}

/** One SCAN or KEYS command. */
interface Scan extends LocalCall {
  /** Fixed when the command starts, so that a leader change cannot skip a range. */
  readonly buckets: readonly BucketRange[];
  readonly pattern: Uint8Array | null;
  readonly type: Uint8Array | null;
  /** Collects the matching keys, since their number precedes them in the reply. */
  readonly spool: ReplySpool;
}

/** Returns the buckets whose keys this node lists for the client. */
export const listedBuckets = async ({ client, context }: LocalCall, command: 'scan' | 'keys') =>
  client.mode === 'cluster' ? context.slotMaps.bucketsToList(command) : ALL_BUCKETS;

/** Returns the buckets whose keys this node counts for the client. No other master counts them. */
export const countedBuckets = async ({ client, context }: LocalCall) =>
  client.mode === 'cluster' ? context.slotMaps.bucketsToCount() : ALL_BUCKETS;

interface ScanStart {
  readonly position: ScanPosition;
  /** Hash of the last key returned, if the key itself is unknown; otherwise 0. */
  readonly hash: number;
}

/** Resumes after the cursor's key if it is cached; otherwise the shard searches by hash. */
function resolveCursor({ client }: LocalCall, cursor: number): ScanStart | null {
  const decoded = decodeCursor(cursor);
  if (decoded === null) return null;
  // All users share the cache, and resuming after a key reveals that it exists.
  const name = cachedKey(cursor);
  const isReadable = name !== null && client.caller.check([{ kind: 'read', name }]) === null;
  const after = isReadable ? name : null;
  const position = { bucket: decoded.bucket, after };
  return { position, hash: after === null ? decoded.hash : 0 };
}

/** Returns the first position in `buckets` at or after `position`, or null if there is none. */
function clampToBuckets(
  buckets: readonly BucketRange[],
  position: ScanPosition,
): ScanPosition | null {
  const { bucket } = position;
  const range = buckets.find(({ last }) => bucket <= last);
  if (range === undefined) return null;
  return bucket >= range.first ? position : { bucket: range.first, after: null };
}

function isInBuckets(buckets: readonly BucketRange[], key: Uint8Array): boolean {
  if (buckets === ALL_BUCKETS) return true;
  const bucket = keyBucket(key);
  return buckets.some((range) => contains(range, bucket));
}

/** Reads one page from the shard of `from`. Options that are null are left out. */
async function walk(
  { execute }: LocalCall,
  database: number,
  from: ScanPosition,
  options: Readonly<Record<string, Uint8Array | number | null>>,
): Promise<KeyPage> {
  const args: Uint8Array[] = [encodePosition(from)];
  for (const [name, value] of Object.entries(options)) {
    if (value === null) continue;
    args.push(bulk(name), typeof value === 'number' ? formatInteger(value) : value);
  }
  const [next, keys, examined, mark] = unwrapReply<WalkReply | readonly [...WalkReply, PageMark]>(
    await execute({ name: 'rkv.walk', database, args }),
  );
  return { keys, examined, mark, next: next && decodePosition(next) };
}

/** Returns up to `limit` keys of the slot, if it is in `share`. Uses database 0, as Redis Cluster does. */
export async function scanSlot(
  call: LocalCall,
  share: readonly BucketRange[],
  slot: number,
  limit: number,
): Promise<Uint8Array[]> {
  const bucket = Math.floor(slot / SLOTS_PER_BUCKET);
  if (!share.some((range) => contains(range, bucket))) return [];
  const found: Uint8Array[] = [];
  let from: ScanPosition | null = { bucket, after: null };
  while (from !== null && from.bucket === bucket && found.length < limit) {
    const page: KeyPage = await walk(call, 0, from, { LIMIT: PAGE_SIZE, SLOT: slot });
    found.push(...page.keys);
    from = page.next;
  }
  return found.slice(0, limit);
}

async function readPage(
  scan: Scan,
  { position, hash }: ScanStart,
  limit: number,
): Promise<KeyPage> {
  const { client, buckets, pattern, type } = scan;
  const prefix = literalPrefix(pattern ?? EMPTY_BYTES);
  const options = {
    LIMIT: limit,
    TYPE: type,
    PREFIX: prefix.length > 0 ? prefix : null,
    HASH: hash || null,
  };
  const { keys, examined, mark, next } = await walk(scan, client.database, position, options);
  // The shard may have gained buckets since the command started.
  const own = keys.filter((key) => isInBuckets(buckets, key));
  return { keys: own, examined, mark, next: next && clampToBuckets(buckets, next) };
}

/** Adds the matching keys to the reply. Returns false once it exceeds its limit. */
async function collect({ context, pattern, spool }: Scan, { keys }: KeyPage): Promise<boolean> {
  const matches = pattern && glob(pattern);
  // Matching a page can be slow, so it goes through the scheduler.
  const found = matches
    ? await context.scheduler.runTimed(() => keys.filter((key) => matches(toByteKey(key))))
    : keys;
  await spool.write(found);
  return spool.bytes <= context.limits.keysReplyBytes;
}

async function writeKeys({ client, pushOut, spool }: Scan): Promise<void> {
  const isSuppressed = pushOut !== null;
  if (!isSuppressed) await client.control.stream(spool.read());
}

const withSpool =
  (handle: (call: LocalCall, spool: ReplySpool) => Promise<void>) =>
  (call: LocalCall): Promise<void> => {
    const spool = new ReplySpool(call.context.spools, call.client.control.slot, call.out.protocol);
    return handle(call, spool).finally(() => spool.close());
  };

async function scanKeys(call: LocalCall, spool: ReplySpool): Promise<void> {
  const { args, out } = call;
  const cursor = parseCursor(args[0] as Uint8Array);
  const { count, pattern, type } = parseScanOptions(args.slice(1), 'TYPE');
  // A cursor that rkv cannot have issued ends the scan.
  const start = resolveCursor(call, cursor);
  const scan = { ...call, pattern, type, spool, buckets: await listedBuckets(call, 'scan') };
  let position = start && clampToBuckets(scan.buckets, start.position);
  let hash = position === start?.position ? start.hash : 0;
  // Two keys in a bucket can hash to the same cursor. Never end a page on the second one.
  const checksRewind = hash !== 0;
  const canEndAt = async (end: ScanPosition): Promise<boolean> =>
    !hasCursorCollision(end) && !(checksRewind && (await cursorWouldRewind(scan, end)));
  let remaining = count;
  while (position !== null && (remaining > 0 || !(await canEndAt(position)))) {
    const limit = Math.max(1, Math.min(remaining, PAGE_SIZE));
    const page: KeyPage = await readPage(scan, { position, hash }, limit);
    remaining = (await collect(scan, page)) ? remaining - page.examined : 0;
    position = page.next;
    hash = 0;
  }
  out.array(2);
  out.text(String(position === null ? 0 : cacheCursor(position)));
  await writeKeys(scan);
}

/** Whether a node without this cursor in its cache would resume at an earlier key. */
async function cursorWouldRewind(scan: Scan, { bucket, after }: ScanPosition): Promise<boolean> {
  if (after === null) return false;
  const start = { position: { bucket, after: null }, hash: keyHash(after) };
  const { next } = await readPage({ ...scan, type: null }, start, 1);
  return next?.bucket === bucket && next.after !== null && Buffer.compare(next.after, after) <= 0;
}

/** Lists the keys page by page. If that may have seen half of a command, lists them again under a lock. */
async function listKeys(call: LocalCall, spool: ReplySpool): Promise<void> {
  const { args, context, out } = call;
  const buckets = await listedBuckets(call, 'keys');
  const scan = { ...call, pattern: args[0] as Uint8Array, type: null, spool, buckets };
  let from = clampToBuckets(buckets, { bucket: 0, after: null });
  const marks: PageMark[] = [];
  let pageCount = 0;
  for (; from !== null; pageCount++) {
    const page: KeyPage = await readPage(scan, { position: from, hash: 0 }, PAGE_SIZE);
    if (!(await collect(scan, page))) return out.error(tooManyKeys(context.limits.keysReplyBytes));
    if (page.mark !== undefined) marks.push(page.mark);
    from = page.next;
  }
  const [, , , isSnapshot] = marks[0] ?? [];
  if (pageCount === 1 && isSnapshot === 1) return writeKeys(scan);
  if (!hasKeySetChanged(marks, await readKeySets(scan), 'any')) return writeKeys(scan);
  spool.close();
  await withSpool((_, fresh) => listKeysUnderLock({ ...scan, spool: fresh }))(call);
}

async function readKeySets({ client, buckets, route }: Scan): Promise<KeySetReport[]> {
  const command: Command = { name: 'rkv.keyset', database: client.database, args: [] };
  const replies = await Promise.all(
    buckets.map((range) => route(commandRequest({ ...command, buckets: range }))),
  );
  return replies.flatMap((reply) => unwrapReply<KeySetReport[]>(reply));
}

/** Runs the handler that KEYS has in a transaction. */
async function listKeysUnderLock(scan: Scan): Promise<void> {
  const { args, buckets, client, context, execute, out, spool } = scan;
  const reply = await execute({ name: 'keys', database: client.database, args });
  const keys = unwrapReply<readonly Uint8Array[]>(reply);
  for (let i = 0; i < keys.length; i += PAGE_SIZE) {
    const page = keys.slice(i, i + PAGE_SIZE);
    await context.scheduler.runTimed(() =>
      spool.write(page.filter((key) => isInBuckets(buckets, key))),
    );
    if (spool.bytes > context.limits.keysReplyBytes)
      return out.error(tooManyKeys(context.limits.keysReplyBytes));
  }
  await writeKeys(scan);
}

async function dbsize(call: LocalCall): Promise<void> {
  const { client, out, route } = call;
  const command: Command = { name: 'dbsize', database: client.database, args: [] };
  const ranges = await countedBuckets(call);
  const results = await Promise.all(
    ranges.map((buckets) => route(commandRequest({ ...command, buckets }))),
  );
  out.integer(results.reduce((sum: number, result) => sum + Number(unwrapReply(result)), 0));
}

function localSpec(name: string, handle: LocalSpec['handle']): LocalSpec {
  const dataSpec = must(findSpec(name), 'a data command');
  return { ...dataSpec, kind: 'local', isBarrier: true, dataSpec, handle };
}

export const KEYSPACE_SPECS: readonly LocalSpec[] = [
  localSpec('scan', withSpool(scanKeys)),
  localSpec('keys', withSpool(listKeys)),
  localSpec('dbsize', dbsize),
];

/**
 * Scans a shard's keys bucket by bucket, in byte order within each bucket, for SCAN and RANDOMKEY.
 * A position consists only of a bucket and a key, so cursors stay valid on any node and across
 * splits and merges.
 */
import { must } from '../common/assert.js';
import { asBuffer, EMPTY_BYTES, toByteKey } from '../common/bytes.js';
import { bytesOption, integerOption } from '../common/commands/grammar.js';
import { parseInteger } from '../common/commands/integer.js';
import {
  decodePosition,
  encodePosition,
  keyHash,
  type WalkPosition,
} from '../common/commands/walk.js';
import type { MonoMs } from '../common/ids.js';
import type { PageItem, Reply } from '../common/reply.js';
import type { Command } from '../common/request.js';
import { type BucketRange, contains } from '../common/shard/descriptor.js';
import { BUCKETS, keySlot } from '../common/shard/slot.js';
import type { ScanPage, ShardState } from '../storage/store/types.js';
import type { Call } from './apply/call.js';
import type { VisibleRows } from './apply/visible-rows.js';
import type { ReadTime } from './read-time.js';
import { larger, prefixEnd, type ScanLimits } from './scan.js';
import type { ReadResult } from './types.js';
import { typeNamed } from './value-type.js';

/** Page size when searching for a key hash or skipping keys. */
const SEARCH_PAGE = 1000;
/** Small, because the first key is rarely expired. */
const FIRST_PAGE = 4;
/** RANDOMKEY picks among this many keys at the start of a bucket. */
const RANDOM_REACH = 4096;

const MOVED: ReadResult = { kind: 'moved' };
const NEEDS_TIME: ReadResult = { kind: 'needs-time' };

export interface Walk {
  readonly database: number;
  readonly position: WalkPosition;
  /** Hash of the last key returned, if the key itself is unknown; otherwise 0. */
  readonly hash: number;
  /** Maximum number of keys to examine. */
  readonly count: number;
  /** Type filter. Null matches every type and `NO_TYPE` matches none. */
  readonly type: number | null;
  /** Only keys with this prefix are examined. */
  readonly prefix: Uint8Array;
  /** Slot filter. If set, the scan ends with the current bucket. */
  readonly slot: number | null;
  readonly limits: ScanLimits;
}

const NO_TYPE = -1;

/** The call must have passed validation. */
export function walkOf({ command, options }: Call, limits: ScanLimits): Walk {
  const type = bytesOption(options, 'TYPE');
  return {
    database: command.database,
    position: must(decodePosition(command.args[0] as Uint8Array), 'a position'),
    hash: integerOption(options, 'HASH') ?? 0,
    count: Math.min(integerOption(options, 'LIMIT') ?? limits.maxKeys, limits.maxKeys),
    type: type === undefined ? null : (typeNamed(toByteKey(type)) ?? NO_TYPE),
    prefix: bytesOption(options, 'PREFIX') ?? EMPTY_BYTES,
    slot: integerOption(options, 'SLOT') ?? null,
    limits,
  };
}

const owns = (state: ShardState, bucket: number): boolean =>
  contains(state.descriptor.range, bucket);

const NO_MORE: ScanPage = { items: [], done: true };

/** Reads the keys that follow `after` in one bucket, without values. */
async function pageOf(
  state: ShardState,
  { database, limits }: Pick<Walk, 'database' | 'limits'>,
  { bucket, after }: WalkPosition,
  count: number,
  deadline: MonoMs | undefined,
  prefix: Uint8Array = EMPTY_BYTES,
): Promise<ScanPage> {
  const next = after === null ? EMPTY_BYTES : Buffer.concat([asBuffer(after), Buffer.of(0)]);
  const from = larger(next, prefix);
  const to = prefixEnd(prefix);
  if (to !== null && Buffer.compare(from, to) >= 0) return NO_MORE;
  return state.scan({
    database,
    buckets: { first: bucket, last: bucket },
    from,
    to,
    reverse: false,
    count,
    bytes: limits.maxBytes,
    budgetMs: limits.budgetMs,
    keysOnly: true,
    ...(deadline === undefined ? {} : { deadline }),
  });
}

const lastOf = (page: ScanPage): Uint8Array =>
  page.resume ?? must(page.items[page.items.length - 1], 'last key of a truncated page').key;

/** Returns the position after the key with this hash, or the bucket's start if it was deleted. */
async function behindHash(state: ShardState, walk: Walk, time: ReadTime): Promise<WalkPosition> {
  const { bucket } = walk.position;
  let at = walk.position;
  while (owns(state, bucket) && state.keyCount(bucket, walk.database) > 0) {
    const page = await pageOf(state, walk, at, SEARCH_PAGE, time.deadline);
    const found = page.items.find(({ key }) => keyHash(key) === walk.hash);
    if (found !== undefined) return { bucket, after: found.key };
    if (page.done) break;
    at = { bucket, after: lastOf(page) };
  }
  return walk.position;
}

/** Reads one page. Its `next` is an encoded position, or null at the end of the keyspace. */
export async function walk(
  state: ShardState,
  rows: VisibleRows,
  wanted: Walk,
  time: ReadTime,
): Promise<ReadResult> {
  const { hash, position, count, type, prefix, slot } = wanted;
  if (!owns(state, position.bucket)) return MOVED;
  let at: WalkPosition =
    hash !== 0 && position.after === null ? await behindHash(state, wanted, time) : position;
  const items: PageItem[] = [];
  let left = count;
  while (left > 0 && at.bucket < BUCKETS) {
    const { bucket } = at;
    if (!owns(state, bucket)) {
      // The bucket belongs to another shard. Return the keys found so far.
      if (bucket === position.bucket) return MOVED;
      break;
    }
    if (state.keyCount(bucket, wanted.database) > 0) {
      const page = await pageOf(state, wanted, at, left, time.deadline, prefix);
      left -= page.items.length;
      for (const { key, meta } of page.items) {
        const { expiresAt, revision } = meta;
        if (rows.isDead(meta)) continue;
        if (!time.settled && expiresAt !== null && expiresAt <= time.now) return NEEDS_TIME;
        if (type !== null && meta.type !== type) continue;
        if (slot !== null && keySlot(key) !== slot) continue;
        items.push({ key, value: EMPTY_BYTES, revision, expiresAt });
      }
      if (!page.done) {
        at = { bucket, after: lastOf(page) };
        break;
      }
    }
    at = { bucket: bucket + 1, after: null };
    if (slot !== null) return { kind: 'reply', reply: { kind: 'page', items, next: null } };
  }
  const next = at.bucket < BUCKETS ? encodePosition(at) : null;
  return { kind: 'reply', reply: { kind: 'page', items, next } };
}

interface Draw {
  readonly command: Command;
  readonly buckets: BucketRange;
  readonly limits: ScanLimits;
}

const GOLDEN = 0x9e3779b97f4a7c15n;

/** Maps a seed to a bucket and a number of keys to skip in it. */
function pick(
  state: ShardState,
  database: number,
  { first, last }: BucketRange,
  seed: bigint,
): { bucket: number; skip: number } {
  const { keys } = state.counts(database, { first, last });
  let at = Number((BigInt.asUintN(64, seed * GOLDEN) >> 11n) % BigInt(keys));
  for (let bucket = first; bucket <= last; bucket++) {
    const here = state.keyCount(bucket, database);
    if (at < here) return { bucket, skip: at % RANDOM_REACH };
    at -= here;
  }
  return { bucket: first, skip: 0 };
}

/**
 * Replies with the buckets' key count and a random key (null if there is none). Chooses a bucket
 * weighted by key count, then one of its first keys, skipping expired ones.
 */
export async function randomKey(
  state: ShardState,
  rows: VisibleRows,
  { command, buckets, limits }: Draw,
  time: ReadTime,
): Promise<ReadResult> {
  const { database, args } = command;
  const { keys } = state.counts(database, buckets);
  const answer = (key: Reply): ReadResult => ({
    kind: 'reply',
    reply: { kind: 'list', items: [{ kind: 'integer', value: BigInt(keys) }, key] },
  });
  if (keys === 0) return answer({ kind: 'null' });
  const seed = parseInteger(args[0] as Uint8Array) ?? 0n;
  const { bucket, skip } = pick(state, database, buckets, seed);
  const wanted = { database, limits };
  let at: WalkPosition = { bucket, after: null };
  let left = skip;
  while (left > 0) {
    const page = await pageOf(state, wanted, at, Math.min(left, SEARCH_PAGE), time.deadline);
    if (page.done) break;
    left -= page.items.length;
    at = { bucket, after: lastOf(page) };
  }
  const { first, last } = buckets;
  const count = last - first + 1;
  for (let i = 0; i <= count; i++) {
    let pageKeys = FIRST_PAGE;
    while (state.keyCount(at.bucket, database) > 0) {
      const page = await pageOf(state, wanted, at, pageKeys, time.deadline);
      for (const { key, meta } of page.items) {
        const { expiresAt } = meta;
        if (rows.isDead(meta)) continue;
        if (!time.settled && expiresAt !== null && expiresAt <= time.now) return NEEDS_TIME;
        return answer({ kind: 'bytes', bytes: key });
      }
      if (page.done) break;
      at = { bucket: at.bucket, after: lastOf(page) };
      pageKeys = SEARCH_PAGE;
    }
    at = { bucket: first + ((at.bucket - first + 1) % count), after: null };
  }
  return answer({ kind: 'null' });
}

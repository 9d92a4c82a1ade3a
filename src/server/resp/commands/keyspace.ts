/**
 * Commands on all keys of a database: SCAN, KEYS, RANDOMKEY, DBSIZE. SCAN and KEYS walk the shards
 * one after the other in the order of buckets, so no page needs more than one shard; what the
 * cursor means is in `kv/catalog/walk` and docs/redis.md.
 */
import { copyBytes, EMPTY_BYTES, toByteKey } from '../../../common/bytes.js';
import type { Buckets } from '../../../common/commands/buckets.js';
import { formatInteger } from '../../../common/commands/integer.js';
import {
  decodeCursor,
  decodePosition,
  encodePosition,
  keyHash,
  type ScanPosition,
} from '../../../common/commands/scan-cursor.js';
import { commandCode } from '../../../common/commands/table.js';
import { RkvError } from '../../../common/errors.js';
import { MAX_REPLY_BYTES } from '../../../common/limits.js';
import type { Command } from '../../../common/request.js';
import { contains } from '../../../common/shard/descriptor.js';
import { keyBucket } from '../../../common/shard/slot.js';
import { ReplyWriter } from '../codec/reply-writer.js';
import { glob, literalStart } from '../glob.js';
import { bucketsFor, EVERY_BUCKET } from '../topology.js';
import { answerValue, ok } from './answers.js';
import type { LocalCall } from './local-call.js';
import { optionWord, SYNTAX_ERROR } from './parse.js';
import type { DoorRow } from './row.js';
import { isTaken, rememberCursor, rememberedKey } from './scan-cursors.js';
import { parseScan, type ScanWords } from './scan-words.js';
import { drawSeed } from './seed.js';

const WALK = commandCode('walk');
const DBSIZE = commandCode('dbsize');
const RANDOMKEY = commandCode('randomkey');
const FLUSH = commandCode('flush');

const LIMIT = Buffer.from('LIMIT');
const TYPE = Buffer.from('TYPE');
const PREFIX = Buffer.from('PREFIX');
const HASH = Buffer.from('HASH');
const ALL = Buffer.from('ALL');

const PAGE = 1000;
const NOTHING: Found = { keys: [], next: null };
const TOO_MANY_KEYS = 'ERR over 16 MiB of keys match: use SCAN';

const DATA = { kind: 'data', group: 'server', since: '1.0.0', complexity: 'O(1)' } as const;
const LOCAL = {
  kind: 'local',
  group: 'generic',
  since: '1.0.0',
  waits: true,
  walks: true,
} as const;
const READ_ACL = ['@keyspace', '@read', '@slow'];

interface Found {
  readonly keys: readonly Uint8Array[];
  /** Null: that was all. */
  readonly next: ScanPosition | null;
}

/** What a command looks at: fixed as it begins, or a range that moves meanwhile would be missed. */
interface Walk extends LocalCall {
  readonly buckets: readonly Buckets[];
}

type Wanted = Pick<ScanWords, 'type' | 'prefix'>;
const ANY_KEY: Wanted = { type: null, prefix: EMPTY_BYTES };

interface Start {
  readonly position: ScanPosition;
  /** Of the last key seen, when it is not known itself; 0: none. */
  readonly hash: number;
}

/** Where a cursor goes on: behind the key it names if this node remembers it, else by its hash. */
function startOf(cursor: number): Start | null {
  const place = decodeCursor(cursor);
  if (place === null) return null;
  const after = rememberedKey(cursor);
  const position = { bucket: place.bucket, after };
  return { position, hash: after === null ? place.hash : 0 };
}

/** The place itself, or the next one in these buckets; null: they are all behind it. */
function placeIn(buckets: readonly Buckets[], position: ScanPosition): ScanPosition | null {
  const { bucket } = position;
  const range = buckets.find(({ last }) => bucket <= last);
  if (range === undefined) return null;
  return bucket >= range.first ? position : { bucket: range.first, after: null };
}

function isIn(buckets: readonly Buckets[], key: Uint8Array): boolean {
  if (buckets === EVERY_BUCKET) return true;
  const bucket = keyBucket(key);
  return buckets.some((range) => contains(range, bucket));
}

async function pageOf(
  { client, execute, buckets }: Walk,
  from: Start,
  count: number,
  { type, prefix }: Wanted = ANY_KEY,
): Promise<Found> {
  const args: Uint8Array[] = [encodePosition(from.position), LIMIT, formatInteger(count)];
  if (type !== null) args.push(TYPE, type);
  if (prefix.length > 0) args.push(PREFIX, prefix);
  if (from.hash !== 0) args.push(HASH, formatInteger(from.hash));
  const command: Command = { code: WALK, database: client.database, args };
  const answer = await execute(command);
  if (answer instanceof RkvError) throw answer;
  if (answer.kind !== 'page') throw new RkvError('INTERNAL', 'a walk answers a page');
  const next = answer.next === null ? null : decodePosition(answer.next);
  // The shard may have others by now.
  const keys = answer.items.map(({ key }) => key).filter((key) => isIn(buckets, key));
  return { keys, next: next && placeIn(buckets, next) };
}

/** An unsigned number of 64 bits, rounded where none of ours is; null for anything else. */
function cursorArg(arg: Uint8Array): number | null {
  const text = arg.length > 20 ? '' : toByteKey(arg);
  return /^\d+$/.test(text) && BigInt(text) < 2n ** 64n ? Number(text) : null;
}

/** A page is matched in one go; other pages and other commands have their turns before it. */
const matching = (
  { door }: LocalCall,
  keys: readonly Uint8Array[],
  matches: (name: string) => boolean,
): Promise<readonly Uint8Array[]> =>
  door.turns.share(() => keys.filter((key) => matches(toByteKey(key))));

async function scan(call: LocalCall): Promise<void> {
  const { args, out } = call;
  const cursor = cursorArg(args[0] as Uint8Array);
  if (cursor === null) return out.error('ERR invalid cursor');
  const words = parseScan(args.slice(1), 'TYPE');
  if (typeof words === 'string') return out.error(words);
  const { keys, next } = await pageFrom(call, cursor, words);
  const { matches } = words;
  const found = matches === null ? keys : await matching(call, keys, matches);
  out.array(2);
  out.text(String(next === null ? 0 : rememberCursor(next)));
  out.array(found.length);
  for (const key of found) out.bulk(key);
}

async function pageFrom(call: LocalCall, cursor: number, words: ScanWords): Promise<Found> {
  const start = startOf(cursor);
  // Not one of ours: there is nothing behind it.
  if (start === null) return NOTHING;
  const under = cursor === 0 ? undefined : start.position.bucket;
  const walk = { ...call, buckets: bucketsFor(call.door.node, call.client, under) };
  const position = placeIn(walk.buckets, start.position);
  if (position === null) return NOTHING;
  const hash = position === start.position ? start.hash : 0;
  const { keys, next } = await pageOf(walk, { position, hash }, words.count, words);
  let found: Found = { keys, next };
  // Two keys of a bucket can have one hash, and so one cursor: a page never ends at the second.
  while (
    found.next !== null &&
    (isTaken(found.next) || (hash !== 0 && (await leadsBack(walk, found.next))))
  ) {
    const more = await pageOf(walk, { position: found.next, hash: 0 }, 1, words);
    found = { keys: [...found.keys, ...more.keys], next: more.next };
  }
  return found;
}

/** Whether a node that does not remember the cursor of this place would begin before it. */
async function leadsBack(walk: Walk, { bucket, after }: ScanPosition): Promise<boolean> {
  if (after === null) return false;
  const start = { position: { bucket, after: null }, hash: keyHash(after) };
  const { next } = await pageOf(walk, start, 1);
  return next?.bucket === bucket && next.after !== null && Buffer.compare(next.after, after) <= 0;
}

async function keys(call: LocalCall): Promise<void> {
  const { args, client, door, out } = call;
  // Written as they are found, so that little more is held than the answer.
  const found = new ReplyWriter(out.protocol);
  let count = 0;
  const walk = { ...call, buckets: bucketsFor(door.node, client) };
  const wanted = { type: null, prefix: literalStart(args[0] as Uint8Array) };
  let from = placeIn(walk.buckets, { bucket: 0, after: null });
  while (from !== null) {
    const page: Found = await pageOf(walk, { position: from, hash: 0 }, PAGE, wanted);
    const fitting = await matching(call, page.keys, glob(args[0] as Uint8Array));
    count += fitting.length;
    for (const key of fitting) found.bulk(copyBytes(key));
    if (found.pendingBytes > MAX_REPLY_BYTES) return out.error(TOO_MANY_KEYS);
    from = page.next;
  }
  out.array(count);
  for (const part of found.take()) out.raw(part);
}

/** Each range of buckets is counted by its shards. */
async function dbsize({ client, door, out }: LocalCall): Promise<void> {
  const command: Command = { code: DBSIZE, database: client.database, args: [] };
  const ranges = bucketsFor(door.node, client);
  const answers = await Promise.all(ranges.map((buckets) => door.execute(command, { buckets })));
  let sum = 0n;
  for (const answer of answers) {
    if (answer instanceof RkvError) throw answer;
    if (answer.kind !== 'integer') throw new RkvError('INTERNAL', 'a count is an integer');
    sum += answer.value;
  }
  out.integer(sum);
}

/** FLUSHDB, FLUSHALL [ASYNC | SYNC]: at once either way, cleaned up behind. */
function flushRow(name: string, all: boolean, summary: string): DoorRow {
  return {
    ...DATA,
    name,
    arity: -1,
    flags: ['write'],
    acl: ['@keyspace', '@write', '@slow', '@dangerous'],
    complexity: 'O(1), and the keys in memory; the others are cleaned up behind',
    summary,
    differs: 'One entry per shard: each is flushed at an instant of its own.',
    translate: (args, database) => {
      const word = args.length === 0 ? 'SYNC' : optionWord(args[0]);
      if (args.length > 1 || (word !== 'SYNC' && word !== 'ASYNC')) return SYNTAX_ERROR;
      return { code: FLUSH, database, args: all ? [ALL] : [] };
    },
    answer: (_reply, out) => ok(out),
  };
}

export const KEYSPACE_DOOR_ROWS: readonly DoorRow[] = [
  {
    ...LOCAL,
    name: 'scan',
    arity: -2,
    flags: ['readonly'],
    acl: READ_ACL,
    since: '2.8.0',
    complexity: 'O(1) for each call',
    summary: 'Goes through the keys of a database, some at each call.',
    differs:
      'Cursors outlive nodes, splits and leaders, in any order of calls; see "SCAN". A page looks ' +
      'at 128 keys without COUNT, and at 1000 at most.',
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
    differs: 'Read page by page: no snapshot. Over 16 MiB of keys are refused: use SCAN.',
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
    differs: 'Of a bucket with over 4096 keys (a million in all) one of the first 4096.',
    translate: (_args, database) => ({
      code: RANDOMKEY,
      database,
      args: [drawSeed()],
    }),
    answer: answerValue,
  },
  flushRow('flushdb', false, 'Deletes all keys of the database.'),
  flushRow('flushall', true, 'Deletes all keys of all databases.'),
  {
    ...LOCAL,
    group: 'server',
    name: 'dbsize',
    arity: 1,
    flags: ['readonly', 'fast'],
    acl: ['@keyspace', '@read', '@fast'],
    complexity: 'O(1)',
    summary: 'Counts the keys of a database.',
    differs: 'Each shard is counted at an instant of its own.',
    handle: dbsize,
  },
];

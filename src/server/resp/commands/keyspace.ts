/**
 * Keyspace-wide commands: SCAN, KEYS, RANDOMKEY, DBSIZE, FLUSHDB and FLUSHALL. SCAN and KEYS
 * proceed in bucket order, so each page involves one shard. The cursor format is in
 * `common/commands/scan-cursor.ts`.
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
  /** Null at the end of the scan. */
  readonly next: ScanPosition | null;
}

/** `buckets` is fixed when the command starts, so that a leader change cannot skip a range. */
interface Walk extends LocalCall {
  readonly buckets: readonly Buckets[];
}

type Wanted = Pick<ScanWords, 'type' | 'prefix'>;
const ANY_KEY: Wanted = { type: null, prefix: EMPTY_BYTES };

interface Start {
  readonly position: ScanPosition;
  /** Hash of the last key returned, if the key itself is unknown; otherwise 0. */
  readonly hash: number;
}

/** Resumes after the cursor's key if it is cached; otherwise the shard searches by hash. */
function startOf(cursor: number): Start | null {
  const place = decodeCursor(cursor);
  if (place === null) return null;
  const after = rememberedKey(cursor);
  const position = { bucket: place.bucket, after };
  return { position, hash: after === null ? place.hash : 0 };
}

/** Returns the first position in `buckets` at or after `position`, or null if there is none. */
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
  if (answer.kind !== 'page')
    throw new RkvError('INTERNAL', 'expected a page reply from the bucket scan');
  const next = answer.next === null ? null : decodePosition(answer.next);
  // The shard may have gained buckets since the command started.
  const keys = answer.items.map(({ key }) => key).filter((key) => isIn(buckets, key));
  return { keys, next: next && placeIn(buckets, next) };
}

/** Parses an unsigned 64-bit integer, or returns null. Valid cursors are below 2^53, so exact. */
function cursorArg(arg: Uint8Array): number | null {
  const text = arg.length > 20 ? '' : toByteKey(arg);
  return /^\d+$/.test(text) && BigInt(text) < 2n ** 64n ? Number(text) : null;
}

/** Matching a page can be slow, so it goes through the scheduler. */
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
  // Treat a cursor that rkv cannot have issued as the end of the scan.
  if (start === null) return NOTHING;
  const under = cursor === 0 ? undefined : start.position.bucket;
  const walk = { ...call, buckets: bucketsFor(call.door.node, call.client, under) };
  const position = placeIn(walk.buckets, start.position);
  if (position === null) return NOTHING;
  const hash = position === start.position ? start.hash : 0;
  const { keys, next } = await pageOf(walk, { position, hash }, words.count, words);
  let found: Found = { keys, next };
  // Two keys in a bucket can hash to the same cursor. Never end a page on the second one.
  while (
    found.next !== null &&
    (isTaken(found.next) || (hash !== 0 && (await leadsBack(walk, found.next))))
  ) {
    const more = await pageOf(walk, { position: found.next, hash: 0 }, 1, words);
    found = { keys: [...found.keys, ...more.keys], next: more.next };
  }
  return found;
}

/** Whether a node without this cursor in its cache would resume at an earlier key. */
async function leadsBack(walk: Walk, { bucket, after }: ScanPosition): Promise<boolean> {
  if (after === null) return false;
  const start = { position: { bucket, after: null }, hash: keyHash(after) };
  const { next } = await pageOf(walk, start, 1);
  return next?.bucket === bucket && next.after !== null && Buffer.compare(next.after, after) <= 0;
}

async function keys(call: LocalCall): Promise<void> {
  const { args, client, door, out } = call;
  // Encode keys as they arrive, so that memory use stays close to the reply size.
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

async function dbsize({ client, door, out }: LocalCall): Promise<void> {
  const command: Command = { code: DBSIZE, database: client.database, args: [] };
  const ranges = bucketsFor(door.node, client);
  const answers = await Promise.all(ranges.map((buckets) => door.execute(command, { buckets })));
  let sum = 0n;
  for (const answer of answers) {
    if (answer instanceof RkvError) throw answer;
    if (answer.kind !== 'integer')
      throw new RkvError('INTERNAL', 'expected an integer reply from DBSIZE');
    sum += answer.value;
  }
  out.integer(sum);
}

/** ASYNC and SYNC behave the same: keys disappear at once and are reclaimed in the background. */
function flushRow(name: string, all: boolean, summary: string): DoorRow {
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
    differs: 'Shards are counted independently, not at a single point in time.',
    handle: dbsize,
  },
];

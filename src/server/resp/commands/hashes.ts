/** RESP hash commands. Field expiry is in `hash-expiry.ts`. */

import { toByteKey } from '../../../common/bytes.js';
import { formatInteger, INT64_MIN, parseInteger } from '../../../common/decimal.js';
import { parseLongDouble } from '../../../kv/values/long-double.js';
import { commandCode } from '../../../common/commands/table.js';
import type { Reply } from '../../../common/reply.js';
import type { Command } from '../../../common/request.js';
import { BUDGET_FAILURES, wrongArity } from '../errors.js';
import { ONE_KEY, READ, READ_AND_UPDATE, READ_METADATA, UPDATE } from './key-positions.js';
import { NOT_AN_INTEGER, optionToken, SYNTAX_ERROR, safeInteger } from './parse.js';
import { ok, unexpected, writeInteger, writeValue, writeValues } from './replies.js';
import { parseScan } from './scan-options.js';
import { randomSeed } from './seed.js';
import type { Args, CommandFlag, DataRequest, DataSpec, ReplyOut, SuccessReply } from './spec.js';

const HSET = commandCode('hset');
const HINCRBY = commandCode('hincrby');
const HINCRBYFLOAT = commandCode('hincrbyfloat');
const HSCAN = commandCode('hscan');
const HRANDFIELD = commandCode('hrandfield');

const CURSOR = Buffer.from('CURSOR');
const COUNT = Buffer.from('COUNT');
const NOVALUES = Buffer.from('NOVALUES');
const WITHVALUES = Buffer.from('WITHVALUES');
const LAST_CURSOR = 0xffff_ffff;
const LONG_MAX = 2n ** 63n - 1n;

const OUT_OF_RANGE = `ERR value is out of range, value must between ${-LONG_MAX} and ${LONG_MAX}`;
const NOT_A_FLOAT = 'ERR value is not a valid float';

const DATA = {
  kind: 'data',
  group: 'hash',
  since: '2.0.0',
  complexity: 'O(1)',
  failures: BUDGET_FAILURES,
} as const;
const EACH_FIELD = 'O(N) with N fields named';
const EVERY_FIELD = 'O(N) with N fields in the hash';

const FAST_WRITE: readonly CommandFlag[] = ['write', 'denyoom', 'fast'];
const FAST_READ: readonly CommandFlag[] = ['readonly', 'fast'];
const WRITE = { flags: FAST_WRITE, acl: ['@write', '@hash', '@fast'] };
const FAST = { flags: FAST_READ, acl: ['@read', '@hash', '@fast'] };
const SLOW = { flags: ['readonly'] as readonly CommandFlag[], acl: ['@read', '@hash', '@slow'] };

const as =
  (name: string) =>
  (args: Args, database: number): Command => ({ code: commandCode(name), database, args });

function translateSet(name: string) {
  return (args: Args, database: number): Command | string =>
    args.length % 2 === 0 ? wrongArity(name) : { code: HSET, database, args };
}

const incrBy = (args: Args, database: number): Command | string =>
  parseInteger(args[2] as Uint8Array) === null ? NOT_AN_INTEGER : { code: HINCRBY, database, args };

function incrByFloat(args: Args, database: number): Command | string {
  const by = parseLongDouble(args[2] as Uint8Array);
  if (by === null) return NOT_A_FLOAT;
  if (by.kind === 'infinite') return 'ERR value is NaN or Infinity';
  return { code: HINCRBYFLOAT, database, args };
}

/** As C's strtoul reads it: nothing is 0, a sign is taken, a zero byte ends it. Null: an error. */
function cursorOf(arg: Uint8Array): number | null {
  const end = arg.indexOf(0);
  const digits = end < 0 ? arg : arg.subarray(0, end);
  const text = digits.length > 21 ? 'x' : toByteKey(digits);
  if (text === '') return 0;
  if (!/^[+-]?\d+$/.test(text)) return null;
  const cursor = BigInt(text);
  if (cursor >= 2n ** 64n || cursor <= -(2n ** 64n)) return null;
  // None of ours: there is nothing behind it.
  return cursor < 0n || cursor > BigInt(LAST_CURSOR) ? LAST_CURSOR : Number(cursor);
}

/** Words that are wrong count only if the hash is there: `answerScan` tells. */
function translateScan(args: Args, database: number): Command | string {
  const [key, cursor] = args as [Uint8Array, Uint8Array];
  const from = cursorOf(cursor);
  if (from === null) return 'ERR invalid cursor';
  const tokens = parseScan(args.slice(2), 'NOVALUES');
  const out: Uint8Array[] = [key, CURSOR, formatInteger(from)];
  if (typeof tokens === 'string') return { code: HSCAN, database, args: out };
  out.push(COUNT, formatInteger(tokens.count));
  if (tokens.noValues) out.push(NOVALUES);
  return { code: HSCAN, database, args: out };
}

const bytesOf = (reply: Reply | undefined): Uint8Array =>
  reply?.kind === 'bytes' ? reply.bytes : new Uint8Array(0);

function writeScan(reply: SuccessReply, out: ReplyOut, { args }: DataRequest): void {
  if (reply.kind !== 'list') unexpected(reply);
  const [next, ...items] = reply.items;
  if (next?.kind !== 'integer') unexpected(reply);
  const tokens = parseScan(args.slice(2), 'NOVALUES');
  if (typeof tokens === 'string' && (next.value !== 0n || items.length > 0)) {
    out.error(tokens);
    return;
  }
  const { matches, noValues } =
    typeof tokens === 'string' ? { matches: null, noValues: true } : tokens;
  const step = noValues ? 1 : 2;
  const found: Uint8Array[] = [];
  for (let i = 0; i < items.length; i += step) {
    const field = bytesOf(items[i]);
    if (matches !== null && !matches(toByteKey(field))) continue;
    found.push(field);
    if (!noValues) found.push(bytesOf(items[i + 1]));
  }
  out.array(2);
  out.text(String(next.value));
  out.array(found.length);
  for (const one of found) out.bulk(one);
}

/** The seed comes from here, so that a transaction draws the same on every replica. */
function translateRandom(args: Args, database: number): Command | string {
  const [key, count, tokens] = args as [Uint8Array, Uint8Array?, Uint8Array?];
  const seed = randomSeed();
  if (count === undefined) return { code: HRANDFIELD, database, args: [key, seed] };
  const requested = parseInteger(count);
  if (requested === null) return NOT_AN_INTEGER;
  if (requested === INT64_MIN) return OUT_OF_RANGE;
  if (args.length > 3 || (tokens !== undefined && optionToken(tokens) !== 'WITHVALUES')) {
    return SYNTAX_ERROR;
  }
  const half = LONG_MAX / 2n;
  if (tokens !== undefined && (requested > half || requested < -half))
    return 'ERR value is out of range';
  const out = [key, seed, COUNT, formatInteger(safeInteger(count) as number)];
  return { code: HRANDFIELD, database, args: tokens === undefined ? out : [...out, WITHVALUES] };
}

function writeRandom(reply: SuccessReply, out: ReplyOut, requested: DataRequest): void {
  if (reply.kind !== 'list') {
    writeValue(reply, out);
    return;
  }
  if (requested.args.length < 3 || out.protocol === 2) {
    writeValues(reply, out);
    return;
  }
  out.array(reply.items.length / 2);
  for (let i = 0; i < reply.items.length; i += 2) {
    out.array(2);
    out.bulk(bytesOf(reply.items[i]));
    out.bulk(bytesOf(reply.items[i + 1]));
  }
}

function writeMap(reply: SuccessReply, out: ReplyOut): void {
  if (reply.kind !== 'list') unexpected(reply);
  out.map(reply.items.length / 2);
  for (const item of reply.items) out.bulk(bytesOf(item));
}

export const HASH_SPECS: readonly DataSpec[] = [
  {
    ...DATA,
    ...WRITE,
    name: 'hset',
    arity: -4,
    keys: UPDATE,
    complexity: EACH_FIELD,
    summary: 'Sets fields of a hash.',
    translate: translateSet('hset'),
    writeReply: writeInteger,
  },
  {
    ...DATA,
    ...WRITE,
    name: 'hmset',
    arity: -4,
    keys: UPDATE,
    complexity: EACH_FIELD,
    summary: 'Sets fields of a hash; HSET says how many were new.',
    translate: translateSet('hmset'),
    writeReply: (_reply, out) => ok(out),
    writeApplied: ok,
  },
  {
    ...DATA,
    ...WRITE,
    name: 'hsetnx',
    arity: 4,
    keys: { ...ONE_KEY, flags: ['RW', 'INSERT'] },
    summary: 'Sets a field only if it is not there.',
    translate: as('hsetnx'),
    writeReply: writeInteger,
  },
  {
    ...DATA,
    ...FAST,
    name: 'hget',
    arity: 3,
    keys: READ,
    summary: 'Returns the value of a field.',
    translate: as('hget'),
    writeReply: writeValue,
  },
  {
    ...DATA,
    ...FAST,
    name: 'hmget',
    arity: -3,
    keys: READ,
    complexity: EACH_FIELD,
    summary: 'Returns the values of fields.',
    translate: as('hmget'),
    writeReply: writeValues,
  },
  {
    ...DATA,
    ...SLOW,
    name: 'hgetall',
    arity: 2,
    keys: READ,
    complexity: EVERY_FIELD,
    summary: 'Returns all fields with their values.',
    differs: 'A hash whose answer is over 16 MiB or 250,000 fields is refused: use HSCAN.',
    translate: as('hgetall'),
    writeReply: writeMap,
  },
  {
    ...DATA,
    ...SLOW,
    name: 'hkeys',
    arity: 2,
    keys: READ,
    complexity: EVERY_FIELD,
    summary: 'Returns all fields.',
    differs: 'As HGETALL.',
    translate: as('hkeys'),
    writeReply: writeValues,
  },
  {
    ...DATA,
    ...SLOW,
    name: 'hvals',
    arity: 2,
    keys: READ,
    complexity: EVERY_FIELD,
    summary: 'Returns all values.',
    differs: 'As HGETALL.',
    translate: as('hvals'),
    writeReply: writeValues,
  },
  {
    ...DATA,
    name: 'hdel',
    flags: ['write', 'fast'],
    acl: WRITE.acl,
    arity: -3,
    keys: { ...ONE_KEY, flags: ['RW', 'DELETE'] },
    complexity: EACH_FIELD,
    summary: 'Deletes fields; the key goes with the last one.',
    translate: as('hdel'),
    writeReply: writeInteger,
  },
  {
    ...DATA,
    ...FAST,
    name: 'hlen',
    arity: 2,
    keys: READ_METADATA,
    summary: 'Returns the number of fields.',
    differs:
      'Fields that are due count until their deletion has gone through the log, in Redis 7.4 until ' +
      'it meets them.',
    translate: as('hlen'),
    writeReply: writeInteger,
  },
  {
    ...DATA,
    ...FAST,
    name: 'hexists',
    arity: 3,
    keys: READ_METADATA,
    summary: 'Tells whether a field is there.',
    translate: as('hexists'),
    writeReply: writeInteger,
  },
  {
    ...DATA,
    ...FAST,
    name: 'hstrlen',
    since: '3.2.0',
    arity: 3,
    keys: READ_METADATA,
    summary: 'Returns the length of the value of a field.',
    translate: as('hstrlen'),
    writeReply: writeInteger,
  },
  {
    ...DATA,
    ...WRITE,
    name: 'hincrby',
    arity: 4,
    keys: READ_AND_UPDATE,
    summary: 'Adds to the integer in a field.',
    translate: incrBy,
    writeReply: writeInteger,
    failures: { ...BUDGET_FAILURES, NOT_INTEGER: 'ERR hash value is not an integer' },
  },
  {
    ...DATA,
    ...WRITE,
    name: 'hincrbyfloat',
    since: '2.6.0',
    arity: 4,
    keys: READ_AND_UPDATE,
    summary: 'Adds to the number in a field.',
    translate: incrByFloat,
    writeReply: writeValue,
    failures: { ...BUDGET_FAILURES, NOT_FLOAT: 'ERR hash value is not a float' },
  },
  {
    ...DATA,
    ...SLOW,
    name: 'hscan',
    since: '2.8.0',
    arity: -3,
    keys: READ,
    complexity: 'O(1) for each call',
    summary: 'Goes through the fields of a hash.',
    differs:
      'Small hashes come in pages of COUNT too, without it of 128. Cursors have 32 bits and hold on ' +
      'any node.',
    translate: translateScan,
    writeReply: writeScan,
  },
  {
    ...DATA,
    ...SLOW,
    name: 'hrandfield',
    since: '6.2.0',
    arity: -2,
    keys: READ,
    complexity: 'O(N) with N fields returned',
    summary: 'Returns random fields.',
    differs: 'At most 250,000 fields. Few fields of a large hash are drawn one after the other.',
    translate: translateRandom,
    writeReply: writeRandom,
  },
];

/**
 * Compares hash commands with a real Redis, or with the Redis documentation for newer commands.
 * The hashes are small, so both sides return their fields in insertion order.
 */

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { HASH_COMMANDS } from '../../../src/kv/commands/hashes.js';
import { hasRedis, Redis } from './redis.js';
import { RespDriver } from './resp-driver.js';

type Token = string | number | Uint8Array;
const EXPIRY_COMMANDS = HASH_COMMANDS.filter(({ since }) => since >= '7.4.0');
const OLDER_COMMANDS = HASH_COMMANDS.filter(({ since }) => since < '7.4.0');

const bytes = (token: Token): Uint8Array =>
  token instanceof Uint8Array ? token : Buffer.from(String(token), 'latin1');

const key = fc.constantFrom('a', 'b', '', '\x00\xff');
const field = fc.constantFrom('f', 'g', 'h', '', '__proto__', '\x00\xff\r\n', '10');
const value = fc.constantFrom<Token>(
  '',
  '1',
  '10',
  '-7',
  '9223372036854775807',
  '10.5',
  'x',
  '\r\n',
);
const integer = fc.constantFrom<Token>(
  1,
  -3,
  '9223372036854775807',
  '9223372036854775808',
  '01',
  'x',
);
const float = fc.constantFrom<Token>('0.1', '-1.5', '3e2', 'inf', '-inf', 'nan', 'x', '', '1e5000');
const tokens = (...parts: fc.Arbitrary<Token | readonly Token[]>[]): fc.Arbitrary<Token[]> =>
  fc.tuple(...parts).map((list) => list.flat() as Token[]);
const name = (...texts: string[]) => fc.constantFrom(...texts);
const many = (item: fc.Arbitrary<Token>, minLength = 0, maxLength = 4) =>
  fc.array(item, { minLength, maxLength });
const pairs = fc
  .array(fc.tuple(field, value), { minLength: 1, maxLength: 4 })
  .map((list) => list.flat());
const all = fc.constantFrom<Token>(
  '100',
  '0',
  '-0',
  'x',
  '9223372036854775807',
  '-9223372036854775808',
);

const command = fc.oneof(
  { weight: 4, arbitrary: tokens(name('hset', 'hmset'), key, pairs) },
  tokens(name('hset', 'hmset'), key, many(field, 2, 5)),
  tokens(name('hsetnx'), key, field, value),
  tokens(name('hget', 'hexists', 'hstrlen'), key, field),
  tokens(name('hmget', 'hdel'), key, many(field, 1, 3)),
  tokens(name('hgetall', 'hkeys', 'hvals', 'hlen', 'hrandfield'), key),
  tokens(name('hincrby'), key, field, integer),
  tokens(name('hincrbyfloat'), key, field, float),
  tokens(
    name('hscan'),
    key,
    name('0', 'x', '-', '1.5', '', '+0'),
    fc.constantFrom([], ['COUNT', '1000']),
  ),
  tokens(
    name('hscan'),
    key,
    name('0'),
    name('MATCH'),
    name('*', 'f*', '?', '[gh]', '\\*'),
    name('COUNT'),
    name('1000'),
  ),
  tokens(
    name('hscan'),
    key,
    name('0'),
    name('COUNT', 'FOO', 'MATCH'),
    many(name('0', 'x', '5000'), 0, 2),
  ),
  tokens(name('hrandfield'), key, all, many(name('WITHVALUES', 'FOO'), 0, 2)),
  tokens(name('set'), key, value),
  tokens(name('get', 'type', 'del', 'exists'), key),
  tokens(name('rename', 'copy'), key, key),
  tokens(name(...OLDER_COMMANDS.map((spec) => spec.name)), many(key, 0, 2)),
);

/** Random samples are compared by content if they include every field, and otherwise by type. */
function comparable([first, , count]: readonly Token[], reply: string): string {
  const of = String(first);
  if (of === 'hrandfield' && count === undefined)
    return reply.startsWith('$-1') ? reply : (reply[0] ?? '');
  if (of === 'hrandfield') return reply.split('\r\n').sort().join('\r\n');
  return reply;
}

describe.skipIf(!hasRedis)('hashes against a real Redis', () => {
  let redis: Redis;
  beforeAll(async () => {
    redis = await Redis.start();
  });
  afterAll(async () => {
    await redis?.stop();
  });

  it('gives the same replies for any command sequence', async () => {
    const exercised = new Set<string>();
    await fc.assert(
      fc.property(fc.array(command, { minLength: 1, maxLength: 40 }), async (scenario) => {
        await redis.call([bytes('flushall')]);
        const ours = new RespDriver();
        for (const list of scenario) {
          ours.time = Date.now();
          const raw = list.map(bytes);
          exercised.add(String(list[0]));
          const theirs = comparable(list, await redis.call(raw));
          expect([list, comparable(list, ours.call(raw))]).toEqual([list, theirs]);
        }
      }),
      { numRuns: 500 },
    );
    expect(OLDER_COMMANDS.filter((spec) => !exercised.has(spec.name))).toEqual([]);
  });
});

describe('newer commands on hashes', () => {
  const now = 1_700_000_000_000;
  const conversation: [string, string][] = [
    ['hset h a 1 b 2 c 3', ':3'],
    ['hexpire h 10 FIELDS 2 a x', '*2 :1 :-2'],
    ['hexpire h 10 NX FIELDS 2 a b', '*2 :0 :1'],
    ['hexpire h 5 GT FIELDS 1 a', '*1 :0'],
    ['hpexpire h 4999 LT FIELDS 1 a', '*1 :1'],
    ['httl h FIELDS 3 a c x', '*3 :5 :-1 :-2'],
    ['hpttl h FIELDS 1 a', '*1 :4999'],
    ['hexpireat h 1700000020 FIELDS 1 c', '*1 :1'],
    ['hpexpireat h 1700000020001 XX FIELDS 1 c', '*1 :1'],
    ['hexpiretime h FIELDS 2 c x', '*2 :1700000021 :-2'],
    ['hpexpiretime h FIELDS 1 c', '*1 :1700000020001'],
    ['hpersist h FIELDS 3 c c x', '*3 :1 :-1 :-2'],
    ['hgetex h FIELDS 2 a x', '*2 $1 1 $-1'],
    ['hgetex h EX 100 FIELDS 1 a', '*1 $1 1'],
    ['hgetex h PERSIST FIELDS 1 a', '*1 $1 1'],
    ['httl h FIELDS 1 a', '*1 :-1'],
    ['hsetex h FNX FIELDS 1 a 9', ':0'],
    ['hsetex h FXX PX 50 FIELDS 2 a 9 b 8', ':1'],
    ['hpttl h FIELDS 2 a b', '*2 :50 :50'],
    ['hsetex h KEEPTTL FIELDS 1 a 7', ':1'],
    ['hpttl h FIELDS 1 a', '*1 :50'],
    ['hgetdel h FIELDS 2 a x', '*2 $1 7 $-1'],
    ['hexpire h 0 FIELDS 1 b', '*1 :2'],
    ['hgetall h', '*2 $1 c $1 3'],
    ['hexpire none 10 FIELDS 1 a', '*1 :-2'],
    ['hexpire h -1 FIELDS 1 c', '-ERR invalid expire time, must be >= 0'],
    ['hexpire h x FIELDS 1 c', '-ERR value is not an integer or out of range'],
    ['hexpire h 9223372036854775807 FIELDS 1 c', "-ERR invalid expire time in 'hexpire' command"],
    ['hexpire h 10 FOO 1 c d', '-ERR unknown argument: FOO'],
    ['hexpire h 10 FIELDS 0 c', '-ERR Parameter `numFields` should be greater than 0'],
    ['httl h FIELDS 2 c', '-ERR The `numfields` parameter must match the number of arguments'],
    [
      'hsetex h EX 10 PX 10 FIELDS 1 a 1',
      '-ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified',
    ],
    ['hsetex h EX -1 FIELDS 1 a 1', '-ERR invalid expire time, must be >= 0'],
    ['hset h d 4 e 5', ':2'],
    ['hsetex h EX 0 FIELDS 1 d 9', ':1'],
    ['hgetex h EXAT 0 FIELDS 1 e', '*1 $1 5'],
    ['hmget h d e', '*2 $-1 $-1'],
    ['hset string', "-ERR wrong number of arguments for 'hset' command"],
    ['set string x', '+OK'],
    [
      'httl string FIELDS 1 a',
      '-WRONGTYPE Operation against a key holding the wrong kind of value',
    ],
  ];

  it('reply as documented', () => {
    const ours = new RespDriver();
    ours.time = now;
    for (const [line, reply] of conversation) {
      const text = ours.call(line.split(' ').map(bytes));
      const isLine = /^[-+]/.test(text);
      expect([line, isLine ? text.trimEnd() : text.trimEnd().replaceAll('\r\n', ' ')]).toEqual([
        line,
        reply,
      ]);
    }
    const left = EXPIRY_COMMANDS.filter((spec) => !ours.exercised.has(spec.name));
    expect(left).toEqual([]);
  });

  it('reply with maps and pairs in RESP3', () => {
    const ours = new RespDriver();
    const written = (text: string, args: string[]) => ours.call([text, ...args].map(bytes), 3);
    written('hset', ['h', 'f', 'v']);
    expect(written('hgetall', ['h'])).toBe('%1\r\n$1\r\nf\r\n$1\r\nv\r\n');
    const nested = '*1\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n';
    expect(written('hrandfield', ['h', '1', 'WITHVALUES'])).toBe(nested);
    expect(written('hrandfield', ['h', '2'])).toBe('*1\r\n$1\r\nf\r\n');
  });
});

/**
 * Compares command replies with a real Redis, byte for byte. The generators avoid the documented
 * differences.
 */

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { EXPIRY_COMMANDS } from '../../../src/kv/commands/expiry.js';
import { KEY_COMMANDS } from '../../../src/kv/commands/keys.js';
import { COMMAND_TABLE } from '../../../src/kv/commands/table.js';
import { hasRedis, Redis } from './redis.js';
import { RespDriver } from './resp-driver.js';

const SPECS = [
  ...COMMAND_TABLE.filter(({ group }) => ['string', 'bitmap', 'hyperloglog'].includes(group)),
  ...KEY_COMMANDS.filter(({ name }) => !name.includes('|')),
  ...EXPIRY_COMMANDS,
];

/** Not available in Redis 7.0. */
const NEWER = new Set(['delex', 'delifeq', 'digest', 'increx', 'msetex']);

type Token = string | number | Uint8Array;
const bytes = (token: Token): Uint8Array =>
  token instanceof Uint8Array ? token : Buffer.from(String(token), 'latin1');

const key = fc.constantFrom('a', 'b', 'c', '', '\x00\xff');
const integer = fc.oneof(
  fc.integer({ min: -10, max: 20 }),
  fc.constantFrom<Token>('9223372036854775807', '-9223372036854775808', '9223372036854775808'),
  fc.constantFrom<Token>('01', '+1', ' 1', '', '-0', '1.5', 'x'),
);
const small = fc.integer({ min: -10, max: 30 });
/** Near the length beyond which a patched string is stored in chunks, and a later chunk border. */
const far = fc.constantFrom(16_380, 16_384, 17_406, 17_408);
const farBit = fc.tuple(far, fc.nat(7)).map(([byte, index]) => 8 * byte + index);
const float = fc.oneof(
  fc.double({ min: -1e6, max: 1e6, noNaN: true }),
  fc.constantFrom<Token>('1e10', '3.0', '0x1p-3', 'inf', '-inf', 'nan', '1e5000', '.5', '5.', ''),
  fc.constantFrom<Token>('0.1', '0.2', '1e-17', '4.94e-4951', '1.7976931348623157e308', '1e17'),
);
const value = fc.oneof(
  fc.string({ maxLength: 6 }).map((text) => Buffer.from(text, 'latin1')),
  fc.constantFrom<Token>('', '1', '10', '-7', '9223372036854775807', '10.5', 'abcabc', '\xff\x0f'),
  fc.uint8Array({ maxLength: 5 }),
);
const seconds = fc.constantFrom<Token>(
  500_000,
  5_000_000,
  '9223372036854775',
  '0',
  '-1',
  'x',
  '1e3',
);
const option = fc.constantFrom('NX', 'xx', 'GET', 'KEEPTTL', 'FOO', 'EX', 'PX');
const tokens = (...parts: fc.Arbitrary<Token | readonly Token[]>[]): fc.Arbitrary<Token[]> =>
  fc.tuple(...parts).map((list) => list.flat() as Token[]);
const name = (text: string) => fc.constant(text);
const many = (item: fc.Arbitrary<Token>, minLength = 0, maxLength = 4) =>
  fc.array(item, { minLength, maxLength });

const strings = fc.oneof(
  tokens(fc.constantFrom('get', 'getdel', 'strlen', 'incr', 'decr', 'getex'), key),
  tokens(fc.constantFrom('set', 'setnx', 'getset', 'append'), key, value),
  tokens(name('set'), key, value, many(option, 0, 3)),
  tokens(name('set'), key, value, fc.constantFrom('ex', 'PX'), seconds, many(option, 0, 1)),
  tokens(fc.constantFrom('setex', 'psetex'), key, seconds, value),
  tokens(name('getex'), key, fc.constantFrom('ex', 'PX', 'PERSIST', 'FOO'), many(seconds, 0, 1)),
  tokens(fc.constantFrom('incrby', 'decrby'), key, integer),
  tokens(name('incrbyfloat'), key, float),
  tokens(fc.constantFrom('getrange', 'substr'), key, integer, integer),
  tokens(name('setrange'), key, far, value),
  tokens(name('getrange'), key, far, fc.oneof(far, small)),
  tokens(name('setrange'), key, integer, value).filter((list) => Number(list[2]) < 2000),
  tokens(fc.constantFrom('mset', 'msetnx'), many(fc.oneof(key, value), 1, 5)),
  tokens(name('mget'), many(key, 1, 4)),
  tokens(name('lcs'), key, key, many(fc.constantFrom('LEN', 'idx', 'WITHMATCHLEN', 'FOO'), 0, 2)),
  tokens(name('lcs'), key, key, name('IDX'), name('MINMATCHLEN'), fc.oneof(small, integer)),
);
const keys = fc.oneof(
  tokens(fc.constantFrom('del', 'unlink', 'exists', 'touch'), many(key, 1, 3)),
  tokens(fc.constantFrom('type', 'persist', 'ttl'), key),
  tokens(
    fc.constantFrom('expire', 'pexpire'),
    key,
    seconds,
    many(fc.constantFrom('nx', 'XX', 'gt', 'LT', 'FOO'), 0, 2),
  ),
  tokens(
    fc.constantFrom('expireat', 'pexpireat'),
    key,
    fc.constantFrom<Token>(5, '99999999999', 'x'),
  ),
  tokens(fc.constantFrom('expiretime', 'pexpiretime', 'pttl'), fc.constantFrom('none')),
  tokens(fc.constantFrom('rename', 'renamenx'), key, key),
  tokens(name('copy'), key, key, many(fc.constantFrom('REPLACE', 'DB', '1', '16', 'x'), 0, 3)),
);
const field = fc.oneof(
  tokens(fc.constantFrom('GET'), fc.constantFrom('u8', 'i5', 'u63', 'i64', 'u64', 'x'), offset()),
  tokens(name('SET'), fc.constantFrom('u8', 'i5', 'i64', 'u4'), offset(), integer),
  tokens(name('INCRBY'), fc.constantFrom('u8', 'i5', 'i64', 'u63'), offset(), integer),
  tokens(name('OVERFLOW'), fc.constantFrom('WRAP', 'sat', 'FAIL', 'x')),
);
function offset(): fc.Arbitrary<Token> {
  return fc.oneof(
    fc.integer({ min: 0, max: 40 }),
    farBit,
    fc.integer({ min: 0, max: 4 }).map((index) => `#${index}`),
    fc.constantFrom<Token>('-1', 'x', '#-1'),
  );
}
const bit = fc.constantFrom<Token>(0, 1, 2, 'x');
const bits = fc.oneof(
  tokens(name('setbit'), key, fc.oneof(small, integer, farBit), bit).filter(
    (list) => !(Number(list[2]) > 1e6),
  ),
  tokens(name('getbit'), key, fc.oneof(small, integer, farBit)),
  tokens(name('bitcount'), key),
  tokens(name('bitcount'), key, small, small, many(fc.constantFrom('BIT', 'byte', 'x'), 0, 1)),
  tokens(name('bitpos'), key, bit, many(small, 0, 2)),
  tokens(name('bitpos'), key, bit, small, small, fc.constantFrom('BIT', 'byte')),
  tokens(name('bitop'), fc.constantFrom('and', 'OR', 'XOR', 'NOT', 'x'), key, many(key, 1, 3)),
  tokens(
    fc.constantFrom('bitfield', 'bitfield_ro'),
    key,
    fc.array(field, { maxLength: 3 }).map((list) => list.flat()),
  ),
);
const element = fc.integer({ min: 0, max: 5000 });
const hyperloglogs = fc.oneof(
  tokens(name('pfadd'), key, many(element, 0, 100)),
  tokens(name('pfmerge'), key, many(key, 0, 3)),
  tokens(name('pfcount'), many(key, 1, 3)),
);
const wrong = tokens(
  fc.constantFrom(...SPECS.map((spec) => spec.name).filter((item) => !NEWER.has(item))),
  many(key, 0, 1),
).filter(([first, ...rest]) => {
  const spec = SPECS.find((item) => item.name === first);
  return spec !== undefined && rest.length + 1 < Math.abs(spec.arity);
});

const command = fc.oneof(
  { weight: 5, arbitrary: strings },
  { weight: 3, arbitrary: keys },
  { weight: 4, arbitrary: bits },
  { weight: 1, arbitrary: hyperloglogs },
  { weight: 1, arbitrary: wrong },
);

/** Redis caches the cardinality in the HyperLogLog header on PFCOUNT; rkv does not. */
function withoutCount(reply: string): string {
  const at = reply.indexOf('HYLL');
  return at < 0 ? reply : reply.slice(0, at + 8) + reply.slice(at + 16);
}

/** For these commands Redis checks the key before the options; rkv validates the options first. */
function isKnownValidationDifference([name]: readonly Token[], theirs: string): boolean {
  if (name === 'getex') return /^(\$-1|-WRONGTYPE)/.test(theirs);
  return /^bit(count|pos)$/.test(String(name)) && /^(:(0|-1)\r\n$|-WRONGTYPE)/.test(theirs);
}

/** Allows for time passing between the two replies. Imminent expiry is tested elsewhere. */
const isNear = (mine: string, theirs: string): boolean =>
  Number(theirs.slice(1)) >= 0 && Math.abs(Number(mine.slice(1)) - Number(theirs.slice(1))) <= 5;

/** Commands that can observe the cardinality that Redis caches in a HyperLogLog. */
const readsBits = ([name]: readonly Token[]): boolean =>
  /^(bit|getbit|getrange|substr|lcs)/i.test(String(name));

describe.skipIf(!hasRedis)('against a real Redis', () => {
  let redis: Redis;
  const exercised = new Set<string>();

  beforeAll(async () => {
    redis = await Redis.start();
  });
  afterAll(async () => {
    await redis?.stop();
  });

  it('gives the same replies for any command sequence', async () => {
    await fc.assert(
      fc.property(fc.array(command, { minLength: 1, maxLength: 40 }), async (scenario) => {
        await redis.call([bytes('flushall')]);
        const ours = new RespDriver();
        const counted = scenario.some(([name]) => /^pf/i.test(String(name)));
        for (const list of scenario) {
          ours.time = Date.now();
          const raw = list.map(bytes);
          exercised.add(String(list[0]));
          const theirs = await redis.call(raw);
          const mine = ours.call(raw);
          if (mine.startsWith('-') && isKnownValidationDifference(list, theirs)) continue;
          if (list[0] === 'ttl' && isNear(mine, theirs)) continue;
          if (counted && readsBits(list) && mine[0] === theirs[0]) continue;
          expect([list, withoutCount(mine)]).toEqual([list, withoutCount(theirs)]);
        }
        for (const item of ['a', 'b', 'c', '', '\x00\xff']) {
          const get = [bytes('get'), bytes(item)];
          const [mine, theirs] = [ours.call(get), await redis.call(get)];
          expect([item, withoutCount(mine)]).toEqual([item, withoutCount(theirs)]);
        }
      }),
      // A fixed seed; the soak test uses random ones.
      { numRuns: 1500, seed: 20_261_120 },
    );
  });

  it('exchanges string dumps with Redis', async () => {
    const ours = new RespDriver();
    await redis.call([bytes('flushall')]);
    const values = ['', '0', '-1', '127', '128', '-32769', '2147483648', '007', 'x'.repeat(63)];
    for (const item of [...values, 'y'.repeat(20_000), 'z'.repeat(64), '\xff\0'.repeat(99)]) {
      const set = [bytes('set'), bytes('k'), bytes(item)];
      await redis.call(set);
      ours.call(set);
      const dump = [bytes('dump'), bytes('k')];
      const theirs = await redis.call(dump);
      const mine = ours.call(dump);
      // Redis compresses longer repetitive strings. The trailer (RDB version and checksum) differs,
      // because rkv writes a version that Redis 7.0 can also read.
      if (item.length <= 20) expect(mine.slice(0, -12)).toBe(theirs.slice(0, -12));
      const payload = (reply: string) =>
        Buffer.from(reply.slice(reply.indexOf('\r\n') + 2, -2), 'latin1');
      const restore = (reply: string) => [bytes('restore'), bytes('k'), bytes('0'), payload(reply)];
      expect(ours.call(restore(theirs))).toBe(await redis.call(restore(mine)));
      const replace = (reply: string) => [...restore(reply), bytes('replace')];
      expect(ours.call(replace(theirs))).toBe('+OK\r\n');
      expect(await redis.call(replace(mine))).toBe('+OK\r\n');
      expect(ours.call([bytes('get'), bytes('k')])).toBe(
        await redis.call([bytes('get'), bytes('k')]),
      );
      const broken = [...replace(mine)];
      (broken[3] as Uint8Array)[0] = 9;
      expect(ours.call(broken)).toBe(await redis.call(broken));
    }
    for (const tokens of [
      ['sort', 'none'],
      ['sort', 'k'],
      ['sort', 'none', 'by', 'x', 'limit', '0', '5', 'get', '#', 'alpha', 'desc'],
      ['sort', 'none', 'limit', '0', 'x'],
      ['sort', 'none', 'store'],
      ['sort', 'none', 'store', 'k'],
      ['sort_ro', 'none', 'store', 'k'],
      ['exists', 'k'],
      ['dump', 'k'],
      ['restore', 'k', '-1', 'x'],
      ['restore', 'k', '0', 'x', 'foo'],
      ['restore', 'k', '0', 'too short'],
      ['restore', 'k', '0', 'x', 'freq', '256'],
      ['restore', 'k', '0', 'x', 'idletime', '-1'],
      ['restore', 'k', '0', 'x', 'idletime', '1', 'freq', '1'],
    ]) {
      const raw = tokens.map(bytes);
      expect([tokens, ours.call(raw)]).toEqual([tokens, await redis.call(raw)]);
    }
  });

  it('covers every command that Redis supports', () => {
    const missing = SPECS.map((spec) => spec.name).filter((item) => !exercised.has(item));
    expect(missing.filter((item) => !NEWER.has(item))).toEqual([]);
  });

  it('matches Redis HyperLogLog counts in sparse and dense encodings', async () => {
    const ours = new RespDriver();
    await redis.call([bytes('flushall')]);
    for (let round = 0; round < 40; round++) {
      const elements = Array.from({ length: 500 }, (_, i) => bytes(`${round * 400 + i}`));
      const add = [bytes('pfadd'), bytes('k'), ...elements];
      expect(ours.call(add)).toBe(await redis.call(add));
      const count = [bytes('pfcount'), bytes('k')];
      expect(ours.call(count)).toBe(await redis.call(count));
    }
    const get = [bytes('get'), bytes('k')];
    expect(withoutCount(ours.call(get))).toBe(withoutCount(await redis.call(get)));
  });
});

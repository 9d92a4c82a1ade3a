/** DUMP and RESTORE. Dumps are exchanged with a real Redis in the differential test. */

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MAX_MEMBER_BYTES, MAX_VALUE_BYTES } from '../../../src/api/limits.js';
import { isErrorReply } from '../../../src/api/reply.js';
import { crc64 } from '../../../src/common/checksum.js';
import type { EpochMs } from '../../../src/common/time.js';
import { encodeValue, type RdbField } from '../../../src/kv/types/rdb/rdb-object.js';
import { bytes, Driver } from '../driver.js';
import { command, longBudget, MemoryKeyspace } from '../support/memory-keyspace.js';

describe('value commands', () => {
  it('dump, restore', async () => {
    const driver = await Driver.open();
    expect(await driver.read('dump', 'k')).toBe('null');
    await driver.write('set', 'k', 'some value');
    const payload = Buffer.from(await driver.read('dump', 'k'), 'latin1');
    expect(await driver.write('restore', 'k', 0, payload)).toBe('BUSY_KEY');
    expect(await driver.write('restore', 'new', driver.time + 9, payload, 'ABSTTL')).toBe('OK');
    expect(await driver.read('rkv.get', 'new')).toBe(`[some value, 2, ${driver.time + 9}]`);
    expect(await driver.write('restore', 'k', 1, payload, 'REPLACE', 'ABSTTL')).toBe('OK');
    expect(await driver.read('get', 'k')).toBe('null');
    payload[3] = 1;
    expect(await driver.write('restore', 'new', 0, payload, 'REPLACE')).toBe('BAD_PAYLOAD');
  });

  it('dump, restore of a hash with field expiries', async () => {
    const driver = await Driver.open();
    const { time } = driver;
    await driver.write('hset', 'h', 'f', 'v', 'g', '12', '', '\x00\xff');
    const plain = Buffer.from(await driver.read('dump', 'h'), 'latin1');
    await driver.write('hpexpireat', 'h', time + 50, 'FIELDS', 1, 'f');
    await driver.write('hpexpireat', 'h', time + 9_000, 'FIELDS', 1, 'g');
    const payload = Buffer.from(await driver.read('dump', 'h'), 'latin1');
    expect(await driver.write('restore', 'h', 0, plain)).toBe('BUSY_KEY');
    expect(await driver.write('restore', 'new', time + 99_000, payload, 'ABSTTL')).toBe('OK');
    expect(await driver.read('pexpiretime', 'new')).toBe(`${time + 99_000}`);
    expect(await driver.read('hlen', 'new')).toBe('3');
    expect(await driver.read('hmget', 'new', 'f', 'g', '')).toBe('[v, 12, \x00\xff]');
    expect(await driver.read('hpexpiretime', 'new', 'FIELDS', 3, 'f', 'g', '')).toBe(
      `[${time + 50}, ${time + 9_000}, -1]`,
    );
    expect(await driver.read('dump', 'new')).toBe(payload.toString('latin1'));
    // REPLACE overwrites a string, or a hash with all its fields.
    await driver.write('set', 's', 'x');
    expect(await driver.write('restore', 's', 0, plain, 'REPLACE')).toBe('OK');
    await driver.write('hset', 'new', 'old', 'x');
    expect(await driver.write('restore', 'new', 0, plain, 'REPLACE')).toBe('OK');
    expect(await driver.read('hpttl', 'new', 'FIELDS', 3, 'f', 'g', 'old')).toBe('[-1, -1, -2]');
    expect(await driver.read('pexpiretime', 'new')).toBe('-1');
    // Expired fields are not restored.
    driver.time += 100;
    await driver.advance();
    expect(await driver.write('restore', 'late', 0, payload)).toBe('OK');
    expect(await driver.read('hlen', 'late')).toBe('2');
    const expiredDump = dumpHash([
      { field: bytes('f'), value: bytes('v'), expiresAt: time as EpochMs },
    ]);
    expect(await driver.write('restore', 'none', 0, expiredDump)).toBe('OK');
    expect(await driver.read('exists', 'none')).toBe('0');
    expect(await driver.write('restore', 's', 0, expiredDump, 'REPLACE')).toBe('OK');
    expect(await driver.read('exists', 's')).toBe('0');
    const { keys } = driver.state.counts();
    await driver.write('del', 'h', 'new', 'late');
    expect([keys, driver.state.counts()]).toEqual([3, { keys: 0, bytes: 0 }]);
  });

  it.each([
    ['hset', 'k', 'a', Buffer.alloc(MAX_VALUE_BYTES, 1), 'b', Buffer.alloc(1000, 2)],
    ['setrange', 'k', MAX_VALUE_BYTES, 'end'],
  ])('dump, restore of more than the largest value, after %s', (name, ...args) => {
    const keyspace = new MemoryKeyspace();
    keyspace.budget = longBudget();
    keyspace.run(name, ...args);
    const payload = keyspace.execute(command('dump', 'k')) as Buffer;
    expect(payload.length).toBeGreaterThan(MAX_VALUE_BYTES);
    expect(keyspace.run('restore', 'new', 0, payload)).toBe('OK');
    expect(payload.equals(keyspace.execute(command('dump', 'new')) as Buffer)).toBe(true);
  });

  it('restore of a hash with a field that is too long', () => {
    const keyspace = new MemoryKeyspace();
    keyspace.budget = longBudget();
    const long = [{ field: Buffer.alloc(MAX_MEMBER_BYTES + 1), value: bytes(''), expiresAt: null }];
    expect(keyspace.run('restore', 'new', 0, dumpHash(long))).toMatch('exceeds the limit');
    expect(keyspace.keys()).toEqual([]);
  });
});

/** Appends the RDB version and a valid checksum. */
function withFooter(body: Uint8Array, version = 10): Buffer {
  const summed = Buffer.concat([body, Buffer.of(version, 0)]);
  const checksum = Buffer.alloc(8);
  checksum.writeBigUInt64LE(crc64(summed));
  return Buffer.concat([summed, checksum]);
}

function dumpHash(items: readonly RdbField[]): Buffer {
  const { rdbType, chunks, version } = encodeValue({ type: 'hash', items });
  return withFooter(Buffer.concat([Buffer.of(rdbType), ...chunks]), version);
}

function dumpString(value: Uint8Array): Buffer {
  const keyspace = new MemoryKeyspace();
  keyspace.run('set', 'k', value);
  return keyspace.execute(command('dump', 'k')) as Buffer;
}

/** Runs RESTORE at time 0. Returns the resulting string or hash, or the error code. */
function restoreValue(payload: Uint8Array) {
  const keyspace = new MemoryKeyspace();
  keyspace.now = 0 as EpochMs;
  const reply = keyspace.execute(command('restore', 'k', 0, payload));
  if (isErrorReply(reply)) return reply.code;
  const value = keyspace.execute(command('get', 'k'));
  if (value instanceof Uint8Array) return { kind: 'string' as const, value };
  const fields = (keyspace.execute(command('hkeys', 'k')) as Buffer[]).map((field) => {
    const [expiresAt] = keyspace.run('hpexpiretime', 'k', 'FIELDS', 1, field) as [EpochMs];
    return {
      field,
      value: keyspace.execute(command('hget', 'k', field)) as Buffer,
      expiresAt: expiresAt < 0 ? null : expiresAt,
    };
  });
  return { kind: 'hash' as const, fields };
}

const listpack = (...elements: readonly number[][]): Buffer => {
  const inner = elements.flat();
  const totalBytes = 6 + inner.length + 1;
  return Buffer.of(totalBytes & 255, totalBytes >> 8, 0, 0, elements.length, 0, ...inner, 255);
};
const lengthPrefixed = (pack: Buffer): Buffer => Buffer.concat([Buffer.of(pack.length), pack]);

const anyField: fc.Arbitrary<RdbField> = fc.record({
  field: fc.oneof(
    fc.uint8Array({ maxLength: 80 }),
    fc.integer().map((number) => bytes(number)),
  ),
  value: fc.oneof(
    fc.uint8Array({ maxLength: 300 }),
    fc.integer().map((number) => bytes(number)),
  ),
  expiresAt: fc.option(fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER })) as fc.Arbitrary<
    RdbField['expiresAt']
  >,
});
const anyHash = fc.uniqueArray(anyField, {
  minLength: 1,
  maxLength: 20,
  selector: ({ field }) => Buffer.from(field).toString('latin1'),
});

describe('dumps', () => {
  it('round-trip and detect corruption', async () => {
    expect(crc64(bytes('123456789'))).toBe(0xe9c6d914c4b8d9can);
    const dumps = fc.oneof(
      fc
        .oneof(
          fc.uint8Array({ maxLength: 300 }),
          fc.integer().map((number) => bytes(number)),
        )
        .map(
          (value) => [dumpString(value), { kind: 'string', value: Buffer.from(value) }] as const,
        ),
      anyHash.map((fields) => [dumpHash(fields), { kind: 'hash', fields: plain(fields) }] as const),
    );
    await fc.assert(
      fc.property(dumps, fc.nat(), fc.integer({ min: 1, max: 255 }), ([dumped, found], at, by) => {
        expect(normalize(restoreValue(dumped))).toEqual(found);
        const broken = Buffer.from(dumped);
        broken[at % broken.length] = (broken[at % broken.length] as number) ^ by;
        expect(restoreValue(broken)).toBe('BAD_PAYLOAD');
        expect(typeof restoreValue(dumped.subarray(1))).toBe('string');
      }),
    );
  });

  it('with a valid checksum and arbitrary contents are decoded or rejected', async () => {
    const form = fc.constantFrom(0, 1, 4, 9, 13, 16, 24, 25, 255);
    const cut = anyHash.chain((fields) =>
      fc.tuple(fc.nat(), fc.uint8Array({ maxLength: 6 })).map(([at, noise]) => {
        const body = dumpHash(fields).subarray(0, -10);
        const from = at % body.length;
        return Buffer.concat([body.subarray(0, from), noise, body.subarray(from + noise.length)]);
      }),
    );
    const noise = fc
      .tuple(form, fc.uint8Array({ maxLength: 40 }))
      .map(([first, rest]) => Buffer.concat([Buffer.of(first), rest]));
    await fc.assert(
      fc.property(fc.oneof(cut, noise), fc.constantFrom(9, 10, 12, 13), (body, version) => {
        const reply = new MemoryKeyspace().run('restore', 'k', 0, withFooter(body, version));
        expect(reply).toMatch(/^(OK|-ERR Bad data format)$/);
      }),
      { numRuns: 4000 },
    );
  });

  it.for([15, 16, 81])('of RDB version %i are judged by their type', (version) => {
    const restore = (hex: string) =>
      new MemoryKeyspace().run('restore', 'k', 0, withFooter(Buffer.from(hex, 'hex'), version));
    expect(restore('0003616263')).toBe('OK');
    expect(restore('040101660176')).toBe('OK');
    expect(restore('1f0101660176')).toBe('-ERR Bad data format');
  });

  it('of Redis 8.8 and Valkey 9 are read', () => {
    const value = Buffer.from('abc');
    for (const dumped of ['00036162630e00abf7e8421241b693', '000361626350001686f9acdf20c516']) {
      const payload = Buffer.from(dumped, 'hex');
      expect(restoreValue(payload)).toEqual({ kind: 'string', value });
    }
  });

  it('may omit the checksum', () => {
    const payload = dumpString(bytes('abc'));
    payload.fill(0, payload.length - 8);
    expect(restoreValue(payload)).toEqual({ kind: 'string', value: Buffer.from('abc') });
  });

  it('limit the memory allocated for compressed strings', () => {
    // An LZF string that expands to 267 bytes, then one with a false length, then too many of them.
    const packed = Buffer.of(2, 97, 98, 99, 0xe0, 255, 2);
    const string = (length: number) => {
      const claims = Buffer.alloc(5, 0x80);
      claims.writeUInt32BE(length, 1);
      return Buffer.concat([Buffer.of(0xc3, packed.length), claims, packed]);
    };
    const whole = restoreValue(withFooter(Buffer.concat([Buffer.of(0), string(267)])));
    expect(whole).toEqual({ kind: 'string', value: Buffer.from('abc'.repeat(89)) });
    expect(restoreValue(withFooter(Buffer.concat([Buffer.of(0), string(2 ** 31)])))).toBe(
      'BAD_FORMAT',
    );
    const field = (i: number) => Buffer.concat([Buffer.of(0xc1, i & 255, i >> 8), string(267)]);
    const many = Array.from({ length: 40_000 }, (_, i) => field(i));
    const body = Buffer.concat([
      Buffer.of(4, 0x80, 0, 0, many.length >> 8, many.length & 255),
      ...many,
    ]);
    const keyspace = new MemoryKeyspace();
    keyspace.budget = longBudget({ bytes: 2 ** 20 });
    expect(keyspace.run('restore', 'k', 0, withFooter(body))).toBe('-ERR memory limit');
  });

  it('decode Redis 7 listpacks with integers, strings and expiries', () => {
    const value = (...rest: number[]) => listpack([0x81, 102, 2], rest);
    const read = (pack: Buffer) => {
      const found = restoreValue(withFooter(Buffer.concat([Buffer.of(16), lengthPrefixed(pack)])));
      if (typeof found === 'string' || found.kind === 'string') return found;
      return found.fields.map((field) => Buffer.from(field.value).toString('latin1'));
    };
    expect(read(value(7, 1))).toEqual(['7']);
    expect(read(value(0xdf, 0xff, 2))).toEqual(['-1']);
    expect(read(value(0xcf, 0xff, 2))).toEqual(['4095']);
    expect(read(value(0xf1, 0, 0x80, 3))).toEqual(['-32768']);
    expect(read(value(0xf2, 0xff, 0xff, 0x7f, 4))).toEqual(['8388607']);
    expect(read(value(0xf3, 0, 0, 0, 0x80, 5))).toEqual(['-2147483648']);
    expect(read(value(0xf4, 0, 0, 0, 0, 0, 0, 0, 0x80, 9))).toEqual(['-9223372036854775808']);
    expect(read(value(0xe0, 2, 97, 98, 4))).toEqual(['ab']);
    expect(read(value(0xf0, 2, 0, 0, 0, 97, 98, 7))).toEqual(['ab']);
    // Bad backlen, odd element count, duplicate field, empty listpack and truncated elements.
    const wrong = [value(7, 2), listpack([7, 1]), listpack([7, 1], [7, 1], [7, 1], [7, 1])];
    for (const pack of [
      ...wrong,
      listpack(),
      value(0xf4, 0, 0),
      value(0xf5, 1),
      value(0x85, 97, 1),
    ]) {
      expect(read(pack)).toBe('BAD_FORMAT');
    }
    const timed = listpack([0x81, 102, 2], [7, 1], [99, 1], [0x81, 103, 2], [8, 1], [0, 1]);
    const body = Buffer.concat([Buffer.of(25), Buffer.alloc(8), lengthPrefixed(timed)]);
    expect(normalize(restoreValue(withFooter(body, 12)))).toEqual({
      kind: 'hash',
      fields: [
        ['f', '7', 99],
        ['g', '8', null],
      ],
    });
  });
});

const text = (value: Uint8Array): string => Buffer.from(value).toString('latin1');

function plain(fields: readonly RdbField[]) {
  return fields.map(({ field, value, expiresAt }) => [text(field), text(value), expiresAt]).sort();
}

function normalize(found: ReturnType<typeof restoreValue>) {
  if (typeof found === 'string' || found.kind === 'string') return found;
  return { kind: 'hash', fields: plain(found.fields) };
}

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MAX_VALUE_BYTES } from '../../../src/api/limits.js';
import { replyOf } from '../../../src/api/reply.js';
import { type Arg, bytes, command, Driver } from '../driver.js';
import { MemoryKeyspace, plain } from '../support/memory-keyspace.js';

describe('commands behind the typed APIs', () => {
  it('get, set and its conditions', async () => {
    const driver = await Driver.open();
    expect(await driver.read('get', 'k')).toBe('null');
    expect(await driver.write('rkv.set', 'k', 'a', 'XX')).toBe('[0, 0, null]');
    expect(await driver.write('rkv.set', 'k', 'a', 'NX')).toBe('[1, 1, null]');
    expect(await driver.write('rkv.set', 'k', 'b', 'NX')).toBe('[0, 1, null]');
    expect(await driver.write('rkv.set', 'k', 'b', 'XX', 'GET')).toBe('[1, 2, a]');
    expect(await driver.write('rkv.set', 'k', 'c', 'IFREV', 1, 'GET')).toBe('[0, 2, b]');
    expect(await driver.write('rkv.set', 'k', 'c', 'IFREV', 2)).toBe('[1, 3, null]');
    expect(await driver.write('rkv.set', 'new', 'x', 'IFREV', 0)).toBe('[1, 4, null]');
    expect(await driver.write('rkv.set', 'new', 'x', 'IFREV', 0)).toBe('[0, 4, null]');
    expect(await driver.write('rkv.set', 'k', '', 'GET', 'PXAT', driver.time + 50)).toBe(
      '[1, 5, c]',
    );
    expect(await driver.read('rkv.get', 'k')).toBe(`[, 5, ${driver.time + 50}]`);
    expect(await driver.write('rkv.set', 'k', 'd')).toBe('[1, 6, null]');
    expect(await driver.read('rkv.get', 'k')).toBe('[d, 6, null]');
  });

  it('rkv.ready counts the elements that blocked clients can take', async () => {
    const driver = await Driver.open();
    expect(await driver.read('rkv.ready', 'list', 'LIST', '')).toBe('0');
    await driver.write('rpush', 'list', 'a', 'b');
    expect(await driver.read('rkv.ready', 'list', 'LIST', '')).toBe('2');
    await driver.write('xadd', 'stream', '5-0', 'f', 'v');
    expect(await driver.read('rkv.ready', 'stream', 'STREAM', '4-0')).toBe('1');
    expect(await driver.read('rkv.ready', 'stream', 'STREAM', '5-0')).toBe('0');
    await driver.write('xgroup|create', 'stream', 'g', '$');
    for (const id of ['6-0', '7-0', '8-0']) await driver.write('xadd', 'stream', id, 'f', 'v');
    await driver.write('xdel', 'stream', '7-0');
    expect(await driver.read('rkv.ready', 'stream', 'GROUP', 'g')).toBe('2');
  });

  it('del, exists', async () => {
    const driver = await Driver.open();
    expect(await driver.write('mset', 'a', 1, 'b', 2, 'c', 3, 'a', 4)).toBe('OK');
    expect(await driver.read('exists', 'a', 'b', 'x', 'a')).toBe('3');
    expect(await driver.write('del', 'a')).toBe('1');
    expect(await driver.write('del', 'a')).toBe('0');
    expect(await driver.write('del', 'a', 'b', 'c', 'b')).toBe('2');
    expect(driver.state.counts().keys).toBe(0);
  });

  it('mget keeps the order of its keys', async () => {
    const driver = await Driver.open();
    await driver.write('mset', 'a', 1, 'b', 2);
    expect(await driver.read('rkv.mget', 'b', 'x', 'a', 'b')).toBe(
      '[[2, 1, null], null, [1, 1, null], [2, 1, null]]',
    );
  });

  it('incr', async () => {
    const driver = await Driver.open();
    expect(await driver.write('incrby', 'n', 5)).toBe('5');
    expect(await driver.write('incrby', 'n', -7)).toBe('-2');
    await driver.write('set', 'n', 'seven', 'PXAT', driver.time + 99);
    expect(await driver.write('incrby', 'n', 1)).toBe('NOT_INTEGER');
    await driver.write('set', 'n', '7', 'PXAT', driver.time + 99);
    expect(await driver.write('incrby', 'n', 1)).toBe('8');
    expect(await driver.read('pttl', 'n')).toBe('99');
  });

  it('append', async () => {
    const driver = await Driver.open();
    expect(await driver.write('append', 'k', 'ab')).toBe('2');
    expect(await driver.write('append', 'k', 'cde')).toBe('5');
    expect(await driver.read('rkv.get', 'k')).toBe('[abcde, 2, null]');
    expect(await driver.write('append', 'k', new Uint8Array(MAX_VALUE_BYTES - 5))).toBe(
      String(MAX_VALUE_BYTES),
    );
    expect(await driver.write('append', 'k', 'x')).toBe(String(MAX_VALUE_BYTES + 1));
    expect(await driver.read('getrange', 'k', -2, -1)).toBe('\0x');
  });

  it('cas and cad', async () => {
    const driver = await Driver.open();
    expect(await driver.write('rkv.set', 'k', 'x', 'IFEQ', '', 'KEEPTTL')).toBe('[0, 0, null]');
    await driver.write('set', 'k', 'a', 'PXAT', driver.time + 9);
    expect(await driver.write('rkv.set', 'k', 'c', 'IFEQ', 'b', 'KEEPTTL')).toBe('[0, 1, null]');
    expect(await driver.write('rkv.set', 'k', 'c', 'IFEQ', 'a', 'KEEPTTL')).toBe('[1, 2, null]');
    expect(await driver.read('pttl', 'k')).toBe('9');
    expect(await driver.write('rkv.del', 'k', 'IFEQ', 'a')).toBe('[0, 2, null]');
    expect(await driver.write('rkv.del', 'k', 'IFEQ', 'c')).toBe('[1, 3, null]');
    expect(await driver.write('rkv.del', 'k', 'IFEQ', 'c')).toBe('[0, 0, null]');
    expect(await driver.read('exists', 'k')).toBe('0');
  });

  it('expire, persist, ttl', async () => {
    const driver = await Driver.open();
    expect(await driver.read('pttl', 'k')).toBe('-2');
    expect(await driver.write('pexpireat', 'k', 5)).toBe('0');
    await driver.write('set', 'k', 'v');
    expect(await driver.read('pttl', 'k')).toBe('-1');
    expect(await driver.write('persist', 'k')).toBe('0');
    expect(await driver.write('pexpireat', 'k', driver.time + 10)).toBe('1');
    expect(await driver.read('pttl', 'k')).toBe('10');
    expect(await driver.write('persist', 'k')).toBe('1');
    expect(await driver.read('pttl', 'k')).toBe('-1');
    expect(await driver.read('rkv.get', 'k')).toBe('[v, 3, null]');
    expect(await driver.write('pexpireat', 'k', 0)).toBe('1');
    expect(await driver.read('get', 'k')).toBe('null');
  });

  it('scan', async () => {
    const driver = await Driver.open();
    const page = async (...args: Arg[]): Promise<string> => {
      const result = await driver.readRaw(command('rkv.scan', ...args));
      if (result.kind !== 'reply') return result.kind;
      const [next, items] = plain(replyOf(result)) as [string | null, string[][]];
      return `${items.map(([key, value]) => `${key}=${value}`).join(' ')} > ${next ?? 'end'}`;
    };
    await driver.write('mset', 'a', 1, 'b', 2, 'ba', 3, 'c', 4, 'ÿ', 5, 'ÿÿ', 6);
    expect(await page('', '')).toBe('a=1 b=2 ba=3 c=4 ÿ=5 ÿÿ=6 > end');
    expect(await page('b', 'c')).toBe('b=2 ba=3 > end');
    expect(await page('c', 'b')).toBe(' > end');
    expect(await page('', '', 'PREFIX', 'b')).toBe('b=2 ba=3 > end');
    expect(await page('ba', '', 'PREFIX', 'b', 'KEYSONLY')).toBe('ba= > end');
    expect(await page('', '', 'PREFIX', 'ÿ')).toBe('ÿ=5 ÿÿ=6 > end');
    expect(await page('', '', 'LIMIT', 2)).toBe('a=1 b=2 > b');
    expect(await page('', '', 'LIMIT', 2, 'CURSOR', 'b')).toBe('ba=3 c=4 > c');
    expect(await page('', 'c', 'REVERSE', 'LIMIT', 2)).toBe('ba=3 b=2 > b');
    expect(await page('', 'c', 'REVERSE', 'CURSOR', 'b')).toBe('a=1 > end');
    expect(await page('', '', 'COUNTONLY', 'PREFIX', 'b')).toBe('b= ba= > end');
  });
});

describe('commands', () => {
  it('rejects string commands on keys of other types', async () => {
    const driver = await Driver.open();
    await driver.write('hset', 'h', 'f', 'v');
    expect(await driver.read('get', 'h')).toBe('WRONG_TYPE');
    expect(await driver.read('rkv.mget', 'x', 'h')).toBe('WRONG_TYPE');
    expect(await driver.read('mget', 'h')).toBe('[null]');
    for (const [name, ...args] of [
      ['set', 'x', 'GET'],
      ['incrby', '1'],
      ['append', 'x'],
      ['rkv.set', 'a', 'IFEQ', 'b'],
      ['rkv.del', 'IFEQ', 'a'],
    ] as const) {
      expect(await driver.write(name, 'h', ...args)).toBe('WRONG_TYPE');
    }
    expect(await driver.write('pexpireat', 'h', driver.time + 5)).toBe('1');
    expect(await driver.read('pttl', 'h')).toBe('5');
    expect(await driver.write('persist', 'h')).toBe('1');
    expect(await driver.read('exists', 'h')).toBe('1');
    expect(await driver.write('del', 'h')).toBe('1');
  });

  it('reports 64-bit overflow and leaves the value unchanged', async () => {
    const edge = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
    await fc.assert(
      fc.property(edge, edge, async (start, by) => {
        const driver = await Driver.open();
        await driver.write('set', 'n', String(start));
        const sum = start + by;
        const fits = sum >= -(2n ** 63n) && sum < 2n ** 63n;
        expect(await driver.write('incrby', 'n', String(by))).toBe(fits ? String(sum) : 'OVERFLOW');
        expect(await driver.read('rkv.get', 'n')).toBe(
          `[${fits ? sum : start}, ${fits ? 2 : 1}, null]`,
        );
      }),
    );
    const driver = await Driver.open();
    await driver.write('set', 'n', '9223372036854775807');
    expect(await driver.write('incrby', 'n', 1)).toBe('OVERFLOW');
    await driver.write('set', 'n', '-9223372036854775808');
    expect(await driver.write('incrby', 'n', -1)).toBe('OVERFLOW');
    expect(await driver.write('incrby', 'n', '9223372036854775807')).toBe('-1');
  });

  it('accepts binary keys and values', async () => {
    const driver = await Driver.open();
    const all = Uint8Array.from({ length: 256 }, (_, i) => i);
    const keys = [all, ...Array.from(all, (byte) => Uint8Array.of(byte)), bytes('__proto__'), ''];
    for (const [i, key] of keys.entries()) await driver.write('set', key, i);
    for (const [i, key] of keys.entries()) {
      expect(await driver.read('rkv.get', key)).toBe(`[${i}, ${i + 1}, null]`);
    }
    expect(driver.state.counts().keys).toBe(keys.length);
    await driver.write('set', 'all', all);
    expect(await driver.read('get', 'all')).toContain(Buffer.from(all).toString('latin1'));
  });

  it('isolates databases', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'k', 'zero');
    await driver.send({ ...command('set', 'k', 'seven'), database: 7 });
    expect(await driver.read('rkv.get', 'k')).toBe('[zero, 1, null]');
    expect(await driver.readRaw({ ...command('exists', 'k'), database: 6 })).toEqual({
      kind: 'reply',
      reply: 0,
    });
    expect(await driver.read('rkv.scan', '', '')).toBe('[null, [[k, zero, 1, null, string]]]');
  });

  it('keeps revisions increasing when a key is recreated', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'k', 'a');
    await driver.write('del', 'k');
    expect(await driver.write('rkv.set', 'k', 'b')).toBe('[1, 3, null]');
    expect(driver.state.descriptor.revision).toBe(3);
  });

  it('replies SYNTAX to invalid commands without changing anything', async () => {
    const driver = await Driver.open();
    await expect(driver.write('set', 'k')).rejects.toMatchObject({ code: 'SYNTAX' });
    expect(await driver.write('set', 'k', 'v', 'PX', 0)).toBe('SYNTAX');
    expect(await driver.write('set', 'k', 'v', 'EVERY')).toBe('SYNTAX');
    expect(await driver.write('set', 'k', 'v', 'IFREV', 0)).toBe('SYNTAX');
    expect(await driver.write('rkv.del', 'k', 'IFREV')).toBe('SYNTAX');
    await expect(driver.read('get')).rejects.toMatchObject({ code: 'SYNTAX' });
    expect(driver.state.counts().keys).toBe(0);
  });

  it('converts absolute times to and from cluster time', () => {
    const keyspace = new MemoryKeyspace();
    keyspace.wallOffsetMs = 5000;
    const expiresAt = keyspace.now + 5100;
    keyspace.run('set', 'k', 'v', 'PXAT', expiresAt);
    expect(keyspace.run('pttl', 'k')).toBe(100);
    expect(keyspace.run('rkv.get', 'k')).toEqual(['v', 1, expiresAt]);
    keyspace.run('hsetex', 'h', 'PX', 100, 'FIELDS', 1, 'f', 'v');
    const payload = keyspace.run('dump', 'h') as string;
    keyspace.wallOffsetMs = 0;
    keyspace.run('restore', 'copy', 0, payload);
    expect(keyspace.run('hpexpiretime', 'copy', 'FIELDS', 1, 'f')).toEqual([expiresAt]);
  });
});

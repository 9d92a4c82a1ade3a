/** Generic key commands. See also rkv.test.ts. */
import { describe, expect, it } from 'vitest';
import { command, Driver } from '../driver.js';

describe('key commands', () => {
  it('expire with conditions', async () => {
    const driver = await Driver.open();
    const at = (ms: number, ...tokens: string[]) =>
      driver.write('pexpireat', 'k', driver.time + ms, ...tokens);
    expect(await at(100, 'NX')).toBe('0');
    await driver.write('set', 'k', 'v');
    expect(await at(100, 'XX')).toBe('0');
    expect(await at(100, 'GT')).toBe('0');
    expect(await at(100, 'NX')).toBe('1');
    expect(await at(200, 'NX')).toBe('0');
    expect(await at(100, 'GT')).toBe('0');
    expect(await at(101, 'XX', 'GT')).toBe('1');
    expect(await at(101, 'LT')).toBe('0');
    expect(await at(99, 'LT', 'XX')).toBe('1');
    expect(await driver.read('pttl', 'k')).toBe('99');
    await driver.write('persist', 'k');
    expect(await at(50, 'LT')).toBe('1');
    expect(await at(50, 'NX', 'GT')).toBe('SYNTAX');
    expect(await at(50, 'LT', 'GT')).toBe('SYNTAX');
    expect(await driver.read('pexpiretime', 'k')).toBe(String(driver.time + 50));
  });

  it('type, rev, expiretime', async () => {
    const driver = await Driver.open();
    expect(await driver.read('type', 'k')).toBe('none');
    expect(await driver.read('pexpiretime', 'k')).toBe('-2');
    await driver.write('set', 'k', 'v');
    await driver.write('set', 'other', 'v');
    expect(await driver.read('type', 'k')).toBe('string');
    expect(await driver.read('pexpiretime', 'k')).toBe('-1');
    expect(await driver.read('rkv.revision', 'other', 'none', 'k')).toBe('[2, -2, 1]');
    await driver.write('pexpireat', 'k', 1);
    expect(await driver.read('rkv.revision', 'k')).toBe('[-3]');
  });

  it('rename', async () => {
    const driver = await Driver.open();
    expect(await driver.write('rename', '{k}a', '{k}b')).toBe('NO_SUCH_KEY');
    await driver.write('set', '{k}a', 'v', 'PXAT', driver.time + 9);
    expect(await driver.write('rename', '{k}a', '{k}a')).toBe('OK');
    expect(await driver.write('renamenx', '{k}a', '{k}a')).toBe('0');
    expect(await driver.write('rename', '{k}a', '{k}b')).toBe('OK');
    expect(await driver.read('rkv.mget', '{k}a', '{k}b')).toBe(
      `[null, [v, 2, ${driver.time + 9}]]`,
    );
    await driver.write('set', '{k}a', 'w');
    expect(await driver.write('renamenx', '{k}a', '{k}b')).toBe('0');
    expect(await driver.write('rename', '{k}a', '{k}b')).toBe('OK');
    expect(await driver.read('rkv.get', '{k}b')).toBe('[w, 4, null]');
    expect(driver.state.counts().keys).toBe(1);
  });

  it('copy', async () => {
    const driver = await Driver.open();
    expect(await driver.write('copy', '{k}a', '{k}b')).toBe('0');
    await driver.write('set', '{k}a', 'v', 'PXAT', driver.time + 9);
    expect(await driver.write('copy', '{k}a', '{k}a')).toBe('SYNTAX');
    expect(await driver.write('copy', '{k}a', '{k}b')).toBe('1');
    expect(await driver.write('copy', '{k}a', '{k}b')).toBe('0');
    await driver.write('set', '{k}a', 'w');
    expect(await driver.write('copy', '{k}a', '{k}b', 'REPLACE')).toBe('1');
    expect(await driver.read('rkv.get', '{k}b')).toBe('[w, 4, null]');
    expect(await driver.write('copy', '{k}a', '{k}a', 'DB', 3)).toBe('1');
    const there = await driver.readRaw({ ...command('get', '{k}a'), database: 3 });
    expect(there).toMatchObject({ reply: Buffer.from('w') });
    expect(await driver.write('copy', '{k}a', '{k}a', 'DB', 16)).toBe('OUT_OF_RANGE');
  });

  it('object encoding, memory usage', async () => {
    const driver = await Driver.open();
    await driver.write('mset', 'int', '12', 'embstr', 'text', 'raw', 'x'.repeat(45));
    await driver.write('hset', 'listpack', 'f', 'v');
    for (const key of ['null', 'int', 'embstr', 'raw', 'listpack'])
      expect(await driver.read('object|encoding', key)).toBe(key);
    expect(await driver.read('memory|usage', 'int')).toBe('41');
  });

  it('move', async () => {
    const driver = await Driver.open();
    const there = (name: string) => driver.readRaw({ ...command(name, 'k'), database: 3 });
    expect(await driver.write('move', 'k', 3)).toBe('0');
    await driver.write('set', 'k', 'v', 'PXAT', driver.time + 9);
    expect(await driver.write('move', 'k', 255)).toBe('OUT_OF_RANGE');
    expect(await driver.write('move', 'k', 3)).toBe('1');
    expect(await driver.read('exists', 'k')).toBe('0');
    expect(await there('pexpiretime')).toMatchObject({ reply: driver.time + 9 });
    await driver.write('hset', 'k', 'f', 'v');
    expect(await driver.write('move', 'k', 3)).toBe('0');
    expect(await driver.write('move', 'k', 4)).toBe('1');
    const moved = await driver.readRaw({ ...command('hget', 'k', 'f'), database: 4 });
    expect(moved).toMatchObject({ reply: Buffer.from('v') });
    await driver.write('set', 'k', 'v');
    expect(await driver.write('move', 'k', 0)).toBe('SYNTAX');
    expect(await driver.read('exists', 'k')).toBe('1');
  });

  it('del, exists, persist, ttl', async () => {
    const driver = await Driver.open();
    await driver.write('mset', 'a', 1, 'b', 2);
    expect(await driver.write('del', 'a')).toBe('1');
    expect(await driver.write('del', 'a', 'b')).toBe('1');
    expect(await driver.read('exists', 'a', 'b')).toBe('0');
    expect(await driver.write('persist', 'a')).toBe('0');
    expect(await driver.read('pttl', 'a')).toBe('-2');
  });
});

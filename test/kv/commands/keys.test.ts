/** Generic key commands. See also core.test.ts. */
import { describe, expect, it } from 'vitest';
import { KEY_SPECS } from '../../../src/common/commands/keys.js';
import { command } from '../driver.js';
import { trackCoverage } from './coverage.js';

const { open, coverage } = trackCoverage();

describe.each([false, true])('key commands (async loads: %s)', (slow) => {
  it('expire with conditions', async () => {
    const driver = await open(slow);
    const at = (ms: number, ...tokens: string[]) =>
      driver.write('expire', 'k', 'PXAT', driver.time + ms, ...tokens);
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
    expect(await driver.read('ttl', 'k')).toBe('99');
    await driver.write('persist', 'k');
    expect(await at(50, 'LT')).toBe('1');
    expect(await at(50, 'NX', 'GT')).toBe('SYNTAX');
    expect(await at(50, 'LT', 'GT')).toBe('SYNTAX');
    expect(await driver.read('expiretime', 'k')).toBe(String(driver.time + 50));
  });

  it('type, rev, expiretime', async () => {
    const driver = await open(slow);
    expect(await driver.read('type', 'k')).toBe('none');
    expect(await driver.read('expiretime', 'k')).toBe('-2');
    await driver.write('set', 'k', 'v');
    await driver.write('set', 'other', 'v');
    expect(await driver.read('type', 'k')).toBe('string');
    expect(await driver.read('expiretime', 'k')).toBe('-1');
    expect(await driver.read('rev', 'other', 'none', 'k')).toBe('[2, 0, 1]');
    await driver.write('expire', 'k', 'PXAT', 1);
    expect(await driver.read('rev', 'k')).toBe(`[${Number.MAX_SAFE_INTEGER - 3}]`);
  });

  it('rename', async () => {
    const driver = await open(slow);
    expect(await driver.write('rename', '{k}a', '{k}b')).toBe('NO_SUCH_KEY');
    await driver.write('set', '{k}a', 'v', 'PXAT', driver.time + 9);
    expect(await driver.write('rename', '{k}a', '{k}a')).toBe('1');
    expect(await driver.write('rename', '{k}a', '{k}a', 'NX')).toBe('0');
    expect(await driver.write('rename', '{k}a', '{k}b')).toBe('1');
    expect(await driver.read('mget', '{k}a', '{k}b')).toBe(`[null, v r2 ${driver.time + 9}]`);
    await driver.write('set', '{k}a', 'w');
    expect(await driver.write('rename', '{k}a', '{k}b', 'NX')).toBe('0');
    expect(await driver.write('rename', '{k}a', '{k}b')).toBe('1');
    expect(await driver.read('get', '{k}b')).toBe('w r5 forever');
    expect(driver.state.counts().keys).toBe(1);
  });

  it('copy', async () => {
    const driver = await open(slow);
    expect(await driver.write('copy', '{k}a', '{k}b')).toBe('0');
    await driver.write('set', '{k}a', 'v', 'PXAT', driver.time + 9);
    expect(await driver.write('copy', '{k}a', '{k}a')).toBe('0');
    expect(await driver.write('copy', '{k}a', '{k}b')).toBe('1');
    expect(await driver.write('copy', '{k}a', '{k}b')).toBe('0');
    await driver.write('set', '{k}a', 'w');
    expect(await driver.write('copy', '{k}a', '{k}b', 'REPLACE')).toBe('1');
    expect(await driver.read('get', '{k}b')).toBe('w r4 forever');
    expect(await driver.write('copy', '{k}a', '{k}a', 'DB', 3)).toBe('1');
    const there = await driver.readRaw({ ...command('get', '{k}a'), database: 3 });
    expect(there).toMatchObject({ reply: { kind: 'item', revision: 5 } });
    expect(await driver.write('copy', '{k}a', '{k}a', 'DB', 256)).toBe('SYNTAX');
  });

  it('move', async () => {
    const driver = await open(slow);
    const there = (name: string) => driver.readRaw({ ...command(name, 'k'), database: 3 });
    expect(await driver.write('move', 'k', 'k', 'DB', 3)).toBe('0');
    await driver.write('set', 'k', 'v', 'PXAT', driver.time + 9);
    expect(await driver.write('move', 'k', 'k')).toBe('SYNTAX');
    expect(await driver.write('move', 'k', 'k', 'DB', 3)).toBe('1');
    expect(await driver.read('exists', 'k')).toBe('0');
    expect(await there('expiretime')).toMatchObject({ reply: { value: BigInt(driver.time + 9) } });
    await driver.write('hset', 'k', 'f', 'v');
    expect(await driver.write('move', 'k', 'k', 'DB', 3)).toBe('0');
    expect(await driver.write('move', 'k', 'k', 'DB', 4)).toBe('1');
    const moved = await driver.readRaw({ ...command('hget', 'k', 'f'), database: 4 });
    expect(moved).toMatchObject({ reply: { kind: 'bytes', bytes: Buffer.from('v') } });
    // Moving a key onto itself fails because the destination exists.
    await driver.write('set', 'k', 'v');
    expect(await driver.write('move', 'k', 'k', 'DB', 0)).toBe('0');
    expect(await driver.read('exists', 'k')).toBe('1');
  });

  it('del, mdel, exists, persist, ttl', async () => {
    const driver = await open(slow);
    await driver.write('mset', 'a', 1, 'b', 2);
    expect(await driver.write('del', 'a')).toBe('1');
    expect(await driver.write('mdel', 'a', 'b')).toBe('1');
    expect(await driver.read('exists', 'a', 'b')).toBe('0');
    expect(await driver.write('persist', 'a')).toBe('0');
    expect(await driver.read('ttl', 'a')).toBe('-2');
  });
});

coverage(KEY_SPECS);

import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { COMMAND_TABLE } from '../../../src/common/commands/table.js';
import type { Revision } from '../../../src/common/ids.js';
import { MAX_VALUE_BYTES } from '../../../src/common/limits.js';
import { prefetchKey } from '../../../src/kv/apply/call.js';
import { type Arg, bytes, command, type Driver } from '../driver.js';
import { trackCoverage } from './coverage.js';

const { open, coverage } = trackCoverage();

/** Stores a key of an unknown type. */
function putUnknownType(driver: Driver, key: string): void {
  const keyRef = prefetchKey(0, bytes(key), 'value');
  expect(driver.state.load([keyRef])).toBeUndefined();
  driver.state.putKey(keyRef, {
    type: 77,
    flags: 0,
    revision: 9 as Revision,
    created: 9 as Revision,
    expiresAt: null,
    generation: 1,
    value: bytes('element count'),
  });
  driver.state.advancePinEpoch();
}

describe.each([false, true])('core commands (async loads: %s)', (slow) => {
  it('get, set and its conditions', async () => {
    const driver = await open(slow);
    expect(await driver.read('get', 'k')).toBe('null');
    expect(await driver.write('set', 'k', 'a', 'XX')).toBe('unchanged r0');
    expect(await driver.write('set', 'k', 'a', 'NX')).toBe('written r1');
    expect(await driver.write('set', 'k', 'b', 'NX')).toBe('unchanged r1');
    expect(await driver.write('set', 'k', 'b', 'XX', 'GET')).toBe('written r2 was a');
    expect(await driver.write('set', 'k', 'c', 'IFREV', 1, 'GET')).toBe('unchanged r2 was b');
    expect(await driver.write('set', 'k', 'c', 'IFREV', 2)).toBe('written r3');
    expect(await driver.write('set', 'new', 'x', 'IFREV', 0)).toBe('written r4');
    expect(await driver.write('set', 'new', 'x', 'IFREV', 0)).toBe('unchanged r4');
    expect(await driver.write('set', 'k', '', 'GET', 'PXAT', driver.time + 50)).toBe(
      'written r5 was c',
    );
    expect(await driver.read('get', 'k')).toBe(` r5 ${driver.time + 50}`);
    expect(await driver.write('set', 'k', 'd')).toBe('written r6');
    expect(await driver.read('get', 'k')).toBe('d r6 forever');
  });

  it('del, mdel, exists', async () => {
    const driver = await open(slow);
    expect(await driver.write('mset', 'a', 1, 'b', 2, 'c', 3, 'a', 4)).toBe('4');
    expect(await driver.read('exists', 'a', 'b', 'x', 'a')).toBe('3');
    expect(await driver.write('del', 'a')).toBe('1');
    expect(await driver.write('del', 'a')).toBe('0');
    expect(await driver.write('mdel', 'a', 'b', 'c', 'b')).toBe('2');
    expect(driver.state.counts().keys).toBe(0);
  });

  it('mget keeps the order of its keys', async () => {
    const driver = await open(slow);
    await driver.write('mset', 'a', 1, 'b', 2);
    expect(await driver.read('mget', 'b', 'x', 'a', 'b')).toMatch(
      /^\[2 r\d forever, null, 1 r\d forever, 2 r\d forever\]$/,
    );
  });

  it('incr', async () => {
    const driver = await open(slow);
    expect(await driver.write('incr', 'n', 5)).toBe('5');
    expect(await driver.write('incr', 'n', -7)).toBe('-2');
    await driver.write('set', 'n', 'seven', 'PXAT', driver.time + 99);
    expect(await driver.write('incr', 'n', 1)).toBe('NOT_INTEGER');
    await driver.write('set', 'n', '7', 'PXAT', driver.time + 99);
    expect(await driver.write('incr', 'n', 1)).toBe('8');
    expect(await driver.read('ttl', 'n')).toBe('99');
  });

  it('append', async () => {
    const driver = await open(slow);
    expect(await driver.write('append', 'k', 'ab')).toBe('2');
    expect(await driver.write('append', 'k', 'cde')).toBe('5');
    expect(await driver.read('get', 'k')).toBe('abcde r2 forever');
    expect(await driver.write('append', 'k', new Uint8Array(MAX_VALUE_BYTES - 5))).toBe(
      String(MAX_VALUE_BYTES),
    );
    expect(await driver.write('append', 'k', 'x')).toBe('TOO_LARGE');
    expect(driver.state.counts().bytes).toBe(MAX_VALUE_BYTES);
  });

  it('cas and cad', async () => {
    const driver = await open(slow);
    expect(await driver.write('cas', 'k', '', 'x')).toBe('unchanged r0');
    await driver.write('set', 'k', 'a', 'PXAT', driver.time + 9);
    expect(await driver.write('cas', 'k', 'b', 'c')).toBe('unchanged r1');
    expect(await driver.write('cas', 'k', 'a', 'c')).toBe('written r2');
    expect(await driver.read('ttl', 'k')).toBe('9');
    expect(await driver.write('cad', 'k', 'a')).toBe('unchanged r2');
    expect(await driver.write('cad', 'k', 'c')).toBe('written r3');
    expect(await driver.write('cad', 'k', 'c')).toBe('unchanged r0');
    expect(await driver.read('exists', 'k')).toBe('0');
  });

  it('expire, persist, ttl', async () => {
    const driver = await open(slow);
    expect(await driver.read('ttl', 'k')).toBe('-2');
    expect(await driver.write('expire', 'k', 'PXAT', 5)).toBe('0');
    await driver.write('set', 'k', 'v');
    expect(await driver.read('ttl', 'k')).toBe('-1');
    expect(await driver.write('persist', 'k')).toBe('0');
    expect(await driver.write('expire', 'k', 'PXAT', driver.time + 10)).toBe('1');
    expect(await driver.read('ttl', 'k')).toBe('10');
    expect(await driver.write('persist', 'k')).toBe('1');
    expect(await driver.read('ttl', 'k')).toBe('-1');
    expect(await driver.read('get', 'k')).toBe('v r3 forever');
    expect(await driver.write('expire', 'k', 'PXAT', 0)).toBe('1');
    expect(await driver.read('get', 'k')).toBe('null');
  });

  it('scan', async () => {
    const driver = await open(slow);
    const page = (...args: Arg[]): Promise<string> => driver.read('scan', ...args);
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
    const driver = await open();
    putUnknownType(driver, 'h');
    expect(await driver.read('get', 'h')).toBe('WRONG_TYPE');
    expect(await driver.read('mget', 'h')).toBe('[null]');
    for (const [name, ...args] of [
      ['set', 'x', 'GET'],
      ['incr', '1'],
      ['append', 'x'],
      ['cas', 'a', 'b'],
      ['cad', 'a'],
    ] as const) {
      expect(await driver.write(name, 'h', ...args)).toBe('WRONG_TYPE');
    }
    expect(await driver.write('expire', 'h', 'PXAT', driver.time + 5)).toBe('1');
    expect(await driver.read('ttl', 'h')).toBe('5');
    expect(await driver.write('persist', 'h')).toBe('1');
    expect(driver.state.keyRecord(prefetchKey(0, bytes('h'), 'value'))).toBeUndefined();
    expect(await driver.read('exists', 'h')).toBe('1');
    expect(await driver.write('del', 'h')).toBe('1');
  });

  it('reports 64-bit overflow and leaves the value unchanged', async () => {
    const edge = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
    await fc.assert(
      fc.asyncProperty(edge, edge, async (start, by) => {
        const driver = await open();
        await driver.write('set', 'n', String(start));
        const sum = start + by;
        const fits = sum >= -(2n ** 63n) && sum < 2n ** 63n;
        expect(await driver.write('incr', 'n', String(by))).toBe(fits ? String(sum) : 'OVERFLOW');
        expect(await driver.read('get', 'n')).toBe(
          `${fits ? sum : start} r${fits ? 2 : 1} forever`,
        );
      }),
    );
    const driver = await open();
    await driver.write('set', 'n', '9223372036854775807');
    expect(await driver.write('incr', 'n', 1)).toBe('OVERFLOW');
    await driver.write('set', 'n', '-9223372036854775808');
    expect(await driver.write('incr', 'n', -1)).toBe('OVERFLOW');
    expect(await driver.write('incr', 'n', '9223372036854775807')).toBe('-1');
  });

  it('accepts binary keys and values', async () => {
    const driver = await open();
    const all = Uint8Array.from({ length: 256 }, (_, i) => i);
    const keys = [all, ...Array.from(all, (byte) => Uint8Array.of(byte)), bytes('__proto__'), ''];
    for (const [i, key] of keys.entries()) await driver.write('set', key, i);
    for (const [i, key] of keys.entries()) {
      expect(await driver.read('get', key)).toBe(`${i} r${i + 1} forever`);
    }
    expect(driver.state.counts().keys).toBe(keys.length);
    await driver.write('set', 'all', all);
    expect(await driver.read('get', 'all')).toContain(Buffer.from(all).toString('latin1'));
  });

  it('isolates databases', async () => {
    const driver = await open();
    await driver.write('set', 'k', 'zero');
    await driver.send({ ...command('set', 'k', 'seven'), database: 7 });
    expect(await driver.read('get', 'k')).toBe('zero r1 forever');
    expect(await driver.readRaw({ ...command('exists', 'k'), database: 6 })).toEqual({
      kind: 'reply',
      reply: { kind: 'integer', value: 0n },
    });
    expect(await driver.read('scan', '', '')).toBe('k=zero > end');
  });

  it('keeps revisions increasing when a key is recreated', async () => {
    const driver = await open();
    await driver.write('set', 'k', 'a');
    await driver.write('del', 'k');
    expect(await driver.write('set', 'k', 'b')).toBe('written r3');
    expect(driver.state.descriptor.revision).toBe(3);
  });

  it('replies SYNTAX to invalid commands without changing anything', async () => {
    const driver = await open();
    expect(await driver.write('set', 'k')).toBe('SYNTAX');
    expect(await driver.write('set', 'k', 'v', 'PX', 5)).toBe('SYNTAX');
    expect(await driver.write('set', 'k', 'v', 'EVERY')).toBe('SYNTAX');
    expect(await driver.write('get', 'k')).toBe('SYNTAX');
    expect(await driver.read('set', 'k', 'v')).toBe('SYNTAX');
    expect(await driver.read('get')).toBe('SYNTAX');
    expect(driver.state.counts().keys).toBe(0);
    expect(driver.machine.sessions.counts.records).toBe(0);
  });
});

describe('coverage', () => {
  /** Commands with higher codes are covered by the other files in this directory. */
  const LAST_CORE_CODE = 15;

  coverage(COMMAND_TABLE.filter((spec) => spec.code <= LAST_CORE_CODE));
});

/** String commands. See also rkv.test.ts. */

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MAX_PATCHED_STRING_BYTES } from '../../../src/api/limits.js';
import { OVER_BUDGET } from '../../../src/kv/handler/budget.js';
import { Driver } from '../driver.js';
import { longBudget, MemoryKeyspace } from '../support/memory-keyspace.js';

describe('string commands', () => {
  it('set compares and keeps the expiry', async () => {
    const driver = await Driver.open();
    expect(await driver.write('rkv.set', 'k', 'a', 'IFEQ', 'a')).toBe('[0, 0, null]');
    expect(await driver.write('rkv.set', 'k', 'a', 'IFNE', 'a')).toBe('[1, 1, null]');
    expect(await driver.write('rkv.set', 'k', 'b', 'IFNE', 'a')).toBe('[0, 1, null]');
    expect(await driver.write('rkv.set', 'k', 'b', 'IFEQ', 'x', 'GET')).toBe('[0, 1, a]');
    expect(await driver.write('rkv.set', 'k', 'b', 'IFEQ', 'a', 'PXAT', driver.time + 9)).toBe(
      '[1, 2, null]',
    );
    expect(await driver.write('rkv.set', 'k', 'c', 'KEEPTTL')).toBe('[1, 3, null]');
    expect(await driver.read('pttl', 'k')).toBe('9');
    expect(await driver.write('set', 'k', 'd', 'KEEPTTL', 'PXAT', 5)).toBe('SYNTAX');
    expect(await driver.write('rkv.set', 'new', 'd', 'KEEPTTL')).toBe('[1, 4, null]');
    expect(await driver.read('pttl', 'new')).toBe('-1');
  });

  it('digest, and conditions on it', async () => {
    const driver = await Driver.open();
    expect(await driver.read('digest', 'k')).toBe('null');
    expect(await driver.write('rkv.set', 'k', 'v', 'IFDEQ', '2d06800538d394c2')).toBe(
      '[0, 0, null]',
    );
    expect(await driver.write('rkv.set', 'k', 'hello', 'IFDNE', '2d06800538d394c2')).toBe(
      '[1, 1, null]',
    );
    expect(await driver.read('digest', 'k')).toBe('9555e8555c62dcfd');
    expect(await driver.write('rkv.set', 'k', 'x', 'IFDNE', '9555E8555C62DCFD')).toBe(
      '[0, 1, null]',
    );
    expect(await driver.write('rkv.set', 'k', 'x', 'IFDEQ', '9555e8555c62dcf')).toBe('SYNTAX');
    expect(await driver.write('rkv.set', 'k', 'v8', 'IFDEQ', '9555E8555C62DCFD')).toBe(
      '[1, 2, null]',
    );
    expect(await driver.read('digest', 'k')).toBe('0cc76dbb41381419');
    expect(await driver.write('delex', 'k', 'IFDNE', '0cc76dbb41381419')).toBe('0');
    expect(await driver.write('delex', 'k', 'IFDEQ', '0cc76dbb41381419')).toBe('1');
    expect(await driver.write('delex', 'k', 'IFDNE', '0cc76dbb41381419')).toBe('0');
    await driver.write('hset', 'k', 'f', 'v');
    expect(await driver.read('digest', 'k')).toBe('WRONG_TYPE');
    expect(await driver.write('set', 'k', 'x', 'IFDNE', '0cc76dbb41381419')).toBe('WRONG_TYPE');
    expect(await driver.write('delex', 'k', 'IFDNE', '0cc76dbb41381419')).toBe('WRONG_TYPE');
  });

  it('getdel and delex', async () => {
    const driver = await Driver.open();
    expect(await driver.write('getdel', 'k')).toBe('null');
    await driver.write('set', 'k', 'a');
    expect(await driver.write('getdel', 'k')).toBe('a');
    expect(await driver.read('exists', 'k')).toBe('0');
    await driver.write('set', 'k', 'a');
    expect(await driver.write('delex', 'k', 'IFEQ', 'b')).toBe('0');
    expect(await driver.write('delex', 'k', 'IFNE', 'a')).toBe('0');
    expect(await driver.write('delex', 'k', 'IFNE', 'b')).toBe('1');
    expect(await driver.write('delex', 'k', 'IFNE', 'b')).toBe('0');
    await driver.write('set', 'k', 'a');
    expect(await driver.write('delex', 'k', 'IFEQ', 'a')).toBe('1');
    await driver.write('set', 'k', 'a');
    expect(await driver.write('delex', 'k')).toBe('1');
    expect(await driver.write('delex', 'k')).toBe('0');
  });

  it('getex', async () => {
    const driver = await Driver.open();
    expect(await driver.write('getex', 'k', 'PERSIST')).toBe('null');
    await driver.write('set', 'k', 'a');
    expect(await driver.write('getex', 'k', 'PERSIST')).toBe('a');
    expect(await driver.write('getex', 'k', 'PXAT', driver.time + 9)).toBe('a');
    expect(await driver.read('pttl', 'k')).toBe('9');
    expect(await driver.write('getex', 'k', 'PERSIST')).toBe('a');
    expect(await driver.read('pttl', 'k')).toBe('-1');
    expect(await driver.write('getex', 'k', 'PXAT', 1)).toBe('a');
    expect(await driver.read('get', 'k')).toBe('null');
    expect(await driver.write('getex', 'k', 'NX')).toBe('SYNTAX');
  });

  it('strlen, getrange, setrange', async () => {
    const driver = await Driver.open();
    expect(await driver.read('strlen', 'k')).toBe('0');
    expect(await driver.read('getrange', 'k', 0, -1)).toBe('');
    expect(await driver.write('setrange', 'k', 3, '')).toBe('0');
    expect(await driver.read('exists', 'k')).toBe('0');
    expect(await driver.write('setrange', 'k', 3, 'abc')).toBe('6');
    expect(await driver.read('getrange', 'k', 0, -1)).toBe('\0\0\0abc');
    expect(await driver.write('setrange', 'k', 1, 'xy')).toBe('6');
    expect(await driver.write('setrange', 'k', 1, '')).toBe('6');
    expect(await driver.read('strlen', 'k')).toBe('6');
    for (const [start, end, found] of [
      [1, 2, 'xy'],
      [-2, -1, 'bc'],
      [-100, 100, '\0xyabc'],
      [4, 2, ''],
      [9, 12, ''],
      [-1, -2, ''],
      [0, -100, '\0'],
      ['-9223372036854775808', '9223372036854775807', '\0xyabc'],
    ] as const) {
      expect(await driver.read('getrange', 'k', start, end)).toBe(found);
    }
    expect(await driver.write('setrange', 'k', -1, 'x')).toBe('OUT_OF_RANGE');
    expect(await driver.write('setrange', 'k', MAX_PATCHED_STRING_BYTES, 'x')).toBe('TOO_LARGE');
    expect(await driver.write('setrange', 'k', '9223372036854775807', 'x')).toBe('TOO_LARGE');
  });

  it('incrbyfloat', async () => {
    const driver = await Driver.open();
    expect(await driver.write('incrbyfloat', 'k', '10.50')).toBe('10.5');
    expect(await driver.write('incrbyfloat', 'k', '0.1')).toBe('10.6');
    expect(await driver.write('incrbyfloat', 'k', '-5')).toBe('5.6');
    await driver.write('set', 'k', '5.0e3', 'PXAT', driver.time + 9);
    expect(await driver.write('incrbyfloat', 'k', '2.0e2')).toBe('5200');
    expect(await driver.read('pttl', 'k')).toBe('9');
    expect(await driver.write('incrbyfloat', 'k', 'inf')).toBe('NAN_OR_INFINITY');
    await driver.write('set', 'k', 'seven');
    expect(await driver.write('incrbyfloat', 'k', '1')).toBe('NOT_FLOAT');
    expect(await driver.read('get', 'k')).toBe('seven');
  });

  it('msetnx', async () => {
    const driver = await Driver.open();
    expect(await driver.write('msetnx', '{k}a', 1, '{k}b', 2, '{k}a', 3)).toBe('1');
    expect(await driver.read('mget', '{k}a', '{k}b')).toBe('[3, 2]');
    expect(await driver.write('msetnx', '{k}c', 1, '{k}b', 4)).toBe('0');
    expect(await driver.read('exists', '{k}c')).toBe('0');
  });

  it('lcs', async () => {
    const driver = await Driver.open();
    await driver.write('mset', '{k}a', 'ohmytext', '{k}b', 'mynewtext');
    expect(await driver.read('lcs', '{k}a', '{k}b')).toBe('mytext');
    expect(await driver.read('lcs', '{k}a', '{k}b', 'LEN')).toBe('6');
    expect(await driver.read('lcs', '{k}a', '{k}b', 'IDX')).toBe(
      '[matches, [[[4, 7], [5, 8]], [[2, 3], [0, 1]]], len, 6]',
    );
    expect(await driver.read('lcs', '{k}a', '{k}b', 'IDX', 'MINMATCHLEN', 4, 'WITHMATCHLEN')).toBe(
      '[matches, [[[4, 7], [5, 8], 4]], len, 6]',
    );
    expect(await driver.read('lcs', '{k}a', '{k}none')).toBe('');
    expect(await driver.read('lcs', '{k}none', '{k}none', 'LEN')).toBe('0');
    expect(await driver.read('lcs', '{k}none', '{k}none', 'IDX')).toBe('[matches, [], len, 0]');
  });

  it("lcs picks the same subsequence as Redis's table, across word boundaries", async () => {
    const expected = (a: string, b: string): string => {
      let above = Array<string>(b.length + 1).fill('');
      for (const char of a) {
        const row = [''];
        for (let j = 1; j <= b.length; j++) {
          const [up, left] = [above[j]!, row[j - 1]!];
          row.push(char === b[j - 1] ? above[j - 1] + char : up.length > left.length ? up : left);
        }
        above = row;
      }
      return above.at(-1)!;
    };
    const runs = fc.array(fc.tuple(fc.constantFrom(...'abcd'), fc.constantFrom(1, 1, 1, 2, 40)), {
      maxLength: 30,
      size: 'max',
    });
    const text = runs.map((each) => each.map(([char, count]) => char.repeat(count)).join(''));
    const driver = await Driver.open();
    await fc.assert(
      fc.asyncProperty(text, text, async (a, b) => {
        await driver.write('mset', '{k}a', a, '{k}b', b);
        expect(await driver.read('lcs', '{k}a', '{k}b')).toBe(expected(a, b));
      }),
    );
  });

  it('lcs is limited by the budget, and by the size of its table as in Redis', () => {
    const keyspace = new MemoryKeyspace();
    keyspace.run('mset', 'a', 'ab'.repeat(5000), 'b', 'b'.repeat(1e4), 'huge', Buffer.alloc(1e5));
    expect(() => keyspace.run('lcs', 'a', 'b', 'LEN')).toThrow(OVER_BUDGET);
    keyspace.budget = longBudget();
    expect(keyspace.run('lcs', 'a', 'b', 'LEN')).toBe(5000);
    expect(keyspace.run('lcs', 'huge', 'huge')).toMatch(/^-ERR Insufficient memory/);
  });
});

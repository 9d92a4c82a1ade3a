/**
 * HyperLogLog commands. test/redis/commands/differential.test.ts compares them with Redis.
 */

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  decodeRegisters,
  emptyHyperLogLog,
  emptySparse,
  estimate,
  raiseRegister,
  raiseSparseRegister,
} from '../../../src/kv/encodings/hyperloglog.js';
import { Driver } from '../driver.js';

describe('hyperloglog', () => {
  it('pfadd, pfcount, pfmerge', async () => {
    const driver = await Driver.open();
    expect(await driver.read('pfcount', '{k}a')).toBe('0');
    expect(await driver.write('pfadd', '{k}a')).toBe('1');
    expect(await driver.write('pfadd', '{k}a')).toBe('0');
    expect(await driver.write('pfadd', '{k}a', 'x', 'y', 'z')).toBe('1');
    expect(await driver.write('pfadd', '{k}a', 'x', 'y', 'z')).toBe('0');
    expect(await driver.write('pfadd', '{k}b', 'z', 'w')).toBe('1');
    expect(await driver.read('pfcount', '{k}a', '{k}b', '{k}none')).toBe('4');
    expect(await driver.write('pfmerge', '{k}d', '{k}a', '{k}b')).toBe('OK');
    expect(await driver.read('pfcount', '{k}d')).toBe('4');
    await driver.write('set', '{k}s', 'a string');
    expect(await driver.read('pfcount', '{k}a', '{k}s')).toBe('NOT_HLL');
    expect(await driver.write('pfadd', '{k}s', 'x')).toBe('NOT_HLL');
    expect(await driver.write('pfmerge', '{k}s', '{k}a')).toBe('NOT_HLL');
    await driver.write('set', '{k}s', emptyHyperLogLog().subarray(0, 17));
    expect(await driver.write('pfadd', '{k}s', 'x')).toBe('CORRUPT_HLL');
    expect(await driver.read('pfcount', '{k}s')).toBe('CORRUPT_HLL');
  });

  it('merges into the same bytes as adding all elements to one dense sketch', async () => {
    const driver = await Driver.open();
    const ids = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i);
    await driver.write('pfadd', '{k}dense', ...ids(0, 5000));
    await driver.write('pfadd', '{k}sparse', ...ids(5000, 5100));
    await driver.write('pfadd', '{k}target', ...ids(5100, 5200));
    await driver.write('pfadd', '{k}all', ...ids(0, 5200));
    await driver.write('pfmerge', '{k}target', '{k}dense', '{k}sparse');
    expect(await driver.read('get', '{k}target')).toBe(await driver.read('get', '{k}all'));
  });

  it('preserves registers across sparse and dense updates', async () => {
    const change = fc.tuple(fc.integer({ min: 0, max: 16383 }), fc.integer({ min: 1, max: 51 }));
    const near = fc.tuple(fc.integer({ min: 100, max: 120 }), fc.integer({ min: 1, max: 3 }));
    await fc.assert(
      fc.property(fc.array(fc.oneof(near, change), { maxLength: 200 }), (changes) => {
        const expected = new Uint8Array(16_384);
        let value = emptyHyperLogLog();
        for (const [register, count] of changes) {
          const raised = raiseRegister(value, register, count);
          expect(raised === value).toBe((expected[register] as number) >= count);
          value = raised as Buffer;
          expected[register] = Math.max(expected[register] as number, count);
        }
        expect(decodeRegisters(value)).toEqual(expected);
      }),
      { numRuns: 60 },
    );
  });

  it('converts to dense when the encoding is too long or a register too large', () => {
    expect(raiseSparseRegister(emptySparse(), 5, 33, 3000)).toBe('dense');
    expect(raiseSparseRegister(emptySparse(), 5, 32, 3)).toBe('dense');
    expect(raiseSparseRegister(Buffer.from([0]), 5, 1, 3000)).toBeNull();
  });

  it('estimates within a few percent', async () => {
    let value = emptyHyperLogLog();
    const driver = await Driver.open();
    for (let i = 0; i < 20; i++) {
      await driver.write('pfadd', 'k', ...Array.from({ length: 1000 }, (_, j) => i * 1000 + j));
    }
    const count = Number(await driver.read('pfcount', 'k'));
    expect(Math.abs(count - 20_000)).toBeLessThan(500);
    value = raiseRegister(value, 3, 51) as Buffer;
    expect(estimate(decodeRegisters(value) as Uint8Array)).toBe(1);
  });
});

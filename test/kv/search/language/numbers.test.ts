import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parseExactNumber } from '../../../../src/kv/search/language/numbers.js';

function compare(a: string, b: string): number {
  const [x, y] = [parseExactNumber(a)!, parseExactNumber(b)!];
  return Math.sign(x.value - y.value || x.remainder - y.remainder);
}

it('orders all 64-bit integers', async () => {
  const integer = fc.bigInt(-(2n ** 63n), 2n ** 64n - 1n);
  await fc.assert(
    fc.property(integer, fc.bigInt(-3000n, 0n), (a, step) => {
      expect(compare(String(a), String(a + step))).toBe(Math.sign(Number(-step)) + 0);
    }),
    { seed: 1, numRuns: 2000 },
  );
});

it.each([
  ['9007199254740993', '9007199254740992', 1],
  ['9007199254740993', '+09007199254740993.00', 0],
  ['9007199254740993', '9.007199254740993e15', 0],
  ['9007199254740993', '90071992547409930E-1', 0],
  ['1234567000000000000', '1.234567e+18', 0],
  ['-9007199254740992', '-9007199254740992.5', 1],
  ['18446744073709551615', '18446744073709551614', 1],
])('compares %s with %s', (a, b, order) => expect(compare(a, b)).toBe(order));

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { inNameOrder, inScoreOrder } from '../../../src/kv/handler/bulk.js';

it('sorts like a stable comparison sort, whatever prefixes the names share', async () => {
  const text = fc.string({ unit: fc.constantFrom('\0', 'a', '\xff'), maxLength: 8 });
  const names = fc.array(text, { maxLength: 300, size: 'max' });
  const property = fc.property(text, names, (prefix, suffixes) => {
    const items = suffixes.map((suffix, index) => ({ name: prefix + suffix, index }));
    const expected = items.toSorted((a, b) => Number(a.name > b.name) - Number(a.name < b.name));
    expect(inNameOrder({ charge: () => undefined }, items)).toEqual(expected);
  });
  await fc.assert(property, { numRuns: 40 });
});

it('sorts by score like a stable comparison sort, also with ties, zeros and infinities', async () => {
  const score = fc.oneof(
    fc.constantFrom(0, -0, 1, Infinity, -Infinity),
    fc.double({ noNaN: true }),
  );
  const entries = fc.array(fc.record({ score, rank: fc.nat(2) }), { maxLength: 60, size: 'max' });
  const property = fc.property(entries, (given) => {
    const items = given.map((entry, index) => ({ ...entry, index }));
    const expected = items.toSorted((a, b) => a.score - b.score || a.rank - b.rank);
    const sorted = inScoreOrder({ charge: () => undefined }, items, (a, b) => a.rank - b.rank);
    expect(sorted).toEqual(expected);
  });
  await fc.assert(property, { numRuns: 40 });
});

it('charges for the comparisons of names that differ only after a long way', () => {
  const stepsFor = (toName: (i: number) => string): number => {
    const charges: number[] = [];
    const items = Array.from({ length: 1000 }, (_, i) => ({ name: toName(1999 - i) }));
    inNameOrder({ charge: (steps) => void charges.push(steps) }, items);
    return charges.reduce((sum, steps) => sum + steps);
  };
  expect(stepsFor((i) => `${i % 2}:same:same:${i}`)).toBeGreaterThan(5 * stepsFor(String));
});

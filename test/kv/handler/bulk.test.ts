import fc from 'fast-check';
import { expect, it } from 'vitest';
import { inNameOrder } from '../../../src/kv/handler/bulk.js';

it('sorts like a stable comparison sort, whatever prefixes the names share', () => {
  const text = fc.string({ unit: fc.constantFrom('\0', 'a', '\xff'), maxLength: 8 });
  const names = fc.array(text, { maxLength: 300, size: 'max' });
  const property = fc.property(text, names, (prefix, suffixes) => {
    const items = suffixes.map((suffix, index) => ({ name: prefix + suffix, index }));
    const expected = items.toSorted((a, b) => Number(a.name > b.name) - Number(a.name < b.name));
    expect(inNameOrder({ charge: () => undefined }, items)).toEqual(expected);
  });
  fc.assert(property, { numRuns: 40 });
});

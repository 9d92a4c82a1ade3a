import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { fromByteKey } from '../../../src/common/bytes.js';
import { parseSelector, SelectorIndex, toSelectorId } from '../../../src/kv/watch/selector.js';

const keys = fc
  .array(fc.constantFrom('\0', 'a', '\xff'), { maxLength: 4 })
  .map((bytes) => bytes.join(''));
const selectors = fc
  .record({ database: fc.nat(1), key: keys.map(fromByteKey), isPrefix: fc.boolean() })
  .map(toSelectorId);

it('matches the same selectors as a linear search', async () => {
  await fc.assert(
    fc.property(fc.array(selectors, { minLength: 60 }), keys, (toggled, key) => {
      const index = new SelectorIndex();
      const present = new Set<string>();
      for (const id of toggled) {
        if (present.delete(id)) index.delete(id);
        else {
          present.add(id);
          index.add(id);
        }
      }
      const expected = [...present].filter((id) => {
        const selector = parseSelector(id);
        return (
          selector.database === 0 &&
          (selector.isPrefix ? key.startsWith(selector.key) : key === selector.key)
        );
      });
      expect(index.match(0, key).toSorted()).toEqual(expected.sort());
      const prefixes = [...present].filter((id) => id.startsWith('\0p'));
      const id = `\0p${key}`;
      const depths = [id, ...prefixes.filter((other) => other.startsWith(id))].map(
        (deepest) => prefixes.filter((other) => deepest.startsWith(other)).length,
      );
      expect(index.nesting(id)).toBe(Math.max(...depths));
    }),
  );
});

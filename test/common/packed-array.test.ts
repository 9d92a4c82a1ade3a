import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { PackedArray } from '../../src/common/packed-array.js';

const index = fc
  .tuple(fc.constantFrom(0, 510, 1022, 5000, 2 ** 40 - 2), fc.nat(3))
  .map(([a, b]) => a + b);
const value = fc
  .tuple(fc.constantFrom(1, 7, 15, 31, 52), fc.nat(4))
  .map(([bits, b]) => 2 ** bits - 2 + b);
const set = fc.record({ at: index, value });
const retain = fc.record({ from: index, to: index });

test('keeps the values of a map, and frees all of its memory', async () => {
  const property = fc.property(
    fc.array(fc.oneof(set, set, set, retain), { size: 'medium' }),
    (steps) => {
      const array = new PackedArray();
      const model = new Map<number, number>();
      for (const step of steps) {
        if ('at' in step) {
          array.set(step.at, step.value);
          model.set(step.at, step.value);
        } else {
          array.retain(step.from, step.to);
          for (const at of model.keys()) if (at < step.from || at > step.to) model.delete(at);
        }
        expect([...model.keys()].map((at) => array.get(at))).toEqual([...model.values()]);
      }
      array.forEachIndex(0, Infinity, (at) => model.delete(at));
      expect(model.size).toBe(0);
      array.retain(1, 0);
      expect(array.bytes).toBe(0);
    },
  );
  await fc.assert(property);
});

import { expect, it } from 'vitest';
import { createPrng } from '../../src/common/prng.js';
import { SortedMap } from '../../src/common/sorted-map.js';

it('iterates ranges in both directions while it grows and shrinks', () => {
  const random = createPrng(1);
  const randomName = (): string => String(random.below(1000));
  const map = new SortedMap<{ name: string }>();
  const model = new Set<string>();
  for (let step = 0; step < 15_000; step++) {
    const name = randomName();
    if (step % 12_000 < 2000) {
      map.set({ name });
      model.add(name);
    } else {
      map.delete(name);
      model.delete(name);
    }
    if (step % 25 !== 0) continue;
    const [from, to, reverse] = [
      randomName(),
      step % 3 === 0 ? null : randomName(),
      step % 2 === 0,
    ];
    const expected = [...model]
      .filter((other) => other >= from && (to === null || other < to))
      .sort();
    expect(Array.from(map.range({ from, to, reverse }), (item) => item.name)).toEqual(
      reverse ? expected.reverse() : expected,
    );
  }
});

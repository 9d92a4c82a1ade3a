import { expect, it } from 'vitest';
import { type Item, spread } from '../../../src/cluster/balancer/spread.js';

const MIB = 1024 * 1024;

it('finds the best of thousands of pairs without asking for each where it may go', () => {
  let asked = 0;
  const pieces = Array.from({ length: 400 }, (_, i): Item => {
    const node = (i % 2) + 1;
    return {
      shard: i + 1,
      node,
      // One node has 200 MiB for each MiB that the other has.
      bytes: (node === 1 ? 200 : 1) * MIB + i,
      load: 0,
      pinned: false,
      moveCost: i,
      penaltyAt() {
        asked++;
        return 0;
      },
    };
  });
  const change = spread(pieces, [1, 2]);
  expect(change?.reason).toBe('bytes');
  // The largest of the one for the smallest of the other.
  expect(change?.moves.map(({ item, to }) => [item.shard, to])).toEqual([
    [399, 2],
    [2, 1],
  ]);
  expect(asked).toBeLessThan(10 * pieces.length);
});

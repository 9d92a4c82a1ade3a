import { expect, it } from 'vitest';
import { type Item, spread } from '../../../src/cluster/balancer/spread.js';

const MIB = 1024 * 1024;

it('finds the best swap among thousands of pairs with a linear number of penalty lookups', () => {
  let penaltyCalls = 0;
  const items = Array.from({ length: 400 }, (_, i): Item => {
    const node = (i % 2) + 1;
    return {
      shard: i + 1,
      node,
      // Items on node 1 are 200 times as large as those on node 2.
      bytes: (node === 1 ? 200 : 1) * MIB + i,
      load: 0,
      moveCost: i,
      penaltyAt() {
        penaltyCalls++;
        return 0;
      },
    };
  });
  const change = spread(items, [1, 2]);
  expect(change?.reason).toBe('bytes');
  // Node 1's largest item is swapped with node 2's smallest.
  expect(change?.moves.map(({ item, to }) => [item.shard, to])).toEqual([
    [399, 2],
    [2, 1],
  ]);
  expect(penaltyCalls).toBeLessThan(10 * items.length);
});

it('evens out counts through a third node if zones forbid the direct move', () => {
  const items = [1, 1, 1, 2, 2, 3].map(
    (node, i): Item => ({
      shard: i + 1,
      node,
      bytes: 0,
      load: 0,
      moveCost: 0,
      penaltyAt: (to) => (node === 1 && to === 3 ? 1 : 0),
    }),
  );
  expect(spread(items, [1, 2, 3])?.moves.map(({ item, to }) => [item.node, to])).toEqual([
    [1, 2],
    [2, 3],
  ]);
});

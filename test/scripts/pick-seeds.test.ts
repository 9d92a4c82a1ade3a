import { expect, it } from 'vitest';
import { pickSeeds } from '../../scripts/sim/pick-seeds.js';

const seed = (seed: number, cpuMs: number, ...points: string[]) => ({
  seed,
  cpuMs,
  coverage: points.map((point): [string, number] => [point, 1]),
});

const results = [
  seed(1, 400, 'crash', 'split'),
  seed(2, 100, 'crash', 'split'),
  seed(3, 100, 'crash', 'split'),
  seed(4, 100, 'merge', 'split'),
  seed(5, 900, 'crash', 'split', 'merge', 'move'),
];

it('prefers cheap seeds, then seeds that add new coverage', () => {
  expect(pickSeeds(results, 3, [])).toEqual([2, 4, 3]);
  expect(pickSeeds(results, 9, [])).toEqual([2, 4, 3, 5, 1]);
});

it('picks an expensive seed early if no other reaches a required point', () => {
  expect(pickSeeds(results, 3, ['crash', 'move'])).toEqual([2, 5, 4]);
});

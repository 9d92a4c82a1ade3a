import { expect, it } from 'vitest';
import { type Configuration, deviations } from '../../../src/test-tools/bench/configuration.js';

const DEFAULT: Configuration = {
  nodes: 3,
  shards: 1,
  votersPerShard: [3],
  leadersPerNode: [4, 0, 0],
  engines: ['level'],
  sync: true,
  leaderLeases: 'off',
  health: 'ok',
  options: {},
};

it('accepts a new cluster, whose leaders are all on one node', () => {
  expect(deviations(DEFAULT)).toEqual([]);
  expect(deviations({ ...DEFAULT, health: 'degraded' })).toEqual(['health is degraded']);
});

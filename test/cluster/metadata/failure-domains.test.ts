/** Replicas avoid each other's zones, and then each other's hosts. */
import { expect, it } from 'vitest';
import { pickTargetNode } from '../../../src/cluster/metadata/shards.js';
import { getShard, newMetadata } from './support.js';

/** The node that takes over from node 1. Each place is a zone and a host, and the first nodes have the shard. */
function drainTarget(places: string, { replicas = 3 } = {}) {
  const labels = places.split(' ').map((place) => ({ zone: place[0]!, host: place[1]! }));
  const initial = newMetadata(labels.length, 1, replicas);
  const nodes = initial.nodes.map((node, i) => ({ ...node, labels: labels[i]! }));
  return pickTargetNode({ ...initial, nodes }, getShard(initial, 1), 1)?.id;
}

it('prefers an unused host within a zone', () => {
  expect(drainTarget('a1 a2 a3 a2 a3 a1')).toBe(6);
});

it('tells equal host names in different zones apart', () => {
  expect(drainTarget('a3 a1 b2 a1 a2')).toBe(5);
});

it('shares a host rather than give one zone a majority', () => {
  expect(drainTarget('c2 a1 a2 b1 c1 a3 b1', { replicas: 5 })).toBe(7);
});

import { expect, it } from 'vitest';
import { nonQuorumNodes, pickTargetNode } from '../../../src/cluster/metadata/shards.js';
import { applyAll, getShard, newMetadata, nodeInfo } from './support.js';

const registered = (id: number) => ({ op: 'register-node', node: nodeInfo(id, `d${id}`) }) as const;
const nearlyFull = (id: number) =>
  ({ op: 'register-node', node: { ...nodeInfo(id, `d${id}`), nearlyFull: true } }) as const;

it('prefers a target node that is not nearly full', () => {
  const initial = newMetadata(3, 1, 1);
  const target = (current = initial) => pickTargetNode(current, getShard(current, 1), 1)?.id;
  expect(target()).toBe(2);
  const full = applyAll(initial, nearlyFull(2));
  expect(target(full)).toBe(3);
  expect(target(applyAll(full, nearlyFull(3)))).toBe(2);
  expect(target(applyAll(full, registered(2)))).toBe(2);
});

it('a votes=no node counts toward quorums while it is a voter of any shard', () => {
  const three = newMetadata(3, 1, 3);
  const labeled = (id: number, votes: string) =>
    ({ op: 'register-node', node: { ...nodeInfo(id, `d${id}`), labels: { votes } } }) as const;
  expect(nonQuorumNodes(applyAll(three, labeled(3, 'no')))).toEqual([]);
  expect(nonQuorumNodes(applyAll(newMetadata(3, 1, 1), labeled(3, 'no')))).toEqual([3]);
});

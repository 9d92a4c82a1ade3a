import { expect, it } from 'vitest';
import { nonQuorumNodes, pickTargetNode } from '../../../src/cluster/metadata/shard-placement.js';
import { newMetadata, nodeFacts, taken, theShard } from './support.js';

const registered = (id: number) =>
  ({ op: 'register-node', node: nodeFacts(id, `d${id}`) }) as const;
const nearlyFull = (id: number) =>
  ({ op: 'register-node', node: { ...nodeFacts(id, `d${id}`), nearlyFull: true } }) as const;

it('prefers a target node that is not nearly full', () => {
  const one = newMetadata(3, 1, 1);
  const successor = (now = one) => pickTargetNode(now, theShard(now, 1), 1)?.id;
  expect(successor()).toBe(2);
  const full = taken(one, nearlyFull(2));
  expect(successor(full)).toBe(3);
  expect(successor(taken(full, nearlyFull(3)))).toBe(2);
  expect(successor(taken(full, registered(2)))).toBe(2);
});

it('a votes=no node counts toward quorums while it is a voter of any shard', () => {
  const three = newMetadata(3, 1, 3);
  const labelled = (id: number, votes: string) =>
    ({ op: 'register-node', node: { ...nodeFacts(id, `d${id}`), labels: { votes } } }) as const;
  expect(nonQuorumNodes(taken(three, labelled(3, 'no')))).toEqual([]);
  expect(nonQuorumNodes(taken(newMetadata(3, 1, 1), labelled(3, 'no')))).toEqual([3]);
});

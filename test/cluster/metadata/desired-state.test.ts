/** Every node hosts the metadata group. These tests cover which nodes vote. */
import { describe, expect, it } from 'vitest';
import type { NodeRecord } from '../../../src/cluster/metadata/cluster-metadata.js';
import {
  metaGroupPlacement,
  type NodeHealth,
} from '../../../src/cluster/metadata/desired-state.js';

const node = (
  id: number,
  zone?: string,
  lifecycle: NodeRecord['lifecycle'] = 'serving',
): NodeRecord => ({
  id,
  diskId: `disk ${id}`,
  addresses: {
    grpc: null,
    redis: null,
    http: null,
    peer: null,
    redisCluster: null,
    sentinel: null,
  },
  labels: zone === undefined ? {} : { zone },
  release: null,
  versions: { min: 1, max: 1 },
  lifecycle,
});

const nodes = (count: number): NodeRecord[] =>
  Array.from({ length: count }, (_, at) => node(at + 1));

const health = (voters: readonly number[], dead: readonly number[] = []): NodeHealth => ({
  isVoter: (id) => voters.includes(id),
  isAlive: (id) => !dead.includes(id),
  isDead: (id) => dead.includes(id),
});

function chosenVoters(all: readonly NodeRecord[], current: NodeHealth): readonly number[] {
  const placed = metaGroupPlacement(all, current);
  expect(placed.map((placement) => placement.node)).toEqual(all.map(({ id }) => id));
  return placed.filter(({ role }) => role === 'voter').map((placement) => placement.node);
}

describe('the voters of the metadata group', () => {
  it('number 1, 3 or 5, and are kept when nodes join', () => {
    expect(chosenVoters(nodes(1), health([1]))).toEqual([1]);
    expect(chosenVoters(nodes(2), health([1]))).toEqual([1]);
    expect(chosenVoters(nodes(3), health([1]))).toEqual([1, 2, 3]);
    expect(chosenVoters(nodes(4), health([2, 3, 4]))).toEqual([2, 3, 4]);
    expect(chosenVoters(nodes(9), health([2, 3, 4]))).toEqual([1, 2, 3, 4, 5]);
  });

  it('gain a cordoned node last, and lose it first when they shrink', () => {
    const voters = (count: number, current: number[], cordoned: number) =>
      metaGroupPlacement(nodes(count), health(current), [cordoned]).flatMap(({ node, role }) =>
        role === 'voter' ? node : [],
      );
    expect(voters(4, [1], 2)).toEqual([1, 3, 4]);
    expect(voters(3, [1], 2)).toEqual([1, 2, 3]);
    expect(voters(4, [1, 2, 3], 2)).toEqual([1, 2, 3]);
    expect(voters(4, [1, 2, 3, 4], 2)).toEqual([1, 3, 4]);
  });

  it('exclude nodes labeled votes=no', () => {
    const all = nodes(4).map((record) =>
      record.id === 2 ? { ...record, labels: { votes: 'no' } } : record,
    );
    expect(chosenVoters(all, health([1, 2, 3]))).toEqual([1, 3, 4]);
  });

  it('keep a votes=no node if it is needed to have three', () => {
    const nonVoting = (id: number): NodeRecord => ({ ...node(id), labels: { votes: 'no' } });
    expect(chosenVoters([...nodes(2), nonVoting(3)], health([1, 2, 3]))).toEqual([1, 2, 3]);
    expect(chosenVoters([...nodes(2), nonVoting(3), node(4)], health([1, 2, 3]))).toEqual([
      1, 2, 4,
    ]);
    // A votes=no node is never promoted.
    expect(chosenVoters([...nodes(2), nonVoting(3)], health([1]))).toEqual([1]);
    expect(chosenVoters([node(1), nonVoting(2), nonVoting(3)], health([1, 2, 3]))).toEqual([
      1, 2, 3,
    ]);
  });

  it('are chosen from the live nodes when the group shrinks', () => {
    const leaving = [node(1, undefined, 'draining'), ...nodes(5).slice(1)];
    expect(chosenVoters(leaving, { ...health([1, 2, 3, 4, 5], [2]), isDead: () => false })).toEqual(
      [3, 4, 5],
    );
    const three = [node(1, undefined, 'draining'), ...nodes(3).slice(1)];
    expect(chosenVoters(three, { ...health([1, 2, 3], [2]), isDead: () => false })).toEqual([3]);
    // A brief outage changes nothing.
    expect(
      chosenVoters(nodes(7), { ...health([1, 2, 3, 4, 5], [2]), isDead: () => false }),
    ).toEqual([1, 2, 3, 4, 5]);
  });

  it('are replaced when lost or drained, if another node is available', () => {
    expect(chosenVoters(nodes(4), health([1, 2, 3], [2]))).toEqual([1, 3, 4]);
    expect(chosenVoters(nodes(3), health([1, 2, 3], [2]))).toEqual([1, 2, 3]);
    const drained = [node(1, undefined, 'draining'), node(2), node(3), node(4)];
    expect(chosenVoters(drained, health([1, 2, 3]))).toEqual([2, 3, 4]);
  });

  it('are spread across zones and then stay put', () => {
    const all = [node(1, 'a'), node(2, 'a'), node(3, 'b'), node(4, 'c')];
    expect(chosenVoters(all, health([1, 2, 3]))).toEqual([1, 3, 4]);
    expect(chosenVoters(all, health([2, 3, 4]))).toEqual([2, 3, 4]);
  });
});

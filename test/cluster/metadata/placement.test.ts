/** Every node hosts the metadata group. These tests cover which nodes vote. */
import { describe, expect, it } from 'vitest';
import type { NodeRecord } from '../../../src/cluster/metadata/cluster-metadata.js';
import {
  metaGroupPlacement,
  type NodeHealth,
} from '../../../src/cluster/metadata/meta-group-placement.js';

const node = (
  id: number,
  zone?: string,
  lifecycle: NodeRecord['lifecycle'] = 'serving',
): NodeRecord => ({
  id,
  diskId: `disk ${id}`,
  addresses: { grpc: null, redis: null, http: null, peer: null, redisCluster: null },
  labels: zone === undefined ? {} : { zone },
  release: null,
  versions: { min: 1, max: 1 },
  lifecycle,
});

const nodes = (count: number): NodeRecord[] =>
  Array.from({ length: count }, (_, at) => node(at + 1));

const standing = (voters: readonly number[], dead: readonly number[] = []): NodeHealth => ({
  votes: (id) => voters.includes(id),
  alive: (id) => !dead.includes(id),
  lost: (id) => dead.includes(id),
});

function votersOf(all: readonly NodeRecord[], now: NodeHealth): readonly number[] {
  const placed = metaGroupPlacement(all, now);
  expect(placed.map((place) => place.node)).toEqual(all.map(({ id }) => id));
  return placed.filter(({ role }) => role === 'voter').map((place) => place.node);
}

describe('the voters of the metadata group', () => {
  it('number 1, 3 or 5, and are kept when nodes join', () => {
    expect(votersOf(nodes(1), standing([1]))).toEqual([1]);
    expect(votersOf(nodes(2), standing([1]))).toEqual([1]);
    expect(votersOf(nodes(3), standing([1]))).toEqual([1, 2, 3]);
    expect(votersOf(nodes(4), standing([2, 3, 4]))).toEqual([2, 3, 4]);
    expect(votersOf(nodes(9), standing([2, 3, 4]))).toEqual([1, 2, 3, 4, 5]);
  });

  it('exclude nodes labeled votes=no', () => {
    const all = nodes(4).map((one) => (one.id === 2 ? { ...one, labels: { votes: 'no' } } : one));
    expect(votersOf(all, standing([1, 2, 3]))).toEqual([1, 3, 4]);
  });

  it('keep a votes=no node if it is needed to have three', () => {
    const unwilling = (id: number): NodeRecord => ({ ...node(id), labels: { votes: 'no' } });
    expect(votersOf([...nodes(2), unwilling(3)], standing([1, 2, 3]))).toEqual([1, 2, 3]);
    expect(votersOf([...nodes(2), unwilling(3), node(4)], standing([1, 2, 3]))).toEqual([1, 2, 4]);
    // A votes=no node is never promoted.
    expect(votersOf([...nodes(2), unwilling(3)], standing([1]))).toEqual([1]);
    expect(votersOf([node(1), unwilling(2), unwilling(3)], standing([1, 2, 3]))).toEqual([1, 2, 3]);
  });

  it('are chosen from the live nodes when the group shrinks', () => {
    const leaving = [node(1, undefined, 'draining'), ...nodes(5).slice(1)];
    expect(votersOf(leaving, { ...standing([1, 2, 3, 4, 5], [2]), lost: () => false })).toEqual([
      3, 4, 5,
    ]);
    const three = [node(1, undefined, 'draining'), ...nodes(3).slice(1)];
    expect(votersOf(three, { ...standing([1, 2, 3], [2]), lost: () => false })).toEqual([3]);
    // A brief outage changes nothing.
    expect(votersOf(nodes(7), { ...standing([1, 2, 3, 4, 5], [2]), lost: () => false })).toEqual([
      1, 2, 3, 4, 5,
    ]);
  });

  it('are replaced when lost or drained, if another node is available', () => {
    expect(votersOf(nodes(4), standing([1, 2, 3], [2]))).toEqual([1, 3, 4]);
    expect(votersOf(nodes(3), standing([1, 2, 3], [2]))).toEqual([1, 2, 3]);
    const drained = [node(1, undefined, 'draining'), node(2), node(3), node(4)];
    expect(votersOf(drained, standing([1, 2, 3]))).toEqual([2, 3, 4]);
  });

  it('are spread across zones and then stay put', () => {
    const all = [node(1, 'a'), node(2, 'a'), node(3, 'b'), node(4, 'c')];
    expect(votersOf(all, standing([1, 2, 3]))).toEqual([1, 3, 4]);
    expect(votersOf(all, standing([2, 3, 4]))).toEqual([2, 3, 4]);
  });
});

/** As a single-node cluster grows, its shards reach the configured replication factor. */
import { describe, expect, it } from 'vitest';
import { isFinished } from '../../../src/cluster/jobs/job.js';
import type { ClusterMetadata } from '../../../src/cluster/metadata/cluster-metadata.js';
import { applyMetaCommand } from '../../../src/cluster/metadata/commands.js';
import { ModelLeaders } from './model-leaders.js';
import { newMetadata, nodeFacts, taken } from './support.js';

const come = (metadata: ClusterMetadata, id: number): ClusterMetadata => {
  const node = nodeFacts(id, `disk-${id}`);
  const joined = taken(metadata, { op: 'join-node', id, node });
  return taken(joined, { op: 'register-node', node });
};
const homes = ({ shards }: ClusterMetadata) =>
  shards.map(({ members }) => members.map(({ node }) => node).sort((a, b) => a - b));
const open = ({ jobs }: ClusterMetadata) => jobs.filter((job) => !isFinished(job));

describe('the replication factor', () => {
  it('stays at one with two nodes and rises to three with the third', () => {
    const two = come(newMetadata(1, 2), 2);
    expect(open(two)).toEqual([]);
    const three = come(two, 3);
    expect(open(three)).toHaveLength(2);
    const grown = new ModelLeaders(three).settle(three);
    expect(homes(grown)).toEqual([
      [1, 2, 3],
      [1, 2, 3],
    ]);
    expect(open(grown)).toEqual([]);
    expect(open(come(grown, 4))).toEqual([]);
  });

  it('counts a node once it has registered, not when it joins', () => {
    const two = come(newMetadata(1, 1), 2);
    const { addresses, ...node } = nodeFacts(3, 'disk-3');
    const nowhere = { ...addresses, peer: null };
    const invited = taken(two, {
      op: 'join-node',
      id: 3,
      node: { ...node, addresses: nowhere },
    });
    expect(open(invited)).toEqual([]);
    expect(open(come(invited, 3))).toHaveLength(1);
  });

  it('ignores non-voting nodes', () => {
    const two = come(newMetadata(1, 1), 2);
    const third = nodeFacts(3, 'disk-3');
    const reader = { ...third, labels: { votes: 'no' } };
    const three = taken(two, { op: 'join-node', id: 3, node: reader });
    expect(open(taken(three, { op: 'register-node', node: reader }))).toEqual([]);
    expect(open(come(three, 4))).toMatchObject([
      { args: { desired: [{ node: 1 }, { node: 2 }, { node: 4 }] } },
    ]);
  });

  it('stays at one if so configured', () => {
    expect(open(come(come(newMetadata(1, 2, 1), 2), 3))).toEqual([]);
  });

  it('is the minimum number of nodes for a new shard', () => {
    const create = (metadata: ClusterMetadata) =>
      applyMetaCommand(metadata, {
        op: 'start-job',
        request: 'new',
        plan: { kind: 'create', args: { first: 200, last: 215, nodes: [2] } },
      });
    expect(create(newMetadata(3)).reply).toEqual({
      ok: false,
      code: 'CONFLICT',
      message: 'shards in this cluster have 3 replicas; list 3 nodes, not 1',
    });
    for (const young of [newMetadata(2), newMetadata(3, 4, 1)]) {
      const { metadata } = create(young);
      expect(homes(new ModelLeaders(metadata).settle(metadata))[5]).toEqual([2]);
    }
  });

  it('is not enforced on a shard whose job an operator canceled', () => {
    const three = come(come(newMetadata(1, 1), 2), 3);
    const [job] = open(three);
    const cancelled = taken(three, { op: 'cancel-job', job: job?.id ?? 0 });
    const settled = new ModelLeaders(cancelled).settle(cancelled);
    expect(homes(settled)).toEqual([[1]]);
    expect(open(come(settled, 4))).toEqual([]);
  });

  it.each([1, 2, 3])('is reached after the target node loses its disk %d times', (times) => {
    let now = come(come(newMetadata(1, 1), 2), 3);
    for (let i = 1; i <= times; i++) {
      const plan = { kind: 'replace', args: { node: 3 } } as const;
      const lost = taken(now, { op: 'start-job', request: `lost-${i}`, plan });
      const node = nodeFacts(3, `another disk ${i}`);
      now = taken(new ModelLeaders(lost).settle(lost), { op: 'join-node', id: 3, node });
    }
    expect(homes(new ModelLeaders(now).settle(now))).toEqual([[1, 2, 3]]);
  });

  it('is reached for many shards, a few at a time', () => {
    const young = come(come(newMetadata(1, 40), 2), 3);
    expect(open(young).length).toBeLessThan(40);
    const grown = new ModelLeaders(young).settle(young);
    expect(new Set(homes(grown).map((nodes) => nodes.join()))).toEqual(new Set(['1,2,3']));
  });
});

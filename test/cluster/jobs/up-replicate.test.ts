/** As a single-node cluster grows, its shards reach the configured replication factor. */
import { describe, expect, it } from 'vitest';
import type { ClusterMetadata } from '../../../src/cluster/metadata/cluster-metadata.js';
import { isFinished } from '../../../src/cluster/metadata/cluster-metadata.js';
import { applyMetaCommand } from '../../../src/cluster/metadata/commands.js';
import { ModelLeaders } from '../metadata/model-leaders.js';
import { applyAll, newMetadata, nodeInfo } from '../metadata/support.js';

const addNode = (metadata: ClusterMetadata, id: number): ClusterMetadata => {
  const node = nodeInfo(id, `disk-${id}`);
  const joined = applyAll(metadata, { op: 'join-node', id, node });
  return applyAll(joined, { op: 'register-node', node });
};
const memberNodes = ({ shards }: ClusterMetadata) =>
  shards.map(({ members }) => members.map(({ node }) => node).sort((a, b) => a - b));
const openJobs = ({ jobs }: ClusterMetadata) => jobs.filter((job) => !isFinished(job));

describe('the replication factor', () => {
  it('stays at one with two nodes and rises to three with the third', () => {
    const two = addNode(newMetadata(1, 2), 2);
    expect(openJobs(two)).toEqual([]);
    const three = addNode(two, 3);
    expect(openJobs(three)).toHaveLength(2);
    const grown = new ModelLeaders(three).converge(three);
    expect(memberNodes(grown)).toEqual([
      [1, 2, 3],
      [1, 2, 3],
    ]);
    expect(openJobs(grown)).toEqual([]);
    expect(openJobs(addNode(grown, 4))).toEqual([]);
  });

  it('counts a node once it has registered, not when it joins', () => {
    const two = addNode(newMetadata(1, 1), 2);
    const { addresses, ...node } = nodeInfo(3, 'disk-3');
    const unregistered = { ...addresses, peer: null };
    const joined = applyAll(two, {
      op: 'join-node',
      id: 3,
      node: { ...node, addresses: unregistered },
    });
    expect(openJobs(joined)).toEqual([]);
    expect(openJobs(addNode(joined, 3))).toHaveLength(1);
  });

  it('ignores non-voting nodes', () => {
    const two = addNode(newMetadata(1, 1), 2);
    const third = nodeInfo(3, 'disk-3');
    const reader = { ...third, labels: { votes: 'no' } };
    const three = applyAll(two, { op: 'join-node', id: 3, node: reader });
    expect(openJobs(applyAll(three, { op: 'register-node', node: reader }))).toEqual([]);
    expect(openJobs(addNode(three, 4))).toMatchObject([
      { args: { desired: [{ node: 1 }, { node: 2 }, { node: 4 }] } },
    ]);
  });

  it('stays at one if so configured', () => {
    expect(openJobs(addNode(addNode(newMetadata(1, 2, 1), 2), 3))).toEqual([]);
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
    for (const cluster of [newMetadata(2), newMetadata(3, 4, 1)]) {
      const { metadata } = create(cluster);
      expect(memberNodes(new ModelLeaders(metadata).converge(metadata))[5]).toEqual([2]);
    }
  });

  it('is not enforced on a shard whose job an operator canceled', () => {
    const three = addNode(addNode(newMetadata(1, 1), 2), 3);
    const [job] = openJobs(three);
    const cancelled = applyAll(three, { op: 'cancel-job', job: job?.id ?? 0 });
    const converged = new ModelLeaders(cancelled).converge(cancelled);
    expect(memberNodes(converged)).toEqual([[1]]);
    expect(openJobs(addNode(converged, 4))).toEqual([]);
  });

  it.each([1, 2, 3])('is reached after the target node loses its disk %d times', (times) => {
    let current = addNode(addNode(newMetadata(1, 1), 2), 3);
    for (let i = 1; i <= times; i++) {
      const plan = { kind: 'replace', args: { node: 3 } } as const;
      const lost = applyAll(current, { op: 'start-job', request: `lost-${i}`, plan });
      const node = nodeInfo(3, `another disk ${i}`);
      current = applyAll(new ModelLeaders(lost).converge(lost), { op: 'join-node', id: 3, node });
    }
    expect(memberNodes(new ModelLeaders(current).converge(current))).toEqual([[1, 2, 3]]);
  });

  it('is reached for many shards, a few at a time', () => {
    const cluster = addNode(addNode(newMetadata(1, 40), 2), 3);
    expect(openJobs(cluster).length).toBeLessThan(40);
    const grown = new ModelLeaders(cluster).converge(cluster);
    expect(new Set(memberNodes(grown).map((nodes) => nodes.join()))).toEqual(new Set(['1,2,3']));
  });
});

/** Replica moves whose target node is drained or goes down. */
import { describe, expect, it } from 'vitest';
import type { ClusterMetadata, JobPlan } from '../../../src/cluster/metadata/cluster-metadata.js';
import { applyMetaCommand, type MetaCommand } from '../../../src/cluster/metadata/commands.js';
import { ModelLeaders } from '../metadata/model-leaders.js';
import { applyAll, getShard, newMetadata, nodeInfo } from '../metadata/support.js';

const startJob = (plan: JobPlan, request: string = plan.kind): MetaCommand => ({
  op: 'start-job',
  request,
  plan,
});
const drain = (node: number): MetaCommand => startJob({ kind: 'drain', args: { node } });
const move = (from: number, to: number): MetaCommand =>
  startJob({ kind: 'move', args: { shard: 1, from, to } });
/** A balancer job that moves a replica to node 4. */
const balancerMove = (request = 'balance-1-1-1'): MetaCommand => {
  const desired = [1, 2, 4].map((node) => ({ node, role: 'voter' as const }));
  return startJob({ kind: 'rebalance', args: { shard: 1, desired } }, request);
};
/** A three-node cluster that node 4 has joined. */
const fourNodes = (): ClusterMetadata =>
  applyAll(newMetadata(), { op: 'join-node', id: 4, node: nodeInfo(4, 'disk-4') });
const outcomes = ({ jobs }: ClusterMetadata) =>
  jobs.map(({ kind, state, error }) => [kind, state, error]);
const memberNodes = (metadata: ClusterMetadata, shard = 1) =>
  getShard(metadata, shard).members.map(({ node }) => node);

describe('a draining node', () => {
  it.each([
    ['a move', move(3, 4)],
    ['the balancer', balancerMove()],
  ])('does not receive the replica requested by %s', (_, command) => {
    const before = applyAll(fourNodes(), command);
    const leaders = new ModelLeaders(before);
    const current = applyAll(before, drain(4));
    expect(current.jobs[0]).toMatchObject({ state: 'failed', error: 'node 4 is being drained' });
    expect(current.jobs[1]).toMatchObject({ state: 'done' });
    expect(memberNodes(leaders.converge(current))).toEqual([1, 2, 3]);
  });

  it('waits for an incoming learner to be removed, without needing a target for it', () => {
    const before = applyAll(fourNodes(), move(3, 4));
    const leaders = new ModelLeaders(before);
    leaders.step(1, before);
    const current = applyAll(before, leaders.report(1), drain(4));
    expect(current.jobs[1]).toMatchObject({
      state: 'running',
      step: expect.stringMatching(/pending change/),
    });
    expect(applyMetaCommand(current, { op: 'remove-node', node: 4 }).reply).toMatchObject({
      ok: false,
    });
    const converged = leaders.converge(current);
    expect(outcomes(converged)[1]).toEqual(['drain', 'done', null]);
    expect(memberNodes(converged)).toEqual([1, 2, 3]);
  });

  it('is drained again if a late report shows a replica on it', () => {
    const before = applyAll(fourNodes(), move(3, 4));
    const leaders = new ModelLeaders(before);
    while (leaders.step(1, before));
    const drained = applyAll(before, drain(4));
    expect(drained.jobs[1]).toMatchObject({ state: 'done' });
    const reported = applyAll(drained, leaders.report(1));
    expect(memberNodes(reported)).toContain(4);
    const converged = leaders.converge(reported);
    expect(memberNodes(converged)).toEqual([1, 2, 3]);
    expect(converged.jobs.slice(1).map(({ state }) => state)).toEqual(['done', 'done']);
    applyAll(converged, { op: 'remove-node', node: 4 });
  });

  it('does not receive a new shard that was still being split off', () => {
    const create = startJob({ kind: 'create', args: { first: 10, last: 20, nodes: [1, 2, 4] } });
    const current = applyAll(fourNodes(), create, drain(4));
    const converged = new ModelLeaders(current).converge(current);
    expect(outcomes(converged)[0]).toEqual(['create', 'failed', 'node 4 is being drained']);
    expect(
      converged.shards.flatMap(({ members }) => members.map(({ node }) => node)),
    ).not.toContain(4);
  });

  it('that is down is not suggested as its own target', () => {
    const current = applyAll(newMetadata(), { op: 'report-unreachable', nodes: [3] });
    expect(applyMetaCommand(current, drain(3)).reply).toMatchObject({
      message: 'no other node can take shard 1 from node 3: add a node first',
    });
  });
});

describe('a target node that goes down during a move', () => {
  const dead = { op: 'report-unreachable', nodes: [4] } as const;

  it('fails a balancer job, which can be retried', () => {
    const current = applyAll(fourNodes(), balancerMove(), dead);
    expect(outcomes(current)).toEqual([['rebalance', 'failed', 'node 4 is down']]);
    expect(getShard(current, 1).desired).toBeNull();
    applyAll(current, drain(4), { op: 'remove-node', node: 4 });
    const again = applyAll(current, { op: 'report-unreachable', nodes: [] }, balancerMove());
    expect(memberNodes(new ModelLeaders(again).converge(again))).toEqual([1, 2, 4]);
  });

  it("keeps an operator's job running until the node is removed", () => {
    const current = applyAll(fourNodes(), move(3, 4), dead);
    expect(current.jobs[0]).toMatchObject({ state: 'running' });
    const removed = applyAll(current, drain(4), { op: 'remove-node', node: 4 });
    expect(outcomes(removed)[0]).toEqual(['move', 'failed', 'node 4 is being drained']);
  });

  it('makes up-replication retry every time', () => {
    const join = (id: number): MetaCommand => {
      return { op: 'join-node', id, node: nodeInfo(id, `disk-${id}`) };
    };
    let current = applyAll(newMetadata(1, 1), join(2), join(3));
    for (let i = 0; i < 4; i++) {
      current = applyAll(current, { op: 'report-unreachable', nodes: [3] });
      expect(getShard(current, 1).desired).toBeNull();
      current = applyAll(current, { op: 'report-unreachable', nodes: [] });
    }
    expect(memberNodes(new ModelLeaders(current).converge(current))).toEqual([1, 2, 3]);
  });
});

it('replaces a voter whose node was removed before the move was reported', () => {
  const before = applyAll(newMetadata(4, 1), move(1, 4));
  const leaders = new ModelLeaders(before);
  while (leaders.step(1, before));
  const cancelled = applyAll(before, { op: 'cancel-job', job: 1 });
  const removed = applyAll(cancelled, drain(4), { op: 'remove-node', node: 4 });
  expect(memberNodes(leaders.converge(removed)).sort()).toEqual([1, 2, 3]);
});

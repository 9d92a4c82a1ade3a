/** Replica moves whose target node is drained or goes down. */
import { describe, expect, it } from 'vitest';
import type { JobPlan } from '../../../src/cluster/jobs/job.js';
import type { ClusterMetadata } from '../../../src/cluster/metadata/cluster-metadata.js';
import { applyMetaCommand, type MetaCommand } from '../../../src/cluster/metadata/commands.js';
import { ModelLeaders } from '../metadata/model-leaders.js';
import { newMetadata, nodeFacts, taken, theShard } from '../metadata/support.js';

const starts = (plan: JobPlan, request: string = plan.kind): MetaCommand => ({
  op: 'start-job',
  request,
  plan,
});
const drain = (node: number): MetaCommand => starts({ kind: 'drain', args: { node } });
const move = (from: number, to: number): MetaCommand =>
  starts({ kind: 'move', args: { shard: 1, from, to } });
/** A balancer job that moves a replica to node 4. */
const give = (request = 'balance-1-1-1'): MetaCommand => {
  const desired = [1, 2, 4].map((node) => ({ node, role: 'voter' as const }));
  return starts({ kind: 'rebalance', args: { shard: 1, desired } }, request);
};
/** A three-node cluster that node 4 has joined. */
const four = (): ClusterMetadata =>
  taken(newMetadata(), { op: 'join-node', id: 4, node: nodeFacts(4, 'disk-4') });
const ends = ({ jobs }: ClusterMetadata) =>
  jobs.map(({ kind, state, error }) => [kind, state, error]);
const homesOf = (metadata: ClusterMetadata, shard = 1) =>
  theShard(metadata, shard).members.map(({ node }) => node);

describe('a draining node', () => {
  it.each([
    ['a move', move(3, 4)],
    ['the balancer', give()],
  ])('does not receive the replica requested by %s', (_, bring) => {
    const before = taken(four(), bring);
    const leaders = new ModelLeaders(before);
    const now = taken(before, drain(4));
    expect(now.jobs[0]).toMatchObject({ state: 'failed', error: 'node 4 is being drained' });
    expect(now.jobs[1]).toMatchObject({ state: 'done' });
    expect(homesOf(leaders.settle(now))).toEqual([1, 2, 3]);
  });

  it('waits for an incoming learner to be removed, without needing a target for it', () => {
    const before = taken(four(), move(3, 4));
    const leaders = new ModelLeaders(before);
    leaders.work(1, before);
    const now = taken(before, leaders.report(1), drain(4));
    expect(now.jobs[1]).toMatchObject({ state: 'running', step: /pending change/ });
    expect(applyMetaCommand(now, { op: 'remove-node', node: 4 }).reply).toMatchObject({
      ok: false,
    });
    const settled = leaders.settle(now);
    expect(ends(settled)[1]).toEqual(['drain', 'done', null]);
    expect(homesOf(settled)).toEqual([1, 2, 3]);
  });

  it('is drained again if a late report shows a replica on it', () => {
    const before = taken(four(), move(3, 4));
    const leaders = new ModelLeaders(before);
    while (leaders.work(1, before));
    const drained = taken(before, drain(4));
    expect(drained.jobs[1]).toMatchObject({ state: 'done' });
    const told = taken(drained, leaders.report(1));
    expect(homesOf(told)).toContain(4);
    const settled = leaders.settle(told);
    expect(homesOf(settled)).toEqual([1, 2, 3]);
    expect(settled.jobs.slice(1).map(({ state }) => state)).toEqual(['done', 'done']);
    taken(settled, { op: 'remove-node', node: 4 });
  });

  it('does not receive a new shard that was still being split off', () => {
    const create = starts({ kind: 'create', args: { first: 10, last: 20, nodes: [1, 2, 4] } });
    const now = taken(four(), create, drain(4));
    const settled = new ModelLeaders(now).settle(now);
    expect(ends(settled)[0]).toEqual(['create', 'failed', 'node 4 is being drained']);
    expect(settled.shards.flatMap(({ members }) => members.map(({ node }) => node))).not.toContain(
      4,
    );
  });

  it('that is down is not suggested as its own target', () => {
    const now = taken(newMetadata(), { op: 'report-unreachable', nodes: [3] });
    expect(applyMetaCommand(now, drain(3)).reply).toMatchObject({
      message: 'no other node can take shard 1 from node 3: add a node first',
    });
  });
});

describe('a target node that goes down during a move', () => {
  const dead = { op: 'report-unreachable', nodes: [4] } as const;

  it('fails a balancer job, which can be retried', () => {
    const now = taken(four(), give(), dead);
    expect(ends(now)).toEqual([['rebalance', 'failed', 'node 4 is down']]);
    expect(theShard(now, 1).desired).toBeNull();
    taken(now, drain(4), { op: 'remove-node', node: 4 });
    const again = taken(now, { op: 'report-unreachable', nodes: [] }, give());
    expect(homesOf(new ModelLeaders(again).settle(again))).toEqual([1, 2, 4]);
  });

  it("keeps an operator's job running until the node is removed", () => {
    const now = taken(four(), move(3, 4), dead);
    expect(now.jobs[0]).toMatchObject({ state: 'running' });
    const removed = taken(now, drain(4), { op: 'remove-node', node: 4 });
    expect(ends(removed)[0]).toEqual(['move', 'failed', 'node 4 is being drained']);
  });

  it('makes up-replication retry every time', () => {
    const join = (id: number): MetaCommand => {
      return { op: 'join-node', id, node: nodeFacts(id, `disk-${id}`) };
    };
    let now = taken(newMetadata(1, 1), join(2), join(3));
    for (let i = 0; i < 4; i++) {
      now = taken(now, { op: 'report-unreachable', nodes: [3] });
      expect(theShard(now, 1).desired).toBeNull();
      now = taken(now, { op: 'report-unreachable', nodes: [] });
    }
    expect(homesOf(new ModelLeaders(now).settle(now))).toEqual([1, 2, 3]);
  });
});

it('replaces a voter whose node was removed before the move was reported', () => {
  const before = taken(newMetadata(4, 1), move(1, 4));
  const leaders = new ModelLeaders(before);
  while (leaders.work(1, before));
  const cancelled = taken(before, { op: 'cancel-job', job: 1 });
  const removed = taken(cancelled, drain(4), { op: 'remove-node', node: 4 });
  expect(homesOf(leaders.settle(removed)).sort()).toEqual([1, 2, 3]);
});

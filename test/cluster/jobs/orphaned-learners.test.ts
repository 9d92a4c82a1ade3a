/** Learners left behind by a leader that had not yet seen its job's cancellation. */
import { expect, it } from 'vitest';
import type { ClusterMetadata, JobPlan } from '../../../src/cluster/metadata/cluster-metadata.js';
import { ModelLeaders } from '../metadata/model-leaders.js';
import { applyAll, getShard, newMetadata, nodeInfo } from '../metadata/support.js';

const started = (metadata: ClusterMetadata, plan: JobPlan): ClusterMetadata =>
  applyAll(metadata, { op: 'start-job', request: plan.kind, plan });
const cancelled = (metadata: ClusterMetadata): ClusterMetadata =>
  applyAll(metadata, { op: 'cancel-job', job: 1 });
const move = { kind: 'move', args: { shard: 1, from: 3, to: 5 } } as const;
const placements = ({ shards }: ClusterMetadata) =>
  shards.map(({ members }) => members.map(({ node, role }) => `${node} ${role}`).join());
const THREE_VOTERS = /^\d voter,\d voter,\d voter$/;

/** Cancels the job after shard 1's leader has taken `steps` steps without reporting. */
function cancelledAfter(steps: number, plan: JobPlan) {
  const running = started(newMetadata(5), plan);
  const leaders = new ModelLeaders(running);
  for (let i = 0; i < steps; i++) expect(leaders.step(1, running)).toBe(true);
  return { leaders, metadata: cancelled(running) };
}

it('removes a learner that was added before the leader saw the cancellation', () => {
  const { leaders, metadata } = cancelledAfter(1, { kind: 'drain', args: { node: 1 } });
  expect(leaders.shards.get(1)?.members).toHaveLength(4);
  expect(placements(leaders.converge(metadata))).toEqual(placements(newMetadata(5)));
});

it('removes a demoted voter, because its change has committed', () => {
  const { leaders, metadata } = cancelledAfter(2, move);
  const reported = applyAll(metadata, leaders.report(1));
  expect(placements(reported)[0]).toBe('1 voter,2 voter,3 learner,5 voter');
  expect(placements(leaders.converge(reported))[0]).toBe('1 voter,2 voter,5 voter');
});

it('removes an unreported learner that a split child inherited', () => {
  const { leaders, metadata } = cancelledAfter(1, move);
  const splitting = started(metadata, { kind: 'split', args: { shard: 1, at: null, into: 2 } });
  expect(leaders.step(1, splitting)).toBe(true);
  expect(leaders.shards.get(5)?.members).toHaveLength(4);
  const converged = leaders.converge(splitting);
  expect(converged.shards).toHaveLength(5);
  for (const placement of placements(converged)) expect(placement).toMatch(THREE_VOTERS);
});

it('leaves no learner when a disk is lost right after its promotion', () => {
  const { leaders, metadata } = cancelledAfter(2, move);
  const lost = leaders.converge(started(metadata, { kind: 'replace', args: { node: 5 } }));
  expect(placements(lost)[0]).toBe('1 voter,2 voter');
  const back = leaders.converge(
    applyAll(lost, { op: 'join-node', id: 5, node: nodeInfo(5, 'new') }),
  );
  for (const placement of placements(back)) expect(placement).toMatch(THREE_VOTERS);
});

it('does not move a read replica to a voting node', () => {
  const reader = { ...nodeInfo(0, 'reader'), labels: { votes: 'no' } };
  const six = applyAll(newMetadata(5), { op: 'join-node', id: null, node: reader });
  const desired = [...getShard(six, 1).members, { node: 6, role: 'learner' as const }];
  const copied = started(six, { kind: 'rebalance', args: { shard: 1, desired } });
  const leaders = new ModelLeaders(copied);
  const converged = leaders.converge(copied);
  expect(placements(converged)[0]).toBe('1 voter,2 voter,3 voter,6 learner');
  const moveToVotingNode = { kind: 'move', args: { shard: 1, from: 6, to: 4 } } as const;
  expect(started(converged, moveToVotingNode).jobs.at(-1)).toMatchObject({
    state: 'failed',
    error: 'node 4 is a voting node and cannot host a read replica',
  });
});

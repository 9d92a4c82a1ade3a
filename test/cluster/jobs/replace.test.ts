/** Replacing a lost disk: its replicas are removed, and then the node rejoins with a new disk. */
import { describe, expect, it } from 'vitest';
import type { ClusterMetadata } from '../../../src/cluster/metadata/cluster-metadata.js';
import { applyMetaCommand, type MetaCommand } from '../../../src/cluster/metadata/commands.js';
import { formerReplicas } from '../../../src/cluster/metadata/nodes.js';
import { ModelLeaders } from '../metadata/model-leaders.js';
import { applyAll, getShard, newMetadata, nodeInfo } from '../metadata/support.js';

const plan = { kind: 'replace', args: { node: 2 } } as const;
const replace: MetaCommand = { op: 'start-job', request: 'r', plan };
const joinWithDisk = (disk: string, id = 2): MetaCommand => ({
  op: 'join-node',
  id,
  node: nodeInfo(id, disk),
});
const registerWithDisk = (disk: string): MetaCommand => ({
  op: 'register-node',
  node: nodeInfo(2, disk),
});
const newCluster = (nodes = 3): ClusterMetadata =>
  applyAll(newMetadata(nodes), registerWithDisk('old'));
const jobStep = ({ jobs }: ClusterMetadata) => [jobs[0]?.state, jobs[0]?.step];
const memberNodes = (metadata: ClusterMetadata) =>
  metadata.shards.map(({ members }) => members.map(({ node }) => node).sort());

describe('a lost disk', () => {
  it('is removed from every shard before the new disk gets its replicas', () => {
    const lost = applyAll(newCluster(), replace);
    const leaders = new ModelLeaders(lost);
    expect(applyMetaCommand(lost, joinWithDisk('new')).reply).toMatchObject({ code: 'NOT_READY' });
    const removed = leaders.converge(lost);
    expect(jobStep(removed)).toEqual(['running', 'waiting for node 2 to rejoin with a new disk']);
    expect(memberNodes(removed)).toEqual(Array(4).fill([1, 3]));
    // Its metadata group replica would be recreated without its log and vote.
    expect(applyMetaCommand(removed, joinWithDisk('new'), [1, 2, 3]).reply).toMatchObject({
      code: 'NOT_READY',
    });
    for (const command of [joinWithDisk('old'), registerWithDisk('old'), registerWithDisk('new')]) {
      expect(applyMetaCommand(removed, command).reply).toMatchObject({ code: 'WRONG_IDENTITY' });
    }
    const restored = leaders.converge(applyAll(removed, joinWithDisk('new')));
    expect(jobStep(restored)).toEqual(['done', 'done']);
    expect(memberNodes(restored)).toEqual(Array(4).fill([1, 2, 3]));
    expect(
      restored.shards.flatMap(({ members }) => members).every((member) => member.role === 'voter'),
    ).toBe(true);
    expect(applyMetaCommand(restored, joinWithDisk('third')).reply).toMatchObject({
      code: 'WRONG_IDENTITY',
      message: expect.stringContaining('rkv node replace 2'),
    });
  });

  it('fails merges, which need all replicas, instead of waiting for them', () => {
    const merge = (target: number, source: number): MetaCommand => {
      const args = { target, source };
      return { op: 'start-job', request: `${source}`, plan: { kind: 'merge', args } };
    };
    const lost = applyAll(newCluster(), merge(1, 2), merge(2, 3), replace);
    const removed = new ModelLeaders(lost).converge(lost);
    const reason = 'node 2 has lost its disk';
    expect(removed.jobs.map(({ error }) => error)).toEqual([reason, reason, null]);
    expect(memberNodes(removed)).toEqual(Array(4).fill([1, 3]));
  });

  it('fails a move to the node that started while the replace job was queued', () => {
    const moves = (shard: number, from: number, to: number): MetaCommand => {
      const args = { shard, from, to };
      return { op: 'start-job', request: `${shard} to ${to}`, plan: { kind: 'move', args } };
    };
    const lose = { kind: 'replace', args: { node: 4 } } as const;
    const lost: MetaCommand = { op: 'start-job', request: 'lose', plan: lose };
    let current = applyAll(newMetadata(5), moves(2, 4, 5), lost, moves(1, 3, 4));
    const leaders = new ModelLeaders(current);
    const states = () => current.jobs.map(({ state }) => state);
    expect(states()).toEqual(['running', 'queued', 'running']);
    while (states()[0] === 'running' && leaders.step(2, current))
      current = applyAll(current, leaders.report(2));
    expect(states()).toEqual(['done', 'running', 'failed']);
    expect(getShard(current, 1).desired).toBeNull();
  });

  it('leaves every shard fully replicated even if a second lost node never returns', () => {
    const lose = (node: number): MetaCommand => {
      return { op: 'start-job', request: `${node}`, plan: { kind: 'replace', args: { node } } };
    };
    const drain = { kind: 'drain', args: { node: 2 } } as const;
    const startDrain: MetaCommand = { op: 'start-job', request: 'drain', plan: drain };
    const lost = applyAll(newMetadata(5), lose(2), lose(1), startDrain);
    const leaders = new ModelLeaders(lost);
    const restored = leaders.converge(applyAll(leaders.converge(lost), joinWithDisk('new', 1)));
    for (const { members } of restored.shards) {
      expect(members.map(({ role }) => role)).toEqual(['voter', 'voter', 'voter']);
    }
  });

  it('is removed together with other lost disks', () => {
    const initial = newMetadata(5, 1, 5);
    const nodes = initial.nodes.map((node) =>
      node.id === 1 ? { ...node, lifecycle: 'lost' as const } : node,
    );
    const replacing = applyAll({ ...initial, nodes }, replace);
    expect(getShard(replacing, 1).desired?.map(({ node }) => node)).toEqual([3, 4, 5]);
  });

  it('has its former replica IDs passed on to the new disk', () => {
    const before = newCluster();
    const leaders = new ModelLeaders(before);
    const removed = leaders.converge(applyAll(before, replace));
    expect(formerReplicas(removed, 2)).toEqual([1, 2, 3, 4].map((id) => [id, 3]));
    const restored = leaders.converge(applyAll(removed, joinWithDisk('new')));
    for (const [shard, former] of formerReplicas(restored, 2)) {
      const member = getShard(restored, shard).members.find(({ node }) => node === 2);
      expect(member?.replica).toBe(former + 1);
    }
  });

  it('blocks the rejoin until a split child has reported its members', () => {
    const lost = applyAll(newMetadata(4, 1), replace);
    const [shard] = lost.shards;
    const { range } = shard ?? expect.fail('a shard');
    // The shard has split and moved off node 2, but the child has not reported.
    const parent = { ...getShard(lost, 1), range: { first: range.first, last: 99 }, rangeEpoch: 2 };
    const members = parent.members.filter(({ node }) => node !== 2);
    const reported = applyAll(lost, {
      op: 'report-shard',
      shard: { ...parent, members, membersEpoch: 9 },
    });
    expect(applyMetaCommand(reported, joinWithDisk('new')).reply).toMatchObject({
      code: 'NOT_READY',
    });
  });

  it('has a single replace job, and canceling it readmits the old disk', () => {
    const lost = new ModelLeaders(newCluster()).converge(applyAll(newCluster(), replace));
    const again = applyMetaCommand(lost, { ...replace, request: 'other' });
    expect(again.reply).toEqual({ ok: true, changed: false, job: 1 });
    const restored = applyAll(lost, { op: 'cancel-job', job: 1 });
    expect(applyMetaCommand(restored, registerWithDisk('old')).reply).toMatchObject({ ok: true });
    expect(applyMetaCommand(restored, joinWithDisk('new')).reply).toMatchObject({
      code: 'WRONG_IDENTITY',
    });
  });

  it('can be replaced again if the new disk is lost during the copy', () => {
    const lost = applyAll(newCluster(), replace);
    const leaders = new ModelLeaders(lost);
    const unreachable: MetaCommand = { op: 'report-unreachable', nodes: [2] };
    let current = applyAll(leaders.converge(applyAll(lost, unreachable)), joinWithDisk('second'));
    while (!leaders.step(1, current)) current = applyAll(current, leaders.report(1));
    current = applyAll(current, leaders.report(1));
    const again: MetaCommand = { ...replace, request: 'again' };
    // The node may still be starting.
    expect(applyMetaCommand(current, again).reply).toMatchObject({ code: 'NOT_READY' });
    expect(applyMetaCommand(current, replace).reply).toEqual({ ok: true, changed: false, job: 1 });
    current = applyAll(current, unreachable, again);
    expect(applyMetaCommand(current, registerWithDisk('second')).reply).toMatchObject({
      code: 'WRONG_IDENTITY',
    });
    const removed = leaders.converge(current);
    expect(memberNodes(removed)).toEqual(Array(4).fill([1, 3]));
    expect(applyMetaCommand(removed, again).reply).toEqual({ ok: true, changed: false, job: 1 });
    const restored = leaders.converge(applyAll(removed, joinWithDisk('third')));
    expect(jobStep(restored)).toEqual(['done', 'done']);
    expect(memberNodes(restored)).toEqual(Array(4).fill([1, 2, 3]));
  });

  it('fails the jobs that are moving a replica to the node', () => {
    const move = { kind: 'move', args: { shard: 1, from: 1, to: 4 } } as const;
    const moving = applyAll(newMetadata(4), { op: 'start-job', request: 'm', plan: move });
    const lost = applyAll(moving, {
      op: 'start-job',
      request: 'r',
      plan: { kind: 'replace', args: { node: 4 } },
    });
    expect(lost.jobs).toMatchObject([
      { kind: 'move', state: 'failed', error: 'node 4 has lost its disk' },
      { kind: 'replace', state: 'running' },
    ]);
    expect(lost.nodes.find(({ id }) => id === 4)?.lifecycle).toBe('lost');
  });

  it('that had the only replica of a shard cannot be replaced', () => {
    expect(applyMetaCommand(newMetadata(3, 4, 1), replace).reply).toEqual({
      ok: false,
      code: 'CONFLICT',
      message: 'cannot replace node 2: it had the only voting replica of shard 2',
    });
    const unknown = { ...replace, plan: { kind: 'replace', args: { node: 9 } } } as const;
    expect(applyMetaCommand(newMetadata(), unknown).reply).toMatchObject({ code: 'NOT_FOUND' });
  });
});

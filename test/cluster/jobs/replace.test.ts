/** Replacing a lost disk: its replicas are removed, and then the node rejoins with a new disk. */
import { describe, expect, it } from 'vitest';
import type { ClusterMetadata } from '../../../src/cluster/metadata/cluster-metadata.js';
import { applyMetaCommand, type MetaCommand } from '../../../src/cluster/metadata/commands.js';
import { formerReplicas } from '../../../src/cluster/metadata/nodes.js';
import { ModelLeaders } from '../metadata/model-leaders.js';
import { newMetadata, nodeFacts, taken, theShard } from '../metadata/support.js';

const plan = { kind: 'replace', args: { node: 2 } } as const;
const replace: MetaCommand = { op: 'start-job', request: 'r', plan };
const comes = (disk: string, id = 2): MetaCommand => ({
  op: 'join-node',
  id,
  node: nodeFacts(id, disk),
});
const registers = (disk: string): MetaCommand => ({
  op: 'register-node',
  node: nodeFacts(2, disk),
});
const young = (nodes = 3): ClusterMetadata => taken(newMetadata(nodes), registers('old'));
const stepOf = ({ jobs }: ClusterMetadata) => [jobs[0]?.state, jobs[0]?.step];
const nodesOf = (metadata: ClusterMetadata) =>
  metadata.shards.map(({ members }) => members.map(({ node }) => node).sort());

describe('a lost disk', () => {
  it('is removed from every shard before the new disk gets its replicas', () => {
    const lost = taken(young(), replace);
    const leaders = new ModelLeaders(lost);
    expect(applyMetaCommand(lost, comes('new')).reply).toMatchObject({ code: 'NOT_READY' });
    const forgotten = leaders.settle(lost);
    expect(stepOf(forgotten)).toEqual(['running', 'waiting for node 2 to rejoin with a new disk']);
    expect(nodesOf(forgotten)).toEqual(Array(4).fill([1, 3]));
    // Its metadata group replica would be recreated without its log and vote.
    expect(applyMetaCommand(forgotten, comes('new'), [1, 2, 3]).reply).toMatchObject({
      code: 'NOT_READY',
    });
    for (const command of [comes('old'), registers('old'), registers('new')]) {
      expect(applyMetaCommand(forgotten, command).reply).toMatchObject({ code: 'WRONG_IDENTITY' });
    }
    const back = leaders.settle(taken(forgotten, comes('new')));
    expect(stepOf(back)).toEqual(['done', 'done']);
    expect(nodesOf(back)).toEqual(Array(4).fill([1, 2, 3]));
    expect(back.shards.flatMap(({ members }) => members).every((one) => one.role === 'voter')).toBe(
      true,
    );
    expect(applyMetaCommand(back, comes('third')).reply).toMatchObject({
      code: 'WRONG_IDENTITY',
      message: expect.stringContaining('rkv node replace 2'),
    });
  });

  it('fails merges, which need all replicas, instead of waiting for them', () => {
    const merge = (target: number, source: number): MetaCommand => {
      const args = { target, source };
      return { op: 'start-job', request: `${source}`, plan: { kind: 'merge', args } };
    };
    const lost = taken(young(), merge(1, 2), merge(2, 3), replace);
    const forgotten = new ModelLeaders(lost).settle(lost);
    const why = 'node 2 has lost its disk';
    expect(forgotten.jobs.map(({ error }) => error)).toEqual([why, why, null]);
    expect(nodesOf(forgotten)).toEqual(Array(4).fill([1, 3]));
  });

  it('fails a move to the node that started while the replace job was queued', () => {
    const moves = (shard: number, from: number, to: number): MetaCommand => {
      const args = { shard, from, to };
      return { op: 'start-job', request: `${shard} to ${to}`, plan: { kind: 'move', args } };
    };
    const lose = { kind: 'replace', args: { node: 4 } } as const;
    const lost: MetaCommand = { op: 'start-job', request: 'lose', plan: lose };
    let now = taken(newMetadata(5), moves(2, 4, 5), lost, moves(1, 3, 4));
    const leaders = new ModelLeaders(now);
    const states = () => now.jobs.map(({ state }) => state);
    expect(states()).toEqual(['running', 'queued', 'running']);
    while (states()[0] === 'running' && leaders.work(2, now)) now = taken(now, leaders.report(2));
    expect(states()).toEqual(['done', 'running', 'failed']);
    expect(theShard(now, 1).desired).toBeNull();
  });

  it('leaves every shard fully replicated even if a second lost node never returns', () => {
    const lose = (node: number): MetaCommand => {
      return { op: 'start-job', request: `${node}`, plan: { kind: 'replace', args: { node } } };
    };
    const drain = { kind: 'drain', args: { node: 2 } } as const;
    const asked: MetaCommand = { op: 'start-job', request: 'drain', plan: drain };
    const lost = taken(newMetadata(5), lose(2), lose(1), asked);
    const leaders = new ModelLeaders(lost);
    const back = leaders.settle(taken(leaders.settle(lost), comes('new', 1)));
    for (const { members } of back.shards) {
      expect(members.map(({ role }) => role)).toEqual(['voter', 'voter', 'voter']);
    }
  });

  it('has its former replica IDs passed on to the new disk', () => {
    const before = young();
    const leaders = new ModelLeaders(before);
    const forgotten = leaders.settle(taken(before, replace));
    expect(formerReplicas(forgotten, 2)).toEqual([1, 2, 3, 4].map((id) => [id, 3]));
    const back = leaders.settle(taken(forgotten, comes('new')));
    for (const [shard, former] of formerReplicas(back, 2)) {
      const own = theShard(back, shard).members.find(({ node }) => node === 2);
      expect(own?.replica).toBe(former + 1);
    }
  });

  it('blocks the rejoin until a split child has reported its members', () => {
    const lost = taken(newMetadata(4, 1), replace);
    const [shard] = lost.shards;
    const { range } = shard ?? expect.fail('a shard');
    // The shard has split and moved off node 2, but the child has not reported.
    const parent = { ...theShard(lost, 1), range: { first: range.first, last: 99 }, rangeEpoch: 2 };
    const members = parent.members.filter(({ node }) => node !== 2);
    const told = taken(lost, {
      op: 'report-shard',
      shard: { ...parent, members, membersEpoch: 9 },
    });
    expect(applyMetaCommand(told, comes('new')).reply).toMatchObject({ code: 'NOT_READY' });
  });

  it('has a single replace job, and canceling it readmits the old disk', () => {
    const lost = new ModelLeaders(young()).settle(taken(young(), replace));
    const again = applyMetaCommand(lost, { ...replace, request: 'other' });
    expect(again.reply).toEqual({ ok: true, changed: false, job: 1 });
    const back = taken(lost, { op: 'cancel-job', job: 1 });
    expect(applyMetaCommand(back, registers('old')).reply).toMatchObject({ ok: true });
    expect(applyMetaCommand(back, comes('new')).reply).toMatchObject({ code: 'WRONG_IDENTITY' });
  });

  it('can be replaced again if the new disk is lost during the copy', () => {
    const lost = taken(young(), replace);
    const leaders = new ModelLeaders(lost);
    const silent: MetaCommand = { op: 'report-unreachable', nodes: [2] };
    let now = taken(leaders.settle(taken(lost, silent)), comes('second'));
    while (!leaders.work(1, now)) now = taken(now, leaders.report(1));
    now = taken(now, leaders.report(1));
    const again: MetaCommand = { ...replace, request: 'again' };
    // The node may still be starting.
    expect(applyMetaCommand(now, again).reply).toMatchObject({ code: 'NOT_READY' });
    expect(applyMetaCommand(now, replace).reply).toEqual({ ok: true, changed: false, job: 1 });
    now = taken(now, silent, again);
    expect(applyMetaCommand(now, registers('second')).reply).toMatchObject({
      code: 'WRONG_IDENTITY',
    });
    const forgotten = leaders.settle(now);
    expect(nodesOf(forgotten)).toEqual(Array(4).fill([1, 3]));
    expect(applyMetaCommand(forgotten, again).reply).toEqual({ ok: true, changed: false, job: 1 });
    const back = leaders.settle(taken(forgotten, comes('third')));
    expect(stepOf(back)).toEqual(['done', 'done']);
    expect(nodesOf(back)).toEqual(Array(4).fill([1, 2, 3]));
  });

  it('fails the jobs that are moving a replica to the node', () => {
    const move = { kind: 'move', args: { shard: 1, from: 1, to: 4 } } as const;
    const moving = taken(newMetadata(4), { op: 'start-job', request: 'm', plan: move });
    const lost = taken(moving, {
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

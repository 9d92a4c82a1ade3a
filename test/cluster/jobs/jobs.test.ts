import { describe, expect, it } from 'vitest';
import { MAX_FINISHED_JOBS, MAX_OPEN_JOBS } from '../../../src/cluster/jobs/job-lifecycle.js';
import type {
  ClusterMetadata,
  JobPlan,
  JobRecord,
} from '../../../src/cluster/metadata/cluster-metadata.js';
import { applyMetaCommand } from '../../../src/cluster/metadata/commands.js';
import { ModelLeaders } from '../metadata/model-leaders.js';
import { applyAll, getShard, newMetadata, nodeInfo } from '../metadata/support.js';

const { id: _, ...newNode } = nodeInfo(0, 'disk-new');
const fourNodes = (): ClusterMetadata =>
  applyAll(newMetadata(), { op: 'join-node', id: null, node: newNode });

let requestCount = 0;
const start = (metadata: ClusterMetadata, plan: JobPlan) =>
  applyMetaCommand(metadata, { op: 'start-job', request: `request ${++requestCount}`, plan });
const started = (metadata: ClusterMetadata, plan: JobPlan): ClusterMetadata => {
  const { metadata: next, reply } = start(metadata, plan);
  expect(reply).toMatchObject({ ok: true, changed: true });
  return next;
};
const split = (shard: number, at: number | null = null, into = 2): JobPlan => ({
  kind: 'split',
  args: { shard, at, into },
});
const move = (shard: number, from: number, to: number): JobPlan => ({
  kind: 'move',
  args: { shard, from, to },
});
const getJob = (metadata: ClusterMetadata, id = 1): JobRecord =>
  metadata.jobs.find((job) => job.id === id) ?? expect.fail(`job ${id}`);

const converge = (metadata: ClusterMetadata) => new ModelLeaders(metadata).converge(metadata);
const ranges = (metadata: ClusterMetadata) =>
  [...metadata.shards]
    .sort((a, b) => a.range.first - b.range.first)
    .map(({ id, range }) => [id, range.first, range.last]);
const memberNodes = (metadata: ClusterMetadata, id: number) =>
  getShard(metadata, id)
    .members.map((member) => member.node)
    .sort();

describe('a split', () => {
  it('defaults to the middle and finishes when parent and child have reported', () => {
    const running = started(newMetadata(), split(4));
    expect(getShard(running, 4).pendingSplit).toEqual({ at: 224, child: 5, attempt: 1 });
    expect(getJob(running)).toMatchObject({ state: 'running', shards: [4, 5] });
    const done = converge(running);
    expect(getJob(done)).toMatchObject({ state: 'done', shards: [4, 5], error: null });
    expect(getShard(done, 4)).toMatchObject({
      pendingSplit: null,
      range: { first: 192, last: 223 },
    });
    expect(getShard(done, 5).range).toEqual({ first: 224, last: 255 });
  });

  it('into several shards proceeds from the highest split point down', () => {
    const done = converge(started(newMetadata(), split(1, null, 4)));
    expect(ranges(done).slice(0, 4)).toEqual([
      [1, 0, 15],
      [7, 16, 31],
      [6, 32, 47],
      [5, 48, 63],
    ]);
    expect(getJob(done)).toMatchObject({ state: 'done', shards: [1, 5, 6, 7] });
  });

  it('queued behind another split halves the remaining range', () => {
    const two = started(started(newMetadata(), split(4)), split(4));
    expect(getJob(two, 2)).toMatchObject({ state: 'queued', step: 'waiting for job 1' });
    expect(ranges(converge(two)).slice(3)).toEqual([
      [4, 192, 207],
      [6, 208, 223],
      [5, 224, 255],
    ]);
  });

  it.each([
    [split(9), 'NOT_FOUND', 'there is no shard 9'],
    [split(4, 192), 'CONFLICT', 'shard 4 already starts at slot 12288; choose a higher slot'],
    [split(4, 3), 'CONFLICT', 'slot 192 is not in shard 4, which has 12288-16383'],
    [
      split(4, null, 65),
      'CONFLICT',
      'shard 4 can be split into at most 64 shards of 64 slots each, not 65',
    ],
  ])('is rejected without side effects if invalid: %j', (plan, code, message) => {
    const metadata = newMetadata();
    const result = start(metadata, plan);
    expect(result.reply).toEqual({ ok: false, code, message });
    expect(result.metadata).toBe(metadata);
  });
});

describe('a split that commits after it was canceled', () => {
  /** The leader had already proposed the split, and the next job starts before it is reported. */
  const afterLateSplit = (next: JobPlan): ClusterMetadata => {
    const running = started(newMetadata(), split(1, 32));
    const leaders = new ModelLeaders(running);
    const again = started(applyAll(running, { op: 'cancel-job', job: 1 }), next);
    leaders.step(1, running);
    // The parent reports first, so the split-off range has no owner yet.
    const reported = applyAll(again, leaders.report(1));
    expect(getJob(reported, 2)).toMatchObject({ state: 'running', shards: [1, 6] });
    return leaders.converge(reported);
  };

  it('satisfies an identical later job, which adopts its child', () => {
    const done = afterLateSplit(split(1, 32));
    expect(getJob(done, 2)).toMatchObject({ state: 'done', shards: [1, 5] });
    expect(done.shards.map(({ id, pendingSplit }) => [id, pendingSplit])).toEqual(
      [1, 2, 3, 4, 5].map((id) => [id, null]),
    );
  });

  it('makes a later job split the shard that now owns the slot', () => {
    const done = afterLateSplit(split(1, 48));
    expect(getJob(done, 2)).toMatchObject({ state: 'done', shards: [1, 5, 7] });
    expect(ranges(done).slice(0, 3)).toEqual([
      [1, 0, 31],
      [5, 32, 47],
      [7, 48, 63],
    ]);
  });

  it('fails a create job whose range it divided', () => {
    const create = (first: number, last: number): JobPlan => ({
      kind: 'create',
      args: { first, last, nodes: null },
    });
    expect(getJob(afterLateSplit(create(24, 39)), 2)).toMatchObject({
      state: 'failed',
      error: 'these slots are in shards 1, 5; choose a range within a single shard',
    });
    expect(ranges(afterLateSplit(create(40, 47))).slice(0, 4)).toEqual([
      [1, 0, 31],
      [5, 32, 39],
      [8, 40, 47],
      [7, 48, 63],
    ]);
  });
});

describe('a move', () => {
  it('sets the desired placement and finishes when the old replica is removed', () => {
    const running = started(fourNodes(), move(2, 1, 4));
    expect(
      getShard(running, 2)
        .desired?.map((placement) => placement.node)
        .sort(),
    ).toEqual([2, 3, 4]);
    const done = converge(running);
    expect(getJob(done).state).toBe('done');
    expect(memberNodes(done, 2)).toEqual([2, 3, 4]);
    expect(getShard(done, 2).desired).toBeNull();
  });

  it.each([
    [move(9, 1, 4), 'NOT_FOUND', 'there is no shard 9'],
    [move(2, 8, 4), 'NOT_FOUND', 'there is no node 8'],
    [move(2, 1, 8), 'NOT_FOUND', 'there is no node 8'],
    [
      move(2, 4, 1),
      'CONFLICT',
      'node 4 has no replica of shard 2; its replicas are on nodes 2, 3, 1',
    ],
    [move(2, 1, 3), 'CONFLICT', 'node 3 already has a replica of shard 2; choose another node'],
  ])('is rejected without side effects if invalid: %j', (plan, code, message) => {
    expect(start(fourNodes(), plan).reply).toEqual({ ok: false, code, message });
  });
});

it('no job places a voter on a non-voting node', () => {
  const reader = { ...newNode, labels: { votes: 'no' } };
  const metadata = applyAll(newMetadata(), { op: 'join-node', id: null, node: reader });
  const create: JobPlan = { kind: 'create', args: { first: 0, last: 63, nodes: [1, 2, 4] } };
  const desired = [1, 2, 4].map((node) => ({ node, role: 'voter' as const }));
  for (const plan of [
    move(1, 1, 4),
    create,
    { kind: 'rebalance', args: { shard: 1, desired } } as const,
  ]) {
    expect(start(metadata, plan).reply).toEqual({
      ok: false,
      code: 'CONFLICT',
      message: 'node 4 cannot host a voting replica because it is labeled votes=no',
    });
  }
});

describe('a drain', () => {
  it('moves every replica away and gives the node no new ones', () => {
    const running = started(fourNodes(), { kind: 'drain', args: { node: 2 } });
    expect(running.nodes.find((node) => node.id === 2)?.lifecycle).toBe('draining');
    expect(start(running, move(1, 1, 2)).reply).toMatchObject({ code: 'CONFLICT' });
    const done = converge(running);
    expect(getJob(done).state).toBe('done');
    for (const shard of done.shards) expect(memberNodes(done, shard.id)).toEqual([1, 3, 4]);
    expect(applyMetaCommand(done, { op: 'remove-node', node: 2 }).reply).toMatchObject({
      ok: true,
    });
  });

  it('requested twice is one job', () => {
    const drain: JobPlan = { kind: 'drain', args: { node: 2 } };
    const running = started(fourNodes(), drain);
    // While the first replica is moving, a new drain would find no free target.
    const leaders = new ModelLeaders(running);
    leaders.step(1, running);
    const inProgress = applyAll(running, leaders.report(1));
    expect(memberNodes(inProgress, 1)).toEqual([1, 2, 3, 4]);
    const again = start(inProgress, drain);
    expect(again.reply).toMatchObject({ ok: true, job: 1 });
    const back = applyAll(again.metadata, { op: 'undrain-node', node: 2 });
    expect(converge(back).nodes.every(({ lifecycle }) => lifecycle === 'serving')).toBe(true);
  });

  it('takes the pending moves of other jobs into account', () => {
    const moving = started(fourNodes(), move(1, 1, 4));
    const leaders = new ModelLeaders(moving);
    leaders.step(1, moving);
    const inProgress = applyAll(moving, leaders.report(1));
    const done = converge(started(inProgress, { kind: 'drain', args: { node: 2 } }));
    expect(getJob(done, 2)).toMatchObject({ state: 'done' });
    for (const shard of done.shards) expect(memberNodes(done, shard.id)).toEqual([1, 3, 4]);
  });

  it('is rejected if there is no target node', () => {
    expect(start(newMetadata(), { kind: 'drain', args: { node: 2 } }).reply).toEqual({
      ok: false,
      code: 'CONFLICT',
      message: 'no other node can take shard 1 from node 2: add a node first',
    });
  });
});

describe('a drained node', () => {
  const drain = (node: number): JobPlan => ({ kind: 'drain', args: { node } });
  const nodeLifecycle = (metadata: ClusterMetadata, id: number) =>
    metadata.nodes.find((node) => node.id === id)?.lifecycle;

  it('can return to service during or after the drain', () => {
    const running = started(fourNodes(), drain(2));
    for (const drained of [running, converge(running)]) {
      const back = applyAll(drained, { op: 'undrain-node', node: 2 });
      expect(nodeLifecycle(back, 2)).toBe('serving');
      expect(converge(back).shards.every(({ members }) => members.length === 3)).toBe(true);
      expect(start(back, move(1, 1, 2)).reply).not.toMatchObject({ code: 'NOT_FOUND' });
      expect(applyMetaCommand(back, { op: 'undrain-node', node: 2 }).metadata).toBe(back);
    }
    expect(getJob(applyAll(running, { op: 'undrain-node', node: 2 })).state).toBe('cancelled');
    expect(applyMetaCommand(running, { op: 'undrain-node', node: 9 }).reply).toMatchObject({
      code: 'NOT_FOUND',
    });
  });

  it('picks another target when the first becomes unreachable', () => {
    const five = applyAll(fourNodes(), {
      op: 'join-node',
      id: null,
      node: { ...newNode, diskId: 'disk-five' },
    });
    const running = started(five, drain(2));
    const [first] = running.shards.filter(({ desired }) => desired !== null);
    const chosen = first?.desired?.find(({ node }) => node > 3)?.node ?? 0;
    const unreachable = applyAll(running, { op: 'report-unreachable', nodes: [chosen] });
    const places = getShard(unreachable, first?.id ?? 0).desired?.map(({ node }) => node);
    expect(places).toEqual(expect.arrayContaining([9 - chosen]));
    const done = converge(unreachable);
    expect(getJob(done).state).toBe('done');
    const holders = done.shards.flatMap(({ members }) => members.map(({ node }) => node));
    expect(holders).not.toContain(chosen);
    expect(holders).not.toContain(2);
  });

  it('with no reachable target is rejected, or waits if the drain has started', () => {
    const unreachable = applyAll(fourNodes(), { op: 'report-unreachable', nodes: [4] });
    expect(start(unreachable, drain(2)).reply).toMatchObject({
      message: 'no other node can take shard 1 from node 2: start node 4 first',
    });
    const waiting = applyAll(started(fourNodes(), drain(2)), {
      op: 'report-unreachable',
      nodes: [4],
    });
    expect(getJob(waiting)).toMatchObject({
      state: 'running',
      step: 'no other node can take shard 1',
    });
    const back = applyAll(waiting, { op: 'report-unreachable', nodes: [] });
    expect(getJob(converge(back)).state).toBe('done');
  });
});

describe('a new shard', () => {
  const create = (first: number, last: number, nodes: number[] | null = null): JobPlan => ({
    kind: 'create',
    args: { first, last, nodes },
  });

  it('is split out of the enclosing shard, then placed', () => {
    const done = converge(started(fourNodes(), create(200, 215, [2, 3, 4])));
    expect(ranges(done).slice(3)).toEqual([
      [4, 192, 199],
      [6, 200, 215],
      [5, 216, 255],
    ]);
    expect(memberNodes(done, 6)).toEqual([2, 3, 4]);
    expect(memberNodes(done, 5)).toEqual(memberNodes(done, 4));
  });

  it.each([
    [[], 'a shard needs an odd number of voting replicas, not 0'],
    [[1, 2], 'a shard needs an odd number of voting replicas, not 2'],
    [[1, 4, 1], 'node 1 is listed twice'],
  ])('cannot have its replicas on nodes %j', (nodes, message) => {
    const { reply } = start(fourNodes(), create(0, 63, nodes));
    expect(reply).toEqual({ ok: false, code: 'USAGE', message });
  });

  it('is rejected if it spans two shards or already exists', () => {
    expect(start(fourNodes(), create(60, 70)).reply).toMatchObject({
      code: 'CONFLICT',
      message: 'these slots are in shards 1, 2; choose a range within a single shard',
    });
    expect(start(fourNodes(), create(64, 127)).reply).toMatchObject({ code: 'CONFLICT' });
    expect(start(fourNodes(), create(64, 70, [1, 2, 9])).reply).toMatchObject({
      code: 'NOT_FOUND',
    });
  });
});

describe('canceling', () => {
  const cancel = (job: number) => ({ op: 'cancel-job', job }) as const;

  it('rolls back a move that is copying, and the next job waits for the rollback', () => {
    const running = started(fourNodes(), move(2, 1, 4));
    const leaders = new ModelLeaders(running);
    leaders.step(2, running);
    const copying = applyAll(running, leaders.report(2));
    expect(memberNodes(copying, 2)).toEqual([1, 2, 3, 4]);
    const back = applyAll(copying, cancel(1));
    expect(getJob(back).state).toBe('cancelled');
    const next = started(back, split(2));
    expect(getJob(next, 2).step).toBe('waiting for a pending change to shard 2');
    const converged = converge(next);
    expect(memberNodes(converged, 2)).toEqual([1, 2, 3]);
    expect(getJob(converged, 2).state).toBe('done');
  });

  it('is rejected once the shard has committed its new members', () => {
    const running = started(fourNodes(), move(2, 1, 4));
    const { preferredLeader, desired, pendingSplit, ...fields } = getShard(running, 2);
    const joint = [...fields.members, { replica: 9, node: 4, role: 'voter' }] as const;
    const shard = { ...fields, members: joint, membersEpoch: fields.membersEpoch + 2 };
    const decided = applyAll(running, { op: 'report-shard', shard });
    expect(applyMetaCommand(decided, cancel(1)).reply).toMatchObject({ code: 'CONFLICT' });
  });

  it('clears a pending split and returns a draining node to service', () => {
    const splitting = applyAll(started(newMetadata(), split(4)), cancel(1));
    expect(getShard(splitting, 4).pendingSplit).toBeNull();
    const drained = started(fourNodes(), { kind: 'drain', args: { node: 2 } });
    expect(applyAll(drained, cancel(1)).nodes.every((node) => node.lifecycle === 'serving')).toBe(
      true,
    );
  });

  it('is rejected for a finished or unknown job', () => {
    const done = converge(started(newMetadata(), split(4)));
    expect(applyMetaCommand(done, cancel(1)).reply).toMatchObject({ code: 'CONFLICT' });
    expect(applyMetaCommand(done, cancel(7)).reply).toMatchObject({ code: 'NOT_FOUND' });
  });
});

describe('the list of jobs', () => {
  it('deduplicates a repeated request', () => {
    const command = { op: 'start-job', request: 'once', plan: split(4) } as const;
    const first = applyMetaCommand(newMetadata(), command);
    const again = applyMetaCommand(first.metadata, command);
    expect(again.reply).toEqual({ ok: true, changed: false, job: 1 });
    expect(again.metadata).toBe(first.metadata);
  });

  it('limits both open and finished jobs', () => {
    let metadata = newMetadata();
    for (let i = 0; i < MAX_OPEN_JOBS; i++) metadata = started(metadata, split(1, 1 + (i % 60)));
    expect(start(metadata, split(2)).reply).toMatchObject({ code: 'OVERLOADED' });
    for (const job of metadata.jobs) {
      metadata = applyAll(metadata, { op: 'cancel-job', job: job.id });
    }
    expect(metadata.jobs).toHaveLength(MAX_FINISHED_JOBS);
    expect(metadata.jobs.at(-1)?.id).toBe(MAX_OPEN_JOBS);
  });

  it('keeps the most recently finished jobs, regardless of start order', () => {
    let metadata = started(newMetadata(), split(1));
    for (let id = 2; id <= MAX_FINISHED_JOBS + 2; id++) {
      metadata = applyAll(started(metadata, split(2)), { op: 'cancel-job', job: id });
    }
    const ids = ({ jobs }: ClusterMetadata) => jobs.map(({ id }) => id);
    expect(ids(metadata).slice(0, 2)).toEqual([1, 3]);
    const done = converge(metadata);
    expect(getJob(done).state).toBe('done');
    expect(ids(done).slice(0, 2)).toEqual([1, 4]);
    expect(done.jobs).toHaveLength(MAX_FINISHED_JOBS);
  });
});

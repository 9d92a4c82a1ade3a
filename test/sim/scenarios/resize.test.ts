/** Shrinking a cluster, and the checks that precede other changes to its nodes. */
import { describe, expect, it, vi } from 'vitest';
import type { JobRequest, JobStatus } from '../../../src/api/jobs.js';
import {
  drainSurplusNodes,
  type ResizeAdmin,
  releaseSurplusNodes,
} from '../../../src/api/resize.js';
import type { Options } from '../../../src/config/options.js';
import type { Admin } from '../../../src/server/admin.js';
import { META_GROUP } from '../../../src/shard/ids.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const TIMEOUT_MS = 5_000;
const ALL_UP = 'up up up up up';

/** Five nodes, with shard 1 on nodes 1 to 3, shard 2 on 2 to 4, and shard 3 on 3 to 5. */
async function open(ordinals = 5, options: Partial<Options> = {}) {
  const s = await Scenario.open({
    nodes: 5,
    replicas: 3,
    options: { shards: 3, balanceMs: 0, ...options },
    before({ cluster }) {
      for (const node of cluster.nodes.slice(0, ordinals)) node.labels.ordinal = `${node.id}`;
    },
  });
  await s.advance(2_000);
  const hooks = { afterChange: async (): Promise<void> => undefined };
  let requests = 0;

  async function call<T>(run: (admin: Admin) => Promise<T>): Promise<T> {
    const [result] = await s.administer((node) => Promise.allSettled([run(node)]));
    if (result.status === 'rejected') throw result.reason;
    return result.value;
  }
  const change = <T>(run: (admin: Admin) => Promise<T>) =>
    call(run).finally(() => hooks.afterChange());
  const admin: ResizeAdmin = {
    status: () => call((node) => node.status(TIMEOUT_MS)),
    jobs: () => call(({ jobs }) => jobs.list()),
    startJob: (job) => change(({ jobs }) => jobs.start(`request ${requests++}`, job, TIMEOUT_MS)),
    undrainNode: (id) => change((node) => node.undrainNode(id, TIMEOUT_MS)),
    removeNode: (id) => change((node) => node.removeNode(id, TIMEOUT_MS)),
  };
  const finish = async ({ id }: JobStatus) =>
    expect(await change(({ jobs }) => jobs.watch(id, 15_000))).toMatchObject({ state: 'done' });
  const runJob = async (job: JobRequest) => finish(await admin.startJob(job));

  async function resize(count: number, drainOnly = true) {
    const { jobs, notes } = await drainSurplusNodes(admin, { count, drainOnly });
    for (const job of jobs) await finish(job);
    await releaseSurplusNodes(admin, { count, drainOnly });
    return notes;
  }
  async function stop(...ids: number[]) {
    for (const id of ids) s.kill(id);
    await s.advance(3_000);
  }
  const states = async () => (await admin.status()).nodes.map(({ state }) => state).join(' ');
  return { s, admin, hooks, call, runJob, resize, stop, states };
}

describe('a resize', () => {
  it.each([
    ['no node has an ordinal', 0, 3, 'without --ordinal'],
    ['some nodes have no ordinal', 3, 3, 'node 4, 5 started without --ordinal'],
    ['too few nodes would remain', 5, 1, 'too few nodes'],
  ])('changes nothing if %s', async (_, ordinals, count, message) => {
    const { admin, resize, states } = await open(ordinals);
    await expect(resize(count)).rejects.toThrow(message);
    expect([await states(), await admin.jobs()]).toEqual([ALL_UP, []]);
  });

  it.each([
    [5, 'NOT_READY'],
    [0, 'CONFLICT'],
  ])(
    'does not succeed with fewer nodes than asked for, with %i ordinals',
    async (ordinals, code) => {
      const { resize } = await open(ordinals);
      await expect(resize(7, false)).rejects.toMatchObject({
        code,
        message: expect.stringContaining('5 of 7 nodes'),
      });
      expect(await resize(7)).toContain('only 5 nodes stay, not 7');
    },
  );

  it('undoes a drain although a node has not joined', async () => {
    const { resize, states } = await open();
    await resize(4);
    await expect(resize(6, false)).rejects.toThrow('5 of 6 nodes');
    expect(await states()).toBe(ALL_UP);
  });

  it.each([5, 0])(
    'suggests no command for an unreachable size, with %i ordinals',
    async (ordinals) => {
      const { runJob, resize } = await open(ordinals);
      await runJob({ kind: 'drain', node: 2 });
      await expect(resize(2)).rejects.toMatchObject({
        details: { hint: 'keep at least 3 voting nodes' },
      });
    },
  );

  it('moves replicas to the spares that stay, and removes the other spares', async () => {
    const { s, admin, runJob, resize, stop, states } = await open(5, { shards: 1 });
    await s.set('key', 'value');
    await runJob({ kind: 'drain', node: 1 });
    await admin.undrainNode(1);
    await resize(3);
    await stop(4, 5);
    await resize(3, false);
    await stop(2);
    expect([await states(), await s.get('key')]).toEqual(['up down up', 'value']);
  });

  it('waits for a node that must take over a vote in the metadata group', async () => {
    const { s, admin, resize, stop } = await open(5, { shards: 1 });
    await stop(2);
    await expect(resize(3)).rejects.toThrow('the metadata group cannot move: start node 2');
    expect(await admin.jobs()).toEqual([]);
    await s.start(2);
    await s.advance(3_000);
    await resize(3);
  });

  it('undoes its own drains, but no manual one', async () => {
    const { admin, runJob, resize, states } = await open();
    await runJob({ kind: 'drain', node: 2 });
    await expect(resize(3)).rejects.toMatchObject({ details: { hint: 'rkv node drain 2 --undo' } });
    await admin.undrainNode(2);

    await runJob({ kind: 'drain', node: 4 });
    await resize(3);
    expect(await resize(5)).toContainEqual(expect.stringContaining('rkv node drain 4 --undo'));
    expect(await states()).toBe('up up up draining up');

    await resize(3);
    await runJob({ kind: 'drain', node: 5 });
    await resize(5);
    expect(await states()).toBe('up up up draining draining');
  });

  it('fails if another resize undoes its running and queued drains', async () => {
    const { admin, resize, states } = await open();
    const request = { count: 3, drainOnly: true };
    const { jobs } = await drainSurplusNodes(admin, request);
    expect(jobs.map(({ state }) => state)).toEqual(['running', 'queued']);
    await resize(5);
    await expect(releaseSurplusNodes(admin, request)).rejects.toThrow('returned to service');
    expect((await admin.jobs()).map(({ state }) => state)).toEqual(['cancelled', 'cancelled']);
    expect(await states()).toBe(ALL_UP);
  });

  // Both runs start and await two drains, and the second one then removes two nodes.
  it.each([1, 2, 3, 4, 5, 6, 7, 8, 9, 10])(
    'can be repeated after an interruption at step %i',
    async (step) => {
      const { s, hooks, resize, stop, states } = await open();
      const keys = [...'abcdef'];
      for (const key of keys) await s.set(key, key);
      let steps = 0;
      hooks.afterChange = async () => {
        if (++steps === step) throw new Error('interrupted');
      };
      if (step <= 4) await expect(resize(3)).rejects.toThrow('interrupted');
      await resize(3);
      await stop(4, 5);
      if (step > 4) await expect(resize(3, false)).rejects.toThrow('interrupted');
      // The CLI retries while a removed node is still in the metadata group.
      await s.advance(1_000);
      await resize(3, false);
      await stop(1);
      expect(await states()).toBe('down up up');
      for (const key of keys) expect(await s.get(key)).toBe(key);
    },
  );
});

it('ends a drain only once the metadata group can do without the node', async () => {
  const { admin, runJob, stop } = await open(5, { shards: 1 });
  for (const node of [4, 5]) await runJob({ kind: 'drain', node });
  await stop(1, 4, 5);
  expect(await admin.jobs()).toHaveLength(2);
});

it('does not give up a disk that a shard needs for its quorum', async () => {
  const { s, admin, stop } = await open();
  const replace = () => admin.startJob({ kind: 'replace', node: 5 });
  await stop(4, 5);
  await expect(replace()).rejects.toMatchObject({
    details: { hint: expect.stringContaining('start node 4') },
  });
  expect(await admin.jobs()).toEqual([]);
  await s.start(4);
  await s.advance(3_000);
  expect(await replace()).toMatchObject({ state: 'running' });
});

it('forgets a leader transfer to a node that is down', async () => {
  const { s, call, stop } = await open();
  await call((admin) => admin.transferLeader(1, 1, TIMEOUT_MS));
  await stop(2);
  await expect(call((admin) => admin.transferLeader(1, 2, 1_000))).rejects.toThrow('is down');
  await s.start(2);
  await s.advance(10_000);
  expect(s.leader(1)?.id).toBe(1);
});

it('reports an unknown outcome for a leader transfer that completes after its timeout', async () => {
  const { s, call } = await open();
  await call((admin) => admin.transferLeader(1, 1, TIMEOUT_MS));
  await s.makeLeader(1, [META_GROUP]);
  s.isolate(2);
  await expect(call((admin) => admin.transferLeader(1, 2, 500))).rejects.toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    message: 'node 2 does not lead shard 1 yet',
  });
  s.reconnect(2);
  await s.until('node 2 leads', () => s.leader(1)?.id === 2);
});

it('does not report a cluster without a quorum as balanced', async () => {
  const { call, stop } = await open();
  await stop(1, 2, 4, 5);
  await expect(call((admin) => admin.balance('run', 1_000))).rejects.toThrow('no leader');
});

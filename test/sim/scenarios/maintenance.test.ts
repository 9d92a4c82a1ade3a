/** Cordons and pinned leaders, alone and combined with faults. */
import { describe, expect, it, vi } from 'vitest';
import type { JobRequest } from '../../../src/api/jobs.js';
import type { Admin } from '../../../src/server/admin.js';
import { SIMULATED_REDIS_PORT } from '../node/redis-port.js';
import { command } from './client.js';
import { forEachSeed, SCENARIO_TIMEOUT_MS, Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

/** The default of the client. */
const TIMEOUT_MS = 5_000;
const RESERVE_BYTES = 1 << 20;

/** Node 1 leads at first, and node 3 receives the admin calls. Each node has its own zone. */
async function open(config: ScenarioOptions = {}) {
  const s = await Scenario.open({
    spreadLeaders: false,
    replicas: 3,
    before({ cluster }) {
      for (const { id, labels } of cluster.nodes) labels.zone = `z${id}`;
    },
    ...config,
  });
  await s.advance(2_000);
  async function call<T>(run: (admin: Admin) => Promise<T>): Promise<T> {
    const [result] = await s.administer((admin) => Promise.allSettled([run(admin)]));
    if (result.status === 'rejected') throw result.reason;
    return result.value;
  }
  const store = (id: number) => s.node(id).running!.raftStore!;
  const status = () => call((admin) => admin.status(TIMEOUT_MS));
  return {
    s,
    call,
    store,
    status,
    cordon: (id: number, ms = TIMEOUT_MS) => call((admin) => admin.cordonNode(id, ms)),
    uncordon: (id: number) => call((admin) => admin.uncordonNode(id, TIMEOUT_MS)),
    pin: (id: number) => call((admin) => admin.transferLeader(1, id, TIMEOUT_MS)),
    startJob: (job: JobRequest) =>
      call(({ jobs }) => jobs.start(JSON.stringify(job), job, TIMEOUT_MS)),
    stopWarnings: async () =>
      ((await status()).findings ?? []).filter(({ kind }) => kind === 'unsafe-to-stop'),
    cordoned: () =>
      s.cluster.nodes.flatMap(({ id }) => (store(3).heartbeats.isCordoned(id) ? id : [])),
    leaders: () => s.cluster.groupIds.map((group) => s.leader(group)?.id),
    /** The voters of the metadata group, and then those of each shard. */
    async voters() {
      const { meta, shards } = await status();
      return [meta, ...shards].map(({ members }) =>
        members
          .flatMap(({ node, role }) => (role === 'voter' ? node : []))
          .sort()
          .join(''),
      );
    },
  };
}

it('an unpinned leader moves straight into the leader zone', async () => {
  const { s, call, pin, status } = await open({ options: { leaderZone: 'z2', balanceMs: 5_000 } });
  await pin(3);
  await s.advance(10_000);
  const pinned = await status();
  expect(pinned.shards).toMatchObject([{ leader: 3, pinnedTo: 3 }]);
  expect(pinned.findings).toMatchObject([
    { kind: 'pinned-outside-zone', nodes: [3], remedy: 'Run `rkv shard unpin 1`.' },
  ]);
  await call((admin) => admin.unpinLeader(1, TIMEOUT_MS));
  await s.until('the leader is in its zone', () => s.leader()?.id === 2);
  const unpinned = await status();
  expect(unpinned.shards[0]!.pinnedTo).toBeUndefined();
  expect(unpinned.findings ?? []).not.toContainEqual(pinned.findings![0]);
  expect(unpinned.shards[0]!.term).toBe(pinned.shards[0]!.term + 1);
  await expect(call((admin) => admin.unpinLeader(9, TIMEOUT_MS))).rejects.toThrow('no shard 9');
});

it('reports a shard without a voter in the leader zone, until a replica moves there', async () => {
  const { call, status, startJob } = await open({ nodes: 4, options: { leaderZone: 'z4' } });
  const finding = async () =>
    (await status()).findings?.find(({ kind }) => kind === 'no-voter-in-zone');
  expect((await finding())?.remedy).toContain('--to 4');
  const { id } = await startJob({ kind: 'move', shard: 1, from: 2, to: 4 });
  await call(({ jobs }) => jobs.watch(id, 15_000));
  expect(await finding()).toBeUndefined();
});

describe('a cordoned node', () => {
  it('hands over many shards well within the default timeout', async () => {
    const { cordon, leaders } = await open({ options: { shards: 8 } });
    await cordon(1, 2_000);
    expect(leaders()).not.toContain(1);
  });

  it('hands over every role despite pins and zones, also after a restart of all nodes', async () => {
    const { s, call, cordon, uncordon, pin, leaders, status } = await open({
      options: { shards: 2, leaderZone: 'z1', balanceMs: 1_000, listenRedis: SIMULATED_REDIS_PORT },
    });
    const master = async () =>
      (await call(() => s.node(3).running!.resp!.node.sentinel.discover()))?.master.node;
    await pin(1);
    expect(await master()).toBe(1);
    await cordon(1);
    expect([...leaders(), await master()]).toEqual([2, 2, 2, 2]);
    await expect(pin(1)).rejects.toThrow('node 1 is cordoned');

    for (const id of [1, 2, 3]) s.cutPower(id);
    s.node(1).labels.rack = 'registers again';
    await s.start(1, 2, 3);
    await s.advance(10_000);
    expect(leaders()).not.toContain(1);
    expect(await status()).toMatchObject({
      cluster: { health: 'ok' },
      findings: [{ kind: 'node-cordoned', nodes: [1] }],
    });
    expect(await call((admin) => admin.balance('plan', TIMEOUT_MS))).toMatchObject({
      steps: [],
      leaving: [],
    });
    await uncordon(1);
    await s.until('the leaders return', () => leaders().every((id) => id === 1));
  });

  it('stops without delaying a write', async () => {
    const { s, cordon } = await open();
    await cordon(1);
    s.isolate(1);
    const startedAt = s.cluster.timeline.now;
    await s.set('key', 'value', [], s.node(3));
    expect(s.cluster.timeline.now - startedAt).toBeLessThan(30);
  });

  it('is not replaced while it is down, unlike another node', async () => {
    const { s, cordon, uncordon, voters } = await open({
      nodes: 7,
      options: { shards: 2, balanceMs: 5_000, electionMs: 2_000 },
    });
    await s.advance(20_000);
    const [, ...before] = await voters();
    const lost = Number([...before[1]!].find((id) => id !== '3'));
    expect(before[0]).toContain('1');
    s.kill(1);
    await cordon(1, 15_000);
    s.kill(lost);
    await s.advance(330_000);
    const [meta, first, second] = await voters();
    expect([meta![0], first]).toEqual(['1', before[0]]);
    expect(`${meta}${second}`).not.toContain(`${lost}`);
    await uncordon(1);
    await s.advance(20_000);
    expect((await voters()).join()).not.toContain('1');
  });

  it('wins an election if only it has every write, and then hands over', () =>
    forEachSeed(3, async (seed) => {
      const { s, cordon } = await open({ seed });
      await cordon(2);
      s.kill(3);
      await s.set('key', 'value');
      s.cutPower(1);
      await s.start(3);
      expect(await s.get('key')).toBe('value');
      await s.until('node 3 leads', () => s.leader()?.id === 3);
    }));

  it('leads only while all other voters are low on disk space', async () => {
    const { s, cordon } = await open({ options: { diskReserveBytes: RESERVE_BYTES } });
    await cordon(2);
    s.node(1).disk.faults.freeBytes = 0.9 * RESERVE_BYTES;
    await s.until('the leader changes', () => (s.leader()?.id ?? 1) !== 1);
    expect(s.leader()?.id).toBe(3);
    s.node(3).disk.faults.freeBytes = 0.9 * RESERVE_BYTES;
    await s.until('node 2 leads', () => s.leader()?.id === 2);
    await expect(cordon(2)).rejects.toThrow('low on disk space');
    s.node(3).disk.faults.freeBytes = null;
    await s.until('node 3 leads', () => s.leader()?.id === 3);
  });

  it('hands over to a slow node, which keeps the leadership', async () => {
    const { s, cordon, store, status } = await open();
    const slowness = { cause: 'disk', delayMs: 100, peerDelayMs: 1 } as const;
    for (const id of [2, 3])
      vi.spyOn(store(id).health, 'slowness', 'get').mockReturnValue(slowness);
    await cordon(1);
    const { term } = (await status()).shards[0]!;
    await s.advance(10_000);
    expect((await status()).shards).toMatchObject([{ leader: 2, term }]);
  });

  it('receives no replica, but can be drained and removed', async () => {
    const { s, call, cordon, uncordon, cordoned, startJob } = await open({ nodes: 4 });
    await cordon(4);
    await cordon(1);
    await expect(startJob({ kind: 'move', shard: 1, from: 2, to: 4 })).rejects.toThrow('cordoned');
    await expect(startJob({ kind: 'drain', node: 1 })).rejects.toThrow('uncordon node 4');
    await uncordon(4);
    s.kill(1);
    const { id } = await startJob({ kind: 'drain', node: 1 });
    expect(await call(({ jobs }) => jobs.watch(id, 15_000))).toMatchObject({ state: 'done' });
    await call((admin) => admin.removeNode(1, TIMEOUT_MS));
    await s.until('the cordon is gone', () => cordoned().length === 0);
  });
});

describe('the warning not to stop a cordoned node', () => {
  it('lasts while another voter is down, and omits a spare', async () => {
    const { s, cordon, stopWarnings } = await open({ nodes: 4 });
    await cordon(1);
    await cordon(4);
    expect(await stopWarnings()).toEqual([]);
    s.kill(2);
    await s.advance(5_000);
    expect(await stopWarnings()).toMatchObject([
      {
        nodes: [1],
        summary: expect.stringContaining('shard 1 would lose its quorum while node 2 is down'),
        remedy: expect.stringContaining('`rkv node cordon 1`'),
      },
    ]);
    await expect(cordon(1)).rejects.toThrow('not safe to stop');
    await s.start(2);
    await s.converge();
    await cordon(1);
    expect(await stopWarnings()).toEqual([]);
  });

  it('omits a node that has stopped, and counts on no cordoned voter', async () => {
    const { s, cordon, uncordon, stopWarnings } = await open();
    await cordon(3);
    s.kill(2);
    await s.advance(3_000);
    await cordon(2);
    expect(await stopWarnings()).toMatchObject([{ nodes: [3] }]);
    await s.start(2);
    await s.converge();
    expect(await stopWarnings()).toMatchObject([{ nodes: [2] }, { nodes: [3] }]);
    await uncordon(2);
    await cordon(3);
    expect(await stopWarnings()).toEqual([]);
  });

  it('appears for five voters only once two others have failed', async () => {
    const { s, cordon, store, stopWarnings } = await open({ nodes: 5, replicas: 5 });
    await cordon(2);
    s.kill(5);
    await s.advance(3_000);
    expect(await stopWarnings()).toEqual([]);
    s.node(4).disk.faults.hangs = true;
    await s.set('k', 'v');
    await s.until('the stall is detected', () => store(4).health.diskStalled);
    expect(await stopWarnings()).toMatchObject([
      { nodes: [2], summary: expect.stringContaining('the disk of node 4 is stalled') },
    ]);
  });
});

describe('a cordon', () => {
  it.each([
    ['for an unknown node', {}, 9, 'no node 9'],
    ['for the only voter of a shard', { replicas: 1 }, 1, 'shard 1 would lose its quorum'],
  ])('is refused %s', async (_, config, id, message) => {
    const { cordon, cordoned } = await open(config);
    await expect(cordon(id)).rejects.toThrow(message);
    expect(cordoned()).toEqual([]);
  });

  it('is refused while another voter is down, but not for a spare', async () => {
    const { s, cordon, cordoned } = await open({ nodes: 4 });
    s.kill(2);
    await expect(cordon(1)).rejects.toThrow('while node 2 is down');
    await cordon(4);
    expect(cordoned()).toEqual([4]);
  });

  it('is refused while the disk of another voter is stalled', async () => {
    const { s, cordon, cordoned, store } = await open();
    s.node(2).disk.faults.hangs = true;
    await s.set('k', 'v');
    await s.until('the stall is detected', () => store(2).health.diskStalled);
    await expect(cordon(3)).rejects.toThrow('while the disk of node 2 is stalled');
    expect(cordoned()).toEqual([]);
    await cordon(2);
  });

  it('does not advise uncordoning a voter that is down, which would not help', async () => {
    const { s, cordon } = await open();
    await cordon(2);
    s.kill(2);
    await expect(cordon(1)).rejects.toMatchObject({
      message: expect.stringContaining('while node 2 is down'),
      details: { hint: 'rkv status' },
    });
  });

  it('does not take a node for down while another leader replicates to it', async () => {
    const { s, cordon, cordoned } = await open();
    await cordon(3);
    s.cluster.network.cut(s.node(2).id, s.node(3).id);
    s.cluster.network.cut(s.node(3).id, s.node(2).id);
    await s.advance(3_000);
    await expect(cordon(2)).rejects.toThrow('while node 3 is cordoned');
    s.kill(2);
    await s.advance(3_000);
    await cordon(2);
    expect(cordoned()).toEqual([2, 3]);
  });

  it('is refused if only the metadata group depends on the node', async () => {
    const { cordon, uncordon } = await open({ replicas: 1 });
    await cordon(2);
    await expect(cordon(3)).rejects.toMatchObject({
      code: 'CONFLICT',
      message: expect.stringContaining('the metadata group'),
      details: { hint: 'rkv node uncordon 2' },
    });
    await uncordon(2);
    await cordon(3);
  });

  it('succeeds for only one of three concurrent requests', async () => {
    const { s, call, cordoned } = await open();
    const results = await call(() =>
      Promise.allSettled(
        s.cluster.nodes.map(({ id, running }) => running!.grpc!.admin.cordonNode(id, TIMEOUT_MS)),
      ),
    );
    expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(1);
    expect(cordoned()).toHaveLength(1);
  });

  it('does not succeed if another voter fails during the handover', async () => {
    const { s, cordon } = await open();
    s.node(3).running!.process.schedule(100, 'partition', () => s.isolate(2));
    await expect(cordon(1, 10_000)).rejects.toMatchObject({
      code: 'OUTCOME_UNKNOWN',
      message: expect.stringContaining('node 1 is cordoned, but shard 1 would lose its quorum'),
    });
    s.reconnect(2);
    await s.converge();
    await cordon(1);
  });

  it('passes from node to node without a pause, with many shards', async () => {
    const { s, cordon, uncordon, leaders } = await open({
      options: { shards: 8, balanceMs: 1_000 },
    });
    for (const id of [1, 2, 3, 1, 2]) {
      await cordon(id);
      expect(leaders()).not.toContain(id);
      s.kill(id);
      await s.set('key', `${id}`);
      await s.start(id);
      await s.converge();
      await uncordon(id);
    }
  });

  it('waits for a move of one of its shards', async () => {
    const { s, cordon, startJob, voters } = await open({ nodes: 4 });
    s.isolate(4);
    await startJob({ kind: 'move', shard: 1, from: 3, to: 4 });
    await expect(cordon(2, 1_000)).rejects.toThrow('still moving');
    s.reconnect(4);
    await cordon(2, 15_000);
    expect((await voters())[1]).toBe('124');
  });

  it('keeps every write if the node loses power or its network during a split and the handover', () =>
    forEachSeed(6, async (seed) => {
      const { s, call, cordon, status, startJob } = await open({ seed });
      const increment = () =>
        s.execute(command('incr', 'counter'), s.node(3), s.nextRequestId(s.node(3)));
      await expect(cordon(1, 300)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
      const { id } = await startJob({ kind: 'split', shard: 1, at: null, into: 2 });
      for (let count = 1; count <= 8; count++) {
        if (count === seed && seed % 2 === 0) s.cutPower(1);
        else if (count === seed) s.isolate(1);
        expect(await increment()).toBe(`${count}`);
        await s.advance(400);
      }
      if (seed % 2 === 0) await s.start(1);
      else s.reconnect(1);
      await call(({ jobs }) => jobs.watch(id, 15_000));
      await cordon(1, 15_000);
      await s.advance(5_000);
      expect((await status()).nodes[0]).toMatchObject({ cordoned: true, leaders: 0, replicas: 3 });
      expect(await s.get('counter', s.node(1))).toBe('8');
    }));
});

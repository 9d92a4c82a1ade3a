/** Keys expire on time despite clock jumps and leader changes. */
import { describe, expect, it, vi } from 'vitest';
import { groupId } from '../../../src/shard/ids.js';
import { TRUE_WALL_OFFSET } from '../faults/clocks.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const HOUR_MS = 3_600_000;

describe('a wall clock that jumps ahead', () => {
  it('does not expire keys early, even on the leader', async () => {
    const scenario = await Scenario.open();
    await scenario.makeLeader(1);
    await scenario.set('k', 'v', ['PX', '60000']);
    scenario.node(1).hardwareClock.wallOffset += HOUR_MS;
    await scenario.advance(2_000);
    await scenario.set('other', 'w', ['PX', '60000']);
    expect(await scenario.get('k', scenario.node(1))).toBe('v');
    expect(await scenario.get('k', scenario.node(2))).toBe('v');
    await scenario.converge();
  });

  it('on an isolated node does not expire keys when that node later leads', async () => {
    const scenario = await Scenario.open();
    await scenario.makeLeader(1);
    await scenario.set('k', 'v', ['PX', '58000']);
    const setAt = scenario.cluster.timeline.now;
    scenario.isolate(3);
    // Small enough to be slewed toward, if the node trusted its own clock.
    scenario.node(3).hardwareClock.wallOffset += 4_900;
    await scenario.advance(50_000);
    scenario.reconnect(3);
    await scenario.converge();
    await scenario.advance(setAt + 56_000 - scenario.cluster.timeline.now);
    // Not earlier, because the leadership would have returned to node 1 by now.
    await scenario.makeLeader(3);
    expect(await scenario.get('k', scenario.node(3))).toBe('v');
    await scenario.converge();
  });
});

describe('all wall clocks jumping', () => {
  const jumpAll = (scenario: Scenario, ms: number): void => {
    for (const id of [1, 2, 3]) scenario.node(id).hardwareClock.wallOffset += ms;
  };

  it('expires no keys if it lasts only seconds', async () => {
    const scenario = await Scenario.open();
    await scenario.set('k', 'v', ['PX', '1800000']);
    jumpAll(scenario, HOUR_MS);
    await scenario.advance(5_000);
    expect(await scenario.get('k')).toBe('v');
    jumpAll(scenario, -HOUR_MS);
    await scenario.advance(120_000);
    expect(await scenario.get('k')).toBe('v');
    await scenario.converge();
  });

  /** Checks that both a relative and an absolute expiry five seconds ahead are met. */
  async function expectExactExpiry(scenario: Scenario): Promise<void> {
    const wallMs = scenario.node(1).running?.process.wall() ?? 0;
    await scenario.set('relative', 'v', ['PX', '5000']);
    await scenario.set('absolute', 'v', ['PXAT', `${wallMs + 5_000}`]);
    const values = async () => [await scenario.get('relative'), await scenario.get('absolute')];
    await scenario.advance(4_000);
    expect(await values()).toEqual(['v', 'v']);
    await scenario.advance(2_000);
    expect(await values()).toEqual([null, null]);
  }

  async function restartAll(scenario: Scenario, whileDown: () => unknown): Promise<void> {
    for (const id of [1, 2, 3]) scenario.kill(id);
    await whileDown();
    await scenario.start(1, 2, 3);
    await scenario.converge();
  }

  it.each([true, false])(
    'keeps a TTL set right after the jump (reverted: %s)',
    async (reverted) => {
      const scenario = await Scenario.open();
      jumpAll(scenario, 8 * HOUR_MS);
      await scenario.advance(1_000);
      await scenario.set('short', 'v', ['PX', '5000']);
      await scenario.set('long', 'v', ['PX', '70000']);
      await scenario.advance(4_000);
      expect(await scenario.get('short')).toBe('v');
      if (reverted) jumpAll(scenario, -8 * HOUR_MS);
      await scenario.advance(2_000);
      expect(await scenario.get('short')).toBe(null);
      await scenario.advance(62_000);
      expect(await scenario.get('long')).toBe('v');
      await scenario.advance(3_000);
      expect(await scenario.get('long')).toBe(null);
    },
  );

  it.each([8, -8])(
    'follows a jump of %d hours and its correction, across a restart',
    async (hours) => {
      const scenario = await Scenario.open();
      await scenario.set('old', 'v', ['PX', '1800000']);
      jumpAll(scenario, hours * HOUR_MS);
      await scenario.advance(65_000);
      await expectExactExpiry(scenario);
      await scenario.set('expires while down', 'v', ['PX', '20000']);
      await restartAll(scenario, () => scenario.advance(30_000));
      expect(await scenario.get('expires while down')).toBe(null);
      await expectExactExpiry(scenario);
      jumpAll(scenario, -hours * HOUR_MS);
      await scenario.advance(3_000);
      await expectExactExpiry(scenario);
      expect(await scenario.get('old')).toBe('v');
    },
  );

  it('recovers from starting with wrong clocks, and expired keys stay expired', async () => {
    const scenario = await Scenario.open();
    await scenario.set('old', 'v', ['PX', '1800000']);
    await restartAll(scenario, () => jumpAll(scenario, 8 * HOUR_MS));
    expect(await scenario.get('old')).toBe(null);
    jumpAll(scenario, -8 * HOUR_MS);
    await scenario.advance(15_000);
    await expectExactExpiry(scenario);
    expect(await scenario.get('old')).toBe(null);
  });
});

describe('a minority of wrong clocks', () => {
  /** Nodes 1 and 2 are a quorum of the shard. `short` expires during the outage, and `long` does not. */
  async function stopFive(offsetsMs: readonly number[]): Promise<Scenario> {
    const scenario = await Scenario.open({ nodes: 5, replicas: 3 });
    await scenario.set('long', 'v', ['PX', '1800000']);
    await scenario.set('short', 'v', ['PX', '20000']);
    await scenario.advance(2_000);
    for (const id of [1, 2, 3, 4, 5]) scenario.kill(id);
    await scenario.advance(60_000);
    for (const [i, ms] of offsetsMs.entries()) scenario.node(i + 1).hardwareClock.wallOffset += ms;
    return scenario;
  }

  async function expectTrueTime(scenario: Scenario, ids: readonly number[]): Promise<void> {
    for (const id of ids) {
      const node = scenario.node(id);
      expect([await scenario.get('long', node), await scenario.get('short', node)]).toEqual([
        'v',
        null,
      ]);
      const { clusterClock } = node.running!.raftStore!;
      const trueMs = scenario.cluster.timeline.now + TRUE_WALL_OFFSET;
      expect(Math.abs(clusterClock.now() - trueMs)).toBeLessThan(1_000);
      expect(clusterClock.wallOffsetMs).toBe(0);
    }
  }

  it.each([
    ['alone', [1, 2]],
    ['with a third node', [1, 2, 3]],
  ])('expires nothing by starting first, %s', async (_, first) => {
    const scenario = await stopFive([HOUR_MS, HOUR_MS]);
    for (const id of first) scenario.node(id).start();
    await scenario.advance(20_000);
    if (first.length === 2) await scenario.start(3);
    // Two nodes are still down. The wait is long enough for slewing and for a new wall-clock offset.
    await scenario.advance(15_000);
    await expectTrueTime(scenario, [1, 2, 3]);
    await scenario.start(4, 5);
    await expectTrueTime(scenario, [4, 5]);
  });

  it('does not hide an outage by starting just before the others', async () => {
    const scenario = await stopFive([0, 0, -HOUR_MS]);
    for (const id of [1, 2]) scenario.node(id).start();
    await scenario.advance(5_000);
    scenario.node(3).start();
    await scenario.advance(1_500);
    await scenario.start(4, 5);
    await expectTrueTime(scenario, [1, 2, 3, 4, 5]);
  });

  it.each([4_000, HOUR_MS])(
    'moves no time by jumping %d ms while two nodes are down',
    async (ms) => {
      const scenario = await stopFive([]);
      await scenario.start(1, 2, 3);
      await expectTrueTime(scenario, [1, 2, 3]);
      for (const id of [1, 2]) scenario.node(id).hardwareClock.wallOffset += ms;
      await scenario.advance(20_000);
      await expectTrueTime(scenario, [1, 2, 3]);
    },
  );

  it.each([1, 3])('is not brought by a node that joins a cluster of %d', async (nodes) => {
    const scenario = await Scenario.open({ nodes });
    await scenario.set('long', 'v', ['PX', '1800000']);
    const joined = scenario.addNode();
    scenario.node(nodes + 1).hardwareClock.wallOffset += HOUR_MS;
    await joined;
    await scenario.advance(5_000);
    await expectTrueTime(scenario, [1, nodes + 1]);
  });
});

describe('a leader whose clock lags by hours while another node is down', () => {
  it('assigns expiry times that remain valid under the next leader', async () => {
    const scenario = await Scenario.open();
    await scenario.makeLeader(3);
    scenario.kill(1);
    scenario.node(3).hardwareClock.wallOffset -= 2 * HOUR_MS;
    await scenario.advance(120_000);
    await scenario.set('k', 'v', ['PX', '75000'], scenario.node(3));
    // Node 1 restores a majority of correct clocks, and a ten-second lag would be corrected within
    // a minute.
    await scenario.start(1);
    await scenario.advance(65_000);
    await scenario.makeLeader(1);
    expect(await scenario.get('k', scenario.node(1))).toBe('v');
    await scenario.converge();
  });
});

describe('a node that has just started', () => {
  it('reports no time to clients until cluster time is known, then reports it immediately', async () => {
    const scenario = await Scenario.open();
    await scenario.makeLeader(1);
    scenario.kill(3);
    scenario.node(3).hardwareClock.wallOffset += HOUR_MS;
    const restoreHeartbeats = await scenario.startWithoutHeartbeats(3);
    const { running } = scenario.node(3);
    await scenario.until('the gRPC server is listening', () => running?.grpc != null);
    await scenario.advance(1_000);
    expect(running?.raftStore?.leaders.get(groupId(1))).toBe(1);
    const grpc = running?.grpc;
    const reported: (number | null)[] = [];
    grpc?.admin.watchTopology(() => reported.push(grpc.now()));
    await scenario.advance(1_000);
    expect(new Set(reported)).toEqual(new Set([null]));
    restoreHeartbeats();
    await scenario.until('the time is known', () => grpc?.now() !== null);
    await scenario.advance(1);
    const expected = scenario.node(1).running?.grpc?.now() ?? 0;
    expect(Math.abs((reported.at(-1) ?? 0) - expected)).toBeLessThan(HOUR_MS / 2);
    await scenario.converge();
  });
});

describe('a restarted node', () => {
  it('assigns expiry times that remain valid under the next leader', async () => {
    // Suppress digest entries, which would also carry the time to the node.
    const scenario = await Scenario.open({ options: { digestEveryMs: 60_000 } });
    await scenario.makeLeader(1);
    await scenario.set('before', 'v');
    await scenario.advance(1_000);
    scenario.kill(3);
    await scenario.advance(7_000);
    await scenario.start(3);
    await scenario.advance(6_000);
    await scenario.makeLeader(3);
    await scenario.set('k', 'v', ['PX', '4000'], scenario.node(3));
    await scenario.makeLeader(1);
    expect(await scenario.get('k', scenario.node(1))).toBe('v');
    await scenario.converge();
  });

  it('assigns no expiry time before sampling a majority of clocks', async () => {
    const scenario = await Scenario.open();
    await scenario.makeLeader(1);
    await scenario.set('before', 'v');
    scenario.kill(3);
    await scenario.advance(30_000);
    const restoreHeartbeats = await scenario.startWithoutHeartbeats(3);
    await scenario.makeLeader(3);
    const onWritten = vi.fn();
    const written = scenario.set('k', 'v', ['PX', '5000'], scenario.node(1)).then(onWritten);
    await scenario.advance(100);
    expect(onWritten).not.toHaveBeenCalled();
    restoreHeartbeats();
    await written;
    expect(await scenario.get('k', scenario.node(1))).toBe('v');
    await scenario.converge();
  });
});

describe('a TTL keeps running at full speed', () => {
  async function expectAccurateTtl(disturb: (scenario: Scenario) => Promise<void>): Promise<void> {
    const scenario = await Scenario.open();
    await scenario.makeLeader(1);
    await scenario.set('k', 'v', ['PX', '60000']);
    const expiresAt = scenario.cluster.timeline.now + 60_000;
    await disturb(scenario);
    await scenario.set('other', 'w', [], scenario.node(1));
    const ttlMs = Number(await scenario.execute(command('pttl', 'k'), scenario.node(1)));
    expect(Math.abs(scenario.cluster.timeline.now + ttlMs - expiresAt)).toBeLessThan(1_000);
  }

  it('through a short outage of all nodes', () =>
    expectAccurateTtl(async (scenario) => {
      // Flush, so that the nodes restart from a recent log time.
      await scenario.advance(1_500);
      for (const id of [1, 2, 3]) scenario.kill(id);
      await scenario.advance(2_000);
      for (const id of [1, 2]) scenario.node(id).start();
      await scenario.start(3);
      await scenario.converge();
    }));

  it('when one of two live clocks is seconds behind', () =>
    expectAccurateTtl(async (scenario) => {
      scenario.kill(3);
      scenario.node(2).hardwareClock.wallOffset -= 4_000;
      await scenario.advance(30_000);
    }));
});

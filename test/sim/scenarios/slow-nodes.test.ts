/** A node that is much slower than its peers gives up its leaders, and stays out of other requests. */
import { expect, it } from 'vitest';
import { type Command, LINEARIZABLE, type ReadMode } from '../../../src/api/request.js';
import { HEALTHY_WIRE } from '../network/network.js';
import { SIMULATED_REDIS_PORT } from '../node/redis-port.js';
import { command } from './client.js';
import { Scenario, type ScenarioOptions } from './scenario.js';

const REACTION_MS = 20_000;
/** A few round trips and syncs of healthy nodes. */
const FAST_MS = 30;
const INCR = command('incr', 'counter');
const GET = command('get', 'counter');

const open = (options: ScenarioOptions = {}): Promise<Scenario> =>
  Scenario.open({ spreadLeaders: false, ...options });

function setDiskLatency(scenario: Scenario, id: number, ms: number): void {
  Object.assign(scenario.node(id).disk.faults, { minLatencyMs: ms, maxLatencyMs: 1.5 * ms });
}

function setLinkLatency({ cluster }: Scenario, id: number, ms: number): void {
  const latency = { minLatencyMs: ms, maxLatencyMs: ms + HEALTHY_WIRE.maxLatencyMs };
  for (const peer of cluster.nodes) {
    Object.assign(cluster.network.wire(id, peer.id), latency);
    Object.assign(cluster.network.wire(peer.id, id), latency);
  }
}

async function latencyMs(scenario: Scenario, request: Command, id: number, read?: ReadMode) {
  const startedAt = scenario.cluster.timeline.now;
  await scenario.awaitReply(scenario.send(request, scenario.node(id), null, read));
  return scenario.cluster.timeline.now - startedAt;
}

/** Throws if a write fails. */
async function writeFor(scenario: Scenario, ms: number): Promise<void> {
  const { timeline } = scenario.cluster;
  for (const end = timeline.now + ms; timeline.now < end; await scenario.advance(200))
    await latencyMs(scenario, INCR, 3);
}

const status = (scenario: Scenario) => scenario.administer((admin) => admin.status(2_000));
const leaders = (scenario: Scenario) =>
  scenario.cluster.groupIds.map((group) => scenario.leader(group)?.id);

it.each([
  ['disk', setDiskLatency],
  ['link', setLinkLatency],
])('a pinned leader with a slow %s hands over, and returns once repaired', async (part, slow) => {
  const scenario = await open({ options: { shards: 2, balanceMs: 5_000 } });
  await scenario.administer((admin) => admin.transferLeader(1, 1, 2_000));
  await writeFor(scenario, 3_000);
  slow(scenario, 1, 100);
  await writeFor(scenario, REACTION_MS);
  expect(leaders(scenario)).toEqual([2, 2, 2]);
  for (const id of [2, 3]) expect(await latencyMs(scenario, INCR, id)).toBeLessThan(FAST_MS);
  expect(await status(scenario)).toMatchObject({
    cluster: { health: 'degraded' },
    findings: [{ kind: `slow-${part}`, nodes: [1] }],
  });
  const refusal = await scenario.administer((admin) =>
    admin.transferLeader(2, 1, 2_000).catch((thrown: unknown) => thrown),
  );
  expect(refusal).toMatchObject({ code: 'CONFLICT' });

  // Without requests, the node must notice both that it is still slow and that it has recovered.
  await scenario.advance(30_000);
  expect(leaders(scenario)).toEqual([2, 2, 2]);
  slow(scenario, 1, 0.2);
  await scenario.until('the pin applies again', () => scenario.leader(1)?.id === 1);
  await writeFor(scenario, 1_000);
  expect((await status(scenario)).cluster.health).toBe('ok');
});

it('the next leader is also the next Sentinel master', async () => {
  const scenario = await open({
    nodes: 4,
    replicas: 3,
    options: { listenRedis: SIMULATED_REDIS_PORT },
  });
  const discover = () =>
    scenario.administer(() => scenario.node(3).running!.resp!.node.sentinel.discover());
  await writeFor(scenario, 3_000);
  expect((await discover())?.master.node).toBe(1);
  setDiskLatency(scenario, 1, 100);
  await writeFor(scenario, REACTION_MS);
  expect([(await discover())?.master.node, scenario.leader()?.id]).toEqual([2, 2]);
});

it('the balancer leaves a leader zone whose only node is slow', async () => {
  const scenario = await open({
    options: { leaderZone: 'zone 1', balanceMs: 1_000 },
    before({ cluster }) {
      for (const node of cluster.nodes) node.labels.zone = `zone ${node.id}`;
    },
  });
  setDiskLatency(scenario, 1, 100);
  await writeFor(scenario, REACTION_MS);
  expect(scenario.leader()?.id).toBe(2);
  const plan = await scenario.administer((admin) => admin.balance('plan', 2_000));
  expect(plan).toMatchObject({ steps: [], leaving: [] });
  setDiskLatency(scenario, 1, 0.2);
  await scenario.until('the leader is in its zone', () => scenario.leader()?.id === 1);
});

it('reads avoid a follower with a slow disk', async () => {
  const scenario = await open({ nodes: 4, replicas: 3 });
  setDiskLatency(scenario, 3, 100);
  await writeFor(scenario, REACTION_MS);
  for (const read of [LINEARIZABLE, { kind: 'follower' } as const]) {
    for (const id of [1, 2, 3, 4]) {
      await scenario.execute(INCR);
      expect(await latencyMs(scenario, GET, id, read)).toBeLessThan(FAST_MS);
    }
  }
});

it('nothing moves if all replicas are equally slow, however fast the spares are', async () => {
  const scenario = await open({ nodes: 5, replicas: 3 });
  const { term } = (await status(scenario)).shards[0]!;
  for (const id of [1, 2, 3]) setDiskLatency(scenario, id, 100);
  await writeFor(scenario, 2 * REACTION_MS);
  expect(await status(scenario)).toMatchObject({ cluster: { health: 'ok' }, shards: [{ term }] });
});

it('a node that has always been far away keeps leading', async () => {
  const scenario = await open({ before: (created) => setLinkLatency(created, 1, 50) });
  await writeFor(scenario, REACTION_MS);
  expect(await status(scenario)).toMatchObject({
    cluster: { health: 'ok' },
    shards: [{ leader: 1 }],
  });
});

it('the only remaining link does not change which node is slow', async () => {
  const scenario = await open();
  const slowNodes = async () =>
    (await status(scenario)).nodes.filter(({ slow }) => slow).map(({ id }) => id);
  await scenario.advance(3_000);
  setLinkLatency(scenario, 1, 100);
  await scenario.advance(REACTION_MS);
  scenario.kill(2);
  await scenario.advance(REACTION_MS);
  expect(await slowNodes()).toEqual([1]);

  // After a restart, node 1 counts the delay as distance, but node 3 remembers the faster link.
  scenario.kill(1);
  await scenario.start(1);
  await scenario.advance(REACTION_MS);
  expect(await slowNodes()).toEqual([]);
});

it('a slow node is elected if it has the longest log', async () => {
  const scenario = await open();
  setDiskLatency(scenario, 3, 100);
  await writeFor(scenario, REACTION_MS);
  scenario.kill(2);
  await scenario.set('key', 'only on nodes 1 and 3');
  scenario.kill(1);
  await scenario.start(2);
  expect(await scenario.get('key')).toBe('only on nodes 1 and 3');
  await scenario.until('the slow node has handed over', () => scenario.leader()?.id === 2);
});

it('a leader with a full disk prefers a slow successor to refusing writes', async () => {
  const scenario = await open();
  for (const id of [2, 3]) setDiskLatency(scenario, id, 100);
  await writeFor(scenario, REACTION_MS);
  scenario.node(1).disk.faults.freeBytes =
    0.5 * Number(scenario.cluster.plan.options.diskReserveBytes);
  await scenario.until('another node leads', () => (scenario.leader()?.id ?? 1) !== 1, 8_000);
  await writeFor(scenario, 1_000);
});

/** The slow log names the cause of a delay, whichever node the client uses. */
import { expect, it, vi } from 'vitest';
import { mainPhases, type SlowlogEntry } from '../../../src/api/diagnostics.js';
import { openRedisPort, SIMULATED_REDIS_PORT } from '../node/redis-port.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

/** Node 1 leads both shards. Keys `a` and `d` are in one, and `b` and `c` in the other. */
async function open() {
  const scenario = await Scenario.open({
    spreadLeaders: false,
    osCache: { records: 100_000, readMs: 0, queueDepth: 16 },
    options: { shards: 2, balanceMs: 0, flushAgeMs: 50, listenRedis: SIMULATED_REDIS_PORT },
  });
  await scenario.makeLeader(1);
  await scenario.advance(1000);
  return scenario;
}

/** Sends a pipeline on a new connection. */
function send(scenario: Scenario, node: number, ...lines: string[]): void {
  const connection = openRedisPort(scenario.node(node).running!.resp!)(() => undefined);
  connection.onData(Buffer.from(`${lines.join('\r\n')}\r\n`));
}

async function slowlog(scenario: Scenario, afterMs = 2000) {
  await scenario.advance(afterMs);
  const list = await scenario.administer((admin) => admin.diagnostics.slowlog({}, 2000));
  for (const { phasesMs, durationMs } of list.entries)
    expect(Object.values(phasesMs).reduce((a, b) => a + b)).toBeCloseTo(durationMs, 0);
  return list;
}

const cause = (entry: SlowlogEntry) => `${entry.command[0]} ${mainPhases(entry)[0]?.[0]}`;
const causes = (entries: readonly SlowlogEntry[]) => [...new Set(entries.map(cause))].sort();

it.each([
  ['fsync', [1, 2, 3]],
  ['replication', [2, 3]],
])('reports %s if nodes %j have slow disks', async (phase, slowNodes) => {
  const scenario = await open();
  for (const id of slowNodes)
    Object.assign(scenario.node(id).disk.faults, { minLatencyMs: 30, maxLatencyMs: 30 });
  for (const node of [1, 2])
    for (const lines of [['incr a', 'rpush d 1'], ['mset a 1 b 1'], ['blpop d 0'], ['flushdb']]) {
      send(scenario, node, ...lines);
      await scenario.advance(500);
    }
  const { entries } = await slowlog(scenario);
  expect(causes(entries)).toEqual(
    ['blpop', 'flushdb', 'incr', 'mset', 'rpush'].map((name) => `${name} ${phase}`),
  );
  expect(entries.map(({ servedBy }) => servedBy)).toEqual(Array(10).fill(1));
});

it.each([1, 2])('reports cold data to a client of node %i', async (node) => {
  const scenario = await open();
  await scenario.execute(command('mset', ...'a1b1c1d1e1f1'));
  await scenario.advance(1500);
  for (const id of [1, 2, 3]) scenario.kill(id);
  await scenario.start(1, 2, 3);
  await scenario.converge();
  await scenario.makeLeader(1);
  for (const { store } of scenario.cluster.nodes) {
    store.osCache!.clear();
    store.osCache!.readMs = 50;
  }
  for (const line of ['get e', 'mget a b', 'incr f', 'rename c d']) {
    send(scenario, node, line);
    await scenario.advance(500);
  }
  expect(causes((await slowlog(scenario)).entries)).toEqual(
    ['get', 'incr', 'mget', 'rename'].map((name) => `${name} diskRead`),
  );
});

it('tells a long script from its victims, and keeps it after they have filled the log', async () => {
  const scenario = await open();
  scenario.node(2).workerDelayMs = () => 700;
  send(scenario, 2, `eval "redis.call('incr', KEYS[1]) for i = 1, 5e6 do end" 1 a`, 'get b');
  await scenario.advance(1000);
  for (const node of [1, 2, 3]) {
    send(scenario, node, 'incr a');
    send(scenario, node, 'mset a 1 b 1');
  }
  const expected = [
    'eval execution',
    'get pipeline',
    'incr blockedByLongCommand',
    'mset blockedByLongCommand',
  ];
  expect(causes((await slowlog(scenario, 8000)).entries)).toEqual(expected);
  const blockedNodes = async () => {
    const { findings } = await scenario.administer((admin) => admin.status(2000));
    return findings?.find(({ kind }) => kind === 'blocked-requests')?.nodes;
  };
  expect(await blockedNodes()).toEqual([1, 2, 3]);

  // These wait for longer than the script ran.
  send(scenario, 2, 'client pause 9000', ...Array(200).fill('incr a'));
  const { entries, slowest } = await slowlog(scenario, 10_000);
  expect(causes(entries)).not.toContain('eval execution');
  expect(causes(slowest)).toContain('eval execution');
  expect(cause(slowest[0]!)).toBe('incr pipeline');
  await scenario.advance(50_000);
  expect(await blockedNodes()).toBeUndefined();
});

it('reports a slow link for follower reads and forwarded writes', async () => {
  const scenario = await open();
  Object.assign(scenario.cluster.network.wire(2, 1), { minLatencyMs: 50, maxLatencyMs: 50 });
  send(scenario, 2, 'get a');
  send(scenario, 2, 'incr b');
  expect(causes((await slowlog(scenario)).entries)).toEqual(['get replication', 'incr forwarding']);
});

/** Counts the round trips between zones that a request from the leaders' zone waits for. */
import { expect, it } from 'vitest';
import type { Command } from '../../../src/api/request.js';
import { buildExec } from '../workload/operation.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

const ROUND_TRIP_MS = 40;
const SAMPLES = 9;
const INCR_BOTH = "redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[2])";

/** The two keys are in different shards. */
const REQUESTS: Record<string, (a: string, b: string) => Command> = {
  SET: (a) => command('set', a, '1'),
  MSET: (a, b) => command('mset', a, '1', b, '1'),
  MULTI: (a, b) => buildExec([command('incr', a), command('incr', b)]),
  EVAL: (a, b) => command('eval', INCR_BOTH, '2', a, b),
  GET: (a) => command('get', a),
  MGET: (a, b) => command('mget', a, b),
};

/** Nodes 1 and 4 are in the leaders' zone. Shard 1 is on nodes 1 to 3, and shard 2 on 2 to 4. */
const ZONES = ['a', 'b', 'c', 'a'];

async function open(nodes: number): Promise<Scenario> {
  const scenario = await Scenario.open({
    nodes,
    replicas: 3,
    spreadLeaders: false,
    options: { shards: 2, leaderZone: 'a', balanceMs: 1_000 },
    before({ cluster }) {
      for (const from of cluster.nodes) {
        from.labels.zone = ZONES[from.id - 1]!;
        for (const to of cluster.nodes) {
          if (ZONES[to.id - 1] === from.labels.zone) continue;
          const wire = cluster.network.wire(from.id, to.id);
          wire.minLatencyMs = wire.maxLatencyMs = ROUND_TRIP_MS / 2;
        }
      }
    },
  });
  await scenario.until('the leaders are in their zone', () =>
    [1, 2].every((shard) => scenario.leader(shard)?.labels.zone === 'a'),
  );
  await scenario.advance(500);
  return scenario;
}

/** Node 1's median latency in round trips. Without `intervalMs`, each request follows the last reply. */
async function roundTrips(
  scenario: Scenario,
  request: (i: number) => Command,
  intervalMs?: number,
): Promise<number> {
  const { timeline } = scenario.cluster;
  const pending = new Map<ReturnType<Scenario['send']>, number>();
  const latencies: number[] = [];
  const count = intervalMs === undefined ? SAMPLES : 4 * SAMPLES;
  let nextAt = timeline.now;
  for (let sent = 0; latencies.length < count;) {
    if (sent < count && (intervalMs === undefined ? pending.size === 0 : timeline.now >= nextAt)) {
      pending.set(scenario.send(request(sent++), scenario.node(1)), timeline.now);
      nextAt += intervalMs ?? 0;
    }
    await scenario.advance(1);
    for (const [attempt, sentAt] of pending) {
      if (attempt.reply === undefined) continue;
      await scenario.awaitReply(attempt);
      latencies.push(timeline.now - sentAt);
      pending.delete(attempt);
    }
  }
  return latencies.sort((a, b) => a - b)[count >> 1]! / ROUND_TRIP_MS;
}

it.each([
  ['one node', 3],
  ['two nodes', 4],
])(
  'a request takes one round trip with the leaders on %s of its zone',
  async (_title, nodes) => {
    const scenario = await open(nodes);
    for (const [name, request] of Object.entries(REQUESTS)) {
      const alone = await roundTrips(scenario, () => request('{a}', '{b}'));
      const overlapping = await roundTrips(scenario, (i) => request(`{a}${i}`, `{b}${i}`), 3);
      for (const [load, count] of Object.entries({ alone, overlapping })) {
        expect.soft(count, `${name}, ${load}`).toBeGreaterThanOrEqual(1);
        expect.soft(count, `${name}, ${load}`).toBeLessThan(1.25);
      }
    }
  },
  SCENARIO_TIMEOUT_MS,
);

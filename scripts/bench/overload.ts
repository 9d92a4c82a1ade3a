/**
 * Offers four shards more cross-shard transactions than they can commit, through all three nodes.
 * A client that has waited for a second reconnects and sends its transaction again. Meanwhile a
 * bystander increments a key of its own.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { retryStorm } from '../../test/load/pressure/retry-storm.js';
import { FOUR_SHARDS, TempCluster } from '../lib/cluster.js';
import type { Scope } from '../lib/scope.js';
import { connectPool, type RespClient } from './resp-client.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';
import { runTraffic } from './traffic.js';

const LOADS = [
  { load: 'multi', keys: 8 },
  { load: 'spreadMulti', keys: 1000 },
] as const;
/** The offered rates, as multiples of the capacity. */
const FACTORS = [3, 13];
/** The capacity is the rate of this many clients per node that each wait for their reply. */
const PATIENT_CLIENTS = 64;
const BYSTANDER_RATE = 20;
/** Shedding ends after a second without a refusal. */
const RECOVERY_MS = 1500;
const TIMEOUT_MS = 30_000;

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

/** Returns the transactions per second of clients that never pause. */
async function measureCapacity(clients: RespClient[], keys: number, seconds: number) {
  const increment = () => ['INCR', `capacity:${Math.floor(Math.random() * keys)}`];
  const startedAt = performance.now();
  let committed = 0;
  const runClient = async (client: RespClient): Promise<void> => {
    while (performance.now() - startedAt < 1000 * seconds) {
      const replies = await client.pipeline([['MULTI'], increment(), increment(), ['EXEC']]);
      if (Array.isArray(replies[3])) committed++;
    }
  };
  await Promise.all(clients.map(runClient));
  return (1000 * committed) / (performance.now() - startedAt);
}

async function connectToAll(scope: Scope, ports: readonly number[], perNode: number) {
  const pools = ports.map((port) => connectPool(scope, `127.0.0.1:${port}`, perNode, TIMEOUT_MS));
  return (await Promise.all(pools)).flat();
}

async function* run(context: BenchContext): AsyncGenerator<Sample> {
  const { scope, root, quick, cases, seconds = quick ? 1 : 8 } = context;
  const cluster = await TempCluster.start(scope, { root, args: FOUR_SHARDS });
  await cluster.waitForBalancedLeaders();
  const nodes = await cluster.runningNodes();
  const redisPorts = nodes.map(({ addresses }) => Number(addresses.redis!.split(':')[1]));
  const clients = await connectToAll(scope, redisPorts, PATIENT_CLIENTS);
  const bystanders = await connectToAll(scope, redisPorts, 4);

  for (const { load, keys } of LOADS) {
    const nameOf = (factor: number) => `MULTI on ${keys} keys, ${factor} times the capacity`;
    const factors = FACTORS.filter((factor) => cases.test(nameOf(factor)));
    if (factors.length === 0) continue;
    const storm = (rate: number) =>
      retryStorm({ redisPorts, httpPorts: [] }, load, rate, {
        before: 0,
        storm: seconds,
        after: 0,
      });
    // Warms up the code for transactions, and then that for reconnects and refusals.
    await storm(2 * (await measureCapacity(clients, keys, seconds)));
    for (const factor of factors) {
      await sleep(RECOVERY_MS);
      const capacity = await measureCapacity(clients, keys, seconds / 2);
      const [{ answered, refused }, bystander] = await Promise.all([
        storm(factor * capacity),
        runTraffic({
          callers: bystanders,
          requests: BYSTANDER_RATE * seconds,
          arrivalsPerSecond: BYSTANDER_RATE,
          nextCommand: () => ['INCR', 'bystander'],
        }),
      ]);
      const metrics = {
        'capacity, ops/s': capacity,
        'answered in time, % of capacity':
          (100 * sum(answered.slice(0, seconds))) / seconds / capacity,
        'refused/s': sum(refused.slice(0, seconds)) / seconds,
        'bystander p99 ms': bystander['p99 ms'],
        'bystander errors': bystander.errors,
      };
      yield { workload: nameOf(factor), metrics };
    }
  }
}

export const OVERLOAD_SCENARIO: Scenario = {
  name: 'overload',
  description: 'cross-shard transactions beyond the capacity, from clients that give up and retry',
  run,
};

/** The time until writes resume after the leader is killed. */
import assert from 'node:assert/strict';
import { TempCluster } from '../lib/cluster.js';
import { killPid, timeMs, waitFor } from '../lib/process.js';
import type { Scope } from '../lib/scope.js';
import { connectPool } from './resp-client.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';

const TIMEOUT_MS = 30_000;
const RETRY_MS = 5;

/** Returns the leader and a follower of a default cluster's only shard. */
async function findRoles(cluster: TempCluster) {
  const nodes = await cluster.runningNodes();
  const { shards } = await cluster.status();
  assert.equal(shards.length, 1, 'Expected one shard. Unset any RKV_* variables.');
  const leader = nodes.find(({ id }) => id === shards[0]!.leader);
  assert(leader, 'The shard has no leader.');
  return { leader, follower: nodes.find((node) => node !== leader)! };
}

/** Returns the milliseconds from killing the leader until a follower acknowledges a new write. */
async function timeFailover(scope: Scope, cluster: TempCluster): Promise<number> {
  const { leader, follower } = await findRoles(cluster);
  const [onLeader] = await connectPool(scope, leader.addresses.redis!, 1, TIMEOUT_MS);
  const [onFollower] = await connectPool(scope, follower.addresses.redis!, 1, TIMEOUT_MS);
  const write = async () => (await onFollower!.call('SET', 'key', 'value')) === '+OK';
  const writeWithRetries = () => waitFor('a write', write, { intervalMs: RETRY_MS });
  // A recent read must not delay the election.
  await writeWithRetries();
  assert.equal(await onLeader!.call('GET', 'key'), 'value');
  assert(killPid(leader.pid), 'The leader had already exited.');
  const ms = await timeMs(writeWithRetries);
  await waitFor('the node to restart', async () => !(await cluster.pids()).includes(leader.pid));
  return ms;
}

async function* failover({ scope, root, repeats }: BenchContext): AsyncGenerator<Sample> {
  const cluster = await TempCluster.start(scope, { root });
  for (let i = 0; i < repeats; i++) {
    await cluster.waitForBalancedLeaders();
    const ms = await timeFailover(scope, cluster);
    yield { workload: 'First write after kill -9 of the leader', metrics: { ms } };
  }
}

export const FAILOVER_SCENARIO: Scenario = {
  name: 'failover',
  description: 'the first write through a follower after the leader is killed',
  releaseParts: [{ flags: '--repeats 5' }],
  run: failover,
};

/**
 * What a read's quorum round costs. Two clusters differ by more than the effect, so this scenario
 * switches `leaderLeases` back and forth on one cluster, and divides neighboring measurements.
 */
import { TempCluster } from '../lib/cluster.js';
import { redisBenchmark } from './redis-benchmark.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';

const KEYS = 1000;
const WORKLOADS = [
  { workload: 'GET, one client', flags: `-c 1 -r ${KEYS} -t get`, requests: 3000 },
  { workload: 'GET, 64 clients', flags: `-c 64 -r ${KEYS} -t get`, requests: 25_000 },
];
const PRELOAD = { workload: 'SET', flags: `-c 64 -P 16 -r ${KEYS} -t set`, requests: 10 * KEYS };
/** Pairs of measurements, with and without leases. */
const PAIRS = { warmUp: 2, measured: 5 };

async function* run({ scope, root, quick, cases, repeats }: BenchContext): AsyncGenerator<Sample> {
  const cluster = await TempCluster.start(scope, { root });
  await cluster.waitForBalancedLeaders();
  const client = await cluster.connect();
  const port = Number((await cluster.leader()).addresses.redis!.split(':')[1]);
  const target = { port, pids: await cluster.pids() };
  const workloads = WORKLOADS.filter(({ workload }) => cases.test(workload));

  async function measure(leaderLeases: string, selected = workloads): Promise<Sample[]> {
    await client.admin.changeSettings({ leaderLeases });
    const samples: Sample[] = [];
    for await (const sample of redisBenchmark(target, quick, selected)) samples.push(sample);
    return samples;
  }

  await measure('off', [PRELOAD]);
  for (let pair = -PAIRS.warmUp; pair < PAIRS.measured * repeats; pair++) {
    const [byLease, byQuorum] = [await measure('on'), await measure('off')];
    if (pair < 0) continue;
    for (const [i, { workload }] of workloads.entries()) {
      const [lease, quorum] = [byLease[i]!.metrics['ops/s']!, byQuorum[i]!.metrics['ops/s']!];
      const metrics = {
        'ops/s by lease': lease,
        'ops/s by quorum': quorum,
        'rate, quorum / lease': quorum / lease,
        'time, quorum / lease': lease / quorum,
      };
      yield { workload, metrics };
    }
  }
}

export const QUORUM_READ_SCENARIO: Scenario = {
  name: 'quorum-reads',
  description: 'GET with a quorum round and with a leader lease, on the same cluster',
  requires: ['redis-benchmark'],
  run,
};

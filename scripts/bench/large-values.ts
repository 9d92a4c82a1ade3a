/** Writes whose cost is in copying, collecting and compacting bytes, and not in handling requests. */
import { redisBenchmark } from './redis-benchmark.js';
import { onRespServers } from './resp-servers.js';
import type { Scenario } from './scenario.js';

const flags = '-c 16 -t set -d 100000 -r 10000';
const WORKLOADS = [
  { workload: 'SET of 100 KB, cold start', flags, requests: 800 },
  { workload: 'SET of 100 KB', flags, requests: 2400 },
];

export const LARGE_VALUES_SCENARIO: Scenario = {
  name: 'large-values',
  description: 'SET of incompressible values of 100 KB, by 16 clients',
  ...onRespServers((server, { quick }) => redisBenchmark(server, quick, WORKLOADS)),
};

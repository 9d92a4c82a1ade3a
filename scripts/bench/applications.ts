/** Queues and leaderboards on rkv, Redis and Kvrocks, driven by redis-benchmark. */
import { execa } from 'execa';
import { redisBenchmark } from './redis-benchmark.js';
import { onRespServers, type RespServer } from './resp-servers.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';

const QUEUE_WORKLOADS = [
  { workload: 'SET, cold start', flags: '-c 64 -t set', requests: 30_000 },
  { workload: 'LPUSH', flags: '-c 64 -t lpush', requests: 20_000 },
  { workload: 'RPOP', flags: '-c 64 -t rpop', requests: 20_000 },
  { workload: 'XADD', flags: '-c 64 xadd events * job __rand_int__', requests: 20_000 },
];

const PLAYERS = 100_000;
/** The members have the names that redis-benchmark generates. */
const FILL_BOARD = `for i = ARGV[1], ARGV[1] + 999 do
  redis.call('ZADD', KEYS[1], (i * 7919) % ${PLAYERS}, string.format('%012d', i)) end`;

const BOARD_WORKLOADS = [
  { workload: 'ZINCRBY', flags: '-c 64 zincrby board __rand_int__ __rand_int__', requests: 10_000 },
  // Few requests, because Kvrocks walks through all the members that rank higher.
  { workload: 'ZREVRANK', flags: '-c 64 zrevrank board __rand_int__', requests: 2_000 },
  { workload: 'Top ten', flags: '-c 64 zrevrange board 0 9 withscores', requests: 30_000 },
];

async function* measure(server: RespServer, { quick }: BenchContext): AsyncGenerator<Sample> {
  yield* redisBenchmark(server, quick, QUEUE_WORKLOADS);
  for (let first = 0; first < PLAYERS; first += 1000)
    await execa`redis-cli -e -p ${server.port} eval ${FILL_BOARD} 1 board ${first}`;
  await server.settle();
  yield* redisBenchmark(server, quick, BOARD_WORKLOADS);
}

export const APPLICATION_SCENARIO: Scenario = {
  name: 'applications',
  description: 'a list and a stream as queues, and a leaderboard of 100,000 players',
  ...onRespServers(measure),
};

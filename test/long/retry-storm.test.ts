/** Storms of each kind of request, on four shards. The transactions compete for eight keys. */
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, expect, it } from 'vitest';
import { connect } from '../../src/client/connect.js';
import { splitAddress } from '../../src/common/address.js';
import type { RkvError } from '../../src/common/errors.js';
import { type LocalCluster, useSandbox } from '../integration/support.js';
import { connectToCluster } from '../integration/writers.js';
import { retryStorm } from '../load/pressure/retry-storm.js';

const sandbox = useSandbox('all');
let cluster: LocalCluster;

beforeAll(async () => {
  cluster = await sandbox.up(['--shards', '4']);
});

const ports = (api: string) =>
  cluster.nodes.map(({ addresses }) => splitAddress(addresses[api]!).port);

it.each(['incr', 'multi', 'watch', 'script', 'http'] as const)(
  'applies no refused request in a storm of %s, and recovers',
  async (load) => {
    const figures = await retryStorm(
      { redisPorts: ports('redis'), httpPorts: ports('http') },
      load,
    );
    console.info(load, JSON.stringify(figures));
  },
);

it('applies no refused request in a storm of gRPC calls, and recovers', async () => {
  const endpoints = cluster.nodes.map(({ addresses }) => addresses.grpc!);
  const storm = await connect({ endpoints, timeoutMs: 1000 });
  const answered = Array<number>(12).fill(0);
  const calls: Promise<unknown>[] = [];
  let unknown = 0;
  const start = performance.now();
  const seconds = () => (performance.now() - start) / 1000;
  for (; seconds() < 8; await sleep(5))
    while (calls.length < 20_000 * seconds() && calls.push(call()) % 500 !== 0);
  function call(): Promise<unknown> {
    return storm.incr('grpc-storm').then(
      () => answered[Math.min(11, Math.floor(seconds()))]!++,
      ({ code }: RkvError) => code === 'OUTCOME_UNKNOWN' && unknown++,
    );
  }
  await Promise.all(calls);
  await storm.close();
  console.info('grpc', JSON.stringify({ offered: calls.length, answered, unknown }));
  const client = await connectToCluster(cluster);
  const applied = Number(await client.incr('grpc-storm')) - 1;
  await client.close();
  const acknowledged = answered.reduce((sum, count) => sum + count);
  expect(applied).toBeGreaterThanOrEqual(acknowledged);
  expect(applied).toBeLessThanOrEqual(acknowledged + unknown);
});

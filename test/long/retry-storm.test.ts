/** Storms of each kind of request, on four shards. The transactions compete for eight keys. */
import { beforeAll, it } from 'vitest';
import { splitAddress } from '../../src/common/address.js';
import { type LocalCluster, useSandbox } from '../integration/support.js';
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

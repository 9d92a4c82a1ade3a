/** A default cluster of four nodes, in which node 4 has no replica. The tests run in order. */
import { Cluster, Redis } from 'ioredis';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import type { ClusterStatus } from '../../src/api/status.js';
import { splitAddress } from '../../src/common/address.js';
import { type LocalCluster, type LocalNode, useSandbox } from './support.js';

const sandbox = useSandbox('all');
let cluster: LocalCluster;
let spare: LocalNode['addresses'];

const http = (path: string, init?: RequestInit) => fetch(`http://${spare.http}${path}`, init);
const status = async () => (await (await http('/v1/status')).json()) as ClusterStatus;
const isReady = async () => (await http('/readyz')).ok;

function closing<T extends Redis | Cluster>(client: T): T {
  onTestFinished(() => client.disconnect());
  return client;
}

const connect = (address?: string | null) => closing(new Redis(`redis://${address}`));

beforeAll(async () => {
  cluster = await sandbox.up(['-n', '4', '--shards', 'auto']);
  spare = cluster.nodes[3]!.addresses;
});

it('is ready and healthy, and the status says why it is empty', async () => {
  await expect.poll(isReady).toBe(true);
  await expect.poll(status).toMatchObject({
    cluster: { health: 'ok' },
    shards: [{ id: 1 }],
    findings: [{ kind: 'balancer-off' }, { kind: 'no-replicas', nodes: [4] }],
  });
});

it('serves HTTP, gRPC and the standard port', async () => {
  expect((await http('/v1/kv/k', { method: 'PUT', body: 'v' })).ok).toBe(true);
  for (const mode of ['linearizable', 'follower', 'stale --max-staleness 5s']) {
    const read = () =>
      sandbox.rkv(['get', 'k', '--read', ...mode.split(' '), '--endpoints', spare.grpc!]);
    await expect.poll(read).toMatchObject({ code: 0, stdout: 'v\n' });
  }
  const redis = connect(spare.redis);
  const popped = connect(spare.redis).blpop('queue', 0);
  await redis.eval("redis.call('rpush', KEYS[1], redis.call('get', KEYS[2]))", 2, 'queue', 'k');
  expect(await popped).toEqual(['queue', 'v']);
  expect(await redis.keys('*')).toEqual(['k']);
  expect(await redis.dbsize()).toBe(1);
  await expect.poll(() => redis.info()).toContain('db0:keys=1,expires=0,');
  await expect
    .poll(() => redis.multi().info('keyspace').get('k').exec())
    .toEqual([
      [null, expect.stringContaining('db0:keys=1,')],
      [null, 'v'],
    ]);
});

it('is a seed for Cluster and Sentinel clients, and owns no slots', async () => {
  const direct = connect(spare.redisCluster);
  expect(await direct.cluster('INFO')).toContain('cluster_state:ok');
  expect(await direct.cluster('NODES')).toMatch(/myself,master .* connected$/m);
  expect(await direct.dbsize()).toBe(0);
  expect(await direct.info('keyspace')).not.toContain('db0');
  expect(await direct.info('replication')).toContain('connected_slaves:0');
  const all = cluster.nodes.map(({ addresses }) => connect(addresses.redisCluster));
  const replicaCounts = async () =>
    (await Promise.all(all.map((redis) => redis.role())))
      .map(([, , replicas]) => (replicas as unknown[]).length)
      .sort();
  await expect.poll(replicaCounts).toEqual([0, 0, 0, 2]);
  await expect(direct.get('k')).rejects.toThrow('MOVED');
  expect(await closing(new Cluster([splitAddress(spare.redisCluster!)])).get('k')).toBe('v');
  const sentinels = [splitAddress(spare.sentinel!)];
  expect(await closing(new Redis({ sentinels, name: 'mymaster' })).get('k')).toBe('v');
});

it('follows a failover, and takes the replica of the failed node', async () => {
  const leader = String((await status()).shards[0]!.leader);
  expect(await sandbox.rkv(['cluster', 'kill', leader, '--name', cluster.name])).toMatchObject({
    code: 0,
  });
  await expect.poll(isReady).toBe(true);
  expect(await connect(spare.redis).get('k')).toBe('v');
  expect(await cluster.rkv('node', 'remove', leader)).toMatchObject({ code: 0 });
  await expect.poll(status).toMatchObject({ cluster: { health: 'ok' } });
  await expect.poll(status).toMatchObject({ findings: [{ kind: 'balancer-off' }] });
});

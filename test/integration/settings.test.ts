/** `rkv config` and CONFIG SET on a real cluster, and the effect of the settings on clients. */
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { SettingChange, SettingList } from '../../src/api/status.js';
import type { Client } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { send } from './api/support.js';
import { type LocalCluster, useSandbox, waitFor } from './support.js';

const sandbox = useSandbox('all');
let cluster: LocalCluster;
let client: Client;

const addressOf = (node: number, api: 'redis' | 'http' | 'grpc') =>
  cluster.nodes[node - 1]!.addresses[api]!;
const set = (values: SettingChange['values']) => client.admin.changeSettings(values, { node: 1 });

function redisOf(node: number): Redis {
  const redis = new Redis(`redis://${addressOf(node, 'redis')}`, { retryStrategy: () => null });
  redis.on('error', () => undefined);
  onTestFinished(() => redis.disconnect());
  return redis;
}

beforeAll(async () => {
  const spec = sandbox.path('cluster.yaml');
  await writeFile(spec, 'nodes: 3\nshards: 1\noptions:\n  slowlogMaxLength: 50\n');
  cluster = await sandbox.up(['-f', spec]);
  client = await connect({ endpoints: [addressOf(1, 'grpc')] });
});
afterEach(async () => {
  const { settings } = await client.admin.settings({ node: 1 });
  const changed = settings.filter(({ source }) => source === 'cluster');

  await set(Object.fromEntries(changed.map(({ name }) => [name, null])));
});
afterAll(() => client.close());

it('sets, shows and resets options with the CLI', async () => {
  const config = async (...args: string[]) => (await cluster.rkv('config', ...args)).stdout;
  const output = await config(
    'set',
    'slowlog-max-length',
    '7',
    'slowlogThresholdUs',
    '-1',
    '-o',
    'table',
  );
  expect(output).toMatch(/slowlogMaxLength +7 +cluster +1,2,3\nslowlogThresholdUs +-1 +cluster/);
  expect(await redisOf(3).config('GET', 'slowlog-max-len')).toEqual(['slowlog-max-len', '7']);
  await config('reset', 'slowlogMaxLength');
  const list = await config('get', 'slowlogMaxLength', 'leaderZone', 'nodeId', '-o', 'json');
  expect(JSON.parse(list).settings).toMatchObject([
    { name: 'leaderZone', value: null, source: 'default', nodes: [1, 2, 3] },
    ...[1, 2, 3].map((id) => ({ name: 'nodeId', value: id, dynamic: false, nodes: [id] })),
    { name: 'slowlogMaxLength', value: 50, source: 'flag' },
  ]);
});

it('lists a hidden option only if it is set or named', async () => {
  const names = async (...args: string[]) => {
    const { stdout } = await cluster.rkv('config', 'get', ...args, '-o', 'json');
    return (JSON.parse(stdout) as SettingList).settings.map(({ name }) => name);
  };
  await redisOf(1).config('SET', 'acllog-max-len', 5);
  const hidden = ['aclLogMaxLength', 'slowlogMaxLength', 'trackingMaxKeys'];
  const listed = (await names('--all')).filter((name) => hidden.includes(name));
  expect(listed).toEqual(['aclLogMaxLength', 'slowlogMaxLength']);
  expect(await names(...hidden)).toEqual(hidden);
});

it('changes all settings or none over HTTP', async () => {
  const post = (body: object) =>
    send(addressOf(2, 'http'), 'POST /v1/settings', body, { 'content-type': 'application/json' });
  const before = (await send(addressOf(2, 'http'), 'GET /v1/settings')).json;
  expect((await post({ values: { splitLoad: 5, requestTimeoutMs: '10ms' } })).status).toBe(400);
  expect(await client.admin.settings()).toEqual(before);
  const { json } = await post({ values: { splitLoad: 5 }, ifVersion: before.version });
  expect(json.settings).toMatchObject([{ value: 5, source: 'cluster', nodes: [1, 2, 3] }]);
  expect((await post({ values: { splitLoad: 6 }, ifVersion: before.version })).status).toBe(409);
});

it('changes the log level, except for the audit log', async () => {
  await redisOf(1).config('SET', 'loglevel', 'nothing');
  await set({ splitLoad: 70_001 });
  await client.admin.killClients({ name: 'absent' });
  await set({ splitLoad: 70_002, logLevel: null });
  let log = '';
  await waitFor('the log', async () => {
    log = await readFile(cluster.nodes[0]!.log, 'utf8');
    return /"70002".*using cluster settings/.test(log);
  });
  expect(log).toMatch(/"audit":true,"user":"default","settings":\{"splitLoad":"70001"\}/);
  expect(log).toContain('killed clients');
  expect(log).not.toMatch(/"70001".*using cluster settings/);
});

it('applies CONFIG SET to the logs and the tracking table of another node', async () => {
  const [admin, other] = [redisOf(1), redisOf(2)];
  const replies = await admin
    .pipeline()
    .config('SET', 'slowlog-log-slower-than', 0, 'slowlog-max-len', 2, 'acllog-max-len', 1)
    .config('SET', 'latency-monitor-threshold', 1, 'tracking-table-max-keys', 2)
    .config('GET', 'acllog-max-len')
    .exec();
  expect(replies!.map(([, reply]) => reply)).toEqual(['OK', 'OK', ['acllog-max-len', '1']]);
  await other.call('CLIENT', 'TRACKING', 'ON');
  for (const key of 'abcd') await other.get(key);
  expect(await other.slowlog('LEN')).toBe(2);
  expect(await other.info()).toContain('tracking_total_keys:2\r');
  await other.eval('for i = 1, 1e6 do end', 0);
  expect(await other.call('LATENCY', 'LATEST')).toHaveLength(1);
  for (const user of ['ann', 'bob']) await expect(other.auth(user, 'x')).rejects.toThrow();
  expect(await other.call('ACL', 'LOG')).toHaveLength(1);
});

it('limits connections and closes idle ones, but still admits probes and the CLI', async () => {
  const first = redisOf(1);
  await first.config('SET', 'maxclients', 1);
  await expect(redisOf(1).ping()).rejects.toThrow();
  const http = `http://${addressOf(1, 'http')}`;
  const watch = await fetch(`${http}/v1/watch?prefix=a`);
  expect([watch.status, (await fetch(`${http}/livez`)).status]).toEqual([200, 200]);
  await watch.body!.cancel();
  const closed = once(first, 'close');
  await sandbox.json([
    'config',
    'set',
    'redisIdleSeconds',
    '1',
    '--endpoints',
    addressOf(1, 'grpc'),
  ]);
  await closed;
});

it('limits scripts and long commands', async () => {
  const redis = redisOf(2);
  await redis.mset('a', 'ab'.repeat(5000), 'b', 'ba'.repeat(5000));
  await set({ scriptTimeoutMs: 100 });
  await expect(redis.eval('while true do end', 0)).rejects.toThrow(/0\.1 s.*script-timeout-ms/);
  await set({ longCommandTimeoutMs: 100 });
  const slow = redis.multi(Array(600).fill(['lcs', 'a', 'b', 'LEN']));
  await expect(slow.exec()).rejects.toThrow(/0\.1 s.*long-command-timeout-ms/);
});

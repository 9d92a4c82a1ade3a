/** `rkv slowlog` and `rkv client`, on a real cluster with access control. */
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { Redis } from 'ioredis';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import type { ClientList, SlowlogList } from '../../src/api/diagnostics.js';
import { kill, type LocalCluster, useSandbox, waitFor } from './support.js';

const PASSWORD = 'hunter2';
const sandbox = useSandbox('all');
let cluster: LocalCluster;

async function redis(node: number, connectionName: string, user = 'app', port = 'redis') {
  const url = `redis://${user}:${PASSWORD}@${cluster.nodes[node - 1]!.addresses[port]}`;
  const client = new Redis(url, { connectionName, retryStrategy: () => null });
  onTestFinished(() => client.disconnect());
  await once(client, 'ready');
  return client;
}

function http(route: string, user = 'admin') {
  const [method, path] = route.split(' ') as [string, string];
  return fetch(`http://${cluster.nodes[0]!.addresses.http}/v1/${path}`, {
    method,
    headers: { authorization: `Basic ${btoa(`${user}:${PASSWORD}`)}` },
  });
}

const json = async <T>(route: string) => (await (await http(route)).json()) as T;
const list = (query: string) => json<ClientList>(`GET clients?${query}`);
const names = async (query = '') => (await list(query)).clients.map(({ name }) => name).join();
const rkv = (line: string) => cluster.rkv(...line.split(' '));

beforeAll(async () => {
  cluster = await sandbox.up(['--shards', '1']);
  const add =
    'user add admin --rights read,write,admin --keys * --channels * --new-password-file -';
  await sandbox.json([...add.split(' '), '--cluster', cluster.name], { input: PASSWORD });
  sandbox.env.RKV_PASSWORD = PASSWORD;
  const admin = new Redis(`redis://admin:${PASSWORD}@${cluster.nodes[0]!.addresses.redis}`);
  const everything = ['on', `>${PASSWORD}`, '~*', '+@all'];
  await admin.call('ACL', 'SETUSER', 'app', ...everything, '-@admin');
  await admin.call('ACL', 'SETUSER', 'limited', ...everything, '-slowlog', '-client');
  await admin.quit();
});

it('lists, filters and sorts the clients of all nodes', async () => {
  const web = await redis(3, 'web');
  void (await redis(2, 'worker')).blpop('queue', 0).catch(() => undefined);
  await (await redis(1, 'events', 'admin')).subscribe('a', 'b');
  await redis(3, 'discovery', 'app', 'sentinel');
  await waitFor('the blocked client', async () => (await names('type=blocked')) === 'worker');
  const id = await web.client('ID');
  const address = `127.0.0.1:${web.stream.localPort}`;

  expect(JSON.parse((await rkv(`client list --id ${id}`)).stdout)).toEqual({
    clients: [
      {
        node: 3,
        id,
        address,
        name: 'web',
        user: 'app',
        library: expect.stringMatching(/^ioredis \d/),
        command: 'client|id',
        flags: 'N',
        database: 0,
        ageMs: expect.any(Number),
        idleMs: expect.any(Number),
        subscriptions: 0,
        memoryBytes: 0,
      },
    ],
    omitted: 0,
    unreachable: [],
  });
  expect(await names('address=127.0.0.1')).toBe('events,worker,web,discovery');
  expect(await names('address=127.0.0')).toBe('');
  expect(await names(`address=${address}`)).toBe('web');
  expect(await names('user=admin')).toBe('events');
  expect(await names('node=2')).toBe('worker');
  expect(await names('search=BLP')).toBe('worker');
  expect(await names('minIdleMs=1')).toBe('web,discovery');
  expect(await names('minIdleMs=1&type=pubsub')).toBe('events');
  expect(await names('minIdleMs=3600000')).toBe('');
  expect(await names('minAgeMs=3600000')).toBe('');
  await web.multi({ pipeline: false });
  await web.set('k', 'v'.repeat(1000));
  expect(await list('sort=memory&limit=1')).toMatchObject({ clients: [{ id }], omitted: 3 });
});

it('shortens a long name in the table, but not in JSON', async () => {
  const name = 'n'.repeat(512);
  await redis(1, name);
  expect((await rkv('client list -o table')).stdout).toMatch(/ n{63}… /);
  expect((await rkv('client list -o json')).stdout).toContain(name);
});

it('kills only what a filter selects, and audits it', async () => {
  const victims = await Promise.all([1, 2, 3].map((node) => redis(node, 'batch')));
  const bystander = await redis(2, 'web');
  for (const query of [
    '',
    'node=2',
    'name=',
    'minIdleMs=0',
    'all=false',
    'timeout=1s',
    'nam=x',
    'type=x',
  ])
    expect((await http(`POST clients/kill?${query}`)).status, query).toBe(400);
  expect((await http('POST clients/kill?node=9&all')).status).toBe(404);
  expect((await rkv('client kill --user admin')).code).toBe(2);
  const endpoint = cluster.nodes[0]!.addresses.grpc;
  const ambiguous = `client kill --name batch --age 1ms --endpoints ${endpoint}`;
  expect((await sandbox.rkv(ambiguous.split(' '))).code).toBe(2);

  const command = 'client kill --client-name batch --client-user app';
  expect(await rkv(command)).toMatchObject({ code: 0, stdout: '{"killed":3,"unreachable":[]}\n' });
  await waitFor('the connections to close', () => victims.every(({ status }) => status === 'end'));
  expect((await rkv(command)).code).toBe(1);
  expect(await bystander.ping()).toBe('PONG');
  expect(await json('POST clients/kill?node=2&all')).toEqual({ killed: 1, unreachable: [] });
  await waitFor('the audit log entry', async () =>
    /"user":"admin".*"name":"batch".*"killed":1/.test(
      await readFile(cluster.nodes[2]!.log, 'utf8'),
    ),
  );
});

it('lists, unblocks and kills the clients of other nodes through the standard port', async () => {
  const admin = await redis(1, 'console', 'admin');
  const worker = await redis(2, 'bull:emails');
  await redis(3, 'lookup', 'app', 'sentinel');
  const id = await worker.client('ID');
  expect(await admin.client('LIST')).toMatch(/name=console .*name=bull:emails /s);
  expect(await admin.client('LIST')).not.toContain('name=lookup');

  // Cluster clients add up the lists of all masters.
  const clusterAdmin = await redis(1, 'cluster-console', 'admin', 'redisCluster');
  expect(await clusterAdmin.client('LIST')).not.toContain('bull:emails');
  expect(await clusterAdmin.client('KILL', 'ID', id)).toBe(0);

  const popped = worker.blpop('emails', 0);
  await expect.poll(() => admin.client('LIST', 'ID', id)).toContain('flags=b');
  expect(await admin.client('UNBLOCK', id)).toBe(1);
  expect(await popped).toBeNull();

  const closed = once(worker, 'end');
  expect(await admin.call('CLIENT', 'KILL', 'ID', id, 'USER', 'admin')).toBe(0);
  expect(await admin.client('KILL', 'ID', id)).toBe(1);
  await closed;
});

it('merges and resets the slow logs, without passwords or terminal escapes', async () => {
  const clients = await Promise.all([1, 2, 3].map((node) => redis(node, 'ops', 'admin')));
  for (const client of clients) await client.config('SET', 'slowlog-log-slower-than', '0');
  for (const client of clients) {
    await client.auth('admin', PASSWORD);
    await client.call('ACL', 'SETUSER', 'other', `>${PASSWORD}`);
    await client.set('é\x1b[2J\u009b\u202e\n\\', Buffer.of(0xff, 0x9b, 0x61));
  }
  const command = ['set', String.raw`é\x1b[2J\xc2\x9b\xe2\x80\xae\x0a\x5c`, String.raw`\xff\x9ba`];
  const { entries, slowest } = await json<SlowlogList>('GET slowlog');
  expect(entries.filter((entry) => entry.command[0] === 'set')).toEqual(
    [3, 2, 1].map((node) => ({
      node,
      id: expect.any(Number),
      time: expect.stringMatching(/^2.*Z$/),
      durationMs: expect.any(Number),
      command,
      api: 'redis',
      phasesMs: expect.any(Object),
      shard: 1,
      servedBy: expect.any(Number),
      address: expect.any(String),
      name: 'ops',
      user: 'admin',
    })),
  );
  expect(await json('GET slowlog?limit=1')).toEqual({
    entries: [entries[0]],
    slowest,
    omitted: entries.length - 1,
    unreachable: [],
  });
  const { stdout } = await rkv('slowlog -o table');
  expect(stdout).toContain(command.join(' '));
  expect(stdout).toContain('acl setuser other (redacted)');
  expect(stdout).not.toContain(PASSWORD);

  expect((await rkv('slowlog --reset --node 2')).code).toBe(0);
  const cleared = entries.filter(({ node }) => node !== 2).length;
  expect(await json('DELETE slowlog')).toEqual({ cleared, unreachable: [] });
  expect(await json('GET slowlog')).toMatchObject({ entries: [], slowest: [] });
});

it('logs HTTP and gRPC requests with their phases', async () => {
  await rkv('config set slowlogThresholdUs 0');
  await http('DELETE kv/traced');
  await rkv('set traced 1');
  const { entries } = JSON.parse((await rkv('slowlog --json')).stdout) as SlowlogList;
  const traced = entries.filter(({ command }) => command.includes('traced'));
  const address = expect.stringMatching(/^127.0.0.1:\d+$/);
  expect(traced).toMatchObject(['grpc', 'http'].map((api) => ({ api, address, user: 'admin' })));
  for (const { phasesMs, durationMs } of traced)
    expect(Object.values(phasesMs).reduce((a, b) => a + b)).toBeCloseTo(durationMs, 1);
  expect((await rkv('slowlog -o table')).stdout).toMatch(/Slowest.*\dms +1 on node \d +grpc/s);
  expect((await rkv('slowlog --limit 0 -o table')).stdout).toMatch(/^Slowest/);
});

it('requires the admin right and the matching Redis command', async () => {
  const routes = [
    'GET slowlog?limit=1',
    'GET %73lowlog',
    'DELETE slowlog',
    'GET clients',
    'POST clients/kill?all',
  ];
  for (const user of ['app', 'limited'])
    for (const route of routes) expect((await http(route, user)).status, route).toBe(403);
  expect((await http('POST jobs/99/cancel', 'limited')).status).toBe(404);
  expect((await rkv('client kill --all --user limited')).code).toBe(4);
});

it('names frozen nodes, and works without a quorum', async () => {
  // Once Sentinel is in use, a node without a quorum closes the connections of its standard port.
  const id = await (await redis(3, 'web', 'app', 'redisCluster')).client('ID');
  for (const { pid } of cluster.nodes.slice(0, 2)) {
    kill(pid!, 'SIGSTOP');
    onTestFinished(() => kill(pid!, 'SIGCONT'));
  }
  expect(await rkv('client list -o table')).toMatchObject({
    code: 5,
    stdout: expect.stringContaining(' web '),
    stderr: 'warning: node 1 did not respond\nwarning: node 2 did not respond\n',
  });
  const slowlog = await rkv('slowlog --json');
  expect([slowlog.code, JSON.parse(slowlog.stdout).unreachable]).toEqual([5, [1, 2]]);
  expect((await rkv(`client kill --id ${id}`)).code).toBe(0);
});

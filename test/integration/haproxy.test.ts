/**
 * configs/haproxy.cfg with a real HAProxy, and what clients see on an isolated node.
 *
 * @module-tag nightly
 */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { expect, it, onTestFinished } from 'vitest';
import { healFaults, injectFault } from '../../src/launcher/operations.js';
import { canRun, canRunNightly } from '../support/dependencies.js';
import { type LocalCluster, PROJECT, useSandbox, waitFor } from './support.js';

const PASSWORD = 'secret';
const PYTHON = '/usr/bin/python3';
const hasPrograms = canRunNightly('haproxy', ['-v']) && canRun(PYTHON, ['-c', 'import redis']);
const sandbox = useSandbox('all');

/** Changes only the addresses in the file. */
async function startHaproxy({ name, nodes }: LocalCluster, env = {}) {
  const path = sandbox.path(`${name}.sock`);
  const file = sandbox.path(`${name}.cfg`);
  const config = (await readFile(join(PROJECT, 'configs/haproxy.cfg'), 'utf8'))
    .replace('127.0.0.1:6379', path)
    .replace(/db(\d)\.example\.net:7411/g, (_, id) => nodes[id - 1]!.addresses.redis!);
  await writeFile(file, config);
  const child = execa('haproxy', ['-db', '-n', '100', '-f', file], { env, reject: false });
  onTestFinished(async () => {
    child.kill();
    await child;
  });
  let log = '';
  child.stdout.on('data', (chunk) => {
    log += chunk;
  });
  return { path, log: () => log };
}

function track(client: Redis): Redis {
  onTestFinished(() => client.disconnect());
  return client.on('error', () => undefined);
}

const nodeOf = async (client: Redis) => /rkv_node_id:(\d)/.exec(await client.info())![1];

async function expectHandshakes(url: string) {
  const ioredis = track(new Redis(url));
  expect(await ioredis.ping()).toBe('PONG');
  expect(await ioredis.info()).toContain('\r\nrole:isolated\r\n');
  const nodeRedis = await createClient({ url, RESP: 3 }).connect();
  expect(await nodeRedis.hello(3).finally(() => nodeRedis.destroy())).toMatchObject({
    role: 'master',
  });
  const script = `import redis; print(redis.from_url('${url}').info()['role'])`;
  expect((await execa(PYTHON, ['-c', script])).stdout).toBe('isolated');
}

it.runIf(hasPrograms)(
  'moves clients off an isolated node, and uses it again afterward',
  async () => {
    const cluster = await sandbox.up(['--shards', '1', '--proxied']);
    for (const [user, rights] of [
      ['admin', 'read,write,admin'],
      ['haproxy', '+info'],
    ]) {
      const add = `user add ${user} --rights ${rights} --new-password-file - --cluster ${cluster.name}`;
      await sandbox.json(add.split(' '), { input: PASSWORD, env: { RKV_PASSWORD: PASSWORD } });
    }
    // A first login hashes the password and asks a quorum for the users. If the partition delayed it,
    // the check could fail at AUTH instead of at the role.
    const { redis, http } = cluster.nodes[2]!.addresses;
    await track(new Redis(`redis://haproxy:${PASSWORD}@${redis}`)).info();
    const { path, log } = await startHaproxy(cluster, { CHECK_PASSWORD: PASSWORD });
    const connectToNode3 = () =>
      waitFor('a connection to node 3', async () => {
        const client = track(new Redis({ path, username: 'admin', password: PASSWORD }));
        return (await nodeOf(client)) === '3' && client;
      });
    const client = await connectToNode3();
    await client.set('k', 'before');

    const at = { home: sandbox.home, name: cluster.name };
    const links = [1, 2].flatMap((peer) => [
      { from: 3, to: peer },
      { from: peer, to: 3 },
    ]);
    const fault = injectFault(at, { kind: 'partition', links, clog: true, forMs: 120_000 });
    await waitFor('the client to move', async () => (await nodeOf(client)) !== '3');
    await expect.poll(log, { timeout: 30_000 }).toMatch(/node3 is DOWN.*role:master/);
    expect(await client.getset('k', 'during')).toBe('before');
    await expectHandshakes(`redis://admin:${PASSWORD}@${redis}`);
    expect((await fetch(`http://${http}/livez`)).status).toBe(200);

    await healFaults(at);
    await fault;
    await waitFor('the check to pass', () => log().includes('node3 is UP'));
    expect(await (await connectToNode3()).get('k')).toBe('during');
  },
);

it.runIf(hasPrograms)('keeps the majority in service while a shard has no leader', async () => {
  const cluster = await sandbox.up(['--shards', '3', '--replicas', '1']);
  const { path, log } = await startHaproxy(cluster);
  const client = track(new Redis({ path }));
  await client.ping();
  await cluster.rkv('cluster', 'kill', '3');
  await waitFor('the failed check', () => log().includes('node3 is DOWN'));
  // The read waits for the lost shard for longer than an election timeout.
  expect((await cluster.rkv('scan', '--timeout', '1500ms')).code).toBe(5);
  expect(await client.info('replication')).toContain('role:master');
  expect(log()).not.toMatch(/node[12] is DOWN/);
});

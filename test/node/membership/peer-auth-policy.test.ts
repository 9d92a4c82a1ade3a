/** Real nodes without TLS, in this process, and the peers and clients that they admit. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { connect as connectTcp } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { freePort } from '../../../scripts/lib/free-port.js';
import { PEER_AUTH_CLUSTER_VERSION } from '../../../src/api/cluster-versions.js';
import { connect } from '../../../src/client/connect.js';
import { splitAddress } from '../../../src/common/address.js';
import type { Options } from '../../../src/config/options.js';
import { startNode } from '../../../src/node/node.js';
import type { NodeOptions, RunningNode } from '../../../src/node/types.js';
import { sendPreJoin } from '../../../src/rpc/transport/pre-join.js';
import { type NodeId, nodeId } from '../../../src/shard/ids.js';
import { soloNodeOptions } from '../../support/node-options.js';

vi.setConfig({ testTimeout: 90_000 });

const PASSWORD = 'admin-password';
const POLL = { timeout: 30_000 };
const running = new Map<number, RunningNode>();
let root: string;
let bootstrap: Map<NodeId, string>;
const file = (name: 'secret' | 'other' | 'password') => join(root, name);

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'rkv-peer-auth-'));
  await writeFile(file('secret'), 's'.repeat(32));
  await writeFile(file('other'), 'o'.repeat(32));
  await writeFile(file('password'), PASSWORD);
  bootstrap = new Map();
  for (const id of [1, 2, 3]) bootstrap.set(nodeId(id), `127.0.0.1:${await freePort()}`);
});
afterEach(async () => {
  await Promise.all([...running.keys()].map(stop));
  await rm(root, { recursive: true, force: true });
});

async function start(
  id: number,
  changes: Partial<Options>,
  membership: Partial<NodeOptions> = { bootstrap },
) {
  const solo = soloNodeOptions(join(root, `node-${id}`));
  const listenPeer = bootstrap.get(nodeId(id)) ?? '127.0.0.1:0';
  const options = {
    ...solo.options,
    nodeId: id,
    shards: 1,
    listenPeer,
    advertisePeer: bootstrap.get(nodeId(id)) ?? null,
    ...changes,
  };
  const node = await startNode({ ...solo, options, ...membership });
  running.set(id, node);
  return node;
}

async function stop(id: number): Promise<void> {
  await running.get(id)?.stop();
  running.delete(id);
}

const startAll = (changes: Partial<Options>) =>
  Promise.all([1, 2, 3].map((id) => start(id, changes)));

const joinVia = (seed: number, changes: Partial<Options>) =>
  start(4, changes, {
    join: {
      addresses: [bootstrap.get(nodeId(seed))!],
      timeoutMs: 30_000,
      nodeId: null,
      immutableOptions: {},
    },
  });

async function clientOf(id: number) {
  const endpoints = [running.get(id)!.addresses.grpc!];
  const client = await connect({
    endpoints,
    user: 'admin',
    password: PASSWORD,
    timeoutMs: 30_000,
    waitForReady: true,
  });
  onTestFinished(() => client.close());
  return client;
}

const askPlaintext = (id: number) =>
  sendPreJoin(bootstrap.get(nodeId(id))!, { kind: 'cluster' }, 10_000);
const UNAUTHENTICATED = {
  code: 'UNAUTHENTICATED',
  message: expect.stringContaining('--peer-secret-file'),
};

it('upgrades a cluster with users, although one node has no secret and one has another', async () => {
  const peerSecretFile = file('secret');
  const adminPasswordFile = file('password');
  await startAll({ peerSecretFile, adminPasswordFile, holdClusterVersion: true });
  await (await clientOf(1)).set('k', '0');
  for (const [id, secret] of [
    [1, peerSecretFile],
    [2, file('other')],
    [3, null],
  ] as const) {
    await stop(id);
    await start(id, { peerSecretFile: secret });
    await (await clientOf(id)).set('k', `${id}`);
  }
  const client = await clientOf(1);
  const status = () => client.admin.status();
  // A build without a compiler also reports its LevelDB.
  const findings = async () =>
    (await status()).findings
      ?.filter(({ kind }) => kind !== 'stock-leveldb')
      .map(({ kind, nodes }) => [kind, nodes]);
  await expect.poll(findings, POLL).toEqual([['peers-unauthenticated', [2, 3]]]);
  await expect(joinVia(1, {})).rejects.toMatchObject(UNAUTHENTICATED);
  expect((await status()).cluster.version).toBeLessThan(PEER_AUTH_CLUSTER_VERSION);

  for (const id of [2, 3]) {
    await stop(id);
    await start(id, { peerSecretFile });
    await (await clientOf(id)).set('k', `${id}`);
  }
  for (const id of [1, 2, 3])
    await expect
      .poll(() => askPlaintext(id).catch((error) => error), POLL)
      .toMatchObject(UNAUTHENTICATED);
  await joinVia(1, { peerSecretFile });
  expect((await (await clientOf(4)).get('k'))?.value.toString()).toBe('3');
  expect(JSON.stringify([await status(), await client.admin.options()])).not.toContain('sssss');

  await stop(3);
  await expect(start(3, {})).rejects.toMatchObject({ ...UNAUTHENTICATED, code: 'USAGE' });
});

it('refuses to found a cluster with an admin password and no secret', async () => {
  await expect(start(1, { adminPasswordFile: file('password') })).rejects.toMatchObject({
    code: 'USAGE',
    message: expect.stringContaining('--peer-secret-file'),
  });
});

it('a single node with users and no secret admits no peer', async () => {
  await start(1, { adminPasswordFile: file('password') }, {});
  await (await clientOf(1)).set('k', 'v');
  await expect(joinVia(1, {})).rejects.toMatchObject(UNAUTHENTICATED);
});

it('a node that missed the first user serves only probes and the status, on every port', async () => {
  const peerSecretFile = file('secret');
  await startAll({ peerSecretFile });
  const client = await clientOf(1);
  await client.set('k', 'private');
  const registered = async () => (await client.admin.status()).cluster.version;
  await expect.poll(registered, POLL).toBeGreaterThanOrEqual(PEER_AUTH_CLUSTER_VERSION);
  await stop(3);
  await client.admin.users.add('admin', { password: PASSWORD, rights: ['read', 'write', 'admin'] });
  await Promise.all([1, 2].map(stop));

  const { addresses } = await start(3, { peerSecretFile });
  const http = async (path: string) => (await fetch(`http://${addresses.http}${path}`)).status;
  const redis = (commands: string) =>
    text(connectTcp(splitAddress(addresses.redis!)).end(commands));
  const anonymous = await connect({ endpoints: [addresses.grpc!], timeoutMs: 4_000 });
  onTestFinished(() => anonymous.close());
  expect(
    await Promise.all([
      ...['/livez', '/v1/status', '/metrics', '/readyz'].map(http),
      fetch(`http://${addresses.http}/v1/kv/k`).then((response) => response.text()),
      redis('READONLY\r\nGET k\r\n'),
      anonymous.get('k').catch(({ message }) => message),
      anonymous.admin.status().then(({ cluster }) => cluster.health),
      askPlaintext(3).catch(({ code }) => code),
    ]),
  ).toEqual([
    200,
    200,
    200,
    503,
    expect.stringContaining('whether the cluster has users'),
    expect.stringMatching(/^-TRYAGAIN .*has users.*\r\n$/),
    expect.stringContaining('whether the cluster has users'),
    'unavailable',
    'UNAUTHENTICATED',
  ]);

  await start(1, { peerSecretFile });
  await expect.poll(() => redis('GET k\r\n'), POLL).toMatch(/^-NOAUTH/);
  expect(await http('/v1/kv/k')).toBe(401);
});

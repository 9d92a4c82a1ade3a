/** Mixed-version clusters and rolling upgrades and rollbacks. */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { INITIAL_CLUSTER_VERSION, SUPPORTED_VERSIONS } from '../../src/api/cluster-versions.js';
import type { Client } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { ENTRY_VERSION } from '../../src/kv/entry/types.js';
import { raisedBuild } from './raised-build.js';
import { type Running, waitUntilReady } from './serve.js';
import { GRPC_ONLY, useSandbox, waitFor } from './support.js';
import { findLostWrites, isCaughtUp, pause, startWriters } from './writers.js';

const CURRENT = SUPPORTED_VERSIONS.max;

const sandbox = useSandbox('each');
beforeEach(() => {
  // Saves the wrapper process of each start.
  sandbox.env.UV_THREADPOOL_SIZE = '16';
});

let raisedDir: string;
let raisedProgram: string;
beforeAll(async () => {
  raisedDir = await mkdtemp(join(tmpdir(), 'rkv-raised-'));
  raisedProgram = await raisedBuild(raisedDir);
});
afterAll(() => rm(raisedDir, { recursive: true }));

/** The node that is called may have just stopped. */
const SHORT_TIMEOUT = { timeoutMs: 1_000 };

async function transferAllLeaders(
  client: Client,
  node: number,
  shouldStop = () => false,
): Promise<void> {
  await waitFor(`node ${node} to lead`, async () => {
    if (shouldStop()) return true;
    const { shards } = await client.admin.status(SHORT_TIMEOUT);
    const others = shards.filter(({ leader }) => leader !== node);
    for (const { id } of others) await client.admin.transferLeader(id, node, SHORT_TIMEOUT);
    return others.length === 0;
  });
}

/** Returns a function that starts one of three bootstrap nodes with either build. */
async function threeNodes() {
  const ports = await sandbox.reservePorts(3);
  const bootstrap = ports.map(({ peer }, i) => `${i + 1}=127.0.0.1:${peer}`).join(',');
  return (id: number, build: 'this' | 'raised', env = {}): Promise<Running> => {
    const { grpc, peer } = ports[id - 1]!;
    const listen = [
      '--listen-grpc',
      `127.0.0.1:${grpc}`,
      '--listen-peer',
      `127.0.0.1:${peer}`,
      ...GRPC_ONLY,
    ];
    const identity = ['--node-id', `${id}`, '--data-dir', sandbox.path(`n${id}`)];
    const args = ['serve', ...identity, ...listen, '--bootstrap', bootstrap];
    return waitUntilReady(
      sandbox.start(args, build === 'raised' ? { env, program: raisedProgram } : { env }),
    );
  };
}

const open = (all: readonly Running[]): Promise<Client> =>
  connect({ endpoints: all.map(({ grpc }) => grpc), timeoutMs: 15_000 });

it('a mixed cluster runs at the common version, and old nodes stop on a newer entry', async () => {
  const serve = await threeNodes();
  const nodes = await Promise.all([serve(1, 'this'), serve(2, 'this'), serve(3, 'raised')]);
  let client = await open(nodes);
  for (let i = 0; i < 20; i++) await client.set(`k${i}`, `v${i}`);
  await waitFor('all replicas to be healthy', async () => isCaughtUp(await client.admin.status()));
  await transferAllLeaders(client, 3);
  for (let i = 0; i < 20; i++) await client.set(`by3:${i}`, 'written');
  for (const node of [1, 2, 3]) {
    await waitFor(`node ${node} to apply the write`, async () => {
      const read = await client.admin.localRead(0, Buffer.from('by3:19'), { node });
      return read !== null && Buffer.from(read).toString() === 'written';
    });
  }
  const version = async () => (await client.admin.status()).cluster.version;
  await waitFor('the common cluster version', async () => (await version()) === CURRENT);
  await client.close();

  const [first, second, third] = nodes;
  third?.child.kill('SIGTERM');
  expect((await third?.ended)?.code).toBe(0);
  const raised = await serve(3, 'raised', { RKV_RAISED_ENTRIES: '1' });
  client = await open([raised]);
  // Once node 3 leads, it replicates an entry of the new version.
  const ends = Promise.all([first?.ended, second?.ended]);
  let stopped = false;
  const transferring = transferAllLeaders(client, 3, () => stopped);
  for (const end of await ends) {
    expect(end?.code).toBe(7);
    expect(end?.stderr).toContain(
      `newer rkv (unknown entry version ${ENTRY_VERSION + 1}); upgrade this node"`,
    );
  }
  stopped = true;
  await client.close();
  await transferring;
});

it('rolls back a held upgrade under writes, but not a finished one', {
  tags: ['nightly'],
  timeout: 600_000,
}, async () => {
  const serve = await threeNodes();
  const nodes = await Promise.all([1, 2, 3].map((id) => serve(id, 'this')));
  const client = await open(nodes);
  const writers = startWriters(client, 2, { pauseMs: 20 });
  const version = async () => (await client.admin.status()).cluster.version;
  const stop = async (id: number): Promise<void> => {
    nodes[id - 1]!.child.kill('SIGTERM');
    expect((await nodes[id - 1]!.ended).code).toBe(0);
  };
  const furtherWrites = async (): Promise<void> => {
    const written = writers.acknowledged.size;
    await waitFor('further writes', () => writers.acknowledged.size > written + 10);
  };
  /** Each restarted node leads for a while, so that the others apply what its build writes. */
  const restart = async (ids: number[], build: 'this' | 'raised', env = {}): Promise<void> => {
    for (const id of ids) {
      await stop(id);
      nodes[id - 1] = await serve(id, build, env);
      await transferAllLeaders(client, id);
      await furtherWrites();
    }
  };
  try {
    await restart([1], 'raised', { RKV_HOLD_CLUSTER_VERSION: 'true' });
    await restart([2, 3], 'raised');
    // Nodes check the versions once a second. Without the hold, they would mark their directories.
    await pause(2_500);
    await restart([3, 2, 1], 'this');
    expect(await version()).toBe(CURRENT);

    await restart([1, 2], 'raised');
    expect(await version()).toBe(CURRENT);
    await restart([3], 'raised');
    await waitFor('the cluster version to rise', async () => (await version()) === CURRENT + 1);
    await stop(3);
    // The data directory alone causes the rejection, before any peer is contacted.
    await expect(serve(3, 'this')).rejects.toThrow(
      new RegExp(
        `^serve ended with 7: .* a cluster at version ${CURRENT + 1}, but this rkv supports versions up to ${CURRENT}`,
      ),
    );
    await transferAllLeaders(client, 1);
    await furtherWrites();
    await writers.stop();
    expect(await findLostWrites(client, writers.acknowledged)).toEqual([]);
  } finally {
    await writers.stop();
    await client.close();
  }
});

it('starts a new cluster at the latest version, whose backup a held cluster refuses', {
  tags: ['nightly'],
}, async () => {
  const refusal = `needs cluster version ${CURRENT + 1}, but the cluster is at ${INITIAL_CLUSTER_VERSION}`;
  const backup = (node: Running, ...args: string[]) =>
    sandbox.rkv(['backup', ...args, '--endpoints', node.grpc]);

  const listen = ['--listen-grpc', '127.0.0.1:0', '--listen-peer', '127.0.0.1:0', ...GRPC_ONLY];
  const fresh = await waitUntilReady(
    sandbox.start(['serve', '--data-dir', sandbox.path('new'), ...listen], {
      program: raisedProgram,
    }),
  );
  let client = await open([fresh]);
  onTestFinished(() => client.close());
  const version = async () => (await client.admin.status()).cluster.version;
  expect(await version()).toBe(CURRENT + 1);
  await backup(fresh, 'create', 'new.rkvb');
  await client.close();

  const serve = await threeNodes();
  const nodes = await Promise.all([
    serve(1, 'raised'),
    serve(2, 'raised'),
    serve(3, 'raised', { RKV_HOLD_CLUSTER_VERSION: 'true' }),
  ]);
  const [first, , held] = nodes;
  client = await open(nodes);
  expect(await version()).toBe(INITIAL_CLUSTER_VERSION);
  for (const command of [['restore'], ['restore-keys', '--existing', 'keep']])
    expect(await backup(first, ...command, 'new.rkvb')).toMatchObject({
      code: 7,
      stderr: expect.stringContaining(refusal),
    });

  held.child.kill('SIGTERM');
  await held.ended;
  await serve(3, 'raised');
  await waitFor('the cluster version to rise', async () => (await version()) === CURRENT + 1);
  // The cluster could now hold the backup, but this build's commands might omit what they do not know.
  for (const command of [
    ['restore'],
    ['restore-keys', '--existing', 'keep'],
    ['restore-metadata', '--add-users'],
  ])
    expect(await backup(first, ...command, 'new.rkvb')).toMatchObject({
      code: 7,
      stderr: expect.stringContaining(`this rkv only supports up to ${CURRENT}`),
    });
});

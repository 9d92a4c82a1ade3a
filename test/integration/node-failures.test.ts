/** Nodes crash and recover automatically without losing acknowledged writes. */
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { Client } from '../../src/client/client.js';
import { kill, type LocalCluster, useSandbox, waitFor } from './support.js';
import {
  connectToCluster,
  findLostWrites,
  isCaughtUp,
  startWriters,
  waitUntilHealthy,
} from './writers.js';

const sandbox = useSandbox('all');

const pidOf = (cluster: LocalCluster, id: number): number => {
  const pid = cluster.nodes.find((node) => node.id === id)?.pid;
  return pid ?? expect.fail(`node ${id} has no pid`);
};

describe('three nodes', () => {
  let cluster: LocalCluster;
  let client: Client;
  beforeAll(async () => {
    cluster = await sandbox.up();
    client = await connectToCluster(cluster);
  });
  beforeEach(async () => {
    cluster = await waitUntilHealthy(sandbox, cluster, client);
  });
  afterAll(async () => {
    await client?.close();
    await sandbox.rkv(['cluster', 'down', '--name', cluster.name]);
  });

  it('keeps serving and loses nothing when a leader is killed under load', async () => {
    const writers = startWriters(client, 8);
    await waitFor('some writes', () => writers.acknowledged.size > 200);
    const before = await client.admin.status();
    const leader = before.shards[0]?.leader ?? expect.fail('no leader');
    kill(pidOf(cluster, leader));
    const atKill = writers.acknowledged.size;
    await waitFor('writes after the kill', () => writers.acknowledged.size > atKill + 200);
    await waitFor('all replicas to catch up', async () => {
      const status = await client.admin.status();
      return status.nodes.every((node) => node.state === 'up');
    });
    await writers.stop();
    await waitFor('lag to end', async () => isCaughtUp(await client.admin.status()));
    expect(await findLostWrites(client, writers.acknowledged)).toEqual([]);
    const after = await sandbox.cluster(cluster.name);
    expect(after.nodes.find((node) => node.id === leader)?.restarts).toBe(1);
  });

  it('loses nothing when all nodes are killed at once', async () => {
    const writers = startWriters(client, 16, { prefix: 'all' });
    await waitFor('some writes', () => writers.acknowledged.size > 500);
    for (const node of cluster.nodes) kill(node.pid ?? 0);
    const atKill = writers.acknowledged.size;
    await waitFor('writes after the restart', () => writers.acknowledged.size > atKill + 100);
    await writers.stop();
    expect(await findLostWrites(client, writers.acknowledged)).toEqual([]);
  });

  it('catches up a killed node after a manual restart', { tags: ['nightly'] }, async () => {
    const name = ['--name', cluster.name];
    expect((await sandbox.rkv(['cluster', 'kill', '2', ...name])).code).toBe(0);
    for (let i = 0; i < 50; i++) await client.set(`k${i}`, `v${i}`);
    const down = await client.admin.status();
    expect(down.nodes.find((node) => node.id === 2)?.state).toBe('down');
    expect(down.cluster.health).toBe('degraded');
    expect((await sandbox.rkv(['cluster', 'restart', '2', ...name])).code).toBe(0);
    await waitFor('node 2 to catch up', async () => isCaughtUp(await client.admin.status()));
    const value = await client.admin.localRead(0, Buffer.from('k7'), { node: 2 });
    expect(value?.toString()).toBe('v7');
  });

  it('sends a snapshot to a node that missed log compaction', async () => {
    const name = ['--name', cluster.name];
    await sandbox.rkv(['cluster', 'kill', '3', ...name]);
    // Write over 64 MiB to a shard so small that a snapshot is cheaper than the log.
    const value = Buffer.alloc(256 * 1024, 7);
    let next = 0;
    const write = async (): Promise<void> => {
      while (next < 400) await client.set(`{big}:${next++ % 100}`, value, { timeoutMs: 20_000 });
    };
    await Promise.all(Array.from({ length: 8 }, write));
    await sandbox.rkv(['cluster', 'restart', '3', ...name]);
    await waitFor(
      'node 3 to catch up',
      async () => isCaughtUp(await client.admin.status()),
      60_000,
    );
    const read = await client.admin.localRead(0, Buffer.from('{big}:5'), { node: 3 });
    expect(read?.length).toBe(value.length);
    const logs = await sandbox.rkv(['cluster', 'logs', '3', ...name]);
    expect(logs.stdout).toContain('snapshot installed');
  });

  it('serves only bounded stale reads without a quorum', async () => {
    const [first, second, last] = cluster.nodes;
    const rkv = (...args: string[]) =>
      sandbox.rkv([...args, '--endpoints', last?.addresses.grpc ?? '', '--timeout', '1s']);
    const stale = (bound: string) => rkv('get', 'k', '--read', 'stale', '--max-staleness', bound);
    expect((await rkv('set', 'k', 'v')).code).toBe(0);
    expect((await stale('1h')).stdout).toBe('v\n');
    for (const node of [first, second]) {
      await sandbox.rkv(['cluster', 'kill', `${node?.id}`, '--name', cluster.name]);
    }
    expect(await stale('1h')).toMatchObject({ code: 0, stdout: 'v\n' });
    expect((await stale('1ms')).code).toBe(5);
    expect((await rkv('get', 'k')).code).toBe(5);
  });
});

describe('five nodes', () => {
  it('keeps serving shards with a quorum after two nodes are killed', {
    tags: ['nightly'],
  }, async () => {
    const cluster = await sandbox.up(['-n', '5']);
    const name = ['--name', cluster.name];
    const client = await connectToCluster(cluster);
    try {
      for (let i = 0; i < 40; i++) await client.set(`k${i}`, `v${i}`);
      await sandbox.rkv(['cluster', 'kill', '1', ...name]);
      await client.set('between', 'kills');
      await sandbox.rkv(['cluster', 'kill', '4', ...name]);
      // Shards with replicas on both nodes have lost quorum; the metadata group has not.
      const replies = await Promise.allSettled(
        Array.from({ length: 40 }, (_, i) => client.get(`k${i}`, { timeoutMs: 4_000 })),
      );
      const read = replies.filter((reply) => reply.status === 'fulfilled');
      expect(read.length).toBeGreaterThan(0);
      const status = await client.admin.status();
      expect(status.meta.state).toBe('serving');
      await sandbox.rkv(['cluster', 'restart', '1', ...name]);
      await waitFor('every key', async () => {
        const values = await client.mget(Array.from({ length: 40 }, (_, i) => `k${i}`));
        return values.every((item, i) => item?.value.toString() === `v${i}`);
      });
    } finally {
      await client.close();
    }
  });
});

/** Disk space reclamation. */
import { randomBytes } from 'node:crypto';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { expect, it } from 'vitest';
import type { ClusterStatus } from '../../src/api/status.js';
import { type LocalCluster, useSandbox, waitFor } from '../integration/support.js';
import { connectToCluster } from '../integration/writers.js';

const MIB = 1024 * 1024;
const VALUES = 48;
const MAX_EMPTY_STORE_BYTES = 20 * MIB;

const sandbox = useSandbox('each');

async function storeBytes({ dir }: LocalCluster, node: number): Promise<number> {
  const db = join(dir, `node-${node}`, 'db');
  const sizes = (await readdir(db)).map(async (name) => {
    // Compaction may delete the file after readdir.
    const found = await stat(join(db, name)).catch(() => null);
    return found?.size ?? 0;
  });
  return (await Promise.all(sizes)).reduce((sum, size) => sum + size, 0);
}

it('reclaims disk space after a move and after FLUSHALL', async () => {
  const cluster = await sandbox.up(['-n', '4']);
  const client = await connectToCluster(cluster);
  try {
    for (let i = 0; i < VALUES; i++) await client.set(`{one}:${i}`, randomBytes(MIB));
  } finally {
    await client.close();
  }
  const status = await sandbox.json<ClusterStatus>(['status', '--cluster', cluster.name]);
  const full = status.shards.find(({ keys }) => keys === VALUES) ?? expect.fail('the full shard');
  const nodes = full.members.map(({ node }) => node);
  const to = [1, 2, 3, 4].find((node) => !nodes.includes(node)) ?? expect.fail('a free node');
  const [from = 0] = nodes;
  await waitFor('all of it to be in the store', async () => {
    return (await storeBytes(cluster, from)) > VALUES * MIB * 0.9;
  });
  const move = ['shard', 'move', `${full.id}`, '--from', `${from}`, '--to', `${to}`];
  expect(await cluster.rkv(...move)).toMatchObject({ code: 0 });
  await waitFor(
    'its old node to be small',
    async () => (await storeBytes(cluster, from)) < MAX_EMPTY_STORE_BYTES,
  );
  expect(await storeBytes(cluster, to)).toBeGreaterThan(VALUES * MIB * 0.9);

  const port = Number(cluster.nodes[0]?.addresses.redis?.split(':')[1]);
  const redis = new Redis(port);
  await redis.flushall();
  redis.disconnect();
  for (const node of [...nodes.filter((id) => id !== from), to]) {
    await waitFor(
      `node ${node} to be small`,
      async () => (await storeBytes(cluster, node)) < MAX_EMPTY_STORE_BYTES,
    );
  }
});

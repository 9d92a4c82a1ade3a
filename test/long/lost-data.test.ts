/** Local clusters never start over when their data directories are missing. */
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { type LocalCluster, useSandbox, waitFor } from '../integration/support.js';
import { connectToCluster, isCaughtUp } from '../integration/writers.js';

const sandbox = useSandbox('each');
let cluster: LocalCluster;

it('refuses to start without its volume, and starts once it is mounted', async () => {
  const [volume, away] = [sandbox.path('volume'), sandbox.path('away')];
  cluster = await sandbox.up(['-n', '3', '--data-dir', volume]);
  expect((await cluster.rkv('set', 'k', 'v')).code).toBe(0);
  expect((await cluster.rkv('cluster', 'down')).code).toBe(0);
  await rename(volume, away);
  await mkdir(volume);

  const up = await cluster.rkv('cluster', 'up', '-d');
  expect([up.code, up.stdout]).toEqual([7, '']);
  for (const id of [1, 2, 3]) expect(up.stderr).toContain(`${volume}/node-${id}`);
  expect(await readdir(volume)).toEqual([]);

  await rm(volume, { recursive: true });
  await rename(away, volume);
  await sandbox.up([], cluster.name);
  expect((await cluster.rkv('get', 'k')).stdout).toBe('v\n');
});

it('does not bootstrap again when the first node of a grown cluster loses its disk', async () => {
  cluster = await sandbox.up(['-n', '1', '--shards', '2']);
  for (const _ of [2, 3]) expect((await cluster.rkv('node', 'add')).code).toBe(0);
  const grown = async (): Promise<boolean> => {
    const client = await connectToCluster(cluster);
    const status = await client.admin.status().finally(() => client.close());
    return isCaughtUp(status) && status.shards.every(({ members }) => members.length === 3);
  };
  await waitFor('three replicas of each shard', grown, 120_000);
  expect((await cluster.rkv('set', 'k', 'v')).code).toBe(0);
  expect((await cluster.rkv('cluster', 'down')).code).toBe(0);
  const dir = `${cluster.dir}/node-1`;
  await rm(dir, { recursive: true });

  const up = await cluster.rkv('cluster', 'up', '-d', '-o', 'json');
  expect([up.code, up.stdout]).toEqual([
    0,
    expect.stringContaining(`no data found in ${dir}; mount`),
  ]);
  const restart = await cluster.rkv('cluster', 'restart', '1');
  expect([restart.code, restart.stderr]).toEqual([
    7,
    expect.stringContaining('rkv node replace 1'),
  ]);
  expect(await readdir(cluster.dir)).not.toContain('node-1');
  expect((await cluster.rkv('get', 'k')).stdout).toBe('v\n');
  expect((await cluster.rkv('set', 'k', 'w')).code).toBe(0);

  expect(await cluster.rkv('node', 'replace', '1')).toMatchObject({ code: 0, stderr: '' });
  cluster = await sandbox.cluster(cluster.name);
  await waitFor('all three to have it', grown, 120_000);
  expect((await cluster.rkv('get', 'k')).stdout).toBe('w\n');
});

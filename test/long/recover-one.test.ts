/** Quorum recovery from a single survivor. */
import { cp, rm } from 'node:fs/promises';
import { afterEach, expect, it } from 'vitest';
import type { Client } from '../../src/client/client.js';
import {
  expectRejoinRejected,
  runWithRepeatedKills,
  seedData,
} from '../integration/recovery-helpers.js';
import { type LocalCluster, useSandbox, waitFor } from '../integration/support.js';
import { connectToCluster, findLostWrites, isCaughtUp } from '../integration/writers.js';

const sandbox = useSandbox('each');
let cluster: LocalCluster;
let client: Client;
afterEach(() => client?.close());

const rkv = (...args: string[]) => sandbox.rkv(args, { timeoutMs: 180_000 });
const name = () => ['--name', cluster.name];

it('recovers from one of three nodes, grows again and rejects the lost nodes', async () => {
  cluster = await sandbox.up(['-n', '3']);
  const acknowledged = await seedData(cluster);
  const [dir, old] = [`${cluster.dir}/node-1`, sandbox.path('old')];
  const plan = sandbox.path('plan.json');
  const busy = await rkv('recover', 'plan', dir, '--out', plan);
  expect([busy.code, busy.stderr]).toEqual([7, expect.stringContaining('running')]);
  await rkv('cluster', 'kill', '1', ...name());
  const living = await rkv('recover', 'plan', dir, '--out', plan);
  expect([living.code, living.stderr]).toEqual([7, expect.stringContaining('node 2 is not lost')]);

  await rkv('cluster', 'down', ...name());
  await cp(`${cluster.dir}/node-2`, old, { recursive: true });
  for (const id of [2, 3]) await rm(`${cluster.dir}/node-${id}`, { recursive: true });
  expect(await rkv('recover', 'plan', dir, '--out', plan)).toMatchObject({ code: 0, stderr: '' });
  expect((await rkv('recover', 'apply', plan)).code).toBe(2);
  expect(await runWithRepeatedKills(sandbox, 'recover', 'apply', plan, '--yes')).toBe(0);
  expect(await rkv('recover', 'apply', plan, '--yes')).toMatchObject({ code: 0, stderr: '' });

  cluster = await sandbox.up([], cluster.name);
  expect(cluster.nodes.map(({ id }) => id)).toEqual([1]);
  client = await connectToCluster(cluster);
  expect(await findLostWrites(client, acknowledged)).toEqual([]);
  await expectRejoinRejected(sandbox, 2, old);

  for (const _ of [4, 5]) {
    expect(await rkv('node', 'add', ...name())).toMatchObject({ code: 0, stderr: '' });
  }
  const grown = async (): Promise<boolean> => {
    const status = await client.admin.status();
    return isCaughtUp(status) && status.shards.every(({ members }) => members.length === 3);
  };
  await waitFor('three replicas of each shard', grown, 120_000);
  expect(await findLostWrites(client, acknowledged)).toEqual([]);
});

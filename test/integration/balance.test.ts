/** Automatic balancing on real processes. */
import { writeFile } from 'node:fs/promises';
import { Redis } from 'ioredis';
import { afterEach, describe, expect, it } from 'vitest';
import type { BalanceStatus } from '../../src/api/balance.js';
import type { Client } from '../../src/client/client.js';
import { type LocalCluster, useSandbox, waitFor } from './support.js';
import {
  connectToCluster,
  findLostWrites,
  pause,
  replicaImbalance,
  startWriters,
} from './writers.js';

const sandbox = useSandbox('each');
let cluster: LocalCluster;
let client: Client;
afterEach(() => client?.close());

const balance = async (...args: string[]): Promise<BalanceStatus> =>
  (
    await sandbox.json<{ balance: BalanceStatus }>(
      ['balance', ...args, '--cluster', cluster.name],
      { timeoutMs: 120_000 },
    )
  ).balance;

describe('the balancer', () => {
  it('moves replicas to a new node under load without client errors', {
    tags: ['nightly'],
  }, async () => {
    sandbox.env.RKV_BALANCE_MS = '1000';
    cluster = await sandbox.up(['-n', '3', '--shards', '8']);
    client = await connectToCluster(cluster);
    const writers = startWriters(client, 16);
    await waitFor('some writes', () => writers.acknowledged.size > 500);
    expect(await cluster.rkv('node', 'add')).toMatchObject({ code: 0, stderr: '' });
    await waitFor(
      'replica counts within one of each other',
      async () => {
        const status = await client.admin.status();
        const settled = status.shards.every(({ members }) => members.length === 3);
        return status.nodes.length === 4 && settled && replicaImbalance(status) <= 1;
      },
      120_000,
    );
    await writers.stop();
    expect([...writers.errors]).toEqual([]);
    expect(await findLostWrites(client, writers.acknowledged)).toEqual([]);
  });

  it('moves the leaders to the node that a Redis client uses, and says why', {
    tags: ['nightly'],
  }, async () => {
    sandbox.env.RKV_BALANCE_MS = '500';
    cluster = await sandbox.up();
    client = await connectToCluster(cluster);
    // These follow the leaders, so they must not hold them on node 1.
    const writers = startWriters(client, 4);
    const redis = new Redis(`redis://${cluster.nodes[1]?.addresses.redis}`);
    let isRunning = true;
    const load = (async () => {
      // One request at a time can fall below 20 a second on a busy machine, which counts as idle.
      for (let i = 0; isRunning; i++)
        await Promise.all([
          pause(100),
          ...Array.from({ length: 50 }, () => redis.set(`k${i}`, 'v')),
        ]);
    })();
    try {
      await waitFor('node 2 to lead', async () =>
        (await client.admin.status()).shards.every(({ leader }) => leader === 2),
      );
      // The reason reflects the last second's rates, which drop while the leaders move.
      await waitFor('the reason to be reported', async () => {
        const { stdout } = await cluster.rkv('balance', '--dry-run', '-o', 'table');
        return /^ *2 +4 +[1-9][\d,]* +[1-9]\d* % +(receives most|saturated)/m.test(stdout);
      });
    } finally {
      isRunning = false;
      await Promise.all([load, writers.stop()]).finally(() => redis.disconnect());
    }
    expect([...writers.errors]).toEqual([]);
  });

  it('splits large shards and merges them back, keeping manual splits', {
    tags: ['nightly'],
  }, async () => {
    sandbox.env.RKV_BALANCE_MS = '500';
    const file = sandbox.path('merging.yaml');
    await writeFile(file, 'options:\n  splitBytes: 1MiB\n  mergeAfterMs: 2000\n');
    cluster = await sandbox.up(['-f', file, '--shards', '1']);
    client = await connectToCluster(cluster);
    expect(await cluster.rkv('shard', 'split', '--shard', '1')).toMatchObject({
      code: 0,
      stdout: '1 2\n',
    });
    const shards = async () => (await client.admin.status()).shards.map(({ id }) => id);
    const writers = startWriters(client, 8, { valueBytes: 5_000 });
    await waitFor('splits', async () => (await shards()).length >= 4, 120_000);
    await writers.stop();
    const keys = [...writers.acknowledged.keys()];
    const [gone, left] = [keys.slice(20), new Map([...writers.acknowledged].slice(0, 20))];
    for (let i = 0; i < gone.length; i += 500) await client.mdel(gone.slice(i, i + 500));
    await waitFor('merges', async () => (await shards()).join() === '1,2', 120_000);
    expect([...writers.errors]).toEqual([]);
    expect(await findLostWrites(client, left)).toEqual([]);
    await expect.poll(() => balance('--dry-run')).toMatchObject({ steps: [] });
  });

  it('only plans while paused, and runs on demand', { tags: ['nightly'] }, async () => {
    cluster = await sandbox.up(['-n', '4', '--shards', '4']);
    client = await connectToCluster(cluster);
    expect(await balance('pause')).toMatchObject({ paused: true });
    const [shard] = (await client.admin.status()).shards;
    const [from = 0] = shard?.members.map(({ node }) => node) ?? [];
    const to = [1, 2, 3, 4].find((id) => !shard?.members.some(({ node }) => node === id)) ?? 0;
    expect(
      await cluster.rkv('shard', 'move', '1', '--from', `${from}`, '--to', `${to}`),
    ).toMatchObject({
      code: 0,
    });
    const plan = await balance('--dry-run');
    expect(plan.paused).toBe(true);
    expect(plan.steps[0]).toMatchObject({ do: 'move', from: to, to: from });
    const imbalance = async () => replicaImbalance(await client.admin.status());
    await expect.poll(imbalance).toBe(2);

    const { steps, jobs } = await balance();
    expect(jobs).toEqual([]);
    expect(steps.some((step) => step.do === 'move')).toBe(true);
    await expect.poll(imbalance).toBeLessThanOrEqual(1);
    await expect.poll(() => balance('--dry-run')).toMatchObject({ steps: [] });
    expect(await balance('resume')).toMatchObject({ paused: false });
    expect((await cluster.rkv('balance', 'pause', '--dry-run')).code).toBe(2);
    expect((await cluster.rkv('balance', 'faster')).code).toBe(2);
  });
});

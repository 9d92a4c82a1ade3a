/**
 * Undoes a FLUSHALL at full size, while clients write on every node and the CLI and a node are killed.
 *
 * @module-tag nightly
 */
import { once } from 'node:events';
import { setTimeout } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { kill, useSandbox, waitFor } from './support.js';
import { spreadLeaders } from './writers.js';

const FIELDS = 1_000_000;
const KEYS = 50_000;
const BATCH = 1000;
const TIMEOUT_MS = 600_000;

const sandbox = useSandbox('each');
const batchFrom = (start: number) => Array.from({ length: BATCH }, (_, i) => start + i);

it('restores a million fields whole with a small heap, and loses no concurrent write', {
  timeout: TIMEOUT_MS,
}, async () => {
  const cluster = await sandbox.up();
  await spreadLeaders(cluster);
  const clients = cluster.nodes.map(({ addresses }) =>
    new Redis(`redis://${addresses.redis}`).on('error', () => undefined),
  );
  for (const client of clients) onTestFinished(() => client.disconnect());
  const redis = clients[0]!;
  for (let start = 0; start < FIELDS; start += BATCH)
    await redis.hset('large', ...batchFrom(start).flatMap((i) => [`field:${i}`, i]));
  for (let start = 0; start < KEYS; start += BATCH)
    await redis.mset(batchFrom(start).flatMap((i) => [`key:${i}`, 'old']));
  await redis.expire('large', 3600);
  const expiresAt = await redis.pexpiretime('large');
  const options = {
    env: { RKV_CLUSTER: cluster.name, NODE_OPTIONS: '--max-old-space-size=96' },
    timeoutMs: TIMEOUT_MS,
  };
  await sandbox.json(['backup', 'create', 'file'], options);
  await redis.flushall();

  let isRunning = true;
  const lengths = new Set<number>();
  const [attempted, acknowledged] = [new Set<number>(), new Set<number>()];
  const writers = clients.map(async (client) => {
    while (isRunning) {
      const i = Math.floor(Math.random() * KEYS);
      attempted.add(i);
      await Promise.allSettled([
        client.set(`key:${i}`, 'new').then(() => acknowledged.add(i)),
        client.hlen('large').then((length) => lengths.add(length)),
        setTimeout(20),
      ]);
    }
  });
  try {
    const restore = ['backup', 'restore-keys', 'file', '--existing', 'keep'];
    const cli = sandbox.start(restore, options);
    await waitFor(
      'a partial copy',
      async () => cli.exitCode !== null || (await redis.keys('rkv-import:*')).length > 0,
      TIMEOUT_MS,
    );
    expect(cli.exitCode, String(cli.stderr?.read())).toBeNull();
    cli.kill('SIGKILL');
    await once(cli, 'exit');
    kill(cluster.nodes[2]!.pid!);
    expect(await sandbox.json(restore, options)).toMatchObject({
      restore: { keys: { replaced: 0, resumed: expect.toSatisfy((keys) => keys > 0) } },
    });
  } finally {
    isRunning = false;
    await Promise.all(writers);
  }

  expect([...lengths.add(await redis.hlen('large'))]).toEqual([0, FIELDS]);
  expect(await redis.hget('large', 'field:654321')).toBe('654321');
  expect([await redis.dbsize(), await redis.pexpiretime('large')]).toEqual([KEYS + 1, expiresAt]);
  for (let start = 0; start < KEYS; start += BATCH) {
    const known = batchFrom(start).filter((i) => attempted.has(i) === acknowledged.has(i));
    expect(await redis.mget(known.map((i) => `key:${i}`))).toEqual(
      known.map((i) => (acknowledged.has(i) ? 'new' : 'old')),
    );
  }
});

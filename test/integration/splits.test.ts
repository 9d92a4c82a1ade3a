/** Shard splits under load. */
import { expect, it } from 'vitest';
import type { ClusterStatus } from '../../src/api/status.js';
import type { Client } from '../../src/client/client.js';
import type { ScanOptions } from '../../src/client/types.js';
import { RkvError } from '../../src/common/errors.js';
import { useSandbox, waitFor } from './support.js';
import { connectToCluster, findLostWrites, isCaughtUp, pause, startWriters } from './writers.js';

const sandbox = useSandbox('all');

const COUNTERS = Array.from({ length: 32 }, (_, i) => `count:${i}`);

/** Increments the counters until stopped, tracking the acknowledged count of each. */
function startCounting(client: Client) {
  const counted = new Map<string, number>(COUNTERS.map((key) => [key, 0]));
  const errors: string[] = [];
  let stopped = false;
  const count = async (key: string): Promise<void> => {
    while (!stopped) {
      try {
        await client.incr(key, 1, { timeoutMs: 10_000 });
        counted.set(key, (counted.get(key) ?? 0) + 1);
      } catch (error) {
        errors.push(error instanceof RkvError ? error.code : String(error));
      }
      await pause();
    }
  };
  const running = COUNTERS.map(count);
  return {
    counted,
    errors,
    async stop() {
      stopped = true;
      await Promise.all(running);
    },
  };
}

it('splits shards without errors, lost writes or duplicate increments', async () => {
  const { name, ...cluster } = await sandbox.up(['--nodes', '3']);
  const client = await connectToCluster({ name, ...cluster });
  await client.set('lasting', 'v', { ttlMs: 3_600_000 });
  const writers = startWriters(client, 8);
  const counting = startCounting(client);
  for (const shard of [4, 1, 2, 3, 4, 1]) {
    await sandbox.json([
      'shard',
      'split',
      '--shard',
      String(shard),
      '--cluster',
      name,
      '--timeout',
      '60s',
    ]);
  }
  await writers.stop();
  await counting.stop();
  expect([...writers.errors]).toEqual([]);
  expect(counting.errors).toEqual([]);
  expect(writers.acknowledged.size).toBeGreaterThan(100);
  expect(await findLostWrites(client, writers.acknowledged)).toEqual([]);
  for (const [key, times] of counting.counted) {
    expect((await client.get(key))?.value.toString(), key).toBe(String(times));
  }
  expect((await client.get('lasting'))?.expiresAt).not.toBeNull();
  const status = await waitFor('all shards to be healthy', async () => {
    const now = await sandbox.json<ClusterStatus>(['status', '--cluster', name]);
    return isCaughtUp(now) && now;
  });
  expect(status.shards).toHaveLength(10);
  const slots = status.shards.map(({ slots: [first, last] }) => last - first + 1);
  expect(slots.reduce((sum, count) => sum + count, 0)).toBe(16_384);
  const keysOf = async (options: ScanOptions): Promise<string[]> => {
    const keys: string[] = [];
    for await (const { items } of client.scan(options))
      keys.push(...items.map(({ key }) => `${key}`));
    return keys;
  };
  const sorted = await keysOf({ keysOnly: true });
  const unordered = await keysOf({ unordered: true, pageSize: 50 });
  expect(unordered).not.toEqual(sorted);
  expect(unordered.sort()).toEqual(sorted.sort());
  await client.close();
}, 300_000);

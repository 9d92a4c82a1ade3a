/** Mutual exclusion as a shell user sees it. */
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { connect } from '../../src/client/connect.js';
import { useSandbox, waitFor } from '../integration/support.js';
import { grpcEndpoints } from '../integration/writers.js';

const PROCESSES = 20;
const INCREMENTS = 3;
const KILLS = 3;
/** Any overlap during the sleep loses an update. */
const INCREMENT =
  'read n < counter; sleep 0.1; echo $((n + 1)) > counter; echo $RKV_FENCING_TOKEN >> tokens';

const sandbox = useSandbox('each');

it('20 processes increment a file under rkv lock while its leaders are killed', async () => {
  const cluster = await sandbox.up();
  const client = await connect({ endpoints: grpcEndpoints(cluster) });
  onTestFinished(() => client.close());
  writeFileSync(sandbox.path('counter'), '0\n');
  const readCounter = () => Number(readFileSync(sandbox.path('counter'), 'utf8'));
  const lock = ['lock', 'counter', '--cluster', cluster.name, '--ttl=30s', '--timeout=30s'];
  // The hash tag puts these in the same shard. Elections must neither revoke nor extend a lock.
  const renewed = await client.lock('{lock:counter}renewed', { ttlMs: 20_000 });
  const unrenewed = await client.lock('{lock:counter}unrenewed', { ttlMs: 3_600_000 });
  const stored = await client.get(unrenewed.condition.key);
  let increments = 0;
  let kills = 0;

  async function increment(): Promise<void> {
    for (let i = 0; i < INCREMENTS || kills < KILLS; i++) {
      const result = await sandbox.rkv([...lock, '--', 'sh', '-c', INCREMENT], {
        timeoutMs: 180_000,
      });
      expect(result).toMatchObject({ code: 0, stderr: '' });
      increments++;
    }
  }

  async function killLeaders(): Promise<void> {
    for (; kills < KILLS; kills++) {
      const before = increments;
      await waitFor('more increments', () => increments >= before + 3, 60_000);
      const leader = await waitFor("the lock's leader", async () => {
        const { shards } = await client.admin.status();
        return shards.find(({ id }) => id === client.shardOf('lock:counter'))?.leader ?? false;
      });
      for (const verb of ['kill', 'restart'])
        await sandbox.json(['cluster', verb, String(leader), '--name', cluster.name]);
    }
  }

  await Promise.all([killLeaders(), ...Array.from({ length: PROCESSES }, increment)]);
  expect(renewed.signal.reason).toBeUndefined();
  expect(await renewed.release()).toBe(true);
  expect(await client.get(unrenewed.condition.key)).toEqual(stored);
  expect(readCounter()).toBe(increments);
  const tokens = readFileSync(sandbox.path('tokens'), 'utf8').trim().split('\n').map(Number);
  expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
});

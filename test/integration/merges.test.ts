/** Shard merges under load. */
import { expect, it } from 'vitest';
import type { ClusterStatus } from '../../src/api/status.js';
import type { Client } from '../../src/client/client.js';
import { RkvError } from '../../src/common/errors.js';
import { useSandbox, waitFor } from './support.js';
import { connectToCluster, findLostWrites, isCaughtUp, pause, startWriters } from './writers.js';

const sandbox = useSandbox('each');

const waitUntilCaughtUp = ({ admin }: Client): Promise<ClusterStatus> =>
  waitFor('all shards to be healthy', async () => {
    const now = await admin.status();
    return isCaughtUp(now) && now;
  });

const idsOf = ({ shards }: ClusterStatus): readonly number[] => shards.map(({ id }) => id);

it('merges shards without errors, lost writes or duplicate increments', async () => {
  const { name, ...cluster } = await sandbox.up(['--nodes', '3']);
  const client = await connectToCluster({ name, ...cluster });
  const writers = startWriters(client, 8);
  const counted = { times: 0, errors: [] as string[], stopped: false };
  const counting = (async () => {
    while (!counted.stopped) {
      try {
        await client.incr('count', 1, { timeoutMs: 10_000 });
        counted.times++;
      } catch (error) {
        counted.errors.push(error instanceof RkvError ? error.code : String(error));
      }
      await pause();
    }
  })();
  const merge = (into: number, from: number) =>
    sandbox.rkv(['shard', 'merge', `${into}`, `${from}`, '--cluster', name, '--timeout', '60s']);
  expect(await merge(1, 3)).toMatchObject({ code: 7 });
  for (const [into, from] of [
    [1, 2],
    [4, 3],
    [1, 4],
  ] as const) {
    const { code, stdout } = await merge(into, from);
    expect({ code, stdout }).toEqual({
      code: 0,
      stdout: `shard ${from} merged into shard ${into}\n`,
    });
  }
  await sandbox.json(['shard', 'split', '--shard', '1', '--cluster', name, '--timeout', '60s']);
  await writers.stop();
  counted.stopped = true;
  await counting;
  expect([...writers.errors]).toEqual([]);
  expect(counted.errors).toEqual([]);
  expect(writers.acknowledged.size).toBeGreaterThan(100);
  expect(await findLostWrites(client, writers.acknowledged)).toEqual([]);
  expect((await client.get('count'))?.value.toString()).toBe(String(counted.times));
  expect(idsOf(await waitUntilCaughtUp(client))).toEqual([1, 5]);
  await client.close();
}, 300_000);

/** A node failure with 200 quiesced shards. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { Client } from '../../src/client/client.js';
import { type LocalCluster, useSandbox, waitFor } from '../integration/support.js';
import { connectToCluster } from '../integration/writers.js';

const SHARDS = 200;
const DEAD = 2;

const sandbox = useSandbox('each');
let cluster: LocalCluster;
let client: Client;
beforeEach(async () => {
  cluster = await sandbox.up(['-n', '4', '--shards', `${SHARDS}`]);
  client = await connectToCluster(cluster);
});
afterEach(() => client?.close());

it('elects new leaders for all shards and serializes membership changes', async () => {
  await sandbox.rkv(['cluster', 'kill', `${DEAD}`, '--name', cluster.name]);
  await waitFor('every shard to be led again', async () => {
    const { shards } = await client.admin.status();
    return shards.every(({ leader }) => leader !== null && leader !== DEAD);
  });
  expect(await client.admin.probe({ timeoutMs: 30_000 })).toHaveLength(SHARDS);

  const { shards } = await client.admin.status();
  const away = shards.find(({ members }) => members.every(({ node }) => node !== 4));
  const { id, members } = away ?? expect.fail('every shard is on node 4');
  expect(members.map(({ node }) => node)).toContain(DEAD);

  // A transfer to a dead node fails and leaves the current leader in place.
  expect((await cluster.rkv('shard', 'transfer', `${id}`, '--to', `${DEAD}`)).code).not.toBe(0);
  await client.admin.probe({ timeoutMs: 30_000 });

  // Two concurrent moves target the same node; the second conflicts.
  const moves = [DEAD, 3].map((from) =>
    cluster.rkv('shard', 'move', `${id}`, '--from', `${from}`, '--to', '4', '--timeout', '30s'),
  );
  const codes = (await Promise.all(moves)).map(({ code }) => code);
  expect(codes.sort()).toEqual([0, 7]);
  const now = (await client.admin.status()).shards.find((shard) => shard.id === id);
  expect(now?.members.map(({ role }) => role)).toEqual(['voter', 'voter', 'voter']);
  expect(now?.members.map(({ node }) => node)).toContain(4);
});

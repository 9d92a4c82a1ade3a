/** Nodes labeled `votes=no`. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { Client } from '../../src/client/client.js';
import { useSandbox, waitFor } from './support.js';
import { connectToCluster } from './writers.js';

const sandbox = useSandbox('each');
let client: Client;
beforeEach(() => {
  sandbox.env.RKV_BALANCE_MS = '1000';
});
afterEach(() => client?.close());

it('gives a non-voting node a learner of each shard and serves reads from it', async () => {
  const cluster = await sandbox.up(['-n', '3', '--shards', '2']);
  client = await connectToCluster(cluster);
  await client.set('k', 'v');
  const labels = ['--label', 'zone=far', '--label', 'votes=no'];
  const at = ['--cluster', cluster.name];
  expect(await sandbox.rkv(['node', 'add', ...labels, ...at])).toMatchObject({ code: 0 });
  await waitFor('a learner of each shard on node 4', async () => {
    const { shards, meta } = await client.admin.status();
    return [meta, ...shards].every(({ members }) =>
      members.some(
        ({ node, role, state }) => node === 4 && role === 'learner' && state === 'replicate',
      ),
    );
  });
  const { nodes } = await sandbox.cluster(cluster.name);
  const endpoint = nodes.find(({ id }) => id === 4)?.addresses.grpc ?? '';
  const read = ['get', 'k', '--read', 'stale', '--max-staleness', '5s', '--endpoints', endpoint];
  expect(await sandbox.rkv(read)).toMatchObject({ code: 0, stdout: 'v\n' });
  expect(await sandbox.rkv(['node', 'remove', '4', ...at])).toMatchObject({ code: 0, stderr: '' });
});

/** Adding and removing nodes under load. */
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import type { Client } from '../../src/client/client.js';
import { GRPC_ONLY, type LocalCluster, useSandbox, waitFor } from './support.js';
import { connectToCluster, findLostWrites, startWriters } from './writers.js';

const sandbox = useSandbox('each');
let cluster: LocalCluster;
let client: Client;
afterEach(() => client?.close());

/** Formats each group's nodes, with learners in parentheses. */
async function placements(): Promise<string[]> {
  const { shards, meta } = await client.admin.status();
  return [meta, ...shards].map(({ members }) =>
    members
      .map(({ node, role }) => (role === 'voter' ? `${node}` : `(${node})`))
      .sort()
      .join(' '),
  );
}

const waitForPlacement = (...expected: string[]) =>
  waitFor(
    `the replicas at ${expected.join(', ')}`,
    async () => [...new Set(await placements())].join() === expected.join(),
    120_000,
  );

describe('membership changes', () => {
  it('grows from one node to three and replaces the first without data loss', async () => {
    cluster = await sandbox.up(['-n', '1', '--shards', '2']);
    client = await connectToCluster(cluster);
    const writers = startWriters(client, 4);
    await waitFor('some writes', () => writers.acknowledged.size > 50);
    expect(await cluster.rkv('node', 'add')).toMatchObject({ code: 0, stderr: '' });
    expect(await cluster.rkv('node', 'add')).toMatchObject({ code: 0, stderr: '' });
    await waitForPlacement('1 2 3');
    expect((await cluster.rkv('node', 'drain', '1')).code).toBe(7);

    expect(await cluster.rkv('node', 'add')).toMatchObject({ code: 0, stderr: '' });
    const [first] = cluster.nodes;
    const removedDir = join(dirname(first?.log ?? ''), 'node-1');
    expect(existsSync(removedDir)).toBe(true);
    expect(await cluster.rkv('node', 'remove', '1')).toMatchObject({ code: 0, stderr: '' });
    expect(existsSync(removedDir)).toBe(false);
    await waitForPlacement('2 3 4');
    const atEnd = writers.acknowledged.size;
    await waitFor('more writes', () => writers.acknowledged.size > atEnd + 50);
    await writers.stop();
    expect(await findLostWrites(client, writers.acknowledged)).toEqual([]);
    expect((await cluster.rkv('node', 'remove', '1')).code).toBe(1);

    await sandbox.rkv(['cluster', 'down', '--name', cluster.name]);
    cluster = await sandbox.up([], cluster.name);
    expect(cluster.nodes.map(({ id, state }) => [id, state])).toEqual([
      [2, 'up'],
      [3, 'up'],
      [4, 'up'],
    ]);
    await client.close();
    client = await connectToCluster(cluster);
    expect(await findLostWrites(client, writers.acknowledged)).toEqual([]);
  });

  it('cleans up a local node that was removed through the API', { tags: ['nightly'] }, async () => {
    cluster = await sandbox.up(['-n', '2', '--shards', '1']);
    client = await connectToCluster(cluster);
    const drain = await client.admin.startJob({ kind: 'drain', node: 2 });
    await waitFor('the drain', async () => {
      return (await client.admin.watchJob(drain.id, 1_000)).state === 'done';
    });
    await client.admin.removeNode(2, { node: 1 });
    const status = async () =>
      (await sandbox.rkv(['cluster', 'status', '--name', cluster.name, '-o', 'json'])).stdout;
    await waitFor('its end', async () => (await status()).includes('was removed from cluster'));
    expect(await cluster.rkv('node', 'remove', '2')).toMatchObject({ code: 0, stderr: '' });
    expect(JSON.parse(await status()).nodes).toHaveLength(1);
    expect((await cluster.rkv('node', 'remove', '2')).code).toBe(1);
  });

  it('rejects the restart of a node that joined and was removed', {
    tags: ['nightly'],
  }, async () => {
    cluster = await sandbox.up(['-n', '1', '--shards', '1']);
    client = await connectToCluster(cluster);
    const listen = ['--listen-grpc', '127.0.0.1:0', '--listen-peer', '127.0.0.1:0', ...GRPC_ONLY];
    const peer = cluster.nodes[0]?.addresses.peer ?? '';
    const args = ['serve', '--data-dir', sandbox.path('two'), '--join', peer, ...listen];
    const node = sandbox.start(args);
    const ended = once(node, 'exit');
    await waitFor('the node to be a member', async () => {
      const { nodes } = await client.admin.status();
      return nodes.some(({ id, state }) => id === 2 && state === 'up');
    });
    expect(await cluster.rkv('node', 'remove', '2')).toMatchObject({ code: 0, stderr: '' });
    expect(await ended).toEqual([7, null]);
    const again = await sandbox.rkv(args);
    expect(again.code).toBe(7);
    expect(again.stderr).toContain('node 2, which was removed from its cluster');
  });
});

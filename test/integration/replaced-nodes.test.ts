/**
 * Long-running clients outlive all the nodes that they knew when they connected.
 *
 * @module-tag nightly
 */
import { expect, it } from 'vitest';
import { connect } from '../../src/client/connect.js';
import { REDIS_SERVER, RedisServer } from '../redis/differential/server.js';
import { RespClient } from '../redis/support/resp-client.js';
import { type LocalCluster, useSandbox } from './support.js';

const sandbox = useSandbox('each');

/** Starts a command, and returns a function that waits for a text in its output. */
function start(...args: string[]) {
  const { stdout, stderr } = sandbox.start(args);
  let output = '';
  for (const stream of [stdout!, stderr!])
    stream.on('data', (bytes) => {
      output += bytes;
    });
  return (text: string) => expect.poll(() => output, { timeout: 30_000 }).toContain(text);
}

async function replaceAllNodes(cluster: LocalCluster): Promise<void> {
  for (const { id } of cluster.nodes) {
    expect(await cluster.rkv('node', 'add')).toMatchObject({ code: 0 });
    expect(await cluster.rkv('node', 'remove', `${id}`)).toMatchObject({ code: 0 });
  }
  // The first node could still announce node 4, so that one must go too.
  expect(await cluster.rkv('cluster', 'kill', '4')).toMatchObject({ code: 0 });
}

it('keeps watches, locks and idle clients working, and reports when no node is left', async ({
  onTestFinished,
}) => {
  const cluster = await sandbox.up(['--shards', '1']);
  const endpoint = cluster.nodes[0]!.addresses.grpc!;
  const outages: string[] = [];
  const open = async () => {
    const client = await connect({
      endpoints: [endpoint],
      onUnreachable: ({ code }) => outages.push(code),
    });
    onTestFinished(() => client.close());
    return client;
  };
  const [idle, holder] = [await open(), await open()];
  const lock = await holder.lock('job', { ttlMs: 30_000 });
  const lockPrints = start('lock', 'job', '--endpoints', endpoint, '--', 'echo', 'my turn');
  const watchPrints = start('watch', 'k', '--progress', '-o', 'json', '--endpoints', endpoint);
  await watchPrints('created');

  await replaceAllNodes(cluster);
  await idle.set('k', 'after', { timeoutMs: 20_000 });
  await watchPrints('after');
  expect(await lock.release()).toBe(true);
  await lockPrints('my turn');
  expect(outages).toEqual([]);

  await sandbox.rkv(['cluster', 'down', '--name', cluster.name]);
  await watchPrints('cannot reach any node');
  await expect.poll(() => outages).toEqual(['UNREACHABLE', 'UNREACHABLE']);
});

it.skipIf(!REDIS_SERVER)(
  'keeps an idle importer following',
  { tags: ['nightly'] },
  async ({ onTestFinished }) => {
    const source = await RedisServer.start(['--repl-diskless-sync-delay', '0']);
    onTestFinished(() => source.stop());
    const address = `127.0.0.1:${source.port}`;
    const cluster = await sandbox.up(['--shards', '1']);
    const flags = [
      '--from',
      `redis://${address}`,
      '--endpoints',
      cluster.nodes[0]!.addresses.grpc!,
    ];
    const importerPrints = start('migrate', 'follow', '--json', ...flags);
    await importerPrints('"phase":"following"');

    await replaceAllNodes(cluster);
    const redis = await RespClient.connect(address);
    await redis.call('SET', 'k', 'after').finally(() => redis.close());
    await expect.poll(async () => (await cluster.rkv('get', 'k')).stdout).toContain('after');
    await sandbox.rkv(['cluster', 'down', '--name', cluster.name]);
    await importerPrints('{"warning":{"code":"UNREACHABLE"');
  },
);

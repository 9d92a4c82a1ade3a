/**
 * On a full disk, a node rejects growth, keeps serving, and recovers when space is freed. These
 * tests need permission to mount a tmpfs.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import type { Client } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { RespClient } from '../redis/support/resp-client.js';
import { GRPC_ONLY, useSandbox, waitFor } from './support.js';
import { MIB, Volume } from './volumes.js';
import { connectToCluster } from './writers.js';

const sandbox = useSandbox('each');
let volume: Volume;
let disk: string;
beforeEach(async (test) => {
  volume = await Volume.mount(test, sandbox.path('disk'), 'tmpfs', 512);
  disk = volume.dir;
});
afterEach(() => volume?.unmount());

async function serve(reserveMib = 64) {
  const child = sandbox.start([
    ...['serve', '--data-dir', join(disk, 'data')],
    ...['--listen-grpc', '127.0.0.1:0', '--listen-peer', '127.0.0.1:0', ...GRPC_ONLY],
    ...['--disk-reserve-bytes', `${reserveMib}MiB`],
  ]);
  const output: Buffer[] = [];
  for (const stream of [child.stdout, child.stderr]) {
    stream?.on('data', (bytes: Buffer) => output.push(bytes));
  }
  const ended = once(child, 'close').then(([code]) => code as number | null);
  const grpc = await new Promise<string>((resolve, reject) => {
    child.on('message', (message: { addresses?: { grpc: string } }) => {
      if (message.addresses) resolve(message.addresses.grpc);
    });
    ended.then((code) => reject(new Error(`serve exited ${code}: ${Buffer.concat(output)}`)));
  });
  const client = await connect({ endpoints: [grpc], timeoutMs: 5_000 });
  return { child, grpc, client, ended, output: () => Buffer.concat(output).toString() };
}

const trySet = (client: Client): Promise<string> =>
  client.set('new', 'value').then(
    () => 'OK',
    (error: { code?: string }) => error.code ?? String(error),
  );
const setReturns = (client: Client, code: string) => async (): Promise<boolean> => {
  const reply = await trySet(client);
  // Throw so that a timeout reports the last result.
  if (reply !== code) throw new Error(`it answers ${reply}`);
  return true;
};
const waitUntilFull = (client: Client) =>
  waitFor('growth to be refused', setReturns(client, 'FULL'));
const waitUntilWritable = (client: Client) =>
  waitFor('growth to be taken', setReturns(client, 'OK'));

it('accepts writes again after keys are deleted', { tags: ['nightly'] }, async () => {
  const reserveMib = 128;
  const node = await serve(reserveMib);
  const keys = Array.from({ length: 80 }, (_, i) => `{one}:${i}`);
  for (const key of keys) await node.client.set(key, randomBytes(MIB));
  await waitFor('growth to be refused', async () => {
    // Refill on each attempt, because WAL compaction frees space.
    await volume.fillUntil((reserveMib - 4) * MIB);
    return (await trySet(node.client)) === 'FULL';
  });
  // Less than half of the data, but enough to clear the reserve even after a new WAL segment.
  await node.client.mdel(keys.slice(0, 39));
  await waitUntilWritable(node.client);
  expect((await node.client.get('{one}:60'))?.value.length).toBe(MIB);
  await node.client.close();
  node.child.kill('SIGTERM');
  expect(await node.ended).toBe(0);
});

it('serves reads and deletes below the reserve, and recovers automatically', {
  timeout: 90_000,
}, async () => {
  let node = await serve();
  for (let i = 0; i < 20; i++) await node.client.set(`k${i}`, 'x'.repeat(10_000));
  // In one shard, so that deleting them takes a single log entry.
  const many = Array.from({ length: 2_000 }, (_, i) => `{many}:${i}`);
  const others = many.map((key) => `${key}:other`);
  await node.client.mset([...many, ...others].map((key) => [key, 'x']));
  await volume.fillUntil(40 * MIB);
  await waitUntilFull(node.client);
  const result = await sandbox.rkv(['set', 'a', 'b', '--endpoints', node.grpc, '--timeout', '1s']);
  expect([result.code, result.stdout], result.stderr).toEqual([5, '']);
  expect(result.stderr).toMatch(/disk|space/);
  expect((await node.client.get('k3'))?.value.length).toBe(10_000);
  expect(await node.client.del('k4')).toBe(true);
  expect(await node.client.get('k4')).toBeNull();
  await volume.removeFiller();
  await waitUntilWritable(node.client);

  // With no space at all, the node deletes its ballast file in order to store the deletes.
  const ballast = join(disk, 'data/ballast');
  await waitFor('the ballast', async () => (await stat(ballast)).size >= 40 * MIB);
  await volume.fillUntil(0);
  expect(await node.client.mdel(many)).toBe(many.length);
  await waitFor('the ballast to be deleted', () => node.output().includes('deleted the ballast'));
  expect(await trySet(node.client)).toBe('FULL');

  // If another program takes that space too, the store fails. The WAL is preallocated, and loses nothing.
  await volume.fillUntil(0);
  const possibleCounts = await node.client.mdel(others).then(
    () => [0],
    () => [0, others.length],
  );
  expect(await node.ended, node.output()).toBe(5);
  await node.client.close();
  await volume.removeFiller();
  node = await serve();
  expect((await node.client.get('k6'))?.value.length).toBe(10_000);
  expect(await node.client.get('k4')).toBeNull();
  expect((await node.client.get('new'))?.value.toString()).toBe('value');
  expect(await node.client.exists(many)).toBe(0);
  expect(possibleCounts).toContain(await node.client.exists(others));
  await waitUntilWritable(node.client);
  await node.client.close();
  node.child.kill('SIGTERM');
  expect(await node.ended).toBe(0);
});

it('starts on a disk filled by an interrupted compaction', async () => {
  let node = await serve();
  await node.client.set('k', 'value');
  await node.client.close();
  node.child.kill('SIGKILL');
  await node.ended;
  // Simulate a node that used up its ballast and crashed during compaction.
  await rm(join(disk, 'data/ballast'), { force: true });
  await volume.fillUntil(0);
  const leftover = join(disk, 'data/db/000999.ldb');
  await rename(volume.filler, leftover);
  node = await serve();
  expect((await node.client.get('k'))?.value.toString()).toBe('value');
  await waitUntilWritable(node.client);
  await expect(stat(leftover)).rejects.toThrow('ENOENT');
  await node.client.close();
  node.child.kill('SIGTERM');
  expect(await node.ended).toBe(0);
});

it('restarts a cluster on a nearly full disk and names the affected nodes', {
  tags: ['nightly'],
  timeout: 90_000,
}, async () => {
  const { name, nodes } = await sandbox.up(['--data-dir', disk]);
  const rkv = (...args: string[]) => sandbox.rkv([...args, '--cluster', name]);
  const allNodesWarning =
    /^warning: disk nearly full: node 1 \([\d.]+ MiB free\), node 2 .*, node 3 .*; writes that add data are rejected.*\n(dashboard: .*\n)?$/;
  expect(await rkv('set', 'k', 'v')).toMatchObject({ code: 0 });
  expect(await rkv('set', 'lock', 'v')).toMatchObject({ code: 0 });
  await volume.fillUntil(140 * MIB);
  const full = await waitFor('growth to be refused', async () => {
    const result = await rkv('set', 'new', 'v');
    return result.code === 5 && result;
  });
  expect(full.stderr).toMatch(/disk space of node [123] is below/);
  const redis = await RespClient.connect(nodes[0]!.addresses.redis!);
  const scripts = ["'set', 'more', 'v'", "'del', 'lock'", "'set', 'lock', 'v'", "'get', 'k'"];
  const replies = await redis
    .pipeline(scripts.map((call) => ['EVAL', `return redis.call(${call})`, '0']))
    .finally(() => redis.close());
  const refused = expect.stringMatching(/^-OOM/);
  expect(replies).toEqual([refused, 1, refused, 'v']);
  expect(await rkv('cluster', 'down')).toMatchObject({ code: 0 });

  expect(await rkv('cluster', 'up', '-d', '--data-dir', disk)).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(allNodesWarning),
  });
  for (const args of [['restart', '2'], ['wait']]) {
    expect(await rkv('cluster', ...args)).toMatchObject({
      code: 0,
      stderr: expect.stringMatching(allNodesWarning),
    });
  }
  expect(await rkv('health')).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^degraded: disk nearly full: node 1 /),
  });
  expect(await rkv('get', 'k')).toMatchObject({ code: 0, stdout: 'v\n' });
  expect(await rkv('del', 'k')).toMatchObject({ code: 0, stdout: '1\n' });
  expect(await rkv('cluster', 'down')).toMatchObject({ code: 0 });
});

it('delays a move until the target has enough space', {
  tags: ['nightly'],
  timeout: 90_000,
}, async () => {
  Object.assign(sandbox.env, { RKV_DISK_RESERVE_BYTES: '64MiB' });
  const file = sandbox.path('cluster.yaml');
  const dirs = [sandbox.path('roomy'), join(disk, 'data')];
  const nodes = dirs.map((dataDir, i) => ({ id: i + 1, dataDir }));
  await writeFile(file, JSON.stringify({ nodes, replicas: 1 }));
  const cluster = await sandbox.up(['-f', file, '--shards', '1']);
  const on = ['--cluster', cluster.name];
  const client = await connectToCluster(cluster);
  onTestFinished(() => client.close());
  const { shards } = await client.admin.status();
  // The shard may have started on the small disk.
  const move = (from: number, to: number, ...more: string[]) =>
    sandbox.rkv(['shard', 'move', '1', '--from', `${from}`, '--to', `${to}`, ...on, ...more]);
  if (shards[0]?.leader === 2) expect(await move(2, 1)).toMatchObject({ code: 0 });
  for (let i = 0; i < 60; i++) await client.set(`{one}:${i}`, randomBytes(MIB));
  await volume.fillUntil(50 * MIB);
  expect(await move(1, 2, '--no-wait')).toMatchObject({ code: 0 });
  const log = cluster.nodes[1]?.log ?? expect.fail('no node 2');
  await waitFor('the snapshot to be refused', async () =>
    (await readFile(log, 'utf8')).includes('not enough disk space'),
  );
  expect(await volume.freeBytes()).toBeGreaterThan(40 * MIB);
  await volume.removeFiller();
  await waitFor('the shard to move', async () => {
    const status = await client.admin.status();
    return status.shards[0]?.members.map(({ node }) => node).join() === '2';
  });
  expect(await sandbox.rkv(['cluster', 'down', ...on])).toMatchObject({ code: 0 });
});

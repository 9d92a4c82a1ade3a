/**
 * A disk that runs full is no failure (DESIGN section 5): growth is refused, all else goes on, and
 * room that comes back is used unaided. Needs a file system of its own: root, and a kernel that
 * lets it mount one; it is skipped with that reason elsewhere.
 */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, open, readFile, rename, rm, stat, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { Client } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import type { ClusterStatus } from '../../src/common/status.js';
import { NO_REDIS, useSandbox, waitFor } from './support.js';
import { clientOf } from './writers.js';

const run = promisify(execFile);
const MIB = 1024 * 1024;
const DISK_MIB = 512;

const sandbox = useSandbox('each');
let disk: string;
let refused: string | null = null;
beforeEach(async () => {
  disk = sandbox.path('disk');
  await mkdir(disk);
  refused = await run('mount', ['-t', 'tmpfs', '-o', `size=${DISK_MIB}m`, 'tmpfs', disk]).then(
    () => null,
    (error: Error) => `no file system could be mounted: ${error.message.trim()}`,
  );
});
afterEach(async () => {
  if (refused === null) await run('umount', ['-l', disk]);
});

/** Takes room until this much is left; fills to the last byte for 0. */
async function fillUntil(freeBytes: number): Promise<void> {
  const file = await open(join(disk, 'filler'), 'a');
  const piece = Buffer.alloc(MIB / 4);
  try {
    for (;;) {
      const { bavail, bsize } = await statfs(disk);
      const room = bavail * bsize - freeBytes;
      if (room <= 0) return;
      await file.appendFile(piece.subarray(0, Math.min(room, piece.length)));
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
  } finally {
    await file.close();
  }
}
const makeRoom = () => rm(join(disk, 'filler'));

async function serve(reserveMib = 64) {
  const child = sandbox.start([
    ...['serve', '--data-dir', join(disk, 'data')],
    ...['--listen-grpc', '127.0.0.1:0', '--listen-peer', '127.0.0.1:0', ...NO_REDIS],
    ...['--disk-reserve-bytes', `${reserveMib}MiB`, '--ballast-bytes', '16MiB'],
  ]);
  const said: Buffer[] = [];
  for (const stream of [child.stdout, child.stderr]) {
    stream?.on('data', (bytes: Buffer) => said.push(bytes));
  }
  const ended = once(child, 'close').then(([code]) => code as number | null);
  const grpc = await new Promise<string>((resolve, reject) => {
    child.on('message', (message: { addresses?: { grpc: string } }) => {
      if (message.addresses) resolve(message.addresses.grpc);
    });
    ended.then((code) => reject(new Error(`serve exited ${code}: ${Buffer.concat(said)}`)));
  });
  const client = await connect({ endpoints: [grpc], timeoutMs: 5_000 });
  return { child, grpc, client, ended, said: () => Buffer.concat(said).toString() };
}

const codeOfSet = (client: Client): Promise<string> =>
  client.set('new', 'value').then(
    () => 'OK',
    (error: { code?: string }) => error.code ?? String(error),
  );
const answersSet = (client: Client, code: string) => async (): Promise<boolean> => {
  const answer = await codeOfSet(client);
  // A wait in vain reports it.
  if (answer !== code) throw new Error(`it answers ${answer}`);
  return true;
};
const refusesGrowth = (client: Client) =>
  waitFor('growth to be refused', answersSet(client, 'FULL'));
const takesGrowth = (client: Client) => waitFor('growth to be taken', answersSet(client, 'OK'));

it('takes growth again when enough keys were deleted', async (test) => {
  if (refused !== null) return test.skip(refused);
  const reserveMib = 128;
  const node = await serve(reserveMib);
  const keys = Array.from({ length: 80 }, (_, i) => `{one}:${i}`);
  for (const [i, key] of keys.entries()) await node.client.set(key, Buffer.alloc(MIB, i));
  await waitFor('growth to be refused', async () => {
    // The log lets go of what the store has by now: once more.
    await fillUntil((reserveMib - 20) * MIB);
    return (await codeOfSet(node.client)) === 'FULL';
  });
  // Less than half of what it holds, and enough to come well above the reserve, also when the log
  // has just made room for another segment.
  await node.client.mdel(keys.slice(0, 39));
  await takesGrowth(node.client);
  expect((await node.client.get('{one}:60'))?.value.length).toBe(MIB);
  await node.client.close();
  node.child.kill('SIGTERM');
  expect(await node.ended).toBe(0);
});

it('refuses growth below the reserve, reads and deletes on, comes back unaided', {
  timeout: 40_000,
}, async (test) => {
  if (refused !== null) return test.skip(refused);
  let node = await serve();
  for (let i = 0; i < 20; i++) await node.client.set(`k${i}`, 'x'.repeat(10_000));
  const many = Array.from({ length: 2_000 }, (_, i) => `many:${i}`);
  await node.client.mset(many.map((key) => [key, 'x']));
  await fillUntil(40 * MIB);
  await refusesGrowth(node.client);
  const told = await sandbox.rkv(['set', 'a', 'b', '--endpoints', node.grpc, '--timeout', '1s']);
  expect([told.code, told.stdout], told.stderr).toEqual([5, '']);
  expect(told.stderr).toMatch(/disk|space/);
  expect((await node.client.get('k3'))?.value.length).toBe(10_000);
  expect(await node.client.del('k4')).toBe(true);
  expect(await node.client.get('k4')).toBeNull();
  await makeRoom();
  await takesGrowth(node.client);

  // To the last byte: the log has room made ahead, the store ends the process with 5.
  await fillUntil(0);
  await node.client.mdel(many);
  expect(await node.ended, node.said()).toBe(5);
  await node.client.close();
  // The ballast is what the next start works with.
  node = await serve();
  expect((await node.client.get('k6'))?.value.length).toBe(10_000);
  expect(await node.client.exists(many)).toBe(0);
  expect(await codeOfSet(node.client)).toBe('FULL');
  await makeRoom();
  await takesGrowth(node.client);
  await node.client.close();
  node.child.kill('SIGTERM');
  expect(await node.ended).toBe(0);
});

it('starts on a disk that a merge of tables has filled to the last byte', async (test) => {
  if (refused !== null) return test.skip(refused);
  let node = await serve();
  await node.client.set('k', 'value');
  await node.client.close();
  node.child.kill('SIGKILL');
  await node.ended;
  // As the node has left it that used the ballast up, and ended while it tidied the store.
  await rm(join(disk, 'data/ballast'));
  await fillUntil(0);
  const leftover = join(disk, 'data/db/000999.ldb');
  await rename(join(disk, 'filler'), leftover);
  node = await serve();
  expect((await node.client.get('k'))?.value.toString()).toBe('value');
  await takesGrowth(node.client);
  await expect(stat(leftover)).rejects.toThrow('ENOENT');
  await node.client.close();
  node.child.kill('SIGTERM');
  expect(await node.ended).toBe(0);
});

it('a cluster on a nearly full disk starts again, and says which nodes take no more data', {
  timeout: 90_000,
}, async (test) => {
  if (refused !== null) return test.skip(refused);
  Object.assign(sandbox.env, { RKV_DISK_RESERVE_BYTES: '128MiB', RKV_BALLAST_BYTES: '4MiB' });
  const { name } = await sandbox.up(['--data-dir', disk]);
  const rkv = (...words: string[]) => sandbox.rkv([...words, '--cluster', name]);
  const tellsOfAll = /^disk nearly full: node 1 \([\d.]+ MiB free\), node 2 .*, node 3 .*\n$/;
  expect(await rkv('set', 'k', 'v')).toMatchObject({ code: 0 });
  // The ballast comes back to the disk: less than the reserve must be free with it, too.
  await fillUntil(100 * MIB);
  const full = await waitFor('growth to be refused', async () => {
    const ran = await rkv('set', 'new', 'v');
    return ran.code === 5 && ran;
  });
  expect(full.stderr).toMatch(/disk space of node [123] is below/);
  expect(await rkv('cluster', 'down')).toMatchObject({ code: 0 });

  expect(await rkv('cluster', 'up', '-d', '--data-dir', disk)).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(tellsOfAll),
  });
  for (const words of [['restart', '2'], ['wait']]) {
    expect(await rkv('cluster', ...words)).toMatchObject({
      code: 0,
      stderr: expect.stringMatching(tellsOfAll),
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

it('a shard that does not fit is not taken, and comes when there is room', {
  timeout: 90_000,
}, async (test) => {
  if (refused !== null) return test.skip(refused);
  Object.assign(sandbox.env, { RKV_DISK_RESERVE_BYTES: '64MiB', RKV_BALLAST_BYTES: '16MiB' });
  const file = sandbox.path('cluster.yaml');
  const dirs = [sandbox.path('roomy'), join(disk, 'data')];
  const nodes = dirs.map((dataDir, i) => ({ id: i + 1, dataDir }));
  await writeFile(file, JSON.stringify({ nodes, shards: 1, replicas: 1 }));
  const cluster = await sandbox.up(['-f', file]);
  const on = ['--cluster', cluster.name];
  const { shards } = await sandbox.json<ClusterStatus>(['status', ...on]);
  // The small disk may have it from the start.
  const move = (from: number, to: number, ...more: string[]) =>
    sandbox.rkv(['shard', 'move', '1', '--from', `${from}`, '--to', `${to}`, ...on, ...more]);
  if (shards[0]?.leader === 2) expect(await move(2, 1)).toMatchObject({ code: 0 });
  const client = await clientOf(cluster);
  for (let i = 0; i < 60; i++) await client.set(`{one}:${i}`, randomBytes(MIB));
  await client.close();
  await fillUntil(50 * MIB);
  expect(await move(1, 2, '--no-wait')).toMatchObject({ code: 0 });
  const log = cluster.nodes[1]?.log ?? expect.fail('no node 2');
  await waitFor('the snapshot to be refused', async () =>
    (await readFile(log, 'utf8')).includes('not enough disk space'),
  );
  const { bavail, bsize } = await statfs(disk);
  expect(bavail * bsize).toBeGreaterThan(40 * MIB);
  await makeRoom();
  await waitFor('the shard to move', async () => {
    const status = await sandbox.json<ClusterStatus>(['status', ...on]);
    return status.shards[0]?.members.map(({ node }) => node).join() === '2';
  });
  expect(await sandbox.rkv(['cluster', 'down', ...on])).toMatchObject({ code: 0 });
});

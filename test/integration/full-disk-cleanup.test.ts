/** What an operator does about a full disk must not end a node. These tests use the default reserve. */
import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterEach, expect, it, type TestContext } from 'vitest';
import { type LocalCluster, useSandbox, waitFor } from './support.js';
import { type FileSystem, Volume } from './volumes.js';

const VOLUME_MIB = 800;
const VALUE_BYTES = 16 * 1024;
const CONCURRENCY = 64;
const RETRY_DEADLINE_MS = 120_000;

type Call = readonly [name: string, ...args: (string | number | Buffer)[]];

const sandbox = useSandbox('each');
const volumes: Volume[] = [];
const clients: Redis[] = [];
afterEach(async () => {
  for (const client of clients.splice(0)) client.disconnect();
  for (const volume of volumes.splice(0)) await volume.unmount();
});

/** Starts a cluster in which each node has its own volume, and connects to every node. */
async function start(test: TestContext, type: FileSystem, nodeCount: number) {
  for (let id = 1; id <= nodeCount; id++)
    volumes.push(await Volume.mount(test, sandbox.path(`disk-${id}`), type, VOLUME_MIB));
  const nodes = volumes.map(({ dir }, i) => ({ id: i + 1, dataDir: join(dir, 'data') }));
  const file = sandbox.path('cluster.yaml');
  await writeFile(file, JSON.stringify({ nodes }));
  const cluster = await sandbox.up(['-f', file, '--shards', nodeCount === 1 ? '1' : '4']);
  for (const { addresses } of cluster.nodes) {
    const client = new Redis(`redis://${addresses.redis}`, { maxRetriesPerRequest: null });
    clients.push(client.on('error', () => undefined));
  }
  return cluster;
}

const send = (i: number, [name, ...args]: Call) => clients[i % clients.length]!.call(name, ...args);
const concurrently = (work: () => Promise<void>) =>
  Promise.all(Array.from({ length: CONCURRENCY }, work));

/** Writes incompressible values until the disk stays full. Returns the numbers of those it took. */
async function fill(toCall: (i: number, value: Buffer) => Call): Promise<number[]> {
  const written: number[] = [];
  let next = 0;
  // The WAL shrinks once space is low, which makes room for more.
  for (let before = -1; written.length > before;) {
    before = written.length;
    await concurrently(async () => {
      for (;;) {
        const i = next++;
        const reply = await send(i, toCall(i, randomBytes(VALUE_BYTES))).catch(String);
        if (String(reply).includes('OOM')) return;
        if (reply === 'OK' || reply === 1) written.push(i);
      }
    });
  }
  return written;
}

/** Sends a command for every item, and repeats it after an error. */
async function forAll(items: readonly number[], toCall: (i: number) => Call): Promise<void> {
  const queue = [...items];
  await concurrently(async () => {
    for (let i = queue.pop(); i !== undefined; i = queue.pop()) {
      const [item, call] = [i, toCall(i)];
      await waitFor(call[0], () => send(item, call).then(() => true), RETRY_DEADLINE_MS);
    }
  });
}

async function expectNoExit({ name }: LocalCluster): Promise<void> {
  for (const node of (await sandbox.cluster(name)).nodes)
    expect(node, `node ${node.id}`).toMatchObject({ state: 'up', restarts: 0 });
}

const waitUntilWritable = () =>
  waitFor('writes to resume', () => send(0, ['set', 'new', 'value']), RETRY_DEADLINE_MS);

for (const [type, nodeCount] of [
  ['tmpfs', 1],
  ['ext4', 1],
  ['tmpfs', 3],
  ['ext4', 3],
] as const) {
  const options = { tags: ['nightly'], timeout: 600_000 };

  it(
    `sets a TTL on every key, and recovers from zero: ${nodeCount} × ${type}`,
    options,
    async (test) => {
      const cluster = await start(test, type, nodeCount);
      const keys = await fill((i, value) => ['set', `key:${i}`, value]);
      await forAll(keys, (i) => ['expire', `key:${i}`, 86_400]);
      await expectNoExit(cluster);
      const ttls = await Promise.all(keys.map((i) => send(i, ['ttl', `key:${i}`])));
      expect(ttls.filter((ttl) => Number(ttl) <= 0)).toEqual([]);

      expect(await cluster.rkv('cluster', 'down')).toMatchObject({ code: 0 });
      for (const volume of volumes) await volume.fillUntil(0);
      await sandbox.up([], cluster.name);
      expect(await send(0, ['strlen', `key:${keys[0]}`])).toBe(VALUE_BYTES);
      // The other file stays, so the deletes alone must make the room.
      await forAll(keys.slice(100), (i) => ['del', `key:${i}`]);
      await waitUntilWritable();
      await expectNoExit(cluster);
    },
  );
}

it('survives every other command that rewrites values', {
  tags: ['nightly'],
  timeout: 600_000,
}, async (test) => {
  const cluster = await start(test, 'tmpfs', 1);
  const keys = await fill((i, value) => ['set', `key:${i}`, value]);
  await forAll(keys, (i) => ['getex', `key:${i}`, 'ex', 86_400]);
  await forAll(keys, (i) => ['persist', `key:${i}`]);
  await forAll(keys, (i) => ['eval', "return redis.call('expire', KEYS[1], 900)", 1, `key:${i}`]);
  await forAll(keys, (i) => ['rename', `key:${i}`, `renamed:${i}`]);
  await forAll(keys, (i) => ['move', `renamed:${i}`, 1]);
  await expectNoExit(cluster);
  expect(await send(0, ['info', 'keyspace'])).toContain(`db1:keys=${keys.length},`);
});

it('sets a TTL on every field of a large hash', {
  tags: ['nightly'],
  timeout: 600_000,
}, async (test) => {
  const cluster = await start(test, 'tmpfs', 1);
  const fields = await fill((i, value) => ['hset', 'hash', `field:${i}`, value]);
  // Compactions would otherwise often lift the disk above the reserve again.
  await writeFile(join(volumes[0]!.dir, 'other'), Buffer.alloc(64 * 1024 * 1024, 1));
  await forAll(fields, (i) => ['hexpire', 'hash', 86_400, 'fields', 1, `field:${i}`]);
  await expectNoExit(cluster);
  const ttls = await Promise.all(
    fields.map((i) => send(i, ['httl', 'hash', 'fields', 1, `field:${i}`])),
  );
  expect(ttls.flat().filter((ttl) => Number(ttl) <= 0)).toEqual([]);
});

it('refuses to copy a large collection, but removes from it', {
  tags: ['nightly'],
  timeout: 600_000,
}, async (test) => {
  const cluster = await start(test, 'tmpfs', 1);
  const fields = await fill((i, value) => ['hset', 'hash', `field:${i}`, value]);
  await expect(send(0, ['rename', 'hash', 'other'])).rejects.toThrow(
    /^OOM the write needs \d+ MiB/,
  );
  await forAll(
    fields.filter((i) => i % 2 === 0),
    (i) => ['hdel', 'hash', `field:${i}`],
  );
  await waitUntilWritable();
  await expectNoExit(cluster);
});

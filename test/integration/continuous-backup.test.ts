/** Runs `rkv backup follow` against real clusters. */
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import type { JobRequest } from '../../src/api/jobs.js';
import { connect } from '../../src/client/connect.js';
import { portsForNode } from '../../src/launcher/ports.js';
import { decodeChunk } from '../../src/rpc/codec/backup-chunk.js';
import { openMemoryStore } from '../../src/storage/engine/memory-store.js';
import { Archive } from '../../src/tools/archive/archive.js';
import { findPoint } from '../../src/tools/archive/find-point.js';
import { listArchive } from '../../src/tools/archive/listing.js';
import { openDestination } from '../../src/tools/archive/open-destination.js';
import { readChanges } from '../../src/tools/archive/point-changes.js';
import { loadFullBackup } from '../../src/tools/archive/write-point.js';
import { kill, type LocalCluster, PROJECT, useSandbox, waitFor } from './support.js';
import { spreadLeaders } from './writers.js';

const sandbox = useSandbox('each');
const ACCOUNTS = Array.from({ length: 24 }, (_, i) => `account:${i}`);

const openArchive = async () => Archive.open(await openDestination(sandbox.path('archive')));
const list = async () => listArchive(await openArchive());

function redisOf({ nodes }: LocalCluster, node = 0, options = {}): Redis {
  const redis = new Redis(`redis://${nodes[node]!.addresses.redis}`, options).on(
    'error',
    () => undefined,
  );
  onTestFinished(() => redis.disconnect());
  return redis;
}

function follow({ name }: LocalCluster, flags: string[] = [], env = {}) {
  const child = sandbox.start(['backup', 'follow', 'archive', '--cluster', name, ...flags], {
    env,
  });
  let log = '';
  child.stderr!.on('data', (text) => {
    log += text;
  });
  const closed = once(child, 'close');
  return {
    child,
    logs: (text: string) => expect.poll(() => log, { timeout: 60_000 }).toContain(text),
    async stop() {
      child.kill('SIGTERM');
      expect(await closed, log).toEqual([0, null]);
      expect(log).not.toContain('gap');
    },
  };
}

it('brings back 1,000 orders after FLUSHALL by the guide, with only the backup right', async () => {
  const cluster = await sandbox.up(['-n', '1', '--shards', '4']);
  const password = 'the-password';
  const env = { RKV_CLUSTER: cluster.name, RKV_USER: 'admin', RKV_PASSWORD: password };
  await redisOf(cluster).acl('SETUSER', 'admin', 'on', `>${password}`, '~*', '&*', '+@all');
  const client = await connect({
    endpoints: [cluster.nodes[0]!.addresses.grpc!],
    user: 'admin',
    password,
  });
  onTestFinished(() => client.close());
  await client.admin.users.add('backup', { rights: ['backup'], password });
  await client.admin.users.add('reader', { rights: ['read'], password });
  const refused = await sandbox.rkv(['backup', 'follow', 'archive'], {
    env: { ...env, RKV_USER: 'reader' },
  });
  expect([refused.code, existsSync(sandbox.path('archive'))]).toEqual([4, false]);

  const archiver = follow(cluster, [], { ...env, RKV_USER: 'backup' });
  await archiver.logs('the full backup is stored');
  const redis = redisOf(cluster, 0, { username: 'admin', password });
  const orders = Array.from({ length: 1000 }, (_, i) => `order:${i}`);
  await Promise.all([...orders.map((key) => redis.set(key, key)), redis.flushall()]);
  await redis.set('later', 1);
  await waitFor('the flush to be archived', async () => (await list()).flushes.length === 1);

  const guide = readFileSync(join(PROJECT, 'docs/guide/backup.md'), 'utf8');
  const steps = guide
    .split('## Undoing a mistake')[1]!
    .match(/(?<=^ +rkv )backup .*?(?= 2>>|$)/gm)!;
  let point = '';
  for (const step of steps.slice(0, 4)) {
    const args = step.replace('ARCHIVE', 'archive').replace('POINT', point).split(' ');
    const { code, stdout, stderr } = await sandbox.rkv(args, { env });
    expect(code, stderr).toBe(0);
    point ||= /--at (\w+)/.exec(stdout)![1]!;
  }
  expect(await redis.mget([...orders, 'later'])).toEqual([...orders, '1']);

  expect(await sandbox.rkv(['backup', 'unfollow'], { env })).toMatchObject({ code: 7 });
  await archiver.stop();
  expect(await sandbox.rkv(['backup', 'unfollow'], { env })).toMatchObject({ code: 0 });
});

it('does not adopt another cluster that appears at the same address', {
  tags: ['nightly'],
}, async () => {
  const cluster = await sandbox.up(['-n', '1']);
  const archiver = follow(cluster, ['--interval', '1s']);
  await archiver.logs('the full backup is stored');
  const grpc = cluster.nodes[0]!.addresses.grpc!;
  const basePort = Number(grpc.split(':')[1]) - portsForNode(0, 1).grpc;
  await sandbox.json(['cluster', 'down', '--wipe', '--name', cluster.name]);
  await sandbox.up(['-n', '1', '--base-port', `${basePort}`], cluster.name);
  await expect.poll(() => archiver.child.exitCode, { timeout: 40_000 }).toBe(7);
  await archiver.logs('another cluster');
  expect((await list()).chains).toHaveLength(1);
});

/** Edits that depend on the earlier state, for every data type. */
const editsOf = (n: number): string[] => {
  const [a, b] = [n % 5, n % 7];
  return [
    `append text:${a} ${n}`,
    `setrange bitmap:${a} ${(n * 7919) % 200_000} ${n}`,
    `set session:${n} x px ${1 + (n % 900)}`,
    `hset hash:${a} f${n % 300} ${`${n}`.repeat(30)}`,
    `hpexpire hash:${b} 300 fields 1 f${(n * 3) % 300}`,
    `rpush list:${a} ${n} ${n}`,
    `lmove list:${a} list:${b} left right`,
    `sadd set:${a} ${n}`,
    `sunionstore set:${b} set:${a} set:0`,
    `zincrby zset:${a} ${n} m${n % 200}`,
    `rename zset:${a} zset:${b}`,
    `xadd stream maxlen 200 * n ${n}`,
    `xreadgroup group workers w${a} count 1 streams stream >`,
    `pfadd visitors ${n}`,
    `geoadd places ${a} ${b} p${n % 50}`,
    `json.arrappend document $.items {"n":${n}}`,
    `copy hash:${a} hash:${b} db 1 replace`,
  ];
};

/** Runs as a long command, and commits the two halves of a transfer in different chunks. */
const LONG_TRANSFER = `
  redis.call('decr', KEYS[1])
  for i = 1, 6000 do redis.call('hset', KEYS[3], i, ARGV[1]) end
  redis.call('incr', KEYS[2])`;

async function decodeAll(chunks: AsyncIterable<Buffer>) {
  const all = [];
  for await (const chunk of chunks) all.push(...decodeChunk(chunk).keys);
  return all;
}

it('replays through faults and resharding to exactly the next full backup, with a balanced bank', {
  tags: ['nightly'],
  timeout: 400_000,
}, async () => {
  const cluster = await sandbox.up(['-n', '4', '--shards', '2']);
  await spreadLeaders(cluster);
  const client = await connect({
    endpoints: cluster.nodes.map(({ addresses }) => addresses.grpc!),
    timeoutMs: 30_000,
  });
  onTestFinished(() => client.close());
  const { admin } = client;
  const redis = redisOf(cluster);
  await redis.mset(ACCOUNTS.flatMap((key) => [key, 0]));
  await redis.xgroup('CREATE', 'stream', 'workers', '0', 'MKSTREAM');
  await redis.call('json.set', 'document', '$', '{"items":[]}');
  let rounds = 0;
  let isRunning = true;
  const writers = [0, 2, 3].map(async (node) => {
    const own = redisOf(cluster, node);
    while (isRunning) {
      const n = ++rounds;
      const transfer = own
        .multi()
        .decrby(ACCOUNTS[n % 24]!, n)
        .incrby(ACCOUNTS[n % 23]!, n)
        .exec();
      const edits = editsOf(n).map((line) => own.call(...(line.split(' ') as [string])));
      // Faults make some fail. The comparison holds whichever were applied.
      await Promise.allSettled([transfer, ...edits]);
      await sleep(50);
    }
  });
  const workThenArchive = async () => {
    const before = rounds;
    await waitFor('a long command', () =>
      redis.eval(LONG_TRANSFER, 3, 'account:0', 'account:1', 'large', rounds),
    );
    await waitFor('more writes', () => rounds > before + 5);
    const now = Date.now();
    await waitFor(
      'a new point',
      async () => (await list()).chains[0]!.points!.last.time > now,
      90_000,
    );
  };
  const runJob = async (job: JobRequest) => {
    const { id } = await admin.startJob(job);
    expect((await admin.watchJob(id, 90_000)).state).toBe('done');
  };
  const shards = async () =>
    (await admin.status()).shards
      .filter(({ id }) => id > 0)
      .sort((a, b) => a.slots[0] - b.slots[0]);

  try {
    await waitFor('data for the full backup', () => rounds > 10);
    const first = follow(cluster, ['--interval', '1s']);
    await first.logs('the full backup is stored');
    await runJob({ kind: 'split', shard: 1, at: null, into: 2 });
    await redisOf(cluster, 1, { db: 1 }).flushdb();
    await workThenArchive();
    const { leader, members } = (await shards())[0]!;
    const to = [1, 2, 3, 4].find((id) => !members.some(({ node }) => node === id))!;
    await runJob({ kind: 'move', shard: 1, from: leader!, to });
    kill(
      cluster.nodes[
        (await waitFor('a leader', async () => (await shards())[0]!.leader ?? false)) - 1
      ]!.pid!,
    );
    await workThenArchive();
    await waitFor('the node to return', async () =>
      (await admin.status()).nodes.every(({ state }) => state === 'up'),
    );
    for (const { id } of (await shards()).slice(1))
      await runJob({ kind: 'merge', target: 1, source: id });
    await workThenArchive();
    await first.stop();
    const second = follow(cluster, ['--full-every', '1s']);
    await second.logs('from c2p0');
    await second.stop();
  } finally {
    isRunning = false;
    await Promise.all(writers);
  }

  const archive = await openArchive();
  const { chains, flushes } = await list();
  expect(flushes).toMatchObject([{ database: 1 }]);
  const expected = await archive.readFull(2, async (reader, { id }) => ({
    id,
    keys: await decodeAll(reader.chunks()),
  }));
  expect(new Set(expected.keys.map(({ type }) => type)).size).toBe(7);
  const replayer = await loadFullBackup(archive, 1, await openMemoryStore());
  onTestFinished(() => replayer.close());
  const balances = new Map<string, number>();
  const track = (writes: readonly { key: string; value: Uint8Array }[]) => {
    for (const { key, value } of writes)
      if (ACCOUNTS.includes(key)) balances.set(key, Number(`${value}`));
    return [...balances.values()].reduce((sum, balance) => sum + balance);
  };
  track(await decodeAll(replayer.chunks()));
  const totals = { atPoints: new Set<number>(), elsewhere: new Set<number>() };
  let replayed: unknown;
  const end = await findPoint(archive, { kind: 'id', ...chains[0]!.points!.last });
  for await (const segment of readChanges(archive, end)) {
    const items = [...segment];
    for (const item of items) {
      const isPoint = item.kind === 'mark' || item.batch.endsAtPoint;
      totals[isPoint ? 'atPoints' : 'elsewhere'].add(
        track(item.kind === 'mark' ? [] : item.batch.writes),
      );
    }
    await replayer.apply(items);
    // A mark ends its segment.
    const last = items.at(-1);
    if (last?.kind === 'mark' && last.mark.id === expected.id)
      replayed = await decodeAll(replayer.chunks());
  }
  expect([...totals.atPoints]).toEqual([0]);
  expect(totals.elsewhere.size).toBeGreaterThan(1);
  expect(replayed).toEqual(expected.keys);
});

/** Backs up a busy cluster, and restores it into a different topology. The tests build on each other. */
import { once } from 'node:events';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { Redis } from 'ioredis';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { SUPPORTED_VERSIONS } from '../../src/api/cluster-versions.js';
import { ALL_GRANTS } from '../../src/api/users.js';
import { connect } from '../../src/client/connect.js';
import { createBackup, restoreBackup, verifyBackup } from '../../src/tools/backup/backup.js';
import { kill, type LocalCluster, useSandbox, waitFor } from './support.js';
import { spreadLeaders } from './writers.js';

const ACCOUNTS = Array.from({ length: 48 }, (_, i) => `account:${i}`);
const DUMPED_KEYS = ['string', 'hash', 'set', 'zset', 'stream'];
const OPTIONS = { timeoutMs: 30_000, bumpRevision: 0, clusterVersion: SUPPORTED_VERSIONS.max };

const sandbox = useSandbox('all');
let source: LocalCluster;
let target: LocalCluster;
beforeAll(async () => {
  source = await sandbox.up();
  await spreadLeaders(source);
  target = await sandbox.up(['-n', '1', '--shards', '3']);
}, 90_000);

function redisOf(cluster: LocalCluster, db = 0, node = 0): Redis {
  const redis = new Redis(`redis://${cluster.nodes[node]?.addresses.redis}`, { db });
  onTestFinished(() => redis.disconnect());
  return redis;
}

async function clientOf({ nodes }: LocalCluster, credentials = {}) {
  const client = await connect({
    ...credentials,
    endpoints: nodes.map(({ addresses }) => addresses.grpc!),
    timeoutMs: OPTIONS.timeoutMs,
  });
  onTestFinished(() => client.close());
  return client;
}

const adminOf = async (cluster: LocalCluster, credentials = {}) =>
  (await clientOf(cluster, credentials)).admin;

/** The distinct times that the nodes report for the last backup. */
async function backupTimes({ nodes }: LocalCluster): Promise<number[]> {
  const times = nodes.map(async ({ addresses }) => {
    const metrics = await (await fetch(`http://${addresses.http}/metrics`)).text();
    return Number(/^rkv_backup_last\w+ (.*)/m.exec(metrics)![1]);
  });
  return [...new Set(await Promise.all(times))];
}

/** Loads the first chunks of a backup into the target, as a CLI that is killed would. */
async function interruptRestore(file: string): Promise<void> {
  const { backup } = await adminOf(target);
  let chunks = 0;
  const restoreChunk: typeof backup.restoreChunk = (id, chunk) =>
    chunks++ < 30 ? backup.restoreChunk(id, chunk) : Promise.reject(new Error('killed'));
  const verified = await verifyBackup(sandbox.path(file));
  await expect(restoreBackup({ ...backup, restoreChunk }, verified, OPTIONS)).rejects.toThrow(
    'killed',
  );
}

/** Kills the target in the middle of a restore, and runs the restore again. */
async function restoreAcrossCrash(file: string): Promise<void> {
  await interruptRestore(file);
  kill(target.nodes[0]!.pid!);
  await sandbox.rkv(['cluster', 'down', '--name', target.name]);
  target = await sandbox.up([], target.name);
  expect(await target.rkv('backup', 'restore', file)).toMatchObject({ code: 0 });
}

it('restores the exact total from backups taken during transfers and splits', async () => {
  await redisOf(source).mset(ACCOUNTS.flatMap((key) => [key, 1000]));
  let isRunning = true;
  let transfers = 0;
  const clients = Array.from({ length: 9 }, async (_, client) => {
    const redis = redisOf(source, 0, client % 3);
    const account = () => ACCOUNTS[Math.floor(Math.random() * ACCOUNTS.length)]!;
    while (isRunning) {
      const amount = ++transfers;
      await redis.multi().decrby(account(), amount).incrby(account(), amount).exec();
    }
  });
  const admin = await adminOf(source);
  const backups = [];
  try {
    for (const shard of [1, 2, 3]) {
      const before = transfers;
      await waitFor('more transfers', () => transfers > before + 30);
      const job = await admin.startJob({ kind: 'split', shard, at: null, into: 2 });
      backups.push(await createBackup(admin.backup, sandbox.path(`split-${shard}`), OPTIONS));
      expect((await admin.watchJob(job.id, 20_000)).state).toBe('done');
    }
  } finally {
    isRunning = false;
    await Promise.all(clients);
  }
  const redis = redisOf(target);
  for (const backup of backups) {
    await restoreBackup((await adminOf(target)).backup, backup, OPTIONS);
    const balances = (await redis.mget(ACCOUNTS)).map(Number);
    expect(new Set(balances).size).toBeGreaterThan(1);
    expect(balances.reduce((sum, balance) => sum + balance)).toBe(1000 * ACCOUNTS.length);
    await redis.flushall();
  }
});

it('rejects a damaged file and a cluster with keys, and writes nothing', async () => {
  await writeFile(sandbox.path('cut'), (await readFile(sandbox.path('split-1'))).subarray(0, -1));
  const truncated = { code: 8, stderr: expect.stringContaining('truncated') };
  expect(await sandbox.rkv(['backup', 'verify', 'cut'])).toMatchObject(truncated);
  expect(await target.rkv('backup', 'restore', 'cut')).toMatchObject(truncated);
  const redis = redisOf(target, 9);
  await redis.set('mine', 1);
  expect(await target.rkv('backup', 'restore', 'split-1')).toMatchObject({
    code: 7,
    stderr: expect.stringContaining('database 9 has keys'),
  });
  expect(await redis.getdel('mine')).toBe('1');
  expect(await redisOf(target).dbsize()).toBe(0);
});

it('reports an unfinished restore, and discards it on request', async () => {
  await interruptRestore('split-1');
  const redis = redisOf(target);
  await expect(redis.set('early', 1)).rejects.toThrow('until a backup is fully restored');
  expect(await target.rkv('health')).toMatchObject({
    code: 5,
    stdout: expect.stringContaining('is unfinished'),
  });
  expect(await target.rkv('backup', 'restore', 'split-2')).toMatchObject({ code: 7 });
  expect(await redis.dbsize()).toBeGreaterThan(0);
  expect(await target.rkv('backup', 'abort-restore')).toMatchObject({ code: 0 });
  expect(await redis.keys('*')).toEqual([]);
});

it('restores all types, TTLs, scripts and functions when it is rerun after a crash', async () => {
  const from = redisOf(source, 15);
  await from.set('string', Buffer.from([0, 255]), 'EX', 3600);
  await from.hset('hash', 'z', 0, 'a', 1, 'b', 2);
  await from.call('hexpire', 'hash', 3600, 'FIELDS', 1, 'a');
  await from.sadd('set', 1, 2);
  await from.zadd('zset', ...Array.from({ length: 6000 }, (_, i) => i / 2));
  await from.xadd('stream', '*', 'f', 'v');
  await from.xgroup('CREATE', 'stream', 'g', 0);
  await from.xreadgroup('GROUP', 'g', 'c', 'STREAMS', 'stream', '>');
  const sha = await from.script('LOAD', 'return 42');
  // Together they span several chunks.
  const libraries = ['one', 'two', 'three'];
  for (const name of libraries) {
    const code = `#!lua name=${name}\nredis.register_function('${name}', function() return '${name}' end) --`;
    await from.function('LOAD', code.padEnd(200_000, 'x'));
  }
  const create = ['backup', 'create', 'all', '--cluster', source.name];
  const { keys, revision } = await sandbox.json<{ keys: number; revision: number }>(create);
  expect(keys).toBe(ACCOUNTS.length + DUMPED_KEYS.length);
  await waitFor('all nodes to report it', async () => (await backupTimes(source)).every(Boolean));
  expect(await backupTimes(source)).toHaveLength(1);
  await (await adminOf(target)).backup.record();
  const recorded = await backupTimes(target);

  const startedAt = Date.now();
  await restoreAcrossCrash('all');
  expect(await backupTimes(target)).toEqual(recorded);

  const to = redisOf(target, 15);
  for (const key of DUMPED_KEYS) {
    expect(await to.dumpBuffer(key), key).toEqual(await from.dumpBuffer(key));
    expect(await to.pexpiretime(key), key).toBe(await from.pexpiretime(key));
  }
  expect(await to.evalsha(String(sha), 0)).toBe(42);
  for (const name of libraries) expect(await to.fcall(name, 0)).toBe(name);
  const [, restored = 0] = (await to.call('rkv.get', 'string')) as number[];
  expect(restored).toBeGreaterThan(Math.max(revision, 1000 * startedAt));
  // A revision of this size survives a Lua number.
  const replace = `local revision = redis.call('rkv.get', KEYS[1])[2]
    return redis.call('rkv.set', KEYS[1], 'v', 'IFREV', revision)[1]`;
  expect(await to.eval(replace, 1, 'string')).toBe(1);
});

it('restores very large values when it is rerun after a crash', { tags: ['nightly'] }, async () => {
  const from = redisOf(source, 14);
  // Spread over many buckets, so that the backup has enough chunks to be interrupted.
  await from.mset(ACCOUNTS.flatMap((key) => [key, 0]));
  // Larger than any request or reply.
  for (const letter of 'abc') await from.rpush('list', Buffer.alloc(6 << 20, letter));
  for (const letter of 'abc') await from.append('long', Buffer.alloc(4 << 20, letter));
  // The zeros at the end are not stored.
  await from
    .multi()
    .setbit('bitmap', 4e8, 1)
    .setbit('bitmap', 8e8, 0)
    .expire('bitmap', 3600)
    .exec();
  const create = ['backup', 'create', 'large', '--cluster', source.name];
  const { keys } = await sandbox.json<{ keys: number }>(create);
  const others = (await redisOf(source).dbsize()) + (await redisOf(source, 15).dbsize());
  expect(keys).toBe(others + ACCOUNTS.length + 3);
  const redis = redisOf(target);
  await redis.flushall();
  redis.disconnect();
  await restoreAcrossCrash('large');

  const to = redisOf(target, 14);
  for (const letter of 'abc')
    expect((await to.lpopBuffer('list'))?.equals(Buffer.alloc(6 << 20, letter))).toBe(true);
  expect((await to.getBuffer('long'))?.equals((await from.getBuffer('long'))!)).toBe(true);
  expect([await to.strlen('bitmap'), await to.bitpos('bitmap', 1)]).toEqual([1e8 + 1, 4e8]);
  expect(await to.pexpiretime('bitmap')).toBe(await from.pexpiretime('bitmap'));
  await from.flushdb();
});

it('leaves no file when it is interrupted', async () => {
  // Without a quorum, the backup keeps waiting.
  for (const { pid } of source.nodes.slice(1)) {
    kill(pid!, 'SIGSTOP');
    onTestFinished(() => kill(pid!, 'SIGCONT'));
  }
  const endpoint = source.nodes[0]!.addresses.grpc!;
  const cli = sandbox.start(['backup', 'create', 'stopped', '--endpoints', endpoint]);
  const files = async () =>
    (await readdir(sandbox.path())).filter((name) => name.startsWith('stopped'));
  expect(await waitFor('the backup to start', async () => (await files())[0])).toMatch(
    /\.partial$/,
  );
  cli.kill('SIGINT');
  expect(await once(cli, 'exit')).toEqual([130, null]);
  expect(await files()).toEqual([]);
});

it('needs the admin right, and adds users only to a cluster that has none', async () => {
  const admin = { user: 'admin', password: 'from the backup' };
  const app = { user: 'app', password: 'app password' };
  await (await adminOf(source)).users.add('admin', { ...ALL_GRANTS, password: admin.password });
  const { users, backup } = await adminOf(source, admin);
  await users.add('app', { ...ALL_GRANTS, rights: ['read', 'write'], password: app.password });
  const file = await createBackup(backup, sandbox.path('users'), OPTIONS);

  const redis = redisOf(target);
  await redis.flushall();
  redis.disconnect();
  await restoreBackup((await adminOf(target)).backup, file, OPTIONS);
  expect(await target.rkv('get', 'account:0')).toMatchObject({ code: 4 });
  const denied = (await adminOf(target, app)).backup;
  await expect(denied.open()).rejects.toMatchObject({ exitCode: 4 });
  await expect(restoreBackup(denied, file, OPTIONS)).rejects.toMatchObject({ exitCode: 4 });

  await (await adminOf(target, admin)).users.update('admin', { password: 'changed' });
  const env = { RKV_CLUSTER: target.name, RKV_PASSWORD: 'changed' };
  for (const command of ['exec flushall', 'backup restore users', 'get account:0'])
    expect(await sandbox.rkv(command.split(' '), { env }), command).toMatchObject({ code: 0 });

  // The admin right alone suffices, although the backup has libraries.
  const operator = { user: 'operator', password: 'operator password' };
  const client = await clientOf(target, { ...admin, password: 'changed' });
  const current = client.admin;
  await current.users.add(operator.user, { rights: ['admin'], password: operator.password });
  await current.users.remove('app');
  await client.call('FLUSHALL', []);
  await sandbox.json(['backup', 'restore', 'users', '--no-add-users', '--user', operator.user], {
    env: { ...env, RKV_PASSWORD: operator.password },
  });
  // Unlike the CLI, this call sends all users.
  await client.call('FLUSHALL', []);
  await restoreBackup(current.backup, file, OPTIONS);
  expect((await current.users.list()).map(({ name }) => name)).toEqual(['admin', 'operator']);
});

/** RDB files and DUMP payloads, exchanged with real servers in both directions. `.ci/run` installs them. */
import { createHash, randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { toPairs } from '../../src/api/reply.js';
import { REDIS_SERVER, RedisServer } from '../redis/differential/server.js';
import { canRun } from '../support/dependencies.js';
import { OLD_VALUES, oldFile, oldPayload } from '../tools/migrate/old-rdb.js';
import { type LocalCluster, type RunOptions, useSandbox, waitFor } from './support.js';

const MIB = 1024 * 1024;
const BINARY = Buffer.from('\xff\x00}{\n', 'latin1');
const EXPIRY = 4e12;
const sandbox = useSandbox('all');
const cleanups: (() => unknown)[] = [];
let cluster: LocalCluster;
let ours: Redis;

beforeAll(async () => {
  cluster = await sandbox.up(['-n', '1', '--shards', '2']);
  ours = new Redis(`redis://${cluster.nodes[0]!.addresses.redis}`, { protocol: 2 });
});
afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup();
  await ours.flushall();
});
afterAll(() => ours.disconnect());

const rkv = (args: string[], options?: RunOptions) =>
  sandbox.rkv([...args, '--cluster', cluster.name], options);
const OK = { code: 0, stderr: '' };
const failed = (text: string) => ({ code: 2, stderr: expect.stringContaining(text) });
const numbers = (length: number): number[] => Array.from({ length }, (_, i) => i);

/** Starts a server that loads and saves a file in the sandbox. */
async function start(program: string, name: string) {
  const file = sandbox.path(name);
  const server = await RedisServer.start(['--dir', dirname(file), '--dbfilename', name], program);
  const redis = new Redis(server.port, '127.0.0.1', { protocol: 2, enableReadyCheck: false });
  cleanups.push(
    () => redis.disconnect(),
    () => server.stop(),
  );
  await waitFor('the server to load its file', () =>
    redis.dbsize().then(
      () => true,
      () => false,
    ),
  );
  return { redis, file };
}

interface Features {
  readonly hasCounters: boolean;
  readonly hasFieldExpiry: boolean;
}

/** Creates every type, in each of its encodings. */
async function fill(redis: Redis, { hasFieldExpiry }: Features): Promise<void> {
  const many = numbers(2100);
  const widths = [
    0,
    12,
    13,
    -1,
    -128,
    4095,
    -32_768,
    2 ** 23 - 1,
    -(2 ** 31),
    '9223372036854775807',
  ];
  const pipeline = redis
    .pipeline()
    .set(BINARY, BINARY, 'PXAT', EXPIRY)
    .mset('', '', 'integer', -70_000, 'compressed', 'abc'.repeat(999))
    .rpush('list', ...widths, '', BINARY, 'x'.repeat(300), 'y'.repeat(20_000), 'z')
    .call('RPUSH', ['big-list', ...numbers(5000)])
    .pexpireat('big-list', EXPIRY)
    .sadd('intset', widths)
    .sadd('set', BINARY, 1)
    .sadd('big-set', many)
    .zadd('zset', '-inf', 'a', 'inf', BINARY, 0.1, 'c', 1e300, 'd', 7, 7)
    .call('ZADD', ['big-zset', 'inf', 'top', ...many])
    .hset('hash', BINARY, BINARY, ...widths)
    .call('HSET', ['big-hash', ...many])
    .xgroup('CREATE', 'empty-stream', 'g', 0, 'MKSTREAM');
  for (const key of hasFieldExpiry ? ['hash', 'big-hash'] : [])
    pipeline
      .call('HPEXPIREAT', key, EXPIRY, 'FIELDS', 1, 0)
      .call('HPEXPIREAT', key, EXPIRY + 5, 'FIELDS', 2, 13, 2000);
  for (const i of numbers(1200)) pipeline.xadd('stream', `${i}-1`, `f${i % 2}`, i, 'f', BINARY);
  pipeline
    .xgroup('CREATE', 'stream', 'g', 0)
    .xgroup('CREATE', 'stream', BINARY, '$')
    // By name it precedes `g`, but its consumers are stored after those of `g`.
    .xgroup('CREATE', 'stream', 'aa', 0)
    .xreadgroup('GROUP', 'aa', 'bob', 'COUNT', 2, 'STREAMS', 'stream', '>')
    .xgroup('CREATECONSUMER', 'stream', 'g', 'idle')
    .xreadgroup('GROUP', 'g', 'alice', 'COUNT', 1100, 'STREAMS', 'stream', '>')
    .xclaim('stream', 'g', BINARY, 0, '20-1', 'IDLE', 7200_000)
    .xtrim('stream', 'MINID', 5)
    .xdel('stream', '10-1', '1199-1')
    .select(15)
    .set('other', 'database')
    .select(0);
  expect((await pipeline.exec())?.filter(([error]) => error)).toEqual([]);
}

const toText = (reply: unknown): unknown =>
  Array.isArray(reply)
    ? reply.map(toText)
    : Buffer.isBuffer(reply)
      ? reply.toString('latin1')
      : reply;

/** Reads what all versions report alike. */
async function readValue(redis: Redis, key: Buffer, features: Features): Promise<unknown> {
  const call = async (name: string, ...args: (string | Buffer | number)[]) =>
    toText(await redis.callBuffer(name, args)) as unknown[][];
  const portable = features.hasCounters
    ? /^(name|consumers|pending|length|last-.*-id|entries-.*|max-deleted.*)$/
    : /^(name|consumers|pending|length|last-.*-id)$/;
  const properties = (info: unknown[]) =>
    toPairs(info).filter(([name]) => portable.test(`${name}`));
  switch (await redis.type(key)) {
    case 'string':
      return call('GET', key);
    case 'list':
      return call('LRANGE', key, 0, -1);
    case 'set':
      return (await call('SMEMBERS', key)).sort();
    case 'hash':
      return [
        toPairs(await call('HGETALL', key)).sort(),
        features.hasFieldExpiry && (await call('HPEXPIRETIME', key, 'FIELDS', 4, 0, 2, 13, 2000)),
      ];
    case 'zset':
      return toPairs(await call('ZRANGE', key, 0, -1, 'WITHSCORES')).map(([member, score]) => [
        member,
        `${score}`.endsWith('inf') ? score : Number(score),
      ]);
    default:
      return [
        await call('XRANGE', key, '-', '+'),
        properties(await call('XINFO', 'STREAM', key)),
        (await call('XINFO', 'GROUPS', key)).map(properties).sort(),
        (await call('XPENDING', key, 'g', '-', '+', 9999)).map((row) =>
          row.with(2, Number(row[2]) > 3600_000),
        ),
      ];
  }
}

async function contents(redis: Redis, features: Features): Promise<Record<string, string>> {
  const found: Record<string, string> = {};
  for (const database of [15, 0]) {
    await redis.select(database);
    for (const key of await redis.keysBuffer('*')) {
      // Redis 6.2 has no PEXPIRETIME.
      const ttl = await redis.pttl(key);
      const expiry = ttl < 0 ? null : Math.round((Date.now() + ttl) / 1e6);
      found[`${database}:${toText(key)}`] = JSON.stringify([
        expiry,
        await readValue(redis, key, features),
      ]);
    }
  }
  return found;
}

async function copyPayloads(from: Redis, to: Redis, keys: Buffer[]): Promise<void> {
  for (const key of keys) {
    const ttl = Math.max(0, await from.pttl(key));
    await to.restore(key, ttl, await from.dumpBuffer(key), 'REPLACE');
  }
}

for (const [program, target, hasFieldExpiry, tags] of [
  ['redis-server-6.2', 'redis-6.2', false, []],
  ['redis-server', null, false, ['nightly']],
  ['redis-server-7.4', null, true, ['nightly']],
  ['redis-server-8.8', null, true, []],
  ['valkey-server-9', 'valkey-9', true, []],
] as const) {
  const features = { hasFieldExpiry, hasCounters: target !== 'redis-6.2' };
  it.skipIf(!canRun(program, ['--version']))(
    `exchanges files and payloads with ${program}`,
    { tags: [...tags] },
    async () => {
      const { redis, file } = await start(program, `${program}.rdb`);
      await fill(redis, features);
      const expected = await contents(redis, features);
      const keys = await redis.keysBuffer('*');
      await redis.save();
      expect(await rkv(['import', file])).toMatchObject({ ...OK, stdout: 'imported 16 keys\n' });
      expect(await contents(ours, features)).toEqual(expected);

      const exported = `for-${program}`;
      const args = ['--format', 'rdb', ...(target ? ['--rdb-target', target] : [])];
      expect(await rkv(['export', ...args, sandbox.path(exported)])).toMatchObject(OK);
      expect(await contents((await start(program, exported)).redis, features)).toEqual(expected);

      await ours.flushdb();
      await copyPayloads(redis, ours, keys);
      expect(await contents(ours, features)).toEqual(expected);
      // DUMP has no target, so it writes the streams of Redis 7.2 and the field expiry of Redis 7.4.
      const unreadable = target && (target === 'valkey-9' ? 'hash' : 'stream');
      await copyPayloads(
        ours,
        redis,
        keys.filter((key) => !unreadable || !key.includes(unreadable)),
      );
      expect(await contents(redis, features)).toEqual(expected);
    },
  );
}

it.skipIf(!canRun('redis-server-8.8', ['--version']))(
  'keeps what XNACK leaves in files, exports and backups',
  { tags: ['nightly'] },
  async () => {
    const call = (redis: Redis, line: string) => redis.call(...(line.split(' ') as [string]));
    const { redis, file } = await start('redis-server-8.8', 'released.rdb');
    for (const line of [
      ...[1, 2, 3, 4, 5].map((id) => `XADD s ${id} f v`),
      'XGROUP CREATE s g 0',
      'XREADGROUP GROUP g c STREAMS s >',
      'XNACK s g FATAL IDS 1 3',
      'XNACK s g SILENT IDS 3 4 1 2',
      'XDEL s 4',
      'SAVE',
    ])
      await call(redis, line);
    /** Claims the released entries, which shows their order. */
    const consume = async (side: Redis) => ({
      pending: await call(side, `XPENDING s g IDLE ${10 ** 12} - + 9`),
      summary: await call(side, 'XPENDING s g'),
      claimed: JSON.stringify(
        await call(side, 'XREADGROUP GROUP g d CLAIM 9000000 STREAMS s >'),
      ).match(/\d-0/g),
    });
    const expected = await consume(redis);
    expect(expected.claimed).toEqual(['3-0', '1-0', '2-0']);

    expect(await rkv(['import', file])).toMatchObject(OK);
    const [rdb, ndjson, backup] = ['copy.rdb', 'copy.ndjson', 'copy.rkvb'].map((name) =>
      sandbox.path(name),
    ) as [string, string, string];
    for (const args of [
      ['export', rdb],
      ['export', ndjson],
      ['backup', 'create', backup],
    ])
      expect(await rkv(args)).toMatchObject({ code: 0 });
    expect(await rkv(['export', '--format', 'rdb', '--rdb-target', 'valkey-9'])).toMatchObject(
      failed('entries that XNACK has released need Redis 8.8'),
    );
    expect(await consume(ours)).toEqual(expected);
    expect(await consume((await start('redis-server-8.8', 'copy.rdb')).redis)).toEqual(expected);
    for (const args of [
      ['import', ndjson],
      ['backup', 'restore', backup],
    ]) {
      await ours.flushall();
      expect(await rkv(args)).toMatchObject({ code: 0 });
      expect(await consume(ours)).toEqual(expected);
    }
  },
);

it.skipIf(!canRun('redis-server-8.8', ['--version'])).each([1, 4, 5])(
  'reads old encodings in a file of version %i as Redis does',
  async (version) => {
    const features = { hasCounters: true, hasFieldExpiry: true };
    await writeFile(sandbox.path('old.rdb'), oldFile(version));
    const { redis, file } = await start('redis-server-8.8', 'old.rdb');
    expect(await rkv(['import', file])).toMatchObject(OK);
    for (const server of [redis, ours])
      for (const value of OLD_VALUES)
        await server.restore(`restored ${value.key}`, 0, oldPayload(value));
    expect(await redis.dbsize()).toBe(2 * OLD_VALUES.length);
    expect(await contents(ours, features)).toEqual(await contents(redis, features));
  },
);

it.skipIf(!REDIS_SERVER)(
  'copies strings that exceed the size of a value',
  { tags: ['nightly'] },
  async () => {
    const digests = (redis: Redis) =>
      Promise.all(
        ['random', 'compressed'].map(async (key) => {
          const hash = createHash('sha1');
          for (let at = 0; at < 20 * MIB; at += 4 * MIB)
            hash.update(await redis.getrangeBuffer(key, at, at + 4 * MIB - 1));
          return hash.digest('hex');
        }),
      );
    const { redis, file } = await start('redis-server', 'long.rdb');
    await redis.mset(
      'random',
      randomBytes(17 * MIB),
      'compressed',
      Buffer.alloc(9 * MIB, randomBytes(5000)),
    );
    const expected = await digests(redis);
    await redis.save();
    expect(await rkv(['import', file])).toMatchObject(OK);
    expect(await digests(ours)).toEqual(expected);
    await ours.flushall();
    await copyPayloads(redis, ours, await redis.keysBuffer('*'));
    expect(await rkv(['export', sandbox.path('long-copy.rdb')])).toMatchObject(OK);
    expect(await digests((await start('redis-server', 'long-copy.rdb')).redis)).toEqual(expected);
  },
);

it.skipIf(!REDIS_SERVER)('exchanges function libraries in files', async () => {
  const library = (name: string, result = name) =>
    `#!lua name=${name}\nredis.register_function('${name}', function() return '${result}' end)`;
  const names = ['one', 'two'];
  const results = (redis: Redis) => Promise.all(names.map((name) => redis.fcall(name, 0)));
  cleanups.push(() => ours.function('FLUSH'));
  const { redis, file } = await start('redis-server', 'functions.rdb');
  for (const name of names) await redis.function('LOAD', library(name));
  await redis.set('key', 'value');
  await redis.save();
  await ours.function('LOAD', library('one', 'outdated'));
  expect(await rkv(['import', file])).toMatchObject({ ...OK, stdout: 'imported 1 key\n' });
  expect(await results(ours)).toEqual(names);

  const copy = sandbox.path('functions-copy.rdb');
  expect(await rkv(['export', copy])).toMatchObject(OK);
  expect((await readFile(copy)).toString('latin1', 0, 9)).toBe('REDIS0010');
  const loaded = (await start('redis-server', 'functions-copy.rdb')).redis;
  expect([await results(loaded), await loaded.get('key')]).toEqual([names, 'value']);
  const forOldRedis = ['export', '--format', 'rdb', '--rdb-target', 'redis-6.2'];
  expect(await rkv(forOldRedis)).toMatchObject(failed('function libraries need Redis 7.0'));
  expect(await rkv([...forOldRedis, '--prefix', 'k'])).toMatchObject(OK);
});

it('writes nothing from a damaged file or one with module types, also in a pipe', async () => {
  const bytes = await readFile(new URL('../tools/migrate/fixtures/redis-8.8.rdb', import.meta.url));
  const file = sandbox.path('truncated.rdb');
  await writeFile(file, bytes.subarray(0, -20));
  expect(await rkv(['import', file])).toMatchObject(
    failed('truncated.rdb is damaged or truncated'),
  );
  expect(await rkv(['import', '-'], { input: bytes })).toMatchObject(failed('is not supported'));
  expect(await ours.dbsize()).toBe(0);
  expect(await rkv(['import', '-', '--skip-unsupported'], { input: bytes })).toMatchObject({
    code: 0,
    stdout: 'imported 8 keys, skipped 2\n',
  });
  expect(await rkv(['export', '--format', 'rdb', '--rdb-target', 'redis-7.2'])).toMatchObject({
    ...failed('key "hash" in database 0: field expiry needs Redis 7.4'),
    stdout: '',
  });
});

it.each(['SAVE', 'BGSAVE SCHEDULE', 'BGREWRITEAOF', 'SYNC', 'PSYNC ? -1'])(
  '%s points to rkv backup',
  async (line) => {
    const [name, ...args] = line.split(' ');
    await expect(ours.call(name!, args)).rejects.toThrow('use rkv backup create');
  },
);

/** `rkv import` and `rkv export`, with real Redis servers as sources. */
import { createHash, randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { freePort } from '../../scripts/lib/free-port.js';
import { toPairs } from '../../src/api/reply.js';
import { connect } from '../../src/index.js';
import { createCa, issueCertificate } from '../../src/launcher/certificates.js';
import { importRecords } from '../../src/tools/migrate/import.js';
import type { SourceRecord } from '../../src/tools/migrate/records.js';
import { REDIS_SERVER, RedisServer } from '../redis/differential/server.js';
import { type LocalCluster, type RunOptions, useSandbox, waitFor } from './support.js';

const MIB = 1024 * 1024;
const BINARY = Buffer.from('\xff\x00}{\n', 'latin1');
const sandbox = useSandbox('all');
const cleanups: (() => unknown)[] = [];
let cluster: LocalCluster;
let target: Redis;

beforeAll(async () => {
  cluster = await sandbox.up(['-n', '1', '--shards', '4']);
  target = new Redis(`redis://${cluster.nodes[0]!.addresses.redis}`, { protocol: 2 });
});
afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup();
  await target.flushall();
  await target.function('FLUSH');
  await target.select(0);
});
afterAll(() => target.disconnect());

const rkv = (args: string[], options?: RunOptions) =>
  sandbox.rkv([...args, '--cluster', cluster.name], options);
const succeeded = (text: string) => ({
  code: 0,
  stderr: '',
  stdout: expect.stringContaining(text),
});
const failed = (code: number, text: string) => ({ code, stderr: expect.stringContaining(text) });
const numbers = (length: number): number[] => Array.from({ length }, (_, i) => i);

async function startRedis(...args: string[]) {
  const server = await RedisServer.start(args);
  const redis = new Redis(server.port, '127.0.0.1', { protocol: 2 });
  cleanups.push(
    () => redis.disconnect(),
    () => server.stop(),
  );
  return { redis, port: server.port, url: `redis://127.0.0.1:${server.port}` };
}

const toText = (reply: unknown): unknown =>
  Array.isArray(reply)
    ? reply.map(toText)
    : Buffer.isBuffer(reply)
      ? reply.toString('latin1')
      : reply;

/** Reads a string of any length, and abbreviates a long one to its hash. */
async function readString(redis: Redis, key: Buffer): Promise<unknown> {
  const length = await redis.strlen(key);
  if (length <= MIB) return toText(await redis.getBuffer(key));
  const hash = createHash('sha1');
  for (let start = 0; start < length; start += 4 * MIB)
    hash.update(await redis.getrangeBuffer(key, start, start + 4 * MIB - 1));
  return [length, hash.digest('hex')];
}

async function readValue(redis: Redis, key: Buffer): Promise<unknown> {
  const call = async (name: string, ...args: (string | Buffer | number)[]) =>
    toText(await redis.callBuffer(name, args)) as unknown[][];
  switch (await redis.type(key)) {
    case 'string':
      return readString(redis, key);
    case 'list':
      return call('LRANGE', key, 0, -1);
    case 'set':
      return (await call('SMEMBERS', key)).sort();
    case 'hash': {
      const fields = toPairs(await call('HGETALL', key));
      return fields.length > 512 ? fields.sort() : fields;
    }
    case 'ReJSON-RL':
      return call('JSON.GET', key);
    case 'zset':
      return call('ZRANGE', key, 0, -1, 'WITHSCORES');
    default:
      return [
        await call('XRANGE', key, '-', '+'),
        toPairs(await call('XINFO', 'STREAM', key)).filter(
          ([name]) => !`${name}`.startsWith('radix'),
        ),
        await call('XINFO', 'GROUPS', key),
        (await call('XPENDING', key, 'g', '-', '+', 9999)).map(([id, consumer, idleMs, count]) => [
          id,
          consumer,
          Number(idleMs) > 3600_000,
          count,
        ]),
      ];
  }
}

async function contents(redis: Redis): Promise<Record<string, string>> {
  const found: Record<string, string> = {};
  for (const database of [15, 0]) {
    await redis.select(database);
    for (const key of await redis.keysBuffer('*'))
      found[`${database}:${toText(key)}`] = JSON.stringify([
        await redis.pexpiretime(key),
        await readValue(redis, key),
      ]);
  }
  return found;
}

async function fill(redis: Redis): Promise<void> {
  const many = numbers(2100);
  const pipeline = redis
    .pipeline()
    .set(BINARY, BINARY, 'EX', 9999)
    .set('', '')
    .set('text', '\ufeffé')
    .pfadd('hll', 'a')
    .rpush('list', 'a', BINARY, 'a')
    .expire('list', 9999)
    .zadd('zset', '-inf', 'a', 'inf', BINARY, 0.1, 'c', 1e300, 'd')
    .hset('hash', BINARY, BINARY, '__proto__', '')
    .call('HSET', ['ordered-hash', ...numbers(1000).reverse()])
    .call('RPUSH', ['big-list', ...numbers(60_000)])
    .expire('big-list', 9999)
    .sadd('big-set', many)
    .call('HSET', ['big-hash', ...many])
    .call('ZADD', ['big-zset', ...many])
    .xgroup('CREATE', 'empty-stream', 'g', 0, 'MKSTREAM');
  for (const i of numbers(1200)) pipeline.xadd('stream', `${i}-1`, 'f', i, 'f', BINARY);
  pipeline
    .xgroup('CREATE', 'stream', 'g', 0)
    .xgroup('CREATE', 'stream', BINARY, '$')
    .xgroup('CREATECONSUMER', 'stream', 'g', 'idle')
    .xreadgroup('GROUP', 'g', 'alice', 'COUNT', 1100, 'STREAMS', 'stream', '>')
    .xclaim('stream', 'g', BINARY, 0, '20-1', 'IDLE', 7200_000)
    .xtrim('stream', 'MINID', 5)
    .xdel('stream', '10-1', '1199-1')
    .select(15)
    .sadd('set', BINARY, 1);
  expect((await pipeline.exec())?.filter(([error]) => error)).toEqual([]);
}

const ACCOUNTS = numbers(1500).map((i) => `balance:${i}`);
const sum = (values: unknown[]): number =>
  values.reduce((total: number, value) => total + Number(value), 0);
const createBalances = (redis: Redis) => redis.mset(ACCOUNTS.flatMap((key) => [key, 0]));

/** Runs `work` while a client keeps repeating `write`. */
async function whileWriting<T>(
  write: (i: number) => Promise<unknown>,
  work: () => Promise<T>,
): Promise<T> {
  let isDone = false;
  const writing = (async () => {
    for (let i = 0; !isDone; i++) await write(i);
  })();
  try {
    return await work();
  } finally {
    isDone = true;
    await writing;
  }
}

/** Moves an amount between two balances, which keeps their sum at 0. */
const transfer = (redis: Redis) => (i: number) =>
  redis
    .multi()
    .decrby(ACCOUNTS[(i * 7919) % ACCOUNTS.length]!, i + 1)
    .incrby(ACCOUNTS[(i * 104_729 + 1) % ACCOUNTS.length]!, i + 1)
    .exec();

function expectBalanced(balances: unknown[]): void {
  expect([balances.length, sum(balances)]).toEqual([ACCOUNTS.length, 0]);
  expect(balances).not.toContain(null);
  expect(new Set(balances).size).toBeGreaterThan(1);
}

const exportedValues = (text: string): string[] =>
  text
    .trim()
    .split('\n')
    .flatMap((line) => JSON.parse(line).value ?? []);

describe.skipIf(!REDIS_SERVER)('from Redis', () => {
  it('copies one moment of a busy server, and otherwise nothing', {
    tags: ['nightly'],
  }, async () => {
    const { redis, url } = await startRedis('--repl-diskless-sync-delay', '0');
    await createBalances(redis);
    await redis.acl('SETUSER', 'reader', 'on', '>secret', '~*', '+@read', '+info');
    const asReader = (...args: string[]) =>
      rkv(['import', '--from', url.replace('//', '//reader@'), ...args], {
        env: { RKV_FROM_PASSWORD: 'secret' },
      });
    await whileWriting(transfer(redis), async () => {
      expect(await asReader()).toMatchObject(failed(7, 'add --allow-changes'));
      expect(await target.dbsize()).toBe(0);
      expect(await asReader('--allow-changes')).toMatchObject({ code: 0 });
      for (const isDiskless of ['yes', 'no']) {
        await redis.config('SET', 'repl-diskless-sync', isDiskless);
        expect(await rkv(['import', '--from', url])).toMatchObject({ code: 0 });
        expectBalanced(await target.mget(ACCOUNTS));
      }
    });
  });

  it('does not merge the databases of a file, or delete a key for an expired one', async () => {
    const file = sandbox.path('two.rdb');
    const { redis } = await startRedis('--dir', sandbox.path(''), '--dbfilename', 'two.rdb');
    await redis.pipeline().set('k', 'zero').select(3).set('k', 'three').exec();
    const expiresAt = Date.now() + 500;
    await redis.pipeline().set('live', 'expired', 'PXAT', expiresAt).save().exec();
    await target.set('live', 'value');
    const refusal = await rkv(['import', file, '--database', '0']);
    expect(refusal).toMatchObject(failed(2, 'would merge the databases 0 and 3'));
    const lines = '{"key":"k","value":"a"}\n{"key":"k","value":"b","database":1}';
    expect(await rkv(['import', '-', '--database', '0'], { input: lines })).toMatchObject(
      failed(2, 'would merge the databases 0 and 1'),
    );
    expect(await rkv(['import', file, '--file-database', '7'])).toMatchObject(
      failed(2, 'no keys in'),
    );
    expect(await target.keys('*')).toEqual(['live']);
    await waitFor('the key to expire', () => Date.now() > expiresAt + 100);
    const advice = /--file-database \d+/.exec(refusal.stderr)![0].split(' ');
    expect(await rkv(['import', file, '--database', '0', ...advice])).toMatchObject(
      succeeded('imported 1 key\nskipped 1 expired key\n'),
    );
    expect(await target.mget('k', 'live')).toEqual(['three', 'value']);
  });

  it('copies all types over existing keys, and they survive an export and import', async () => {
    const { redis, url } = await startRedis();
    await fill(redis);
    const expected = await contents(redis);
    await target
      .multi()
      .rpush('list', 'old')
      .rpush('big-list', 'old')
      .set('stream', 'old', 'EX', 999)
      .exec();
    await redis.function(
      'LOAD',
      "#!lua name=l\nredis.register_function('f', function() return 7 end)",
    );
    expect(await rkv(['import', '--from', url])).toMatchObject(succeeded('imported 15 keys'));
    expect(await target.fcall('f', 0)).toBe(7);
    expect(await contents(target)).toEqual(expected);

    const file = sandbox.path('all.ndjson');
    expect(await rkv(['export', file])).toMatchObject(succeeded('exported 15 keys'));
    await target.flushall();
    await target.function('FLUSH');
    expect(await rkv(['import', file])).toMatchObject(succeeded('imported 15 keys'));
    expect(await target.fcall('f', 0)).toBe(7);
    expect(await contents(target)).toEqual(expected);
  });

  it('copies a string that exceeds the size of a value', { tags: ['nightly'] }, async () => {
    const { redis, url } = await startRedis();
    await redis.set('sparse', 'start', 'EX', 9999);
    await redis.setrange('sparse', 9 * MIB, 'end');
    expect(await rkv(['import', '--from', url])).toMatchObject(succeeded('imported 1 key'));
    expect(await contents(target)).toEqual(await contents(redis));

    const file = sandbox.path('sparse.ndjson');
    await target.setrange('short', MIB, 'end');
    const expected = await contents(target);
    expect(await rkv(['export', file])).toMatchObject(succeeded('exported 2 keys'));
    await target.flushall();
    expect(await rkv(['import', file])).toMatchObject(succeeded('imported 2 keys'));
    expect(await contents(target)).toEqual(expected);
  });

  it('copies strings that exceed one request, and they survive an export and import', {
    tags: ['nightly'],
  }, async () => {
    const { redis, url } = await startRedis();
    await redis.set('dense', randomBytes(12 * MIB), 'EX', 9999);
    await redis.setrange('sparse', 50 * MIB - 1, 'ab');
    await redis.setbit('sparse', 800_000_000, 0);
    await redis.mset(numbers(40));
    const expected = await contents(redis);
    await target.set('sparse', 'old', 'EX', 999);
    expect(await rkv(['import', '--from', url])).toMatchObject(succeeded('imported 22 keys'));
    expect(await contents(target)).toEqual(expected);

    const file = sandbox.path('long.ndjson');
    expect(await rkv(['export', file])).toMatchObject(succeeded('exported 22 keys'));
    await target.flushall();
    expect(await rkv(['import', file])).toMatchObject(succeeded('imported 22 keys'));
    expect(await contents(target)).toEqual(expected);
  });

  it('uses TLS and credentials, and names the cause of a failure', async () => {
    const request = { dir: sandbox.path('certs'), days: 1, force: false };
    await createCa(request);
    await issueCertificate({ ...request, kind: 'node', name: 'redis' });
    const port = await freePort();
    const { redis } = await startRedis(
      ...['--tls-port', `${port}`, '--tls-auth-clients', 'no'],
      ...[
        '--tls-cert-file',
        `${request.dir}/redis.crt`,
        '--tls-key-file',
        `${request.dir}/redis.key`,
      ],
    );
    await redis.acl('SETUSER', 'alice', 'on', '>secret', '~*', '+@read', '+info');
    await redis.set('k', 'v');
    const untrusted = ['import', '--from', `rediss://alice@127.0.0.1:${port}`];
    const args = [...untrusted, '--from-cacert', `${request.dir}/ca.crt`];
    expect(await rkv(untrusted)).toMatchObject(failed(3, 'certificate'));
    expect(await rkv(args, { env: { RKV_FROM_PASSWORD: 'wrong' } })).toMatchObject(
      failed(4, 'WRONGPASS'),
    );
    await writeFile(sandbox.path('password'), 'secret\n');
    expect(await rkv([...args, '--from-password-file', sandbox.path('password')])).toMatchObject(
      succeeded('1 key'),
    );
  });

  it('reads every master of a Redis Cluster', { tags: ['nightly'] }, async () => {
    const busPorts = [await freePort(), await freePort()];
    const start = (i: number) =>
      startRedis('--cluster-enabled', 'yes', '--cluster-port', `${busPorts[i]}`);
    const [first, second] = [await start(0), await start(1)];
    await first.redis.call('CLUSTER', 'ADDSLOTSRANGE', 0, 8191);
    await second.redis.call('CLUSTER', 'ADDSLOTSRANGE', 8192, 16383);
    expect(await rkv(['import', '--from', first.url])).toMatchObject(
      failed(7, 'only 8192 of 16384 slots'),
    );
    await first.redis.call('CLUSTER', 'MEET', '127.0.0.1', second.port, busPorts[1]!);
    await waitFor('the Redis Cluster', () =>
      Promise.all([first.redis.set('b', 1), second.redis.set('a', 2)]).catch(() => false),
    );
    expect(await rkv(['import', '--from', first.url])).toMatchObject(succeeded('2 keys'));
    expect(await target.mget('b', 'a')).toEqual(['1', '2']);
    expect(
      await whileWriting(
        () => second.redis.incr('a'),
        () => rkv(['import', '--from', first.url]),
      ),
    ).toMatchObject(failed(7, 'no common snapshot'));
  });

  it('handles extra databases, oversized values and disabled commands', {
    tags: ['nightly'],
  }, async () => {
    const { redis, url } = await startRedis(
      '--databases',
      '32',
      ...['MEMORY', 'PEXPIRETIME'].flatMap((name) => ['--rename-command', name, '']),
    );
    await redis
      .pipeline()
      .select(20)
      .rpush('huge', Buffer.alloc(9_000_000))
      .sadd('k', 'v')
      .expire('k', 9999)
      .exec();
    expect(await rkv(['import', '--from', url])).toMatchObject(failed(2, 'keys in database 20'));
    const args = ['import', '--from', `${url}/20`, '--database', '0'];
    expect(await rkv(args)).toMatchObject(failed(2, 'key "huge"'));
    expect(await rkv([...args, '--skip-unsupported'])).toMatchObject({
      code: 0,
      stdout: 'imported 1 key, skipped 1\n',
    });
    expect(await target.ttl('k')).toBeGreaterThan(9000);
  });
});

/** Adds what Redis 7.2 cannot hold, and side state in keys that span several chunks of a backup. */
async function fillSideState(redis: Redis): Promise<void> {
  const fields = numbers(5000);
  const pipeline = redis
    .pipeline()
    .call('HSET', ['expiring', ...fields.flatMap((i) => [i, i])])
    .call('HPEXPIREAT', 'expiring', 4e12, 'FIELDS', 3, 0, 2500, 4999)
    .call('HPEXPIREAT', 'expiring', 4e12 + 1, 'FIELDS', 1, 7)
    .call('HPEXPIREAT', 'hash', 4e12, 'FIELDS', 1, BINARY)
    .call('JSON.SET', 'document', '$', '{"z":1.0,"a":[null,"é",1e300]}')
    .call('JSON.SET', 'big-document', '$', JSON.stringify(numbers(100_000)))
    .pexpireat('big-document', 4e12)
    .setrange('sparse', MIB, 'end')
    .append('dense', randomBytes(300_000))
    .setrange('dense', 5, 'patch')
    .xadd('drained', '5-5', 'f', 'v')
    .xgroup('CREATE', 'drained', 'g', 0)
    .xreadgroup('GROUP', 'g', 'alice', 'STREAMS', 'drained', '>')
    .xdel('drained', '5-5');
  for (const group of ['', 'aa', 'a long group name'])
    pipeline
      .xgroup('CREATE', 'stream', group, 0)
      .xreadgroup('GROUP', group, `reader ${group}`, 'COUNT', 400, 'STREAMS', 'stream', '>');
  pipeline.xdel('stream', '30-1');
  expect((await pipeline.exec())?.filter(([error]) => error)).toEqual([]);
}

/** Reads what `contents` leaves out. */
async function sideState(redis: Redis): Promise<unknown> {
  const groups = await Promise.all(
    ['g', BINARY, '', 'aa', 'a long group name'].map(async (group) => {
      const consumers = await redis.callBuffer('XINFO', 'CONSUMERS', 'stream', group);
      const pending = await redis.callBuffer('XPENDING', 'stream', group, '-', '+', 9999);
      return [
        // Without their idle times.
        (consumers as unknown[][]).map((fields) => fields.slice(0, 4)),
        (pending as unknown[][]).map((fields) => fields.toSpliced(2, 1)),
      ];
    }),
  );
  return toText([
    groups,
    await redis.call('HPEXPIRETIME', ['expiring', 'FIELDS', 5000, ...numbers(5000)]),
    await redis.call('HPEXPIRETIME', 'hash', 'FIELDS', 2, BINARY, '__proto__'),
  ]);
}

for (const [file, flags, tags] of [
  ['snapshot.rdb', [], []],
  ['snapshot.ndjson', [], ['nightly']],
  ['scan.rdb', ['--allow-changes'], ['nightly']],
  ['scan.ndjson', ['--allow-changes'], ['nightly']],
] as const)
  it(`keeps every type and its side state in ${file}`, { tags: [...tags] }, async () => {
    await fill(target);
    await target.select(0);
    await fillSideState(target);
    const readAll = async () => [await contents(target), await sideState(target)];
    const expected = await readAll();
    expect(await rkv(['export', sandbox.path(file), ...flags])).toMatchObject(succeeded('21 keys'));
    await target.flushall();
    expect(await rkv(['import', sandbox.path(file)])).toMatchObject(succeeded('21 keys'));
    expect(await readAll()).toEqual(expected);
  });

it('exports one moment of several shards, beside a backup that it does not count as', {
  tags: ['nightly'],
}, async () => {
  await createBalances(target);
  const exportBalances = async () => expectBalanced(exportedValues((await rkv(['export'])).stdout));
  await whileWriting(transfer(target), async () => {
    await exportBalances();
    const { stdout } = await rkv(['status', '-o', 'json']);
    expect(JSON.parse(stdout).cluster.lastBackupAt ?? 0).toBe(0);
    const [backup] = await Promise.all([
      rkv(['backup', 'create', sandbox.path('beside.rkvb')]),
      exportBalances(),
    ]);
    expect(backup).toMatchObject({ code: 0 });
    const itself = ['import', '--from', `redis://${cluster.nodes[0]!.addresses.redis}`];
    expect(await rkv(itself)).toMatchObject(failed(7, 'rkv export --endpoints SOURCE |'));
  });
});

it('pipes a prefix, with field expiry, through stdout and stdin', async () => {
  await target.set('other', 'v');
  await target.call('HSETEX', 'user:1', 'PXAT', 4e12, 'FIELDS', 1, 'f', 'v');
  const { stdout } = await rkv(['export', '--prefix', 'user:']);
  await target.flushall();
  const cutOff = stdout.replace('{"rkv":"end"}\n', '');
  expect(await rkv(['import', '-'], { input: cutOff })).toMatchObject(failed(2, 'is cut off'));
  expect(await target.dbsize()).toBe(0);
  expect(await rkv(['import', '-'], { input: stdout })).toMatchObject(succeeded('1 key'));
  expect(await target.call('HPEXPIRETIME', 'user:1', 'FIELDS', 1, 'f')).toEqual([4e12]);
});

it('imports nothing from a file with a bad line, and does not export over a file', async () => {
  const file = sandbox.path('bad.ndjson');
  const text = '{"key":"a","value":"1"}\n{"key":"b"}\n';
  await writeFile(file, text);
  expect(await rkv(['import', file])).toMatchObject(failed(2, 'bad.ndjson, line 2'));
  expect(await target.dbsize()).toBe(0);
  expect(await rkv(['export', file])).toMatchObject(failed(7, 'already exists'));
  expect(await readFile(file, 'utf8')).toBe(text);
});

it('completes the batches and the large key that a split interrupts', async () => {
  const client = await connect({
    endpoints: [cluster.nodes[0]!.addresses.grpc!],
    timeoutMs: 30_000,
  });
  cleanups.push(() => client.close());
  async function* records(): AsyncGenerator<SourceRecord> {
    for (const i of numbers(500)) yield { record: { key: `${i}`, type: 'list', value: ['a'] } };
    yield { record: { key: 'large', type: 'list', more: true, value: ['a'] } };
    expect(await rkv(['shard', 'split', '8'])).toMatchObject({ code: 0 });
    yield { record: { key: 'large', type: 'list', part: 1, value: ['b'] } };
  }
  const ignore = () => undefined;
  await importRecords(client, records(), { onUnsupported: ignore, report: ignore });
  expect(await target.dbsize()).toBe(501);
  expect(await target.lrange('large', 0, -1)).toEqual(['a', 'b']);
});

// Last, because the cluster keeps its users.
it('lets a user without the backup right export only keys that stay the same', {
  tags: ['nightly'],
}, async () => {
  await target.acl('SETUSER', 'default', 'on', 'nopass', '~*', '&*', '+@all');
  await target.acl('SETUSER', 'reader', 'on', '>secret', '~*', '+@all', '-@dangerous');
  await target.acl('SETUSER', 'shop', 'on', '>secret', '~shop:*', '+@read', '+@transaction');
  await target.acl('SETUSER', 'scanner', 'on', '>secret', '~shop:*', '+scan', '+get');
  const exportAs = (user: string, ...args: string[]) =>
    rkv(['export', '--user', user, ...args], { env: { RKV_PASSWORD: 'secret' } });
  await target.set('shop:1', 'quiet');
  await createBalances(target);
  const quiet = succeeded('"quiet"}\n');
  expect(await exportAs('reader')).toMatchObject(quiet);
  expect(await exportAs('scanner', '--prefix', 'shop:')).toMatchObject(quiet);

  for (const rule of ['-function|list', '-ft._list']) {
    await target.acl('SETUSER', 'partial', 'on', '>secret', '~*', '+@all', '-@dangerous', rule);
    expect(await exportAs('partial')).toMatchObject(failed(4, 'add --skip-unreadable'));
  }
  expect(await exportAs('partial', '--skip-unreadable')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('search indexes, so they are left out'),
  });

  // Keys that keep expiring are no change.
  const brief = Array.from({ length: 2000 }, (_, i) => ['set', `shop:t${i}`, 1, 'px', 5 * (i + 1)]);
  await target.pipeline(brief).exec();

  await whileWriting(transfer(target), async () => {
    expect(await exportAs('shop', '--prefix', 'shop:')).toMatchObject(quiet);
    // Without the right to count the keys in a transaction, any write could hide a key.
    expect(await exportAs('scanner', '--prefix', 'shop:')).toMatchObject({ code: 7 });
    const torn = await exportAs('reader');
    expect(torn).toMatchObject(failed(7, 'add --allow-changes'));
    expect(torn.stdout).toMatch(/^{"rkv":"begin"}/);
    expect(torn.stdout).not.toContain('{"rkv":"end"}');
    const file = sandbox.path('torn.ndjson');
    expect(await exportAs('reader', file)).toMatchObject({ code: 7 });
    expect(existsSync(file)).toBe(false);
    expect(await exportAs('reader', '--allow-changes')).toMatchObject(quiet);
  });
});

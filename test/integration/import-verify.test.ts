/** `rkv migrate verify`, against real Redis servers. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { freePort } from '../../scripts/lib/free-port.js';
import type { Verification } from '../../src/tools/migrate/verify.js';
import { REDIS_SERVER, RedisServer } from '../redis/differential/server.js';
import { canRun } from '../support/dependencies.js';
import { type LocalCluster, useSandbox, waitFor } from './support.js';

const HAS_SERVERS =
  REDIS_SERVER &&
  ['6.2', '8.8'].every((version) => canRun(`redis-server-${version}`, ['--version']));
const sandbox = useSandbox('all');
const cleanups: (() => unknown)[] = [];
let cluster: LocalCluster;
let ours: Redis;

beforeAll(async () => {
  cluster = await sandbox.up(['-n', '1', '--shards', '2']);
  ours = new Redis(`redis://${cluster.nodes[0]!.addresses.redis}`, { protocol: 2 });
});
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  await ours.flushall();
});
afterAll(() => ours.disconnect());

async function startRedis(version: string, ...args: string[]) {
  const server = await RedisServer.start(
    ['--repl-diskless-sync-delay', '0', ...args],
    `redis-server-${version}`,
  );
  const redis = new Redis(server.port, '127.0.0.1', { protocol: 2 });
  cleanups.push(
    () => server.stop(),
    () => redis.disconnect(),
  );
  return { redis, port: server.port, url: `redis://127.0.0.1:${server.port}` };
}

/** Runs commands that are separated by semicolons. `@` stands for `key`. */
const run = (redis: Redis, script: string, key = '') =>
  Promise.all(
    script.split('; ').map((line) => {
      const [name, ...args] = line.split(' ');
      return redis.call(
        name!,
        args.map((arg) => Buffer.from(arg === '@' ? key : arg, 'latin1')),
      );
    }),
  );

async function verify(url: string, ...args: string[]) {
  const { code, stdout, stderr } = await cluster.rkv(
    'migrate',
    'verify',
    '--from',
    url,
    '--json',
    ...args,
  );
  expect(stderr).toBe('');
  const result: Verification = JSON.parse(stdout);
  const found = result.differences.map(
    ({ key, keyBase64, kind }) => `${kind}: ${key ?? keyBase64}`,
  );
  return { ...result, code, found: found.sort() };
}

async function follow(url: string) {
  const flags = ['--again', '--cluster', cluster.name];
  const child = sandbox.start(['migrate', 'follow', '--from', url, ...flags]);
  const closed = once(child, 'close');
  const stop = () => {
    child.kill('SIGKILL');
    return closed;
  };
  cleanups.push(() => cluster.rkv('migrate', 'abort', '--without-source'), stop);
  await waitFor('the copy', async () => (await ours.dbsize()) > 0);
  return stop;
}

const MANY = Array.from({ length: 2400 }, (_, i) => i).join(' ');
const STREAM =
  'XADD @ 1 f v; XADD @ 2 f v; XGROUP CREATE @ g 0; XREADGROUP GROUP g a COUNT 1 STREAMS @ >';
const EXPIRING_FIELD = 'HSET @ f v g w; HPEXPIREAT @ 4000000000000 FIELDS 1 f';

/** How to create a key, how to change it on one side, and the resulting difference. */
const CASES = [
  ['SET @ a', 'DEL @; SADD @ a', 'type'],
  ['SET @ \xff', 'SET @ \xfe', 'value'],
  ['SET @ a', 'EXPIRE @ 999', 'expiry'],
  ['SET @ a EXAT 4000000000', 'EXPIREAT @ 4000000002', 'expiry'],
  ['SET @ a EXAT 4000000000', 'PEXPIREAT @ 4000000000900', null],
  ['PFADD @ a b', 'PFADD @ c', 'value'],
  ['PFADD @ a b', 'PFCOUNT @', null],
  ['RPUSH @ a b', 'LMOVE @ @ LEFT RIGHT', 'value'],
  ['RPUSH @ ab c', 'LSET @ 0 a; LSET @ 1 bc', 'value'],
  [`RPUSH @ ${MANY}`, 'RPOP @', 'value'],
  [`SADD @ ${MANY}`, 'SADD @ \xff', 'value'],
  ['SADD @ a b', 'SREM @ a; SADD @ c', 'value'],
  [`ZADD @ ${MANY} inf a -inf b 0.1 c 1e300 d`, 'ZREM @ 1', 'value'],
  ['ZADD @ 0.1 a', 'ZADD @ 0.10000000000000002 a', 'value'],
  [`HSET @ ${MANY}`, 'HDEL @ 2000', 'value'],
  ['HSET @ \xff a', 'HSET @ \xff b', 'value'],
  [EXPIRING_FIELD, 'HPERSIST @ FIELDS 1 f', 'expiry'],
  [EXPIRING_FIELD, 'HDEL @ f', 'value'],
  [STREAM, 'XDEL @ 2', 'value'],
  [STREAM, 'XSETID @ 9', 'value'],
  [STREAM, 'XGROUP CREATE @ h $', 'groups'],
  [STREAM, 'XGROUP SETID @ g 2', 'groups'],
  [STREAM, 'XACK @ g 1', 'groups'],
  [STREAM, 'XCLAIM @ g b 0 1', 'groups'],
  [STREAM, 'XREADGROUP GROUP g a STREAMS @ 0; XGROUP CREATECONSUMER @ g idle', null],
] as const;

describe.skipIf(!HAS_SERVERS)('without a follower', () => {
  it('finds each kind of difference, on either side', async () => {
    const { redis, url } = await startRedis('8.8');
    const cases = Object.entries({ redis, ours }).flatMap(([side, server]) =>
      CASES.map(([create, change, kind], i) => ({
        key: `${side} ${i} ${kind}`,
        server,
        create,
        change,
        kind,
      })),
    );
    for (const server of [redis, ours]) {
      await Promise.all(cases.map(({ key, create }) => run(server, create, key)));
      await server.setrange('long', 9_000_000, 'a');
    }
    expect(await verify(url)).toMatchObject({ code: 0, keys: cases.length + 1, found: [] });

    for (const { key, server, change } of cases) await run(server, change, key);
    await run(redis, 'SET \xff v; SETRANGE long 8999999 b');
    await run(ours, 'SELECT 15; HSET other f v; SELECT 0');
    const planted = cases.flatMap(({ key, kind }) => (kind ? `${kind}: ${key}` : []));
    const found = [...planted, 'missing: /w==', 'extra: other', 'value: long'].sort();
    expect(await verify(url)).toMatchObject({ code: 8, found, changing: 0, truncated: false });
  });

  it('accepts data that is about to expire, and skipped keys', { tags: ['nightly'] }, async () => {
    const { redis, url } = await startRedis('8.8', '--databases', '32');
    await run(
      redis,
      'SET a v EX 500; HSET h f v; HSETEX h EX 500 FIELDS 1 a v; VADD vectors VALUES 1 1 a; SELECT 20; SET high v',
    );
    await run(ours, 'HSETEX b EX 500 FIELDS 1 f v; HSET h f v; HSETEX h EX 500 FIELDS 1 b v');
    expect((await verify(url)).found).toEqual([
      'extra: b',
      'missing: a',
      'missing: high',
      'missing: vectors',
      'value: h',
    ]);
    expect((await verify(url, '--ttl-tolerance', '10m', '--skip-unsupported')).found).toEqual([]);
  });

  it('fails if it may not read the libraries', async () => {
    const { redis, url } = await startRedis('8.8');
    await redis.function('LOAD', "#!lua name=l\nredis.register_function('f', function() end)");
    await run(redis, 'ACL SETUSER mover on nopass ~* +@all -function');
    expect(await verify(url.replace('//', '//mover@'))).toMatchObject({
      code: 5,
      verified: false,
      libraries: null,
    });
  });

  it("does not judge expiry by this machine's clock", async () => {
    const { redis, url } = await startRedis('6.2');
    await run(redis, 'SET same v EX 3600; SET lost v EX 3600; SET other a EX 3600');
    await run(ours, 'SET same v EX 3600; SET other b EX 3600');
    const preload = sandbox.path('a-day-ahead.cjs');
    await writeFile(preload, 'const { now } = Date; Date.now = () => now() + 86_400_000;');
    const { stdout } = await sandbox.rkv(
      ['migrate', 'verify', '--from', url, '--ttl-tolerance', '1m', '--cluster', cluster.name],
      { env: { NODE_OPTIONS: `--require ${JSON.stringify(preload)}` } },
    );
    expect(stdout).toMatch(/missing: key "lost".*value: key "other".*: 2 differences/s);
  });

  it('compares a renumbered database, and stops at 1,000 differences', {
    tags: ['nightly'],
  }, async () => {
    const { redis, url } = await startRedis('6.2');
    await run(redis, `MSET ${MANY}; SELECT 3; SET k v EX 999; SET lost v`);
    await run(ours, 'SET k v EX 999');
    const args = ['--from', `${url}/3`, '--database', '0', '--ttl-tolerance', '1m'];
    expect(await cluster.rkv('migrate', 'verify', ...args)).toMatchObject({
      code: 8,
      stdout: 'missing: key "lost" in database 0\ncompared 1 key: 1 difference\n',
    });
    expect(await verify(url)).toMatchObject({ code: 8, truncated: true, found: { length: 1000 } });
  });

  it('finds the master through a Sentinel, and reads it while it is paused', async () => {
    const { redis, port } = await startRedis('8.8');
    const sentinelPort = await freePort();
    const file = sandbox.path('sentinel.conf');
    await writeFile(
      file,
      `bind 127.0.0.1\nport ${sentinelPort}\nsentinel monitor main 127.0.0.1 ${port} 1\n`,
    );
    const sentinel = spawn('redis-server', [file, '--sentinel'], { stdio: 'ignore' });
    const probe = new Redis(sentinelPort, '127.0.0.1', { protocol: 2 }).on(
      'error',
      () => undefined,
    );
    cleanups.push(
      () => sentinel.kill('SIGKILL'),
      () => probe.disconnect(),
    );
    await probe.ping();
    await run(redis, 'MSET a 1 b 2; CLIENT PAUSE 600000 WRITE');
    await ours.set('a', 1);
    const { found } = await verify(`redis://127.0.0.1:${sentinelPort}`, '--from-sentinel', 'main');
    expect(found).toEqual(['missing: b']);
  });
});

describe.skipIf(!HAS_SERVERS)('while following', () => {
  /** Changes the source without telling its replicas. */
  const diverge = (redis: Redis, name: string, key: string, ...args: string[]) =>
    redis.eval(
      'redis.set_repl(redis.REPL_NONE) redis.call(unpack(ARGV))',
      1,
      key,
      name,
      key,
      ...args,
    );

  for (const version of ['6.2', '8.8']) {
    it(`tells differences from the writes of a busy Redis ${version}`, {
      tags: ['nightly'],
    }, async () => {
      const { redis, url } = await startRedis(version);
      await run(redis, STREAM, 'quiet');
      await run(
        redis,
        `${STREAM}; XREADGROUP GROUP g a STREAMS @ >; MSET a 1 b 2; RPUSH queue x`,
        'claimed',
      );
      await run(
        redis,
        'ACL SETUSER mover on nopass ~* +@read +@connection +@transaction +select +info +psync +replconf +client +cluster',
      );
      const restricted = url.replace('//', '//mover@');
      const stopFollower = await follow(restricted);
      let isBusy = true;
      const load = (async () => {
        for (let i = 0; isBusy; i++) {
          await run(
            redis,
            `INCR hot; SET session:${i} v PX 300; XCLAIM claimed g c${i} 0 1 JUSTID`,
          );
          await run(
            redis,
            i % 2 ? 'LPOP queue; SET shape v' : 'RPUSH queue x; DEL shape; SADD shape v',
          );
          await sleep(2);
        }
      })();
      const stopLoad = () => {
        isBusy = false;
        return load;
      };
      cleanups.push(stopLoad);
      const loaded = await verify(restricted);
      expect(loaded).toMatchObject({ code: loaded.changing > 0 ? 5 : 0, found: [] });

      await diverge(redis, 'INCR', 'a');
      await diverge(redis, 'DEL', 'b');
      await diverge(redis, 'SET', 'c', 'v');
      await diverge(redis, 'XACK', 'quiet', 'g', '1');
      await diverge(redis, 'INCRBY', 'hot', '1000000');
      const found = ['extra: b', 'groups: quiet', 'missing: c', 'value: a', 'value: hot'];
      const busy = await verify(restricted);
      // The counter is provably wrong only if the writer happens to stall.
      const unproven = busy.changingKeys.filter(({ key }) => key === 'hot').map(() => 'value: hot');
      expect([...busy.found, ...unproven]).toEqual(found);
      await stopLoad();
      expect(await verify(restricted)).toMatchObject({ code: 8, found });

      await stopFollower();
      await redis.incr('hot');
      expect(
        await cluster.rkv('migrate', 'verify', '--from', url, '--wait-timeout', '100ms'),
      ).toMatchObject({
        code: 5,
        stderr: expect.stringContaining('did not catch up'),
      });
    });
  }

  it('compares every master of a Redis Cluster', { tags: ['nightly'] }, async () => {
    const busPorts = [await freePort(), await freePort()];
    const start = (i: number) =>
      startRedis('8.8', '--cluster-enabled', 'yes', '--cluster-port', `${busPorts[i]}`);
    const [first, second] = [await start(0), await start(1)];
    await run(second.redis, 'CLUSTER ADDSLOTSRANGE 8192 16383');
    await run(
      first.redis,
      `CLUSTER ADDSLOTSRANGE 0 8191; CLUSTER MEET 127.0.0.1 ${second.port} ${busPorts[1]}`,
    );
    await waitFor('the Redis Cluster', () =>
      Promise.all([run(first.redis, 'SET b 1; SET c 1'), run(second.redis, 'SET a 1')]).catch(
        () => false,
      ),
    );
    await follow(first.url);
    expect(await verify(first.url)).toMatchObject({ code: 0, keys: 3 });
    await diverge(first.redis, 'INCR', 'b');
    await diverge(second.redis, 'SET', 'd', 'v');
    expect((await verify(first.url)).found).toEqual(['missing: d', 'value: b']);
  });
});

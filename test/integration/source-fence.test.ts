/** The fence of a cutover, on real servers. follow-recovery.test.ts has it together with rkv. */
import { writeFile } from 'node:fs/promises';
import { execa } from 'execa';
import { Redis } from 'ioredis';
import { afterEach, describe, expect, it } from 'vitest';
import { freePort } from '../../scripts/lib/free-port.js';
import { findMasters, parseRedisUrl } from '../../src/tools/migrate/redis-source.js';
import {
  describeEarlierFence,
  liftEarlierFence,
  SourceFence,
} from '../../src/tools/migrate/source-fence.js';
import { hasServer, REDIS_SERVER, RedisServer } from '../redis/differential/server.js';
import { useSandbox, waitFor } from './support.js';

const REFUSED = /NOREPLICAS/;
const SCRIPT = "return redis.call('incr', 'n')";
const sandbox = useSandbox('all');
const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

function connect(port: number): Redis {
  const redis = new Redis(port, '127.0.0.1', { protocol: 2 }).on('error', () => undefined);
  cleanups.push(() => redis.disconnect());
  return redis;
}

async function start(args: string[] = [], program?: string) {
  const server = await RedisServer.start(['--repl-diskless-sync-delay', '0', ...args], program);
  cleanups.push(() => server.stop());
  const { port } = server;
  return { redis: connect(port), port, url: `redis://127.0.0.1:${port}` };
}

function startFromFile(...args: string[]) {
  const child = execa('redis-server', args, { reject: false });
  const stop = () => child.kill('SIGKILL') && child;
  cleanups.push(stop);
  return stop;
}

const sourceOf = (url: string) => ({ ...parseRedisUrl(url), timeoutMs: 30_000 });
const lift = async (url: string) => liftEarlierFence(await findMasters(sourceOf(url)));
const settings = async (redis: Redis) => [
  await redis.config('GET', 'min-replicas-to-write'),
  await redis.config('GET', 'min-replicas-max-lag'),
];
const linked = (master: Redis) =>
  waitFor('the replica', async () => (await master.info('replication')).includes('state=online'));

async function raise(url: string, mode: 'on' | 'force' = 'on'): Promise<SourceFence> {
  const fence = new SourceFence(sourceOf(url), mode);
  await fence.prepare(await findMasters(sourceOf(url)));
  await fence.raise();
  return fence;
}

for (const program of ['redis-server', 'redis-server-8.8', 'valkey-server-9'])
  it.skipIf(!hasServer(program))(`refuses every kind of write to ${program}`, async () => {
    const { redis, port, url } = await start([], program);
    await redis.function(
      'LOAD',
      `#!lua name=l\nredis.register_function('f', function() ${SCRIPT} end)`,
    );
    const [queued, blocked, held] = [connect(port), connect(port), connect(port)];
    await Promise.all([queued.call('MULTI'), queued.call('INCR', 'n')]);
    const pop = blocked.blpop('jobs', 0).catch(() => 'disconnected');
    const blockedClients = (count: number) =>
      waitFor('the clients', async () =>
        (await redis.info('clients')).includes(`blocked_clients:${count}`),
      );
    await blockedClients(1);
    await redis.call('CLIENT', 'PAUSE', 600_000, 'WRITE');
    const write = held.incr('n').catch(String);
    await blockedClients(2);

    const fence = await raise(url);
    await redis.call('CLIENT', 'UNPAUSE');
    expect(await write).toMatch(REFUSED);
    await expect(queued.call('EXEC')).rejects.toThrow(REFUSED);
    await expect(redis.eval(SCRIPT, 0)).rejects.toThrow(REFUSED);
    await expect(redis.fcall('f', 0)).rejects.toThrow(REFUSED);
    await expect(redis.rpush('jobs', 'late')).rejects.toThrow(REFUSED);
    expect(await redis.dbsize()).toBe(0);

    expect(await fence.lift()).toBe(true);
    await redis.rpush('jobs', 'next');
    expect(await pop).toEqual(['jobs', 'next']);
  });

it.skipIf(!hasServer('redis-server-6.2'))('must be forced on Redis 6.2', async () => {
  const { redis, url } = await start([], 'redis-server-6.2');
  await expect(raise(url)).rejects.toThrow('scripts of Redis 6.2');
  await raise(url, 'force');
  await expect(redis.incr('n')).rejects.toThrow(REFUSED);
  expect(await redis.eval(SCRIPT, 0)).toBe(1);
});

describe.skipIf(!REDIS_SERVER)('a fence', () => {
  it('is lifted to the original settings by another command, however often it was raised', async () => {
    const { redis, url } = await start();
    for (const [replicas, lag] of [
      [0, 10],
      [2, 7],
      [1, 0],
      [1_000_000, 10],
    ] as const) {
      await redis.call(
        'CONFIG',
        'SET',
        'min-replicas-to-write',
        replicas,
        'min-replicas-max-lag',
        lag,
      );
      const original = await settings(redis);
      await raise(url);
      await raise(url);
      await expect(redis.incr('n')).rejects.toThrow(REFUSED);
      expect(await lift(url)).toBe(true);
      expect(await settings(redis)).toEqual(original);
    }
  });

  it('survives a restart, and is undone by the printed commands', async () => {
    const port = await freePort();
    const file = sandbox.path('redis.conf');
    await writeFile(
      file,
      `bind 127.0.0.1\nport ${port}\ndir ${JSON.stringify(sandbox.path('.'))}\nsave ""\nmin-replicas-max-lag 0\n`,
    );
    let stop = startFromFile(file);
    const restart = async (): Promise<Redis> => {
      await stop();
      stop = startFromFile(file);
      return connect(port);
    };
    const original = await settings(connect(port));
    const url = `redis://127.0.0.1:${port}`;
    const [server] = await (await raise(url)).finalize();
    expect(server).toMatchObject({ port, isSaved: true });
    await expect((await restart()).incr('n')).rejects.toThrow(REFUSED);
    expect(await describeEarlierFence(await findMasters(sourceOf(url)))).toContain(
      server!.undo.join('; '),
    );
    await execa('sh', ['-c', server!.undo.join('\n')]);
    expect(await settings(await restart())).toEqual(original);
  });

  it('of a finished cutover outlasts the abort or failed cutover of another cluster', async () => {
    const { redis, url } = await start();
    await (await raise(url)).finalize();
    await lift(url);
    await (await raise(url)).lift();
    await expect(redis.incr('n')).rejects.toThrow(REFUSED);
  });

  it('holds after a failover', async () => {
    const master = await start();
    const replica = await start(['--replicaof', '127.0.0.1', `${master.port}`]);
    await linked(master.redis);
    const servers = await (await raise(master.url)).finalize();
    expect(servers).toMatchObject([{ port: master.port, isSaved: false }, { port: replica.port }]);
    await replica.redis.replicaof('NO', 'ONE');
    await expect(replica.redis.incr('n')).rejects.toThrow(REFUSED);
  });

  it("leaves alone an unrelated server at a replica's address", async () => {
    const [master, other] = await Promise.all([start(), start()]);
    await start([
      '--replicaof',
      '127.0.0.1',
      `${master.port}`,
      '--replica-announce-port',
      `${other.port}`,
    ]);
    await linked(master.redis);
    await expect(raise(master.url)).rejects.toThrow('would accept writes after a failover');
    expect(await master.redis.incr('n')).toBe(1);
    await raise(master.url, 'force');
    expect(await other.redis.incr('n')).toBe(1);
  });

  it('is refused if another database has keys or a waiting worker', async () => {
    const { redis, port, url } = await start();
    await redis.set('k', 'v');
    await (await raise(`${url}/0`)).lift();
    await expect(raise(`${url}/3`)).rejects.toThrow('writes to database 0');
    await redis.del('k');
    await (await raise(`${url}/3`)).lift();
    connect(port)
      .blpop('jobs', 0)
      .catch(() => undefined);
    await waitFor('the worker', async () => (await redis.info()).includes('blocked_clients:1'));
    await expect(raise(`${url}/3`)).rejects.toThrow('writes to database 0');
    expect(await redis.incr('n')).toBe(1);
  });

  it('is refused if a Sentinel watches the server in the URL', async () => {
    const { redis, port, url } = await start();
    const file = sandbox.path('sentinel.conf');
    await writeFile(
      file,
      `bind 127.0.0.1\nport ${await freePort()}\nsentinel monitor main 127.0.0.1 ${port} 1\n`,
    );
    startFromFile(file, '--sentinel');
    await waitFor('the Sentinel', async () =>
      `${await redis.client('LIST')}`.includes('sentinel-'),
    );
    await expect(raise(url)).rejects.toThrow('Sentinel manages it');
  });

  it('needs CONFIG SET, and prints no password', async () => {
    const { redis, url } = await start();
    const login = url.replace('//', "//o'hara:secret@");
    await redis.acl('SETUSER', "o'hara", 'on', '>secret', '+@all', '-config|set');
    await expect(raise(login, 'force')).rejects.toMatchObject({
      details: { hint: expect.stringContaining('--no-fence') },
    });
    await redis.acl('SETUSER', "o'hara", '+config');
    const [server] = await (await raise(login)).finalize();
    expect(`${server!.undo}`).not.toContain('secret');
    await execa('sh', ['-c', server!.undo.join('\n')], { input: 'secret\n' });
    expect(await redis.incr('n')).toBe(1);
  });
});

/** `rkv migrate follow` with every supported server and topology, and with failures. */
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { type AddressInfo, connect, createServer } from 'node:net';
import { execa } from 'execa';
import type { Redis } from 'ioredis';
import { describe, expect, it, vi } from 'vitest';
import { freePort } from '../../scripts/lib/free-port.js';
import { RkvError } from '../../src/common/errors.js';
import { keySlot } from '../../src/shard/slot.js';
import { cutOver } from '../../src/tools/migrate/cutover.js';
import { parseRedisUrl } from '../../src/tools/migrate/redis-source.js';
import {
  advice,
  count,
  FollowFixture,
  failed,
  library,
  runWriteCommands,
} from '../integration/follow-support.js';
import { waitFor } from '../integration/support.js';
import { REDIS_SERVER } from '../redis/differential/server.js';
import { useCertificates } from '../support/certificates.js';
import { canRun } from '../support/dependencies.js';

const MIB = 1024 * 1024;
const rkv = new FollowFixture(1);
const certificates = useCertificates();

const has = (key: string, value: unknown) => async () => (await rkv.target.get(key)) === `${value}`;
const offsetOf = async (redis: Redis) =>
  /master_repl_offset:\d+/.exec(await redis.info('replication'))?.[0];
const replicated = (master: Redis, replica: Redis) =>
  waitFor(
    'the replica',
    async () =>
      (await replica.info('replication')).includes('master_link_status:up') &&
      (await offsetOf(master)) === (await offsetOf(replica)),
  );

describe('versions', () => {
  for (const program of [
    'redis-server-6.2',
    'redis-server-7.4',
    'redis-server-8.8',
    'valkey-server-9',
  ])
    it.skipIf(!canRun(program, ['--version']))(`follows ${program}`, async () => {
      const { redis, from, port } = await rkv.startRedis([], program);
      await runWriteCommands(redis);
      const importer = await rkv.startFollowing(from);
      expect(await runWriteCommands(redis)).toBeGreaterThan(120);
      // Idle workers do not hold up a cutover.
      const poll = async (worker: Redis) => {
        for (;;) {
          await worker.bzpopmin('none', 0.01);
          await worker.eval("return redis.call('rpoplpush', 'none', 'active')", 0);
          await worker.xreadgroup('GROUP', 'g', 'idle', 'BLOCK', 10, 'STREAMS', 'y4', '>');
        }
      };
      poll(rkv.connect(port)).catch(() => undefined);
      await rkv.finish(importer, from, ...(program.endsWith('6.2') ? ['--force-fence'] : []));
      await expect(redis.incr('late')).rejects.toThrow('NOREPLICAS');
      expect(await redis.info('stats')).toContain('sync_full:1\r');
    });
});

describe('caveats', () => {
  it.skipIf(!canRun('valkey-server-9', ['--version']))(
    'cuts over after an uncertain JSON write only if told to',
    async () => {
      const { redis, from } = await rkv.startRedis(
        ['--enable-debug-command', 'yes'],
        'valkey-server-9',
      );
      const first = await rkv.startFollowing(from);
      // The server has no JSON module, so the commands are only put into its replication stream.
      await redis.call('DEBUG', 'REPLICATE', 'JSON.SET', 'k', '$', '{"o":{"w":3}}');
      await redis.call('DEBUG', 'REPLICATE', 'JSON.NUMINCRBY', 'k', '$.o[?(@.w>2)].w', 1);
      await first.prints('another result for JSON.NUMINCRBY');
      await first.kill();
      await rkv.startFollowing(from);
      const refusal = await rkv.migrate('cutover', ...from, '--pause', '10m');
      expect(refusal).toMatchObject(failed(7, 'JSON.NUMINCRBY of key "k"'));
      await redis.set('unpaused', 1);
      expect(
        await rkv.migrate(...advice(refusal, /cutover --accept-uncertain/), ...from),
      ).toMatchObject(failed(0, '1 JSON write differently'));
      expect(await rkv.target.incr('unpaused')).toBe(2);
    },
  );

  it.skipIf(!canRun('redis-server-8.8', ['--version']))(
    'names what it does not carry over',
    async () => {
      const { redis, from } = await rkv.startRedis([], 'redis-server-8.8');
      await redis.call('XADD', 's', 'IDMP', 'producer', 'message', '*', 'f', 'v');
      await redis.acl('SETUSER', 'app');
      await redis.script('LOAD', 'return 1');
      await redis.call(
        'CONFIG',
        'SET',
        'notify-keyspace-events',
        'Ex',
        'maxmemory',
        '1gb',
        'maxmemory-policy',
        'allkeys-lru',
      );
      const importer = await rkv.startFollowing(from);
      rkv.cleanups.push(() => rkv.client.admin.changeSettings({ notifyKeyspaceEvents: null }));
      for (const { code, stderr } of [
        await rkv.migrate('cutover', ...from),
        await importer.exited,
      ]) {
        expect(code, stderr).toBe(0);
        expect(stderr).toMatch(/ACL users.*cached scripts.*maxmemory-policy.*IDMP/s);
        expect(stderr.match(/not carried over/g)).toHaveLength(4);
      }
      const { code, stderr } = await rkv.import(...from);
      expect(code, stderr).toBe(0);
      expect(stderr).toMatch(/ACL users.*cached scripts.*maxmemory-policy.*keyspace-events.*IDMP/s);
    },
  );
});

describe.skipIf(!REDIS_SERVER)('topologies', () => {
  it('resumes and aborts after the loss of the Sentinel in the URL', async () => {
    const master = await rkv.startRedis();
    const startSentinel = async () => {
      const port = await freePort();
      const config = rkv.sandbox.path(`sentinel-${port}.conf`);
      await writeFile(
        config,
        `bind 127.0.0.1\nport ${port}\nsentinel monitor main 127.0.0.1 ${master.port} 2\n`,
      );
      const child = execa({ reject: false })`redis-server ${config} --sentinel`;
      const stop = () => child.kill() && child;
      rkv.cleanups.push(stop);
      return { port, stop, redis: rkv.connect(port) };
    };
    const { port, stop, redis } = await startSentinel();
    await startSentinel();
    await waitFor('the peer', async () => (await redis.info('sentinel')).includes('sentinels=2'));
    const from = ['--from', `redis://127.0.0.1:${port}`, '--from-sentinel', 'main'];
    await (await rkv.startFollowing(from)).kill();
    await stop();
    await count(master.redis);
    await rkv.follow(from).until(has('n', 100));
    expect(await rkv.migrate('abort', ...from)).toMatchObject({ code: 0 });
    expect(await rkv.import(...from)).toMatchObject({
      stderr: expect.stringContaining('name another node'),
    });
  });

  it('follows one database over TLS as an ACL user', async () => {
    const port = await freePort();
    const { redis } = await rkv.startRedis([
      ...['--tls-port', `${port}`, '--tls-auth-clients', 'no', '--databases', '32'],
      ...['--tls-cert-file', certificates.path('node.crt')],
      ...['--tls-key-file', certificates.path('node.key')],
    ]);
    await redis.acl('SETUSER', 'mover', 'on', '>sécret', '+info', '+psync', '+replconf');
    await redis.acl('SETUSER', 'default', 'off');
    await writeFile(rkv.sandbox.path('password'), 'sécret\n');
    await redis.multi().set('other', 1).select(20).mset('copied', 1, 'moved', 1).exec();
    const from = [
      ...['--from', `rediss://mover@localhost:${port}/20`, '--from-password-file', 'password'],
      ...['--from-cacert', certificates.path('ca.crt')],
    ];
    const importer = await rkv.startFollowing([...from, '--database', '0']);
    expect(await rkv.migrate('follow', ...from)).toMatchObject(failed(7, 'other databases'));
    await redis.multi().move('moved', 1).incr('n').select(0).incr('other').exec();
    const unfenced = advice(await rkv.migrate('cutover', ...from), /--no-fence/);
    expect(await rkv.migrate('cutover', ...from, ...unfenced)).toMatchObject({ code: 0 });
    expect(await importer.exited).toMatchObject({ code: 0 });
    expect((await rkv.target.keys('*')).sort()).toEqual(['copied', 'n']);
  });

  it('resumes after a Sentinel failover', async () => {
    const master = await rkv.startRedis();
    const replica = await rkv.startRedis(['--replicaof', '127.0.0.1', `${master.port}`]);
    await replicated(master.redis, replica.redis);
    const port = await freePort();
    const config = rkv.sandbox.path('sentinel.conf');
    await writeFile(
      config,
      `bind 127.0.0.1\nport ${port}\nrequirepass watch\nsentinel monitor main 127.0.0.1 ${master.port} 1\n` +
        'sentinel down-after-milliseconds main 2000\n',
    );
    const sentinel = execa({ reject: false })`redis-server ${config} --sentinel`;
    rkv.cleanups.push(() => sentinel.kill() && sentinel);
    await rkv.connect(port, { password: 'watch' }).ping();
    const from = ['--from', `redis://127.0.0.1:${port}`, '--from-sentinel', 'main'];
    expect(await rkv.migrate('follow', ...from)).toMatchObject(failed(4, 'SENTINEL_PASSWORD'));
    rkv.sandbox.env.RKV_FROM_SENTINEL_PASSWORD = 'watch';
    const importer = await rkv.startFollowing(from);
    await count(master.redis);
    await replicated(master.redis, replica.redis);
    await master.stop();
    await waitFor('the failover', () => replica.redis.set('promoted', 1));
    await count(replica.redis);
    await importer.until(has('n', 200));
    await rkv.finish(
      importer,
      from,
      ...advice(await rkv.migrate('cutover', ...from), /--force-fence/),
    );
    await expect(replica.redis.incr('n')).rejects.toThrow('NOREPLICAS');
    expect(await replica.redis.info('stats')).toContain('sync_full:0\r');
  });

  it('follows a cluster through the loss of its seed and a slot migration', async () => {
    const start = async () => {
      const bus = `${await freePort()}`;
      const node = await rkv.startRedis(['--cluster-enabled', 'yes', '--cluster-port', bus]);
      return { ...node, bus, id: await node.redis.cluster('MYID') };
    };
    const [low, high, replica] = [await start(), await start(), await start()];
    await low.redis.cluster('ADDSLOTSRANGE', 0, 8000);
    await high.redis.cluster('ADDSLOTSRANGE', 8001, 16_383);
    for (const { port, bus } of [high, replica])
      await low.redis.call('CLUSTER', 'MEET', '127.0.0.1', port, bus);
    await waitFor('the gossip', () => replica.redis.cluster('REPLICATE', low.id));
    for (const { redis } of [low, high, replica])
      await waitFor('the slots', async () => (await redis.cluster('INFO')).includes('state:ok'));
    await replicated(low.redis, replica.redis);
    const write = (owner: Redis) => Promise.all([count(owner, 'b'), count(high.redis, 'a')]);
    await write(low.redis);
    const importer = await rkv.startFollowing(low.from);
    const id = await rkv.importId();
    for (const { redis } of [low, high]) await redis.function('LOAD', library('everywhere'));
    await write(low.redis);
    await replicated(low.redis, replica.redis);
    await low.stop();
    await replica.redis.cluster('FAILOVER', 'TAKEOVER');
    await waitFor('the failover', () => replica.redis.set('{b}promoted', 1));
    await write(replica.redis);
    await importer.until(has('b', 300));
    expect(await rkv.importId()).toBe(id);
    expect(await rkv.migrate('verify', ...low.from)).toMatchObject({ code: 0 });
    expect(
      await rkv.migrate('cutover', ...low.from, '--without-source', '--allow-incomplete'),
    ).toMatchObject(failed(7, 'Redis is up'));

    const slot = keySlot(Buffer.from('a'));
    await replica.redis.cluster('SETSLOT', slot, 'IMPORTING', high.id);
    await high.redis.cluster('SETSLOT', slot, 'MIGRATING', replica.id);
    await high.redis.call('MIGRATE', '127.0.0.1', replica.port, '', 0, 9000, 'KEYS', 'a', '{a}log');
    await importer.prints('migrating slots; waiting');
    expect(await rkv.migrate('cutover', ...high.from, '--wait-timeout', '1ms')).toMatchObject({
      code: 5,
    });
    for (const { redis } of [replica, high])
      await redis.cluster('SETSLOT', slot, 'NODE', replica.id);
    await count(replica.redis, 'a');
    await rkv.finish(importer, low.from, '--pause', '1m');
    for (const { redis } of [replica, high])
      await expect(redis.flushall()).rejects.toThrow('NOREPLICAS');
    expect(await rkv.target.get('a')).toBe('400');
    expect(await rkv.target.fcall('everywhere', 0)).toBe(1);
  });
});

describe.skipIf(!REDIS_SERVER)('a racing cutover', () => {
  async function prepare(path = '') {
    const { redis, port } = await rkv.startRedis();
    const from = ['--from', `redis://127.0.0.1:${port}${path}`];
    await rkv.startFollowing(from);
    rkv.cleanups.push(() => vi.restoreAllMocks());
    const timeoutMs = 20_000;
    const source = { ...parseRedisUrl(from[1]!), timeoutMs };
    const { backup } = rkv.client.admin;
    return { redis, from, backup, original: { ...backup }, options: { source, timeoutMs } };
  }

  it('leaves the source paused if another one has opened rkv', async () => {
    const { redis, backup, original, options } = await prepare();
    const id = await rkv.importId();
    vi.spyOn(backup, 'getRestore').mockImplementation(async () => {
      if ((await redis.info('commandstats')).includes('client|pause'))
        await waitFor('the other cutover', () => backup.finishRestore(id!, []).then(() => true));
      return original.getRestore();
    });
    const error = await cutOver(rkv.client, { ...options, pauseMs: 60_000 }).catch(String);
    expect(await redis.info('commandstats')).not.toContain('client|unpause');
    expect(error).toContain('another command has cut over');
  });

  it('fences again if another one opens rkv while it lifts the fence', async () => {
    const { redis, backup, original, options } = await prepare();
    const id = await rkv.importId();
    const isFenced = async () => (await redis.config('GET', 'min-replicas-to-write'))[1] !== '0';
    let wasFenced = false;
    vi.spyOn(backup, 'finishRestore').mockImplementation(async () => {
      wasFenced = await isFenced();
      throw new RkvError('CONFLICT', 'refused');
    });
    vi.spyOn(backup, 'getRestore').mockImplementation(async () => {
      if (wasFenced && !(await isFenced()))
        await waitFor('the other cutover', () => original.finishRestore(id!, []).then(() => true));
      return original.getRestore();
    });
    await expect(cutOver(rkv.client, options)).rejects.toThrow('another command has cut over');
    await expect(redis.incr('late')).rejects.toThrow('NOREPLICAS');
  });

  it.for(['', '/0'])(
    'reports a late write to redis://host%s, and warns when repeated',
    async (path) => {
      const { redis, from, backup, original, options } = await prepare(path);
      vi.spyOn(backup, 'finishRestore').mockImplementation(async (...args) => {
        await original.finishRestore(...args);
        await redis.incr('late');
      });
      await expect(cutOver(rkv.client, { ...options, fence: 'off' })).rejects.toThrow(
        'written to during the cutover',
      );
      expect((await rkv.migrate('cutover', ...from)).stderr).toContain('an earlier command');
    },
  );
});

describe.skipIf(!REDIS_SERVER)('failures', () => {
  it('resumes in the selected database, and keeps a key whose TTL was extended', async () => {
    const { redis, from } = await rkv.startRedis();
    const first = await rkv.startFollowing(from);
    // Only rkv gets the short TTL, so the key cannot expire in Redis before it is extended.
    const expireInRkv = "redis.set_repl(redis.REPL_NONE) redis.call('persist', 'session')";
    await redis
      .multi()
      .set('session', 1, 'PX', 1000)
      .eval(expireInRkv, 0)
      .select(3)
      .incr('n')
      .exec();
    await first.until(() => rkv.hasKeys());
    await first.kill();
    await redis.multi().incr('n').select(0).expire('session', 9000).exec();
    const cutover = await rkv.migrate('cutover', ...from, '--pause', '1h', '--wait-timeout', '1s');
    expect(cutover).toMatchObject(failed(5, 'bytes behind'));
    await redis.set('unpaused', 1);
    await waitFor('the old expiry', async () => (await rkv.target.get('session')) === null);
    await rkv.finish(rkv.follow(from), from);
    expect(await rkv.target.get('session')).toBe('1');
    expect(await redis.info('stats')).toContain('sync_full:1\r');
    expect(await rkv.migrate('cutover', ...from)).toMatchObject({ code: 0 });
    expect(await rkv.migrate('follow', ...from, '--again')).toMatchObject(failed(7, 'not empty'));
  });

  it('does not bring back finished jobs when it is restarted after the cutover', async () => {
    const { redis, from } = await rkv.startRedis();
    await redis.rpush('jobs', 'pay');
    await rkv.finish(await rkv.startFollowing(from), from);
    expect(await rkv.target.lpop('jobs')).toBe('pay');
    await expect(rkv.startFollowing(from)).rejects.toThrow();
    expect(await rkv.migrate('follow', ...from)).toMatchObject(failed(7, 'already been cut over'));
    expect(await rkv.target.lpop('jobs')).toBeNull();
    expect(await redis.info('stats')).toContain('sync_full:1\r');
    const again = await rkv.startFollowing([...from, '--again']);
    await again.prints('refuses writes since an earlier cutover');
    await rkv.finish(again, from);
  });

  it('resumes connections that drop within blocks and values', async () => {
    const { redis, from, port } = await rkv.startRedis();
    const proxy = createServer((downstream) => {
      const upstream = connect(port, '127.0.0.1').on('error', () => downstream.destroy());
      downstream.on('error', () => upstream.destroy()).pipe(upstream);
      let left = 10_007;
      upstream.on('data', (bytes: Buffer) => {
        if (left > 0) downstream.write(bytes.subarray(0, left));
        left -= bytes.length;
        if (left <= 0) downstream.end();
      });
    }).listen(0, '127.0.0.1');
    rkv.cleanups.push(() => proxy.close());
    await once(proxy, 'listening');
    const url = `redis://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const importer = await rkv.startFollowing(['--from', url]);
    for (let i = 0; i < 4; i++) await count(redis);
    await redis.append('long', 'x'.repeat(30_000));
    await rkv.finish(importer, from);
    expect(await redis.info('stats')).toMatch(/sync_full:1\s+sync_partial_ok:[5-9]/);
  });

  it('copies again when the backlog is gone, without what was deleted', async () => {
    const { redis, from } = await rkv.startRedis(['--repl-backlog-size', '16kb']);
    await redis.multi().set('deleted', 1).function('LOAD', library('deleted')).exec();
    await (await rkv.startFollowing(from)).kill();
    await redis.multi().del('deleted').function('DELETE', 'deleted').exec();
    for (let i = 0; i < 20; i++) await count(redis);
    const importer = rkv.follow(from);
    await importer.prints('repl-backlog-size');
    await rkv.finish(importer, from);
    expect(await rkv.target.exists('deleted')).toBe(0);
    expect(await rkv.target.function('LIST')).toEqual([]);
  });

  it('recovers from kills while receiving and copying, and fences off frozen importers', async () => {
    const { redis, from } = await rkv.startRedis(['--rdb-key-save-delay', '1000']);
    await redis.eval("for i = 1, 20000 do redis.call('rpush', 'list:' .. i, i) end", 0);
    const receiving = rkv.follow(from);
    await receiving.prints('"phase":"receiving"');
    await redis.config('SET', 'rdb-key-save-delay', 0);
    await receiving.kill();
    const copying = rkv.follow(from);
    await copying.until(() => rkv.hasKeys());
    copying.child.kill('SIGSTOP');
    await count(redis);
    const following = await rkv.startFollowing(from);
    following.child.kill('SIGSTOP');
    await count(redis);
    const last = await rkv.startFollowing(from);
    for (const { child, exited } of [copying, following]) {
      child.kill('SIGCONT');
      expect(await exited).toMatchObject({ code: 7 });
    }
    await rkv.finish(last, from);
  });

  it('spools more than the replica buffer holds while a copy outlasts repl-timeout', async () => {
    const { redis, from } = await rkv.startRedis(['--repl-timeout', '4']);
    await redis.config('SET', 'client-output-buffer-limit', 'replica 32mb 0 0');
    await redis.eval("for i = 1, 20000 do redis.call('set', i, i) end", 0);
    const importer = rkv.follow(from);
    await importer.until(() => rkv.hasKeys());
    const pid = rkv.cluster.nodes[0]!.pid!;
    process.kill(pid, 'SIGSTOP');
    rkv.cleanups.push(() => process.kill(pid, 'SIGCONT'));
    for (let second = 0; second < 7; second++) {
      const reports = importer.lines.length;
      await redis
        .multi()
        .incr('n')
        .publish('channel', Buffer.alloc(12 * MIB))
        .exec();
      await importer.until(() => importer.lines.length > reports);
    }
    process.kill(pid, 'SIGCONT');
    await rkv.finish(importer, from);
    expect(await redis.info('stats')).toMatch(/sync_full:1\s+sync_partial_ok:0/);
  });

  it('applies commands and blocks that exceed one request', async () => {
    const { redis, from } = await rkv.startRedis();
    const importer = await rkv.startFollowing(from);
    const values = [8, 7, 3].map((size) => Buffer.alloc(size * MIB, size));
    await redis.rpush('list', ...values);
    await redis.set('string', Buffer.concat(values), 'EX', 9000);
    await redis.multi(values.map((value, i) => ['hset', `hash:${i}`, 'field', value])).exec();
    await redis.eval("for i = 1, 20000 do redis.call('incr', i % 5000) end", 0);
    await rkv.finish(importer, from);
    expect(await redis.info('stats')).toContain('sync_full:1\r');
  });

  it('names a command that it cannot apply, and aborts', async () => {
    const { redis, from } = await rkv.startRedis();
    const first = await rkv.startFollowing(from);
    await redis
      .multi()
      .incr('n')
      .sadd('wide', 'x'.repeat(9 * MIB))
      .exec();
    expect(await first.exited).toMatchObject(failed(2, 'cannot apply SADD to key \\"wide\\"'));
    expect(await rkv.target.exists('n')).toBe(0);
    expect(await rkv.migrate('abort', ...from)).toMatchObject({ code: 0 });
    expect(await rkv.migrate('follow', ...from)).toMatchObject(failed(2, '--skip-unsupported'));
    const second = await rkv.startFollowing([...from, '--skip-unsupported']);
    expect(await rkv.target.keys('*')).toEqual(['n']);
    expect(await rkv.migrate('abort', ...from)).toMatchObject({ code: 0 });
    expect(await second.exited).toMatchObject(failed(7, 'aborted'));
    expect(await rkv.migrate('cutover', ...from)).toMatchObject(failed(1, 'not following'));
    expect(await rkv.target.incr('n')).toBe(1);
  });

  it('stops when the spool is full, and resumes', async () => {
    const { redis, from } = await rkv.startRedis(['--repl-backlog-size', '16mb']);
    const limited = rkv.follow(from, { wrapper: ['sh', '-c', 'ulimit -f 1024; exec "$0" "$@"'] });
    await limited.prints('"phase":"following"');
    await redis.append('long', Buffer.alloc(2 * MIB));
    expect(await limited.exited).toMatchObject(failed(5, 'cannot write'));
    await rkv.finish(rkv.follow(from), from);
  });

  it('changes nothing if the source is unreachable or forbids PSYNC', async () => {
    const { from, stop } = await rkv.startRedis(['--rename-command', 'PSYNC', '']);
    expect(await rkv.migrate('follow', ...from)).toMatchObject(failed(4, 'rkv import dump.rdb'));
    await stop();
    expect(await rkv.migrate('follow', ...from)).toMatchObject({ code: 3 });
    expect(await rkv.importId()).toBeUndefined();
  });
});

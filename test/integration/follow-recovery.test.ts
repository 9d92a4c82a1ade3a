/** Interrupts a migration in each phase, follows the advice that is printed, and checks the data. */
import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { describe, expect, it, vi } from 'vitest';
import { IMPORT_BACKUP_ID } from '../../src/api/backup.js';
import { readCheckpoint } from '../../src/tools/migrate/checkpoint.js';
import { abortImport, cutOver } from '../../src/tools/migrate/cutover.js';
import { Follower } from '../../src/tools/migrate/follow.js';
import { ImportSession } from '../../src/tools/migrate/import-session.js';
import { parseRedisUrl } from '../../src/tools/migrate/redis-source.js';
import { REDIS_SERVER } from '../redis/differential/server.js';
import {
  advice,
  count,
  FollowFixture,
  failed,
  library,
  PATIENCE_MS,
  WITHOUT_SOURCE,
} from './follow-support.js';

const rkv = new FollowFixture(1);
const OK = { code: 0 };
/** Microseconds per key, so that a snapshot never arrives. */
const STALL = ['rdb-key-save-delay', '1000000000'] as const;
const sourceOf = (from: string[]) => ({ ...parseRedisUrl(from[1]!), timeoutMs: PATIENCE_MS });

const hang = () =>
  new Promise<never>((_, reject) => rkv.cleanups.push(() => reject(new Error('died'))));

/** Makes a call of this process hang forever at a precise step, as if the process had died there. */
function dieIn(
  method: 'startRestore' | 'finishRestore' | 'abortRestore',
  when: 'before' | 'after',
) {
  const { backup } = rkv.client.admin;
  return new Promise<void>((resolve) => {
    const spy = vi.spyOn(backup, method).mockImplementation(async (...args: unknown[]) => {
      spy.mockRestore();
      if (when === 'after') await Reflect.apply(backup[method], backup, args);
      resolve();
      return hang();
    });
  });
}

/** Leaves rkv with n = 100, and Redis with n = 2100 and a backlog that does not reach back. */
async function fallBehind() {
  const server = await rkv.startRedis(['--repl-backlog-size', '16kb']);
  await count(server.redis);
  await (await rkv.startFollowing(server.from)).kill();
  for (let i = 0; i < 20; i++) await count(server.redis);
  return server;
}

function followInProcess(from: string[]): Promise<void> {
  const ignore = () => undefined;
  const run = new Follower(rkv.client, {
    source: sourceOf(from),
    targetDatabase: null,
    startsAgain: false,
    ignoresMaxMemory: false,
    spoolDirectory: rkv.sandbox.home,
    onUnsupported: ignore,
    onSkipped: ignore,
    warn: ignore,
  }).run();
  rkv.cleanups.push(() => run.catch(ignore));
  return run;
}

async function rescue(from: string[], n: number) {
  const command = advice(await rkv.migrate('cutover', ...from), WITHOUT_SOURCE);
  expect(await rkv.migrate(...command, ...from)).toMatchObject(failed(0, 'lacks any writes after'));
  expect([await rkv.target.incr('n'), await rkv.target.llen('{n}log')]).toEqual([n + 1, n]);
  expect(await rkv.spools()).toEqual([]);
}

describe.skipIf(!REDIS_SERVER)('losing Redis', () => {
  it('during the first copy leaves nothing to cut over to', async () => {
    const { redis, from, stop } = await rkv.startRedis(['--repl-diskless-sync-delay', '1000']);
    await count(redis);
    const importer = rkv.follow(from);
    await importer.until(async () => (await redis.info('replication')).includes('wait_bgsave'));
    await stop();
    const refusal = await rkv.migrate('cutover', ...from, '--without-source');
    expect(refusal).toMatchObject(failed(7, 'not received a complete snapshot'));
    expect(
      await rkv.migrate(...advice(refusal, /(?<=rkv migrate )abort --without-source/)),
    ).toMatchObject(OK);
    expect(await importer.exited).toMatchObject(failed(7, 'aborted'));
    expect(await rkv.target.incr('n')).toBe(1);
    expect(await rkv.spools()).toEqual([]);
  });

  it('while a new snapshot is spooled keeps the old copy', { tags: ['nightly'] }, async () => {
    const { redis, from } = await fallBehind();
    await redis.config('SET', ...STALL);
    const importer = rkv.follow(from);
    await importer.prints('"phase":"receiving"');
    // Unlike a signal, this also ends the process that writes the snapshot.
    redis.shutdown('NOSAVE').catch(() => undefined);
    await importer.prints('--without-source');
    await rescue(from, 100);
  });

  for (const when of ['before', 'after'] as const) {
    it(`and the importer ${when} the old keys are deleted keeps the new copy`, {
      tags: ['nightly'],
    }, async () => {
      const { from, stop } = await fallBehind();
      const died = dieIn('startRestore', when);
      await Promise.race([died, followInProcess(from)]);
      await stop();
      expect(await rkv.target.get('n').catch(String)).toMatch(
        when === 'before' ? /^100$/ : /copied its keys/,
      );
      expect(await rkv.cluster.rkv('export')).toMatchObject(failed(5, 'only part of the keys'));
      await rescue(from, 2100);
    });
  }

  it('and the importer during the check keeps the new snapshot, except an unsupported key', {
    tags: ['nightly'],
  }, async () => {
    const { redis, from, stop } = await fallBehind();
    await redis.sadd('wide', Buffer.alloc(9 * 2 ** 20));
    // The check begins once the checkpoint names the new snapshot as a candidate.
    const died = new Promise<void>((resolve) => {
      const { commit } = ImportSession.prototype;
      const spy = vi.spyOn(ImportSession.prototype, 'commit');
      rkv.cleanups.push(() => spy.mockRestore());
      spy.mockImplementation(async function (this: ImportSession, update, commands) {
        await commit.call(this, update, commands);
        if (update.candidate === undefined) return;
        resolve();
        return hang();
      });
    });
    await Promise.race([died, followInProcess(from)]);
    await stop();
    await rescue(from, 2100);
  });

  it('keeps a spool that turns up after the cutover, and says that it was not applied', {
    tags: ['nightly'],
  }, async () => {
    const { redis, from, stop } = await rkv.startRedis();
    const importer = await rkv.startFollowing(from);
    await redis.pipeline().swapdb(1, 2).incr('n').exec();
    await importer.exited;
    await stop();
    const spool = join(rkv.sandbox.home, ...(await rkv.spools()));
    const elsewhere = join(rkv.sandbox.home, 'elsewhere');
    await rename(spool, elsewhere);
    const flags = ['cutover', ...from, '--without-source'];
    expect(await rkv.migrate(...flags, '--allow-incomplete')).toMatchObject(failed(0, 'only in'));
    await rename(elsewhere, spool);
    expect(await rkv.migrate(...flags)).toMatchObject(failed(7, 'already cut over'));
    expect(await rkv.spools()).toHaveLength(1);
    await rm(spool, { recursive: true });
  });

  it('keeps a spool that cannot be applied', { tags: ['nightly'] }, async () => {
    const { redis, from, stop } = await rkv.startRedis();
    const importer = await rkv.startFollowing(from);
    await redis.pipeline().incr('n').swapdb(1, 2).incr('n').exec();
    expect(await importer.exited).toMatchObject(failed(2, 'SWAPDB'));
    await stop();
    const flags = ['cutover', ...from, '--without-source'];
    flags.push(...advice(await rkv.migrate(...flags), /--allow-incomplete/));
    for (let run = 0; run < 2; run++)
      expect(await rkv.migrate(...flags)).toMatchObject(failed(0, 'stay unapplied'));
    expect(await rkv.target.incr('n')).toBe(2);
    const spools = await rkv.spools();
    expect(spools).toHaveLength(1);
    await rm(join(rkv.sandbox.home, ...spools), { recursive: true });
  });

  it('and the importer during the load lets the load resume', { tags: ['nightly'] }, async () => {
    const { redis, from, stop } = await rkv.startRedis();
    await redis.eval("for i = 1, 20000 do redis.call('rpush', i, i) end", 0);
    await count(redis);
    const importer = rkv.follow(from);
    await importer.until(() => rkv.hasKeys());
    importer.child.kill('SIGINT');
    expect(await importer.exited).toMatchObject(failed(130, 'run this command again'));
    await stop();
    await rkv
      .follow(from)
      .until(async () => (await readCheckpoint(rkv.client))?.checkpoint?.phase === 'following');
    await rescue(from, 100);
    expect(await rkv.target.dbsize()).toBe(20_002);
  });

  for (const fate of ['moved', 'deleted']) {
    const tags = fate === 'deleted' ? [] : ['nightly'];
    it(`needs a flag if the spool was ${fate}`, { tags }, async () => {
      const { from, stop } = await fallBehind();
      const cutOver = (...flags: string[]) =>
        rkv.migrate('cutover', ...from, '--without-source', ...flags);
      expect(await cutOver()).toMatchObject(failed(7, 'Redis is up'));
      await stop();
      const [name] = (await rkv.spools()) as [string];
      const path = join(rkv.sandbox.home, name);
      await (fate === 'moved'
        ? rename(path, rkv.sandbox.path(name))
        : rm(path, { recursive: true }));
      const refusal = await cutOver();
      expect(refusal).toMatchObject(failed(7, path));
      const flags =
        fate === 'moved'
          ? [...advice(refusal, /--spool-dir/), '.']
          : advice(refusal, /--allow-\w+/);
      expect(await cutOver(...flags)).toMatchObject(OK);
      expect(await rkv.target.incr('n')).toBe(101);
    });
  }

  it('to a server with other data replaces the copy only on request', {
    tags: ['nightly'],
  }, async () => {
    const { redis, from, port, stop } = await rkv.startRedis();
    await count(redis);
    const importer = await rkv.startFollowing(from);
    await stop();
    await (await rkv.startRedis([], undefined, port)).redis.set('new', 1);
    const refusal = await importer.exited;
    expect(refusal).toMatchObject(failed(7, 'only copy'));
    expect(await rkv.migrate('abort', ...from)).toMatchObject(failed(7, 'only copy'));
    expect(await rkv.migrate('cutover', ...from, '--without-source')).toMatchObject(
      failed(7, 'key count is 1'),
    );
    for (const command of ['verify', 'cutover'])
      expect(await rkv.migrate(command, ...from, '--wait-timeout', '1ms')).toMatchObject({
        code: 5,
      });
    expect(await rkv.target.get('n')).toBe('100');
    await rkv.finish(rkv.follow([...from, ...advice(refusal, /--discard-copy \d+/)]), from);
    expect(await rkv.target.keys('*')).toEqual(['new']);
  });
});

describe.skipIf(!REDIS_SERVER)('with Redis up', () => {
  it('resumes from the backlog on a machine without the spool', { tags: ['nightly'] }, async () => {
    const { redis, from } = await rkv.startRedis();
    await (await rkv.startFollowing(from)).kill();
    const [name] = (await rkv.spools()) as [string];
    await rm(join(rkv.sandbox.home, name), { recursive: true });
    await count(redis);
    await rkv.finish(rkv.follow(from), from);
    expect(await redis.info('stats')).toContain('sync_full:1\r');
    expect(await rkv.spools()).toEqual([]);
  });

  it('keeps the old copy if the new snapshot has an unsupported key, which then stays absent', {
    tags: ['nightly'],
  }, async () => {
    const { redis, from } = await fallBehind();
    await redis.hset('account', 'balance', 100, 'photo', Buffer.alloc(9 * 2 ** 20));
    const refusal = await rkv.migrate('follow', ...from);
    expect(await rkv.target.get('n')).toBe('100');
    const flags = [...from, ...advice(refusal, /--skip-unsupported/)];
    const first = await rkv.startFollowing(flags);
    await redis.multi().hincrby('account', 'balance', 5).copy('account', 'old').incr('n').exec();
    await first.prints('COPY wrote to it');
    await first.until(async () => (await rkv.target.get('n')) === '2101');
    await first.kill();
    await rkv.startFollowing(flags);
    for (const key of ['account', 'old']) await redis.hincrby(key, 'balance', 5);
    expect(await rkv.migrate('cutover', ...from)).toMatchObject(failed(0, '2 skipped keys'));
    expect((await rkv.target.keys('*')).sort()).toEqual(['n', '{n}log']);
  });

  for (const setting of [/repl-backlog-size \w+b/, /maxmemory \w+b/]) {
    const tags = setting.source.startsWith('maxmemory') ? [] : ['nightly'];
    it(`evicts nothing after setting ${setting}`, { tags }, async () => {
      const { redis, from } = await rkv.startRedis([
        ...[
          '--maxmemory',
          '12mb',
          '--maxmemory-policy',
          'allkeys-lru',
          '--repl-backlog-size',
          '16mb',
        ],
      ]);
      await redis.eval("for i = 1, 3000 do redis.call('setrange', i, 1000, 'x') end", 0);
      const refusal = await rkv.migrate('follow', ...from);
      expect(refusal).toMatchObject(failed(7, 'evict keys'));
      expect(await rkv.importId()).toBeUndefined();
      await redis.call('CONFIG', 'SET', ...advice(refusal, setting));
      const importer = await rkv.startFollowing(from);
      for (let i = 0; i < 200; i++) await redis.set('hot', Buffer.alloc(100_000));
      await rkv.finish(importer, from);
      expect(await rkv.target.dbsize()).toBe(3001);
    });
  }

  it('cuts over one database while its keys expire and another is written to', {
    tags: ['nightly'],
  }, async () => {
    const { redis, port } = await rkv.startRedis(['--repl-backlog-size', '64mb']);
    const from = (path: string) => ['--from', `redis://127.0.0.1:${port}${path}`];
    await redis.eval("for i = 1, 3000 do redis.call('set', i, i, 'PX', 100 * i) end", 0);
    const importer = await rkv.startFollowing(from('/0'));
    for (const flags of [from('/1'), from(''), [...from('/0'), '--database', '1']])
      for (const command of ['cutover', 'verify'])
        expect(await rkv.migrate(command, ...flags)).toMatchObject(failed(7, 'ends in /0'));
    const write = async () => {
      for (; ; await sleep(5)) await redis.incr('n');
    };
    write().catch(() => undefined);
    // The writer shares this process with the cutover, so it cannot stall while that runs.
    const options = { source: sourceOf(from('/0')), timeoutMs: 1 };
    await expect
      .poll(() => cutOver(rkv.client, options).catch(({ details }) => details.hint), {
        timeout: PATIENCE_MS,
      })
      .toBe('stop the clients of database 0');
    await redis.select(1);
    await rkv.finish(importer, from('/0'), '--no-fence');
  });

  async function interruptCutover(when: 'before' | 'after') {
    const { redis, from } = await rkv.startRedis();
    await count(redis);
    const importer = await rkv.startFollowing(from);
    const options = { source: sourceOf(from), pauseMs: 3_600_000, timeoutMs: PATIENCE_MS };
    await Promise.race([dieIn('finishRestore', when), cutOver(rkv.client, options)]);
    return { redis, from, importer };
  }

  for (const when of ['before', 'after'] as const) {
    const tags = when === 'after' ? [] : ['nightly'];
    it(`repeats a cutover that died ${when} opening rkv`, { tags }, async () => {
      const { redis, from, importer } = await interruptCutover(when);
      await rkv.finish(importer, from, '--pause', '1h');
      await expect(redis.incr('n')).rejects.toThrow('NOREPLICAS');
      expect(await rkv.target.incr('n')).toBe(101);
      expect(await rkv.spools()).toEqual([]);
    });
  }

  it('fences Redis once that is safe, and carries its notifications over', async () => {
    const { redis, from } = await rkv.startRedis(['--notify-keyspace-events', 'Ex']);
    rkv.cleanups.push(() => rkv.client.admin.changeSettings({ notifyKeyspaceEvents: null }));
    await count(redis);
    // Keys that expire behind the fence are not late writes.
    await redis.eval("for i = 1, 1000 do redis.call('set', i, i, 'PX', 20 * i) end", 0);
    await redis.multi().select(1).set('other', 1).exec();
    const one = ['--from', `${from[1]}/0`];
    await rkv.startFollowing(one);
    expect(await rkv.migrate('cutover', ...one)).toMatchObject(failed(7, 'writes to database 1'));
    await redis.multi().del('other').select(0).exec();

    const cutover = await rkv.migrate('cutover', ...one);
    expect(cutover).toMatchObject(failed(0, 'a restart makes Redis'));
    expect(cutover.stderr).not.toContain('notify-keyspace-events');
    expect(await rkv.target.config('GET', 'notify-keyspace-events')).toContain('xE');
    await expect(redis.incr('n')).rejects.toThrow('NOREPLICAS');

    const [program, ...args] = advice(cutover, /redis-cli .*/);
    await execa(program!, args);
    expect(await rkv.migrate('cutover', ...one)).toMatchObject(failed(7, 'still accepts writes'));
    expect(await redis.incr('n')).toBe(101);
  });

  it('lifts the fence of a dead cutover when the next one fails', async () => {
    const { redis, from, importer } = await interruptCutover('before');
    await redis.call('CLIENT', 'UNPAUSE');
    await importer.kill();
    await redis.publish('moves', 'the offset');
    await expect(redis.incr('n')).rejects.toThrow('NOREPLICAS');
    await expect(cutOver(rkv.client, { source: sourceOf(from), timeoutMs: 1 })).rejects.toThrow(
      'did not catch up',
    );
    expect(await redis.incr('n')).toBe(101);
  });

  it('refuses reads and hides its password until the copy is complete', async () => {
    const { redis, port } = await rkv.startRedis(['--repl-diskless-sync-delay', '1000']);
    await redis.set('old', 1);
    await redis.acl('SETUSER', 'mover', 'on', '>secret', '~*', '+@all');
    const importer = rkv.follow(['--from', `redis://mover:secret@127.0.0.1:${port}`]);
    await importer.until(async () => (await redis.info()).includes('wait_bgsave'));
    for (const command of ['GET old', 'EXISTS old', 'MGET old a b', 'SCAN 0', 'DBSIZE']) {
      const [name, ...args] = command.split(' ');
      await expect(rkv.target.call(name!, args), command).rejects.toThrow('copied its keys');
    }
    expect(await rkv.target.info()).toContain('redis_version');
    expect((await fetch(`http://${rkv.cluster.nodes[0]!.addresses.http}/readyz`)).ok).toBe(true);
    expect((await rkv.client.admin.status()).shards).not.toEqual([]);
    const { stdout } = await execa`ps -o args= -p ${importer.child.pid!}`;
    expect(stdout.trim()).toMatch(/^rkv migrate follow/);
    expect(stdout).not.toContain('secret');

    await redis.config('SET', 'repl-diskless-sync-delay', 0);
    await importer.prints('"phase":"following"');
    expect(await rkv.target.get('old')).toBe('1');
  });

  it('lifts the fence and the pause of a dead cutover with an abort', async () => {
    const { redis, from } = await interruptCutover('before');
    const refusal = await rkv.migrate('abort');
    expect(refusal).toMatchObject(failed(2, 'needs --from'));
    expect(await rkv.target.get('n')).toBe('100');
    expect(await rkv.migrate(...advice(refusal, /abort --without-source/))).toMatchObject(
      failed(0, 'again with --from'),
    );
    expect(await rkv.migrate('abort', ...from)).toMatchObject(OK);
    expect([await redis.incr('n'), await rkv.target.incr('n')]).toEqual([101, 1]);
  });

  it.for(['whole', 'before', 'after'] as const)(
    'follows a renamed library after an abort (%s)',
    { tags: ['nightly'] },
    async (when) => {
      const { redis, from } = await rkv.startRedis();
      await redis.function('LOAD', library('old', 'f'));
      await (await rkv.startFollowing(from)).kill();
      if (when !== 'whole')
        await Promise.race([dieIn('abortRestore', when), abortImport(rkv.client)]);
      expect(await rkv.migrate('abort', ...from)).toMatchObject(OK);
      expect(await rkv.spools()).toEqual([]);
      await redis.multi().function('DELETE', 'old').function('LOAD', library('new', 'f')).exec();
      if (when === 'after') {
        const flush = advice(await rkv.migrate('follow', ...from), /exec FUNCTION FLUSH/);
        expect(await rkv.cluster.rkv(...flush)).toMatchObject(OK);
      }
      await rkv.finish(await rkv.startFollowing(from), from);
      expect(await rkv.target.fcall('f', 0)).toBe(1);
    },
  );

  it('writes no key offline if a library conflicts, and verifies libraries', {
    tags: ['nightly'],
  }, async () => {
    const { redis, from } = await rkv.startRedis();
    await redis.function('LOAD', library('new', 'f'));
    await rkv.target.function('LOAD', library('old', 'f'));
    expect(await rkv.migrate('verify', ...from)).toMatchObject({
      code: 8,
      stdout: expect.stringContaining('library: new'),
    });
    await count(redis);
    const refusal = await rkv.import(...from);
    expect(await rkv.target.dbsize()).toBe(0);
    await rkv.cluster.rkv('exec', ...advice(refusal, /FUNCTION DELETE/), 'old');
    expect(await rkv.import(...from)).toMatchObject(OK);
    expect(await rkv.migrate('verify', ...from)).toMatchObject(OK);
    expect(await rkv.cluster.rkv('export')).toMatchObject({
      stdout: expect.stringContaining('{"rkv":"library"'),
    });
  });

  it("refuses an importer's delayed start", { tags: ['nightly'] }, async () => {
    await fallBehind();
    const id = (await rkv.importId())!;
    const start = (fields: object) =>
      rkv.client.admin.backup.startRestore({
        backupId: IMPORT_BACKUP_ID,
        revision: 0,
        wallOffsetMs: 0,
        ...fields,
      });
    for (const replaces of [0, id - 1])
      await expect(start({ replaces, streamId: `${id - 1}` })).rejects.toMatchObject({
        code: 'CONFLICT',
      });
    for (const fields of [{}, { replaces: id - 1, streamId: `${id}` }])
      expect(await start(fields)).toMatchObject({ id });
    expect(await rkv.target.get('n')).toBe('100');
    await abortImport(rkv.client);
    await expect(start({ replaces: id, streamId: `${id + 1}` })).rejects.toThrow('aborted');
  });
});

/**
 * The largest element of every type survives every way into and out of a cluster. Redis is the reference.
 *
 * @module-tag nightly
 */
import { randomBytes } from 'node:crypto';
import type { Redis } from 'ioredis';
import { describe, expect, it } from 'vitest';
import { MAX_FIELD_AND_VALUE_BYTES, MAX_MEMBER_BYTES } from '../../src/api/limits.js';
import { canRun } from '../support/dependencies.js';
import { FollowFixture } from './follow-support.js';

/** The first release with field expiry. */
const REDIS = 'redis-server-7.4';
const BINARY = randomBytes(MAX_MEMBER_BYTES);
/** JSON takes six characters for each of these bytes. */
const ESCAPED = Buffer.alloc(MAX_MEMBER_BYTES, 1);

async function populate(redis: Redis): Promise<void> {
  // Readers size their pages by the elements that they have seen so far.
  const small = Array.from({ length: 50 }, (_, i) => i);
  await redis.rpush('list', ...small, BINARY);
  await redis.sadd('set', ...small, BINARY);
  await redis.zadd('zset', ...small, 0, BINARY, 0, BINARY.subarray(0, 100_000));
  await redis.hset(
    'hash',
    ...small,
    ESCAPED,
    ESCAPED.subarray(0, MAX_FIELD_AND_VALUE_BYTES - ESCAPED.length),
  );
  await redis.call('hexpire', 'hash', 3600, 'fields', 1, ESCAPED);
  await redis.xadd('stream', '1-1', BINARY, 'v');
  await redis.setrange('patched', 1000, Buffer.concat([BINARY, Buffer.of(1)]));
}

describe.skipIf(!canRun(REDIS, ['--version']))('the largest elements', { timeout: 600_000 }, () => {
  const rkv = new FollowFixture(1);

  async function run(...args: string[]): Promise<void> {
    const { code, stdout, stderr } = await rkv.cluster.rkv(...args);
    expect(code, stdout + stderr).toBe(0);
  }

  it('survive a live import, both exports, a backup, and DUMP', async () => {
    const { redis, from } = await rkv.startRedis([], REDIS);
    await populate(redis);
    await run('import', ...from);
    for (const format of ['ndjson', 'rdb']) {
      await run('export', '--format', format, `data.${format}`);
      await rkv.target.flushall();
      await run('import', `data.${format}`);
    }
    await run('backup', 'create', 'data.rkvb');
    await rkv.target.flushall();
    await run('backup', 'restore', 'data.rkvb');
    for (const key of await redis.keys('*'))
      await rkv.target.restore(key, 0, await rkv.target.dumpBuffer(key), 'REPLACE');
    await run('migrate', 'verify', ...from);
  });

  it('survive being written while rkv follows', async () => {
    const { redis, from } = await rkv.startRedis([], REDIS);
    const importer = await rkv.startFollowing(from);
    await populate(redis);
    await rkv.finish(importer, from);
    expect(await redis.info('stats')).toContain('sync_full:1\r');
  });

  it('survive a RESTORE of many of them, directly and in a followed server', async () => {
    const { redis, from } = await rkv.startRedis([], REDIS);
    const dumpOf = async (count: number): Promise<Buffer> => {
      await redis.rpush('list', ...Array(count).fill(BINARY));
      return redis.dumpBuffer('list').finally(() => redis.del('list'));
    };
    const [large, huge] = [await dumpOf(2), await dumpOf(9)];
    const importer = await rkv.startFollowing(from);
    await redis.restore('followed', 0, large);
    await importer.until(() => rkv.target.exists('followed'));
    await rkv.finish(importer, from);
    await rkv.target.restore('direct', 0, huge);
    expect((await rkv.target.lindexBuffer('direct', 8))?.equals(BINARY)).toBe(true);
  });
});

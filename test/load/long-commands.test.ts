/**
 * Commands at sizes that need a worker thread and many chunks, on three nodes and four shards.
 *
 * @module-tag nightly
 */
import { execa } from 'execa';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { installSubproject } from '../../scripts/lib/subproject.js';
import { type LocalCluster, useSandbox } from '../integration/support.js';
import { connectToCluster } from '../integration/writers.js';

const sandbox = useSandbox('each');
const connections: Redis[] = [];
let applications: string;

beforeAll(async () => {
  applications = await installSubproject('test/applications');
});

afterAll(() => {
  for (const connection of connections) connection.disconnect();
});

/** The default script limit would make the tests depend on the speed of the machine. */
function start(env: Record<string, string> = {}): Promise<LocalCluster> {
  Object.assign(sandbox.env, { RKV_SCRIPT_TIMEOUT_MS: '120000', ...env });
  return sandbox.up(['-n', '3', '--shards', '4']);
}

function connect({ nodes }: LocalCluster, index = 0): Redis {
  const redis = new Redis(`redis://${nodes[index]?.addresses.redis}`, {
    retryStrategy: () => null,
  });
  connections.push(redis);
  return redis;
}

async function load(
  redis: Redis,
  [name, key]: [name: string, key: string],
  count: number,
  toArgs: (i: number) => (string | number)[],
): Promise<void> {
  for (let first = 0; first < count; first += 1000)
    await redis.call(
      name,
      key,
      ...Array.from({ length: 1000 }, (_, i) => toArgs(first + i)).flat(),
    );
}

/** Runs `probe` over and over until `command` has completed. Fails if either does. */
async function during<T>(command: Promise<T>, probe: () => Promise<unknown>): Promise<T> {
  let isRunning = true;
  const probing = async (): Promise<void> => {
    while (isRunning) await probe();
  };
  const [result] = await Promise.all([command.finally(() => (isRunning = false)), probing()]);
  return result;
}

it('trims, drains and obliterates a BullMQ queue with thousands of jobs', async ({ signal }) => {
  const { nodes } = await start();
  const ports = nodes.map(({ addresses }) => addresses.redis!.split(':')[1]!);
  await execa({
    cwd: applications,
    cancelSignal: signal,
  })`${process.execPath} libraries.js bullmq-cleanup ${ports}`;
}, 400_000);

it('stores, renames and trims large sorted sets', async () => {
  const redis = connect(await start(), 1);
  await load(redis, ['zadd', 'scores'], 100_000, (i) => [i, `m${i}`]);
  expect(await redis.zrangestore('part', 'scores', 0, 29_999)).toBe(30_000);
  expect(await redis.zunionstore('rank:tmp', 2, 'part', 'part')).toBe(30_000);
  expect(await redis.rename('rank:tmp', 'rank')).toBe('OK');
  expect(await redis.exists('rank:tmp')).toBe(0);
  expect(await redis.zrange('rank', '-1', '-1', 'WITHSCORES')).toEqual(['m29999', '59998']);
  expect(await redis.zrank('rank', 'm12345')).toBe(12_345);
  expect(await redis.zremrangebyscore('scores', 1000, 30_999)).toBe(30_000);
  expect(await redis.zrange('scores', '999', '1000')).toEqual(['m999', 'm31000']);
  expect(await redis.zmscore('scores', 'm1000', 'm31000')).toEqual([null, '31000']);
});

it('searches and stores a large geo index', async () => {
  const redis = connect(await start(), 1);
  await load(redis, ['geoadd', 'places'], 100_000, (i) => [
    (i % 400) / 100,
    Math.floor(i / 400) / 100,
    i,
  ]);
  const everywhere = ['FROMMEMBER', 0, 'BYRADIUS', 1000, 'km'];
  expect(await redis.geosearch('places', ...everywhere, 'COUNT', 1, 'DESC', 'WITHCOORD')).toEqual([
    ['99999', (await redis.geopos('places', 99_999))[0]],
  ]);
  expect(await redis.georadius('places', 0, 0, 1000, 'km', 'WITHDIST')).toHaveLength(100_000);
  expect(await redis.geosearchstore('near', 'places', ...everywhere, 'STOREDIST')).toBe(100_000);
  expect(await redis.zrange('near', '-1', '-1')).toEqual(['99999']);
});

it('copies 400,000 elements atomically while other keys stay writable', async () => {
  const cluster = await start();
  const [redis, other] = [connect(cluster), connect(cluster, 2)];
  await load(redis, ['sadd', 'members'], 400_000, (i) => [`m${i}`]);
  const probe = (key: string) => async (): Promise<void> => {
    await other.incr(`{${key}}neighbor`);
    expect([0, 400_000]).toContain(await other.scard(key));
  };
  expect(await during(redis.copy('members', 'copy'), probe('copy'))).toBe(1);
  expect(await during(redis.sunionstore('union', 'copy'), probe('union'))).toBe(400_000);
  const members = new Set(await other.smembers('union'));
  expect([members.size, members.has('m0'), members.has('m399999')]).toEqual([400_000, true, true]);
}, 400_000);

it('runs scripts over 200,000 undeclared keys', async () => {
  const redis = connect(await start());
  const write = "for i = 1, 200000 do redis.call('set', 'k' .. i, i + 1) end";
  const follow = "local k = 1 for i = 1, 2000 do k = redis.call('get', 'k' .. k) end return k";
  const sum = `local sum = 0
    for _, key in ipairs(redis.call('keys', 'k*')) do sum = sum + redis.call('get', key) end
    return sum`;
  await redis.eval(write, 0);
  expect(await redis.dbsize()).toBe(200_000);
  expect(await redis.eval(follow, 0)).toBe('2001');
  expect(await redis.eval_ro(sum, 0)).toBe((200_000 * 200_003) / 2);
}, 400_000);

it('writes nothing if a command exceeds its memory limit', async () => {
  const redis = connect(await start({ RKV_MEMORY: '400MiB' }));
  const fill = "for i = 1, 1e9 do redis.call('rpush', KEYS[1], string.rep('x', 1000)) end";
  await expect(redis.eval(fill, 1, 'list')).rejects.toThrow(
    '(--memory is 400 MiB); nothing was written',
  );
  expect(await redis.exists('list')).toBe(0);
});

it('serves other requests, without an election, while 40 runaway scripts are stopped', async () => {
  const cluster = await start({ RKV_SCRIPT_TIMEOUT_MS: '1000', RKV_BALANCE_MS: '0' });
  const client = await connectToCluster(cluster);
  const terms = async () => (await client.admin.status()).shards.map(({ term }) => term);
  const before = await terms();
  const runaway =
    "redis.call('set', KEYS[1], 1) string.find(('a'):rep(200), ('.-'):rep(12) .. 'b')";
  const keys = Array.from({ length: 40 }, (_, i) => `lost:${i}`);
  const stopped = keys.map((key, i) =>
    expect(connect(cluster, i % 3).eval(runaway, 1, key)).rejects.toThrow(
      'the script exceeded its time limit of 1 s (--script-timeout-ms); nothing was written',
    ),
  );
  const other = connect(cluster);
  await during(Promise.all(stopped), () => other.mset('a', 1, 'b', 1, 'c', 1, 'd', 1));
  expect(await other.exists(keys)).toBe(0);
  expect(await terms()).toEqual(before);
  await client.close();
});

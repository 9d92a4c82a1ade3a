/** Redis commands whose keys span shards, on real nodes. */
import { Redis } from 'ioredis';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { type LocalCluster, useSandbox } from './support.js';
import { connectToCluster, spreadLeaders } from './writers.js';

const sandbox = useSandbox('all');
let cluster: LocalCluster;

beforeAll(async () => {
  cluster = await sandbox.up();
  await spreadLeaders(cluster);
}, 60_000);

/** One in each quarter of the slots. */
const ACCOUNTS = ['b', 'c', 'd', 'a'];

function connectTo(index: number): Redis {
  const redis = new Redis(
    `redis://${cluster.nodes[index % cluster.nodes.length]?.addresses.redis}`,
  );
  onTestFinished(() => redis.disconnect());
  return redis;
}

it('lets 64 clients transfer among four keys, while every MGET sees the same total', async () => {
  await connectTo(0).mset(ACCOUNTS.flatMap((key) => [key, 1000]));
  const expected = ACCOUNTS.map(() => 1000);
  const clients = Array.from({ length: 64 }, async (_, client) => {
    const redis = connectTo(client);
    for (let round = 0; round < 6; round++) {
      const from = client % 4;
      const to = (from + 1 + (round % 3)) % 4;
      const replies = await redis
        .multi()
        .decrby(ACCOUNTS[from]!, client)
        .incrby(ACCOUNTS[to]!, client)
        .exec();
      expect(replies?.map(([error]) => error)).toEqual([null, null]);
      expected[from]! -= client;
      expected[to]! += client;
      const balances = await redis.mget(ACCOUNTS);
      expect(balances.reduce((sum, balance) => sum + Number(balance), 0)).toBe(4000);
    }
  });
  await Promise.all(clients);
  expect(await connectTo(1).mget(ACCOUNTS)).toEqual(expected.map(String));
  const metrics = await (await fetch(`http://${cluster.nodes[0]?.addresses.http}/metrics`)).text();
  expect(metrics).toMatch(/^rkv_txn_commits_total\{scope="cross_shard"\} [1-9]/m);
});

it('aborts EXEC if a watched key of another shard has changed', async () => {
  const redis = connectTo(0);
  await redis.watch('{a}watched');
  await connectTo(1).mset('{a}watched', 1, '{c}other', 1);
  expect(await redis.multi().incr('{b}count').exec()).toBeNull();
  await redis.watch('{a}watched');
  expect(await redis.multi().incr('{b}count').exec()).toEqual([[null, 1]]);
});

it('runs scripts atomically on keys that they do not declare', async () => {
  const script = `local id = redis.call('incr', KEYS[1])
    redis.call('hset', 'job:' .. id, 'position', redis.call('rpush', '{a}jobs', id))
    return id`;
  const ids = await Promise.all(
    [0, 1, 2, 3, 4, 5].map((i) => connectTo(i).eval(script, 1, '{b}id')),
  );
  expect(ids.sort()).toEqual([1, 2, 3, 4, 5, 6]);
  expect(await connectTo(0).sort('{a}jobs', 'GET', 'job:*->position')).toEqual(ids.map(String));
});

it('scans the same keys in order and unordered', async () => {
  const client = await connectToCluster(cluster);
  onTestFinished(() => client.close());
  const keys = Array.from({ length: 200 }, (_, i) => `scanned:${i}`).sort();
  await client.mset(keys.map((key) => [key, 'v'] as const));
  const scan = async (unordered: boolean): Promise<string[]> => {
    const found: string[] = [];
    for await (const { items } of client.scan({ prefix: 'scanned:', unordered, pageSize: 50 }))
      found.push(...items.map(({ key }) => `${key}`));
    return found;
  };
  expect(await scan(false)).toEqual(keys);
  expect((await scan(true)).sort()).toEqual(keys);
});

it('runs MSET, MGET and DEL on 20,000 keys', { tags: ['nightly'] }, async () => {
  const redis = connectTo(2);
  const keys = Array.from({ length: 20_000 }, (_, i) => `bulk:${i}`);
  await redis.mset(keys.flatMap((key) => [key, key]));
  expect(await redis.mget(keys)).toEqual(keys);
  expect(await redis.del(keys)).toBe(keys.length);
});

it('commits a transaction that does not fit in a log entry', async () => {
  const redis = connectTo(0);
  const keys = ACCOUNTS.map((tag) => `{${tag}}large`);
  await redis.set('large', Buffer.alloc(5_000_000, 'x'));
  const commands = keys.map((key) => ['copy', 'large', key]);
  expect(await redis.multi(commands).exec()).toEqual(keys.map(() => [null, 1]));
  for (const key of keys) expect(await redis.strlen(key)).toBe(5_000_000);
});

it('never shows a pipelined write without the one before it', async () => {
  const [data, flag] = ['data{b}', 'flag{a}'];
  const writer = connectTo(0);
  let isWriting = true;
  const readers = [0, 1, 2, 3, 4, 5].map(async (index) => {
    const redis = connectTo(index);
    const stale: string[] = [];
    do {
      const [newFlag, newData] =
        index < 3
          ? [await redis.get(flag), await redis.get(data)]
          : await Promise.all([redis.get(flag), redis.get(data)]);
      if (Number(newData) < Number(newFlag)) stale.push(`flag ${newFlag}, data ${newData}`);
    } while (isWriting);
    return stale;
  });
  // If only the order per key were kept, the extra write would leave `data` a round behind `flag`.
  for (let n = 1; n <= 100; n++)
    await writer
      .pipeline()
      .set(data, n - 1)
      .set(data, n)
      .set(flag, n)
      .exec();
  isWriting = false;
  expect((await Promise.all(readers)).flat()).toEqual([]);
  expect(await writer.mget(data, flag)).toEqual(['100', '100']);
});

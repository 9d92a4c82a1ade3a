/** JSON documents on real clusters: client libraries, the features that all types share, and failover. */
import { join } from 'node:path';
import { execa } from 'execa';
import { createClient, createCluster } from 'redis';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Client } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { PYTHON, PYTHON_REDIS } from '../redis/differential/server.js';
import { plain, RespClient } from '../redis/support/resp-client.js';
import { kill, type LocalCluster, useSandbox, waitFor } from './support.js';
import { grpcEndpoints, pause, spreadLeaders } from './writers.js';

const EXACT = '{"2":1.0,"1":9007199254740993,"__proto__":{"n":1}}';
const BIKE = { name: 'Zoë', gears: 3, sold: false, sizes: [48, 52], bell: { gears: 'none' } };
const PATIENCE_MS = 120_000;
/** A directory with a later redis-py than Debian's. */
const { REDIS_PY_PATH } = process.env;

type JsonMethods = ReturnType<typeof createClient>['json'];

async function callEveryMethod(methods: JsonMethods, protocol: 2 | 3, key: string, other: string) {
  const called = new Set<unknown>();
  const json = new Proxy(methods, {
    get(target, name) {
      called.add(name);
      return Reflect.get(target, name).bind(target);
    },
  });
  expect(await json.set(key, '$', BIKE, { condition: 'XX' })).toBeNull();
  expect(await json.set(key, '$', BIKE, { condition: 'NX', fpha: 'FP64' })).toBe('OK');
  expect(await json.get(key)).toEqual(BIKE);
  expect(await json.get(key, { path: ['$..gears', '$.sizes[?(@>50)]'] })).toEqual({
    '$..gears': [3, 'none'],
    '$.sizes[?(@>50)]': [52],
  });
  expect(await json.mGet([key, other], '$.gears')).toEqual([[3], null]);
  expect(await json.type(key)).toBe('object');
  expect(await json.type(other)).toBeNull();
  expect(await json.type(key, { path: '$..gears' })).toEqual(['integer', 'string']);
  expect(await json.numIncrBy(key, '$..gears', 2)).toEqual([5, null]);
  expect(await json.numMultBy(key, '.gears', 1.5)).toEqual(protocol === 2 ? 7.5 : [7.5]);
  expect(await json.toggle(key, '$.sold')).toEqual([1]);
  expect(await json.strAppend(key, '!', { path: '$..gears' })).toEqual([null, 5]);
  expect(await json.strLen(key, { path: '.bell.gears' })).toBe(5);
  expect(await json.arrAppend(key, '$.sizes', 56, { custom: true })).toEqual([4]);
  expect(await json.arrInsert(key, '.sizes', 0, 44)).toBe(5);
  expect(await json.arrIndex(key, '$.sizes', 52, { range: { start: 1, stop: 3 } })).toEqual([2]);
  expect(await json.arrPop(key, { path: '$.sizes' })).toEqual([{ custom: true }]);
  expect(await json.arrTrim(key, '$.sizes', 1, 2)).toEqual([2]);
  expect(await json.arrLen(key, { path: '.sizes' })).toBe(2);
  expect(await json.debugMemory(key, { path: '.sizes' })).toBe('[48,52]'.length);
  expect(await json.objKeys(key)).toEqual(Object.keys(BIKE));
  expect(await json.objLen(key, { path: '$.bell' })).toEqual([1]);
  expect(await json.clear(key, { path: '$.sizes' })).toBe(1);
  expect(await json.del(key, { path: '$..gears' })).toBe(2);
  expect(await json.merge(key, '$', { sold: null, bell: { loud: true } })).toBe('OK');
  const updates = [
    { key, path: '$.name', value: 'Ida' },
    { key: other, path: '$', value: [] },
  ];
  expect(await json.mSet(updates)).toBe('OK');
  expect(await json.mGet([key, other], '.')).toEqual([
    { name: 'Ida', sizes: [], bell: { loud: true } },
    [],
  ]);
  expect([await json.forget(key), await json.del(other)]).toEqual([1, 1]);
  // Each method also has an alias in upper case.
  const names = Object.keys(Object.getPrototypeOf(methods)).filter((name) => /^[a-z]/.test(name));
  expect(called).toEqual(new Set(names));
}

describe.each([1, 4])('with %i shard(s)', (shards) => {
  const sandbox = useSandbox('all');
  let cluster: LocalCluster;
  let client: Client;
  /** Before a merge, the cluster with one shard runs only the failover test. */
  const variant = { tags: shards === 1 ? ['nightly'] : [] };

  beforeAll(async () => {
    cluster = await sandbox.up(['--shards', `${shards}`]);
    await spreadLeaders(cluster);
    client = await connect({ endpoints: grpcEndpoints(cluster), timeoutMs: PATIENCE_MS });
    expect(client.shardOf('{a}') === client.shardOf('{b}')).toBe(shards === 1);
  });
  afterAll(() => client?.close());

  const address = (node: number, listener = 'redis') =>
    cluster.nodes[node - 1]!.addresses[listener]!;

  async function open(node: number): Promise<RespClient> {
    const connection = await RespClient.connect(address(node));
    onTestFinished(() => connection.close());
    return connection;
  }

  it.each([2, 3] as const)('runs every method of node-redis in RESP%i', variant, async (RESP) => {
    for (const node of [1, 2, 3]) {
      const redis = await createClient({ url: `redis://${address(node)}`, RESP }).connect();
      onTestFinished(() => redis.destroy());
      await callEveryMethod(redis.json as JsonMethods, RESP, 'node:{a}', 'node:{b}');
    }
    const rootNodes = [{ url: `redis://${address(2, 'redisCluster')}` }];
    const redis = await createCluster({ rootNodes, RESP }).connect();
    onTestFinished(() => redis.destroy());
    await callEveryMethod(redis.json as JsonMethods, RESP, '{node}a', '{node}b');
  });

  async function runPython(version: RegExp, env = {}): Promise<void> {
    const script = join(import.meta.dirname, 'json_client.py');
    const { stdout } = await execa(PYTHON, [script, address(2), address(3, 'redisCluster')], {
      env,
    });
    expect(stdout).toMatch(version);
  }

  it.skipIf(!PYTHON_REDIS)("runs every method of Debian's redis-py", variant, () =>
    runPython(/^\d/),
  );
  it.skipIf(!REDIS_PY_PATH)('runs every method of a recent redis-py', variant, () =>
    runPython(/^[78]\./, { PYTHONPATH: REDIS_PY_PATH }),
  );

  it('copies, renames, restores, scans and expires documents', variant, async () => {
    const redis = await open(2);
    // The second text is too long to be stored with its key.
    for (const text of [EXACT, `[${Array(2000).fill(EXACT)}]`]) {
      await redis.pipeline([
        ['JSON.SET', 'keys:{a}', '$', text],
        ['PEXPIREAT', 'keys:{a}', 4e12],
        ['COPY', 'keys:{a}', 'keys:{b}', 'REPLACE'],
        ['RENAME', 'keys:{b}', 'keys:{c}'],
      ]);
      const payload = (await client.call('DUMP', ['keys:{c}'])) as Buffer;
      await redis.call('RESTORE', 'keys:{b}', 0, payload);
      expect(await redis.call('JSON.MGET', 'keys:{b}', 'keys:{c}', '.')).toEqual([text, text]);
      await redis.call('JSON.NUMINCRBY', 'keys:{c}', '$..n', 1);
      expect(await redis.call('PEXPIRETIME', 'keys:{c}')).toBe(4e12);
      expect(await redis.call('JSON.GET', 'keys:{a}')).toBe(text);
    }
    await redis.pipeline([
      ['SET', 'keys:{b}', '1'],
      ['PEXPIRE', 'keys:{c}', 1],
    ]);
    await expect.poll(() => redis.call('JSON.GET', 'keys:{c}')).toBeNull();
    const found: string[] = [];
    let cursor = '0';
    do {
      const reply = await redis.call('SCAN', cursor, 'MATCH', 'keys:*', 'TYPE', 'ReJSON-RL');
      const [next, keys] = reply as [string, string[]];
      found.push(...keys);
      cursor = next;
    } while (cursor !== '0');
    expect(found).toEqual(['keys:{a}']);
  });

  it('updates several documents atomically', variant, async () => {
    const redis = await open(3);
    const [a, b] = ['txn:{a}', 'txn:{b}'];
    const transfer = async () => {
      const replies = await redis.pipeline([
        ['MULTI'],
        ['JSON.NUMINCRBY', a, '$.n', -1],
        ['JSON.NUMINCRBY', b, '.n', 1],
        ['EXEC'],
      ]);
      return replies.at(-1);
    };
    await redis.call('JSON.MSET', a, '$', '{"n":5}', b, '$', '{"n":0}');
    expect(await transfer()).toEqual(['[4]', '1']);
    await redis.call('WATCH', a);
    await client.call('JSON.SET', [a, '$.n', 9]);
    expect(await transfer()).toBeNull();
    expect(await redis.call('JSON.MSET', a, '$.n', 0, b, '$.n', '{')).toMatch(/^-/);
    const script =
      "return redis.call('JSON.NUMINCRBY', KEYS[2], '.n', redis.call('JSON.GET', KEYS[1], '.n'))";
    expect(await redis.call('EVAL', script, 2, a, b)).toBe('10');
  });

  it('reports an update to watches, tracking clients and subscribers', variant, async () => {
    const [writer, tracker, subscriber] = await Promise.all([open(1), open(2), open(3)]);
    await writer.call('JSON.SET', 'seen', '$', '[]');
    const watch = client.watch({ key: 'seen', initial: true });
    await watch.next();
    await tracker.pipeline([
      ['HELLO', 3],
      ['CLIENT', 'TRACKING', 'ON'],
      ['JSON.ARRLEN', 'seen'],
    ]);
    await writer.call('CONFIG', 'SET', 'notify-keyspace-events', 'Kd');
    await subscriber.call('SUBSCRIBE', '__keyspace@0__:seen');
    await waitFor('the setting to reach the leader', async () => {
      await writer.call('JSON.ARRAPPEND', 'seen', '$', 1);
      return subscriber.bufferedReplies > 0;
    });
    expect(plain(await subscriber.next())).toEqual([
      'message',
      '__keyspace@0__:seen',
      'json.arrappend',
    ]);
    expect(plain(await tracker.next())).toEqual(['invalidate', ['seen']]);
    expect((await watch.next()).value).toMatchObject({
      type: 'put',
      valueType: 'ReJSON-RL',
      isInitial: false,
    });
    await watch.return();
  });

  it('applies concurrent updates exactly once while leaders are killed', {
    tags: ['nightly'],
  }, async () => {
    const keys = ['once:{a}', 'once:{b}'];
    const counts = keys.map((): number[] => []);
    /** The appended values, at the positions that the replies named. */
    const logs = keys.map((): number[] => []);
    for (const key of keys) await client.call('JSON.SET', [key, '$', '{"n":0,"log":[]}']);
    let rounds = 0;
    let isStopped = false;
    const write = async (writer: number): Promise<void> => {
      const index = writer % keys.length;
      const key = keys[index]!;
      while (!isStopped) {
        const id = rounds++;
        const [count, length] = await Promise.all([
          client.call('JSON.NUMINCRBY', [key, '$.n', 1]),
          client.call('JSON.ARRAPPEND', [key, '.log', id]),
        ]);
        counts[index]!.push(...(count as number[]));
        logs[index]![Number(length) - 1] = id;
        await pause(writer);
      }
    };
    const progress = () => {
      const goal = rounds + 50;
      return waitFor('more writes', () => rounds >= goal, PATIENCE_MS);
    };
    const killLeaders = async (): Promise<void> => {
      for (const key of keys) {
        await progress();
        const pid = await waitFor(
          'a leader',
          async () => {
            const { nodes } = await sandbox.cluster(cluster.name);
            const shard = (await client.admin.status()).shards.find(
              ({ id }) => id === client.shardOf(key),
            );
            return nodes.find(({ id }) => id === shard?.leader)?.pid ?? false;
          },
          PATIENCE_MS,
        );
        kill(pid);
      }
      await progress();
    };
    await Promise.all([
      killLeaders().finally(() => (isStopped = true)),
      ...Array.from({ length: 12 }, (_, writer) => write(writer)),
    ]);
    for (const [index, key] of keys.entries()) {
      const sorted = counts[index]!.sort((a, b) => a - b);
      expect(sorted).toEqual(sorted.map((_, i) => i + 1));
      expect(logs[index]).toHaveLength(sorted.length);
      expect(JSON.parse(`${await client.call('JSON.GET', [key])}`)).toEqual({
        n: sorted.length,
        log: logs[index],
      });
    }
  });
});

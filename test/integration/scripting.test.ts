/** Scripts and streams on three nodes and four shards. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Client } from '../../src/client/client.js';
import { EVENT_LOOP_LIMITS } from '../../src/cluster/txn/limits.js';
import { command, plain } from '../kv/support/memory-keyspace.js';
import { kill, type LocalCluster, useSandbox, waitFor } from './support.js';
import { connectToCluster, spreadLeaders } from './writers.js';

/** One key for each quarter of the slots. */
const KEYS = ['a', 'b', 'c', 'd'];
const INCREMENT = "return redis.call('incr', KEYS[1])";

const sandbox = useSandbox('all');
let cluster: LocalCluster;
let client: Client;
let first: Redis;
let second: Redis;
const connections: Redis[] = [];

function connectRedis(nodeIndex: number, api = 'redis'): Redis {
  const redis = new Redis(`redis://${cluster.nodes[nodeIndex]?.addresses[api]}`);
  // Connection errors are expected while the nodes restart.
  connections.push(redis.on('error', () => undefined));
  return redis;
}

beforeAll(async () => {
  cluster = await sandbox.up();
  await spreadLeaders(cluster);
  client = await connectToCluster(cluster);
  [first, second] = [connectRedis(0), connectRedis(1)];
});
afterAll(async () => {
  for (const redis of connections) redis.disconnect();
  await client?.close();
});

it('finds a script on every shard after one EVAL, in pipelines and in MULTI', async () => {
  const sha = (await first.eval('return redis.sha1hex(ARGV[1])', 0, INCREMENT)) as string;
  const pipeline = first.pipeline().eval(INCREMENT, 1, 'other');
  for (const key of KEYS) pipeline.evalsha(sha, 1, key);
  expect(await pipeline.exec()).toEqual(Array(5).fill([null, 1]));
  const replies = await first.multi().evalsha(sha, 1, 'a').incr('a').evalsha(sha, 1, 'a').exec();
  expect(replies).toEqual([2, 3, 4].map((value) => [null, value]));
});

it('answers a pipeline with an endlessly nested reply, through every node', async () => {
  for (const redis of [first, second, connectRedis(2)]) {
    const pipeline = redis
      .pipeline()
      .eval('local t={} t[1]=t return t', 1, 'k')
      .eval('return 1', 1, 'k');
    expect((await pipeline.exec())?.flat(200).map(String)).toEqual([
      'null',
      expect.stringContaining('reached lua stack limit'),
      'null',
      '1',
    ]);
    // A read waits until this node's replica has applied the entry.
    expect(await redis.get('k')).toBeNull();
  }
});

it('counts the subscribers on all nodes, with patterns only for PUBLISH', async () => {
  const [one, other] = [connectRedis(1), connectRedis(2)];
  await Promise.all([one.subscribe('news'), other.subscribe('news')]);
  await Promise.all([one.psubscribe('n*'), other.ssubscribe('news')]);
  const script = `return {redis.call('pubsub', 'shardnumsub', 'news'),
    redis.call('pubsub', 'numsub', 'none', 'news'), redis.call('publish', 'news', '')}`;
  expect(await first.eval(script, 0)).toEqual([['news', 1], ['none', 0, 'news', 2], 3]);
  const read = "return redis.call('pubsub', 'numsub', 'news')[2]";
  expect(await second.call('EVAL_RO', read, 0)).toBe(2);
  expect(await second.eval(`for i = 1, 3e6 do end ${read}`, 0)).toBe(2);
  for (const redis of [one, other]) redis.disconnect();
});

it('decodes 50,000 similar JSON jobs within the time limit', { tags: ['nightly'] }, async () => {
  const job = (id: number) => JSON.stringify({ args: ['x'.repeat(300)], id: 100_000 + id });
  for (let start = 0; start < 50_000; start += 1000)
    await first.rpush('jobs', ...Array.from({ length: 1000 }, (_, i) => job(start + i)));
  const script = `local even = 0
    for _, job in ipairs(redis.call('lrange', KEYS[1], 0, -1)) do
      if cjson.decode(job).id % 2 == 0 then even = even + 1 end
    end
    return even`;
  expect(await second.eval(script, 1, 'jobs')).toBe(25_000);
  await first.del('jobs');
});

it('logs a line once, however the script runs and ends', async () => {
  const log = "redis.log(redis.LOG_WARNING, 'marker', ARGV[1])";
  await second.eval(`${log} for _, k in ipairs({'a', 'b', 'c'}) do redis.call('get', k) end`, 0, 1);
  await second.eval(`${log} for i = 1, 3e6 do end`, 0, 2);
  await second.call('EVAL_RO', log, 0, 3);
  await expect(second.eval(`${log} error('failed')`, 0, 4)).rejects.toThrow('failed');
  for (const key of KEYS) await second.multi().eval(log, 1, key, key).exec();
  const logged = () =>
    readFileSync(join(cluster.dir, 'node-2.log'), 'utf8').match(/(?<=marker )./g);
  await expect.poll(logged, { timeout: 10_000 }).toEqual([...'1234', ...KEYS]);
});

it('deletes by pattern across shards', async () => {
  const keys = Array.from({ length: 500 }, (_, i) => `cache:${i}`);
  await first.mset([...keys, 'cached'].flatMap((key) => [key, 'v']));
  const count = "return #redis.call('scan', 0, 'match', ARGV[1], 'count', 1000)[2]";
  expect(await second.call('EVAL_RO', count, 0, 'cache:*')).toBe(500);
  const remove = `local keys = redis.call('keys', ARGV[1])
    for _, key in ipairs(keys) do redis.call('del', key) end
    return {#keys, #redis.call('keys', ARGV[1])}`;
  expect(await second.eval(remove, 0, 'cache:*')).toEqual([500, 0]);
  expect(await first.keys('cache*')).toEqual(['cached']);
});

it('scans a page per script call, with cursors that work on any node and outside scripts', async () => {
  const keys = Array.from({ length: 600 }, (_, i) => `page:{${i % 5}}${i}`);
  await first.mset(keys.flatMap((key) => [key, 'v']));
  const page = "return redis.call('scan', ARGV[1], 'match', 'page:*', 'count', 25)";
  const steps = [
    (cursor: string) => first.eval(page, 0, cursor),
    (cursor: string) => second.call('EVAL_RO', page, 0, cursor),
    (cursor: string) => first.scan(cursor, 'MATCH', 'page:*', 'COUNT', 25),
  ];
  const found: string[] = [];
  for (let i = 0, cursor = '0'; i === 0 || cursor !== '0'; i++) {
    const [next, names] = (await steps[i % steps.length]!(cursor)) as [string, string[]];
    expect(names.length).toBeLessThanOrEqual(25);
    found.push(...names);
    cursor = next;
  }
  expect(found.sort()).toEqual(keys.sort());
});

async function expectToEmptyDatabase(script: string): Promise<void> {
  const size = EVENT_LOOP_LIMITS.keys + 1000;
  const redis = connectRedis(0);
  await redis.select(1);
  await redis.mset(Array.from({ length: size }, (_, i) => [`k${i}`, 'v']).flat());
  const replies = await redis.multi().dbsize().eval(script, 0).set('kept', 'v').keys('*').exec();
  expect(replies).toEqual([size, null, 'OK', ['kept']].map((reply) => [null, reply]));
  expect(await redis.del('kept')).toBe(1);
  expect(await redis.dbsize()).toBe(0);
}

describe('a database of more keys than a short command can open', () => {
  it('is emptied by a loop of SCAN and DEL', { tags: ['nightly'] }, () =>
    expectToEmptyDatabase(`local cursor = '0'
      repeat
        local page = redis.call('scan', cursor, 'count', 10)
        if #page[2] > 0 then redis.call('del', unpack(page[2])) end
        cursor = page[1]
      until cursor == '0'`),
  );

  it('is emptied by FLUSHDB', () => expectToEmptyDatabase("redis.call('flushdb')"));
});

it('lists keys atomically with the writes that depend on them', async () => {
  const addNext = "return redis.call('set', 'seat:' .. #redis.call('keys', 'seat:*'), 1)";
  const book = async (redis: Redis) => {
    for (let i = 0; i < 5; i++) await redis.eval(addNext, 0);
  };
  await Promise.all([book(first), book(second)]);
  expect(await first.keys('seat:*')).toHaveLength(10);
});

it.each([
  ['SCRIPT HELP', 'LOAD'],
  ['FUNCTION HELP', 'RESTORE'],
  ['XGROUP HELP', 'SETID'],
  ['XINFO HELP', 'GROUPS'],
])('%s lists the subcommands', async (line, subcommand) => {
  expect(String(await first.call(...(line.split(' ') as [string])))).toContain(subcommand);
});

const library = (name: string, body: string): string =>
  `#!lua name=${name}\nlocal calls = 0 redis.register_function('${name}', function(keys, args) ${body} end)`;

it('shows every node a change of a library or a SCRIPT FLUSH once it is acknowledged', async () => {
  const nodes = [first, second, connectRedis(2)];
  const callAll = (...[name, ...args]: [string, ...string[]]) =>
    Promise.all(nodes.map((redis, i) => redis.call(name, ...args, 1, KEYS[i]!).catch(String)));
  for (let version = 0; version < 9; version++) {
    await nodes[version % 3]!.function('LOAD', 'REPLACE', library('version', `return ${version}`));
    expect(await callAll('FCALL', 'version')).toEqual(Array(3).fill(version));
  }
  await second.function('DELETE', 'version');
  for (const reply of await callAll('FCALL', 'version')) expect(reply).toMatch(/not found/);
  const sha = (await first.script('LOAD', 'return 1')) as string;
  expect(await callAll('EVALSHA', sha)).toEqual([1, 1, 1]);
  await first.script('FLUSH');
  for (const reply of await callAll('EVALSHA', sha)) expect(reply).toMatch(/NOSCRIPT/);
});

it('runs a function across shards, in MULTI, as a long command and through gRPC', async () => {
  const body = `calls = calls + 1
    for i = 1, tonumber(args[1]) do end
    for _, key in ipairs{'a', 'b', 'c', 'd'} do redis.call('incrby', key, calls) end
    return redis.call('get', keys[1])`;
  await first.del(KEYS);
  const loaded = first.multi().function('LOAD', library('bump', body)).fcall('bump', 1, 'a', 0);
  expect(await loaded.exec()).toEqual([
    [null, 'bump'],
    [null, '1'],
  ]);
  const replies = await second.multi().fcall('bump', 1, 'b', 0).fcall('bump', 1, 'c', 0).exec();
  expect(replies).toEqual(['2', '3'].map((reply) => [null, reply]));
  expect(await second.fcall('bump', 1, 'd', 5e6)).toBe('4');
  expect(plain(await client.execute(command('fcall', 'bump', 1, 'a', 0)))).toBe('5');
  const listed = await client.execute(
    command('function', 'list', 'libraryname', 'bump', 'withcode'),
  );
  expect((plain(listed) as unknown[][])[0]?.at(-1)).toBe(library('bump', body));
});

it('lets a cluster client send a change of the libraries to every node', async () => {
  const nodes = cluster.nodes.map((_, i) => connectRedis(i, 'redisCluster'));
  const code = library('shared', 'return 1');
  for (const redis of nodes) expect(await redis.function('LOAD', code)).toBe('shared');
  await expect(first.function('LOAD', code)).rejects.toThrow('already exists');
  await expect(nodes[0]!.function('LOAD', `${code} `)).rejects.toThrow('already exists');
  const payload = await first.functionBuffer('DUMP');
  for (const redis of nodes) expect(await redis.function('RESTORE', payload)).toBe('OK');
  for (const redis of nodes) expect(await redis.function('DELETE', 'shared')).toBe('OK');
});

it('tells a script how many subscribers a message has, and sends it once', async () => {
  const received: string[] = [];
  const [byName, byPattern, byShard] = [connectRedis(1), connectRedis(2), connectRedis(2)];
  byName.on('message', (_, message) => received.push(message));
  await Promise.all([
    byName.subscribe('news'),
    byPattern.psubscribe('n*'),
    byShard.ssubscribe('news'),
  ]);
  const script = `for i = 1, tonumber(ARGV[1]) do end
    redis.call('set', KEYS[1], redis.call('publish', 'news', ARGV[1]))
    return {redis.call('get', KEYS[1]), redis.call('spublish', 'news', 'm'), redis.call('publish', 'other', 'm')}`;
  for (const loops of [0, 5e6])
    expect(await first.eval(script, 1, 'a', loops)).toEqual(['2', 1, 0]);
  await first.publish('news', 'end');
  await waitFor('the last message', () => received.includes('end'));
  expect(received).toEqual(['0', '5000000', 'end']);
});

it('pages through a stream in the key viewer', async () => {
  await first.eval(
    "for i = 1, 101 do redis.call('xadd', KEYS[1], i, 'f', i, 'g', 0) end",
    1,
    'log',
  );
  const page = async (cursor: string) =>
    (
      await fetch(
        `http://${cluster.nodes[0]?.addresses.http}/v1/inspect?key=log&database=0&cursor=${cursor}`,
      )
    ).json();
  expect(await page('0')).toMatchObject({
    type: 'stream',
    contents: { length: 101, cursor: '101-0' },
  });
  const cells = ['101-0', 'f=101 g=0'].map((text) => ({ base64: btoa(text) }));
  expect(await page('101-0')).toMatchObject({ contents: { elements: [cells], cursor: null } });
});

it('keeps loaded scripts, functions, stream entries and pending entries when every node is killed', async () => {
  const consume = `redis.call('incr', KEYS[1] .. ':calls')
    return redis.call('xreadgroup', 'group', 'g', 'c', 'count', 1, 'streams', KEYS[1], '>')`;
  const sha = (await first.script('LOAD', consume)) as string;
  await first.function('LOAD', library('durable', 'return 7'));
  await first.flushall();
  expect(await first.dbsize()).toBe(0);
  await first.xgroup('CREATE', '{a}s', 'g', 0, 'MKSTREAM');
  for (const id of ['1-0', '2-0']) await first.xadd('{a}s', id, 'f', 'v');
  expect(await first.evalsha(sha, 1, '{a}s')).toEqual([['{a}s', [['1-0', ['f', 'v']]]]]);

  for (const { pid } of cluster.nodes) kill(pid as number);
  await waitFor('the restart', () => second.mget(KEYS));
  expect(await second.evalsha(sha, 1, '{a}s')).toEqual([['{a}s', [['2-0', ['f', 'v']]]]]);
  expect(await second.get('{a}s:calls')).toBe('2');
  expect(await second.xpending('{a}s', 'g')).toEqual([2, '1-0', '2-0', [['c', '2']]]);
  expect(await second.fcall('durable', 1, 'b')).toBe(7);
  await second.script('FLUSH');
  await expect(second.evalsha(sha, 1, '{a}s')).rejects.toThrow(/^NOSCRIPT/);
});

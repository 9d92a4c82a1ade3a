/** Upstash's REST protocol, with its real clients. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Ratelimit } from '@upstash/ratelimit';
import { Redis } from '@upstash/redis';
import { execa } from 'execa';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { ClusterStatus } from '../../src/api/status.js';
import { upstashToken } from '../../src/api/upstash.js';
import { ALL_GRANTS } from '../../src/api/users.js';
import { connect } from '../../src/client/connect.js';
import { startCluster, type TestCluster } from '../../src/testing.js';
import { waitFor } from './support.js';

const BIN = join(import.meta.dirname, '../../bin/run.js');
const PASSWORD = 'pä:ss s3cret';
/** So long that no test crosses the end of a window. */
const WINDOW = '100000 d';

let cluster: TestCluster;
/** One per node. */
let urls: string[];
let token: string;
let redis: Redis;

const clientOf = (node: number, options = {}) =>
  new Redis({ url: urls[node]!, token, retry: false, ...options });
const bearer = (user: string, password = PASSWORD) => ({
  authorization: `Bearer ${upstashToken(user, password)}`,
});
const error = (pattern: string) => ({ error: expect.stringMatching(pattern) });

const send = (path: string, body: unknown, headers = {}) =>
  fetch(urls[0] + path, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}`, ...headers },
    body: typeof body === 'string' ? body : JSON.stringify(body),
  });

async function post(path: string, body: unknown, headers = {}): Promise<[number, unknown]> {
  const response = await send(path, body, headers);
  return [response.status, await response.json()];
}

function testClients(): void {
  it.each([false, 'base64'])(
    'serves every data type, with the encoding %s',
    async (responseEncoding) => {
      const client = clientOf(1, { responseEncoding, enableAutoPipelining: false });
      const user = { name: 'Zoë 🦊', tags: ['a'], visits: 1 };
      expect(await client.set('user', user, { ex: 600 })).toBe('OK');
      await client.set('ok', 'OK');
      expect(await client.mget('user', 'none', 'ok')).toEqual([user, null, 'OK']);
      expect(await client.incrbyfloat('float', 1.5)).toBe(1.5);
      await client.hset('hash', user);
      expect(await client.hgetall('hash')).toEqual(user);
      expect(await client.hexpire('hash', 'name', 600)).toEqual([1]);
      await client.rpush<unknown>('list', 1, true, '');
      expect(await client.lrange('list', 0, -1)).toEqual([1, true, '']);
      await client.sadd('set', 'a');
      expect(await client.sunion('set', 'none')).toEqual(['a']);
      await client.zadd('board', { score: 2.5, member: 'ann' });
      expect(await client.zrange('board', 0, -1, { withScores: true })).toEqual(['ann', 2.5]);
      await client.geoadd('places', { longitude: 13, latitude: 52, member: 'here' });
      expect(await client.geopos('places', 'here')).toEqual([
        { lng: expect.closeTo(13), lat: expect.closeTo(52) },
      ]);
      await client.setbit('bits', 9, 1);
      expect(await client.bitcount('bits', 0, -1)).toBe(1);
      await client.pfadd('seen', 'a', 'b');
      expect(await client.pfcount('seen')).toBe(2);
      const id = await client.xadd('stream', '*', { n: 1 });
      expect(await client.xrange('stream', '-', '+')).toEqual({ [id]: { n: 1 } });
      expect(await client.xread('stream', '0')).toHaveLength(1);
      await client.json.set('doc', '$', user);
      expect(await client.json.numincrby('doc', '$.visits', 2)).toEqual([3]);
      expect(await client.json.get('doc')).toEqual({ ...user, visits: 3 });
      expect(await client.type('hash')).toBe('hash');
      expect(await client.keys('bo*')).toEqual(['board']);
      await expect(client.incr('hash')).rejects.toThrow('WRONGTYPE');
    },
  );

  it('runs scripts and transactions across keys', async () => {
    const script = redis.createScript(
      "return {redis.call('INCR', KEYS[1]), redis.call('SET', KEYS[2], ARGV[1])}",
    );
    expect(await script.exec(['a', 'b'], ['x'])).toEqual([1, 'OK']);
    expect(await redis.multi().incr('a').get('b').ping().exec()).toEqual([2, 'x', 'PONG']);
    expect(await redis.multi().incr('b').incr('a').exec({ keepErrors: true })).toMatchObject([
      error('not an integer'),
      { result: 3 },
    ]);
  });

  it('keeps the order of automatic pipelines, in which a command fails alone', async () => {
    const counts = Array.from({ length: 500 }, (_, i) => redis.incr(`count:${i % 10}`));
    await expect(redis.hset('count:0', { a: 1 })).rejects.toThrow('WRONGTYPE');
    expect(await Promise.all(counts)).toEqual(counts.map((_, i) => Math.floor(i / 10) + 1));
  });

  it('delivers messages from another node, and unsubscribes', async () => {
    const channel = 'room/1 é';
    const [direct, matching] = [clientOf(1).subscribe(channel), clientOf(2).psubscribe('room*')];
    const received = { direct: [] as unknown[], matching: [] as unknown[] };
    direct.on('message', ({ message }) => received.direct.push(message));
    matching.on('pmessage', ({ message }) => received.matching.push(message));
    await Promise.all([
      new Promise((resolve) => direct.on('subscribe', resolve)),
      new Promise((resolve) => matching.on('psubscribe', resolve)),
    ]);
    const messages = [{ a: [1, 2] }, 'a\ndata: message,other,forged', 'é'.repeat(100_000)];
    for (const message of messages) await redis.publish(channel, message);
    await expect.poll(() => received).toEqual({ direct: messages, matching: messages });
    await Promise.all([direct.unsubscribe(), matching.unsubscribe()]);
    await expect.poll(() => redis.publish(channel, 'x')).toBe(0);
  });

  it.each([
    ['fixedWindow', Ratelimit.fixedWindow(5, WINDOW)],
    ['slidingWindow', Ratelimit.slidingWindow(5, WINDOW)],
    ['tokenBucket', Ratelimit.tokenBucket(5, WINDOW, 5)],
  ])('limits clients on all nodes with %s', async (_, limiter) => {
    const limiters = urls.map(
      (_url, node) =>
        new Ratelimit({
          redis: clientOf(node),
          limiter,
          timeout: 0,
          ephemeralCache: false,
          analytics: true,
        }),
    );
    const results = await Promise.all(
      Array.from({ length: 12 }, (_item, i) => limiters[i % 3]!.limit('ann')),
    );
    await Promise.all(results.map(({ pending }) => pending));
    expect(results.filter(({ success }) => success)).toHaveLength(5);
    expect(await redis.keys('*:events:*')).not.toEqual([]);
    await limiters[0]!.resetUsedTokens('ann');
    expect(await limiters[1]!.getRemaining('ann')).toMatchObject({ remaining: 5 });
  });

  it('limits a client with cachedFixedWindow', async () => {
    const create = () =>
      new Ratelimit({ redis, limiter: Ratelimit.cachedFixedWindow(5, WINDOW), timeout: 0 });
    const allowed: boolean[] = [];
    // A new instance has no cache, and so must ask the server.
    for (let i = 0; i < 6; i++) allowed.push((await create().limit('ann')).success);
    expect(allowed).toEqual([true, true, true, true, true, false]);
  });
}

function testProtocol(): void {
  it.each([
    ['', ''],
    ['', '[]'],
    ['', '{"SET":"a"}'],
    ['', '["SET","a",null]'],
    ['', '["SET","a",{}]'],
    ['', '["SET","a",1] x'],
    ['', '["NOSUCH"]'],
    ['/pipeline', '["SET","a",1]'],
    ['/pipeline', '[["SET","a",1],["SET","b"'],
    ['/multi-exec', '[["SET","a",1],["GET"]]'],
    ['/multi-exec', '[["SET","a",1],["EXEC"],["SET","b",1]]'],
    ['/subscribe', ''],
    ['/select/1', ''],
  ])('refuses %s %s, and changes nothing', async (path, body) => {
    expect(await post(path, body)).toEqual([400, error('^ERR ')]);
    expect(await redis.dbsize()).toBe(0);
  });

  it('refuses the commands of a pipeline that need a connection', async () => {
    const refused =
      'SELECT 1,MULTI,WATCH a,AUTH a,HELLO 3,QUIT,RESET,MONITOR,READONLY,SUBSCRIBE a,UNSUBSCRIBE a b,CLIENT REPLY OFF,CLIENT TRACKING ON,BLPOP l 0,POST /'
        .split(',')
        .map((line) => line.split(' '));
    expect(await post('/pipeline', [['INCR', 'a'], ...refused, ['INCR', 'a']])).toEqual([
      200,
      [{ result: 1 }, ...refused.map(() => error('not available over REST')), { result: 2 }],
    ]);
  });

  it('keeps 64-bit integers and binary values exact', async () => {
    expect(await (await send('', '["INCRBY","n",9007199254740993]')).text()).toBe(
      '{"result":9007199254740993}',
    );
    expect(await post('/set/a%2Fb/%ff?EX=600', '')).toEqual([200, { result: 'OK' }]);
    expect(await post('/append/a%2Fb', 'x')).toEqual([200, { result: 2 }]);
    expect(await post('', ['GET', 'a/b'], { 'upstash-encoding': 'base64' })).toEqual([
      200,
      { result: '/3g=' },
    ]);
    expect(await post('/multi-exec', [])).toEqual([200, []]);
  });

  it('transfers large values and collections', async () => {
    const value = '"é🦊'.repeat(400_000);
    await redis.set('large', value);
    expect((await clientOf(2).get('large')) === value).toBe(true);
    const items = Array.from({ length: 50_000 }, (_, i) => `item ${i}`);
    await post('', ['RPUSH', 'list', ...items]);
    expect(await post('/lrange/list/0/-1', '')).toEqual([200, { result: items }]);
  });

  it('runs no command for a web page', async () => {
    for (const authorization of ['', 'Bearer', `Basic ${token}`])
      expect(await post(`/set/a/1?_token=${token}`, '', { authorization })).toEqual([
        401,
        error('Bearer'),
      ]);
    const origin = 'https://example.com';
    expect(await post('/set/a/1', '', { origin })).toEqual([403, error('cross-origin')]);
    const preflight = await fetch(urls[0]!, { method: 'OPTIONS', headers: { origin } });
    expect(preflight.headers.get('access-control-allow-origin')).toBeNull();
    expect(await redis.dbsize()).toBe(0);
  });

  it('prints its variables in `cluster env`', async () => {
    const { stdout } = await execa(process.execPath, [BIN, 'cluster', 'env', '--json'], {
      env: cluster.env,
    });
    expect(JSON.parse(stdout)).toMatchObject({
      UPSTASH_REDIS_REST_URL: urls[0],
      UPSTASH_REDIS_REST_TOKEN: token,
    });
  });
}

function testAccessControl(): void {
  const addUser = (name: string, ...rules: string[]) =>
    redis.exec(['ACL', 'SETUSER', name, 'on', `>${PASSWORD}`, ...rules]);

  it("applies the rules of each request's user", async () => {
    await addUser('app', '~app:*', '+@all', '-multi');
    expect(await post('/set/app:1/x', '', bearer('app', 'wrong'))).toEqual([
      401,
      error('^WRONGPASS'),
    ]);
    expect(await post('/set/app:1/x', '', bearer('app'))).toEqual([200, { result: 'OK' }]);
    expect(await post('/set/secret/x', '')).toEqual([200, { result: 'OK' }]);
    for (const path of ['/get/secret', '/subscribe/news'])
      expect(await post(path, '', bearer('app'))).toEqual([400, error('^NOPERM')]);
    expect(await post('/multi-exec', [['DEL', 'app:1']], bearer('app'))).toEqual([
      400,
      error('^NOPERM'),
    ]);
    expect(await redis.get('app:1')).toBe('x');
  });

  it('ends the subscription of a user that is removed', async () => {
    await addUser('listener', '&news', '+@all');
    const subscription = await send('/subscribe/news', '', bearer('listener'));
    await redis.exec(['ACL', 'DELUSER', 'listener']);
    expect(await subscription.text()).toContain('data: subscribe,news,1\n\n');
    expect(await post('/ping', '', bearer('listener'))).toEqual([401, error('^WRONGPASS')]);
  });

  it('audits administrative commands', async () => {
    const readLog = () => readFile(join(cluster.logDir, 'node-1.log'), 'utf8');
    await expect
      .poll(readLog)
      .toMatch(/"user":"admin","client":"127\.0\.0\.1:\d+","action":"flushdb"/);
  });
}

function testCluster(shards: number): void {
  beforeAll(async () => {
    cluster = await startCluster({ shards, timeoutMs: 60_000 });
    token = cluster.env.UPSTASH_REDIS_REST_TOKEN!;
    const { nodes } = (await (await fetch(`${cluster.httpUrl}/v1/status`)).json()) as ClusterStatus;
    urls = nodes.map(({ addresses }) => `http://${addresses.http}/upstash`);
  });
  afterAll(() => cluster?.stop());
  beforeEach(async () => {
    redis = clientOf(0);
    await redis.flushdb();
  });

  describe('without users', () => {
    testClients();
    testProtocol();
  });

  describe('with users', () => {
    beforeAll(async () => {
      const client = await connect({ endpoints: cluster.endpoints });
      await client.admin.users.add('admin', { ...ALL_GRANTS, password: PASSWORD });
      await client.close();
      token = upstashToken('admin', PASSWORD);
      for (const node of urls.keys())
        await waitFor(
          'the node to know the user',
          async () => (await fetch(new URL('/v1/status', urls[node]))).status === 401,
        );
    });
    testClients();
    testAccessControl();
  });
}

describe('one shard', { tags: ['nightly'] }, () => testCluster(1));
describe('four shards', () => testCluster(4));

it('runs an unmodified application under `cluster run --secure`', async () => {
  const application =
    "console.log(await (await import('@upstash/redis')).Redis.fromEnv().incr('visits'))";
  const command = [process.execPath, '--input-type=module', '--eval', application];
  const { stdout } = await execa(
    process.execPath,
    [BIN, 'cluster', 'run', '-n', '1', '--secure', '--', ...command],
    {
      env: { NODE_EXTRA_CA_CERTS: undefined },
    },
  );
  expect(stdout).toBe('1');
});

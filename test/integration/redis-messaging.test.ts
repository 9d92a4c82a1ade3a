/** Blocking commands and pub/sub on a real cluster, with each client on a different node. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import {
  CONVERSATIONS,
  countBlocked,
  NEWER_CONVERSATIONS,
  play,
  WAKE_UPS,
} from '../redis/differential/conversations.js';
import { CLOSED, encode, RawClient } from '../redis/differential/raw-client.js';
import { hasServer, REDIS_8, REDIS_SERVER, RedisServer } from '../redis/differential/server.js';
import { type LocalCluster, useSandbox, waitFor } from './support.js';
import { spreadLeaders } from './writers.js';

const sandbox = useSandbox('all');
let cluster: LocalCluster;
let ports: number[];
const clients: Redis[] = [];

beforeAll(async () => {
  // Endless scripts run until this limit, which still exceeds the request timeout of 5 s.
  sandbox.env.RKV_SCRIPT_TIMEOUT_MS = '7s';
  cluster = await sandbox.up(['-n', '3']);
  await spreadLeaders(cluster);
  ports = cluster.nodes.map(({ addresses }) => Number(addresses.redis?.split(':')[1]));
});
afterEach(() => {
  for (const client of clients.splice(0)) client.disconnect();
});

/** Never reconnects, so that a dropped connection fails the test. */
function clientOf(node: number): Redis {
  const client = new Redis({
    host: '127.0.0.1',
    port: ports[node - 1]!,
    retryStrategy: () => null,
  });
  clients.push(client);
  return client;
}

const waitForBlocked = (count: number) =>
  waitFor(`${count} blocked clients`, async () => (await countBlocked(ports)) === count);
const numbers = (length: number): string[] => Array.from({ length }, (_, i) => `${i}`);

describe.skipIf(!REDIS_SERVER)('compared with Redis', () => {
  let redis: RedisServer;
  beforeAll(async () => {
    redis = await RedisServer.start();
  });
  afterAll(() => redis?.stop());

  it.each(Object.entries(CONVERSATIONS))('%s', async (_title, conversation) => {
    for (const protocol of [2, 3] as const) {
      const expected = await play(conversation, [redis.port], protocol);
      expect(await play(conversation, ports, protocol)).toEqual(expected);
    }
  });
});

describe.skipIf(!hasServer(REDIS_8))('compared with Redis 8', () => {
  let redis: RedisServer;
  let oneShard: string;
  let oneShardPort: number;
  beforeAll(async () => {
    // Redis checks timeouts once per tick.
    redis = await RedisServer.start(['--hz', '100'], REDIS_8);
    oneShard = sandbox.newName();
    const { nodes } = await sandbox.up(['-n', '1', '--shards', '1'], oneShard);
    oneShardPort = Number(nodes[0]!.addresses.redis?.split(':')[1]);
  });
  afterAll(async () => {
    await redis?.stop();
    await sandbox.rkv(['cluster', 'down', '--name', oneShard]);
  });

  const withoutIdleTimes = (transcripts: string[][]): string[] =>
    transcripts.map((lines) => lines.join(' ').replace(/ v :\d{3,}/g, ' v idle'));

  for (const [title, conversation] of Object.entries(WAKE_UPS)) {
    // These two repeat one wake-up for each command that can cause it.
    const tags = /^a (replaced stream|removed group)/.test(title) ? ['nightly'] : [];
    it(`ends a wait after ${title}`, { tags }, async () => {
      for (const [ours, protocol] of [
        [ports, 2],
        [[oneShardPort], 3],
      ] as const) {
        const expected = withoutIdleTimes(await play(conversation, [redis.port], protocol));
        expect(withoutIdleTimes(await play(conversation, ours, protocol))).toEqual(expected);
      }
    });
  }

  it.each(Object.entries(NEWER_CONVERSATIONS))('%s', async (_title, conversation) => {
    expect(await play(conversation, ports, 3)).toEqual(await play(conversation, [redis.port], 3));
  });
});

it('runs pipelined scripts in order, each with its own outcome', {
  tags: ['nightly'],
}, async () => {
  const client = clientOf(1);
  const increment = "return redis.call('incr', 'undeclared')";
  const scripts = numbers(100).map(() => increment);
  scripts[10] = "redis.call('incr', 'undeclared') error('keeps its write')";
  scripts[98] = "redis.call('incr', 'undeclared') while true do end";
  const replies = scripts.map((script, i) =>
    client.eval(script, 1, `key:${i}`).catch(() => 'failed'),
  );
  expect(await client.get('undeclared')).toBe('99');
  expect(await Promise.all(replies)).toEqual(
    scripts.map((script, i) => (script === increment ? Math.min(i + 1, 99) : 'failed')),
  );
});

describe('pub/sub', () => {
  it('keeps the order of pipelined messages, also from transactions and scripts', async () => {
    const subscriber = clientOf(2);
    const received: string[] = [];
    subscriber.on('message', (_channel, message) => received.push(message));
    await subscriber.subscribe('ordered');
    const publisher = clientOf(1);
    const script = "redis.call('incr', KEYS[1]) redis.call('publish', 'ordered', ARGV[1])";
    await Promise.all(
      numbers(3000).map((message, i) => {
        if (i % 100 === 1) return publisher.eval(script, 1, `counter:${i}`, message);
        if (i % 100 === 2) return publisher.multi().publish('ordered', message).exec();
        return publisher.publish('ordered', message);
      }),
    );
    await subscriber.ping();
    expect(received).toEqual(numbers(3000));
  });

  it('publishes after earlier pipelined writes', async () => {
    const [publisher, subscriber] = [clientOf(1), clientOf(2)];
    await subscriber.subscribe('changed');
    const seen = once(subscriber, 'message').then(([, key]) => clientOf(3).get(key));
    const pipeline = publisher.pipeline();
    for (const value of numbers(50)) pipeline.set('state', value).get('state');
    await pipeline.publish('changed', 'state').exec();
    expect(await seen).toBe('49');
  });

  it('never publishes for an aborted script', async () => {
    const [publisher, subscriber] = [clientOf(1), clientOf(2)];
    await subscriber.subscribe('outcome');
    const first = once(subscriber, 'message');
    await expect(
      publisher.eval("redis.call('publish', 'outcome', 'aborted') while true do end", 0),
    ).rejects.toThrow();
    await publisher.publish('outcome', 'later');
    expect(await first).toEqual(['outcome', 'later']);
  });

  it('disconnects a subscriber that stops reading', async () => {
    const socket = connect(ports[1]!, '127.0.0.1').on('error', () => undefined);
    socket.write(encode(['subscribe', 'flood']));
    await once(socket, 'readable');
    const publisher = clientOf(1);
    let sentMib = 0;
    while (sentMib < 100 && (await publisher.publish('flood', Buffer.alloc(2 ** 20))) === 1)
      sentMib++;
    socket.destroy();
    expect(sentMib).toBeGreaterThanOrEqual(32);
    expect(sentMib).toBeLessThan(100);
  });

  it('disconnects a subscriber whose pattern is too slow to match', async () => {
    const subscriber = await RawClient.connect(ports[0]!);
    await subscriber.call(['psubscribe', `*${'a'.repeat(10_000)}b`]);
    const next = subscriber.push();
    expect(await clientOf(2).publish('a'.repeat(30_000), '')).toBe(0);
    expect(await next).toBe(CLOSED);
  });
});

describe('blocking commands', () => {
  it.each([0, 50_000])(
    'gives nothing to a client that left with %i commands pending',
    async (count) => {
      const gone = await RawClient.connect(ports[0]!);
      void gone.pipeline([['blpop', 'abandoned', '0'], ...numbers(count).map(() => ['ping'])]);
      await waitForBlocked(1);
      gone.close();
      await waitForBlocked(0);
      const popped = clientOf(2).blpop('abandoned', 0);
      await clientOf(3).rpush('abandoned', 'job');
      expect(await popped).toEqual(['abandoned', 'job']);
    },
  );

  it.each([
    'blpop nothing 0',
    'blmove nothing nowhere LEFT LEFT 0',
    'xread BLOCK 0 STREAMS nothing +',
    'xreadgroup GROUP g c BLOCK 0 CLAIM 0 STREAMS empty >',
  ])('supports CLIENT UNBLOCK of %s', async (line) => {
    const [name, ...args] = line.split(' ');
    const [blocked, admin] = [clientOf(1), clientOf(1)];
    await admin.multi().del('empty').xgroup('CREATE', 'empty', 'g', '$', 'MKSTREAM').exec();
    const id = await blocked.client('ID');
    expect(await admin.call('client', 'unblock', id)).toBe(0);
    for (const [reason, expected] of [
      ['TIMEOUT', null],
      ['ERROR', 'UNBLOCKED client unblocked via CLIENT UNBLOCK'],
    ] as const) {
      const result = blocked.call(name!, args).catch(({ message }) => message);
      await waitForBlocked(1);
      expect(await admin.call('client', 'unblock', id, reason)).toBe(1);
      expect(await result).toBe(expected);
    }
  });

  it('delivers each element once while timeouts race with pushes', async () => {
    const popped: string[] = [];
    const consumers = [1, 1, 2, 2, 3, 3].map(async (node) => {
      const consumer = clientOf(node);
      while (popped.length < 200)
        popped.push(...((await consumer.blpop('racing', 0.003))?.slice(1) ?? []));
    });
    const producer = clientOf(1);
    for (const element of numbers(200)) await producer.rpush('racing', element);
    await Promise.all(consumers);
    expect(popped.sort()).toEqual(numbers(200).sort());
  });

  it('keeps waiting through a split, a move and a failover', { tags: ['nightly'] }, async () => {
    const keys = numbers(16).map((i) => `survivor:${i}`);
    const popped = Promise.all(keys.map((key) => clientOf(1).blpop(key, 0)));
    await waitForBlocked(keys.length);
    // Node 2 dies with a client in every queue.
    const doomed = await RawClient.connect(ports[1]!);
    void doomed.call(['blpop', ...keys, '0']);
    await waitForBlocked(keys.length + 1);
    for (const command of [
      'shard split --shard 1',
      'node add',
      'shard move 2 --from 1 --to 4',
      'shard transfer 2 --to 2',
    ]) {
      expect(await cluster.rkv(...command.split(' ')), command).toMatchObject({ code: 0 });
    }
    expect(await sandbox.rkv(['cluster', 'kill', '2', '--name', cluster.name])).toMatchObject({
      code: 0,
    });
    const latecomers = Promise.all(keys.map((key) => clientOf(3).blpop(key, 0)));
    const producer = clientOf(3);
    await Promise.all(keys.map((key) => producer.rpush(key, 'job', 'job')));
    expect(await popped).toEqual(keys.map((key) => [key, 'job']));
    expect(await latecomers).toEqual(await popped);
  });
});

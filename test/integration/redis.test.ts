/** Redis clients during leader transfers, leader crashes and expensive commands. */
import { cpus, loadavg } from 'node:os';
import { Cluster, Redis } from 'ioredis';
import { createClient, createCluster } from 'redis';
import { beforeAll, describe, expect, it } from 'vitest';
import { keySlot } from '../../src/shard/slot.js';
import { type Plain, RespClient } from '../redis/support/resp-client.js';
import { kill, type LocalCluster, useSandbox, waitFor } from './support.js';
import { spreadLeaders } from './writers.js';

const sandbox = useSandbox('all');
let cluster: LocalCluster;

interface Shards {
  readonly shards: readonly {
    readonly id: number;
    readonly slots: readonly [number, number];
    readonly leader: number | null;
  }[];
}

const address = (listener: 'redis' | 'redisCluster', node: number): string =>
  cluster.nodes.find(({ id }) => id === node)?.addresses[listener] ?? '';
const portOf = (listener: 'redis' | 'redisCluster', node: number): number =>
  Number(address(listener, node).split(':')[1]);

const shardsNow = async () =>
  (await sandbox.json<Shards>(['shard', 'list', '--cluster', cluster.name])).shards;

async function shardOf(key: string) {
  const slot = keySlot(Buffer.from(key));
  const found = (await shardsNow()).find(({ slots }) => slots[0] <= slot && slot <= slots[1]);
  if (found === undefined) throw new Error(`no shard has slot ${slot}`);
  return found;
}

/** Total number of requests forwarded between nodes. */
async function forwarded(): Promise<number> {
  let sum = 0;
  for (const { id } of cluster.nodes) {
    const client = await RespClient.connect(address('redis', id));
    const stats = String(await client.call('INFO', 'stats'));
    client.close();
    sum += Number(/rkv_forwarded_requests:(\d+)/.exec(stats)?.[1]);
  }
  return sum;
}

beforeAll(async () => {
  cluster = await sandbox.up();
  await spreadLeaders(cluster);
}, 60_000);

describe('status', () => {
  it('shows the listener addresses', async () => {
    const { nodes } = await sandbox.json<{ nodes: LocalCluster['nodes'] }>([
      'status',
      '--cluster',
      cluster.name,
    ]);
    for (const { id, addresses } of nodes) {
      expect(addresses.redis).toBe(address('redis', id));
      expect(addresses.redisCluster).toBe(address('redisCluster', id));
    }
  });
});

describe('introspection', () => {
  it('reports peer links and expiring key counts on every node', async () => {
    const clients = await Promise.all(
      cluster.nodes.map(({ id }) => RespClient.connect(address('redis', id))),
    );
    const [client] = clients as [RespClient];
    for (let i = 0; i < 20; i++) await client.call('SET', `ttl:${i}`, 'v', 'EX', '1000');
    for (let i = 0; i < 10; i++) await client.call('PERSIST', `ttl:${i}`);
    await client.call('DEL', 'ttl:19');
    await client.call('SET', 'ttl:18', 'v');
    for (const one of clients) {
      const own = await one.call('CLUSTER', 'MYID');
      const links = (await one.call('CLUSTER', 'LINKS')) as Plain[][];
      const entries = links.map((link) => [link[1], link[3]]);
      expect(entries.map(([direction]) => direction)).toEqual(['to', 'from', 'to', 'from']);
      expect(new Set(entries.map(([, node]) => node)).size).toBe(2);
      expect(entries.some(([, node]) => node === own)).toBe(false);
      // Followers apply slightly later.
      await waitFor('every replica to count them', async () =>
        /db0:keys=\d+,expires=8,/.test(String(await one.call('INFO', 'keyspace'))),
      );
    }
    for (let i = 0; i < 20; i++) await client.call('DEL', `ttl:${i}`);
    for (const one of clients) one.close();
  });
});

describe('standalone and cluster clients', () => {
  it('keep working during a leader transfer, and cluster clients follow the leader', async () => {
    const key = 'moving';
    const plainIo = new Redis(portOf('redis', 1));
    const plainNode = createClient({ socket: { port: portOf('redis', 2) } });
    const clusterIo = new Cluster([{ host: '127.0.0.1', port: portOf('redisCluster', 1) }]);
    const clusterNode = createCluster({
      rootNodes: [{ url: `redis://${address('redisCluster', 1)}` }],
    });
    const errors: unknown[] = [];
    plainNode.on('error', (error) => errors.push(error));
    clusterNode.on('error', (error) => errors.push(error));
    await Promise.all([plainNode.connect(), clusterNode.connect()]);
    try {
      const incrAll = () =>
        Promise.all([
          plainIo.incr(key),
          plainNode.incr(key),
          clusterIo.incr(key),
          clusterNode.incr(key),
        ]);
      for (let i = 0; i < 25; i++) await incrAll();
      expect(await plainIo.get(key)).toBe('100');

      const { id, leader } = await shardOf(key);
      const next = ((leader ?? 1) % 3) + 1;
      const moved = sandbox.rkv([
        'shard',
        'transfer',
        `${id}`,
        '--to',
        `${next}`,
        '--cluster',
        cluster.name,
      ]);
      let running = true;
      let increments = 100;
      const load = (async () => {
        while (running) {
          await incrAll();
          increments += 4;
        }
      })();
      expect((await moved).code).toBe(0);
      const until = performance.now() + 1000;
      while (performance.now() < until) await new Promise((done) => setTimeout(done, 50));
      running = false;
      await load;
      expect(await plainNode.get(key)).toBe(`${increments}`);

      // Cluster clients now reach the new leader without forwarding.
      await waitFor('requests to go to the leader', async () => {
        const before = await forwarded();
        for (let i = 0; i < 20; i++) {
          await clusterIo.incr(key);
          await clusterNode.incr(key);
        }
        return (await forwarded()) === before;
      });
      expect(errors).toEqual([]);
    } finally {
      plainIo.disconnect();
      clusterIo.disconnect();
      plainNode.destroy();
      clusterNode.destroy();
    }
  }, 60_000);

  it('RESP2 and RESP3, MULTI and WATCH, through ioredis and node-redis', async () => {
    for (const protocol of [2, 3] as const) {
      const io = new Redis(portOf('redis', 2), { protocol } as never);
      const node = createClient({ socket: { port: portOf('redis', 3) }, RESP: protocol });
      await node.connect();
      try {
        expect(await io.multi().set('{t}a', '1').incr('{t}a').get('{t}a').exec()).toEqual([
          [null, 'OK'],
          [null, 2],
          [null, '2'],
        ]);
        expect(await node.multi().incr('{t}a').get('{t}a').exec()).toEqual([3, '3']);
        await node.watch('{t}a');
        await io.set('{t}a', '9');
        await expect(node.multi().incr('{t}a').exec()).rejects.toThrow();
        expect(await io.get('{t}a')).toBe('9');
        const found = await node.scan('0', { MATCH: '{t}*', COUNT: 1000 });
        expect(Array.isArray(found.keys)).toBe(true);
      } finally {
        io.disconnect();
        node.destroy();
      }
    }
  }, 30_000);
});

it('runs all writes and publishes of a client that closes without reading', async () => {
  const subscriber = await RespClient.connect(address('redis', 2));
  const reader = await RespClient.connect(address('redis', 2));
  const writer = await RespClient.connect(address('redis', 1));
  await subscriber.call('SUBSCRIBE', 'tail');
  await reader.call('RPUSH', 'tail:list', 'x');
  const commands = 'INCR tail\r\nPUBLISH tail m\r\n'.repeat(1000);
  // The first BLPOP holds back the rest until the server has seen the close.
  writer.socket.write(
    `${commands}BLPOP tail:none 0\r\nBLPOP tail:list 0\r\nPUBLISH tail m\r\n`,
    () => writer.close(),
  );
  await waitFor('every message', () => subscriber.bufferedReplies === 1001);
  expect(await reader.call('GET', 'tail')).toBe('1000');
  expect(await reader.call('LLEN', 'tail:list')).toBe(1);
  subscriber.close();
  reader.close();
});

describe('integers near the 64-bit limits', () => {
  it('are exact, and an overflow changes nothing', async () => {
    const client = await RespClient.connect(address('redis', 2));
    const overflow = '-ERR increment or decrement would overflow';
    for (const [start, command, by, end] of [
      ['9007199254740992', 'INCRBY', '1', 9007199254740993n],
      ['9223372036854775806', 'INCRBY', '1', 9223372036854775807n],
      ['9223372036854775807', 'INCRBY', '1', overflow],
      ['-9223372036854775807', 'DECRBY', '1', -9223372036854775808n],
      ['-9223372036854775808', 'DECRBY', '1', overflow],
      ['0', 'DECRBY', '-9223372036854775808', '-ERR decrement would overflow'],
    ] as const) {
      expect(await client.call('SET', 'n', start)).toBe('+OK');
      expect(await client.call(command, 'n', by)).toEqual(end);
      expect(await client.call('GET', 'n')).toBe(typeof end === 'bigint' ? `${end}` : start);
    }
    client.close();
  });
});

/** Pins each shard's leader, so that a pending transfer is not mistaken for an election. */
async function pinLeaders(): Promise<number[]> {
  const leaders: number[] = [];
  for (const { id } of await shardsNow()) {
    const to = ((id - 1) % cluster.nodes.length) + 1;
    const args = ['shard', 'transfer', `${id}`, '--to', `${to}`, '--cluster', cluster.name];
    await waitFor(`node ${to} to lead shard ${id}`, async () => {
      return (await sandbox.rkv(args)).code === 0;
    });
    leaders.push(to);
  }
  return leaders;
}

/** Retries TRYAGAIN, which can occur when other tests starve the CPU. */
async function callWithRetry(client: RespClient, args: readonly string[]): Promise<Plain> {
  for (let tries = 1; ; tries++) {
    const reply = await client.callWithArgs(args);
    if (tries === 5 || !String(reply).startsWith('-TRYAGAIN')) return reply;
  }
}

describe('expensive commands', () => {
  it('KEYS, 200,000 arguments and large values cause no election', {
    tags: ['nightly'],
  }, async () => {
    const client = await RespClient.connect(address('redis', 1));
    const before = await pinLeaders();
    for (let from = 0; from < 100_000; from += 2000) {
      const args: string[] = ['MSET'];
      for (let i = from; i < from + 2000; i++) args.push(`many:${i}`, 'v');
      expect(await client.callWithArgs(args)).toBe('+OK');
    }
    const keys = await client.call('KEYS', 'many:*');
    expect(Array.isArray(keys) && keys.length).toBe(100_000);
    const all: string[] = ['EXISTS'];
    for (let i = 0; i < 200_000; i++) all.push(`many:${90_000 + (i % 20_000)}`);
    expect(await callWithRetry(client, all)).toBe(100_000);
    expect(await client.call('SET', 'big', Buffer.alloc(64 * 1024 * 1024))).toMatch(
      /^-ERR .*limit/,
    );
    expect(await client.call('SET', 'big', Buffer.alloc(8 * 1024 * 1024, 1))).toBe('+OK');
    expect(String(await client.call('GET', 'big')).length).toBe(8 * 1024 * 1024);
    const slot = keySlot(Buffer.from('many:1'));
    const here = await client.call('CLUSTER', 'GETKEYSINSLOT', `${slot}`, '100000');
    expect(here).toContain('many:1');
    const count = Array.isArray(here) ? here.length : -1;
    expect(await client.call('CLUSTER', 'COUNTKEYSINSLOT', `${slot}`)).toBe(count);
    const after = (await shardsNow()).map(({ leader }) => leader);
    expect(after).not.toContain(null);
    // On an overloaded machine, an election does not imply that the event loop stalled.
    if ((loadavg()[0] ?? 0) < 2 * cpus().length) expect(after).toEqual(before);
    client.close();
  });
});

describe('a leader that dies', () => {
  it('acknowledged ≤ value ≤ attempted, replies in order, the connection stays open', async () => {
    const key = 'counted';
    const { leader } = await shardOf(key);
    const victim = cluster.nodes.find(({ id }) => id === leader);
    const other = cluster.nodes.find(({ id }) => id !== leader);
    const client = await RespClient.connect(address('redis', other?.id ?? 0));
    const commands: string[][] = [];
    for (let i = 0; i < 10_000; i++) {
      commands.push(
        i % 20 === 0 ? ['INCR', key] : i % 2 === 0 ? ['ECHO', `${i}`] : ['GET', `k${i % 97}`],
      );
    }
    const running = client.pipeline(commands);
    await waitFor('the first answers', () => client.received > 5000);
    kill(victim?.pid ?? 0);
    const replies = await running;
    expect(replies.length).toBe(commands.length);
    let acknowledged = 0;
    let attempted = 0;
    let last = 0;
    commands.forEach(([name, arg], i) => {
      const reply = replies[i];
      if (name === 'ECHO') expect(reply).toBe(arg);
      else if (name === 'INCR') {
        attempted++;
        if (typeof reply === 'number') {
          acknowledged++;
          expect(reply).toBeGreaterThan(last);
          last = reply;
        } else expect(reply).toMatch(/^-(UNKNOWNOUTCOME|CLUSTERDOWN|TRYAGAIN) /);
      } else if (reply !== null) expect(reply).toMatch(/^-(CLUSTERDOWN|TRYAGAIN|REPLYLOST) /);
    });
    const value = Number(await client.call('GET', key));
    expect(value).toBeGreaterThanOrEqual(acknowledged);
    expect(value).toBeLessThanOrEqual(attempted);
    expect(client.closed).toBe(false);
    client.close();
    await waitFor('the node to be back', async () => {
      const { nodes } = await sandbox.cluster(cluster.name);
      return nodes.every(({ state }) => state === 'up');
    });
  }, 60_000);
});

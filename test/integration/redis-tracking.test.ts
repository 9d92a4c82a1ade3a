/** Client-side caching on a real cluster, in which each node lacks a replica of some shards. */
import { createClient } from 'redis';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { createPrng } from '../../src/common/prng.js';
import { healFaults, injectFault } from '../../src/launcher/operations.js';
import { REDIS_SERVER, RedisServer } from '../redis/differential/server.js';
import { encodeCommand } from '../redis/support/encode-command.js';
import { type Plain, plain, RespClient } from '../redis/support/resp-client.js';
import { kill, type LocalCluster, useSandbox, waitFor } from './support.js';
import { connectToCluster, pause, spreadLeaders, waitUntilHealthy } from './writers.js';

const sandbox = useSandbox('all');
let cluster: LocalCluster;
let addresses: string[];
const cleanups: (() => unknown)[] = [];

beforeAll(async () => {
  cluster = await sandbox.up(['-n', '4', '--proxied']);
  await spreadLeaders(cluster);
  addresses = cluster.nodes.map((node) => node.addresses.redis ?? '');
});
afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup();
});

async function rawClient(address: string): Promise<RespClient> {
  const client = (await RespClient.connect(address)).failAfter(60_000);
  cleanups.push(() => client.close());
  return client;
}

async function cachingClient(node: number) {
  const url = `redis://${addresses[node - 1]}`;
  const client = createClient({ url, RESP: 3, clientSideCache: {} }).on('error', () => undefined);
  cleanups.push(() => client.destroy());
  return client.connect();
}

async function adminClient() {
  const client = await connectToCluster(cluster);
  cleanups.push(() => client.close());
  return client;
}

/**
 * Each line is `client: command; command`, or `client < n` to wait for n messages. Commands joined
 * by `|` are pipelined. A and C share a node. `$C` is the ID of C, and `@` makes a key unique to the script.
 */
const SCRIPTS: Readonly<Record<string, string>> = {
  'default mode': `
    A: client tracking on; mget @a @b @c; hget @h f; client trackinginfo; client getredir
    B: set @a 1
    A < 1
    B: set @a 2; select 1; hset @h f 1; select 0
    A < 1
    A: set @b 1; get @b; setnx @b 2
    A: del @b
    A: client tracking off; client trackinginfo
    B: set @c 1`,
  'transactions and scripts': `
    A: client tracking on; multi; get @a; get @b; exec; watch @w; multi; get @c; exec
    A: eval return(redis.call('get','@d')) 1 @unread; eval_ro return(redis.call('get','@e')) 0
    B: multi; set @a 1; set @unread 1; set @w 1; exec
    A < 1
    B: eval return(redis.call('set','@b',1)) 0
    A < 1
    B: set @c 1
    A < 1
    B: set @d 1
    A < 1
    A: eval return(redis.call('set','@e',1)) 0`,
  'OPTIN and OPTOUT': `
    A: client tracking on optin; client caching no; client caching x; get @a; client caching yes; client trackinginfo; get @b; get @c
    A: client caching yes; multi; get @d; get @e; exec; multi; client caching yes; get @f; exec; get @g
    A: set @a 1; set @b 1; set @c 1; set @d 1; set @e 1; set @f 1; set @g 1
    A: client tracking on optout; client tracking off; client tracking on optout; client caching yes
    A: client caching no; client trackinginfo; get @x; get @y; client caching no; nosuch; get @z
    A: set @x 1; set @y 1; set @z 1`,
  BCAST: `
    A: client tracking on bcast prefix @a prefix @ab; client tracking on bcast prefix @b prefix @a
    A: client tracking on bcast prefix @; client tracking on; client tracking on bcast prefix @c; client trackinginfo
    B: set @x 1; set @a1 1
    A < 1
    B: set @a1 2
    A < 1
    A: set @c1 1`,
  NOLOOP: `
    A: client tracking on noloop; mget @a @b @c @d @e
    A: mset @a 1 @b 1 @c 1; eval return(redis.call('set','@d',1)) 0; lpop @e
    B: set @e 1
    A < 1
    A: client tracking off; client tracking on bcast noloop prefix @x
    A: mset @xa 2 @xb 2 @xc 2 @xd 2; incr @xa | get @xe | incr @xb | incr @xc | incr @xa; multi; incr @xc; incr @xd; exec
    A: set @xf 1 px 1
    A < 1`,
  REDIRECT: `
    C: hello 2; subscribe __redis__:invalidate
    A: client tracking on redirect $C redirect $C; client tracking on redirect $C; mget @a @b @c
    B: set @a 1
    C < 1
    C: reset; hello 3; client reply off
    B: set @b 1
    C < 1
    A: client kill id $C
    A: set @c 1
    A: client trackinginfo; reset; client getredir`,
};

async function play(script: string, nodes: readonly string[], unique: string): Promise<Plain[]> {
  const clients = await Promise.all(nodes.map(rawClient));
  for (const client of clients) await client.call('hello', '3');
  const id = await clients[2]!.call('client', 'id');
  const transcript: Plain[] = [];
  for (const line of script.trim().split('\n')) {
    const [, name = '', commands, count] = /(\w)(?:: (.*)| < (\d))/.exec(line) ?? [];
    const client = clients['ABC'.indexOf(name)]!;
    const lines = commands?.replaceAll('@', unique).replaceAll('$C', `${id}`).split('; ') ?? [];
    const receive = async () => {
      const value = plain(await client.next());
      return `${value}`.startsWith('server,redis') ? 'hello' : value;
    };
    // One at a time, because Redis broadcasts only between reads from the socket.
    for (const command of lines) {
      const pipeline = command.split(' | ');
      client.send(Buffer.concat(pipeline.map((each) => encodeCommand(each.split(' ')))));
      for (const each of pipeline)
        if (each !== 'client reply off') transcript.push(await receive());
      while (`${transcript.at(-1)}`.match(/^(invalidate|tracking-redir-broken)/))
        transcript.push(await receive());
    }
    for (let i = 0; i < Number(count); i++) transcript.push(await receive());
    if (name !== 'A' || commands === undefined || commands.endsWith('px 1')) continue;
    client.send(encodeCommand(['ping']));
    do transcript.push(await receive());
    while (transcript.at(-1) !== '+PONG');
  }
  const text = JSON.stringify(transcript);
  return JSON.parse(text.replace(new RegExp(`(redirect|broken)",${id}\\b`, 'g'), '$1","C"'));
}

describe.skipIf(!REDIS_SERVER)('compared with Redis', () => {
  let redis: RedisServer;
  beforeAll(async () => {
    redis = await RedisServer.start();
  });
  afterAll(() => redis?.stop());

  it.each(Object.entries(SCRIPTS))('%s', async (title, script) => {
    const unique = `${title.replaceAll(' ', '-')}:`;
    const expected = await play(script, new Array(3).fill(`127.0.0.1:${redis.port}`), unique);
    const [first = '', second = ''] = addresses;
    expect(await play(script, [first, second, first], unique)).toEqual(expected);
  });
});

describe('node-redis', () => {
  const eventually = (read: () => Promise<unknown>) => expect.poll(read, { timeout: 30_000 });

  it('serves reads from its cache, and sees its own writes at once', async () => {
    const client = await cachingClient(1);
    for (let i = 0; i < 24; i++) {
      await client.set(`own:${i % 8}`, `${i}`);
      expect(await client.get(`own:${i % 8}`)).toBe(`${i}`);
      expect(await client.get(`own:${i % 8}`)).toBe(`${i}`);
    }
    expect(client.clientSideCache?.stats().hitCount).toBeGreaterThan(0);
    await client.eval("for i = 1, 2e7 do end redis.call('set', 'own:0', 'long')");
    expect(await client.get('own:0')).toBe('long');
    await client.flushDb();
    expect(await client.get('own:0')).toBeNull();
  });

  it('sees writes through every API, expiry, FLUSHDB and a restore', {
    tags: ['nightly'],
  }, async () => {
    const [client, grpc, writer] = await Promise.all([
      cachingClient(1),
      adminClient(),
      rawClient(addresses[1]!),
    ]);
    const fields = Array.from({ length: 100_000 }, (_, i) => `${i}`);
    const overflow = fields.slice(0, 150).flatMap((i) => [`{k}${i}`.padEnd(30_000), '']);
    const http = `http://${cluster.nodes[2]?.addresses.http}/v1/kv/k`;
    const rkv = async (...args: string[]) => expect((await cluster.rkv(...args)).code).toBe(0);
    const read = async () => `${await client.get('k')} ${await client.hLen('h')}`;
    expect(await read()).toBe('null 0');
    for (const [write, expected] of [
      [() => grpc.set('k', 'grpc'), 'grpc 0'],
      [() => fetch(http, { method: 'PUT', body: 'http' }), 'http 0'],
      [() => writer.call('mset', 'a', '1', 'b', '2', 'c', '3', 'k', 'all'), 'all 0'],
      [() => writer.callWithArgs(['hset', 'h', ...fields]), 'all 50000'],
      [() => rkv('backup', 'create', 'saved'), 'all 50000'],
      [() => writer.call('hpexpire', 'h', '300', 'fields', '1', '0'), 'all 49999'],
      [() => writer.call('pexpire', 'k', '300'), 'null 49999'],
      [() => writer.call('flushall'), 'null 0'],
      [() => rkv('backup', 'restore', 'saved'), 'all 50000'],
      [() => writer.callWithArgs(['mset', 'k', 'many', ...overflow]), 'many 50000'],
    ] as const) {
      await write();
      await eventually(read).toBe(expected);
    }
  });

  it('converges after random writes, a split, a merge, a partition and a leader kill', {
    tags: ['nightly'],
    timeout: 240_000,
  }, async () => {
    const random = createPrng(1);
    const keys = Array.from({ length: 200 }, (_, i) => `random:${i}`);
    const readers = await Promise.all([1, 1, 2, 3].map(cachingClient));
    const admin = await adminClient();
    const at = { home: sandbox.home, name: cluster.name };
    const links = [2, 3, 4].flatMap((other) => [
      { from: 1, to: other },
      { from: other, to: 1 },
    ]);
    let halves: string[] = [];
    const job = async (...args: string[]) => {
      const result = await cluster.rkv('shard', ...args, '--timeout', '60s');
      expect(result).toMatchObject({ code: 0 });
      halves = result.stdout.trim().split(' ');
    };
    const faults = {
      none: () => pause(1000),
      split: () => job('split', '--shard', '1'),
      merge: () => job('merge', ...halves),
      partition: () => injectFault(at, { kind: 'partition', links, clog: false, forMs: 3000 }),
      async kill() {
        const { shards } = await admin.admin.status();
        const shard = shards.find(({ members }) => members.some(({ node }) => node === 4));
        await admin.admin.transferLeader(shard!.id, 4, { timeoutMs: 20_000 });
        kill(cluster.nodes[3]?.pid ?? 0);
        await pause(1000);
      },
    };
    let value = 0;
    for (const [name, fault] of Object.entries(faults)) {
      let isRunning = true;
      // Each key is written once, so that a later invalidation cannot make up for a lost one.
      const unwritten = [...keys];
      const write = async () => {
        while (isRunning && unwritten.length > 0) {
          const some = unwritten.splice(random.below(unwritten.length), 1 + random.below(2));
          const written = admin.mset(some.map((key) => [key, `${++value}`]));
          const reads = readers.map((reader) => reader.get(some[0]!));
          await Promise.allSettled([written, Promise.race([...reads, pause(10)])]);
          void Promise.allSettled(reads);
          await pause(random.below(40));
        }
      };
      const read = async (reader: (typeof readers)[number]) => {
        while (isRunning) {
          await reader.get(keys[random.below(keys.length)]!).catch(() => undefined);
          await pause(1);
        }
      };
      const load = Promise.all([write(), ...readers.map(read)]);
      await fault().finally(() => {
        isRunning = false;
      });
      await load;
      await waitUntilHealthy(sandbox, cluster, admin);
      const isCurrent = async () => {
        const stored = (await admin.mget(keys)).map((item) => item?.value.toString() ?? null);
        for (const reader of readers)
          expect(await Promise.all(keys.map((key) => reader.get(key))), name).toEqual(stored);
      };
      await vi.waitFor(isCurrent, { timeout: 30_000, interval: 200 });
    }
  });

  it('empties its cache while its node is cut off', async () => {
    const client = await cachingClient(2);
    await client.get('cut');
    const links = [1, 3, 4].map((other) => ({ from: other, to: 2 }));
    const at = { home: sandbox.home, name: cluster.name };
    const fault = injectFault(at, { kind: 'partition', links, clog: false, forMs: 120_000 });
    cleanups.push(() => Promise.all([healFaults(at), fault]));
    await waitFor('an empty cache', () => client.clientSideCache?.size() === 0);
  });
});

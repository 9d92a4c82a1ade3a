/** Delivery of keyspace notifications on a real cluster. `handlers/` compares the events with Redis. */
import { writeFile } from 'node:fs/promises';
import { Redis } from 'ioredis';
import { afterEach, beforeAll, expect, it } from 'vitest';
import { type LocalCluster, useSandbox, waitFor } from './support.js';
import { spreadLeaders } from './writers.js';

const SETTING = 'notify-keyspace-events';
/** One key in each of the four shards. */
const KEYS = ['a', 'b', 'c', 'd'];
const sandbox = useSandbox('all');
const clients: Redis[] = [];
let cluster: LocalCluster;

beforeAll(async () => {
  // An endless script runs until this limit.
  sandbox.env.RKV_SCRIPT_TIMEOUT_MS = '7s';
  const spec = sandbox.path('cluster.yaml');
  await writeFile(spec, 'nodes: 3\noptions:\n  notifyKeyspaceEvents: Kx\n');
  cluster = await sandbox.up(['-f', spec]);
  await spreadLeaders(cluster);
});
afterEach(() => {
  for (const client of clients.splice(0)) client.disconnect();
});

function clientOf(node: number): Redis {
  const client = new Redis(`redis://${cluster.nodes[node - 1]!.addresses.redis}`);
  clients.push(client);
  return client;
}

/** Returns a function that takes the events received so far, each as `key event`. */
async function subscribe(node: number): Promise<() => Promise<string[]>> {
  const subscriber = clientOf(node);
  const events: string[] = [];
  subscriber.on('pmessage', (_pattern, channel, event) =>
    events.push(`${channel.split(':')[1]} ${event}`),
  );
  await subscriber.psubscribe('__keyspace@*');
  return () => subscriber.ping().then(() => events.splice(0));
}

it('reports each active expiry once, with the configured default', async () => {
  const takeEvents = await subscribe(2);
  const writer = clientOf(1);
  const keys = Array.from({ length: 1500 }, (_, i) => `key${i}`);
  await Promise.all(keys.map((key) => writer.set(key, 'v', 'PX', 20)));
  const events: string[] = [];
  await waitFor('the events', async () => events.push(...(await takeEvents())) >= keys.length);
  expect(events.sort()).toEqual(keys.map((key) => `${key} expired`).sort());
});

it('applies CONFIG SET to the next command on every shard', async () => {
  const takeEvents = await subscribe(3);
  const [admin, writer] = [clientOf(1), clientOf(2)];
  for (const flags of ['KA', '', 'K$']) {
    await admin.config('SET', SETTING, flags);
    for (const key of KEYS) await writer.set(key, '0');
    expect(await takeEvents()).toEqual(flags === '' ? [] : KEYS.map((key) => `${key} set`));
  }
  expect(await admin.multi().config('SET', SETTING, 'Km').exec()).toEqual([[null, 'OK']]);
  expect(await writer.get('x')).toBeNull();
  expect(await writer.mget(...KEYS, 'y')).toEqual(['0', '0', '0', '0', null]);
  expect(await takeEvents()).toEqual(['x keymiss', 'y keymiss']);
});

it('reports contended cross-shard transactions and scripts once each', {
  tags: ['nightly'],
}, async () => {
  const admin = clientOf(1);
  await admin.del(KEYS);
  await admin.config('SET', SETTING, 'KA');
  const takeEvents = await subscribe(3);
  const script = "redis.call('incr', KEYS[1]) redis.call('incr', 'b')";
  await Promise.all(
    [1, 1, 1, 1, 2, 2, 2, 3].map(clientOf).map(async (client) => {
      for (let i = 0; i < 4; i++) await client.multi().incr('a').incr('b').exec();
      await client.eval(script, 1, 'a');
    }),
  );
  await expect(admin.eval(`${script} while true do end`, 1, 'a')).rejects.toThrow();
  expect(await admin.mget('a', 'b')).toEqual(['40', '40']);
  expect(await takeEvents()).toEqual(Array(40).fill(['a incrby', 'b incrby']).flat());
});

it('keeps the setting across a restart, and reports blocking pops and other APIs', {
  tags: ['nightly'],
}, async () => {
  const admin = clientOf(1);
  await admin.config('SET', SETTING, 'KA');
  await admin.quit();
  await cluster.rkv('cluster', 'down');
  cluster = await sandbox.up(['-f', sandbox.path('cluster.yaml')], cluster.name);
  expect(await clientOf(2).config('GET', SETTING)).toEqual([SETTING, 'AK']);
  const takeEvents = await subscribe(3);
  const popped = clientOf(2).blpop('queue', 0);
  await cluster.rkv('exec', 'RPUSH', 'queue', 'job');
  expect(await popped).toEqual(['queue', 'job']);
  expect((await takeEvents()).sort()).toEqual(['queue del', 'queue lpop', 'queue rpush']);
});

/** Writes that follow a failure or a disconnect, on real nodes with four shards. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { splitAddress } from '../../src/common/address.js';
import { connect as connectGrpc } from '../../src/index.js';
import { plain, RespClient } from '../redis/support/resp-client.js';
import { kill, type LocalCluster, useSandbox, waitFor } from './support.js';

const GIVE_UP_MS = 200;
const sandbox = useSandbox('all');
let cluster: LocalCluster;

beforeAll(async () => {
  sandbox.env.RKV_SCRIPT_TIMEOUT_MS = '300000';
  cluster = await sandbox.up(['--shards', '4']);
}, 60_000);

const addressOf = (port: string, node = 0): string => cluster.nodes[node]!.addresses[port]!;

async function open(port = 'redis', node = 0): Promise<RespClient> {
  const client = await RespClient.connect(addressOf(port, node));
  onTestFinished(() => client.close());
  return client;
}

/** Sets two keys, and disconnects once `giveUp` resolves. */
type Writer = (
  keys: readonly string[],
  value: string,
  giveUp: () => Promise<unknown>,
) => Promise<void>;

const redisWriter =
  (port: string): Writer =>
  async (keys, value, giveUp) => {
    const client = await open(port);
    await Promise.race([client.call('MSET', ...keys.flatMap((key) => [key, value])), giveUp()]);
    client.close();
  };

const WRITERS: Record<string, Writer> = {
  standard: redisWriter('redis'),
  cluster: redisWriter('redisCluster'),
  async http(keys, value, giveUp) {
    const abort = new AbortController();
    const body = JSON.stringify({ items: keys.map((key) => ({ key, value })) });
    const url = `http://${addressOf('http')}/v1/batch/put`;
    await Promise.race([fetch(url, { method: 'POST', body, signal: abort.signal }), giveUp()]);
    abort.abort();
  },
  async grpc(keys, value, giveUp) {
    const client = await connectGrpc({ endpoints: [addressOf('grpc')] });
    await Promise.race([client.mset(keys.map((key) => [key, value])), giveUp()]);
    await client.close();
  },
};

it('keeps the last write of clients that reconnect while a script holds a key', async () => {
  const names = Object.keys(WRITERS);
  const held = names.map((name) => `{a}${name}`);
  const script = (await open('redis', 1)).call(
    'EVAL',
    'while true do end',
    `${held.length}`,
    ...held,
  );
  await waitFor('the script to hold its keys', async () =>
    /"lockedKeys":4/.test(await (await fetch(`http://${addressOf('http')}/v1/commands`)).text()),
  );
  const writeAll = (value: number, giveUp: () => Promise<unknown>) =>
    Promise.all(
      names.map((name) => WRITERS[name]!([`{a}${name}`, `{b}${name}`], `${value}`, giveUp)),
    );
  for (let value = 1; value < 8; value++) await writeAll(value, () => sleep(GIVE_UP_MS));
  const last = writeAll(8, () => new Promise(() => undefined));
  const admin = await open();
  expect(await admin.call('SET', '{a}unrelated', '1')).toBe('+OK');
  await admin.call('SCRIPT', 'KILL');
  await Promise.all([script, last]);
  // A closed connection stays listed until its writes have finished.
  await waitFor(
    'the abandoned writes',
    async () => !`${await admin.call('CLIENT', 'LIST')}`.includes('cmd=mset'),
  );
  expect(await admin.call('MGET', ...held)).toEqual(names.map(() => '8'));
});

it('runs every write of clients that send and close, in order', async () => {
  const values = Array.from({ length: 300 }, (_, i) => `${i}`);
  for (const value of values) {
    const socket = connect(splitAddress(addressOf('redis')));
    await once(socket.end(`INCR {b}count\r\nRPUSH {a}list ${value}\r\n`), 'finish');
    socket.destroy();
  }
  const client = await open();
  expect(await client.call('INCR', '{b}count')).toBe(values.length + 1);
  expect(await client.call('LRANGE', '{a}list', '0', '-1')).toEqual(values);
});

it('refuses the EXEC of a WATCH that failed on the cluster port', async () => {
  const clients = await Promise.all(cluster.nodes.map((_, node) => open('redisCluster', node)));
  const replies = await Promise.all(clients.map((client) => client.call('SET', 'w', 'old')));
  const leader = replies.indexOf('+OK');
  const client = clients[leader]!;
  const followers = cluster.nodes.filter((_, node) => node !== leader);
  for (const { pid } of followers) kill(pid!, 'SIGSTOP');
  try {
    client.send('WATCH w\r\nMULTI\r\nSET w new\r\nEXEC\r\n');
    expect(plain(await client.next())).toMatch(/^-(CLUSTERDOWN|TRYAGAIN)/);
  } finally {
    for (const { pid } of followers) kill(pid!, 'SIGCONT');
  }
  await client.next();
  await client.next();
  expect(plain(await client.next())).toMatch(/^-TRYAGAIN not run/);
  const reader = await open();
  await expect.poll(() => reader.call('GET', 'w'), { timeout: 20_000 }).toBe('old');
});

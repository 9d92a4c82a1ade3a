/** Limits, malformed input and error replies of the RESP server. */

import { once } from 'node:events';
import { connect as connectSocket } from 'node:net';
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { MAX_VALUE_BYTES } from '../../src/api/limits.js';
import { RkvError } from '../../src/common/errors.js';
import { WRONG_TYPE } from '../../src/kv/handler/errors.js';
import { BUCKETS, keyBucket } from '../../src/shard/slot.js';
import {
  type CompletionOrder,
  type FakeServer,
  serverOptions,
  startFakeServer,
} from './support/fake-server.js';
import { plain, RespClient } from './support/resp-client.js';

const MIB = 1024 * 1024;
const cleanups: (() => void | Promise<void>)[] = [];

afterEach(async () => {
  for (const end of cleanups.splice(0).reverse()) await end();
});

async function open(
  completionOrder?: CompletionOrder,
  limits: Parameters<typeof startFakeServer>[1] = {},
): Promise<{ fake: FakeServer; client: RespClient }> {
  const fake = await startFakeServer(completionOrder, limits);
  cleanups.push(() => fake.server.close(0));
  return { fake, client: await connect(fake) };
}

async function connect({ address }: FakeServer): Promise<RespClient> {
  const client = await RespClient.connect(address);
  cleanups.push(() => client.close());
  return client;
}

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setImmediate(resolve));
}

describe('RespServer', () => {
  it('reports a port conflict', async () => {
    const { fake } = await open();
    const { startRespServer } = await import('../../src/redis/server.js');
    const options = { listen: fake.address, listenCluster: null } as Parameters<
      typeof startRespServer
    >[0];
    await expect(
      startRespServer({ ...serverOptions(fake.router), ...options }),
    ).rejects.toMatchObject({
      code: 'PORT_TAKEN',
    });
  });

  it('rejects connections over the limit', async () => {
    const { fake, client } = await open(undefined, { connections: 2 });
    const second = await connect(fake);
    expect(await second.call('PING')).toBe('+PONG');
    const third = await connect(fake);
    expect(plain(await third.next())).toBe('-ERR max number of clients reached');
    await third.whenClosed();
    client.close();
    await until(() => client.closed);
    let fourth = await connect(fake);
    fourth.send('PING\r\n');
    while (plain(await fourth.next()) !== '+PONG') fourth = await connect(fake);
  });

  it.each([
    ['*1\r\n$-5\r\n', '-ERR Protocol error: invalid bulk length'],
    ['*99999999999\r\n', '-ERR Protocol error: invalid multibulk length'],
    ['*1\r\n:3\r\n', "-ERR Protocol error: expected '$', got ':'"],
    ['GET "open\r\n', '-ERR Protocol error: unbalanced quotes in request'],
  ])('replies to %j with an error and closes the connection', async (bytes, error) => {
    const { client } = await open();
    client.send(`PING\r\n${bytes}`);
    expect(plain(await client.next())).toBe('+PONG');
    expect(plain(await client.next())).toBe(error);
    await client.whenClosed();
  });

  it('frees the slot of a client that stays half-open after a protocol error', async () => {
    const { fake, client } = await open();
    const halfOpen = connectSocket({
      port: Number(fake.address.split(':')[1]),
      host: '127.0.0.1',
      allowHalfOpen: true,
    });
    cleanups.push(() => void halfOpen.destroy());
    halfOpen.resume();
    halfOpen.write('*1\r\n:3\r\n');
    await once(halfOpen, 'end');
    const clients = async (): Promise<number> =>
      String(await client.call('CLIENT', 'LIST'))
        .trim()
        .split('\n').length;
    while ((await clients()) > 1) await new Promise((resolve) => setImmediate(resolve));
  });

  it('closes idle clients after CONFIG SET timeout', async () => {
    const { fake, client } = await open();
    const idle = await connect(fake);
    await client.call('CONFIG', 'SET', 'timeout', '1');
    while (!idle.closed) {
      expect(await client.call('PING')).toBe('+PONG');
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    expect(await client.call('CONFIG', 'SET', 'timeout', '0')).toBe('+OK');
  });

  it('lets a client finish sending a request that is too large, and read the error', async () => {
    const { client } = await open(undefined, { maxRequestBytes: 1024 });
    const value = Buffer.alloc(32 * 1024 * 1024);
    client.socket.pause();
    client.send(`*2\r\n$4\r\nECHO\r\n$${value.length}\r\n`);
    expect(await new Promise((resolve) => client.socket.write(value, resolve))).toBeFalsy();
    client.socket.resume();
    expect(plain(await client.next())).toMatch(/^-ERR Protocol error: too big request/);
    await client.whenClosed();
  });

  it('sends a protocol error after the pending replies', async () => {
    const { fake, client } = await open('manual');
    client.send('SET a 1\r\nGET a\r\n*1\r\n:3\r\n');
    await until(() => fake.router.held.length === 1);
    fake.router.held[0]?.finish();
    expect(plain(await client.next())).toBe('+OK');
    expect(plain(await client.next())).toBe('1');
    expect(plain(await client.next())).toMatch(/^-ERR Protocol error/);
    await client.whenClosed();
  });

  it('supports binary keys and JavaScript prototype names', async () => {
    const { client } = await open();
    const keys: (string | Buffer)[] = ['', '__proto__', 'constructor', 'a\r\nb'];
    for (let byte = 0; byte < 256; byte++) keys.push(Buffer.from([byte]));
    keys.push(Buffer.from([0xff, 0xfe]), Buffer.from([0xff, 0xfd]));
    await client.pipeline(keys.map((key, i) => ['SET', key, `${i}`]));
    const values = await client.pipeline(keys.map((key) => ['GET', key]));
    expect(values).toEqual(keys.map((_, i) => `${i}`));
  });

  it('rejects oversized values up to 64 MiB without closing the connection', async () => {
    const { client, fake } = await open();
    const exact = Buffer.alloc(MAX_VALUE_BYTES, 7);
    expect(await client.call('SET', 'k', exact)).toBe('+OK');
    expect(await client.call('SET', 'k', Buffer.alloc(MAX_VALUE_BYTES + 1))).toMatch(
      /^-ERR .*limit/,
    );
    expect(await client.call('SET', 'k', Buffer.alloc(64 * MIB))).toMatch(/^-ERR .*limit/);
    const value = await client.call('GET', 'k');
    expect(Buffer.from(value as string, 'latin1').equals(exact)).toBe(true);
    expect(fake.router.executed).toBe(2);
  });

  it('accepts a data command with 200,000 arguments', async () => {
    const { fake, client } = await open('manual');
    const keys = Array.from({ length: 200_000 }, (_, i) => `k${i}`);
    const deleted = client.callWithArgs(['DEL', ...keys]);
    await until(() => fake.router.held.length === 1);
    const [held] = fake.router.held;
    expect(held?.args.join(' ') === keys.join(' ')).toBe(true);
    held?.respond(2);
    expect(await deleted).toBe(2);
    expect(await client.callWithArgs(['DEL', ...keys, 'k'.repeat(40_000)])).toMatch(
      /^-ERR key has/,
    );
    expect(await client.callWithArgs(['NOSUCH', ...keys])).toMatch(
      /^-ERR unknown command 'NOSUCH'/,
    );
    // Local commands have a lower limit.
    expect(await client.callWithArgs(['INFO', ...keys])).toMatch(
      /^-ERR too many arguments for 'info'/,
    );
  });

  it('tolerates a client that disconnects with commands in flight', async () => {
    const { fake, client } = await open('manual');
    client.send('SET a 1\r\nGET b\r\nGET a\r\n');
    await until(() => fake.router.held.length === 1);
    client.socket.resetAndDestroy();
    await until(() => client.closed);
    const other = await connect(fake);
    const clients = async (): Promise<number> =>
      String(await other.call('CLIENT', 'LIST'))
        .trim()
        .split('\n').length;
    while ((await clients()) > 1) fake.router.held[0]?.finish();
    expect(await other.call('PING')).toBe('+PONG');
  });

  it('applies back-pressure to a slow reader without losing replies', async () => {
    const { fake, client } = await open(undefined, { unsentBytes: MIB });
    expect(await client.call('SET', 'big', Buffer.alloc(256 * 1024, 1))).toBe('+OK');
    client.socket.pause();
    const wanted = 400;
    client.send('GET big\r\n'.repeat(wanted));
    // Wait until the socket buffers and the unsent limit are full.
    let before = -1;
    while (before !== fake.router.executed) {
      before = fake.router.executed;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
    expect(before).toBeLessThan(wanted);
    client.socket.resume();
    for (let i = 0; i < wanted; i++) {
      const value = await client.next();
      expect(value.kind === 'bulk' && value.bytes.length).toBe(256 * 1024);
    }
  });

  /** Keys in different buckets that this node leads, which the cluster port serves concurrently. */
  const localKeys = (count: number): string[] => {
    const byBucket = new Map<number, string>();
    for (let i = 0; byBucket.size < count; i++) {
      const bucket = keyBucket(Buffer.from(`k${i}`));
      if (bucket < BUCKETS / 2) byBucket.set(bucket, `k${i}`);
    }
    return [...byBucket.values()];
  };

  it.each(['address', 'clusterAddress'] as const)(
    'delays reads whose large replies would exceed the output limit: %s',
    async (port) => {
      const { fake } = await open((waiting) => waiting - 1, {
        unsentBytes: MIB,
        outputBytes: 8 * MIB,
      });
      const client = await RespClient.connect(fake[port]);
      onTestFinished(() => client.close());
      const value = 'v'.repeat(256 * 1024);
      const keys = localKeys(100);
      for (const key of keys) await client.call('SET', key, value);
      const executedBefore = fake.router.executed;
      const gets = keys.map((key) => `GET ${key}\r\n`).join('');
      client.send(`${gets}PING\r\n`);
      for (const _ of keys) expect(plain(await client.next()) === value).toBe(true);
      expect(plain(await client.next())).toBe('+PONG');
      expect(fake.router.executed - executedBefore).toBeLessThanOrEqual(2 * keys.length);
    },
  );

  it('closes a cluster client whose replies to writes exceed the output limit', async () => {
    const { fake, client: watcher } = await open('manual', {
      unsentBytes: MIB,
      outputBytes: 8 * MIB,
    });
    const client = await RespClient.connect(fake.clusterAddress);
    onTestFinished(() => client.close());
    client.socket.pause();
    client.send(
      localKeys(16)
        .map((key) => `GETDEL ${key}\r\n`)
        .join(''),
    );
    await until(() => fake.router.held.length === 16);
    const value = Buffer.alloc(MIB);
    for (const held of [...fake.router.held].reverse()) {
      held.respond(value);
    }
    const stats = async (): Promise<string> => String(await watcher.call('INFO', 'stats'));
    expect(await stats()).toContain('client_output_buffer_limit_disconnections:1');
    expect(fake.router.executed).toBe(16);
  });

  it('counts the distinct watched keys in INFO', async () => {
    const { fake, client } = await open();
    const other = await connect(fake);
    const counts = async () =>
      String(await client.call('INFO', 'clients')).match(/(?<=watch\w+:)\d+/g);
    await client.call('WATCH', 'a', 'b');
    await other.call('WATCH', 'b', 'c');
    expect(await counts()).toEqual(['2', '3']);
    await other.call('UNWATCH');
    expect(await counts()).toEqual(['1', '2']);
    await other.call('WATCH', ...Array.from({ length: 300 }, (_, i) => `${i}`.padEnd(4000)));
    expect(await counts()).toEqual(['2', '302']);
  });

  it('closes a monitor that does not read', async () => {
    const { fake, client } = await open(undefined, { outputBytes: MIB });
    const other = await connect(fake);
    expect(await client.call('MONITOR')).toBe('+OK');
    client.socket.pause();
    const value = Buffer.alloc(60_000, 'v');
    const closed = /client_output_buffer_limit_disconnections:1/;
    do await other.call('SET', 'a', value);
    while (!closed.test(String(await other.call('INFO', 'stats'))));
  });

  it('finishes in-flight commands and ignores new ones during shutdown', async () => {
    const { fake, client } = await open('manual');
    client.send('SET a 1\r\n');
    await until(() => fake.router.held.length === 1);
    const closed = fake.server.close(5000);
    client.send('SET b 1\r\n');
    fake.router.held[0]?.finish();
    expect(plain(await client.next())).toBe('+OK');
    await client.whenClosed();
    await closed;
    expect(fake.router.executed).toBe(1);
    expect(client.bufferedReplies).toBe(0);
  });
});

describe('error replies', () => {
  it.each([
    [
      new RkvError('NO_LEADER', 'shard 3 has no leader', { shard: 3 }),
      /^-CLUSTERDOWN .*nothing was changed$/,
    ],
    [
      new RkvError('OVERLOADED', 'too much is waiting already'),
      /^-TRYAGAIN .*nothing was changed$/,
    ],
    [new RkvError('FULL', 'free disk space is below the reserve'), /^-OOM .*nothing was changed$/],
    [new RkvError('OUTCOME_UNKNOWN', 'the deadline passed'), /^-UNKNOWNOUTCOME .*may or may not/],
    [WRONG_TYPE.reply, /^-WRONGTYPE Operation against a key/],
  ])('%o', async (answer, text) => {
    const { fake, client } = await open('manual');
    const reply = client.call('INCR', 'a');
    await until(() => fake.router.held.length === 1);
    fake.router.held[0]?.respond(answer);
    expect(await reply).toMatch(text);
    expect(await client.call('PING')).toBe('+PONG');
  });

  it('cannot be split by CRLF in user input', async () => {
    const { client } = await open();
    client.send('*2\r\n$8\r\nNO\r\nSUCH\r\n$8\r\na\r\n+OK\r\n\r\n');
    expect(plain(await client.next())).toMatch(/^-ERR unknown command 'NO {2}SUCH', with args/);
    expect(await client.call('PING')).toBe('+PONG');
  });
});

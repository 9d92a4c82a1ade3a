/** No client, or group of clients, may take the node's event loop, memory or connection slots. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { type Clock, systemClock } from '../../src/common/clock.js';
import type { MonoMs } from '../../src/common/time.js';
import { startRespServer } from '../../src/redis/server.js';
import type { RespLimits } from '../../src/redis/types.js';
import { IMPLICIT_USER } from '../../src/server/auth/user-service.js';
import { RequestScheduler } from '../../src/server/scheduler.js';
import { memoryAccessControl } from '../server/auth/support.js';
import { encodeCommand } from './support/encode-command.js';
import { type CompletionOrder, FakeRouter, serverOptions } from './support/fake-server.js';
import { plain, RespClient } from './support/resp-client.js';

const KIB = 1024;
const keys = (count: number): string[] => Array.from({ length: count }, (_, i) => `app:${i}`);
const LARGE = keys(20_000);

/** Every scheduled step uses up a time slice, so `slices` counts steps. */
async function start(
  limits: Partial<RespLimits> & { clientBytes?: number } = {},
  order: CompletionOrder = () => 0,
) {
  const counts = { now: 0, slices: 0 };
  const clock: Clock = {
    ...systemClock,
    monotonic() {
      counts.now += 10;
      return counts.now as MonoMs;
    },
    defer(run) {
      counts.slices++;
      systemClock.defer(run);
    },
  };
  const scheduler = new RequestScheduler(clock);
  const router = new FakeRouter(order);
  const { auth } = memoryAccessControl();
  const app = { name: 'app', rights: ['read', 'write'], readKeys: ['app:*'] } as const;
  await auth.users.import('test', [
    { ...IMPLICIT_USER, name: 'admin' },
    { ...IMPLICIT_USER, ...app },
  ]);
  const options = serverOptions(router, 1, limits.clientBytes);
  const warn = vi.fn();
  const logger = { ...options.logger, warn };
  const server = await startRespServer({ ...options, auth, clock, scheduler, logger, limits });
  onTestFinished(() => server.close(0));
  const open = async (user?: string, address = server.address): Promise<RespClient> => {
    const client = await RespClient.connect(address!);
    onTestFinished(() => client.close());
    if (user !== undefined) expect(await client.call('AUTH', user, 'any')).toBe('+OK');
    return client;
  };
  const expectWarning = (text: RegExp) =>
    expect(warn).toHaveBeenCalledWith(expect.anything(), expect.stringMatching(text));
  return { pubsub: options.pubsub, server, router, counts, open, expectWarning };
}

it('writes large replies in steps and in order, even after QUIT', async () => {
  const { open, counts } = await start();
  const client = await open('admin');
  const value = keys(400_000).join();
  await client.call('SET', 'k', value);
  const before = counts.slices;
  const replies = await client.pipeline([...Array(6).fill(['GET', 'k']), ['QUIT']]);
  expect(replies.map((reply) => reply === value || reply)).toEqual([...Array(6).fill(true), '+OK']);
  expect(counts.slices - before).toBeGreaterThan((6 * value.length) / (512 * KIB));
});

describe('a request with many arguments', () => {
  it('is unpacked in steps, and keeps its place in the pipeline', async () => {
    const { open, counts } = await start();
    const client = await open('admin');
    const before = counts.slices;
    const commands = [['SET', 'app:7', 'v'], ['DEL', ...LARGE], ['GET', 'app:7'], ['PING']];
    expect(await client.pipeline(commands)).toEqual(['+OK', 1, null, '+PONG']);
    expect(counts.slices - before).toBeGreaterThan(LARGE.length / KIB);
  });

  it('is authorized up to its last key', async () => {
    const app = await (await start()).open('app');
    const gets = (names: string[]) => names.flatMap((key) => ['0', 'get', '1', key]);
    const some = keys(5000);
    expect(await app.callWithArgs(['EXISTS', ...LARGE])).toBe(0);
    expect(await app.callWithArgs(['EXISTS', ...LARGE, 'secret'])).toMatch(/^-NOPERM.* a key/);
    const exec = ['RKV.EXEC', '0', ...gets(some)];
    expect(await app.callWithArgs(exec)).toHaveLength(some.length);
    expect(await app.callWithArgs([...exec, ...gets(['secret'])])).toMatch(/^-NOPERM.* a key/);
    expect(await app.callWithArgs([...exec, '0', 'get', '9'])).toMatch(/^-ERR syntax/);
  });

  it('runs inside MULTI', async () => {
    const client = await (await start()).open('app');
    const commands = [['MULTI'], ['SET', 'app:1', 'v'], ['EXISTS', ...LARGE], ['EXEC']];
    expect((await client.pipeline(commands)).at(-1)).toEqual(['+OK', 1]);
  });

  it('waits while four others run, and does not delay small requests', async () => {
    const { open, router, counts } = await start({}, 'manual');
    const clients = await Promise.all(keys(6).map(() => open('admin')));
    for (const client of clients) client.send(encodeCommand(['EXISTS', ...LARGE]));
    await expect.poll(() => router.held.length).toBe(4);
    const other = await open('app');
    // Enough round-robin turns for another request to be unpacked, if it were allowed to start.
    for (const end = counts.slices + 200; counts.slices < end;) await other.call('PING');
    expect(router.held).toHaveLength(4);
    for (const held of [...router.held]) held.finish();
    await expect.poll(() => router.held.length).toBe(2);
    for (const held of [...router.held]) held.finish();
    for (const client of clients) expect(plain(await client.next())).toBe(0);
  });

  it('returns its permit if the connection is killed', async () => {
    const { open, router } = await start({ timeoutMs: 50 }, 'manual');
    const admin = await open('admin');
    const clients = await Promise.all(keys(6).map(() => open('app')));
    for (const client of clients) client.send(encodeCommand(['EXISTS', ...LARGE]));
    await vi.waitUntil(() => router.held.length > 0, 10_000);
    expect(await admin.call('CLIENT', 'KILL', 'USER', 'app')).toBe(6);
    admin.send(encodeCommand(['DEL', ...LARGE]));
    await expect.poll(() => router.held.at(-1)?.name).toBe('del');
  });
});

describe('a flood', () => {
  it('of empty lines before login is parsed in turns', async () => {
    const { open, counts } = await start();
    const client = await open();
    client.send('\n'.repeat(128 * KIB));
    expect(await client.call('AUTH', 'app', 'any')).toBe('+OK');
    expect(counts.slices).toBeGreaterThan(100);
  });

  it('of mid-sized requests is spread over iterations', async () => {
    const { open, router } = await start({}, 'manual');
    const clients = await Promise.all(keys(100).map(() => open('admin')));
    const request = encodeCommand(['EXISTS', ...keys(1000)]);
    for (const client of clients) client.send(request);
    let mostPerIteration = 0;
    while (router.executed < clients.length) {
      const before = router.executed;
      await new Promise(setImmediate);
      mostPerIteration = Math.max(mostPerIteration, router.executed - before);
    }
    expect(mostPerIteration).toBeLessThan(25);
  });
});

describe('total memory', () => {
  const unfinished = (bytes: number) => `*2\r\n$4\r\nECHO\r\n$${bytes + 1}\r\n${'x'.repeat(bytes)}`;

  it.each([
    ['unfinished requests', unfinished(200 * KIB)],
    ['open transactions', `MULTI\r\n${'GET app:1\r\n'.repeat(600)}`],
    ['running requests', `SET app:1 ${'x'.repeat(50 * KIB)}\r\n`.repeat(4)],
  ])('of %s is limited at the expense of the user that holds the most', async (_, input) => {
    const { open, expectWarning } = await start({ clientBytes: 2048 * KIB }, 'manual');
    const admin = await open('admin');
    admin.send(unfinished(400 * KIB));
    const flood = await Promise.all(keys(20).map(() => open('app')));
    for (const client of flood) client.send(input);
    await expect
      .poll(() => flood.filter(({ closed }) => closed).length, { timeout: 20_000 })
      .toBeGreaterThan(9);
    expectWarning(/2097152 bytes \(their share of --memory\)/);
    admin.send('x\r\n');
    expect(plain(await admin.next())).toHaveLength(400 * KIB + 1);
  });

  it('before login has its own limit, across both ports', async () => {
    const { open, server, expectWarning } = await start({ anonymousBufferBytes: 64 * KIB });
    const addresses = keys(20).map((_, i) => (i % 2 ? server.address : server.clusterAddress));
    const flood = await Promise.all(addresses.map((address) => open(undefined, address)));
    for (const client of flood) client.send(unfinished(15 * KIB));
    await expect.poll(() => flood.filter(({ closed }) => closed).length).toBeGreaterThan(14);
    expectWarning(/the limit before login/);
    expect(await (await open('app')).call('ECHO', 'x'.repeat(100 * KIB))).toHaveLength(100 * KIB);
  });
});

it('a user can have every connection, but gives way to one that has fewer', async () => {
  const { open } = await start({ connections: 4 });
  const logIn = async (user: string) => (await open()).call('AUTH', user, 'any');
  const held = [await open('app'), await open('app'), await open('app'), await open('app')];
  expect(await logIn('app')).toBe('-ERR max number of clients reached');
  const admins = [await open('admin'), await open('admin')];
  await Promise.all(held.splice(2).map((newest) => newest.whenClosed()));
  for (const user of ['app', 'admin']) expect(await logIn(user)).toMatch(/^-ERR max number/);
  for (const client of [...held, ...admins]) expect(await client.call('PING')).toBe('+PONG');
});

it('connections that have not logged in give way at the connection limit', async () => {
  const { open, server, expectWarning } = await start({ connections: 3 });
  const first = await open('app');
  const squatters = [await open(), await open(undefined, server.clusterAddress)];
  for (const squatter of squatters) expect(await squatter.call('PING')).toMatch(/^-NOAUTH/);
  await open('app');
  await open('admin');
  await Promise.all(squatters.map((squatter) => squatter.whenClosed()));
  expectWarning(/not logged in/);
  expect(await first.call('PING')).toBe('+PONG');
});

describe('local commands', () => {
  it('truncate an error that quotes a huge argument', async () => {
    const client = await (await start()).open('admin');
    const reply = await client.call('HELLO', '2', '\n'.repeat(1024 * KIB));
    expect(String(reply)).toContain('Syntax error');
    expect(String(reply).length).toBeLessThan(65 * KIB);
  });

  it('limit the total size of the patterns of CONFIG GET', async () => {
    const client = await (await start()).open('admin');
    const patterns = Array<string>(3).fill('[a]'.repeat(10_000));
    expect(await client.call('CONFIG', 'GET', ...patterns)).toContain('65536 bytes');
  });
});

describe('large requests', () => {
  const SET = encodeCommand(['SET', 'app:1', 'x'.repeat(1024 * KIB)]);

  it('take turns, instead of exceeding the memory of all clients', async () => {
    const limits = { clientBytes: 8192 * KIB, largeRequestBytes: 2048 * KIB, timeoutMs: 600_000 };
    const { open, router } = await start(limits, 'manual');
    const clients = await Promise.all(keys(20).map(() => open('app')));
    for (const client of clients) client.send(SET);
    for (let left = clients.length; left > 0; left--) {
      await expect.poll(() => router.held.length, { interval: 2 }).toBe(Math.min(2, left));
      router.held[0]!.respond(1);
    }
    for (const client of clients) expect(plain(await client.next())).toBe(1);
  });

  it('do not wait forever for a client that has stopped sending', async () => {
    const { open } = await start({ largeRequestBytes: KIB, timeoutMs: 50 });
    (await open('app')).send(SET.subarray(0, 100));
    expect(await (await open('app')).call('ECHO', 'x'.repeat(512 * KIB))).toHaveLength(512 * KIB);
  });
});

it.each([[['MONITOR']], [['SUBSCRIBE', 'c']], [['PSUBSCRIBE', 'c*']]])(
  'stores a message once for 32 slow clients of %s, and closes them at the budget',
  async (command) => {
    const clientBytes = 16_384 * KIB;
    const { open, pubsub, expectWarning } = await start({ clientBytes });
    for (const client of await Promise.all(keys(32).map(() => open('admin')))) {
      await client.callWithArgs(command);
      client.socket.pause();
    }
    const publisher = await open('admin');
    const message = Buffer.alloc(60_000, 'v');
    let sentBytes = 0;
    while (/evicted_clients:0/.test(String(await publisher.call('INFO', 'stats')))) {
      await publisher.call('ECHO', message);
      await pubsub.publish(['channel', Buffer.from('c'), Buffer.from(message)]);
      sentBytes += message.length;
      // The socket buffers come on top of the budget.
      expect(sentBytes).toBeLessThan(2 * clientBytes);
    }
    expect(sentBytes).toBeGreaterThan(0.75 * clientBytes);
    expectWarning(/their share of --memory/);
  },
);

it('repeats reads whose replies do not fit yet, instead of evicting their clients', async () => {
  const value = 'v'.repeat(1024 * KIB);
  const { open } = await start({
    clientBytes: 8192 * KIB,
    largeRequestBytes: KIB,
    timeoutMs: 600_000,
  });
  const clients = await Promise.all(keys(30).map(() => open('app')));
  await clients[0]!.call('SET', 'app:1', value);
  const replies = await Promise.all(
    clients.map((client) => client.pipeline([['GET', 'app:1'], ['PING']])),
  );
  expect(replies.map(([got, pong]) => got === value && pong)).toEqual(clients.map(() => '+PONG'));
});

/** Wherever a disconnected client's write waits in its connection, a later write to its key wins. */

import { once } from 'node:events';
import { connect } from 'node:net';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { splitAddress } from '../../src/common/address.js';
import { startRespServer } from '../../src/redis/server.js';
import type { RespLimits } from '../../src/redis/types.js';
import { FakeRouter, serverOptions } from './support/fake-server.js';
import { RespClient } from './support/resp-client.js';

const until = <T>(condition: () => T) => vi.waitUntil(condition, { interval: 1, timeout: 10_000 });
const lines = (commands: string): string => `${commands.replaceAll(',', '\r\n')}\r\n`;
const LARGE_SET = `*3,$3,SET,$1,b,$300000,${'x'.repeat(300_000)}`;

async function open(port: 'address' | 'clusterAddress', limits: Partial<RespLimits> = {}) {
  const router = new FakeRouter('manual');
  const options = serverOptions(router);
  const abandon = vi.spyOn(options.router as Required<typeof options.router>, 'abandon');
  const server = await startRespServer({ ...options, limits: { inFlight: 4, ...limits } });
  onTestFinished(() => server.close(0));
  const client = await RespClient.connect(server[port]!);
  onTestFinished(() => client.close());
  const openSocket = () => {
    const socket = connect(splitAddress(server[port]!)).on('error', () => undefined);
    onTestFinished(() => void socket.destroy());
    return socket;
  };
  /** Finishes the newest request first, until only `connections` idle connections are left. */
  const drain = (connections = 1) =>
    until(() => {
      while (router.held.length > 0) router.held.at(-1)?.finish();
      return server.clients().length === connections && server.clients()[0]?.control.idle;
    });
  return {
    router,
    server,
    client,
    openSocket,
    drain,
    value: () => `${router.keyspace.run('get', 'b')}`.slice(0, 100),
    async sendAndClose(commands: string) {
      openSocket().end(lines(commands));
      await until(() => abandon.mock.calls.length > 0);
    },
    async overwrite() {
      client.send(lines('SET b new'));
      await until(() => server.clients()[0]?.lastCommand === 'set');
    },
  };
}

describe.each(['address', 'clusterAddress'] as const)('on the port at %s', (port) => {
  it.each([
    ['in the router', 'SET b old'],
    ['in a lane', 'PUBLISH c m,SET b old'],
    ['as a barrier', 'GET f,FLUSHALL'],
    ['in a conditional EXEC', 'WATCH f,MULTI,SET b old,EXEC'],
    ['in a MULTI block', 'GET f,MULTI,SET b old,PING,EXEC'],
    ['behind a blocking command', 'GET f,BLPOP f 0,SET b old'],
    ['in unparsed input', `${'INCR f,'.repeat(20)}SET b old`],
    ['in a paused socket', `GET f,WATCH f,${LARGE_SET}`],
    ['as a large request', `GET f,DEL${' b'.repeat(17_000)}`],
  ])('a write that waits %s runs before a later one', async (_, commands) => {
    const { sendAndClose, overwrite, drain, value, router } = await open(port);
    await sendAndClose(`${commands},INCR a`);
    await overwrite();
    await drain();
    expect(value()).toBe('new');
    expect(`${router.keyspace.run('get', 'a')}`).toBe('1');
  });
});

it('orders a write that waits for CLIENT PAUSE', async () => {
  const { sendAndClose, overwrite, drain, value, client } = await open('address');
  await client.call('CLIENT', 'PAUSE', '60000', 'WRITE');
  await sendAndClose('SET f 1,SET b old');
  await client.call('CLIENT', 'UNPAUSE');
  await overwrite();
  await drain();
  expect(value()).toBe('new');
});

it('orders a write that waits for memory', async () => {
  const { sendAndClose, overwrite, drain, value, openSocket, server } = await open('address', {
    largeRequestBytes: 1,
    timeoutMs: 60_000,
  });
  openSocket().write(lines(LARGE_SET).slice(0, 100_000));
  await until(() => server.clients()[1]?.control.unreadBytes === 100_000);
  await sendAndClose(LARGE_SET);
  await overwrite();
  await drain(2);
  expect(value()).toBe('new');
});

it('orders the write of a client that was killed', async () => {
  const { overwrite, drain, value, openSocket, router, client } = await open('address');
  openSocket().write(lines('SET b old'));
  await until(() => router.held[0]);
  await client.call('CLIENT', 'KILL', 'TYPE', 'normal');
  await overwrite();
  await drain();
  expect(value()).toBe('new');
});

it('orders a script in unparsed input', async () => {
  const { sendAndClose, overwrite, router } = await open('address');
  await sendAndClose('WATCH f,EVAL script 1 b');
  await overwrite();
  expect(router.held).toHaveLength(1);
});

it('does not hold up writes to other keys', async () => {
  const { sendAndClose, overwrite, router } = await open('address');
  await sendAndClose('SET f 1,WATCH f,GET b,SET a 1');
  await overwrite();
  expect(router.held).toHaveLength(2);
});

it('runs the writes of successive connections in order, in few requests', async () => {
  const { openSocket, drain, value, router, server } = await open('address');
  for (const letter of 'abcdefghij')
    await once(openSocket().end(lines(`APPEND b ${letter}`)), 'finish');
  await until(() => server.clients()[10]?.lastCommand === 'append');
  await drain();
  expect(value()).toBe('abcdefghij');
  expect(router.executed).toBeLessThanOrEqual(3);
});

it('stops waiting for a half-closed client that reads no replies', async () => {
  const { sendAndClose, overwrite, drain, value, router, client, server } = await open('address', {
    timeoutMs: 50,
    unsentBytes: 1024,
  });
  router.keyspace.run('set', 'f', 'x'.repeat(1_000_000));
  await sendAndClose(`${'GET f,'.repeat(100)}SET b old`);
  await until(() => {
    router.held[0]?.finish();
    return server.clients()[1]?.control.unsentBytes;
  });
  await vi.waitUntil(
    async () => {
      router.held[0]?.finish();
      if (server.clients()[0]?.control.idle && client.bufferedReplies < 100) await overwrite();
      return value() === 'new';
    },
    { interval: 1, timeout: 10_000 },
  );
  await drain();
  expect(value()).toBe('new');
});

const repeat = (count: number, text: (i: number) => string): string =>
  Array.from({ length: count }, (_, i) => text(i)).join('');
/** Unlike an inline command, this form has no limit on its length. */
const multibulk = (line: string): string => {
  const args = line.split(' ');
  return `*${args.length},${args.map((arg) => `$${arg.length},${arg}`)}`;
};

describe.each(['address', 'clusterAddress'] as const)('a bystander on the port at %s', (port) => {
  it.each([
    ['many reads', 'GET b,'.repeat(60_000)],
    ['many writes', repeat(20_000, (i) => `SET {f}${i} 1,`)],
    ['writes with many keys in total', `DEL${' f'.repeat(6000)},`.repeat(4)],
    ['a huge read', `GET f,${multibulk(`MGET${' b'.repeat(40_000)}`)}`],
    ['a huge write to one key', `GET f,${multibulk(`RPUSH f${' b'.repeat(40_000)}`)}`],
    ['a MULTI block without its EXEC', `GET f,MULTI,${'INCR f,'.repeat(40_000)}`],
  ])('does not wait for a client that left behind %s', async (_, commands) => {
    const { sendAndClose, overwrite, router, value } = await open(port);
    await sendAndClose(commands);
    await overwrite();
    router.held.at(-1)?.finish();
    expect(value()).toBe('new');
  });

  it.each(['SET b old', 'FLUSHALL'])('does not wait for the reads behind %s', async (write) => {
    const { sendAndClose, overwrite, router, value } = await open(port);
    await sendAndClose(`${write},${'GET f,'.repeat(100)}`);
    router.held[0]?.finish();
    await overwrite();
    router.held.at(-1)?.finish();
    expect(value()).toBe('new');
  });

  it('does not cause the loss of writes that were too many to list', async () => {
    const { sendAndClose, overwrite, router, drain } = await open(port, { inFlight: 256 });
    await sendAndClose(`${'INCR f,'.repeat(15_000)}DEL b,INCR f`);
    await overwrite();
    await drain();
    expect(`${router.keyspace.run('get', 'f')}`).toBe('15001');
  });
});

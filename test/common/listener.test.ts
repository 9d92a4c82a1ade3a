import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { DESCRIPTORS_PER_PORT, listen, peerAddress } from '../../src/common/listener.js';
import { needsUnix } from '../support/platform.js';

it('listens on every resolved address and rejects if the port is in use', async () => {
  const accepted: string[] = [];
  const onSocket = (socket: Socket): void => {
    accepted.push(peerAddress(socket));
    socket.end();
  };
  const listener = await listen('localhost:0', onSocket);
  const dialed: string[] = [];
  for (const { address } of await lookup('localhost', { all: true })) {
    const socket = connect(listener.port, address);
    await once(socket, 'connect');
    dialed.push(`${socket.localAddress}:${socket.localPort}`);
    await once(socket.resume(), 'close');
  }
  expect(accepted).toEqual(dialed);
  const taken = listen(`localhost:${listener.port}`, onSocket);
  await expect(taken).rejects.toMatchObject({ code: 'EADDRINUSE' });
  listener.close();
  const again = await listen(`localhost:${listener.port}`, onSocket);
  again.close();
});

const BATCHED = { acceptsInBatches: true };

it('accepts many connections per event-loop iteration, and frees the port when closed', async (context) => {
  needsUnix(context, 'need for duplicate listening sockets');
  let batch = 0;
  let largestBatch = 0;
  const listener = await listen(
    '127.0.0.1:0',
    (socket) => {
      if (batch++ === 0)
        setImmediate(() => {
          largestBatch = Math.max(largestBatch, batch);
          batch = 0;
        });
      socket.end('hello');
    },
    BATCHED,
  );
  const burst = async () => {
    const sockets = Array.from({ length: 64 }, () => connect(listener.port, '127.0.0.1'));
    const replies = await Promise.all(sockets.map((socket) => text(socket)));
    expect(new Set(replies)).toEqual(new Set(['hello']));
    return largestBatch;
  };
  await expect.poll(burst).toBeGreaterThanOrEqual(DESCRIPTORS_PER_PORT);
  listener.close();
  const refusal = () => text(connect(listener.port, '127.0.0.1')).catch(({ code }) => code);
  await expect.poll(refusal).toBe('ECONNREFUSED');
});

it('keeps accepting connections if it cannot start a child process', async () => {
  const { execPath } = process;
  // For ENOTDIR, `spawn` throws instead of emitting an error.
  process.execPath = `${execPath}/missing`;
  onTestFinished(() => {
    process.execPath = execPath;
  });
  const listener = await listen('127.0.0.1:0', (socket) => socket.end('hello'), BATCHED);
  for (let i = 0; i < 40; i++)
    expect(await text(connect(listener.port, '127.0.0.1'))).toBe('hello');
  listener.close();
});

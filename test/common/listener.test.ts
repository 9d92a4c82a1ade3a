import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { expect, it } from 'vitest';
import { listen, peerAddress } from '../../src/common/listener.js';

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

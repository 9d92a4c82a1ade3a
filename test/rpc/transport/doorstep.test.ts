/** Unauthenticated connections to the peer port are bounded and cannot lock out peers. */
import net, { type Socket } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import {
  MAX_PENDING_HANDSHAKES,
  PendingHandshakes,
} from '../../../src/rpc/transport/pending-handshakes.js';
import { bothUp, introduce, openNode, until } from './harness.js';

const endings: (() => void | Promise<void>)[] = [];
afterEach(async () => {
  for (const end of endings.splice(0).reverse()) await end();
});

function fakeSocket(remoteAddress: string, remotePort: number, closed: string[]): Socket {
  const socket = new net.Socket();
  Object.defineProperties(socket, {
    remoteAddress: { value: remoteAddress },
    remotePort: { value: remotePort },
  });
  socket.destroy = () => {
    closed.push(`${remoteAddress}:${remotePort}`);
    return socket;
  };
  return socket;
}

test('evicts the oldest connections of the flooding host and ignores accepted peers', () => {
  const closed: string[] = [];
  const doorstep = new PendingHandshakes();
  const arrive = (host: string, port: number) => doorstep.add(fakeSocket(host, port, closed));
  arrive('10.0.0.2', 1);
  arrive('10.0.0.9', 1);
  doorstep.complete('10.0.0.9:1');
  for (let port = 1; port < MAX_PENDING_HANDSHAKES; port++) arrive('10.0.0.9', port + 1);
  expect(closed).toEqual([]);
  for (let port = 100; port < 103; port++) arrive('10.0.0.9', port);
  arrive('10.0.0.3', 1);
  expect(closed).toEqual([2, 3, 4, 5].map((port) => `10.0.0.9:${port}`));
});

test('peers connect and stay connected during a connection flood', async () => {
  const [a, b, c] = [
    await openNode({ id: 1 }),
    await openNode({ id: 2 }),
    await openNode({ id: 3 }),
  ];
  endings.push(...[a, b, c].map((node) => () => node.transport.close()));
  introduce(a, b);
  await bothUp(a, b);
  const [, port] = a.transport.address.split(':');
  const open = new Set<Socket>();
  for (let i = 0; i < 3 * MAX_PENDING_HANDSHAKES; i++) {
    const socket = net.connect(Number(port), '127.0.0.1');
    endings.push(() => void socket.destroy());
    open.add(socket);
    socket.on('error', () => undefined).resume();
    socket.on('close', () => open.delete(socket));
  }
  await until(() => open.size === MAX_PENDING_HANDSHAKES, 'the limit');
  introduce(a, b, c);
  await bothUp(a, c);
  expect(a.handler.events.filter(({ kind }) => kind === 'down')).toEqual([]);
  expect(open.size).toBeLessThanOrEqual(MAX_PENDING_HANDSHAKES);
});

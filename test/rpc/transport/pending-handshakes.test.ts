/** Unauthenticated connections to the peer port are bounded and cannot lock out peers. */
import net, { type Socket } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import {
  MAX_PENDING_HANDSHAKES,
  PendingHandshakes,
} from '../../../src/rpc/transport/pending-handshakes.js';
import { configurePeers, openNode, until, waitUntilConnected } from './harness.js';

const cleanups: (() => void | Promise<void>)[] = [];
afterEach(async () => {
  for (const end of cleanups.splice(0).reverse()) await end();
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
  const pending = new PendingHandshakes();
  const connect = (host: string, port: number) => pending.add(fakeSocket(host, port, closed));
  connect('10.0.0.2', 1);
  connect('10.0.0.9', 1);
  pending.complete('10.0.0.9:1');
  for (let port = 1; port < MAX_PENDING_HANDSHAKES; port++) connect('10.0.0.9', port + 1);
  expect(closed).toEqual([]);
  for (let port = 100; port < 103; port++) connect('10.0.0.9', port);
  connect('10.0.0.3', 1);
  expect(closed).toEqual([2, 3, 4, 5].map((port) => `10.0.0.9:${port}`));
});

test('peers connect and stay connected during a connection flood', async () => {
  const [a, b, c] = [
    await openNode({ id: 1 }),
    await openNode({ id: 2 }),
    await openNode({ id: 3 }),
  ];
  cleanups.push(...[a, b, c].map((node) => () => node.transport.close()));
  configurePeers(a, b);
  await waitUntilConnected(a, b);
  const [, port] = a.transport.address.split(':');
  const open = new Set<Socket>();
  for (let i = 0; i < 3 * MAX_PENDING_HANDSHAKES; i++) {
    const socket = net.connect(Number(port), '127.0.0.1');
    cleanups.push(() => void socket.destroy());
    open.add(socket);
    socket.on('error', () => undefined).resume();
    socket.on('close', () => open.delete(socket));
  }
  await until(() => open.size === MAX_PENDING_HANDSHAKES, 'the limit');
  configurePeers(a, b, c);
  await waitUntilConnected(a, c);
  expect(a.handler.events.filter(({ kind }) => kind === 'down')).toEqual([]);
  expect(open.size).toBeLessThanOrEqual(MAX_PENDING_HANDSHAKES);
});

test.each(['::1', '::ffff:10.0.0.1'])("completes a handshake by gRPC's spelling of %s", (host) => {
  const closed: string[] = [];
  const pending = new PendingHandshakes();
  for (const port of [1, 2]) pending.add(fakeSocket(host, port, closed));
  pending.complete(`${host}:1`);
  pending.closeAll();
  expect(closed).toEqual([`${host}:2`]);
});

/** Fake nodes, clients and proxies that are cleaned up after each test. */

import net from 'node:net';
import { afterEach } from 'vitest';
import { freePort } from '../../../scripts/lib/free-port.js';
import type { Topology } from '../../../src/api/status.js';
import type { Client } from '../../../src/client/client.js';
import { connect } from '../../../src/client/connect.js';
import type { ConnectOptions } from '../../../src/client/types.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { type FakeNode, oneNodeTopology, startFakeNode } from './fake-node.js';

export const cleanups: (() => Promise<void>)[] = [];

/** Call once per test file to close everything that its tests open. */
export const cleanUpAfterEach = (): void =>
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  });

export async function fakeNode(
  options: Parameters<typeof startFakeNode>[0] = {},
): Promise<FakeNode> {
  const node = await startFakeNode(options);
  cleanups.push(() => node.close());
  return node;
}

export async function connectTo(nodes: readonly FakeNode[], options: Partial<ConnectOptions> = {}) {
  const client = await connect({ endpoints: nodes.map((node) => node.address), ...options });
  cleanups.push(() => client.close());
  return client;
}

export async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setImmediate(resolve));
}

/** Resolves after `count` event-loop iterations. Race it to check that a promise has settled. */
export async function loopIterations(count: number): Promise<'nothing'> {
  for (let i = 0; i < count; i++) await new Promise((resolve) => setImmediate(resolve));
  return 'nothing';
}

/** Returns an address that refuses connections. */
export const deadAddress = async (): Promise<string> => `127.0.0.1:${await freePort()}`;

/** Returns an address that accepts connections but never responds. */
export async function silentAddress(): Promise<string> {
  const sockets: net.Socket[] = [];
  const server = net.createServer((socket) => sockets.push(socket)).listen(0, '127.0.0.1');
  await new Promise((resolve) => server.once('listening', resolve));
  cleanups.push(async () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return `127.0.0.1:${(server.address() as net.AddressInfo).port}`;
}

export interface TcpProxy {
  readonly address: string;
  /** Starts buffering the node's output. */
  hold(): void;
  readonly held: Buffer;
  /** Writes the buffered output to the client's socket. */
  release(): void;
}

/** Starts a proxy and advertises it as the node's only address. */
export async function startProxy(node: FakeNode): Promise<TcpProxy> {
  const sockets: net.Socket[] = [];
  let buffered: Buffer[] | null = null;
  const server = net.createServer((downstream) => {
    const upstream = net.connect(Number(node.address.split(':')[1]), '127.0.0.1');
    downstream.on('data', (bytes) => upstream.write(bytes)).on('error', () => upstream.destroy());
    upstream.on('data', (bytes) =>
      buffered === null ? downstream.write(bytes) : buffered.push(bytes),
    );
    upstream.on('error', () => downstream.destroy());
    sockets.push(downstream, upstream);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  cleanups.push(async () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  const address = `127.0.0.1:${(server.address() as net.AddressInfo).port}`;
  node.setTopology(oneNodeTopology(address));
  return {
    address,
    hold() {
      buffered = [];
    },
    get held() {
      return Buffer.concat(buffered ?? []);
    },
    release() {
      sockets[0]?.write(Buffer.concat(buffered ?? []));
      buffered = null;
    },
  };
}

export const twoNodes = (a: FakeNode, b: FakeNode, version: number, leader = 1): Topology => ({
  clusterId: 'fake',
  version,
  nodes: [
    { id: 1, grpc: a.address },
    { id: 2, grpc: b.address },
  ],
  shards: [
    { id: 1, firstBucket: 0, lastBucket: 127, rangeEpoch: 1, leader },
    { id: 2, firstBucket: 128, lastBucket: 255, rangeEpoch: 1, leader: 3 - leader },
  ],
});

/** Returns a key in the lower or upper half of the bucket range. */
export function keyIn(half: 0 | 1, salt: number): string {
  for (let i = 0; ; i++) {
    const key = `k${salt}.${i}`;
    if (keyBucket(Buffer.from(key)) >> 7 === half) return key;
  }
}

export async function writeMany(client: Client, half: 0 | 1, count: number): Promise<void> {
  for (let i = 0; i < count; i++) await client.set(keyIn(half, i), 'v');
}

/** Link modes of the proxies between nodes. */
import { once } from 'node:events';
import {
  type AddressInfo,
  createServer,
  connect as dial,
  type Server,
  type Socket,
} from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { type LinkMode, Proxies } from '../../src/launcher/proxies.js';
import { waitUntil } from './support.js';

const cleanups: (() => void)[] = [];
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});

/** A TCP server that records its connections and the text it receives. */
class PeerServer {
  readonly sockets: Socket[] = [];
  readonly #server: Server;
  text = '';
  closed = 0;

  constructor() {
    this.#server = createServer((socket) => {
      this.sockets.push(socket);
      socket.on('data', (bytes: Buffer) => {
        this.text += bytes.toString();
      });
      socket.on('error', () => undefined);
      socket.on('close', () => {
        this.closed += 1;
      });
    });
  }

  async open(): Promise<number> {
    this.#server.listen(0, '127.0.0.1');
    await once(this.#server, 'listening');
    cleanups.push(() => {
      this.#server.close();
      for (const socket of this.sockets) socket.destroy();
    });
    return (this.#server.address() as AddressInfo).port;
  }

  send(text: string): void {
    this.sockets.at(-1)?.write(text);
  }
}

/** A TCP client that records the text it receives. */
class PeerClient {
  text = '';
  closed = false;
  readonly socket: Socket;

  constructor(address: string) {
    const [host, port] = address.split(':') as [string, string];
    this.socket = dial(Number(port), host);
    this.socket.on('error', () => undefined);
    this.socket.on('data', (bytes: Buffer) => {
      this.text += bytes.toString();
    });
    this.socket.on('close', () => {
      this.closed = true;
    });
    cleanups.push(() => this.socket.destroy());
  }
}

interface Network {
  readonly proxies: Proxies;
  readonly servers: ReadonlyMap<number, PeerServer>;
  connect(from: number, to: number): PeerClient;
}

async function network(): Promise<Network> {
  const servers = new Map<number, PeerServer>();
  const ports = new Map<number, number>();
  for (const id of [1, 2, 3]) {
    const server = new PeerServer();
    servers.set(id, server);
    ports.set(id, await server.open());
  }
  const proxies = new Proxies();
  for (const [id, port] of ports) await proxies.add(id, port);
  cleanups.push(() => proxies.close());
  const connect = (from: number, to: number): PeerClient =>
    new PeerClient(proxies.addressesFor(from).get(to) ?? expect.fail('no proxy'));
  return { proxies, servers, connect };
}

const peerServer = ({ servers }: Network, id: number): PeerServer =>
  servers.get(id) ?? expect.fail('no such server');

async function connected(net: Network, from: number, to: number): Promise<PeerClient> {
  const before = peerServer(net, to).sockets.length;
  const client = net.connect(from, to);
  await waitUntil('the connection', () => peerServer(net, to).sockets.length > before);
  return client;
}

const DROP: LinkMode = { kind: 'drop' };
const STALL: LinkMode = { kind: 'stall' };
const PASS: LinkMode = { kind: 'pass' };
/** Waits long enough for any pending loopback traffic to arrive. */
const pause = (ms = 60): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

describe('proxies', () => {
  it('use one address per ordered node pair and forward in both directions', async () => {
    const net = await network();
    const addresses = [1, 2, 3].flatMap((id) => [...net.proxies.addressesFor(id).values()]);
    expect(new Set(addresses).size).toBe(6);
    expect([...net.proxies.addressesFor(2).keys()]).toEqual([1, 3]);
    const client = await connected(net, 1, 2);
    client.socket.write('hello');
    peerServer(net, 2).send('welcome');
    await waitUntil(
      'both messages',
      () => peerServer(net, 2).text === 'hello' && client.text !== '',
    );
    expect(client.text).toBe('welcome');
    expect(net.proxies.hitCount({ from: 1, to: 2 })).toBe(0);
  });

  it('propagate a close in either direction', async () => {
    const net = await network();
    const first = await connected(net, 1, 2);
    first.socket.end('last');
    await waitUntil('the server side to close', () => peerServer(net, 2).closed === 1);
    expect(peerServer(net, 2).text).toBe('last');
    const second = await connected(net, 1, 2);
    peerServer(net, 2).sockets.at(-1)?.destroy();
    await waitUntil('the client side to close', () => second.closed);
  });

  it('close the connection if the target is not listening', async () => {
    const net = await network();
    peerServer(net, 2).sockets.forEach((socket) => void socket.destroy());
    const unreachable = new Proxies();
    for (const id of [1, 2]) await unreachable.add(id, 1);
    cleanups.push(() => unreachable.close());
    const client = new PeerClient(unreachable.addressesFor(1).get(2) ?? '');
    await waitUntil('the connection to close', () => client.closed);
  });

  it('drop: drops data silently, and closes the connection once healed', async () => {
    const net = await network();
    const client = await connected(net, 1, 2);
    net.proxies.setMode({ from: 1, to: 2 }, DROP);
    net.proxies.setMode({ from: 2, to: 1 }, DROP);
    client.socket.write('lost');
    peerServer(net, 2).send('lost too');
    await waitUntil('both losses', () =>
      [net.proxies.hitCount({ from: 1, to: 2 }), net.proxies.hitCount({ from: 2, to: 1 })].every(
        (hits) => hits > 0,
      ),
    );
    await pause();
    expect([peerServer(net, 2).text, client.text, client.closed]).toEqual(['', '', false]);
    net.proxies.setMode({ from: 1, to: 2 }, PASS);
    expect(client.closed).toBe(false);
    net.proxies.setMode({ from: 2, to: 1 }, PASS);
    await waitUntil('both ends to close', () => client.closed && peerServer(net, 2).closed === 1);
    expect(peerServer(net, 2).text).toBe('');
  });

  it('drop: hides a close from the other side', async () => {
    const net = await network();
    const client = await connected(net, 1, 2);
    net.proxies.setMode({ from: 1, to: 2 }, DROP);
    client.socket.destroy();
    await waitUntil('the loss', () => net.proxies.hitCount({ from: 1, to: 2 }) > 0);
    await pause();
    expect(peerServer(net, 2).closed).toBe(0);
    net.proxies.setMode({ from: 1, to: 2 }, PASS);
    await waitUntil('the connection to close', () => peerServer(net, 2).closed === 1);
  });

  it('drop one way: the other direction works, whichever node dialed', async () => {
    const net = await network();
    const forward = await connected(net, 1, 2);
    const reverse = await connected(net, 2, 1);
    net.proxies.setMode({ from: 1, to: 2 }, DROP);
    forward.socket.write('lost');
    peerServer(net, 2).send('heard by 1');
    reverse.socket.write('heard by 1 too');
    peerServer(net, 1).send('lost');
    await waitUntil(
      'the data from node 2',
      () => forward.text !== '' && peerServer(net, 1).text !== '',
    );
    await waitUntil('both losses', () => net.proxies.hitCount({ from: 1, to: 2 }) === 2);
    await pause();
    expect([forward.text, peerServer(net, 1).text]).toEqual(['heard by 1', 'heard by 1 too']);
    expect([peerServer(net, 2).text, reverse.text]).toEqual(['', '']);
  });

  it('drop: blocks new connections and leaves other links intact', async () => {
    const net = await network();
    net.proxies.setMode({ from: 2, to: 1 }, DROP);
    const client = net.connect(1, 2);
    client.socket.write('into the void');
    const other = await connected(net, 1, 3);
    other.socket.write('fine');
    await waitUntil('the other link', () => peerServer(net, 3).text === 'fine');
    await pause();
    expect(peerServer(net, 2).sockets).toHaveLength(0);
    expect(client.closed).toBe(false);
    net.proxies.setMode({ from: 2, to: 1 }, PASS);
    await waitUntil('the connection to close', () => client.closed);
    await connected(net, 1, 2);
  });

  it('stall: holds bytes, then delivers them in order on the same connection', async () => {
    const net = await network();
    const client = await connected(net, 1, 2);
    client.socket.write('a');
    await waitUntil('the first', () => peerServer(net, 2).text === 'a');
    net.proxies.setMode({ from: 1, to: 2 }, STALL);
    const filling = 'x'.repeat(200_000);
    for (let n = 0; n < 20; n += 1) client.socket.write(filling);
    client.socket.write('end');
    peerServer(net, 2).send('the other way');
    await waitUntil('the other way', () => client.text === 'the other way');
    await pause();
    expect(peerServer(net, 2).text).toBe('a');
    expect(net.proxies.hitCount({ from: 1, to: 2 })).toBeGreaterThan(0);
    net.proxies.setMode({ from: 1, to: 2 }, PASS);
    await waitUntil('all of it', () => peerServer(net, 2).text.endsWith('end'));
    expect(peerServer(net, 2).text).toHaveLength(1 + 20 * filling.length + 3);
    expect(client.closed).toBe(false);
  });

  it('delay: preserves order when the delay changes', async () => {
    const net = await network();
    const client = await connected(net, 1, 2);
    net.proxies.setMode({ from: 1, to: 2 }, { kind: 'delay', ms: 150 });
    const begin = performance.now();
    client.socket.write('1');
    await waitUntil(
      'the first chunk to be delayed',
      () => net.proxies.hitCount({ from: 1, to: 2 }) === 1,
    );
    net.proxies.setMode({ from: 1, to: 2 }, { kind: 'delay', ms: 1 });
    client.socket.write('2');
    await waitUntil(
      'the second chunk to be delayed',
      () => net.proxies.hitCount({ from: 1, to: 2 }) === 2,
    );
    net.proxies.setMode({ from: 1, to: 2 }, PASS);
    client.socket.end('3');
    peerServer(net, 2).send('at once');
    await waitUntil('the other direction', () => client.text === 'at once');
    // On a busy machine, the delay may already have elapsed.
    expect(peerServer(net, 2).text === '' || performance.now() - begin >= 149).toBe(true);
    await waitUntil('all three', () => peerServer(net, 2).text === '123');
    expect(performance.now() - begin).toBeGreaterThanOrEqual(149);
    await waitUntil('the end after them', () => peerServer(net, 2).closed === 1);
  });

  it('close: nothing is left open', async () => {
    const net = await network();
    const client = await connected(net, 1, 2);
    net.proxies.setMode({ from: 1, to: 3 }, DROP);
    const held = net.connect(1, 3);
    await waitUntil('the blocked connection', () => net.proxies.hitCount({ from: 1, to: 3 }) > 0);
    net.proxies.close();
    await waitUntil(
      'all to end',
      () => client.closed && held.closed && peerServer(net, 2).closed === 1,
    );
  });
});

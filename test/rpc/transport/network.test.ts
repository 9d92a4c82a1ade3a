/** The gRPC transport under refused handshakes, network faults and malformed input. */
import { once } from 'node:events';
import http2 from 'node:http2';
import net from 'node:net';
import * as fc from 'fast-check';
import { afterEach, describe, expect, test } from 'vitest';
import { encodeHello, encodeWelcome, type HelloFrame } from '../../../src/rpc/codec/peer-codec.js';
import {
  addPeerService,
  bindPeerServer,
  createPeerClient,
  createPeerServer,
  openStream,
} from '../../../src/rpc/transport/channel.js';
import { DEFAULT_TRANSPORT_LIMITS } from '../../../src/rpc/transport/options.js';
import { nodeId } from '../../../src/shard/ids.js';
import { manualClock } from '../../support/manual-clock.js';
import {
  append,
  heartbeat,
  type NodeSpec,
  openNode,
  openPair,
  prevIndexes,
  type TestNode,
  until,
  waitUntilConnected,
} from './harness.js';
import { type ChunkGate, openTcpProxy } from './tcp-proxy.js';

const cleanups: (() => Promise<void>)[] = [];
afterEach(async () => {
  for (const end of cleanups.splice(0).reverse()) await end();
});
const node = async (spec: NodeSpec): Promise<TestNode> => {
  const created = await openNode(spec);
  cleanups.push(() => created.transport.close());
  return created;
};
/** Puts node 1 behind a proxy, which then carries its traffic to node 2. */
async function behindTcpProxy(limits: NodeSpec['limits'] = {}, gate?: ChunkGate) {
  let target = '';
  const proxy = await openTcpProxy(() => target, gate);
  cleanups.push(() => proxy.close());
  const a = await node({ id: 1, limits, over: { advertise: proxy.address } });
  target = a.transport.address;
  const b = await node({ id: 2, limits });
  b.transport.setPeers(new Map([[a.id, proxy.address]]));
  await waitUntilConnected(a, b);
  return { a, b, proxy };
}

const MIB = 1024 * 1024;

describe('refusals', () => {
  const identity = (over: object, id = 2) => ({
    identity: {
      clusterId: 'cluster',
      diskId: `disk-${id}`,
      bootId: `boot-${id}-x`,
      bootCount: 1,
      versions: { min: 1, max: 1 },
      metadataAt: 0,
      earlierBoots: [],
      earlierBootEnds: [],
      ...over,
    },
  });
  const loggedReasons = ({ log }: TestNode): unknown[] =>
    log.lines.filter(({ level }) => level === 'warn').map(({ fields }) => fields.reason);

  test.each([
    ['wrong-cluster', { clusterId: 'another' }],
    ['no-common-version', { versions: { min: 2, max: 3 } }],
  ])('%s: both sides refuse and log the reason once', async (reason, change) => {
    const a = await node({ id: 1, limits: { refusedBackoffMs: 5 } });
    const b = await node({ id: 2, limits: { refusedBackoffMs: 5 }, over: identity(change) });
    a.transport.setPeers(new Map([[b.id, b.transport.address]]));
    b.transport.setPeers(new Map([[a.id, a.transport.address]]));
    await until(() => loggedReasons(a).length === 2 && loggedReasons(b).length === 2, 'refusals');
    // Several attempts later nothing more has been logged.
    await new Promise((resolve) => setTimeout(resolve, 60));
    expect([loggedReasons(a), loggedReasons(b)]).toEqual(Array(2).fill([reason, reason]));
    expect([a.handler.events, b.handler.events]).toEqual([[], []]);
    expect(a.transport.connected(b.id)).toBe(false);
  });

  test('logs repeated invalid hellos from one host only once', async () => {
    const a = await node({ id: 1 });
    // Each is malformed in a different way.
    for (const garbage of [[0xff, 0xff, 0xff], [0x0a, 0x7f], [0x0a, 1, 0x41, 0x0a, 0x7f], []]) {
      const client = createPeerClient(a.transport.address, DEFAULT_TRANSPORT_LIMITS);
      const stream = openStream(client, 'append', Buffer.from(garbage));
      stream.on('data', () => undefined);
      stream.on('error', () => undefined);
      await new Promise((resolve) => stream.on('status', resolve));
      client.close();
    }
    expect(loggedReasons(a)).toHaveLength(1);
  });

  test('passes the hello to checkPeer and honors its refusal', async () => {
    const requested: unknown[] = [];
    const a = await node({
      id: 1,
      over: {
        checkPeer: (hello) => {
          requested.push({ node: hello.node, disk: hello.diskId, at: hello.advertise });
          return 'wrong-disk';
        },
      },
    });
    const b = await node({ id: 2 });
    b.transport.setPeers(new Map([[a.id, a.transport.address]]));
    await until(() => loggedReasons(b).length === 1, 'the refusal');
    expect(loggedReasons(b)).toEqual(['wrong-disk']);
    expect(requested[0]).toEqual({ node: 2, disk: 'disk-2', at: b.transport.address });
  });

  test('refuses a stale copy of a data directory without affecting the live node', async () => {
    const [a, b] = await openPair(
      { over: { checkPeer: ({ bootCount }) => (bootCount < 5 ? 'old-boot' : null) } },
      { boot: 5 },
    );
    cleanups.push(
      () => a.transport.close(),
      () => b.transport.close(),
    );
    const copy = await node({ id: 2, boot: 4 });
    copy.transport.setPeers(new Map([[a.id, a.transport.address]]));
    await until(() => loggedReasons(copy).length === 1, 'the refusal');
    expect(loggedReasons(copy)).toEqual(['old-boot']);
    expect(a.transport.connected(b.id)).toBe(true);
    expect(copy.handler.events).toEqual([]);
  });

  test('refuses a hello addressed to another node', async () => {
    const a = await node({ id: 1 });
    const c = await node({ id: 3 });
    a.transport.setPeers(new Map([[nodeId(2), c.transport.address]]));
    await until(() => loggedReasons(a).length === 1, 'the refusal');
    expect(loggedReasons(a)).toEqual(['wrong-node']);
    expect(c.handler.events).toEqual([]);
  });

  test('fails to open on a taken port or an invalid address', async () => {
    const a = await node({ id: 1 });
    const second = openNode({ id: 2, listen: a.transport.address });
    await expect(second).rejects.toMatchObject({ code: 'PORT_TAKEN' });
    const nowhere = openNode({ id: 2, listen: 'no.such.host.invalid:0' });
    await expect(nowhere).rejects.toMatchObject({ code: 'USAGE' });
  });
});

describe('bad networks', () => {
  test('bounds queues on a stalled connection and reports dropped appends', async () => {
    const limits = { appendQueueBytes: 8 * MIB, keepaliveMs: 20_000, handshakeTimeoutMs: 20_000 };
    const { a, b, proxy } = await behindTcpProxy(limits);
    proxy.stall();
    for (let i = 0; i < 600; i++) {
      a.transport.send(b.id, append(1, i, [100_000]));
      a.transport.send(b.id, heartbeat(1, i));
      a.transport.flush();
      if (i % 20 === 0) await new Promise((resolve) => setImmediate(resolve));
    }
    expect(a.handler.events).toContainEqual({ kind: 'dropped', peer: b.id, group: 1 });
    proxy.resume();
    await until(() => b.handler.messages().some(({ message }) => message.kind === 'append'), 'one');
    await until(() => {
      const last = b.handler
        .messages()
        .filter(({ message }) => message.kind === 'heartbeat')
        .at(-1);
      return last?.message.kind === 'heartbeat' && last.message.commit === 599;
    }, 'the last heartbeat');
    a.transport.send(b.id, append(2, 0, [1]));
    a.transport.flush();
    await until(() => b.handler.messages().some(({ group }) => group === 2), 'an append after it');
    const previous = prevIndexes(b.handler.messages().filter(({ group }) => group === 1));
    expect(previous).toEqual([...previous].sort((x, y) => x - y));
    // The window, queue and socket buffers together hold far less than the 60 MB sent.
    expect(previous.length * 100_000).toBeLessThan(40 * MIB);
    const heartbeats = b.handler.messages().filter(({ message }) => message.kind === 'heartbeat');
    expect(heartbeats.length).toBeLessThan(600);
  });

  test('detects a black hole by keepalive and reconnects after it heals', async () => {
    const { a, b, proxy } = await behindTcpProxy({ keepaliveMs: 50, keepaliveTimeoutMs: 50 });
    proxy.stall();
    await until(() => !b.transport.connected(a.id), 'the disconnect at the dialing side');
    await until(() => !a.transport.connected(b.id), 'the disconnect at the other side');
    proxy.resume();
    // The short keepalive can also end a healthy connection, which loses the append.
    await until(() => {
      a.transport.send(b.id, append(1, 3, [1]));
      a.transport.flush();
      return b.handler.messages().length > 0;
    }, 'an append');
  });

  /** Blocks each connection at its first large chunk, as a path with a wrong MTU does. */
  function mtuBlackHole() {
    const path = { isBroken: true, drops: 0 };
    const gate: ChunkGate = ({ length }) => {
      if (!path.isBroken || length < 9000) return;
      path.drops++;
      return new Promise(() => undefined);
    };
    return { path, gate };
  }

  test('delivers a heartbeat while an append is stuck', async () => {
    const { path, gate } = mtuBlackHole();
    const { a, b } = await behindTcpProxy({ keepaliveMs: 60_000 }, gate);
    a.transport.send(b.id, append(1, 0, [MIB]));
    a.transport.flush();
    await until(() => path.drops > 0, 'the append to be stuck');
    a.transport.send(b.id, heartbeat(1, 7));
    a.transport.flush();
    await until(() => b.handler.messages().length > 0, 'the heartbeat');
    expect(b.handler.messages()).toEqual([heartbeat(1, 7)]);
  });

  test('stays disconnected for as long as the path drops large packets', async () => {
    const { path, gate } = mtuBlackHole();
    const limits = { keepaliveMs: 150, keepaliveTimeoutMs: 500, handshakeTimeoutMs: 500 };
    const { a, b } = await behindTcpProxy(limits, gate);
    await until(() => {
      a.transport.send(b.id, append(1, 0, [20_000]));
      a.transport.flush();
      return b.log.lines.some(({ fields }) => fields.reason === 'the data connection has stalled');
    }, 'the stall');
    const [events, drops] = [b.handler.events.length, path.drops];
    await until(() => path.drops > drops + 2, 'a second handshake');
    expect(b.handler.events.slice(events)).toEqual([]);
    path.isBroken = false;
    await waitUntilConnected(a, b);
  });

  test('preserves order across repeated disconnects under load', async () => {
    const { a, b, proxy } = await behindTcpProxy();
    let prev = 0;
    for (let round = 0; round < 5; round++) {
      for (let i = 0; i < 50; i++) {
        a.transport.send(b.id, append(1, prev++, [5000]));
        a.transport.flush();
      }
      const ups = (at: TestNode) => at.handler.events.filter(({ kind }) => kind === 'up').length;
      const before = ups(a) + ups(b);
      proxy.cut();
      await until(() => ups(a) + ups(b) >= before + 2, 'both up again');
      await waitUntilConnected(a, b);
    }
    a.transport.send(b.id, append(1, prev, [1]));
    a.transport.flush();
    await until(() => prevIndexes(b.handler.messages()).at(-1) === prev, 'the last append');
    const previous = prevIndexes(b.handler.messages());
    expect(previous).toEqual([...previous].sort((x, y) => x - y));
    for (const at of [a, b]) {
      const kinds = at.handler.events.flatMap(({ kind }) =>
        kind === 'up' || kind === 'down' ? [kind] : [],
      );
      expect(kinds).toEqual(kinds.map((_, i) => (i % 2 === 0 ? 'up' : 'down')));
    }
  });

  test('a client that was refused and closed leaves no connection behind', async () => {
    const server = net.createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as net.AddressInfo;
    await once(server.close(), 'close');
    const client = createPeerClient(`127.0.0.1:${port}`, DEFAULT_TRANSPORT_LIMITS);
    await once(openStream(client, 'control', Buffer.alloc(1)), 'error');
    client.close();
    cleanups.push(async () => void server.close());
    // grpc-js dials once more after its backoff.
    const [socket] = await once(server.listen(port, '127.0.0.1'), 'connection');
    await once(socket.resume(), 'close');
    expect(socket.bytesRead).toBe(0);
  });

  test('five nodes started together form a full mesh', async () => {
    // In real time, a node abandons a slow dial, which its peer may already have reported as up.
    const clock = manualClock(undefined, setImmediate);
    const nodes = await Promise.all([1, 2, 3, 4, 5].map((id) => node({ id, over: { clock } })));
    const peers = new Map(nodes.map(({ id, transport }) => [id, transport.address]));
    for (const { transport } of nodes) transport.setPeers(peers);
    for (const a of nodes) for (const b of nodes) if (a !== b) await waitUntilConnected(a, b);
    for (const { id, handler } of nodes) {
      const reported = handler.events.flatMap((event) => (event.kind === 'up' ? [event.peer] : []));
      expect(new Set(reported)).toEqual(new Set([...peers.keys()].filter((peer) => peer !== id)));
    }
  });
});

describe('unauthenticated peers', () => {
  const hello = (to: TestNode, over: Partial<HelloFrame> = {}): HelloFrame => ({
    versions: { min: 1, max: 1 },
    clusterId: 'cluster',
    node: nodeId(9),
    to: to.id,
    diskId: 'disk-9',
    bootId: 'boot-9',
    bootCount: 1,
    advertise: '',
    dialAttempt: 1,
    metadataAt: 0,
    earlierBoots: [],
    earlierBootEnds: [],
    ...over,
  });

  test('survives malformed inbound connections', async () => {
    const [a, b] = await openPair();
    cleanups.push(
      () => a.transport.close(),
      () => b.transport.close(),
    );
    const client = createPeerClient(a.transport.address, DEFAULT_TRANSPORT_LIMITS);
    const garbage = await fc.sample(fc.uint8Array({ maxLength: 300 }), { numRuns: 50 });
    const good = encodeHello(hello(a));
    const cuts = Array.from({ length: good.length }, (_, i) => good.subarray(0, i));
    await Promise.all(
      [...garbage, ...cuts].map(
        (bytes) =>
          new Promise<void>((resolve) => {
            const stream = openStream(client, 'append', Buffer.from(bytes));
            stream.on('error', () => undefined);
            stream.on('status', () => resolve());
            // Refused, or accepted if only optional fields were truncated.
            stream.on('data', () => stream.cancel());
          }),
      ),
    );
    client.close();
    // Non-HTTP/2 bytes, then a gRPC message that declares 4 GiB.
    const raw = net.connect(Number(a.transport.address.split(':')[1]), '127.0.0.1');
    raw.on('error', () => undefined);
    raw.end(Buffer.from(garbage.flatMap((bytes) => [...bytes])));
    const session = http2.connect(`http://${a.transport.address}`);
    const request = session.request({
      ':method': 'POST',
      ':path': '/rkv.peer.Peer/Append',
      'content-type': 'application/grpc',
      te: 'trailers',
    });
    const status = new Promise((resolve) => {
      request.on('response', (headers) => resolve(headers['grpc-status']));
      request.on('trailers', (headers) => resolve(headers['grpc-status']));
    });
    request.resume();
    request.write(Buffer.from([0, 0xff, 0xff, 0xff, 0xff, 1, 2]));
    expect(await status).toBe('8');
    session.destroy();
    expect(a.transport.connected(b.id)).toBe(true);
    const response = await b.transport.call(a.id, 1, Buffer.from('still there?'), 5000);
    expect(Buffer.from(response).toString()).toBe('still there?');
  });

  test('disconnects from a peer that sends malformed data', async () => {
    const a = await node({ id: 1, limits: { handshakeTimeoutMs: 500, maxEnvelopeBytes: MIB } });
    const server = createPeerServer(DEFAULT_TRANSPORT_LIMITS);
    cleanups.push(async () => server.forceShutdown());
    // A valid envelope, with one unknown field of 2 MiB.
    const oversized = Buffer.concat([
      Buffer.from([0x2a, 0x80, 0x80, 0x80, 0x01]),
      Buffer.alloc(2 * MIB),
    ]);
    const garbage = await fc.sample(fc.uint8Array({ minLength: 1, maxLength: 200 }), {
      numRuns: 20,
    });
    let opened = 0;
    let dialAttempt = 0;
    const welcome = (): Buffer => {
      const accepted = hello(a, { dialAttempt: 0 });
      return encodeWelcome({ kind: 'accepted', hello: accepted });
    };
    const serve = (call: { write(bytes: Buffer): void; end(): void }): void => {
      opened += 1;
      // Rotate between garbage before the welcome, an oversized envelope, and garbage after the
      // welcome.
      const bytes = Buffer.from(garbage[opened % garbage.length] ?? []);
      if (opened % 3 !== 0) call.write(welcome());
      if (opened % 3 === 1) call.write(oversized);
      else call.write(bytes);
    };
    addPeerService(server, { control: serve, append: serve, call: serve, snapshot: () => {} });
    const { port, close } = await bindPeerServer(server, '127.0.0.1:0');
    cleanups.push(async () => close());
    a.transport.setPeers(new Map([[nodeId(9), `127.0.0.1:${port}`]]));
    // Dial the reverse direction too; messages are read only once both are up.
    const client = createPeerClient(a.transport.address, DEFAULT_TRANSPORT_LIMITS);
    cleanups.push(async () => client.close());
    const dialBack = setInterval(() => {
      dialAttempt += 1;
      for (const name of ['control', 'append', 'call'] as const) {
        const stream = openStream(client, name, encodeHello(hello(a, { dialAttempt })));
        stream.on('error', () => undefined);
        stream.resume();
      }
    }, 50);
    cleanups.push(async () => clearInterval(dialBack));
    await until(() => opened > 60, 'twenty attempts', 20_000);
    expect(a.handler.messages()).toEqual([]);
    expect(a.transport.connected(nodeId(9))).toBe(false);
  });
});

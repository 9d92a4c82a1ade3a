/** Limits, malformed input and shutdown of the gRPC server. */
import http2 from 'node:http2';
import net from 'node:net';
import {
  Client,
  type ClientDuplexStream,
  credentials,
  Metadata,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import { afterEach, describe, expect, it } from 'vitest';
import { MAX_REQUEST_BYTES } from '../../../src/api/limits.js';
import { RkvError } from '../../../src/common/errors.js';
import { KV_SESSION_PATH } from '../../../src/rpc/codec/client/admin.js';
import { encodeClientFrame, type WireRequest } from '../../../src/rpc/codec/client/request.js';
import { type ReplyOrError, readServerFrame } from '../../../src/rpc/codec/client/response.js';
import { type FakeNode, startFakeNode } from '../../client/support/fake-node.js';

const cleanups: (() => void | Promise<void>)[] = [];

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function fakeNode(options: Parameters<typeof startFakeNode>[0] = {}): Promise<FakeNode> {
  const node = await startFakeNode(options);
  cleanups.push(() => node.close());
  return node;
}

const identity = (bytes: Buffer): Buffer => bytes;

interface RawStream {
  readonly call: ClientDuplexStream<Buffer, Buffer>;
  readonly replies: Map<number, ReplyOrError>;
  readonly ended: Promise<ServiceError | null>;
  topologies: number;
}

function open(node: FakeNode): RawStream {
  const channel = new Client(node.address, credentials.createInsecure(), {
    'grpc.max_send_message_length': -1,
    'grpc.use_local_subchannel_pool': 1,
  });
  const call = channel.makeBidiStreamRequest(
    KV_SESSION_PATH,
    identity,
    identity,
    new Metadata(),
    {},
  );
  const replies = new Map<number, ReplyOrError>();
  const ended = new Promise<ServiceError | null>((resolve) => {
    call.on('error', (error: ServiceError) => resolve(error));
    call.on('end', () => resolve(null));
  });
  const raw: RawStream = { call, replies, ended, topologies: 0 };
  call.on('data', (frame: Buffer) => {
    readServerFrame(frame, {
      onResponse: (id, reply) => void replies.set(id, reply),
      onTopology: () => void raw.topologies++,
      onClusterTime: () => undefined,
    });
  });
  cleanups.push(() => {
    call.cancel();
    channel.close();
  });
  return raw;
}

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setImmediate(resolve));
}

const request = (id: number, name: string, args: readonly Uint8Array[]): WireRequest => ({
  id,
  command: { name, database: 0, args },
  sequence: 0,
  ackWatermark: 0,
  firstAttemptAt: 0 as WireRequest['firstAttemptAt'],
  timeoutMs: 1000,
  read: { kind: 'linearizable' },
});
const get = (id: number, key = 'k') => request(id, 'get', [Buffer.from(key)]);

describe('GrpcServer', () => {
  it('binds its port and reports a port conflict', async () => {
    const node = await fakeNode();
    await expect(startFakeNode({ listen: node.address })).rejects.toMatchObject({
      code: 'PORT_TAKEN',
    });
    expect(node.address).toMatch(/^127\.0\.0\.1:[1-9]\d+$/);
  });

  it('sends the topology on connect and on every change', async () => {
    const node = await fakeNode();
    const raw = open(node);
    await until(() => raw.topologies === 1);
    node.setTopology({ clusterId: 'fake', version: 2, nodes: [], shards: [] });
    await until(() => raw.topologies === 2);
  });

  it('matches out-of-order replies by ID', async () => {
    const node = await fakeNode();
    const raw = open(node);
    raw.call.write(encodeClientFrame('', [get(9), request(4, 'get', []), get(5)]));
    await until(() => raw.replies.size === 3);
    expect(raw.replies.get(9)).toBeNull();
    expect((raw.replies.get(4) as RkvError).code).toBe('SYNTAX');
    expect(raw.replies.get(5)).toBeNull();
  });

  it('ends a stream on a malformed frame without running it', async () => {
    const lines: unknown[] = [];
    const node = await fakeNode({ warn: (fields) => void lines.push(fields) });
    const noise = [
      Buffer.from('GET / HTTP/1.1\r\n\r\n'),
      Buffer.from([0x12, 0xff, 0xff, 0xff, 0xff, 0x0f]),
      encodeClientFrame('short', [get(1)]),
      Buffer.concat([encodeClientFrame('', [get(1)]), Buffer.from([0x12, 0x7f])]),
      encodeClientFrame('s'.repeat(16), [{ ...get(1), sequence: 2, ackWatermark: 3 }]),
      encodeClientFrame('', [{ ...get(1), sequence: 2, ackWatermark: 1 }]),
    ];
    for (const frame of noise) {
      const raw = open(node);
      raw.call.write(frame);
      expect((await raw.ended)?.code).toBe(status.INVALID_ARGUMENT);
    }
    expect(node.requests).toEqual([]);
    await until(() => node.watchers === 0);
    expect(lines).toHaveLength(1);
    await node.close();
    expect(lines.slice(1)).toEqual([{ address: '127.0.0.1', more: noise.length - 1 }]);
  });

  it('closes a connection that repeatedly sends malformed frames', async () => {
    const node = await fakeNode();
    const channel = new Client(node.address, credentials.createInsecure());
    cleanups.push(() => channel.close());
    const codes: (status | undefined)[] = [];
    while (codes.at(-1) !== status.UNAVAILABLE && codes.length < 100) {
      const call = channel.makeBidiStreamRequest(
        KV_SESSION_PATH,
        identity,
        identity,
        new Metadata(),
        {},
      );
      call.on('data', () => undefined);
      call.write(Buffer.from([0x12, 0x7f]));
      codes.push(
        await new Promise((resolve) =>
          call.on('error', (error: ServiceError) => resolve(error.code)),
        ),
      );
    }
    expect(codes.length).toBeLessThan(100);
    const raw = open(node);
    raw.call.write(encodeClientFrame('', [get(1)]));
    await until(() => raw.replies.size === 1);
  });

  it('ends a stream when a later slice of a frame is truncated', async () => {
    const node = await fakeNode({ limits: { inFlight: 10 } });
    const gets = Array.from({ length: 15 }, (_, i) => get(i + 1));
    const raw = open(node);
    raw.call.write(Buffer.concat([encodeClientFrame('', gets), Buffer.from([0x12, 1, 0x08])]));
    expect((await raw.ended)?.code).toBe(status.INVALID_ARGUMENT);
    expect(node.requests).toHaveLength(10);
    await until(() => node.watchers === 0);
  });

  it('rejects an oversized message', async () => {
    const node = await fakeNode();
    const raw = open(node);
    raw.call.write(
      encodeClientFrame('', [request(1, 'mset', [Buffer.from('k'), Buffer.alloc(18 * 2 ** 20)])]),
    );
    expect((await raw.ended)?.code).toBe(status.RESOURCE_EXHAUSTED);
    expect(node.requests).toEqual([]);
  });

  it('accepts a request at the size limit', async () => {
    const node = await fakeNode();
    node.setHandler((_one, reply) => reply('OK'));
    const half = Buffer.alloc(MAX_REQUEST_BYTES / 2 - 33, 'v');
    const args = [Buffer.from('a'), half, Buffer.from('b'), half];
    const raw = open(node);
    raw.call.write(encodeClientFrame('', [request(1, 'mset', args)]));
    await until(() => raw.replies.size === 1);
    expect(raw.replies.get(1)).toBe('OK');
    const empty = Array(8).fill(Buffer.alloc(0));
    raw.call.write(encodeClientFrame('', [request(2, 'mset', [...args, ...empty])]));
    await until(() => raw.replies.size === 2);
    expect(raw.replies.get(2)).toMatchObject({ code: 'LIMIT' });
  });

  it('closes only the offending connection on non-HTTP/2 input', async () => {
    const node = await fakeNode();
    const port = Number(node.address.split(':')[1]);
    const socket = net.connect(port, '127.0.0.1');
    socket.on('error', () => undefined);
    socket.resume();
    socket.write('*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n');
    await new Promise((resolve) => socket.once('close', resolve));
    const raw = open(node);
    raw.call.write(encodeClientFrame('', [get(1)]));
    await until(() => raw.replies.size === 1);
  });

  it('returns UNIMPLEMENTED for unknown methods and reflection', async () => {
    const node = await fakeNode();
    const session = http2.connect(`http://${node.address}`);
    cleanups.push(() => session.destroy());
    for (const path of [
      '/rkv.v1.Kv/Nope',
      '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo',
    ]) {
      const stream = session.request({
        ':method': 'POST',
        ':path': path,
        'content-type': 'application/grpc',
        te: 'trailers',
      });
      stream.end();
      const headers = await new Promise<http2.IncomingHttpHeaders>((resolve) =>
        stream.once('response', resolve),
      );
      expect(headers['grpc-status']).toBe(String(status.UNIMPLEMENTED));
      stream.destroy();
    }
  });

  it('cleans up after a client that disconnects with requests in flight', async () => {
    const node = await fakeNode();
    const held: (() => void)[] = [];
    node.setHandler((item, reply, store) => void held.push(() => reply(store.run(item))));
    const raw = open(node);
    raw.call.write(encodeClientFrame('', [get(1), get(2)]));
    await until(() => held.length === 2);
    raw.call.cancel();
    await raw.ended;
    await until(() => node.watchers === 0);
    for (const reply of held) reply();
    const next = open(node);
    next.call.write(encodeClientFrame('', [get(3)]));
    await until(() => held.length === 3);
    held[2]!();
    await until(() => next.replies.size === 1);
  });

  it('replies to pending requests after a half-close', async () => {
    const node = await fakeNode();
    const held: (() => void)[] = [];
    node.setHandler((item, reply, store) => void held.push(() => reply(store.run(item))));
    const raw = open(node);
    raw.call.write(encodeClientFrame('', [get(1)]));
    await until(() => held.length === 1);
    raw.call.end();
    await new Promise((resolve) => setImmediate(resolve));
    held[0]!();
    expect(await raw.ended).toBeNull();
    expect(raw.replies.size).toBe(1);
  });

  it('stops reading at the in-flight limit', async () => {
    const node = await fakeNode({ limits: { inFlight: 10 } });
    const held: (() => void)[] = [];
    node.setHandler((item, reply, store) => void held.push(() => reply(store.run(item))));
    const raw = open(node);
    const frames = 200;
    for (let i = 0; i < frames; i++) raw.call.write(encodeClientFrame('', [get(i + 1)]));
    await until(() => held.length >= 10);
    await until(() => raw.topologies === 1);
    for (let i = 0; i < 50; i++) await new Promise((resolve) => setImmediate(resolve));
    expect(held.length).toBe(10);
    while (raw.replies.size < frames) {
      for (const reply of held.splice(0)) reply();
      await new Promise((resolve) => setImmediate(resolve));
    }
  });

  it('applies back-pressure to a client that does not read', async () => {
    const node = await fakeNode({ limits: { unsentBytes: 4 * 2 ** 20 } });
    node.setHandler((_one, reply) => reply(Buffer.alloc(2 ** 20)));
    const raw = open(node);
    await until(() => raw.topologies === 1);
    raw.call.pause();
    const frames = 400;
    for (let i = 0; i < frames; i++) {
      raw.call.write(encodeClientFrame('', [get(i + 1)]));
      for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setImmediate(resolve));
    }
    expect(node.requests.length).toBeGreaterThan(0);
    expect(node.requests.length).toBeLessThan(frames / 2);
    raw.call.resume();
    await until(() => raw.replies.size === frames);
    const refused = [...raw.replies.values()].filter((item) => item instanceof RkvError);
    for (const item of refused) expect((item as RkvError).code).toBe('OVERLOADED');
  });

  it('turns an oversized read reply into an error', async () => {
    const node = await fakeNode({ limits: { replyBytes: 1000 } });
    node.setHandler((_one, reply) => reply(Buffer.alloc(2000)));
    const raw = open(node);
    raw.call.write(encodeClientFrame('', [get(1)]));
    await until(() => raw.replies.size === 1);
    expect((raw.replies.get(1) as RkvError).code).toBe('REPLY_TOO_LARGE');
  });

  it('never reports a write with a large reply as refused', async () => {
    const node = await fakeNode({ limits: { replyBytes: 1000 } });
    node.setHandler((_one, reply) => reply(Buffer.alloc(2000)));
    const raw = open(node);
    const write = request(1, 'incrby', [Buffer.from('k'), Buffer.from('1')]);
    raw.call.write(
      encodeClientFrame('s'.repeat(16), [
        { ...write, sequence: 1 },
        { ...write, id: 2 },
      ]),
    );
    await until(() => raw.replies.size === 2);
    expect(raw.replies.get(1)).toEqual(Buffer.alloc(2000));
    expect(raw.replies.get(2)).toMatchObject({
      kind: 'unknown',
      message: expect.stringMatching(/has run.*1000 bytes/),
    });
  });

  it('limits the number of streams', async () => {
    const node = await fakeNode({ limits: { streams: 2 } });
    const [first, second] = [open(node), open(node)];
    await until(() => first.topologies + second.topologies === 2);
    expect((await open(node).ended)?.code).toBe(status.RESOURCE_EXHAUSTED);
  });

  it('limits the number of connections, including idle ones', async () => {
    const lines: unknown[] = [];
    const limits = { connections: 2 };
    const node = await fakeNode({ limits, warn: (_, line) => void lines.push(line) });
    const connect = async (): Promise<http2.ClientHttp2Session> => {
      const session = http2.connect(`http://${node.address}`);
      cleanups.push(() => session.destroy());
      session.on('error', () => undefined);
      // The server sends SETTINGS only if it accepted the connection.
      await new Promise((resolve) =>
        session.once('remoteSettings', resolve).once('close', resolve),
      );
      return session;
    };
    const idle = [await connect(), await connect()];
    expect(idle.map(({ closed }) => closed)).toEqual([false, false]);
    for (let i = 0; i < 5; i++) expect((await connect()).destroyed).toBe(true);
    expect((await open(node).ended)?.code).toBe(status.UNAVAILABLE);
    expect(lines).toEqual(['too many client connections']);
    idle[0]?.destroy();
    // The server notices the disconnect asynchronously.
    let next = await connect();
    while (next.destroyed) next = await connect();
    expect(next.closed).toBe(false);
  });

  it('finishes in-flight requests and rejects new ones during shutdown', async () => {
    const node = await fakeNode();
    const held: (() => void)[] = [];
    node.setHandler((item, reply, store) => void held.push(() => reply(store.run(item))));
    const raw = open(node);
    raw.call.write(encodeClientFrame('', [get(1)]));
    await until(() => held.length === 1);
    const closed = node.server.close(2000);
    raw.call.write(encodeClientFrame('', [get(2)]));
    await until(() => raw.replies.has(2));
    expect((raw.replies.get(2) as RkvError).code).toBe('NOT_READY');
    held[0]!();
    await closed;
    expect(await raw.ended).toBeNull();
    expect(raw.replies.get(1)).toBeNull();
  });

  it('rejects new streams during shutdown', async () => {
    const node = await fakeNode();
    const held: (() => void)[] = [];
    node.setHandler((item, reply, store) => void held.push(() => reply(store.run(item))));
    const raw = open(node);
    raw.call.write(encodeClientFrame('', [get(1)]));
    await until(() => held.length === 1);
    const closed = node.server.close(2000);
    const late = open(node);
    late.call.write(encodeClientFrame('', [get(2)]));
    expect(await late.ended).toMatchObject({
      code: status.UNAVAILABLE,
      details: 'this node is stopping',
    });
    expect(late.topologies).toBe(0);
    held[0]!();
    await closed;
    expect(node.requests).toHaveLength(1);
  });
});

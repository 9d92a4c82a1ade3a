/** Hostile clients of the gRPC port, written against raw HTTP/2. */
import { once } from 'node:events';
import http2 from 'node:http2';
import net from 'node:net';
import { gzipSync } from 'node:zlib';
import { Metadata, status } from '@grpc/grpc-js';
import { afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { RkvError } from '../../../src/common/errors.js';
import { rkv } from '../../../src/rpc/codec/generated/client.js';
import type { GrpcServerLimits } from '../../../src/server/grpc/types.js';
import { startFakeNode } from '../../client/support/fake-node.js';
import { memoryAccessControl } from '../auth/support.js';

const MIB = 1024 * 1024;
const CHECK = '/grpc.health.v1.Health/Check';
const WATCH = '/grpc.health.v1.Health/Watch';
const GET = '/rkv.v1.Kv/Get';
const PUT = '/rkv.v1.Kv/Put';
const GZIP = { 'grpc-encoding': 'gzip' };
const EMPTY = Buffer.alloc(0);

const as = (user: string, password = 'secret') => ({
  authorization: `Basic ${btoa(`${user}:${password}`)}`,
});

const { auth } = memoryAccessControl();
const cleanups: (() => unknown)[] = [];

beforeAll(async () => {
  for (const name of ['alice', 'bob'])
    await auth.users.add('test', name, {
      password: 'secret',
      rights: ['read', 'write', 'admin'],
      readKeys: ['*'],
      writeKeys: ['*'],
    });
});

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

function framed(body: Uint8Array, isCompressed = false): Buffer {
  const prefix = Buffer.from([Number(isCompressed), 0, 0, 0, 0]);
  prefix.writeUInt32BE(body.length, 1);
  return Buffer.concat([prefix, body]);
}

/** A message whose first field is `key`. Also a valid health request. */
const keyed = (key: Buffer) => rkv.v1.GetRequest.encode({ key }).finish();
const put = (bytes: number) =>
  rkv.v1.PutRequest.encode({ key: Buffer.from('k'), value: Buffer.alloc(bytes) }).finish();

async function start(limits: Partial<GrpcServerLimits> = {}) {
  const warnings: string[] = [];
  const node = await startFakeNode({
    auth,
    limits,
    warn: (_, line) => void warnings.push(`${line}`),
  });
  cleanups.push(() => node.close());
  async function connect() {
    const session = http2.connect(`http://${node.address}`, { maxSessionMemory: 1000 });
    cleanups.push(() => session.destroy());
    session.on('error', () => undefined);
    await new Promise((resolve) => session.once('remoteSettings', resolve).once('close', resolve));
    const open = (path: string, headers = {}) =>
      session
        .request({
          ':method': 'POST',
          ':path': path,
          'content-type': 'application/grpc',
          ...headers,
        })
        .on('error', () => undefined);
    /** Resolves with the status, or with NaN if there is none. */
    const call = (path: string, body = framed(EMPTY), headers = {}) =>
      new Promise<number>((resolve) => {
        const onHeaders = (received: http2.IncomingHttpHeaders) => {
          if ('grpc-status' in received) resolve(Number(received['grpc-status']));
        };
        const stream = open(path, headers).on('response', onHeaders).on('trailers', onHeaders);
        stream
          .on('close', () => resolve(Number.NaN))
          .resume()
          .end(body);
      });
    return { session, open, call };
  }
  async function logIn(user: string) {
    const client = await connect();
    expect(await client.call(GET, framed(EMPTY), as(user))).toBe(status.NOT_FOUND);
    return client;
  }
  return { node, warnings, connect, logIn };
}

const until = (condition: () => boolean) =>
  vi.waitUntil(condition, { timeout: 10_000, interval: 5 });

describe('before login', () => {
  it('rejects a health request that is large, before or after decompression', async () => {
    const { call } = await (await start()).connect();
    const name = (bytes: number) => keyed(Buffer.alloc(bytes, 'n'));
    for (const bytes of [16_000_000, 100_000]) {
      const bomb = framed(gzipSync(name(bytes)), true);
      expect(await call(CHECK, bomb, GZIP)).toBe(status.RESOURCE_EXHAUSTED);
      expect(await call(WATCH, bomb, GZIP)).toBe(status.RESOURCE_EXHAUSTED);
    }
    expect(await call(WATCH, framed(name(2000)))).toBe(status.RESOURCE_EXHAUSTED);
    expect(await call(CHECK, framed(gzipSync(EMPTY), true), GZIP)).toBe(status.OK);
  });

  it('allows eight calls per connection', async () => {
    const { session } = await (await start()).connect();
    expect(session.remoteSettings.maxConcurrentStreams).toBe(8);
  });

  it('rejects corrupt and truncated messages', async () => {
    const { call } = await (await start()).connect();
    const junk = framed(Buffer.from('junk'), true);
    expect(await call(CHECK, junk, GZIP)).toBe(status.INVALID_ARGUMENT);
    expect(await call(CHECK, junk, { 'grpc-encoding': 'br' })).toBe(status.UNIMPLEMENTED);
    expect(await call(CHECK, junk.subarray(0, 7))).toBe(status.INVALID_ARGUMENT);
  });

  it('rejects a late message', async () => {
    const { open } = await (await start({ receiveTimeoutMs: 50 })).connect();
    expect((await once(open(CHECK), 'response'))[0]['rkv-error-code']).toBe('TIMEOUT');
  });

  it('does not let grpc-js parse unknown or invalid metadata', async () => {
    const parse = vi.spyOn(Metadata, 'fromHttp2Headers');
    const { call } = await (await start()).connect();
    await call(CHECK, framed(EMPTY), { 'x-bin': ','.repeat(9000), authorization: 'Basic \xe9' });
    expect(Object.keys(parse.mock.lastCall![0])).toEqual([':path', ':authority', 'content-type']);
    expect(await call(CHECK, framed(EMPTY), { x: 'x'.repeat(20_000) })).toBeNaN();
  });

  it('bounds the memory of open calls, and still serves others', async () => {
    const { connect, logIn, warnings } = await start({ anonymousBytes: MIB / 2 });
    const user = await logIn('alice');
    const clients = await Promise.all(Array.from({ length: 10 }, connect));
    for (const { open } of clients) for (let i = 0; i < 20; i++) open(WATCH).end(framed(EMPTY));
    await until(() => clients.filter(({ session }) => !session.destroyed).length <= 4);
    expect(warnings).toEqual([expect.stringContaining('the limit before login')]);
    expect(await (await connect()).call(CHECK)).toBe(status.OK);
    expect(await user.call(PUT, framed(put(MIB)), as('alice'))).toBe(status.OK);
  });

  it.each([{ connections: 4 }, { anonymousConnections: 3 }])(
    'replaces anonymous connections at the limit %o',
    async (limits) => {
      const { connect, logIn } = await start(limits);
      const user = await logIn('alice');
      const idle = [];
      for (let i = 0; i < 10; i++) idle.push(await connect());
      expect(await (await connect()).call(CHECK)).toBe(status.OK);
      await logIn('bob');
      expect(await user.call(CHECK)).toBe(status.OK);
      expect(idle.filter(({ session }) => !session.destroyed).length).toBeLessThan(4);
    },
  );

  it('admits a user when another has every connection', async () => {
    const { connect, logIn } = await start({ connections: 2 });
    const [oldest, newest] = [await logIn('alice'), await logIn('alice')];
    const third = await connect();
    expect(await third.call(GET, framed(EMPTY), as('alice'))).toBe(status.RESOURCE_EXHAUSTED);
    await logIn('bob');
    await until(() => newest.session.destroyed);
    expect(await oldest.call(CHECK)).toBe(status.OK);
  });

  const frame = (type: number, flags: number, stream: number, payload: Buffer): Buffer => {
    const header = Buffer.from([0, 0, 0, type, flags, 0, 0, 0, 0]);
    header.writeUIntBE(payload.length, 0, 3);
    header.writeUInt32BE(stream, 5);
    return Buffer.concat([header, payload]);
  };
  /** HPACK for `POST http://a/`. */
  const headers = Buffer.from([0x83, 0x86, 0x84, 0x01, 1, 0x61]);
  const floods: Record<string, (stream: number) => Buffer> = {
    'rapid reset': (id) =>
      Buffer.concat([frame(1, 4, id, headers), frame(3, 0, id, Buffer.from([0, 0, 0, 8]))]),
    ping: () => frame(6, 0, 0, Buffer.alloc(8)),
    settings: () => frame(4, 0, 0, EMPTY),
    continuation: (id) => (id === 1 ? frame(1, 0, 1, headers) : frame(9, 0, 1, EMPTY)),
  };

  async function expectClosed(next: (stream: number) => Buffer): Promise<void> {
    const { node, connect } = await start();
    const socket = net.connect(Number(node.address.split(':')[1]), '127.0.0.1');
    socket.on('error', () => undefined).resume();
    socket.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
    socket.write(frame(4, 0, 0, EMPTY));
    for (let id = -1; !socket.destroyed;) {
      const frames = Array.from({ length: 5000 }, () => {
        id += 2;
        return next(id);
      });
      await new Promise((resolve) =>
        socket.write(Buffer.concat(frames), () => setImmediate(resolve)),
      );
    }
    expect(await (await connect()).call(CHECK)).toBe(status.OK);
  }

  it.each(Object.entries(floods))('closes a connection that sends a %s flood', (_, next) =>
    expectClosed(next),
  );

  it('closes a connection that sends a flood of unknown frames', { tags: ['nightly'] }, () =>
    expectClosed(() => frame(0x77, 0, 0, Buffer.alloc(100))),
  );
});

describe('after login', () => {
  it('checks the same credentials once per connection, so that login throttling spares it', async () => {
    const user = await (await start()).logIn('alice');
    const login = vi.spyOn(auth, 'login');
    expect(await user.call(PUT, framed(put(1)), as('alice'))).toBe(status.OK);
    expect(login).not.toHaveBeenCalled();
    expect(await user.call(PUT, framed(put(1)), as('alice', 'wrong'))).toBe(status.UNAUTHENTICATED);
    expect(await user.call(PUT, framed(put(1)))).toBe(status.UNAUTHENTICATED);
  });

  it.each([false, true])(
    'makes large requests wait for memory (gzip: %s)',
    async (isCompressed) => {
      const { node, logIn } = await start({ bufferBytes: 16 * MIB, messageBytes: 2 * MIB });
      const [alice, bob] = [await logIn('alice'), await logIn('bob')];
      const held: (() => void)[] = [];
      node.setHandler((request, reply, store) => {
        if (request.user === 'alice') held.push(() => reply(store.run(request)));
        else reply(store.run(request));
      });
      const body = framed(isCompressed ? gzipSync(put(MIB)) : put(MIB), isCompressed);
      const calls = Array.from({ length: 30 }, () =>
        alice.call(PUT, body, { ...as('alice'), ...GZIP }),
      );
      await until(() => held.length === 2);
      expect(await bob.call(PUT, body, { ...as('bob'), ...GZIP })).toBe(status.OK);
      expect(held).toHaveLength(2);
      node.setHandler(null);
      for (const reply of held) reply();
      expect(new Set(await Promise.all(calls))).toEqual(new Set([status.OK]));
    },
  );

  it('refuses large reads of a user that does not read its replies', async () => {
    const { node, logIn } = await start({ bufferBytes: 16 * MIB });
    const [alice, bob] = [await logIn('alice'), await logIn('bob')];
    await bob.call(PUT, framed(put(MIB)), as('bob'));
    const get = framed(keyed(Buffer.from('k')));
    const codes: unknown[] = [];
    for (let i = 0; i < 30; i++)
      alice
        .open(GET, as('alice'))
        .end(get)
        .on('trailers', (trailers) => codes.push(trailers['rkv-error-code']));
    await until(() => codes.length === 22);
    expect(new Set(codes)).toEqual(new Set(['OVERLOADED']));
    expect(await bob.call(GET, get, as('bob'))).toBe(status.OK);
    expect(node.requests).toHaveLength(34);
  });

  it('closes connections of the user that holds the most memory', async () => {
    const { logIn, warnings } = await start({ bufferBytes: MIB });
    const bob = await logIn('bob');
    for (let i = 0; i < 15; i++) bob.open(WATCH).end(framed(EMPTY));
    const alices = await Promise.all(Array.from({ length: 20 }, () => logIn('alice')));
    for (const { open } of alices) for (let i = 0; i < 5; i++) open(WATCH).end(framed(EMPTY));
    await until(() => alices.filter(({ session }) => !session.destroyed).length <= 10);
    expect(await bob.call(CHECK)).toBe(status.OK);
    expect(warnings).toEqual([expect.stringContaining('--memory')]);
  });

  it('closes a connection that does not read a Session stream', async () => {
    const { node, logIn, warnings } = await start({ stallTimeoutMs: 300 });
    const { session, open } = await logIn('alice');
    node.setHandler((_, reply) => reply(Buffer.alloc(MIB)));
    const frame = rkv.v1.ClientFrame.encode({
      requests: [{ id: 1, command: 'get', args: [EMPTY] }],
    });
    open('/rkv.v1.Kv/Session', as('alice')).write(framed(frame.finish()));
    await until(() => session.destroyed);
    expect(warnings).toEqual([expect.stringContaining('not reading replies')]);
  });

  it('rejects a request with too many nested or unknown fields, or a huge string', async () => {
    const { open } = await (await start()).logIn('alice');
    const fields = Buffer.alloc(2 * MIB, Buffer.from([0x78, 0]));
    const requests = [
      ['Kv/Txn', keyed(fields)],
      ['Kv/Put', Buffer.concat([Buffer.from([0x7b]), fields, Buffer.from([0x7c])])],
      ['Kv/Txn', rkv.v1.TxnRequest.encode({ idempotencyKey: 'k'.repeat(2 * MIB) }).finish()],
      ['Admin/StartJob', keyed(Buffer.alloc(2 * MIB, '['))],
    ] as const;
    for (const [name, body] of requests) {
      const stream = open(`/rkv.v1.${name}`, as('alice')).end(framed(body));
      expect((await once(stream, 'response'))[0]['rkv-error-code']).toBe('LIMIT');
    }
  });

  it('reports an error whose text has an unpaired surrogate', async () => {
    const { node, logIn } = await start();
    const { call } = await logIn('alice');
    node.setHandler((_, reply) => reply(new RkvError('USAGE', '😀'.slice(0, 1))));
    expect(await call(GET, framed(EMPTY), as('alice'))).toBe(status.INVALID_ARGUMENT);
  });
});

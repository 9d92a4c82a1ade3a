/** The network exposure of a node with default settings. */

import { once } from 'node:events';
import { readdir, readFile, readlink, stat } from 'node:fs/promises';
import http2 from 'node:http2';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { SUPPORTED_VERSIONS } from '../../src/api/cluster-versions.js';
import { splitAddress } from '../../src/common/address.js';
import { decodeAppends, encodeHello, joinCodec } from '../../src/rpc/codec/peer-codec.js';
import { createPeerClient, openStream } from '../../src/rpc/transport/channel.js';
import { DEFAULT_TRANSPORT_LIMITS } from '../../src/rpc/transport/options.js';
import { nodeId } from '../../src/shard/ids.js';
import { mutationsOf } from '../support/mutations.js';
import { type LocalCluster, useSandbox } from './support.js';

const sandbox = useSandbox('all');
let cluster: LocalCluster;
beforeAll(async () => {
  cluster = await sandbox.up();
});

const victim = () => {
  const node = cluster.nodes[0] ?? expect.fail();
  const { grpc, peer } = node.addresses;
  return { pid: node.pid ?? expect.fail(), grpc: grpc ?? '', peer: peer ?? '' };
};

it.skipIf(process.platform !== 'linux')('uses only loopback sockets', async () => {
  const { pid } = victim();
  const links = await Promise.all(
    (await readdir(`/proc/${pid}/fd`)).map((fd) =>
      readlink(`/proc/${pid}/fd/${fd}`).catch(() => ''),
    ),
  );
  const own = new Set(links.map((link) => /^socket:\[(\d+)\]$/.exec(link)?.[1]));
  let seen = 0;
  for (const [table, loopback] of [
    ['tcp', /^0100007F:/],
    ['tcp6', /^0{24}01000000:|^0{16}FFFF00000100007F:/],
    ['udp', /^0100007F:/],
    ['udp6', /^0{24}01000000:/],
  ] as const) {
    const rows = (await readFile(`/proc/${pid}/net/${table}`, 'utf8')).trim().split('\n');
    for (const row of rows.slice(1)) {
      const [, local = '', remote = '', , , , , , , inode] = row.trim().split(/\s+/);
      if (!own.has(inode)) continue;
      seen++;
      expect(local).toMatch(loopback);
      if (!/^0+:0000$/.test(remote)) expect(remote).toMatch(loopback);
    }
  }
  // At least two listeners and two peer connections.
  expect(seen).toBeGreaterThanOrEqual(4);
});

const handshake = (hello: Buffer): Promise<string> =>
  new Promise((resolve) => {
    const client = createPeerClient(victim().peer, DEFAULT_TRANSPORT_LIMITS);
    const stream = openStream(client, 'append', hello);
    stream.on('error', () => undefined);
    stream.on('status', () => client.close());
    stream.once('data', (bytes: Buffer) => {
      const received = decodeAppends(bytes);
      if (received.kind !== 'welcome') resolve(received.kind);
      else resolve(received.welcome.kind === 'refused' ? received.welcome.reason : 'accepted');
      stream.cancel();
    });
  });

it('rejects a peer with the wrong cluster, version, node or disk', async () => {
  const status = await sandbox.json<{ cluster: { id: string } }>([
    'status',
    '--cluster',
    cluster.name,
  ]);
  const hello = {
    versions: { min: 1, max: SUPPORTED_VERSIONS.max },
    clusterId: status.cluster.id,
    node: nodeId(2),
    to: nodeId(1),
    diskId: 'another disk',
    bootId: 'another boot',
    bootCount: 1_000,
    advertise: '',
    dialAttempt: 1,
    metadataAt: 0,
    earlierBoots: [],
    earlierBootEnds: [],
  };
  const tryHello = (change: Partial<typeof hello>) =>
    handshake(encodeHello({ ...hello, ...change }));
  expect(await tryHello({ clusterId: 'another' })).toBe('wrong-cluster');
  const newer = SUPPORTED_VERSIONS.max + 1;
  expect(await tryHello({ versions: { min: newer, max: newer } })).toBe('no-common-version');
  expect(await tryHello({ to: nodeId(3) })).toBe('wrong-node');
  expect(await tryHello({ node: nodeId(9) })).toBe('unknown-node');
  expect(await tryHello({})).toBe('wrong-disk');
});

const residentMiB = async (pid: number): Promise<number> => {
  const status = await readFile(`/proc/${pid}/status`, 'utf8');
  return Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) / 1024;
};

it.skipIf(process.platform !== 'linux')(
  'rejects a declared length of 4 GiB without allocating it',
  async () => {
    const { pid, grpc, peer } = victim();
    const before = await residentMiB(pid);
    for (const [address, path] of [
      [peer, '/rkv.peer.Peer/Append'],
      [peer, '/rkv.peer.Peer/Snapshot'],
      [grpc, '/rkv.v1.Kv/Session'],
    ] as const) {
      const session = http2.connect(`http://${address}`);
      const declare = (): Promise<unknown> => {
        const request = session.request({
          ':method': 'POST',
          ':path': path,
          'content-type': 'application/grpc',
          te: 'trailers',
        });
        const status = new Promise((resolve) => {
          const look = (headers: http2.IncomingHttpHeaders) => {
            if (headers['grpc-status'] !== undefined) resolve(headers['grpc-status']);
          };
          request.on('response', look);
          request.on('trailers', look);
        });
        request.on('error', () => undefined);
        request.resume();
        request.write(Buffer.from([0, 0xff, 0xff, 0xff, 0xff, 1, 2, 3]));
        return status;
      };
      // RESOURCE_EXHAUSTED
      expect(new Set(await Promise.all(Array.from({ length: 8 }, declare)))).toEqual(
        new Set(['8']),
      );
      session.destroy();
    }
    expect((await residentMiB(pid)) - before).toBeLessThan(64);
    const set = await cluster.rkv('set', 'still', 'there');
    expect(set.stdout).toBe('OK\n');
  },
);

it('keeps its files private', async () => {
  const dir = join(cluster.dir, 'node-1');
  const names = await readdir(dir, { recursive: true });
  expect(names).toContain('db/CURRENT');
  for (const name of ['', ...names])
    expect((await stat(join(dir, name))).mode & 0o077, name).toBe(0);
});

function dial(port: string, bytes: string | Buffer): Socket {
  const socket = connect(splitAddress(cluster.nodes[0]!.addresses[port]!));
  onTestFinished(() => void socket.destroy());
  socket.on('error', () => undefined).write(bytes);
  return socket;
}

async function post(path: string, body: string | Buffer) {
  const response = await fetch(`http://${cluster.nodes[0]!.addresses.http}${path}`, {
    method: 'POST',
    body,
  });
  return { status: response.status, text: await response.text() };
}

/** Sends one gRPC message, and returns the status code. */
function grpcStatus(
  session: http2.ClientHttp2Session,
  path: string,
  message: Buffer,
  gzip = false,
) {
  const request = session.request({
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    'grpc-encoding': gzip ? 'gzip' : 'identity',
  });
  const prefix = Buffer.alloc(5, Number(gzip));
  prefix.writeUInt32BE(message.length, 1);
  request.resume().end(Buffer.concat([prefix, message]));
  return new Promise<number>((resolve, reject) => {
    const onHeaders = ({ 'grpc-status': code }: http2.IncomingHttpHeaders) =>
      code && resolve(Number(code));
    request.on('response', onHeaders).on('trailers', onHeaders).on('error', reject);
  });
}

function openSession(address: string): http2.ClientHttp2Session {
  const session = http2.connect(`http://${address}`);
  onTestFinished(() => session.destroy());
  return session;
}

describe('HTTP', () => {
  const preconditionAfter = (headers: number) =>
    `Content-Length: 5\r\n${'a:b\r\n'.repeat(headers)}If-Match: *\r\n`;

  it.each([
    ['both length headers', 400, 'Content-Length: 5\r\nTransfer-Encoding: chunked\r\n'],
    ['two lengths', 400, 'Content-Length: 5\r\nContent-Length: 0\r\n'],
    ['a precondition after 300 headers', 413, preconditionAfter(300)],
    ['a precondition after 3,000 headers', 431, preconditionAfter(3000)],
  ])('rejects %s', async (_, status, headers) => {
    const request = `PUT /v1/kv/smuggled HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n${headers}\r\n0\r\n\r\n`;
    expect(await text(dial('http', request))).toContain(`HTTP/1.1 ${status}`);
    expect((await post('/v1/batch/get', '{"keys":["smuggled"]}')).text).toContain('"found":false');
  });

  it('serves others while hundreds of clients send their headers slowly', async () => {
    const slow = Array.from({ length: 300 }, () => dial('http', 'GET /livez HTTP/1.1\r\nHo'));
    await Promise.all(slow.map((socket) => once(socket, 'connect')));
    expect((await post('/v1/increment/served', '')).status).toBe(200);
  });

  it('limits the depth of JSON, but not brackets in strings', async () => {
    expect((await post('/v1/txn', '['.repeat(100_000))).text).toContain('nested more than');
    const keys = ['\\', `"${'['.repeat(100)}`];
    expect((await post('/v1/batch/get', JSON.stringify({ keys }))).status).toBe(200);
  });

  it.each([
    ['/v1/batch/put', '{"items":[{"key":"a","value":"1"},{"keyBase64":"/w==","valueBase64":""}]}'],
    ['/v1/txn', '{"compare":[{"key":"a","revision":0}],"success":[{"op":"increment","key":"a"}]}'],
  ])('has no internal error for a damaged body of %s', async (path, valid) => {
    expect(await post(path, valid)).toMatchObject({ status: 200 });
    const members = Object.keys(JSON.parse(valid));
    const wrongShapes = fc.dictionary(fc.constantFrom(...members, '__proto__'), fc.jsonValue());
    const bodies = fc.oneof(
      mutationsOf([Buffer.from(valid)]),
      wrongShapes.map((value) => JSON.stringify(value)),
    );
    await fc.assert(fc.property(bodies, async (body) => (await post(path, body)).status !== 500));
  });
});

describe.each([
  ['grpc', '/rkv.v1.Kv/Put'],
  ['peer', '/rkv.peer.Peer/Join'],
] as const)('HTTP/2 on the %s port', (port, path) => {
  const RESOURCE_EXHAUSTED = 8;
  const INTERNAL = 13;
  const FRAME_TYPES = { headers: 1, reset: 3, settings: 4, ping: 6, continuation: 9 };
  const END_HEADERS = 4;
  const GOAWAY_HEADER = Buffer.from([0, 0, 8, 7, 0, 0, 0, 0, 0]);
  /** `POST http://x/` in HPACK. */
  const HEADERS = [0x83, 0x86, 0x84, 0x01, 0x01, 0x78];

  function frame(type: keyof typeof FRAME_TYPES, stream: number, payload: number[], flags = 0) {
    const bytes = Buffer.from([
      0,
      0,
      payload.length,
      FRAME_TYPES[type],
      flags,
      0,
      0,
      0,
      0,
      ...payload,
    ]);
    bytes.writeUInt32BE(stream, 5);
    return bytes;
  }

  it('limits concurrent streams and the size after decompression', async () => {
    const session = openSession(victim()[port]);
    const bomb = gzipSync(Buffer.alloc(32 * 1024 * 1024));
    // The peer port never decompresses, so it sees a malformed request.
    const expected = port === 'peer' ? INTERNAL : RESOURCE_EXHAUSTED;
    expect(await grpcStatus(session, path, bomb, true)).toBe(expected);
    expect(session.remoteSettings.maxConcurrentStreams).toBeLessThanOrEqual(100);
  });

  it.each<[string, (index: number) => Buffer[]]>([
    [
      'stream resets',
      (i) => [
        frame('headers', 2 * i + 1, HEADERS, END_HEADERS),
        frame('reset', 2 * i + 1, [0, 0, 0, 8]),
      ],
    ],
    [
      'CONTINUATION frames',
      (i) => [i === 0 ? frame('headers', 1, HEADERS) : frame('continuation', 1, [])],
    ],
    ['pings', () => [frame('ping', 0, Array(8).fill(0))]],
  ])('stops serving a connection that floods it with %s', async (_, framesAt) => {
    const preface = [Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'), frame('settings', 0, [])];
    const flood = Array.from({ length: 5000 }, (_, i) => framesAt(i)).flat();
    const socket = dial(port, Buffer.concat([...preface, ...flood]));
    const received: Buffer[] = [];
    socket.on('data', (chunk: Buffer) => received.push(chunk));
    const isShutDown = () => socket.closed || Buffer.concat(received).includes(GOAWAY_HEADER);
    await expect.poll(isShutDown, { timeout: 8000 }).toBe(true);
    expect((await post('/v1/increment/served', '')).status).toBe(200);
  });
});

it('survives damaged protobuf and join requests', async () => {
  const put = Buffer.from('\x0a\x03key\x12\x05value');
  for (const [port, path, valid] of [
    ['grpc', '/rkv.v1.Kv/Put', put],
    ['peer', '/rkv.peer.Peer/Join', joinCodec.encode({ kind: 'cluster' })],
  ] as const) {
    const session = openSession(victim()[port]);
    for (const message of await fc.sample(mutationsOf([valid]), { numRuns: 100 }))
      await grpcStatus(session, path, message);
    expect(await grpcStatus(session, path, valid)).toBe(0);
  }
  expect((await sandbox.cluster(cluster.name)).nodes[0]).toMatchObject({ pid: victim().pid });
});

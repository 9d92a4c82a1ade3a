/** The shared secret, on real connections. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { splitAddress } from '../../../src/common/address.js';
import { systemClock } from '../../../src/common/clock.js';
import { PeerAuth } from '../../../src/rpc/transport/peer-auth.js';
import { MAX_PENDING_HANDSHAKES } from '../../../src/rpc/transport/pending-handshakes.js';
import { sendPreJoin } from '../../../src/rpc/transport/pre-join.js';
import type { PeerHello } from '../../../src/rpc/transport/transport.js';
import { groupId, logIndex, replicaId, term } from '../../../src/shard/ids.js';
import { useCertificates } from '../../support/certificates.js';
import { configurePeers, logRecorder, openNode, until, waitUntilConnected } from './harness.js';

const OLD = 'old-secret-'.repeat(3);
const NEW = 'new-secret-'.repeat(3);
const certificates = useCertificates();

function createAuth(secrets: readonly string[], isRequired: boolean) {
  const log = logRecorder();
  const auth = new PeerAuth(secrets, systemClock, log);
  auth.setRequired(isRequired);
  onTestFinished(() => auth.close());
  return { auth, authLog: log };
}

async function open(id: number, secrets: readonly string[], isRequired: boolean) {
  const { auth, authLog } = createAuth(secrets, isRequired);
  const hellos: PeerHello[] = [];
  const joins: unknown[] = [];
  const node = await openNode({
    id,
    over: {
      tls: auth.dialer(),
      terminateTls: auth.terminator,
      checkPeer(hello) {
        hellos.push(hello);
        return null;
      },
      async onPreJoin(request, isUnauthenticated) {
        joins.push(request);
        return { isUnauthenticated };
      },
    },
  });
  onTestFinished(() => node.transport.close());
  return { ...node, auth, authLog, hellos, joins };
}

const join = (address: string, secrets: readonly string[], isRequired: boolean) =>
  sendPreJoin(address, { text: 'private' }, 10_000, createAuth(secrets, isRequired).auth.dialer());

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function dial(address: string): Socket {
  const { host, port } = splitAddress(address);
  const socket = connect({ host, port }).on('error', () => undefined);
  onTestFinished(() => void socket.destroy());
  return socket;
}

test.each([
  ['the same secret', [OLD], [OLD]],
  ['the first step of a rotation', [OLD, NEW], [OLD]],
  ['the second step of a rotation', [OLD, NEW], [NEW]],
])('carries calls, snapshots and joins with %s', async (_, first, second) => {
  const [a, b] = [await open(1, first, true), await open(2, second, true)];
  configurePeers(a, b);
  await waitUntilConnected(a, b);
  expect([...(await a.transport.call(b.id, 1, Buffer.of(7), 10_000))]).toEqual([7]);
  const received: number[] = [];
  b.handler.onSnapshot = () => ({
    chunk: async (bytes) => void received.push(...bytes),
    finish: async () => undefined,
    abort: () => undefined,
  });
  const ids = { group: groupId(1), from: replicaId(1), to: replicaId(2) };
  const position = { term: term(1), index: logIndex(1), indexTerm: term(1) };
  const header = { ...ids, ...position, formatVersion: 1, descriptor: Buffer.of(), dataBytes: 0 };
  async function* chunks() {
    yield Buffer.of(8);
  }
  await a.transport.sendSnapshot(b.id, header, chunks(), () => ({
    chunks: 1,
    records: 0,
    digest: 0,
  }));
  expect(received).toEqual([8]);
  expect(await join(b.transport.address, first, true)).toEqual({ isUnauthenticated: false });
  expect(b.hellos.some((hello) => hello.isUnauthenticated)).toBe(false);
});

test.each([
  ['no secret', [OLD], []],
  ['another secret', [OLD], [NEW]],
  ['any secret, if it has none itself', [], [NEW]],
])('refuses a node with %s, in both directions', async (_, own, other) => {
  const [a, b] = [await open(1, own, true), await open(2, other, false)];
  configurePeers(a, b);
  const namesCause = ({ log, authLog }: typeof a) =>
    JSON.stringify([log.lines, authLog.lines]).includes('peer secret');
  const hasRefused = () =>
    [a, b].every(({ log }) => log.lines.some(({ text }) => text === 'peer refused'));
  await until(hasRefused, 'both refusals');
  expect([a, b].map(namesCause)).toEqual([true, true]);
  await expect(join(a.transport.address, other, false)).rejects.toMatchObject({
    code: 'UNAUTHENTICATED',
    message: expect.stringContaining('--peer-secret-file'),
  });
  expect([a.hellos, b.hellos, a.joins]).toEqual([[], [], []]);
  expect(JSON.stringify([a.log, a.authLog, b.log, b.authLog])).not.toMatch(/(old|new)-secret/);
});

test.each([
  ['no secret', []],
  ['another secret', [NEW]],
])('uses plaintext with a node that has %s, until the secret is required', async (_, other) => {
  const [a, b, bystander] = [
    await open(1, [OLD], false),
    await open(2, other, false),
    await open(3, [OLD], false),
  ];
  configurePeers(a, b, bystander);
  await waitUntilConnected(a, b);
  await waitUntilConnected(a, bystander);
  expect(a.hellos.some((hello) => hello.node === b.id && hello.isUnauthenticated)).toBe(true);
  expect(await join(a.transport.address, other, false)).toEqual({ isUnauthenticated: true });
  a.auth.setRequired(true);
  await until(() => !a.transport.connected(b.id), 'the disconnect');
  await a.transport.call(bystander.id, 1, Buffer.of(), 10_000);
  expect(a.handler.events).not.toContainEqual({ kind: 'down', peer: bystander.id });
});

test('does not take a certificate for the secret', async () => {
  const [cert, key] = ['node.crt', 'node.key'].map((name) => readFileSync(certificates.path(name)));
  let receivedBytes = 0;
  const server = createTlsServer({ cert, key, ALPNProtocols: ['h2'] }, (socket) => {
    socket.on('error', () => undefined).on('data', (data) => (receivedBytes += data.length));
  });
  await expect(join(await listen(server), [OLD], true)).rejects.toMatchObject({
    code: 'UNAUTHENTICATED',
  });
  expect(receivedBytes).toBe(0);
});

test('sends neither the secret nor the request in the clear, and ignores a recording', async () => {
  const node = await open(1, [OLD], true);
  const recorded: Buffer[] = [];
  const recorder = createServer((socket) => {
    socket.on('error', () => undefined).on('data', (data: Buffer) => recorded.push(data));
    socket.pipe(dial(node.transport.address)).pipe(socket);
  });
  await join(await listen(recorder), [OLD], true);
  const recording = Buffer.concat(recorded);
  expect(recording.toString('latin1')).not.toMatch(/old-secret|private/);
  const replay = dial(node.transport.address).resume().end(recording);
  await new Promise((resolve) => replay.once('close', resolve));
  expect(node.joins).toHaveLength(1);
});

test('limits the connections that prove nothing, and still admits a node', async () => {
  const node = await open(1, [OLD], true);
  const idle = Array.from({ length: MAX_PENDING_HANDSHAKES + 1 }, () =>
    dial(node.transport.address).resume(),
  );
  await until(() => idle.some((socket) => socket.destroyed), 'an eviction');
  expect(await join(node.transport.address, [OLD], true)).toEqual({ isUnauthenticated: false });
});

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { expect, it, onTestFinished, vi } from 'vitest';
import { listen } from '../../../src/common/listener.js';
import { silentLogger } from '../../../src/common/logging/logger.js';
import { defaultOptions } from '../../../src/config/options.js';
import { TlsAcceptor } from '../../../src/server/tls/acceptor.js';
import { CertificateStore } from '../../../src/server/tls/certificate-store.js';
import { useCertificates } from '../../support/certificates.js';
import { manualClock } from '../../support/manual-clock.js';

const { nodeOptions } = useCertificates();

async function start(protocol: 'resp' | 'grpc') {
  const shared = { clock: manualClock(0, setImmediate), logger: silentLogger };
  const options = defaultOptions(nodeOptions('node'));
  const certificates = await CertificateStore.open(options, shared.clock, silentLogger);
  const acceptor = new TlsAcceptor({ ...shared, certificates, requires: 'none', maxPending: 1024 });
  const terminate = acceptor.terminator(protocol)((socket) => socket.end('welcome'));
  const accepted: Socket[] = [];
  const listener = await listen('127.0.0.1:0', (socket) => {
    accepted.push(socket);
    terminate(socket);
  });
  onTestFinished(() => {
    listener.close();
    acceptor.closePending();
  });
  const open = (localAddress = '127.0.0.1') => {
    const socket = connect({
      host: '127.0.0.1',
      port: listener.port,
      localAddress,
      allowHalfOpen: true,
    });
    onTestFinished(() => void socket.destroy());
    return socket.on('error', () => undefined);
  };
  const whenRead = (count: number) =>
    vi.waitUntil(() => accepted.filter(({ bytesRead }) => bytesRead > 0).length === count, 10_000);
  return { clock: shared.clock, accepted, open, whenRead };
}

it('starts a limited number of handshakes at once, and is not blocked by stalled ones', async () => {
  const { clock, accepted, open, whenRead } = await start('resp');
  for (let i = 0; i < 40; i++) open().write(Buffer.of(0x16));
  await whenRead(40);
  expect(accepted.filter((socket) => socket.listenerCount('data') > 0)).toHaveLength(8);
  const client = connectTls({ socket: open(), rejectUnauthorized: false });
  await whenRead(41);
  clock.advance(1000);
  expect(String(await once(client, 'data'))).toBe('welcome');
});

// Other systems have only one loopback address.
it.runIf(process.platform === 'linux')('lets hosts take turns in handshakes', async () => {
  const { open, whenRead } = await start('resp');
  const running = Array.from({ length: 32 }, () => open());
  for (const socket of running) socket.write(Buffer.of(0x16));
  await whenRead(32);
  for (let i = 0; i < 10; i++) open().write(Buffer.of(0x16));
  await whenRead(42);
  const client = connectTls({ socket: open('127.0.0.2'), rejectUnauthorized: false });
  await whenRead(43);
  for (const socket of running.slice(0, 2)) socket.destroy();
  expect(String(await once(client, 'data'))).toBe('welcome');
});

it('closes a waiting connection that sends more than a ClientHello', async () => {
  const { accepted, open, whenRead } = await start('resp');
  for (let i = 0; i < 32; i++) open().write(Buffer.of(0x16));
  await whenRead(32);
  open().write(Buffer.alloc(20_000, 0x16));
  await vi.waitUntil(() => accepted[32]?.destroyed, 10_000);
  expect(accepted.filter(({ destroyed }) => destroyed)).toHaveLength(1);
});

it('completes a burst of handshakes without waiting for timers', async () => {
  const { open } = await start('resp');
  const greet = () => once(connectTls({ socket: open(), rejectUnauthorized: false }), 'data');
  const greetings = await Promise.all(Array.from({ length: 100 }, greet));
  expect(new Set(greetings.map(String))).toEqual(new Set(['welcome']));
});

it.each(['resp', 'grpc'] as const)('stops reading from a rejected %s client', async (protocol) => {
  const { accepted, open } = await start(protocol);
  const emptySettings = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]);
  const unknownFrame = Buffer.concat([Buffer.from([0, 4, 0, 99]), Buffer.alloc(5 + 1024)]);
  const client = open();
  client.write(Buffer.concat([Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'), emptySettings]));
  await once(client, 'data');
  client.write(Buffer.alloc(8_000_000, unknownFrame));
  const socket = accepted[0]!;
  await vi.waitUntil(() => socket.bytesRead > 1_000_000, 10_000);
  for (let i = 0; i < 100; i++) await new Promise(setImmediate);
  expect(socket.bytesRead).toBeLessThan(2_000_000);
});

/** Snapshot transfer over gRPC: rate limiting, checksums, ordering and failures. */
import type { ServerDuplexStream } from '@grpc/grpc-js';
import { afterEach, describe, expect, test } from 'vitest';
import { crc32 } from '../../../src/common/checksum.js';
import { systemClock } from '../../../src/common/clock.js';
import { createRateLimiter } from '../../../src/common/rate-limiter.js';
import type { HelloFrame } from '../../../src/rpc/codec/peer-codec.js';
import {
  decodeSnapshotReceiverMessage,
  encodeSnapshotSenderMessage,
  type SnapshotSenderMessage,
} from '../../../src/rpc/codec/peer-codec.js';
import {
  addPeerService,
  bindPeerServer,
  createPeerServer,
} from '../../../src/rpc/transport/channel.js';
import { DEFAULT_TRANSPORT_LIMITS } from '../../../src/rpc/transport/options.js';
import { SnapshotFetch } from '../../../src/rpc/transport/snapshots.js';
import type { SnapshotHeader, SnapshotSink } from '../../../src/rpc/transport/transport.js';
import { groupId, logIndex, nodeId, replicaId, term } from '../../../src/shard/ids.js';
import { manualClock } from '../../support/manual-clock.js';
import { logRecorder, openPair, recorder, until } from './harness.js';

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const end of cleanups.splice(0).reverse()) await end();
});

const HEADER: SnapshotHeader = {
  group: groupId(4),
  from: replicaId(1),
  to: replicaId(2),
  term: term(3),
  index: logIndex(1000),
  indexTerm: term(2),
  formatVersion: 1,
  descriptor: Buffer.from('descriptor'),
  dataBytes: 10,
};

interface Sink extends SnapshotSink {
  readonly sizes: number[];
  outcome: string;
}
function createSink(): Sink {
  const sink: Sink = {
    sizes: [],
    outcome: '',
    async chunk(bytes) {
      sink.sizes.push(bytes.length);
    },
    async finish() {
      sink.outcome = 'installed';
    },
    abort(reason) {
      sink.outcome = reason;
    },
  };
  return sink;
}

async function* createChunks(...sizes: readonly number[]): AsyncGenerator<Uint8Array> {
  for (const size of sizes) yield Buffer.alloc(size, size % 251);
}
const createSummary = (chunks: number) => () => ({
  chunks,
  records: 0,
  digest: 0,
});

describe('between two nodes', () => {
  test('shares the rate limit across concurrent snapshots', async () => {
    const rate = 4 * 1024 * 1024;
    const limits = { ...DEFAULT_TRANSPORT_LIMITS };
    const [a, b] = await openPair({ over: { limits } });
    // A cluster setting changes the limit of a running transport.
    limits.snapshotBytesPerSecond = rate;
    cleanups.push(
      () => a.transport.close(),
      () => b.transport.close(),
    );
    const sinks: Sink[] = [];
    b.handler.onSnapshot = () => {
      const sink = createSink();
      sinks.push(sink);
      return sink;
    };
    const begin = performance.now();
    const sizes = Array(8).fill(100_000);
    const send = () =>
      a.transport.sendSnapshot(b.id, HEADER, createChunks(...sizes), createSummary(8));
    await Promise.all([send(), send()]);
    // The first chunk is sent immediately; the other 15 are throttled.
    const minMs = ((15 * 100_000) / rate) * 1000;
    expect(performance.now() - begin).toBeGreaterThan(minMs * 0.95);
    expect(sinks.map(({ sizes: got, outcome }) => [got.length, outcome])).toEqual([
      [8, 'installed'],
      [8, 'installed'],
    ]);
  });

  test('transfers empty and large chunks', async () => {
    const [a, b] = await openPair();
    cleanups.push(
      () => a.transport.close(),
      () => b.transport.close(),
    );
    const sink = createSink();
    b.handler.onSnapshot = () => sink;
    const sizes = [3_000_000, 1, 0, 9_000_000];
    await a.transport.sendSnapshot(b.id, HEADER, createChunks(...sizes), createSummary(4));
    expect(sink.sizes).toEqual(sizes);
  });

  test('logs each failure once and nothing on success', async () => {
    const [a, b] = await openPair();
    const outcome = () =>
      b.log.lines.flatMap(({ text, fields }) =>
        text.startsWith('snapshot') ? [`${text}: ${fields.reason}`] : [],
      );
    const send = () =>
      a.transport.sendSnapshot(b.id, HEADER, createChunks(3_000_000), createSummary(1));
    const sink = createSink();
    b.handler.onSnapshot = () => sink;
    await send();
    // Refused while the first chunk is in flight.
    b.handler.onSnapshot = () => {
      throw new Error('no room');
    };
    await expect(send()).rejects.toMatchObject({ outcome: 'refused', message: 'no room' });
    b.handler.onSnapshot = () => ({
      ...sink,
      finish: () => Promise.reject(new Error('wrong sum')),
    });
    await expect(send()).rejects.toMatchObject({ outcome: 'refused', message: 'wrong sum' });
    await Promise.all([a.transport.close(), b.transport.close()]);
    expect(outcome()).toEqual(['snapshot refused: no room', 'snapshot refused: wrong sum']);
    expect(sink.outcome).toBe('installed');
  });

  test('times out a stalled receiver and closes the source', async () => {
    const clock = manualClock(undefined, setImmediate);
    const [a, b] = await openPair({ limits: { snapshotStallMs: 50 }, over: { clock } });
    cleanups.push(
      () => a.transport.close(),
      () => b.transport.close(),
    );
    const sink = createSink();
    sink.chunk = () => {
      clock.advance(50);
      return new Promise<void>(() => undefined);
    };
    let closed = false;
    b.handler.onSnapshot = () => sink;
    async function* source(): AsyncGenerator<Uint8Array> {
      try {
        yield Buffer.from('a');
        yield Buffer.from('b');
      } finally {
        closed = true;
      }
    }
    const sent = a.transport.sendSnapshot(b.id, HEADER, source(), createSummary(2));
    await expect(sent).rejects.toMatchObject({ outcome: 'lost' });
    expect(closed).toBe(true);
    await until(() => sink.outcome !== '', 'the abort');
  });

  test('fails as not-sent if the offer is not fetched in time', async () => {
    const clock = manualClock(undefined, setImmediate);
    const [a, b] = await openPair(
      { limits: { handshakeTimeoutMs: 60 }, over: { clock } },
      { limits: { maxSnapshotFetches: 0 } },
    );
    cleanups.push(
      () => a.transport.close(),
      () => b.transport.close(),
    );
    const sent = a.transport.sendSnapshot(b.id, HEADER, createChunks(1), createSummary(1));
    // A round trip lets the offer reach the receiver.
    await a.transport.call(b.id, 1, Buffer.from('x'), 20_000);
    clock.advance(120);
    await expect(sent).rejects.toMatchObject({ name: 'SnapshotError', outcome: 'not-sent' });
  });
});

describe('a sender that violates the protocol', () => {
  const HELLO: HelloFrame = {
    versions: { min: 1, max: 1 },
    clusterId: 'cluster',
    node: nodeId(1),
    to: nodeId(2),
    diskId: 'disk-1',
    bootId: 'boot-1',
    bootCount: 1,
    advertise: '',
    dialAttempt: 0,
    metadataAt: 0,
    earlierBoots: [],
    earlierBootEnds: [],
  };
  const welcome: SnapshotSenderMessage = {
    kind: 'welcome',
    welcome: { kind: 'accepted', hello: HELLO },
  };
  const header: SnapshotSenderMessage = { kind: 'header', header: HEADER };
  const text = Buffer.from('chunk');
  const chunk: SnapshotSenderMessage = { kind: 'chunk', data: text, crc: crc32(text) };
  const finish: SnapshotSenderMessage = {
    kind: 'finish',
    totals: { chunks: 1, records: 0, digest: 0 },
  };

  /** Fetches from a fake sender that replies with `script`, and returns the sink. */
  async function fetched(script: readonly (SnapshotSenderMessage | Buffer)[]): Promise<Sink> {
    const server = createPeerServer(DEFAULT_TRANSPORT_LIMITS);
    cleanups.push(() => server.forceShutdown());
    const none = () => undefined;
    addPeerService(server, {
      control: none,
      append: none,
      call: none,
      snapshot: (call: ServerDuplexStream<Buffer, Buffer>) => {
        call.on('error', none);
        call.once('data', (bytes: Buffer) => {
          expect(decodeSnapshotReceiverMessage(bytes)).toMatchObject({ kind: 'hello', offer: 7 });
          for (const message of script) {
            call.write(Buffer.isBuffer(message) ? message : encodeSnapshotSenderMessage(message));
          }
          call.on('data', none);
        });
      },
    });
    const { port, close } = await bindPeerServer(server, '127.0.0.1:0');
    cleanups.push(close);
    const sink = createSink();
    // Never resolves, so any following message arrives before the ack.
    sink.chunk = () => new Promise<void>(() => undefined);
    const handler = recorder();
    handler.onSnapshot = () => sink;
    await new Promise<void>((done) => {
      const options = {
        limits: { ...DEFAULT_TRANSPORT_LIMITS, handshakeTimeoutMs: 100 },
        clock: systemClock,
        handler,
        logger: logRecorder(),
      };
      new SnapshotFetch(options, {
        from: nodeId(1),
        address: `127.0.0.1:${port}`,
        offerId: 7,
        hello: { ...HELLO, node: nodeId(2), to: nodeId(1) },
        checkHello: (hello) => (hello.bootId === 'boot-1' ? null : 'wrong-node'),
        done: () => done(),
      });
    });
    return sink;
  }

  test.each([
    ['damage', [welcome, header, { ...chunk, crc: 1 }], 'chunk checksum mismatch'],
    ['garbage', [welcome, header, Buffer.from([0xff, 0xff, 0xff])], 'malformed'],
    ['two headers', [welcome, header, header], 'header out of order'],
    [
      'a chunk sent before the ack',
      [welcome, header, chunk, chunk],
      'before the last chunk was acknowledged',
    ],
    [
      'a wrong chunk count',
      [
        welcome,
        header,
        {
          ...finish,
          totals: { chunks: 2, records: 0, digest: 0 },
        },
      ],
      'received 0',
    ],
  ] as const)('%s aborts the sink', async (_, script, outcome) => {
    const sink = await fetched(script);
    expect(sink.outcome).toContain(outcome);
  });

  test.each([
    ['no welcome', [header]],
    ['no header', [welcome, chunk]],
    [
      'another process',
      [{ kind: 'welcome', welcome: { kind: 'accepted', hello: { ...HELLO, bootId: 'x' } } }],
    ],
  ] as const)('%s: does not create a sink', async (_, script) => {
    const sink = await fetched(script as readonly SnapshotSenderMessage[]);
    expect(sink).toMatchObject({ sizes: [], outcome: '' });
  });
});

test('the rate limiter accumulates no credit while idle', async () => {
  let now = 0;
  const waits: number[] = [];
  const limiter = createRateLimiter(() => 1000, {
    ...systemClock,
    monotonic: () => now as never,
    after: (ms, run) => {
      waits.push(ms);
      run();
      return { cancel: () => undefined };
    },
  });
  await limiter.take(500);
  await limiter.take(500);
  await limiter.take(100);
  expect(waits).toEqual([500, 1000]);
  now = 60_000;
  await limiter.take(2000);
  await limiter.take(1);
  expect(waits).toEqual([500, 1000, 2000]);
});

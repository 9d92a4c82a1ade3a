import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { rkv } from '../../../src/rpc/codec/generated/peer.js';
import {
  decodeAppends,
  decodeCalls,
  decodeControl,
  decodeHello,
  encodeAppends,
  encodeCalls,
  encodeControl,
  encodeHello,
  encodeWelcome,
  type HelloFrame,
} from '../../../src/rpc/codec/peer-codec.js';
import { WireError } from '../../../src/rpc/codec/wire.js';
import { groupId, nodeId } from '../../../src/shard/ids.js';
import { anyGroup, anyMessage, anyReplica, anyTerm } from './arbitraries.js';

const HELLO: HelloFrame = {
  versions: { min: 1, max: 3 },
  clusterId: 'c-1',
  node: nodeId(1),
  to: nodeId(2),
  diskId: 'd-1',
  bootId: 'b-1',
  bootCount: 7,
  advertise: '127.0.0.1:7000',
  dialAttempt: 4,
  metadataAt: 31,
  earlierBoots: ['b-0', 'a-9'],
  earlierBootEnds: [2 ** 40, 0],
};
const NODE = fc.integer({ min: 1, max: 65_535 }).map(nodeId);
const TIME = fc.double({ noNaN: true, noDefaultInfinity: true });
const NODE_HEARTBEAT = fc.record({
  node: NODE,
  wallMs: TIME,
  clusterMs: TIME,
  ledGroups: fc.option(
    fc.array(fc.record({ group: anyGroup, term: anyTerm, replica: anyReplica }), { maxLength: 4 }),
  ),
});
/** Plain data: generated classes and Buffers compare by content. */
const plain = (value: unknown): unknown =>
  JSON.parse(JSON.stringify(value, (_, v) => (Object.is(v, -0) ? 0 : v)));

describe('round trips', () => {
  test('every kind of raft message, appends with their bytes', async () => {
    await fc.assert(
      fc.property(fc.array(anyMessage, { maxLength: 6 }), fc.maxSafeNat(), (messages, acked) => {
        const frame = { messages, counted: messages.length > 0, acked };
        const back = decodeAppends(encodeAppends(frame));
        expect(back.kind).toBe('frame');
        expect(plain(back)).toEqual(plain({ kind: 'frame', frame }));
      }),
      { numRuns: 500 },
    );
  });

  test('control envelopes with a node heartbeat and offers', async () => {
    const frames = fc.record({
      messages: fc.array(anyMessage, { maxLength: 3 }),
      heartbeat: fc.option(NODE_HEARTBEAT),
      offers: fc.array(fc.maxSafeNat(), { maxLength: 3 }),
    });
    await fc.assert(
      fc.property(frames, (frame) => {
        const back = decodeControl(encodeControl(frame));
        expect(plain(back)).toEqual(plain({ kind: 'frame', frame }));
      }),
    );
  });

  test('requests and responses', async () => {
    const body = fc.uint8Array({ maxLength: 30 }).map((bytes) => Buffer.from(bytes));
    const frames = fc.record({
      requests: fc.array(fc.record({ id: fc.maxSafeNat(), method: fc.nat(), body })),
      responses: fc.array(fc.record({ id: fc.maxSafeNat(), body })),
    });
    await fc.assert(
      fc.property(frames, (frame) => {
        const back = decodeCalls(encodeCalls(frame));
        expect(plain(back)).toEqual(plain({ kind: 'frame', frame }));
      }),
    );
  });

  test('hello, and welcome in every envelope type', () => {
    expect(decodeHello(encodeHello(HELLO))).toEqual(HELLO);
    const old = { kind: 'refused', reason: 'old-boot', refuser: HELLO } as const;
    expect(decodeControl(encodeWelcome(old))).toEqual({ kind: 'welcome', welcome: old });
    const refused = encodeWelcome({ kind: 'refused', reason: 'wrong-cluster' });
    const accepted = encodeWelcome({ kind: 'accepted', hello: HELLO });
    for (const decode of [decodeControl, decodeAppends, decodeCalls]) {
      expect(decode(refused)).toEqual({
        kind: 'welcome',
        welcome: { kind: 'refused', reason: 'wrong-cluster' },
      });
      expect(decode(accepted)).toEqual({
        kind: 'welcome',
        welcome: { kind: 'accepted', hello: HELLO },
      });
    }
  });
});

describe('validation', () => {
  const over = 2 ** 53;
  const base = { group: 1, from: 1, to: 2, term: 1 };
  const wires: readonly rkv.raft.RaftMessage.$Properties[] = [
    { ...base, term: over, timeoutNow: {} },
    { ...base, from: over, timeoutNow: {} },
    { ...base, to: 0, timeoutNow: {} },
    { ...base, quiesce: { commit: over } },
    { ...base, heartbeat: { commit: 1, round: over } },
    { ...base, append: { prevIndex: over } },
    { ...base, append: { prevIndex: Number.MAX_SAFE_INTEGER, entries: [{ term: 1 }] } },
    { ...base, append: { prevIndex: 1, entries: [{ term: over }] } },
    { ...base, append: { prevIndex: 1, entries: [{ term: 1, kind: 9 as rkv.raft.EntryKind }] } },
    { ...base, appendReply: {} },
    { ...base, appendReply: { match: over } },
    { ...base, readIndexReply: { context: over, index: 1 } },
    { ...base, snapshot: { lastIndex: 1, lastTerm: 1, members: { voters: [0] } } },
    base,
  ];
  test.each(wires.map((wire) => [JSON.stringify(wire), wire] as const))('%s', (_, wire) => {
    const bytes = rkv.peer.AppendEnvelope.encode({ messages: [wire] }).finish();
    expect(() => decodeAppends(bytes)).toThrow(WireError);
  });

  test('rejects a hello with an invalid magic, version range, boot ID or node ID', () => {
    const wire = rkv.peer.Hello.decode(encodeHello(HELLO));
    const altered = (change: rkv.peer.Hello.$Properties): Uint8Array =>
      rkv.peer.Hello.encode({ ...wire, ...change }).finish();
    expect(decodeHello(altered({}))).toEqual(HELLO);
    for (const change of [{ magic: 1 }, { maxVersion: 0 }, { bootId: '' }, { node: 65_536 }]) {
      expect(() => decodeHello(altered(change))).toThrow(WireError);
    }
  });

  test('rejects a node heartbeat with a NaN timestamp', () => {
    const nodeHeartbeat = { node: 1, wallMs: Number.NaN, clusterMs: 0 };
    const bytes = rkv.peer.ControlEnvelope.encode({ heartbeat: nodeHeartbeat }).finish();
    expect(() => decodeControl(bytes)).toThrow(WireError);
  });

  test('preserves the groups that are behind', () => {
    const behindGroups = [groupId(0), groupId(7)];
    const sent = { node: nodeId(2), wallMs: 1, clusterMs: 2, ledGroups: null, behindGroups };
    const frame = { messages: [], heartbeat: sent, offers: [] };
    expect(decodeControl(encodeControl(frame))).toEqual({ kind: 'frame', frame });
  });

  test('preserves the leadership eligibility flag', () => {
    const nodeHeartbeat = { node: nodeId(2), wallMs: 1, clusterMs: 2, ledGroups: null };
    for (const sent of [
      nodeHeartbeat,
      { ...nodeHeartbeat, ineligible: true, slow: true, diskLow: true, spareDiskBytes: 0 } as const,
    ]) {
      const frame = { messages: [], heartbeat: sent, offers: [] };
      expect(decodeControl(encodeControl(frame))).toEqual({ kind: 'frame', frame });
    }
  });

  test('throws only WireError on random input', async () => {
    const garbage = fc.uint8Array({ maxLength: 200 });
    await fc.assert(
      fc.property(garbage, (bytes) => {
        for (const decode of [decodeControl, decodeAppends, decodeCalls, decodeHello]) {
          try {
            decode(bytes);
          } catch (error) {
            expect(error).toBeInstanceOf(WireError);
          }
        }
      }),
      { numRuns: 2000 },
    );
  });

  test('a declared length beyond the message allocates nothing', () => {
    // AppendEnvelope.messages (field 2) declares 2^31 - 1 bytes but has 2.
    const bytes = Buffer.from([0x12, 0xff, 0xff, 0xff, 0xff, 0x07, 1, 2]);
    const before = process.memoryUsage().arrayBuffers;
    expect(() => decodeAppends(bytes)).toThrow(WireError);
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(1024 * 1024);
  });
});

test('copies payloads out of the received buffer', async () => {
  const append = (await fc.sample(anyMessage, { numRuns: 200, seed: 2 })).find(({ payloads }) =>
    payloads.some((bytes) => bytes.length > 4),
  );
  expect(append).toBeDefined();
  const bytes = encodeAppends({ messages: [append!], counted: true, acked: 0 });
  const received = decodeAppends(bytes);
  bytes.fill(0xee);
  expect(received.kind === 'frame' && plain(received.frame.messages[0])).toEqual(plain(append));
});

test('does not copy a payload that makes up most of the received buffer', async () => {
  const sample = (await fc.sample(anyMessage, { numRuns: 200, seed: 2 })).find(
    ({ payloads }) => payloads.length === 2,
  )!;
  const payloads = [Buffer.alloc(100_000, 1), Buffer.alloc(20_000, 2)];
  const bytes = encodeAppends({ messages: [{ ...sample, payloads }], counted: true, acked: 0 });
  const received = decodeAppends(bytes);
  const decoded = received.kind === 'frame' ? received.frame.messages[0]!.payloads : [];
  expect(decoded.map((payload, i) => payloads[i]!.equals(payload))).toEqual([true, true]);
  expect(decoded.map(({ buffer }) => buffer === bytes.buffer)).toEqual([true, false]);
});

test('preserves zero-valued fields', () => {
  const message = { ...BASE_REPLY, result: { ok: true, match: 0 as never } } as const;
  const zeros = { group: groupId(0), message, payloads: [] };
  const bytes = encodeAppends({ messages: [zeros], counted: false, acked: 0 });
  const back = decodeAppends(bytes);
  expect(back.kind === 'frame' && back.frame.messages[0]?.message).toMatchObject({
    kind: 'append-reply',
    result: { ok: true, match: 0 },
  });
});

const BASE_REPLY = {
  kind: 'append-reply',
  from: 1 as never,
  to: 2 as never,
  term: 1 as never,
  round: 0,
} as const;

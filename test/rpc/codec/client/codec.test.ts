/**
 * Checks the client codecs against protobufjs reflection over the .proto files, and fuzzes the
 * decoders.
 */
import * as fc from 'fast-check';
import protobuf from 'protobufjs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  doubleReply,
  errorReply,
  MAX_REPLY_DEPTH,
  NULL_ARRAY,
  type Reply,
} from '../../../../src/api/reply.js';
import type { ReadMode } from '../../../../src/api/request.js';
import type { Topology } from '../../../../src/api/status.js';
import { ERRORS, type ErrorCode, RkvError } from '../../../../src/common/errors.js';
import type { EpochMs } from '../../../../src/common/time.js';
import { ADMIN_METHODS } from '../../../../src/rpc/codec/client/admin.js';
import {
  ClientFrameReader,
  encodeClientFrame,
  type WireRequest,
} from '../../../../src/rpc/codec/client/request.js';
import {
  encodeResponses,
  encodeTopologyFrame,
  type ReplyOrError,
  readServerFrame,
  sizeOfResult,
} from '../../../../src/rpc/codec/client/response.js';
import { WireError } from '../../../../src/rpc/codec/wire.js';

const root = new protobuf.Root();
root.loadSync(['proto/kv.proto', 'proto/admin.proto'], { keepCase: false });
const type = (name: string) => root.lookupType(`rkv.v1.${name}`);

const bytes = (max: number) => fc.uint8Array({ maxLength: max }).map((value) => Buffer.from(value));
const safe = fc.maxSafeNat();
const uint32 = fc.integer({ min: 0, max: 0xffff_ffff });
const readMode: fc.Arbitrary<ReadMode> = fc.oneof(
  fc.constantFrom<ReadMode>({ kind: 'linearizable' }, { kind: 'follower' }, { kind: 'lease' }),
  uint32.map((maxStalenessMs): ReadMode => ({ kind: 'stale', maxStalenessMs })),
);
const request: fc.Arbitrary<WireRequest> = fc
  .record({
    id: safe,
    name: fc.constantFrom('get', 'object|encoding'),
    scope: fc.constantFrom(
      {},
      { buckets: { first: 0, last: 0 } },
      { buckets: { first: 16, last: 255 } },
    ),
    database: uint32,
    args: fc.array(bytes(300), { maxLength: 5 }),
    requestId: fc.option(
      fc.record({ sequence: fc.integer({ min: 1 }), ackWatermark: safe, first: safe }),
    ),
    timeoutMs: uint32,
    read: readMode,
  })
  .map(({ id, name, scope, database, args, requestId, timeoutMs, read }) => ({
    id,
    command: { name, database, args, ...scope },
    sequence: requestId?.sequence ?? 0,
    ackWatermark: requestId?.ackWatermark ?? 0,
    firstAttemptAt: (requestId?.first ?? 0) as EpochMs,
    timeoutMs,
    read,
  }));
const session = fc
  .uint8Array({ minLength: 16, maxLength: 16 })
  .map((value) => Buffer.from(value).toString('latin1'));

const scalar: fc.Arbitrary<Reply> = fc.oneof(
  fc.constantFrom<Reply>(
    null,
    true,
    false,
    '',
    'OK',
    NULL_ARRAY,
    errorReply('OVERFLOW', 'ERR \xff'),
  ),
  fc.maxSafeInteger(),
  fc.integer(),
  fc
    .bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n })
    .filter((value) => !Number.isSafeInteger(Number(value))),
  fc.double().map(doubleReply),
  bytes(300),
);
const items = fc.array(fc.oneof(scalar, fc.array(scalar, { maxLength: 3 })), { maxLength: 5 });
const reply: fc.Arbitrary<Reply> = fc.oneof(
  scalar,
  items,
  fc.record({ kind: fc.constantFrom('set', 'map', 'pairs', 'nested-map'), items }),
);
const error = fc
  .record({
    code: fc.constantFrom(...(Object.keys(ERRORS) as ErrorCode[])),
    message: fc.string({ unit: 'grapheme' }),
    shard: fc.option(uint32),
    leader: fc.option(
      fc.record({ node: fc.integer({ min: 1, max: 65_535 }), address: fc.string() }),
    ),
  })
  .map(({ code, message, shard, leader }) => {
    return new RkvError(code, message, {
      ...(shard === null ? {} : { shard }),
      ...(leader === null ? {} : { leader }),
    });
  });
const result: fc.Arbitrary<ReplyOrError> = fc.oneof(reply, error);

/** Decodes a whole frame, `slice` requests at a time. */
function decodeClientFrame(bytes: Uint8Array, slice = 3) {
  const reader = new ClientFrameReader(bytes);
  const requests: WireRequest[] = [];
  let session = '';
  do {
    const part = reader.next(slice);
    session = part.session;
    requests.push(...part.requests);
  } while (!reader.atEnd);
  return { session, requests };
}

function readResults(frame: Uint8Array): [number, ReplyOrError][] {
  const found: [number, ReplyOrError][] = [];
  readServerFrame(frame, {
    onResponse: (id, value) => void found.push([id, value]),
    onTopology: () => undefined,
    onClusterTime: () => undefined,
  });
  return found;
}

const described = (value: ReplyOrError) =>
  value instanceof RkvError ? [value.code, value.message, value.details] : value;

describe('client frames', () => {
  it('round-trip', async () => {
    await fc.assert(
      fc.property(session, fc.array(request, { maxLength: 8 }), (name, requests) => {
        const frame = decodeClientFrame(encodeClientFrame(name, requests));
        expect(frame).toEqual({ session: name, requests });
      }),
    );
  });

  it('match kv.proto', async () => {
    await fc.assert(
      fc.property(session, fc.array(request, { maxLength: 4 }), (name, requests) => {
        const encoded = encodeClientFrame(name, requests);
        const Frame = type('ClientFrame');
        const theirs = Frame.decode(encoded);
        expect(Buffer.from(Frame.encode(theirs).finish()).equals(encoded)).toBe(true);
        expect(decodeClientFrame(Frame.encode(theirs).finish()).requests).toEqual(requests);
      }),
    );
  });

  it('accept any field order and skip unknown fields', () => {
    // Unknown field 15 (varint), requests before session.
    const Request = type('Request');
    const value = Request.encode(
      Request.create({ id: 7, command: 'get', args: [Buffer.from('k')] }),
    );
    const encoded = value.finish();
    const frame = Buffer.concat([
      Buffer.from([15 << 3, 1, (2 << 3) | 2, encoded.length]),
      encoded,
      Buffer.from([(1 << 3) | 2, 16]),
      Buffer.alloc(16, 's'),
    ]);
    const decoded = decodeClientFrame(frame);
    expect(decoded.session).toBe('s'.repeat(16));
    expect(decoded.requests[0]).toMatchObject({
      id: 7,
      command: { name: 'get', args: [Buffer.from('k')] },
    });
  });

  it('are decoded in slices bounded by count and bytes', async () => {
    const value = {
      ...(await fc.sample(request, { numRuns: 1 }))[0]!,
      command: { name: 'get', database: 0, args: [] },
    };
    const small = new ClientFrameReader(encodeClientFrame('', new Array(10).fill(value)));
    expect(small.next(4).requests).toHaveLength(4);
    expect(small.next(40).requests).toHaveLength(6);
    expect(small.atEnd).toBe(true);
    const wide = { ...value, command: { ...value.command, args: [Buffer.alloc(100_000)] } };
    const large = new ClientFrameReader(encodeClientFrame('', new Array(10).fill(wide)));
    expect(large.next(10).requests).toHaveLength(3);
  });

  it('are decoded in several slices if one request has very many fields', async () => {
    const args = new Array(100_000).fill(Buffer.from('k'));
    const wide = {
      ...(await fc.sample(request, { numRuns: 1 }))[0]!,
      command: { name: 'del', database: 0, args },
    };
    const unknownFields = Buffer.alloc(200_000, Buffer.from([0x78, 0]));
    const frame = encodeClientFrame('s'.repeat(16), [wide]);
    for (const bytes of [frame, Buffer.concat([unknownFields, frame])]) {
      expect(new ClientFrameReader(bytes).next(1).requests).toHaveLength(0);
      const { session, requests } = decodeClientFrame(bytes);
      expect([session, requests[0]?.command.args.length]).toEqual(['s'.repeat(16), args.length]);
    }
  });

  it('throw only WireError on random input', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (garbage) => {
        try {
          decodeClientFrame(garbage);
        } catch (thrown) {
          expect(thrown).toBeInstanceOf(WireError);
        }
      }),
      { numRuns: 2000 },
    );
  });

  it('never yield a partial request when truncated', () => {
    const whole = encodeClientFrame('s'.repeat(16), [
      {
        id: 1,
        command: { name: 'set', database: 0, args: [Buffer.from('key'), Buffer.alloc(200)] },
        sequence: 5,
        ackWatermark: 3,
        firstAttemptAt: 1_700_000_000_000 as EpochMs,
        timeoutMs: 5000,
        read: { kind: 'linearizable' },
      },
    ]);
    for (let length = 0; length < whole.length; length++) {
      try {
        expect(decodeClientFrame(whole.subarray(0, length)).requests).toEqual([]);
      } catch (thrown) {
        expect(thrown).toBeInstanceOf(WireError);
      }
    }
  });

  it.each([
    { first: 5, last: 4 },
    { first: 0, last: 256 },
  ])('reject the bucket range %o', async (buckets) => {
    const command = { name: 'dbsize', database: 0, args: [], buckets };
    const frame = encodeClientFrame('', [
      { ...(await fc.sample(request, { numRuns: 1 }))[0]!, command },
    ]);
    expect(() => decodeClientFrame(frame)).toThrow(WireError);
  });

  it('reject invalid declared lengths', () => {
    const huge = Buffer.from([(2 << 3) | 2, 0xff, 0xff, 0xff, 0xff, 0x0f]);
    expect(() => decodeClientFrame(huge)).toThrow(WireError);
    const overlong = Buffer.concat([Buffer.from([(2 << 3) | 2]), Buffer.alloc(11, 0xff)]);
    expect(() => decodeClientFrame(overlong)).toThrow(WireError);
    expect(() => decodeClientFrame(Buffer.from([(1 << 3) | 2, 3, 1, 2, 3]))).toThrow(WireError);
    expect(() => decodeClientFrame(Buffer.from([(2 << 3) | 3]))).toThrow(WireError);
  });
});

describe('server frames', () => {
  it('round-trip and match kv.proto', async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(safe, result), { maxLength: 6 }), (results) => {
        const frame = encodeResponses(
          results.map(([id, value]) => ({ id, result: value, size: sizeOfResult(value) })),
        );
        const found = readResults(frame).map(([id, value]) => [id, described(value)]);
        expect(found).toEqual(results.map(([id, value]) => [id, described(value)]));
        const Frame = type('ServerFrame');
        const theirs = Buffer.from(Frame.encode(Frame.decode(frame)).finish());
        expect(readResults(theirs).map(([id, value]) => [id, described(value)])).toEqual(found);
      }),
    );
  });

  it('carry the topology', () => {
    const topology: Topology = {
      clusterId: 'c',
      version: 2 ** 40,
      nodes: [
        { id: 1, grpc: '127.0.0.1:7410' },
        { id: 2, grpc: null },
      ],
      shards: [
        { id: 1, firstBucket: 0, lastBucket: 63, rangeEpoch: 1, leader: 1 },
        { id: 2, firstBucket: 64, lastBucket: 255, rangeEpoch: 9, leader: null },
      ],
    };
    const frame = encodeTopologyFrame(topology, 1_700_000_000_000);
    const found: unknown[] = [];
    readServerFrame(frame, {
      onResponse: () => undefined,
      onTopology: (value) => void found.push(value),
      onClusterTime: (now) => void found.push(now),
    });
    expect(found).toEqual([topology, 1_700_000_000_000]);
    const theirs = type('ServerFrame').toObject(type('ServerFrame').decode(frame), {
      longs: Number,
    });
    expect(theirs).toMatchObject({ topology: { clusterId: 'c', nodes: [{ id: 1 }, { id: 2 }] } });
  });

  it('do not move a value once per level of nesting', () => {
    let nested: Reply = Buffer.alloc(100_000);
    for (let i = 0; i < 100; i++) nested = [nested];
    const copyWithin = vi.spyOn(Object.getPrototypeOf(Uint8Array.prototype), 'copyWithin');
    onTestFinished(() => copyWithin.mockRestore());
    encodeResponses([{ id: 1, result: nested, size: sizeOfResult(nested) }]);
    expect(copyWithin.mock.calls.length).toBeLessThan(5);
  });

  it('throw only WireError on random input, and reject deep nesting', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (garbage) => {
        try {
          readResults(garbage);
        } catch (thrown) {
          expect(thrown).toBeInstanceOf(WireError);
        }
      }),
      { numRuns: 2000 },
    );
    let nested: Reply = null;
    for (let i = 0; i <= MAX_REPLY_DEPTH; i++) nested = [nested];
    const frame = encodeResponses([{ id: 1, result: nested, size: sizeOfResult(nested) }]);
    expect(() => readResults(frame)).toThrow(WireError);
  });

  it('map an unknown error code to INTERNAL', () => {
    const Frame = type('ServerFrame');
    const message = Frame.create({
      responses: [{ id: 1, error: { code: 'BRAND_NEW', message: 'm' } }],
    });
    const [[, found]] = readResults(Frame.encode(message).finish()) as [[number, RkvError]];
    expect([found.code, found.message]).toEqual(['INTERNAL', 'BRAND_NEW: m']);
  });
});

describe('admin messages', () => {
  it('round-trip and match admin.proto', () => {
    const calls = ADMIN_METHODS;
    const transfer = { shard: 4, toNode: 2, timeoutMs: 5000 };
    expect(
      calls.transferLeader.request.decode(calls.transferLeader.request.encode(transfer)),
    ).toEqual(transfer);
    const theirs = type('TransferLeaderRequest').decode(
      calls.transferLeader.request.encode(transfer),
    );
    expect(theirs.toJSON()).toEqual(transfer);
    for (const shards of [[], [1], [1, 200, 70_000]]) {
      const encoded = calls.probe.response.encode(shards);
      expect(calls.probe.response.decode(encoded)).toEqual(shards);
      expect(
        type('ProbeReply').toObject(type('ProbeReply').decode(encoded), { arrays: true }),
      ).toEqual({ shards });
    }
    for (const value of [null, Buffer.alloc(0), Buffer.from('v')]) {
      const encoded = calls.localRead.response.encode({ value });
      expect(calls.localRead.response.decode(encoded)).toEqual({ value });
    }
    const read = { database: 3, key: Buffer.from('k') };
    expect(calls.localRead.request.decode(calls.localRead.request.encode(read))).toEqual(read);
    const watch = { job: 12, timeoutMs: 250 };
    const encodedWatch = calls.watchJob.request.encode(watch);
    expect(calls.watchJob.request.decode(encodedWatch)).toEqual(watch);
    expect(type('JobRequest').decode(encodedWatch).toJSON()).toEqual(watch);
    expect(() => calls.status.request.decode(Buffer.from([8]))).toThrow(WireError);
  });
});

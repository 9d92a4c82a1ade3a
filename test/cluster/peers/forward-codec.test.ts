import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { LINEARIZABLE } from '../../../src/api/request.js';
import {
  decodeForward,
  decodeForwardResponse,
  encodeForward,
  encodeForwardResponse,
} from '../../../src/cluster/peers/forward-codec.js';
import { MalformedRecord } from '../../../src/common/byte-codec.js';
import { RkvError } from '../../../src/common/errors.js';
import { epochMs } from '../../../src/common/time.js';
import { UnknownEntryError } from '../../../src/kv/entry/errors.js';
import { encodeReply } from '../../../src/kv/entry/reply.js';
import type { ShardWork } from '../../../src/kv/operation.js';
import {
  batchRequest,
  commandRequest,
  groupRequest,
  onceRequest,
} from '../../../src/kv/request.js';
import type { ForwardRequest, RouteResult } from '../../../src/kv/routing.js';
import { groupId } from '../../../src/shard/ids.js';

/** A write to group 0 without a timeout, request ID or waiting time. */
const WRITE_HEADER = [1, 0, 0, 0, 0];
const OPERATION_TAG = 3;

const bytes = fc.uint8Array({ maxLength: 40 }).map((value) => Buffer.from(value));
const natural = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER });
const database = fc.nat(255);
const buckets = fc.record({ first: fc.nat(255), last: fc.nat(255) });
const command = fc
  .oneof(
    fc.record({
      name: fc.constantFrom('del', 'mget'),
      database,
      args: fc.array(bytes, { minLength: 1, maxLength: 5 }),
    }),
    fc.record({ name: fc.constant('dbsize'), database, args: fc.constant([]), buckets }),
  )
  .map((command) => commandRequest(command));
const member = fc.oneof(
  command,
  fc.tuple(bytes, command).map((args) => onceRequest(...args)),
);
const watched = fc.array(fc.record({ database, key: bytes, revision: fc.maxSafeInteger() }));
const SOURCES = [Buffer.from('return 1'), Buffer.from('return 2')];
const script = fc
  .constantFrom(...SOURCES)
  .map((source) => commandRequest({ name: 'eval', database: 0, args: [source, Buffer.from('0')] }));
const request = fc.oneof(
  member,
  script,
  fc.tuple(fc.array(member), fc.record({ watched })).map((args) => batchRequest(...args)),
);
const scriptIdentity = fc.record({ user: fc.string(), permissions: fc.option(bytes) });
const work: fc.Arbitrary<ShardWork> = fc.oneof(
  request,
  fc.array(request).map(groupRequest),
  fc.tuple(request, scriptIdentity).map(([each, scriptIdentity]) => ({ ...each, scriptIdentity })),
  fc.record({
    kind: fc.constant('restore-load'),
    restoreId: natural,
    items: fc.array(fc.record({ bucket: database, chunk: bytes })),
  }),
);
const group = fc.integer({ min: 0, max: 1000 }).map(groupId);
const forward: fc.Arbitrary<ForwardRequest> = fc.oneof(
  fc.record({
    kind: fc.constant('read' as const),
    group,
    work,
    mode: fc.oneof(
      fc.constant(LINEARIZABLE),
      fc.constant({ kind: 'lease' as const }),
      fc.record({ kind: fc.constant('stale' as const), maxStalenessMs: natural }),
    ),
  }),
  fc.record({
    kind: fc.constant('write' as const),
    group,
    work,
    requestId: fc.option(
      fc.record({
        session: fc
          .uint8Array({ minLength: 16, maxLength: 16 })
          .map((id) => Buffer.from(id).toString('latin1')),
        sequence: natural,
        ackWatermark: natural,
        firstAttemptAt: natural.map(epochMs),
      }),
    ),
  }),
);

const relayed = forward.map(
  (request): ForwardRequest => (request.kind === 'write' ? { ...request, relay: true } : request),
);

describe('forward codec', () => {
  it('round-trips requests', async () => {
    await fc.assert(
      fc.property(
        fc.oneof(forward, relayed),
        fc.integer({ min: 0, max: 100_000 }),
        (sent, timeoutMs) => {
          expect(decodeForward(encodeForward(sent, timeoutMs))).toEqual({
            forward: sent,
            timeoutMs,
          });
        },
      ),
    );
  });

  it('round-trips responses', () => {
    const responses: RouteResult[] = [
      { kind: 'reply', reply: Buffer.from('v') },
      {
        kind: 'reply',
        memberResults: [
          [1],
          {
            reply: 2,
            keyReport: { scriptReads: null, writes: [[Buffer.from('k'), 3]], revision: 4 },
          },
        ],
      },
      { kind: 'reply', reply: 1, messages: [['shard', Buffer.from('c'), Buffer.from('m')]] },
      { kind: 'completed', result: { logTime: 1, grant: null } },
      { kind: 'refused', code: 'OVERLOADED' },
      { kind: 'refused', code: 'OVERLOADED', message: 'the table is full' },
      { kind: 'not-leader' },
      { kind: 'outcome-unknown' },
      { kind: 'moved' },
      { kind: 'late' },
      { kind: 'unreachable' },
    ];
    for (const response of responses)
      for (const times of [undefined, [0, 1.5, 60_000]])
        expect(decodeForwardResponse(encodeForwardResponse(response, times))).toEqual({
          result: response,
          times,
        });
  });

  it('reports an operation that is not an object as corrupt', () => {
    expect(() => decodeForward(Uint8Array.of(...WRITE_HEADER, OPERATION_TAG, 0))).toThrow(
      MalformedRecord,
    );
  });

  it('reports a response whose key report is not an array as corrupt', () => {
    const result = { reply: null, keyReport: { scriptReads: [], writes: [], revision: 1 } };
    const encoded = encodeForwardResponse({ kind: 'reply', ...result } as RouteResult);
    // Keeps the response kind, the result tag, the reply and the messages.
    const malformed = Buffer.concat([encoded.subarray(0, 4), encodeReply(7).subarray(1)]);
    expect(() => decodeForwardResponse(malformed)).toThrow(MalformedRecord);
  });

  it.each([
    ['request', decodeForward, []],
    ['operation', decodeForward, [...WRITE_HEADER, OPERATION_TAG]],
    ['response', decodeForwardResponse, []],
  ])('throws only decoding errors on a random %s', async (_, decode, header) => {
    // Small bytes are often valid tags and lengths, so that decoding gets further.
    const garbage = fc.oneof(
      fc.uint8Array({ maxLength: 60 }),
      fc.uint8Array({ maxLength: 60, max: 25 }),
    );
    await fc.assert(
      fc.property(garbage, (body) => {
        try {
          decode(Uint8Array.of(...header, ...body));
        } catch (error) {
          // Only requests have IDs, which may be out of range.
          if (error instanceof RangeError && decode === decodeForward) return;
          if (!(error instanceof RkvError || error instanceof UnknownEntryError)) throw error;
        }
      }),
    );
  });
});

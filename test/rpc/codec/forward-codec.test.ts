import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { RkvError } from '../../../src/common/errors.js';
import type { ForwardRequest, RouteResult } from '../../../src/common/forward.js';
import { epoch, epochMs, groupId, revision } from '../../../src/common/ids.js';
import { LINEARIZABLE } from '../../../src/common/request.js';
import { ByteReader } from '../../../src/rpc/codec/entry/reader.js';
import { encodeReply, readReply } from '../../../src/rpc/codec/entry/reply.js';
import {
  decodeForward,
  decodeForwardResponse,
  encodeForward,
  encodeForwardResponse,
} from '../../../src/rpc/codec/forward-codec.js';

const bytes = fc.uint8Array({ maxLength: 40 }).map((value) => Buffer.from(value));
const natural = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER });
const command = fc.record({
  code: fc.integer({ min: 1, max: 500 }),
  database: fc.integer({ min: 0, max: 255 }),
  args: fc.array(bytes, { maxLength: 5 }),
});
const group = fc.integer({ min: 0, max: 1000 }).map(groupId);
const forward: fc.Arbitrary<ForwardRequest> = fc.oneof(
  fc.record({
    kind: fc.constant('read' as const),
    group,
    command,
    mode: fc.oneof(
      fc.constant(LINEARIZABLE),
      fc.constant({ kind: 'lease' as const }),
      fc.record({ kind: fc.constant('stale' as const), maxStalenessMs: natural }),
    ),
  }),
  fc.record({
    kind: fc.constant('write' as const),
    group,
    write: fc.record({
      command,
      requestId: fc.record({
        session: fc
          .uint8Array({ minLength: 16, maxLength: 16 })
          .map((id) => Buffer.from(id).toString('latin1')),
        sequence: natural,
        ackWatermark: natural,
        firstAttemptAt: natural.map(epochMs),
      }),
      rangeEpoch: natural.map(epoch),
    }),
  }),
);

const relayed = forward.map(
  (request): ForwardRequest => (request.kind === 'write' ? { ...request, relay: true } : request),
);

describe('forward codec', () => {
  it('round-trips requests', () => {
    fc.assert(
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
      { kind: 'reply', reply: { kind: 'bytes', bytes: Buffer.from('v') } },
      { kind: 'refused', code: 'OVERLOADED' },
      { kind: 'not-leader' },
      { kind: 'dropped' },
      { kind: 'moved' },
      { kind: 'late' },
      { kind: 'unreachable' },
    ];
    for (const response of responses)
      expect(decodeForwardResponse(encodeForwardResponse(response))).toEqual(response);
  });

  it('encodes the types of page items as an optional suffix', () => {
    const item = { value: Buffer.from(''), revision: revision(3), expiresAt: null };
    const keys = [
      { ...item, key: Buffer.from('a') },
      { ...item, key: Buffer.from('b'), type: 'hash' },
      { ...item, key: Buffer.from('c'), type: 'list' },
    ];
    const page = { kind: 'page' as const, items: keys, next: Buffer.from('c') };
    const response: RouteResult = { kind: 'reply', reply: page };
    const body = encodeForwardResponse(response);
    expect(decodeForwardResponse(body)).toEqual(response);

    const untyped = { ...page, items: keys.map(({ key }) => ({ ...item, key })) };
    // The reply itself carries no types.
    expect(readReply(new ByteReader(body.subarray(1)))).toEqual(untyped);
    // A page of strings has no suffix.
    const withoutSuffix = Buffer.concat([body.subarray(0, 1), encodeReply(untyped).subarray(1)]);
    expect(decodeForwardResponse(withoutSuffix)).toEqual({ kind: 'reply', reply: untyped });
    expect(encodeForwardResponse({ kind: 'reply', reply: untyped })).toEqual(withoutSuffix);
    // An item index beyond the page.
    const wrong = Buffer.concat([withoutSuffix, Buffer.from([1, 3, 4]), Buffer.from('hash')]);
    expect(() => decodeForwardResponse(wrong)).toThrow(RkvError);
  });

  it('throws only decoding errors on random input', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), (garbage) => {
        try {
          decodeForward(garbage);
        } catch (error) {
          expect(error instanceof RkvError || error instanceof RangeError).toBe(true);
        }
      }),
    );
  });
});

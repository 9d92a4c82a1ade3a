import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { rkv } from '../../../src/rpc/codec/generated/peer.js';
import type { HelloFrame } from '../../../src/rpc/codec/peer-codec.js';
import {
  decodeSnapshotReceiverMessage,
  decodeSnapshotSenderMessage,
  encodeSnapshotReceiverMessage,
  encodeSnapshotSenderMessage,
  type SnapshotReceiverMessage,
  type SnapshotSenderMessage,
} from '../../../src/rpc/codec/peer-codec.js';
import { WireError } from '../../../src/rpc/codec/wire.js';
import { nodeId } from '../../../src/shard/ids.js';
import { anyGroup, anyIndex, anyReplica, anyTerm } from './arbitraries.js';

const HELLO: HelloFrame = {
  versions: { min: 1, max: 1 },
  clusterId: 'c',
  node: nodeId(1),
  to: nodeId(2),
  diskId: 'd',
  bootId: 'b',
  bootCount: 1,
  advertise: 'x:1',
  dialAttempt: 0,
  metadataAt: 0,
  earlierBoots: [],
  earlierBootEnds: [],
};
const literal = <K extends string>(kind: K) => fc.constant(kind);
const text = fc.string({ minLength: 1, maxLength: 20 });
const bytes = fc.uint8Array({ maxLength: 40 }).map((array) => Buffer.from(array));
const uint32 = fc.integer({ min: 0, max: 0xffff_ffff });
const safe = fc.maxSafeNat();

const anyUp: fc.Arbitrary<SnapshotReceiverMessage> = fc.oneof(
  fc.record({ kind: literal('hello'), hello: fc.constant(HELLO), offer: safe }),
  fc.record({ kind: literal('acked'), chunks: fc.integer({ min: 1 }) }),
  fc.record({ kind: literal('installed') }),
  fc.record({ kind: literal('refused'), reason: text }),
);
const anyDown: fc.Arbitrary<SnapshotSenderMessage> = fc.oneof(
  fc.record({
    kind: literal('welcome'),
    welcome: fc.oneof(
      fc.constant({ kind: 'accepted' as const, hello: HELLO }),
      fc.record({ kind: literal('refused'), reason: text }),
    ),
  }),
  fc.record({
    kind: literal('header'),
    header: fc.record({
      group: anyGroup,
      from: anyReplica,
      to: anyReplica,
      term: anyTerm,
      index: anyIndex,
      indexTerm: anyTerm,
      formatVersion: uint32,
      descriptor: bytes,
      dataBytes: safe,
      compressionRatio: fc.constantFrom(0.3, 1),
    }),
  }),
  fc.record({ kind: literal('chunk'), data: bytes, crc: uint32 }),
  fc.record({
    kind: literal('finish'),
    totals: fc.record({ chunks: safe, records: safe, digest: safe }),
  }),
  fc.record({ kind: literal('abort'), reason: text }),
);

test('round-trips snapshot stream messages', async () => {
  await fc.assert(
    fc.property(anyUp, (message) => {
      expect(decodeSnapshotReceiverMessage(encodeSnapshotReceiverMessage(message))).toEqual(
        message,
      );
    }),
  );
  await fc.assert(
    fc.property(anyDown, (message) => {
      expect(decodeSnapshotSenderMessage(encodeSnapshotSenderMessage(message))).toEqual(message);
    }),
  );
});

test('random bytes, empty messages and numbers beyond 2^53 are refused', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 100 }), (garbage) => {
      for (const decode of [decodeSnapshotReceiverMessage, decodeSnapshotSenderMessage]) {
        try {
          decode(garbage);
        } catch (error) {
          expect(error).toBeInstanceOf(WireError);
        }
      }
    }),
    { numRuns: 1000 },
  );
  const nothing = new Uint8Array(0);
  expect(() => decodeSnapshotReceiverMessage(nothing)).toThrow(WireError);
  expect(() => decodeSnapshotSenderMessage(nothing)).toThrow(WireError);
  const digest = rkv.peer.SnapshotSenderMessage.encode({ finish: { digest: 2 ** 53 } }).finish();
  expect(() => decodeSnapshotSenderMessage(digest)).toThrow(WireError);
  const acked = rkv.peer.SnapshotReceiverMessage.encode({ acked: 2 ** 53 }).finish();
  expect(() => decodeSnapshotReceiverMessage(acked)).toThrow(WireError);
});

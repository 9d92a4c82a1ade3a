import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { rkv } from '../../../src/rpc/codec/generated/peer.js';
import { decodeAppends, encodeAppends } from '../../../src/rpc/codec/peer-codec.js';
import { messageFrom, messageProperties } from '../../../src/rpc/codec/raft-codec.js';
import { WireError } from '../../../src/rpc/codec/wire.js';
import { anyMessage } from './arbitraries.js';

const { RaftMessage } = rkv.raft;

const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

test('round-trips every message, and skips unknown fields', async () => {
  const unknown = Buffer.from([0xf8, 0x01, 0x05, 0xf2, 0x01, 0x02, 0x01, 0x02]);
  await fc.assert(
    fc.property(anyMessage, (message) => {
      const bytes = RaftMessage.encode(messageProperties(message)).finish();
      const wire = RaftMessage.decode(Buffer.concat([unknown, bytes, unknown]));
      expect(plain(messageFrom(wire))).toEqual(plain(message));
    }),
    { numRuns: 1000 },
  );
});

test('throws only WireError on truncated input', async () => {
  await fc.assert(
    fc.property(anyMessage, fc.nat(), (message, seed) => {
      const bytes = encodeAppends({ messages: [message], counted: true, acked: 3 });
      const truncated = bytes.subarray(0, seed % bytes.length);
      try {
        decodeAppends(truncated);
      } catch (error) {
        expect(error).toBeInstanceOf(WireError);
      }
    }),
  );
});

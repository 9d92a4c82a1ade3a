import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { rkv } from '../../../src/rpc/codec/generated/peer.js';
import { decodeAppends, encodeAppends } from '../../../src/rpc/codec/peer-codec.js';
import { ProtoReader } from '../../../src/rpc/codec/proto/reader.js';
import { ProtoWriter, sizeOfVarint } from '../../../src/rpc/codec/proto/writer.js';
import { readMessage } from '../../../src/rpc/codec/raft-decode.js';
import {
  type GroupMessage,
  sizeOfMessage,
  writeMessage,
} from '../../../src/rpc/codec/raft-encode.js';
import { WireError } from '../../../src/rpc/codec/wire.js';
import { anyMessage } from './arbitraries.js';
import { toGeneratedMessage } from './reference-encoder.js';

const { RaftMessage } = rkv.raft;

const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

function written(message: GroupMessage): Buffer {
  const out = new ProtoWriter(sizeOfMessage(message));
  writeMessage(out, message);
  return out.finish();
}

function readBack(bytes: Uint8Array): GroupMessage {
  const framed = new ProtoWriter(sizeOfVarint(bytes.length) + bytes.length);
  framed.varint(bytes.length);
  for (const byte of bytes) framed.tag(byte);
  return readMessage(new ProtoReader(framed.finish()));
}

describe('hand-written Raft codec', () => {
  test('interoperates with the generated codec', () => {
    fc.assert(
      fc.property(anyMessage, (message) => {
        const generated = RaftMessage.encode(toGeneratedMessage(message)).finish();
        const handWritten = written(message);
        const reencoded = RaftMessage.encode(RaftMessage.decode(handWritten)).finish();
        expect(plain(readBack(reencoded))).toEqual(plain(message));
        expect(plain(readBack(generated))).toEqual(plain(message));
        expect(plain(readBack(handWritten))).toEqual(plain(message));
      }),
      { numRuns: 1000 },
    );
  });

  test('accepts unknown fields and any field order', () => {
    fc.assert(
      fc.property(anyMessage, (message) => {
        const handWritten = written(message);
        const unknown = Buffer.from([0xf8, 0x01, 0x05, 0xf2, 0x01, 0x02, 0x01, 0x02]);
        expect(plain(readBack(Buffer.concat([unknown, handWritten, unknown])))).toEqual(
          plain(message),
        );
        const head = RaftMessage.encode({
          group: message.group,
          from: message.message.from,
          to: message.message.to,
          term: message.message.term,
        }).finish();
        const body = RaftMessage.encode({
          ...toGeneratedMessage(message),
          group: null,
          from: null,
          to: null,
          term: null,
        }).finish();
        expect(plain(readBack(Buffer.concat([body, head])))).toEqual(plain(message));
      }),
    );
  });

  test('throws only WireError on truncated input', () => {
    fc.assert(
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
});

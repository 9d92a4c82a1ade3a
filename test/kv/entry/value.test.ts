import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { doubleReply, MAX_REPLY_DEPTH, type Reply } from '../../../src/api/reply.js';
import { ByteReader, ByteWriter } from '../../../src/common/byte-codec.js';
import { readValue, writeValue } from '../../../src/kv/entry/value.js';

function encode(value: unknown): Buffer {
  const writer = new ByteWriter();
  writeValue(writer, value);
  return writer.finish();
}

const roundTrip = (value: unknown): unknown => readValue(new ByteReader(encode(value)));

it('round-trips plain data', async () => {
  const scalar = fc.oneof(
    fc.constant(null),
    fc.boolean(),
    fc.double(),
    fc.maxSafeInteger(),
    fc.string(),
    fc.uint8Array().map((bytes) => Buffer.from(bytes)),
  );
  const objectOf = (field: fc.Arbitrary<unknown>) =>
    fc.dictionary(fc.constantFrom('a', 'b', 'kind'), field, { noNullPrototype: true });
  const value = objectOf(fc.oneof(scalar, fc.array(objectOf(fc.oneof(scalar, objectOf(scalar))))));
  await fc.assert(fc.property(value, (sent) => void expect(roundTrip(sent)).toEqual(sent)));
});

it('writes field names once per message', () => {
  const items = Array.from({ length: 1000 }, () => ({ aLongFieldName: null }));
  expect(encode(items).length).toBeLessThan(3100);
});

it('carries the deepest allowed reply in a commit, with its messages', () => {
  let reply: Reply = doubleReply(1.5);
  for (let depth = 0; depth < MAX_REPLY_DEPTH; depth++) reply = [reply];
  const messages = [['channel', Buffer.from('c'), Buffer.from('m')]];
  for (const result of [{ reply }, { reply, messages }])
    expect(roundTrip({ kind: 'commit', result })).toEqual({ kind: 'commit', result });
});

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { ReplyPacker, unpackChunk } from '../../src/api/packed-reply.js';
import { doubleReply, pairsReply, type Reply } from '../../src/api/reply.js';
import { type Protocol, ReplyWriter } from '../../src/redis/codec/reply-writer.js';
import { writeReply } from '../../src/redis/results.js';

function encode(reply: Reply, protocol: Protocol): string {
  const out = new ReplyWriter(protocol);
  writeReply(reply, out);
  return Buffer.concat(out.take()).toString('latin1');
}

it('encodes and unpacks members with any scores like an ordinary reply', async () => {
  const score = fc.oneof(
    fc.double({ noNaN: true }),
    fc.maxSafeInteger(),
    fc.constantFrom(1e8 - 1, 1e8, 1e9 + 7, 1e15, 2 ** 53 - 1, 2 ** 53),
  );
  const member = fc.uint8Array({ maxLength: 100, size: 'max' }).map((bytes) => Buffer.from(bytes));
  const property = fc.property(fc.array(fc.tuple(member, score)), (entries) => {
    const out = new ReplyPacker();
    for (const [bytes, value] of entries) {
      out.bulk(bytes);
      out.score(value);
    }
    const packed = out.take('pairs');
    const items = entries.flatMap(([bytes, value]) => [bytes, doubleReply(value)]);
    for (const protocol of [2, 3] as const)
      expect(encode(packed, protocol)).toBe(encode(pairsReply(items), protocol));
    const unpacked: Reply[] = [];
    for (const chunk of packed.chunks) unpackChunk('pairs', chunk, unpacked);
    expect(unpacked).toEqual(items);
  });
  await fc.assert(property, { numRuns: 50 });
});

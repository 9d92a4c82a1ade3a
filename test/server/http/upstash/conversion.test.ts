import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { ReplyWriter } from '../../../../src/redis/codec/reply-writer.js';
import { RESP_SPECS } from '../../../../src/redis/commands/table.js';
import { needsOwnConnection } from '../../../../src/redis/gateway.js';
import { CommandRegistry } from '../../../../src/redis/registry.js';
import { writeReply } from '../../../../src/redis/results.js';
import { CommandList, encodeCommand } from '../../../../src/server/http/upstash/commands.js';
import { EventFormatter } from '../../../../src/server/http/upstash/events.js';
import { type Encoding, ResultFormatter } from '../../../../src/server/http/upstash/results.js';

type Value = null | number | Buffer | Value[];

const text = fc.string({ unit: 'binary' });
const { value } = fc.letrec<{ value: Value }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.option(fc.integer()),
    text.map((string) => Buffer.from(string)),
    fc.uint8Array().map((bytes) => Buffer.from(bytes)),
    fc.array(tie('value'), { maxLength: 4 }),
  ),
}));
const chunkBytes = fc.integer({ min: 1, max: 40 });

function* encodeInChunks(replies: Value[], size: number): Generator<Buffer> {
  const out = new ReplyWriter();
  for (const reply of replies) writeReply(reply, out);
  const bytes = Buffer.concat(out.take());
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

function toJson(reply: Value, encoding: Encoding): unknown {
  if (Array.isArray(reply)) return reply.map((item) => toJson(item, encoding));
  return Buffer.isBuffer(reply) ? reply.toString(encoding) : reply;
}

it.each(['utf8', 'base64'] as const)(
  'formats %s results, wherever the replies are cut',
  async (encoding) => {
    const outcomes = fc.array(fc.option(value, { nil: undefined }));
    await fc.assert(
      fc.property(outcomes, chunkBytes, (replies, size) => {
        const refusals = new Map(
          replies.flatMap((reply, i) => (reply === undefined ? [[i, 'ERR no'] as const] : [])),
        );
        const results = new ResultFormatter(
          'pipeline',
          { count: replies.length, refusals },
          encoding,
        );
        for (const chunk of encodeInChunks(
          replies.filter((reply) => reply !== undefined),
          size,
        )) {
          expect(results.isDone).toBe(false);
          results.push(chunk);
        }
        expect(results.isDone).toBe(true);
        expect(JSON.parse(results.take())).toEqual(
          replies.map((reply) =>
            reply === undefined ? { error: 'ERR no' } : { result: toJson(reply, encoding) },
          ),
        );
      }),
    );
  },
);

it('formats each message as one line, wherever it is cut', async () => {
  await fc.assert(
    fc.property(fc.array(text, { maxLength: 3 }), chunkBytes, (lines, size) => {
      const payload = lines.join('\n');
      const message = ['message', 'news', payload].map((item) => Buffer.from(item));
      const events = new EventFormatter();
      const pieces = [...encodeInChunks([message, message], size)].flatMap((chunk) => [
        ...events.format(chunk),
      ]);
      const shown = /[\r\n]/.test(payload) ? JSON.stringify(payload) : payload;
      expect(pieces.join('')).toBe(`data: message,news,${shown}\n\n`.repeat(2));
    }),
  );
});

it('encodes short and long commands in order, and reserves their memory', async () => {
  const token = fc.oneof(
    text,
    text.map((string) => string.repeat(1000)),
    fc.integer(),
    fc.boolean(),
  );
  await fc.assert(
    fc.property(fc.array(fc.array(token, { minLength: 1 })), (commands) => {
      let reserved = 0;
      const checks = { needsOwnConnection: () => false, checkSize: () => null };
      const list = new CommandList(checks, (bytes) => {
        reserved += bytes;
      });
      Array.from(list.addJson(Buffer.from(JSON.stringify(commands)), true));
      const expected = Buffer.concat(
        commands.flatMap((tokens) => encodeCommand(tokens.map((item) => Buffer.from(`${item}`)))),
      );
      expect(Buffer.concat(list.take()).equals(expected)).toBe(true);
      expect(reserved).toBe(expected.length);
    }),
  );
});

it.each([
  ['XREAD COUNT 1 block 0 STREAMS s $', true],
  ['XREADGROUP GROUP streams c BLOCK 0 STREAMS s >', true],
  ['XREADGROUP GROUP block block STREAMS block >', false],
  ['BZMPOP 0 1 z MIN', true],
  ['CLIENT SETNAME a', true],
  ['CLIENT SETINFO lib-name a', false],
  ['PUBLISH news a', false],
])('%s needs its own connection: %s', (line, expected) => {
  expect(needsOwnConnection(new CommandRegistry(RESP_SPECS), line.split(' '))).toBe(expected);
});

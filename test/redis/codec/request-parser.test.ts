import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type RequestLimits, RequestParser } from '../../../src/redis/codec/request-parser.js';
import { encodeCommand } from '../support/encode-command.js';
import { DEFAULT_REQUEST_LIMITS, parseAll, parseChunks, splitAt, splitEvery } from './support.js';

const bytes = (max = 40) => fc.uint8Array({ maxLength: max });
const command = fc.array(bytes(), { minLength: 1, maxLength: 6 });

/** A RESP request, an inline request, or empty input that the parser skips. */
const chunk: fc.Arbitrary<{ sent: Buffer; args: string[] | null }> = fc.oneof(
  { weight: 4, arbitrary: command.map((args) => encodeRequest(args)) },
  fc
    .array(fc.stringMatching(/^[a-z:0-9]{1,12}$/), { minLength: 1, maxLength: 4 })
    .map((args) => ({ sent: Buffer.from(`${args.join(' ')}\r\n`), args })),
  fc.constantFrom('\r\n', '\n', '*0\r\n', '*-1\r\n', '  \r\n').map((text) => ({
    sent: Buffer.from(text),
    args: null,
  })),
);

function encodeRequest(args: readonly Uint8Array[]) {
  return {
    sent: encodeCommand(args),
    args: args.map((arg) => Buffer.from(arg).toString('latin1')),
  };
}

describe('the request parser', () => {
  it('round-trips requests with any chunk boundaries', async () => {
    await fc.assert(
      fc.property(fc.array(chunk, { maxLength: 12 }), fc.array(fc.nat()), (chunks, cuts) => {
        const sent = Buffer.concat(chunks.map((item) => item.sent));
        const expected = chunks.flatMap(({ args }) => (args === null ? [] : [args]));
        const outcome = { commands: expected, error: null };
        return (
          isDeepStrictEqual(parseChunks([sent]), outcome) &&
          isDeepStrictEqual(parseChunks(splitAt(sent, cuts)), outcome) &&
          isDeepStrictEqual(parseChunks(splitEvery(sent, 1)), outcome)
        );
      }),
    );
  });

  it('parses a pipeline split at any position', () => {
    const sent = Buffer.concat([
      encodeCommand(['SET', 'key:1', 'x'.repeat(300)]),
      Buffer.from("set \"a\\x00b\" 'it\\'s'\r\n\r\n*0\r\n"),
      encodeCommand(['MSET', '', '', 'k', Buffer.from([0, 255, 13, 10, 36, 42])]),
      Buffer.from('ping\n'),
    ]);
    const whole = parseChunks([sent]);
    expect(whole.commands).toHaveLength(4);
    for (let cut = 1; cut < sent.length; cut++) {
      const cutOnce = parseChunks([sent.subarray(0, cut), sent.subarray(cut)]);
      expect([cut, isDeepStrictEqual(cutOnce, whole)]).toEqual([cut, true]);
    }
  });

  it('handles arbitrary bytes independently of chunk boundaries', async () => {
    const noise = fc.oneof(
      fc.constantFrom(
        '*',
        '$',
        '\r\n',
        '\n',
        '*2\r\n',
        '$3\r\n',
        'GET',
        '"',
        "'",
        '\\x4',
        '-1',
        '0',
      ),
      fc.uint8Array({ maxLength: 6 }).map((some) => Buffer.from(some).toString('latin1')),
    );
    const limits: RequestLimits = {
      maxInlineBytes: 24,
      maxArguments: 5,
      maxBulkBytes: 30,
      maxRequestBytes: 60,
    };
    await fc.assert(
      fc.property(fc.array(noise, { maxLength: 30 }), fc.array(fc.nat()), (parts, cuts) => {
        const sent = Buffer.from(parts.join(''), 'latin1');
        const whole = parseChunks([sent], limits);
        return (
          isDeepStrictEqual(parseChunks(splitAt(sent, cuts), limits), whole) &&
          isDeepStrictEqual(parseChunks(splitEvery(sent, 1), limits), whole)
        );
      }),
      { numRuns: 300 },
    );
  });

  it('does not copy a request within one chunk', () => {
    const sent = Buffer.concat([encodeCommand(['GET', 'a']), encodeCommand(['SET', 'b', 'c'])]);
    const parser = new RequestParser(DEFAULT_REQUEST_LIMITS);
    parser.push(sent);
    expect(parser.next()).toBe(true);
    expect(parser.command.bytes).toBe(sent);
    expect(parser.command.arg(1).buffer).toBe(sent.buffer);
    expect(parser.next()).toBe(true);
    expect(parser.command.bytes).toBe(sent);
    expect(parser.copiedBytes).toBe(0);
  });

  it('can be paused and resumed', () => {
    const sent = Buffer.concat(Array.from({ length: 1000 }, (_, i) => encodeCommand(['GET', i])));
    const parser = new RequestParser(DEFAULT_REQUEST_LIMITS);
    parser.push(sent.subarray(0, 5000));
    for (let i = 0; i < 10; i++) expect(parser.next()).toBe(true);
    parser.push(sent.subarray(5000));
    expect(parser.unreadBytes).toBeGreaterThan(10_000);
    const rest = parseAll(parser);
    expect(rest.map((args) => args[1])).toEqual(Array.from({ length: 990 }, (_, i) => `${i + 10}`));
    expect(parser.unreadBytes).toBe(0);
  });

  it('reads 300,000 requests of one chunk', () => {
    const item = encodeCommand(['PING']);
    const sent = Buffer.alloc(300_000 * item.length, item);
    const parser = new RequestParser(DEFAULT_REQUEST_LIMITS);
    parser.push(sent);
    let seen = 0;
    while (parser.next()) seen += parser.command.argc;
    expect(seen).toBe(300_000);
    expect(parser.copiedBytes).toBe(0);
  });

  it('copies arguments so that they outlive their chunk', () => {
    const parser = new RequestParser(DEFAULT_REQUEST_LIMITS);
    const chunk = encodeCommand(['SET', 'key', 'value']);
    parser.push(chunk);
    parser.next();
    const copy = parser.command.retainedArgs(0);
    chunk.fill(0);
    expect(parser.next()).toBe(false);
    expect(copy.map(String)).toEqual(['SET', 'key', 'value']);
  });

  it('retains arguments as views of one copy, which ends with the last of them', () => {
    // A smaller copy would be a slice of Node's buffer pool, which hides where it ends.
    const value = 'v'.repeat(Buffer.poolSize / 2);
    const parser = new RequestParser(DEFAULT_REQUEST_LIMITS);
    parser.push(Buffer.concat([encodeCommand(['SET', 'key', value]), encodeCommand(['PING'])]));
    parser.next();
    const copies = new Set(parser.command.retainedArgs(0).map(({ buffer }) => buffer));
    expect(Array.from(copies, (copy) => Buffer.from(copy).toString())).toEqual([
      `SET\r\n$3\r\nkey\r\n$${value.length}\r\n${value}`,
    ]);
  });

  it('picks up changed limits', () => {
    const limits = { ...DEFAULT_REQUEST_LIMITS };
    const parser = new RequestParser(limits);
    limits.maxBulkBytes = 3;
    parser.push(encodeCommand(['GET', 'abcd']));
    expect(parser.next()).toBe(false);
    expect(parser.error).toBe('Protocol error: invalid bulk length');
  });
});

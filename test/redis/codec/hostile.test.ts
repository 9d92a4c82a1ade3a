import { describe, expect, it } from 'vitest';
import { RequestParser } from '../../../src/redis/codec/request-parser.js';
import { HOSTILE } from '../corpus/hostile.js';
import { encodeCommand } from '../support/encode-command.js';
import {
  countReads,
  DEFAULT_REQUEST_LIMITS,
  parseAll,
  parseChunks,
  splitEvery,
} from './support.js';

const MIB = 1024 * 1024;

describe('hostile bytes', () => {
  for (const { name, sent, commands, error } of HOSTILE) {
    it(`${name}: ${error ?? 'no error'}`, () => {
      const expected = { commands, error };
      expect(parseChunks([sent])).toEqual(expected);
      if (sent.length < 2000) expect(parseChunks(splitEvery(sent, 1))).toEqual(expected);
      expect(parseChunks(splitEvery(sent, 1000))).toEqual(expected);
    });
  }

  it('stop the parser permanently', () => {
    const parser = new RequestParser(DEFAULT_REQUEST_LIMITS);
    parser.push(Buffer.from('*x\r\n'));
    expect(parser.next()).toBe(false);
    parser.push(encodeCommand(['PING']));
    expect(parser.next()).toBe(false);
    expect(parser.error).toBe('Protocol error: invalid multibulk length');
    expect(parser.unreadBytes).toBe(0);
    expect(parser.command.argc).toBe(0);
  });

  it('are rejected if the total request size is too large', () => {
    const limits = { ...DEFAULT_REQUEST_LIMITS, maxRequestBytes: 1000 };
    const fits = encodeCommand(['SET', 'k', Buffer.alloc(900)]);
    const large = encodeCommand(['SET', 'k', Buffer.alloc(600), Buffer.alloc(600)]);
    const error = 'Protocol error: too big request';
    expect(parseChunks([fits], limits).error).toBeNull();
    expect(parseChunks([large], limits)).toEqual({ commands: [], error });
    expect(parseChunks(splitEvery(large, 1), limits)).toEqual({ commands: [], error });
    expect(parseChunks(splitEvery(fits, 1), limits)).toEqual(parseChunks([fits], limits));
  });
});

describe('memory', () => {
  it('depends on received bytes, not declared lengths', () => {
    const parser = new RequestParser(DEFAULT_REQUEST_LIMITS);
    parser.push(Buffer.from('*1048576\r\n$67108864\r\nabc'));
    expect(parser.next()).toBe(false);
    expect(parser.error).toBeNull();
    expect(parser.allocatedBytes).toBeLessThan(512);
  });

  it('stays proportional to the input after every byte', () => {
    const sent = Buffer.concat([
      encodeCommand(['MSET', ...Array.from({ length: 500 }, () => '')]).subarray(0, -6),
      Buffer.from('$67108864\r\n'),
      Buffer.alloc(5000),
    ]);
    const parser = new RequestParser(DEFAULT_REQUEST_LIMITS);
    let arrived = 0;
    for (const chunk of splitEvery(sent, 1)) {
      parser.push(chunk);
      arrived++;
      if (parser.next() || parser.allocatedBytes > 512 + 5 * arrived) break;
    }
    expect(arrived).toBe(sent.length);
    expect(parser.error).toBeNull();
    expect(parser.unreadBytes).toBe(sent.length);
  });

  it('is released after a large command', () => {
    const parser = new RequestParser(DEFAULT_REQUEST_LIMITS);
    const sent = Buffer.from(`*200000\r\n${'$1\r\nk\r\n'.repeat(200_000)}`);
    for (const chunk of splitEvery(sent, 65_536)) {
      parser.push(chunk);
      parser.next();
    }
    expect(parser.command.argc).toBe(200_000);
    expect(parser.next()).toBe(false);
    expect(parser.allocatedBytes).toBeLessThan(512);
    expect(parser.command.bytes.length).toBe(0);
  });

  it('stays close to the size of a 16 MiB value', () => {
    const value = Buffer.alloc(16 * MIB, 'v');
    const sent = encodeCommand(['SET', 'key', value]);
    const parser = new RequestParser(DEFAULT_REQUEST_LIMITS);
    let peakBytes = 0;
    let found = false;
    for (let at = 0; at < sent.length; at += 65_536) {
      parser.push(sent.subarray(at, at + 65_536));
      found = parser.next();
      peakBytes = Math.max(peakBytes, parser.allocatedBytes);
    }
    expect(found).toBe(true);
    expect(parser.command.arg(2).equals(value)).toBe(true);
    expect(peakBytes).toBeLessThan(17 * MIB);
    expect(parser.copiedBytes).toBeLessThan(3 * sent.length);
  });
});

describe('work', () => {
  const sent = Buffer.concat([
    encodeCommand(['SET', 'key', Buffer.alloc(20_000, 13)]),
    encodeCommand(['MSET', ...Array.from({ length: 1000 }, (_, i) => `key:${i}`)]),
    Buffer.from(`set ${'x'.repeat(5000)}\r\n`.repeat(3)),
    Buffer.from('\r\n*0\r\n'.repeat(200)),
  ]);

  for (const size of [1, 2, 7, 64, 1000, 16_384, sent.length]) {
    it(`is linear in the bytes for chunks of ${size}`, () => {
      const parser = new RequestParser(DEFAULT_REQUEST_LIMITS);
      let reads = 0;
      let commands = 0;
      for (const chunk of splitEvery(sent, size)) {
        parser.push(
          countReads(chunk, (count) => {
            reads += count;
          }),
        );
        commands += parseAll(parser).length;
      }
      expect(parser.error).toBeNull();
      expect(commands).toBe(5);
      expect(reads).toBeLessThan(3 * sent.length);
      expect(parser.copiedBytes).toBeLessThan(3 * sent.length);
    });
  }
});

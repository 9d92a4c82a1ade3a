/** Microbenchmark of the RESP codec. Runs in its own process and prints its samples as JSON. */
import assert from 'node:assert/strict';
import type { Command } from '../../src/redis/codec/command.js';
import { ReplyWriter } from '../../src/redis/codec/reply-writer.js';
import { RequestParser } from '../../src/redis/codec/request-parser.js';
import { DEFAULT_RESP_LIMITS } from '../../src/redis/types.js';
import { encodeCommand } from '../../test/redis/support/encode-command.js';
import { median } from './compare.js';
import type { Sample } from './scenario.js';

const MESSAGES = 100_000;
const CHUNK_BYTES = 64 * 1024;
const WARMUP_RUNS = 3;
const MEASURED_RUNS = 7;
const VALUE = 'v'.repeat(256);
const COMMAND_NAMES = new Map(
  'GET SET DEL PING INCR HSET HGET MGET MSET EXPIRE TTL EXISTS HELLO CLIENT INFO MULTI EXEC'
    .split(' ')
    .map((name, i) => [name.toLowerCase(), i + 1]),
);

/** Accumulates results so that the optimizer cannot remove the measured work. */
let sink = 0;

function requests(name: string, ...args: string[]): Buffer[] {
  return Array.from({ length: MESSAGES }, (_, i) =>
    encodeCommand([name, `key:${String(i).padStart(12, '0')}`, ...args]),
  );
}

/** Splits messages at arbitrary boundaries, as a socket does with a pipeline. */
function pipeline(messages: Buffer[]): Buffer[] {
  const bytes = Buffer.concat(messages);
  return Array.from({ length: Math.ceil(bytes.length / CHUNK_BYTES) }, (_, i) =>
    Buffer.from(bytes.subarray(i * CHUNK_BYTES, (i + 1) * CHUNK_BYTES)),
  );
}

function parse(
  chunks: Buffer[],
  onCommand?: (command: Command) => void,
  afterChunk?: () => void,
): void {
  const parser = new RequestParser(DEFAULT_RESP_LIMITS);
  let parsed = 0;
  for (const chunk of chunks) {
    parser.push(chunk);
    while (parser.next()) {
      const { command } = parser;
      sink += COMMAND_NAMES.get(command.name(0)) ?? 0;
      parsed += 1;
      onCommand?.(parser.command);
    }
    afterChunk?.();
  }
  assert.equal(parsed, MESSAGES);
}

function extractKeyAndValue(command: Command): void {
  sink += command.latin1(1).length + command.arg(2).length;
}

function parseAndReply(chunks: Buffer[], reply: (writer: ReplyWriter) => void): void {
  const writer = new ReplyWriter(3);
  const flush = () => {
    for (const buffer of writer.take()) sink += buffer.length;
    writer.rewind();
  };
  parse(chunks, () => reply(writer), flush);
}

function measure(workload: string, run: () => void): Sample {
  const timings = Array.from({ length: WARMUP_RUNS + MEASURED_RUNS }, () => {
    const before = process.cpuUsage();
    run();
    const { user, system } = process.cpuUsage(before);
    return ((user + system) * 1000) / MESSAGES;
  });
  return { workload, metrics: { 'CPU ns/op': median(timings.slice(WARMUP_RUNS)) } };
}

const value = Buffer.from(VALUE);
const smallSets = pipeline(requests('SET', 'xxx'));
const sets = pipeline(requests('SET', VALUE));
const singleGets = requests('GET');
const gets = pipeline(singleGets);
const samples = [
  measure('parse SET, 3 bytes', () => parse(smallSets)),
  measure('parse SET, 256 bytes', () => parse(sets)),
  measure('parse GET', () => parse(gets)),
  measure('parse SET, extract key and value', () => parse(sets, extractKeyAndValue)),
  measure('parse SET, reply OK', () => parseAndReply(sets, (out) => out.ok())),
  measure('parse unpipelined GET, reply integer', () =>
    parseAndReply(singleGets, (out) => out.integer(1)),
  ),
  measure('parse GET, reply 256 bytes', () => parseAndReply(gets, (out) => out.bulk(value))),
  measure('parse GET, reply integer', () => parseAndReply(gets, (out) => out.integer(123456))),
];
assert(sink > 0);
console.log(JSON.stringify(samples));

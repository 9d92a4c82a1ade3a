/** Chunking of multi-shard commands with many keys. */
import { describe, expect, it } from 'vitest';
import { chunkParts, MAX_CHUNK_KEYS } from '../../../src/cluster/router/chunks.js';
import type { Part } from '../../../src/cluster/router/partition.js';
import { keyBucket } from '../../../src/common/shard/slot.js';
import { ok, setup } from './support.js';

/** An MSET part in which each key's value is its index. */
const msetPart = (keys: readonly string[]): Part => ({
  bucket: 0,
  otherBuckets: [],
  command: {
    name: 'mset',
    database: 0,
    args: keys.flatMap((key, i) => [Buffer.from(key), Buffer.from(String(i))]),
  },
  positions: keys.map((_, i) => 2 * i),
});

describe('the chunks of a part', () => {
  const keys = Array.from({ length: 5_000 }, (_, i) => `k${i % 4_000}`);
  const chunks = chunkParts([msetPart(keys), msetPart(['other'])], 2).filter(
    ({ command }) => command.args.length > 2,
  );
  const partKeys = ({ command }: Part) => command.args.filter((_, i) => i % 2 === 0).map(String);

  it('never share a bucket, since the second would be deduplicated', () => {
    const seen = new Set<number>();
    for (const chunk of chunks) {
      const buckets = new Set(partKeys(chunk).map((key) => keyBucket(Buffer.from(key))));
      for (const bucket of buckets) expect(seen).not.toContain(bucket);
      for (const bucket of buckets) seen.add(bucket);
      expect(partKeys(chunk).length).toBeLessThanOrEqual(MAX_CHUNK_KEYS);
    }
    expect(chunks.flatMap(partKeys)).toHaveLength(keys.length);
  });

  it("preserve each key's arguments, position and relative order", () => {
    for (const chunk of chunks) {
      const indexes = chunk.command.args.filter((_, i) => i % 2 === 1).map(Number);
      expect(chunk.positions).toEqual(indexes.map((at) => 2 * at));
      expect(indexes).toEqual([...indexes].sort((a, b) => a - b));
      expect(partKeys(chunk)).toEqual(indexes.map((at) => keys[at]));
    }
  });

  it('exceed the limit when a single bucket does', () => {
    const tagged = Array.from({ length: 3_000 }, (_, i) => `{t}${i}`);
    const [first] = chunkParts([msetPart(tagged), msetPart(['other'])], 2);
    expect(first?.command.args).toHaveLength(6_000);
  });
});

describe('the router', () => {
  it('sends a large command in chunks, with bounded concurrency', () => {
    const { state, run, responses } = setup();
    const keys = Array.from({ length: 20_000 }, (_, i) => `k${i}`);
    run('exists', keys);
    const sizes: number[] = [];
    for (;;) {
      expect(state.local.length + state.forwarded.length).toBeLessThanOrEqual(8);
      const local = state.local.shift();
      const sent = state.forwarded.shift();
      if (local === undefined && sent === undefined) break;
      if (sent?.forward.kind === 'read') sizes.push(sent.forward.command.args.length);
      local?.done(ok);
      sent?.done(ok);
    }
    expect(Math.max(...sizes)).toBeLessThanOrEqual(1024);
    expect(responses).toHaveLength(1);
    const chunks = responses[0];
    expect(chunks).toBeGreaterThanOrEqual(20);
    expect(chunks).toBeLessThanOrEqual(24);
  });

  it('starts no more chunks after one fails', () => {
    const { state, run, responses } = setup();
    run(
      'exists',
      Array.from({ length: 20_000 }, (_, i) => `k${i}`),
    );
    const started = state.local.length + state.forwarded.length;
    expect(started).toBe(8);
    state.local.shift()?.done({ kind: 'refused', code: 'OVERLOADED' });
    for (const local of state.local.splice(0)) local.done(ok);
    for (const sent of state.forwarded.splice(0)) sent.done(ok);
    expect([state.local.length, state.forwarded.length]).toEqual([0, 0]);
    expect(responses).toMatchObject([{ code: 'OVERLOADED' }]);
  });
});

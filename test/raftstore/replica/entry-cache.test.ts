import { describe, expect, it } from 'vitest';
import { EntryCache } from '../../../src/raftstore/replica/entry-cache.js';
import { logIndex, term } from '../../../src/shard/ids.js';

const MAX_BYTES = 100;

const entry = (index: number, inTerm: number, size: number) => ({
  index: logIndex(index),
  term: term(inTerm),
  kind: 'normal' as const,
  bytes: new Uint8Array(size).fill(index),
});

describe('EntryCache', () => {
  it('looks up entries by index and term, and replaces conflicting ones', () => {
    const cache = new EntryCache(MAX_BYTES);
    cache.put(entry(5, 1, 10));
    expect(cache.get(logIndex(5), term(2))).toBeUndefined();
    cache.put(entry(5, 2, 30));
    expect(cache.get(logIndex(5), term(1))).toBeUndefined();
    expect(cache.get(logIndex(5), null)?.term).toBe(2);
    expect(cache.size).toBe(1);
  });

  it('evicts only applied entries on trim', () => {
    const cache = new EntryCache(MAX_BYTES);
    for (let i = 1; i <= 5; i++) cache.put(entry(i, 1, 10));
    cache.trim(logIndex(2));
    expect(cache.get(logIndex(2), null)).toBeUndefined();
    expect(cache.get(logIndex(3), null)).toBeDefined();
    expect(cache.size).toBe(3);
    cache.trim(logIndex(9));
    expect(cache.size).toBe(0);
    cache.put(entry(20, 2, 10));
    cache.trim(logIndex(19));
    expect(cache.size).toBe(1);
  });

  it('bounds the number of tiny durable entries, and keeps those that are applied next', () => {
    const cache = new EntryCache(Infinity);
    for (let i = 1; i <= 10_000; i++) {
      cache.put(entry(i, 1, 1));
      cache.onDurable([{ ...entry(i, 1, 1), size: 1 }]);
    }
    expect(cache.size).toBe(2048);
    expect(cache.get(logIndex(1), null)).toBeDefined();
  });

  it('evicts durable entries when over its size limit', () => {
    const cache = new EntryCache(MAX_BYTES);
    const all = Array.from({ length: 6 }, (_, i) => entry(i + 1, 1, 30));
    const metas = all.map(({ bytes, ...rest }) => ({ ...rest, size: bytes.length }));
    for (const item of all.slice(0, 3)) cache.put(item);
    cache.onDurable(metas.slice(0, 3));
    expect(cache.size).toBe(3);
    for (const item of all.slice(3)) cache.put(item);
    // Entry 5 is overwritten, and its replacement is not durable yet.
    cache.put(entry(5, 2, 30));
    cache.onDurable(metas.slice(3, 5));
    expect([4, 5, 6].map((i) => cache.get(logIndex(i), null)?.term)).toEqual([undefined, 2, 1]);
    cache.fill(all.slice(3, 4));
    cache.trim(logIndex(5));
    expect(cache.size).toBe(1);
    cache.put(entry(7, 1, 60));
    cache.onDurable([...metas, { ...entry(7, 1, 0), size: 60 }]);
    expect(cache.size).toBe(2);
  });

  it('evicts large durable entries below its limit only while apply is stalled', () => {
    const cache = new EntryCache(Infinity);
    const entries = [entry(1, 1, 100_000), entry(2, 1, 10)];
    const metas = entries.map(({ bytes, ...meta }) => ({ ...meta, size: bytes.length }));
    cache.fill(entries);
    cache.onDurable(metas, false);
    expect(cache.size).toBe(2);
    cache.onDurable(metas, true);
    expect(metas.map(({ index }) => cache.get(index, null))).toEqual([undefined, entries[1]]);
  });

  it('caches staged payloads only for entries that Raft accepts', () => {
    const cache = new EntryCache(MAX_BYTES);
    cache.put(entry(7, 3, 4));
    const meta = (index: number, inTerm: number, size: number) => ({
      index: logIndex(index),
      term: term(inTerm),
      kind: 'normal' as const,
      size,
    });
    // A stale leader's entry 7 must not replace the cached one.
    cache.stage([meta(7, 2, 2), meta(8, 3, 1)], [new Uint8Array([9, 9]), new Uint8Array([8])]);
    expect(cache.get(logIndex(7), term(3))?.bytes).toHaveLength(4);
    expect(cache.take(meta(8, 3, 1)).bytes).toEqual(new Uint8Array([8]));
    cache.clearStaged();
    expect(() => cache.take(meta(9, 3, 5))).toThrow(/entry bytes/);
    expect(cache.take(meta(10, 3, 0)).bytes).toHaveLength(0);
  });
});

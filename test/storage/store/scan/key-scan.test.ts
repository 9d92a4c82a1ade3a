import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import type { OrderedStore } from '../../../../src/storage/engine/ordered-store.js';
import { ReadMeter } from '../../../../src/storage/engine/read-meter.js';
import { bucketOfKey } from '../../../../src/storage/store/encoding/keys.js';
import type { ShardState } from '../../../../src/storage/store/types.js';
import { del, GROUP, openShard, openState, put, refFor, scanAll } from '../helpers.js';

const key = fc.string({
  minLength: 1,
  maxLength: 4,
  unit: fc.constantFrom('a', 'b', '\xff', '\0', ':'),
});

const sorted = (model: Map<string, string>, reverse: boolean): [string, string][] =>
  [...model].sort(([a], [b]) => (a < b === reverse ? 1 : -1));

describe('scan', () => {
  it('equals a sorted model from any key to any key, in pages of any size', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.record({ key, dead: fc.boolean(), flush: fc.nat(3) }), { maxLength: 25 }),
        fc.record({
          reverse: fc.boolean(),
          count: fc.integer({ min: 1, max: 9 }),
          from: fc.option(key, { nil: undefined }),
          to: fc.option(key, { nil: undefined }),
        }),
        async (steps, { reverse, count, from, to }) => {
          const { state, shard } = await openShard();
          const model = new Map<string, string>();
          let at = 0;
          for (const step of steps) {
            if (step.dead) {
              await del(shard, step.key);
              model.delete(step.key);
            } else {
              await put(shard, step.key, `v${++at}`);
              model.set(step.key, `v${at}`);
            }
            if (step.flush === 0) await state.flush();
            if (step.flush === 1) void state.flush();
          }
          const expected = sorted(model, reverse).filter(
            ([name]) => (from === undefined || name >= from) && (to === undefined || name < to),
          );
          const bounds = {
            ...(from === undefined ? {} : { from }),
            ...(to === undefined ? {} : { to }),
          };
          expect(await scanAll(shard, { reverse, count, ...bounds })).toEqual(expected);
          const keys = await scanAll(shard, { reverse, count, keysOnly: true, ...bounds });
          expect(keys).toEqual(expected.map(([name]) => [name, '']));
          await state.close();
        },
      ),
      { numRuns: 60 },
    );
  });

  it('is isolated from concurrent writes and flushes', async () => {
    const { state, shard } = await openShard({ flushAgeMs: 1_000_000 });
    const model = new Map<string, string>();
    for (let i = 0; i < 300; i++) {
      await put(shard, `k${String(i).padStart(3, '0')}`, `old${i}`);
      model.set(`k${String(i).padStart(3, '0')}`, `old${i}`);
      if (i === 150) await state.flush();
    }
    const scan = scanAll(shard, { count: 1000 });
    const flush = state.flush();
    for (let i = 0; i < 300; i += 3) await put(shard, `k${String(i).padStart(3, '0')}`, 'new');
    for (let i = 1; i < 300; i += 3) await del(shard, `k${String(i).padStart(3, '0')}`);
    await flush;
    await state.flush();
    expect(await scan).toEqual(sorted(model, false));
    expect((await scanAll(shard)).length).toBe(200);
    await state.close();
  });

  it('reads only buckets that contain the prefix, including after a restart and its sweep', async () => {
    const memory = await openMemoryStore();
    const readBuckets = new Set<number>();
    const store: OrderedStore = {
      ...memory,
      snapshot() {
        const snapshot = memory.snapshot();
        return {
          ...snapshot,
          iterate(range) {
            const iterator = snapshot.iterate(range);
            const next = async (count: number) => {
              const pairs = await iterator.next(count);
              for (const [key] of pairs) readBuckets.add(bucketOfKey(key));
              return pairs;
            };
            return { next, seek: (key) => iterator.seek(key), close: () => iterator.close() };
          },
        };
      },
    };
    const opened = await openShard({ store });
    for (let i = 0; i < 1000; i++) await put(opened.shard, `user:${i % 250}:${i}`, 'v');
    await opened.state.flush();
    const countReadBuckets = async (shard: ShardState): Promise<number> => {
      readBuckets.clear();
      const found = await scanAll(shard, { count: 5, from: 'user:42:', to: 'user:42;' });
      expect(found.map(([name]) => name)).toEqual([292, 42, 542, 792].map((i) => `user:42:${i}`));
      return readBuckets.size;
    };
    // A read may end in one of the following buckets.
    expect(await countReadBuckets(opened.shard)).toBeLessThan(30);
    await opened.state.close();

    const { state } = await openState({ store });
    const shard = state.shard(GROUP);
    expect(await countReadBuckets(shard)).toBeGreaterThan(100);
    await state.sweep();
    expect(await countReadBuckets(shard)).toBeLessThan(30);
    await state.close();
  });

  it('keeps databases apart', async () => {
    const { state, shard } = await openShard();
    for (const database of [0, 1, 255])
      await put(shard, 'same', `in ${database}`, undefined, database);
    await state.flush();
    for (const database of [0, 1, 255]) {
      for (const reverse of [false, true]) {
        const page = await shard.scan({
          database,
          from: Buffer.alloc(0),
          to: null,
          reverse,
          count: 10,
          bytes: 1000,
          budgetMs: 10_000,
          keysOnly: false,
        });
        expect(page.items.map(({ value }) => String(value))).toEqual([`in ${database}`]);
        expect(page.done).toBe(true);
      }
    }
    expect(shard.counts(1)).toEqual({ keys: 1, bytes: 8 });
    expect(shard.counts()).toEqual({ keys: 2, bytes: 16 });
    await state.close();
  });

  it('returns the same keys in both directions, regardless of other databases', async () => {
    const names = fc.constantFrom('', '\0', 'a', 'b', '\xff');
    const databases = fc.constantFrom(0, 1, 2, 254, 255);
    await fc.assert(
      fc.property(
        fc.uniqueArray(fc.tuple(databases, names), {
          selector: String,
          minLength: 1,
          maxLength: 15,
        }),
        fc.integer({ min: 1, max: 4 }),
        async (keys, count) => {
          const { state, shard } = await openShard();
          for (const [database, name] of keys) await put(shard, name, 'v', undefined, database);
          await state.flush();
          for (const database of [0, 1, 2, 254, 255]) {
            const wanted = keys
              .filter(([keyDatabase]) => keyDatabase === database)
              .map(([, name]) => name);
            const forward = await scanAll(shard, { database, count });
            expect(forward.map(([name]) => name)).toEqual(wanted.sort());
            const backward = await scanAll(shard, { database, count, reverse: true });
            expect(backward).toEqual(forward.reverse());
          }
          await state.close();
        },
      ),
      { numRuns: 60 },
    );
  });

  it('scans in reverse when the next database contains the empty key', async () => {
    const { state, shard } = await openShard();
    const bucket = refFor('').bucket;
    const keys = Array.from({ length: 3000 }, (_, i) => `k${i}`);
    const sameBucket = keys.filter((name) => refFor(name).bucket === bucket);
    expect(sameBucket.length).toBeGreaterThan(1);
    for (const name of sameBucket) await put(shard, name, 'v');
    await put(shard, '', 'v', undefined, 1);
    await state.flush();
    const backward = await scanAll(shard, { reverse: true, count: 1 });
    expect(backward.map(([name]) => name)).toEqual(sameBucket.sort().reverse());
    await state.close();
  });

  it('reads only names, unless a record must tell whether its key is live or intact', async () => {
    const store = await openMemoryStore();
    const tables = { isPatched: false, diskBytes: () => 0, reads: new ReadMeter() };
    const iterate = vi.fn(store.iterate);
    const { state, shard } = await openShard({ store: { ...store, iterate, tables } as never });
    const bounds = { database: 0, from: Buffer.alloc(0), to: null, reverse: false };
    const limits = { count: 100, bytes: 1000, budgetMs: 1000 };
    const list = async () => {
      iterate.mockClear();
      const scan = shard.scan({ ...bounds, ...limits, keysOnly: true, needsOnlyExpiry: true });
      const readsRecords = iterate.mock.calls.some(([range]) => !range.keysOnly);
      const keys = (await scan).items.map(({ key, meta }) => `${key} ${meta.expiresAt}`);
      return { keys, readsRecords };
    };
    await put(shard, '{a}1', 'v');
    await state.flush();
    expect(await list()).toEqual({ keys: ['{a}1 null'], readsRecords: true });
    tables.isPatched = true;
    expect(await list()).toEqual({ keys: ['{a}1 null'], readsRecords: false });
    await put(shard, '{a}2', 'v', 5000);
    await state.flush();
    expect(await list()).toEqual({ keys: ['{a}1 null', '{a}2 5000'], readsRecords: true });
    await del(shard, '{a}2');
    expect(await list()).toEqual({ keys: ['{a}1 null'], readsRecords: false });
    shard.clearDatabase(0, shard.descriptor.revision);
    await put(shard, '{a}3', 'v');
    expect((await list()).keys).toEqual(['{a}3 null']);
    await state.close();
  });

  it('limits a page by bytes and time, but always makes progress', async () => {
    const { state, shard } = await openShard();
    const large = Buffer.alloc(100_000, 'x');
    for (let i = 0; i < 8; i++) await put(shard, `k${i}`, large);
    await state.flush();
    const scanPage = (bytes: number, budgetMs: number) =>
      shard.scan({
        database: 0,
        from: Buffer.alloc(0),
        to: null,
        reverse: false,
        count: 100,
        bytes,
        budgetMs,
        keysOnly: false,
      });
    expect((await scanPage(250_000, 1000)).items.length).toBe(2);
    expect((await scanPage(1, 1000)).items.length).toBe(1);
    const timeLimited = await scanPage(1e9, 0);
    expect(timeLimited.items.length).toBeGreaterThan(0);
    const all = await scanPage(1e9, 1000);
    expect(all.items.map(({ value }) => value?.length)).toEqual(Array(8).fill(100_000));
    expect(all.done).toBe(true);
    await state.close();
  });
});

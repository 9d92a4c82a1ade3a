/** A scan that uses the key lists must return what a scan of the store returns. */
import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { EMPTY_BYTES, fromByteKey, toByteKey } from '../../../../src/common/bytes.js';
import type { MonoMs } from '../../../../src/common/time.js';
import { groupId, type Revision } from '../../../../src/shard/ids.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import type { NodeStateOptions } from '../../../../src/storage/store/node-state.js';
import { LIST_IDLE_MS, MAX_LIST_KEYS } from '../../../../src/storage/store/scan/key-lists.js';
import type { ScanRange, ShardState } from '../../../../src/storage/store/types.js';
import { descriptorAt, newKeyRecord, openState, refFor, testClock } from '../helpers.js';

const MIB = 1024 * 1024;

async function open(options: Partial<NodeStateOptions> = {}) {
  const store = await openMemoryStore();
  const iterate = vi.spyOn(store, 'iterate');
  const { state } = await openState({ store, keyListBytes: MIB, ...options });
  const shard = state.create(descriptorAt(state.allocatePrefix()));
  let revision = 0;
  const next = () => ++revision as Revision;
  return {
    state,
    shard,
    iterate,
    cache: state.keyListCache,
    put: (key: string, expiresAt?: number, value = 'v') =>
      shard.putKey(refFor(key), newKeyRecord(value, next(), expiresAt)),
    remove: (key: string) => shard.deleteKey(refFor(key), next()),
    clear: () => shard.clearDatabase(0, next()),
  };
}

async function list(shard: ShardState, range: Partial<ScanRange> = {}) {
  const { items, done, nextBucket } = await shard.scan({
    database: 0,
    from: EMPTY_BYTES,
    to: null,
    reverse: false,
    count: 10_000,
    bytes: 16 * MIB,
    budgetMs: Infinity,
    keysOnly: true,
    byBucket: true,
    needsOnlyExpiry: true,
    ...range,
  });
  return { keys: items.map(({ key, meta }) => [toByteKey(key), meta.expiresAt]), done, nextBucket };
}

const FROM_STORE = { needsOnlyExpiry: false };
const withPrefix = (prefix: string) => ({
  from: fromByteKey(`${prefix}:`),
  to: fromByteKey(`${prefix};`),
});
const numbers = (length: number) => Array.from({ length }, (_, i) => i);

it('agrees with the store through writes, flushes, evictions and loads in progress', async () => {
  const key = fc
    .tuple(fc.constantFrom('a', 'b'), fc.nat(5), fc.nat(3))
    .map(([prefix, tag, id]) => `${prefix}:{${tag}}${id}`);
  const step = fc.oneof(
    { weight: 8, arbitrary: fc.tuple(fc.constant('put'), key, fc.nat(2)) },
    { weight: 3, arbitrary: fc.tuple(fc.constant('remove'), key, fc.nat(0)) },
    {
      weight: 5,
      arbitrary: fc.tuple(fc.constantFrom('scan', 'start'), fc.constantFrom('', 'a'), fc.nat(12)),
    },
    {
      weight: 4,
      arbitrary: fc.tuple(fc.constantFrom('flush', 'tick', 'resize', 'clear'), key, fc.nat(8000)),
    },
  );
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 80, size: 'max' }), async (steps) => {
      const { state, shard, cache, put, remove, clear } = await open();
      const started: Promise<unknown>[] = [];
      for (const [action, name, n] of steps) {
        const range = { count: n + 1, ...(name === 'a' && withPrefix(name)) };
        if (action === 'put') put(name, n === 0 ? undefined : n);
        else if (action === 'remove') remove(name);
        else if (action === 'clear') clear();
        else if (action === 'resize') cache.resize(n);
        else if (action === 'flush') await state.flush();
        else if (action === 'tick') for (const _ of numbers(n % 20)) await undefined;
        else if (action === 'start') started.push(list(shard, range));
        else
          expect(await list(shard, range)).toEqual(await list(shard, { ...range, ...FROM_STORE }));
      }
      await Promise.all(started);
      expect(await list(shard)).toEqual(await list(shard, FROM_STORE));
      cache.resize(0);
      expect(cache.cachedBytes).toBe(0);
      await state.close();
    }),
  );
});

it('returns the same pages in key order as a replica without lists', async () => {
  const key = fc.tuple(fc.nat(9), fc.nat(7)).map(([id, tag]) => `${id}:{${tag}}`);
  const range = fc.record({
    from: fc.constantFrom('', '3', '5:{2}').map(fromByteKey),
    to: fc.option(fc.constantFrom('5:{3}', '8').map(fromByteKey)),
    reverse: fc.boolean(),
    keysOnly: fc.boolean(),
    count: fc.integer({ min: 1, max: 30 }),
    bytes: fc.constantFrom(1, 60, MIB),
  });
  const step = fc.record({ key, size: fc.nat(30), flushes: fc.boolean(), range });
  await fc.assert(
    fc.asyncProperty(
      fc.array(step, { maxLength: 60, size: 'max' }),
      // With a small cache, only some buckets have a list. Without a budget, stored records are cold.
      fc.record({
        keyListBytes: fc.constantFrom(2500, MIB),
        syncReadBudgetMs: fc.constantFrom(0, Infinity),
      }),
      async (steps, options) => {
        const replicas = [await open(options), await open({ keyListBytes: 0 })];
        for (const { key, size, flushes, range } of steps) {
          const pages = [];
          for (const { state, shard, put, remove } of replicas) {
            if (size < 5) remove(key);
            else put(key, undefined, 'v'.repeat(size));
            if (flushes) await state.flush();
            const { items, done } = await shard.scan({ ...range, database: 0, budgetMs: Infinity });
            const texts = items.map(({ key, meta, value }) => [
              toByteKey(key),
              meta.revision,
              value && toByteKey(value),
            ]);
            pages.push({ texts, done });
          }
          expect(pages[0]).toEqual(pages[1]);
        }
        for (const { state } of replicas) await state.close();
      },
    ),
  );
});

it('opens no iterator once the lists are loaded, even after writes', async () => {
  const { state, shard, iterate, put, remove } = await open();
  for (const i of numbers(3000)) put(`a:${i}`);
  await state.flush();
  await list(shard);
  put('b:new', 7);
  remove('a:1');
  await state.flush();
  iterate.mockClear();
  expect((await list(shard)).keys).toHaveLength(3000);
  expect((await list(shard, withPrefix('b'))).keys).toEqual([['b:new', 7]]);
  const last = await list(shard, { byBucket: false, reverse: true, count: 2 });
  expect(last.keys.map(([name]) => name)).toEqual(['b:new', 'a:999']);
  expect(iterate).not.toHaveBeenCalled();
});

it('keeps its lists through a FLUSHDB, and leaves those of other databases alone', async () => {
  const { state, shard, iterate, put, clear } = await open();
  put('{t}old');
  shard.putKey(refFor('{t}other', 1), newKeyRecord('v', 1));
  await state.flush();
  for (const database of [0, 1]) await list(shard, { database });
  clear();
  put('{t}new');
  iterate.mockClear();
  expect((await list(shard)).keys).toEqual([['{t}new', null]]);
  expect((await list(shard, { database: 1 })).keys).toEqual([['{t}other', null]]);
  expect(iterate).not.toHaveBeenCalled();
});

it('keeps the changes that are applied during a load', async () => {
  const { state, shard, iterate, cache, put, remove } = await open();
  for (const key of ['{t}kept', '{t}removed']) put(key);
  await state.flush();
  iterate.mockClear();
  const loading = list(shard);
  expect(iterate).toHaveBeenCalled();
  remove('{t}removed');
  put('{t}added');
  put('{t}kept', 9);
  await loading;
  expect(cache.cachedBytes).toBeGreaterThan(0);
  expect((await list(shard)).keys).toEqual([
    ['{t}added', null],
    ['{t}kept', 9],
  ]);
});

it('forgets buckets that leave the shard, change elsewhere and return', async () => {
  const { state, shard, put } = await open();
  for (const i of numbers(500)) put(`a:${i}`);
  await list(shard);
  const whole = { ...shard.descriptor };
  const half = (first: number, last: number) => {
    const { range, spans } = descriptorAt(whole.spans[0]!.storagePrefix, {
      range: { first, last },
    });
    return { range, spans };
  };
  const child = { ...whole, ...half(128, 255), shard: groupId(2) };
  state.expectSplitChild(child.shard);
  const right = shard.split(half(0, 127), child)!;
  for (const ref of numbers(500).map((i) => refFor(`b:${i}`)))
    (ref.bucket < 128 ? shard : right).putKey(ref, newKeyRecord('v', 1000));
  await list(right);
  shard.merge(child.shard, half(0, 255));
  expect((await list(shard)).keys).toHaveLength(1000);
});

it('loads a large bucket for a rare prefix only after several visits', async () => {
  const { state, shard, cache, put } = await open();
  for (const i of numbers(1000)) put(`${i === 0 ? 'rare' : 'a'}:{t}${i}`);
  await state.flush();
  let visits = 0;
  for (; cache.cachedBytes === 0 && visits < 20; visits++)
    expect((await list(shard, { ...withPrefix('rare'), selectivity: 0 })).keys).toHaveLength(1);
  expect(visits).toBe(8);
});

it.each([
  ['too many keys', MAX_LIST_KEYS + 1, 1, 1],
  ['large values', 100, 1, 64 * 1024],
  ['long names', 300, 4000, 1],
])('keeps no list for a bucket with %s', async (_, count, nameBytes, valueBytes) => {
  const { shard, cache, put } = await open({ keyListBytes: 32 * MIB });
  for (const i of numbers(count))
    put(`{t}${'n'.repeat(nameBytes)}${i}`, undefined, 'v'.repeat(valueBytes));
  expect((await list(shard)).keys).toHaveLength(count);
  expect(cache.cachedBytes).toBe(0);
});

it('stays within its limit while writes grow the lists', async () => {
  const { shard, cache, put } = await open({ keyListBytes: 20_000 });
  for (const i of numbers(4)) put(`{${i}}`);
  await list(shard);
  expect(cache.cachedBytes).toBeGreaterThan(0);
  for (const i of numbers(1000)) {
    put(`{${i % 4}}${i}`);
    expect(cache.cachedBytes).toBeLessThanOrEqual(20_000);
  }
  expect((await list(shard)).keys).toHaveLength(1004);
});

it('drops the lists that no scan reads', async () => {
  let now = 0;
  const { shard, cache, put } = await open({
    clock: { ...testClock(), monotonic: () => now as MonoMs },
  });
  put('a');
  for (const _ of numbers(3)) {
    await list(shard);
    now += LIST_IDLE_MS / 2;
    cache.resize(MIB);
    expect(cache.cachedBytes).toBeGreaterThan(0);
  }
  now += LIST_IDLE_MS / 2;
  cache.resize(MIB);
  expect(cache.cachedBytes).toBe(0);
});

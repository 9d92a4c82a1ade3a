import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Clock, systemClock } from '../../../../src/common/clock.js';
import { replicaId, storagePrefix } from '../../../../src/shard/ids.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import {
  type OrderedStore,
  StoreFailed,
  type StorePage,
  type StoreTables,
} from '../../../../src/storage/engine/ordered-store.js';
import { encodeDescriptor } from '../../../../src/storage/store/encoding/descriptor.js';
import { bucketOfKey, dataKey, recordKey } from '../../../../src/storage/store/encoding/keys.js';
import {
  KeyFilter,
  MAX_INDEXED_PREFIXES,
  MAX_LOADED_STORE_BYTES,
  RELOAD_WRITTEN_SHARE,
} from '../../../../src/storage/store/read/key-filter.js';
import type { ShardState } from '../../../../src/storage/store/types.js';
import { del, descriptorAt, GROUP, get, openShard, openState, put, refFor } from '../helpers.js';

const OLD = storagePrefix(4);
const OWN = storagePrefix(5);

/** A store that counts point lookups. */
function spyStore(store: OrderedStore): OrderedStore & { lookups: number } {
  const seen: OrderedStore & { lookups: number } = {
    ...store,
    lookups: 0,
    getSync(key) {
      seen.lookups++;
      return store.getSync(key);
    },
    getMany(keys) {
      seen.lookups += keys.length;
      return store.getMany(keys);
    },
  };
  return seen;
}

/** Returns the number of store lookups needed to read these keys. */
async function countLookups(
  store: { lookups: number },
  shard: ShardState,
  keys: readonly string[],
) {
  const before = store.lookups;
  for (const key of keys) await get(shard, key);
  return store.lookups - before;
}

describe('KeyFilter', () => {
  it('has no false negatives and few false positives', async () => {
    const keys = fc.uniqueArray(fc.string({ unit: 'binary-ascii', maxLength: 40 }), {
      minLength: 1,
      maxLength: 200,
    });
    await fc.assert(
      fc.property(keys, fc.integer({ min: 0, max: 8000 }), (names, bytes) => {
        const filter = new KeyFilter(bytes, OWN);
        const all = names.map((name) => dataKey(OWN, name.length, 0, name));
        for (const key of all) filter.add(key);
        expect(all.every((key) => filter.mayContain(key))).toBe(true);
      }),
    );
    const filter = new KeyFilter(2 ** 21, OWN);
    const keyOf = (i: number) => dataKey(OWN, i % 256, 0, `bench:${String(i).padStart(12, '0')}`);
    for (let i = 0; i < 100_000; i++) filter.add(keyOf(i));
    let falsePositives = 0;
    for (let i = 100_000; i < 200_000; i++) if (filter.mayContain(keyOf(i))) falsePositives++;
    expect(falsePositives).toBeLessThan(500);
  });

  it('indexes key prefixes up to the first few delimiters', async () => {
    const unit = fc.constantFrom('a', 'b', ':', '/');
    const keys = fc.array(fc.string({ unit, maxLength: 12 }), { minLength: 1, maxLength: 50 });
    await fc.assert(
      fc.property(keys, (names) => {
        const filter = new KeyFilter(2 ** 16, OWN);
        for (const name of names) filter.add(dataKey(OWN, 3, 0, name));
        for (const name of names) {
          const delimiters = [...name.matchAll(/[:/]/g)].slice(0, MAX_INDEXED_PREFIXES);
          for (const { index } of delimiters) {
            const keyPrefix = dataKey(OWN, 3, 0, name.slice(0, index + 1));
            expect(filter.mayContain(keyPrefix)).toBe(true);
          }
        }
        expect(filter.mayContain(dataKey(OWN, 3, 0, 'c:'))).toBe(false);
      }),
    );
  });

  it('rules out keys under an older storage prefix only in loaded buckets', async () => {
    const filter = new KeyFilter(1000, OWN);
    const keyIn = (bucket: number) => dataKey(OLD, bucket, 0, 'a');
    expect(filter.mayContain(keyIn(3))).toBe(true);
    const spans = [{ storagePrefix: OLD, range: { first: 2, last: 3 } }];
    await filter.load({ store: await openMemoryStore(), clock: systemClock }, spans, () => false);
    expect([1, 2, 3, 4].map((bucket) => filter.mayContain(keyIn(bucket)))).toEqual([
      true,
      false,
      false,
      true,
    ]);
  });

  it('loads a large store slowly, unless absent keys are looked up', async () => {
    const page = Array.from({ length: 1000 }, () => [dataKey(OLD, 0, 0, 'a'), Buffer.alloc(0)]);
    const spans = [{ storagePrefix: OLD, range: { first: 0, last: 0 } }];
    async function countPauses(missesPerPage: number): Promise<number> {
      const filter = new KeyFilter(1000, OWN);
      let [pages, pauses] = [260, 0];
      const next = async () => {
        for (let i = 0; i < missesPerPage; i++) filter.onMiss();
        return pages-- > 0 ? page : [];
      };
      const store = { iterate: () => ({ next, close: async () => undefined }) };
      const clock: Clock = Object.create(systemClock);
      clock.after = (_ms, callback) => {
        pauses++;
        return systemClock.after(0, callback);
      };
      await filter.load({ store: store as unknown as OrderedStore, clock }, spans, () => false);
      return pauses;
    }
    expect(await countPauses(0)).toBe(10);
    expect(await countPauses(2)).toBe(0);
  });

  it('ignores records of other tables', () => {
    const filter = new KeyFilter(4, OWN);
    for (let i = 0; i < 100; i++) filter.add(recordKey(OWN, 0, 'sessions', `row ${i}`));
    expect(filter.mayContain(dataKey(OWN, 0, 0, 'a'))).toBe(false);
  });
});

describe('a key that is written for the first time', () => {
  const absent = ['x', 'y', 'z'];

  it('needs no lookup in a new store', async () => {
    const store = spyStore(await openMemoryStore());
    const { state, shard } = await openShard({ store });
    await put(shard, 'a', 'one');
    await state.flush();
    for (const key of ['b', 'c', 'd']) await put(shard, key, 'two');
    expect(store.lookups).toBe(0);
    expect(shard.counts().keys).toBe(4);
    await state.close();
  });

  it.each(['between loads', 'during a load'])(
    'needs no lookup after many more keys than the filter holds have come and gone %s',
    async (when) => {
      let resumeLoad = (): void => undefined;
      const resumed = new Promise<void>((resolve) => {
        resumeLoad = resolve;
      });
      if (when === 'between loads') resumeLoad();
      const store = spyStore(onFilterPage(() => resumed)(await openMemoryStore()));
      const { state } = await openState({ store, keyCacheBytes: 1024 });
      const shard = state.create(descriptorAt(state.allocatePrefix()));
      await put(shard, 'kept', 'one');
      const names = (round: number) => Array.from({ length: 40 }, (_, i) => `${round}-${i}`);
      for (let round = 0; round < 50; round++) {
        for (const key of names(round)) await put(shard, key, 'two');
        await state.flush();
        for (const key of names(round)) await del(shard, key);
      }
      await state.flush();
      resumeLoad();
      let round = 50;
      await expect.poll(() => countLookups(store, shard, names(round++))).toBeLessThan(8);
      expect(await get(shard, 'kept')).toBe('one');
      expect(shard.counts().keys).toBe(1);
      await state.close();
    },
  );

  /** More keys than one page holds, all in one bucket. */
  const stored = Array.from({ length: 1500 }, (_, i) => `{a}${i}`);

  /** Restarts a node that holds `stored`. `wrap` intercepts the restarted node's store. */
  async function restart(wrap = (store: OrderedStore) => store) {
    const before = await openShard();
    for (const key of stored) await put(before.shard, key, 'one');
    await before.state.close();
    const store = spyStore(wrap(before.store));
    const { state, hooks } = await openState({ store });
    return { store, state, hooks, shard: state.shard(GROUP) };
  }

  /** Awaits `onPage` after each read of the filter's load, before the load sees the page. */
  const onFilterPage =
    (onPage: (page: StorePage) => Promise<void>) =>
    (store: OrderedStore): OrderedStore => ({
      ...store,
      iterate(range) {
        const iterator = store.iterate(range);
        if (!range.keysOnly || bucketOfKey(range.gte) !== refFor('a').bucket) return iterator;
        const next = async (count: number) => {
          const page = await iterator.next(count);
          await onPage(page);
          return page;
        };
        return { ...iterator, next };
      },
    });

  it('needs a lookup after a restart only until the startup sweep ends', async () => {
    const { store, state, shard } = await restart();
    expect(await countLookups(store, shard, absent)).toBe(3);
    await state.sweep();
    expect(await countLookups(store, shard, ['p', 'q', '{a}new'])).toBe(0);
    for (const key of stored) expect(await get(shard, key)).toBe('one');
    await state.close();
  });

  it('is distinguished from keys that are written while the filter loads', async () => {
    const written: string[] = [];
    const { state, shard } = await restart(
      onFilterPage(async () => {
        const key = `{a}-${written.length}`;
        written.push(key);
        await put(shard, key, 'two');
        await put(shard, `{a}${1000 - written.length}`, 'two');
        await state.flush();
      }),
    );
    await state.sweep();
    expect(written.length).toBeGreaterThan(2);
    for (const key of written) expect(await get(shard, key)).toBe('two');
    expect(shard.counts().keys).toBe(stored.length + written.length);
    await state.close();
  });

  it('still needs a lookup in a bucket whose iterator fails at its end', async () => {
    const { store, state, hooks, shard } = await restart(
      onFilterPage(async (page) => {
        if (page.length === 0) throw new StoreFailed('iterate', new Error('Corruption: bad table'));
      }),
    );
    await state.sweep();
    expect(await countLookups(store, shard, ['{a}new'])).toBe(1);
    expect(await countLookups(store, shard, absent)).toBe(0);
    expect(hooks.fatal).toEqual([]);
    await state.close();
  });

  it('is distinguished from keys received in a snapshot', async () => {
    const from = await openShard();
    for (const key of ['a', 'b']) await put(from.shard, key, 'one');
    const sent = await from.state.snapshot(GROUP);

    const store = spyStore(await openMemoryStore());
    const { state } = await openState({ store });
    const encoded = encodeDescriptor(sent.descriptor);
    const incoming = state.receive(GROUP, replicaId(9), encoded);
    for await (const chunk of sent.chunks) await incoming.chunk(chunk);
    const installed = await incoming.finish(sent.summary());
    const shard = await state.install(GROUP, installed);
    await sent.close();
    expect(await countLookups(store, shard, absent)).toBe(0);
    expect(await get(shard, 'a')).toBe('one');
    await put(shard, 'b', 'two');
    await state.flush();
    expect((await state.scrub(GROUP, { bytesPerSecond: 1e9 })).problem).toBeNull();
    await state.close();
    await from.state.close();
  });

  it('keeps counters, digests and expiries correct across deletes, FLUSHDB and restarts', async () => {
    const step = fc.record({
      act: fc.constantFrom('put', 'put', 'put', 'del', 'wipe', 'flush', 'sweep', 'restart'),
      key: fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f'),
      deadline: fc.option(fc.integer({ min: 1, max: 9 }), { nil: undefined }),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), async (steps) => {
        const store = await openMemoryStore();
        // One cache set and a tiny filter, to force constant eviction.
        const options = { store, keyCacheBytes: 600 };
        let { state } = await openState(options);
        let shard = state.create(descriptorAt(state.allocatePrefix()));
        const model = new Map<string, string>();
        for (const [at, { act, key, deadline }] of steps.entries()) {
          if (act === 'put') {
            await put(shard, key, String(at), deadline);
            model.set(key, String(at));
          } else if (act === 'del') {
            await del(shard, key);
            model.delete(key);
          } else if (act === 'wipe') {
            const revision = (shard.descriptor.revision + 1) as never;
            shard.clearDatabase(0, revision);
            shard.update({ revision });
            model.clear();
          } else if (act === 'flush') await state.flush();
          else if (act === 'sweep') await state.sweep();
          else {
            await state.close();
            state = (await openState(options)).state;
            shard = state.shard(GROUP);
          }
        }
        for (const key of ['a', 'b', 'c', 'd', 'e', 'f']) {
          expect(await get(shard, key)).toBe(model.get(key) ?? null);
        }
        expect(shard.counts().keys).toBe(model.size);
        // A snapshot waits for FLUSHDB GC and verifies all counters.
        const sent = await state.snapshot(GROUP);
        for await (const _ of sent.chunks);
        await sent.close();
        expect((await state.scrub(GROUP, { bytesPerSecond: 1e9 })).problem).toBeNull();
        await state.close();
      }),
      { numRuns: 150 },
    );
  });
});

it('distinguishes keys by storage prefix and database', () => {
  const filter = new KeyFilter(1000, OWN);
  const { bucket, key } = refFor('a');
  filter.add(dataKey(OWN, bucket, 0, key));
  expect(filter.mayContain(dataKey(OWN, bucket, 0, key))).toBe(true);
  expect(filter.mayContain(dataKey(OWN, bucket, 1, key))).toBe(false);
  expect(filter.mayContain(dataKey(storagePrefix(6), bucket, 0, key))).toBe(false);
});

it.each([
  [MAX_LOADED_STORE_BYTES, 0],
  [MAX_LOADED_STORE_BYTES + 1, 1],
])(
  'after a start with %i bytes of tables, an absent key costs %i lookups',
  async (bytes, count) => {
    const first = await openShard();
    await put(first.shard, '{a}stored', 'v');
    await first.state.flush();
    const tables = { diskBytes: () => bytes, reads: { pendingReads: 0 } } as StoreTables;
    const store = spyStore({ ...first.store, tables });
    const { state } = await openState({ store });
    await state.sweep();
    const shard = state.shard(GROUP)!;
    expect(await countLookups(store, shard, ['{a}absent'])).toBe(count);
    expect(await get(shard, '{a}stored')).toBe('v');
    await state.close();
  },
);

it('reloads the stale filter of a large store, once its writes justify reading it', async () => {
  const bytes = MAX_LOADED_STORE_BYTES + 1;
  const tables = { diskBytes: () => bytes, reads: { pendingReads: 0 } } as StoreTables;
  const store = spyStore({ ...(await openMemoryStore()), tables });
  const { state, shard } = await openShard({ store, keyCacheBytes: 1024, clock: systemClock });
  const names = (round: number) => Array.from({ length: 40 }, (_, i) => `${round}-${i}`);
  await put(shard, 'kept', 'one');
  let round = 0;
  for (; round < 50; round++) {
    for (const key of names(round)) await put(shard, key, 'two');
    await state.flush();
    for (const key of names(round)) await del(shard, key);
  }
  expect(await countLookups(store, shard, names(round++))).toBeGreaterThan(20);

  for (let i = 0; i < 16; i++) {
    await put(shard, 'large', Buffer.alloc(Math.ceil((RELOAD_WRITTEN_SHARE * bytes) / 16)));
    await state.flush();
  }
  await expect.poll(() => countLookups(store, shard, names(round++))).toBeLessThan(8);
  expect(await get(shard, 'kept')).toBe('one');
  await state.close();
});

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { replicaId } from '../../../../src/shard/ids.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import { encodeDescriptor } from '../../../../src/storage/store/encoding/descriptor.js';
import { KeyMetaCache, SLOT_BYTES } from '../../../../src/storage/store/read/key-meta-cache.js';
import type { KeyMeta, KeyRef, ShardState } from '../../../../src/storage/store/types.js';
import { del, descriptorAt, GROUP, get, openShard, openState, put, refFor } from '../helpers.js';

const SET_BYTES = 8 * SLOT_BYTES;

const number53 = fc.maxSafeNat();
const anyMeta: fc.Arbitrary<KeyMeta | null> = fc.option(
  fc.record({
    type: fc.nat(255),
    flags: fc.nat(255),
    revision: number53,
    created: number53,
    expiresAt: fc.option(number53),
    size: fc.nat(8 * 1024 * 1024),
    crc: fc.nat(0xffffffff),
    tree: fc.constant(null),
  }),
) as never;
const anyRef: fc.Arbitrary<KeyRef> = fc.record({
  bucket: fc.constantFrom(0, 1, 255),
  database: fc.constantFrom(0, 15),
  key: fc.constantFrom('', '\0', '\0\0', 'a', 'b', 'ab', 'ba', '\xff', 'a\xff', 'x'.repeat(99)),
});
const modelKey = (salt: number, { bucket, database, key }: KeyRef): string =>
  `${salt}/${bucket}/${database}/${key}`;

describe('KeyMetaCache', () => {
  it('returns what was put last, or nothing, and removes what it returns', async () => {
    const step = fc.record({
      salt: fc.integer({ min: 1, max: 2 }),
      ref: anyRef,
      isPut: fc.boolean(),
      meta: anyMeta,
    });
    await fc.assert(
      fc.property(
        fc.array(step, { maxLength: 150 }),
        fc.integer({ min: 0, max: 4 }),
        number53,
        (steps, sets, seed) => {
          const cache = new KeyMetaCache(sets * SET_BYTES, seed);
          const model = new Map<string, KeyMeta | null>();
          for (const { salt, ref, isPut, meta } of steps) {
            const name = modelKey(salt, ref);
            if (isPut) {
              cache.put(salt, ref, meta);
              model.set(name, meta);
              if (sets > 0) {
                expect(cache.take(salt, ref)).toEqual(meta);
                cache.put(salt, ref, meta);
              }
            } else {
              const found = cache.take(salt, ref);
              if (found !== undefined) expect(found).toEqual(model.get(name));
              model.delete(name);
              expect(cache.take(salt, ref)).toBeUndefined();
            }
            expect(cache.size).toBeLessThanOrEqual(Math.min(model.size, sets * 8));
          }
        },
      ),
    );
  });

  it('evicts only from full sets and reaches nearly full occupancy', () => {
    const cache = new KeyMetaCache(1000 * SET_BYTES, 7);
    const meta: KeyMeta = { type: 1, flags: 0, size: 5, crc: 9, tree: null } as never;
    const full = { ...meta, revision: 3, created: 2, expiresAt: null } as KeyMeta;
    for (let i = 0; i < 2000; i++) cache.put(1, { bucket: 0, database: 0, key: `key${i}` }, full);
    // Two of eight slots taken on average: a set with nine keys is about one in five thousand.
    expect(cache.size).toBeGreaterThan(1990);
    for (let i = 2000; i < 30_000; i++) {
      cache.put(1, { bucket: 0, database: 0, key: `key${i}` }, full);
    }
    expect(cache.size).toBeGreaterThan(7950);
    expect(cache.size).toBeLessThanOrEqual(8000);
  });

  it('stores nothing if its budget is below one set', () => {
    const cache = new KeyMetaCache(SET_BYTES - 1, 7);
    cache.put(1, refFor('a'), null);
    expect(cache.take(1, refFor('a'))).toBeUndefined();
  });
});

/** A cache of only a few sets, to force frequent evictions. */
const TINY = { keyCacheBytes: 5 * SET_BYTES, syncReadBudgetMs: 1 };

async function expectMeta(
  shard: ShardState,
  key: string,
  expected: { readonly size: number; readonly expiresAt: number | null } | null,
): Promise<void> {
  await shard.load([{ ...refFor(key), need: 'meta' }]);
  const meta = shard.meta(refFor(key));
  if (expected === null) expect(meta).toBeNull();
  else expect(meta).toMatchObject(expected);
}

describe('cached key metadata', () => {
  it('is never stale', async () => {
    const step = fc.record({
      kind: fc.constantFrom('put', 'put', 'del', 'flush', 'awaitFlush', 'turn', 'readMeta', 'read'),
      key: fc.nat(40),
      size: fc.nat(9),
      expiresAt: fc.option(fc.integer({ min: 1, max: 50 })),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 120 }), async (steps) => {
        const { state, shard } = await openShard(TINY);
        const model = new Map<string, { size: number; expiresAt: number | null }>();
        for (const { kind, key: number, size, expiresAt } of steps) {
          const key = `k${number}`;
          if (kind === 'put') {
            await put(shard, key, 'v'.repeat(size), expiresAt ?? undefined);
            model.set(key, { size, expiresAt });
          } else if (kind === 'del') {
            await del(shard, key);
            model.delete(key);
          } else if (kind === 'flush') {
            void state.flush();
          } else if (kind === 'awaitFlush') {
            await state.flush();
          } else if (kind === 'turn') {
            await new Promise(setImmediate);
          } else if (kind === 'readMeta') {
            await expectMeta(shard, key, model.get(key) ?? null);
          } else {
            const value = await get(shard, key);
            expect(value?.length).toBe(model.get(key)?.size);
          }
        }
        for (let i = 0; i <= 40; i++) await expectMeta(shard, `k${i}`, model.get(`k${i}`) ?? null);
        const bytes = [...model].reduce((sum, [key, { size }]) => sum + key.length + size, 0);
        expect(shard.counts()).toEqual({ keys: model.size, bytes });
        expect((await state.scrub(GROUP, { bytesPerSecond: 1e9 })).problem).toBeNull();
        const expired = await shard.findExpired(100 as never, 1000);
        const expiring = [...model].filter(([, { expiresAt }]) => expiresAt !== null);
        expect(expired.map(({ ref }) => ref.key).sort()).toEqual(
          expiring.map(([key]) => key).sort(),
        );
        await state.close();
      }),
      { numRuns: 60 },
    );
  });

  it('avoids store reads, including for absent keys', async () => {
    const base = await openMemoryStore();
    let reads = 0;
    const store = {
      ...base,
      getSync: (key: Uint8Array) => {
        reads++;
        return base.getSync(key);
      },
      // On a slow machine, reads that exceed the read budget use getMany.
      getMany: (keys: readonly Uint8Array[]) => {
        reads += keys.length;
        return base.getMany(keys);
      },
    };
    // Restart, so that the key filter cannot rule out any key.
    const before = await openShard({ store: base });
    for (let i = 0; i < 100; i++) await put(before.shard, `k${i}`, 'v');
    await before.state.close();
    const { state } = await openState({ store, keyCacheBytes: 73 * SET_BYTES });
    const shard = state.shard(GROUP);
    for (let i = 0; i < 100; i++) await put(shard, `k${i}`, 'v');
    await shard.load([{ ...refFor('absent'), need: 'meta' }]);
    expect(reads).toBe(101);
    await state.flush();
    for (let round = 0; round < 3; round++) {
      for (let i = 0; i < 100; i++) await put(shard, `k${i}`, 'w');
      await expectMeta(shard, 'absent', null);
      await state.flush();
    }
    expect(state.stats().metaCacheEntries).toBeGreaterThan(50);
    expect(state.stats().recordsInMemory).toBeLessThan(50);
    expect(reads).toBe(101);
    await state.close();
  });

  it('is not inherited by a replacement replica', async () => {
    const source = await openShard();
    await put(source.shard, 'k1', 'from the snapshot');
    const outgoing = await source.state.snapshot(GROUP);
    const { state, shard } = await openShard(TINY);
    for (let i = 0; i < 30; i++) await put(shard, `k${i}`, 'old');
    await state.flush();
    for (let i = 30; i < 60; i++) await get(shard, `k${i}`);
    expect(state.stats().metaCacheEntries).toBeGreaterThan(10);

    const encoded = encodeDescriptor(outgoing.descriptor);
    const incoming = state.receive(GROUP, replicaId(2), encoded);
    for await (const chunk of outgoing.chunks) await incoming.chunk(chunk);
    const installed = await state.install(GROUP, await incoming.finish(outgoing.summary()));
    await outgoing.close();
    for (let i = 0; i < 60; i++) {
      await expectMeta(installed, `k${i}`, i === 1 ? { size: 17, expiresAt: null } : null);
    }

    for (let i = 60; i < 90; i++) await get(installed, `k${i}`);
    state.drop(GROUP);
    const recreated = state.create(descriptorAt(state.allocatePrefix()));
    for (let i = 0; i < 60; i++) await expectMeta(recreated, `k${i}`, null);
    await state.close();
    await source.state.close();
  });
});

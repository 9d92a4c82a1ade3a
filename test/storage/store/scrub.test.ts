import { setImmediate as endOfTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import type { OrderedStore } from '../../../src/storage/engine/ordered-store.js';
import {
  storagePrefixOf,
  TABLE_CODES,
  tableOfKey,
} from '../../../src/storage/store/encoding/keys.js';
import { damage, descriptorAt, GROUP, openShard, openState, put } from './helpers.js';

/** A store that counts the snapshots taken of it. */
function spyStore(store: OrderedStore): OrderedStore & { snapshots: number } {
  return {
    ...store,
    snapshots: 0,
    snapshot() {
      this.snapshots++;
      return store.snapshot();
    },
  };
}

describe('the scrub', () => {
  it('reads only owned buckets and groups small ones into one step', async () => {
    const store = spyStore(await openMemoryStore());
    const { state } = await openState({ store });
    const range = { first: 64, last: 127 };
    const shard = state.create(descriptorAt(state.allocatePrefix(), { range }));
    expect(shard.descriptor.range).toEqual(range);
    await state.flush();
    store.snapshots = 0;
    const result = await state.scrub(GROUP, { bytesPerSecond: 1e9 });
    expect(result).toMatchObject({ buckets: 64, records: 0, problem: null });
    // One step, plus one check for further buckets.
    expect(store.snapshots).toBeLessThanOrEqual(2);
    await state.close();
  });

  it('finds a single corrupt record in a replica that takes many steps', async () => {
    const store = await openMemoryStore();
    const { state, shard } = await openShard({ store });
    for (let i = 0; i < 60; i++) await put(shard, `key ${i}`, Buffer.alloc(30_000, i));
    await state.close();
    const isKeyRecord = (key: Buffer) =>
      storagePrefixOf(key) > 0 && tableOfKey(key) === TABLE_CODES.keys;
    for (const target of [0, 29, 59]) {
      let at = 0;
      const pick = (key: Buffer) => isKeyRecord(key) && at++ === target;
      const flip = (value: Buffer) => {
        value[20_000] = (value[20_000] as number) ^ 1;
        return value;
      };
      const clean = await openState({ store });
      const whole = await clean.state.scrub(GROUP, { bytesPerSecond: 1e9 });
      expect(whole).toMatchObject({ buckets: 256, records: 60, problem: null });
      await clean.state.close();
      expect(await damage(store, pick, flip)).toBe(1);
      const { state: spoiled } = await openState({ store });
      const result = await spoiled.scrub(GROUP, { bytesPerSecond: 1e9 });
      expect(result.problem).toMatch(/checksum mismatch/);
      expect(result.records).toBe(target + 1);
      await spoiled.close();
      at = 0;
      expect(await damage(store, pick, flip)).toBe(1);
    }
  });

  it('stops while disk space is low', async () => {
    const store = await openMemoryStore();
    const { state, setDiskLow, shard } = await openShard({ store });
    for (let i = 0; i < 60; i++) await put(shard, `{one}:${i}`, Buffer.alloc(30_000, i));
    // A full scrub would take a minute at this rate.
    const reading = state.scrub(GROUP, { bytesPerSecond: 30_000 });
    await state.flush();
    await endOfTurn();
    setDiskLow(true);
    expect(await reading).toMatchObject({ problem: null });
    expect((await reading).records).toBeLessThan(60);
    expect(await state.scrub(GROUP, { bytesPerSecond: 1e9 })).toMatchObject({
      buckets: 0,
      records: 0,
    });
    setDiskLow(false);
    expect(await state.scrub(GROUP, { bytesPerSecond: 1e9 })).toMatchObject({ records: 60 });
    await state.close();
  });
});

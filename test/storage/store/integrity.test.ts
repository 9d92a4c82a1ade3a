/** Corruption or data loss in the storage engine must never produce a wrong reply. */
import { cp, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { openLevelStore } from '../../../src/storage/engine/level-store.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import { type OrderedStore, StoreFailed } from '../../../src/storage/engine/ordered-store.js';
import {
  bucketOfKey,
  storagePrefixOf,
  TABLE_CODES,
  tableOfKey,
} from '../../../src/storage/store/encoding/keys.js';
import { CRC_BYTES, KEY_META_BYTES } from '../../../src/storage/store/encoding/records.js';
import {
  damage,
  GROUP,
  get,
  openShard,
  openState,
  put,
  recordingHooks,
  refFor,
  scanAll,
} from './helpers.js';

const flip = (bit: number) => (value: Buffer) => {
  value[bit >> 3] = (value[bit >> 3] as number) ^ (1 << (bit & 7));
  return value;
};
const isKeyRecord = (key: Buffer): boolean =>
  storagePrefixOf(key) > 0 && tableOfKey(key) === TABLE_CODES.keys;

/** A store with three keys, flushed and closed. */
async function populatedStore(): Promise<OrderedStore> {
  const { state, shard, store } = await openShard();
  for (const key of ['a', 'b', 'c']) await put(shard, key, `value of ${key}`, 5000);
  shard.putRecord('sessions', 7, 'session', Buffer.from('reply'), true);
  await state.flush();
  await state.close();
  return store;
}

describe('a flipped bit in a stored record', () => {
  it('is detected by the next read of the key', async () => {
    const store = await populatedStore();
    const { bucket } = refFor('a');
    const pick = (key: Buffer) => isKeyRecord(key) && bucketOfKey(key) === bucket;
    const recordBytes = KEY_META_BYTES + 'value of a'.length + CRC_BYTES;
    for (let bit = 0; bit < 8 * recordBytes; bit += 7) {
      await damage(store, pick, flip(bit));
      const { state, hooks } = await openState({ store });
      await expect(get(state.shard(GROUP), 'a')).rejects.toMatchObject({ code: 'CORRUPT' });
      await expect(scanAll(state.shard(GROUP))).rejects.toMatchObject({ code: 'CORRUPT' });
      expect(hooks.corrupt[0]?.group).toBe(GROUP);
      expect(await get(state.shard(GROUP), 'b')).toBe('value of b');
      await state.close();
      await damage(store, pick, flip(bit));
    }
  });

  it('is detected by an asynchronous read', async () => {
    const store = await populatedStore();
    await damage(store, isKeyRecord, flip(100));
    const { state } = await openState({ store, syncReadBudgetMs: 0 });
    await expect(get(state.shard(GROUP), 'a')).rejects.toMatchObject({ code: 'CORRUPT' });
    await state.close();
  });

  it('is found by the scrub in any table', async () => {
    for (const table of [TABLE_CODES.keys, TABLE_CODES.expiryIndex, TABLE_CODES.sessions]) {
      const store = await populatedStore();
      const pick = (key: Buffer) => storagePrefixOf(key) > 0 && tableOfKey(key) === table;
      expect(await damage(store, pick, flip(3))).toBeGreaterThan(0);
      const { state, hooks } = await openState({ store });
      const result = await state.scrub(GROUP, { bytesPerSecond: 1e9 });
      expect(result.problem).not.toBeNull();
      expect(hooks.corrupt.length).toBeGreaterThan(0);
      await state.close();
    }
  });

  it('in the expiry index marks only that replica as corrupt', async () => {
    const store = await populatedStore();
    await damage(store, (key) => tableOfKey(key) === TABLE_CODES.expiryIndex, flip(1));
    const { state } = await openState({ store });
    expect(state.damage).toBeNull();
    expect(state.corrupt.get(GROUP)).toMatch(/expiry index/);
    expect(state.descriptors.has(GROUP)).toBe(true);
    await state.close();
  });

  it('in a session record fails loading the sessions', async () => {
    const store = await populatedStore();
    await damage(store, (key) => tableOfKey(key) === TABLE_CODES.sessions, flip(9));
    const { state } = await openState({ store });
    const read = async () => {
      for await (const row of state.shard(GROUP).records('sessions')) expect(row).toBeUndefined();
    };
    await expect(read()).rejects.toMatchObject({ code: 'CORRUPT' });
    await state.close();
  });

  it('in a node-level record marks the entire store as damaged', async () => {
    const clean = await openState({ store: await populatedStore() });
    expect(clean.state.damage).toBeNull();
    await clean.state.close();
    for (const kind of 'bpnr') {
      const store = await populatedStore();
      const pick = (key: Buffer) => storagePrefixOf(key) === 0 && key[4] === kind.charCodeAt(0);
      expect(await damage(store, pick, flip(12))).toBeGreaterThan(0);
      const { state } = await openState({ store });
      expect(state.damage).not.toBeNull();
      expect(state.damage).toMatch(/damaged|check/);
      await state.close();
    }
  });
});

describe('a lost record', () => {
  it('is detected by the scrubber in the key table and the expiry index', async () => {
    for (const table of [TABLE_CODES.keys, TABLE_CODES.expiryIndex]) {
      const store = await populatedStore();
      let first = true;
      const pick = (key: Buffer) => {
        const hit = first && storagePrefixOf(key) > 0 && tableOfKey(key) === table;
        if (hit) first = false;
        return hit;
      };
      expect(await damage(store, pick, () => null)).toBe(1);
      const { state } = await openState({ store });
      const result = await state.scrub(GROUP, { bytesPerSecond: 1e9 });
      expect(result.problem).toMatch(
        table === TABLE_CODES.keys ? /bucket \d+/ : /expiry index does not match/,
      );
      await state.close();
    }
  });

  it('is detected on read if the key metadata is cached', async () => {
    const { state, shard, store, hooks } = await openShard();
    await put(shard, 'a', 'old');
    await state.flush();
    let old: Buffer | undefined;
    await damage(store, isKeyRecord, (value) => {
      old = Buffer.from(value);
      return value;
    });
    await put(shard, 'a', 'new');
    await state.flush();
    await damage(store, isKeyRecord, () => old as Buffer);
    await expect(get(shard, 'a')).rejects.toMatchObject({ code: 'CORRUPT' });
    expect(hooks.corrupt[0]?.reason).toMatch(/stale record/);
    await state.close();
  });
});

describe('a batch that is lost', () => {
  const isNumber = (n: number) => (key: Buffer) =>
    storagePrefixOf(key) === 0 && key[4] === 0x62 && key.readBigUInt64BE(5) === BigInt(n);

  it('is detected by a gap in the sequence numbers', async () => {
    for (let lost = 1; lost <= 4; lost++) {
      const { state, shard, store } = await openShard();
      for (let i = 0; i < 5; i++) {
        await put(shard, `k${i}`, 'v');
        await state.flush();
      }
      await state.close();
      expect(await damage(store, isNumber(lost), () => null)).toBe(1);
      const again = await openState({ store });
      expect(again.state.damage).not.toBeNull();
      expect(again.state.damage).toContain(`batch ${lost}`);
      await again.state.close();
    }
  });

  it('is not reported when old sequence numbers were pruned', async () => {
    const { state, shard, store } = await openShard({ lossDetectionWindowBytes: 2000 });
    for (let i = 0; i < 20; i++) {
      await put(shard, `k${i}`, Buffer.alloc(300));
      await state.flush();
    }
    await state.close();
    let numbers = 0;
    await damage(
      store,
      (key) => storagePrefixOf(key) === 0 && key[4] === 0x62,
      (value) => {
        numbers++;
        return value;
      },
    );
    expect(numbers).toBeLessThan(10);
    expect(numbers).toBeGreaterThan(1);
    const again = await openState({ store, lossDetectionWindowBytes: 2000 });
    expect(again.state.damage).toBeNull();
    await put(again.state.shard(GROUP), 'more', 'v');
    await again.state.flush();
    await again.state.close();
    const third = await openState({ store, lossDetectionWindowBytes: 2000 });
    expect(third.state.damage).toBeNull();
    await third.state.close();
  });

  it('is reported when all sequence numbers are missing', async () => {
    const store = await populatedStore();
    await damage(
      store,
      (key) => storagePrefixOf(key) === 0 && key[4] === 0x62,
      () => null,
    );
    const { state } = await openState({ store });
    expect(state.damage).toMatch(/all batch sequence numbers/);
    await state.close();
  });
});

describe('a write that fails', () => {
  it('is reported once as fatal and blocks all later writes', async () => {
    const base = await openMemoryStore();
    let full = false;
    const store: OrderedStore = {
      ...base,
      batch() {
        const batch = base.batch();
        const inner = { put: batch.put.bind(batch), del: batch.del.bind(batch) };
        return {
          ...inner,
          get length() {
            return batch.length;
          },
          abandon: () => batch.abandon(),
          write: () =>
            full
              ? Promise.reject(new StoreFailed('write', new Error('No space left on device')))
              : batch.write(),
        };
      },
    };
    const hooks = recordingHooks();
    const { state, shard } = await openShard({ store, hooks });
    await put(shard, 'a', '1');
    await state.flush();
    full = true;
    await put(shard, 'b', '2');
    await expect(state.flush()).rejects.toMatchObject({ code: 'ENOSPC' });
    full = false;
    await expect(state.flush()).rejects.toMatchObject({ code: 'ENOSPC' });
    expect(hooks.fatal.length).toBe(1);
    expect(hooks.fatal[0]).toMatchObject({ code: 'ENOSPC' });
    expect(state.flushed(GROUP).index).toBe(11);
    expect(await get(shard, 'b')).toBe('2');
    await state.close();
  });

  it('is also fatal if the batch of a flush cannot be filled', async () => {
    const base = await openMemoryStore();
    const outOfMemory = new RangeError('Array buffer allocation failed');
    let failsNextBatch = false;
    const store: OrderedStore = {
      ...base,
      batch() {
        if (!failsNextBatch) return base.batch();
        failsNextBatch = false;
        return Object.assign(base.batch(), {
          put() {
            throw outOfMemory;
          },
        });
      },
    };
    const hooks = recordingHooks();
    const { state, shard } = await openShard({ store, hooks });
    await state.flush();
    const flushed = state.flushed(GROUP);
    await put(shard, 'a', '1');
    failsNextBatch = true;
    await expect(state.flush()).rejects.toBe(outOfMemory);
    // This flush would lack `a`, but would let the WAL discard its entry.
    await put(shard, 'b', '2');
    await expect(state.flush()).rejects.toBe(outOfMemory);
    expect(state.flushed(GROUP)).toEqual(flushed);
    expect(hooks.fatal).toEqual([outOfMemory]);
    await state.close();
  });
});

describe('on LevelDB', () => {
  let dir = '';
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'rkv-state-'));
  });
  afterEach(() => rm(dir, { recursive: true, force: true }));

  it('preserves records, counters, digest and applied index across a restart', async () => {
    const first = await openLevelStore(dir);
    const initial = await openShard({ store: first });
    for (let i = 0; i < 500; i++) await put(initial.shard, `key${i}`, `value${i}`, i + 1);
    const before = { digest: initial.shard.digest(), counts: initial.shard.counts() };
    await initial.state.close();
    await first.close();
    const second = await openLevelStore(dir);
    const { state, hooks } = await openState({ store: second, syncReadBudgetMs: 0 });
    const shard = state.shard(GROUP);
    expect(state.damage).toBeNull();
    expect({ digest: shard.digest(), counts: shard.counts() }).toEqual(before);
    expect(shard.descriptor.applied.index).toBe(510);
    expect((await scanAll(shard, { count: 33 })).length).toBe(500);
    expect((await scanAll(shard, { count: 33, reverse: true })).length).toBe(500);
    expect((await shard.findExpired(10_000 as never, 1000)).length).toBe(500);
    expect(await get(shard, 'key77')).toBe('value77');
    expect((await state.scrub(GROUP, { bytesPerSecond: 1e9 })).records).toBe(1000);
    expect(hooks.corrupt).toEqual([]);
    await state.close();
    await second.close();
  });

  it('detects a corrupt LevelDB log or recovers an exact prefix', async () => {
    const live = join(dir, 'live');
    const store = await openLevelStore(live);
    const { state, shard } = await openShard({ store });
    const history = new Map<number, [string, string][]>();
    for (let i = 0; i < 12; i++) {
      await put(shard, `k${i % 5}`, Buffer.alloc(9000, 97 + i));
      await state.flush();
      history.set(shard.descriptor.applied.index, await scanAll(shard));
    }
    await state.close();
    await store.close();
    const log = (await readdir(live)).find((name) => name.endsWith('.log')) as string;
    const size = (await readFile(join(live, log))).length;
    let lost = 0;
    for (let at = 50; at < size; at += Math.floor(size / 15)) {
      const copy = join(dir, `copy${at}`);
      await cp(live, copy, { recursive: true });
      const bytes = await readFile(join(copy, log));
      bytes[at] = (bytes[at] as number) ^ 16;
      await writeFile(join(copy, log), bytes);
      const corrupted = await openLevelStore(copy);
      const opened = await openState({ store: corrupted });
      if (opened.state.damage !== null) {
        lost++;
      } else if (opened.state.descriptors.size > 0) {
        const found = opened.state.shard(GROUP);
        expect(await scanAll(found)).toEqual(history.get(found.descriptor.applied.index));
      }
      await opened.state.close();
      await corrupted.close();
    }
    expect(lost).toBeGreaterThan(3);
  });

  it('scans backwards past a value larger than a page', async () => {
    const store = await openLevelStore(dir);
    const { state, shard } = await openShard({ store });
    for (let i = 0; i < 6; i++) await put(shard, `{t}${i}`, Buffer.alloc(40_000, 'x'));
    await state.flush();
    const keys = await scanAll(shard, { reverse: true, count: 2, to: '{t}4' });
    expect(keys.map(([key]) => key)).toEqual(['{t}3', '{t}2', '{t}1', '{t}0']);
    await state.close();
    await store.close();
  });
});

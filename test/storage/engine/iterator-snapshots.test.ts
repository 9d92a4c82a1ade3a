/** Regression tests for the LevelDB snapshot workaround (docs/internals/storage.md#read-views). */
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { openLevelStore } from '../../../src/storage/engine/level-store.js';
import type { OrderedStore, StoreSnapshot } from '../../../src/storage/engine/ordered-store.js';

const KEYS = 150;
const RECORDS_PER_BATCH = 50;

let folder: string;
let store: OrderedStore;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'rkv-level-views-'));
  // Small tables make it likely that a table boundary separates two versions of a key.
  store = await openLevelStore(folder, { writeBufferBytes: 256 * 1024, freeBytes: async () => 0 });
});

afterEach(async () => {
  await store.close();
  await rm(folder, { recursive: true });
});

const keyAt = (i: number): Buffer => Buffer.from(`k${String(i).padStart(6, '0')}`);

it('never resurrects an old value when compacting with open snapshots', async () => {
  let seed = 7;
  const below = (n: number): number => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed % n;
  };
  const records = new Map<number, string>();
  const snapshots: StoreSnapshot[] = [];
  for (let written = 0; written < 16_000; written += RECORDS_PER_BATCH) {
    const batch = store.batch();
    for (let n = 0; n < RECORDS_PER_BATCH; n++) {
      const i = below(KEYS);
      if (below(3) === 0) {
        records.delete(i);
        batch.del(keyAt(i));
      } else {
        // Incompressible, so that the values span several tables.
        const value = `${written + n}:${randomBytes(600 + below(1875)).toString('base64')}`;
        records.set(i, value);
        batch.put(keyAt(i), Buffer.from(value));
      }
    }
    await batch.write({ sync: false });
    if (written % 2500 === 0) {
      const first = below(KEYS);
      await store.compact({ gte: keyAt(first), lt: keyAt(first + below(30)) });
    }
    if (below(4) === 0) snapshots.push(store.snapshot());
    if (snapshots.length > 10) await snapshots.splice(below(10), 1)[0]?.close();
    if (written % 1000 !== 0) continue;
    for (let i = 0; i < KEYS; i++) {
      const found = store.getSync(keyAt(i));
      expect(found && Buffer.from(found).toString().replace(/:.*/, '')).toBe(
        records.get(i)?.replace(/:.*/, ''),
      );
    }
  }
  for (const snapshot of snapshots) await snapshot.close();
});

it('serves a consistent snapshot to late and interleaved readers', async () => {
  const write = async (round: number): Promise<void> => {
    const batch = store.batch();
    for (let i = 0; i < KEYS; i++) {
      const value = Buffer.from(`${round}`.padEnd(5_000, 'x'));
      if (round > 0 && i % 5 === 0) batch.del(keyAt(i));
      else batch.put(keyAt(i), value);
    }
    await batch.write({ sync: false });
  };
  const format = (records: readonly (readonly [Uint8Array, Uint8Array])[]): string[] =>
    records.map(
      ([key, value]) => `${Buffer.from(key)} ${Buffer.from(value).toString().slice(0, 2)}`,
    );
  const expected = (first: number, count: number): string[] =>
    Array.from({ length: count }, (_, n) => `${keyAt(first + n)} 0x`);
  await write(0);
  const snapshot = store.snapshot();
  const backwards = snapshot.iterate({ gte: keyAt(0), lt: keyAt(KEYS), reverse: true });
  for (let round = 1; round < 4; round++) {
    await write(round);
    await store.makeDurable();
    await store.compact({ gte: keyAt(0), lt: keyAt(KEYS) });
  }
  const left = snapshot.iterate({ gte: keyAt(10), lt: keyAt(14) });
  const right = snapshot.iterate({ gte: keyAt(100), lt: keyAt(KEYS) });
  expect(format(await left.next(3))).toEqual(expected(10, 3));
  expect(format(await right.next(2))).toEqual(expected(100, 2));
  expect(format(await left.next(3))).toEqual(expected(13, 1));
  expect(await left.next(3)).toEqual([]);
  right.seek(keyAt(120));
  expect(format(await right.next(2))).toEqual(expected(120, 2));
  expect(format(await right.next(2))).toEqual(expected(122, 2));
  const [found, absent] = await snapshot.getMany([keyAt(5), keyAt(KEYS)]);
  expect(found?.[0]).toBe('0'.charCodeAt(0));
  expect(absent).toBeUndefined();
  expect(format(await backwards.next(2))).toEqual(expected(KEYS - 2, 2).reverse());
  for (const open of [left, right, backwards, snapshot]) await open.close();
  expect(store.getSync(keyAt(5))).toBeUndefined();
});

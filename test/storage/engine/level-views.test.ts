/** Regression tests for the LevelDB snapshot workaround (ADR 19). */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { openLevelStore } from '../../../src/storage/engine/level-store.js';
import type { OrderedStore, StoreSnapshot } from '../../../src/storage/engine/ordered-store.js';

const KEYS = 150;
const ROWS_A_BATCH = 50;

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

const keyOf = (i: number): Buffer => Buffer.from(`k${String(i).padStart(6, '0')}`);

it('never resurrects an old value when compacting with open snapshots', async () => {
  let drawn = 7;
  const below = (n: number): number => {
    drawn = (drawn * 48_271) % 2_147_483_647;
    return drawn % n;
  };
  const rows = new Map<number, string>();
  const views: StoreSnapshot[] = [];
  for (let written = 0; written < 16_000; written += ROWS_A_BATCH) {
    const batch = store.batch();
    for (let n = 0; n < ROWS_A_BATCH; n++) {
      const i = below(KEYS);
      if (below(3) === 0) {
        rows.delete(i);
        batch.del(keyOf(i));
      } else {
        const value = `${written + n}:`.padEnd(800 + below(2500), 'x');
        rows.set(i, value);
        batch.put(keyOf(i), Buffer.from(value));
      }
    }
    await batch.write({ sync: false });
    if (written % 2500 === 0) {
      const first = below(KEYS);
      await store.compact({ gte: keyOf(first), lt: keyOf(first + below(30)) });
    }
    if (below(4) === 0) views.push(store.snapshot());
    if (views.length > 10) await views.splice(below(10), 1)[0]?.close();
    if (written % 1000 !== 0) continue;
    for (let i = 0; i < KEYS; i++) {
      const found = store.getSync(keyOf(i));
      expect(found && Buffer.from(found).toString().replace(/x+$/, '')).toBe(
        rows.get(i)?.replace(/x+$/, ''),
      );
    }
  }
  for (const view of views) await view.close();
});

it('serves a consistent snapshot to late and interleaved readers', async () => {
  const write = async (round: number): Promise<void> => {
    const batch = store.batch();
    for (let i = 0; i < KEYS; i++) {
      const value = Buffer.from(`${round}`.padEnd(5_000, 'x'));
      if (round > 0 && i % 5 === 0) batch.del(keyOf(i));
      else batch.put(keyOf(i), value);
    }
    await batch.write({ sync: false });
  };
  const shown = (rows: readonly (readonly [Uint8Array, Uint8Array])[]): string[] =>
    rows.map(([key, value]) => `${Buffer.from(key)} ${Buffer.from(value).toString().slice(0, 2)}`);
  const expected = (first: number, count: number): string[] =>
    Array.from({ length: count }, (_, n) => `${keyOf(first + n)} 0x`);
  await write(0);
  const view = store.snapshot();
  const backwards = view.iterate({ gte: keyOf(0), lt: keyOf(KEYS), reverse: true });
  for (let round = 1; round < 4; round++) {
    await write(round);
    await store.makeDurable();
    await store.compact({ gte: keyOf(0), lt: keyOf(KEYS) });
  }
  const left = view.iterate({ gte: keyOf(10), lt: keyOf(14) });
  const right = view.iterate({ gte: keyOf(100), lt: keyOf(KEYS) });
  expect(shown(await left.next(3))).toEqual(expected(10, 3));
  expect(shown(await right.next(2))).toEqual(expected(100, 2));
  expect(shown(await left.next(3))).toEqual(expected(13, 1));
  expect(await left.next(3)).toEqual([]);
  right.seek(keyOf(120));
  expect(shown(await right.next(2))).toEqual(expected(120, 2));
  expect(shown(await right.next(2))).toEqual(expected(122, 2));
  const [found, absent] = await view.getMany([keyOf(5), keyOf(KEYS)]);
  expect(found?.[0]).toBe('0'.charCodeAt(0));
  expect(absent).toBeUndefined();
  expect(shown(await backwards.next(2))).toEqual(expected(KEYS - 2, 2).reverse());
  for (const open of [left, right, backwards, view]) await open.close();
  expect(store.getSync(keyOf(5))).toBeUndefined();
});

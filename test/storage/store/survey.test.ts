/** What an earlier run deleted and did not compact: found after a start, and nothing else is. */
import { setImmediate as endOfTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import type { StoreRange } from '../../../src/storage/engine/ordered-store.js';
import { bucketOfKey } from '../../../src/storage/store/encoding/keys.js';
import { del, GROUP, openShard, openState, put, rowsBySpace } from './helpers.js';

const MIB = 1024 * 1024;
const KEYS = 24;

type Opened = Awaited<ReturnType<typeof openShard>>;

/**
 * Opens a filled store once more, after `before` and a death; every range with buckets of the
 * first space takes so many bytes on the disk.
 */
async function reopened(
  size: (compacted: number) => number,
  before: (first: Opened) => Promise<void> = async () => undefined,
) {
  const base = await openMemoryStore();
  const first = await openShard({ store: base });
  for (let i = 0; i < KEYS; i++) await put(first.shard, `k${i}`, Buffer.alloc(MIB, i));
  await first.state.flush();
  await before(first);
  await first.state.close();
  const compacted: StoreRange[] = [];
  const store = {
    ...base,
    size: async ({ gte }: StoreRange) => (gte[3] === 1 ? size(compacted.length) : 0),
    compact: async (range: StoreRange) => {
      if (Buffer.compare(range.gte, range.lt) !== 0) compacted.push(range);
    },
  };
  return { ...(await openState({ store })), compacted };
}

const removals: Record<string, (first: Opened) => Promise<void>> = {
  'most keys were deleted': async ({ shard }) => {
    for (let i = 1; i < KEYS; i++) await del(shard, `k${i}`);
  },
  'the replica has left': async ({ state, store }) => {
    state.drop(GROUP);
    await expect.poll(async () => (await rowsBySpace(store)).size).toBe(0);
  },
};

it.each(Object.entries(removals))('a store is compacted when %s before', async (_, remove) => {
  const { state, compacted } = await reopened((done) => (done > 0 ? 0 : KEYS * MIB), remove);
  await state.sweep();
  await expect.poll(() => compacted.length).toBe(1);
  expect(bucketOfKey(compacted[0]?.lt ?? expect.fail('a range'))).toBe(256);
  await state.close();
});

it('a store that takes about what is counted is left alone', async () => {
  const { state, compacted } = await reopened(() => 1.5 * KEYS * MIB);
  await state.sweep();
  await state.close();
  expect(compacted).toEqual([]);
});

it('rows that take more than is counted of them are not rewritten: one slice tells', async () => {
  const { state, compacted } = await reopened(() => 100 * KEYS * MIB);
  await state.sweep();
  await expect.poll(() => compacted.length).toBe(1);
  await state.close();
  expect(compacted.length).toBe(1);
});

it('waits until nobody reads what was deleted', async () => {
  const { state, compacted } = await reopened((done) => (100 * KEYS * MIB) / 3 ** done);
  const reader = await state.snapshot(GROUP);
  await state.sweep();
  for (let i = 0; i < 9; i++) await endOfTurn();
  expect(compacted).toEqual([]);
  await reader.close();
  await expect.poll(() => compacted.length).toBeGreaterThan(2);
  await state.close();
});

import { setImmediate as endOfTurn } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import type { MonoMs } from '../../../../src/common/time.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import type { OrderedStore, StoreRange } from '../../../../src/storage/engine/ordered-store.js';
import { bucketOfKey } from '../../../../src/storage/store/encoding/keys.js';
import { GROUP, openShard, put, refFor, testClock } from '../helpers.js';

const MIB = 1024 * 1024;
const VALUE = Buffer.alloc(MIB);

/** Opens a store that claims to have 256 MiB, which makes four ranges. The test ends its compactions. */
async function open(spareMib: number) {
  const started: [first: number, end: number][] = [];
  const running: (() => void)[] = [];
  let endsAtOnce = false;
  const store = {
    ...(await openMemoryStore()),
    tables: { diskBytes: () => 256 * MIB, level0Count: () => 0, reads: { pendingReads: 0 } },
    compact({ gte, lt }: StoreRange) {
      if (Buffer.compare(gte, lt) === 0) return Promise.resolve();
      started.push([bucketOfKey(gte), bucketOfKey(lt)]);
      return new Promise<void>((resolve) => (endsAtOnce ? resolve() : running.push(resolve)));
    },
  } as unknown as OrderedStore;
  const base = testClock();
  const time = { offsetMs: 0 };
  const clock = { ...base, monotonic: () => (base.monotonic() + time.offsetMs) as MonoMs };
  const opened = await openShard({ store, clock, flushBytes: 2 ** 30 });
  const { state, shard, disk } = opened;
  disk.spareBytes = spareMib * MIB;
  const endCompactions = (): void => {
    endsAtOnce = true;
    for (const end of running.splice(0)) end();
  };
  onTestFinished(() => {
    endCompactions();
    return state.close();
  });
  /** Overwrites the same keys each time. Resolves when they are in the overlay. */
  async function rewrite(mib: number, tag = 'a'): Promise<void> {
    for (let i = 0; i < mib; i++) await put(shard, `{${tag}}${i}`, VALUE);
  }
  async function rewriteAndFlush(mib: number, tag = 'a'): Promise<void> {
    await rewrite(mib, tag);
    await state.flush();
    await endOfTurn();
  }
  return { ...opened, started, time, endCompactions, rewrite, rewriteAndFlush };
}

const rangeOf = (tag: string) => {
  const first = refFor(tag).bucket & ~63;
  return [first, first + 64];
};

it('compacts nothing and delays nothing while there is enough space', async () => {
  const { state, started, rewriteAndFlush } = await open(20);
  for (let i = 0; i < 3; i++) await rewriteAndFlush(12);
  expect([started, state.admitsWrites(100 * MIB)]).toEqual([[], true]);
});

it('compacts the range with the most debt at half of the spare space', async () => {
  const { started, setDiskLow, endCompactions, rewriteAndFlush } = await open(20);
  setDiskLow(true);
  await rewriteAndFlush(3, 'b');
  await rewriteAndFlush(6, 'a');
  expect(started).toEqual([]);
  await rewriteAndFlush(2, 'a');
  endCompactions();
  await rewriteAndFlush(2, 'a');
  expect(rangeOf('a')).not.toEqual(rangeOf('b'));
  expect(started).toEqual([rangeOf('a')]);
});

it('holds a batch until the debt is paid, and new writes before apply would pause', async () => {
  const { state, setDiskLow, endCompactions, rewrite, rewriteAndFlush } = await open(20);
  setDiskLow(true);
  for (let i = 0; i < 2; i++) await rewriteAndFlush(11);
  const { batches } = state.stats();
  await rewrite(1);
  const flushed = state.flush();
  for (let i = 0; i < 20; i++) await endOfTurn();
  expect([state.stats().batches, state.admitsWrites(0)]).toEqual([batches, true]);
  await rewrite(8);
  expect([state.admitsWrites(0), state.saturated]).toEqual([false, false]);
  endCompactions();
  await flushed;
  expect(state.admitsWrites(0)).toBe(true);
});

it('holds new writes but no batch while a long reader keeps it from compacting', async () => {
  const { state, started, time, setDiskLow, rewriteAndFlush } = await open(20);
  const backup = await state.snapshot(GROUP);
  time.offsetMs += 1000;
  setDiskLow(true);
  await rewriteAndFlush(7);
  expect(state.admitsWrites(0)).toBe(true);
  for (let i = 0; i < 3; i++) await rewriteAndFlush(7);
  expect([started, state.admitsWrites(0)]).toEqual([[], false]);
  await backup.close();
  await endOfTurn();
  expect([started, state.admitsWrites(0)]).toEqual([[rangeOf('a')], true]);
});

it('looks for older garbage once when no space is spare', async () => {
  const { started, setDiskLow, endCompactions, rewriteAndFlush } = await open(0);
  endCompactions();
  setDiskLow(true);
  for (let i = 0; i < 2; i++) await rewriteAndFlush(1);
  expect(started.map(([first]) => first)).toEqual([0, 64, 128, 192]);
});

import { expect, it } from 'vitest';
import { type Clock, systemClock } from '../../../src/common/clock.js';
import type { MonoMs } from '../../../src/common/time.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import type { OrderedStore, StoreTables } from '../../../src/storage/engine/ordered-store.js';
import type { NodeState } from '../../../src/storage/store/node-state.js';
import { Pacer } from '../../../src/storage/store/pacer.js';
import { GROUP, openShard, put, refFor, scanAll } from './helpers.js';

const READ_MS = 7;

/** A store whose snapshots take `READ_MS` per page, and a clock that records and skips all waits. */
async function busyDisk(pendingReads: number) {
  const disk = { now: 0, pauses: [] as number[], reading: 0, mostReading: 0 };
  const clock: Clock = {
    ...systemClock,
    monotonic: () => disk.now as MonoMs,
    after(ms, run) {
      disk.pauses.push(ms);
      return systemClock.after(0, run);
    },
  };
  const memory = await openMemoryStore();
  const store: OrderedStore = {
    ...memory,
    tables: { reads: { pendingReads } } as StoreTables,
    snapshot() {
      const snapshot = memory.snapshot();
      return {
        ...snapshot,
        iterate(range) {
          const iterator = snapshot.iterate(range);
          const next = (count: number) => {
            disk.now += READ_MS;
            disk.mostReading = Math.max(disk.mostReading, ++disk.reading);
            return iterator.next(count).finally(() => disk.reading--);
          };
          return { ...iterator, next };
        },
      };
    },
  };
  return { disk, clock, store };
}

it.each([
  [0, 10, []],
  [1, 10, [10]],
  [100, 10, [30]],
  [100, 5000, [1000]],
  [1, 0.1, []],
])('with %i pending reads, follows a step of %d ms by pauses of %j', async (reads, ms, pauses) => {
  const { disk, clock, store } = await busyDisk(reads);
  await new Pacer(store, clock).run(async () => {
    disk.now += ms;
  });
  expect(disk.pauses).toEqual(pauses);
});

const JOBS = {
  async backup(state: NodeState) {
    const view = await state.openKeyView();
    for await (const _ of view.keys(GROUP, refFor('k').bucket));
    await view.close();
  },
  async snapshot(state: NodeState) {
    const outgoing = await state.snapshot(GROUP);
    for await (const _ of outgoing.chunks);
    await outgoing.close();
  },
  scrub: (state: NodeState) => state.scrub(GROUP, { bytesPerSecond: 1e9 }),
};

it.each(Object.entries(JOBS))('paces a %s', async (_, job) => {
  const { disk, clock, store } = await busyDisk(2);
  const { state, shard } = await openShard({ store, clock });
  await put(shard, 'k', 'v');
  await job(state);
  expect(disk.pauses).toContain(2 * READ_MS);
  await state.close();
});

it('does not pace a scan, which reads several buckets at once', async () => {
  const { disk, clock, store } = await busyDisk(2);
  const { state, shard } = await openShard({ store, clock });
  for (let i = 0; i < 20; i++) await put(shard, `k${i}`, 'v');
  await state.flush();
  disk.pauses = [];
  expect(await scanAll(shard)).toHaveLength(20);
  expect(disk).toMatchObject({ pauses: [], mostReading: 4 });
  await state.close();
});

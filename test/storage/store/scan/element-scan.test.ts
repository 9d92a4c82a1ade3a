import { expect, it } from 'vitest';
import { systemClock } from '../../../../src/common/clock.js';
import type { MonoMs } from '../../../../src/common/ids.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import { updateCollection } from '../collection-helpers.js';
import { openShard, refFor } from '../helpers.js';

it('stops reading a collection when the request deadline passes', async () => {
  let now = 0;
  const inner = await openMemoryStore();
  const iterate: typeof inner.iterate = (range) => {
    const iterator = inner.iterate(range);
    const next = (count: number) => {
      now += 10;
      return iterator.next(count);
    };
    return { next, seek: iterator.seek.bind(iterator), close: () => iterator.close() };
  };
  const clock = { ...systemClock, monotonic: () => now as MonoMs };
  const { state, shard } = await openShard({ store: { ...inner, iterate }, clock });
  const names = Array.from({ length: 5_000 }, (_, i) => `n${i}`);
  await updateCollection(shard, 'hash', Object.fromEntries(names.map((name) => [name, 'x'])));
  const { generation } = shard.meta(refFor('hash')) ?? { generation: 0 };
  await state.flush();
  for (let i = 0; i < 4; i++) shard.advancePinEpoch();
  const read = (deadline: number) => {
    now = 0;
    const all = { from: '', to: null, count: 5_000, bytes: 1e9, deadline: deadline as MonoMs };
    return shard.elements(refFor('hash'), generation, all);
  };
  expect((await read(1_000))?.items.length).toBe(5_000);
  await expect(read(25)).rejects.toMatchObject({ code: 'TIMEOUT' });
  expect(now).toBe(30);
  await state.close();
});

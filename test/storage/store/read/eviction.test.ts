import fc from 'fast-check';
import { expect, it } from 'vitest';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import { del, descriptorAt, GROUP, get, openState, put } from '../helpers.js';

it('keeps counters, digests and expiries correct across deletes, FLUSHDB and restarts', async () => {
  const step = fc.record({
    act: fc.constantFrom('put', 'put', 'put', 'del', 'wipe', 'flush', 'sweep', 'restart'),
    key: fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f'),
    deadline: fc.option(fc.integer({ min: 1, max: 9 }), { nil: undefined }),
  });
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 40 }), async (steps) => {
      const store = await openMemoryStore();
      // One cache set, to force constant eviction.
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

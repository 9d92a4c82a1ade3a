/** Tests for the count of keys that have an expiry. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import { BucketCounters, decodeCounts } from '../../../src/storage/store/counters.js';
import { encodeDescriptor } from '../../../src/storage/store/encoding/descriptor.js';
import type { ShardState } from '../../../src/storage/store/types.js';
import { advanceApplied } from './collection-helpers.js';
import { del, descriptorAt, GROUP, openState, put } from './helpers.js';

const KEYS = ['a', 'b', 'c', '{a}1', 'd', 'e'];

const step = fc.oneof(
  fc.record({
    kind: fc.constant('put' as const),
    key: fc.constantFrom(...KEYS),
    deadline: fc.option(fc.nat({ max: 9_000 }), { nil: undefined }),
    database: fc.constantFrom(0, 1),
  }),
  fc.record({ kind: fc.constant('del' as const), key: fc.constantFrom(...KEYS) }),
  fc.record({ kind: fc.constant('wipe' as const), database: fc.constantFrom(0, 1) }),
  fc.record({ kind: fc.constantFrom('flush' as const, 'crash' as const) }),
);

function clearDatabase(shard: ShardState, database: number): void {
  const next = shard.descriptor.revision + 1;
  shard.clearDatabase(database, next as never);
  advanceApplied(shard, next);
}

it('counts expiring keys across flushes and crashes', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), async (steps) => {
      const store = await openMemoryStore();
      let { state } = await openState({ store });
      let shard = state.create(descriptorAt(state.allocatePrefix()));
      await state.flush();
      let live = new Map<string, boolean>();
      let durable = new Map(live);
      for (const action of steps) {
        switch (action.kind) {
          case 'put':
            await put(shard, action.key, 'v', action.deadline, action.database);
            live.set(`${action.database}${action.key}`, action.deadline !== undefined);
            break;
          case 'del':
            await del(shard, action.key);
            live.delete(`0${action.key}`);
            break;
          case 'wipe':
            clearDatabase(shard, action.database);
            for (const name of [...live.keys()]) {
              if (name.startsWith(`${action.database}`)) live.delete(name);
            }
            break;
          case 'flush':
            await state.flush();
            durable = new Map(live);
            break;
          case 'crash':
            ({ state } = await openState({ store }));
            shard = state.shard(GROUP) as typeof shard;
            live = new Map(durable);
            break;
        }
        for (const database of [0, 1]) {
          const expiring = [...live].filter(([name, has]) => has && name.startsWith(`${database}`));
          expect(shard.expiringKeyCount(database)).toBe(expiring.length);
        }
      }
      await state.close();
    }),
    { numRuns: 100 },
  );
});

it('restores the count from a snapshot', async () => {
  const from = await openState();
  const shard = from.state.create(descriptorAt(from.state.allocatePrefix()));
  await put(shard, 'a', 'v', 5_000);
  await put(shard, 'b', 'v');
  await put(shard, 'c', 'v', 6_000);
  const outgoing = await from.state.snapshot(GROUP);
  const to = await openState();
  const incoming = to.state.receive(
    GROUP,
    shard.descriptor.replica,
    encodeDescriptor(outgoing.descriptor),
  );
  for await (const chunk of outgoing.chunks) await incoming.chunk(chunk);
  const installed = await to.state.install(GROUP, await incoming.finish(outgoing.summary()));
  expect(installed.expiringKeyCount(0)).toBe(2);
  await outgoing.close();
  await from.state.close();
  await to.state.close();
});

it('encodes the count and detects a mismatch', () => {
  const counts = new BucketCounters();
  counts.getOrCreate(3, 0).keys = 2;
  counts.getOrCreate(3, 0).expires = 1;
  expect(decodeCounts(counts.encode())?.expiringKeyCount(0)).toBe(1);

  const other = decodeCounts(counts.encode()) as BucketCounters;
  other.getOrCreate(3, 0).expires = 2;
  expect(other.findMismatch(counts)).toMatch(/2 keys \(2 expiring\)/);
});

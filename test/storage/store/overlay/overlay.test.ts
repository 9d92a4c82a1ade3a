/**
 * Overlay tests. After any writes, flushes and crashes, the state must match some applied index no
 * older than the last flush.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { logIndex, revision, term } from '../../../../src/shard/ids.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import type { OrderedStore } from '../../../../src/storage/engine/ordered-store.js';
import type { NodeState } from '../../../../src/storage/store/node-state.js';
import { SLOT_BYTES } from '../../../../src/storage/store/read/key-meta-cache.js';
import type { ShardState } from '../../../../src/storage/store/types.js';
import {
  countByPrefix,
  del,
  descriptorAt,
  GROUP,
  gated,
  get,
  killable,
  newKeyRecord,
  openShard,
  openState,
  put,
  refFor,
  scanAll,
} from '../helpers.js';

describe('overlay', () => {
  it('reads what was put, before, while and after it is flushed', async () => {
    const { state, shard } = await openShard();
    await put(shard, 'a', 'one');
    expect(await get(shard, 'a')).toBe('one');
    const flush = state.flush();
    await put(shard, 'a', 'two');
    expect(await get(shard, 'a')).toBe('two');
    await flush;
    expect(await get(shard, 'a')).toBe('two');
    await state.flush();
    expect(await get(shard, 'a')).toBe('two');
    expect(await get(shard, 'b')).toBeNull();
    await state.close();
  });

  it('caches the metadata of a flushed key and rereads its value', async () => {
    const { state, shard } = await openShard();
    await put(shard, 'a', 'one');
    await state.flush();
    expect(shard.cachedMeta(refFor('a'))).toMatchObject({ size: 3, revision: 1 });
    expect(shard.cachedValue(refFor('a'))).toBeUndefined();
    expect(await get(shard, 'a')).toBe('one');
    await state.close();
  });

  it('reads the metadata of a key that is written without being loaded', async () => {
    const { state, shard } = await openShard({ keyCacheBytes: 0 });
    await put(shard, 'a', 'one');
    await state.flush();
    expect(shard.cachedMeta(refFor('a'))).toBeUndefined();
    shard.putKey(refFor('a'), newKeyRecord('three', 2));
    expect(shard.counts()).toEqual({ keys: 1, bytes: 6 });
    await state.close();
  });

  it('evicts cold metadata at the size limit, but never dirty keys', async () => {
    const { state, shard } = await openShard({ keyCacheBytes: 4000 });
    for (let i = 0; i < 50; i++) await put(shard, `k${i}`, 'v');
    await state.flush();
    await put(shard, 'dirty', 'v');
    for (let i = 50; i < 100; i++) await get(shard, `k${i}`);
    await expect.poll(() => state.stats().recordsInMemory).toBeLessThan(20);
    expect(state.stats().metaCacheEntries).toBeLessThanOrEqual(4000 / SLOT_BYTES);
    const known = Array.from({ length: 100 }, (_, i) => shard.cachedMeta(refFor(`k${i}`)));
    const forgotten = known.filter((meta) => meta === undefined);
    expect(forgotten.length).toBeGreaterThan(30);
    expect(forgotten.length).toBeLessThan(90);
    expect(shard.cachedMeta(refFor('dirty'))).toMatchObject({ size: 1 });
    await state.close();
  });

  it('writes nothing for a record that is put and deleted before a flush', async () => {
    const { state, shard, store } = await openShard();
    await state.flush();
    const records = async () => [...(await countByPrefix(store)).values()];
    shard.putRecord('sessions', 3, 'gone', Buffer.from('x'), true);
    shard.putRecord('sessions', 3, 'stays', Buffer.from('y'), true);
    shard.deleteRecord('sessions', 3, 'gone');
    await state.flush();
    expect(await records()).toEqual([1]);
    shard.deleteRecord('sessions', 3, 'stays');
    await state.flush();
    expect(await records()).toEqual([]);
    await state.close();
  });

  it('lists a table in key order, including the overlay', async () => {
    const { state, shard } = await openShard();
    shard.putRecord('sessions', 9, 'b', Buffer.from('1'), true);
    shard.putRecord('sessions', 2, 'z', Buffer.from('2'), true);
    shard.putRecord('sessions', 9, 'c', Buffer.from('3'), true);
    await state.flush();
    shard.putRecord('sessions', 9, 'a', Buffer.from('4'), true);
    shard.putRecord('sessions', 9, 'b', Buffer.from('5'), false);
    shard.deleteRecord('sessions', 9, 'c');
    const found: [number, string, string][] = [];
    for await (const { bucket, key, value } of shard.records('sessions')) {
      found.push([bucket, key, Buffer.from(value).toString()]);
    }
    expect(found).toEqual([
      [2, 'z', '2'],
      [9, 'a', '4'],
      [9, 'b', '5'],
    ]);
    await state.close();
  });

  it('runs beforeSeal hooks and flushes their writes', async () => {
    const { state, shard } = await openShard();
    let calls = 0;
    shard.beforeSeal(() => {
      calls++;
      shard.putRecord('sessions', 1, `record${calls}`, Buffer.from('r'), false);
    });
    await put(shard, 'a', '1');
    await state.flush();
    await state.flush();
    expect(calls).toBe(1);
    const keys: string[] = [];
    for await (const { key } of shard.records('sessions')) keys.push(key);
    expect(keys).toEqual(['record1']);
    await state.close();
  });

  it('an idle node writes nothing', async () => {
    const { state, shard } = await openShard({ flushAgeMs: 1 });
    await put(shard, 'a', '1');
    await state.flush();
    const { batches } = state.stats();
    await state.flush();
    expect(state.stats().batches).toBe(batches);
    await state.close();
  });

  it('flushes by age and by size, and reports the flushed index', async () => {
    const { state, shard, hooks } = await openShard({ flushAgeMs: 1 });
    await put(shard, 'a', '1');
    await waitFor(() => hooks.flushed.length > 0);
    expect(hooks.flushed).toEqual([{ group: GROUP, index: 11, term: 5 }]);
    expect(state.flushed(GROUP)).toEqual({ index: 11, term: 5 });
    await state.close();

    const big = await openShard({ flushBytes: 10_000 });
    await put(big.shard, 'a', Buffer.alloc(20_000));
    await waitFor(() => big.hooks.flushed.length > 0);
    expect(big.state.stats().activeBytes).toBe(0);
    await big.state.close();
  });

  it('applies back-pressure when the overlay fills during a flush', async () => {
    const { store, open } = gated(await openMemoryStore());
    const { state, shard, hooks } = await openShard({
      store,
      flushBytes: 1e9,
      writeStallBytes: 9000,
    });
    await put(shard, 'a', Buffer.alloc(100));
    const flush = state.flush();
    await new Promise((resolve) => setImmediate(resolve));
    expect(state.saturated).toBe(false);
    await put(shard, 'b', Buffer.alloc(20_000));
    expect(state.stats().writeStallMs).toBe(0);
    expect(state.saturated).toBe(true);
    await waitFor(() => state.stats().writeStallMs > 0);
    expect(hooks.drained).toBe(0);
    open();
    await flush;
    await waitFor(() => hooks.drained === 1);
    expect(state.saturated).toBe(false);
    const { writeStallMs } = state.stats();
    expect(writeStallMs).toBeGreaterThan(0);
    expect(await get(shard, 'b')).toBe('\0'.repeat(20_000));
    expect(state.stats().writeStallMs).toBe(writeStallMs);
    await state.close();
  });
});

async function waitFor(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setImmediate(resolve));
}

type Step =
  | { kind: 'put'; key: number; value: string; deadline: number | undefined }
  | { kind: 'del'; key: number }
  | { kind: 'flush' }
  | { kind: 'awaitFlush' }
  | { kind: 'turn' }
  | { kind: 'crash' };

const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.record({
      kind: fc.constant('put' as const),
      key: fc.nat(12),
      value: fc.string({ maxLength: 6, unit: 'binary-ascii' }),
      deadline: fc.option(fc.integer({ min: 1, max: 50 }), { nil: undefined }),
    }),
  },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant('del' as const), key: fc.nat(12) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('flush' as const) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('turn' as const) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('awaitFlush' as const) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('crash' as const) }) },
);

type Model = Map<string, { value: string; deadline: number | undefined }>;

/** One run of the process, from start to crash. */
class RunningNode {
  readonly kill: () => void;
  readonly state: NodeState;
  readonly shard: ShardState;
  constructor(kill: () => void, state: RunningNode['state'], shard: ShardState) {
    this.kill = kill;
    this.state = state;
    this.shard = shard;
  }
}

async function startNode(base: OrderedStore, syncReadBudgetMs: number): Promise<RunningNode> {
  const { store, kill } = killable(base);
  const { state } = await openState({ store, keyCacheBytes: 1500, syncReadBudgetMs });
  expect(state.damage).toBeNull();
  const shard = state.descriptors.has(GROUP)
    ? state.shard(GROUP)
    : state.create(descriptorAt(state.allocatePrefix()));
  return new RunningNode(kill, state, shard);
}

async function expectEqual(shard: ShardState, model: Model): Promise<void> {
  const sorted = [...model].sort(([a], [b]) => (a < b ? -1 : 1));
  expect(await scanAll(shard, { count: 4 })).toEqual(
    sorted.map(([key, { value }]) => [key, value]),
  );
  const bytes = sorted.reduce((sum, [key, { value }]) => sum + key.length + value.length, 0);
  expect(shard.counts()).toEqual({ keys: model.size, bytes });
  const expired = await shard.findExpired(100 as never, 1000);
  const expected = sorted.flatMap(([key, { deadline }]) =>
    deadline === undefined ? [] : [`${deadline} ${key}`],
  );
  expect(expired.map(({ ref, expiresAt }) => `${expiresAt} ${ref.key}`).sort()).toEqual(
    expected.sort(),
  );
}

describe('overlay, flush and crash against a model', () => {
  it('is always an exact prefix of what was applied', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), fc.nat(1), async (steps, budget) => {
        const base = await openMemoryStore();
        let instance = await startNode(base, budget);
        const history = new Map<number, Model>([[10, new Map()]]);
        let model: Model = new Map();
        let durableIndex = 10;
        for (const action of steps) {
          const { shard, state } = instance;
          if (action.kind === 'put' || action.kind === 'del') {
            const key = `k${action.key}`;
            model = new Map(model);
            if (action.kind === 'put') {
              await put(shard, key, action.value, action.deadline);
              model.set(key, { value: action.value, deadline: action.deadline });
            } else {
              await del(shard, key);
              model.delete(key);
            }
            history.set(shard.descriptor.applied.index, model);
          } else if (action.kind === 'flush') {
            void state.flush();
          } else if (action.kind === 'turn') {
            await new Promise((resolve) => setImmediate(resolve));
          } else if (action.kind === 'awaitFlush') {
            await state.flush();
            durableIndex = shard.descriptor.applied.index;
          } else {
            durableIndex = Math.max(durableIndex, state.flushed(GROUP).index);
            await instance.kill();
            instance = await startNode(base, budget);
            const { index } = instance.shard.descriptor.applied;
            expect(index).toBeGreaterThanOrEqual(durableIndex);
            model = history.get(index) as Model;
            await expectEqual(instance.shard, model);
          }
        }
        await expectEqual(instance.shard, model);
        await instance.state.flush();
        await expectEqual(instance.shard, model);
        const scrub = await instance.state.scrub(GROUP, { bytesPerSecond: 1e9 });
        expect(scrub.problem).toBeNull();
        await instance.state.close();
        await base.close();
      }),
      { numRuns: 100 },
    );
  });

  it('produces the same digest regardless of flush timing', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), async (steps) => {
        const first = await openShard();
        const second = await openShard();
        for (const action of steps) {
          for (const { shard } of [first, second]) {
            if (action.kind === 'put')
              await put(shard, `k${action.key}`, action.value, action.deadline);
            if (action.kind === 'del') await del(shard, `k${action.key}`);
          }
          if (action.kind === 'flush') await first.state.flush();
          expect(first.shard.digest()).toBe(second.shard.digest());
        }
        second.shard.update({
          revision: revision(99),
          applied: { index: logIndex(99), term: term(9) },
        });
        expect(first.shard.digest()).not.toBe(second.shard.digest());
        await first.state.close();
        await second.state.close();
      }),
      { numRuns: 40 },
    );
  });
});

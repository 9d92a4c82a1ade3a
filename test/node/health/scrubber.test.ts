import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../../src/common/clock.js';
import { silentLogger } from '../../../src/common/logging/logger.js';
import { LiveOptions } from '../../../src/config/live-options.js';
import { defaultOptions } from '../../../src/config/options.js';
import { startScrubber } from '../../../src/node/health/scrubber.js';
import { groupId } from '../../../src/shard/ids.js';
import type { OrderedStore } from '../../../src/storage/engine/ordered-store.js';
import { StoreFailed } from '../../../src/storage/engine/ordered-store.js';
import { NODE_RECORDS, nodeKey } from '../../../src/storage/store/encoding/keys.js';
import { ReaderTracker } from '../../../src/storage/store/gc/reader-tracker.js';
import type { ScrubOptions } from '../../../src/storage/store/scrub.js';
import {
  damage,
  descriptorAt,
  GROUP,
  openShard,
  openState,
  put,
  refFor,
} from '../../storage/store/helpers.js';

it('uses a changed rate from the next shard on', async () => {
  const live = new LiveOptions({ options: defaultOptions() });
  const rounds: (() => Promise<void>)[] = [];
  const clock = { after: (_ms: number, run: () => Promise<void>) => rounds.push(run) };
  const rates: number[] = [];
  async function scrub(_group: number, { bytesPerSecond }: ScrubOptions) {
    rates.push(bytesPerSecond / 2 ** 20);
    live.apply(new Map([['scrubBytesPerSecond', '1MiB']]));
    return {};
  }
  const context = { clock, logger: silentLogger, nodeOptions: { options: live.values } };
  const replicas = [1, 2].map((group) => ({ group, stateMachine: {} }));
  startScrubber(context as never, { replicas } as never, { scrub, shards: [] } as never);
  await rounds[0]!();
  expect(rates).toEqual([5, 1]);
});

it('logs a disk error as an error', async () => {
  const rounds: (() => Promise<void>)[] = [];
  const clock = { after: (_ms: number, run: () => Promise<void>) => rounds.push(run) };
  const logger = { debug: vi.fn(), error: vi.fn() };
  const context = { clock, logger, nodeOptions: { options: defaultOptions() } };
  const cause = new Error('IO error: 000005.ldb: Input/output error');
  const scrub = () => Promise.reject(new StoreFailed('iterate', cause));
  const replicas = [{ group: 1, stateMachine: {} }];
  startScrubber(context as never, { replicas } as never, { scrub, shards: [] } as never);
  await rounds[0]!();
  expect(logger.error).toHaveBeenCalledWith(
    { group: 1, error: expect.stringContaining('Input/output error') },
    'the scrubber cannot read the store',
  );
});

describe('the schedule', () => {
  const HOUR_MS = 3_600_000;
  const KEYS = 500;
  const LARGE = { keys: 100_000, bytes: 1_000_000 };

  async function filledStore() {
    const { store, state, shard } = await openShard();
    for (let i = 0; i < KEYS; i++) await put(shard, `key ${i}`, `value ${i}.`);
    await state.close();
    return store;
  }

  /** Starts a scrubber on a store whose shard claims to have the given size. */
  async function start(store: OrderedStore, size = LARGE) {
    const readers = new ReaderTracker(store, systemClock, () => undefined);
    const { state, hooks, setDiskLow } = await openState({ store: readers.store });
    onTestFinished(() => state.close());
    vi.spyOn(state.shard(GROUP), 'counts').mockReturnValue(size);
    const progress = { ms: 0, records: 0 };
    const timers: { ms: number; fire: () => Promise<void> }[] = [];
    const clock = {
      monotonic: () => progress.ms,
      after: (ms: number, fire: () => Promise<void>) => timers.push({ ms, fire }),
    };
    function debug({ rows = 0 }) {
      progress.records += rows;
      // Time spent reading must not lengthen the pass.
      progress.ms += 60_000;
    }
    const options = { scrubBytesPerSecond: 1e12 };
    const context = { clock, logger: { debug, error: vi.fn() }, nodeOptions: { options } };
    const replicas = new Map([[GROUP, { group: GROUP, stateMachine: {} }]]);
    startScrubber(context as never, { replicas } as never, state);
    async function run(rounds: number) {
      for (let i = 0; i < rounds; i++) {
        const { ms, fire } = timers.shift()!;
        progress.ms += ms;
        await fire();
      }
    }
    return { state, hooks, setDiskLow, readers, progress, run };
  }

  it('verifies a small store in full after a start, and then hourly', async () => {
    const { progress, run } = await start(await filledStore(), { keys: KEYS, bytes: 1_000_000 });
    await run(2);
    expect(progress.records).toBe(2 * KEYS);
    expect(progress.ms / HOUR_MS).toBeCloseTo(1, 1);
  });

  it('spreads each pass over a day, and holds no view while it waits', async () => {
    const { progress, readers, run } = await start(await filledStore());
    await run(1);
    expect(progress.records).toBeLessThan(KEYS / 20);
    expect(readers.isIdle).toBe(true);
    await run(255);
    expect(progress.records).toBe(KEYS);
    expect(progress.ms / HOUR_MS).toBeCloseTo(24, 0);
    await run(256);
    expect(progress.records).toBe(2 * KEYS);
  });

  it('resumes after a restart, and finds a lost record in the next bucket', async () => {
    const store = await filledStore();
    await damage(
      store,
      (_key, value) => value.includes('value 7.'),
      () => null,
    );
    const { bucket } = refFor('key 7');
    expect(bucket).toBeGreaterThan(0);
    const before = await start(store);
    await before.run(bucket);
    expect(before.hooks.corrupt).toEqual([]);
    await before.state.close();
    const after = await start(store);
    await after.run(1);
    expect(after.hooks.corrupt).toMatchObject([{ group: GROUP }]);
  });

  it('starts over if its position is damaged', async () => {
    const store = await filledStore();
    const before = await start(store);
    await before.run(3);
    await before.state.close();
    const position = nodeKey(NODE_RECORDS.scrubPosition, 0);
    expect(
      await damage(
        store,
        (key) => key.equals(position),
        (value) => value.fill(9),
      ),
    ).toBe(1);
    const { state } = await start(store);
    expect([state.damage, state.scrubPosition]).toEqual([null, 0]);
  });

  it('retries a bucket that left its shard, and passes one that has no local owner', async () => {
    const { state, run } = await start(await filledStore());
    const shard = state.shard(GROUP);
    const range = { first: 128, last: 255 };
    // The scrub then waits for a flush, which includes the new range.
    await put(shard, 'unflushed', 'value');
    const round = run(1);
    shard.update({ range, spans: [{ ...shard.descriptor.spans[0]!, range }] });
    await round;
    expect(state.scrubPosition).toBe(0);
    await run(1);
    expect(state.scrubPosition).toBe(1);
  });

  it('retries a bucket whose replica disappeared', async () => {
    const { state, run } = await start(await filledStore());
    state.create(descriptorAt(state.allocatePrefix(), { shard: groupId(2) }));
    const round = run(1);
    state.drop(groupId(2));
    await round;
    expect(state.scrubPosition).toBe(0);
    await run(1);
    expect(state.scrubPosition).toBe(1);
  });

  it('is not held up by an abandoned replica', async () => {
    const { state, run } = await start(await filledStore());
    state.create(descriptorAt(state.allocatePrefix(), { shard: groupId(2) }));
    await state.flush();
    state.abandon(groupId(2));
    await run(1);
    expect(state.scrubPosition).toBe(1);
  });

  it('waits while disk space is low, but passes an unreadable bucket', async () => {
    const { state, setDiskLow, run } = await start(await filledStore());
    setDiskLow(true);
    await run(2);
    expect(state.scrubPosition).toBe(0);
    setDiskLow(false);
    vi.spyOn(state, 'scrub').mockRejectedValue(new StoreFailed('iterate', new Error('IO error')));
    await run(1);
    expect(state.scrubPosition).toBe(1);
  });
});

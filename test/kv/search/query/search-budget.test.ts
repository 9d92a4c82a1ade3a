import { describe, expect, it } from 'vitest';
import { MAX_SEARCH_MEMORY_BYTES } from '../../../../src/api/search.js';
import { SLICE_MS, type Steps } from '../../../../src/common/steps.js';
import type { MonoMs } from '../../../../src/common/time.js';
import { SearchScheduler } from '../../../../src/kv/search/query/search-budget.js';
import { MemoryBudget } from '../../../../src/memory/budget.js';
import { manualClock } from '../../../support/manual-clock.js';

const NEVER = Infinity as MonoMs;

function setup(memory = new MemoryBudget()) {
  const clock = manualClock(0, setImmediate);
  const scheduler = new SearchScheduler(clock, memory);
  function* work(ms: number): Steps {
    for (let spent = 0; spent < ms; spent++) yield clock.stall(1);
  }
  const search = (ms: number, deadline = NEVER, user = '') =>
    scheduler.run(user, deadline, (budget) => budget.run(work(ms)));
  return { clock, scheduler, search };
}

const nextIteration = () => new Promise((resolve) => setImmediate(resolve));

describe('the searches of a node', () => {
  it('take a few time slices per event-loop iteration, however many are long', async () => {
    const { clock, search } = setup();
    const broad = Promise.all(Array.from({ length: 40 }, () => search(10)));
    await nextIteration();
    for (let i = 0; i < 10; i++) {
      const before = clock.monotonic();
      await nextIteration();
      expect(clock.monotonic() - before).toBeLessThanOrEqual(2 * SLICE_MS.search);
    }
    await broad;
  });

  it('let a cheap one finish at once, behind many long ones', async () => {
    const { clock, search } = setup();
    const broad = Promise.all(Array.from({ length: 40 }, () => search(10)));
    await nextIteration();
    const before = clock.monotonic();
    await search(1);
    expect(clock.monotonic() - before).toBe(1);
    await broad;
  });

  it('let a cheap one overtake more long ones than can run at once', async () => {
    const { search } = setup();
    let finished = 0;
    const broad = Array.from({ length: 100 }, () => search(100).then(() => finished++));
    await search(1);
    expect(finished).toBe(0);
    await Promise.all(broad);
    expect(finished).toBe(100);
  });

  it('leave the queue at their deadline, even if no running search ends', async () => {
    const { clock, scheduler, search } = setup();
    for (let i = 0; i < 100; i++) void scheduler.run('', NEVER, () => new Promise(() => undefined));
    const outcome = search(1, 20 as MonoMs).catch((error) => error.code);
    await nextIteration();
    clock.advance(20);
    expect(await Promise.race([outcome, nextIteration()])).toBe('TIMEOUT');
  });

  it('leave room for other users', async () => {
    const { scheduler, search } = setup();
    let finish = (): void => undefined;
    const stuck = new Promise<void>((resolve) => {
      finish = resolve;
    });
    const hostile = Array.from({ length: 200 }, () => scheduler.run('mallory', NEVER, () => stuck));
    await search(1, NEVER, 'alice');
    finish();
    await Promise.all(hostile);
  });

  it('end at their deadline', async () => {
    const { clock, search } = setup();
    await expect(search(1000, 20 as MonoMs)).rejects.toMatchObject({ code: 'TIMEOUT' });
    expect(clock.monotonic()).toBeLessThanOrEqual(20 + SLICE_MS.search);
  });

  it("fail beyond their own memory or the node's, and give theirs back", async () => {
    const memory = new MemoryBudget(1.5 * MAX_SEARCH_MEMORY_BYTES);
    const { scheduler } = setup(memory);
    const take = (bytes: number) =>
      scheduler.run('', NEVER, async (budget) => budget.charge(bytes));
    await expect(take(MAX_SEARCH_MEMORY_BYTES + 1)).rejects.toMatchObject({ code: 'LIMIT' });
    await scheduler.run('', NEVER, async (budget) => {
      budget.charge(MAX_SEARCH_MEMORY_BYTES);
      await expect(take(MAX_SEARCH_MEMORY_BYTES)).rejects.toMatchObject({ code: 'OVERLOADED' });
    });
    expect(memory.usage().searches).toBe(0);
  });
});

import { describe, expect, it } from 'vitest';
import { MAX_SEARCH_MEMORY_BYTES } from '../../../../src/api/search.js';
import { sleep } from '../../../../src/common/clock.js';
import type { RkvError } from '../../../../src/common/errors.js';
import { SLICE_MS, type Steps } from '../../../../src/common/steps.js';
import type { MonoMs } from '../../../../src/common/time.js';
import type { SearchBudget } from '../../../../src/kv/search/query/search-budget.js';
import {
  SearchScheduler,
  type SearchTicket,
} from '../../../../src/kv/search/query/search-scheduler.js';
import { MemoryBudget } from '../../../../src/memory/budget.js';
import { manualClock } from '../../../support/manual-clock.js';

const TICKET = { group: '', deadline: Infinity as MonoMs };
const STEP_MS = 0.5;
const ITERATION_MS = SLICE_MS.cheapSearches + 4 * SLICE_MS.search;

const nextIteration = () => new Promise((resolve) => setImmediate(resolve));
const times = <T>(length: number, create: (i: number) => T): T[] =>
  Array.from({ length }, (_, i) => create(i));

function setup(memory = new MemoryBudget()) {
  const clock = manualClock(0, setImmediate);
  const scheduler = new SearchScheduler(clock, memory);
  const views = { open: 0, most: 0 };
  function* work(ms: number): Steps {
    for (let spent = 0; spent < ms; spent += STEP_MS) yield clock.stall(STEP_MS);
  }
  /** Works for `ms`, in pieces between which it awaits. Resolves with its outcome and its duration. */
  async function search(ms: number, ticket: Partial<SearchTicket> = {}) {
    const startedAt = clock.monotonic();
    const outcome = await scheduler
      .run({ ...TICKET, ...ticket }, async (budget) => {
        views.most = Math.max(views.most, ++views.open);
        try {
          for (let spent = 0; spent < ms; spent++) await budget.run(work(Math.min(1, ms - spent)));
          return 'ok';
        } finally {
          views.open--;
        }
      })
      .catch((error: RkvError) => error.code);
    return { outcome, ms: clock.monotonic() - startedAt };
  }
  /** Lets time pass whenever no search uses it. */
  async function finish<T>(pending: Promise<T>[]): Promise<T[]> {
    const all = Promise.all(pending);
    for (;;) {
      const before = clock.monotonic();
      const results = await Promise.race([all, nextIteration()]);
      if (results !== undefined) return results as T[];
      if (clock.monotonic() === before) clock.advance(1);
    }
  }
  const until = async (ms: number): Promise<void> => {
    while (clock.monotonic() < ms) await nextIteration();
  };
  return { clock, scheduler, views, search, finish, until };
}

describe('the queries of a node', () => {
  it('hold the event loop only briefly, however many start at once', async () => {
    const { clock, search, views } = setup();
    let running = 200;
    for (let i = 0; i < 200; i++) void search(20).then(() => running--);
    expect(clock.monotonic()).toBeLessThanOrEqual(ITERATION_MS);
    while (running > 0) {
      const before = clock.monotonic();
      await nextIteration();
      expect(clock.monotonic() - before).toBeLessThanOrEqual(ITERATION_MS);
    }
    expect(views.most).toBeLessThanOrEqual(4 * 32);
  });

  it.each([1, 8])('finish in turn, each with %i parts', async (parts) => {
    const { search } = setup();
    const query = async (i: number) => {
      const results = await Promise.all(
        times(parts, () => search(80 / parts, { queryId: `q${i}` })),
      );
      return Math.max(...results.map(({ ms }) => ms));
    };
    const durations = await Promise.all(times(16, query));
    expect(durations[0]).toBeLessThan(3 * 80);
    expect(durations[7]).toBeLessThan(10 * 80);
  });

  it('let a cheap one pass more broad ones than can be open', async () => {
    const { search, until } = setup();
    const broad = Promise.all(times(100, () => search(50)));
    await until(1000);
    expect((await search(1)).ms).toBeLessThanOrEqual(ITERATION_MS);
    await broad;
  });

  it('let a slow lookup pass those that have many matches', async () => {
    const { scheduler, search } = setup();
    const neverEnding = async (budget: SearchBudget): Promise<void> => {
      budget.markBroad();
      await new Promise(() => undefined);
    };
    for (let i = 0; i < 100; i++) void scheduler.run(TICKET, neverEnding);
    expect(await search(3)).toEqual({ outcome: 'ok', ms: 3 });
  });

  it('let a broad one pass a very long one', async () => {
    const { search, until } = setup();
    const long = search(2000);
    await until(200);
    expect((await search(50)).ms).toBeLessThan(120);
    await long;
  });

  it("let a broad one pass another user's", async () => {
    const { search, until } = setup();
    const others = Promise.all(times(30, () => search(80, { group: 'mallory' })));
    await until(500);
    expect((await search(50, { group: 'alice' })).ms).toBeLessThan(3 * 80);
    await others;
  });

  it('leave room for other users, even if theirs never end', async () => {
    const { scheduler, search } = setup();
    for (let i = 0; i < 1000; i++)
      void scheduler.run({ ...TICKET, group: `user${i % 20}` }, () => new Promise(() => undefined));
    expect((await search(1, { group: 'alice' })).outcome).toBe('ok');
  });

  it('are refused early if they cannot finish, and the others are answered', async () => {
    const { search, finish } = setup();
    const results = await finish(times(30, () => search(300, { deadline: 3000 as MonoMs })));
    const withOutcome = (code: string) => results.filter(({ outcome }) => outcome === code);
    expect(withOutcome('ok').length).toBeGreaterThanOrEqual(4);
    expect(withOutcome('OVERLOADED').filter(({ ms }) => ms < 1500).length).toBeGreaterThan(15);
    expect(withOutcome('TIMEOUT').length).toBeLessThanOrEqual(1);
  });

  it('keep being answered while refused clients retry at once', async () => {
    const { clock, search, finish } = setup();
    let answers = 0;
    const client = async (): Promise<void> => {
      while (clock.monotonic() < 10_000) {
        const deadline = (clock.monotonic() + 2000) as MonoMs;
        if ((await search(60, { deadline })).outcome === 'ok') answers++;
      }
    };
    await finish(times(64, client));
    expect(answers).toBeGreaterThan(0.4 * (10_000 / 60));
  });

  it('let cheap ones pass a thousand clients that retry at once', async () => {
    const { clock, search, finish, until } = setup();
    const client = async (fingerprint: string): Promise<void> => {
      while (clock.monotonic() < 12_000)
        await search(8, { fingerprint, deadline: (clock.monotonic() + 5000) as MonoMs });
    };
    const bystander = async (): Promise<void> => {
      for (let ms = 5000; ms < 12_000; ms += 500) {
        await until(ms);
        expect((await search(1, { fingerprint: 'cheap' })).ms).toBeLessThan(100);
      }
    };
    await finish([...times(1000, (i) => client(`query ${i % 10}`)), bystander()]);
  });

  it('are not refused because a few have waited together for something else', async () => {
    const { clock, scheduler, search, finish } = setup();
    const waiting = times(8, (i) => scheduler.run(TICKET, () => sleep(clock, 2000 + 100 * i)));
    await finish(waiting.slice(0, 1));
    const [result] = await finish([search(1, { deadline: (clock.monotonic() + 5000) as MonoMs })]);
    expect(result?.outcome).toBe('ok');
  });

  it('leave the queue at their deadline, even if no running one ends', async () => {
    const { scheduler, search, finish } = setup();
    for (let i = 0; i < 100; i++) void scheduler.run(TICKET, () => new Promise(() => undefined));
    const [result] = await finish([search(1, { deadline: 20 as MonoMs })]);
    expect(result?.outcome).toBe('TIMEOUT');
  });

  it('end at their deadline', async () => {
    const { search } = setup();
    expect(await search(1000, { deadline: 20 as MonoMs })).toEqual({ outcome: 'TIMEOUT', ms: 20 });
  });

  it('stop when canceled, whether running, queued or yet to arrive', async () => {
    const { scheduler, search, until, views } = setup();
    const queries = times(3, (i) => search(300, { queryId: `q${i}` }));
    await until(150);
    for (const queryId of ['q0', 'q2', 'late']) scheduler.cancel(queryId);
    const results = await Promise.all([...queries, search(300, { queryId: 'late' })]);
    expect(results.map(({ outcome }) => outcome).join()).toBe('CANCELLED,ok,CANCELLED,CANCELLED');
    expect(results[1]?.ms).toBeLessThan(450);
    expect(views.open).toBe(0);
  });

  it("fail beyond their own memory or the node's, and give theirs back", async () => {
    const memory = new MemoryBudget(1.5 * MAX_SEARCH_MEMORY_BYTES);
    const { scheduler } = setup(memory);
    const take = (bytes: number) => scheduler.run(TICKET, async (budget) => budget.charge(bytes));
    await expect(take(MAX_SEARCH_MEMORY_BYTES + 1)).rejects.toMatchObject({ code: 'LIMIT' });
    await scheduler.run(TICKET, async (budget) => {
      budget.charge(MAX_SEARCH_MEMORY_BYTES);
      await expect(take(MAX_SEARCH_MEMORY_BYTES)).rejects.toMatchObject({ code: 'OVERLOADED' });
    });
    expect(memory.usage().searches).toBe(0);
  });

  it("run if they are small, although the indexer has overdrawn the node's memory", async () => {
    const memory = new MemoryBudget();
    memory.charge('indexing', 2 * memory.sharedBytes);
    const { scheduler } = setup(memory);
    await scheduler.run(TICKET, async (budget) => {
      budget.charge(10_000);
      expect(() => budget.charge(100_000)).toThrow(/retry later/);
    });
  });
});

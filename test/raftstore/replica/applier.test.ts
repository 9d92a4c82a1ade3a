import { describe, expect, it } from 'vitest';
import type { AppliedEntry, CommittedEntry, StateMachine } from '../../../src/kv/state-machine.js';
import { Applier } from '../../../src/raftstore/replica/applier.js';
import { type LogIndex, logIndex, term } from '../../../src/shard/ids.js';

const COMMIT_MERGE = 2;

interface Setup {
  readonly log: string[];
  /** The applied indexes that were reported to waiting reads. */
  readonly readsWokenAt: number[];
  readonly applier: Applier;
  readonly entries: Map<number, CommittedEntry>;
  loading: (() => void) | null;
  /** Completes the pending WAL read. */
  fetched: (() => void) | null;
  /** Index of an entry that throws when applied. */
  corrupt: number;
  saturated: boolean;
  now: number;
  applyCostMs: number;
  blockedIndex: number;
}

const EMPTY: AppliedEntry = { payload: null };

function setup(loads: (index: number) => boolean = () => false): Setup {
  const state: Setup = {
    log: [],
    readsWokenAt: [],
    entries: new Map(),
    loading: null,
    fetched: null,
    corrupt: 0,
    saturated: false,
    now: 0,
    applyCostMs: 0,
    blockedIndex: 0,
    applier: undefined as never,
  };
  for (let i = 11; i <= 20; i++) {
    const entry = {
      index: logIndex(i),
      term: term(1),
      kind: 'normal' as const,
      // Looks like a merge, so that the applier asks whether it is blocked.
      bytes: Uint8Array.of(1, COMMIT_MERGE),
    };
    state.entries.set(i, entry);
  }
  const stateMachine = {
    state: { descriptor: { applied: { index: 10 } } },
    prefetch(entry: CommittedEntry) {
      if (!loads(entry.index)) return undefined;
      state.log.push(`load ${entry.index}`);
      return new Promise<void>((resolve) => {
        state.loading = resolve;
      });
    },
    apply(entry: CommittedEntry) {
      if (entry.index === state.corrupt) throw new Error(`corrupt ${entry.index}`);
      state.log.push(`apply ${entry.index}`);
      state.now += state.applyCostMs;
      return EMPTY;
    },
  } as unknown as StateMachine;
  const context = {
    limits: { runCommands: 4, runMs: 2 },
    clock: { monotonic: () => state.now },
    clusterClock: { advanceTo: () => undefined },
    store: {
      get saturated() {
        return state.saturated;
      },
    },
    observer: {
      onApplyFailed: (_group: number, _index: number, error: unknown) =>
        state.log.push(String(error)),
      isMergeBlocked: (_: unknown, { index }: CommittedEntry) => index === state.blockedIndex,
    },
    wal: {
      entries(_group: number, from: number, to: number) {
        state.log.push(`fetch ${from}-${to}`);
        return new Promise((resolve) => {
          state.fetched = () => resolve([]);
        });
      },
    },
  };
  const replica = {
    stateMachine,
    raft: { advance: ({ index }: { index: number }) => state.log.push(`run to ${index}`) },
    wake: () => state.log.push('again'),
    wakeIfNeeded: () => undefined,
    fail: (error: unknown) => state.log.push(String(error)),
  };
  const cache = {
    get: (index: number) => state.entries.get(index),
    trim: () => undefined,
    fill: () => undefined,
  };
  const requests = {
    onEntryApplied: () => undefined,
    onBatchApplied: (index: number) => state.readsWokenAt.push(index),
  };
  const applier = new Applier(
    context as never,
    replica as never,
    cache as never,
    requests as never,
  );
  return Object.assign(state, { applier });
}

const nextIteration = () => new Promise<void>((resolve) => setImmediate(resolve));
const to = (index: number): LogIndex => logIndex(index);

describe('Applier', () => {
  it('yields and reschedules when the command budget is spent', () => {
    const { applier, log } = setup();
    applier.onCommitted(to(16));
    applier.run();
    expect(log).toEqual(['apply 11', 'apply 12', 'apply 13', 'apply 14', 'again', 'run to 14']);
    applier.run();
    expect(applier.applied).toBe(16);
  });

  it('stops before a blocked entry until it is unblocked', () => {
    const state = setup();
    state.blockedIndex = 12;
    state.applier.onCommitted(to(13));
    state.applier.run();
    state.applier.run();
    expect(state.log).toEqual(['apply 11', 'run to 11']);
    expect(state.applier.blocked).toBe(true);
    state.blockedIndex = 0;
    state.applier.run();
    expect(state.applier.applied).toBe(13);
    expect(state.applier.blocked).toBe(false);
  });

  it('reports the entries before one that fails to the Raft core, but not to reads', () => {
    const state = setup();
    state.applier.onCommitted(to(11));
    state.applier.run();
    state.log.length = 0;
    state.corrupt = 14;
    state.applier.onCommitted(to(15));
    state.applier.run();
    expect(state.log).toEqual(['apply 12', 'apply 13', 'run to 13', 'Error: corrupt 14']);
    expect(state.readsWokenAt).toEqual([11]);
  });

  it('applies nothing while a prefetch is pending', async () => {
    const state = setup((index) => index === 12);
    state.applier.onCommitted(to(13));
    state.applier.run();
    state.applier.run();
    expect(state.log).toEqual(['apply 11', 'load 12', 'run to 11']);
    state.loading?.();
    await nextIteration();
    expect(state.applier.applied).toBe(13);
  });

  it('counts a prefetched entry against the time budget', async () => {
    const state = setup((index) => index === 11);
    state.applyCostMs = 500;
    state.applier.onCommitted(to(12));
    state.applier.run();
    state.loading?.();
    await nextIteration();
    expect(state.log).toEqual(['load 11', 'apply 11', 'run to 11', 'again']);
    state.applier.run();
    expect(state.applier.applied).toBe(12);
  });

  it('discards a prefetched entry if a snapshot was installed meanwhile', async () => {
    const state = setup((index) => index === 11);
    state.applier.onCommitted(to(12));
    state.applier.run();
    state.applier.pause();
    state.applier.restart(to(15));
    state.loading?.();
    await nextIteration();
    expect(state.log).toEqual(['load 11']);
    state.applier.onCommitted(to(16));
    state.applier.run();
    expect(state.log).toEqual(['load 11', 'apply 16', 'run to 16']);
  });

  /** Evicts entry 12 and leaves its WAL read pending. */
  const fetching = (): { state: Setup; finishFetch: () => Promise<void> } => {
    const state = setup((index) => index === 16);
    const entry = state.entries.get(12) as CommittedEntry;
    state.entries.delete(12);
    state.applier.onCommitted(to(14));
    state.applier.run();
    state.applier.run();
    expect(state.log).toEqual(['apply 11', 'fetch 12-14', 'run to 11']);
    state.log.length = 0;
    const finishFetch = (): Promise<void> => {
      state.entries.set(12, entry);
      state.fetched?.();
      return nextIteration();
    };
    return { state, finishFetch };
  };

  it('fetches evicted entries from the WAL once', async () => {
    const { state, finishFetch } = fetching();
    await finishFetch();
    expect(state.log).toEqual(['apply 12', 'apply 13', 'apply 14', 'run to 14']);
  });

  it('reports errors from applying a fetched entry', async () => {
    const { state, finishFetch } = fetching();
    state.corrupt = 12;
    await finishFetch();
    expect(state.log).toEqual(['Error: corrupt 12']);
  });

  it('ignores a fetch that completes after a snapshot install', async () => {
    const { state, finishFetch } = fetching();
    state.applier.pause();
    state.applier.restart(to(15));
    state.applier.onCommitted(to(16));
    state.applier.run();
    expect(state.log).toEqual(['load 16']);
    await finishFetch();
    expect(state.log).toEqual(['load 16']);
    state.loading?.();
    await nextIteration();
    expect(state.log).toEqual(['load 16', 'apply 16', 'run to 16']);
  });

  it('waits while the overlay is full', () => {
    const state = setup();
    state.saturated = true;
    state.applier.onCommitted(to(12));
    state.applier.run();
    expect(state.log).toEqual([]);
    state.saturated = false;
    state.applier.run();
    expect(state.applier.applied).toBe(12);
  });

  it('asserts that the commit and applied indexes never decrease', () => {
    const { applier } = setup();
    applier.onCommitted(to(14));
    expect(() => applier.onCommitted(to(13))).toThrow(/must not decrease/);
    applier.run();
    expect(() => applier.restart(to(11))).toThrow(/must not decrease/);
  });
});

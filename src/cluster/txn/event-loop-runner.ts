/**
 * Runs a transaction's handler on the main thread. Its counterpart for long commands is
 * `long/worker-runner.ts`.
 *
 * @see docs/internals/transactions.md
 */

import { MAX_BATCH_BYTES } from '../../api/limits.js';
import { replyBytes, toRecorded } from '../../api/reply.js';
import { must } from '../../common/assert.js';
import { ITEMS_PER_STEP } from '../../common/steps.js';
import type { MonoMs } from '../../common/time.js';
import { mutationBytes } from '../../kv/entry/mutation.js';
import type { Execution } from '../../kv/execution/execute.js';
import { measureGrowth } from '../../kv/growth.js';
import { INLINE_VALUE_BYTES } from '../../kv/participant/remote-reads.js';
import { commandsOf, isBlindWrite } from '../../kv/request.js';
import type { AttemptDeps } from './attempt.js';
import {
  EVENT_LOOP_LIMITS,
  INTENT_OVERHEAD_BYTES,
  LONG_TXN_LEASE_MS,
  MAX_WHOLE_GROUP_RUNS,
  SLOW_FETCH_LIMITS,
} from './limits.js';
import { LockingAttempt } from './locking-attempt.js';
import { OptimisticAttempt } from './optimistic-attempt.js';
import { type Fetched, RemoteSource } from './remote-source.js';
import { type Outcome, type Transaction, timedOut } from './transaction.js';

/** Ordinary transactions fetch less than this, and keep running while the memory budget is full. */
const UNRESERVED_BYTES = 256 * 1024;
/** The heap that an attempt and the local replicas hold for each key, with its garbage. */
const HEAP_BYTES_PER_KEY = 1024;

/**
 * Makes one attempt, in any mode but `worker`. It runs the handler on the event loop, and again after
 * each round trip for the data that the handler has missed.
 */
export class EventLoopRunner {
  readonly #deps: AttemptDeps;
  readonly #txn: Transaction;
  readonly #attempt: OptimisticAttempt | LockingAttempt;
  readonly #source: RemoteSource;
  /** When the transaction lease ends. Null if the attempt takes no locks. */
  readonly #leaseEnd: MonoMs | null;
  #fetchedBytes = 0;
  #fetchedRecords = 0;
  /** When the first run ended without all its data, and `#fetchedRecords` by then. */
  #firstMiss: { readonly at: MonoMs; readonly records: number } | null = null;
  #reservedBytes = 0;
  #listedKeys = 0;

  constructor(deps: AttemptDeps, txn: Transaction, id: string) {
    this.#deps = deps;
    this.#txn = txn;
    const isOptimistic = txn.mode.kind === 'local-read' || txn.mode.kind === 'read';
    this.#attempt = isOptimistic ? this.#newOptimisticAttempt() : this.#newLockingAttempt(id);
    this.#source = new RemoteSource(this.#attempt.settings, {
      pages: new Map(),
      inlineValueBytes: INLINE_VALUE_BYTES,
      firstReadAheadBytes: 1024,
      baseMissedKeyLimit: 64,
      fetchLocally: (...args) => this.#chargeFetched(this.#attempt.fetchLocally(...args)),
      findLocalPage: (tree, ref) => this.#attempt.findLocalPage(tree, ref),
    });
    const now = deps.routing.clock.monotonic();
    const leaseEnd = Math.min(now + txn.leaseMs, txn.prepareBy) as MonoMs;
    this.#leaseEnd = isOptimistic ? null : leaseEnd;
    if (now >= txn.prepareBy) this.#attempt.fail({ kind: 'failed', error: timedOut() });
  }

  #newOptimisticAttempt(): OptimisticAttempt {
    const txn = this.#txn;
    return new OptimisticAttempt(this.#deps, txn, () => {
      // A read in several rounds would otherwise time out halfway, and start over.
      txn.extendDeadline();
      return txn.deadline;
    });
  }

  #newLockingAttempt(id: string): LockingAttempt {
    return new LockingAttempt(this.#deps, this.#txn, {
      id,
      logsIntent: this.#txn.request.work.isWrite,
      stagingHorizonMs: LONG_TXN_LEASE_MS,
      deadline: () => this.#deadline,
      onListed: (keys) => {
        this.#listedKeys += keys.length;
        for (const { length } of keys) this.#fetchedBytes += length;
        this.#checkLimits();
      },
    });
  }

  /** Applies to every operation before the prepare. */
  get #deadline(): MonoMs {
    return this.#leaseEnd ?? this.#txn.deadline;
  }

  async run(): Promise<Outcome> {
    let outcome: Outcome;
    try {
      outcome = await this.#commit(await this.execute());
    } finally {
      this.#deps.longCommands.memory.charge('longCommands', -this.#reservedBytes);
    }
    if (outcome.kind === 'committed') return outcome;
    this.#txn.footprint = this.#source.footprint();
    const now = this.#deps.routing.clock.monotonic();
    const mayRetry =
      outcome.kind === 'failed' ? outcome.error.retryable : outcome.kind === 'conflict';
    if (now < this.#deadline || !mayRetry) return outcome;
    // A query seeks in every bucket, which on cold data can outlast a longer lease too.
    const hasQueried = this.#attempt instanceof LockingAttempt && this.#attempt.hasStartedQuery;
    if (hasQueried && this.#txn.memberIds === null) return { kind: 'over-budget' };
    return now < this.#txn.prepareBy ? { kind: 'lease-expired' } : outcome;
  }

  /** Runs the handler until it has all its data. Returns null if the attempt has failed. */
  async execute(): Promise<Execution | null> {
    const { routing, scheduler, runCommand } = this.#deps;
    const attempt = this.#attempt;
    const source = this.#source;
    const { mode, footprint, request, seed } = this.#txn;
    if (mode.kind === 'rejecting') {
      const started = await attempt.fetch({ kind: 'start', items: [], queries: [] });
      return started && { kind: 'ran', result: mode.result, writes: [] };
    }
    const valueBytes = [...commandsOf(request.work)].every(isBlindWrite) ? 0 : INLINE_VALUE_BYTES;
    // A read has one mode for all its keys.
    const sharesLocks = this.#txn.sharesLocks && request.work.isWrite;
    const plan = () => source.firstFetches(footprint, valueBytes, sharesLocks);
    let fetches = footprint.keys.length > ITEMS_PER_STEP ? await scheduler.runTimed(plan) : plan();
    for (let runs = 0; runs < EVENT_LOOP_LIMITS.runs; runs++) {
      this.#checkLimits();
      for (const fetch of fetches) {
        const fetched = this.#chargeFetched(await attempt.fetch(fetch));
        if (fetched === null) return null;
        const add = () => source.add(fetch, fetched);
        const isUnchanged =
          source.keyCount > ITEMS_PER_STEP ? await scheduler.runTimed(add) : add();
        if (!isUnchanged) return attempt.fail({ kind: 'conflict' });
      }
      const run = await runCommand(() =>
        routing.clock.monotonic() < this.#deadline
          ? source.run(request.work, seed, routing.budget, runs >= MAX_WHOLE_GROUP_RUNS)
          : attempt.fail({ kind: 'conflict' }),
      );
      if (run === null || attempt.failure !== null) return null;
      if (run.kind === 'ran' && this.#fitsInLogEntry(run)) return run;
      // A speculative run counts as over budget too: the real data is unlikely to make it shorter.
      if (run.kind !== 'incomplete' || this.#isFetchingSlowly(runs + 1)) break;
      fetches = source.nextFetches();
    }
    return attempt.fail({ kind: 'over-budget' });
  }

  /** Call after each incomplete run. See `SLOW_FETCH_LIMITS`. */
  #isFetchingSlowly(runCount: number): boolean {
    const now = this.#deps.routing.clock.monotonic();
    this.#firstMiss ??= { at: now, records: this.#fetchedRecords };
    // The members of a group may each need little.
    if (this.#txn.memberIds !== null) return false;
    return (
      runCount >= SLOW_FETCH_LIMITS.runs &&
      now - this.#firstMiss.at >= SLOW_FETCH_LIMITS.ms &&
      this.#fetchedRecords - this.#firstMiss.records >= SLOW_FETCH_LIMITS.records
    );
  }

  async #commit(execution: Execution | null): Promise<Outcome> {
    const attempt = this.#attempt;
    if (attempt instanceof OptimisticAttempt) {
      await attempt.awaitLogTimes();
      if (attempt.failure === null && this.#txn.needsSnapshot) await attempt.validate(this.#source);
    } else {
      attempt.checkGrowth(() => measureGrowth(this.#source, execution?.writes[0]));
      await attempt.awaitLogTimes();
      if (execution !== null && attempt.failure === null)
        return attempt.prepare(execution, execution.writes.length > 0, this.#txn.deadline);
      void attempt.abort();
    }
    return attempt.failure ?? { kind: 'committed', result: must(execution, 'a result').result };
  }

  /** Counts an answer against the limits. Returns it, or null if the attempt has failed. */
  #chargeFetched(fetched: Fetched | null): Fetched | null {
    for (const { snapshot, pages } of fetched?.results ?? []) {
      this.#fetchedRecords += Math.max(pages.length, 1);
      this.#fetchedBytes += snapshot.value?.length ?? 0;
      for (const { encoded } of pages) this.#fetchedBytes += encoded.length;
    }
    this.#checkLimits();
    return this.#attempt.failure === null ? fetched : null;
  }

  #checkLimits(): void {
    const isOverBudget =
      this.#source.keyCount > EVENT_LOOP_LIMITS.keys ||
      this.#source.queries.length > EVENT_LOOP_LIMITS.queries ||
      this.#source.lockedBytes > EVENT_LOOP_LIMITS.lockedBytes ||
      this.#fetchedBytes > EVENT_LOOP_LIMITS.fetchedBytes ||
      this.#listedKeys > EVENT_LOOP_LIMITS.listedKeys;
    // Without a reservation, the request becomes a long command, which can wait for memory.
    if (isOverBudget || !this.#tryReserve()) this.#attempt.fail({ kind: 'over-budget' });
  }

  #tryReserve(): boolean {
    const growth =
      this.#fetchedBytes +
      this.#txn.footprint.keys.length * HEAP_BYTES_PER_KEY -
      UNRESERVED_BYTES -
      this.#reservedBytes;
    if (growth <= 0 || this.#attempt.failure !== null) return true;
    if (!this.#deps.longCommands.memory.tryReserve('longCommands', growth)) return false;
    this.#reservedBytes += growth;
    return true;
  }

  /** Whether the intent and its resolve would fit even if one shard had all the keys. */
  #fitsInLogEntry({ result, writes }: Execution): boolean {
    const { request, memberIds } = this.#txn;
    if (!request.work.isWrite) return true;
    // A member with its own ID stores its reply a second time.
    let bytes = (memberIds?.length ? 2 : 1) * replyBytes(toRecorded(result));
    for (const own of writes) for (const mutation of own) bytes += mutationBytes(mutation);
    return INTENT_OVERHEAD_BYTES + this.#source.lockedBytes + bytes <= MAX_BATCH_BYTES;
  }
}

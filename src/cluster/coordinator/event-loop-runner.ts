/** Runs an attempt's handler on the event loop, again after each round trip for the data it missed. */
import { must } from '../../common/assert.js';
import type { MonoMs } from '../../common/ids.js';
import { MAX_BATCH_BYTES } from '../../common/limits.js';
import { replyBytes, toRecorded } from '../../common/reply.js';
import { ITEMS_PER_STEP } from '../../common/steps.js';
import { INLINE_VALUE_BYTES } from '../../kv/evaluation/remote-reads.js';
import { commandsOf, isBlindWrite, type Request } from '../../kv/request.js';
import type { Execution } from '../../kv/txn/execute.js';
import { mutationBytes } from '../../kv/txn/source.js';
import type { Routing } from '../router/types.js';
import { Attempt, type AttemptDeps } from './attempt.js';
import {
  EVENT_LOOP_LIMITS,
  INTENT_OVERHEAD_BYTES,
  LONG_LEASE_MS,
  MAX_WHOLE_GROUP_RUNS,
} from './limits.js';
import { type Fetched, RemoteSource, type SourceSettings } from './remote-source.js';
import { type Outcome, type Transaction, timedOut } from './transaction.js';

const OVER_BUDGET: Outcome = { kind: 'over-budget' };

export const sourceSettings = (routing: Routing): SourceSettings => ({
  wallOffsetMs: routing.wallOffsetMs(),
  keyspaceEvents: routing.keyspaceEvents(),
  pageBytes: routing.pageBytes,
});

/** Makes one attempt, in any mode but `worker`. */
export async function attemptOnEventLoop(
  deps: AttemptDeps,
  txn: Transaction,
  id: string,
): Promise<Outcome> {
  const { clock } = deps.routing;
  const now = clock.monotonic();
  if (now >= txn.prepareBy) return { kind: 'failed', error: timedOut() };
  const takesLocks = txn.mode.kind === 'locking' || txn.mode.kind === 'rejecting';
  const leaseEnd = takesLocks ? now + txn.leaseMs : Infinity;
  const deadline = (takesLocks ? Math.min(leaseEnd, txn.prepareBy) : txn.deadline) as MonoMs;
  const outcome = await new EventLoopRunner(deps, txn, id, deadline).run();
  const isTransient =
    outcome.kind === 'failed' ? outcome.error.retryable : outcome.kind === 'conflict';
  const endedAt = isTransient ? clock.monotonic() : now;
  return endedAt >= leaseEnd && endedAt < txn.prepareBy ? { kind: 'lease-expired' } : outcome;
}

export class EventLoopRunner {
  readonly #deps: AttemptDeps;
  readonly #txn: Transaction;
  readonly #deadline: MonoMs;
  readonly #attempt: Attempt;
  readonly #source: RemoteSource;
  #fetchedBytes = 0;
  #listedKeys = 0;

  /** @param deadline - For everything before the prepare. */
  constructor(deps: AttemptDeps, txn: Transaction, id: string, deadline: MonoMs) {
    this.#deps = deps;
    this.#txn = txn;
    this.#deadline = deadline;
    this.#attempt = new Attempt(deps, txn, {
      id,
      isWrite: txn.request.work.isWrite,
      stagingHorizonMs: LONG_LEASE_MS,
      deadline: () => deadline,
      onListed: (keys) => {
        this.#listedKeys += keys.length;
        for (const { length } of keys) this.#fetchedBytes += length;
        this.#checkLimits();
      },
    });
    this.#source = new RemoteSource(sourceSettings(deps.routing), {
      pages: new Map(),
      inlineValueBytes: INLINE_VALUE_BYTES,
      firstReadAheadBytes: 1024,
      minMissedKeys: 64,
      fetchLocally: (item, access) => this.#count(this.#attempt.fetchLocally(item, access)),
      findLocalPage: (tree, ref) => this.#attempt.findLocalPage(tree, ref),
    });
  }

  async run(): Promise<Outcome> {
    const txn = this.#txn;
    const attempt = this.#attempt;
    const execution = await this.execute();
    if (execution !== null) {
      if (attempt.lockMode !== null)
        return attempt.prepare(execution, execution.writes.length > 0, txn.deadline);
      if (txn.needsSnapshot) await attempt.validate(this.#source);
      return attempt.failure ?? { kind: 'committed', result: execution.result };
    }
    void attempt.abort();
    return must(attempt.failure, 'the failure of the attempt');
  }

  /** Runs the handler until it has all its data. Returns null if the attempt has failed. */
  async execute(): Promise<Execution | null> {
    const { routing, scheduler, runCommand } = this.#deps;
    const [txn, attempt, source] = [this.#txn, this.#attempt, this.#source];
    const { work } = txn.request;
    const { mode, footprint } = txn;
    if (mode.kind === 'rejecting') {
      const started = await attempt.fetch({ kind: 'start', items: [], queries: [] });
      return started && { kind: 'ran', result: mode.result, writes: [] };
    }
    const plan = () => source.firstFetches(footprint, readsValues(work) ? INLINE_VALUE_BYTES : 0);
    let fetches = footprint.keys.length > ITEMS_PER_STEP ? await scheduler.runTimed(plan) : plan();
    txn.footprint = source.footprint;
    for (let runs = 0; runs < EVENT_LOOP_LIMITS.runs; runs++) {
      this.#checkLimits();
      for (const fetch of fetches) {
        const fetched = this.#count(await attempt.fetch(fetch));
        if (fetched === null) return null;
        if (!source.add(fetch, fetched)) return attempt.fail({ kind: 'conflict' });
      }
      const run = await runCommand(() =>
        routing.clock.monotonic() < this.#deadline
          ? source.run(work, txn.seed, routing.budget, runs >= MAX_WHOLE_GROUP_RUNS)
          : attempt.fail({ kind: 'conflict' }),
      );
      if (run === null || attempt.failure !== null) return null;
      if (run.kind === 'ran' && this.#fitsInLogEntry(run)) return run;
      // Even if the run was speculative: the real data is unlikely to make it shorter.
      if (run.kind !== 'incomplete') break;
      fetches = source.nextFetches();
    }
    return attempt.fail(OVER_BUDGET);
  }

  /** Counts an answer against the limits. Returns it, or null if the attempt has failed. */
  #count(fetched: Fetched | null): Fetched | null {
    for (const { snapshot, pages } of fetched?.results ?? []) {
      this.#fetchedBytes += snapshot.value?.length ?? 0;
      for (const { encoded } of pages) this.#fetchedBytes += encoded.length;
    }
    this.#checkLimits();
    return this.#attempt.failure === null ? fetched : null;
  }

  #checkLimits(): void {
    const { footprint, lockedBytes } = this.#source;
    const isOverBudget =
      footprint.keys.length > EVENT_LOOP_LIMITS.keys ||
      footprint.queries.length > EVENT_LOOP_LIMITS.queries ||
      lockedBytes > EVENT_LOOP_LIMITS.lockedBytes ||
      this.#fetchedBytes > EVENT_LOOP_LIMITS.fetchedBytes ||
      this.#listedKeys > EVENT_LOOP_LIMITS.listedKeys;
    if (isOverBudget) this.#attempt.fail(OVER_BUDGET);
  }

  /** Whether the intent and its resolve would fit even if one shard had all the keys. */
  #fitsInLogEntry({ result, writes }: Execution): boolean {
    const { request, memberIds } = this.#txn;
    if (!request.work.isWrite) return true;
    // A member with its own ID stores its reply a second time.
    let bytes = (memberIds?.length ? 2 : 1) * replyBytes(toRecorded(result));
    for (const mutations of writes)
      for (const mutation of mutations) bytes += mutationBytes(mutation);
    return INTENT_OVERHEAD_BYTES + this.#source.lockedBytes + bytes <= MAX_BATCH_BYTES;
  }
}

function readsValues(request: Request): boolean {
  for (const command of commandsOf(request)) if (!isBlindWrite(command)) return true;
  return false;
}

/**
 * Applies committed entries to the state machine in order. Each entry's data is prefetched,
 * asynchronously if necessary, and the entry is then applied synchronously. The applier yields
 * between entries once its command or time budget is spent, so no shard monopolizes the event loop.
 */
import { assert } from '../../common/assert.js';
import type { LogIndex, MonoMs } from '../../common/ids.js';
import type { AppliedEntry, CommittedEntry, StateMachine } from '../../kv/state-machine-types.js';

export interface ApplierDeps {
  stateMachine(): StateMachine | null;
  /** Returns the cached entry, or undefined if it must be fetched. */
  entry(index: LogIndex): CommittedEntry | undefined;
  /** Loads at least one entry, starting at `from`, into the cache. */
  fetch(from: LogIndex, to: LogIndex): Promise<void>;
  /** Whether the entry cannot be applied yet. Checked again whenever the replica is woken. */
  mustWait(entry: CommittedEntry): boolean;
  /** Starts any node-level work that must finish before the entry is applied. */
  prepare(entry: CommittedEntry): Promise<void> | undefined;
  /** Back-pressure: the overlay is full and a flush is in progress. */
  saturated(): boolean;
  monotonic(): MonoMs;
  onEntryApplied(entry: CommittedEntry, applied: AppliedEntry): void;
  onBatchApplied(applied: LogIndex): void;
  /** Called when the budget is spent and entries remain. */
  reschedule(): void;
  fail(error: unknown): void;
}

export interface ApplyLimits {
  readonly runCommands: number;
  readonly runMs: number;
}

/** Maximum bytes of entries read back from the WAL at a time. */
export const FETCH_BYTES = 1024 * 1024;

export class Applier {
  readonly #deps: ApplierDeps;
  readonly #limits: ApplyLimits;
  #applied: LogIndex;
  #committed: LogIndex;
  #loading = false;
  #blocked = false;
  #paused = false;
  /** Incremented on pause, to invalidate loads started for the previous state machine. */
  #generation = 0;

  constructor(deps: ApplierDeps, limits: ApplyLimits, applied: LogIndex) {
    this.#deps = deps;
    this.#limits = limits;
    this.#applied = applied;
    this.#committed = applied;
  }

  get applied(): LogIndex {
    return this.#applied;
  }

  get hasWork(): boolean {
    return !this.#paused && !this.#loading && this.#applied < this.#committed;
  }

  /** Whether `mustWait` blocked the next entry at the last check. */
  get blocked(): boolean {
    return this.#blocked;
  }

  onCommitted(to: LogIndex): void {
    assert(to >= this.#committed, 'commit index must not decrease');
    this.#committed = to;
  }

  /** Stops before the next entry, for a snapshot install or quarantine. */
  pause(): void {
    this.#paused = true;
    this.#generation++;
    this.#loading = false;
  }

  /** Resumes on a state machine whose applied index is `applied`. */
  restart(applied: LogIndex): void {
    assert(applied >= this.#applied, 'applied index must not decrease');
    this.#applied = applied;
    if (this.#committed < applied) this.#committed = applied;
    this.#paused = false;
    this.#blocked = false;
  }

  run(): void {
    this.#run(this.#deps.monotonic());
  }

  /** @param startedAt - Start of the time budget. */
  #run(startedAt: MonoMs): void {
    const stateMachine = this.#deps.stateMachine();
    if (stateMachine === null || !this.hasWork) return;
    const from = this.#applied;
    const end = startedAt + this.#limits.runMs;
    let commands = 0;
    while (this.hasWork && !this.#deps.saturated()) {
      if (commands >= this.#limits.runCommands || this.#deps.monotonic() > end) {
        this.#deps.reschedule();
        break;
      }
      const index = (this.#applied + 1) as LogIndex;
      const entry = this.#deps.entry(index);
      if (entry === undefined) {
        this.#await(this.#deps.fetch(index, this.#committed), () => undefined);
        break;
      }
      this.#blocked = this.#deps.mustWait(entry);
      if (this.#blocked) break;
      const loading = this.#deps.prepare(entry) ?? stateMachine.prefetch(entry);
      if (loading !== undefined) {
        this.#await(loading, () => this.#applySingle(stateMachine, entry));
        break;
      }
      commands += this.#apply(stateMachine, entry);
    }
    if (this.#applied > from) this.#deps.onBatchApplied(this.#applied);
  }

  /** Suspends applying until `loading` resolves and `next` has run. Errors go to `fail`. */
  #await(loading: Promise<void>, next: () => void): void {
    this.#loading = true;
    const generation = this.#generation;
    loading.then(
      () => {
        if (generation !== this.#generation) return;
        this.#loading = false;
        try {
          // Count the loaded entry against the time budget, since it may be large.
          const startedAt = this.#deps.monotonic();
          next();
          this.#run(startedAt);
        } catch (error) {
          this.#deps.fail(error);
        }
      },
      (error: unknown) => {
        if (generation === this.#generation) this.#deps.fail(error);
      },
    );
  }

  #applySingle(stateMachine: StateMachine, entry: CommittedEntry): void {
    this.#apply(stateMachine, entry);
    this.#deps.onBatchApplied(this.#applied);
  }

  #apply(stateMachine: StateMachine, entry: CommittedEntry): number {
    assert(entry.index === this.#applied + 1, 'entries must be applied in index order');
    const applied = stateMachine.apply(entry);
    this.#applied = entry.index;
    this.#deps.onEntryApplied(entry, applied);
    return 1 + (applied.payload?.kind === 'writes' ? applied.payload.batches.length : 0);
  }
}

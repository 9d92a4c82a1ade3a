/**
 * Committed entries, in order, into the machine. What an entry needs is brought into memory first
 * (asynchronously if it must), then it is applied at once; a run ends at an entry's end after so
 * many commands or so much time, so that no shard keeps the event loop from the others.
 */
import { assert } from '../../common/assert.js';
import type { LogIndex, MonoMs } from '../../common/ids.js';
import type { AppliedEntry, CommittedEntry, StateMachine } from '../../kv/types.js';

export interface ApplierHost {
  machine(): StateMachine | null;
  /** The entry from memory; undefined: it has to be fetched. */
  entry(index: LogIndex): CommittedEntry | undefined;
  /** Brings entries from `from` on into memory, at least one. */
  fetch(from: LogIndex, to: LogIndex): Promise<void>;
  /** Not now: a turn asks again. */
  mustWait(entry: CommittedEntry): boolean;
  /** What must be done on this node before the entry may be applied; undefined: nothing. */
  before(entry: CommittedEntry): Promise<void> | undefined;
  /** The overlay is full while a flush runs. */
  saturated(): boolean;
  monotonic(): MonoMs;
  onEntry(entry: CommittedEntry, applied: AppliedEntry): void;
  onRun(applied: LogIndex): void;
  /** More is left than one run takes. */
  again(): void;
  fail(error: unknown): void;
}

export interface RunLimits {
  readonly runCommands: number;
  readonly runMs: number;
}

/** Of entries that are read back from the log to be applied. */
export const FETCH_BYTES = 1024 * 1024;

export class Applier {
  readonly #host: ApplierHost;
  readonly #limits: RunLimits;
  #applied: LogIndex;
  #committed: LogIndex;
  #waiting = false;
  #waits = false;
  #paused = false;
  /** Raised when the machine is replaced: what was waited for until then counts for nothing. */
  #generation = 0;

  constructor(host: ApplierHost, limits: RunLimits, applied: LogIndex) {
    this.#host = host;
    this.#limits = limits;
    this.#applied = applied;
    this.#committed = applied;
  }

  get applied(): LogIndex {
    return this.#applied;
  }

  get hasWork(): boolean {
    return !this.#paused && !this.#waiting && this.#applied < this.#committed;
  }

  /** It stands before an entry that could not be applied when it was last looked at. */
  get waits(): boolean {
    return this.#waits;
  }

  onCommitted(to: LogIndex): void {
    assert(to >= this.#committed, 'commit goes back');
    this.#committed = to;
  }

  /** Stops before the next entry (snapshot installation, fencing). */
  pause(): void {
    this.#paused = true;
    this.#generation++;
    this.#waiting = false;
  }

  /** The machine now stands at `applied`. */
  restart(applied: LogIndex): void {
    assert(applied >= this.#applied, 'applied goes back');
    this.#applied = applied;
    if (this.#committed < applied) this.#committed = applied;
    this.#paused = false;
    this.#waits = false;
  }

  run(): void {
    this.#run(this.#host.monotonic());
  }

  /** `began`: when this turn's work for the shard did. */
  #run(began: MonoMs): void {
    const machine = this.#host.machine();
    if (machine === null || !this.hasWork) return;
    const from = this.#applied;
    const end = began + this.#limits.runMs;
    let commands = 0;
    while (this.hasWork && !this.#host.saturated()) {
      if (commands >= this.#limits.runCommands || this.#host.monotonic() > end) {
        this.#host.again();
        break;
      }
      const index = (this.#applied + 1) as LogIndex;
      const entry = this.#host.entry(index);
      if (entry === undefined) {
        this.#await(this.#host.fetch(index, this.#committed), () => undefined);
        break;
      }
      this.#waits = this.#host.mustWait(entry);
      if (this.#waits) break;
      const loading = this.#host.before(entry) ?? machine.prefetch(entry);
      if (loading !== undefined) {
        this.#await(loading, () => this.#applyAlone(machine, entry));
        break;
      }
      commands += this.#apply(machine, entry);
    }
    if (this.#applied > from) this.#host.onRun(this.#applied);
  }

  /** Nothing is applied until `loading` is done and `next` has run; whatever they throw is told. */
  #await(loading: Promise<void>, next: () => void): void {
    this.#waiting = true;
    const generation = this.#generation;
    loading.then(
      () => {
        if (generation !== this.#generation) return;
        this.#waiting = false;
        try {
          // An entry that had to be loaded may be a large one, and so may the next.
          const began = this.#host.monotonic();
          next();
          this.#run(began);
        } catch (error) {
          this.#host.fail(error);
        }
      },
      (error: unknown) => {
        if (generation === this.#generation) this.#host.fail(error);
      },
    );
  }

  #applyAlone(machine: StateMachine, entry: CommittedEntry): void {
    this.#apply(machine, entry);
    this.#host.onRun(this.#applied);
  }

  #apply(machine: StateMachine, entry: CommittedEntry): number {
    assert(entry.index === this.#applied + 1, 'entries are applied one after the other');
    const applied = machine.apply(entry);
    this.#applied = entry.index;
    this.#host.onEntry(entry, applied);
    return applied.outcomes.length + 1;
  }
}

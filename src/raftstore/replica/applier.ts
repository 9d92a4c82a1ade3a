/**
 * Applies committed entries to the state machine in order. Each entry's data is prefetched,
 * asynchronously if necessary, and the entry is then applied synchronously. The applier yields
 * between entries once its command or time budget is spent, so no shard monopolizes the event loop.
 */

import { assert, must } from '../../common/assert.js';
import { sleep } from '../../common/clock.js';
import { isCommitMerge, isSplit } from '../../kv/entry/codec.js';
import { EntryVersionError } from '../../kv/entry/errors.js';
import type { AppliedEntry, CommittedEntry, StateMachine } from '../../kv/state-machine.js';
import type { LogIndex } from '../../shard/ids.js';
import { StoreFailed } from '../../storage/engine/ordered-store.js';
import { isReadFailure, READ_BACKOFF } from '../../storage/engine/read-errors.js';
import { applyConfChange } from './conf-change.js';
import { type EntryCache, MAX_ENTRIES_AT_ONCE } from './entry-cache.js';
import type { PendingRequests } from './pending-requests.js';
import type { ReplicaContext, ReplicaHandle } from './types.js';

/** Maximum bytes of entries read back from the WAL at a time. */
const FETCH_BYTES = 1024 * 1024;

export class Applier {
  readonly #context: ReplicaContext;
  readonly #replica: ReplicaHandle;
  readonly #cache: EntryCache;
  readonly #requests: PendingRequests;
  #applied: LogIndex;
  #committed: LogIndex;
  #loading = false;
  #blocked = false;
  #paused = false;
  /** Incremented on pause, to invalidate loads started for the previous state machine. */
  #generation = 0;
  /** Failed tries to load the data of the next entry. */
  #failedLoads = 0;

  constructor(
    context: ReplicaContext,
    replica: ReplicaHandle,
    cache: EntryCache,
    requests: PendingRequests,
  ) {
    this.#context = context;
    this.#replica = replica;
    this.#cache = cache;
    this.#requests = requests;
    this.#applied =
      replica.stateMachine?.state.descriptor.applied.index ?? replica.raft.status().applied;
    this.#committed = this.#applied;
  }

  get applied(): LogIndex {
    return this.#applied;
  }

  get committed(): LogIndex {
    return this.#committed;
  }

  get hasWork(): boolean {
    return !this.#paused && !this.#loading && this.#applied < this.#committed;
  }

  /** Whether the next entry is a merge that waits for its source, as of the last check. */
  get blocked(): boolean {
    return this.#blocked;
  }

  /** Bytes of committed entries up to `index` that await apply. 0 if apply waits for another replica. */
  backlogBytes(index: LogIndex): number {
    if (this.#paused || this.#blocked || this.#replica.stateMachine === null) return 0;
    return this.#replica.raft.logBytes(this.#applied, Math.min(index, this.#committed) as LogIndex);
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

  /** @param startedAt - Start of the time budget. */
  run(startedAt = this.#context.clock.monotonic()): void {
    const { stateMachine } = this.#replica;
    const { clock, limits, store } = this.#context;
    if (stateMachine === null || !this.hasWork) return;
    const from = this.#applied;
    const end = startedAt + limits.runMs;
    let commands = 0;
    // Back-pressure: the store is saturated while its overlay is full and a flush is in progress.
    while (this.hasWork && !store.saturated) {
      if (commands >= limits.runCommands || clock.monotonic() > end) {
        this.#replica.wake();
        break;
      }
      const index = (this.#applied + 1) as LogIndex;
      const entry = this.#cache.get(index, null);
      if (entry === undefined) {
        this.#suspendUntil(this.#fetch(index, this.#committed), () => undefined);
        break;
      }
      try {
        if (!this.#prepare(stateMachine, entry)) break;
        commands += this.#apply(stateMachine, entry);
      } catch (error) {
        // The batch's earlier entries will be flushed, and the core compacts only what it knows as
        // applied. Waiting reads are not woken, since the state may include part of the failed entry.
        if (this.#applied > from)
          this.#replica.raft.advance({ kind: 'applied', index: this.#applied });
        this.#onError(entry, error);
        return;
      }
    }
    if (this.#applied > from) this.onBatchApplied(this.#applied);
  }

  /** Returns false if the entry must wait for a merge source or for a load. */
  #prepare(stateMachine: StateMachine, entry: CommittedEntry): boolean {
    const { observer } = this.#context;
    const isNormal = entry.kind === 'normal';
    this.#blocked =
      isNormal &&
      isCommitMerge(entry.bytes) &&
      observer.isMergeBlocked(this.#replica.descriptor, entry);
    if (this.#blocked) return false;
    const preparing =
      isNormal && isSplit(entry.bytes)
        ? observer.beforeSplit(this.#replica.descriptor, entry)
        : undefined;
    const loading = preparing ?? this.#prefetch(stateMachine, entry);
    if (loading === undefined) return true;
    this.#suspendUntil(loading, () => this.#applySingle(stateMachine, entry), entry);
    return false;
  }

  #prefetch(stateMachine: StateMachine, entry: CommittedEntry): Promise<void> | undefined {
    try {
      return stateMachine.prefetch(entry, this.#findCommitted);
    } catch (error) {
      if (isReadFailure(error)) return Promise.reject(error);
      throw error;
    }
  }

  readonly #findCommitted = (index: LogIndex): CommittedEntry | undefined =>
    index <= this.#committed ? this.#cache.get(index, null) : undefined;

  /** Halts the replica at `entry`, unless the error is node-wide or the replica is unavailable. */
  #onError(entry: CommittedEntry | undefined, error: unknown): void {
    const isNodeFault =
      (error instanceof StoreFailed && !isReadFailure(error)) || error instanceof EntryVersionError;
    if (entry === undefined || this.#replica.unavailable || isNodeFault) this.#replica.fail(error);
    else this.#context.observer.onApplyFailed(this.#replica.group, entry.index, error);
  }

  /** Loads at least one entry, starting at `from`, into the cache. */
  async #fetch(from: LogIndex, to: LogIndex): Promise<void> {
    const last = Math.min(to, from + MAX_ENTRIES_AT_ONCE - 1) as LogIndex;
    const found = await this.#context.wal.entries(this.#replica.group, from, last, FETCH_BYTES);
    this.#cache.fill(must(found, `entries ${from} to ${to} of the log`));
  }

  /** Suspends applying until `loading` resolves and `next` has run. After a failed read, tries again. */
  #suspendUntil(loading: Promise<void>, next: () => void, entry?: CommittedEntry): void {
    this.#loading = true;
    const generation = this.#generation;
    loading.then(
      () => {
        if (generation !== this.#generation) return;
        this.#loading = false;
        try {
          // Count the loaded entry against the time budget, since it may be large.
          const startedAt = this.#context.clock.monotonic();
          next();
          this.run(startedAt);
        } catch (error) {
          this.#replica.fail(error);
        }
      },
      (error: unknown) => {
        if (generation !== this.#generation) return;
        if (!isReadFailure(error)) return this.#onError(entry, error);
        const delayMs = READ_BACKOFF.delayMs(this.#failedLoads++);
        this.#suspendUntil(sleep(this.#context.clock, delayMs), () => undefined);
      },
    );
  }

  #applySingle(stateMachine: StateMachine, entry: CommittedEntry): void {
    try {
      this.#apply(stateMachine, entry);
    } catch (error) {
      this.#onError(entry, error);
      return;
    }
    this.onBatchApplied(this.#applied);
  }

  #apply(stateMachine: StateMachine, entry: CommittedEntry): number {
    assert(entry.index === this.#applied + 1, 'entries must be applied in index order');
    const { revision } = stateMachine.state.descriptor;
    const applied = stateMachine.apply(entry);
    this.#applied = entry.index;
    this.#failedLoads = 0;
    this.#onEntryApplied(entry, applied, revision);
    return 1 + (applied.payload?.kind === 'writes' ? applied.payload.batches.length : 0);
  }

  #onEntryApplied(entry: CommittedEntry, applied: AppliedEntry, revisionBefore: number): void {
    const { observer } = this.#context;
    const { group } = this.#replica;
    const { payload, merge, split, digest } = applied;
    this.#requests.onEntryApplied(entry, applied);
    if (entry.kind === 'config') {
      const { state } = must(this.#replica.stateMachine, 'state machine');
      const { members } = state.descriptor;
      state.update(applyConfChange(this.#replica.raft, state.descriptor, payload, entry.index));
      observer.onConfigApplied(group, members);
    }
    if (payload?.kind === 'writes')
      observer.onWritesApplied(group, payload.batches, revisionBefore);
    if (payload?.kind === 'mergeStep') observer.onMergeStep(group);
    if (merge !== undefined) observer.onMerge(group, merge);
    if (split !== undefined) observer.onSplit(group, split);
    if (digest !== undefined) observer.onDigest(group, entry.index, digest);
  }

  /** Reports the applied index to the Raft core and to the requests that wait for it. */
  onBatchApplied(applied: LogIndex): void {
    const { stateMachine, raft } = this.#replica;
    if (stateMachine !== null) this.#context.clusterClock.advanceTo(stateMachine.clusterTime);
    raft.advance({ kind: 'applied', index: applied });
    this.#cache.trim(applied);
    this.#requests.onBatchApplied(applied);
    this.#replica.wakeIfNeeded();
  }
}

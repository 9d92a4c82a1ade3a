/**
 * The state machine of one replica. `prefetch` loads records into memory, `apply` executes an entry
 * synchronously and deterministically, and `read` queries the applied state. The applied index,
 * revision counter, log time and session horizon are written in the same batch as the data.
 * Commands run on the leader (see `evaluation/`); only their write batches are applied here.
 */

import { assert, must, unreachable } from '../common/assert.js';
import type { EpochMs } from '../common/time.js';
import { defaultOptions } from '../config/options.js';
import type { EntryKind } from '../raft/types.js';
import type { Descriptor } from '../shard/descriptor.js';
import type { GroupId, LogIndex, Term } from '../shard/ids.js';
import {
  type AppliedMerge,
  type CommitMergeRequest,
  canCommitMerge,
  planMerge,
  planMergeStep,
} from '../shard/merge.js';
import { planSplit, type SplitRequest } from '../shard/split.js';
import type { ShardState } from '../storage/store/types.js';
import {
  type AppliedState,
  applyBatches,
  type CommitListener,
  countExpiringWrites,
} from './apply.js';
import { ChangeRevisions } from './change-revisions.js';
import { decodeConfig, decodeEntry } from './entry/codec.js';
import type { EntryPayload, WriteBatch } from './entry/types.js';
import { KeySetChanges } from './key-set.js';
import { prefetchBatches } from './loading/prefetch.js';
import { omitsChunkData, warmChunkData, withChunkData } from './locks/chunk-data.js';
import { LockTable } from './locks/lock-table.js';
import type { ShardWork } from './operation.js';
import { Reader } from './reads/reader.js';
import type { ShardSearches } from './reads/shard-searches.js';
import type { SlicedReads } from './reads/sliced-reads.js';
import { SESSION_LIMITS, type SessionLimits, Sessions } from './sessions/sessions.js';
import type { ReadResult, ReadTime } from './source/shard-source.js';
import { type HistoryLimits, WatchHistory } from './watch/history.js';

export interface CommittedEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  readonly bytes: Uint8Array;
  /** Set on the leader that proposed the entry, to skip decoding. */
  readonly payload?: EntryPayload;
}

type FindEntry = (index: LogIndex) => CommittedEntry | undefined;

const MAX_LOOK_AHEAD_ENTRIES = 128;

/** The local result of applying a split. */
export interface AppliedSplit {
  readonly child: Descriptor;
  /** The child's state machine. Null if the child already exists here or must not be created. */
  readonly stateMachine: StateMachine | null;
}

export interface AppliedEntry {
  /** For a digest entry, this replica's digest at that index. */
  readonly digest?: string;
  /** Set if a split took effect. */
  readonly split?: AppliedSplit;
  /** Set if a merge was committed. */
  readonly merge?: AppliedMerge;
  /** For a metadata entry, one reply per command. */
  readonly metadataReplies?: readonly Uint8Array[];
  readonly payload: EntryPayload | null;
}

/** Applies the metadata group's commands, which are opaque to this module. */
export interface MetadataApplier {
  /** Must depend only on the command, the context and the stored metadata records. */
  apply(command: Uint8Array, context: MetadataApplyContext): Uint8Array;
}

export interface MetadataApplyContext {
  /** Log time at this entry. */
  readonly time: EpochMs;
  readonly index: LogIndex;
  readonly state: ShardState;
}

export interface StateMachineOptions {
  readonly state: ShardState;
  /** Set only for the metadata group. */
  readonly meta?: MetadataApplier;
  readonly history?: HistoryLimits;
  /** Without it, the operations on secondary indexes are refused. */
  readonly searches?: ShardSearches;
  /** Without it, a long range is read by a long command. */
  readonly slicedReads?: SlicedReads;
  /** Counts the expired keys that are removed or replaced. */
  readonly expiry?: { keys: number };
  /** Overrides the limits in tests. Must be identical on every replica. */
  readonly sessions?: SessionLimits;
  /** Looks up another local shard's state machine when committing a merge. */
  readonly mergeSource?: (group: GroupId) => StateMachine | undefined;
}

/** Loads sessions, locks and watches, and returns a state machine at `state.descriptor.applied`. */
export async function createStateMachine(options: StateMachineOptions): Promise<StateMachine> {
  const locks = await LockTable.load(options.state);
  const watches = await WatchHistory.load(options.state, options.history ?? defaultOptions());
  // Last, because it registers with the store, and a failed read must leave nothing behind.
  const sessions = await Sessions.open(options.state, options.sessions ?? SESSION_LIMITS);
  return new StateMachine(options, sessions, locks, watches);
}

export class StateMachine implements AppliedState {
  readonly state: ShardState;
  readonly sessions: Sessions;
  locks: LockTable;
  watches: WatchHistory;
  changes: ChangeRevisions;
  keySets: KeySetChanges;
  readonly commitListeners = new Set<CommitListener>();
  /** The running total of `countExpiringWrites`, by which expiry paces itself. Not replicated. */
  expiringWrites = 0;
  readonly #options: StateMachineOptions;
  readonly #reader: Reader;
  /** The decoded entries that have yet to be applied. */
  readonly #prefetched = new Map<LogIndex, EntryPayload | null>();

  constructor(
    options: StateMachineOptions,
    sessions: Sessions,
    locks: LockTable,
    watches: WatchHistory,
  ) {
    this.watches = watches;
    this.locks = locks;
    this.changes = new ChangeRevisions(options.state.descriptor.revision);
    this.keySets = new KeySetChanges(options.state.descriptor.revision);
    this.#options = options;
    this.state = options.state;
    this.sessions = sessions;
    options.state.beforeSeal(() => this.locks.store(options.state));
    this.#reader = new Reader(this, options.searches, options.slicedReads);
  }

  get clusterTime(): EpochMs {
    return this.state.descriptor.clusterTime;
  }

  /**
   * Loads the records that the entry needs. Returns undefined if it can be applied immediately.
   *
   * @param findCommitted - Returns a later entry, if it is committed and in memory.
   * @throws If the entry is corrupt or was written by a newer build.
   */
  prefetch(entry: CommittedEntry, findCommitted?: FindEntry): Promise<void> | undefined {
    const payload = this.#decodeAhead(entry);
    if (payload?.kind !== 'writes') return undefined;
    const following = () => this.#batchesAfter(entry.index, findCommitted);
    if (!payload.batches.some(omitsChunkData))
      return prefetchBatches(this, payload.batches, following);
    // The chunks have the edits, and so say which pages to load.
    const complete = (): Promise<void> | undefined => {
      if (this.state.detached) return undefined;
      const batches = withChunkData(this.state, payload.batches);
      this.#prefetched.set(entry.index, { ...payload, batches });
      return prefetchBatches(this, batches, following);
    };
    return warmChunkData(this.state, payload.batches)?.then(complete) ?? complete();
  }

  #decodeAhead(entry: CommittedEntry): EntryPayload | null {
    const payload = this.#prefetched.get(entry.index) ?? decodePayload(entry);
    this.#prefetched.set(entry.index, payload);
    return payload;
  }

  *#batchesAfter(index: LogIndex, findCommitted?: FindEntry): Generator<readonly WriteBatch[]> {
    try {
      for (let ahead = 1; ahead <= MAX_LOOK_AHEAD_ENTRIES; ahead++) {
        const entry = findCommitted?.((index + ahead) as LogIndex);
        if (entry === undefined) return;
        const payload = this.#decodeAhead(entry);
        if (payload?.kind === 'writes') yield payload.batches;
      }
    } catch {
      // An entry that cannot be decoded halts the replica when its own turn comes.
    }
  }

  apply(entry: CommittedEntry): AppliedEntry {
    const { applied } = this.state.descriptor;
    assert(entry.index === applied.index + 1, 'entries must be applied in index order');
    assert(entry.term >= applied.term, 'entry terms must not decrease');
    const payload = this.#prefetched.get(entry.index) ?? decodePayload(entry);
    this.#prefetched.delete(entry.index);
    if (staysFrozen(this.state.descriptor, payload)) {
      this.state.update({ applied: { index: entry.index, term: entry.term } });
      assert(payload?.kind !== 'writes', 'no write may be evaluated after a freeze');
      return payload?.kind === 'digest' ? { payload, digest: this.state.digest() } : { payload };
    }
    if (payload !== null && payload.kind !== 'config') {
      if (payload.timestamp > this.clusterTime)
        this.state.update({ clusterTime: payload.timestamp });
      this.sessions.advance(this.clusterTime);
      this.watches.compact(this.clusterTime);
    }
    const result = this.#applyPayload(entry, payload);
    this.state.update({
      applied: { index: entry.index, term: entry.term },
      sessionHorizon: this.sessions.horizon,
    });
    return result;
  }

  /**
   * Executes a read. The caller must have waited for the read index.
   *
   * Returns `needs-time` if a key has expired by `now`, the cluster clock, but not in log time. The
   * replica then commits a time entry and retries with `logTimeSynced` set, so that log time alone
   * decides.
   */
  read(work: ShardWork, time: ReadTime): ReadResult | Promise<ReadResult> {
    return this.#reader.read(work, time);
  }

  #applyPayload(entry: CommittedEntry, payload: EntryPayload | null): AppliedEntry {
    if (payload === null) return { payload };
    switch (payload.kind) {
      case 'writes': {
        assert(payload.timestamp === this.clusterTime, 'writes must not be evaluated in the past');
        const { batches, expiredKeys } = applyBatches(
          this,
          withChunkData(this.state, payload.batches),
        );
        if (this.#options.expiry !== undefined) this.#options.expiry.keys += expiredKeys;
        this.expiringWrites += countExpiringWrites(batches);
        return { payload: { ...payload, batches } };
      }
      case 'split':
        return { payload, ...this.#split(payload.request) };
      case 'mergeStep': {
        const { index, term } = entry;
        const change = planMergeStep(this.state.descriptor, payload.request, { index, term });
        if (change !== null) this.state.update(change);
        return { payload };
      }
      case 'commitMerge':
        return { payload, ...this.#commitMerge(payload.request) };
      case 'digest':
        return { payload, digest: this.state.digest() };
      case 'time':
      case 'config':
        return { payload };
      case 'meta': {
        const meta = must(this.#options.meta, 'metadata state machine');
        const context = { time: this.clusterTime, index: entry.index, state: this.state };
        const replies = payload.commands.map((command) => meta.apply(command, context));
        return { payload, metadataReplies: replies };
      }
      default:
        return unreachable(payload);
    }
  }

  /** The child inherits the revision counter, log time and its buckets' deduplication records. */
  #split(request: SplitRequest): Pick<AppliedEntry, 'split'> {
    const { state, sessions } = this;
    const plan = planSplit(state.descriptor, request);
    if (plan === null) return {};
    const child = {
      ...plan.child,
      revision: state.descriptor.revision,
      clusterTime: this.clusterTime,
      sessionHorizon: sessions.horizon,
    };
    sessions.beforeSplit(request.at);
    this.watches.beforeSplit(request.at);
    this.locks.store(state);
    const childState = state.split(plan.parent, child);
    // Copy the sessions from memory; reloading them would delay the child's first requests.
    const stateMachine =
      childState &&
      new StateMachine(
        { ...this.#options, state: childState },
        sessions.forSplitChild(childState, request.at),
        LockTable.copyOf([this.locks], child.range),
        WatchHistory.inherit(childState, [this.watches]),
      );
    sessions.afterSplit(request.at);
    this.locks = LockTable.copyOf([this.locks], state.descriptor.range);
    this.watches = WatchHistory.inherit(state, [this.watches]);
    return { split: { child, stateMachine } };
  }

  /** Absorbs the frozen source's records, revision counter, log time and sessions. */
  #commitMerge(request: CommitMergeRequest): Pick<AppliedEntry, 'merge'> {
    const { state, sessions } = this;
    if (!canCommitMerge(state.descriptor, request)) return {};
    const mergeSource = must(
      this.#options.mergeSource?.(request.source),
      'frozen local replica of the merge source',
    );
    const source = { ...mergeSource.state.descriptor };
    const targetBefore = { ...state.descriptor };
    const merged = must(planMerge(state.descriptor, source, request), 'merge plan');
    sessions.beforeMerge(mergeSource.sessions);
    this.locks.store(state);
    mergeSource.locks.store(mergeSource.state);
    state.merge(request.source, merged);
    sessions.afterMerge(mergeSource.sessions, this.clusterTime);
    this.locks = LockTable.copyOf([this.locks, mergeSource.locks], state.descriptor.range);
    this.watches = WatchHistory.inherit(state, [this.watches, mergeSource.watches]);
    this.changes = new ChangeRevisions(state.descriptor.revision);
    this.keySets = new KeySetChanges(state.descriptor.revision);
    return { merge: { request, source, targetBefore } };
  }
}

/** Returns null for the no-op that opens a term. */
function decodePayload({ kind, bytes, payload }: CommittedEntry): EntryPayload | null {
  if (kind === 'noop') return null;
  return payload ?? (kind === 'config' ? decodeConfig(bytes) : decodeEntry(bytes));
}

/**
 * Whether the shard is frozen for a merge and this entry does not release it. Such an entry changes
 * nothing, not even log time: the source's replicas may be at different applied indexes when the
 * merge commits, but their state must be identical.
 */
function staysFrozen(shard: Descriptor, payload: EntryPayload | null): boolean {
  const { mergeState, applied } = shard;
  if (mergeState.kind !== 'frozen') return false;
  return payload?.kind !== 'mergeStep' || planMergeStep(shard, payload.request, applied) === null;
}

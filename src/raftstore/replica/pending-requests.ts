/**
 * All requests waiting on a replica: writes, reads, metadata commands and internal proposals. They
 * are submitted to Raft in batches and completed as entries are applied.
 */

import { isBatchLargeEnough } from '../../common/adaptive-batcher.js';
import { resolveRelativeExpiry } from '../../common/commands/expiry.js';
import { growsData } from '../../common/commands/route.js';
import type { GroupId, LogIndex, MonoMs } from '../../common/ids.js';
import type { ShardWrite } from '../../common/request.js';
import { LoadSampler } from '../../common/shard/load-sampler.js';
import type { AppliedEntry, CommittedEntry, StateMachine } from '../../kv/types.js';
import type { Raft, ReadState } from '../../raft/types.js';
import type { EntryPayload } from '../../rpc/codec/entry/types.js';
import { InternalProposals } from './internal-proposals.js';
import { isFrozen, ReadQueue } from './read-queue.js';
import type {
  PendingMeta,
  PendingRead,
  PendingWrite,
  ReplicaLimits,
  ReplicaServices,
} from './types.js';
import { type CacheEntry, WriteQueue } from './write-queue.js';

/** The replica state that decides whether requests are accepted. */
export interface ReplicaStatus {
  readonly isLeader: boolean;
  /** Whether the replica is stopped, quarantined or has no state machine. */
  readonly unavailable: boolean;
  readonly applied: LogIndex;
  readonly machine: StateMachine | null;
}

export interface PendingRequestsDeps
  extends Omit<ReplicaServices, 'scheduler' | 'transport' | 'observer'> {
  readonly group: GroupId;
  readonly raft: Raft;
  readonly limits: ReplicaLimits;
  readonly replica: ReplicaStatus;
  readonly wake: () => void;
  readonly fail: (error: unknown) => void;
}

export class PendingRequests {
  readonly #deps: PendingRequestsDeps;
  readonly #writes: WriteQueue;
  readonly #reads: ReadQueue;
  readonly #internal = new InternalProposals();
  readonly loadSampler: LoadSampler;
  #writeCount = 0;
  #readCount = 0;

  constructor(deps: PendingRequestsDeps) {
    this.#deps = deps;
    this.loadSampler = new LoadSampler(deps.group);
    const { raft, clock, clusterClock, ticker, readBatcher, limits, replica } = deps;
    this.#writes = new WriteQueue(limits, deps.clusterVersion);
    this.#reads = new ReadQueue(limits, {
      machine: () => replica.machine,
      applied: () => replica.applied,
      monotonic: () => clock.monotonic(),
      clusterNow: () => clusterClock.now(),
      advanceLogTime: (read) => this.#advanceLogTime(read),
      leaseHolds: () => ticker.upToDate && raft.hasValidLease(),
      wake: deps.wake,
      fail: deps.fail,
      canStartRound: () => readBatcher.canStartRound(deps.group),
      startRound: (reads) => readBatcher.startRound(reads),
      endRound: (batch) => readBatcher.endRound(batch),
    });
  }

  /** Cumulative request counts, for computing rates. */
  get traffic(): { readonly writes: number; readonly reads: number } {
    return { writes: this.#writeCount, reads: this.#readCount };
  }

  write(pending: PendingWrite): void {
    const { isLeader, unavailable, machine } = this.#deps.replica;
    if (!isLeader || unavailable || machine === null) {
      pending.done({ kind: 'not-leader' });
      return;
    }
    if (isFrozen(machine)) {
      pending.done({ kind: 'moved' });
      return;
    }
    if (this.#deps.health.diskSpaceLow && growsData(pending.write.command)) {
      pending.done({ kind: 'refused', code: 'FULL' });
      return;
    }
    const write = this.#resolveTtls(pending.write, machine);
    // A relative TTL needs a trusted clock. Make the router retry, here or on another node.
    if (write !== pending.write && !this.#deps.clusterClock.trusted) {
      pending.done({ kind: 'not-leader' });
      return;
    }
    this.#writeCount++;
    this.loadSampler.record(pending.write.command);
    const resolved = write === pending.write ? pending : { ...pending, write };
    if (this.#writes.add(resolved)) this.#deps.wake();
    else pending.done({ kind: 'refused', code: 'OVERLOADED' });
  }

  /** Converts relative TTLs to absolute expiry times, so that apply is deterministic. */
  #resolveTtls(write: ShardWrite, machine: StateMachine): ShardWrite {
    const now = this.#deps.clusterClock.now();
    const from = now > machine.clusterTime ? now : machine.clusterTime;
    const command = resolveRelativeExpiry(write.command, from);
    return command === write.command ? write : { ...write, command };
  }

  read(pending: PendingRead): void {
    if (this.#deps.replica.unavailable) {
      pending.done({ kind: 'not-leader' });
      return;
    }
    this.#readCount++;
    this.loadSampler.record(pending.command);
    if (this.#reads.tryStaleRead(pending)) return;
    if (this.#reads.add(pending)) this.#deps.wake();
    else pending.done({ kind: 'refused', code: 'OVERLOADED' });
  }

  proposeMeta(pending: PendingMeta): void {
    const { isLeader, unavailable } = this.#deps.replica;
    if (!isLeader || unavailable) {
      pending.done({ kind: 'not-leader' });
      return;
    }
    this.#internal.addMeta(pending);
    this.#deps.wake();
  }

  queue(payload: EntryPayload): void {
    const { isLeader, unavailable } = this.#deps.replica;
    if (!isLeader || unavailable) return;
    this.#internal.queue(payload);
    this.#deps.wake();
  }

  #advanceLogTime(read: PendingRead): void {
    if (!this.#deps.replica.isLeader) {
      read.done({ kind: 'not-leader' });
      return;
    }
    this.#internal.addReadNeedingTime(read);
    this.#deps.wake();
  }

  /** Proposes the queued writes and starts a ReadIndex round for the queued reads. */
  submit(cacheEntry: CacheEntry): void {
    const { raft, clusterClock, ticker, replica } = this.#deps;
    if (replica.isLeader && clusterClock.trusted) {
      const propose = (sizes: readonly number[]) => raft.propose(sizes);
      const timestamp = clusterClock.now();
      if (this.#mayPropose) this.#writes.propose(timestamp, propose, cacheEntry);
      if (this.#internal.hasWork) this.#internal.propose(timestamp, propose, cacheEntry);
    }
    // The lease is measured in ticks, so it may have expired if ticks are overdue.
    this.#reads.submit((context, mode) => {
      raft.readIndex(context, mode === 'lease' && ticker.upToDate ? 'lease' : 'confirmed');
    });
  }

  /** Lets the next batch grow while the WAL is busy or earlier entries are uncommitted. */
  get #mayPropose(): boolean {
    const { wal, limits } = this.#deps;
    const { waiting, waitingBytes, entriesInFlight, writesInFlight } = this.#writes;
    if (waitingBytes >= limits.maxBatchBytes) return true;
    if (wal.busy || entriesInFlight >= limits.maxEntriesInFlight) return false;
    return isBatchLargeEnough(waiting, writesInFlight);
  }

  /** Whether any request is waiting for `submit`. */
  get hasWork(): boolean {
    return this.#writes.waiting > 0 || this.#internal.hasWork || this.#reads.hasWork;
  }

  onReadState(state: ReadState): void {
    this.#reads.onReadState(state);
  }

  onEntryApplied({ index, term }: CommittedEntry, applied: AppliedEntry): void {
    this.#writes.onApplied(index, term, applied.outcomes);
    this.#internal.onApplied(index, term, applied.metadataReplies ?? []);
  }

  /** Runs the reads that were waiting for this applied index. */
  onBatchApplied(applied: LogIndex): void {
    this.#reads.onApplied(applied);
    for (const read of this.#internal.takeUnblockedReads(applied)) this.#reads.run(read, true);
  }

  onLeadershipLost(): void {
    this.#writes.onLeadershipLost();
    this.#internal.onLeadershipLost();
  }

  /** Fails all pending requests. */
  rejectAll(): void {
    this.#reads.rejectAll();
    this.onLeadershipLost();
  }

  rejectTimedOut(now: MonoMs): void {
    this.#writes.rejectTimedOut(now);
    this.#reads.rejectTimedOut(now);
    this.#internal.rejectTimedOut(now);
  }
}

/**
 * All requests waiting on a replica: writes, reads, metadata commands and internal proposals. They
 * are submitted to Raft in batches and completed as entries are applied.
 */

import type { MonoMs } from '../../common/time.js';
import type { EntryPayload } from '../../kv/entry/types.js';
import { needsDiskSpace } from '../../kv/growth.js';
import { isRequest, type OperationOf, type OperationResults } from '../../kv/operation.js';
import type { AppliedEntry, CommittedEntry, StateMachine } from '../../kv/state-machine.js';
import type { LogIndex } from '../../shard/ids.js';
import type { EntryCache } from './entry-cache.js';
import { InternalProposals } from './internal-proposals.js';
import { LoadSampler } from './load-sampler.js';
import { isFrozen, ReadQueue } from './read-queue.js';
import type {
  PendingMeta,
  PendingRead,
  PendingWrite,
  ReplicaContext,
  ReplicaHandle,
} from './types.js';
import { type LocalLock, type Propose, type WritePause, WriteQueue } from './write-queue.js';

/** Entries that change which keys the shard may write. */
const BARRIERS: ReadonlySet<EntryPayload['kind']> = new Set(['split', 'mergeStep', 'commitMerge']);

export class PendingRequests {
  readonly #context: ReplicaContext;
  readonly #replica: ReplicaHandle;
  /** Created by the first write of a term. */
  #writes: WriteQueue | null = null;
  /** Set while Raft rejects an internal entry. Evaluation pauses, or writes could starve a split. */
  #isInternalDelayed = false;
  #writeQueueCount = 0;
  readonly reads: ReadQueue;
  readonly #internal = new InternalProposals();
  readonly loadSampler: LoadSampler;
  /** Cumulative request counts, for the metrics. A request can hold many commands. */
  readonly traffic = { writes: 0, reads: 0 };

  constructor(context: ReplicaContext, replica: ReplicaHandle) {
    this.#context = context;
    this.#replica = replica;
    this.loadSampler = new LoadSampler(replica.group);
    this.reads = new ReadQueue(context, replica, this.#internal);
  }

  write(pending: PendingWrite): void {
    const { isLeader, unavailable, stateMachine } = this.#replica;
    if (!isLeader || unavailable || stateMachine === null) {
      pending.done({ kind: 'not-leader' });
      return;
    }
    if (isFrozen(stateMachine)) {
      pending.done({ kind: 'moved' });
      return;
    }
    if (this.#replica.isDiskLow && needsDiskSpace(pending.work)) {
      pending.done(this.#replica.diskFullRefusal());
      return;
    }
    // Expiry is not client load.
    if (pending.requestId !== null || !isRequest(pending.work)) {
      this.traffic.writes++;
      this.loadSampler.record(pending.work);
    }
    if (!this.#writeQueue(stateMachine).add(pending))
      pending.done({ kind: 'refused', code: 'OVERLOADED' });
    else if (this.#hasWrites) this.#replica.wake();
  }

  #writeQueue(stateMachine: StateMachine): WriteQueue {
    if (this.#writes !== null) return this.#writes;
    const { group, raft } = this.#replica;
    const id = `${group}.${raft.status().term}.${this.#writeQueueCount++}`;
    this.#writes = new WriteQueue(this.#context, this.#replica, stateMachine, id, this.reads);
    return this.#writes;
  }

  get #hasWrites(): boolean {
    const writes = this.#writes;
    return (
      writes !== null &&
      (writes.hasRejectedEntry || writes.requestRound(this.reads.hasBlockedReads))
    );
  }

  /** See `WriteQueue.lockNow`. */
  lockNow(lock: OperationOf<'lock'>): LocalLock | null {
    const { isLeader, unavailable, stateMachine } = this.#replica;
    if (!isLeader || unavailable || stateMachine === null) return null;
    if (this.#replica.isDiskLow && needsDiskSpace(lock)) return null;
    const result = this.#writeQueue(stateMachine).lockNow(lock);
    if (result !== null) this.loadSampler.record(lock);
    return result;
  }

  /** See `ReadQueue.readNow`. */
  readNow(read: OperationOf<'read-keys'>): OperationResults['read-keys'] {
    const result = this.reads.readNow(read);
    if (result !== null) this.loadSampler.record(read);
    return result;
  }

  /** Null unless this replica leads, and has had a write in this term. */
  get writes(): WriteQueue | null {
    return this.#writes;
  }

  /** Returns null unless this replica is the leader. */
  pauseWrites(): WritePause | null {
    const { isLeader, unavailable, stateMachine } = this.#replica;
    if (!isLeader || unavailable || stateMachine === null) return null;
    return this.#writeQueue(stateMachine).pause();
  }

  read(pending: PendingRead): void {
    if (this.#replica.unavailable) {
      pending.done({ kind: 'not-leader' });
      return;
    }
    this.traffic.reads++;
    this.loadSampler.record(pending.work);
    if (this.reads.tryStaleRead(pending)) return;
    if (!this.reads.add(pending)) pending.done({ kind: 'refused', code: 'OVERLOADED' });
    else if (this.reads.hasWork) this.#replica.wake();
  }

  proposeMeta(pending: PendingMeta): void {
    const { isLeader, unavailable } = this.#replica;
    if (!isLeader || unavailable) {
      pending.done({ kind: 'not-leader' });
      return;
    }
    this.#internal.addMeta(pending);
    this.#replica.wake();
  }

  queue(payload: EntryPayload): void {
    const { isLeader, unavailable } = this.#replica;
    if (!isLeader || unavailable) return;
    this.#internal.queue(payload);
    this.#replica.wake();
  }

  /** Proposes the queued writes and starts a ReadIndex round for the queued reads. */
  submit(cache: Pick<EntryCache, 'put'>): void {
    if (this.#replica.isLeader && this.#context.clusterClock.trusted) this.#propose(cache);
    this.reads.submit();
  }

  #propose(cache: Pick<EntryCache, 'put'>): void {
    const { clusterClock, scheduler } = this.#context;
    const { raft, group } = this.#replica;
    const writes = this.#writes;
    const propose: Propose = (payload, bytes) => {
      const proposal = raft.propose([bytes.length]);
      if (!proposal.ok) return proposal;
      cache.put({ index: proposal.index, term: proposal.term, kind: 'normal', bytes, payload });
      if (BARRIERS.has(payload.kind)) writes?.setBarrier(proposal.index);
      return proposal;
    };
    if (writes !== null) {
      const isRoundDue = writes.requestRound(this.reads.hasBlockedReads);
      const mustYield = this.#isInternalDelayed && this.#internal.hasWork;
      if (isRoundDue && !mustYield && !scheduler.postponeCommands(group)) writes.evaluate();
      // An internal entry must not overtake batches that were evaluated before it.
      const mustPropose = isRoundDue || writes.hasRejectedEntry || this.#internal.hasWork;
      if (mustPropose && !writes.propose(propose)) return;
    }
    if (this.#internal.hasWork)
      this.#internal.propose(writes?.time().now ?? clusterClock.now(), propose);
    this.#isInternalDelayed = this.#internal.hasWork;
  }

  /** Whether any request is waiting for `submit`. */
  get hasWork(): boolean {
    return this.#hasWrites || this.#internal.hasWork || this.reads.hasWork;
  }

  onEntryApplied({ index, term }: CommittedEntry, applied: AppliedEntry): void {
    this.#writes?.onApplied(index, term);
    this.#internal.onApplied(index, term, applied.metadataReplies ?? []);
  }

  /** Runs the reads that were waiting for this applied index. */
  onBatchApplied(applied: LogIndex): void {
    for (const read of this.#internal.takeUnblockedReads(applied)) this.reads.requeue(read, true);
    this.reads.onApplied(applied);
  }

  /** Discards the evaluated batches, which are only valid in their term and on their state machine. */
  abandonWrites(): void {
    const writes = this.#writes;
    this.#writes = null;
    writes?.close();
  }

  onLeadershipLost(): void {
    this.abandonWrites();
    this.#internal.onLeadershipLost();
  }

  rejectAll(): void {
    this.reads.rejectAll();
    this.onLeadershipLost();
  }

  rejectTimedOut(now: MonoMs): void {
    this.#writes?.tick(now);
    this.reads.rejectTimedOut(now);
    this.#internal.rejectTimedOut(now);
  }
}

/**
 * Queues a shard's writes, batches them into log entries and tracks them until they are applied.
 */
import type { EpochMs, LogIndex, MonoMs, Term } from '../../common/ids.js';
import type { ShardWrite } from '../../common/request.js';
import type { Outcome } from '../../kv/state-machine-types.js';
import type { ProposalResult } from '../../raft/types.js';
import { encodeEntry } from '../../rpc/codec/entry/codec.js';
import { ENTRY_VERSION, type EntryPayload } from '../../rpc/codec/entry/types.js';
import { PendingProposals } from './pending-proposals.js';
import type { PendingWrite, ReplicaLimits, ShardResult } from './types.js';

/** Receives the payload of an entry that was just appended. */
export type CacheEntry = (
  index: LogIndex,
  term: Term,
  bytes: Uint8Array,
  payload: EntryPayload,
) => void;

export type Propose = (sizes: readonly number[]) => ProposalResult;

interface Batch {
  readonly payload: EntryPayload;
  readonly bytes: Uint8Array;
  readonly writes: readonly PendingWrite[];
}

const estimateSize = (write: ShardWrite): number => {
  let size = 48;
  for (const arg of write.command.args) size += arg.length + 4;
  return size;
};

export class WriteQueue {
  readonly #limits: ReplicaLimits;
  readonly #clusterVersion: () => number;
  readonly #proposals = new PendingProposals<ShardResult>();
  #waiting: PendingWrite[] = [];
  #waitingBytes = 0;

  constructor(limits: ReplicaLimits, clusterVersion: () => number) {
    this.#limits = limits;
    this.#clusterVersion = clusterVersion;
  }

  get waiting(): number {
    return this.#waiting.length;
  }

  get waitingBytes(): number {
    return this.#waitingBytes;
  }

  /** Number of proposed entries whose outcome is not known yet. */
  get entriesInFlight(): number {
    return this.#proposals.size;
  }

  /** Number of writes in those entries. */
  get writesInFlight(): number {
    return this.#proposals.waiters;
  }

  /** Returns false if the queue is full. */
  add(pending: PendingWrite): boolean {
    const size = estimateSize(pending.write);
    const freeBytes = this.#limits.maxWaitingBytes - this.#waitingBytes;
    if (this.#waiting.length >= this.#limits.maxWaitingRequests || size > freeBytes) return false;
    this.#waiting.push(pending);
    this.#waitingBytes += size;
    return true;
  }

  /** Proposes all queued writes. They stay queued if Raft rejects the proposal. */
  propose(timestamp: EpochMs, propose: Propose, cacheEntry: CacheEntry): ProposalResult | null {
    if (this.#waiting.length === 0) return null;
    const batches = this.#buildBatches(timestamp);
    const proposal = propose(batches.map((batch) => batch.bytes.length));
    if (!proposal.ok) return proposal;
    batches.forEach((batch, i) => {
      const index = (proposal.index + i) as LogIndex;
      cacheEntry(index, proposal.term, batch.bytes, batch.payload);
      this.#proposals.add(index, proposal.term, batch.writes);
    });
    this.#waiting = [];
    this.#waitingBytes = 0;
    return proposal;
  }

  #buildBatches(timestamp: EpochMs): Batch[] {
    const applyVersion = Math.min(this.#clusterVersion(), ENTRY_VERSION);
    const batches: Batch[] = [];
    let writes: PendingWrite[] = [];
    let bytes = 0;
    const close = (): void => {
      if (writes.length === 0) return;
      const commands = writes.map((pending) => pending.write);
      const payload: EntryPayload = { kind: 'commands', timestamp, commands, applyVersion };
      batches.push({ payload, bytes: encodeEntry(payload), writes });
      writes = [];
      bytes = 0;
    };
    const { maxBatchCommands, maxBatchBytes } = this.#limits;
    for (const pending of this.#waiting) {
      const size = estimateSize(pending.write);
      if (writes.length === maxBatchCommands || bytes + size > maxBatchBytes) close();
      writes.push(pending);
      bytes += size;
    }
    close();
    return batches;
  }

  onApplied(index: LogIndex, term: Term, outcomes: readonly Outcome[]): void {
    this.#proposals.onApplied(
      index,
      term,
      outcomes.length,
      (i) => toShardResult(outcomes[i] as Outcome),
      {
        kind: 'not-leader',
      },
    );
  }

  /** Queued writes were never proposed and are safe to retry. Proposed writes may still commit. */
  onLeadershipLost(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#waitingBytes = 0;
    for (const pending of waiting) pending.done({ kind: 'not-leader' });
    this.#proposals.rejectAll({ kind: 'dropped' });
  }

  rejectTimedOut(now: MonoMs): void {
    this.#proposals.rejectTimedOut(now, { kind: 'late' });
    if (!this.#waiting.some((pending) => pending.deadline <= now)) return;
    const timedOut = this.#waiting.filter((pending) => pending.deadline <= now);
    this.#waiting = this.#waiting.filter((pending) => pending.deadline > now);
    this.#waitingBytes = this.#waiting.reduce(
      (sum, pending) => sum + estimateSize(pending.write),
      0,
    );
    for (const pending of timedOut) pending.done({ kind: 'refused', code: 'NOT_READY' });
  }
}

function toShardResult(outcome: Outcome): ShardResult {
  switch (outcome.kind) {
    case 'reply':
    case 'moved':
      return outcome;
    case 'acknowledged':
      return { kind: 'refused', code: 'SETTLED' };
    case 'expired':
      return { kind: 'refused', code: 'EXPIRED' };
    case 'conflict':
      return { kind: 'refused', code: 'CONFLICT' };
  }
}

/**
 * Proposals other than client writes: metadata commands, digests, splits, merges, and
 * entries that advance log time for reads that found an expired key. At most one entry of each kind
 * is queued.
 */

import { MAX_META_ENTRY_BYTES } from '../../api/limits.js';
import type { EpochMs, MonoMs } from '../../common/time.js';
import { encodeEntry } from '../../kv/entry/codec.js';
import type { EntryPayload } from '../../kv/entry/types.js';
import type { ProposalResult } from '../../raft/types.js';
import type { LogIndex, Term } from '../../shard/ids.js';
import { PendingProposals } from './pending-proposals.js';
import type { MetaResult, PendingMeta, PendingRead } from './types.js';
import type { Propose } from './write-queue.js';

export class InternalProposals {
  readonly #metaProposals = new PendingProposals<MetaResult>();
  #meta: PendingMeta[] = [];
  #readsNeedingTime: PendingRead[] = [];
  #timeProposals: { readonly index: LogIndex; readonly reads: PendingRead[] }[] = [];
  #queued: EntryPayload[] = [];

  get hasWork(): boolean {
    return this.#meta.length > 0 || this.#readsNeedingTime.length > 0 || this.#queued.length > 0;
  }

  addMeta(pending: PendingMeta): void {
    this.#meta.push(pending);
  }

  addReadNeedingTime(read: PendingRead): void {
    this.#readsNeedingTime.push(read);
  }

  /** Ignores the payload if one of its kind is queued. The producer will retry from newer state. */
  queue(payload: EntryPayload): void {
    if (!this.#queued.some((waiting) => waiting.kind === payload.kind)) this.#queued.push(payload);
  }

  propose(timestamp: EpochMs, propose: Propose): void {
    const append = (payload: EntryPayload): ProposalResult =>
      propose(payload, encodeEntry(payload));
    while (this.#meta.length > 0) {
      let bytes = 0;
      const batch = this.#meta.filter(({ command }, i) => {
        bytes += command.length;
        return i === 0 || bytes <= MAX_META_ENTRY_BYTES;
      });
      const commands = batch.map((pending) => pending.command);
      const proposal = append({ kind: 'meta', timestamp, commands });
      if (!proposal.ok) return;
      this.#metaProposals.add(proposal.index, proposal.term, batch);
      this.#meta.splice(0, batch.length);
    }
    if (this.#readsNeedingTime.length > 0) {
      const proposal = append({ kind: 'time', timestamp });
      if (!proposal.ok) return;
      this.#timeProposals.push({ index: proposal.index, reads: this.#readsNeedingTime });
      this.#readsNeedingTime = [];
    }
    for (let payload = this.#queued[0]; payload !== undefined; payload = this.#queued[0]) {
      if (!append(payload).ok) return;
      this.#queued.shift();
    }
  }

  onApplied(index: LogIndex, term: Term, replies: readonly Uint8Array[]): void {
    const resultAt = (i: number): MetaResult => ({ kind: 'reply', reply: replies[i]! });
    this.#metaProposals.onApplied(index, term, replies.length, resultAt, { kind: 'not-leader' });
  }

  /** Removes and returns the reads whose time entry has been applied. */
  takeUnblockedReads(applied: LogIndex): PendingRead[] {
    const reads: PendingRead[] = [];
    while (this.#timeProposals[0] !== undefined && this.#timeProposals[0].index <= applied) {
      reads.push(...(this.#timeProposals.shift()?.reads ?? []));
    }
    return reads;
  }

  onLeadershipLost(): void {
    const reads = this.#readsNeedingTime.concat(this.#timeProposals.flatMap((it) => it.reads));
    const meta = this.#meta;
    this.#meta = [];
    this.#readsNeedingTime = [];
    this.#timeProposals = [];
    this.#queued = [];
    for (const read of reads) read.done({ kind: 'not-leader' });
    for (const pending of meta) pending.done({ kind: 'not-leader' });
    this.#metaProposals.rejectAll({ kind: 'outcome-unknown' });
  }

  rejectTimedOut(now: MonoMs): void {
    this.#metaProposals.rejectTimedOut(now, { kind: 'late' });
    const [reads, timedOutReads] = partitionByDeadline(this.#readsNeedingTime, now);
    const [meta, timedOutMeta] = partitionByDeadline(this.#meta, now);
    this.#readsNeedingTime = reads;
    this.#meta = meta;
    for (const read of timedOutReads) read.done({ kind: 'refused', code: 'TIMEOUT' });
    // These were never proposed, so they are safe to retry.
    for (const pending of timedOutMeta) pending.done({ kind: 'not-leader' });
  }
}

/** Returns `[pending, timedOut]`. */
function partitionByDeadline<T extends { readonly deadline: MonoMs }>(
  all: T[],
  now: MonoMs,
): [T[], T[]] {
  if (!all.some(({ deadline }) => deadline <= now)) return [all, []];
  return [
    all.filter(({ deadline }) => deadline > now),
    all.filter(({ deadline }) => deadline <= now),
  ];
}

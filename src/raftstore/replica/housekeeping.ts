/**
 * Proposals other than client writes: metadata commands, expiry, digests, splits, merges, and
 * entries that advance log time for reads that found an expired key. At most one entry of each kind
 * is queued.
 */
import type { EpochMs, LogIndex, MonoMs, Term } from '../../common/ids.js';
import type { ProposalResult } from '../../raft/types.js';
import { encodeEntry } from '../../rpc/codec/entry/codec.js';
import type { EntryPayload } from '../../rpc/codec/entry/types.js';
import { Flights } from './flights.js';
import type { MetaAnswer, PendingMeta, PendingRead } from './types.js';
import type { Keep, Propose } from './writes.js';

export class Housekeeping {
  readonly #metaFlights = new Flights<MetaAnswer>();
  #meta: PendingMeta[] = [];
  #needTime: PendingRead[] = [];
  #timed: { readonly index: LogIndex; readonly term: Term; readonly reads: PendingRead[] }[] = [];
  #queued: EntryPayload[] = [];

  get hasWork(): boolean {
    return this.#meta.length > 0 || this.#needTime.length > 0 || this.#queued.length > 0;
  }

  addMeta(pending: PendingMeta): void {
    this.#meta.push(pending);
  }

  addNeedTime(read: PendingRead): void {
    this.#needTime.push(read);
  }

  /** Ignores the payload if one of its kind is queued. The producer will retry from newer state. */
  queue(payload: EntryPayload): void {
    if (!this.#queued.some((waiting) => waiting.kind === payload.kind)) this.#queued.push(payload);
  }

  propose(timestamp: EpochMs, propose: Propose, keep: Keep): void {
    const append = (payload: EntryPayload): ProposalResult => {
      const bytes = encodeEntry(payload);
      const proposal = propose([bytes.length]);
      if (proposal.ok) keep(proposal.index, proposal.term, bytes, payload);
      return proposal;
    };
    if (this.#meta.length > 0) {
      const commands = this.#meta.map((pending) => pending.command);
      const proposal = append({ kind: 'meta', timestamp, commands });
      if (!proposal.ok) return;
      this.#metaFlights.add(proposal.index, proposal.term, this.#meta);
      this.#meta = [];
    }
    if (this.#needTime.length > 0) {
      const proposal = append({ kind: 'time', timestamp });
      if (!proposal.ok) return;
      this.#timed.push({ index: proposal.index, term: proposal.term, reads: this.#needTime });
      this.#needTime = [];
    }
    for (let payload = this.#queued[0]; payload !== undefined; payload = this.#queued[0]) {
      if (!append(payload).ok) return;
      this.#queued.shift();
    }
  }

  onMeta(index: LogIndex, term: Term, replies: readonly Uint8Array[]): void {
    const answer = (i: number): MetaAnswer => ({ kind: 'reply', reply: replies[i] as Uint8Array });
    this.#metaFlights.onApplied(index, term, replies.length, answer, { kind: 'not-leader' });
  }

  /** Removes and returns the reads whose time entry has been applied. */
  takeTimed(applied: LogIndex): PendingRead[] {
    const reads: PendingRead[] = [];
    while (this.#timed[0] !== undefined && this.#timed[0].index <= applied) {
      reads.push(...(this.#timed.shift()?.reads ?? []));
    }
    return reads;
  }

  onLeadershipLost(): void {
    const reads = [...this.#needTime, ...this.#timed.flatMap((timed) => timed.reads)];
    const meta = this.#meta;
    this.#meta = [];
    this.#needTime = [];
    this.#timed = [];
    this.#queued = [];
    for (const read of reads) read.done({ kind: 'not-leader' });
    for (const pending of meta) pending.done({ kind: 'not-leader' });
    this.#metaFlights.drop({ kind: 'dropped' });
  }

  sweep(now: MonoMs): void {
    this.#metaFlights.sweep(now, { kind: 'late' });
    const [reads, lateReads] = partition(this.#needTime, now);
    const [meta, lateMeta] = partition(this.#meta, now);
    this.#needTime = reads;
    this.#meta = meta;
    for (const read of lateReads) read.done({ kind: 'refused', code: 'TIMEOUT' });
    // These were never proposed, so they are safe to retry.
    for (const pending of lateMeta) pending.done({ kind: 'not-leader' });
  }
}

/** Returns `[pending, timedOut]`. */
function partition<T extends { readonly deadline: MonoMs }>(all: T[], now: MonoMs): [T[], T[]] {
  if (!all.some(({ deadline }) => deadline <= now)) return [all, []];
  return [
    all.filter(({ deadline }) => deadline > now),
    all.filter(({ deadline }) => deadline <= now),
  ];
}

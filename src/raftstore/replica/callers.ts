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
import { Housekeeping } from './housekeeping.js';
import { isFrozen, ReadQueue } from './reads.js';
import type {
  PendingMeta,
  PendingRead,
  PendingWrite,
  ReplicaHost,
  ReplicaLimits,
} from './types.js';
import { type Keep, WriteQueue } from './writes.js';

/** The replica state that decides whether requests are accepted. */
export interface Standing {
  readonly leads: boolean;
  /** Whether the replica is stopped, quarantined or has no state machine. */
  readonly silent: boolean;
  readonly applied: LogIndex;
  readonly machine: StateMachine | null;
}

export interface CallersParts {
  readonly group: GroupId;
  readonly core: Raft;
  readonly host: ReplicaHost;
  readonly limits: ReplicaLimits;
  readonly standing: Standing;
  readonly wake: () => void;
  readonly fail: (error: unknown) => void;
}

export class Callers {
  readonly #parts: CallersParts;
  readonly #writes: WriteQueue;
  readonly #reads: ReadQueue;
  readonly #house = new Housekeeping();
  readonly heat: LoadSampler;
  #writeCount = 0;
  #readCount = 0;

  constructor(parts: CallersParts) {
    this.#parts = parts;
    this.heat = new LoadSampler(parts.group);
    const { core, host, limits, standing } = parts;
    this.#writes = new WriteQueue(limits, () => host.clusterVersion());
    this.#reads = new ReadQueue(limits, {
      machine: () => standing.machine,
      applied: () => standing.applied,
      monotonic: () => host.monotonic(),
      clusterNow: () => host.clusterNow(),
      needTime: (read) => this.#needTime(read),
      leaseHolds: () => host.onTime() && core.hasValidLease(),
      wake: parts.wake,
      fail: parts.fail,
      mayAsk: () => host.readPace.mayAsk(parts.group),
      roundBegins: (reads) => host.readPace.begin(reads),
      roundEnds: (batch) => host.readPace.end(batch),
    });
  }

  /** Cumulative request counts, for computing rates. */
  get traffic(): { readonly writes: number; readonly reads: number } {
    return { writes: this.#writeCount, reads: this.#readCount };
  }

  write(pending: PendingWrite): void {
    const { leads, silent, machine } = this.#parts.standing;
    if (!leads || silent || machine === null) {
      pending.done({ kind: 'not-leader' });
      return;
    }
    if (isFrozen(machine)) {
      pending.done({ kind: 'moved' });
      return;
    }
    if (this.#parts.host.spaceLow() && growsData(pending.write.command)) {
      pending.done({ kind: 'refused', code: 'FULL' });
      return;
    }
    const write = this.#settleTimes(pending.write, machine);
    // A relative TTL needs a trusted clock. Make the router retry, here or on another node.
    if (write !== pending.write && !this.#parts.host.clockTrusted()) {
      pending.done({ kind: 'not-leader' });
      return;
    }
    this.#writeCount++;
    this.heat.record(pending.write.command);
    const settled = write === pending.write ? pending : { ...pending, write };
    if (this.#writes.add(settled)) this.#parts.wake();
    else pending.done({ kind: 'refused', code: 'OVERLOADED' });
  }

  /** Converts relative TTLs to absolute expiry times, so that apply is deterministic. */
  #settleTimes(write: ShardWrite, machine: StateMachine): ShardWrite {
    const now = this.#parts.host.clusterLatest();
    const from = now > machine.clusterTime ? now : machine.clusterTime;
    const command = resolveRelativeExpiry(write.command, from);
    return command === write.command ? write : { ...write, command };
  }

  read(pending: PendingRead): void {
    if (this.#parts.standing.silent) {
      pending.done({ kind: 'not-leader' });
      return;
    }
    this.#readCount++;
    this.heat.record(pending.command);
    if (this.#reads.runFresh(pending)) return;
    if (this.#reads.add(pending)) this.#parts.wake();
    else pending.done({ kind: 'refused', code: 'OVERLOADED' });
  }

  meta(pending: PendingMeta): void {
    const { leads, silent } = this.#parts.standing;
    if (!leads || silent) {
      pending.done({ kind: 'not-leader' });
      return;
    }
    this.#house.addMeta(pending);
    this.#parts.wake();
  }

  queue(payload: EntryPayload): void {
    const { leads, silent } = this.#parts.standing;
    if (!leads || silent) return;
    this.#house.queue(payload);
    this.#parts.wake();
  }

  #needTime(read: PendingRead): void {
    if (!this.#parts.standing.leads) {
      read.done({ kind: 'not-leader' });
      return;
    }
    this.#house.addNeedTime(read);
    this.#parts.wake();
  }

  /** Proposes the queued writes and starts a ReadIndex round for the queued reads. */
  gather(keep: Keep): void {
    const { core, host, standing } = this.#parts;
    if (standing.leads && host.clockTrusted()) {
      const propose = (sizes: readonly number[]) => core.propose(sizes);
      const stamp = host.clusterNow();
      if (this.#mayPropose) this.#writes.propose(stamp, propose, keep);
      if (this.#house.hasWork) this.#house.propose(stamp, propose, keep);
    }
    // The lease is measured in ticks, so it may have expired if ticks are overdue.
    this.#reads.begin((context, mode) => {
      core.readIndex(context, mode === 'lease' && host.onTime() ? 'lease' : 'confirmed');
    });
  }

  /** Lets the next batch grow while the WAL is busy or earlier entries are uncommitted. */
  get #mayPropose(): boolean {
    const { host, limits } = this.#parts;
    const { waiting, waitingBytes, inFlight, underWay } = this.#writes;
    if (waitingBytes >= limits.maxBatchBytes) return true;
    if (host.logBusy() || inFlight >= limits.maxEntriesInFlight) return false;
    return isBatchLargeEnough(waiting, underWay);
  }

  /** Whether any request is waiting for `submit`. */
  get waiting(): boolean {
    return this.#writes.waiting > 0 || this.#house.hasWork || this.#reads.hasWork;
  }

  onReadState(state: ReadState): void {
    this.#reads.onState(state);
  }

  onEntry({ index, term }: CommittedEntry, applied: AppliedEntry): void {
    this.#writes.onApplied(index, term, applied.outcomes);
    this.#house.onMeta(index, term, applied.metadataReplies ?? []);
  }

  /** Runs the reads that were waiting for this applied index. */
  onRun(applied: LogIndex): void {
    this.#reads.onApplied(applied);
    for (const read of this.#house.takeTimed(applied)) this.#reads.run(read, true);
  }

  onLeadershipLost(): void {
    this.#writes.onLeadershipLost();
    this.#house.onLeadershipLost();
  }

  /** Fails all pending requests. */
  drop(): void {
    this.#reads.drop();
    this.onLeadershipLost();
  }

  sweep(now: MonoMs): void {
    this.#writes.sweep(now);
    this.#reads.sweep(now);
    this.#house.sweep(now);
  }
}

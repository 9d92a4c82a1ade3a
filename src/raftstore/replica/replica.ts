/**
 * One replica of a Raft group (TiKV's Peer). Connects the Raft core to the WAL, the transport, the
 * state machine and pending requests. The scheduler calls `process` when there is work, and all
 * queued requests then share one proposal, one ReadIndex round and one Ready.
 */
import { must } from '../../common/assert.js';
import type { GroupId, LogIndex, ReplicaId, Term } from '../../common/ids.js';
import type { Descriptor } from '../../common/shard/descriptor.js';
import { emptyDescriptor } from '../../common/shard/descriptor.js';
import type { LoadSampler } from '../../common/shard/load-sampler.js';
import { type ReplicaLocation, toRaftMembers } from '../../common/shard/members.js';
import type { AppliedEntry, CommittedEntry, StateMachine } from '../../kv/types.js';
import type {
  ConfChange,
  EntryId,
  Message,
  MessageOf,
  ProposalResult,
  Raft,
  RaftStatus,
  Ready,
  SoftState,
} from '../../raft/types.js';
import type { EntryPayload } from '../../rpc/codec/entry/types.js';
import { Applier, FETCH_BYTES } from './applier.js';
import { Callers, type Standing } from './callers.js';
import { EntryCache } from './entry-cache.js';
import { gatesOf } from './gates.js';
import { Installation, type Received } from './installation.js';
import { applyMembers, proposeMembers } from './members.js';
import { type InFlight, Readys, recordsOf } from './readys.js';
import { Shipping } from './shipping.js';
import type { PendingMeta, PendingRead, PendingWrite, ReplicaHost, ReplicaParts } from './types.js';
import { Whereabouts } from './whereabouts.js';
import type { Keep } from './writes.js';

export class Replica implements Standing {
  readonly group: GroupId;
  readonly self: ReplicaId;
  readonly core: Raft;
  readonly #host: ReplicaHost;
  readonly #parts: ReplicaParts;
  readonly #cache: EntryCache;
  readonly #callers: Callers;
  readonly #applier: Applier;
  readonly #shipping: Shipping;
  readonly #installation: Installation;
  /** Errors from a stopped replica are ignored. */
  readonly #fail = (error: unknown): void => {
    if (!this.#stopped) this.#host.onFatal(this.group, error);
  };
  readonly where = new Whereabouts(() => this.descriptor);
  readonly #readys: Readys;
  #machine: StateMachine | null;
  /** Used while there is no state machine: before initialization or during a snapshot install. */
  #standing: Descriptor | null = null;
  #leads = false;
  #term: Term | null = null;
  #stopped = false;
  #fenced = false;
  /**
   * Set on a split child that is quarantined only because a snapshot moved its log past the split.
   */
  late = false;
  #inTurn = false;
  /** Whether anything was persisted or applied during the current `process` call. */
  #settled = false;

  constructor(parts: ReplicaParts) {
    this.group = parts.group;
    this.self = parts.self;
    this.core = parts.core;
    this.#parts = parts;
    this.#host = parts.host;
    this.#machine = parts.machine;
    if (parts.machine === null) this.#standing = emptyDescriptor(parts.group, parts.self);
    this.#cache = new EntryCache(parts.limits.maxUnappliedBytes);
    const { group, core, host, readLog, recentLog } = parts;
    this.#shipping = new Shipping({
      group,
      core,
      host,
      cache: this.#cache,
      readLog,
      recentLog,
      nodeOf: (replica) => this.where.nodeOf(replica),
      compact: () => this.compact(),
      stopped: () => this.#stopped,
    });
    this.#readys = new Readys(core, (message) => this.#shipping.send(message));
    this.#installation = new Installation({
      group,
      self: parts.self,
      host,
      taken: () => this.#applier.pause(),
      begin: () => {
        this.#standing = this.descriptor;
        this.#machine = null;
      },
      done: (machine, index) => this.#onInstalled(machine, index),
    });
    this.#callers = new Callers({
      group,
      core,
      host,
      limits: parts.limits,
      standing: this,
      wake: () => host.wake(group),
      fail: this.#fail,
    });
    this.#applier = new Applier(
      {
        machine: () => this.#machine,
        entry: (index) => this.#cache.get(index, null),
        fetch: (from, to) => this.#fetchForApply(from, to),
        ...gatesOf(this.#host, () => this.descriptor),
        saturated: parts.saturated,
        monotonic: () => this.#host.monotonic(),
        onEntry: (entry, applied) => this.#onEntry(entry, applied),
        onRun: (applied) => this.#onRun(applied),
        again: () => this.#host.wake(this.group),
        fail: this.#fail,
      },
      parts.limits,
      parts.machine?.state.descriptor.applied.index ?? core.status().applied,
    );
  }

  get leads(): boolean {
    return this.#leads;
  }

  get descriptor(): Descriptor {
    return this.#machine?.state.descriptor ?? must(this.#standing, 'descriptor');
  }

  get machine(): StateMachine | null {
    return this.#machine;
  }

  get applied(): LogIndex {
    return this.#applier.applied;
  }

  get stopped(): boolean {
    return this.#stopped;
  }

  /** Whether the replica is stopped, quarantined or has no state machine. */
  get silent(): boolean {
    return this.#stopped || this.#fenced || this.#machine === null;
  }

  get traffic(): Callers['traffic'] {
    return this.#callers.traffic;
  }

  get heat(): LoadSampler {
    return this.#callers.heat;
  }

  view(): RaftStatus {
    return this.core.status();
  }

  write(pending: PendingWrite): void {
    this.#callers.write(pending);
  }

  read(pending: PendingRead): void {
    this.#callers.read(pending);
  }

  proposeMeta(pending: PendingMeta): void {
    this.#callers.meta(pending);
  }

  /** Queues an entry generated by the leader itself, such as an expiry batch or a digest. */
  queue(payload: EntryPayload): void {
    this.#callers.queue(payload);
  }

  /** Proposes a membership change; only one may be pending. `placed` gives new replicas' nodes. */
  changeMembers(change: ConfChange, placed: readonly ReplicaLocation[] = []): ProposalResult {
    if (!this.#leads || this.silent) return { ok: false, reason: 'not-leader' };
    const keep: Keep = (index, term, bytes, payload) => {
      this.#cache.put({ index, term, kind: 'config', bytes, payload });
    };
    const proposal = proposeMembers(this.core, this.descriptor, change, placed, keep);
    this.#host.wake(this.group);
    return proposal;
  }

  /** Handles a Raft message. For an append, `payloads` holds the entries' bytes. */
  step(message: Message, payloads: readonly Uint8Array[]): void {
    if (this.#stopped) return;
    if (message.kind === 'append') this.#cache.arrive(message.entries, payloads);
    this.core.step(message);
    if (message.kind === 'append' || this.core.hasReady()) this.#host.wake(this.group);
    else this.#host.stir();
  }

  /** Advances the commit index to an entry known to be committed, without involving the leader. */
  learnCommit(entry: EntryId): void {
    if (this.#stopped) return;
    this.core.learnCommit(entry);
    this.wakeIfOwed();
  }

  tick(): void {
    if (this.#stopped) return;
    this.core.tick();
    if (this.core.hasReady()) this.#host.wake(this.group);
  }

  sweep(): void {
    this.#callers.sweep(this.#host.monotonic());
  }

  /** Submits queued requests, handles every Ready and applies committed entries. */
  turn(applies = true): void {
    if (this.#stopped) return;
    this.#inTurn = true;
    this.#settled = false;
    try {
      this.#callers.gather(this.#keep);
      if (applies) this.#applier.run();
      while (this.core.hasReady()) {
        this.#onReady(this.core.ready());
        if (applies) this.#applier.run();
      }
    } finally {
      this.#inTurn = false;
      this.#cache.dropArrived();
      // Completed proposals may have freed capacity for queued requests.
      if (this.#settled && this.#callers.waiting) this.#host.wake(this.group);
    }
  }

  /** Schedules processing if there is work. During `process`, the running call picks it up. */
  wakeIfOwed(): void {
    if (this.#inTurn) this.#settled = true;
    else if (this.core.hasReady() || this.#applier.hasWork || this.#callers.waiting) {
      this.#host.wake(this.group);
    }
  }

  readonly #keep: Keep = (index, term, bytes, payload) => {
    this.#cache.put({ index, term, kind: 'normal', bytes, payload });
  };

  #onReady(ready: Ready): void {
    if (ready.softState !== null) this.#onSoft(ready.softState);
    const entries = ready.entries.map((meta) => this.#cache.take(meta));
    for (const message of ready.messages) this.#shipping.send(message);
    const records = recordsOf(ready, this, entries, (keepsAbove) =>
      this.#installation.take(keepsAbove),
    );
    const inFlight = this.#readys.begin(ready);
    if (records.length === 0) this.#complete(inFlight);
    else this.#host.write(records, ready.mustSync, () => this.#onDurable(inFlight));
    if (ready.committed !== null) this.#applier.onCommitted(ready.committed.to);
    for (const state of ready.reads) this.#callers.onReadState(state);
  }

  #onDurable(inFlight: InFlight): void {
    if (this.#stopped) return;
    this.#cache.onDurable(inFlight.ready.entries);
    const durable = (): void => this.#complete(inFlight);
    // If the snapshot's data is corrupt, the replica is quarantined but its log must keep
    // advancing.
    const rotten = (error: unknown): void => {
      this.#fail(error);
      if (this.#fenced) durable();
    };
    if (inFlight.ready.snapshot === null) durable();
    else this.#installation.complete().then(durable, rotten).catch(this.#fail);
  }

  #onInstalled(machine: StateMachine, index: LogIndex): void {
    this.#machine = machine;
    this.#cache.trim(index);
    this.#fenced = false;
    this.late = false;
    // The snapshot may cover config entries that will now never be applied individually.
    this.core.restoreConfState(toRaftMembers(machine.state.descriptor), index);
    this.core.setMayLead(this.#host.mayLead());
    this.#applier.restart(index);
    this.#callers.onRun(this.#applier.applied);
  }

  #complete(inFlight: InFlight): void {
    if (this.#stopped) return;
    const sent = this.#readys.complete(inFlight);
    // The transport is flushed only by the scheduler, so schedule a run.
    if (sent && !this.#inTurn) this.#host.wake(this.group);
    else this.wakeIfOwed();
  }

  #onSoft(soft: SoftState): void {
    const { term } = soft;
    const leads = soft.role === 'leader';
    const lost = this.#leads && (!leads || term !== this.#term);
    this.#leads = leads;
    this.#term = term;
    if (lost) this.#callers.onLeadershipLost();
    this.#host.onSoftState(this.group, soft);
  }

  async #fetchForApply(from: LogIndex, to: LogIndex): Promise<void> {
    const found = await this.#parts.readLog(from, to, FETCH_BYTES);
    this.#cache.fill(must(found, `entries ${from} to ${to} of the log`));
  }

  #onEntry(entry: CommittedEntry, applied: AppliedEntry): void {
    const { index } = entry;
    this.#callers.onEntry(entry, applied);
    if (entry.kind === 'config') this.#onConfig(index, applied.payload);
    if (applied.payload?.kind === 'pact') this.#host.onPact(this.group);
    if (applied.payload?.kind === 'expire') this.#host.onExpired(this.group);
    if (applied.merge !== undefined) this.#host.onMerge(this.group, applied.merge);
    if (applied.split !== undefined) this.#host.onSplit(this.group, applied.split);
    if (applied.digest !== undefined) this.#host.onDigest(this.group, index, applied.digest);
  }

  #onConfig(index: LogIndex, payload: EntryPayload | null): void {
    const { state } = must(this.#machine, 'machine');
    const { members } = state.descriptor;
    state.update(applyMembers(this.core, state.descriptor, payload, index));
    this.#host.onMembers(this.group, members);
  }

  #onRun(applied: LogIndex): void {
    if (this.#machine !== null) this.#host.atLeast(this.#machine.clusterTime);
    this.core.advance({ kind: 'applied', index: applied });
    this.#cache.trim(applied);
    this.#callers.onRun(applied);
    this.wakeIfOwed();
  }

  /** Tells the Raft core which entries the WAL has discarded. */
  compact(): void {
    const floor = this.#host.logFloor(this.group);
    if (this.#stopped || floor === null || floor.index > this.#applier.applied) return;
    this.core.compact(floor.index);
  }

  get fenced(): boolean {
    return this.#fenced;
  }

  /**
   * Stops applying and serving because the state is untrusted. The replica still appends and votes.
   */
  fence(): void {
    if (this.#fenced) return;
    this.#fenced = true;
    this.#applier.pause();
    this.#machine?.state.update({ state: 'fenced' });
    this.core.setMayLead(false);
    this.#callers.drop();
    this.#host.wake(this.group);
  }

  /** Installs a fully received snapshot, or rejects it if it is obsolete. */
  offer(received: Received, message: MessageOf<'snapshot'>): void {
    if (this.#stopped || !this.#installation.offer(received)) {
      received.refused('another snapshot is being installed');
      return;
    }
    const { index } = received.record;
    const { commit, applied, term } = this.core.status();
    const floor = this.#host.logFloor(this.group)?.index ?? 0;
    // If the log already covers the snapshot, install it without the Raft core. While this node may
    // not lead, the core would accept it and then redeliver entries that the applier already has.
    const jumps = this.#applier.waits || !this.#host.mayLead();
    const isNews = this.#fenced ? index >= applied : jumps && index > applied;
    if (isNews && index <= commit && index >= floor) {
      this.#installation.rebuild(() => this.#onRun(index), this.#fail);
      return;
    }
    // A snapshot below the log floor has been superseded by a later one.
    if (index >= floor) {
      this.core.step(message);
      // Skip apply, so that an unrelated corrupt record cannot fail the snapshot.
      this.turn(false);
      this.#host.wake(this.group);
    }
    this.#installation.dropUntaken(message.term < term);
  }

  /** Stops all processing and fails pending requests. */
  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#applier.pause();
    this.#callers.drop();
  }

  /** Call after `stop`. Resolves when the replica no longer accesses the store. */
  end(): Promise<void> {
    return this.#installation.end();
  }
}

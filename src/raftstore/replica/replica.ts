/**
 * One replica of a Raft group (TiKV's Peer). Connects the Raft core to the WAL, the transport, the
 * state machine and pending requests. The scheduler calls `process` when there is work, and all
 * queued requests then share one proposal, one ReadIndex round and one Ready.
 *
 * A received snapshot goes through these steps, one snapshot at a time:
 *
 * 1. `offerSnapshot` passes it to the Raft core, which ignores it or returns it in a Ready. A
 *    snapshot that repairs the data at an index that is already committed here bypasses the core.
 * 2. Apply pauses, or it could pass the snapshot index, and the snapshot's WAL record is written.
 *    That record is the commit point: once it is durable, a restart completes the install.
 * 3. The store switches to the new data. Meanwhile the replica has no state machine, but it still
 *    appends and votes.
 * 4. Apply resumes after the snapshot index, and any quarantine ends.
 *
 * A replica can be out of service in three ways. A quarantined one distrusts its data: it appends
 * and votes, but neither applies nor serves until a snapshot replaces the data. A halted one is
 * quarantined because it failed to apply an entry, and refuses snapshots. A stopped one does
 * nothing.
 */

import type { ApplyFailure } from '../../api/status.js';
import { assert, must } from '../../common/assert.js';
import type { EntryPayload } from '../../kv/entry/types.js';
import type { OperationOf, OperationResults } from '../../kv/operation.js';
import type { StateMachine } from '../../kv/state-machine.js';
import type {
  ConfChange,
  EntryId,
  LogOffer,
  Message,
  MessageOf,
  ProposalResult,
  Raft,
  RaftStatus,
  Ready,
  SoftState,
} from '../../raft/types.js';
import { type Descriptor, emptyDescriptor, limitShare } from '../../shard/descriptor.js';
import {
  type GroupId,
  type LogIndex,
  type NodeId,
  type ReplicaId,
  type Term,
  ZERO_TERM,
} from '../../shard/ids.js';
import { type ReplicaLocation, toRaftMembers } from '../../shard/members.js';
import { isReadFailure } from '../../storage/engine/read-errors.js';
import type { KeyRef, TreeRef } from '../../storage/store/types.js';
import type { Page, PageVersion } from '../../storage/tree/page.js';
import type { LogRecord } from '../../storage/wal/log.js';
import { Applier } from './applier.js';
import { ApplyLag } from './apply-lag.js';
import { proposeConfChange } from './conf-change.js';
import { EntryCache } from './entry-cache.js';
import { MessageSender } from './message-sender.js';
import { PendingRequests } from './pending-requests.js';
import { type PendingReady, ReadyQueue, toWalRecords } from './ready-queue.js';
import type {
  FollowerSpace,
  PendingRead,
  PendingWrite,
  ReplicaContext,
  ReplicaHandle,
  ShardResult,
} from './types.js';
import type { LocalLock } from './write-queue.js';

export interface ReceivedSnapshot {
  readonly record: Extract<LogRecord, { readonly kind: 'snapshot' }>;
  /** Switches the store to the snapshot and opens a state machine on it. */
  install(): Promise<StateMachine>;
  /**
   * The snapshot's data may be deleted, since no WAL record refers to it. Exactly one of
   * `onRejected`, `onInstalled` and `onFailed` is called.
   */
  onRejected(reason: string): void;
  onInstalled(): void;
  /** The WAL record is durable, so the data must stay. The next start completes the install. */
  onFailed(error: Error): void;
}

export class Replica implements ReplicaHandle {
  readonly group: GroupId;
  readonly self: ReplicaId;
  readonly raft: Raft;
  readonly requests: PendingRequests;
  /** Number of requests that have waited for a transaction's lock. */
  lockWaits = 0;
  /** Set while `CatchUp` slows the group's writes, which then wait for a positive quota. */
  throttle: ReplicaHandle['throttle'] = null;
  /** Set on a leader by `ShardSpace`. */
  followerSpace: FollowerSpace | null = null;
  readonly #context: ReplicaContext;
  readonly #entryCache: EntryCache;
  readonly #applier: Applier;
  readonly #applyLag: ApplyLag;
  readonly #sender: MessageSender;
  readonly #readyQueue: ReadyQueue;
  /** The node that each replica's last message came from. */
  readonly #senderNodes = new Map<ReplicaId, NodeId>();
  /** Acks that wait for apply, by match index. The leader's in-flight window bounds their number. */
  readonly #delayedAcks = new Map<LogIndex, Message>();
  /** The snapshot being offered or installed. */
  #snapshot: { readonly received: ReceivedSnapshot; accepted: boolean } | null = null;
  #installing: Promise<void> | null = null;
  /** Set by `close`, after `#stopped`. From then on, no snapshot install may start. */
  #closed = false;
  #stateMachine: StateMachine | null;
  /** Used while there is no state machine: before initialization or during a snapshot install. */
  #fallbackDescriptor: Descriptor | null = null;
  #isLeader = false;
  #term: Term | null = null;
  #stopped = false;
  #quarantined = false;
  #applyFailure: ApplyFailure | null = null;
  /** Set on a split child that is quarantined only because a snapshot overtook the split. */
  awaitingInitialSnapshot = false;
  #processing = false;
  /** Whether anything was persisted or applied during the current `process` call. */
  #madeProgress = false;

  /** @param stateMachine - Null for a replica that is waiting for a snapshot. */
  constructor(
    context: ReplicaContext,
    group: GroupId,
    self: ReplicaId,
    raft: Raft,
    stateMachine: StateMachine | null,
  ) {
    this.group = group;
    this.self = self;
    this.raft = raft;
    this.#context = context;
    this.#stateMachine = stateMachine;
    if (stateMachine === null) this.#fallbackDescriptor = emptyDescriptor(group, self);
    this.#entryCache = new EntryCache(context.limits.maxUnappliedBytes);
    this.#sender = new MessageSender(context, this, this.#entryCache);
    this.#readyQueue = new ReadyQueue(raft, (message) => this.#sendPersisted(message));
    this.requests = new PendingRequests(context, this);
    this.#applier = new Applier(context, this, this.#entryCache, this.requests);
    this.#applyLag = new ApplyLag(context.limits.electionMs / context.limits.tickMs / 2);
  }

  /** Whether this node, or a follower that the shard needs for a quorum, is below the disk reserve. */
  get isDiskLow(): boolean {
    return this.#context.health.diskSpaceLow || this.followerSpace?.isLow === true;
  }

  /** Refuses a write for lack of disk space. Without a message, the router names the leader's node. */
  diskFullRefusal(): ShardResult {
    if (this.#context.health.diskSpaceLow) return { kind: 'refused', code: 'FULL' };
    const message = `too few replicas of shard ${this.group} are up and have enough free disk space`;
    return { kind: 'refused', code: 'FULL', message };
  }

  /** The disk space that a write to this shard may take, in bytes. */
  get spareDiskBytes(): number {
    return Math.min(this.#context.store.spareDiskBytes, this.followerSpace?.spareBytes ?? Infinity);
  }

  get isLeader(): boolean {
    return this.#isLeader;
  }

  get descriptor(): Descriptor {
    return this.#stateMachine?.state.descriptor ?? must(this.#fallbackDescriptor, 'descriptor');
  }

  get stateMachine(): StateMachine | null {
    return this.#stateMachine;
  }

  get applied(): LogIndex {
    return this.#applier.applied;
  }

  get stopped(): boolean {
    return this.#stopped;
  }

  /** Whether the replica is stopped, quarantined or has no state machine. */
  get unavailable(): boolean {
    return this.#stopped || this.#quarantined || this.#stateMachine === null;
  }

  /** Whether the replica has no usable state, or takes over half an election timeout to apply an entry. */
  get isBehind(): boolean {
    return this.unavailable || this.#applyLag.isBehind;
  }

  view(): RaftStatus {
    return this.raft.status();
  }

  /** Records where a message came from. See `nodeForReplica`. */
  observeSender(replica: ReplicaId, node: NodeId): void {
    if (this.#senderNodes.get(replica) !== node) this.#senderNodes.set(replica, node);
  }

  /**
   * Uses the descriptor and then the origin of received messages. The fallback lets an
   * uninitialized or lagging replica reply to members it does not know yet.
   */
  nodeForReplica(replica: ReplicaId): NodeId | null {
    const member = this.descriptor.members.find((peer) => peer.replica === replica);
    return member?.node ?? this.#senderNodes.get(replica) ?? null;
  }

  replicaOnNode(node: NodeId): ReplicaId | null {
    return this.descriptor.members.find((member) => member.node === node)?.replica ?? null;
  }

  /** The nodes of all members and observed senders, including this node. */
  get knownNodes(): ReadonlySet<NodeId> {
    return new Set([
      ...this.descriptor.members.map(({ node }) => node),
      ...this.#senderNodes.values(),
    ]);
  }

  /** Streams this replica's state to a follower. */
  sendSnapshot(to: ReplicaId): void {
    this.#context.observer.onSnapshotNeeded(this.group, to);
  }

  /** Schedules a call to `process`. */
  wake(): void {
    this.#context.scheduler.wake(this.group);
  }

  /** Reports a fatal error. A stopped replica's errors are expected and ignored. */
  readonly fail = (error: unknown): void => {
    if (!this.#stopped) this.#context.observer.onFatal(this.group, error);
  };

  write(pending: PendingWrite): void {
    this.requests.write(pending);
  }

  /** Locks keys for a coordinator on this node. Returns null if that would have to wait. */
  lockNow(lock: OperationOf<'lock'>): LocalLock | null {
    return this.#failOnError(() => this.requests.lockNow(lock));
  }

  /** Reads keys without a read index, so they may be stale. Returns null if that would have to wait. */
  readNow(read: OperationOf<'read-keys'>): OperationResults['read-keys'] {
    return this.unavailable ? null : this.#failOnError(() => this.requests.readNow(read));
  }

  #failOnError<T>(work: () => T): T | null {
    try {
      return work();
    } catch (error) {
      if (!isReadFailure(error)) this.fail(error);
      return null;
    }
  }

  /**
   * Returns this version of a page if it is applied and not cold, or if this leader has proposed it and also
   * granted the locks that `token` identifies.
   *
   * @throws {RkvError} `CORRUPT` if the page is damaged.
   */
  findPage(tree: TreeRef, page: PageVersion, token?: string): Page | null {
    const proposed =
      token === undefined ? null : this.requests.writes?.evaluator.findPage(tree, page, token);
    return proposed ?? this.#stateMachine?.state.tryPage(tree, page) ?? null;
  }

  /** Memory used by the shard's key locks. */
  get lockBytes(): number {
    const proposedBytes = this.requests.writes?.evaluator.lockBytes ?? 0;
    return proposedBytes + (this.stateMachine?.locks.memoryBytes ?? 0);
  }

  /** Whether this replica leads, and has granted in-memory locks to the transaction attempt `id`. */
  holdsGrant(id: string): boolean {
    return this.requests.writes?.evaluator.holdsGrant(id) ?? false;
  }

  /** See `Evaluator.isLocked`. */
  isLocked(ref: KeyRef): boolean {
    return this.requests.writes?.evaluator.isLocked(ref) ?? false;
  }

  read(pending: PendingRead): void {
    this.requests.read(pending);
  }

  /** Queues an entry generated by the leader itself, such as a split or a digest. */
  proposeInternal(payload: EntryPayload): void {
    this.requests.queue(payload);
  }

  /** Proposes a membership change; only one may be pending. `placed` gives new replicas' nodes. */
  changeMembers(change: ConfChange, placed: readonly ReplicaLocation[] = []): ProposalResult {
    if (!this.#isLeader || this.unavailable) return { ok: false, reason: 'not-leader' };
    const proposal = proposeConfChange(
      this.raft,
      this.descriptor,
      change,
      placed,
      this.#entryCache,
    );
    this.wake();
    return proposal;
  }

  /** Handles a Raft message. For an append, `payloads` holds the entries' bytes. */
  step(message: Message, payloads: readonly Uint8Array[]): void {
    if (this.#stopped) return;
    if (message.kind === 'append') this.#entryCache.stage(message.entries, payloads);
    this.raft.step(message);
    if (message.kind === 'append' || this.raft.hasReady()) this.wake();
    else this.#context.ticker.resumeFullRate();
  }

  /** Advances the commit index to an entry known to be committed, without involving the leader. */
  learnCommit(entry: EntryId): void {
    if (this.#stopped) return;
    this.raft.learnCommit(entry);
    this.wakeIfNeeded();
  }

  /** See `Raft.adoptLog`. `payloads` holds the entries' bytes. */
  adoptLog(offer: LogOffer, payloads: readonly Uint8Array[]): LogIndex | null {
    this.#entryCache.stage(offer.entries, payloads);
    this.wake();
    return this.raft.adoptLog(offer);
  }

  tick(isMissed = false): void {
    if (this.#stopped) return;
    this.raft.tick(isMissed);
    if (!isMissed) this.#applyLag.onTick(this.applied, this.#applier.committed);
    if (this.raft.hasReady() || this.#delayedAcks.size > 0) this.wake();
  }

  /**
   * Submits queued requests, handles every Ready and, if `shouldApply`, applies committed entries.
   */
  process(shouldApply = true): void {
    if (this.#stopped) return;
    this.#processing = true;
    this.#madeProgress = false;
    try {
      this.requests.submit(this.#entryCache);
      if (shouldApply) this.#applier.run();
      while (this.raft.hasReady()) {
        const ready = this.raft.ready();
        this.#onReady(ready);
        // The WAL write starts after this scheduler run. Apply in the next run, during the sync.
        if (ready.mustSync && this.#applier.hasWork) this.wake();
        else if (shouldApply) this.#applier.run();
      }
      if (this.#delayedAcks.size > 0) this.#sendDelayedAcks();
    } finally {
      this.#processing = false;
      this.#entryCache.clearStaged();
      // Completed proposals may have freed capacity for queued requests.
      if (this.#madeProgress && this.requests.hasWork) this.wake();
    }
  }

  /** Schedules processing if there is work. During `process`, the running call picks it up. */
  wakeIfNeeded(): void {
    if (this.#processing) this.#madeProgress = true;
    else if (this.raft.hasReady() || this.#applier.hasWork || this.requests.hasWork) {
      this.wake();
    }
  }

  #onReady(ready: Ready): void {
    if (ready.softState !== null) this.#onSoftState(ready.softState);
    const entries = ready.entries.map((meta) => this.#entryCache.take(meta));
    // The appends that the quorum does not need may be sent with a delay.
    const spare = this.#context.outbox.findSpare(ready.messages, this.descriptor);
    for (const message of ready.messages) {
      if (message.kind === 'timeout-now')
        this.#sendTimeoutNow(message, this.#context.clock.monotonic());
      else this.#sender.send(message, spare.includes(message));
    }
    const records = toWalRecords(ready, this, entries, (keepsAbove) =>
      this.#acceptSnapshot(keepsAbove),
    );
    const inFlight = this.#readyQueue.add(ready);
    if (records.length === 0) this.#completeReady(inFlight);
    else this.#context.scheduler.write(records, ready.mustSync, () => this.#onDurable(inFlight));
    if (ready.committed !== null) this.#applier.onCommitted(ready.committed.to);
    for (const state of ready.reads) this.requests.reads.onReadState(state);
  }

  /**
   * Sends timeout-now once the writes in flight have been answered, because only this leader has
   * the replies of their reads. The wait is limited, since the leader's disk may have failed.
   */
  #sendTimeoutNow(timeoutNow: Message, since: number): void {
    const { clock, limits } = this.#context;
    if (
      this.requests.writes?.hasEntriesInFlight &&
      clock.monotonic() - since < limits.electionMs / 4
    )
      clock.after(1, () => this.#sendTimeoutNow(timeoutNow, since));
    else if (!this.#stopped) {
      this.#sender.send(timeoutNow);
      this.wake();
    }
  }

  /**
   * Back-pressure: a follower acknowledges entries no faster than it applies them. Otherwise its
   * WAL would grow without limit, while the leader considered it caught up.
   */
  #sendPersisted(message: Message): void {
    if (
      message.kind === 'append-reply' &&
      message.result.ok &&
      this.#isBacklogged(message.result.match)
    )
      this.#delayedAcks.set(message.result.match, message);
    else this.#sender.send(message);
  }

  #sendDelayedAcks(): void {
    for (const [match, message] of this.#delayedAcks) {
      if (this.#isBacklogged(match)) return;
      this.#delayedAcks.delete(match);
      this.#sender.send(message);
    }
  }

  #isBacklogged(index: LogIndex): boolean {
    const maxBytes = limitShare(this.#context.limits.maxUnappliedBytes, this.descriptor.range);
    return this.#applier.backlogBytes(index) > maxBytes;
  }

  #onDurable(inFlight: PendingReady): void {
    if (this.#stopped) return;
    this.#entryCache.onDurable(inFlight.ready.entries, this.#context.store.saturated);
    const lastEntry = inFlight.ready.entries.at(-1);
    if (lastEntry !== undefined) this.requests.writes?.onDurable(lastEntry.index);
    const durable = (): void => this.#completeReady(inFlight);
    // If the snapshot's data is corrupt, the replica is quarantined but its log must keep
    // advancing.
    const onInstallError = (error: unknown): void => {
      this.fail(error);
      if (this.#quarantined) durable();
    };
    if (inFlight.ready.snapshot === null) durable();
    else this.#startInstall().then(durable, onInstallError).catch(this.fail);
  }

  #completeReady(inFlight: PendingReady): void {
    if (this.#stopped) return;
    const sent = this.#readyQueue.complete(inFlight);
    // The transport is flushed only by the scheduler, so schedule a run.
    if (sent && !this.#processing) this.wake();
    else this.wakeIfNeeded();
  }

  #onSoftState(soft: SoftState): void {
    const { term } = soft;
    const isLeader = soft.role === 'leader';
    const hasLostLeadership = this.#isLeader && (!isLeader || term !== this.#term);
    if (term !== this.#term) this.#delayedAcks.clear();
    this.#isLeader = isLeader;
    this.#term = term;
    if (hasLostLeadership) this.requests.onLeadershipLost();
    this.#context.observer.onSoftState(this.group, soft);
  }

  /** Tells the Raft core which entries the WAL has discarded. */
  compact(): void {
    const lastCompacted = this.#context.wal.lastCompacted(this.group);
    if (this.#stopped || lastCompacted === null || lastCompacted.index > this.#applier.applied)
      return;
    this.raft.compact(lastCompacted.index);
  }

  get quarantined(): boolean {
    return this.#quarantined;
  }

  /**
   * Stops applying and serving because the state is untrusted. The replica still appends and votes.
   */
  quarantine(): void {
    if (this.#quarantined) return;
    this.#quarantined = true;
    this.#applier.pause();
    if (this.#applyFailure === null) this.#stateMachine?.state.update({ state: 'quarantined' });
    this.raft.setMayLead(false);
    this.requests.rejectAll();
    this.wake();
  }

  /** Set while the replica is halted. */
  get applyFailure(): ApplyFailure | null {
    return this.#applyFailure;
  }

  /** Quarantines the replica until the node restarts, without marking its stored state as damaged. */
  halt(failure: ApplyFailure): void {
    this.#applyFailure ??= failure;
    this.quarantine();
  }

  /** Installs a fully received snapshot, or rejects it if it is obsolete. */
  offerSnapshot(received: ReceivedSnapshot, message: MessageOf<'snapshot'>): void {
    if (this.#stopped || this.#snapshot !== null) {
      received.onRejected('another snapshot is being installed');
      return;
    }
    if (this.#applyFailure !== null) {
      received.onRejected('the replica is halted');
      return;
    }
    if (this.#failOnError(() => this.raft.checkSnapshot(message.lastCompacted)) === null) {
      received.onRejected('the snapshot conflicts with committed entries');
      return;
    }
    const isFromLeader = message.term !== ZERO_TERM;
    if (!isFromLeader) this.learnCommit(message.lastCompacted);
    const offered = { received, accepted: false };
    this.#snapshot = offered;
    const { index } = received.record;
    const { commit, applied, term } = this.raft.status();
    const lastCompacted = this.#context.wal.lastCompacted(this.group)?.index ?? 0;
    // A snapshot of entries that the log already has can still be useful: it replaces quarantined data,
    // or skips entries that the applier cannot get past. It is installed without the Raft core. While
    // this node may not lead, the core would accept it and redeliver entries that the applier has.
    const maySkipAhead = this.#applier.blocked || !this.#context.health.mayLead;
    const isUseful = this.#quarantined ? index >= applied : maySkipAhead && index > applied;
    if (isUseful && index <= commit && index >= lastCompacted) {
      this.#context.scheduler.write([this.#acceptSnapshot(true)], true, () => {
        if (this.#closed) return;
        this.#startInstall()
          .then(() => this.#applier.onBatchApplied(index))
          .catch(this.fail);
      });
      return;
    }
    // A snapshot below the log compaction point has been superseded by a later one.
    if (isFromLeader && index >= lastCompacted) {
      this.raft.step(message);
      // Skip apply, so that an unrelated corrupt record cannot fail the snapshot.
      this.process(false);
      this.wake();
    }
    // If the core took the snapshot, `process` has called `#acceptSnapshot` by now.
    if (offered.accepted || this.#snapshot !== offered) return;
    this.#rejectSnapshot(
      message.term < term
        ? 'the leader changed during the snapshot transfer'
        : "the snapshot is older than the replica's state",
    );
  }

  #rejectSnapshot(reason: string): void {
    const snapshot = this.#snapshot;
    this.#snapshot = null;
    snapshot?.received.onRejected(reason);
  }

  /**
   * Step 2. Returns the WAL record that commits the snapshot.
   *
   * @param keepsAbove - Whether the log keeps its entries after the snapshot index.
   */
  #acceptSnapshot(keepsAbove: boolean): LogRecord {
    const snapshot = must(this.#snapshot, 'received snapshot');
    snapshot.accepted = true;
    this.#applier.pause();
    return { ...snapshot.received.record, keepsAbove };
  }

  /** Steps 3 and 4. The snapshot's WAL record is durable, so it can no longer be rolled back. */
  #startInstall(): Promise<void> {
    this.#installing = this.#install().finally(() => {
      this.#installing = null;
    });
    return this.#installing;
  }

  async #install(): Promise<void> {
    const { received, accepted } = must(this.#snapshot, 'received snapshot');
    assert(accepted, 'a snapshot must be accepted before it is installed');
    this.#fallbackDescriptor = this.descriptor;
    this.#stateMachine = null;
    this.requests.abandonWrites();
    try {
      const stateMachine = await received.install();
      const { group, replica, index } = received.record;
      const record = { kind: 'installed', group, replica, index } as const;
      this.#context.scheduler.write([record], false, () => undefined);
      this.#snapshot = null;
      this.#onInstalled(stateMachine, index);
      received.onInstalled();
    } catch (error) {
      this.#snapshot = null;
      received.onFailed(error as Error);
      throw error;
    }
  }

  #onInstalled(stateMachine: StateMachine, index: LogIndex): void {
    this.#stateMachine = stateMachine;
    this.#entryCache.trim(index);
    this.#applyFailure = null;
    this.#quarantined = false;
    this.awaitingInitialSnapshot = false;
    // The snapshot may cover config entries that will now never be applied individually.
    this.raft.restoreConfState(toRaftMembers(stateMachine.state.descriptor), index);
    this.raft.setMayLead(this.#context.health.mayLead);
    this.#applier.restart(index);
    this.requests.onBatchApplied(this.#applier.applied);
  }

  /** Stops all processing and fails pending requests. */
  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#applier.pause();
    this.requests.rejectAll();
  }

  /** Call after `stop`. Resolves when the replica no longer accesses the store. */
  async close(): Promise<void> {
    this.#closed = true;
    if (this.#installing === null) this.#rejectSnapshot('the replica was removed');
    else await this.#installing.catch(() => undefined);
  }
}

/**
 * Proposes the splits that the cluster metadata asks for, and applies them on every node:
 *
 * 1. Initialize the child's log, durably, before any child state reaches the store. If a message or
 *   a restart has already created the child replica, stop it but keep its log.
 * 2. Apply the entry. Both descriptors are flushed in one batch.
 * 3. Open the child replica. It campaigns if this node leads the parent.
 *
 * A crash before the flush leaves a child log without data. The parent then replays the split;
 * until it does, the child votes using its log alone (`ReplicaFactory.fromWal`).
 */

import type { MonoMs } from '../common/time.js';
import { decodeEntry } from '../kv/entry/codec.js';
import type { AppliedSplit, CommittedEntry, StateMachine } from '../kv/state-machine.js';
import type { PeerMessage, TransportHandler } from '../rpc/transport/transport.js';
import type { Descriptor } from '../shard/descriptor.js';
import type { GroupId, NodeId } from '../shard/ids.js';
import { createSplitRequest, planSplit } from '../shard/split.js';
import type { LogRecord } from '../storage/wal/log.js';
import type { RaftStoreContext } from './context.js';
import type { EagerCampaigns } from './leader-placement.js';
import type { Replica } from './replica/replica.js';
import type { ReplicaLifecycle } from './replica-lifecycle.js';

/** Limit per pending child, which takes only a few milliseconds to open. */
const MAX_BUFFERED_MESSAGES = 64;

/** A split child between steps 1 and 3. */
interface PendingChild {
  /** Messages to deliver once the child is open. */
  readonly buffered: { readonly from: NodeId; readonly message: PeerMessage }[];
  /** Whether step 3 has started. */
  opening: boolean;
}

export interface SplitEvent {
  readonly parent: Descriptor;
  readonly child: Descriptor;
  /** Whether this node leads the parent. */
  readonly isLeader: boolean;
}

export class SplitManager {
  readonly #context: RaftStoreContext;
  readonly #lifecycle: ReplicaLifecycle;
  readonly #campaigns: EagerCampaigns;
  /** Receives buffered messages as if they had just arrived. */
  readonly #inbox: Pick<TransportHandler, 'onMessages'>;
  readonly #listeners: ((split: SplitEvent) => void)[] = [];
  /** Messages for these groups, such as vote requests, are buffered and must not create replicas. */
  readonly #pendingChildren = new Map<GroupId, PendingChild>();
  /** When to retry each group's outstanding split proposal. */
  readonly #retryAt = new Map<GroupId, MonoMs>();

  constructor(
    context: RaftStoreContext,
    lifecycle: ReplicaLifecycle,
    campaigns: EagerCampaigns,
    inbox: Pick<TransportHandler, 'onMessages'>,
  ) {
    this.#context = context;
    this.#lifecycle = lifecycle;
    this.#campaigns = campaigns;
    this.#inbox = inbox;
  }

  onSplit(listener: (split: SplitEvent) => void): void {
    this.#listeners.push(listener);
  }

  /** Buffers the message and returns true if it is for a child that is not open yet. */
  bufferIfPending(from: NodeId, message: PeerMessage): boolean {
    const buffered = this.#pendingChildren.get(message.group)?.buffered;
    if (buffered === undefined) return false;
    // Dropping the excess is safe because Raft retransmits.
    if (buffered.length < MAX_BUFFERED_MESSAGES) buffered.push({ from, message });
    return true;
  }

  #registerChild(group: GroupId, replica: Replica): void {
    const buffered = this.#pendingChildren.get(group)?.buffered ?? [];
    this.#pendingChildren.delete(group);
    this.#context.replicas.set(group, replica);
    if (buffered.length === 0) return;
    // Deferred because the parent is in the middle of applying entries.
    this.#context.clock.defer(() => {
      for (const { from, message } of buffered) this.#inbox.onMessages(from, [message]);
    });
  }

  onTick(): void {
    const now = this.#context.clock.monotonic();
    for (const replica of this.#context.replicas.values()) {
      if (replica.isLeader && !replica.unavailable) this.#maybePropose(replica, now);
    }
  }

  #maybePropose(replica: Replica, now: MonoMs): void {
    const { group, raft, descriptor } = replica;
    const desired = this.#context.desired.split(group);
    const isObsolete = desired === null || descriptor.mergeState.attempt >= desired.attempt;
    const request = isObsolete ? null : createSplitRequest(descriptor, desired.at, desired.child);
    if (request === null) {
      if (this.#retryAt.delete(group)) raft.setLeaseAllowed(true);
      return;
    }
    if (now < (this.#retryAt.get(group) ?? 0)) return;
    this.#retryAt.set(group, (now + this.#context.limits.electionMs) as MonoMs);
    // The child may soon elect another leader and modify keys that this lease covers.
    raft.setLeaseAllowed(false);
    this.#context.logEvent('splitting a shard', { group, at: request.at, child: request.child });
    replica.proposeInternal({
      kind: 'split',
      timestamp: this.#context.clusterClock.now(),
      request,
    });
  }

  /** Step 1. The parent applies nothing until the returned promise, if any, resolves. */
  beforeApply(parent: Descriptor, entry: CommittedEntry): Promise<void> | undefined {
    const payload = entry.payload ?? decodeEntry(entry.bytes);
    const plan = payload.kind === 'split' ? planSplit(parent, payload.request) : null;
    if (plan === null) return undefined;
    const { shard: group, replica: self } = plan.child;
    if (this.#context.store.descriptors.has(group)) return undefined;
    const existing = this.#context.replicas.get(group);
    if (!this.#lifecycle.canCreate(group, self) || (existing && existing.self !== self)) {
      return undefined;
    }
    return this.#initChildLog(plan.child, existing);
  }

  async #initChildLog(child: Descriptor, existing: Replica | undefined): Promise<void> {
    const { store, wal } = this.#context;
    const { shard: group, replica, applied } = child;
    this.#pendingChildren.set(group, { buffered: [], opening: false });
    if (existing !== undefined) {
      existing.stop();
      this.#context.replicas.delete(group);
      await existing.close();
    }
    const identity = { group, replica };
    const { index, term } = applied;
    const logState = wal.groupState(group);
    const initial = { term, vote: null, commit: index };
    const records: LogRecord[] = [];
    if ((logState?.lastCompacted.index ?? 0) < index)
      records.push({ kind: 'floor', ...identity, index, term });
    // Preserve any term and vote from the uninitialized replica. This write makes them durable.
    const hardState =
      logState !== null && logState.hardState.term >= term ? logState.hardState : initial;
    const commit = hardState.commit > index ? hardState.commit : index;
    records.push({ kind: 'hard-state', ...identity, state: { ...hardState, commit } });
    await new Promise<void>((resolve) => this.#context.scheduler.write(records, true, resolve));
    if (!store.descriptors.has(group)) store.expectSplitChild(group);
    // If the split is not applied by then, a snapshot moved the parent past it or the parent was
    // removed.
    this.#context.clock.defer(() => {
      if (this.#pendingChildren.get(group)?.opening === false) this.#openWithoutSplit(group);
    });
  }

  /**
   * Opens a child whose parent will not apply the split here, from a received snapshot or its log.
   */
  #openWithoutSplit(group: GroupId): void {
    const { store, wal } = this.#context;
    if (store.descriptors.has(group)) {
      this.#open(group, null, false).catch(this.#context.onFatal);
      return;
    }
    const logState = wal.groupState(group);
    if (logState !== null) this.#registerChild(group, this.#context.factory.fromWal(logState));
  }

  /** Step 3. Runs synchronously after the entry is applied. */
  afterApply(parent: Replica, { child, stateMachine }: AppliedSplit): void {
    const group = child.shard;
    const { isLeader, descriptor } = parent;
    this.#context.logEvent('shard split', {
      group: parent.group,
      child: group,
      initialized: stateMachine !== null,
    });
    if (this.#pendingChildren.has(group)) {
      this.#open(group, stateMachine, isLeader).catch(this.#context.onFatal);
    }
    // If the child is tombstoned here, leave reporting it to the nodes that still have it.
    if (!this.#lifecycle.canCreate(group, child.replica)) return;
    // Propose an entry so that followers learn of the split's commit before the next heartbeat.
    if (isLeader)
      parent.proposeInternal({ kind: 'time', timestamp: this.#context.clusterClock.now() });
    const event = { parent: { ...descriptor }, child, isLeader };
    for (const listener of this.#listeners) listener(event);
  }

  /** Completes synchronously if the split supplied `stateMachine`, as requests are waiting. */
  async #open(
    group: GroupId,
    stateMachine: StateMachine | null,
    shouldCampaign: boolean,
  ): Promise<void> {
    const pending = this.#pendingChildren.get(group);
    if (pending !== undefined) pending.opening = true;
    const { factory, store, wrapChildStateMachine } = this.#context;
    const replica =
      stateMachine === null
        ? await store.retryReads(() => factory.fromStore(group, false))
        : factory.fromStateMachine(group, wrapChildStateMachine(group, stateMachine), false);
    // Quarantine at this point means that a snapshot reset the child's log before the split
    // applied.
    replica.awaitingInitialSnapshot = replica.quarantined;
    this.#registerChild(group, replica);
    this.#context.scheduler.wake(group);
    if (shouldCampaign) this.#campaigns.start(group, false);
  }
}

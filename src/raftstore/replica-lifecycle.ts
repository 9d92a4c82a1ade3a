/**
 * Creates and destroys replicas.
 *
 * A replica is created, uninitialized, when a leader or candidate sends it a message; a snapshot or
 * a split then initializes it. It is destroyed when its removal is applied locally or reported by a
 * member. Its tombstone is durable in the WAL before any data is deleted, and prevents stale
 * messages from recreating that replica ID or a lower one.
 *
 * Only learners are removed (see `replica/conf-change.ts`). No quorum depends on a removed replica,
 * so it can be destroyed without waiting for the other members to learn of the removal.
 */

import type { Message } from '../raft/types.js';
import type { PeerMessage } from '../rpc/transport/transport.js';
import type { Descriptor, Member } from '../shard/descriptor.js';
import type { GroupId, NodeId, ReplicaId } from '../shard/ids.js';
import { isJoint } from '../shard/split.js';
import type { RaftStoreContext } from './context.js';
import type { Replica } from './replica/replica.js';
import type { AppliedGroup, ReplicaRef } from './types.js';

/** How often a replica without a leader asks its peers whether it has been removed. */
const REMOVAL_CHECK_INTERVAL_MS = 1_000;
/** Every Nth check includes replicas that have a leader, which may have stopped tracking them. */
const FULL_CHECK_PERIOD = 10;

/** Messages that leaders and candidates send only to members. */
const CREATES_REPLICA: ReadonlySet<Message['kind']> = new Set([
  'append',
  'heartbeat',
  'vote',
  'pre-vote',
]);

export class ReplicaLifecycle {
  readonly #context: RaftStoreContext;
  readonly #tombstones: Map<GroupId, ReplicaId>;
  /** Groups whose local replica is being destroyed. */
  readonly #destroying = new Set<GroupId>();
  readonly #listeners: ((shard: Descriptor) => void)[] = [];
  #started = false;
  #nextCheckAt = 0;
  #checkCount = 0;

  constructor(context: RaftStoreContext) {
    this.#context = context;
    this.#tombstones = new Map(context.wal.restored.tombstones);
    for (const [group, replica] of context.lostReplicas ?? []) {
      if (replica > (this.#tombstones.get(group) ?? 0)) this.#tombstones.set(group, replica);
    }
  }

  /** Subscribes to completed membership changes of groups that this node leads. */
  onMembershipChange(listener: (shard: Descriptor) => void): void {
    this.#listeners.push(listener);
  }

  /** Allows messages to create replicas. Call it after all persisted replicas are open. */
  start(): void {
    this.#started = true;
  }

  /** Returns the message's recipient, or null if the message should be dropped. */
  getOrCreate(from: NodeId, peerMessage: PeerMessage): Replica | null {
    const { group, message } = peerMessage;
    const replica = this.#context.replicas.get(group);
    if (replica === undefined || replica.self !== message.to) {
      return CREATES_REPLICA.has(message.kind)
        ? this.#createUninitialized(group, message.to)
        : null;
    }
    if (message.kind !== 'vote' && message.kind !== 'pre-vote') return replica;
    const candidate = { group, replica: message.from };
    if (!this.isRemoved(candidate)) return replica;
    this.#context.peers.notifyRemoved(from, candidate);
    return null;
  }

  /** Whether the ID is above the group's tombstone and no older replica is being destroyed. */
  canCreate(group: GroupId, self: ReplicaId): boolean {
    return !this.#destroying.has(group) && self > (this.#tombstones.get(group) ?? 0);
  }

  /** Tombstones a merge source in memory. The WAL record follows once the merge is flushed. */
  markMerged({ group, replica }: ReplicaRef): void {
    this.#tombstones.set(group, replica);
  }

  hasTombstone(group: GroupId): boolean {
    return this.#tombstones.has(group);
  }

  #createUninitialized(group: GroupId, self: ReplicaId): Replica | null {
    if (!this.#started || !this.canCreate(group, self)) return null;
    const existing = this.#context.replicas.get(group);
    if (existing !== undefined) {
      // A node holds at most one replica per group, so the older one must have missed its removal.
      // The sender will retry the message.
      if (existing.self < self) this.remove(group, existing.self, 'superseded by a newer replica');
      return null;
    }
    const created = this.#context.factory.uninitialized(group, self);
    this.#context.replicas.set(group, created);
    this.#context.logEvent('uninitialized replica created', { group, replica: self });
    return created;
  }

  /** Whether the replica is a former member, according to the locally applied configuration. */
  isRemoved({ group, replica }: ReplicaRef): boolean {
    const local = this.#context.replicas.get(group);
    // If the members are damaged, the former one may have the last intact copy.
    const descriptor = local?.quarantined ? undefined : local?.descriptor;
    if (descriptor === undefined || replica >= descriptor.nextReplica) return false;
    return !descriptor.members.some((member) => member.replica === replica);
  }

  /**
   * Destroys the local replica if the change removed it. The leader also notifies removed peers.
   */
  onConfigApplied(group: GroupId, before: readonly Member[]): void {
    const local = this.#context.replicas.get(group);
    const isLeader = local?.isLeader === true;
    // A joint change is reported only when it completes.
    if (isLeader && !isJoint(local.descriptor)) {
      for (const listener of this.#listeners) listener(local.descriptor);
    }
    for (const { replica, node } of before) {
      if (!this.isRemoved({ group, replica })) continue;
      if (node === this.#context.node) {
        // The entry may have come from a damaged member's log. `onTick` finds an intact member.
        if (local?.view().leader === null) continue;
        // Deferred because the replica is in the middle of applying entries.
        this.#context.clock.defer(() =>
          this.remove(group, replica, 'removed by a membership change'),
        );
      } else if (isLeader) this.#context.peers.notifyRemoved(node, { group, replica });
    }
  }

  /** Permanently destroys a replica. Does nothing if it is not on this node. */
  remove(group: GroupId, self: ReplicaId, reason: string): void {
    const replica = this.#context.replicas.get(group);
    if (replica === undefined || replica.self !== self) return;
    this.#context.logEvent('replica removed', { group, replica: self, reason });
    this.#destroying.add(group);
    replica.stop();
    this.#context.replicas.delete(group);
    this.#context.scheduler.write([{ kind: 'tombstone', group, replica: self }], true, () => {
      this.#tombstones.set(group, self);
      this.#destroy(replica).catch((error: unknown) => this.#context.onFatal(error));
    });
  }

  async #destroy(replica: Replica): Promise<void> {
    await replica.close();
    this.#context.store.drop(replica.group);
    this.#destroying.delete(replica.group);
  }

  /** Polls peers, so that a replica removed during a partition finds out without campaigning. */
  onTick(): void {
    const now = this.#context.clock.monotonic();
    if (now < this.#nextCheckAt) return;
    this.#nextCheckAt = now + REMOVAL_CHECK_INTERVAL_MS;
    const checkAll = this.#checkCount++ % FULL_CHECK_PERIOD === 0;
    const queries = new Map<NodeId, ReplicaRef[]>();
    const leaderless = new Set<GroupId>();
    for (const [group, replica] of this.#context.replicas) {
      if (replica.isLeader) continue;
      if (replica.view().leader === null) leaderless.add(group);
      else if (!checkAll) continue;
      for (const node of this.#nodesToQuery(replica)) {
        const query = queries.get(node) ?? [];
        query.push({ group, replica: replica.self });
        queries.set(node, query);
      }
    }
    for (const [node, replicas] of queries) {
      void this.#context.peers
        .queryRemoved(node, replicas)
        .then((removed) => removed?.forEach(this.onRemoved));
      // Also ask for the commit index. A replica unaware that a membership change has committed may
      // need the vote of a member that the change demoted and that has a longer log. Neither could
      // win.
      const groups = replicas.map(({ group }) => group).filter((group) => leaderless.has(group));
      if (groups.length > 0)
        void this.#context.peers
          .queryApplied(node, groups)
          .then((applied) => applied?.forEach(this.#onApplied));
    }
  }

  /** Handles a peer's report that a local replica was removed from its group. */
  readonly onRemoved = ({ group, replica }: ReplicaRef): void =>
    this.remove(group, replica, 'a peer reported its removal');

  /** An entry that any member has applied is committed. */
  readonly #onApplied = ({ group, ...entry }: AppliedGroup): void =>
    this.#context.replicas.get(group)?.learnCommit(entry);

  #nodesToQuery({ group, knownNodes }: Replica): readonly NodeId[] {
    const leader = this.#context.leaders.get(group);
    const nodes =
      leader === null ? [...knownNodes, ...this.#context.desired.nodes(group)] : [leader];
    return [...new Set(nodes)].filter((node) => node !== this.#context.node);
  }
}

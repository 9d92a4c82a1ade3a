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
import type { GroupId, MonoMs, NodeId, ReplicaId } from '../common/ids.js';
import type { Descriptor, Member } from '../common/shard/descriptor.js';
import { isJoint } from '../common/shard/split.js';
import type { Message } from '../raft/types.js';
import type { PeerMessage } from '../rpc/transport/transport.js';
import type { Host } from './host.js';
import type { Replica } from './replica/replica.js';
import type { ReplicaFactory } from './replica-factory.js';
import type { AppliedGroup, HostParts, ReplicaName } from './types.js';

/** How often a replica without a leader asks its peers whether it has been removed. */
const ASK_EVERY_MS = 1_000;
/** Every Nth check includes replicas that have a leader, which may have stopped tracking them. */
const ASK_ALL = 10;

/** Messages that leaders and candidates send only to members. */
const MAKES: ReadonlySet<Message['kind']> = new Set(['append', 'heartbeat', 'vote', 'pre-vote']);

export class Life {
  readonly #host: Host;
  readonly #parts: HostParts;
  readonly #factory: ReplicaFactory;
  readonly #buried: Map<GroupId, ReplicaId>;
  /** Groups whose local replica is being destroyed. */
  readonly #ending = new Set<GroupId>();
  readonly #listeners: ((shard: Descriptor) => void)[] = [];
  #open = false;
  #askDue: MonoMs;
  #asked = 0;

  constructor(host: Host, parts: HostParts, factory: ReplicaFactory) {
    this.#host = host;
    this.#parts = parts;
    this.#factory = factory;
    this.#buried = new Map(parts.log.restored.tombstones);
    for (const [group, replica] of parts.former ?? []) {
      if (replica > (this.#buried.get(group) ?? 0)) this.#buried.set(group, replica);
    }
    this.#askDue = parts.clock.monotonic();
  }

  /** Subscribes to completed membership changes of groups that this node leads. */
  onPlaced(listener: (shard: Descriptor) => void): void {
    this.#listeners.push(listener);
  }

  /** Allows messages to create replicas. Call it after all persisted replicas are open. */
  begin(): void {
    this.#open = true;
  }

  /** Returns the message's recipient, or null if the message was buffered or should be dropped. */
  meet(from: NodeId, peerMessage: PeerMessage): Replica | null {
    const { group, message } = peerMessage;
    if (this.#host.splits.keepsFor(from, peerMessage)) return null;
    const replica = this.#host.replicas.get(group);
    if (replica === undefined || replica.self !== message.to) {
      return MAKES.has(message.kind) ? this.#newcomer(group, message.to) : null;
    }
    if (message.kind !== 'vote' && message.kind !== 'pre-vote') return replica;
    const candidate = { group, replica: message.from };
    if (!this.isGone(candidate)) return replica;
    this.#parts.peers.tellGone(from, candidate);
    return null;
  }

  /**
   * Whether the ID is above the group's tombstone and no older replica is still being destroyed.
   */
  mayLive(group: GroupId, self: ReplicaId): boolean {
    return !this.#ending.has(group) && self > (this.#buried.get(group) ?? 0);
  }

  /**
   * Tombstones a merge source in memory. The durable tombstone follows once the merge is flushed.
   */
  forbid({ group, replica }: ReplicaName): void {
    this.#buried.set(group, replica);
  }

  isBuried(group: GroupId): boolean {
    return this.#buried.has(group);
  }

  #newcomer(group: GroupId, self: ReplicaId): Replica | null {
    if (!this.#open || !this.mayLive(group, self)) return null;
    const present = this.#host.replicas.get(group);
    if (present !== undefined) {
      // A node holds at most one replica per group, so the older one must have missed its removal.
      // The sender will retry the message.
      if (present.self < self) this.remove(group, present.self, 'superseded by a newer replica');
      return null;
    }
    const made = this.#factory.empty(group, self);
    this.#host.replicas.set(group, made);
    this.#parts.say('uninitialized replica created', { group, replica: self });
    return made;
  }

  /** Whether the replica is a former member, according to the locally applied configuration. */
  isGone({ group, replica }: ReplicaName): boolean {
    const descriptor = this.#host.replicas.get(group)?.descriptor;
    if (descriptor === undefined || replica >= descriptor.nextReplica) return false;
    return !descriptor.members.some((member) => member.replica === replica);
  }

  /**
   * Destroys the local replica if the change removed it. The leader also notifies removed peers.
   */
  onMembers(group: GroupId, before: readonly Member[]): void {
    const here = this.#host.replicas.get(group);
    const leads = here?.leads === true;
    // A joint change is reported only when it completes.
    if (leads && !isJoint(here.descriptor)) {
      for (const listener of this.#listeners) listener(here.descriptor);
    }
    for (const { replica, node } of before) {
      if (!this.isGone({ group, replica })) continue;
      if (node === this.#host.node) {
        // Deferred because the replica is in the middle of applying entries.
        this.#parts.clock.defer(() =>
          this.remove(group, replica, 'removed by a membership change'),
        );
      } else if (leads) this.#parts.peers.tellGone(node, { group, replica });
    }
  }

  /** Permanently destroys a replica. Does nothing if it is not on this node. */
  remove(group: GroupId, self: ReplicaId, reason: string): void {
    const replica = this.#host.replicas.get(group);
    if (replica === undefined || replica.self !== self) return;
    this.#parts.say('replica removed', { group, replica: self, reason });
    this.#ending.add(group);
    replica.stop();
    this.#host.replicas.delete(group);
    this.#host.write([{ kind: 'tombstone', group, replica: self }], true, () => {
      this.#buried.set(group, self);
      this.#bury(replica).catch((error: unknown) => this.#parts.onFatal(error));
    });
  }

  async #bury(replica: Replica): Promise<void> {
    await replica.end();
    this.#parts.state.drop(replica.group);
    this.#ending.delete(replica.group);
  }

  /** Polls peers, so that a replica removed during a partition finds out without campaigning. */
  onTick(): void {
    const now = this.#parts.clock.monotonic();
    if (now < this.#askDue) return;
    this.#askDue = (now + ASK_EVERY_MS) as MonoMs;
    const everybody = this.#asked++ % ASK_ALL === 0;
    const questions = new Map<NodeId, ReplicaName[]>();
    const leaderless = new Set<GroupId>();
    for (const [group, replica] of this.#host.replicas) {
      if (replica.leads) continue;
      if (replica.view().leader === null) leaderless.add(group);
      else if (!everybody) continue;
      for (const node of this.#whoKnows(replica)) {
        const asked = questions.get(node) ?? [];
        asked.push({ group, replica: replica.self });
        questions.set(node, asked);
      }
    }
    for (const [node, replicas] of questions) {
      this.#parts.peers.askGone(node, replicas, this.onGone);
      // Also ask for the commit index. A replica unaware that a membership change has committed may
      // need the vote of a member that the change demoted and that has a longer log. Neither could
      // win.
      const groups = replicas.map(({ group }) => group).filter((group) => leaderless.has(group));
      if (groups.length > 0) this.#parts.peers.askApplied(node, groups, this.#onApplied);
    }
  }

  /** Handles a peer's report that a local replica was removed from its group. */
  readonly onGone = ({ group, replica }: ReplicaName): void =>
    this.remove(group, replica, 'a peer reported its removal');

  /** An entry that any member has applied is committed. */
  readonly #onApplied = ({ group, ...entry }: AppliedGroup): void =>
    this.#host.replicas.get(group)?.learnCommit(entry);

  #whoKnows({ group, where }: Replica): readonly NodeId[] {
    const leader = this.#host.leaders.of(group);
    const nodes = leader === null ? [...where.nodes, ...this.#host.wishes.homes(group)] : [leader];
    return [...new Set(nodes)].filter((node) => node !== this.#host.node);
  }
}

/**
 * Replicas that come and go (DESIGN section 7, "Move").
 *
 * A replica comes when a leader or a candidate speaks to one that is not here: it is empty then,
 * and a snapshot or a split fills it. It goes when the change that removes it is applied here, or a
 * member says that it was removed; its tombstone is durable in the log before the first byte of its
 * data goes, and no message makes it, or one before it, ever again.
 *
 * Only learners are removed (`replica/members.ts`). So whoever is removed was needed by nobody any
 * more when that was decided, and may go at once, without having seen that others know of it.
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

/** Who follows nobody asks so often whether it was removed meanwhile. */
const ASK_EVERY_MS = 1_000;
/** So many times less often does who has a leader: that one may have forgotten it. */
const ASK_ALL = 10;

/** What only a member is told, by who leads it or wants to. */
const MAKES: ReadonlySet<Message['kind']> = new Set(['append', 'heartbeat', 'vote', 'pre-vote']);

export class Life {
  readonly #host: Host;
  readonly #parts: HostParts;
  readonly #factory: ReplicaFactory;
  readonly #buried: Map<GroupId, ReplicaId>;
  /** Groups whose replica here is on its way out. */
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

  /** Called where a group is led whose members have changed: the next change waits to be told. */
  onPlaced(listener: (shard: Descriptor) => void): void {
    this.#listeners.push(listener);
  }

  /** Everything that store and log know of is here; from now on others may come. */
  begin(): void {
    this.#open = true;
  }

  /** The replica that a message is for; null: it is for nobody who is here, or is to be. */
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

  /** No replica of the group is on its way out, and this one was never buried. */
  mayLive(group: GroupId, self: ReplicaId): boolean {
    return !this.#ending.has(group) && self > (this.#buried.get(group) ?? 0);
  }

  /** What it held is another shard's now; its tombstone comes when that is stored. */
  forbid({ group, replica }: ReplicaName): void {
    this.#buried.set(group, replica);
  }

  /** There was a replica of the group here, and it is gone for good. */
  isBuried(group: GroupId): boolean {
    return this.#buried.has(group);
  }

  #newcomer(group: GroupId, self: ReplicaId): Replica | null {
    if (!this.#open || !this.mayLive(group, self)) return null;
    const present = this.#host.replicas.get(group);
    if (present !== undefined) {
      // A node gets a replica only when it has none: the older one was removed, and missed it. What
      // is for the newer one comes again.
      if (present.self < self) this.remove(group, present.self, 'a newer replica takes its place');
      return null;
    }
    const made = this.#factory.empty(group, self);
    this.#host.replicas.set(group, made);
    this.#parts.say('an empty replica is here', { group, replica: self });
    return made;
  }

  /** Whether it was a member once, and is none any more, as far as this node has applied. */
  isGone({ group, replica }: ReplicaName): boolean {
    const descriptor = this.#host.replicas.get(group)?.descriptor;
    if (descriptor === undefined || replica >= descriptor.nextReplica) return false;
    return !descriptor.members.some((member) => member.replica === replica);
  }

  /** A change is applied here: who is no member any more hears it from its leader. */
  onMembers(group: GroupId, before: readonly Member[]): void {
    const here = this.#host.replicas.get(group);
    const leads = here?.leads === true;
    // Of a joint change only its end is news.
    if (leads && !isJoint(here.descriptor)) {
      for (const listener of this.#listeners) listener(here.descriptor);
    }
    for (const { replica, node } of before) {
      if (!this.isGone({ group, replica })) continue;
      if (node === this.#host.node) {
        // Not in the midst of its own entries.
        this.#parts.clock.defer(() => this.remove(group, replica, 'it is no member any more'));
      } else if (leads) this.#parts.peers.tellGone(node, { group, replica });
    }
  }

  /** Ends a replica for good; one that is not here, or no more, is none of our business. */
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

  /** Who was cut off while it was removed finds out by asking, and never has to campaign. */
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
      // Who has not heard that a change of members is committed may need the vote of one who has
      // lost it by that very change, and whose log goes on further: neither could ever lead.
      const groups = replicas.map(({ group }) => group).filter((group) => leaderless.has(group));
      if (groups.length > 0) this.#parts.peers.askApplied(node, groups, this.#onApplied);
    }
  }

  /** A member says that this replica is none any more. */
  readonly onGone = ({ group, replica }: ReplicaName): void =>
    this.remove(group, replica, 'a member says so');

  /** What a member has applied is committed. */
  readonly #onApplied = ({ group, ...entry }: AppliedGroup): void =>
    this.#host.replicas.get(group)?.learnCommit(entry);

  #whoKnows({ group, where }: Replica): readonly NodeId[] {
    const leader = this.#host.leaders.of(group);
    const nodes = leader === null ? [...where.nodes, ...this.#host.wishes.homes(group)] : [leader];
    return [...new Set(nodes)].filter((node) => node !== this.#host.node);
  }
}

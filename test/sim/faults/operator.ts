/**
 * A simulated operator that temporarily demotes voters. It keeps proposing configuration changes
 * (simple or joint, with automatic or explicit leave) to any node that believes it is leader, until
 * the membership matches. The corruption victim may be lost permanently, so every intermediate
 * configuration keeps a quorum without it.
 */
import { type GroupId, META_GROUP, nodeId, type ReplicaId } from '../../../src/common/ids.js';
import { initialGroups } from '../../../src/common/shard/bootstrap.js';
import type { Descriptor, Member } from '../../../src/common/shard/descriptor.js';
import type { ConfChange, ConfChangeSingle } from '../../../src/raft/types.js';
import type { RaftStore } from '../../../src/raftstore/raft-store.js';
import type { Replica } from '../../../src/raftstore/replica/replica.js';
import type { Cluster } from '../cluster.js';
import type { Chance } from '../world/chance.js';

const LOOK_MS = 120;
/** A joint configuration without auto-leave lasts this many polls on average. */
const JOINT_LOOKS = 4;

const NOBODY: ReadonlySet<ReplicaId> = new Set();

interface Led {
  readonly host: RaftStore;
  readonly replica: Replica;
  readonly node: number;
}

export class Operator {
  /** Set if the seed's faults may permanently kill this node. */
  victim: number | null = null;
  readonly #cluster: Cluster;
  readonly #chance: Chance;
  /** Each group's initial voters. */
  readonly #voters = new Map<GroupId, readonly Member[]>();
  readonly #demoted = new Map<GroupId, ReadonlySet<ReplicaId>>();
  #looks = false;

  constructor(cluster: Cluster, chance: Chance) {
    this.#cluster = cluster;
    this.#chance = chance;
    const { plan } = cluster;
    const nodes = cluster.nodes.map(({ id }) => nodeId(id));
    for (const born of initialGroups(nodes, Number(plan.options.shards), plan.replicas)) {
      const voters = born.members.filter(({ role }) => role === 'voter');
      this.#voters.set(born.group, voters);
    }
  }

  votersOf(group: GroupId): readonly Member[] {
    return this.#voters.get(group) ?? [];
  }

  /**
   * Returns false, changing nothing, if the group is being moved or its quorum would depend on the
   * victim.
   */
  demote(group: GroupId, replicas: ReadonlySet<ReplicaId>): boolean {
    const left = this.votersOf(group).filter(({ replica }) => !replicas.has(replica));
    if (left.length === 0 || !this.#mayStand(left) || this.#moves(group)) return false;
    this.#demoted.set(group, replicas);
    if (group !== META_GROUP) this.#cluster.wishes.order(group);
    if (!this.#looks) this.#look();
    this.#looks = true;
    return true;
  }

  /** Promotes all initial voters again. */
  restore(group: GroupId): void {
    this.#demoted.delete(group);
  }

  /** Whether the placement logic, rather than this operator, controls the group's membership. */
  #moves(group: GroupId): boolean {
    const { wishes, plan } = this.#cluster;
    return plan.balanced || wishes.of(group) !== null || wishes.isReleased(group);
  }

  #mayStand(voters: readonly { readonly node: number }[]): boolean {
    const left = voters.filter(({ node }) => node !== this.victim);
    return 2 * left.length > voters.length;
  }

  #look(): void {
    this.#cluster.timeline.in(LOOK_MS, null, 'operator', () => {
      for (const group of this.#voters.keys()) this.#order(group);
      this.#look();
    });
  }

  /** Unpaused replicas that believe they lead the group. */
  #leaders(group: GroupId): Led[] {
    return this.#cluster.nodes.flatMap((node): Led[] => {
      const host = node.paused ? null : node.running?.host;
      const replica = host?.replicas.get(group);
      if (host == null || replica?.isLeader !== true || replica.machine === null) return [];
      return [{ host, replica, node: node.id }];
    });
  }

  #order(group: GroupId): void {
    const leaders = this.#leaders(group);
    if (leaders.length === 0 || this.#moves(group)) return;
    const { host, replica, node } = this.#chance.pick(leaders);
    const change = this.#next(group, replica.descriptor);
    if (change === null) return;
    const { timeline, coverage, nodes } = this.#cluster;
    nodes[node - 1]?.running?.process.later(0, 'conf change', () => {
      const proposal = host.changeMembers(group, change);
      const what = proposal.ok ? 'accepted' : proposal.reason;
      coverage.hit(`members: ${change.kind}, ${what}`);
      timeline.say(`node ${node}, group ${group}: ${wordsOf(change)}: ${what}`);
    });
  }

  /**
   * Steps toward the desired membership. Never promotes a permanently dead node, which cannot catch
   * up.
   */
  #steps(group: GroupId, members: readonly Member[]): ConfChangeSingle[] {
    const demoted = this.#demoted.get(group) ?? NOBODY;
    return this.votersOf(group).flatMap(({ replica, node }): ConfChangeSingle[] => {
      const role = members.find((one) => one.replica === replica)?.role;
      if (demoted.has(replica)) return role === 'voter' ? [{ op: 'add-learner', replica }] : [];
      if (role === 'voter' || this.#cluster.nodes[node - 1]?.retired !== null) return [];
      return [{ op: 'add-voter', replica }];
    });
  }

  #next(group: GroupId, { members, autoLeave }: Descriptor): ConfChange | null {
    if (members.some(({ outgoing }) => outgoing !== null)) {
      const leaves = !autoLeave && this.#chance.below(JOINT_LOOKS) === 0;
      return leaves ? { kind: 'leave' } : null;
    }
    const all = this.#steps(group, members);
    if (all.length === 0) return null;
    const one = [this.#chance.pick(all)];
    const oneByOne = this.#chance.below(3) === 0 && this.#mayStand(votersAfter(members, one));
    const steps = oneByOne ? one : all;
    return { kind: 'change', steps, autoLeave: this.#chance.below(2) === 0 };
  }

  /** Describes a group whose membership has not converged, or returns null. */
  missing(): string | null {
    for (const group of this.#voters.keys()) {
      if (this.#moves(group)) continue;
      for (const { replica } of this.#leaders(group)) {
        const { members } = replica.descriptor;
        const joint = members.some(({ outgoing }) => outgoing !== null);
        if (joint || this.#steps(group, members).length > 0) {
          return `the membership of group ${group} has not converged`;
        }
      }
    }
    return null;
  }
}

function votersAfter(members: readonly Member[], steps: readonly ConfChangeSingle[]): Member[] {
  return members.filter(({ replica, role }) => {
    const step = steps.find((one) => one.replica === replica);
    return step === undefined ? role === 'voter' : step.op === 'add-voter';
  });
}

const wordsOf = (change: ConfChange): string =>
  change.kind === 'leave'
    ? 'leave'
    : change.steps.map(({ op, replica }) => `${op} ${replica}`).join(', ') +
      (change.autoLeave ? '' : ', explicit leave');

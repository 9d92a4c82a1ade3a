/** Decides which node leads each group, beyond what Raft's own elections do. */

import { Backoff } from '../common/backoff.js';
import { minBy } from '../common/ranking.js';
import type { MonoMs } from '../common/time.js';
import type { RaftStatus } from '../raft/types.js';
import type { Descriptor } from '../shard/descriptor.js';
import type { GroupId, NodeId, ReplicaId } from '../shard/ids.js';
import { preferredLeader } from '../shard/preferred-leader.js';
import type { RaftStoreContext } from './context.js';
import type { Replica } from './replica/replica.js';

/** How long the transferee must have been caught up. Each failed transfer doubles it. */
const CAUGHT_UP_TIME = new Backoff(2_000, 64_000);
const BACKOFF_RESET_MS = 5 * 60_000;
/** Maximum lag of the transferee, in entries. */
const MAX_LAG = 64;

export class LeaderTransferPolicy {
  readonly #caughtUpSince = new Map<GroupId, MonoMs>();
  /** Recent transfers per group. If this node is the leader again, they failed. */
  readonly #attempts = new Map<GroupId, { readonly count: number; readonly at: MonoMs }>();

  /** Keeps earlier transfers from delaying an urgent one. */
  resetBackoff(): void {
    this.#attempts.clear();
  }

  /**
   * For a group this node leads, returns the replica to transfer leadership to now, or null.
   *
   * @param isUrgent - Starts the first attempt at once, and leaves the limit on lag to
   *   `acceptsLeadership`: under load, a follower may never stay within `MAX_LAG` entries.
   */
  pickTransferee(
    descriptor: Descriptor,
    view: RaftStatus,
    self: NodeId,
    chosen: NodeId | null,
    acceptsLeadership: (node: NodeId) => boolean,
    now: MonoMs,
    isUrgent = false,
  ): ReplicaId | null {
    const group = descriptor.shard;
    const target = preferredLeader(descriptor.members, chosen);
    const member = descriptor.members.find((peer) => peer.node === target);
    const progress = view.progress.find((peer) => peer.replica === member?.replica);
    const isCaughtUp =
      target !== null &&
      target !== self &&
      acceptsLeadership(target) &&
      progress?.state === 'replicate' &&
      (isUrgent || view.lastIndex - progress.match <= MAX_LAG);
    if (!isCaughtUp || member === undefined) {
      this.#caughtUpSince.delete(group);
      return null;
    }
    const since = this.#caughtUpSince.get(group) ?? now;
    this.#caughtUpSince.set(group, since);
    const previous = this.#attempts.get(group);
    const count =
      previous !== undefined && now - previous.at < BACKOFF_RESET_MS ? previous.count : 0;
    const requiredMs = isUrgent && count === 0 ? 0 : CAUGHT_UP_TIME.delayMs(count);
    // Every quorum check clears `active` until the next response, so it must not restart the wait.
    if (now - since < requiredMs || !progress.active || view.transferTo !== null) return null;
    this.#caughtUpSince.delete(group);
    this.#attempts.set(group, { count: count + 1, at: now });
    return member.replica;
  }
}

const CHECK_INTERVAL_MS = 500;

/**
 * Transfers each group's leadership back to its preferred node, for example after a
 * restart. The preferred replica must stay caught up for a while first, so flapping nodes are
 * skipped.
 */
export class PreferredLeaders {
  readonly #context: RaftStoreContext;
  readonly #policy = new LeaderTransferPolicy();
  #nextCheckAt = 0;
  #wasImpaired = false;
  #wasCordoned = false;

  constructor(context: RaftStoreContext) {
    this.#context = context;
  }

  onTick(now: MonoMs): void {
    if (now < this.#nextCheckAt) return;
    this.#nextCheckAt = now + CHECK_INTERVAL_MS;
    const { health, heartbeats } = this.#context;
    const isCordoned = heartbeats.isCordoned(this.#context.node);
    const isImpaired = health.diskSpaceLow || health.isSlow || isCordoned;
    if ((isImpaired && !this.#wasImpaired) || (isCordoned && !this.#wasCordoned))
      this.#policy.resetBackoff();
    this.#wasImpaired = isImpaired;
    this.#wasCordoned = isCordoned;
    for (const [group, replica] of this.#context.replicas) {
      if (!replica.isLeader || replica.stateMachine === null) continue;
      const isReady = (node: NodeId): boolean =>
        this.#canTakeOver(replica, node) && !heartbeats.isBehind(node, group);
      const unready = replica.descriptor.members.filter(({ node }) => !isReady(node));
      replica.raft.setAvoidedSuccessors(unready.map((member) => member.replica));
      const to = this.#policy.pickTransferee(
        replica.descriptor,
        replica.view(),
        this.#context.node,
        isImpaired ? this.#pickOtherVoter(replica) : this.#context.desired.leader(group),
        isImpaired ? (node) => this.#canTakeOver(replica, node) : isReady,
        now,
        isCordoned,
      );
      if (to === null) continue;
      replica.raft.transferLeader(to);
      this.#context.scheduler.wake(group);
    }
  }

  /** Writes stop until the transferee has the whole log, and even a few entries can be large. */
  #canTakeOver(replica: Replica, node: NodeId): boolean {
    const { health, heartbeats, limits, node: self } = this.#context;
    const { progress, commit } = replica.view();
    const member = progress.find((peer) => peer.replica === replica.replicaOnNode(node));
    const lagBytes = replica.raft.logBytes(member?.match ?? commit, commit);
    if (member?.state !== 'replicate' || lagBytes > limits.maxInflightBytes) return false;
    // From best to worst, a leader is healthy, slow, cordoned, or so low on disk space that it refuses
    // writes. An impaired leader hands over only to a better node, so leadership cannot bounce.
    if (health.diskSpaceLow) return heartbeats.isEligible(node);
    if (heartbeats.isCordoned(self))
      return heartbeats.isEligible(node) && !heartbeats.isCordoned(node);
    return heartbeats.acceptsLeadership(node);
  }

  /** A node that is slow, cordoned or low on disk space prefers another voter, despite pins and zones. */
  #pickOtherVoter(replica: Replica): NodeId | null {
    const { desired, heartbeats, node: self } = this.#context;
    const preferred = desired.leader(replica.group);
    const others = replica.descriptor.members
      .flatMap(({ role, node }) => (role === 'voter' && node !== self ? node : []))
      .filter((node) => this.#canTakeOver(replica, node));
    // The lowest ID keeps the leaders together, and with the next Sentinel master.
    const rank = (node: NodeId) => [
      Number(heartbeats.isCordoned(node)),
      Number(heartbeats.isSlow(node)),
      Number(heartbeats.isBehind(node, replica.group)),
      Number(node !== preferred),
      node,
    ];
    return minBy(others, rank) ?? preferred;
  }
}

interface Campaign {
  readonly until: MonoMs;
  readonly requireAllVoters: boolean;
}

/**
 * Starts elections without waiting for the election timeout, for split children on the parent
 * leader's node and, at startup, for groups that prefer this node. This is harmless if the group
 * has a leader, because the pre-vote is rejected.
 *
 * Startup campaigns require the group's voters to be alive. Otherwise the normal timeout applies, which
 * gives the nodes time to agree on the cluster clock.
 */
export class EagerCampaigns {
  readonly #context: RaftStoreContext;
  readonly #groups = new Map<GroupId, Campaign>();

  constructor(context: RaftStoreContext) {
    this.#context = context;
  }

  /** Keeps campaigning for one election timeout, after which normal elections take over. */
  start(group: GroupId, requireAllVoters: boolean): void {
    const { clock, limits } = this.#context;
    const until = (clock.monotonic() + limits.electionMs) as MonoMs;
    this.#groups.set(group, { until, requireAllVoters });
    this.#campaign(group, requireAllVoters);
  }

  onTick(): void {
    const now = this.#context.clock.monotonic();
    for (const [group, { until, requireAllVoters }] of this.#groups) {
      const view = this.#context.replicas.get(group)?.view();
      if (view === undefined || view.leader !== null || now >= until) this.#groups.delete(group);
      // Retry, since vote requests to replicas that were not open yet are lost.
      else if (view.role !== 'candidate') this.#campaign(group, requireAllVoters);
    }
  }

  #campaign(group: GroupId, requireAllVoters: boolean): void {
    const { replicas, heartbeats } = this.#context;
    const replica = replicas.get(group);
    const isVoterDown = replica?.descriptor.members.some(
      ({ node, role }) => role === 'voter' && !heartbeats.isAlive(node),
    );
    if (requireAllVoters && isVoterDown) return;
    replica?.raft.campaign();
    this.#context.scheduler.wake(group);
  }
}

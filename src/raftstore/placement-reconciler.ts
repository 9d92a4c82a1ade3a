/**
 * Moves each group that this node leads toward its desired placement, one membership change at a
 * time. It tracks no proposals, because the descriptor shows which changes were applied.
 */

import type { ConfChange, ConfChangeSingle, RaftStatus } from '../raft/types.js';
import type { Descriptor } from '../shard/descriptor.js';
import { META_GROUP, type NodeId, type ReplicaId } from '../shard/ids.js';
import type { ReplicaLocation } from '../shard/members.js';
import { isJoint } from '../shard/split.js';
import type { RaftStoreContext } from './context.js';
import type { Placement } from './desired-state.js';
import type { Replica } from './replica/replica.js';

/** Polling interval when idle. During a move, the reconciler runs on every tick. */
const IDLE_INTERVAL_MS = 200;

export class PlacementReconciler {
  readonly #context: RaftStoreContext;
  #nextCheckAt = 0;

  constructor(context: RaftStoreContext) {
    this.#context = context;
  }

  /** Runs the reconciler on the next tick. */
  scheduleCheck(): void {
    this.#nextCheckAt = 0;
  }

  onTick(): void {
    const now = this.#context.clock.monotonic();
    if (now < this.#nextCheckAt) return;
    let busy = false;
    for (const replica of this.#context.replicas.values()) {
      if (!replica.isLeader || replica.unavailable) continue;
      const desired = this.#context.desired.members(replica.group);
      if (desired === null) continue;
      this.#reconcile(replica, desired);
      // The metadata group always has a desired placement, even when nothing is moving.
      busy ||= replica.group !== META_GROUP;
    }
    this.#nextCheckAt = busy ? now : now + IDLE_INTERVAL_MS;
  }

  #reconcile(replica: Replica, desired: readonly Placement[]): void {
    const { group, descriptor } = replica;
    const step = nextMembershipStep(desired, {
      descriptor,
      progress: replica.view().progress,
      isAlive: (node) => this.#context.heartbeats.isAlive(node),
    });
    if (step === null) return;
    const { change, placed } = step;
    const proposal = replica.changeMembers(change, placed);
    if (proposal.ok)
      this.#context.logEvent('membership change proposed', { group, change, placed });
  }
}

export interface GroupState {
  readonly descriptor: Pick<Descriptor, 'members' | 'nextReplica' | 'autoLeave'>;
  readonly progress: RaftStatus['progress'];
  readonly isAlive: (node: NodeId) => boolean;
}

export interface MembershipStep {
  readonly change: ConfChange;
  /** The node of each replica that the change adds. */
  readonly placed: readonly ReplicaLocation[];
}

/**
 * Computes the next membership change toward a shard's desired placement. It is a pure function of
 * the shard's current state, so a new leader continues where the previous one stopped.
 *
 * 1. Add missing replicas as learners.
 * 2. Once the future voters have caught up, promote them and demote the others in one joint change,
 *   so the number of voters never dips.
 * 3. Remove the learners that are no longer needed.
 *
 * @returns Null if no change is needed, or none is safe yet.
 */
export function nextMembershipStep(
  desired: readonly Placement[],
  group: GroupState,
): MembershipStep | null {
  if (isJoint(group.descriptor)) {
    return group.descriptor.autoLeave ? null : { change: { kind: 'leave' }, placed: [] };
  }
  if (!desired.some(({ role }) => role === 'voter')) return null;
  return (
    addLearners(desired, group) ?? swapVoters(desired, group) ?? removeLearners(desired, group)
  );
}

const toStep = (
  steps: readonly ConfChangeSingle[],
  placed: readonly ReplicaLocation[] = [],
): MembershipStep => ({
  change: { kind: 'change', steps, autoLeave: true },
  placed,
});

function addLearners(
  desired: readonly Placement[],
  { descriptor, isAlive }: GroupState,
): MembershipStep | null {
  const { members, nextReplica } = descriptor;
  const placed = desired
    .filter(({ node }) => isAlive(node) && !members.some((member) => member.node === node))
    .map(({ node }, i): ReplicaLocation => ({ node, replica: (nextReplica + i) as ReplicaId }));
  if (placed.length === 0) return null;
  const steps = placed.map(({ replica }): ConfChangeSingle => ({ op: 'add-learner', replica }));
  return toStep(steps, placed);
}

/** The number of further voter failures the group can survive. Negative without a quorum. */
const faultTolerance = (voters: readonly ReplicaId[], live: ReadonlySet<ReplicaId>): number =>
  voters.filter((replica) => live.has(replica)).length - (Math.floor(voters.length / 2) + 1);

function swapVoters(
  desired: readonly Placement[],
  { descriptor, progress, isAlive }: GroupState,
): MembershipStep | null {
  const { members } = descriptor;
  const shouldVote = (node: NodeId): boolean =>
    desired.some((placement) => placement.node === node && placement.role === 'voter');
  const currentVoters = members
    .filter(({ role }) => role === 'voter')
    .map(({ replica }) => replica);
  const nextVoters = members.filter(({ node }) => shouldVote(node)).map(({ replica }) => replica);
  const promoted = nextVoters.filter((replica) => !currentVoters.includes(replica));
  const demoted = currentVoters.filter((replica) => !nextVoters.includes(replica));
  if (promoted.length + demoted.length === 0) return null;
  if (nextVoters.length < desired.filter(({ role }) => role === 'voter').length) return null;
  const live = new Set<ReplicaId>();
  for (const { replica, state, active } of progress) {
    // A quiesced group's progress is stale, so also check node heartbeats.
    const isNodeAlive = members.some(
      (member) => member.replica === replica && isAlive(member.node),
    );
    if (state === 'replicate' && active && isNodeAlive) live.add(replica);
  }
  if (!promoted.every((replica) => live.has(replica))) return null;
  const tolerance = faultTolerance(nextVoters, live);
  const allLive = nextVoters.every((replica) => live.has(replica));
  if (!allLive && (tolerance < 0 || tolerance < faultTolerance(currentVoters, live))) return null;
  return toStep([
    ...promoted.map((replica): ConfChangeSingle => ({ op: 'add-voter', replica })),
    ...demoted.map((replica): ConfChangeSingle => ({ op: 'add-learner', replica })),
  ]);
}

/**
 * Waits until all desired voters are promoted. Until then, a demoted voter is a useful extra copy.
 */
function removeLearners(
  desired: readonly Placement[],
  { descriptor: { members } }: GroupState,
): MembershipStep | null {
  const isVoter = (node: NodeId): boolean =>
    members.some((member) => member.node === node && member.role === 'voter');
  if (!desired.every(({ node, role }) => role !== 'voter' || isVoter(node))) return null;
  const steps = members
    .filter(
      ({ node, role }) =>
        role === 'learner' && !desired.some((placement) => placement.node === node),
    )
    .map(({ replica }): ConfChangeSingle => ({ op: 'remove', replica }));
  return steps.length === 0 ? null : toStep(steps);
}

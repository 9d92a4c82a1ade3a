/**
 * Computes the next membership change toward a shard's desired placement. It is a pure function of
 * the shard's current state, so a new leader continues where the previous one stopped.
 *
 * 1. Add missing replicas as learners.
 * 2. Once the future voters have caught up, promote them and demote the others in one joint change,
 *   so the number of voters never dips.
 * 3. Remove the learners that are no longer needed.
 */
import type { NodeId, ReplicaId } from '../common/ids.js';
import type { Descriptor, MemberRole } from '../common/shard/descriptor.js';
import type { ReplicaLocation } from '../common/shard/members.js';
import { isJoint } from '../common/shard/split.js';
import type { ConfChange, ConfChangeSingle, RaftStatus } from '../raft/types.js';

export interface Placement {
  readonly node: NodeId;
  readonly role: MemberRole;
}

export interface Situation {
  readonly descriptor: Pick<Descriptor, 'members' | 'nextReplica' | 'autoLeave'>;
  readonly progress: RaftStatus['progress'];
  readonly alive: (node: NodeId) => boolean;
}

export interface Step {
  readonly change: ConfChange;
  readonly placed: readonly ReplicaLocation[];
}

/** Returns null if no change is needed, or none is safe yet. */
export function nextStep(wanted: readonly Placement[], situation: Situation): Step | null {
  if (isJoint(situation.descriptor)) {
    return situation.descriptor.autoLeave ? null : { change: { kind: 'leave' }, placed: [] };
  }
  if (!wanted.some(({ role }) => role === 'voter')) return null;
  return add(wanted, situation) ?? swap(wanted, situation) ?? remove(wanted, situation);
}

const changeOf = (
  steps: readonly ConfChangeSingle[],
  placed: readonly ReplicaLocation[] = [],
): Step => ({
  change: { kind: 'change', steps, autoLeave: true },
  placed,
});

function add(wanted: readonly Placement[], { descriptor, alive }: Situation): Step | null {
  const { members, nextReplica } = descriptor;
  const placed = wanted
    .filter(({ node }) => alive(node) && !members.some((member) => member.node === node))
    .map(({ node }, i): ReplicaLocation => ({ node, replica: (nextReplica + i) as ReplicaId }));
  if (placed.length === 0) return null;
  const steps = placed.map(({ replica }): ConfChangeSingle => ({ op: 'add-learner', replica }));
  return changeOf(steps, placed);
}

/** The number of further voter failures the group can survive. Negative without a quorum. */
const spare = (voters: readonly ReplicaId[], live: ReadonlySet<ReplicaId>): number =>
  voters.filter((replica) => live.has(replica)).length - (Math.floor(voters.length / 2) + 1);

function swap(
  wanted: readonly Placement[],
  { descriptor, progress, alive }: Situation,
): Step | null {
  const { members } = descriptor;
  const shallVote = (node: NodeId): boolean =>
    wanted.some((place) => place.node === node && place.role === 'voter');
  const now = members.filter(({ role }) => role === 'voter').map(({ replica }) => replica);
  const then = members.filter(({ node }) => shallVote(node)).map(({ replica }) => replica);
  const promoted = then.filter((replica) => !now.includes(replica));
  const demoted = now.filter((replica) => !then.includes(replica));
  if (promoted.length + demoted.length === 0) return null;
  if (then.length < wanted.filter(({ role }) => role === 'voter').length) return null;
  const live = new Set<ReplicaId>();
  for (const { replica, state, active } of progress) {
    // A quiesced group's progress is stale, so also check node heartbeats.
    const isHeard = members.some((member) => member.replica === replica && alive(member.node));
    if (state === 'replicate' && active && isHeard) live.add(replica);
  }
  if (!promoted.every((replica) => live.has(replica))) return null;
  const left = spare(then, live);
  const whole = then.every((replica) => live.has(replica));
  if (!whole && (left < 0 || left < spare(now, live))) return null;
  return changeOf([
    ...promoted.map((replica): ConfChangeSingle => ({ op: 'add-voter', replica })),
    ...demoted.map((replica): ConfChangeSingle => ({ op: 'add-learner', replica })),
  ]);
}

/**
 * Waits until all desired voters are promoted. Until then, a demoted voter is a useful extra copy.
 */
function remove(wanted: readonly Placement[], { descriptor: { members } }: Situation): Step | null {
  const votes = (node: NodeId): boolean =>
    members.some((member) => member.node === node && member.role === 'voter');
  if (!wanted.every(({ node, role }) => role !== 'voter' || votes(node))) return null;
  const steps = members
    .filter(({ node, role }) => role === 'learner' && !wanted.some((place) => place.node === node))
    .map(({ replica }): ConfChangeSingle => ({ op: 'remove', replica }));
  return steps.length === 0 ? null : changeOf(steps);
}

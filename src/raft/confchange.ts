/**
 * Computes the configuration that results from a change (§4). Deterministic; used both to validate
 * proposals and to apply committed entries.
 *
 * Invariants: there is at least one voter, learners are in neither voter set, and `learnersNext` is
 * a subset of `outgoing` that is disjoint from `voters`.
 */
import { assert } from '../common/assert.js';
import type { ReplicaId } from '../shard/ids.js';
import type { ConfChange, ConfState } from './types.js';

/** The new configuration, or the reason the change is invalid. */
export type ConfChangeResult =
  | { readonly ok: true; readonly members: ConfState }
  | { readonly ok: false; readonly reason: string };

const invalid = (reason: string): ConfChangeResult => ({ ok: false, reason });

/**
 * Whether the configuration is joint, i.e. requires majorities of both old and new voters (§4.3).
 */
export const isJoint = (members: ConfState): boolean => members.outgoing.length > 0;

/**
 * Computes the result of a configuration change without modifying its arguments.
 *
 * @param members - The current configuration.
 * @param change - The change. If it affects more than one voter, the result is a joint
 *   configuration.
 * @returns The new configuration, or the reason the change is invalid.
 */
export function nextConfState(members: ConfState, change: ConfChange): ConfChangeResult {
  // A change is a delta: applied to an empty configuration, `add-voter 4` would make 4 the sole
  // voter.
  if (members.voters.length === 0) return invalid('the configuration is not initialized');
  const changed = change.kind === 'leave' ? leaveJoint(members) : applySteps(members, change);
  if (changed.ok) checkConfInvariants(changed.members);
  return changed;
}

function leaveJoint(members: ConfState): ConfChangeResult {
  if (!isJoint(members)) return invalid('not in a joint configuration');
  const { voters, learners, learnersNext } = members;
  return { ok: true, members: simple(voters, [...learners, ...learnersNext]) };
}

function applySteps(
  members: ConfState,
  { steps, autoLeave }: Extract<ConfChange, { kind: 'change' }>,
): ConfChangeResult {
  if (isJoint(members)) return invalid('already in a joint configuration');
  if (new Set(steps.map((step) => step.replica)).size < steps.length) {
    return invalid('a replica appears more than once');
  }
  const voters = new Set(members.voters);
  const learners = new Set(members.learners);
  for (const { op, replica } of steps) {
    voters.delete(replica);
    learners.delete(replica);
    if (op === 'add-voter') voters.add(replica);
    if (op === 'add-learner') learners.add(replica);
  }
  if (voters.size === 0) return invalid('cannot remove all voters');
  const changedVoters = symmetricDifferenceSize(new Set(members.voters), voters);
  if (changedVoters === 0 && symmetricDifferenceSize(new Set(members.learners), learners) === 0) {
    return invalid('nothing would change');
  }
  if (changedVoters <= 1) return { ok: true, members: simple(sorted(voters), learners) };
  // A demoted voter becomes a learner only on leaving the joint configuration (§4.3).
  const demoted = members.voters.filter((replica) => learners.delete(replica));
  return {
    ok: true,
    members: {
      voters: sorted(voters),
      outgoing: members.voters,
      learners: sorted(learners),
      learnersNext: sorted(demoted),
      autoLeave,
    },
  };
}

function simple(voters: readonly ReplicaId[], learners: Iterable<ReplicaId>): ConfState {
  return {
    voters,
    outgoing: [],
    learners: sorted(learners),
    learnersNext: [],
    autoLeave: false,
  };
}

const sorted = (replicas: Iterable<ReplicaId>): ReplicaId[] => [...replicas].sort((a, b) => a - b);

function symmetricDifferenceSize(a: ReadonlySet<ReplicaId>, b: ReadonlySet<ReplicaId>): number {
  let count = 0;
  for (const replica of a) if (!b.has(replica)) count++;
  for (const replica of b) if (!a.has(replica)) count++;
  return count;
}

export function checkConfInvariants(members: ConfState): void {
  const { voters, outgoing, learners, learnersNext, autoLeave } = members;
  assert(voters.length > 0, 'configuration must have a voter');
  const joint = outgoing.length > 0;
  assert(
    joint || (learnersNext.length === 0 && !autoLeave),
    'learnersNext and autoLeave require a joint configuration',
  );
  for (const replica of learners) {
    assert(
      !voters.includes(replica) && !outgoing.includes(replica),
      'a learner must not be a voter',
    );
  }
  for (const replica of learnersNext) {
    assert(outgoing.includes(replica), 'learnersNext must be outgoing voters');
    assert(!voters.includes(replica), 'learnersNext must not be incoming voters');
  }
}

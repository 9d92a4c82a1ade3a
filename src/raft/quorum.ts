/**
 * Quorum calculations for joint configurations, which need a majority of both voter sets (§4.3).
 */
import type { ReplicaId } from '../shard/ids.js';
import type { ConfState } from './types.js';

type JointConfig = Pick<ConfState, 'voters' | 'outgoing'>;

export function jointAcked(members: JointConfig, acked: (replica: ReplicaId) => number): number {
  const incoming = majorityAcked(members.voters, acked);
  if (members.outgoing.length === 0) return incoming;
  return Math.min(incoming, majorityAcked(members.outgoing, acked));
}

export function jointVote(
  members: JointConfig,
  vote: (replica: ReplicaId) => boolean | undefined,
): VoteResult {
  const incoming = majorityVote(members.voters, vote);
  const outgoing = majorityVote(members.outgoing, vote);
  if (incoming === 'lost' || outgoing === 'lost') return 'lost';
  return incoming === 'won' && outgoing === 'won' ? 'won' : 'pending';
}

// Quorum calculations for one voter set. An empty set agrees to everything, so a joint
// configuration with an empty half behaves like the other half.

export type VoteResult = 'won' | 'lost' | 'pending';

const scratch: number[] = [];

/**
 * The highest value (log index or heartbeat round) acknowledged by a majority, or Infinity for an
 * empty set. `acked` returns 0 for a voter that has not responded.
 */
export function majorityAcked(
  voters: readonly ReplicaId[],
  acked: (replica: ReplicaId) => number,
): number {
  const count = voters.length;
  if (count === 0) return Number.POSITIVE_INFINITY;
  for (let i = 0; i < count; i++) {
    const value = acked(voters[i]!);
    let position = i;
    for (; position > 0 && scratch[position - 1]! < value; position--)
      scratch[position] = scratch[position - 1]!;
    scratch[position] = value;
  }
  return scratch[count >> 1]!;
}

/** `vote` returns undefined for a voter that has not responded. */
export function majorityVote(
  voters: readonly ReplicaId[],
  vote: (replica: ReplicaId) => boolean | undefined,
): VoteResult {
  if (voters.length === 0) return 'won';
  let granted = 0;
  let missing = 0;
  for (const voter of voters) {
    const response = vote(voter);
    if (response === true) granted++;
    else if (response === undefined) missing++;
  }
  const needed = (voters.length >> 1) + 1;
  if (granted >= needed) return 'won';
  return granted + missing >= needed ? 'pending' : 'lost';
}

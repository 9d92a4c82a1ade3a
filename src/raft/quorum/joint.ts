/**
 * Quorum calculations for joint configurations, which need a majority of both voter sets (§4.3).
 */
import type { LogIndex, ReplicaId } from '../../common/ids.js';
import type { ConfState } from '../types.js';
import { majorityAcked, majorityVote, type VoteResult } from './majority.js';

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

/** The highest index replicated on a quorum. The caller must still check its term (§3.6.2). */
export function jointCommittedIndex(
  members: JointConfig,
  match: (replica: ReplicaId) => LogIndex,
): LogIndex {
  return jointAcked(members, match) as LogIndex;
}

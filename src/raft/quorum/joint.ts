/**
 * Quorum calculations for joint configurations, which need a majority of both voter sets (§4.3).
 */
import type { LogIndex, ReplicaId } from '../../common/ids.js';
import type { Members } from '../types.js';
import { majorityReached, majorityVote, type VoteResult } from './majority.js';

type Halves = Pick<Members, 'voters' | 'outgoing'>;

export function jointReached(members: Halves, reached: (replica: ReplicaId) => number): number {
  const incoming = majorityReached(members.voters, reached);
  if (members.outgoing.length === 0) return incoming;
  return Math.min(incoming, majorityReached(members.outgoing, reached));
}

export function jointVote(
  members: Halves,
  vote: (replica: ReplicaId) => boolean | undefined,
): VoteResult {
  const incoming = majorityVote(members.voters, vote);
  const outgoing = majorityVote(members.outgoing, vote);
  if (incoming === 'lost' || outgoing === 'lost') return 'lost';
  return incoming === 'won' && outgoing === 'won' ? 'won' : 'pending';
}

/** The highest index replicated on a quorum. The caller must still check its term (§3.6.2). */
export function jointMatch(members: Halves, match: (replica: ReplicaId) => LogIndex): LogIndex {
  return jointReached(members, match) as LogIndex;
}

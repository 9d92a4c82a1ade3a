/**
 * The core's part in leader leases (§6.4.1): when a leader may use one, and when a replica refuses to
 * vote. The application times the leases on its own clock, because ticks lag behind it after a stall.
 *
 * @see docs/internals/raft.md#leader-leases
 */
import { type Core, isSoleVoter, type Leader } from './state.js';
import type { EntryId } from './types.js';

/** See `Raft.leaseIndex`. */
export function leaseIndex({ role, log, term, leaseAllowed }: Core): EntryId | null {
  if (role.name !== 'leader' || role.leaseRevoked || !leaseAllowed) return null;
  // An entry of an earlier term may remove this leader, which it learns only by applying the entry.
  if (log.applied < role.noopIndex || role.removal !== null) return null;
  return { index: log.committed, term };
}

/**
 * Whether the leader's heartbeats and appends must make their receivers promise not to vote. A promise
 * delays a failover, so the leader asks for it in only two cases.
 *
 * A round that will yield a lease is unconfirmed. This covers later rounds too, because acknowledgments
 * are cumulative:
 *
 * 1. Round 7 is for a lease, and its heartbeats are lost.
 * 2. Leases are turned off, and round 8 asks for no promise.
 * 3. A follower acknowledges round 8. That confirms round 7, and starts a lease that it has not promised.
 *
 * Or a membership change is pending while a lease may be running. New voters have not seen the lease's
 * round, and could elect another leader. The appends that commit the change make a quorum of them promise.
 *
 * @see docs/internals/reads.md
 */
export function needsPromise({ log }: Core, leader: Leader): boolean {
  if (leader.leaseRound === 0) return false;
  const oldestUnconfirmed = leader.rounds[0]?.round ?? Infinity;
  return oldestUnconfirmed <= leader.leaseRound || leader.pendingConfIndex > log.applied;
}

/** Whether the application has promised a leader that this replica takes part in no election now. */
export const isVoteWithheld = (core: Core): boolean =>
  core.config.isVoteWithheld?.() === true && !isSoleVoter(core);

/**
 * Whether leader contact is recent enough to reject votes and pre-votes, except for a leadership
 * transfer (§4.2.3). Losing the connection to the leader ends this early.
 */
export function hasRecentLeaderContact(core: Core): boolean {
  const { config, role, lastLeaderContact, now } = core;
  if (role.name === 'leader') return config.checkQuorum;
  if (lastLeaderContact === null) return false;
  if (!config.checkQuorum || role.name !== 'follower' || role.leader === null) return false;
  return now - lastLeaderContact < config.electionTicks && core.leaderConnected;
}

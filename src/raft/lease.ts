/**
 * Leader leases (§6.4.1), enabled when `leaseTicks` > 0.
 *
 * A voter rejects votes and pre-votes for `leaseTicks` after leader contact, and also after a
 * restart, since it may have granted a lease before. The leader relies on a shorter interval:
 *
 * 1. The lease starts when a quorum-acknowledged round was sent, before any voter received it.
 * 2. One tick is subtracted because `n` ticks may span only `n − 1` tick intervals.
 * 3. Another tick is subtracted for clock drift.
 *
 * Ticks must track the monotonic clock. After a stall, the application must deliver the missed
 * ticks before it steps any message or relies on the lease.
 *
 * An application that needs a shorter lease than ticks can measure keeps it on its own clock instead,
 * with `leaseIndex` and `isVoteWithheld`.
 */
import { jointAcked } from './quorum.js';
import { type Core, isSoleVoter, type Leader } from './state.js';
import type { EntryId } from './types.js';

const MARGIN_TICKS = 2;

export const leasesEnabled = (core: Core): boolean => core.config.leaseTicks > 0;

export function hasValidLease(core: Core, leader: Leader): boolean {
  const { startedAt, revoked } = leader.lease;
  if (!leasesEnabled(core) || startedAt === null || revoked || !core.leaseAllowed) return false;
  return core.now - startedAt < core.config.leaseTicks - MARGIN_TICKS;
}

/** See `Raft.leaseIndex`. */
export function leaseIndex({ role, log, term, leaseAllowed }: Core): EntryId | null {
  if (role.name !== 'leader' || role.lease.revoked || !leaseAllowed) return null;
  // An entry of an earlier term may remove this leader, which it learns only by applying the entry.
  if (log.applied < role.noopIndex || role.removal !== null) return null;
  return { index: log.committed, term };
}

/** Whether the application has promised a leader that this replica takes part in no election now. */
export const isVoteWithheld = (core: Core): boolean =>
  core.config.isVoteWithheld?.() === true && !isSoleVoter(core);

/** Records when the current heartbeat round was sent. */
export function recordRoundSent(core: Core, leader: Leader): void {
  if (!leasesEnabled(core)) return;
  const { unconfirmedRounds: sent } = leader.lease;
  const last = sent[sent.length - 1];
  // Rounds sent in the same tick yield the same lease, so keep only the first.
  if (last?.sentAt !== core.now) sent.push({ round: leader.round, sentAt: core.now });
  while (sent.length > core.config.leaseTicks) sent.shift();
}

/** Moves the lease start to the send time of the latest round acknowledged by a quorum. */
export function extendLease(core: Core, leader: Leader): void {
  if (!leasesEnabled(core)) return;
  const { unconfirmedRounds: sent } = leader.lease;
  const ackedRound = jointAcked(core.members, (replica) =>
    replica === core.self ? leader.round : (leader.progress.get(replica)?.round ?? 0),
  );
  while (sent.length > 0 && sent[0]!.round <= ackedRound)
    leader.lease.startedAt = sent.shift()!.sentAt;
}

/** Drops the lease and prevents rounds already sent from renewing it. */
export function dropLease(leader: Leader): void {
  leader.lease.startedAt = null;
  leader.lease.unconfirmedRounds.length = 0;
}

/**
 * Whether leader contact is recent enough to reject votes and pre-votes, except for a leadership
 * transfer (§4.2.3). With leases disabled, losing the connection to the leader ends this early.
 */
export function hasRecentLeaderContact(core: Core): boolean {
  const { config, role, lastLeaderContact, now } = core;
  if (role.name === 'leader') return config.checkQuorum;
  if (lastLeaderContact === null) return false;
  if (leasesEnabled(core) && now - lastLeaderContact < config.leaseTicks) return true;
  if (!config.checkQuorum || role.name !== 'follower' || role.leader === null) return false;
  return (
    now - lastLeaderContact < config.electionTicks && (core.leaderConnected || leasesEnabled(core))
  );
}

/**
 * Leader election (§3.4) with pre-vote (§9.6). As an extension, a follower that loses its
 * connection to the leader starts a pre-vote early instead of waiting for the election timeout.
 */
import type { Term } from '../shard/ids.js';
import { isVoteWithheld } from './lease.js';
import { send } from './outbox.js';
import { jointVote } from './quorum.js';
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate } from './role.js';
import { allVoters, type Candidate, type Core, isVoter, type PreCandidate } from './state.js';
import type { MessageOf } from './types.js';

export type VoteRequest = MessageOf<'vote' | 'pre-vote'>;

/** Early pre-votes are retried, because other followers may not have noticed the disconnect yet. */
const EARLY_PRE_VOTE_ATTEMPTS = 4;
const EARLY_PRE_VOTE_MAX_DELAY_TICKS = 3;

export function hasUnappliedConfChange({ log }: Core): boolean {
  const from = (log.applied + 1) as typeof log.applied;
  return log.committed > log.applied && log.hasConfChange({ from, to: log.committed });
}

/** Returns the reason this replica cannot campaign, or null if it can. */
function checkCanCampaign(core: Core, forced: boolean): string | null {
  const { log, members } = core;
  if (!isVoter(members, core.self)) return 'not a voter';
  if (!core.mayLead) return 'leadership is disabled';
  if (log.installingSnapshot) return 'a snapshot is being installed';
  // The voter set may be out of date until the change is applied (§4.1).
  if (hasUnappliedConfChange(core)) return 'a committed configuration change is not applied yet';
  if (!forced && isVoteWithheld(core)) return 'the vote is withheld for a leader lease';
  return null;
}

/**
 * Starts a campaign if allowed. `early` marks a pre-vote after a disconnect; `forced` marks a
 * leadership transfer, which skips the pre-vote.
 */
export function maybeCampaign(core: Core, options: { early: boolean; forced: boolean }): boolean {
  const refusal = checkCanCampaign(core, options.forced);
  if (refusal !== null) {
    core.trace({ kind: 'campaign-refused', reason: refusal });
    return false;
  }
  if (core.config.preVote && !options.forced) startPreVote(core, options.early);
  else startElection(core, options.forced);
  return true;
}

/**
 * Takes over from the leader (§3.10). A removed leader sends timeout-now right after the commit of its
 * removal, and then steps down. Dropping the message because that change is not applied yet would leave
 * the group without a leader for an election timeout. Deferring it is as safe as a delay in the network.
 */
export function onTimeoutNow(core: Core): void {
  core.deferredTimeoutNow = hasUnappliedConfChange(core) ? core.term : null;
  maybeCampaign(core, { early: false, forced: true });
}

/** Handles a deferred timeout-now, unless its term has ended. Call after applying entries. */
export function resumeTimeoutNow(core: Core): void {
  if (core.deferredTimeoutNow === core.term && !hasUnappliedConfChange(core)) onTimeoutNow(core);
}

function startPreVote(core: Core, early: boolean): void {
  const attemptsLeft = early ? (core.earlyPreVote?.attemptsLeft ?? 0) - 1 : 0;
  becomePreCandidate(core);
  if (attemptsLeft > 0) scheduleEarlyPreVote(core, attemptsLeft);
  const { log, self: from } = core;
  const term = (core.term + 1) as Term;
  const { last: lastIndex, lastTerm } = log;
  for (const to of allVoters(core.members)) {
    if (to !== from) send(core, { kind: 'pre-vote', from, to, term, lastIndex, lastTerm, early });
  }
  tallyVotes(core);
}

function startElection(core: Core, forced: boolean): void {
  becomeCandidate(core);
  const { log, self: from, term } = core;
  const { last: lastIndex, lastTerm } = log;
  for (const to of allVoters(core.members)) {
    if (to !== from) send(core, { kind: 'vote', from, to, term, lastIndex, lastTerm, forced });
  }
  tallyVotes(core);
}

function tallyVotes(core: Core): void {
  const { role } = core;
  if (role.name !== 'candidate' && role.name !== 'pre-candidate') return;
  const result = jointVote(core.members, (replica) => role.votes.get(replica));
  if (result === 'pending') return;
  if (result === 'lost') abandonCampaign(core);
  else if (role.name === 'candidate') becomeLeader(core);
  else startElection(core, false);
}

/** Reverts to follower but keeps any scheduled early pre-vote. */
function abandonCampaign(core: Core): void {
  const { earlyPreVote } = core;
  becomeFollower(core, core.term, null);
  core.earlyPreVote = earlyPreVote;
}

/** Handles vote and pre-vote requests in any role. Only a real vote is recorded (§3.4, §3.6.1). */
export function onVoteRequest(core: Core, message: VoteRequest): void {
  const isPreVote = message.kind === 'pre-vote';
  const { from, term } = message;
  const canVote =
    core.vote === from ||
    (core.vote === null && !(core.role.name === 'follower' && core.role.leader !== null)) ||
    (isPreVote && term > core.term);
  const isUpToDate = core.log.isUpToDate(message.lastTerm, message.lastIndex);
  const granted = canVote && isUpToDate;
  sendVoteReply(core, message, granted);
  // Both replicas have lost the leader, and the sender's log is older, so campaign without waiting.
  if (isPreVote && !isUpToDate && core.earlyPreVote !== null && core.role.name === 'follower')
    maybeCampaign(core, { early: true, forced: false });
  if (granted && !isPreVote) {
    core.vote = from;
    core.electionElapsed = 0;
  }
  // Tie-break: when the leader dies, its followers campaign at the same time. Both would win the
  // pre-vote and then split the vote, so yield to an up-to-date pre-candidate with a lower ID.
  if (granted && isPreVote && core.role.name === 'pre-candidate' && from < core.self)
    abandonCampaign(core);
}

/** A rejection carries the local term, so that a stale candidate can catch up. */
export function sendVoteReply(core: Core, message: VoteRequest, granted: boolean): void {
  const isPreVote = message.kind === 'pre-vote';
  core.trace({ kind: 'vote', term: message.term, candidate: message.from, granted, isPreVote });
  const { self: from, term } = core;
  const to = message.from;
  if (isPreVote) {
    const replyTerm = granted ? message.term : term;
    send(core, { kind: 'pre-vote-reply', from, to, term: replyTerm, granted });
  } else {
    send(core, { kind: 'vote-reply', from, to, term, granted });
  }
}

export function onPreVoteReply(
  core: Core,
  role: PreCandidate,
  message: MessageOf<'pre-vote-reply'>,
): void {
  // Ignore a grant left over from an earlier campaign.
  if (message.granted && message.term !== core.term + 1) return;
  onVoteReply(core, role, message);
}

export function onVoteReply(
  core: Core,
  { votes }: PreCandidate | Candidate,
  { from, granted }: MessageOf<'vote-reply' | 'pre-vote-reply'>,
): void {
  if (!votes.has(from)) votes.set(from, granted);
  tallyVotes(core);
}

/** Advances the election timer of a follower or candidate. */
export function tickElection(core: Core): void {
  core.electionElapsed++;
  if (core.electionElapsed >= core.electionTimeout) {
    if (isVoteWithheld(core)) return;
    core.electionElapsed = 0;
    if (maybeCampaign(core, { early: false, forced: false })) return;
    // This replica cannot campaign, but it should still forget the unresponsive leader.
    const { role } = core;
    const needsReset = role.name !== 'follower' || role.leader !== null;
    if (needsReset) becomeFollower(core, core.term, null);
    return;
  }
  const { earlyPreVote } = core;
  if (earlyPreVote === null || --earlyPreVote.delayTicks > 0 || isVoteWithheld(core)) return;
  if (!maybeCampaign(core, { early: true, forced: false })) core.earlyPreVote = null;
}

/** Schedules an early pre-vote, which succeeds only if a quorum has also lost the leader. */
export function onConnectionLost(core: Core): void {
  core.leaderConnected = false;
  const { role } = core;
  if (!core.config.preVote || core.earlyPreVote !== null) return;
  if (role.name === 'follower' && role.leader !== null)
    scheduleEarlyPreVote(core, EARLY_PRE_VOTE_ATTEMPTS);
}

function scheduleEarlyPreVote(core: Core, attemptsLeft: number): void {
  core.earlyPreVote = {
    delayTicks: 1 + core.random.below(EARLY_PRE_VOTE_MAX_DELAY_TICKS),
    attemptsLeft,
  };
}

/**
 * Leadership transfer (§3.10). The leader stops accepting proposals, catches the target up, and
 * sends it timeout-now. The transfer is aborted after one election timeout.
 */
import type { ReplicaId } from '../shard/ids.js';
import { send } from './outbox.js';
import type { Core, Leader } from './state.js';
import type { Progress } from './tracker.js';
import type { ProposalResult } from './types.js';

export function startTransfer(core: Core, leader: Leader, to: ReplicaId): ProposalResult {
  const accepted: ProposalResult = { ok: true, index: core.log.last, term: core.term };
  if (leader.transfer?.to === to) return accepted;
  if (leader.removal !== null) return { ok: false, reason: 'transferring' };
  const progress = leader.progress.get(to);
  const targetIsVoter = core.members.voters.includes(to);
  if (progress === undefined || !targetIsVoter) return { ok: false, reason: 'config-invalid' };
  // A new request replaces the pending transfer. A transfer to the leader itself just cancels it.
  abortTransfer(core, leader, 'superseded by a new request');
  if (to === core.self) return accepted;
  leader.transfer = { to, elapsed: 0, timeoutNowSent: false };
  leader.shouldSendAppends = true;
  core.trace({ kind: 'transfer', step: 'started', to, reason: '' });
  maybeSendTimeoutNow(core, leader, progress);
  return accepted;
}

/** Sends timeout-now once the transfer target has the whole log. */
export function maybeSendTimeoutNow(core: Core, leader: Leader, progress: Progress): void {
  const { transfer } = leader;
  if (transfer === null || transfer.timeoutNowSent || transfer.to !== progress.replica) return;
  if (progress.match < core.log.last) return;
  transfer.timeoutNowSent = true;
  // Revoke the lease for the rest of the term: the message may arrive long after the transfer is aborted.
  leader.leaseRevoked = true;
  send(core, { kind: 'timeout-now', from: core.self, to: transfer.to, term: core.term });
  core.trace({ kind: 'transfer', step: 'timeout-now-sent', to: transfer.to, reason: '' });
}

export function abortTransfer(core: Core, leader: Leader, reason: string): void {
  if (leader.transfer === null) return;
  core.trace({ kind: 'transfer', step: 'aborted', to: leader.transfer.to, reason });
  leader.transfer = null;
}

/** The most up-to-date active voter, if possible one that is not avoided. Null if there is none. */
export function bestSuccessor(core: Core, leader: Leader): ReplicaId | null {
  // Right after a quorum check, even healthy followers have not responded yet.
  const isCheckRecent = leader.quorumElapsed < core.config.electionTicks / 2;
  let best: Progress | null = null;
  for (const progress of leader.progress.values()) {
    const { replica, recentActive, wasActive, state } = progress;
    if (replica === core.self || !core.members.voters.includes(replica)) continue;
    const isActive = recentActive || (isCheckRecent && wasActive && state.kind === 'replicate');
    if (!isActive || state.kind === 'snapshot') continue;
    if (best === null || isBetterSuccessor(core, progress, best)) best = progress;
  }
  return best?.replica ?? null;
}

/** On equal match indexes prefer the replicating follower; one being probed may be unreachable. */
function isBetterSuccessor(core: Core, candidate: Progress, other: Progress): boolean {
  const isAvoided = ({ replica }: Progress): boolean => core.avoidedSuccessors.includes(replica);
  const isPreferred = (a: Progress, b: Progress): boolean =>
    a.state.kind === 'replicate' && !isAvoided(a) && isAvoided(b);
  if (isPreferred(candidate, other)) return true;
  if (isPreferred(other, candidate)) return false;
  if (candidate.match !== other.match) return candidate.match > other.match;
  if (candidate.state.kind === other.state.kind)
    return candidate.recentActive && !other.recentActive;
  return candidate.state.kind === 'replicate' && other.state.kind === 'probe';
}

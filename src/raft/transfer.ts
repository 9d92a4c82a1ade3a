/**
 * Leadership transfer (§3.10). The leader stops accepting proposals, catches the target up, and
 * sends it timeout-now. The transfer is aborted after one election timeout.
 */
import type { ReplicaId } from '../common/ids.js';
import { dropLease } from './lease.js';
import { send } from './outbox.js';
import type { Progress } from './progress/progress.js';
import type { Core, Leader } from './state.js';
import type { Proposal } from './types.js';

export function startTransfer(core: Core, leader: Leader, to: ReplicaId): Proposal {
  const done: Proposal = { ok: true, index: core.log.last, term: core.term };
  if (leader.transfer?.to === to) return done;
  if (leader.leaving !== null) return { ok: false, reason: 'transferring' };
  const progress = leader.progress.get(to);
  const votes = core.members.voters.includes(to);
  if (progress === undefined || !votes) return { ok: false, reason: 'config-invalid' };
  // A new request replaces the pending transfer. A transfer to the leader itself just cancels it.
  abortTransfer(core, leader, 'superseded by a new request');
  if (to === core.self) return done;
  leader.transfer = { to, elapsed: 0, sent: false };
  // Revoke the lease before sending timeout-now, and for the rest of the term: that message may
  // arrive long after the transfer is aborted.
  leader.lease.given = true;
  dropLease(leader);
  leader.sendDue = true;
  core.trace({ kind: 'transfer', step: 'started', to, why: '' });
  maybeHandOver(core, leader, progress);
  return done;
}

/** Sends timeout-now once the transfer target has the whole log. */
export function maybeHandOver(core: Core, leader: Leader, progress: Progress): void {
  const { transfer } = leader;
  if (transfer === null || transfer.sent || transfer.to !== progress.replica) return;
  if (progress.match < core.log.last) return;
  transfer.sent = true;
  send(core, { kind: 'timeout-now', from: core.self, to: transfer.to, term: core.term });
  core.trace({ kind: 'transfer', step: 'timeout-now-sent', to: transfer.to, why: '' });
}

export function abortTransfer(core: Core, leader: Leader, why: string): void {
  if (leader.transfer === null) return;
  core.trace({ kind: 'transfer', step: 'aborted', to: leader.transfer.to, why });
  leader.transfer = null;
}

/** The most up-to-date active voter, or null if there is none. */
export function bestSuccessor(core: Core, leader: Leader): ReplicaId | null {
  let best: Progress | null = null;
  for (const progress of leader.progress.values()) {
    const { replica, active, state } = progress;
    if (replica === core.self || !core.members.voters.includes(replica)) continue;
    if (!active || state.kind === 'snapshot') continue;
    if (best === null || isSooner(progress, best)) best = progress;
  }
  return best?.replica ?? null;
}

/** On equal match indexes prefer the replicating follower; one being probed may be unreachable. */
function isSooner(one: Progress, other: Progress): boolean {
  if (one.match !== other.match) return one.match > other.match;
  return one.state.kind === 'replicate' && other.state.kind === 'probe';
}

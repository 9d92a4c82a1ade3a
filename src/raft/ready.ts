/**
 * Builds each `Ready` and processes its completions.
 *
 * The hard state is emitted when the term or vote changes. The commit index is piggybacked on entry
 * writes, and written alone (without fsync) only after a tick with no entries.
 *
 * Piggybacking is required for safety: a replica that has persisted the entry leaving a joint
 * configuration must know, even after a crash, that the entry entering it is committed. Both facts
 * arrive in one message, so they must be persisted in one Ready.
 */
import { assert } from '../common/assert.js';
import { maybeCommit } from './commit.js';
import { resumeTimeoutNow } from './election.js';
import { maybeAutoLeave } from './membership.js';
import { forwardReads, hasReadsToForward, shouldBeginRound } from './read-index.js';
import { broadcast } from './replication.js';
import { type Core, currentLeader } from './state.js';
import type { Completion, HardState, Ready } from './types.js';

export function hasReady(core: Core): boolean {
  const { out, log, persist, role } = core;
  if (out.immediate.length > 0 || out.afterPersist.length > 0 || out.reads.length > 0) return true;
  if (log.hasUnstableEntries || log.nextCommitted !== null || log.hasSnapshot) return true;
  if (persist.mustPersistCommit || termOrVoteChanged(core) || softChanged(core)) return true;
  if (role.name === 'leader') {
    return role.shouldSendAppends || role.shouldSendHeartbeat || shouldBeginRound(core, role);
  }
  return role.name === 'follower' && hasReadsToForward(role);
}

export function takeReady(core: Core): Ready {
  const { out, log, persist, role } = core;
  if (role.name === 'leader') broadcast(core, role);
  if (role.name === 'follower') forwardReads(core, role);
  const number = ++persist.lastIssued;
  const snapshot = log.takeSnapshot(number);
  const entries = log.takeUnstableEntries(number);
  const committed = log.takeCommitted();
  const mustSync = termOrVoteChanged(core) || snapshot !== null || entries.length > 0;
  const hardState = takeHardState(core, mustSync);
  if (entries.length > 0) persist.wroteSinceTick = true;
  const soft = softChanged(core)
    ? { role: role.name, leader: currentLeader(core), term: core.term }
    : null;
  if (soft !== null) persist.prevSoftState = soft;
  const { immediate: messages, afterPersist: messagesAfterPersist, reads } = out;
  out.immediate = [];
  out.afterPersist = [];
  out.reads = [];
  return {
    number,
    hardState,
    entries,
    messages,
    messagesAfterPersist,
    committed,
    snapshot,
    reads,
    mustSync,
    softState: soft,
  };
}

function termOrVoteChanged(core: Core): boolean {
  const { prevHardState } = core.persist;
  return prevHardState.term !== core.term || prevHardState.vote !== core.vote;
}

function takeHardState(core: Core, hasOtherWrites: boolean): HardState | null {
  const { persist, term, vote, log } = core;
  const commitChanged = log.committed !== persist.prevHardState.commit;
  const flushCommit = persist.mustPersistCommit;
  persist.mustPersistCommit = false;
  if (!termOrVoteChanged(core) && !(commitChanged && (hasOtherWrites || flushCommit))) return null;
  const next: HardState = { term, vote, commit: log.committed };
  if (term !== persist.prevHardState.term)
    persist.pendingTerms.push({ lastIssued: persist.lastIssued, term });
  persist.prevHardState = next;
  return next;
}

function softChanged(core: Core): boolean {
  const { prevSoftState } = core.persist;
  return (
    prevSoftState.role !== core.role.name ||
    prevSoftState.term !== core.term ||
    prevSoftState.leader !== currentLeader(core)
  );
}

/**
 * Schedules a standalone write of the commit index if no entry write carried it during the last
 * tick.
 */
export function tickPersist(core: Core): void {
  const { persist, log } = core;
  if (log.committed !== persist.prevHardState.commit && !persist.wroteSinceTick)
    persist.mustPersistCommit = true;
  persist.wroteSinceTick = false;
}

export function advance(core: Core, completion: Completion): void {
  if (completion.kind === 'applied') {
    core.log.appliedTo(completion.index);
    maybeAutoLeave(core);
    resumeTimeoutNow(core);
    return;
  }
  const { persist, log } = core;
  const { number } = completion;
  assert(number <= persist.lastIssued, 'cannot complete a Ready that was not issued');
  assert(number > persist.lastCompleted, 'each Ready must complete once, in order');
  persist.lastCompleted = number;
  while (persist.pendingTerms.length > 0 && persist.pendingTerms[0]!.lastIssued <= number) {
    persist.durableTerm = persist.pendingTerms.shift()!.term;
  }
  log.stableTo(number);
  if (core.role.name !== 'leader') return;
  const selfProgress = core.role.progress.get(core.self);
  if (selfProgress === undefined || log.durable <= selfProgress.match) return;
  selfProgress.match = log.durable;
  maybeCommit(core, core.role);
}

/**
 * Membership changes (§4). Only one may be pending, and only after the leader's no-op is applied
 * (the 2015 fix to single-server changes). As in etcd, a change takes effect when it is applied,
 * not when it is appended.
 */
import { assert } from '../common/assert.js';
import type { LogIndex, ReplicaId } from '../shard/ids.js';
import { maybeCommit } from './commit.js';
import { isJoint, nextConfState } from './confchange.js';
import { send } from './outbox.js';
import { jointVote } from './quorum.js';
import { onRoundAck } from './read-index.js';
import { appendEntry } from './replication.js';
import { stepDown } from './role.js';
import { allMembers, type Core, isVoter, type Leader } from './state.js';
import { newProgress } from './tracker.js';
import { abortTransfer, bestSuccessor } from './transfer.js';
import type { ConfChange, ConfState, ProposalRejection, ProposalResult } from './types.js';

export function proposeConfChange(
  core: Core,
  leader: Leader,
  change: ConfChange,
  size: number,
): ProposalResult {
  const reason = checkConfChange(core, leader, change);
  if (reason !== null) return { ok: false, reason };
  return { ok: true, index: appendChange(core, leader, change, size), term: core.term };
}

const isConfChangePending = ({ log }: Core, leader: Leader): boolean =>
  leader.pendingConfIndex > log.applied || leader.noopIndex > log.applied;

function checkConfChange(core: Core, leader: Leader, change: ConfChange): ProposalRejection | null {
  if (leader.transfer !== null || leader.removal !== null) return 'transferring';
  if (isConfChangePending(core, leader)) return 'config-pending';
  if (!nextConfState(core.members, change).ok) return 'config-invalid';
  if (change.kind === 'change') {
    for (const { op, replica } of change.steps) {
      if (op === 'add-voter' && !isCaughtUp(core, leader, replica)) return 'not-caught-up';
    }
  }
  return null;
}

/** A learner must catch up before promotion. Voters that are added directly are not checked. */
function isCaughtUp(core: Core, leader: Leader, replica: ReplicaId): boolean {
  if (!core.members.learners.includes(replica)) return true;
  const progress = leader.progress.get(replica);
  if (progress === undefined || progress.state.kind === 'snapshot') return false;
  const { log, config } = core;
  if (log.retainedBytes(progress.match, log.committed) > 2 * config.maxInflightBytes) return false;
  return log.last - progress.match <= config.promoteLag;
}

function appendChange(core: Core, leader: Leader, change: ConfChange, size: number): LogIndex {
  const next = nextConfState(core.members, change);
  if (next.ok && !isVoter(next.members, core.self)) leader.leaseRevoked = true;
  leader.pendingConfIndex = appendEntry(core, leader, 'config', size);
  return leader.pendingConfIndex;
}

/**
 * Once an auto-leave joint configuration is applied, appends the empty config entry that leaves it.
 */
export function maybeAutoLeave(core: Core): void {
  const { role, members } = core;
  if (role.name !== 'leader' || !isJoint(members) || !members.autoLeave) return;
  if (role.transfer !== null || isConfChangePending(core, role)) return;
  appendChange(core, role, { kind: 'leave' }, 0);
}

/**
 * Applies a committed config entry. An invalid change is a no-op, deterministically on every
 * replica.
 */
export function applyConfChange(core: Core, change: ConfChange, index: LogIndex): ConfState {
  const changed = nextConfState(core.members, change);
  if (!changed.ok) return core.members;
  switchToConfig(core, changed.members, index);
  return core.members;
}

export function restoreConfState(core: Core, members: ConfState, index: LogIndex): void {
  assert(index >= core.membersIndex, 'configuration index must not decrease');
  switchToConfig(core, members, index);
}

/** Makes `members` the configuration as of `index`. */
export function switchToConfig(core: Core, members: ConfState, index: LogIndex): void {
  core.membersIndex = index;
  // Trace before switching, so that this event precedes any commit the new quorum allows.
  core.trace({ kind: 'config', members, index });
  core.members = members;
  if (core.role.name === 'leader') syncProgressWithConfig(core, core.role);
}

function syncProgressWithConfig(core: Core, leader: Leader): void {
  const { members, log } = core;
  const all = new Set(allMembers(members));
  for (const replica of leader.progress.keys()) {
    if (!all.has(replica)) leader.progress.delete(replica);
  }
  for (const replica of all) {
    if (leader.progress.has(replica)) continue;
    // Start as active; otherwise check-quorum could depose the leader before new members can
    // respond.
    leader.progress.set(replica, { ...newProgress(replica, log.last), recentActive: true });
  }
  leader.shouldSendAppends = true;
  const { transfer } = leader;
  if (transfer !== null && !members.voters.includes(transfer.to)) {
    abortTransfer(core, leader, 'the target is no longer a voter');
  }
  if (!isVoter(members, core.self)) beginLeaderRemoval(core, leader);
  // The quorum may have shrunk, which can commit entries and confirm reads.
  maybeCommit(core, leader);
  onRoundAck(core, leader);
}

/**
 * Starts the handoff of a leader that is no longer a voter (§4.2.2). Stepping down immediately
 * could leave the group without a leader forever:
 *
 * 1. Leader 1 commits the entry that leaves {1 2 3} & {3 4 5}. Replicas 1 and 2 apply it.
 * 2. Replicas 3, 4 and 5 have the entry but do not know it is committed, so they still need a
 *   majority of {1 2 3}.
 * 3. Replicas 1 and 2 reject the vote because their logs are longer, or have already shut down.
 *
 * So the leader stays, rejecting proposals, until a majority of the new voters acknowledges a
 * heartbeat with that commit index. Then it sends timeout-now to the most up-to-date voter.
 */
function beginLeaderRemoval(core: Core, leader: Leader): void {
  if (leader.removal !== null) return;
  leader.removal = { index: core.membersIndex, elapsed: 0 };
  abortTransfer(core, leader, 'the leader was removed');
  leader.shouldSendHeartbeat = true;
}

/**
 * Steps down a removed leader once its handoff is ready or has timed out. Runs after each message
 * and tick.
 */
export function maybeFinishLeaderRemoval(core: Core): void {
  const { role, members, log } = core;
  if (role.name !== 'leader' || role.removal === null) return;
  const ackedRemoval = (replica: ReplicaId): boolean => {
    const progress = role.progress.get(replica);
    return (
      progress != null && progress.removalRound !== null && progress.round >= progress.removalRound
    );
  };
  const timedOut = role.removal.elapsed >= core.config.electionTicks;
  if (!timedOut && jointVote(members, ackedRemoval) !== 'won') return;
  const successor = bestSuccessor(core, role);
  const caughtUp = successor !== null && role.progress.get(successor)?.match === log.last;
  if (!timedOut && !caughtUp) return;
  if (successor !== null) {
    send(core, { kind: 'timeout-now', from: core.self, to: successor, term: core.term });
  }
  stepDown(core, 'no longer a voter');
}

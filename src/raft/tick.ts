/**
 * Logical time. On a leader, ticks drive heartbeats, check-quorum, the transfer timeout and
 * quiescence. On other replicas they drive the election timer.
 */
import type { Tick } from '../shard/ids.js';
import { tickElection } from './election.js';
import { maybeAutoLeave, maybeFinishLeaderRemoval } from './membership.js';
import { maybeQuiesce, wake } from './quiesce.js';
import { jointVote } from './quorum.js';
import { tickForwarded } from './read-index.js';
import { tickPersist } from './ready.js';
import { becomeFollower, stepDown } from './role.js';
import type { Core, Leader } from './state.js';
import { abortTransfer, bestSuccessor, startTransfer } from './transfer.js';

export function tick(core: Core, isMissed: boolean): void {
  core.now = (core.now + 1) as Tick;
  tickPersist(core);
  if (core.quiesced || isMissed) return;
  const { role } = core;
  if (role.name === 'leader') {
    tickLeader(core, role);
    return;
  }
  if (role.name === 'follower') tickForwarded(core, role);
  tickElection(core);
}

function tickLeader(core: Core, leader: Leader): void {
  const { heartbeatTicks, electionTicks, checkQuorum } = core.config;
  if (++leader.heartbeatElapsed >= heartbeatTicks) {
    leader.heartbeatElapsed = 0;
    if (leader.progress.size > 1) leader.shouldSendHeartbeat = true;
  }
  if (++leader.quorumElapsed >= electionTicks) {
    leader.quorumElapsed = 0;
    if (checkQuorum && !isQuorumActive(core, leader)) {
      stepDown(core, 'quorum is not active');
      return;
    }
    for (const progress of leader.progress.values()) {
      progress.wasActive = progress.recentActive;
      progress.recentActive = progress.replica === core.self;
    }
  }
  if (leader.transfer !== null && ++leader.transfer.elapsed >= electionTicks) {
    abortTransfer(core, leader, 'timed out');
    if (!core.mayLead) {
      stepDown(core, 'leadership is disabled and the transfer timed out');
      return;
    }
  }
  if (!core.mayLead && leader.transfer === null && leader.removal === null) {
    // The transfer was canceled or its target was removed, so pick another target.
    transferOrStepDown(core);
    return;
  }
  if (leader.removal !== null) {
    leader.removal.elapsed++;
    maybeFinishLeaderRemoval(core);
    return;
  }
  maybeAutoLeave(core);
  maybeQuiesce(core, leader);
}

/** Check-quorum (§6.2): a partitioned leader steps down so that its clients can retry elsewhere. */
function isQuorumActive(core: Core, leader: Leader): boolean {
  const active = jointVote(core.members, (replica) => {
    return replica === core.self || leader.progress.get(replica)?.recentActive === true;
  });
  return active === 'won';
}

/**
 * Gives up leadership or candidacy after leadership is disabled, preferring a graceful transfer.
 */
export function transferOrStepDown(core: Core): void {
  const { role } = core;
  if (role.name === 'candidate' || role.name === 'pre-candidate') {
    becomeFollower(core, core.term, null);
  }
  if (role.name !== 'leader') return;
  // The transfer timeout does not run while quiesced.
  wake(core);
  const successor = bestSuccessor(core, role);
  if (successor === null) stepDown(core, 'leadership is disabled and there is no transfer target');
  else startTransfer(core, role, successor);
}

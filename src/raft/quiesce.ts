/**
 * Quiescence, as in CockroachDB: an idle group stops heartbeats and election timers. The leader
 * announces its last index and followers with the same log quiesce too. Any message other than a
 * late reply wakes a replica. The application must call `wake` if the leader's node fails.
 */

import { commitTo } from './commit.js';
import { isJoint } from './confchange.js';
import { recordLeaderContact } from './follower.js';
import { send } from './outbox.js';
import type { Core, Leader } from './state.js';
import type { Message, MessageOf } from './types.js';

export function maybeQuiesce(core: Core, leader: Leader): void {
  const { quiesceTicks } = core.config;
  if (quiesceTicks === 0) return;
  if (!isIdle(core, leader)) {
    leader.idleElapsed = 0;
    return;
  }
  if (++leader.idleElapsed < quiesceTicks || !allFollowersActive(core, leader)) return;
  const { self: from, term, log } = core;
  for (const to of leader.progress.keys()) {
    if (to !== from) send(core, { kind: 'quiesce', from, to, term, commit: log.committed });
  }
  leader.shouldSendHeartbeat = false;
  setQuiesced(core, true);
}

function isIdle(core: Core, leader: Leader): boolean {
  const { log } = core;
  if (log.applied < log.last || leader.noopIndex > log.applied || !core.mayLead) return false;
  if (leader.transfer !== null || leader.removal !== null || isJoint(core.members)) return false;
  if (leader.queuedReads.length > 0 || leader.rounds.length > 0) return false;
  for (const { replica, state, match, sentCommit } of leader.progress.values()) {
    if (replica === core.self) continue;
    if (state.kind !== 'replicate') return false;
    if (match < log.last || sentCommit < log.committed) return false;
  }
  return true;
}

/**
 * A group does not quiesce while a member is unresponsive. This is separate from `isIdle` because
 * each quorum check clears the activity flags, which must not reset the idle timer.
 */
function allFollowersActive({ self }: Core, leader: Leader): boolean {
  for (const { replica, recentActive } of leader.progress.values()) {
    if (replica !== self && !recentActive) return false;
  }
  return true;
}

export function onQuiesce(core: Core, message: MessageOf<'quiesce'>): void {
  const follower = recordLeaderContact(core, message.from);
  const { log } = core;
  // The leader quiesces only after every member has acknowledged its whole log, so equal last
  // indexes imply equal logs.
  if (log.last !== message.commit) return;
  if (message.commit > follower.matched) follower.matched = message.commit;
  commitTo(core, message.commit);
  if (follower.queuedReads.length > 0 || follower.forwarded.size > 0) return;
  setQuiesced(core, true);
}

/** Whether the message wakes a quiesced replica. Late replies do not. */
export function shouldWake(message: Message): boolean {
  switch (message.kind) {
    case 'heartbeat-reply':
    case 'vote-reply':
    case 'pre-vote-reply':
    case 'read-index-reply':
    case 'quiesce':
      return false;
    case 'append-reply':
      return !message.result.ok;
    default:
      return true;
  }
}

export function wake(core: Core): void {
  if (!core.quiesced) return;
  setQuiesced(core, false);
  const { role } = core;
  if (role.name === 'leader') {
    role.shouldSendHeartbeat = true;
    role.heartbeatElapsed = 0;
    role.quorumElapsed = 0;
    role.idleElapsed = 0;
    for (const progress of role.progress.values()) progress.recentActive = true;
    return;
  }
  // Time spent quiesced does not count toward the election timeout.
  core.electionElapsed = 0;
  core.lastLeaderContact = core.now;
}

function setQuiesced(core: Core, quiesced: boolean): void {
  core.quiesced = quiesced;
  core.trace({ kind: 'quiesce', quiesced, role: core.role.name });
}

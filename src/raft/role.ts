/**
 * Role transitions. Each one fails pending reads and picks a new randomized election timeout
 * (§3.4).
 */
import { assert } from '../common/assert.js';
import type { LogIndex, ReplicaId, Term } from '../shard/ids.js';
import { failPendingReads } from './read-index.js';
import { appendEntry } from './replication.js';
import { allMembers, type Core, type Leader, type Role } from './state.js';
import { newProgress, type Progress } from './tracker.js';

export function resetElectionTimeout(core: Core): void {
  core.electionElapsed = 0;
  core.electionTimeout = core.config.electionTicks + core.random.below(core.config.electionTicks);
}

function transitionTo(core: Core, role: Role): void {
  failPendingReads(core, core.role);
  core.role = role;
  core.earlyPreVote = null;
  core.quiesced = false;
  resetElectionTimeout(core);
  core.trace({ kind: 'role', role: role.name, term: core.term, at: core.now });
}

export function newFollower(leader: ReplicaId | null): Role {
  const zero = 0 as LogIndex;
  return {
    name: 'follower',
    leader,
    matched: zero,
    readIndex: zero,
    acked: zero,
    round: 0,
    queuedReads: [],
    forwarded: new Map(),
    resendElapsed: 0,
  };
}

export function becomeFollower(core: Core, term: Term, leader: ReplicaId | null): void {
  assert(term >= core.term, 'term must not decrease');
  if (term > core.term) {
    core.term = term;
    core.vote = null;
  }
  core.leaderConnected = true;
  transitionTo(core, newFollower(leader));
}

export function stepDown(core: Core, reason: string): void {
  core.trace({ kind: 'step-down', reason });
  becomeFollower(core, core.term, null);
}

/** A pre-vote changes neither the term nor the vote (§9.6). */
export function becomePreCandidate(core: Core): void {
  assert(core.role.name !== 'leader', 'invalid transition: a leader cannot campaign');
  transitionTo(core, { name: 'pre-candidate', votes: new Map([[core.self, true]]) });
}

export function becomeCandidate(core: Core): void {
  assert(core.role.name !== 'leader', 'invalid transition: a leader cannot campaign');
  core.term = (core.term + 1) as Term;
  core.vote = core.self;
  transitionTo(core, { name: 'candidate', votes: new Map([[core.self, true]]) });
}

/** Appends a no-op, whose commit also commits the entries of earlier terms (§3.6.2, §6.4). */
export function becomeLeader(core: Core): void {
  assert(core.role.name === 'candidate', 'invalid transition: only a candidate can become leader');
  const { log } = core;
  const progress = new Map<ReplicaId, Progress>();
  for (const replica of allMembers(core.members)) {
    const recentActive = replica === core.self;
    progress.set(replica, { ...newProgress(replica, log.last), recentActive });
  }
  const selfProgress = progress.get(core.self);
  assert(selfProgress !== undefined, 'the leader must be in the configuration');
  selfProgress.match = log.durable;
  const noopIndex = (log.last + 1) as LogIndex;
  const leader: Leader = {
    name: 'leader',
    progress,
    noopIndex,
    // The log may contain an unapplied change, so block new ones until all of it is applied.
    pendingConfIndex: log.last,
    heartbeatElapsed: 0,
    shouldSendHeartbeat: false,
    quorumElapsed: 0,
    shouldSendAppends: true,
    queuedReads: [],
    round: 0,
    rounds: [],
    leaseRound: 0,
    transfer: null,
    removal: null,
    idleElapsed: 0,
    leaseRevoked: false,
  };
  transitionTo(core, leader);
  appendEntry(core, leader, 'noop', 0);
}

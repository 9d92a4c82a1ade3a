/**
 * Role transitions. Each one fails pending reads and picks a new randomized election timeout
 * (§3.4).
 */
import { assert } from '../common/assert.js';
import type { LogIndex, ReplicaId, Term } from '../common/ids.js';
import { newProgress, type Progress } from './progress/progress.js';
import { loseReads } from './read-index.js';
import { appendOwn } from './replication.js';
import { type Core, everybody, type Leader, type Role } from './state.js';

export function drawElectionTimeout(core: Core): void {
  core.electionElapsed = 0;
  core.electionTimeout = core.config.electionTicks + core.random.below(core.config.electionTicks);
}

function enter(core: Core, role: Role): void {
  loseReads(core, core.role);
  core.role = role;
  core.hint = null;
  core.resting = false;
  drawElectionTimeout(core);
  core.trace({ kind: 'role', role: role.name, term: core.term, at: core.now });
}

export function newFollower(leader: ReplicaId | null): Role {
  const none = 0 as LogIndex;
  return {
    name: 'follower',
    leader,
    matched: none,
    answered: none,
    round: 0,
    gathered: [],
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
  enter(core, newFollower(leader));
}

/** A pre-vote changes neither the term nor the vote (§9.6). */
export function becomePreCandidate(core: Core): void {
  assert(core.role.name !== 'leader', 'invalid transition: a leader cannot campaign');
  enter(core, { name: 'pre-candidate', votes: new Map([[core.self, true]]) });
}

export function becomeCandidate(core: Core): void {
  assert(core.role.name !== 'leader', 'invalid transition: a leader cannot campaign');
  core.term = (core.term + 1) as Term;
  core.vote = core.self;
  enter(core, { name: 'candidate', votes: new Map([[core.self, true]]) });
}

/** Appends a no-op, whose commit also commits the entries of earlier terms (§3.6.2, §6.4). */
export function becomeLeader(core: Core): void {
  assert(core.role.name === 'candidate', 'invalid transition: only a candidate can become leader');
  const { log } = core;
  const progress = new Map<ReplicaId, Progress>();
  for (const replica of everybody(core.members)) {
    progress.set(replica, { ...newProgress(replica, log.last), active: replica === core.self });
  }
  const own = progress.get(core.self);
  assert(own !== undefined, 'the leader must be in the configuration');
  own.match = log.durable;
  const opened = (log.last + 1) as LogIndex;
  const leader: Leader = {
    name: 'leader',
    progress,
    opened,
    // The log may contain an unapplied change, so block new ones until all of it is applied.
    pendingConfig: log.last,
    heartbeatElapsed: 0,
    heartbeatDue: false,
    quorumElapsed: 0,
    sendDue: true,
    gathered: [],
    round: 0,
    rounds: [],
    transfer: null,
    leaving: null,
    idleElapsed: 0,
    lease: { sent: [], from: null, given: false },
  };
  enter(core, leader);
  appendOwn(core, leader, 'noop', 0);
}

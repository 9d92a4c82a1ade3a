/** The mutable state of one Raft replica. Role-specific state is a discriminated union. */

import type { Prng } from '../common/prng.js';
import type { LogIndex, ReplicaId, Term, Tick } from '../shard/ids.js';
import type { RaftLog } from './log.js';
import type { Progress } from './tracker.js';
import type {
  ConfState,
  HardState,
  Message,
  RaftConfig,
  ReadState,
  RoleName,
  SoftState,
  Trace,
} from './types.js';

export interface Follower {
  readonly name: 'follower';
  readonly leader: ReplicaId | null;
  /** Highest index known to match the current leader's log. */
  matched: LogIndex;
  /**
   * Highest read index from this leader, which is committed. The reply can overtake the entries, and
   * the read would then wait for the next heartbeat to learn of their commit.
   */
  readIndex: LogIndex;
  /** Highest index acknowledged to this leader. Used to skip redundant replies. */
  acked: LogIndex;
  /** Latest heartbeat round acknowledged to this leader. */
  round: number;
  /** Counts the ticks in which this leader contradicted a committed entry. `at` is the latest. */
  conflict?: { readonly ticks: number; readonly at: Tick };
  /** Contexts of reads not yet forwarded to the leader. */
  queuedReads: number[];
  /** Batches of read contexts that await the leader's reply, by the context of their request. */
  readonly forwarded: Map<number, readonly number[]>;
  resendElapsed: number;
}

export interface PreCandidate {
  readonly name: 'pre-candidate';
  /** The replies so far: true if granted. */
  readonly votes: Map<ReplicaId, boolean>;
}

export interface Candidate {
  readonly name: 'candidate';
  /** The replies so far: true if granted. */
  readonly votes: Map<ReplicaId, boolean>;
}

/** A ReadIndex request, made on the leader itself or forwarded by a follower. */
export type ReadIndexRequest =
  | { readonly kind: 'local'; readonly context: number; readonly isForLease: boolean }
  | { readonly kind: 'forwarded'; readonly from: ReplicaId; readonly context: number };

/** Reads confirmed by the same heartbeat round. */
export interface ReadRound {
  readonly round: number;
  readonly index: LogIndex;
  readonly requests: readonly ReadIndexRequest[];
}

export interface Transfer {
  readonly to: ReplicaId;
  elapsed: number;
  timeoutNowSent: boolean;
}

export interface Leader {
  readonly name: 'leader';
  readonly progress: Map<ReplicaId, Progress>;
  /** Index of the no-op appended at the start of this term. */
  readonly noopIndex: LogIndex;
  /** No configuration change may be proposed until this index is applied. */
  pendingConfIndex: LogIndex;
  heartbeatElapsed: number;
  shouldSendHeartbeat: boolean;
  quorumElapsed: number;
  /** The next Ready should check every follower for appends to send. */
  shouldSendAppends: boolean;
  /** Reads waiting for the next round, or for the no-op to commit. */
  queuedReads: ReadIndexRequest[];
  /** Latest heartbeat round started in this term, or 0. */
  round: number;
  /** The unconfirmed rounds, oldest first. */
  readonly rounds: ReadRound[];
  /** Latest round of this term from which the application takes a lease, or 0. */
  leaseRound: number;
  transfer: Transfer | null;
  /** Set once the entry at `index`, which removes this leader from the voters, is applied. */
  removal: { readonly index: LogIndex; elapsed: number } | null;
  idleElapsed: number;
  /** A successor may be told to campaign, which disables the lease for the rest of the term. */
  leaseRevoked: boolean;
}

export type Role = Follower | PreCandidate | Candidate | Leader;
export type RoleOf<R extends RoleName> = Extract<Role, { name: R }>;

export interface Core {
  readonly config: RaftConfig;
  readonly self: ReplicaId;
  readonly random: Prng;
  readonly trace: Trace;
  readonly log: RaftLog;
  term: Term;
  vote: ReplicaId | null;
  role: Role;
  members: ConfState;
  /** Log index as of which `members` is known to be current. */
  membersIndex: LogIndex;
  now: Tick;
  electionElapsed: number;
  electionTimeout: number;
  /** Tick of the last message from any leader, or null if there was none. */
  lastLeaderContact: Tick | null;
  leaderConnected: boolean;
  /** The pre-vote scheduled after losing the connection to the leader. */
  earlyPreVote: { delayTicks: number; attemptsLeft: number } | null;
  /** The term of a timeout-now that waits for a configuration change to be applied. */
  deferredTimeoutNow: Term | null;
  mayLead: boolean;
  leaseAllowed: boolean;
  /** See `Raft.setCatchUpWindow`. */
  catchUpWindowBytes: number;
  /** See `Raft.setAvoidedSuccessors`. */
  avoidedSuccessors: readonly ReplicaId[];
  quiesced: boolean;
  /**
   * Generates contexts for forwarded reads. Starts at a random value, so that a late reply to a
   * request from before a restart cannot match a new read.
   */
  readCounter: number;
  readonly out: Outbox;
  readonly persist: ReadyTracker;
}

export interface Outbox {
  immediate: Message[];
  afterPersist: Message[];
  reads: ReadState[];
}

/** Tracks issued Readys and their completion. */
export interface ReadyTracker {
  lastIssued: number;
  /** The hard state most recently returned in a Ready. */
  prevHardState: HardState;
  durableTerm: Term;
  /** Term changes in Readys that are not durable yet. */
  readonly pendingTerms: { readonly lastIssued: number; readonly term: Term }[];
  lastCompleted: number;
  /** The next Ready must write the commit index even if it has no entries. */
  mustPersistCommit: boolean;
  /** Whether a Ready has carried entries since the last tick. */
  wroteSinceTick: boolean;
  prevSoftState: SoftState;
}

export function currentLeader(core: Core): ReplicaId | null {
  const { role } = core;
  if (role.name === 'leader') return core.self;
  return role.name === 'follower' ? role.leader : null;
}

export function isVoter(members: ConfState, replica: ReplicaId): boolean {
  return members.voters.includes(replica) || members.outgoing.includes(replica);
}

/** The union of incoming and outgoing voters. */
export function allVoters(members: ConfState): ReplicaId[] {
  return [...new Set([...members.voters, ...members.outgoing])];
}

/** All voters and learners, without duplicates. */
export function allMembers(members: ConfState): ReplicaId[] {
  return [...new Set([...allVoters(members), ...members.learners, ...members.learnersNext])];
}

export function isSoleVoter(core: Core): boolean {
  const voters = allVoters(core.members);
  return voters.length === 1 && voters[0] === core.self;
}

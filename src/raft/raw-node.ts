/**
 * Implements the public `Raft` interface, the equivalent of etcd's `RawNode`. The core does no I/O:
 * ticks, randomness, messages and completions are inputs, and `ready()` is the output.
 */
import { assert } from '../common/assert.js';
import type { Prng } from '../common/prng.js';
import type { LogIndex, ReplicaId, Tick } from '../shard/ids.js';
import { commitTo } from './commit.js';
import { checkConfInvariants } from './confchange.js';
import { maybeCampaign, onConnectionLost } from './election.js';
import { checkSnapshot } from './follower.js';
import { leaseIndex } from './lease.js';
import { RaftLog } from './log.js';
import { adoptLog, offerLog } from './log-handover.js';
import { applyConfChange, proposeConfChange, restoreConfState } from './membership.js';
import { wake } from './quiesce.js';
import { readIndex } from './read-index.js';
import { advance, hasReady, takeReady } from './ready.js';
import { appendEntry, onUnreachable } from './replication.js';
import { newFollower, resetElectionTimeout } from './role.js';
import { type Core, currentLeader, isVoter, type Leader } from './state.js';
import { step } from './step.js';
import { tick, transferOrStepDown } from './tick.js';
import { becomeProbe, type Progress } from './tracker.js';
import { startTransfer } from './transfer.js';
import type {
  InitialState,
  ProgressStatus,
  ProposalRejection,
  ProposalResult,
  Raft,
  RaftConfig,
  RaftStatus,
  Trace,
} from './types.js';

const rejected = (reason: ProposalRejection): ProposalResult => ({ ok: false, reason });

/**
 * Creates a Raft replica from its persisted state. It starts as a follower.
 *
 * @param config - Replica ID, timeouts and flow-control limits.
 * @param initial - State recovered from storage, or the bootstrap state of a new group.
 * @param random - Randomizes election timeouts and ReadIndex contexts. Seed it differently on each
 *   start.
 * @param trace - Receives diagnostic events synchronously.
 * @throws If `config` is invalid or `initial` is inconsistent.
 */
export function createRaft(
  config: RaftConfig,
  initial: InitialState,
  random: Prng,
  trace: Trace = () => {},
): Raft {
  const core = createCore(config, initial, random, trace);
  const { log } = core;
  /** Checks the log invariants after an operation and passes its result through. */
  const checked = <T>(result: T): T => {
    log.checkInvariants();
    return result;
  };
  return {
    tick: (isMissed = false) => checked(tick(core, isMissed)),
    step: (message) => checked(step(core, message)),
    checkSnapshot: (last) => checkSnapshot(core, last),
    propose: (sizes) => checked(propose(core, sizes)),
    proposeConfChange(change, size) {
      assert(size > 0, 'size must be positive: an empty config entry is reserved for auto-leave');
      wake(core);
      if (core.role.name !== 'leader') return rejected('not-leader');
      return checked(proposeConfChange(core, core.role, change, size));
    },
    readIndex(context, isForLease = true) {
      wake(core);
      checked(readIndex(core, context, isForLease));
    },
    leaseIndex: () => leaseIndex(core),
    transferLeader(to) {
      wake(core);
      if (core.role.name !== 'leader') return rejected('not-leader');
      return checked(startTransfer(core, core.role, to));
    },
    campaign() {
      wake(core);
      if (core.role.name !== 'leader') maybeCampaign(core, { early: false, forced: false });
      checked(undefined);
    },
    connectionLost() {
      wake(core);
      onConnectionLost(core);
    },
    setCatchUpWindow(bytes) {
      core.catchUpWindowBytes = bytes;
    },
    setAvoidedSuccessors(replicas) {
      core.avoidedSuccessors = replicas;
    },
    setLeaseAllowed(allowed) {
      core.leaseAllowed = allowed;
    },
    setLeaderConnected(up) {
      core.leaderConnected = up;
      if (up) core.earlyPreVote = null;
    },
    setMayLead(allowed) {
      core.mayLead = allowed;
      if (!allowed) checked(transferOrStepDown(core));
    },
    wake: () => wake(core),
    reportUnreachable: (replica) => withProgress(core, replica, onUnreachable),
    reportSnapshot: (replica, outcome) =>
      withProgress(core, replica, (leader, progress) => {
        if (progress.state.kind !== 'snapshot') return;
        becomeProbe(progress, outcome);
        leader.shouldSendAppends = true;
      }),
    pauseAppends: (replica) =>
      withProgress(core, replica, (_, progress) => {
        progress.paused = true;
      }),
    resumeAppends: (replica) =>
      withProgress(core, replica, (leader, progress) => {
        progress.paused = false;
        leader.shouldSendAppends = true;
      }),
    applyConfChange: (change, index) => checked(applyConfChange(core, change, index)),
    learnCommit({ index, term }) {
      if (log.termAt(index) === term) checked(commitTo(core, index));
    },
    offerLog: (after) => offerLog(core, after),
    adoptLog: (offer) => checked(adoptLog(core, offer)),
    restoreConfState: (members, index) => checked(restoreConfState(core, members, index)),
    compact: (index) => checked(log.compact(index)),
    logBytes: (after, to) => log.retainedBytes(after, to),
    hasReady: () => hasReady(core),
    ready: () => checked(takeReady(core)),
    advance: (completion) => checked(advance(core, completion)),
    status: () => getStatus(core),
  };
}

function validateConfig(config: RaftConfig): void {
  const { heartbeatTicks, electionTicks, quiesceTicks } = config;
  assert(heartbeatTicks >= 1, 'heartbeatTicks must be at least 1');
  assert(electionTicks > heartbeatTicks, 'electionTicks must be greater than heartbeatTicks');
  assert(config.maxAppendBytes > 0, 'maxAppendBytes must be positive');
  assert(
    config.maxInflightMessages >= 1 && config.maxInflightBytes >= 1,
    'maxInflightMessages and maxInflightBytes must be at least 1',
  );
  assert(config.maxUncommittedBytes >= 1, 'maxUncommittedBytes must be at least 1');
  assert(
    quiesceTicks === 0 || quiesceTicks > heartbeatTicks,
    'quiesceTicks must be 0 or greater than heartbeatTicks',
  );
  assert(config.promoteLag >= 0, 'promoteLag must not be negative');
}

function createCore(config: RaftConfig, initial: InitialState, random: Prng, trace: Trace): Core {
  validateConfig(config);
  if (initial.members.voters.length > 0) checkConfInvariants(initial.members);
  const { hardState } = initial;
  const log = new RaftLog(initial);
  // A shard split can initialize the log with a term above the persisted one. Adopt that term.
  const logTermIsNewer = hardState.term < log.lastTerm;
  const core: Core = {
    config,
    self: config.self,
    random,
    trace,
    log,
    term: logTermIsNewer ? log.lastTerm : hardState.term,
    vote: logTermIsNewer ? null : hardState.vote,
    role: newFollower(null),
    members: initial.members,
    membersIndex: log.applied,
    now: 0 as Tick,
    electionElapsed: 0,
    electionTimeout: 0,
    lastLeaderContact: null,
    leaderConnected: true,
    earlyPreVote: null,
    deferredTimeoutNow: null,
    mayLead: true,
    leaseAllowed: true,
    catchUpWindowBytes: Infinity,
    avoidedSuccessors: [],
    quiesced: false,
    readCounter: random.below(2 ** 31) * 2 ** 20,
    out: { immediate: [], afterPersist: [], reads: [] },
    persist: {
      lastIssued: 0,
      prevHardState: hardState,
      durableTerm: hardState.term,
      pendingTerms: [],
      lastCompleted: 0,
      mustPersistCommit: false,
      wroteSinceTick: false,
      prevSoftState: { role: 'follower', leader: null, term: hardState.term },
    },
  };
  resetElectionTimeout(core);
  return core;
}

/** Acts on the application's report about one follower. Does nothing unless this replica leads. */
function withProgress(
  core: Core,
  replica: ReplicaId,
  run: (leader: Leader, progress: Progress) => void,
): void {
  if (core.role.name !== 'leader') return;
  const progress = core.role.progress.get(replica);
  if (progress !== undefined) run(core.role, progress);
}

function propose(core: Core, sizes: readonly number[]): ProposalResult {
  wake(core);
  const { role, log, config } = core;
  if (role.name !== 'leader') return rejected('not-leader');
  if (role.transfer !== null || role.removal !== null) return rejected('transferring');
  assert(sizes.length > 0, 'a proposal must contain at least one entry');
  const bytes = sizes.reduce((sum, size) => sum + size, 0);
  // With nothing uncommitted, accept any size; otherwise an oversized entry could never be
  // proposed.
  const uncommittedBytes = log.uncommittedBytes;
  if (uncommittedBytes > 0 && bytes > 0 && uncommittedBytes + bytes > config.maxUncommittedBytes) {
    return rejected('overloaded');
  }
  const index = (log.last + 1) as LogIndex;
  for (const size of sizes) appendEntry(core, role, 'normal', size);
  return { ok: true, index, term: core.term };
}

/** Builds a point-in-time copy of a replica's state. */
function getStatus(core: Core): RaftStatus {
  const { role, log, members } = core;
  return {
    role: role.name,
    term: core.term,
    leader: currentLeader(core),
    commit: log.committed,
    applied: log.applied,
    lastIndex: log.last,
    lastCompacted: log.lastCompacted,
    members,
    quiesced: core.quiesced,
    transferTo: role.name === 'leader' ? (role.transfer?.to ?? null) : null,
    progress: role.name === 'leader' ? getProgress(core, role) : [],
  };
}

function getProgress({ members, self }: Core, leader: Leader): ProgressStatus[] {
  return [...leader.progress.values()].map(({ replica, state, match, recentActive }) => ({
    replica,
    role: isVoter(members, replica) ? 'voter' : 'learner',
    state: replica === self ? 'replicate' : state.kind,
    match,
    active: recentActive || replica === self,
  }));
}

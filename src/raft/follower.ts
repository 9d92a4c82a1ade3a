/** Follower-side handling of appends (§3.5), heartbeats and snapshots (§5). */
import { assert } from '../common/assert.js';
import type { LogIndex, ReplicaId } from '../shard/ids.js';
import { commitTo } from './commit.js';
import { CommitConflictError, LogRollbackError } from './errors.js';
import { switchToConfig } from './membership.js';
import { send } from './outbox.js';
import { becomeFollower } from './role.js';
import type { Core, Follower } from './state.js';
import type { EntryId, EntryMeta, MessageOf } from './types.js';

/** How long an unproven conflict is tolerated. CheckQuorum stops a deposed leader in 2 timeouts. */
const MAX_CONFLICT_ELECTION_TIMEOUTS = 5;

/** Records contact with the current term's leader. A candidate reverts to follower (§3.4). */
export function recordLeaderContact(core: Core, leader: ReplicaId): Follower {
  assert(core.role.name !== 'leader', 'two leaders in the same term');
  if (core.role.name !== 'follower' || core.role.leader !== leader) {
    becomeFollower(core, core.term, leader);
  }
  assert(core.role.name === 'follower', 'expected to be a follower');
  core.electionElapsed = 0;
  core.lastLeaderContact = core.now;
  core.leaderConnected = true;
  core.earlyPreVote = null;
  return core.role;
}

export function handleAppendEntries(core: Core, message: MessageOf<'append'>): void {
  const follower = recordLeaderContact(core, message.from);
  const { log } = core;
  const { prevIndex, prevTerm, entries, round } = message;
  const last = (prevIndex + entries.length) as LogIndex;
  if (log.contradictsCommitted(prevIndex, prevTerm)) {
    onCommitConflict(core, follower, prevIndex, message.commit);
    rejectAppend(core, message);
    return;
  }
  if (prevIndex < log.committed) {
    const conflict = entries.find(({ index, term, size }) =>
      log.contradictsCommitted(index, term, size),
    );
    if (conflict !== undefined) {
      // Dropped, since the leader would answer a rejection with the same entries at once.
      onCommitConflict(core, follower, conflict.index, message.commit);
      return;
    }
    // etcd acknowledges the commit index here, which would hide a conflict after `last`.
    if (last <= log.committed) {
      acknowledge(core, follower, last, round);
      return;
    }
  } else if (!log.matchTerm(prevIndex, prevTerm) || isUninitialized(core)) {
    rejectAppend(core, message);
    return;
  }
  const first = entries.findIndex(
    ({ index, term }) => index > log.committed && !log.matchTerm(index, term),
  );
  if (first >= 0) appendEntries(core, entries, first);
  if (last > follower.matched) follower.matched = last;
  const leaderCommit = Math.max(message.commit, follower.readIndex);
  const commitAdvanced = commitTo(core, Math.min(leaderCommit, last) as LogIndex);
  // The append only advanced the commit index; a reply would tell the leader nothing new.
  const alreadyAcked = last <= follower.acked && round <= follower.round;
  if (entries.length === 0 && commitAdvanced && alreadyAcked) return;
  acknowledge(core, follower, last, round);
}

/**
 * Throws unless the leader may merely be deposed. That is possible while its entry is uncommitted,
 * since `learnCommit` can report a commit of a term that this replica has not seen (Raft paper, figure 8).
 */
function onCommitConflict(
  core: Core,
  follower: Follower,
  at: LogIndex,
  leaderCommit: LogIndex,
): void {
  const { log, config, now } = core;
  const index = Math.min(at, log.committed) as LogIndex;
  if (index <= leaderCommit) throw new CommitConflictError(index, true);
  if (!config.checkQuorum || follower.conflict?.at === now) return;
  follower.conflict = { ticks: (follower.conflict?.ticks ?? 0) + 1, at: now };
  if (follower.conflict.ticks > MAX_CONFLICT_ELECTION_TIMEOUTS * config.electionTicks)
    throw new CommitConflictError(index, false);
}

/** Throws if a snapshot's last entry, which is always committed, contradicts a local commit. */
export function checkSnapshot({ log }: Core, { index, term }: EntryId): void {
  if (log.contradictsCommitted(index, term))
    throw new CommitConflictError(Math.min(index, log.committed) as LogIndex, true);
}

/**
 * Whether this replica has neither a log nor a configuration. The initial configuration is not in
 * the log, so such a replica rejects even an append at index 0. No other replica does that, which
 * is how the leader knows to send a snapshot.
 */
export const isUninitialized = ({ members, log }: Core): boolean =>
  members.voters.length === 0 && log.last === 0;

/** Appends `entries` from array position `first`, truncating any conflicting suffix. */
export function appendEntries(core: Core, entries: readonly EntryMeta[], first: number): void {
  const { log } = core;
  const { index, term } = entries[first]!;
  assert(index > log.committed, 'append conflicts with a committed entry');
  const oldTerm = log.termAt(index);
  if (oldTerm !== null) core.trace({ kind: 'conflict', index, oldTerm, newTerm: term });
  log.truncateAndAppend(first === 0 ? entries : entries.slice(first));
}

function acknowledge(core: Core, follower: Follower, match: LogIndex, round: number): void {
  if (match > follower.matched) follower.matched = match;
  if (match > follower.acked) follower.acked = match;
  if (round > follower.round) follower.round = round;
  const { self: from, term } = core;
  const to = follower.leader!;
  send(core, { kind: 'append-reply', from, to, term, result: { ok: true, match }, round });
}

/**
 * Rejects an append with a hint of where the logs may match, skipping entries with a term above
 * `prevTerm` (Raft paper, §5.3). The leader repeats the search in its own log with `hintTerm`.
 */
function rejectAppend(core: Core, message: MessageOf<'append'>): void {
  const { log, self: from, term } = core;
  const { prevIndex: rejected, prevTerm, from: to, round } = message;
  const hintIndex = log.findConflictByTerm(rejected, prevTerm);
  const hintTerm = log.termAt(hintIndex)!;
  const result = { ok: false, rejected, hintIndex, hintTerm } as const;
  send(core, { kind: 'append-reply', from, to, term, result, round });
}

export function handleHeartbeat(core: Core, message: MessageOf<'heartbeat'>): void {
  const follower = recordLeaderContact(core, message.from);
  // The leader caps `commit` at the index this replica acknowledged. If the log is shorter, it was
  // lost (for example, a wiped disk reusing a replica ID) and continuing would be unsafe.
  if (message.commit > core.log.last) throw new LogRollbackError();
  if (message.commit > follower.matched) follower.matched = message.commit;
  commitTo(core, message.commit);
  if (message.round > follower.round) follower.round = message.round;
  const { self: from, term } = core;
  const { from: to, round } = message;
  send(core, { kind: 'heartbeat-reply', from, to, term, round });
}

/**
 * Handles a snapshot that the application has fully received. It is normally ignored unless it is
 * ahead of the commit index. A replica with leadership disabled (quarantined or empty) cannot trust
 * its state machine, so it accepts any snapshot ahead of its applied index.
 */
export function handleSnapshot(core: Core, message: MessageOf<'snapshot'>): void {
  const follower = recordLeaderContact(core, message.from);
  const { log } = core;
  const { lastCompacted, members } = message;
  checkSnapshot(core, lastCompacted);
  const shouldRestore =
    lastCompacted.index > log.applied && (lastCompacted.index > log.committed || !core.mayLead);
  const step = shouldRestore ? 'restored' : 'refused';
  core.trace({ kind: 'snapshot', step, replica: core.self, index: lastCompacted.index });
  if (shouldRestore) {
    log.restore({ lastCompacted, members });
    switchToConfig(core, members, lastCompacted.index);
  }
  acknowledge(core, follower, lastCompacted.index, follower.round);
}

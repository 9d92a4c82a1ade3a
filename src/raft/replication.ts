/**
 * Leader-side log replication (§3.5). Messages are generated when a Ready is built, so all
 * proposals, commits and reads since the previous Ready are batched per follower.
 */
import { assert, must } from '../common/assert.js';
import type { LogIndex, Term } from '../shard/ids.js';
import { maybeCommit } from './commit.js';
import { needsPromise } from './lease.js';
import { send } from './outbox.js';
import { beginRound, onRoundAck } from './read-index.js';
import type { Core, Leader } from './state.js';
import {
  becomeProbe,
  becomeSnapshot,
  canSendAppend,
  maybeDecrTo,
  maybeUpdate,
  type Progress,
} from './tracker.js';
import { maybeSendTimeoutNow } from './transfer.js';
import type { EntryKind, EntryMeta, MessageOf } from './types.js';

/** A larger probe is sent empty, because each heartbeat reply repeats it, which floods a slow link. */
const MAX_PROBE_BYTES = 16 * 1024;

/** Appends to the leader's log. The next Ready replicates the entry. */
export function appendEntry(core: Core, leader: Leader, kind: EntryKind, size: number): LogIndex {
  leader.shouldSendAppends = true;
  leader.idleElapsed = 0;
  return core.log.append(core.term, kind, size);
}

/** Queues the heartbeats and appends for the next Ready. */
export function broadcast(core: Core, leader: Leader): void {
  const readsNeedHeartbeat = beginRound(core, leader);
  const isHeartbeatDue = leader.shouldSendHeartbeat;
  const shouldHeartbeat = isHeartbeatDue || readsNeedHeartbeat;
  if (isHeartbeatDue && leader.removal !== null && !readsNeedHeartbeat) leader.round++;
  leader.shouldSendHeartbeat = false;
  const shouldAppend = leader.shouldSendAppends;
  leader.shouldSendAppends = false;
  if (!shouldHeartbeat && !shouldAppend) return;
  for (const progress of leader.progress.values()) {
    if (progress.replica === core.self) continue;
    // A learner cannot confirm a read. If each of n learners read, a broadcast would cost n² messages.
    if (isHeartbeatDue || (readsNeedHeartbeat && !core.members.learners.includes(progress.replica)))
      sendHeartbeat(core, leader, progress);
    if (shouldAppend) sendAppends(core, leader, progress);
  }
}

function sendHeartbeat(core: Core, leader: Leader, progress: Progress): void {
  // Cap at the match index, because a heartbeat can overtake earlier appends.
  const commit = Math.min(progress.match, core.log.committed) as LogIndex;
  const { self: from, term } = core;
  const { round } = leader;
  const noPromise = !needsPromise(core, leader);
  send(core, { kind: 'heartbeat', from, to: progress.replica, term, commit, round, noPromise });
  if (commit > progress.sentCommit) progress.sentCommit = commit;
  if (leader.removal !== null && commit >= leader.removal.index) progress.removalRound ??= round;
}

const isCatchUpWindowFull = (core: Core, { state }: Progress): boolean =>
  state.kind === 'replicate' &&
  state.next <= core.log.committed &&
  state.inflight.bytes >= core.catchUpWindowBytes;

function sendAppends(core: Core, leader: Leader, progress: Progress): void {
  let sent = false;
  while (canSendAppend(progress) && !isCatchUpWindowFull(core, progress)) {
    const { state } = progress;
    assert(state.kind !== 'snapshot', 'cannot send entries while a snapshot is in flight');
    if (state.kind === 'replicate' && state.next > core.log.last) break;
    const withEntries =
      state.kind === 'replicate' ||
      core.log.retainedBytes((state.next - 1) as LogIndex, core.log.last) <= MAX_PROBE_BYTES;
    if (!sendAppend(core, leader, progress, state.next, withEntries)) return;
    sent = true;
    if (state.kind === 'probe') state.probeSent = true;
  }
  if (!sent) maybeSendEmptyAppend(core, leader, progress);
  progress.forceAppend = false;
}

/** Sends an empty append if needed, to propagate the commit index or detect lost messages. */
function maybeSendEmptyAppend(core: Core, leader: Leader, progress: Progress): void {
  const { state } = progress;
  if (progress.paused) return;
  if (state.kind === 'replicate') {
    const shouldSendCommit =
      progress.sentCommit < core.log.committed && core.config.commitBroadcast !== 'heartbeat';
    if (!progress.forceAppend && !shouldSendCommit) return;
    sendAppend(core, leader, progress, state.next, false);
  } else if (state.kind === 'snapshot' && progress.forceAppend) {
    // Check whether the snapshot was installed and only the report was lost. If the log has since
    // been compacted past it, the follower needs a new snapshot.
    if (core.log.termAt(state.pendingSnapshot) === null) {
      becomeProbe(progress);
      return;
    }
    sendAppend(core, leader, progress, (state.pendingSnapshot + 1) as LogIndex, false);
  }
}

/** The entries from `next` on that fit in one message. */
export function sliceForAppend({ log, config }: Core, next: LogIndex): readonly EntryMeta[] {
  const { maxAppendBytes, maxAppendEntries = Infinity } = config;
  const last = Math.min(next - 1 + maxAppendEntries, log.lastIndexWithin(next, maxAppendBytes));
  return log.slice(next, last as LogIndex);
}

/** Sends one append starting at `next`. Returns false if the follower needs a snapshot instead. */
function sendAppend(
  core: Core,
  leader: Leader,
  progress: Progress,
  next: LogIndex,
  withEntries: boolean,
): boolean {
  const { log, config } = core;
  const prevIndex = (next - 1) as LogIndex;
  const prevTerm = log.termAt(prevIndex);
  const uninitialized = progress.state.kind === 'probe' && progress.state.uninitialized;
  if (prevTerm === null || uninitialized) {
    sendSnapshot(core, progress);
    return false;
  }
  const { maxAppendBytes, maxAppendEntries = Infinity } = config;
  const entries = withEntries && next <= log.last ? sliceForAppend(core, next) : [];
  const { self: from, term } = core;
  const { round } = leader;
  const { replica: to } = progress;
  const commit = log.committed;
  const noPromise = !needsPromise(core, leader);
  send(core, {
    kind: 'append',
    from,
    to,
    term,
    prevIndex,
    prevTerm,
    entries,
    commit,
    round,
    noPromise,
  });
  progress.sentCommit = commit;
  const lastSent = entries[entries.length - 1];
  if (lastSent !== undefined && progress.state.kind === 'replicate') {
    progress.state.next = (lastSent.index + 1) as LogIndex;
    const share = entries.length / maxAppendEntries;
    const minBytes = share > 0 ? Math.floor(share * maxAppendBytes) : 0;
    const bytes = Math.max(minBytes, log.retainedBytes(prevIndex, lastSent.index));
    progress.state.inflight.add(lastSent.index, bytes);
  }
  return true;
}

/**
 * Asks the application to send a snapshot. Inactive followers are skipped, because a snapshot to a
 * dead follower would block log compaction.
 */
function sendSnapshot(core: Core, progress: Progress): void {
  if (!progress.recentActive) return;
  const { log } = core;
  const index = Math.max(log.applied, core.membersIndex) as LogIndex;
  // Nothing has been applied yet. Retry when the follower next responds.
  if (index === 0) return;
  const term: Term = must(log.termAt(index), 'term of the applied index');
  becomeSnapshot(progress, index);
  send(core, {
    kind: 'snapshot',
    from: core.self,
    to: progress.replica,
    term: core.term,
    lastCompacted: { index, term },
    members: core.members,
  });
  core.trace({ kind: 'snapshot', step: 'sent', replica: progress.replica, index });
}

export function onAppendReply(
  core: Core,
  leader: Leader,
  message: MessageOf<'append-reply'>,
): void {
  const progress = leader.progress.get(message.from);
  if (progress === undefined) return;
  progress.recentActive = true;
  const { result } = message;
  if (result.ok) {
    assert(result.match <= core.log.last, 'follower acknowledged an index beyond the leader log');
    const wasFull =
      progress.state.kind === 'replicate' &&
      (progress.state.inflight.full || isCatchUpWindowFull(core, progress));
    const probing = progress.state.kind !== 'replicate';
    if (maybeUpdate(progress, result.match, core.config)) maybeCommit(core, leader);
    if (wasFull || probing) leader.shouldSendAppends = true;
    if (leader.removal !== null && progress.removalRound === null)
      leader.shouldSendHeartbeat = true;
    maybeSendTimeoutNow(core, leader, progress);
  } else {
    // Skip all entries with a term above the follower's hint (Raft paper, §5.3).
    const { hintIndex, hintTerm } = result;
    const compacted = hintIndex < core.log.lastCompacted.index;
    const hint = compacted ? hintIndex : core.log.findConflictByTerm(hintIndex, hintTerm);
    if (maybeDecrTo(progress, result.rejected, hint)) leader.shouldSendAppends = true;
  }
  recordRoundAck(core, leader, progress, message.round);
}

export function onHeartbeatReply(
  core: Core,
  leader: Leader,
  message: MessageOf<'heartbeat-reply'>,
): void {
  const progress = leader.progress.get(message.from);
  if (progress === undefined) return;
  progress.recentActive = true;
  const { state } = progress;
  if (state.kind === 'probe') {
    state.probeSent = false;
    leader.shouldSendAppends = true;
  } else if (progress.match < core.log.last && progress.matchAtLastHeartbeat === progress.match) {
    // No progress between two heartbeat replies: an append or its reply may have been lost.
    progress.forceAppend = true;
    leader.shouldSendAppends = true;
  }
  progress.matchAtLastHeartbeat = progress.match;
  recordRoundAck(core, leader, progress, message.round);
}

function recordRoundAck(core: Core, leader: Leader, progress: Progress, round: number): void {
  if (round <= progress.round) return;
  assert(round <= leader.round, 'follower acknowledged a round that has not started');
  progress.round = round;
  onRoundAck(core, leader);
}

/** Falls back to probing, because in-flight appends may have been dropped. */
export function onUnreachable(leader: Leader, progress: Progress): void {
  if (progress.state.kind !== 'replicate') return;
  becomeProbe(progress);
  leader.shouldSendAppends = true;
}

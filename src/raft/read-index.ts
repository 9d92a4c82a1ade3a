/**
 * ReadIndex: linearizable reads that bypass the log (§6.4). The leader records its commit index and
 * confirms its leadership with a heartbeat round; the reader waits for that index to be applied.
 *
 * A round starts when a Ready is built and covers all reads queued until then. Later reads cannot
 * join it, because its acks may predate them. Every append and heartbeat carries the latest round
 * number. A follower's request counts as that follower's ack, but only for its own reads.
 */
import type { LogIndex } from '../shard/ids.js';
import { commitTo, committedEntryInCurrentTerm } from './commit.js';
import { send } from './outbox.js';
import { jointAcked } from './quorum.js';
import type { Core, Follower, Leader, ReadIndexRequest, Role } from './state.js';
import type { MessageOf } from './types.js';

/** Maximum in-flight ReadIndex requests per follower. Further reads queue for the next batch. */
const MAX_FORWARDED = 64;

export function readIndex(core: Core, context: number, isForLease: boolean): void {
  const { role } = core;
  if (role.name === 'leader') role.queuedReads.push({ kind: 'local', context, isForLease });
  else if (role.name === 'follower' && role.leader !== null) role.queuedReads.push(context);
  else failReads(core, [context]);
}

/** Fails all pending reads on a role change. */
export function failPendingReads(core: Core, role: Role): void {
  if (role.name === 'leader') {
    failLocalRequests(core, role.queuedReads);
    for (const { requests } of role.rounds) failLocalRequests(core, requests);
  } else if (role.name === 'follower') {
    for (const contexts of role.forwarded.values()) failReads(core, contexts);
    failReads(core, role.queuedReads);
  }
}

/** Fails local reads only; followers retry their own. */
function failLocalRequests(core: Core, requests: readonly ReadIndexRequest[]): void {
  for (const request of requests) if (request.kind === 'local') failReads(core, [request.context]);
}

function failReads(core: Core, contexts: readonly number[]): void {
  for (const context of contexts) core.out.reads.push({ context, outcome: 'lost' });
}

/** Whether queued reads are ready for `beginRound`. */
export function shouldBeginRound(core: Core, leader: Leader): boolean {
  return leader.queuedReads.length > 0 && committedEntryInCurrentTerm(core, leader);
}

/** Starts a round for all queued reads. Returns whether heartbeats must be sent to confirm it. */
export function beginRound(core: Core, leader: Leader): boolean {
  if (!shouldBeginRound(core, leader)) return false;
  leader.round++;
  const requests = leader.queuedReads;
  leader.queuedReads = [];
  if (requests.some((request) => request.kind === 'local' && request.isForLease))
    leader.leaseRound = leader.round;
  const index = core.log.committed;
  const unconfirmed = requests.filter((request) => {
    if (!isConfirmed(core, leader, leader.round, request)) return true;
    completeRead(core, request, index);
    return false;
  });
  if (unconfirmed.length === 0) return false;
  leader.rounds.push({ round: leader.round, index, requests: unconfirmed });
  return true;
}

function isConfirmed(
  core: Core,
  leader: Leader,
  round: number,
  request: ReadIndexRequest | null,
): boolean {
  const ackedRound = jointAcked(core.members, (replica) => {
    if (replica === core.self) return leader.round;
    if (request?.kind === 'forwarded' && request.from === replica) return round;
    return leader.progress.get(replica)?.round ?? 0;
  });
  return ackedRound >= round;
}

/** Completes the reads of every round that a quorum has acknowledged. */
export function onRoundAck(core: Core, leader: Leader): void {
  while (leader.rounds.length > 0 && isConfirmed(core, leader, leader.rounds[0]!.round, null)) {
    const { requests, index } = leader.rounds.shift()!;
    for (const request of requests) completeRead(core, request, index);
  }
}

function completeRead(core: Core, request: ReadIndexRequest, index: LogIndex): void {
  const { context } = request;
  if (request.kind === 'local') {
    core.out.reads.push({ context, outcome: 'ok', index });
  } else {
    const { self: from, term } = core;
    send(core, { kind: 'read-index-reply', from, to: request.from, term, context, index });
  }
}

export function onReadIndex(_core: Core, leader: Leader, message: MessageOf<'read-index'>): void {
  const { from, context } = message;
  const progress = leader.progress.get(from);
  if (progress === undefined) return;
  progress.recentActive = true;
  const isDuplicate = leader.queuedReads.some(
    (request) =>
      request.kind === 'forwarded' && request.from === from && request.context === context,
  );
  if (!isDuplicate) leader.queuedReads.push({ kind: 'forwarded', from, context });
}

/** Forwards all queued reads to the leader in one message. */
export function forwardReads(core: Core, follower: Follower): void {
  const { leader, queuedReads, forwarded } = follower;
  if (leader === null || queuedReads.length === 0 || forwarded.size >= MAX_FORWARDED) return;
  follower.queuedReads = [];
  const context = ++core.readCounter;
  if (forwarded.size === 0) follower.resendElapsed = 0;
  forwarded.set(context, queuedReads);
  send(core, { kind: 'read-index', from: core.self, to: leader, term: core.term, context });
}

export function hasReadsToForward(follower: Follower): boolean {
  return follower.queuedReads.length > 0 && follower.forwarded.size < MAX_FORWARDED;
}

/**
 * Resends pending requests with the same context every heartbeat interval, in case they were lost.
 */
export function tickForwarded(core: Core, follower: Follower): void {
  if (follower.forwarded.size === 0 || follower.leader === null) return;
  if (++follower.resendElapsed < core.config.heartbeatTicks) return;
  follower.resendElapsed = 0;
  const { self: from, term } = core;
  for (const context of follower.forwarded.keys()) {
    send(core, { kind: 'read-index', from, to: follower.leader, term, context });
  }
}

export function onReadIndexReply(
  core: Core,
  follower: Follower,
  message: MessageOf<'read-index-reply'>,
): void {
  const reads = follower.forwarded.get(message.context);
  if (message.index > follower.readIndex) follower.readIndex = message.index;
  // Adopt the leader's commit index, but only as far as this log is known to match.
  commitTo(core, Math.min(message.index, follower.matched) as LogIndex);
  if (reads === undefined) return;
  follower.forwarded.delete(message.context);
  for (const context of reads) {
    core.out.reads.push({ context, outcome: 'ok', index: message.index });
  }
}

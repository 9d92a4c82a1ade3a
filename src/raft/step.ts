/**
 * Entry point for incoming messages: applies the term rules (§3.3), then dispatches by role.
 *
 * Two kinds of stale message get a reply with the current term. A stale leader gets one so that it
 * steps down; otherwise a replica with a higher term could never rejoin. A stale candidate gets one
 * so that its term catches up.
 */
import type { ReplicaId } from '../common/ids.js';
import { dispatch, traceIgnored } from './dispatch.js';
import { sendVoteReply } from './election.js';
import { hasRecentLeaderContact } from './lease.js';
import { maybeFinishLeaderRemoval } from './membership.js';
import { send } from './outbox.js';
import { shouldWake, wake } from './quiesce.js';
import { becomeFollower } from './role.js';
import type { Core } from './state.js';
import type { Message } from './types.js';

export function step(core: Core, message: Message): void {
  if (message.to !== core.self) {
    traceIgnored(core, message, 'addressed to another replica');
    return;
  }
  switch (classifyTerm(core, message)) {
    case 'local':
      traceIgnored(core, message, 'sent by this replica');
      return;
    case 'stale':
      onStale(core, message);
      return;
    case 'current':
    case 'newer':
      stepCurrentOrNewer(core, message);
  }
}

function stepCurrentOrNewer(core: Core, message: Message): void {
  if (shouldWake(message) || message.term !== core.term) wake(core);
  if (isVoteRequest(message) && rejectDisruptiveVote(core, message)) return;
  if (message.term > core.term && !carriesFutureTerm(message)) {
    becomeFollower(core, message.term, impliedLeader(message));
  }
  dispatch(core, message);
  maybeFinishLeaderRemoval(core);
}

type VoteRequest = Extract<Message, { kind: 'vote' | 'pre-vote' }>;

const isVoteRequest = (message: Message): message is VoteRequest =>
  message.kind === 'vote' || message.kind === 'pre-vote';

/** Pre-votes and granted pre-vote replies carry a future term, which must not be adopted. */
const carriesFutureTerm = (message: Message): boolean =>
  message.kind === 'pre-vote' || (message.kind === 'pre-vote-reply' && message.granted);

/**
 * While the leader is in contact, vote requests neither succeed nor advance the term (§4.2.3). A
 * pre-vote is rejected. A vote is ignored, since the candidate would drop a reply with an older
 * term.
 */
function rejectDisruptiveVote(core: Core, message: VoteRequest): boolean {
  const forced = message.kind === 'vote' && message.forced;
  if (forced || message.term <= core.term || !hasRecentLeaderContact(core)) return false;
  if (message.kind === 'pre-vote') sendVoteReply(core, message, false);
  else traceIgnored(core, message, 'leader contact within the minimum election timeout');
  return true;
}

function impliedLeader(message: Message): ReplicaId | null {
  switch (message.kind) {
    case 'append':
    case 'heartbeat':
    case 'snapshot':
    case 'quiesce':
      return message.from;
    default:
      return null;
  }
}

function onStale(core: Core, message: Message): void {
  const { self: from, term } = core;
  if (isVoteRequest(message)) {
    sendVoteReply(core, message, false);
    return;
  }
  if (impliedLeader(message) !== null) {
    send(core, { kind: 'heartbeat-reply', from, to: message.from, term, round: 0 });
  }
  traceIgnored(core, message, 'stale term');
}

/**
 * How a message's term compares with the local term. `local` marks a message from this replica
 * itself, which is ignored.
 */
type TermRelation = 'local' | 'stale' | 'current' | 'newer';

function classifyTerm(core: Core, message: Message): TermRelation {
  if (message.from === core.self) return 'local';
  if (message.term < core.term) return 'stale';
  return message.term === core.term ? 'current' : 'newer';
}

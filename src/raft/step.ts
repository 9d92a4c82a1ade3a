/**
 * Entry point for incoming messages: applies the term rules (§3.3), then dispatches by role.
 *
 * Two kinds of stale message get a reply with the current term. A stale leader gets one so that it
 * steps down; otherwise a replica with a higher term could never rejoin. A stale candidate gets one
 * so that its term catches up.
 */
import type { ReplicaId } from '../common/ids.js';
import { answerVote } from './election.js';
import { inContact } from './lease.js';
import { maybeLeave } from './membership.js';
import { send } from './outbox.js';
import { disturbs, wake } from './quiesce.js';
import { becomeFollower } from './role.js';
import { staleness } from './staleness.js';
import type { Core } from './state.js';
import { dispatch, noteIgnored } from './table.js';
import type { Message } from './types.js';

export function step(core: Core, message: Message): void {
  if (message.to !== core.self) {
    noteIgnored(core, message, 'addressed to another replica');
    return;
  }
  switch (staleness(core, message)) {
    case 'local':
      noteIgnored(core, message, 'sent by this replica');
      return;
    case 'stale':
      onStale(core, message);
      return;
    case 'current':
    case 'newer':
      take(core, message);
  }
}

function take(core: Core, message: Message): void {
  if (disturbs(message) || message.term !== core.term) wake(core);
  if (asksVote(message) && refusesFor(core, message)) return;
  if (message.term > core.term && !onlyProposesTerm(message)) {
    becomeFollower(core, message.term, senderLeads(message));
  }
  dispatch(core, message);
  maybeLeave(core);
}

type VoteRequest = Extract<Message, { kind: 'vote' | 'pre-vote' }>;

const asksVote = (message: Message): message is VoteRequest =>
  message.kind === 'vote' || message.kind === 'pre-vote';

/** Pre-votes and granted pre-vote replies carry a future term, which must not be adopted. */
const onlyProposesTerm = (message: Message): boolean =>
  message.kind === 'pre-vote' || (message.kind === 'pre-vote-reply' && message.granted);

/**
 * While the leader is in contact, vote requests neither succeed nor advance the term (§4.2.3). A
 * pre-vote is rejected. A vote is ignored, since the candidate would drop a reply with an older
 * term.
 */
function refusesFor(core: Core, message: VoteRequest): boolean {
  const forced = message.kind === 'vote' && message.forced;
  if (forced || message.term <= core.term || !inContact(core)) return false;
  if (message.kind === 'pre-vote') answerVote(core, message, false);
  else noteIgnored(core, message, 'leader contact within the minimum election timeout');
  return true;
}

function senderLeads(message: Message): ReplicaId | null {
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
  if (asksVote(message)) {
    answerVote(core, message, false);
    return;
  }
  if (senderLeads(message) !== null) {
    send(core, { kind: 'heartbeat-reply', from, to: message.from, term, round: 0 });
  }
  noteIgnored(core, message, 'stale term');
}

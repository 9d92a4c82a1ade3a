/**
 * Entry point for incoming messages: applies the term rules (§3.3), then dispatches by role.
 *
 * Two kinds of stale message get a reply with the current term. A stale leader gets one so that it
 * steps down; otherwise a replica with a higher term could never rejoin. A stale candidate gets one
 * so that its term catches up.
 */
import type { ReplicaId } from '../shard/ids.js';
import {
  onPreVoteReply,
  onTimeoutNow,
  onVoteReply,
  onVoteRequest,
  sendVoteReply,
  type VoteRequest,
} from './election.js';
import { handleAppendEntries, handleHeartbeat, handleSnapshot } from './follower.js';
import { hasRecentLeaderContact, isVoteWithheld } from './lease.js';
import { maybeFinishLeaderRemoval } from './membership.js';
import { send } from './outbox.js';
import { onQuiesce, shouldWake, wake } from './quiesce.js';
import { onReadIndex, onReadIndexReply } from './read-index.js';
import { onAppendReply, onHeartbeatReply } from './replication.js';
import { becomeFollower } from './role.js';
import type { Core, RoleOf } from './state.js';
import type { Message, MessageKind, MessageOf, RoleName } from './types.js';

export function step(core: Core, message: Message): void {
  if (message.to !== core.self) traceIgnored(core, message, 'addressed to another replica');
  else if (message.from === core.self) traceIgnored(core, message, 'sent by this replica');
  else if (message.term < core.term) onStale(core, message);
  else stepCurrentOrNewer(core, message);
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
  if (message.kind === 'vote' && message.forced) return false;
  const isDisruptive = message.term > core.term && hasRecentLeaderContact(core);
  // A vote is also withheld in the current term, which may have advanced since the promise was made.
  if (!isDisruptive && !isVoteWithheld(core)) return false;
  if (message.kind === 'pre-vote') sendVoteReply(core, message, false);
  else if (!isDisruptive) traceIgnored(core, message, 'the vote is withheld for a leader lease');
  else traceIgnored(core, message, 'leader contact within the minimum election timeout');
  return true;
}

/** Only a leader sends these kinds of message. */
const impliedLeader = ({ kind, from }: Message): ReplicaId | null =>
  kind === 'append' || kind === 'heartbeat' || kind === 'snapshot' || kind === 'quiesce'
    ? from
    : null;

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

// Message handlers by role and message kind. The compiler checks that the table is exhaustive, and
// ignored messages are traced with a reason. `step` has already applied the term rules.

type Handler<R extends RoleName, K extends MessageKind> = (
  core: Core,
  role: RoleOf<R>,
  message: MessageOf<K>,
) => void;

type Table = { readonly [R in RoleName]: { readonly [K in MessageKind]: Handler<R, K> } };

function traceIgnored(core: Core, message: Message, reason: string): void {
  core.trace({ kind: 'ignored', message: message.kind, role: core.role.name, reason });
}

const ignore = (reason: string) => (core: Core, _role: unknown, message: Message) =>
  traceIgnored(core, message, reason);

const fromLeader = {
  append: (core, _, message) => handleAppendEntries(core, message),
  heartbeat: (core, _, message) => handleHeartbeat(core, message),
  snapshot: (core, _, message) => handleSnapshot(core, message),
  quiesce: (core, _, message) => onQuiesce(core, message),
} satisfies { [K in MessageKind]?: Handler<RoleName, K> };

const voteRequests = {
  vote: (core, _, message) => onVoteRequest(core, message),
  'pre-vote': (core, _, message) => onVoteRequest(core, message),
} satisfies { [K in MessageKind]?: Handler<RoleName, K> };

const toLeader = {
  'append-reply': ignore('not the leader'),
  'heartbeat-reply': ignore('not the leader'),
  'read-index': ignore('not the leader'),
} satisfies { [K in MessageKind]?: Handler<RoleName, K> };

const ignoreOtherLeader = ignore('this replica is the leader of the term');

const table = {
  follower: {
    ...fromLeader,
    ...voteRequests,
    ...toLeader,
    'pre-vote-reply': ignore('not campaigning'),
    'vote-reply': ignore('not campaigning'),
    'read-index-reply': onReadIndexReply,
    'timeout-now': onTimeoutNow,
  },
  'pre-candidate': {
    ...fromLeader,
    ...voteRequests,
    ...toLeader,
    'pre-vote-reply': onPreVoteReply,
    'vote-reply': ignore('still in the pre-vote phase'),
    'read-index-reply': ignore('no forwarded reads are pending'),
    'timeout-now': onTimeoutNow,
  },
  candidate: {
    ...fromLeader,
    ...voteRequests,
    ...toLeader,
    'pre-vote-reply': ignore('pre-vote already won'),
    'vote-reply': onVoteReply,
    'read-index-reply': ignore('no forwarded reads are pending'),
    'timeout-now': ignore('already campaigning'),
  },
  leader: {
    ...voteRequests,
    append: ignoreOtherLeader,
    heartbeat: ignoreOtherLeader,
    snapshot: ignoreOtherLeader,
    quiesce: ignoreOtherLeader,
    'append-reply': onAppendReply,
    'heartbeat-reply': onHeartbeatReply,
    'read-index': onReadIndex,
    'pre-vote-reply': ignore('already elected'),
    'vote-reply': ignore('already elected'),
    'read-index-reply': ignore('no forwarded reads are pending'),
    'timeout-now': ignore('already leading'),
  },
} satisfies Table;

/** Calls the handler for the current role. */
function dispatch(core: Core, message: Message): void {
  const { role } = core;
  // TypeScript cannot correlate the two union-typed indexes.
  const handler = table[role.name][message.kind] as Handler<RoleName, MessageKind>;
  handler(core, role, message);
}

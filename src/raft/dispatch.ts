/**
 * Message handlers by role and message kind. The compiler checks that the table is exhaustive, and
 * ignored messages are traced with a reason. `step` has already applied the term rules.
 */
import { maybeCampaign, onPreVoteReply, onVoteReply, onVoteRequest } from './election.js';
import { handleAppendEntries, handleHeartbeat, handleSnapshot } from './follower.js';
import { onQuiesce } from './quiesce.js';
import { onReadIndex, onReadIndexReply } from './read-index.js';
import { onAppendReply, onHeartbeatReply } from './replication.js';
import type { Core, RoleOf } from './state.js';
import type { Message, MessageKind, MessageOf, RoleName } from './types.js';

export type Handler<R extends RoleName, K extends MessageKind> = (
  core: Core,
  role: RoleOf<R>,
  message: MessageOf<K>,
) => void;

type Table = { readonly [R in RoleName]: { readonly [K in MessageKind]: Handler<R, K> } };

export function traceIgnored(core: Core, message: Message, reason: string): void {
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
    'timeout-now': (core) => void maybeCampaign(core, { early: false, forced: true }),
  },
  'pre-candidate': {
    ...fromLeader,
    ...voteRequests,
    ...toLeader,
    'pre-vote-reply': onPreVoteReply,
    'vote-reply': ignore('still in the pre-vote phase'),
    'read-index-reply': ignore('no forwarded reads are pending'),
    'timeout-now': (core) => void maybeCampaign(core, { early: false, forced: true }),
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
} satisfies Table & Record<RoleName, Record<MessageKind, unknown>>;

/** Calls the handler for the current role. */
export function dispatch(core: Core, message: Message): void {
  const { role } = core;
  // TypeScript cannot correlate the two union-typed indexes.
  const handler = table[role.name][message.kind] as unknown as (
    core: Core,
    role: unknown,
    message: Message,
  ) => void;
  handler(core, role, message);
}

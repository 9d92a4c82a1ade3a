/**
 * Converts Raft messages to and from proto/raft.proto, whose fields mostly have the same names.
 * Entry indexes are not sent, since they follow `prevIndex` contiguously.
 */

import { Arena } from '../../common/arena.js';
import { assert } from '../../common/assert.js';
import type { EntryKind, Message, MessageOf } from '../../raft/types.js';
import { groupId, logIndex, replicaId, term as toTerm } from '../../shard/ids.js';
import type { PeerMessage } from '../transport/transport.js';
import type { rkv } from './generated/peer.js';
import { WireError } from './wire.js';

type WireMessage = rkv.raft.RaftMessage;

/** The field of each message kind in the `RaftMessage.body` oneof. */
const BODY_FIELD = {
  'pre-vote': 'preVote',
  'pre-vote-reply': 'preVoteReply',
  vote: 'vote',
  'vote-reply': 'voteReply',
  append: 'append',
  'append-reply': 'appendReply',
  heartbeat: 'heartbeat',
  'heartbeat-reply': 'heartbeatReply',
  'read-index': 'readIndex',
  'read-index-reply': 'readIndexReply',
  snapshot: 'snapshot',
  'timeout-now': 'timeoutNow',
  quiesce: 'quiesce',
} as const satisfies Record<Message['kind'], WireMessage['body']>;

/** Indexed by the EntryKind enum. */
const ENTRY_KINDS: readonly EntryKind[] = ['normal', 'noop', 'config'];
const NO_BYTES = Buffer.alloc(0);
const NO_PAYLOADS: readonly Uint8Array[] = [];

function bodyProperties({ message, payloads }: PeerMessage): object {
  switch (message.kind) {
    case 'append': {
      const { prevIndex, prevTerm, commit, round, noPromise } = message;
      assert(payloads.length === message.entries.length, 'an append needs one payload per entry');
      const entries = message.entries.map(({ index, term, kind }, i) => {
        assert(index === prevIndex + 1 + i, 'entries must follow prevIndex contiguously');
        return { term, kind: ENTRY_KINDS.indexOf(kind), payload: payloads[i] };
      });
      return { prevIndex, prevTerm, entries, commit, round, noPromise };
    }
    case 'append-reply': {
      const { result, round } = message;
      return result.ok ? { match: result.match, round } : { rejection: result, round };
    }
    case 'snapshot': {
      const { lastCompacted, members } = message;
      return { lastIndex: lastCompacted.index, lastTerm: lastCompacted.term, members };
    }
    default:
      return message;
  }
}

export function messageProperties(peerMessage: PeerMessage): rkv.raft.RaftMessage.$Properties {
  const { kind, from, to, term } = peerMessage.message;
  const wire: Record<string, unknown> = { group: peerMessage.group, from, to, term };
  wire[BODY_FIELD[kind]] = bodyProperties(peerMessage);
  return wire;
}

function entryKind(kind: number): EntryKind {
  const known = ENTRY_KINDS[kind];
  if (known === undefined) throw new WireError(`unknown entry kind: ${kind}`);
  return known;
}

function appendResultFrom(wire: rkv.raft.AppendReply): MessageOf<'append-reply'>['result'] {
  if (wire.result === 'match') return { ok: true, match: logIndex(wire.match!) };
  if (wire.result === undefined) throw new WireError('append reply has no result');
  const { rejected, hintIndex, hintTerm } = wire.rejection as rkv.raft.Rejection;
  return {
    ok: false,
    rejected: logIndex(rejected),
    hintIndex: logIndex(hintIndex),
    hintTerm: toTerm(hintTerm),
  };
}

const membersFrom = (wire: rkv.raft.ConfState.$Properties) => ({
  voters: (wire.voters ?? []).map(replicaId),
  outgoing: (wire.outgoing ?? []).map(replicaId),
  learners: (wire.learners ?? []).map(replicaId),
  learnersNext: (wire.learnersNext ?? []).map(replicaId),
  autoLeave: wire.autoLeave ?? false,
});

/** Builds each kind with a fixed property order, so that the kind has a single V8 hidden class. */
function bodyFrom(wire: WireMessage): Message {
  const from = replicaId(wire.from);
  const to = replicaId(wire.to);
  const term = toTerm(wire.term);
  switch (wire.body) {
    case 'append': {
      const body = wire.append as rkv.raft.Append;
      const prevIndex = logIndex(body.prevIndex);
      const prevTerm = toTerm(body.prevTerm);
      const entries = (body.entries as rkv.raft.Entry[]).map((entry, i) => ({
        index: logIndex(prevIndex + 1 + i),
        term: toTerm(entry.term),
        kind: entryKind(entry.kind),
        size: entry.payload.length,
      }));
      const commit = logIndex(body.commit);
      const { round, noPromise } = body;
      return {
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
      };
    }
    case 'appendReply': {
      const body = wire.appendReply as rkv.raft.AppendReply;
      const result = appendResultFrom(body);
      return { kind: 'append-reply', from, to, term, result, round: body.round };
    }
    case 'heartbeat': {
      const { commit, round, noPromise } = wire.heartbeat as rkv.raft.Heartbeat;
      return { kind: 'heartbeat', from, to, term, commit: logIndex(commit), round, noPromise };
    }
    case 'heartbeatReply':
      return { kind: 'heartbeat-reply', from, to, term, round: wire.heartbeatReply!.round! };
    case 'readIndex':
      return { kind: 'read-index', from, to, term, context: wire.readIndex!.context! };
    case 'readIndexReply': {
      const { context, index } = wire.readIndexReply as rkv.raft.ReadIndexReply;
      return { kind: 'read-index-reply', from, to, term, context, index: logIndex(index) };
    }
    case 'preVote':
    case 'vote': {
      const body = wire[wire.body] as rkv.raft.PreVote & rkv.raft.Vote;
      const lastIndex = logIndex(body.lastIndex);
      const lastTerm = toTerm(body.lastTerm);
      return wire.body === 'vote'
        ? { kind: 'vote', from, to, term, lastIndex, lastTerm, forced: body.forced }
        : { kind: 'pre-vote', from, to, term, lastIndex, lastTerm, early: body.early };
    }
    case 'preVoteReply':
      return { kind: 'pre-vote-reply', from, to, term, granted: wire.preVoteReply!.granted! };
    case 'voteReply':
      return { kind: 'vote-reply', from, to, term, granted: wire.voteReply!.granted! };
    case 'snapshot': {
      const body = wire.snapshot as rkv.raft.Snapshot;
      const lastCompacted = { index: logIndex(body.lastIndex), term: toTerm(body.lastTerm) };
      const members = membersFrom(body.members ?? {});
      return { kind: 'snapshot', from, to, term, lastCompacted, members };
    }
    case 'timeoutNow':
      return { kind: 'timeout-now', from, to, term };
    case 'quiesce':
      return { kind: 'quiesce', from, to, term, commit: logIndex(wire.quiesce!.commit!) };
    default:
      throw new WireError('unknown Raft message kind');
  }
}

/** Validates a decoded message. Throws if it is of an unknown kind or has a value out of range. */
export function messageFrom(properties: rkv.raft.RaftMessage.$Properties): PeerMessage {
  const wire = properties as WireMessage;
  const payloads = wire.append?.entries?.map(({ payload }) => retain(payload!)) ?? NO_PAYLOADS;
  return { group: groupId(wire.group), message: bodyFrom(wire), payloads };
}

/**
 * Slab allocator for received entry payloads. A decoded field is a view that pins the whole gRPC
 * message, and possibly a shared buffer pool, while the log cache retains payloads for a long time.
 * In a slab, a payload pins only others with a similar lifetime.
 */
const SLAB_BYTES = 64 * 1024;
/** Larger payloads get their own allocation. This also bounds the waste per slab. */
const LARGE_BYTES = 8 * 1024;

const slab = new Arena(SLAB_BYTES);

/** Returns `bytes`, or a copy if it is small or less than half of the memory that it pins. */
function retain(bytes: Uint8Array): Uint8Array {
  const { length } = bytes;
  if (length === 0) return NO_BYTES;
  if (length > LARGE_BYTES && 2 * length >= bytes.buffer.byteLength) return bytes;
  const copy = length > LARGE_BYTES ? Buffer.allocUnsafeSlow(length) : slab.allocate(length);
  copy.set(bytes);
  return copy;
}

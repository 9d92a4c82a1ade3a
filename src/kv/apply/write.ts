/**
 * Applies one write command. Checks the entry's budget, key ownership, session admission and
 * deduplication, in that order, and then runs the handler.
 *
 * A request leaves a deduplication record in each bucket it touches, so the records follow their
 * keys through splits and merges.
 */

import { requestedBuckets } from '../../common/commands/buckets.js';
import { mergeReplies } from '../../common/commands/route.js';
import type { Epoch, EpochMs } from '../../common/ids.js';
import type { Reply } from '../../common/reply.js';
import type { RequestId, ShardWrite } from '../../common/request.js';
import { type BucketRange, contains } from '../../common/shard/descriptor.js';
import { failed, ZERO } from '../commands/replies.js';
import { getHandler } from '../commands/table.js';
import type { Session } from '../sessions/session.js';
import type { Sessions } from '../sessions/sessions.js';
import type { Outcome } from '../state-machine-types.js';
import { type Call, splitByBucket } from './call.js';
import type { Keyspace } from './keyspace.js';

export const MOVED: Outcome = { kind: 'moved' };
export const ACKNOWLEDGED: Outcome = { kind: 'acknowledged' };
export const EXPIRED: Outcome = { kind: 'expired' };
export const CONFLICT: Outcome = { kind: 'conflict' };

const MALFORMED: Outcome = { kind: 'reply', reply: failed('SYNTAX') };
const TOO_LARGE = failed('TOO_LARGE');

const execute = (keyspace: Keyspace, call: Call): Reply =>
  keyspace.reserveReads(call.prefetches) ? getHandler(call)(keyspace, call) : TOO_LARGE;

export interface ApplyContext {
  readonly keyspace: Keyspace;
  readonly sessions: Sessions;
  readonly range: BucketRange;
  readonly rangeEpoch: Epoch;
}

/**
 * Runs an atomic multi-key command once and records the full reply in every bucket touched, so any
 * of them can detect a retry.
 */
function runAtomic(shard: ApplyContext, session: Session, requestId: RequestId, call: Call): Reply {
  const buckets = new Set(call.prefetches.map(({ bucket }) => bucket));
  for (const bucket of buckets) {
    const recorded = session.find(requestId.sequence, bucket);
    if (recorded !== undefined) return recorded;
  }
  const reply = execute(shard.keyspace, call);
  for (const bucket of buckets) shard.sessions.record(session, requestId, bucket, reply);
  return reply;
}

/**
 * Runs a keyspace-wide command on the buckets that have not executed it yet. Each contiguous run
 * records its total in its first bucket and zero in the rest, so a retry sums to the same reply
 * after any splits and merges.
 */
function runOnAllBuckets(
  shard: ApplyContext,
  session: Session,
  requestId: RequestId,
  call: Call,
): Reply {
  const { first, last } = requestedBuckets(call.options, shard.range) ?? shard.range;
  const find = (bucket: number): Reply | undefined => session.find(requestId.sequence, bucket);
  const replies: Reply[] = [];
  for (let bucket = first; bucket <= last; bucket++) {
    const recorded = find(bucket);
    if (recorded !== undefined) {
      replies.push(recorded);
      continue;
    }
    let end = bucket;
    while (end < last && find(end + 1) === undefined) end++;
    const options = new Map(call.options).set('FIRST', bucket).set('LAST', end);
    const reply = getHandler(call)(shard.keyspace, { ...call, options });
    replies.push(reply);
    shard.sessions.record(session, requestId, bucket, reply);
    while (bucket < end) shard.sessions.record(session, requestId, ++bucket, ZERO);
  }
  const parts = replies.map((reply) => ({ reply, positions: null }));
  return mergeReplies(call.spec, call.command, parts);
}

function runOnce(shard: ApplyContext, session: Session, requestId: RequestId, call: Call): Reply {
  const bucket = (call.prefetches[0] as Call['prefetches'][number]).bucket;
  const recorded = session.find(requestId.sequence, bucket);
  if (recorded !== undefined) return recorded;
  const reply = execute(shard.keyspace, call);
  shard.sessions.record(session, requestId, bucket, reply);
  return reply;
}

/** Returns the request's session, or the outcome that rejects the request. */
export function admit(
  sessions: Sessions,
  requestId: RequestId,
  time: EpochMs,
): { session: Session } | { refusal: Outcome } {
  const session = sessions.admit(requestId, time);
  if (session === 'acknowledged') return { refusal: ACKNOWLEDGED };
  if (session === 'expired') return { refusal: EXPIRED };
  return { session };
}

export function applyWrite(shard: ApplyContext, call: Call | null, write: ShardWrite): Outcome {
  if (call === null || call.spec.access !== 'write') return MALFORMED;
  if (shard.keyspace.budget.isExhausted) return MOVED;
  const { requestId, rangeEpoch } = write;
  // A keyspace-wide command routed with a stale range epoch could miss buckets.
  if (call.prefetches.length === 0) {
    const epochMatches = rangeEpoch === shard.rangeEpoch;
    if (!epochMatches || requestedBuckets(call.options, shard.range) === null) return MOVED;
  }
  for (const prefetch of call.prefetches) if (!contains(shard.range, prefetch.bucket)) return MOVED;
  const admitted = admit(shard.sessions, requestId, shard.keyspace.time);
  if ('refusal' in admitted) return admitted.refusal;
  const reply = runDeduplicated(shard, admitted.session, requestId, call);
  shard.sessions.finishRequest();
  return { kind: 'reply', reply };
}

function runDeduplicated(
  shard: ApplyContext,
  session: Session,
  requestId: RequestId,
  call: Call,
): Reply {
  const { routing } = call.spec;
  if (routing === 'atomic') return runAtomic(shard, session, requestId, call);
  if (routing === 'shards') return runOnAllBuckets(shard, session, requestId, call);
  const parts = splitByBucket(call);
  if (parts === null) return runOnce(shard, session, requestId, call);
  const replies = parts.map((part) => ({
    positions: part.positions,
    reply: runOnce(shard, session, requestId, part),
  }));
  return mergeReplies(call.spec, call.command, replies);
}

/**
 * Applies one write command. Checks the entry's budget, key ownership, session admission and
 * deduplication, in that order, and then runs the handler.
 *
 * A request leaves a deduplication record in each bucket it touches, so the records follow their
 * keys through splits and merges.
 */

import { bucketsNamed } from '../../common/commands/buckets.js';
import { mergeReplies } from '../../common/commands/route.js';
import type { Epoch, EpochMs } from '../../common/ids.js';
import type { Reply } from '../../common/reply.js';
import type { RequestId, ShardWrite } from '../../common/request.js';
import { type BucketRange, contains } from '../../common/shard/descriptor.js';
import { failed, ZERO } from '../commands/replies.js';
import { handlerOf } from '../commands/table.js';
import type { Session } from '../sessions/session.js';
import type { Sessions } from '../sessions/sessions.js';
import type { Outcome } from '../types.js';
import { type Call, splitByBucket } from './call.js';
import type { VisibleRows } from './visible-rows.js';

export const MOVED: Outcome = { kind: 'moved' };
export const SETTLED: Outcome = { kind: 'settled' };
export const EXPIRED: Outcome = { kind: 'expired' };
export const CONFLICT: Outcome = { kind: 'conflict' };

const MALFORMED: Outcome = { kind: 'reply', reply: failed('SYNTAX') };
const TOO_LARGE = failed('TOO_LARGE');

const answerTo = (rows: VisibleRows, call: Call): Reply =>
  rows.mayLook(call.wants) ? handlerOf(call)(rows, call) : TOO_LARGE;

export interface Shard {
  readonly rows: VisibleRows;
  readonly sessions: Sessions;
  readonly range: BucketRange;
  readonly rangeEpoch: Epoch;
}

/**
 * Runs an atomic multi-key command once and records the full reply in every bucket touched, so any
 * of them can detect a retry.
 */
function runTogether(shard: Shard, session: Session, stamp: RequestId, call: Call): Reply {
  const buckets = new Set(call.wants.map(({ bucket }) => bucket));
  for (const bucket of buckets) {
    const known = session.find(stamp.sequence, bucket);
    if (known !== undefined) return known;
  }
  const reply = answerTo(shard.rows, call);
  for (const bucket of buckets) shard.sessions.record(session, stamp, bucket, reply);
  return reply;
}

/**
 * Runs a keyspace-wide command on the buckets that have not executed it yet. Each contiguous run
 * records its total in its first bucket and zero in the rest, so a retry sums to the same reply
 * after any splits and merges.
 */
function runOnAll(shard: Shard, session: Session, stamp: RequestId, call: Call): Reply {
  const { first, last } = bucketsNamed(call.options, shard.range) ?? shard.range;
  const find = (bucket: number): Reply | undefined => session.find(stamp.sequence, bucket);
  const replies: Reply[] = [];
  for (let bucket = first; bucket <= last; bucket++) {
    const known = find(bucket);
    if (known !== undefined) {
      replies.push(known);
      continue;
    }
    let end = bucket;
    while (end < last && find(end + 1) === undefined) end++;
    const options = new Map(call.options).set('FIRST', bucket).set('LAST', end);
    const reply = handlerOf(call)(shard.rows, { ...call, options });
    replies.push(reply);
    shard.sessions.record(session, stamp, bucket, reply);
    while (bucket < end) shard.sessions.record(session, stamp, ++bucket, ZERO);
  }
  const parts = replies.map((reply) => ({ reply, positions: null }));
  return mergeReplies(call.row, call.command, parts);
}

function runOnce(shard: Shard, session: Session, stamp: RequestId, call: Call): Reply {
  const bucket = (call.wants[0] as Call['wants'][number]).bucket;
  const known = session.find(stamp.sequence, bucket);
  if (known !== undefined) return known;
  const reply = answerTo(shard.rows, call);
  shard.sessions.record(session, stamp, bucket, reply);
  return reply;
}

/** Returns the request's session, or the outcome that rejects the request. */
export function admit(
  sessions: Sessions,
  stamp: RequestId,
  time: EpochMs,
): { session: Session } | { refusal: Outcome } {
  const session = sessions.admit(stamp, time);
  if (session === 'settled') return { refusal: SETTLED };
  if (session === 'expired') return { refusal: EXPIRED };
  return { session };
}

export function applyWrite(shard: Shard, call: Call | null, write: ShardWrite): Outcome {
  if (call === null || call.row.access !== 'write') return MALFORMED;
  if (shard.rows.effort.isSpent) return MOVED;
  const { requestId, rangeEpoch } = write;
  // A keyspace-wide command routed with a stale range epoch could miss buckets.
  if (call.wants.length === 0) {
    const isAll = rangeEpoch === shard.rangeEpoch;
    if (!isAll || bucketsNamed(call.options, shard.range) === null) return MOVED;
  }
  for (const want of call.wants) if (!contains(shard.range, want.bucket)) return MOVED;
  const admitted = admit(shard.sessions, requestId, shard.rows.time);
  if ('refusal' in admitted) return admitted.refusal;
  const reply = replyTo(shard, admitted.session, requestId, call);
  shard.sessions.settle();
  return { kind: 'reply', reply };
}

function replyTo(shard: Shard, session: Session, stamp: RequestId, call: Call): Reply {
  const { routing } = call.row;
  if (routing === 'together') return runTogether(shard, session, stamp, call);
  if (routing === 'shards') return runOnAll(shard, session, stamp, call);
  const parts = splitByBucket(call);
  if (parts === null) return runOnce(shard, session, stamp, call);
  const replies = parts.map((part) => ({
    positions: part.positions,
    reply: runOnce(shard, session, stamp, part),
  }));
  return mergeReplies(call.row, call.command, replies);
}

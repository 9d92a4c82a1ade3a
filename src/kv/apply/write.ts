/**
 * One command of an entry, in the order of the checks: is there time for it, does the shard still
 * own its keys, may the request still run, has it run before, and only then what its row does.
 * Dedupe is by bucket: a session record lies under each bucket the request touched, so after a
 * split or merge each bucket knows for itself what it has already done.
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
 * Keys that belong together: run once, the whole reply under each bucket touched; any of them
 * knows it again.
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
 * Of all keys: each bucket knows whether it has its part behind it, whatever splits and merges came
 * since. Those that run together have their sum under the first of them, so that any shards that
 * are asked again come to the same in all.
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

/** The session of a request that may run, or the outcome that says why it may not. */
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
  // Of all keys: the caller must know which buckets that is, or the others would be left out.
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

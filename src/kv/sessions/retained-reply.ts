/**
 * Decides how much of a reply to retain for retries. Oversized replies, and any reply with a
 * payload while the table is full, are reduced to `applied`. Retained replies are copied so that
 * they do not pin log entries or records in memory.
 */
import { copyBytes } from '../../common/bytes.js';
import { MAX_CACHED_LIST_REPLY_BYTES, MAX_VALUE_BYTES } from '../../common/limits.js';
import type { Reply } from '../../common/reply.js';
import { replyBytes } from '../../common/reply.js';
import { decodeReply, encodeReply } from '../../rpc/codec/entry/reply.js';

/** Approximate memory overhead per record and per reply item. */
const RECORD_OVERHEAD_BYTES = 128;

/** The size charged against the session table's byte limit. */
export const recordBytes = (reply: Reply): number =>
  RECORD_OVERHEAD_BYTES + replyBytes(reply, RECORD_OVERHEAD_BYTES);

const APPLIED: Reply = { kind: 'applied' };

/** @param full - Whether the session table is over its byte limit. */
export function retainReply(reply: Reply, full: boolean): Reply {
  const bytes = replyBytes(reply, RECORD_OVERHEAD_BYTES);
  if (bytes === 0) return reply;
  const maxBytes = reply.kind === 'list' ? MAX_CACHED_LIST_REPLY_BYTES : MAX_VALUE_BYTES;
  if (full || bytes > maxBytes) return APPLIED;
  if (reply.kind !== 'written' || reply.previous === null) return decodeReply(encodeReply(reply));
  return { ...reply, previous: copyBytes(reply.previous) };
}

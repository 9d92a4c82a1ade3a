/**
 * What of a reply is remembered for a retry: any value, and lists up to a bound; beyond that, or
 * when the table is full, only that the command was applied. What is kept owns its bytes, so that
 * no entry or row stays for its sake.
 */
import { copyBytes } from '../../common/bytes.js';
import { MAX_CACHED_LIST_REPLY_BYTES, MAX_VALUE_BYTES } from '../../common/limits.js';
import type { Reply } from '../../common/reply.js';
import { replyBytes } from '../../common/reply.js';
import { decodeReply, encodeReply } from '../../rpc/codec/entry/reply.js';

/** Memory of a record besides its bytes, and of an item in its reply, roughly. */
const RECORD_BYTES = 128;

/** Memory that a record counts with against the table's bound. */
export const recordBytes = (reply: Reply): number => RECORD_BYTES + replyBytes(reply, RECORD_BYTES);

const APPLIED: Reply = { kind: 'applied' };

/** `full`: there is no room for replies, only for what was done. */
export function keptReply(reply: Reply, full: boolean): Reply {
  const bytes = replyBytes(reply, RECORD_BYTES);
  if (bytes === 0) return reply;
  const most = reply.kind === 'list' ? MAX_CACHED_LIST_REPLY_BYTES : MAX_VALUE_BYTES;
  if (full || bytes > most) return APPLIED;
  if (reply.kind !== 'written' || reply.previous === null) return decodeReply(encodeReply(reply));
  return { ...reply, previous: copyBytes(reply.previous) };
}

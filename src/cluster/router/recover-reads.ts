/** Recovers the read replies that a deduplication record omits. */

import { isGroupResult, isOmitted, REPLY_LOST, type Result, replyOf } from '../../api/reply.js';
import { LINEARIZABLE } from '../../api/request.js';
import { RkvError } from '../../common/errors.js';
import { replyChecksum } from '../../kv/entry/reply.js';
import { membersOf, type Request } from '../../kv/request.js';
import { mayWrite } from '../../kv/sessions/stored-result.js';
import type { Routed } from './types.js';

export const hasOmittedReply = (result: Result): boolean =>
  isGroupResult(result) ? result.memberResults.some(isOmitted) : isOmitted(result.reply);

/**
 * Completes a result that was taken from a deduplication record, because the first response was lost.
 * Such a record has only the checksums of large reads.
 *
 * A read that precedes a write must not observe anything later than that write. It is therefore
 * repeated only to fetch the original reply, and fails with `REPLY_LOST` if the checksum differs.
 * The reads after the last write are dropped from the result, and so count as not run.
 *
 * @param run - Runs a request without publishing its messages. Must not reject.
 * @see docs/internals/execution.md#reads-stay-out-of-the-log
 */
export async function recoverReads(
  routed: Routed,
  stored: Result,
  run: (routed: Routed) => Promise<Result | RkvError>,
): Promise<Result | RkvError> {
  const repeat = (work: Request) => run({ ...routed, work, requestId: null, read: LINEARIZABLE });
  const results = isGroupResult(stored) ? stored.memberResults : [];
  const members = membersOf(routed.work).slice(0, results.length);
  const memberResults = results.slice(0, members.findLastIndex(mayWrite) + 1);
  if (memberResults.length === 0) return repeat(routed.work);
  const recovered = memberResults.map(async (own, i) => {
    if (!isOmitted(own)) return own;
    const again = await repeat(members[i] as Request);
    const isSame = !(again instanceof RkvError) && replyChecksum(replyOf(again)) === own.checksum;
    return isSame ? replyOf(again) : REPLY_LOST;
  });
  return { memberResults: await Promise.all(recovered) };
}

/**
 * Decides how much of a result is logged for retries. The reply of a read that shares a commit with
 * writes is replaced by its checksum, which lets the router recover it after a failover.
 *
 * @see docs/internals/execution.md#reads-stay-out-of-the-log
 */
import {
  isErrorReply,
  isGroupResult,
  isResult,
  omittedReply,
  type Recorded,
  type Result,
  replyBytes,
  type SingleResult,
  toRecorded,
} from '../../api/reply.js';
import { keyBucket } from '../../shard/slot.js';
import { replyChecksum } from '../entry/reply.js';
import { type GroupRequest, namedKeys, type Request, type SingleRequest } from '../request.js';

/** Storing a reply of this size costs no more than computing its checksum. */
const MAX_STORED_BYTES = 128;
/** A read cannot be recovered once its key has changed, as in LRANGE followed by LTRIM. */
const MAX_STORED_BYTES_BEFORE_WRITE = 4096;

/** Unlike `isWrite`, false for a transaction that has only reads. */
export const mayWrite = (request: Request): boolean =>
  'members' in request ? request.members.some(mayWrite) : request.isWrite;

/** Returns the result to put into the request's deduplication record. */
export function toStoredResult(request: Request, result: Result): Result {
  if (!isGroupResult(result)) {
    const stored = mayWrite(request) ? result : shorten(toRecorded(result), MAX_STORED_BYTES);
    return isResult(stored) ? stored : { reply: stored };
  }
  const { members } = request as GroupRequest;
  const memberResults = [...result.memberResults];
  const writtenLater = new Set<number>();
  for (let i = memberResults.length - 1; i >= 0; i--) {
    const member = members[i] as SingleRequest;
    const buckets = bucketsOf(member);
    if (mayWrite(member)) for (const bucket of buckets) writtenLater.add(bucket);
    else {
      const mayChange = buckets.some((bucket) => writtenLater.has(bucket));
      const maxBytes = mayChange ? MAX_STORED_BYTES_BEFORE_WRITE : MAX_STORED_BYTES;
      memberResults[i] = shorten(memberResults[i] as Recorded<SingleResult>, maxBytes);
    }
  }
  return { memberResults };
}

const bucketsOf = (member: SingleRequest): number[] =>
  member.kind === 'command' && member.keyIndexes.length <= 1
    ? [member.primaryBucket]
    : Array.from(namedKeys(member), ({ key }) => keyBucket(key));

const shorten = (own: Recorded<SingleResult>, maxBytes: number): Recorded<SingleResult> =>
  isResult(own) || isErrorReply(own) || replyBytes(own) <= maxBytes
    ? own
    : omittedReply(replyChecksum(own));

/**
 * What a coordinator puts into a prepare, and what it concludes from the shards' refusals. No I/O.
 *
 * @see docs/internals/transactions.md, "Operations" and "Identity"
 */

import { KEY_SET_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import { fromRecorded, isGroupResult, type Result } from '../../api/reply.js';
import { isSameRequest, type RequestId } from '../../api/request.js';
import { must } from '../../common/assert.js';
import { RkvError } from '../../common/errors.js';
import type { DatabaseEffects, IntentReply, IntentWrite } from '../../kv/entry/intent.js';
import { mutationBytes } from '../../kv/entry/mutation.js';
import type { Execution } from '../../kv/execution/execute.js';
import type { PrepareItem } from '../../kv/operation.js';
import type { Refusal } from '../../kv/participant/participant.js';
import { isFlushCommand } from '../../kv/request.js';
import { toStoredResult } from '../../kv/sessions/stored-result.js';
import type { Revision } from '../../shard/ids.js';
import { BYTES_PER_KEY } from '../router/operation-client.js';
import { CONFLICT, type Outcome, type Transaction } from './transaction.js';

/** A locked bucket's part of a prepare, while its writes and replies are being added. */
export type PrepareDraft = PrepareItem & {
  weight: number;
  writes: IntentWrite[];
  replies: IntentReply[];
};

/**
 * Adds each write to the item of its bucket.
 *
 * @param writes - A list for each request that wrote. They get consecutive revisions.
 */
export function addWrites(
  items: ReadonlyMap<number, PrepareDraft>,
  writes: Execution['writes'],
  firstRevision: Revision,
): void {
  for (const [i, mutations] of writes.entries()) {
    const revision = (firstRevision + i) as Revision;
    for (const mutation of mutations) {
      const item = must(items.get(mutation.ref.bucket), 'a lock in a written bucket');
      item.weight += Math.floor(mutationBytes(mutation) / BYTES_PER_KEY);
      item.writes.push({ revision, mutation });
    }
  }
}

/**
 * Returns undefined if there are none.
 *
 * @param revision - That of the attempt's writes. Each shard was below it when it granted a flush lock.
 */
export function toDatabaseEffects(
  { flushes = [], keySetChanges = [] }: Pick<Execution, 'flushes' | 'keySetChanges'>,
  revision: Revision,
  clusterVersion: number,
): DatabaseEffects | undefined {
  const changesKeySet = keySetChanges.length > 0 && clusterVersion >= KEY_SET_CLUSTER_VERSION;
  if (flushes.length === 0 && !changesKeySet) return undefined;
  return {
    ...(flushes.length > 0 && { flushes, watermark: (revision - 1) as Revision }),
    ...(changesKeySet && { keySetChanges }),
  };
}

/**
 * Adds the replies that deduplicate retries, each to the item of its primary bucket: one for the
 * request, and one for each member of a request group that has a client's ID.
 */
export function addReplies(
  items: ReadonlyMap<number, PrepareDraft>,
  { request: { work }, memberIds }: Transaction,
  requestId: RequestId,
  fullResult: Result,
): void {
  const add = (reply: IntentReply) =>
    must(items.get(reply.bucket), 'a lock in a primary bucket').replies.push(reply);
  const result = toStoredResult(work, fullResult);
  // Another try of a flush may run without a coordinator, and clears each bucket that lacks its reply.
  const isFlush =
    work.kind === 'batch' && work.members.length === 1 && work.members.every(isFlushCommand);
  for (const bucket of isFlush ? items.keys() : [work.primaryBucket])
    add({ requestId, bucket, result });
  for (const { index, ...member } of memberIds ?? []) {
    const own = isGroupResult(result) ? result.memberResults[index] : undefined;
    if (own !== undefined) add({ ...member, result: fromRecorded(own) });
  }
}

/**
 * Returns what the shards' refusals of a prepare amount to, or null if there are none.
 *
 * @param ownId - The ID under which the attempt prepared. A duplicate of it means that an earlier
 *   try has committed. Any other duplicate is that of a group's member.
 */
export function refusalOutcome(
  refusals: readonly Refusal[],
  ownId?: RequestId,
  hasListedKeys = false,
): Outcome | null {
  let error: RkvError | null = null;
  for (const refusal of refusals) {
    if (refusal.outcome === 'refused') error = new RkvError(refusal.code, refusal.message);
    if (refusal.outcome !== 'duplicate') continue;
    if (isSameRequest(refusal.requestId, ownId))
      return { kind: 'committed', result: refusal.result };
    error = new RkvError('ALREADY_COMPLETED', 'a member of the group has already been applied');
  }
  // A duplicate member may have been applied by an earlier try of this very group. A shard that
  // reports a conflict has not confirmed or ruled that out, so the attempt must retry and not fail.
  const hasConflict = refusals.some(({ outcome }) => outcome === 'conflict');
  if (error !== null && !hasConflict) return { kind: 'failed', error };
  if (refusals.some(({ outcome }) => outcome === 'key-expired'))
    return { kind: 'key-expired', hasListedKeys };
  if (refusals.some(({ outcome }) => outcome === 'needs-exclusive'))
    return { kind: 'needs-exclusive' };
  return refusals.length > 0 ? CONFLICT : null;
}

/**
 * Removes stream entries under a reference policy. A consumer group refers to the entries that are pending
 * in it, and to those that it has yet to deliver.
 */

import type { Stream } from './stream.js';
import { ConsumerGroup } from './stream-group.js';
import type { StreamId } from './stream-id.js';

/** KEEPREF leaves pending entries behind, DELREF removes them too, and ACKED spares referenced entries. */
export type ReferencePolicy = 'KEEPREF' | 'DELREF' | 'ACKED';

export const isReferencePolicy = (token: string): token is ReferencePolicy =>
  token === 'KEEPREF' || token === 'DELREF' || token === 'ACKED';

/**
 * Prepares the deletion of entries, and returns for each whether the policy allows it. The caller saves
 * the groups.
 */
export function releaseEntries(
  groups: readonly ConsumerGroup[],
  ids: readonly StreamId[],
  policy: ReferencePolicy,
): boolean[] {
  const areAllowed = ids.map(() => true);
  for (const group of groups) {
    if (policy === 'DELREF') group.acknowledge(ids);
    else if (policy === 'ACKED')
      for (const [i, id] of ids.entries())
        areAllowed[i] &&= id <= group.lastDeliveredId && group.pendingEntry(id) === null;
  }
  return areAllowed;
}

/** Completes a deletion by ID under KEEPREF. Deleting the oldest entries, as a queue does, opens no group. */
export function keepReferences(stream: Stream, ids: readonly StreamId[]): void {
  if (!ids.some((id) => stream.startsBefore(id))) return;
  for (const group of ConsumerGroup.all(stream)) group.indexDangling(ids);
}

/**
 * Removes up to `maxCount` of the oldest `candidateCount` entries, oldest first.
 *
 * @returns The number of entries removed.
 */
export function trimEntries(
  stream: Stream,
  policy: ReferencePolicy,
  candidateCount: number,
  maxCount: number,
): number {
  const count = Math.min(candidateCount, maxCount);
  if (count <= 0) return 0;
  if (policy === 'ACKED') return trimAcknowledged(stream, candidateCount, count);
  if (policy === 'DELREF') {
    const range = { start: stream.firstId, end: stream.idAt(count - 1) };
    for (const group of ConsumerGroup.all(stream)) {
      const ids = group.pendingIds(range);
      // As in Redis, references to entries that were deleted earlier remain.
      group.acknowledge(ids.filter((id) => stream.has(id)));
      group.save();
    }
  }
  stream.deleteRange(0, count);
  return count;
}

/** Skips or removes whole runs of entries, so that a capped XADD does not scan a backlog. */
function trimAcknowledged(stream: Stream, candidateCount: number, maxCount: number): number {
  const groups = ConsumerGroup.all(stream);
  let end = candidateCount;
  for (const { lastDeliveredId } of groups)
    end = Math.min(end, stream.length - stream.countAbove(lastDeliveredId));
  let removed = 0;
  for (let index = 0; index < end && removed < maxCount;) {
    const id = stream.idAt(index);
    const holder = groups.find((group) => group.pendingEntry(id) !== null);
    if (holder !== undefined) {
      index += pendingRunLength(holder, id, index, end - index);
      continue;
    }
    let runEnd = Math.min(end, index + maxCount - removed);
    for (const group of groups) {
      const [next] = group.pendingEntries({ start: id, limit: 1 });
      if (next !== undefined) runEnd = Math.min(runEnd, stream.countBelow(next.id));
    }
    stream.deleteRange(index, runEnd);
    removed += runEnd - index;
    end -= runEnd - index;
  }
  return removed;
}

/** Counts the consecutive pending entries from the pending entry `id` at `index`, by exponential search. */
function pendingRunLength(
  group: ConsumerGroup,
  id: StreamId,
  index: number,
  maxLength: number,
): number {
  const isRun = (length: number): boolean =>
    length <= maxLength && group.countPending(id, group.stream.idAt(index + length - 1)) === length;
  if (!isRun(2)) return 1;
  if (isRun(maxLength)) return maxLength;
  let length = 2;
  while (isRun(2 * length)) length *= 2;
  for (let step = length / 2; step >= 1; step /= 2) if (isRun(length + step)) length += step;
  return length;
}

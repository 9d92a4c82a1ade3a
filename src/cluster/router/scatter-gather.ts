/** Sends work that addresses a range of buckets to every shard in that range. */

import { RkvError } from '../../common/errors.js';
import type { Semaphore, SemaphoreLimits } from '../../common/semaphore.js';
import { Phase } from '../../common/trace.js';
import { isRequest, type ShardWork } from '../../kv/operation.js';
import type { Completed, Replied } from '../../kv/routing.js';
import type { BucketRange } from '../../shard/descriptor.js';
import type { RoutingContext } from './routing-context.js';
import { type Handover, ShardRequest } from './shard-request.js';
import type { Routed } from './types.js';

/**
 * Limits concurrent scans, since each buffers a page from every shard. Two saturate the thread.
 * With eight, pages get promoted to V8's old generation, memory grows four times as fast, and write
 * throughput drops to a third.
 */
export const SCAN_CONCURRENCY: SemaphoreLimits = { permits: 2, maxWaiters: 1024 };

type RangeWork = ShardWork & { readonly buckets: BucketRange };
type Done = (responses: readonly (Replied | Completed)[] | RkvError) => void;

/** Divides the buckets among their current shards. */
export function partition(
  shardStarts: readonly number[],
  { first, last }: BucketRange,
): BucketRange[] {
  const starts = [first, ...shardStarts.filter((bucket) => bucket > first && bucket <= last)];
  return starts.map((bucket, i) => ({ first: bucket, last: (starts[i + 1] ?? last + 1) - 1 }));
}

/**
 * Calls `done` with one response per shard, in any order. The parts are not atomic. If one fails, a
 * client's request fails with `OUTCOME_UNKNOWN` if any write may have been applied, or else with the
 * first error.
 *
 * @param scans - If given, the work waits for one of its permits.
 */
export function scatterGather(
  context: RoutingContext,
  routed: Routed<RangeWork>,
  scans: Semaphore | null,
  done: Done,
): void {
  if (context.routing.firstBuckets().length === 0) {
    done(new RkvError('NO_LEADER', 'there is no routing table yet', { hint: 'rkv status' }));
    return;
  }
  if (scans === null) {
    sendToAll(context, routed, done);
    return;
  }
  routed.trace?.enter(Phase.admission);
  const accepted = scans.acquire({
    deadline: routed.deadline,
    onAcquired: () =>
      sendToAll(context, routed, (responses) => {
        scans.release();
        done(responses);
      }),
    onRejected: () =>
      done(
        new RkvError(
          'TIMEOUT',
          'the scan timed out waiting for other scans; retry with fewer concurrent scans',
        ),
      ),
  });
  if (!accepted) done(new RkvError('OVERLOADED', 'too many scans are queued; retry later'));
}

function sendToAll(context: RoutingContext, routed: Routed<RangeWork>, done: Done): void {
  const { work } = routed;
  const responses: (Replied | Completed)[] = [];
  let remaining = 1;
  let error: RkvError | null = null;
  const finish = (): void => {
    if (error === null) done(responses);
    else if (isRequest(work) && work.isWrite && responses.length > 0 && error.kind === 'refused') {
      const message = `the command was only partly applied because one shard rejected it: ${error.message}`;
      done(new RkvError('OUTCOME_UNKNOWN', message, { cause: error }));
    } else done(error);
  };
  // A part whose shard has split is handed over, and divided again under the same request ID.
  const send = (range: BucketRange, handover: Handover | null): void => {
    const parts = partition(context.routing.firstBuckets(), range);
    remaining += parts.length - 1;
    let unfinished = parts.length;
    const shared = handover && { ...handover, end: () => void (--unfinished || handover.end()) };
    const { deadline } = handover ?? routed;
    for (const buckets of parts) {
      const trace = routed.trace?.fork();
      const part = { ...routed, deadline, trace, work: { ...work, buckets } };
      new ShardRequest(context, part, buckets.first, [], shared, (response) => {
        routed.trace?.join(trace);
        if (!(response instanceof RkvError)) {
          if (response.kind === 'handover') return send(buckets, response);
          responses.push(response);
        } else if (error === null || response.kind === 'unknown') error = response;
        if (--remaining === 0) finish();
      }).run();
    }
  };
  send(work.buckets, null);
}

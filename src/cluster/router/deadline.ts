/**
 * The one rule by which a request's deadline moves: a timeout should mean that the request's shards are
 * unavailable, so a delay with another known cause does not count against it.
 *
 * | Delay | The request gets | Which requests |
 * |---|---|---|
 * | `back-pressure`, `archive-mark` | The time back | Patient ones |
 * | `transfer` | The time that a narrow link needs | Patient ones |
 * | `rebalance` | A timeout from its shards' last progress | Patient ones |
 * | `long-command`, `write-group` | The time back | All |
 * | `write-fence` | At least `MIN_REMAINING_MS` | Those whose client set no deadline, even if it has left |
 * | `repeated-read` | At least `MIN_REMAINING_MS` | All |
 *
 * A request is patient if its client has set no deadline and is still connected (`isPatient`). Once the
 * client has left, later writes to the same keys wait for the request, so it should end soon.
 *
 * The code in which a request waits only reports the delay, and bounds how long it can last. A transaction
 * that starts over after a long command has a new timeout instead (`Transaction.next`).
 *
 * @see docs/internals/execution.md, "Deadlines"
 */

import { transferMs } from '../../api/limits.js';
import { unreachable } from '../../common/assert.js';
import type { MonoMs } from '../../common/time.js';
import type { RebalanceGrace } from './rebalance-grace.js';
import { isPatient, type Routed } from './types.js';

/** Enough for one try. A write that timed out in flight would have an unknown outcome. */
const MIN_REMAINING_MS = 1000;

export type Delay =
  /** The request has waited for admission, or for a write window. */
  | { readonly reason: 'back-pressure'; readonly waitedMs: number }
  /** A flush has waited for the archiver to take a mark. */
  | { readonly reason: 'archive-mark'; readonly waitedMs: number }
  /** It is about to be sent, and shares the links with this many bytes of large writes. */
  | { readonly reason: 'transfer'; readonly bytes: number }
  /** It has waited for a long command, directly or behind a write that does. */
  | { readonly reason: 'long-command'; readonly waitedMs: number }
  /** The write fence sent it in a request group that ended before it, perhaps for another member's shard. */
  | { readonly reason: 'write-group'; readonly waitedMs: number }
  /** The write fence has just released it. Timed out in flight, it could be applied after later writes. */
  | { readonly reason: 'write-fence'; readonly now: MonoMs }
  /** A read runs again to recover its reply, and a long command may have used up the deadline. */
  | { readonly reason: 'repeated-read'; readonly now: MonoMs }
  /** It is about to try again, and its shards may be moving, splitting or electing a leader. */
  | {
      readonly reason: 'rebalance';
      readonly grace: RebalanceGrace;
      /** The deadline from which the limit on this kind of extension counts. */
      readonly originalDeadline: MonoMs;
      readonly targets: readonly { readonly bucket: number }[];
    };

/** Returns the request's deadline after a delay, on the node's monotonic clock. It is never earlier. */
export function deadlineAfter(
  { deadline, requester }: Pick<Routed, 'deadline' | 'requester'>,
  delay: Delay,
): MonoMs {
  switch (delay.reason) {
    case 'back-pressure':
    case 'archive-mark':
      return isPatient(requester) ? ((deadline + delay.waitedMs) as MonoMs) : deadline;
    case 'transfer':
      if (!isPatient(requester)) return deadline;
      return (deadline + transferMs(delay.bytes)) as MonoMs;
    case 'rebalance':
      if (!isPatient(requester)) return deadline;
      return later(deadline, delay.grace.deadline(delay.originalDeadline, delay.targets));
    case 'long-command':
    case 'write-group':
      return (deadline + delay.waitedMs) as MonoMs;
    case 'write-fence':
      return requester?.isPatient ? later(deadline, delay.now + MIN_REMAINING_MS) : deadline;
    case 'repeated-read':
      return later(deadline, delay.now + MIN_REMAINING_MS);
    default:
      return unreachable(delay);
  }
}

const later = (a: number, b: number): MonoMs => Math.max(a, b) as MonoMs;

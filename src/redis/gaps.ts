/**
 * The rule for what a connection may run after a failure, on both ports.
 *
 * A command that the cluster fails to run leaves a gap in the pipeline. Every command that is ordered
 * after a gap is refused, since it would take effect without the failed command or before it. A refused
 * command is a gap too. Commands that need no data, such as SELECT and MULTI, always run, so that the
 * client and the server agree on the connection's state.
 */

import { RkvError } from '../api/errors.js';
import { isErrorReply } from '../api/reply.js';
import type { RoutedResponse } from '../cluster/router/types.js';
import { slotToBucket } from '../shard/slot.js';
import type { Lane, PendingCommand } from './lane.js';
import { isPerSlot } from './ordering.js';

export const SKIPPED = new RkvError(
  'NOT_READY',
  'not run, because another command of the pipeline failed',
);

export const mayHaveApplied = (result: RoutedResponse): boolean =>
  result instanceof RkvError && (result.kind === 'unknown' || result.kind === 'fatal');

/** A full disk leaves no gap: like OOM in Redis, it must let the deletes behind the command run. */
function leavesGap(result: RoutedResponse): boolean {
  if (result instanceof RkvError)
    return result.retryable ? result.code !== 'FULL' : mayHaveApplied(result);
  // A long command that the node had to stop fails with a reply.
  return isErrorReply(result) && result.code === 'NOT_READY';
}

export class Gaps {
  /**
   * For each value of `PendingCommand.bucket`, the commands whose replies end the gap: the first that
   * failed, and those that were refused while in a lane. If later arrivals counted too, the gap would
   * never end on a busy connection.
   */
  readonly #failed = new Map<number | null, PendingCommand[]>();

  /** @param result - The response to a request of the command, or what its handler threw. */
  onResult(command: PendingCommand, result: RoutedResponse): void {
    if (!leavesGap(result)) return;
    const wasInLane = command.lane !== null;
    // All later commands are refused already. A gap in this bucket would also stop its lane's earlier ones.
    if (result === SKIPPED && !wasInLane && this.#failed.has(null)) return;
    const failed = this.#failed.get(command.bucket);
    if (failed === undefined) this.#failed.set(command.bucket, [command]);
    else if (wasInLane) failed.push(command);
  }

  /** Whether the commands left in a lane must be refused. A gap elsewhere is not ordered before them. */
  isInLane({ bucket }: Lane): boolean {
    return this.#failed.size > 0 && this.#failed.has(bucket);
  }

  /** Whether a command that was sent after the failed ones must be refused. */
  refuses({ ordering }: PendingCommand): boolean {
    const failed = this.#failed;
    if (failed.size === 0) return false;
    if (!isPerSlot(ordering) || failed.has(null)) return true;
    return ordering.some((slot) => failed.has(slotToBucket(slot)));
  }

  /** Call between pipelines. Forgets the failures that the client has been told about. */
  clearReported(): void {
    if (this.#failed.size === 0) return;
    for (const [bucket, commands] of this.#failed)
      if (commands.every(({ isReplied }) => isReplied)) this.#failed.delete(bucket);
  }
}

/**
 * Keeps a pipeline in order when the cluster fails to run one of its commands.
 *
 * A client sends `SET k 1` and `INCR k` together, and the SET fails because its shard has no leader. If the
 * INCR ran, it would take effect without the SET, or before the client's retry of it. So the failed
 * command leaves a *gap*, and the commands behind a gap are refused with `SKIPPED`.
 *
 * - **Cause.** A retryable error or an unknown outcome leaves a gap, and so does `SKIPPED` itself. An error
 *   that Redis would give too, such as WRONGTYPE, does not. Neither does any failure of a query (`isQuery`).
 * - **Scope.** A gap stops the commands that must follow the failed one (ordering.ts). It covers one
 *   bucket if that command was ordered only within its slot, and otherwise the whole connection. Commands
 *   wait in *lanes* (lane.ts), which have the same scopes. Of those that wait already, a gap stops only
 *   the ones in its own lane, because those in other lanes may precede the failed command.
 * - **End.** A gap closes once the failure has been sent to the client and no input is left, since the
 *   client may have sent any further command in response to the failure.
 *
 * Commands that need no data, such as SELECT and MULTI, always run, so that the client and the server
 * agree on the connection's state.
 */

import { isErrorReply } from '../../api/reply.js';
import type { RoutedResponse } from '../../cluster/router/types.js';
import { RkvError } from '../../common/errors.js';
import { slotToBucket } from '../../shard/slot.js';
import type { Lane, PendingCommand } from './lane.js';
import { isPerSlot } from './ordering.js';

export const SKIPPED = new RkvError(
  'NOT_READY',
  'not run, because another command of the pipeline failed',
);

/** Whether the result is an error that leaves open if the command took effect. */
export const mayHaveApplied = (result: RoutedResponse): boolean =>
  result instanceof RkvError && (result.kind === 'unknown' || result.kind === 'fatal');

/** A full disk leaves no gap: like OOM in Redis, it must let the deletes behind the command run. */
function leavesGap(result: RoutedResponse): boolean {
  if (result instanceof RkvError)
    return result.retryable ? result.code !== 'FULL' : mayHaveApplied(result);
  // A long command that the node had to stop fails with a reply.
  return isErrorReply(result) && result.code === 'NOT_READY';
}

/**
 * Whether the command only reads a secondary index, like FT.SEARCH. A query can time out, or meet an index
 * that is still filling, in a healthy cluster. A gap would then fail the unrelated callers that share its
 * connection. A query is a barrier (ordering.ts), so the commands behind it start only after it has failed,
 * and it cannot see their writes.
 *
 * Other reads do leave a gap: if `LRANGE q 0 9` fails, `LTRIM q 10 -1` would discard unread elements.
 */
const isQuery = ({ entry: { spec } }: PendingCommand): boolean =>
  spec.group === 'search' && spec.flags.includes('readonly');

/** The scope of a gap that is not limited to one bucket. See `PendingCommand.bucket`. */
const WHOLE_CONNECTION = null;

/** The open gaps of one connection. */
export class Gaps {
  /** For each scope with a gap, the commands whose replies must be sent before the gap closes. */
  readonly #open = new Map<number | typeof WHOLE_CONNECTION, PendingCommand[]>();

  /**
   * Opens or prolongs a gap if the command has failed.
   *
   * @param result - The response to a request of the command, or what its handler threw.
   */
  onResult(command: PendingCommand, result: RoutedResponse): void {
    if (!leavesGap(result) || isQuery(command)) return;
    const wasInLane = command.lane !== null;
    const wasRefusedOnArrival = result === SKIPPED && !wasInLane;
    // The connection's gap already stops all later commands. A second gap, in this command's bucket,
    // would also stop the commands in that bucket's lane, which may precede the failure.
    if (wasRefusedOnArrival && this.#open.has(WHOLE_CONNECTION)) return;
    const failed = this.#open.get(command.bucket);
    if (failed === undefined) this.#open.set(command.bucket, [command]);
    // If new arrivals prolonged a gap too, it would never close on a busy connection.
    else if (wasInLane) failed.push(command);
  }

  /** Whether the commands that already wait in a lane must be refused. Only the lane's own gap counts. */
  refusesQueued({ bucket }: Lane): boolean {
    return this.#open.size > 0 && this.#open.has(bucket);
  }

  /** Whether a command that is not in a lane yet must be refused. It was sent after every failed one. */
  refusesNew({ ordering }: PendingCommand): boolean {
    const open = this.#open;
    if (open.size === 0) return false;
    if (!isPerSlot(ordering) || open.has(WHOLE_CONNECTION)) return true;
    return ordering.some((slot) => open.has(slotToBucket(slot)));
  }

  /** Closes the gaps whose failures have been sent to the client. Call it when no input is left. */
  closeReported(): void {
    if (this.#open.size === 0) return;
    for (const [scope, failed] of this.#open)
      if (failed.every(({ isReplied }) => isReplied)) this.#open.delete(scope);
  }
}

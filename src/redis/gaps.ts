/**
 * The rule for what a connection may run after a failure, on both ports.
 *
 * A command that the cluster fails to run leaves a gap in the pipeline. Every command that is ordered
 * after a gap is refused, since it would take effect without the failed command or before it. A refused
 * command is a gap too. Commands that need no data, such as SELECT and MULTI, always run, so that the
 * client and the server agree on the connection's state.
 */

import { RkvError } from '../api/errors.js';
import type { PendingCommand } from './lane.js';

export const SKIPPED = new RkvError(
  'NOT_READY',
  'not run, because another command of the pipeline failed',
);

export const mayHaveApplied = (result: unknown): boolean =>
  result instanceof RkvError && (result.kind === 'unknown' || result.kind === 'fatal');

/** A full disk leaves no gap: like OOM in Redis, it must let the deletes behind the command run. */
const leavesGap = (result: unknown): boolean =>
  result instanceof RkvError &&
  (result.retryable ? result.code !== 'FULL' : mayHaveApplied(result));

export class Gaps {
  /** The first failed command for each value of `PendingCommand.bucket`. */
  readonly #failed = new Map<number | null, PendingCommand>();

  /**
   * @param result - The response to a request of the command, or what its handler threw.
   * @returns Whether it leaves a gap.
   */
  onResult(command: PendingCommand, result: unknown): boolean {
    if (!leavesGap(result)) return false;
    if (!this.#failed.has(command.bucket)) this.#failed.set(command.bucket, command);
    return true;
  }

  /** Whether a command that was sent after the failed ones must be refused. */
  refuses({ bucket }: PendingCommand): boolean {
    const failed = this.#failed;
    return failed.size > 0 && (bucket === null || failed.has(null) || failed.has(bucket));
  }

  /** Call between pipelines. Forgets the failures that the client has been told about. */
  clearReported(): void {
    if (this.#failed.size === 0) return;
    for (const [bucket, { isReplied }] of this.#failed) if (isReplied) this.#failed.delete(bucket);
  }
}

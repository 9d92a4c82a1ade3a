/**
 * Runs the bulk phases of a benchmark (prefill, read-back, cleanup). Commands are retried, so a
 * slow reply or an election does not abort the phase; only a long stall does.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { RkvError } from '../../common/errors.js';
import type { Reply } from '../../common/reply.js';
import type { Command } from '../../common/request.js';
import type { Target } from './types.js';

const MAX_IN_FLIGHT = 512;
const RETRY_DELAY_MS = 100;

export interface BulkJob {
  /** Returns the next command, or undefined when there are no more. */
  next(): Command | undefined;
  onReply(command: Command, reply: Reply): void;
  /**
   * Returns the replacement for a command that was rejected or has an unknown outcome, or undefined
   * to skip it. By default the same command is resent.
   */
  readonly retryWith?: (command: Command, error: RkvError) => Command | undefined;
  /** Maximum number of concurrent commands. Defaults to `MAX_IN_FLIGHT`. */
  readonly inFlight?: number;
}

/** Rejects on a non-retryable error, or when no command has succeeded for `stallTimeoutMs`. */
export async function runBulk(
  target: Target,
  bulk: BulkJob,
  stallTimeoutMs: number,
): Promise<void> {
  let lastSuccessAt = performance.now();
  let finished = false;
  const submit = (command: Command): Promise<Reply | RkvError> =>
    new Promise((resolve) => target.submit(command, resolve));

  const submitWithRetry = async (first: Command): Promise<void> => {
    for (let command: Command | undefined = first; command !== undefined; ) {
      const reply = await submit(command);
      if (!(reply instanceof RkvError)) {
        lastSuccessAt = performance.now();
        bulk.onReply(command, reply);
        return;
      }
      const isTransient = reply.retryable || reply.kind === 'unknown';
      if (!isTransient || performance.now() - lastSuccessAt > stallTimeoutMs) throw reply;
      await delay(RETRY_DELAY_MS);
      if (bulk.retryWith !== undefined) command = bulk.retryWith(command, reply);
    }
  };
  const worker = async (): Promise<void> => {
    for (let command = bulk.next(); command !== undefined && !finished; command = bulk.next()) {
      await submitWithRetry(command);
    }
  };
  try {
    await Promise.all(Array.from({ length: bulk.inFlight ?? MAX_IN_FLIGHT }, worker));
  } finally {
    finished = true;
  }
}

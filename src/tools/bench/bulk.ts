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
const REST_MS = 100;

export interface Bulk {
  /** Returns the next command, or undefined when there are no more. */
  next(): Command | undefined;
  take(command: Command, answer: Reply): void;
  /**
   * Returns the replacement for a command that was rejected or has an unknown outcome, or undefined
   * to skip it. By default the same command is resent.
   */
  readonly again?: (command: Command, error: RkvError) => Command | undefined;
  /** Maximum number of concurrent commands. Defaults to `MAX_IN_FLIGHT`. */
  readonly inFlight?: number;
}

/** Rejects on a non-retryable error, or when no command has succeeded for `stallTimeoutMs`. */
export async function runBulk(target: Target, bulk: Bulk, patienceMs: number): Promise<void> {
  let lastGood = performance.now();
  let isOver = false;
  const answerTo = (command: Command): Promise<Reply | RkvError> =>
    new Promise((resolve) => target.submit(command, resolve));

  const getThrough = async (first: Command): Promise<void> => {
    for (let command: Command | undefined = first; command !== undefined; ) {
      const answer = await answerTo(command);
      if (!(answer instanceof RkvError)) {
        lastGood = performance.now();
        bulk.take(command, answer);
        return;
      }
      const mayPass = answer.retryable || answer.kind === 'unknown';
      if (!mayPass || performance.now() - lastGood > patienceMs) throw answer;
      await delay(REST_MS);
      if (bulk.again !== undefined) command = bulk.again(command, answer);
    }
  };
  const work = async (): Promise<void> => {
    for (let command = bulk.next(); command !== undefined && !isOver; command = bulk.next()) {
      await getThrough(command);
    }
  };
  try {
    await Promise.all(Array.from({ length: bulk.inFlight ?? MAX_IN_FLIGHT }, work));
  } finally {
    isOver = true;
  }
}

/**
 * Commands around a run that must all get through: keys are filled, read back, deleted. One slow
 * answer among a hundred thousand, or an election, ends nothing; a silence does.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { RkvError } from '../../common/errors.js';
import type { Reply } from '../../common/reply.js';
import type { Command } from '../../common/request.js';
import type { Target } from './types.js';

const MAX_IN_FLIGHT = 512;
const REST_MS = 100;

export interface Bulk {
  /** Undefined: no more. */
  next(): Command | undefined;
  take(command: Command, answer: Reply): void;
  /**
   * What goes in the place of one that was refused, or whose outcome is unknown; undefined: nothing
   * does. Without it the same command goes again.
   */
  readonly again?: (command: Command, error: RkvError) => Command | undefined;
  /** So many commands at a time at most; undefined: as many as a client may have on their way. */
  readonly inFlight?: number;
}

/** Rejects with the error of a command when none has got through for `patienceMs`. */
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

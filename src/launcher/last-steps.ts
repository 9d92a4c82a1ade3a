/** How a supervisor ends: step by step, and to the end, whatever goes wrong on the way. */
import { writeSync } from 'node:fs';
import { toRkvError } from '../common/errors.js';

/**
 * One line for the log of the supervisor: stderr. Written at once and without an error event,
 * because the full disk that is told of may be the one of the log.
 */
export function tellLog(sentence: string): void {
  try {
    writeSync(2, `${new Date().toISOString()} ${sentence}\n`);
  } catch {
    // nobody is left to tell
  }
}

/** Runs the steps in their order. One that fails is told in the log; the next ones still run. */
export async function takeAll(steps: Readonly<Record<string, () => unknown>>): Promise<void> {
  for (const [name, step] of Object.entries(steps)) {
    try {
      await step();
    } catch (thrown) {
      tellLog(`${name} failed: ${toRkvError(thrown).message}`);
    }
  }
}

import { writeSync } from 'node:fs';
import { toRkvError } from '../common/errors.js';

/**
 * Writes a line to stderr, the supervisor's log. Synchronous and never throws, because the error
 * being logged may be that the log's own disk is full.
 */
export function logSupervisor(message: string): void {
  try {
    writeSync(2, `${new Date().toISOString()} ${message}\n`);
  } catch {
    // There is nowhere else to report this.
  }
}

/** Runs all steps in order, logging failures instead of stopping at them. */
export async function runCleanupSteps(
  steps: Readonly<Record<string, () => unknown>>,
): Promise<void> {
  for (const [name, step] of Object.entries(steps)) {
    try {
      await step();
    } catch (thrown) {
      logSupervisor(`${name} failed: ${toRkvError(thrown).message}`);
    }
  }
}

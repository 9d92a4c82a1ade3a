/** Signals the processes listed in a cluster record. */

import { RkvError } from '../common/errors.js';
import { isAlive, type ProcessIdentity } from '../common/lockfile.js';
import { STOP_GRACE_MS } from './node.js';
import type { ClusterRecord } from './record.js';

/**
 * Kills nodes that outlived their supervisor, which happens only if they are hung or suspended.
 * Waits for them to exit and returns their number.
 */
export async function endProcesses(record: ClusterRecord): Promise<number> {
  const left = record.nodes.flatMap(({ process: mark }) => (mark && isAlive(mark) ? [mark] : []));
  await end(left, 'SIGKILL', KILLED_MS);
  return left.length;
}

/** SIGKILL takes milliseconds unless the process is in uninterruptible sleep. */
const KILLED_MS = 5000;
/** Must exceed the time that the supervisor gives its nodes to stop. */
const STOPPED_MS = 2 * STOP_GRACE_MS;

/** Resumes a suspended process (Ctrl-Z), so that it can handle a stop request. */
export function resume(mark: ProcessIdentity): void {
  if (isAlive(mark)) send(mark, 'SIGCONT');
}

/** Sends SIGTERM to a supervisor and waits for it to exit. Rejects with `NOT_READY` on timeout. */
export async function endSupervisor(mark: ProcessIdentity): Promise<void> {
  if (await end([mark], 'SIGTERM', STOPPED_MS)) return;
  throw new RkvError(
    'NOT_READY',
    `timed out waiting for the supervisor (process ${mark.pid}) to exit`,
    {
      hint: `kill -9 ${mark.pid}, which also stops its nodes`,
    },
  );
}

/** Returns true if all processes exited within the timeout. */
async function end(
  marks: readonly ProcessIdentity[],
  signal: NodeJS.Signals,
  timeoutMs: number,
): Promise<boolean> {
  for (const mark of marks.filter(isAlive)) send(mark, signal);
  const deadline = performance.now() + timeoutMs;
  while (marks.some(isAlive) && performance.now() < deadline) {
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  return !marks.some(isAlive);
}

function send({ pid }: ProcessIdentity, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {
    // The process exited after the liveness check.
  }
}

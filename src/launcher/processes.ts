/** Ending processes that the record of a cluster names. */

import { RkvError } from '../common/errors.js';
import { isAlive, type ProcessIdentity } from '../common/lockfile.js';
import { STOP_GRACE_MS } from './node.js';
import type { ClusterRecord } from './record.js';

/**
 * Kills node processes that outlived their supervisor: they end by themselves, unless they hang or
 * were stopped. Resolves when they are gone.
 */
export async function endProcesses(record: ClusterRecord): Promise<number> {
  const left = record.nodes.flatMap(({ process: mark }) => (mark && isAlive(mark) ? [mark] : []));
  await end(left, 'SIGKILL', KILLED_MS);
  return left.length;
}

/** A kill is a matter of milliseconds, but for a process that hangs in the kernel. */
const KILLED_MS = 5000;
/** More than nodes are given to stop. */
const STOPPED_MS = 2 * STOP_GRACE_MS;

/** One that was stopped, as by Ctrl-Z, could not be asked to end, nor end by itself. */
export function resume(mark: ProcessIdentity): void {
  if (isAlive(mark)) send(mark, 'SIGCONT');
}

/** Has a supervisor stop its nodes that cannot be asked to. Rejects with NOT_READY. */
export async function endSupervisor(mark: ProcessIdentity): Promise<void> {
  if (await end([mark], 'SIGTERM', STOPPED_MS)) return;
  throw new RkvError('NOT_READY', `process ${mark.pid}, which runs the cluster, does not end`, {
    hint: `kill -9 ${mark.pid}; its nodes end with it`,
  });
}

/** True when all of them are gone. */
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
    // gone between the look and the signal
  }
}

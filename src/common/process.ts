/** Signals and the state of operating-system processes. */
import { readFileSync } from 'node:fs';
import { constants } from 'node:os';

export const TERMINATION_SIGNALS: readonly NodeJS.Signals[] = ['SIGINT', 'SIGTERM', 'SIGHUP'];

/** The conventional exit code of a process that a signal has ended. */
export const signalExitCode = (signal: NodeJS.Signals): number => 128 + constants.signals[signal];

/** Handles signals, by default the termination signals. Returns a function that removes the handler. */
export function onSignals(
  handler: (signal: NodeJS.Signals) => void,
  signals = TERMINATION_SIGNALS,
): () => void {
  for (const signal of signals) process.on(signal, handler);
  return () => {
    for (const signal of signals) process.off(signal, handler);
  };
}

/**
 * Returns null if the process or /proc does not exist.
 *
 * @see proc_pid_stat(5)
 */
export function readProcessStat(pid: number) {
  try {
    const text = readFileSync(`/proc/${pid}/stat`, 'latin1');
    // The parenthesized command name may itself contain parentheses and spaces.
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
    const stat = {
      pid,
      state: fields[0] ?? '',
      parent: Number(fields[1]),
      group: Number(fields[2]),
      session: Number(fields[3]),
      /** The foreground process group of its controlling terminal. */
      foregroundGroup: Number(fields[5]),
      /** In kernel ticks since boot. */
      startTicks: Number(fields[19]),
    };
    return Number.isFinite(stat.startTicks) ? stat : null;
  } catch {
    return null;
  }
}

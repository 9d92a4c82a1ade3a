/** Signal handlers and exit codes. */
import { constants } from 'node:os';
import { CONSOLE_SIGNALS } from './platform.js';

export const TERMINATION_SIGNALS: readonly NodeJS.Signals[] = [
  'SIGINT',
  'SIGTERM',
  'SIGHUP',
  ...CONSOLE_SIGNALS,
];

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

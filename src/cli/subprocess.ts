/** Helpers for commands that run the user's own command, given after `--`. */

import type { ChildProcess } from 'node:child_process';
import { HAS_POSIX_SIGNALS, isInForeground } from '../common/platform.js';
import { signalExitCode } from '../common/process.js';
import { printToStderr } from './output.js';

/** Like Node's `spawn`, but also runs the batch files of Windows, such as npm.cmd. */
export { spawn as spawnCommand } from 'cross-spawn';

/** The exit codes that POSIX shells use. */
const EXIT_NOT_EXECUTABLE = 126;
const EXIT_NOT_FOUND = 127;

/** Removes and returns everything after `--`, so that oclif never takes its flags for ours. */
export function takeCommandLine(argv: string[]): string[] {
  const separator = argv.indexOf('--');
  return separator < 0 ? [] : argv.splice(separator).slice(1);
}

/** Returns the exit code as a shell would report it. Rejects if the process could not start. */
export function waitForExit(child: ChildProcess): Promise<number> {
  return new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('exit', (code, signal) => resolve(code ?? signalExitCode(signal as NodeJS.Signals)));
  });
}

/**
 * Whether the child has also received a signal that this process received. A terminal sends Ctrl-C
 * to its whole foreground group, and many programs skip their cleanup on a second signal. Node.js
 * does not report the sender, so any SIGINT in the foreground counts as Ctrl-C. On Windows, every
 * signal comes from the console.
 */
export const isDeliveredByTerminal = (signal: unknown, { pid }: ChildProcess): boolean =>
  HAS_POSIX_SIGNALS
    ? signal === 'SIGINT' && pid !== undefined && [process.pid, pid].every(isInForeground)
    : signal !== undefined;

/** Prints why a command could not start, and returns the exit code for that. */
export function reportSpawnError(command: string, error: unknown): number {
  const { code } = error as NodeJS.ErrnoException;
  const isMissing = code === 'ENOENT';
  printToStderr(`rkv: cannot run '${command}': ${isMissing ? 'not found' : code}`);
  return isMissing ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE;
}

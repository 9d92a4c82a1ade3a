/** Helpers for commands that run the user's own command, given after `--`. */
import type { ChildProcess } from 'node:child_process';
import { constants } from 'node:os';

/** The exit codes that POSIX shells use. */
const EXIT_NOT_EXECUTABLE = 126;
const EXIT_NOT_FOUND = 127;
export const signalExitCode = (signal: NodeJS.Signals): number => 128 + constants.signals[signal];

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

/** Prints why a command could not start, and returns the exit code for that. */
export function reportSpawnError(command: string, error: unknown): number {
  const { code } = error as NodeJS.ErrnoException;
  const isMissing = code === 'ENOENT';
  process.stderr.write(`rkv: cannot run '${command}': ${isMissing ? 'not found' : code}\n`);
  return isMissing ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE;
}

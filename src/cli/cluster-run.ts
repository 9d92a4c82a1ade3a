/** Implements `cluster run`. Stdin and stdout belong to the user's command. */
import { type ChildProcess, spawn } from 'node:child_process';
import { constants } from 'node:os';
import { TERMINATION_SIGNALS } from '../common/signals.js';
import {
  startTemporaryCluster,
  type TemporaryClusterOptions,
} from '../launcher/temporary-cluster.js';

/** The exit codes that POSIX shells use. */
const EXIT_NOT_EXECUTABLE = 126;
const EXIT_NOT_FOUND = 127;
const signalExitCode = (signal: NodeJS.Signals): number => 128 + constants.signals[signal];

/**
 * Runs a command against a temporary cluster and returns its exit code. A termination signal
 * cancels the startup or is forwarded to the command, which keeps its cluster until it exits.
 */
export async function clusterRun(
  options: TemporaryClusterOptions,
  command: string,
  args: readonly string[],
): Promise<number> {
  const startup = new AbortController();
  let child: ChildProcess | undefined;
  const onSignal = (signal: NodeJS.Signals): void => {
    if (child === undefined) startup.abort(signal);
    else child.kill(signal);
  };
  for (const signal of Object.keys(TERMINATION_SIGNALS)) process.on(signal, onSignal);
  try {
    const cluster = await startTemporaryCluster({ ...options, signal: startup.signal });
    let code: number;
    try {
      child = spawn(command, args, { stdio: 'inherit', env: { ...process.env, ...cluster.env } });
      code = await waitForExit(child);
    } catch (error) {
      const { code: reason } = error as NodeJS.ErrnoException;
      const isMissing = reason === 'ENOENT';
      await cluster.stop();
      process.stderr.write(`rkv: cannot run '${command}': ${isMissing ? 'not found' : reason}\n`);
      return isMissing ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE;
    }
    await cluster.stop({ keepLogs: code !== 0 });
    if (code !== 0) {
      process.stderr.write(
        `rkv: '${command}' exited with ${code}; node logs are in ${cluster.logDir}\n`,
      );
    }
    return code;
  } catch (error) {
    if (startup.signal.aborted) return signalExitCode(startup.signal.reason);
    throw error;
  } finally {
    for (const signal of Object.keys(TERMINATION_SIGNALS)) process.off(signal, onSignal);
  }
}

function waitForExit(child: ChildProcess): Promise<number> {
  return new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('exit', (code, signal) => resolve(code ?? signalExitCode(signal as NodeJS.Signals)));
  });
}

/** Implements `cluster run`. Stdin and stdout belong to the user's command. */
import type { ChildProcess } from 'node:child_process';
import { onSignals, signalExitCode } from '../common/process.js';
import {
  startTemporaryCluster,
  type TemporaryClusterOptions,
} from '../launcher/temporary-cluster.js';
import { printToStderr } from './output.js';
import {
  isDeliveredByTerminal,
  reportSpawnError,
  spawnCommand,
  waitForExit,
} from './subprocess.js';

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
  const unlisten = onSignals((signal) => {
    if (child === undefined) startup.abort(signal);
    else if (!isDeliveredByTerminal(signal, child)) child.kill(signal);
  });
  try {
    const cluster = await startTemporaryCluster({ ...options, signal: startup.signal });
    let code: number;
    try {
      child = spawnCommand(command, args, {
        stdio: 'inherit',
        env: { ...process.env, ...cluster.env },
      });
      code = await waitForExit(child);
    } catch (error) {
      await cluster.stop();
      return reportSpawnError(command, error);
    }
    await cluster.stop({ keepLogs: code !== 0 });
    if (code !== 0) {
      printToStderr(`rkv: '${command}' exited with ${code}; node logs are in ${cluster.logDir}`);
    }
    return code;
  } catch (error) {
    if (startup.signal.aborted) return signalExitCode(startup.signal.reason);
    throw error;
  } finally {
    unlisten();
  }
}

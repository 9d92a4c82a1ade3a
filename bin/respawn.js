// @ts-check
// Re-executes this process with extra environment variables, forwarding signals to the child and
// exiting with its code. The IPC channel lets the child detect that this wrapper was killed.
import { spawn } from 'node:child_process';
import { constants } from 'node:os';

const FORWARDED = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGUSR2', 'SIGBREAK'];

/** @param {NodeJS.ProcessEnv} environment */
export function respawn(environment) {
  const child = spawn(process.execPath, [...process.execArgv, ...process.argv.slice(1)], {
    env: { ...process.env, ...environment },
    stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
  });
  // Relay the child's status messages to our parent, and the parent's disconnect to the child.
  if (process.send) {
    child.on('message', (message) => process.connected && process.send?.(message));
    process.on('disconnect', () => child.connected && child.disconnect());
  }
  // On Windows, the console has signaled the child too, and `kill` would end it at once.
  /** @param {NodeJS.Signals} signal */
  const forward = (signal) => process.platform === 'win32' || child.kill(signal);
  for (const signal of FORWARDED) process.on(signal, forward);
  child.on('error', (error) => {
    process.stderr.write(`rkv: cannot start: ${error.message}\n`);
    process.exitCode = 70;
  });
  child.on('exit', (code, signal) => {
    process.exit(code ?? 128 + (signal === null ? 0 : constants.signals[signal]));
  });
}

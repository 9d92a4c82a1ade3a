/** Implements `rkv lock`. Stdin and stdout belong to the user's command. */
import { once } from 'node:events';
import type { Client } from '../client/client.js';
import { type Lock, type LockOptions, lockLost, stopGraceMs } from '../client/lock.js';
import { ProcessTree } from './process-tree.js';
import { signalExitCode } from './subprocess.js';

const TERMINATING_SIGNALS: NodeJS.Signals[] = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'];
const OTHER_FORWARDED_SIGNALS: NodeJS.Signals[] = ['SIGUSR1', 'SIGUSR2', 'SIGWINCH'];
/** The longest time between SIGTERM and SIGKILL. */
const MAX_GRACE_MS = 10_000;

interface LockedCommand extends Pick<LockOptions, 'waitMs'> {
  readonly name: string;
  readonly ttlMs: number;
  readonly command: string;
  readonly args: readonly string[];
}

/**
 * Runs a command while holding a lock, and returns its exit code. A termination signal cancels the
 * wait or is forwarded to the command, which keeps the lock until it exits.
 *
 * @throws {RkvError} `LOCK_HELD`, or `LOCK_LOST` once the command has been stopped.
 */
export async function runLocked(
  client: Client,
  { name, command, args, ...options }: LockedCommand,
): Promise<number> {
  const interrupt = new AbortController();
  const { signal: interrupted } = interrupt;
  let tree: ProcessTree | undefined;
  const onSignal = (signal: NodeJS.Signals): void => {
    if (TERMINATING_SIGNALS.includes(signal)) interrupt.abort(signal);
    // Ctrl-Z is ignored: it would suspend the renewals, but not the command.
    if (signal !== 'SIGTSTP') tree?.signal(signal);
  };
  const signals = [...TERMINATING_SIGNALS, ...OTHER_FORWARDED_SIGNALS, 'SIGTSTP'];
  for (const signal of signals) process.on(signal, onSignal);
  try {
    const lock = await client.lock(name, { ...options, signal: interrupted });
    tree = new ProcessTree(command, args, {
      ...process.env,
      RKV_FENCING_TOKEN: String(lock.fencingToken),
      RKV_LOCK_KEY: lock.condition.key,
      RKV_LOCK_VALUE: lock.condition.value,
    });
    await Promise.race([waitForTree(tree, interrupted), once(lock.signal, 'abort')]);
    if (lock.signal.aborted) {
      tree.signal('SIGTERM');
      await tree.killAfter(Math.min(stopGraceMs(options.ttlMs), MAX_GRACE_MS));
      throw lock.signal.reason;
    }
    if (!(await release(lock))) throw lockLost(name);
    return await tree.exited;
  } catch (error) {
    if (tree === undefined && interrupted.aborted) return signalExitCode(interrupted.reason);
    throw error;
  } finally {
    tree?.detach();
    for (const signal of signals) process.off(signal, onSignal);
  }
}

/** An interrupted shell exits before its children, which must not outlast the lock. */
async function waitForTree(tree: ProcessTree, interrupted: AbortSignal): Promise<void> {
  await tree.exited;
  if (!interrupted.aborted) return;
  // Background jobs of a shell ignore SIGINT and SIGQUIT.
  if (interrupted.reason !== 'SIGTERM') tree.signal('SIGTERM');
  await tree.killAfter(MAX_GRACE_MS);
}

/** Returns false if the lock turns out to be lost. An outage does not hide the command's status. */
const release = (lock: Lock): Promise<boolean> =>
  lock.release().catch(({ message }: Error) => {
    process.stderr.write(
      `rkv: cannot release lock '${lock.name}', so it will expire: ${message}\n`,
    );
    return true;
  });

/** Implements `rkv lock`. Stdin and stdout belong to the user's command. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../client/client.js';
import { type Lock, type LockOptions, lockLost, stopGraceMs } from '../client/lock.js';
import { HAS_POSIX_SIGNALS, KILL_SESSION_SCRIPT, listProcesses } from '../common/platform.js';
import { onSignals, signalExitCode, TERMINATION_SIGNALS } from '../common/process.js';
import { JobObject } from '../common/win32.js';
import { printToStderr } from './output.js';
import { reportSpawnError, spawnCommand, waitForExit } from './subprocess.js';

const POLL_MS = 20;
/** SIGKILL takes milliseconds, unless a process is in uninterruptible sleep or has another owner. */
const KILL_TIMEOUT_MS = 1000;
/** Reads the command's process ID, and kills its processes if stdin closes before a second line. */
const WATCHDOG_SCRIPT = `
trap "" HUP INT QUIT TERM
read leader && ! read line || exit
${KILL_SESSION_SCRIPT}`;

/** Returns false if the group has no process that may be signaled. */
function signalGroup(group: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-group, signal);
  } catch {
    return false;
  }
}

/** A running command and its descendants. */
interface ProcessTree {
  /** The exit code of the command itself, or 126 or 127 if it could not start. */
  readonly exited: Promise<number>;
  /** Signals every process, and returns whether there was any. */
  signal(signal: NodeJS.Signals | 0): boolean;
  /** Lets any remaining processes outlive this one. */
  detach(): void;
}

/** Runs a command in its own session, so that it can be stopped together with its descendants. */
class SessionTree implements ProcessTree {
  readonly exited: Promise<number>;
  /** The command's session, and any that its descendants were seen to create. */
  readonly #sessions = new Set<number>();
  /** The processes of the previous scan, by PID, with their start times. */
  #starts: Map<number, string> | undefined;
  /** Stops the command if this process is killed. */
  readonly #watchdog = spawn('/bin/sh', ['-c', WATCHDOG_SCRIPT], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });

  /** Starts the command with this process's standard streams. Call `detach` afterwards. */
  constructor(command: string, args: readonly string[], env: NodeJS.ProcessEnv) {
    this.#watchdog.on('error', () => {
      printToStderr(`rkv: cannot run /bin/sh; '${command}' will survive if rkv is killed`);
    });
    this.#watchdog.stdin.on('error', () => undefined);
    this.exited = this.#run(command, args, env).catch((error) => reportSpawnError(command, error));
  }

  async #run(command: string, args: readonly string[], env: NodeJS.ProcessEnv): Promise<number> {
    const child = spawnCommand(command, args, { detached: true, stdio: 'inherit', env });
    if (child.pid !== undefined) {
      this.#sessions.add(child.pid);
      this.#watchdog.stdin.write(`${child.pid}\n`);
    }
    return waitForExit(child);
  }

  signal(signal: NodeJS.Signals | 0): boolean {
    return [...this.#findGroups()].filter((group) => signalGroup(group, signal)).length > 0;
  }

  detach(): void {
    this.#watchdog.stdin.end(this.#sessions.size > 0 ? '\n' : '');
  }

  /** Programs such as `timeout` and `setsid` leave the command's own process group. */
  #findGroups(): Set<number> {
    const processes = listProcesses();
    if (processes.length === 0) return new Set([...this.#sessions].slice(0, 1));
    // A session's ID is its leader's PID, so a new process with that PID means the session has ended.
    for (const { pid, start } of processes)
      if (this.#starts && this.#starts.get(pid) !== start) this.#sessions.delete(pid);
    this.#starts = new Map(processes.map(({ pid, start }) => [pid, start]));
    const members = new Set(processes.filter(({ session }) => this.#sessions.has(session)));
    // The loop also visits the members that it adds.
    for (const { pid, session } of members) {
      this.#sessions.add(session);
      for (const entry of processes) if (entry.parent === pid) members.add(entry);
    }
    return new Set(Array.from(members, ({ group }) => group));
  }
}

/** Runs a command in a Windows job object, on this process's console. */
class JobTree implements ProcessTree {
  readonly exited: Promise<number>;
  readonly #job = new JobObject();

  constructor(command: string, args: readonly string[], env: NodeJS.ProcessEnv) {
    const run = async () => waitForExit(spawnCommand(command, args, { stdio: 'inherit', env }));
    this.exited = run().catch((error) => reportSpawnError(command, error));
  }

  /** Sends only SIGKILL. The console delivers Ctrl-C itself, and there are no other signals. */
  signal(signal: NodeJS.Signals | 0): boolean {
    if (signal === 'SIGKILL') this.#job.killMembers();
    return this.#job.members().length > 0;
  }

  detach(): void {
    this.#job.release();
  }
}

/** Waits up to `graceMs` for every process to exit, and then kills the rest. */
async function killAfter(tree: ProcessTree, graceMs: number): Promise<void> {
  const killAt = performance.now() + graceMs;
  while (performance.now() < killAt + KILL_TIMEOUT_MS) {
    if (!tree.signal(performance.now() < killAt ? 0 : 'SIGKILL')) return;
    await sleep(POLL_MS);
  }
  tree.signal('SIGKILL');
}

const TERMINATING_SIGNALS: NodeJS.Signals[] = [...TERMINATION_SIGNALS, 'SIGQUIT'];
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
  const unlisten = onSignals(onSignal, [
    ...TERMINATING_SIGNALS,
    ...OTHER_FORWARDED_SIGNALS,
    'SIGTSTP',
  ]);
  try {
    const lock = await client.lock(name, { ...options, signal: interrupted });
    tree = new (HAS_POSIX_SIGNALS ? SessionTree : JobTree)(command, args, {
      ...process.env,
      RKV_FENCING_TOKEN: String(lock.fencingToken),
      RKV_LOCK_KEY: lock.condition.key,
      RKV_LOCK_VALUE: lock.condition.value,
    });
    await Promise.race([waitForTree(tree, interrupted), once(lock.signal, 'abort')]);
    if (lock.signal.aborted) {
      tree.signal(HAS_POSIX_SIGNALS ? 'SIGTERM' : 'SIGKILL');
      await killAfter(tree, Math.min(stopGraceMs(options.ttlMs), MAX_GRACE_MS));
      throw lock.signal.reason;
    }
    if (!(await release(lock))) throw lockLost(name);
    return await tree.exited;
  } catch (error) {
    if (tree === undefined && interrupted.aborted) return signalExitCode(interrupted.reason);
    throw error;
  } finally {
    tree?.detach();
    unlisten();
  }
}

/** An interrupted shell exits before its children, which must not outlast the lock. */
async function waitForTree(tree: ProcessTree, interrupted: AbortSignal): Promise<void> {
  await tree.exited;
  if (!interrupted.aborted) return;
  // Background jobs of a shell ignore SIGINT and SIGQUIT.
  if (interrupted.reason !== 'SIGTERM') tree.signal('SIGTERM');
  await killAfter(tree, MAX_GRACE_MS);
}

/** Returns false if the lock turns out to be lost. An outage does not hide the command's status. */
const release = (lock: Lock): Promise<boolean> =>
  lock.release().catch(({ message }: Error) => {
    printToStderr(`rkv: cannot release lock '${lock.name}', so it will expire: ${message}`);
    return true;
  });

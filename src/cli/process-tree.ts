/** Runs a command in its own session, so that it can be stopped together with its descendants. */
import { spawn } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { reportSpawnError, waitForExit } from './subprocess.js';

const POLL_MS = 20;
/** SIGKILL takes milliseconds, unless a process is in uninterruptible sleep or has another owner. */
const KILL_TIMEOUT_MS = 1000;
/**
 * Reads the command's process ID. If stdin closes before a second line, kills its process group and,
 * on Linux, the other groups of its session. The fields are those of `listProcesses`.
 */
const WATCHDOG_SCRIPT = `
trap "" HUP INT QUIT TERM
read leader && ! read line || exit
kill -s KILL -- "-$leader"
for file in /proc/[0-9]*/stat; do
  read -r stat < "$file" && set -- \${stat##*)} && [ "$4" = "$leader" ] && kill -s KILL -- "-$3"
done`;

interface ProcessEntry {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
}

/** Lists the processes on Linux, except zombies. See proc_pid_stat(5). */
function listProcesses(): ProcessEntry[] {
  return readdirSync('/proc').flatMap((name) => {
    if (!/^\d+$/.test(name)) return [];
    try {
      const stat = readFileSync(`/proc/${name}/stat`, 'latin1');
      const [state, parent, group, session] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
      if (state === 'Z') return [];
      return {
        pid: Number(name),
        parent: Number(parent),
        group: Number(group),
        session: Number(session),
      };
    } catch {
      // The process has just exited.
      return [];
    }
  });
}

/** Returns false if the group has no process that may be signaled. */
function signalGroup(group: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-group, signal);
  } catch {
    return false;
  }
}

export class ProcessTree {
  /** The exit code of the command itself, or 126 or 127 if it could not start. */
  readonly exited: Promise<number>;
  /** The command's session, and any that its descendants were seen to create. */
  readonly #sessions = new Set<number>();
  /** Stops the command if this process is killed. */
  readonly #watchdog = spawn('/bin/sh', ['-c', WATCHDOG_SCRIPT], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });

  /** Starts the command with this process's standard streams. Call `detach` afterwards. */
  constructor(command: string, args: readonly string[], env: NodeJS.ProcessEnv) {
    this.#watchdog.on('error', () => {
      process.stderr.write(`rkv: cannot run /bin/sh; '${command}' will survive if rkv is killed\n`);
    });
    this.#watchdog.stdin.on('error', () => undefined);
    this.exited = this.#run(command, args, env).catch((error) => reportSpawnError(command, error));
  }

  async #run(command: string, args: readonly string[], env: NodeJS.ProcessEnv): Promise<number> {
    const child = spawn(command, args, { detached: true, stdio: 'inherit', env });
    if (child.pid !== undefined) {
      this.#sessions.add(child.pid);
      this.#watchdog.stdin.write(`${child.pid}\n`);
    }
    return waitForExit(child);
  }

  /** Signals every process, and returns whether there was any. */
  signal(signal: NodeJS.Signals | 0): boolean {
    return [...this.#findGroups()].filter((group) => signalGroup(group, signal)).length > 0;
  }

  /** Waits up to `graceMs` for every process to exit, and then kills the rest. */
  async killAfter(graceMs: number): Promise<void> {
    const killAt = performance.now() + graceMs;
    while (performance.now() < killAt + KILL_TIMEOUT_MS) {
      if (!this.signal(performance.now() < killAt ? 0 : 'SIGKILL')) return;
      await sleep(POLL_MS);
    }
    this.signal('SIGKILL');
  }

  /** Lets any remaining processes outlive this one. */
  detach(): void {
    this.#watchdog.stdin.end(this.#sessions.size > 0 ? '\n' : '');
  }

  /** Programs such as `timeout` and `setsid` leave the command's own process group. */
  #findGroups(): Set<number> {
    if (process.platform !== 'linux') return this.#sessions;
    const processes = listProcesses();
    const members = new Set(processes.filter(({ session }) => this.#sessions.has(session)));
    // The loop also visits the members that it adds.
    for (const { pid, session } of members) {
      this.#sessions.add(session);
      for (const entry of processes) if (entry.parent === pid) members.add(entry);
    }
    return new Set(Array.from(members, ({ group }) => group));
  }
}

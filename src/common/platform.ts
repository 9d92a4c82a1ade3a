/** What differs between operating systems. Linux is asked through /proc, because minimal images have no ps. */

import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { readCreationTime, restrictToUser } from './win32.js';

const IS_WINDOWS = process.platform === 'win32';

// Other modules ask for the feature that they need, and not for the operating system.

/**
 * Whether one process can send another a signal that it may handle, or that suspends it, and whether
 * there are process groups. On Windows, every signal that a process sends ends its target at once.
 */
export const HAS_POSIX_SIGNALS = !IS_WINDOWS;
/** Whether a file's mode and owner decide who may access it. Windows has access control lists instead. */
export const HAS_FILE_MODES = !IS_WINDOWS;
/** Whether a local socket is a file. Windows has named pipes instead. */
export const HAS_UNIX_SOCKETS = !IS_WINDOWS;
/** Whether a locked file can be opened or deleted by others. On Windows it cannot. */
export const HAS_ADVISORY_LOCKS = !IS_WINDOWS;
/** Whether a directory can be synced through a read-only handle, on every file system. */
export const CAN_SYNC_DIRECTORIES = !IS_WINDOWS;
/** Whether libuv accepts only one connection per iteration. On Windows it keeps several accepts pending. */
export const ACCEPTS_ONE_AT_A_TIME = !IS_WINDOWS;
/** The signals that only this system's console sends. */
export const CONSOLE_SIGNALS: readonly NodeJS.Signals[] = IS_WINDOWS ? ['SIGBREAK'] : [];

const WINDOWS_RESERVED_NAME = /^(con|prn|aux|nul|com\d|lpt\d)(\.|$)|\.$/i;

/** Whether the system forbids a file of this name. */
export const isReservedFileName = (name: string): boolean =>
  IS_WINDOWS && WINDOWS_RESERVED_NAME.test(name);

/** Names a file for the ES module loader, which would take a drive letter for a URL scheme. */
export const toModuleSpecifier = (path: string): string =>
  IS_WINDOWS ? pathToFileURL(path).href : path;

/** Distinguishes a process from a later one with the same PID. */
export interface ProcessIdentity {
  readonly pid: number;
  /** Start time in kernel ticks since boot, or null if unavailable. */
  readonly startTicks: number | null;
  /** Start time in milliseconds since the epoch. Replaces `startTicks` on systems without /proc. */
  readonly startedAt?: number;
  /** An upper bound of the start time, if that is missing. See `boundStartTime`. */
  readonly startedBefore?: number;
  /** The kernel's boot ID, or null if unavailable. */
  readonly machineBoot: string | null;
  /** Host name, if known. A PID is meaningless on another host. */
  readonly host?: string;
  /** Distinguishes containers on the same host. */
  readonly pidNamespace?: string;
}

/**
 * What has become of a recorded process.
 *
 * - `same`: it is running. Only such a process may be signaled.
 * - `gone`: it has exited, although another process may have its PID.
 * - `unknown`: some process has its PID, but there are no start times to compare.
 * - `elsewhere`: it belongs to another container or host, and cannot be checked.
 */
export type Liveness = 'same' | 'gone' | 'unknown' | 'elsewhere';

/** Returns null if `read` fails, as it does on a system without /proc. */
function readProc(read: () => string): string | null {
  try {
    return read().trim();
  } catch {
    return null;
  }
}

const readBootId = () => readProc(() => readFileSync('/proc/sys/kernel/random/boot_id', 'latin1'));
const pidNamespace = () => readProc(() => readlinkSync('/proc/self/ns/pid'));

/**
 * Returns null if the process or /proc does not exist.
 *
 * @see proc_pid_stat(5)
 */
function readProcessStat(pid: number) {
  try {
    // qemu-user shows a process a made-up /proc/PID/stat of itself, but not of its main thread.
    const text = readFileSync(`/proc/${pid}/task/${pid}/stat`, 'latin1');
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

const PS_TIMEOUT_MS = 10_000;

/** Returns the words of each line that ps prints, or no lines if it fails. */
function ps(columns: readonly string[], selection: readonly string[]): string[][] {
  try {
    const args = [...columns.flatMap((column) => ['-o', `${column}=`]), ...selection];
    // The user's PATH, locale and time zone must not affect the result.
    const output = execFileSync('/bin/ps', args, {
      env: { LC_ALL: 'C', TZ: 'UTC0' },
      encoding: 'latin1',
      stdio: ['ignore', 'pipe', 'ignore'],
      timeout: PS_TIMEOUT_MS,
    });
    return (output.match(/\S.*/g) ?? []).map((line) => line.trim().split(/\s+/));
  } catch {
    return [];
  }
}

/** Without /proc: when a process started, in milliseconds since the epoch, or null if unknown. */
function readStartTime(pid: number): number | 'zombie' | null {
  if (IS_WINDOWS) return readCreationTime(pid);
  const [state, ...date] = ps(['stat', 'lstart'], ['-p', `${pid}`])[0] ?? [];
  if (state?.startsWith('Z')) return 'zombie';
  return Date.parse(`${date.join(' ')} UTC`) || null;
}

function isPidInUse(pid: number): boolean {
  try {
    // A process that failed to spawn is recorded as 0, which kill(2) takes for the caller's group.
    return pid > 0 && process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

/** Returns the identity of a running process. */
export function identifyProcess(pid: number): ProcessIdentity {
  const startTicks = readProcessStat(pid)?.startTicks ?? null;
  const machineBoot = readBootId();
  const startedAt = machineBoot === null ? readStartTime(pid) : null;
  const namespace = pidNamespace();
  return {
    pid,
    startTicks,
    ...(typeof startedAt === 'number' && { startedAt }),
    machineBoot,
    host: hostname(),
    ...(namespace !== null && { pidNamespace: namespace }),
  };
}

/** Covers coarse file times and small corrections of the clock. */
const FILE_TIME_MARGIN_MS = 5000;

/**
 * Completes an identity that was read from `file` and has no start time, because there is no /proc and
 * `ps` failed when it was recorded. A process that is younger than the file has only inherited the PID.
 * The bound never makes a process the `same`, and if the clock misleads it, the kernel's locks still
 * guard the stores.
 */
export function boundStartTime(identity: ProcessIdentity, file: string): ProcessIdentity {
  if (identity.startTicks !== null || identity.startedAt !== undefined) return identity;
  const stat = statSync(file, { throwIfNoEntry: false });
  return stat ? { startedBefore: stat.mtimeMs + FILE_TIME_MARGIN_MS, ...identity } : identity;
}

/** Whether the process would be visible to this one if it were running. */
function isObservable({ machineBoot, host, pidNamespace: namespace }: ProcessIdentity): boolean {
  // A different boot ID with the same host name means this host has rebooted. Host names can
  // change, so they are used only in this case.
  if (machineBoot !== readBootId()) return host === undefined || host === hostname();
  return namespace === undefined || namespace === (pidNamespace() ?? namespace);
}

export function checkLiveness(identity: ProcessIdentity): Liveness {
  if (!isObservable(identity)) return 'elsewhere';
  const { pid, machineBoot } = identity;
  const boot = readBootId();
  if (boot !== null) {
    const stat = machineBoot === boot ? readProcessStat(pid) : null;
    if (stat === null || stat.state === 'Z' || stat.state === 'X') return 'gone';
    if (identity.startTicks === null) return 'unknown';
    return stat.startTicks === identity.startTicks ? 'same' : 'gone';
  }
  if (!isPidInUse(pid)) return 'gone';
  const startedAt = readStartTime(pid);
  if (startedAt === 'zombie' || !isPidInUse(pid)) return 'gone';
  if (startedAt === null) return 'unknown';
  if (identity.startedAt === undefined)
    return startedAt > (identity.startedBefore ?? Infinity) ? 'gone' : 'unknown';
  return startedAt === identity.startedAt ? 'same' : 'gone';
}

/** Whether the process must be assumed to be running here. That is not enough to signal it. */
export const isAlive = (identity: ProcessIdentity): boolean =>
  ['same', 'unknown'].includes(checkLiveness(identity));

/** Does nothing unless the process is running and has been identified by more than its PID. */
export function sendSignal(target: ProcessIdentity, signal: NodeJS.Signals): void {
  try {
    if (checkLiveness(target) === 'same') process.kill(target.pid, signal);
  } catch {
    // The process exited after the liveness check.
  }
}

export interface ProcessEntry {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** The ps of macOS does not report sessions, so there each group counts as one. */
  readonly session: number;
  /** The start time, in a form that is only good for testing equality. */
  readonly start: string;
}

/** Lists the processes of a Unix system, except zombies. Empty if they cannot be listed. */
export function listProcesses(): ProcessEntry[] {
  if (readProcessStat(process.pid) !== null)
    return readdirSync('/proc')
      .filter((name) => /^\d+$/.test(name))
      .flatMap((name) => readProcessStat(Number(name)) ?? [])
      .filter(({ state }) => state !== 'Z')
      .map((stat) => ({ ...stat, start: `${stat.startTicks}` }));
  return ps(['stat', 'pid', 'ppid', 'pgid', 'lstart'], ['-A'])
    .filter(([state]) => !state?.startsWith('Z'))
    .map(([, pid, parent, group, ...date]) => ({
      pid: Number(pid),
      parent: Number(parent),
      group: Number(group),
      session: Number(group),
      start: date.join(' '),
    }));
}

/**
 * Shell code that kills the process group `$leader`. On Linux it also kills the other groups of that
 * session (for the fields, see proc_pid_stat(5)), and elsewhere the groups of its descendants.
 */
export const KILL_SESSION_SCRIPT =
  process.platform === 'linux'
    ? `
kill -s KILL -- "-$leader"
for file in /proc/[0-9]*/stat; do
  read -r stat < "$file" && set -- \${stat##*)} && [ "$4" = "$leader" ] && kill -s KILL -- "-$3"
done`
    : `
others=$(/bin/ps -A -o pid= -o ppid= -o pgid= | awk -v leader="$leader" '
  { parent[$1] = $2; group[$1] = $3 }
  END {
    found[leader] = 1
    do {
      added = 0
      for (pid in parent)
        if ((group[parent[pid]] in found) && !(group[pid] in found)) {
          added = found[group[pid]] = 1
          print group[pid]
        }
    } while (added)
  }')
for group in $leader $others; do kill -s KILL -- "-$group"; done`;

/** Whether a process is in the foreground process group of its controlling terminal. */
export function isInForeground(pid: number): boolean {
  const stat = readProcessStat(pid);
  if (stat !== null) return stat.group === stat.foregroundGroup;
  return ps(['stat'], ['-p', `${pid}`])[0]?.[0]?.includes('+') ?? false;
}

/** The soft limit (which Node.js raises at startup), or null if there is none or it is unknown. */
export function openFileLimit(): number | null {
  if (IS_WINDOWS) return null;
  const limits = readProc(() => readFileSync('/proc/self/limits', 'latin1'));
  const soft =
    limits === null
      ? readProc(() => String(execFileSync('/bin/sh', ['-c', 'ulimit -n'], { stdio: 'pipe' })))
      : /^Max open files +(\d+)/m.exec(limits)?.[1];
  return Number(soft) || null;
}

/**
 * Completes `mkdir` with mode 0700 on Windows, which ignores modes.
 *
 * @throws {Error} If the directory's access control list cannot be changed.
 */
export function applyPrivateAcl(dir: string): void {
  if (IS_WINDOWS && !restrictToUser(dir)) throw new Error(`cannot make ${dir} private`);
}

const BUSY_CODES = ['EPERM', 'EACCES', 'EBUSY'];
const BUSY_RETRIES = 100;
const BUSY_RETRY_MS = 20;

/**
 * Runs a file operation. Windows refuses to replace a file that a reader or a virus scanner has
 * open, or to open one that is being deleted, so there it is retried for two seconds.
 */
export function retryWhileBusy<T>(operation: () => Promise<T>, retries = BUSY_RETRIES): Promise<T> {
  if (!IS_WINDOWS || retries === 0) return operation();
  return operation().catch(async (error) => {
    if (!BUSY_CODES.includes(error.code)) throw error;
    await sleep(BUSY_RETRY_MS);
    return retryWhileBusy(operation, retries - 1);
  });
}

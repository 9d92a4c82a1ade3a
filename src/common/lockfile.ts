/**
 * A lock file that becomes stale when its process dies (Node has no flock). It identifies the
 * holder by PID and start time, so PID reuse is detected.
 *
 * Acquisition is race-free:
 * 1. Write the new holder's identity to a temporary file.
 * 2. `link` it to the lock path, which fails if a lock exists.
 * 3. If the existing lock is stale, acquire `LOCK.break` with this same algorithm.
 * 4. Holding that, read the lock again and, if it is unchanged, replace it with `rename`.
 *
 * Only one process can therefore break a stale lock. A crash in between leaves a stale
 * `LOCK.break`, which is broken in the same way.
 */

import { randomUUID } from 'node:crypto';
import { readFileSync, readlinkSync } from 'node:fs';
import { link, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { readProcessStat } from './process.js';

/** Distinguishes a process from a later one with the same PID. */
export interface ProcessIdentity {
  readonly pid: number;
  /** Start time in kernel ticks since boot, or null if unavailable. */
  readonly startTicks: number | null;
  /** The kernel's boot ID, or null if unavailable. */
  readonly machineBoot: string | null;
  /** Host name, if known. A PID is meaningless on another host. */
  readonly host?: string;
  /** Distinguishes containers on the same host. */
  readonly pidNamespace?: string;
}

/** `unknown`: the process belongs to another container or host and cannot be checked. */
export type Liveness = 'alive' | 'gone' | 'unknown';

export interface FileLock {
  /** Removes the lock if it is still ours. */
  release(): Promise<void>;
}

export type LockResult =
  | { readonly kind: 'held'; readonly lock: FileLock }
  | { readonly kind: 'in-use'; readonly holder: ProcessIdentity };

/** Each crash while breaking a stale lock adds one `.break` level. */
const MAX_BREAK_DEPTH = 4;
/** An attempt is retried only if another process released or replaced the lock during it. */
const MAX_ATTEMPTS = 100;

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

/** Returns the identity of a running process. */
export function identifyProcess(pid: number): ProcessIdentity {
  const startTicks = readProcessStat(pid)?.startTicks ?? null;
  const namespace = pidNamespace();
  return {
    pid,
    startTicks,
    machineBoot: readBootId(),
    host: hostname(),
    ...(namespace === null ? {} : { pidNamespace: namespace }),
  };
}

/** Whether the process would be visible to this one if it were running. */
function isObservable({ machineBoot, host, pidNamespace: namespace }: ProcessIdentity): boolean {
  // A different boot ID with the same host name means this host has rebooted. Host names can
  // change, so they are used only in this case.
  if (machineBoot !== readBootId()) return host === undefined || host === hostname();
  return namespace === undefined || namespace === (pidNamespace() ?? namespace);
}

export function checkLiveness(identity: ProcessIdentity): Liveness {
  if (!isObservable(identity)) return 'unknown';
  return isRunningLocally(identity) ? 'alive' : 'gone';
}

/** Whether the process is known to be running. */
export const isAlive = (identity: ProcessIdentity): boolean => checkLiveness(identity) === 'alive';

/** Without /proc, falls back to checking only the PID. */
function isRunningLocally(identity: ProcessIdentity): boolean {
  const boot = readBootId();
  if (boot !== null) {
    if (identity.machineBoot !== boot) return false;
    const stat = readProcessStat(identity.pid);
    if (stat === null || stat.state === 'Z' || stat.state === 'X') return false;
    return identity.startTicks === null || stat.startTicks === identity.startTicks;
  }
  try {
    process.kill(identity.pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

function parseHolder(text: string): ProcessIdentity | null {
  try {
    const { pid, startTicks, machineBoot, host, pidNamespace } = JSON.parse(text);
    if (!Number.isSafeInteger(pid) || pid < 1) return null;
    return {
      pid,
      startTicks: typeof startTicks === 'number' ? startTicks : null,
      machineBoot: typeof machineBoot === 'string' ? machineBoot : null,
      ...(typeof host === 'string' && { host }),
      ...(typeof pidNamespace === 'string' && { pidNamespace }),
    };
  } catch {
    return null;
  }
}

/** Decides whether the process named in a lock file still holds the lock. */
type IsHeld = (holder: ProcessIdentity) => boolean;

/** Returns the current holder of the lock at `path`, or null, without acquiring it. */
export async function lockHolder(
  path: string,
  isHeld: IsHeld = isAlive,
): Promise<ProcessIdentity | null> {
  const text = await readOrNull(path);
  const holder = text === null ? null : parseHolder(text);
  return holder !== null && isHeld(holder) ? holder : null;
}

/**
 * Acquires the lock at `path`, or returns its holder. Rejects on file system errors.
 *
 * By default a holder in another container or host counts as dead, so that a recreated container
 * starts unattended. The guarded resource therefore also needs a kernel lock.
 */
export async function acquireLock(
  path: string,
  isHeld: IsHeld = isAlive,
  depth = 0,
): Promise<LockResult> {
  const contents = `${JSON.stringify({ ...identifyProcess(process.pid), nonce: randomUUID() })}\n`;
  const tempPath = `${path}.${hostname()}.${process.pid}.${randomUUID().slice(0, 8)}`;
  const held: LockResult = { kind: 'held', lock: { release: () => release(path, contents) } };
  try {
    await writeFile(tempPath, contents, { mode: 0o600, flag: 'wx' });
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt += 1) {
      if (await linkUnlessExists(tempPath, path)) return held;
      const existing = await readOrNull(path);
      if (existing === null) continue;
      // `link` only publishes complete files, so an unparsable lock has no live holder.
      const holder = parseHolder(existing);
      if (holder !== null && isHeld(holder)) return { kind: 'in-use', holder };
      if (depth >= MAX_BREAK_DEPTH)
        throw new Error(
          `Cannot lock ${path}: too many crashed starts left stale lock files. Remove the file and retry.`,
        );
      const breakLock = await acquireLock(`${path}.break`, isHeld, depth + 1);
      if (breakLock.kind === 'in-use') return breakLock;
      try {
        if ((await readOrNull(path)) !== existing) continue;
        await rename(tempPath, path);
        return held;
      } finally {
        await breakLock.lock.release();
      }
    }
    throw new Error(
      `Cannot lock ${path}: other processes keep acquiring and releasing it. Stop them and ` +
        'retry.',
    );
  } finally {
    await rm(tempPath, { force: true });
  }
}

const linkUnlessExists = (from: string, to: string): Promise<boolean> =>
  link(from, to).then(
    () => true,
    (error: NodeJS.ErrnoException) => (error.code === 'EEXIST' ? false : Promise.reject(error)),
  );

const readOrNull = (path: string): Promise<string | null> =>
  readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw error;
  });

async function release(path: string, contents: string): Promise<void> {
  if ((await readOrNull(path)) === contents) await rm(path, { force: true });
}

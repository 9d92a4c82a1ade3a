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
import { link, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import {
  boundStartTime,
  identifyProcess,
  isAlive,
  type ProcessIdentity,
  retryWhileBusy,
} from './platform.js';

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

function parseHolder(text: string, path: string): ProcessIdentity | null {
  try {
    const { pid, startTicks, startedAt, machineBoot, host, pidNamespace } = JSON.parse(text);
    if (!Number.isSafeInteger(pid) || pid < 1) return null;
    const holder = {
      pid,
      startTicks: typeof startTicks === 'number' ? startTicks : null,
      machineBoot: typeof machineBoot === 'string' ? machineBoot : null,
      ...(typeof startedAt === 'number' && { startedAt }),
      ...(typeof host === 'string' && { host }),
      ...(typeof pidNamespace === 'string' && { pidNamespace }),
    };
    return boundStartTime(holder, path);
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
  const holder = text === null ? null : parseHolder(text, path);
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
      const holder = parseHolder(existing, path);
      if (holder !== null && isHeld(holder)) return { kind: 'in-use', holder };
      if (depth >= MAX_BREAK_DEPTH)
        throw new Error(
          `Cannot lock ${path}: too many crashed starts left stale lock files. Remove the file and retry.`,
        );
      const breakLock = await acquireLock(`${path}.break`, isHeld, depth + 1);
      if (breakLock.kind === 'in-use') return breakLock;
      try {
        if ((await readOrNull(path)) !== existing) continue;
        await retryWhileBusy(() => rename(tempPath, path));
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
  retryWhileBusy(() => link(from, to)).then(
    () => true,
    (error: NodeJS.ErrnoException) => (error.code === 'EEXIST' ? false : Promise.reject(error)),
  );

const readOrNull = (path: string): Promise<string | null> =>
  retryWhileBusy(() => readFile(path, 'utf8')).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw error;
  });

async function release(path: string, contents: string): Promise<void> {
  if ((await readOrNull(path)) === contents) await rm(path, { force: true });
}

/**
 * Locks for local clusters.
 *
 * The cluster lock is held by the supervisor, or by a command that deletes the cluster. Anything
 * read before acquiring it may be stale. The nodes' store locks are checked too before deleting or
 * taking over a cluster: unlike PIDs, they are visible across containers and machines.
 */

import { RkvError } from '../common/errors.js';
import {
  acquireLock,
  checkLiveness,
  type FileLock,
  lockHolder,
  type ProcessIdentity,
} from '../common/lockfile.js';
import { clusterLockPath, makeClusterDir } from './home.js';
import type { ClusterPlan } from './plan.js';
import { readRecord } from './record.js';
import { ensureNodesStopped, runningElsewhereError } from './stores.js';

/**
 * Creates and locks the cluster directory for a new supervisor.
 *
 * @throws {RkvError} `IN_USE` if the lock is held, `CONFLICT` if the record changed since planning.
 */
export async function lockToRun({ home, name, previous }: ClusterPlan): Promise<FileLock> {
  makeClusterDir(home, name);
  if (previous !== null) await ensureNodesStopped(previous);
  const result = await acquireLock(clusterLockPath(home, name));
  if (result.kind === 'in-use') {
    const { pid } = result.holder;
    throw new RkvError('IN_USE', `cluster '${name}' is already running under process ${pid}`);
  }
  if (JSON.stringify(readRecord(home, name)) === JSON.stringify(previous)) return result.lock;
  await result.lock.release();
  throw new RkvError(
    'CONFLICT',
    `cluster '${name}' was changed by another command during startup`,
    {
      hint: `rkv cluster up --name ${name}`,
    },
  );
}

const mayBeAlive = (mark: ProcessIdentity): boolean => checkLiveness(mark) !== 'gone';

/**
 * Locks a cluster for deletion. Returns null if the lock is held or the cluster is gone. Deletion
 * is irreversible, so this rejects with `IN_USE` if the holder's liveness cannot be checked.
 */
export async function lockToWipe(home: string, name: string): Promise<FileLock | null> {
  const path = clusterLockPath(home, name);
  try {
    const result = await acquireLock(path, mayBeAlive);
    if (result.kind === 'held') return result.lock;
    requireVisibleSupervisor(name, result.holder);
    return null;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return null;
    // On a full disk no process can create the lock, and wiping is how to free space, so proceed.
    if (code !== 'ENOSPC' || (await lockHolder(path, mayBeAlive)) !== null) throw error;
    return { release: () => Promise.resolve() };
  }
}

/** Throws `IN_USE` if the supervisor belongs to another host or PID namespace. */
export function requireVisibleSupervisor(
  cluster: string,
  supervisor: ProcessIdentity | null,
): void {
  if (supervisor === null || checkLiveness(supervisor) !== 'unseen') return;
  const onHost = supervisor.host === undefined ? '' : ` on ${supervisor.host}`;
  throw runningElsewhereError(
    cluster,
    `process ${supervisor.pid}${onHost} is not visible from here`,
  );
}

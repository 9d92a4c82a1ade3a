/**
 * The lock of a local cluster's folder: held by the supervisor as long as it runs, and by who
 * removes the cluster. What was read before it is held may be another's by then.
 */

import { RkvError } from '../common/errors.js';
import {
  acquireLock,
  checkLiveness,
  type FileLock,
  lockHolder,
  type ProcessIdentity,
} from '../common/lockfile.js';
import { clusterLock, makeClusterDir } from './home.js';
import type { ClusterPlan } from './plan.js';
import { readRecord } from './record.js';
import { mustBeLeft, runsElsewhere } from './stores.js';

/**
 * For a new supervisor; makes the folder. Rejects with IN_USE when another runs the cluster, and
 * with CONFLICT when its record is not that of the plan any more.
 */
export async function lockToRun({ home, name, previous }: ClusterPlan): Promise<FileLock> {
  makeClusterDir(home, name);
  if (previous !== null) await mustBeLeft(previous);
  const result = await acquireLock(clusterLock(home, name));
  if (result.kind === 'in-use') {
    const { pid } = result.holder;
    throw new RkvError('IN_USE', `cluster '${name}' is already run by process ${pid}`);
  }
  if (JSON.stringify(readRecord(home, name)) === JSON.stringify(previous)) return result.lock;
  await result.lock.release();
  throw new RkvError('CONFLICT', `another command has changed cluster '${name}' meanwhile`, {
    hint: `rkv cluster up --name ${name}`,
  });
}

const mayLive = (mark: ProcessIdentity): boolean => checkLiveness(mark) !== 'gone';

/**
 * Null: another process has the lock, or there is no such cluster any more. Rejects with IN_USE
 * when its holder cannot be seen from here: what is removed does not come back.
 */
export async function lockToWipe(home: string, name: string): Promise<FileLock | null> {
  const path = clusterLock(home, name);
  try {
    const result = await acquireLock(path, mayLive);
    if (result.kind === 'held') return result.lock;
    mustBeSeen(name, result.holder);
    return null;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return null;
    // on a full disk nobody else gets it either, and this is what makes room there
    if (code !== 'ENOSPC' || (await lockHolder(path, mayLive)) !== null) throw error;
    return { release: () => Promise.resolve() };
  }
}

/** Throws IN_USE for a supervisor of which nothing can be known from here. */
export function mustBeSeen(cluster: string, supervisor: ProcessIdentity | null): void {
  if (supervisor === null || checkLiveness(supervisor) !== 'unseen') return;
  const where = supervisor.host === undefined ? '' : ` of ${supervisor.host}`;
  throw runsElsewhere(cluster, `process ${supervisor.pid}${where} cannot be seen from here`);
}

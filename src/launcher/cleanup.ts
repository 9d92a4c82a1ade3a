/**
 * Takes over a local cluster to run or delete it, and cleans up after a killed supervisor.
 *
 * The cluster lock is held by the supervisor, or by a command that deletes the cluster. Anything
 * read before acquiring it may be stale. The nodes' store locks are checked too: unlike PIDs, they
 * are visible across containers and machines.
 */

import { readdir, rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pollUntil, systemClock } from '../common/clock.js';
import { RkvError } from '../common/errors.js';
import { acquireLock, type FileLock, lockHolder } from '../common/lockfile.js';
import {
  checkLiveness,
  HAS_ADVISORY_LOCKS,
  isAlive,
  type ProcessIdentity,
  retryWhileBusy,
  sendSignal,
} from '../common/platform.js';
import { removeControlSocket } from './control.js';
import { ownedDataDirs } from './data-dirs.js';
import { clusterDir, clusterLockPath, makeClusterDir } from './home.js';
import type { ClusterPlan } from './plan.js';
import { removeFiles } from './ready-files.js';
import {
  type ClusterRecord,
  isRecorded,
  isSupervised,
  readRecord,
  tryReadRecord,
} from './record.js';
import { STOP_GRACE_MS } from './supervised-node.js';

/** Removes what a killed supervisor left behind: suspended nodes, the socket and the ready file. */
export async function cleanUpOrphans(record: ClusterRecord): Promise<void> {
  await killOrphanedNodes(record);
  // After a clean stop the ready file is already gone, and another cluster may be using its path.
  if (record.supervisor !== null) await removeFiles([record.readyFile]);
  if (record.control !== null) await removeControlSocket(record.control);
}

/**
 * Deletes a stopped cluster with its data, logs and orphaned processes.
 *
 * @returns False, without changing anything, if the cluster is running, starting or already gone.
 * @throws {RkvError} `IN_USE` if it may be running in another container or on another machine.
 */
export async function wipeCluster(home: string, name: string): Promise<boolean> {
  const lock = await lockToWipe(home, name);
  if (lock === null) return false;
  const dir = clusterDir(home, name);
  try {
    // Check again now that the lock is held.
    if (!isRecorded(home, name)) return false;
    // If the record is damaged, the cluster lock and the store locks still protect a running
    // cluster.
    const record = tryReadRecord(home, name);
    if (record !== null && isSupervised(record)) return false;
    requireVisibleSupervisor(name, record?.supervisor ?? null);
    if (record !== null) await cleanUpOrphans(record);
    const owned = record === null ? [] : await ownedDataDirs(record);
    const names = (await readdir(dir)).filter((entry) => !entry.startsWith('LOCK'));
    const entries = names.map((entry) => join(dir, entry));
    const stores = await lockStores(name, [...new Set([...entries, ...owned])]);
    try {
      // Windows cannot delete a locked file. The cluster lock still keeps a supervisor out.
      if (!HAS_ADVISORY_LOCKS) await stores.release();
      for (const entry of [...owned, ...entries])
        await retryWhileBusy(() => rm(entry, { recursive: true, force: true }));
    } finally {
      await stores.release();
    }
  } finally {
    await lock.release();
  }
  // This fails harmlessly if a new cluster has already been started in the directory.
  await rmdir(dir).catch(() => undefined);
  return true;
}

/**
 * Creates and locks the cluster directory for a new supervisor.
 *
 * @throws {RkvError} `IN_USE` if the lock is held, `CONFLICT` if the record changed since planning.
 */
export async function lockToRun({
  home,
  record: { name },
  previous,
}: ClusterPlan): Promise<FileLock> {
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

const mayBeAlive = (holder: ProcessIdentity): boolean => checkLiveness(holder) !== 'gone';

/**
 * Locks a cluster for deletion. Returns null if the lock is held or the cluster is gone. Deletion
 * is irreversible, so this rejects with `IN_USE` if the holder's liveness cannot be checked.
 */
async function lockToWipe(home: string, name: string): Promise<FileLock | null> {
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
  if (supervisor === null || checkLiveness(supervisor) !== 'elsewhere') return;
  const onHost = supervisor.host === undefined ? '' : ` on ${supervisor.host}`;
  throw runningElsewhereError(
    cluster,
    `process ${supervisor.pid}${onHost} is not visible from here`,
  );
}

/** Time allowed for nodes to exit on their own after their supervisor is killed. */
const ORPHAN_EXIT_TIMEOUT_MS = 2000;
const LOCK_POLL_MS = 50;

/** Locks the stores in these data directories. Rejects with `IN_USE` if a node holds one. */
async function lockStores(cluster: string, dirs: readonly string[]): Promise<FileLock> {
  const { lockStore } = await import('../storage/engine/store-lock.js');
  const held: FileLock[] = [];
  const release = async (): Promise<void> => {
    for (const store of held) await store.release();
  };
  const deadline = performance.now() + ORPHAN_EXIT_TIMEOUT_MS;
  try {
    for (const dir of dirs) {
      let store = await lockStore(join(dir, 'db'));
      while (store === null && performance.now() < deadline) {
        await sleep(LOCK_POLL_MS);
        store = await lockStore(join(dir, 'db'));
      }
      if (store === null) throw runningElsewhereError(cluster, `${dir} is in use`);
      held.push(store);
    }
  } catch (error) {
    await release();
    throw error;
  }
  return { release };
}

/**
 * After an unclean supervisor exit, kills orphaned nodes and checks that their stores are unlocked.
 * Rejects with `IN_USE` if a node is running in another container or on another machine.
 */
export async function ensureNodesStopped(record: ClusterRecord): Promise<void> {
  if (record.supervisor === null || isAlive(record.supervisor)) return;
  await killOrphanedNodes(record);
  const dirs = record.nodes.map(({ dataDir }) => dataDir);
  await (await lockStores(record.name, dirs)).release();
}

function runningElsewhereError(cluster: string, reason: string): RkvError {
  return new RkvError(
    'IN_USE',
    `cluster '${cluster}' may be running in another container or on another machine: ${reason}`,
    {
      hint:
        `rkv cluster down --name ${cluster} on that host; if the host is gone: rkv cluster ` +
        `up -d --name ${cluster}, then down`,
    },
  );
}

/**
 * Kills nodes that outlived their supervisor, which happens only if they are hung or suspended.
 * Waits for them to exit.
 */
async function killOrphanedNodes({ nodes }: ClusterRecord): Promise<void> {
  const processes = nodes.flatMap((node) => node.process ?? []);
  await signalAndWait(processes, 'SIGKILL', KILL_TIMEOUT_MS);
}

/** SIGKILL takes milliseconds unless the process is in uninterruptible sleep. */
const KILL_TIMEOUT_MS = 5000;
/** Must exceed the time that the supervisor gives its nodes to stop. */
const STOP_TIMEOUT_MS = 2 * STOP_GRACE_MS;

/**
 * Sends SIGTERM to a supervisor and waits for it to exit.
 *
 * @throws {RkvError} `NOT_READY` on timeout, `IN_USE` if the process may be another program.
 */
export async function terminateSupervisor(target: ProcessIdentity): Promise<void> {
  if (checkLiveness(target) === 'unknown')
    throw new RkvError('IN_USE', `cannot tell whether process ${target.pid} is the supervisor`, {
      hint: 'see which program has that PID, end it yourself, and retry',
    });
  if (await signalAndWait([target], 'SIGTERM', STOP_TIMEOUT_MS)) return;
  throw new RkvError(
    'NOT_READY',
    `timed out waiting for the supervisor (process ${target.pid}) to exit`,
    {
      hint: `kill -9 ${target.pid}, which also stops its nodes`,
    },
  );
}

/** Returns true if all processes exited within the timeout. */
async function signalAndWait(
  targets: readonly ProcessIdentity[],
  signal: NodeJS.Signals,
  timeoutMs: number,
): Promise<boolean> {
  for (const target of targets) sendSignal(target, signal);
  return pollUntil(systemClock, () => !targets.some(isAlive), timeoutMs, 10);
}

/** Cleans up failed bootstraps and orphaned processes, and deletes clusters. */
import { readdir, rename, rm, rmdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { removeControlSocket } from './control.js';
import { readDataOwner } from './data-checks.js';
import { clusterDir } from './home.js';
import { lockStores, lockToWipe, requireVisibleSupervisor } from './lock.js';
import type { ClusterPlan } from './plan.js';
import { killOrphanedNodes } from './processes.js';
import { removeFiles } from './ready-files.js';
import {
  type ClusterRecord,
  dirsSharedWithCopySource,
  isRecorded,
  isSupervised,
  tryReadRecord,
} from './record.js';

/**
 * Returns the data directories that are safe to delete: those whose node.json has this cluster's
 * ID, since --data-dir can point anywhere. Excludes those that a copy shares with its original.
 */
async function ownedDataDirs(record: ClusterRecord): Promise<string[]> {
  const shared = dirsSharedWithCopySource(record);
  const dataDirs = record.nodes
    .map(({ dataDir }) => dataDir)
    .filter((dir) => !shared.includes(dir));
  const archived = await Promise.all(dataDirs.map(archivedDirs));
  return [...dataDirs, ...archived.flat()].filter(
    (dir) => readDataOwner(dir)?.clusterId === record.clusterId,
  );
}

export async function removeDataDirs(record: ClusterRecord): Promise<void> {
  for (const dir of await ownedDataDirs(record)) await rm(dir, { recursive: true, force: true });
}

/** Renames a data directory to `NAME.lost`, keeping it for inspection. */
export async function archiveDataDir(dataDir: string): Promise<void> {
  const existing = await archivedDirs(dataDir);
  let archived = `${dataDir}.lost`;
  for (let n = 2; existing.includes(archived); n++) archived = `${dataDir}.lost-${n}`;
  await rename(dataDir, archived).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error;
  });
}

/** Lists the directories that `archiveDataDir` created for this data directory. */
async function archivedDirs(dataDir: string): Promise<string[]> {
  const names = await readdir(dirname(dataDir)).catch(() => []);
  const archived = names.filter((name) => name.startsWith(`${basename(dataDir)}.lost`));
  return archived.map((name) => join(dirname(dataDir), name));
}

/** Does the cleanup that a killed supervisor could not do itself. */
export async function cleanUpPreviousRun(plan: ClusterPlan): Promise<void> {
  if (plan.previous === null) return;
  await cleanUpOrphans(plan.previous);
  if (!plan.previous.bootstrapped) await removeDataDirs(plan.previous);
}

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
      for (const entry of [...owned, ...entries]) await rm(entry, { recursive: true, force: true });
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

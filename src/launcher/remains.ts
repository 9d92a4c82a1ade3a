/** Cleans up failed bootstraps and orphaned processes, and deletes clusters. */
import { readdir, rename, rm, rmdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { removeControl } from './control.js';
import { clusterDir } from './home.js';
import { lockToWipe, mustBeSeen } from './lock.js';
import { ownerOf } from './own-data.js';
import { borrowedDirs } from './places.js';
import type { ClusterPlan } from './plan.js';
import { endProcesses } from './processes.js';
import { removeFiles } from './ready-files.js';
import { type ClusterRecord, isRecorded, isSupervised, readIfWhole } from './record.js';
import { holdStores } from './stores.js';

/**
 * Returns the data directories that are safe to delete: those whose node.json has this cluster's
 * ID, since --data-dir can point anywhere. Excludes those that a copy shares with its original.
 */
async function ownDirs(record: ClusterRecord): Promise<string[]> {
  const borrowed = borrowedDirs(record);
  const named = record.nodes.map(({ dataDir }) => dataDir).filter((dir) => !borrowed.includes(dir));
  const lost = await Promise.all(named.map(lostDirs));
  return [...named, ...lost.flat()].filter((dir) => ownerOf(dir)?.clusterId === record.clusterId);
}

export async function removeNewData(record: ClusterRecord): Promise<void> {
  for (const dir of await ownDirs(record)) await rm(dir, { recursive: true, force: true });
}

/** Renames a data directory to `NAME.lost`, keeping it for inspection. */
export async function setAside(dataDir: string): Promise<void> {
  const before = await lostDirs(dataDir);
  let lost = `${dataDir}.lost`;
  for (let n = 2; before.includes(lost); n++) lost = `${dataDir}.lost-${n}`;
  await rename(dataDir, lost).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error;
  });
}

/** Lists the directories that `archiveDataDir` created for this data directory. */
async function lostDirs(dataDir: string): Promise<string[]> {
  const names = await readdir(dirname(dataDir)).catch(() => []);
  const lost = names.filter((name) => name.startsWith(`${basename(dataDir)}.lost`));
  return lost.map((name) => join(dirname(dataDir), name));
}

/** Does the cleanup that a killed supervisor could not do itself. */
export async function removeRemains(plan: ClusterPlan): Promise<void> {
  if (plan.previous === null) return;
  await endOrphans(plan.previous);
  if (!plan.previous.born) await removeNewData(plan.previous);
}

/** Removes what a killed supervisor left behind: suspended nodes, the socket and the ready file. */
export async function endOrphans(record: ClusterRecord): Promise<void> {
  await endProcesses(record);
  // After a clean stop the ready file is already gone, and another cluster may be using its path.
  if (record.supervisor !== null) await removeFiles([record.readyFile]);
  if (record.control !== null) await removeControl(record.control);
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
  const folder = clusterDir(home, name);
  try {
    // Check again now that the lock is held.
    if (!isRecorded(home, name)) return false;
    // If the record is damaged, the cluster lock and the store locks still protect a running
    // cluster.
    const record = readIfWhole(home, name);
    if (record !== null && isSupervised(record)) return false;
    mustBeSeen(name, record?.supervisor ?? null);
    if (record !== null) await endOrphans(record);
    const own = record === null ? [] : await ownDirs(record);
    const names = (await readdir(folder)).filter((entry) => !entry.startsWith('LOCK'));
    const entries = names.map((entry) => join(folder, entry));
    const stores = await holdStores(name, [...new Set([...entries, ...own])]);
    try {
      for (const entry of [...own, ...entries]) await rm(entry, { recursive: true, force: true });
    } finally {
      await stores.release();
    }
  } finally {
    await lock.release();
  }
  // This fails harmlessly if a new cluster has already been started in the directory.
  await rmdir(folder).catch(() => undefined);
  return true;
}

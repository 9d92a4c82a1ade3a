/**
 * Checks, archives and deletes the data directories of a local cluster's nodes.
 *
 * A missing data directory (an unmounted volume or a lost disk) looks like a new node's. If a quorum
 * started that way, it would form an empty cluster and silently lose every acknowledged write.
 */

import { readdir, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { RkvError } from '../common/errors.js';
import { retryWhileBusy } from '../common/platform.js';
import { findData } from '../common/volume.js';
import {
  type ClusterRecord,
  dirsSharedWithCopySource,
  type NodeRecord,
  readOwner,
} from './record.js';

const readDataOwner = (dataDir: string) => readOwner(join(dataDir, 'node.json'));

/** True if the cluster has data on disk that could be lost. */
export const hasPersistentData = ({ bootstrapped, options }: ClusterRecord): boolean =>
  bootstrapped && options.engine !== 'memory';

/**
 * Returns an error if the node must not start, otherwise null. A damaged directory passes, because
 * the node itself gives the better diagnosis.
 */
export function checkNodeData(record: ClusterRecord, id: number): RkvError | null {
  const node = record.nodes.find((entry) => entry.id === id);
  if (node === undefined || !hasPersistentData(record)) return null;
  // A fresh node may be empty if it has peers to join. Alone, it would bootstrap a new cluster.
  if (node.fresh === true && record.nodes.length > 1) return null;
  const { dataDir } = node;
  const owner = readDataOwner(dataDir);
  if (owner === null) {
    if (findData(dataDir) !== null) return null;
    const message = `node ${id}: no data found in ${dataDir}; mount the volume, or replace the node if its disk is lost`;
    const hint =
      `rkv cluster restart ${id} --name ${record.name} once the data is back, or rkv node ` +
      `replace ${id} --cluster ${record.name}`;
    return new RkvError('CONFLICT', message, { hint });
  }
  if (owner.clusterId === record.clusterId && owner.nodeId === id) return null;
  return new RkvError(
    'WRONG_IDENTITY',
    `node ${id}: the data directory ${dataDir} belongs to node ${owner.nodeId} of cluster ` +
      `${owner.clusterId}, not to node ${id} of ${record.clusterId}`,
  );
}

/**
 * Throws `CONFLICT` if a majority of nodes lack their data, or if a copied cluster would use the
 * original's. Exactly half is allowed, because shards may still have a quorum: for example, when
 * the second of two nodes has only just joined.
 */
export function requireClusterData(record: ClusterRecord): void {
  if (!hasPersistentData(record)) return;
  const { name, copyOf = '' } = record;
  const wipe = `rkv cluster down --wipe --name ${name}`;
  const shared = dirsSharedWithCopySource(record);
  if (shared.length > 0) {
    const prefix = `cluster '${name}' is a copy of the one in ${copyOf}, which owns the data in`;
    throw new RkvError('CONFLICT', `${prefix} ${shared.join(', ')}`, {
      hint:
        `RKV_HOME=${dirname(dirname(copyOf))} to use the original; ${wipe} removes only the ` +
        'copy',
    });
  }
  const established = record.nodes.filter(({ fresh }) => fresh !== true);
  const lost = established.filter(({ id }) => checkNodeData(record, id) !== null);
  if (2 * lost.length <= established.length) return;
  const dirs = lost.map(({ dataDir }) => dataDir).join(', ');
  const recoverHint =
    lost.length < established.length ? 'rkv recover plan with the surviving directories, or ' : '';
  throw new RkvError(
    'CONFLICT',
    `cannot start cluster '${name}': its data is missing from ${dirs}`,
    { hint: `mount the volume; if the disks are lost: ${recoverHint}${wipe}` },
  );
}

/** Before the first start, throws `CONFLICT` if a directory holds another cluster's data. */
export function requireUnusedDataDirs(nodes: readonly Pick<NodeRecord, 'id' | 'dataDir'>[]): void {
  for (const { dataDir } of nodes) {
    const owner = readDataOwner(dataDir);
    if (owner === null) continue;
    throw new RkvError(
      'CONFLICT',
      `${dataDir} contains data of another cluster (${owner.clusterId})`,
      {
        hint:
          'another --data-dir or --name; to use a backup, restore its cluster directory with ' +
          'cluster.json',
      },
    );
  }
}

/**
 * Returns the data directories that are safe to delete: those whose node.json has this cluster's
 * ID, since --data-dir can point anywhere. Excludes those that a copy shares with its original.
 */
export async function ownedDataDirs(record: ClusterRecord): Promise<string[]> {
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
  await retryWhileBusy(() => rename(dataDir, archived)).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error;
  });
}

/** Lists the directories that `archiveDataDir` created for this data directory. */
async function archivedDirs(dataDir: string): Promise<string[]> {
  const names = await readdir(dirname(dataDir)).catch(() => []);
  const archived = names.filter((name) => name.startsWith(`${basename(dataDir)}.lost`));
  return archived.map((name) => join(dirname(dataDir), name));
}

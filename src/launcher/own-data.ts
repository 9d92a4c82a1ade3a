/**
 * Whether a node finds its data where it had them. A directory that is not there, because a volume
 * is not mounted or a disk is lost, looks like that of a new node: started on it, it would begin
 * with nothing, and with enough others like it take writes in place of all that was acknowledged.
 */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { RkvError } from '../common/errors.js';
import { findData } from '../common/volume.js';
import { borrowedDirs } from './places.js';
import type { ClusterRecord, NodeRecord } from './record.js';

interface Owner {
  readonly clusterId?: unknown;
  readonly nodeId?: unknown;
}

/** Whose data a directory holds, by its node.json; null: it does not say. */
export function ownerOf(dataDir: string): Owner | null {
  try {
    return JSON.parse(readFileSync(join(dataDir, 'node.json'), 'utf8')) as Owner | null;
  } catch {
    return null;
  }
}

/** Once born, and but for the memory engine, a cluster has data to lose. */
export const keepsData = ({ born, options }: ClusterRecord): boolean =>
  born && options.engine !== 'memory';

/**
 * Why a node must not be started now; null: it may. One whose directory is damaged may: it says
 * best what is wrong.
 */
export function whyNotStart(record: ClusterRecord, id: number): RkvError | null {
  const node = record.nodes.find((one) => one.id === id);
  if (node === undefined || !keepsData(record)) return null;
  // others must let it in: alone it would begin anew
  if (node.fresh === true && record.nodes.length > 1) return null;
  const { dataDir } = node;
  const owner = ownerOf(dataDir);
  if (owner === null) return findData(dataDir) === null ? lostData(record.name, node) : null;
  if (owner.clusterId === record.clusterId && owner.nodeId === id) return null;
  return new RkvError(
    'WRONG_IDENTITY',
    `node ${id}: the data directory ${dataDir} belongs to node ${owner.nodeId} of cluster ` +
      `${owner.clusterId}, not to node ${id} of ${record.clusterId}`,
  );
}

const lostData = (cluster: string, { id, dataDir }: NodeRecord): RkvError =>
  new RkvError(
    'CONFLICT',
    `node ${id}: its data are not in ${dataDir}: mount the volume, or replace the node if its disk is lost`,
    {
      hint:
        `rkv cluster restart ${id} --name ${cluster} once they are back, ` +
        `else rkv node replace ${id} --cluster ${cluster}`,
    },
  );

/**
 * Before anything runs or is written: throws CONFLICT when most nodes would miss their data, or
 * would take those of another cluster. With half of them the shards may still have their majority,
 * as when the second of two nodes has only just come.
 */
export function mustFindData(record: ClusterRecord): void {
  if (!keepsData(record)) return;
  const { name, copyOf = '' } = record;
  const wipe = `rkv cluster down --wipe --name ${name}`;
  const borrowed = borrowedDirs(record);
  if (borrowed.length > 0) {
    const whose = `cluster '${name}' is a copy of the one in ${copyOf}, which has its data in`;
    throw new RkvError('CONFLICT', `${whose} ${borrowed.join(', ')}`, {
      hint: `RKV_HOME=${dirname(dirname(copyOf))} for that one; ${wipe} removes the copy alone`,
    });
  }
  const settled = record.nodes.filter(({ fresh }) => fresh !== true);
  const lost = settled.filter(({ id }) => whyNotStart(record, id) !== null);
  if (2 * lost.length <= settled.length) return;
  const dirs = lost.map(({ dataDir }) => dataDir).join(', ');
  const rest = lost.length < settled.length ? 'rkv recover plan with what is left, or ' : '';
  throw new RkvError(
    'CONFLICT',
    `the data of cluster '${name}' are not in ${dirs}: without them it would begin anew, empty`,
    { hint: `mount their volume; if the disks are lost: ${rest}${wipe}` },
  );
}

/** A first start: throws CONFLICT where a directory holds what another cluster has left in it. */
export function mustBeNew(nodes: readonly Pick<NodeRecord, 'id' | 'dataDir'>[]): void {
  for (const { dataDir } of nodes) {
    const owner = ownerOf(dataDir);
    if (owner === null) continue;
    throw new RkvError(
      'CONFLICT',
      `${dataDir} has data of cluster ${owner.clusterId}, which is not known here`,
      {
        hint: "another --data-dir or --name; for a backup, its cluster's folder with cluster.json",
      },
    );
  }
}

/**
 * The cluster record (cluster.json): a local cluster's configuration and processes. While the
 * cluster runs, only the supervisor writes it, under the cluster lock.
 *
 * Cluster directories can be moved, copied and restored. Data directories inside one are therefore
 * stored as relative paths, so that a copy uses its own data. Log paths are absolute and reveal
 * where the record was written.
 */

import { existsSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from 'node:path';
import type { Addresses } from '../api/status.js';
import { replaceFile } from '../common/atomic-file.js';
import { RkvError } from '../common/errors.js';
import { boundStartTime, isAlive, type ProcessIdentity } from '../common/platform.js';
import type { Options } from '../config/options.js';
import { clusterDir, clusterNames } from './home.js';
import type { NodePorts } from './ports.js';

/** Version of cluster.json. Raise it with the data format, so that no node starts on older data. */
export const RECORD_FORMAT = 4;

export interface NodeRecord {
  readonly id: number;
  readonly labels: Readonly<Record<string, string>>;
  readonly dataDir: string;
  readonly log: string;
  /** Null until ports have been assigned. */
  readonly ports: NodePorts | null;
  /** The addresses that the node reported when it was last ready. */
  readonly addresses: Addresses | null;
  /** Identifies the process, so that it can be killed if it outlives the supervisor. */
  readonly process: ProcessIdentity | null;
  /** The node joined after the cluster was bootstrapped. */
  readonly joined?: true;
  /** The node has not been up since it was added or replaced, so its directory may be empty. */
  readonly fresh?: true;
}

export interface ClusterRecord {
  readonly format: number;
  readonly name: string;
  readonly clusterId: string;
  readonly createdAt: string;
  /** Non-default options shared by all nodes. */
  readonly options: Partial<Options>;
  readonly nodes: readonly NodeRecord[];
  /** True once all nodes have been up. The ports and cluster ID are fixed from then on. */
  readonly bootstrapped: boolean;
  readonly state: 'running' | 'starting' | 'stopped' | 'failed';
  readonly supervisor: ProcessIdentity | null;
  /** Path of the supervisor's socket. */
  readonly control: string | null;
  /** The current or most recent run used `--proxied`. */
  readonly proxied?: boolean;
  /** The nodes use generated certificates and an admin password. Stays set once it is set. */
  readonly secure?: boolean;
  /** Path of the `--ready-file`, which is removed when the cluster stops. */
  readonly readyFile: string | null;
  /**
   * Directory of the original cluster, if this is a copy of one. Computed on read, never stored.
   */
  readonly copyOf?: string;
}

export const recordPath = (home: string, name: string): string =>
  join(clusterDir(home, name), 'cluster.json');

/** True if cluster.json exists, even if it is unreadable. */
export const isRecorded = (home: string, name: string): boolean =>
  existsSync(recordPath(home, name));

/**
 * Returns null if there is no record. Throws `CONFLICT` if it is damaged or has another version.
 */
export function readRecord(home: string, name: string): ClusterRecord | null {
  let text: string;
  try {
    text = readFileSync(recordPath(home, name), 'utf8');
  } catch {
    return null;
  }
  let format: unknown;
  try {
    const record = JSON.parse(text) as ClusterRecord;
    format = record.format;
    if (format === RECORD_FORMAT && Array.isArray(record.nodes)) {
      // The directory name overrides the stored name, which differs in a copy.
      return fromStoredRecord({ ...record, name }, clusterDir(home, name));
    }
  } catch {
    // Reported below.
  }
  throw unreadableRecordError(home, name, typeof format === 'number' && format !== RECORD_FORMAT);
}

function unreadableRecordError(home: string, name: string, isOtherVersion: boolean): RkvError {
  const wipeHint = `to delete the cluster and its data: rkv cluster down --wipe --name ${name}`;
  const path = recordPath(home, name);
  return isOtherVersion
    ? new RkvError('CONFLICT', `${path} was written by another version of rkv`, {
        hint: `use that version; ${wipeHint}`,
      })
    : new RkvError('CONFLICT', `${path} is damaged; the data directories were not modified`, {
        hint: `restore this file from a backup; ${wipeHint}`,
      });
}

/** Like `readRecord`, but returns null instead of throwing. */
export function tryReadRecord(home: string, name: string): ClusterRecord | null {
  try {
    return readRecord(home, name);
  } catch {
    return null;
  }
}

/** Reads the records of all local clusters, skipping unreadable ones. */
export function readRecords(home: string): ClusterRecord[] {
  return clusterNames(home).flatMap((name) => tryReadRecord(home, name) ?? []);
}

export function writeRecord(home: string, record: ClusterRecord): Promise<void> {
  const stored = toStoredRecord(record, clusterDir(home, record.name));
  const text = `${JSON.stringify(stored, null, 2)}\n`;
  return replaceFile(recordPath(home, record.name), text);
}

export function isSupervised(record: ClusterRecord): boolean {
  return record.supervisor !== null && isAlive(record.supervisor);
}

/** Lists the running clusters, since an unknown name is more often a typo than a new cluster. */
export function noClusterError(home: string, name: string): RkvError {
  const running = readRecords(home)
    .filter((record) => record.name !== name && isSupervised(record))
    .map((record) => record.name);
  const message = `no local cluster '${name}' is running`;
  const startHint = `rkv cluster up --name ${name}`;
  if (running.length === 0) return new RkvError('NO_CLUSTER', message, { hint: startHint });
  return new RkvError('NO_CLUSTER', `${message}; running clusters: ${running.join(', ')}`, {
    hint: isRecorded(home, name) ? startHint : 'rkv cluster list',
  });
}

/** Returns `path` relative to `dir`, or null if it is not inside it. */
function relativeIfInside(dir: string, path: string): string | null {
  const relativePath = relative(dir, resolve(dir, path));
  // On Windows, no relative path leads to another drive.
  if (isAbsolute(relativePath)) return null;
  return relativePath === '' || relativePath.split(sep)[0] === '..' ? null : relativePath;
}

/** Makes the data directories inside the cluster directory relative. */
function toStoredRecord({ copyOf: _, ...record }: ClusterRecord, dir: string): ClusterRecord {
  const nodes = record.nodes.map((node) => ({
    ...node,
    dataDir: relativeIfInside(dir, node.dataDir) ?? node.dataDir,
  }));
  return { ...record, nodes };
}

/** Resolves stored paths against the directory that the record was read from. */
function fromStoredRecord(stored: ClusterRecord, dir: string): ClusterRecord {
  const [first] = stored.nodes;
  if (first === undefined) return stored;
  const originalDir = dirname(first.log);
  const bound = (identity: ProcessIdentity | null) =>
    identity && boundStartTime(identity, join(dir, 'cluster.json'));
  const nodes = stored.nodes.map((node) => ({
    ...node,
    process: bound(node.process),
    dataDir: resolve(dir, node.dataDir),
    log: join(dir, basename(node.log)),
  }));
  const record = { ...stored, nodes, supervisor: bound(stored.supervisor) };
  return isCopy(stored, originalDir, dir) ? detachFromOriginal(record, originalDir) : record;
}

/** Compares by device and inode, so that symlinks match. */
export function isSameDir(a: string, b: string): boolean {
  if (a === b) return true;
  try {
    // The file IDs of NTFS exceed 2^53.
    const [statA, statB] = [statSync(a, { bigint: true }), statSync(b, { bigint: true })];
    return statA.dev === statB.dev && statA.ino === statB.ino;
  } catch {
    return false;
  }
}

/** True if the record was written in a different directory that still holds the same cluster. */
const isCopy = ({ clusterId }: ClusterRecord, originalDir: string, dir: string): boolean =>
  !isSameDir(originalDir, dir) &&
  readOwner(join(originalDir, 'cluster.json'))?.clusterId === clusterId;

/** Reads the IDs in a cluster.json or node.json. Returns null if it is missing or unreadable. */
export function readOwner(file: string): { clusterId?: unknown; nodeId?: unknown } | null {
  try {
    return JSON.parse(readFileSync(file, 'utf8'));
  } catch {
    return null;
  }
}

/**
 * Drops the original's processes and socket, so that stopping the copy does not stop the original.
 */
const detachFromOriginal = (record: ClusterRecord, copyOf: string): ClusterRecord => ({
  ...record,
  nodes: record.nodes.map((node) => ({ ...node, process: null })),
  supervisor: null,
  control: null,
  readyFile: null,
  copyOf,
});

/**
 * For a copied cluster, returns the external data directories, which still belong to the original.
 */
export function dirsSharedWithCopySource({ copyOf, nodes }: ClusterRecord): string[] {
  if (copyOf === undefined) return [];
  const outside = nodes.filter(
    ({ log, dataDir }) => relativeIfInside(dirname(log), dataDir) === null,
  );
  return outside.map(({ dataDir }) => dataDir);
}

import { readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, relative, resolve, sep } from 'node:path';
import type { ClusterRecord } from './record.js';

/** Returns `path` relative to `dir`, or null if it is not inside it. */
function relativeIfInside(dir: string, path: string): string | null {
  const relativePath = relative(dir, resolve(dir, path));
  return relativePath === '' || relativePath.split(sep)[0] === '..' ? null : relativePath;
}

/** Makes the data directories inside the cluster directory relative. */
export function toStoredRecord(
  { copyOf: _, ...record }: ClusterRecord,
  dir: string,
): ClusterRecord {
  const nodes = record.nodes.map((node) => ({
    ...node,
    dataDir: relativeIfInside(dir, node.dataDir) ?? node.dataDir,
  }));
  return { ...record, nodes };
}

/** Resolves stored paths against the directory that the record was read from. */
export function fromStoredRecord(stored: ClusterRecord, dir: string): ClusterRecord {
  const [first] = stored.nodes;
  if (first === undefined) return stored;
  const originalDir = dirname(first.log);
  const nodes = stored.nodes.map((node) => {
    const relativePath = relativeIfInside(originalDir, node.dataDir);
    const dataDir = relativePath === null ? node.dataDir : join(dir, relativePath);
    return { ...node, dataDir, log: join(dir, basename(node.log)) };
  });
  const record = { ...stored, nodes };
  return isCopy(stored, originalDir, dir) ? detachFromOriginal(record, originalDir) : record;
}

/** Compares by device and inode, so that symlinks match. */
export function isSameDir(a: string, b: string): boolean {
  if (a === b) return true;
  try {
    const [statA, statB] = [statSync(a), statSync(b)];
    return statA.dev === statB.dev && statA.ino === statB.ino;
  } catch {
    return false;
  }
}

/** True if the record was written in a different directory that still holds the same cluster. */
function isCopy({ clusterId }: ClusterRecord, originalDir: string, dir: string): boolean {
  if (isSameDir(originalDir, dir)) return false;
  try {
    const original = JSON.parse(readFileSync(join(originalDir, 'cluster.json'), 'utf8')) as unknown;
    return (original as Partial<ClusterRecord> | null)?.clusterId === clusterId;
  } catch {
    return false;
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
export function dirsOwnedByOriginal({ copyOf, nodes }: ClusterRecord): string[] {
  if (copyOf === undefined) return [];
  const outside = nodes.filter(
    ({ log, dataDir }) => relativeIfInside(dirname(log), dataDir) === null,
  );
  return outside.map(({ dataDir }) => dataDir);
}

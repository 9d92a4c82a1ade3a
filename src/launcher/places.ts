import { readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, relative, resolve, sep } from 'node:path';
import type { ClusterRecord } from './record.js';

/** Returns `path` relative to `dir`, or null if it is not inside it. */
function wayInto(folder: string, path: string): string | null {
  const way = relative(folder, resolve(folder, path));
  return way === '' || way.split(sep)[0] === '..' ? null : way;
}

/** Makes the data directories inside the cluster directory relative. */
export function asWritten({ copyOf: _, ...record }: ClusterRecord, folder: string): ClusterRecord {
  const nodes = record.nodes.map((node) => ({
    ...node,
    dataDir: wayInto(folder, node.dataDir) ?? node.dataDir,
  }));
  return { ...record, nodes };
}

/** Resolves stored paths against the directory that the record was read from. */
export function asRead(written: ClusterRecord, folder: string): ClusterRecord {
  const [first] = written.nodes;
  if (first === undefined) return written;
  const before = dirname(first.log);
  const nodes = written.nodes.map((node) => {
    const way = wayInto(before, node.dataDir);
    const dataDir = way === null ? node.dataDir : join(folder, way);
    return { ...node, dataDir, log: join(folder, basename(node.log)) };
  });
  const record = { ...written, nodes };
  return isCopy(written, before, folder) ? withoutOthers(record, before) : record;
}

/** Compares by device and inode, so that symlinks match. */
export function isSameFolder(one: string, other: string): boolean {
  if (one === other) return true;
  try {
    const [there, here] = [statSync(one), statSync(other)];
    return there.dev === here.dev && there.ino === here.ino;
  } catch {
    return false;
  }
}

/** True if the record was written in a different directory that still holds the same cluster. */
function isCopy({ clusterId }: ClusterRecord, before: string, folder: string): boolean {
  if (isSameFolder(before, folder)) return false;
  try {
    const original = JSON.parse(readFileSync(join(before, 'cluster.json'), 'utf8')) as unknown;
    return (original as Partial<ClusterRecord> | null)?.clusterId === clusterId;
  } catch {
    return false;
  }
}

/**
 * Drops the original's processes and socket, so that stopping the copy does not stop the original.
 */
const withoutOthers = (record: ClusterRecord, copyOf: string): ClusterRecord => ({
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
export function borrowedDirs({ copyOf, nodes }: ClusterRecord): string[] {
  if (copyOf === undefined) return [];
  const outside = nodes.filter(({ log, dataDir }) => wayInto(dirname(log), dataDir) === null);
  return outside.map(({ dataDir }) => dataDir);
}

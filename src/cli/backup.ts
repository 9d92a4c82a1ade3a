/** What the `rkv backup` commands share. */
import type { BackupFile } from '../tools/backup/backup.js';
import { formatSize } from './status-view.js';
import { count } from './transfer.js';

/** The machine-readable description of a backup. */
export const backupSummary = ({ path, manifest, bytes }: BackupFile) => ({
  file: path,
  id: manifest.id,
  cluster: manifest.clusterName,
  createdAt: new Date(manifest.createdAt).toISOString(),
  revision: manifest.revision,
  keys: manifest.keys,
  users: manifest.users.length,
  bytes,
});

export function describeBackup(file: BackupFile): string {
  const { id, cluster, createdAt, keys, users, bytes } = backupSummary(file);
  const contents = [count(keys, 'key'), count(users, 'user'), formatSize(bytes)].join(', ');
  return `backup ${id} of cluster '${cluster}' at ${createdAt} (${contents})`;
}

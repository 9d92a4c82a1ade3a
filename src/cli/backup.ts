/** What the `rkv backup` commands share. */
import { TERMINATION_SIGNALS } from '../common/signals.js';
import type { BackupFile } from '../tools/backup/backup.js';
import { durationFlag } from './client-command.js';
import { formatSize } from './status-view.js';

/** Longer than for other commands, so that a transfer outlasts a failover. */
export const transferTimeoutFlag = durationFlag({
  description: 'How long to wait for an unavailable node or shard',
  default: 30_000,
  defaultHelp: async () => '30s',
  helpGroup: 'CLUSTER',
});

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

const count = (value: number, noun: string): string =>
  `${value.toLocaleString('en-US')} ${noun}${value === 1 ? '' : 's'}`;

export function describeBackup(file: BackupFile): string {
  const { id, cluster, createdAt, keys, users, bytes } = backupSummary(file);
  const contents = [count(keys, 'key'), count(users, 'user'), formatSize(bytes)].join(', ');
  return `backup ${id} of cluster '${cluster}' at ${createdAt} (${contents})`;
}

/** Prints `message` on a termination signal. Unlike the default action, also runs exit handlers. */
export function exitOnSignal(message: string): void {
  for (const [signal, code] of Object.entries(TERMINATION_SIGNALS))
    process.once(signal, () => process.stderr.write(`\n${message}\n`, () => process.exit(code)));
}

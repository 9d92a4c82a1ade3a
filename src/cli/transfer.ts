/** What the commands that move a whole data set share: import, export and backup. */

import { Flags } from '@oclif/core';
import { RkvError } from '../common/errors.js';
import type { BackupFile } from '../tools/backup/backup.js';
import { durationFlag } from './client-command.js';
import { CLEAR_LINE, drawStatusLine } from './output.js';
import { formatSize } from './status-view.js';

/** Longer than for other commands, so that a transfer outlasts a failover. */
export const transferTimeoutFlag = durationFlag({
  description: 'How long to wait for an unavailable node or shard',
  default: 30_000,
  defaultHelp: async () => '30s',
  helpGroup: 'CLUSTER',
});

export const count = (value: number, noun: string): string =>
  `${value.toLocaleString('en-US')} ${noun}${value === 1 ? '' : 's'}`;

const REDRAW_INTERVAL_MS = 100;

export interface TransferProgress {
  readonly keys?: number;
  readonly bytes: number;
  /** From 0 to 1. Omit it if the total is unknown. */
  readonly fraction?: number | undefined;
}

function describe({ keys, bytes, fraction }: TransferProgress, elapsedMs: number): string {
  const count = (value: number): string => Math.round(value).toLocaleString('en-US');
  const parts = [`${(bytes / 2 ** 20).toFixed(1)} MiB`];
  if (keys !== undefined) parts.unshift(`${count(keys)} keys`);
  if (keys !== undefined && elapsedMs >= 1000)
    parts.push(`${count((1000 * keys) / elapsedMs)} keys/s`);
  if (fraction !== undefined) parts.unshift(`${Math.floor(100 * Math.min(fraction, 1))}%`);
  return parts.join(', ');
}

/**
 * Runs `work` while showing the totals that it reports on a status line, which is erased afterwards.
 * The line is drawn on stderr, and only on a terminal. Reporting is cheap enough to do for every key.
 */
export async function withTransferProgress<T>(
  label: string,
  work: (report: (progress: TransferProgress) => void) => Promise<T>,
): Promise<T> {
  if (!process.stderr.isTTY) return work(() => undefined);
  const startedAt = performance.now();
  let nextDrawAt = startedAt;
  try {
    return await work((progress) => {
      const now = performance.now();
      if (now < nextDrawAt) return;
      nextDrawAt = now + REDRAW_INTERVAL_MS;
      drawStatusLine(`${label}: ${describe(progress, now - startedAt)}`);
    });
  } finally {
    process.stderr.write(CLEAR_LINE);
  }
}

/** The machine-readable description of a backup. */
export const backupSummary = ({ path, manifest, bytes }: BackupFile) => ({
  file: path,
  id: manifest.id,
  cluster: manifest.clusterName,
  clusterUid: manifest.clusterUid ?? null,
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

export const allowIncompleteFlag = Flags.boolean({
  description: 'Continue although an online restore is unfinished',
});

export const INCOMPLETE_WARNING =
  'this copy was taken during an online restore, so it may lack keys';

/** The error of a backup or an export without `--allow-incomplete`. */
export const partlyRestored = (): RkvError =>
  new RkvError('CONFLICT', 'an online restore is unfinished, so the cluster may lack keys', {
    hint: "finish that restore, end it with 'rkv backup abort-restore', or add --allow-incomplete",
  });

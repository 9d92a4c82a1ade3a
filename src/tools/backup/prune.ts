/** Retention for backup files. See docs/guide/backup.md#retention. */
import { rm } from 'node:fs/promises';
import type { BackupManifest } from '../../api/backup.js';
import { RkvError } from '../../common/errors.js';
import { fileError } from '../output-file.js';
import { readManifest, verifyBackup } from './backup.js';

/**
 * An old backup is kept while it has more than this many times the keys of every newer one. Testing for
 * empty backups would not do, since applications go on writing after a loss. The extra backups form a
 * geometric series, so together they have less than twice the keys of the largest.
 */
export const SHRINK_FACTOR = 2;

/** The reason for keeping a backup that has no cluster UID. */
export const UNKNOWN_CLUSTER = 'not counted: its cluster is unknown';

export interface PruneDecision {
  readonly file: string;
  readonly action: 'keep' | 'delete';
  readonly reason: string;
}

/**
 * Decides which backups to delete, separately for each cluster UID. Only backups that have been read
 * completely count as replacements. A backup without a UID has none. Changes nothing.
 *
 * @param keep - The number of recent backups to keep, at least 1.
 * @param now - Unix time in milliseconds.
 * @throws {RkvError} `USAGE` if a file cannot be read.
 */
export async function planPrune(
  files: readonly string[],
  keep: number,
  now: number,
): Promise<PruneDecision[]> {
  const decisions: PruneDecision[] = [];
  const keepFile = (file: string, reason: string) =>
    decisions.push({ file, action: 'keep', reason });
  const keepIfDamaged = (file: string) => (thrown: unknown) => {
    // CONFLICT is an unknown format version.
    if (!(thrown instanceof RkvError) || !['CORRUPT', 'CONFLICT'].includes(thrown.code))
      throw thrown;
    keepFile(file, `not counted: ${thrown.message}`);
    return null;
  };

  const isUsable = async (file: string): Promise<boolean> => {
    const backup = await verifyBackup(file).catch(keepIfDamaged(file));
    if (backup?.isIncomplete) keepFile(file, 'not counted: taken during an online restore');
    return backup !== null && !backup.isIncomplete;
  };

  const backups: { file: string; manifest: BackupManifest }[] = [];
  for (const file of files) {
    const manifest = await readManifest(file).catch(keepIfDamaged(file));
    if (manifest === null) continue;
    if (manifest.clusterUid !== undefined) backups.push({ file, manifest });
    else keepFile(file, UNKNOWN_CLUSTER);
  }
  backups.sort((a, b) => b.manifest.createdAt - a.manifest.createdAt);

  const verified: BackupManifest[] = [];
  for (const { file, manifest } of backups) {
    const newer = verified.filter(({ clusterUid }) => clusterUid === manifest.clusterUid);
    const isRecent = newer.length < keep;
    const precedesLoss = newer.every(({ keys }) => manifest.keys > SHRINK_FACTOR * keys);
    // Backups from a clock that was ahead would otherwise displace every later one.
    if (manifest.createdAt > now) keepFile(file, 'not counted: its date is in the future');
    // The other name may be a symbolic link to this file.
    else if (newer.some(({ id }) => id === manifest.id)) keepFile(file, 'not counted: a duplicate');
    else if (!isRecent && !precedesLoss) decisions.push({ file, action: 'delete', reason: 'old' });
    else if (await isUsable(file)) {
      verified.push(manifest);
      keepFile(file, isRecent ? 'recent' : 'every newer backup has less than half of its keys');
    }
  }
  return decisions;
}

/** Deletes the files that `planPrune` chose. After an interruption, a new plan keeps the same files. */
export async function applyPrune(decisions: readonly PruneDecision[]): Promise<void> {
  for (const { file } of decisions.filter(({ action }) => action === 'delete')) {
    await rm(file, { force: true }).catch((thrown: unknown) => {
      throw fileError('write', file, thrown);
    });
  }
}

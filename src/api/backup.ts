/** Types of the backup and restore API. See docs/internals/backup.md. */
import { RkvError } from '../common/errors.js';
import type { UserRecord } from './users.js';

/** A cluster setting, with its value as on the command line. */
export interface BackupSetting {
  readonly name: string;
  readonly value: string;
}

/** Describes the state that a backup captured. */
export interface BackupManifest {
  /** Unique to this backup. */
  readonly id: string;
  readonly clusterName: string;
  /** Tells clusters of the same name apart. Absent below cluster version 15. */
  readonly clusterUid?: string | undefined;
  /** Unix time in milliseconds. */
  readonly createdAt: number;
  /** Unix time minus cluster time, in milliseconds. The times in chunks are in cluster time. */
  readonly wallOffsetMs: number;
  /** The highest revision of any shard. */
  readonly revision: number;
  /** Keys in all user databases, including expired keys that were not yet deleted. */
  readonly keys: number;
  /** Includes password hashes. */
  readonly users: readonly UserRecord[];
  /** All cluster settings, sorted by name. Absent if a node of a release before 1.1.0 made the manifest. */
  readonly settings?: { readonly values: readonly BackupSetting[] } | undefined;
  /** The lowest cluster version that can hold the data. Backups of format 3 may lack it. */
  readonly clusterVersion?: number | undefined;
}

/** The revision of an inclusive range of buckets. */
export interface RangeRevision {
  readonly first: number;
  readonly last: number;
  readonly revision: number;
}

/** A backup whose chunks are ready to be read. */
export interface OpenedBackup {
  readonly manifest: BackupManifest;
  /** Each of these nodes holds a part. */
  readonly nodes: readonly number[];
  /** Upper bound on how long writes were paused, in milliseconds. */
  readonly pausedMs: number;
  /** The revision of each shard, in bucket order. */
  readonly position: readonly RangeRevision[];
}

export interface ReadBackupRequest {
  readonly id: string;
  readonly node: number;
  /** Counts from 0 for each node. Only the latest request may be repeated. */
  readonly index: number;
}

export interface StartRestoreRequest {
  readonly backupId: string;
  /** Set, and unique to the run, if chunks are loaded before the backup's checksum is verified. */
  readonly streamId?: string;
  /** If set, the start fails unless this restore is the one being loaded. 0 stands for none. */
  readonly replaces?: number;
  /** Makes an import refuse reads, until its start is repeated without this. */
  readonly isCopying?: boolean;
  /** The backup has users, so the start fails if the cluster could not create its first one. */
  readonly hasUsers?: boolean;
  /** All revisions in the restored cluster will be higher. */
  readonly revision: number;
  /** From the manifest. */
  readonly wallOffsetMs: number;
}

/**
 * The backup ID of an import: a restore that is loaded by commands, and allows reads after its copy. See
 * docs/internals/migration.md.
 */
export const IMPORT_BACKUP_ID = 'import';

/** Exists in each database that an unfinished online restore writes to. */
export const RESTORE_PROGRESS_KEY = 'rkv-restore:progress';

/** The cluster's latest restore. */
export interface RestoreState {
  /** Counts the cluster's restores, so that shards can ignore delayed messages of earlier ones. */
  readonly id: number;
  readonly backupId: string;
  readonly streamId?: string | undefined;
  readonly phase: 'loading' | 'finishing' | 'finished' | 'aborting' | 'aborted';
  readonly revision: number;
  /** Converts the backup's cluster time to this cluster's. */
  readonly timeShiftMs: number;
}

export type RestoreSummary = Pick<RestoreState, 'id' | 'backupId' | 'phase'>;

export const isUnfinished = ({ phase }: RestoreSummary): boolean =>
  phase !== 'finished' && phase !== 'aborted';

/** The error for a command that an unfinished full restore or import rules out. */
export const restoreInProgress = (restore: RestoreSummary): RkvError =>
  restore.backupId === IMPORT_BACKUP_ID
    ? new RkvError('CONFLICT', 'an import from a Redis server is unfinished', {
        hint: 'to end it, run rkv migrate cutover --from URL, or rkv migrate abort --from URL',
      })
    : new RkvError('CONFLICT', `the restore of backup ${restore.backupId} is unfinished`, {
        hint: 'rerun that restore, or discard it with: rkv backup abort-restore',
      });

/** Keeps a revision below 2^52, the limit of a restore, until the year 2112. */
const REVISIONS_PER_MS = 1000;
const GAP_WITHOUT_CLOCK = 1e12;

/**
 * Returns the revision from which a cluster continues after it has gone back to an earlier state: the
 * Unix time in microseconds. The lost history cannot have reached that revision, even if it began with
 * another restore, provided that the clocks were right and it averaged under a million writes a second.
 *
 * @param known - The highest revision of the surviving state. If it is ahead of the clock, then the
 *   clock says nothing about the lost history, and a fixed gap is left instead.
 * @param nowMs - Unix time in milliseconds.
 */
export function revisionAfterRollback(known: number, nowMs: number): number {
  const fromClock = Math.floor(nowMs) * REVISIONS_PER_MS;
  return fromClock > known ? fromClock : known + GAP_WITHOUT_CLOCK;
}

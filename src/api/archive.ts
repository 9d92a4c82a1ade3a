/** Types of the API for continuous backup. See docs/internals/archive.md. */
import type { BackupManifest, RangeRevision } from './backup.js';

/** Another archiver may take over a lease that has not been renewed for this long. */
export const ARCHIVE_LEASE_MS = 15_000;
/** The longest pause of writes that a mark may ask for. */
export const MAX_MARK_PAUSE_MS = 1000;
/** The longest time that a FLUSHDB or FLUSHALL waits for the archiver's mark. */
export const MAX_FLUSH_WAIT_MS = 2000;

/** The most characters that a renewal may use to describe damage. */
export const MAX_DAMAGE_LENGTH = 500;

/** The time between marks, unless `--interval` is set. */
export const DEFAULT_MARK_INTERVAL_MS = 10_000;

/** How much older a healthy archive's last point can be than with the default interval. */
export const extraPointAgeMs = (intervalMs = DEFAULT_MARK_INTERVAL_MS): number =>
  Math.max(0, intervalMs - DEFAULT_MARK_INTERVAL_MS);

/** Identifies a history of the cluster, within which a revision always means the same state. */
export interface FeedVersion {
  /** Random. It changes if the cluster is wiped, recovered or rolled back. */
  readonly feed: string;
  /** Counts the renewals of the lease. */
  readonly renewals: number;
  /** The cluster that has this history. Absent below cluster version 15. */
  readonly clusterUid?: string | undefined;
}

export interface RenewArchiveRequest {
  /** Unique to the archiver's process. */
  readonly owner: string;
  /** If set, any other cluster refuses. One can take over the addresses while the archiver runs. */
  readonly clusterId?: string | undefined;
  /** The latest version that the archiver or its archive has seen. */
  readonly known?: FeedVersion | undefined;
  /** The time of the last restorable point, in Unix milliseconds. */
  readonly lastPointAt?: number | undefined;
  /** The time between the archiver's marks. */
  readonly intervalMs?: number | undefined;
  /** Describes the archive's damage, or is empty. If absent, the last report stands. */
  readonly damage?: string | undefined;
  /** Whether another copy of the cluster has written to the archive. If absent, the last report stands. */
  readonly isForked?: boolean | undefined;
  /** Lets the next archiver start at once. */
  readonly release: boolean;
}

/** A state of the cluster that holds no part of a transaction. */
export interface Mark {
  /** Describes a backup of that state. */
  readonly manifest: BackupManifest;
  readonly position: readonly RangeRevision[];
}

/** Each position covers every bucket once, in order. The optional ones may be empty. */
export interface ReadChangesRequest {
  readonly version: FeedVersion;
  readonly after: readonly RangeRevision[];
  /** No change up to `after` is later than this, in milliseconds of cluster time. */
  readonly afterTime?: number | undefined;
  /** Optional. Records beyond it are not returned. */
  readonly until: readonly RangeRevision[];
  /** Optional. The nodes drop the records up to it. */
  readonly archived: readonly RangeRevision[];
}

export interface ReadChangesReply {
  /** Concatenated change records, each of which follows those before it. */
  readonly records: Uint8Array;
  /** Whether the next record of some bucket is lost. `possible` while a node may still supply it. */
  readonly gap: 'none' | 'possible' | 'certain';
  /** Increases with every change to the users. */
  readonly usersVersion: number;
  /** Increases with every change to the cluster settings. */
  readonly settingsVersion: number;
  /** Whether a FLUSHDB or FLUSHALL is waiting for this node to take a mark. */
  readonly isFlushWaiting: boolean;
}

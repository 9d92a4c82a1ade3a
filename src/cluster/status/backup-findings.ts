/** How much a restore would lose: the state of the archive, and the findings about it and about backups. */
import { extraPointAgeMs } from '../../api/archive.js';
import type { ArchiveStatus, Finding } from '../../api/status.js';
import { isArchiverRunning } from '../metadata/archive-lease.js';
import type { ClusterMetadata } from '../metadata/cluster-metadata.js';
import type { Observations } from './observations.js';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** As for the alert RkvBackupTooOld. */
const BACKUP_AGE_MS = 26 * HOUR_MS;
const POINT_AGE_MS = 5 * MINUTE_MS;
/** The first point has to wait for a full backup. */
const FIRST_POINT_MS = HOUR_MS;

/** An archive with an older last point is behind. The alert RkvArchiveBehind reads this as a metric. */
export const maxPointAgeMs = ({ archive }: ClusterMetadata): number =>
  POINT_AGE_MS + extraPointAgeMs(archive?.intervalMs);

function describeAge(ms: number): string {
  if (ms >= 2 * HOUR_MS) return `${Math.floor(ms / HOUR_MS)} hours`;
  if (ms >= 2 * MINUTE_MS) return `${Math.floor(ms / MINUTE_MS)} minutes`;
  return `${Math.ceil(ms / 1000)} s`;
}

/**
 * Returns null unless the cluster expects an archiver.
 *
 * @param now - Unix time in milliseconds.
 */
export function archiveStatus(metadata: ClusterMetadata, now: number): ArchiveStatus | null {
  const { archive, wallOffsetMs = 0 } = metadata;
  if (archive === undefined) return null;
  const { lastPointAt, damage } = archive;
  return {
    running: isArchiverRunning(archive, now - wallOffsetMs),
    startedAt: archive.startedAt + wallOffsetMs,
    ...(lastPointAt > 0 && { lastPointAt, lastPointAgeMs: Math.max(0, now - lastPointAt) }),
    ...(damage !== undefined && { damage }),
  };
}

export const backupFindings = (observed: Observations): Finding[] => [
  ...staleArchive(observed),
  ...unsoundArchive(observed),
  ...oldBackup(observed),
];

function* staleArchive({ metadata, now }: Observations): Iterable<Finding> {
  const archive = archiveStatus(metadata, now);
  if (archive === null) return;
  const { running, startedAt, lastPointAgeMs: ageMs } = archive;
  const state =
    ageMs === undefined
      ? `there is no restorable point ${describeAge(now - startedAt)} after its first start`
      : `the last restorable point is ${describeAge(ageMs)} old`;
  if (!running)
    yield {
      kind: 'archiver-stopped',
      nodes: [],
      summary: `The archiver has stopped or cannot reach the cluster, and ${state}.`,
      remedy:
        'Read its log, and start `rkv backup follow LOCATION` again. To stop archiving for good, run `rkv backup unfollow`.',
    };
  else if (ageMs === undefined ? now - startedAt > FIRST_POINT_MS : ageMs > maxPointAgeMs(metadata))
    yield {
      kind: 'archive-behind',
      nodes: [],
      summary: `The archiver is running, but ${state}.`,
      remedy:
        'Read its log. The destination may be failing or slow, or a full backup, a restore or an import may be unfinished.',
    };
}

function* unsoundArchive({ metadata: { archive } }: Observations): Iterable<Finding> {
  if (archive?.damage !== undefined)
    yield {
      kind: 'archive-damaged',
      nodes: [],
      summary: `The archive is damaged: ${archive.damage}.`,
      remedy:
        "The archiver does not add to a damaged chain. Check its storage with `rkv backup verify LOCATION`. To dismiss this, delete the file `damaged` in that chain's directory.",
    };
  if (archive?.isForked)
    yield {
      kind: 'archive-forked',
      nodes: [],
      summary:
        "Another copy of this cluster has written to its archive, so a restore needs a point's ID.",
      remedy:
        "Stop the wrong copy's archiver, and move its chain-* directories out of the archive. `rkv backup list LOCATION` names them.",
    };
}

function* oldBackup({ metadata, now }: Observations): Iterable<Finding> {
  const { lastBackupAt = now, archive } = metadata;
  const ageMs = now - Math.max(lastBackupAt, archive?.lastPointAt ?? 0);
  if (ageMs > BACKUP_AGE_MS)
    yield {
      kind: 'backup-old',
      nodes: [],
      summary: `The last backup was completed ${describeAge(ageMs)} ago.`,
      remedy: 'Check the job that takes backups, or run `rkv backup create FILE`.',
    };
}

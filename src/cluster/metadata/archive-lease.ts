/** The metadata commands for the archiver's lease. See docs/internals/archive.md#the-lease. */
import { ARCHIVE_LEASE_MS, type RenewArchiveRequest } from '../../api/archive.js';
import {
  type ArchiveLease,
  type ClusterMetadata,
  conflict,
  type MetaResult,
} from './cluster-metadata.js';

export interface ArchiveRenewal extends RenewArchiveRequest {
  /** Cluster time in milliseconds. */
  readonly at: number;
  /** The feed's name if it needs a new one. */
  readonly newFeed: string;
}

/** @param now - Cluster time in milliseconds. */
export const isArchiverRunning = (lease: ArchiveLease | undefined, now: number): boolean =>
  lease !== undefined && lease.owner !== null && now - lease.renewedAt < ARCHIVE_LEASE_MS;

const withoutArchive = ({ archive: _, ...rest }: ClusterMetadata): ClusterMetadata => rest;

/** A duplicate only counts one more renewal. */
export function renewArchive(metadata: ClusterMetadata, renewal: ArchiveRenewal): MetaResult {
  const { owner, known, at, release, newFeed, intervalMs } = renewal;
  const lease = metadata.archive;
  if (lease?.owner !== owner) {
    if (release) return metadata;
    if (isArchiverRunning(lease, at)) return conflict('another archiver is following this cluster');
  }
  const lastPointAt = renewal.lastPointAt ?? lease?.lastPointAt ?? 0;
  // An archiver that could not start must not leave an alert behind.
  if (release && lastPointAt === 0) return withoutArchive(metadata);
  const renewals = lease?.renewals ?? 0;
  const wasRolledBack =
    known !== undefined && known.feed === lease?.feed && known.renewals > renewals;
  const { damage = lease?.damage, isForked = lease?.isForked } = renewal;
  const archive = {
    owner: release ? null : owner,
    startedAt: lease?.startedAt ?? at,
    renewedAt: at,
    feed: wasRolledBack ? newFeed : (lease?.feed ?? newFeed),
    renewals: renewals + 1,
    lastPointAt,
    ...(intervalMs !== undefined && { intervalMs }),
    ...(damage && { damage }),
    ...(isForked && { isForked }),
  };
  return { ...metadata, archive };
}

export function forgetArchive(metadata: ClusterMetadata, at: number): MetaResult {
  if (isArchiverRunning(metadata.archive, at))
    return conflict('an archiver is following this cluster; stop it first');
  return metadata.archive === undefined ? metadata : withoutArchive(metadata);
}

/** Ends the feed, for a cluster whose data has changed other than through its logs. */
export function resetArchiveFeed(metadata: ClusterMetadata): ClusterMetadata {
  const { archive } = metadata;
  return archive ? { ...metadata, archive: { ...archive, owner: null, feed: null } } : metadata;
}

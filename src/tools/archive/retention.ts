/**
 * Decides which chains to delete. See docs/guide/backup.md#retention.
 *
 * A chain must be old by two measures: the wall clocks, and the archive's uptime. The wall clocks alone
 * would not do, and neither would cluster time. If a single node and its archiver boot with their clock
 * a month ahead, both of those call every chain a month old. The uptime cannot jump.
 */
import type { FeedVersion } from '../../api/archive.js';
import { RkvError } from '../../common/errors.js';
import { SHRINK_FACTOR } from '../backup/prune.js';
import { type Archive, type ChainFiles, toDamage } from './archive.js';
import type { ArchiveOutline, ChainOutline } from './chain-outline.js';

export interface RetentionRules {
  /** Counts back from the archive's last point. By the wall clocks, it counts from `now` if that is earlier. */
  readonly retainMs: number;
  /** Unix time in milliseconds. */
  readonly now: number;
  /** Verifies that a chain can replace older ones. Called at most once for each. */
  isSound(files: ChainFiles): Promise<boolean>;
}

/** A moment by both measures, in milliseconds. */
interface Moment {
  /** Unix time. */
  readonly time: number;
  /** See `SegmentHeader.uptimeMs`. */
  readonly uptimeMs: number;
}

/** What the readable objects of a chain show. */
interface ChainExtent {
  readonly end: Moment;
  readonly peakKeys: number;
  /** Null if nothing can be restored from the chain. */
  readonly origin: Partial<FeedVersion> | null;
}

interface KeptChain extends ChainExtent {
  readonly files: ChainFiles;
  /** Unset until the chain has been verified. */
  isSound?: boolean;
}

const NEVER: Moment = { time: Infinity, uptimeMs: Infinity };

const laterOf = (a: Moment, b: Moment): Moment => ({
  time: Math.max(a.time, b.time),
  uptimeMs: Math.max(a.uptimeMs, b.uptimeMs),
});

async function readExtent(archive: Archive, { files, tail }: ChainOutline): Promise<ChainExtent> {
  if (tail !== null) {
    const { state, uptimeMs = 0, version } = tail.header;
    const end = { time: state.lastPoint.time, uptimeMs };
    if (files.fullBytes === null) return { end, peakKeys: 0, origin: null };
    return { end, peakKeys: state.peakKeys, origin: version };
  }
  // The full backup can still be restored as a file, so it may be the last copy of its keys.
  const manifest = await archive.readManifest(files.chain).catch(toDamage);
  if (manifest instanceof RkvError)
    return { end: { time: 0, uptimeMs: 0 }, peakKeys: 0, origin: null };
  const { createdAt: time, keys, clusterUid } = manifest;
  return { end: { time, uptimeMs: 0 }, peakKeys: keys, origin: { clusterUid } };
}

/** Whether the newer chain is certainly of the same cluster. See docs/internals/archive.md#one-cluster. */
function isOfSameCluster({ origin }: ChainExtent, newer: ChainExtent): boolean {
  if (origin === null) return true;
  return (['clusterUid', 'feed'] as const).some(
    (field) => origin[field] !== undefined && origin[field] === newer.origin?.[field],
  );
}

/**
 * @param newest - The end of the newest chain that is kept.
 * @param newerEnds - The ends of all newer chains.
 */
function isOld(end: Moment, newest: Moment, newerEnds: readonly Moment[], rules: RetentionRules) {
  if (end.uptimeMs >= newest.uptimeMs - rules.retainMs) return false;
  // A chain that ended while the clocks were years ahead would otherwise stay for years. It cannot
  // really have ended after any chain that outlasted it.
  const outlasting = newerEnds.filter(({ uptimeMs }) => uptimeMs >= end.uptimeMs);
  const endedAt = Math.min(end.time, ...outlasting.map(({ time }) => time));
  return endedAt < Math.min(rules.now, newest.time) - rules.retainMs;
}

/** Whether a newer chain of the same cluster is undamaged, and had at least half of its keys at some time. */
async function hasReplacement(
  newer: readonly KeptChain[],
  old: ChainExtent,
  rules: RetentionRules,
) {
  for (const chain of newer) {
    if (!isOfSameCluster(old, chain) || old.peakKeys > SHRINK_FACTOR * chain.peakKeys) continue;
    chain.isSound ??= await rules.isSound(chain.files);
    if (chain.isSound) return true;
  }
  return false;
}

/**
 * Deletes the chains that have no point within the retention period and that a verified chain
 * replaces, and older ones whose full backup never finished.
 * A chain whose last segment is unreadable is taken to last at least until the next one starts.
 * The chain that the heartbeat names is never deleted, and while it is missing, neither is any other.
 *
 * @returns Yields each chain's number after deleting it.
 */
export async function* pruneChains(
  archive: Archive,
  { outlines, heartbeat, lostChain }: ArchiveOutline,
  rules: RetentionRules,
): AsyncGenerator<number, void> {
  if (lostChain !== null) return;
  const newer: KeptChain[] = [];
  const newerEnds: Moment[] = [];
  let nextStart = NEVER;
  const isObsolete = async (outline: ChainOutline): Promise<boolean> => {
    const { files, first, endDamage } = outline;
    if (files.isPruned) return true;
    if (!files.hadFull || files.segments === 0) return newer.length > 0;
    const extent = await readExtent(archive, outline);
    const end = endDamage === null ? extent.end : laterOf(extent.end, nextStart);
    if (files.fullBytes !== null && first !== null)
      nextStart = { time: first.startedAt, uptimeMs: first.uptimeMs ?? 0 };
    const isExpired = newer[0] !== undefined && isOld(end, newer[0].end, newerEnds, rules);
    newerEnds.push(end);
    if (isExpired && (await hasReplacement(newer, extent, rules))) return true;
    if (files.fullBytes !== null && endDamage === null) newer.push({ files, ...extent });
    return false;
  };
  for (const outline of outlines) {
    if (!(await isObsolete(outline)) || outline.files.chain === heartbeat?.chain) continue;
    await archive.removeChain(outline.files.chain);
    yield outline.files.chain;
  }
}

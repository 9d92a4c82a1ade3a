/** Checks all chains of an archive, and tells damage from a full backup that never finished. */
import { extraPointAgeMs } from '../../api/archive.js';
import { RkvError } from '../../common/errors.js';
import { type Archive, type ChainFiles, missingChain, missingFull, toDamage } from './archive.js';
import { isPresent, outlineArchive } from './chain-outline.js';
import { lastPointClusterTime } from './chain-search.js';
import { findLatestChain } from './find-latest.js';
import { describeFork, findForks } from './forks.js';
import { describePoint, formatPointId } from './point-id.js';
import type { Point } from './segment.js';
import { describeDamage, verifyChain } from './verify.js';

/** By default, an archiver uploads a segment every few seconds, even while the cluster is idle. */
const MAX_ACTIVE_AGE_MS = 60_000;

interface PointRange {
  readonly first: Point;
  readonly last: Point;
  /** The cluster times of these points, which keep their order if the wall clocks jump. */
  readonly from: number;
  readonly to: number;
}

export interface ArchiveVerdict {
  /** What each chain can restore, oldest first. Never empty. */
  readonly ranges: readonly PointRange[];
  readonly warnings: readonly string[];
}

/** @param ranges - Ordered by their first points. */
function isCovered(from: number, to: number, ranges: readonly PointRange[]): boolean {
  let reached = from;
  for (const range of ranges) {
    if (range.from > reached || range.to < reached) continue;
    if (range.to >= to) return true;
    reached = range.to;
  }
  return false;
}

/**
 * Says what it means that a chain has no full backup.
 *
 * - `covered`: the backup has not finished, but other chains have all of this chain's points.
 * - `pending`: an archiver is still writing the backup, and the chain's points have to wait for it.
 * - `damaged`: the backup was lost, or its failure has cost points.
 */
async function judgeMissingFull(
  archive: Archive,
  { chain, segments, hadFull }: ChainFiles,
  ranges: readonly PointRange[],
  activeSince: number,
): Promise<'covered' | 'pending' | 'damaged'> {
  const last = await archive.readSegment(chain, segments - 1).catch(toDamage);
  if (hadFull || last instanceof RkvError) return 'damaged';
  const { startedAt, state, intervalMs, wallOffsets } = last.header;
  const from = startedAt - (wallOffsets?.[0] ?? state.wallOffsetMs);
  if (isCovered(from, lastPointClusterTime(state), ranges)) return 'covered';
  const isActive = state.lastPoint.time + extraPointAgeMs(intervalMs) >= activeSince;
  return isActive ? 'pending' : 'damaged';
}

async function verifyChains(
  archive: Archive,
  chains: readonly ChainFiles[],
  onRead?: (bytes: number) => void,
) {
  const ranges: PointRange[] = [];
  const warnings: string[] = [];
  const problems: string[] = [];
  for (const files of chains) {
    const { chain } = files;
    const { good, damage, isIncomplete } = await verifyChain(archive, files, onRead);
    const start = await archive.readSegment(chain, 0).catch(toDamage);
    const { isPruned, segments } = await archive.files(chain);
    // The archiver has pruned the chain in the meantime.
    if (isPruned || segments === 0) continue;
    if (good !== null && !(start instanceof RkvError))
      ranges.push({
        first: start.header.state.lastPoint,
        last: good.lastPoint,
        from: lastPointClusterTime(start.header.state),
        to: lastPointClusterTime(good),
      });
    if (isIncomplete)
      warnings.push(
        `chain ${chain} starts during an online restore, so its first points may lack keys`,
      );
    if (damage !== null) problems.push(describeDamage(chain, damage, good));
  }
  return { ranges, warnings, problems };
}

/**
 * Reads every object that a restore could need. Succeeds only if the latest point can be restored.
 *
 * @param now - Unix time in milliseconds.
 * @param onRead - Receives the bytes read since its last call.
 * @throws {RkvError} `CORRUPT`, with each chain's first damage and the last good point; `NOT_FOUND`
 *   if there is no point yet, or the latest waits for its full backup; `CONFLICT` if a fork makes the
 *   latest point ambiguous.
 */
export async function verifyArchive(
  archive: Archive,
  now: number,
  onRead?: (bytes: number) => void,
): Promise<ArchiveVerdict> {
  const outline = await outlineArchive(archive);
  const outlines = outline.outlines.filter(isPresent);
  const chains = outlines.map(({ files }) => files).reverse();
  const complete = chains.filter(({ fullBytes }) => fullBytes !== null);
  const { ranges, warnings, problems } = await verifyChains(archive, complete, onRead);
  warnings.push(...findForks(outlines).map(describeFork));
  if (outline.lostChain !== null) problems.push(missingChain(outline.lostChain).message);
  let pendingChain: number | null = null;
  for (const files of chains.filter(({ fullBytes }) => fullBytes === null)) {
    const activeSince = files === chains.at(-1) ? now - MAX_ACTIVE_AGE_MS : Infinity;
    const verdict = await judgeMissingFull(archive, files, ranges, activeSince);
    const { message } = missingFull(files.chain);
    if (verdict === 'covered') warnings.push(`${message}, but other chains cover its time`);
    else if (verdict === 'pending') pendingChain = files.chain;
    else problems.push(message);
  }
  // Chains overlap, so a damaged one can end before its predecessor.
  const last = [...ranges].sort((a, b) => a.to - b.to).at(-1)?.last;
  const hint = last
    ? `the last good point is ${describePoint(last)}; to restore it, pass --at ${formatPointId(last)}`
    : 'the archive has no point that can be restored';
  if (problems.length > 0) throw new RkvError('CORRUPT', problems.join('; '), { hint });
  if (pendingChain !== null) {
    const message = `the latest point cannot be restored yet: the full backup of chain ${pendingChain} is still being written`;
    throw new RkvError('NOT_FOUND', message, { hint });
  }
  if (last === undefined) throw new RkvError('NOT_FOUND', `${archive.location} has no point yet`);
  findLatestChain(archive, outline);
  return { ranges, warnings };
}

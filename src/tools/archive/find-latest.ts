/** Chooses the latest point. It goes by the order of the changes, since their Unix times may be wrong. */
import { RkvError } from '../../common/errors.js';
import { type Archive, missingChain, missingFull } from './archive.js';
import {
  type ArchiveOutline,
  type ChainOutline,
  feedOf,
  isReadable,
  type ReadableChain,
} from './chain-outline.js';
import { lastPointClusterTime } from './chain-search.js';
import { type Branch, describeFork, FORK_REMEDY, type Fork, findForks, forksOf } from './forks.js';
import { describePoint } from './point-id.js';
import type { Point } from './segment.js';

const endOf = ({ tail }: ReadableChain): number => lastPointClusterTime(tail.header.state);

/**
 * Returns the chain with a full backup that reaches furthest in the newest feed. That is usually the
 * newest chain. But a full backup can be stored although its archiver saw it fail or was replaced, and
 * the older chain then keeps receiving the changes.
 *
 * @param outlines - Newest first.
 */
export function latestChain(outlines: readonly ChainOutline[]): ReadableChain | null {
  const [newest, ...older] = outlines
    .filter(isReadable)
    .filter(({ files }) => files.fullBytes !== null);
  if (newest === undefined) return null;
  return older
    .filter((chain) => feedOf(chain) === feedOf(newest))
    .reduce((latest, chain) => (endOf(chain) > endOf(latest) ? chain : latest), newest);
}

/** Throws `CORRUPT` if a chain that cannot be restored has, or may have, later points than `latest`. */
export function checkNothingLater(
  { outlines, lostChain }: ArchiveOutline,
  latest: ReadableChain | null,
): void {
  if (lostChain !== null) throw missingChain(lostChain);
  // A full backup that never finished is harmless while the chain before it is intact, so name that damage first.
  let unfinished: RkvError | undefined;
  for (const outline of outlines) {
    const { files, endDamage } = outline;
    if (files.chain < (latest?.files.chain ?? 0)) break;
    if (endDamage !== null) throw endDamage;
    if (!isReadable(outline)) continue;
    if (latest !== null && feedOf(outline) === feedOf(latest) && endOf(outline) <= endOf(latest))
      continue;
    if (files.hadFull) throw missingFull(files.chain);
    unfinished ??= missingFull(files.chain);
  }
  if (unfinished !== undefined) throw unfinished;
}

/** The last point of a branch, or null if it has no full backup. */
export const lastPointOf = ({ chains }: Branch): Point | null =>
  latestChain(chains)?.tail.header.state.lastPoint ?? null;

/** @param pointOf - Returns the point to offer of each branch. */
export function forkError(
  forks: readonly Fork[],
  pointOf: (branch: Branch) => Point | null,
): RkvError {
  const candidates = [...new Set(forks.flat())].flatMap((branch) => pointOf(branch) ?? []);
  return new RkvError(
    'CONFLICT',
    `${forks.map(describeFork).join('; ')}; the candidates are ${candidates.map(describePoint).join(' and ')}`,
    { hint: `pass the ID of the right one to --at. To end the fork, ${FORK_REMEDY}` },
  );
}

/** Returns the chain that has the latest point. Throws like `findPoint`. */
export function findLatestChain(archive: Archive, outline: ArchiveOutline): ReadableChain {
  const latest = latestChain(outline.outlines);
  const forks = latest === null ? [] : forksOf(findForks(outline.outlines), feedOf(latest));
  if (forks.length > 0) throw forkError(forks, lastPointOf);
  checkNothingLater(outline, latest);
  if (latest === null) throw new RkvError('NOT_FOUND', `${archive.location} has no point yet`);
  return latest;
}

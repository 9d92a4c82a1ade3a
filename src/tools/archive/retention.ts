/** Decides which chains to delete. See docs/guide/backup.md#retention. */
import { RkvError } from '../../api/errors.js';
import { SHRINK_FACTOR } from '../backup/prune.js';
import { type Archive, type ChainFiles, toDamage } from './archive.js';
import { verifyChain } from './verify.js';

/** What the readable objects of a chain show. Times are in Unix milliseconds. */
interface ChainExtent {
  readonly startedAt: number;
  readonly lastPointAt: number;
  readonly peakKeys: number;
  /** False if the last segment is unreadable, so that the chain may have had later points. */
  readonly hasEnd: boolean;
}

interface KeptChain extends ChainExtent {
  readonly files: ChainFiles;
  /** Unset until the chain has been verified. */
  isSound?: boolean;
}

const UNREADABLE: ChainExtent = { startedAt: Infinity, lastPointAt: 0, peakKeys: 0, hasEnd: false };

async function readExtent(archive: Archive, files: ChainFiles): Promise<ChainExtent> {
  const { chain, segments, firstMissing } = files;
  let sequence = segments - 1;
  while (sequence >= 0) {
    const segment = await archive.readSegment(chain, sequence).catch(toDamage);
    if (!(segment instanceof RkvError)) {
      const { startedAt, state } = segment.header;
      const hasEnd = sequence === segments - 1;
      return { startedAt, lastPointAt: state.lastPoint.time, peakKeys: state.peakKeys, hasEnd };
    }
    // Nothing after a missing segment can be restored, and a damaged head can claim any number.
    sequence = Math.min(sequence, firstMissing ?? sequence) - 1;
  }
  // The full backup can still be restored as a file, so it may be the last copy of its keys.
  const manifest = await archive.readManifest(chain).catch(toDamage);
  if (manifest instanceof RkvError) return UNREADABLE;
  const { createdAt, keys } = manifest;
  return { startedAt: createdAt, lastPointAt: createdAt, peakKeys: keys, hasEnd: false };
}

/** Whether a newer chain is undamaged, and had at least half of these keys at some time. */
async function hasReplacement(archive: Archive, newer: readonly KeptChain[], keys: number) {
  for (const chain of newer) {
    if (keys > SHRINK_FACTOR * chain.peakKeys) continue;
    if (chain.isSound === undefined) {
      const { damage, isIncomplete } = await verifyChain(archive, chain.files);
      chain.isSound = damage === null && !isIncomplete;
    }
    if (chain.isSound) return true;
  }
  return false;
}

/**
 * Deletes the chains that have no point within the retention period and that a verified chain
 * replaces, and older ones whose full backup never finished.
 * A chain whose last segment is unreadable is taken to last at least until the next one starts.
 *
 * @param retainMs - Counts back from the archive's last point, or from `now` if that is earlier,
 *   so that one wrong clock deletes nothing.
 * @param now - Unix time in milliseconds.
 * @returns Yields each chain's number after deleting it.
 */
export async function* pruneChains(
  archive: Archive,
  retainMs: number,
  now: number,
): AsyncGenerator<number, void> {
  const newer: KeptChain[] = [];
  let nextStartedAt = Infinity;
  const isObsolete = async (files: ChainFiles): Promise<boolean> => {
    if (files.isPruned) return true;
    if (!files.hadFull || files.segments === 0) return newer.length > 0;
    const extent = await readExtent(archive, files);
    const { startedAt, lastPointAt, peakKeys, hasEnd } = extent;
    const endedAt = hasEnd ? lastPointAt : Math.max(lastPointAt, nextStartedAt);
    if (files.fullBytes !== null && extent !== UNREADABLE) nextStartedAt = startedAt;
    const cutoff = Math.min(now, newer[0]?.lastPointAt ?? -Infinity) - retainMs;
    if (endedAt < cutoff) {
      const keys = files.fullBytes === null ? 0 : peakKeys;
      if (await hasReplacement(archive, newer, keys)) return true;
    }
    if (files.fullBytes !== null && hasEnd) newer.push({ files, ...extent });
    return false;
  };
  for (const chain of (await archive.chainNumbers()).reverse()) {
    if (!(await isObsolete(await archive.files(chain)))) continue;
    await archive.removeChain(chain);
    yield chain;
  }
}

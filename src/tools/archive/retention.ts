/** Decides which chains to delete. See docs/guide/backup.md#retention. */
import { RkvError } from '../../api/errors.js';
import { SHRINK_FACTOR } from '../backup/prune.js';
import { type Archive, type ChainFiles, toDamage } from './archive.js';
import type { ChainState } from './segment.js';
import { verifyChain } from './verify.js';

interface KeptChain {
  readonly files: ChainFiles;
  readonly state: ChainState;
  /** Unset until the chain has been verified. */
  isSound?: boolean;
}

/** Whether a newer chain is undamaged, and had at least half of these keys at some time. */
async function hasReplacement(archive: Archive, newer: readonly KeptChain[], keys: number) {
  for (const chain of newer) {
    if (keys > SHRINK_FACTOR * chain.state.peakKeys) continue;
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
 * A chain whose last segment is unreadable stays, since its age is unknown.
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
  const isObsolete = async (files: ChainFiles): Promise<boolean> => {
    if (files.isPruned) return true;
    if (!files.hadFull || files.segments === 0) return newer.length > 0;
    const last = await archive.readSegment(files.chain, files.segments - 1).catch(toDamage);
    if (last instanceof RkvError) return false;
    const { state } = last.header;
    const cutoff = Math.min(now, newer[0]?.state.lastPoint.time ?? -Infinity) - retainMs;
    if (state.lastPoint.time < cutoff) {
      const keys = files.fullBytes === null ? 0 : state.peakKeys;
      if (await hasReplacement(archive, newer, keys)) return true;
    }
    if (files.fullBytes !== null) newer.push({ files, state });
    return false;
  };
  for (const chain of (await archive.chainNumbers()).reverse()) {
    if (!(await isObsolete(await archive.files(chain)))) continue;
    await archive.removeChain(chain);
    yield chain;
  }
}

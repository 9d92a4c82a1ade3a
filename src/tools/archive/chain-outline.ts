/** What a listing and the first and last segment tell about each chain. The segments in between are not read. */
import { RkvError } from '../../common/errors.js';
import { type Archive, type ChainFiles, type Heartbeat, toDamage } from './archive.js';
import type { Segment, SegmentHeader } from './segment.js';

export interface ChainOutline {
  readonly files: ChainFiles;
  /** The header of the first segment, or null if that is unreadable. */
  readonly first: SegmentHeader | null;
  /** The last readable segment, or null if there is none. */
  readonly tail: Segment | null;
  /** Set if `tail` is not the chain's last segment, so that the chain may have had later points. */
  readonly endDamage: RkvError | null;
}

export interface ReadableChain extends ChainOutline {
  readonly tail: Segment;
}

/** Hides the latency of object storage, where listing one chain takes many requests. */
const CONCURRENT_CHAINS = 8;

/** False for a directory without segments, and for a chain whose deletion has begun. */
export const isPresent = ({ files }: Pick<ChainOutline, 'files'>): boolean =>
  !files.isPruned && files.segments > 0;

export const isReadable = (outline: ChainOutline): outline is ReadableChain =>
  outline.tail !== null;

export const feedOf = ({ tail }: ReadableChain): string => tail.header.version.feed;

async function readOutline(archive: Archive, chain: number): Promise<ChainOutline> {
  const files = await archive.files(chain);
  if (!isPresent({ files })) return { files, first: null, tail: null, endDamage: null };
  const start = await archive.readSegment(chain, 0).catch(toDamage);
  const first = start instanceof RkvError ? null : start.header;
  let endDamage: RkvError | null = null;
  for (let sequence = files.segments - 1; sequence >= 0;) {
    const segment = await archive.readSegment(chain, sequence).catch(toDamage);
    if (!(segment instanceof RkvError)) return { files, first, tail: segment, endDamage };
    endDamage = segment;
    // Nothing after a missing segment can be restored, and a damaged head can claim any number.
    sequence = Math.min(sequence, files.firstMissing ?? sequence) - 1;
  }
  return { files, first, tail: null, endDamage };
}

/** Returns an outline of every chain's directory, newest first. Throws only if the destination fails. */
export async function readOutlines(archive: Archive): Promise<ChainOutline[]> {
  const numbers = (await archive.chainNumbers()).reverse();
  const outlines: ChainOutline[] = [];
  while (numbers.length > 0) {
    // During a full backup, the two newest chains receive the same changes. Reading the newest one
    // first ensures that it does not appear to have changes that the other lacks.
    const batch = numbers.splice(0, outlines.length === 0 ? 1 : CONCURRENT_CHAINS);
    outlines.push(...(await Promise.all(batch.map((chain) => readOutline(archive, chain)))));
  }
  return outlines;
}

/** What an archive has, and what it is known to lack. */
export interface ArchiveOutline {
  /** Newest first. */
  readonly outlines: readonly ChainOutline[];
  /** The chain that has the latest point according to the heartbeat, if it is gone. Otherwise null. */
  readonly lostChain: number | null;
  readonly heartbeat: Heartbeat | null;
}

/** Like `readOutlines`. See docs/internals/archive.md#a-missing-chain. */
export async function outlineArchive(archive: Archive): Promise<ArchiveOutline> {
  // The heartbeat is written after the chain that it names, so it must be read before the listing.
  const heartbeat = await archive.readHeartbeat();
  const outlines = await readOutlines(archive);
  const named = heartbeat?.chain ?? null;
  const exists = outlines.some((outline) => outline.files.chain === named && isPresent(outline));
  return { outlines, lostChain: exists ? null : named, heartbeat };
}

/** Checks a chain without a cluster. */
import { isDeepStrictEqual } from 'node:util';
import { decodeBatches } from '../../cluster/backup/change-record.js';
import { RkvError } from '../../common/errors.js';
import { parseChunk } from '../../rpc/codec/backup-chunk.js';
import { hasRestoreCheckpoint, readChunks } from '../backup/backup.js';
import { type Archive, type ChainFiles, toDamage } from './archive.js';
import { ChainCursor } from './chain-cursor.js';
import { describePoint } from './point-id.js';
import { type ChainState, readItems, type Segment } from './segment.js';

export interface ChainVerdict {
  /** The state after the last segment that can be restored, or null if none can. */
  readonly good: ChainState | null;
  /** The number of segments up to that state. */
  readonly goodSegments: number;
  /** The first damage. */
  readonly damage: RkvError | null;
  /** Whether the full backup was taken during an online restore. */
  readonly isIncomplete: boolean;
}

/** Says what is damaged, and what remains of the chain. */
export function describeDamage(chain: number, damage: RkvError, good: ChainState | null): string {
  const effect = good ? `ends at ${describePoint(good.lastPoint)}` : 'cannot be restored';
  return `${damage.message}, so chain ${chain} ${effect}`;
}

async function checkItems(before: ChainState, segment: Segment): Promise<void> {
  const cursor = new ChainCursor(before);
  for (const item of await readItems(segment)) {
    cursor.advance(item);
    if (item.kind === 'record') decodeBatches(item.record);
  }
  const { chain, sequence, state } = segment.header;
  if (!isDeepStrictEqual(cursor.state, state))
    throw new RkvError(
      'CORRUPT',
      `segment ${sequence} of chain ${chain} does not match its header`,
    );
}

/**
 * Reads and decodes a chain's full backup and segments, up to the first damage.
 *
 * @param onRead - Receives the bytes read since its last call. Reading waits for it.
 * @throws {RkvError} If the destination fails.
 */
export async function verifyChain(
  archive: Archive,
  { chain, segments }: Pick<ChainFiles, 'chain' | 'segments'>,
  onRead?: (bytes: number, part: 'full' | 'segment') => void | Promise<void>,
): Promise<ChainVerdict> {
  let good: ChainState | null = null;
  let goodSegments = 0;
  let isIncomplete = false;
  try {
    await archive.readFull(chain, async (reader, manifest) => {
      for await (const { chunk, start, end } of readChunks(reader, manifest)) {
        parseChunk(chunk);
        isIncomplete ||= hasRestoreCheckpoint(chunk);
        await onRead?.(end - start, 'full');
      }
    });
    for await (const segment of archive.segments(chain, segments)) {
      if (good !== null) await checkItems(good, segment);
      good = segment.header.state;
      goodSegments++;
      await onRead?.(segment.body.length, 'segment');
    }
    return { good, goodSegments, damage: null, isIncomplete };
  } catch (thrown) {
    return { good, goodSegments, damage: toDamage(thrown), isIncomplete };
  }
}

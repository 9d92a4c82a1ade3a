/**
 * Completes the decoded batches of a long command with the data that its chunks have logged.
 *
 * A replica always has the chunk: an earlier entry has staged it, and its record is deleted by the very
 * entry that applies it. If the store has lost the record, reading it quarantines the replica.
 *
 * @see docs/internals/long-commands.md#committing
 */

import { assert, must } from '../../common/assert.js';
import type { ShardState } from '../../storage/store/types.js';
import type { WriteBatch } from '../entry/types.js';
import { withData } from './intent-data.js';
import { type ChunkAddress, readStagedWrites, warmStagedWrites } from './lock-table.js';

export const omitsChunkData = ({ chunk }: WriteBatch): boolean => chunk?.data === 'omitted';

function addressOf({ chunk, writes }: WriteBatch): ChunkAddress {
  const { id, sequence } = must(chunk, 'the chunk of a batch');
  return { id, sequence, bucket: must(writes[0], 'a write of a chunk').bucket };
}

/** Returns undefined if `withChunkData` need not wait for the disk. */
export const warmChunkData = (
  state: ShardState,
  batches: readonly WriteBatch[],
): Promise<void> | undefined =>
  warmStagedWrites(state, batches.filter(omitsChunkData).map(addressOf));

/**
 * @param batches - Those of the next entry to apply. Returned as they are if they omit nothing.
 * @throws {RkvError} `CORRUPT` if a chunk's record is damaged or missing.
 */
export function withChunkData(
  state: ShardState,
  batches: readonly WriteBatch[],
): readonly WriteBatch[] {
  if (!batches.some(omitsChunkData)) return batches;
  return batches.map((batch) => (omitsChunkData(batch) ? complete(state, batch) : batch));
}

function complete(state: ShardState, batch: WriteBatch): WriteBatch {
  const address = addressOf(batch);
  const staged = readStagedWrites(state, address);
  assert(staged.length === batch.writes.length, 'a batch must apply its whole chunk');
  const writes = batch.writes.map((write, i) => {
    const { mutation } = must(staged[i], 'a staged write');
    assert(mutation.ref.key === write.key, "a batch must keep the order of its chunk's writes");
    return withData(write, mutation);
  });
  const { id, sequence } = address;
  return { ...batch, writes, chunk: { id, sequence, data: 'included' } };
}

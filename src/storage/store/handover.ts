/**
 * The rows of buckets that go from one replica of this node to another, by a split or a merge.
 * Nothing is copied: their place on the disk stays, and what the overlay holds changes hands,
 * sealed for a flush or not. A flush under way goes on with the rows it has sealed; it finds their
 * spaces in its own part, and their new owner when it lets go of them.
 */
import type { HeadRow } from './rows.js';
import type { ShardRows } from './shard-rows.js';

/**
 * All of bucket `at` and those behind it; runs between two entries. `to` null: nobody here wants
 * them, their state is there already.
 */
export function handOver(from: ShardRows, to: ShardRows | null, at: number): void {
  from.pins.letGo(at);
  to?.freshness.takeOver(from.freshness);
  for (const row of from.heads.takeFrom(at)) {
    // A clean one is in the store; pins belong to the runs of the one it leaves.
    if (to === null || row.dirtyIn === 0) continue;
    unpin(row);
    to.heads.set(row);
  }
  const stays = (row: HeadRow): boolean => row.bucket < at;
  const leaves = (row: HeadRow): boolean => row.bucket >= at;
  if (to !== null) {
    // New lists: a flush may be going through the old ones.
    to.dirtyHeads = to.dirtyHeads.concat(from.dirtyHeads.filter(leaves));
    to.flushingHeads = to.flushingHeads.concat(from.flushingHeads.filter(leaves));
  }
  from.dirtyHeads = from.dirtyHeads.filter(stays);
  from.flushingHeads = from.flushingHeads.filter(stays);
  from.plain.handOver(to?.plain ?? null, at);
  from.elementRows.handOver(to?.elementRows ?? null, at);
  from.deadlines.handOver(to?.deadlines ?? null, at);
  from.counted.handOver(to?.counted ?? null, at);
}

function unpin(row: HeadRow): void {
  row.pinned = 0;
  for (const collection of [row.collection, row.nextCollection]) {
    for (const element of collection?.rows.values() ?? []) element.pinned = 0;
  }
}

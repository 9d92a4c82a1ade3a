/**
 * Decides where a scan reads on from one bucket into the next, instead of seeking.
 *
 * Each seek takes a trip to the thread pool. With 200 keys in 256 buckets, those trips would be nearly
 * all the work of a scan. Buckets are adjacent in the store, so one read can cover many small ones, at
 * the price of passing over their other records.
 */
import type { StoragePrefix } from '../../../shard/ids.js';

/** Passing over this many records takes about as long as a trip to the thread pool. */
export const RECORDS_PER_SEEK = 32;

interface BucketRead {
  readonly bucket: number;
  readonly storagePrefix: StoragePrefix;
}

/** Reads of buckets that share one seek. */
export interface BucketRun<T> {
  readonly reads: T[];
  /** The estimated number of records in those buckets, and in any between them. */
  records: number;
}

export interface RunEstimates<T> {
  /** The records of a bucket in all its tables. */
  storedRecords(bucket: number): number;
  /** The records that a read would fetch on its own. */
  wantedRecords(read: T): number;
}

/** Divides reads, which must be in ascending order of their buckets, into runs. */
export function toRuns<T extends BucketRead>(
  reads: readonly T[],
  { storedRecords, wantedRecords }: RunEstimates<T>,
  maxRecords: number,
): BucketRun<T>[] {
  const runs: BucketRun<T>[] = [];
  /** The last run, unless its only bucket is too large to read past. */
  let open: BucketRun<T> | null = null;
  for (const read of reads) {
    const limit = wantedRecords(read) + RECORDS_PER_SEEK;
    const records = storedRecords(read.bucket);
    const previous = open?.reads.at(-1);
    if (open !== null && previous?.storagePrefix === read.storagePrefix) {
      let added = records;
      for (let gap = previous.bucket + 1; gap < read.bucket; gap++) added += storedRecords(gap);
      if (added <= limit && open.records + added <= maxRecords) {
        open.reads.push(read);
        open.records += added;
        continue;
      }
    }
    const run = { reads: [read], records };
    runs.push(run);
    open = records <= limit ? run : null;
  }
  return runs;
}

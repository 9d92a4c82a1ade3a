/** Partitions keyspace-wide commands by shard. */
import type { Command, RequestId } from '../../common/request.js';
import type { BucketRange } from '../../common/shard/descriptor.js';
import type { RouterDeps } from './types.js';

export interface Part {
  readonly bucket: number;
  /** Further buckets of an atomic command. */
  readonly otherBuckets: readonly number[];
  readonly command: Command;
  /** Set if this part replaces part of a request that a shard split divided. */
  readonly parent?: ParentRequest;
}

/** State inherited from a request that was repartitioned or handed to the coordinator. */
export interface ParentRequest {
  /** The ID of earlier tries. Deduplication is per bucket, so it still works after a split. */
  readonly requestId: RequestId | null;
  readonly mayBeApplied: boolean;
  /** Called when this part completes or is abandoned. */
  readonly end: () => void;
}

const NO_BUCKETS: readonly number[] = [];

/** Wraps an entire command as one part for the shard that owns `bucket`. */
export const singlePart = (bucket: number, command: Command, otherBuckets = NO_BUCKETS): Part => ({
  bucket,
  otherBuckets,
  command,
});

/** Returns one part per current shard of `command.buckets`, or none without a routing table. */
export function partitionCommand(routing: RouterDeps, command: Command): readonly Part[] {
  const { first, last } = command.buckets as BucketRange;
  const shardStarts = routing.firstBuckets();
  if (shardStarts.length === 0) return [];
  const starts = [first, ...shardStarts.filter((bucket) => bucket > first && bucket <= last)];
  return starts.map((bucket, i) => {
    const buckets = { first: bucket, last: (starts[i + 1] ?? last + 1) - 1 };
    return singlePart(bucket, { ...command, buckets });
  });
}

/** Partitions fan-out and keyspace-wide commands by shard. */
import type { Command, RequestId } from '../../common/request.js';
import type { BucketRange } from '../../common/shard/descriptor.js';
import { keyBucket } from '../../common/shard/slot.js';
import { splitCommand } from '../../kv/commands/fan-out.js';
import { getSpec } from '../../kv/commands/table.js';
import type { RouterDeps } from './types.js';

export interface Part {
  readonly bucket: number;
  /** Further buckets of an atomic command. They must be in the same shard as `bucket`. */
  readonly otherBuckets: readonly number[];
  readonly command: Command;
  /** Positions of this part's keys in the original command, or null if it has all of them. */
  readonly positions: readonly number[] | null;
  /** Set if this part replaces part of a request that a shard split divided. */
  readonly parent?: ParentRequest;
}

/** State inherited from a request that was repartitioned. */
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
  positions: null,
});

/** Returns one part per current shard. A keyspace-wide command needs a routing table to get any. */
export const partitionCommand = (routing: RouterDeps, command: Command): readonly Part[] =>
  command.buckets === undefined
    ? partitionByKey(routing, command)
    : partitionByRange(routing, command, command.buckets);

function partitionByRange(
  routing: RouterDeps,
  command: Command,
  { first, last }: BucketRange,
): readonly Part[] {
  const shardStarts = routing.firstBuckets();
  if (shardStarts.length === 0) return [];
  const starts = [first, ...shardStarts.filter((bucket) => bucket > first && bucket <= last)];
  return starts.map((bucket, i) => {
    const buckets = { first: bucket, last: (starts[i + 1] ?? last + 1) - 1 };
    return singlePart(bucket, { ...command, buckets });
  });
}

function partitionByKey(routing: RouterDeps, command: Command): readonly Part[] {
  const bucketByGroup = new Map<number, number>();
  const split = splitCommand(getSpec(command), command, (key) => {
    const bucket = keyBucket(key);
    const group = routing.route(bucket)?.group ?? -1;
    if (!bucketByGroup.has(group)) bucketByGroup.set(group, bucket);
    return group;
  });
  return split.map(({ group, command: part, positions }) => ({
    bucket: bucketByGroup.get(group) ?? 0,
    otherBuckets: NO_BUCKETS,
    command: part,
    positions,
  }));
}

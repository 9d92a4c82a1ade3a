/** Partitions a command by shard, according to the `routing` field of its command spec. */
import { unreachable } from '../../common/assert.js';
import type { Buckets } from '../../common/commands/buckets.js';
import { bytesOption, isProblem, parseOptions } from '../../common/commands/grammar.js';
import { commandKeys, splitCommand } from '../../common/commands/route.js';
import { decodePosition } from '../../kv/scan-cursor.js';
import type { CommandSpec } from '../../common/commands/spec.js';
import type { Command, RequestId } from '../../common/request.js';
import { contains } from '../../common/shard/descriptor.js';
import { BUCKETS, keyBucket, prefixSlot, slotToBucket } from '../../common/shard/slot.js';
import type { RoutedRequest, RouterDeps } from './types.js';

export interface Part {
  readonly bucket: number;
  /** Further buckets of an atomic command. They must be in the same shard as `bucket`. */
  readonly otherBuckets: readonly number[];
  readonly command: Command;
  /** Positions of this part's keys in the original command, or null if it has all of them. */
  readonly positions: readonly number[] | null;
  /** For a shard-wide command: the last bucket that this part covers. */
  readonly lastBucket?: number;
  /** For a shard-wide command: the shard also has buckets outside this part. */
  readonly isPartialShard?: true;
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
const ALL_BUCKETS: Buckets = { first: 0, last: BUCKETS - 1 };

/** Wraps an entire command as one part for the shard that owns `bucket`. */
export const singlePart = (bucket: number, command: Command, otherBuckets = NO_BUCKETS): Part => ({
  bucket,
  otherBuckets,
  command,
  positions: null,
});

/** Returns one part per shard, or none if there is no routing table yet. */
export function partitionCommand(
  routing: RouterDeps,
  spec: CommandSpec,
  { command, buckets = ALL_BUCKETS }: RoutedRequest,
): readonly Part[] {
  switch (spec.routing) {
    case 'one':
      return [singlePart(keyBucket(command.args[0] as Uint8Array), command)];
    case 'keys':
      return partitionByKey(routing, spec, command);
    case 'shards': {
      const { first, last: lastBucket } = bucketsForPrefix(spec, command, buckets);
      return partitionByRange(routing, command, first, lastBucket);
    }
    case 'bucket':
      return [singlePart(decodePosition(command.args[0] as Uint8Array)?.bucket ?? 0, command)];
    case 'atomic': {
      const [first = 0, ...otherBuckets] = new Set<number>(
        commandKeys(spec, command.args).map(keyBucket),
      );
      return [singlePart(first, command, otherBuckets)];
    }
    default:
      return unreachable(spec.routing);
  }
}

/** Partitions a part again by the current shards, which may have split. */
export function repartition(routing: RouterDeps, spec: CommandSpec, part: Part): readonly Part[] {
  const { command, bucket, lastBucket } = part;
  return spec.routing === 'shards'
    ? partitionByRange(routing, command, bucket, lastBucket ?? bucket)
    : partitionByKey(routing, spec, command);
}

/** A prefix that contains a complete hash tag can only match keys in one bucket. */
function bucketsForPrefix(spec: CommandSpec, { args }: Command, buckets: Buckets): Buckets {
  const options = parseOptions(spec, args);
  const prefix = isProblem(options) ? undefined : bytesOption(options, 'PREFIX');
  const slot = prefix === undefined ? null : prefixSlot(prefix);
  if (slot === null) return buckets;
  const bucket = slotToBucket(slot);
  return contains(buckets, bucket) ? { first: bucket, last: bucket } : buckets;
}

/** Returns one part for each shard that overlaps the bucket range. */
function partitionByRange(
  routing: RouterDeps,
  command: Command,
  first: number,
  lastBucket: number,
): readonly Part[] {
  const shardStarts = routing.firstBuckets();
  if (shardStarts.length === 0) return [];
  const isBoundary = (bucket: number): boolean =>
    bucket === BUCKETS || shardStarts.includes(bucket);
  const parts = [first, ...shardStarts.filter((bucket) => bucket > first && bucket <= lastBucket)];
  return parts.map((bucket, i) => {
    const end = parts[i + 1] ?? lastBucket + 1;
    const isPartialShard =
      isBoundary(bucket) && isBoundary(end) ? {} : { isPartialShard: true as const };
    return { ...singlePart(bucket, command), lastBucket: end - 1, ...isPartialShard };
  });
}

function partitionByKey(routing: RouterDeps, spec: CommandSpec, command: Command): readonly Part[] {
  const bucketByGroup = new Map<number, number>();
  const split = splitCommand(spec, command, (key) => {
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

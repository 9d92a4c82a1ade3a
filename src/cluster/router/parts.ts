/** Partitions a command by shard, according to the `routing` field of its command spec. */
import { unreachable } from '../../common/assert.js';
import type { Buckets } from '../../common/commands/buckets.js';
import { bytesOption, isProblem, parseOptions } from '../../common/commands/grammar.js';
import { keysOf, splitCommand } from '../../common/commands/route.js';
import type { CommandRow } from '../../common/commands/row.js';
import { decodePosition } from '../../common/commands/walk.js';
import type { Command, RequestId } from '../../common/request.js';
import { contains } from '../../common/shard/descriptor.js';
import { BUCKETS, keyBucket, prefixSlot, slotToBucket } from '../../common/shard/slot.js';
import type { RouterPorts } from './ports.js';
import type { RoutedRequest } from './types.js';

export interface Part {
  readonly bucket: number;
  /** Further buckets of an atomic command. They must be in the same shard as `bucket`. */
  readonly others: readonly number[];
  readonly command: Command;
  /** Positions of this part's keys in the original command, or null if it has all of them. */
  readonly positions: readonly number[] | null;
  /** For a shard-wide command: the last bucket that this part covers. */
  readonly last?: number;
  /** For a shard-wide command: the shard also has buckets outside this part. */
  readonly narrow?: true;
  /** Set if this part replaces part of a request that a shard split divided. */
  readonly before?: Before;
}

/** State inherited from a request that was repartitioned. */
export interface Before {
  /** The ID of earlier tries. Deduplication is per bucket, so it still works after a split. */
  readonly stamp: RequestId | null;
  readonly mayBeApplied: boolean;
  /** Called when this part completes or is abandoned. */
  readonly end: () => void;
}

const NONE: readonly number[] = [];
const ALL: Buckets = { first: 0, last: BUCKETS - 1 };

/** Wraps an entire command as one part for the shard that owns `bucket`. */
export const whole = (bucket: number, command: Command, others = NONE): Part => ({
  bucket,
  others,
  command,
  positions: null,
});

/** Returns one part per shard, or none if there is no routing table yet. */
export function partsOf(
  ports: RouterPorts,
  row: CommandRow,
  { command, buckets = ALL }: RoutedRequest,
): readonly Part[] {
  switch (row.routing) {
    case 'one':
      return [whole(keyBucket(command.args[0] as Uint8Array), command)];
    case 'keys':
      return partsByKey(ports, row, command);
    case 'shards': {
      const { first, last } = bucketsOfPrefix(row, command, buckets);
      return partsOfRange(ports, command, first, last);
    }
    case 'bucket':
      return [whole(decodePosition(command.args[0] as Uint8Array)?.bucket ?? 0, command)];
    case 'together': {
      const [first = 0, ...others] = new Set<number>(keysOf(row, command.args).map(keyBucket));
      return [whole(first, command, others)];
    }
    default:
      return unreachable(row.routing);
  }
}

/** Partitions a part again by the current shards, which may have split. */
export function partsOfPart(ports: RouterPorts, row: CommandRow, part: Part): readonly Part[] {
  const { command, bucket, last } = part;
  return row.routing === 'shards'
    ? partsOfRange(ports, command, bucket, last ?? bucket)
    : partsByKey(ports, row, command);
}

/** A prefix that contains a complete hash tag can only match keys in one bucket. */
function bucketsOfPrefix(row: CommandRow, { args }: Command, buckets: Buckets): Buckets {
  const options = parseOptions(row, args);
  const prefix = isProblem(options) ? undefined : bytesOption(options, 'PREFIX');
  const slot = prefix === undefined ? null : prefixSlot(prefix);
  if (slot === null) return buckets;
  const bucket = slotToBucket(slot);
  return contains(buckets, bucket) ? { first: bucket, last: bucket } : buckets;
}

/** Returns one part for each shard that overlaps the bucket range. */
function partsOfRange(
  ports: RouterPorts,
  command: Command,
  first: number,
  last: number,
): readonly Part[] {
  const begins = ports.firstBuckets();
  if (begins.length === 0) return [];
  const isBorder = (bucket: number): boolean => bucket === BUCKETS || begins.includes(bucket);
  const parts = [first, ...begins.filter((bucket) => bucket > first && bucket <= last)];
  return parts.map((bucket, i) => {
    const end = parts[i + 1] ?? last + 1;
    const narrow = isBorder(bucket) && isBorder(end) ? {} : { isPartialShard: true as const };
    return { ...whole(bucket, command), last: end - 1, ...narrow };
  });
}

function partsByKey(ports: RouterPorts, row: CommandRow, command: Command): readonly Part[] {
  const bucketByGroup = new Map<number, number>();
  const split = splitCommand(row, command, (key) => {
    const bucket = keyBucket(key);
    const group = ports.place(bucket)?.group ?? -1;
    if (!bucketByGroup.has(group)) bucketByGroup.set(group, bucket);
    return group;
  });
  return split.map(({ group, command: part, positions }) => ({
    bucket: bucketByGroup.get(group) ?? 0,
    others: NONE,
    command: part,
    positions,
  }));
}

/**
 * A command taken apart by shard: which buckets it concerns, and what each of their shards is
 * asked. The command's row in the catalogue says how (`routing`).
 */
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
  /** Other buckets whose keys belong together with that one's. */
  readonly others: readonly number[];
  readonly command: Command;
  /** Numbers of the keys in the whole command; null: all of them. */
  readonly positions: readonly number[] | null;
  /** Of a command of all keys: the last bucket it is to look after. */
  readonly last?: number;
  /** Of a command of all keys: its shard has others, too, that another part is for. */
  readonly narrow?: true;
  /** A part of a part that a split has cut in two. */
  readonly before?: Before;
}

/** What became of the whole before it was cut. */
export interface Before {
  /** It may be applied under this stamp, which then knows it, bucket by bucket. */
  readonly stamp: RequestId | null;
  readonly mayBeApplied: boolean;
  /** Nobody waits for this part any more. */
  readonly end: () => void;
}

const NONE: readonly number[] = [];
const ALL: Buckets = { first: 0, last: BUCKETS - 1 };

/** A command as one part, for the shard of this bucket. */
export const whole = (bucket: number, command: Command, others = NONE): Part => ({
  bucket,
  others,
  command,
  positions: null,
});

/** The parts of a command, each named by a bucket of its shard; none: no routing table yet. */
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

/** A part, as the shards are by now: one that was split since has become two. */
export function partsOfPart(ports: RouterPorts, row: CommandRow, part: Part): readonly Part[] {
  const { command, bucket, last } = part;
  return row.routing === 'shards'
    ? partsOfRange(ports, command, bucket, last ?? bucket)
    : partsByKey(ports, row, command);
}

/** A prefix with a whole hash tag names one bucket, and no other is asked. */
function bucketsOfPrefix(row: CommandRow, { args }: Command, buckets: Buckets): Buckets {
  const options = parseOptions(row, args);
  const prefix = isProblem(options) ? undefined : bytesOption(options, 'PREFIX');
  const slot = prefix === undefined ? null : prefixSlot(prefix);
  if (slot === null) return buckets;
  const bucket = slotToBucket(slot);
  return contains(buckets, bucket) ? { first: bucket, last: bucket } : buckets;
}

/** As many parts as shards have buckets of the range; one may have more than these. */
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
    const narrow = isBorder(bucket) && isBorder(end) ? {} : { narrow: true as const };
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

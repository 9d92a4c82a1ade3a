/**
 * The FIRST and LAST options, which restrict a keyspace-wide command to a bucket range. The router
 * adds them when a shard has merged with others whose buckets are requested separately.
 */
import type { Command } from '../request.js';
import { integerOption, type Options } from './grammar.js';

export interface Buckets {
  readonly first: number;
  readonly last: number;
}

/** Null: not all of them are among the shard's. */
export function requestedBuckets(options: Options, shard: Buckets): Buckets | null {
  if (options.size === 0) return shard;
  const first = integerOption(options, 'FIRST') ?? shard.first;
  const last = integerOption(options, 'LAST') ?? shard.last;
  return shard.first <= first && first <= last && last <= shard.last ? { first, last } : null;
}

/** As the last arguments of a command of all keys. */
export const bucketRangeArgs = ({ first, last }: Buckets): Buffer[] =>
  ['FIRST', String(first), 'LAST', String(last)].map((word) => Buffer.from(word));

export function withBucketRange(command: Command, buckets: Buckets): Command {
  return { ...command, args: [...command.args, ...bucketRangeArgs(buckets)] };
}

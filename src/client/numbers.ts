/** Numbers of callers that go on the wire, where each is 32 unsigned bits. */
import { RkvError } from '../common/errors.js';
import type { ReadMode } from '../common/request.js';

const MAX_UINT32 = 0xffff_ffff;

/** The number of a shard, node, job or database. Throws USAGE. */
export function mustNumber(name: string, value: number): number {
  if (Number.isInteger(value) && value >= 0 && value <= MAX_UINT32) return value;
  throw new RkvError('USAGE', `${name} must be a whole number from 0 on, not ${value}`);
}

/** A time as it fits: who wants no end to it gets 49 days. Throws USAGE. */
function mustMs(name: string, value: number): number {
  if (value >= 0) return Math.min(value, MAX_UINT32);
  throw new RkvError('USAGE', `${name} must be milliseconds from 0 on, not ${value}`);
}

/** Whole milliseconds, rounded up: 0 would stand for the node's default. Throws USAGE. */
export const mustWaitMs = (name: string, value: number): number => Math.ceil(mustMs(name, value));

/** The mode with a bound in whole milliseconds, never a longer one. Throws USAGE. */
export function mustReadMode(read: ReadMode): ReadMode {
  switch (read.kind) {
    case 'linearizable':
    case 'follower':
    case 'lease':
      return read;
    case 'stale': {
      const maxStalenessMs = Math.floor(mustMs('maxStalenessMs', read.maxStalenessMs));
      return maxStalenessMs === read.maxStalenessMs ? read : { kind: 'stale', maxStalenessMs };
    }
    default:
      // Callers without types: the node would end the whole stream for it.
      throw new RkvError('USAGE', `there is no read mode ${JSON.stringify(read)}`);
  }
}

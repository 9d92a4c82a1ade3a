/** Validates caller-supplied numbers that are sent as uint32 fields. */
import { RkvError } from '../common/errors.js';
import type { ReadMode } from '../common/request.js';

const MAX_UINT32 = 0xffff_ffff;

/** Validates a shard, node, job or database ID. Throws `USAGE`. */
export function validateId(name: string, value: number): number {
  if (Number.isInteger(value) && value >= 0 && value <= MAX_UINT32) return value;
  throw new RkvError('USAGE', `${name} must be a non-negative integer, got ${value}`);
}

/** Caps a duration at the uint32 maximum (49 days). Throws `USAGE` if it is negative or NaN. */
function clampMs(name: string, value: number): number {
  if (value >= 0) return Math.min(value, MAX_UINT32);
  throw new RkvError(
    'USAGE',
    `${name} must be a non-negative number of milliseconds, got ${value}`,
  );
}

/** Rounds up to whole milliseconds, because 0 selects the server's default. Throws `USAGE`. */
export const normalizeTimeoutMs = (name: string, value: number): number =>
  Math.ceil(clampMs(name, value));

/** Validates a read mode and rounds its staleness bound down. Throws `USAGE`. */
export function normalizeReadMode(read: ReadMode): ReadMode {
  switch (read.kind) {
    case 'linearizable':
    case 'follower':
    case 'lease':
      return read;
    case 'stale': {
      const maxStalenessMs = Math.floor(clampMs('maxStalenessMs', read.maxStalenessMs));
      return maxStalenessMs === read.maxStalenessMs ? read : { kind: 'stale', maxStalenessMs };
    }
    default:
      // Reachable from untyped callers. The server would close the whole stream.
      throw new RkvError('USAGE', `unknown read mode ${JSON.stringify(read)}`);
  }
}

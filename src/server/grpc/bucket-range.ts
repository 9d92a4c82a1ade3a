/** Supports unordered client scans, which read one bucket range at a time. */

import type { RoutedRequest } from '../../cluster/router/types.js';
import { specByCode } from '../../common/commands/table.js';
import { BUCKETS } from '../../common/shard/slot.js';

const isBucket = (token: string): boolean => /^\d{1,3}$/.test(token) && Number(token) < BUCKETS;

/**
 * Moves a trailing `FIRST n LAST m` from the command's arguments to the request's `buckets`. The
 * router must resolve the range, because a shard rejects buckets that it does not own. Other
 * requests are returned unchanged.
 */
export function extractBucketRange(request: RoutedRequest): RoutedRequest {
  const { command } = request;
  // In other commands these tokens are ordinary keys or values.
  if (specByCode(command.code)?.routing !== 'shards') return request;
  const tokens = command.args.slice(-4).map((arg) => (arg.length > 5 ? '' : `${Buffer.from(arg)}`));
  const [first, from = '', last, to = ''] = tokens;
  const hasRange = first === 'FIRST' && last === 'LAST' && isBucket(from) && isBucket(to);
  if (!hasRange || Number(from) > Number(to)) return request;
  return {
    ...request,
    command: { ...command, args: command.args.slice(0, -4) },
    buckets: { first: Number(from), last: Number(to) },
  };
}

/** Which buckets a scan of a client's is of: a scan in any order takes them part after part. */

import type { RoutedRequest } from '../../cluster/router/types.js';
import { specByCode } from '../../common/commands/table.js';
import { BUCKETS } from '../../common/shard/slot.js';

const isBucket = (word: string): boolean => /^\d{1,3}$/.test(word) && Number(word) < BUCKETS;

/**
 * The request as the router wants it: most are, and come back as they were. Shards refuse buckets
 * that are not theirs, so who names some (`FIRST 16 LAST 31`, at the end) means the router, which
 * knows whose they are.
 */
export function withPart(request: RoutedRequest): RoutedRequest {
  const { command } = request;
  // Elsewhere these words are keys and values.
  if (specByCode(command.code)?.routing !== 'shards') return request;
  const words = command.args.slice(-4).map((arg) => (arg.length > 5 ? '' : `${Buffer.from(arg)}`));
  const [first, from = '', last, to = ''] = words;
  const isPart = first === 'FIRST' && last === 'LAST' && isBucket(from) && isBucket(to);
  if (!isPart || Number(from) > Number(to)) return request;
  return {
    ...request,
    command: { ...command, args: command.args.slice(0, -4) },
    buckets: { first: Number(from), last: Number(to) },
  };
}

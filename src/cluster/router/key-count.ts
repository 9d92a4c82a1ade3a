/**
 * Counts the keys of several shards for DBSIZE, without locks.
 *
 * @see docs/internals/transactions.md#dbsize-and-keys
 */

import { RkvError } from '../../common/errors.js';
import { hasKeySetChanged, type KeySetReport } from '../../kv/key-set.js';
import { type CommandRequest, commandRequest } from '../../kv/request.js';
import { executeAsync, type Routed, type Router } from './types.js';

/** Each round of reads validates the one before it. Further rounds would rarely succeed. */
const MAX_ROUNDS = 4;

/** Returns null if every count may have included half of a command. */
export async function countWithoutLocks(
  router: Router,
  routed: Routed<CommandRequest>,
): Promise<number | RkvError | null> {
  const work = commandRequest({ name: 'rkv.keyset', database: routed.work.database, args: [] });
  let counted: readonly KeySetReport[] | null = null;
  for (let round = 0; round < MAX_ROUNDS; round++) {
    const response = await executeAsync(router, { ...routed, work });
    if (response instanceof RkvError) return response;
    const reports = response as unknown as readonly KeySetReport[];
    if (counted !== null && !hasKeySetChanged(counted, reports, 'cross-shard'))
      return counted.reduce((sum, [, , , keyCount]) => sum + keyCount, 0);
    counted = reports;
  }
  return null;
}

/**
 * Decides which earlier commands of its connection a command must follow. Order per slot is implemented
 * as order per bucket, which is stricter and needs fewer lanes. See ADR 50.
 */

import { ITEMS_PER_STEP } from '../common/steps.js';
import { planWait } from '../kv/commands/blocking.js';
import { commandsOf, isImportBatch, type Request } from '../kv/request.js';
import { keyBucket } from '../shard/slot.js';
import type { Mode } from './client.js';
import type { RespLimits } from './types.js';

/**
 * - `barrier`: runs alone.
 * - `sequential`: runs after every earlier command, or in one group with it.
 * - A list of distinct buckets: is ordered only with the commands that use one of them, and with
 *   those of the other two kinds.
 */
export type Ordering = 'barrier' | 'sequential' | readonly number[];

export const isPerBucket = (ordering: Ordering): ordering is readonly number[] =>
  typeof ordering !== 'string';

/**
 * Returns how a data command or a transaction is ordered on its connection.
 *
 * @param order - The `redisOrder` setting.
 */
export function orderingOf(request: Request, mode: Mode, order: RespLimits['order']): Ordering {
  if (isBarrier(request)) return 'barrier';
  if (order === 'slot') return knownBuckets(request) ?? 'sequential';
  // By default, only the cluster port relaxes the order, and only for a command within one bucket.
  if (mode === 'standalone' || request.kind !== 'command') return 'sequential';
  const buckets = knownBuckets(request);
  return buckets?.length === 1 ? buckets : 'sequential';
}

function isBarrier(request: Request): boolean {
  if (request.kind !== 'command') return isImportBatch(request);
  const { spec } = request;
  if (spec.flags.includes('blocking') && planWait(request) !== null) return true;
  // Any other command without keys is keyspace-wide, and cannot be part of a group.
  if (spec.group === 'pubsub' || spec.hasUndeclaredKeys) return false;
  return (spec.keys ?? spec.movableKeys) === undefined;
}

/** Returns null if the request publishes, may use keys that it does not name, or names too many to hash at once. */
function knownBuckets(request: Request): number[] | null {
  if (request.kind === 'command' && request.keyIndexes.length === 1)
    return request.spec.hasUndeclaredKeys ? null : [request.primaryBucket];
  if (request.kind === 'batch' && request.watched.length > 0) return null;
  const buckets = new Set<number>();
  let keyCount = 0;
  for (const { spec, keyIndexes, args } of commandsOf(request)) {
    keyCount += keyIndexes.length;
    if (spec.hasUndeclaredKeys || keyIndexes.length === 0 || keyCount > ITEMS_PER_STEP) return null;
    for (const index of keyIndexes) buckets.add(keyBucket(args[index] as Uint8Array));
  }
  return buckets.size > 0 ? [...buckets] : null;
}

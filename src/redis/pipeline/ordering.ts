/**
 * Decides which earlier commands of its connection a command must follow. See
 * docs/internals/connections.md#order-per-slot.
 */

import { ITEMS_PER_STEP } from '../../common/steps.js';
import { planWait } from '../../kv/commands/blocking.js';
import { commandsOf, isImportBatch, type Request } from '../../kv/request.js';
import type { Slot } from '../../shard/ids.js';
import { keySlot } from '../../shard/slot.js';
import type { Mode } from '../connection/client.js';
import type { RespLimits } from '../types.js';

/**
 * - `barrier`: runs alone.
 * - `sequential`: runs after every earlier command, or in one group with it.
 * - A list of distinct slots: is ordered only with the commands that use one of them, and with
 *   those of the other two kinds.
 */
export type Ordering = 'barrier' | 'sequential' | readonly Slot[];

export const isPerSlot = (ordering: Ordering): ordering is readonly Slot[] =>
  typeof ordering !== 'string';

/**
 * Returns how a data command or a transaction is ordered on its connection.
 *
 * @param order - The `redisOrder` setting.
 */
export function orderingOf(request: Request, mode: Mode, order: RespLimits['order']): Ordering {
  if (isBarrier(request)) return 'barrier';
  // By default, only the cluster port relaxes the order, and not for transactions.
  const isRelaxed = order === 'slot' || (mode !== 'standalone' && request.kind === 'command');
  return (isRelaxed ? knownSlots(request) : null) ?? 'sequential';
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
function knownSlots(request: Request): Slot[] | null {
  if (request.kind === 'command' && request.keyIndexes.length === 1)
    return request.spec.hasUndeclaredKeys
      ? null
      : [keySlot(request.args[request.keyIndexes[0] as number] as Uint8Array)];
  if (request.kind === 'batch' && request.watched.length > 0) return null;
  const slots = new Set<Slot>();
  let keyCount = 0;
  for (const { spec, keyIndexes, args } of commandsOf(request)) {
    keyCount += keyIndexes.length;
    if (spec.hasUndeclaredKeys || keyIndexes.length === 0 || keyCount > ITEMS_PER_STEP) return null;
    for (const index of keyIndexes) slots.add(keySlot(args[index] as Uint8Array));
  }
  return slots.size > 0 ? [...slots] : null;
}

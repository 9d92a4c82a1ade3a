/**
 * The two calls between a blocked command (`Waiter`) and the leader of its keys (`WaitQueues`). The
 * waiter registers with the leader, and the leader later wakes the waiter.
 */

import type { WaitCondition } from '../../kv/commands/blocking.js';
import type { NodeId } from '../../shard/ids.js';
import { type RemoteCall, valueCodec } from '../peers/messenger.js';

/**
 * The conditions of a pop with many keys, as one byte string. The workers of a job queue usually all
 * block on the same keys, so a leader can recognize the bytes instead of looking up each key again.
 */
export type PackedConditions = Uint8Array;

/** Replaces everything that a waiter has registered on a node. Without conditions, it unregisters. */
export type RegisterRequest = readonly [
  waiterId: string,
  node: NodeId,
  demand: number,
  conditions: readonly WaitCondition[] | PackedConditions,
];

/** For each condition, the number of elements that the other waiters in its queue want. */
export type OtherDemands = number[];

/** The indexes of the conditions whose key may have the wrong type, as far as the leader knows. */
export type UnverifiedIndexes = number[];

/**
 * Calls `WaitQueues.register` on a node, or `WaitQueues.registerPacked` if the conditions are packed.
 * The sender knows which form it has used, so the answer has no tag.
 */
export type RegisterCall = RemoteCall<RegisterRequest, OtherDemands | UnverifiedIndexes>;

/** Has the waiters with these IDs run their commands in order, and resolves once they have. */
export type WakeCall = RemoteCall<readonly string[], null>;

const PACKED = valueCodec<[first: WaitCondition, keys: Uint8Array[]]>();

/** @param conditions - At least one. They must differ only in their keys. */
export const packConditions = (conditions: readonly WaitCondition[]): PackedConditions =>
  PACKED.encode([conditions[0] as WaitCondition, conditions.map((condition) => condition[1])]);

export function unpackConditions(packed: PackedConditions): WaitCondition[] {
  const [[database, , kind, detail], keys] = PACKED.decode(packed);
  return keys.map((key) => [database, key, kind, detail]);
}

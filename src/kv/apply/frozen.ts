/**
 * Entries behind a freeze (DESIGN section 7, "Merge"): they change nothing, not even time. Some
 * replicas have applied further than others when the neighbour takes them over, and all of them
 * must be the same then.
 */
import type { Descriptor } from '../../common/shard/descriptor.js';
import { planMergeStep } from '../../common/shard/merge.js';
import type { EntryPayload } from '../../rpc/codec/entry/types.js';
import type { Outcome } from '../types.js';
import { MOVED } from './write.js';

/** Whether this entry finds the shard frozen, and leaves it so. */
export function isFrozenFor(shard: Descriptor, payload: EntryPayload | null): boolean {
  const { pact, applied } = shard;
  if (pact.kind !== 'frozen') return false;
  return payload?.kind !== 'pact' || planMergeStep(shard, payload.order, applied) === null;
}

/** Whoever waits for it asks again, and finds whose the keys are by then. */
export function outcomesBehind(payload: EntryPayload | null): readonly Outcome[] {
  if (payload?.kind === 'commands') return payload.commands.map(() => MOVED);
  return payload?.kind === 'effects' ? [MOVED] : [];
}

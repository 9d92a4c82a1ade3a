/**
 * Entries that follow a merge freeze change nothing, not even log time. Source replicas may be at
 * different applied indexes when the merge commits, but their state must be identical.
 */
import type { Descriptor } from '../../common/shard/descriptor.js';
import { planMergeStep } from '../../common/shard/merge.js';
import type { EntryPayload } from '../../rpc/codec/entry/types.js';
import type { Outcome } from '../state-machine-types.js';
import { MOVED } from './write.js';

/** Whether the shard is frozen and this entry does not unfreeze it. */
export function staysFrozen(shard: Descriptor, payload: EntryPayload | null): boolean {
  const { mergeState, applied } = shard;
  if (mergeState.kind !== 'frozen') return false;
  return payload?.kind !== 'mergeStep' || planMergeStep(shard, payload.request, applied) === null;
}

/** Reports `moved` for every request, so the router retries at the keys' current owner. */
export function frozenOutcomes(payload: EntryPayload | null): readonly Outcome[] {
  if (payload?.kind === 'commands') return payload.commands.map(() => MOVED);
  return payload?.kind === 'effects' ? [MOVED] : [];
}

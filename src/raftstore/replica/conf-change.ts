/**
 * Proposes and applies membership changes. Invalid changes are rejected before they are appended.
 * Applying one updates the Raft configuration and the descriptor together, so after a restart the
 * configuration matches the applied index, even during a joint change.
 *
 * @see Raft dissertation, chapter 4
 */

import { encodeEntry } from '../../kv/entry/codec.js';
import type { EntryPayload } from '../../kv/entry/types.js';
import type { ConfChange, ProposalResult, Raft } from '../../raft/types.js';
import type { Descriptor } from '../../shard/descriptor.js';
import type { LogIndex, ReplicaId } from '../../shard/ids.js';
import { applyConfigToDescriptor, type ReplicaLocation } from '../../shard/members.js';
import type { EntryCache } from './entry-cache.js';

/**
 * Appends a config entry, which a later leader may still overwrite.
 *
 * @param placed - The nodes of the replicas that the change adds.
 */
export function proposeConfChange(
  raft: Raft,
  descriptor: Descriptor,
  change: ConfChange,
  placed: readonly ReplicaLocation[],
  cache: EntryCache,
): ProposalResult {
  if (descriptor.mergeState.kind !== 'none') return { ok: false, reason: 'config-pending' };
  if (!isValidChange(descriptor, change, placed)) return { ok: false, reason: 'config-invalid' };
  const payload: EntryPayload = { kind: 'config', change, placed };
  const bytes = encodeEntry(payload);
  const proposal = raft.proposeConfChange(change, bytes.length);
  if (proposal.ok)
    cache.put({ index: proposal.index, term: proposal.term, kind: 'config', bytes, payload });
  return proposal;
}

/**
 * Checks the invariants that apply relies on:
 *
 * - A new replica has an unused ID and is on a node with no other replica of the group.
 * - Only learners are removed. A replica may destroy itself before other members know that its
 *   removal is committed, so no quorum may depend on its vote or its log.
 */
function isValidChange(
  { members, nextReplica }: Descriptor,
  change: ConfChange,
  placed: readonly ReplicaLocation[],
): boolean {
  const known = new Set<ReplicaId>(members.map(({ replica }) => replica));
  const nodes = new Set(members.map(({ node }) => node));
  for (const { replica, node } of placed) {
    if (replica < nextReplica || known.has(replica) || nodes.has(node)) return false;
    known.add(replica);
    nodes.add(node);
  }
  if (change.kind === 'leave') return placed.length === 0;
  const learners = new Set<ReplicaId>();
  for (const { replica, role } of members) if (role === 'learner') learners.add(replica);
  return change.steps.every(({ op, replica }) =>
    op === 'remove' ? learners.has(replica) : known.has(replica),
  );
}

/**
 * Applies a config entry to Raft and returns the descriptor changes. It is a no-op while the shard
 * is held or frozen, because a merge relies on fixed membership.
 */
export function applyConfChange(
  raft: Pick<Raft, 'applyConfChange'>,
  descriptor: Descriptor,
  payload: EntryPayload | null,
  index: LogIndex,
): Partial<Descriptor> {
  if (descriptor.mergeState.kind !== 'none') return {};
  const config = payload?.kind === 'config' ? payload : null;
  const members = raft.applyConfChange(config?.change ?? { kind: 'leave' }, index);
  return applyConfigToDescriptor(descriptor, { placed: config?.placed ?? [] }, members);
}

/**
 * Changes of a replica's members on their way into the log and out of it. In: whatever cannot be
 * carried out is refused before anything is appended. Out: the entry that was applied changes the
 * core's configuration and the descriptor in one step, so that a restarted replica stands where
 * its applied index does, also in the middle of a joint change (Ongaro 2014, chapter 4).
 */
import type { LogIndex, ReplicaId, Term } from '../../common/ids.js';
import type { Descriptor } from '../../common/shard/descriptor.js';
import { applyConfigToDescriptor, type ReplicaLocation } from '../../common/shard/members.js';
import type { ConfChange, ProposalResult, Raft } from '../../raft/types.js';
import { encodeEntry } from '../../rpc/codec/entry/codec.js';
import type { EntryPayload } from '../../rpc/codec/entry/types.js';

/** Hands over the bytes of the config entry that was appended. */
type KeepConfig = (index: LogIndex, term: Term, bytes: Uint8Array, payload: EntryPayload) => void;

/**
 * Appends the entry that carries `change`; `placed` names the nodes of replicas that are no members
 * yet. What comes of it shows when it is applied: another leader may overwrite it.
 */
export function proposeMembers(
  core: Raft,
  descriptor: Descriptor,
  change: ConfChange,
  placed: readonly ReplicaLocation[],
  keep: KeepConfig,
): ProposalResult {
  if (descriptor.pact.kind !== 'none') return { ok: false, reason: 'config-pending' };
  if (!isPlaced(descriptor, change, placed)) return { ok: false, reason: 'config-invalid' };
  const payload: EntryPayload = { kind: 'config', change, placed };
  const bytes = encodeEntry(payload);
  const proposal = core.proposeConfChange(change, bytes.length);
  if (proposal.ok) keep(proposal.index, proposal.term, bytes, payload);
  return proposal;
}

/**
 * Who is added is a member, or new under a ReplicaId that was never given out, on a node that holds
 * no replica of this group: every replica that applies the entry relies on it. Who is removed is a
 * learner: a voter becomes one first, so that nobody needs its vote, or what its log holds, when it
 * ends itself (it may hear of its removal before any other member knows that it is committed).
 */
function isPlaced(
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
 * The entry at `index` is applied: the core first, then what the descriptor says of it. Behind one
 * that binds the shard for a merge it is void: who merges counts on every replica of today.
 */
export function applyMembers(
  core: Raft,
  descriptor: Descriptor,
  payload: EntryPayload | null,
  index: LogIndex,
): Partial<Descriptor> {
  if (descriptor.pact.kind !== 'none') return {};
  const config = payload?.kind === 'config' ? payload : null;
  const members = core.applyConfChange(config?.change ?? { kind: 'leave' }, index);
  return applyConfigToDescriptor(descriptor, { placed: config?.placed ?? [] }, members);
}

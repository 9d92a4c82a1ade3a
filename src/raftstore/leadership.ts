/**
 * Transfers each group's leadership back to its preferred node, which rebalances leaders after a
 * restart. The preferred replica must stay caught up for a while first, so flapping nodes are
 * skipped.
 */
import type { GroupId, LogIndex, MonoMs, NodeId, ReplicaId } from '../common/ids.js';
import type { Descriptor } from '../common/shard/descriptor.js';
import { preferredLeader } from '../common/shard/preferred-leader.js';
import type { RaftStatus } from '../raft/types.js';

const STEADY_MS = 2_000;
/** Each failed transfer doubles the wait before the next, up to this many times. */
const MAX_DOUBLINGS = 5;
const FORGET_MS = 5 * 60_000;
/** Maximum lag of the transferee, in entries. */
const MAX_LAG = 64;

/** Returns `chosen` if it hosts a voter, otherwise the shard's default preferred leader. */
export const preferredNode = (
  descriptor: Pick<Descriptor, 'shard' | 'members'>,
  chosen: NodeId | null,
): NodeId | null => preferredLeader(descriptor.shard, descriptor.members, chosen);

export class Leadership {
  readonly #steadySince = new Map<GroupId, MonoMs>();
  /** Recent transfers per group. If this node is the leader again, they failed. */
  readonly #tries = new Map<GroupId, { readonly count: number; readonly at: MonoMs }>();

  /** For a group this node leads, returns the replica to transfer leadership to now, or null. */
  next(
    descriptor: Descriptor,
    view: RaftStatus,
    self: NodeId,
    chosen: NodeId | null,
    takesLead: (node: NodeId) => boolean,
    now: MonoMs,
  ): ReplicaId | null {
    const group = descriptor.shard;
    const target = preferredNode(descriptor, chosen);
    const member = descriptor.members.find((one) => one.node === target);
    const progress = view.progress.find((one) => one.replica === member?.replica);
    const keepsUp =
      target !== null &&
      target !== self &&
      takesLead(target) &&
      progress?.state === 'replicate' &&
      progress.active &&
      lag(view.lastIndex, progress.match) <= MAX_LAG;
    if (!keepsUp || member === undefined) {
      this.#steadySince.delete(group);
      return null;
    }
    const since = this.#steadySince.get(group);
    if (since === undefined) {
      this.#steadySince.set(group, now);
      return null;
    }
    const tried = this.#tries.get(group);
    const count = tried !== undefined && now - tried.at < FORGET_MS ? tried.count : 0;
    const steadyMs = STEADY_MS * 2 ** Math.min(count, MAX_DOUBLINGS);
    if (now - since < steadyMs || view.transferTo !== null) return null;
    this.#steadySince.delete(group);
    this.#tries.set(group, { count: count + 1, at: now });
    return member.replica;
  }
}

const lag = (last: LogIndex, match: LogIndex): number => last - match;

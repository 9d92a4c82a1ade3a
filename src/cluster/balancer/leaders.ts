/** Plans leader transfers: off draining nodes, into the preferred zone, and evenly spread. */
import { preferredLeader } from '../../common/shard/preferred-leader.js';
import type { ShardRecord } from '../metadata/cluster-metadata.js';
import { type ClusterView, shardStats } from './cluster-view.js';
import { PlannerIndex } from './planner-index.js';
import { type Change, type Item, spread } from './spread.js';

/** Larger than any zone penalty. */
export const INELIGIBLE_NODE_PENALTY = 10;

export const preferredLeaderNode = ({
  id,
  members,
  preferredLeader: preference,
}: ShardRecord): number | null => preferredLeader(id, members, preference?.node ?? null);

function leaderItem(view: ClusterView, index: PlannerIndex, shard: ShardRecord): Item | null {
  const node = preferredLeaderNode(shard);
  if (node === null) return null;
  const { leaderZone } = view.policy;
  const zonePenalty = (candidate: number): number =>
    leaderZone !== null && index.zone(candidate) !== leaderZone ? 1 : 0;
  const pinned = shard.preferredLeader?.by === 'operator';
  const busy = index.isBusy(shard);
  const hasVoterOn = (candidate: number): boolean =>
    shard.members.some((member) => member.node === candidate && member.role === 'voter');
  return {
    shard: shard.id,
    node,
    ...shardStats(view, shard.id),
    pinned,
    moveCost: 0,
    penaltyAt(candidate) {
      if (candidate === node) {
        if (!index.canKeepVoter(node)) return INELIGIBLE_NODE_PENALTY;
        return pinned ? 0 : zonePenalty(node);
      }
      return busy || !hasVoterOn(candidate) || !index.canAcceptVoter(candidate, 0)
        ? null
        : zonePenalty(candidate);
    },
  };
}

export function spreadLeaders(view: ClusterView): Change | null {
  const index = new PlannerIndex(view);
  const { eligibleNodes } = index;
  const items = view.metadata.shards.flatMap((shard) => leaderItem(view, index, shard) ?? []);
  const preferred = eligibleNodes.filter((id) => index.zone(id) === view.policy.leaderZone);
  return spread(items, preferred.length > 0 ? preferred : eligibleNodes);
}

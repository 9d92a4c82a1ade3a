/**
 * Plans leader transfers: rules 7 to 9 of plan.ts (docs/internals/sharding.md#placing-leaders).
 *
 * A node batches the messages and syncs of all shards that it leads. So leaders *gather* on one node,
 * preferably the one that clients use, and *spread* only when that node is saturated. They gather again
 * at a much lower CPU usage (hysteresis). Neither rule moves a leader that an operator has pinned.
 *
 * A transfer only sets the shard's preferred leader in the metadata. The Raft leader then hands over.
 */
import type { BalanceStep } from '../../api/balance.js';
import { minBy } from '../../common/ranking.js';
import type { LeaderPreference, ShardRecord } from '../metadata/cluster-metadata.js';
import type { ClusterView } from './cluster-view.js';
import { isPinned, LeaderLoads, type NodeLoad, preferredLeaderNode } from './leader-loads.js';

/** Leaders gather, and shards merge, only while their node stays below this CPU usage. */
export const GATHER_PERCENT = 60;
/**
 * After taking a leader, a node may spend at most this fraction of the CPU on leading that the saturated
 * node spent. Otherwise the transfer would only move the bottleneck.
 */
const MAX_LEADING_RATIO = 0.95;
/** Hysteresis for `isClientBound`: attracting leaders takes this many times the rate that keeps them. */
const CLIENT_BOUND_MARGIN = 1.5;

export const LEADER_REASONS = {
  place: 'leader on a serving node in the preferred zone',
  follow: 'leader on the node that receives most requests',
  gather: 'leaders together',
  spread: 'leader off a saturated node',
} as const;

type Transfer = BalanceStep & { readonly do: 'lead' };

/** The preference that the metadata records for a planned transfer. */
export const toPreference = ({ to, why }: Transfer): LeaderPreference => ({
  node: to,
  by: 'balancer',
  ...(why === LEADER_REASONS.spread && { isSpread: true }),
});

/** Returns the most urgent transfer or chain of transfers, or none if every leader is in place. */
export function nextLeaderTransfers(view: ClusterView): readonly Transfer[] {
  const loads = new LeaderLoads(view);
  for (const rule of [evictLeader, spreadLeader, gatherLeader]) {
    for (const shard of loads.shards) {
      const leader = loads.leaderOf(shard);
      if (leader === undefined || loads.index.isHeldByJob(shard)) continue;
      const transfers = rule(loads, shard, leader);
      if (transfers.length > 0) return transfers;
    }
  }
  return [];
}

/** Rule 7: moves a leader off a draining or lost node, or into the leader zone. */
function evictLeader(loads: LeaderLoads, shard: ShardRecord, leader: NodeLoad): Transfer[] {
  const candidates = loads.eligibleVoters(shard);
  const isInZone = (node: NodeLoad): boolean => loads.isInLeaderZone(node);
  const isInWrongZone = !isPinned(shard) && !isInZone(leader) && candidates.some(isInZone);
  if (loads.index.canKeepVoter(leader.id) && !isInWrongZone) return [];
  const to = gatherTarget(loads, shard, leader) ?? leastBusyFirst(candidates)[0];
  return transfer(shard, to, 'place');
}

/**
 * Rule 8: moves a leader from a saturated node to one with headroom.
 *
 * Only a shard's voters can lead it, so this may take a chain of transfers. Suppose that node 1 leads
 * shards A and B, node 2 leads C, and the idle node 3 has a replica of C only. Then A moves to
 * node 2, and C to node 3. A breadth-first search finds the shortest such chain.
 */
function spreadLeader(loads: LeaderLoads, shard: ShardRecord, leader: NodeLoad): Transfer[] {
  if (isPinned(shard) || loads.cpuPercentOf(shard) === 0 || !loads.needsRelief(shard)) return [];
  const maxLeadingPercent = leader.leadingPercent * MAX_LEADING_RATIO;
  const visited = new Set([leader]);
  // Each entry is a shard that needs a new leader, and the transfers that displaced it.
  const queue = [{ moving: shard, earlierTransfers: [] as Transfer[] }];
  for (const { moving, earlierTransfers } of queue) {
    const addedPercent = loads.cpuPercentOf(moving);
    for (const node of leastBusyFirst(loads.eligibleVoters(moving))) {
      const keepsItsLeaders = node.isSaturated && loads.isClientBound(node);
      if (visited.has(node) || keepsItsLeaders) continue;
      visited.add(node);
      const chain = [...earlierTransfers, ...transfer(moving, node, 'spread')];
      const excessPercent = node.leadingPercent + addedPercent - maxLeadingPercent;
      if (excessPercent <= 0 && node.hasHeadroom) return chain;

      // The node must pass on one of its own shards. Without headroom, it may not get busier at all.
      const percentToShed = node.hasHeadroom
        ? excessPercent
        : Math.max(excessPercent, addedPercent);
      for (const displaced of node.shards) {
        if (loads.cpuPercentOf(displaced) >= percentToShed && !loads.index.isHeldByJob(displaced))
          queue.push({ moving: displaced, earlierTransfers: chain });
      }
    }
  }
  return [];
}

/** Rule 9: moves a leader toward the clients, or else toward the other leaders. */
function gatherLeader(loads: LeaderLoads, shard: ShardRecord, leader: NodeLoad): Transfer[] {
  if (isPinned(shard)) return [];
  // `to` may be the current leader. If a failover elected it, the step makes it the preferred one.
  const to = gatherTarget(loads, shard, leader) ?? leader;
  if (loads.index.isCordoned(to.id)) return [];
  return transfer(shard, to, movesTowardClients(loads, leader, to) ? 'follow' : 'gather');
}

/** Of the voters with enough CPU, prefers those near the clients, and then the one that leads most. */
function gatherTarget(
  loads: LeaderLoads,
  shard: ShardRecord,
  leader: NodeLoad,
): NodeLoad | undefined {
  const candidates = loads.eligibleVoters(shard);
  const staysSpread = mustStaySpread(loads, candidates);

  function hasEnoughCpu(node: NodeLoad): boolean {
    if (node === leader) return true;
    // Executing its clients' requests costs this node no more than forwarding them does now.
    if (loads.isClientBound(node, CLIENT_BOUND_MARGIN)) return true;
    if (node.isSaturated) return false;
    // The clients' node stops forwarding once it leads, so the sum below would overstate its load.
    if (movesTowardClients(loads, leader, node) && !wasSpread(shard)) return true;
    return !staysSpread && node.cpuPercent + loads.cpuPercentOf(shard) <= GATHER_PERCENT;
  }

  return minBy(candidates.filter(hasEnoughCpu), (node) => [
    loads.isNearClients(node) ? 0 : 1,
    -node.shards.length,
    node.id,
  ]);
}

/** Whether rule 8 has spread leaders over these nodes, and one node could not yet lead them all. */
function mustStaySpread(loads: LeaderLoads, nodes: readonly NodeLoad[]): boolean {
  const hasSpreadLeaders = nodes.some(({ shards }) => shards.some(wasSpread));
  const totalLeadingPercent = nodes.reduce((sum, node) => sum + node.leadingPercent, 0);
  return loads.gainsFromSharding && hasSpreadLeaders && totalLeadingPercent > GATHER_PERCENT;
}

const movesTowardClients = (loads: LeaderLoads, from: NodeLoad, to: NodeLoad): boolean =>
  loads.isNearClients(to) && !loads.isNearClients(from);

const wasSpread = (shard: ShardRecord): boolean => shard.preferredLeader?.isSpread === true;

const leastBusyFirst = (nodes: readonly NodeLoad[]): NodeLoad[] =>
  nodes.toSorted((a, b) => a.cpuPercent + a.waitPercent - (b.cpuPercent + b.waitPercent));

/** The step that makes `to` the shard's preferred leader, or none if nothing would change. */
function transfer(
  shard: ShardRecord,
  to: NodeLoad | undefined,
  reason: keyof typeof LEADER_REASONS,
): Transfer[] {
  const from = preferredLeaderNode(shard);
  if (from === null || to === undefined || to.id === from) return [];
  return [{ do: 'lead', shard: shard.id, from, to: to.id, why: LEADER_REASONS[reason] }];
}

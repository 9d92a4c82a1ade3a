/**
 * Plans leader transfers (ADR 27). Most of the cost of a small write is per message and per sync, so
 * leaders stay together, near their clients, until one main thread is not enough.
 *
 * Hysteresis keeps the rules from undoing each other: leaders spread when their node is saturated,
 * and gather again only once one node could lead them all within `GATHER_PERCENT`.
 */
import type { BalanceStep } from '../../api/balance.js';
import { minBy } from '../../common/ranking.js';
import type { LeaderPreference, ShardRecord } from '../metadata/cluster-metadata.js';
import type { ClusterView } from './cluster-view.js';
import { isPinned, LeaderLoads, type NodeLoad, preferredLeaderNode } from './leader-loads.js';

/** Leaders gather, and shards merge, only while their node stays below this CPU usage. */
export const GATHER_PERCENT = 60;
/** Spreading leaves the other nodes at most this fraction of what the saturated node leads. */
const SPREAD_MARGIN = 0.95;
/** A node that is client-bound by this margin takes leaders however busy it is. */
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
      if (leader === undefined || loads.index.isBusy(shard)) continue;
      const transfers = rule(loads, shard, leader);
      if (transfers.length > 0) return transfers;
    }
  }
  return [];
}

/** Moves a leader off a draining or lost node, or into the leader zone. */
function evictLeader(loads: LeaderLoads, shard: ShardRecord, leader: NodeLoad): Transfer[] {
  const candidates = loads.candidates(shard);
  const isInZone = (node: NodeLoad): boolean => loads.isInLeaderZone(node);
  const isInWrongZone = !isPinned(shard) && !isInZone(leader) && candidates.some(isInZone);
  if (loads.index.canKeepVoter(leader.id) && !isInWrongZone) return [];
  const to = gatherTarget(loads, shard, leader) ?? leastBusyFirst(candidates)[0];
  return transfer(shard, to, 'place');
}

/**
 * Moves a leader from a saturated node to one with headroom.
 *
 * Only a shard's voters can lead it, so this may take a chain of transfers. Suppose that node 1 leads
 * shards A and B, node 2 leads C, and the idle node 3 has a replica of C only. Then A moves to
 * node 2, and C to node 3. A breadth-first search finds the shortest such chain.
 */
function spreadLeader(loads: LeaderLoads, first: ShardRecord, leader: NodeLoad): Transfer[] {
  if (isPinned(first) || loads.costOf(first) === 0 || !loads.needsRelief(first)) return [];
  const maxLeadingPercent = leader.leadingPercent * SPREAD_MARGIN;
  const visited = new Set([leader]);
  // Each entry is a shard that needs a new leader, and the transfers that displaced it.
  const queue = [{ shard: first, earlier: [] as Transfer[] }];
  for (const { shard, earlier } of queue) {
    const cost = loads.costOf(shard);
    for (const node of leastBusyFirst(loads.candidates(shard))) {
      if (visited.has(node) || (node.isSaturated && loads.isClientBound(node))) continue;
      visited.add(node);
      const chain = [...earlier, ...transfer(shard, node, 'spread')];
      const excess = node.leadingPercent + cost - maxLeadingPercent;
      if (excess <= 0 && node.hasHeadroom) return chain;
      // A node without headroom must also give away at least as much as it takes.
      const costToShed = node.hasHeadroom ? excess : Math.max(excess, cost);
      for (const displaced of node.shards) {
        if (loads.costOf(displaced) >= costToShed && !loads.index.isBusy(displaced))
          queue.push({ shard: displaced, earlier: chain });
      }
    }
  }
  return [];
}

/** Moves a leader toward the clients, or else toward the other leaders. */
function gatherLeader(loads: LeaderLoads, shard: ShardRecord, leader: NodeLoad): Transfer[] {
  if (isPinned(shard)) return [];
  // After a failover, this makes the new leader the preferred one, so that it keeps the shard.
  const to = gatherTarget(loads, shard, leader) ?? leader;
  const followsClients = loads.isNearClients(to) && !loads.isNearClients(leader);
  return transfer(shard, to, followsClients ? 'follow' : 'gather');
}

/** Of the voters with enough CPU, prefers those near the clients, and then the one that leads most. */
function gatherTarget(
  loads: LeaderLoads,
  shard: ShardRecord,
  leader: NodeLoad,
): NodeLoad | undefined {
  const candidates = loads.candidates(shard);
  // Leaders that were spread for load stay apart until one node could lead all of them.
  const mustStaySpread =
    loads.gainsFromSharding &&
    candidates.some(({ shards }) => shards.some(wasSpread)) &&
    candidates.reduce((sum, node) => sum + node.leadingPercent, 0) > GATHER_PERCENT;

  function hasEnoughCpu(node: NodeLoad): boolean {
    if (node === leader || loads.isClientBound(node, CLIENT_BOUND_MARGIN)) return true;
    if (node.isSaturated) return false;
    // The clients' node stops forwarding once it leads, so the sum below would overstate its load.
    if (loads.isNearClients(node) && !loads.isNearClients(leader) && !wasSpread(shard)) return true;
    return !mustStaySpread && node.cpuPercent + loads.costOf(shard) <= GATHER_PERCENT;
  }

  return minBy(candidates.filter(hasEnoughCpu), (node) => [
    loads.isNearClients(node) ? 0 : 1,
    -node.shards.length,
    node.id,
  ]);
}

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

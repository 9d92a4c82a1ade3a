/** Describes every node's leaders and workload, for `rkv balance --dry-run`. */
import type { NodeLeadership } from '../../api/balance.js';
import type { ClusterView } from './cluster-view.js';
import { LeaderLoads, type NodeLoad } from './leader-loads.js';

export function explainLeaders(view: ClusterView): readonly NodeLeadership[] {
  const loads = new LeaderLoads(view);
  return [...loads.nodes.values()].map((node) => ({
    node: node.id,
    leaders: node.shards.length + node.pinnedShards,
    requestsPerSecond: node.requests,
    cpuPercent: view.nodes.get(node.id)?.load?.cpuPercent ?? 0,
    why: describe(view, loads, node),
  }));
}

function describe(view: ClusterView, loads: LeaderLoads, node: NodeLoad): string {
  const nodes = [...loads.nodes.values()];
  const { leaderZone } = view.policy;
  if (loads.index.isCordoned(node.id)) return 'cordoned';
  if (!loads.index.isUp(node.id)) return 'not responding';
  if (!loads.index.canAcceptVoter(node.id, 0)) return 'draining, full or not voting';
  if (loads.index.isSlow(node.id)) return 'slow';
  if (node.pinnedShards > 0) return `${node.pinnedShards} transferred here by an operator`;
  if (leaderZone !== null && loads.index.zone(node.id) !== leaderZone)
    return `outside the leader zone, ${leaderZone}`;
  if (node.isSaturated)
    return loads.isClientBound(node) ? 'saturated by its own clients' : 'saturated';
  if (node.shards.length === 0) return 'leaders stay together on other nodes';
  if (nodes.every((other) => other === node || !loads.isNearClients(other)))
    return 'receives most requests';
  const hasMost = nodes.every(({ shards }) => shards.length <= node.shards.length);
  return hasMost ? 'leaders stay together' : 'leads what does not fit on other nodes';
}

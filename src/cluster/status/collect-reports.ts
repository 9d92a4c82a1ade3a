/** Collects status reports from all nodes, omitting those that do not respond in time. */
import type { NodeId } from '../../shard/ids.js';
import type { ClusterContext } from '../context.js';
import { allNodes } from '../peers/fan-out.js';
import type { NodeReport } from './reports.js';

/** Returns null if the node is down or does not respond in time. */
export async function fetchReport(
  { node, raftStore, peers, localReport }: ClusterContext,
  id: NodeId,
  timeoutMs: number,
): Promise<NodeReport | null> {
  if (id === node) return localReport();
  if (!raftStore.heartbeats.isAlive(id)) return null;
  return (await peers.status(id, null, timeoutMs)) ?? null;
}

export async function collectReports(
  cluster: ClusterContext,
  timeoutMs: number,
): Promise<ReadonlyMap<NodeId, NodeReport>> {
  const reports = new Map<NodeId, NodeReport>();
  await Promise.all(
    allNodes(cluster).map(async (id) => {
      const report = await fetchReport(cluster, id, timeoutMs);
      if (report !== null) reports.set(id, report);
    }),
  );
  return reports;
}

/** Collects status reports from all nodes, omitting those that do not respond in time. */

import type { MetadataState } from '../../cluster/metadata/metadata-state.js';
import type { NodeId } from '../../common/ids.js';
import { nodeId } from '../../common/ids.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import type { PeerCalls } from './peer-calls.js';
import type { NodeReport } from './reports.js';

export interface GatherParts {
  readonly node: NodeId;
  readonly host: RaftStore;
  readonly meta: MetadataState;
  readonly calls: PeerCalls;
  readonly ownReport: () => NodeReport;
}

/** Returns null if the node is down or does not respond in time. */
export async function reportOf(
  { node, host, calls, ownReport }: GatherParts,
  id: NodeId,
  timeoutMs: number,
): Promise<NodeReport | null> {
  if (id === node) return ownReport();
  if (!host.heartbeats.isAlive(id)) return null;
  const report = await calls.status(id, timeoutMs).catch(() => null);
  return report as NodeReport | null;
}

export async function gatherReports(
  parts: GatherParts,
  timeoutMs: number,
): Promise<ReadonlyMap<NodeId, NodeReport>> {
  const reports = new Map<NodeId, NodeReport>([[parts.node, parts.ownReport()]]);
  const others = parts.meta.metadata.nodes
    .map((node) => nodeId(node.id))
    .filter((id) => id !== parts.node);
  await Promise.all(
    others.map(async (id) => {
      const report = await reportOf(parts, id, timeoutMs);
      if (report !== null) reports.set(id, report);
    }),
  );
  return reports;
}

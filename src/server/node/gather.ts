/** What the nodes say of themselves; who does not answer in time is not in it. */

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

/** Null: the node is not heard of, or does not answer in time. */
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

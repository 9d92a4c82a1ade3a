/**
 * Polls peers for the cluster metadata until this node has its own replica of the metadata group,
 * so that a node that has just joined can already route requests and register.
 */

import type { MetadataState } from '../../cluster/metadata/metadata-state.js';
import type { Clock, Timer } from '../../common/clock.js';
import { META_GROUP, type NodeId, nodeId } from '../../common/ids.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import type { PeerCalls } from './peer-calls.js';

export interface MetadataFeedParts {
  readonly clock: Clock;
  readonly host: RaftStore;
  readonly meta: MetadataState;
  readonly calls: PeerCalls;
}

const EVERY_MS = 250;
const TIMEOUT_MS = 2_000;

export function startMetadataFeed(parts: MetadataFeedParts): { stop(): void } {
  const { clock, meta, calls } = parts;
  const state: { timer: Timer | null; stopped: boolean } = { timer: null, stopped: false };
  const round = async (): Promise<void> => {
    const from = source(parts);
    const metadata = from === null ? null : await calls.metadata(from, TIMEOUT_MS);
    if (state.stopped || meta.hasLocalReplica) return;
    if (metadata !== null) meta.adopt(metadata);
    state.timer = clock.after(EVERY_MS, () => void round());
  };
  if (!meta.hasLocalReplica) void round();
  return {
    stop() {
      state.stopped = true;
      state.timer?.cancel();
    },
  };
}

/** Prefers the metadata leader and falls back to any live node. */
function source({ host, meta }: MetadataFeedParts): NodeId | null {
  const leader = host.leaders.get(META_GROUP);
  if (leader !== null && leader !== host.node) return leader;
  const others = meta.metadata.nodes.map(({ id }) => nodeId(id)).filter((id) => id !== host.node);
  return others.find((id) => host.heartbeats.isAlive(id)) ?? null;
}

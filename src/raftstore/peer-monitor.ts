/** Passes connection events from the transport to the affected Raft groups. */

import type { GroupId, NodeId } from '../common/ids.js';
import type { LeaderCache } from './leader-cache.js';
import type { NodeHeartbeats } from './node-heartbeats.js';
import type { Replica } from './replica/replica.js';
import type { Scheduler } from './scheduler.js';

export interface PeerMonitorDeps {
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly scheduler: Pick<Scheduler, 'wake'>;
  readonly heartbeats: Pick<NodeHeartbeats, 'onPeerDown' | 'onPeerUp'>;
  readonly leaders: Pick<LeaderCache, 'invalidateNode'>;
}

export class PeerMonitor {
  readonly #deps: PeerMonitorDeps;

  constructor(deps: PeerMonitorDeps) {
    this.#deps = deps;
  }

  onPeerUp(peer: NodeId): void {
    this.#deps.heartbeats.onPeerUp(peer);
    for (const [group, replica] of this.#deps.replicas) {
      if (replica.stopped) continue;
      if (!replica.isLeader) {
        if (this.#leaderNode(replica) === peer) replica.raft.setLeaderConnected(true);
      } else if (replica.locations.replicaOnNode(peer) !== null) {
        // Wake a quiesced leader to probe the peer. A learner never campaigns, so nothing else
        // would.
        replica.raft.wake();
        this.#deps.scheduler.wake(group);
      }
    }
  }

  /**
   * Followers treat a lost connection to the leader's node as a hint that the leader has failed.
   */
  onPeerDown(peer: NodeId): void {
    for (const [group, replica] of this.#deps.replicas) {
      const member = replica.locations.replicaOnNode(peer);
      if (member === null || replica.stopped) continue;
      if (replica.isLeader) replica.raft.reportUnreachable(member);
      else if (this.#leaderNode(replica) === peer) {
        replica.raft.setLeaderConnected(false);
        replica.raft.connectionLost();
      }
      this.#deps.scheduler.wake(group);
    }
    this.#deps.leaders.invalidateNode(peer);
    this.#deps.heartbeats.onPeerDown(peer);
  }

  #leaderNode(replica: Replica): NodeId | null {
    const { leader } = replica.view();
    return leader === null ? null : replica.locations.nodeForReplica(leader);
  }

  /**
   * An append was dropped because the peer's send queue is full. Switches the follower to probing.
   */
  onDropped(peer: NodeId, group: GroupId): void {
    const replica = this.#deps.replicas.get(group);
    const member = replica?.locations.replicaOnNode(peer) ?? null;
    if (replica === undefined || member === null || replica.stopped) return;
    replica.raft.reportUnreachable(member);
    this.#deps.scheduler.wake(group);
  }
}

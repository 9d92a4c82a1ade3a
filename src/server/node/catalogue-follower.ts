/**
 * Applies metadata changes to this node: updates its peers and the desired state of its replicas,
 * and shuts it down if it has been removed.
 */

import type { ClusterMetadata } from '../../cluster/metadata/cluster-metadata.js';
import type { MetadataState } from '../../cluster/metadata/metadata-state.js';
import { nonQuorumNodes } from '../../cluster/metadata/shard-placement.js';
import { type NodeId, nodeId } from '../../common/ids.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import type { Transport } from '../../rpc/transport/transport.js';
import type { Assembly } from './assembly.js';
import { PeerAddresses } from './peer-addresses.js';
import { leaveForGood } from './removed.js';
import { wishesOf } from './wishes.js';

export interface FollowerParts {
  readonly assembly: Assembly;
  readonly host: RaftStore;
  readonly meta: MetadataState;
  readonly transport: Transport;
}

export class MetadataFollower {
  readonly #parts: FollowerParts;
  readonly #peerAddresses: PeerAddresses;
  /** The last known disk ID of each node. */
  readonly #disks = new Map<NodeId, string | null>();
  readonly #unwatch: () => void;

  constructor(parts: FollowerParts) {
    this.#parts = parts;
    const { clock, nodeOptions, self } = parts.assembly;
    this.#peerAddresses = new PeerAddresses({
      clock,
      bootstrap: nodeOptions.bootstrap,
      connected: (node) => node === self || parts.transport.connected(node),
    });
    this.#unwatch = parts.meta.watch((metadata) => this.#onMetadata(metadata));
  }

  stop(): void {
    this.#unwatch();
  }

  /**
   * Switches unreachable peers to their alternative address when it is time; see `PeerAddresses`.
   */
  maybeRedial(): void {
    const { metadata } = this.#parts.meta;
    if (this.#peerAddresses.hasTurned(metadata.nodes)) this.#onMetadata(metadata);
  }

  #onMetadata(metadata: ClusterMetadata): void {
    const { assembly, transport, host } = this.#parts;
    if (metadata.removedNodes.includes(assembly.self)) void leaveForGood(assembly);
    const { dialPeers } = assembly.nodeOptions;
    const peers = new Map<NodeId, string>();
    for (const node of metadata.nodes) {
      const id = nodeId(node.id);
      if (this.#disks.get(id) !== node.diskId) host.heartbeats.expectNode(id);
      this.#disks.set(id, node.diskId);
      const address = dialPeers?.get(id) ?? this.#peerAddresses.of(id, node);
      if (id !== assembly.self && address !== null) peers.set(id, address);
    }
    transport.setPeers(peers);
    const outside = new Set(nonQuorumNodes(metadata).map(nodeId));
    host.heartbeats.setPeers([...peers.keys()], outside);
    host.setDesiredState(wishesOf(host, metadata));
  }
}

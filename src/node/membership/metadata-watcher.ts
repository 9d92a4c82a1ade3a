/**
 * Applies metadata changes to this node: updates its peers and the desired state of its replicas,
 * and shuts it down if it has been removed.
 */

import type { ClusterContext } from '../../cluster/context.js';
import type { ClusterMetadata, NodeRecord } from '../../cluster/metadata/cluster-metadata.js';
import { desiredState } from '../../cluster/metadata/desired-state.js';
import { nonQuorumNodes } from '../../cluster/metadata/shards.js';
import { type PeriodicTask, repeat } from '../../common/clock.js';
import type { Transport } from '../../rpc/transport/transport.js';
import { META_GROUP, type NodeId, nodeId } from '../../shard/ids.js';
import { failAsRemoved, type NodeContext } from '../context.js';

/** Long enough for a dial and a handshake. */
const ROTATION_INTERVAL_MS = 3_000;

export class MetadataWatcher {
  readonly #context: NodeContext;
  readonly #cluster: ClusterContext;
  readonly #transport: Transport;
  /** The last known disk ID of each node. */
  readonly #diskIds = new Map<NodeId, string | null>();
  readonly #unwatch: () => void;
  readonly #startedAt: number;
  #lastRotation = 0;

  constructor(context: NodeContext, cluster: ClusterContext, transport: Transport) {
    this.#context = context;
    this.#cluster = cluster;
    this.#transport = transport;
    this.#startedAt = cluster.clock.monotonic();
    this.#unwatch = cluster.meta.watch((metadata) => this.#onMetadata(metadata));
  }

  stop(): void {
    this.#unwatch();
  }

  /**
   * Call periodically. If all nodes change address at once, there is no quorum to update the
   * metadata, so an unreachable peer is dialed alternately at its registered address and its
   * `--bootstrap` address.
   */
  maybeRedial(): void {
    const rotation = this.#rotation;
    if (rotation === this.#lastRotation) return;
    this.#lastRotation = rotation;
    const { metadata } = this.#cluster.meta;
    if (metadata.nodes.some((node) => this.#alternativeAddress(node) !== node.addresses.peer))
      this.#onMetadata(metadata);
  }

  get #rotation(): number {
    return Math.floor((this.#cluster.clock.monotonic() - this.#startedAt) / ROTATION_INTERVAL_MS);
  }

  /** The `--bootstrap` address of a peer that is not connected, or else its registered one. */
  #alternativeAddress({ id, addresses }: NodeRecord): string | null {
    const { self, nodeOptions } = this.#context;
    if (id === self || this.#transport.connected(nodeId(id))) return addresses.peer;
    return nodeOptions.bootstrap?.get(nodeId(id)) ?? addresses.peer;
  }

  #savePeerAddresses({ nodes }: ClusterMetadata): void {
    const { self, dataDir } = this.#context;
    const peerAddresses = nodes.flatMap(({ id, addresses }) =>
      id === self ? [] : (addresses.peer ?? []),
    );
    if (peerAddresses.join() === (dataDir.identity.peerAddresses ?? []).join()) return;
    // If this write fails, the next start saves the addresses.
    dataDir.update({ peerAddresses }).catch(() => undefined);
  }

  #onMetadata(metadata: ClusterMetadata): void {
    const context = this.#context;
    const { raftStore } = this.#cluster;
    if (metadata.removedNodes.includes(context.self)) void failAsRemoved(context);
    const { dialPeers } = context.nodeOptions;
    const peers = new Map<NodeId, string>();
    for (const node of metadata.nodes) {
      const id = nodeId(node.id);
      if (this.#diskIds.get(id) !== node.diskId) raftStore.heartbeats.expectNode(id);
      this.#diskIds.set(id, node.diskId);
      const { peer } = node.addresses;
      const isRotated = peer !== null && this.#rotation % 2 === 1;
      const address = dialPeers?.get(id) ?? (isRotated ? this.#alternativeAddress(node) : peer);
      if (id !== context.self && address !== null) peers.set(id, address);
    }
    this.#transport.setPeers(peers);
    this.#savePeerAddresses(metadata);
    const nonQuorum = new Set(nonQuorumNodes(metadata).map(nodeId));
    const shardVoters = metadata.shards.map(({ members }) =>
      members.flatMap(({ node, role }) => (role === 'voter' ? nodeId(node) : [])),
    );
    raftStore.heartbeats.setPeers([...peers.keys()], nonQuorum, shardVoters);
    raftStore.heartbeats.setCordoned(new Set(metadata.cordonedNodes?.map(nodeId)));
    raftStore.setDesiredState(desiredState(raftStore, metadata));
  }
}

const POLL_INTERVAL_MS = 250;
const TIMEOUT_MS = 2_000;

/**
 * Polls peers for the cluster metadata until this node has its own replica of the metadata group,
 * so that a node that has just joined can already route requests and register.
 */
export function startMetadataPoller(cluster: ClusterContext): PeriodicTask {
  const { clock, meta, peers } = cluster;
  return repeat(clock, async (task) => {
    const from = meta.hasLocalReplica ? null : pickSource(cluster);
    const metadata = from === null ? undefined : await peers.metadata(from, null, TIMEOUT_MS);
    if (task.isStopped || meta.hasLocalReplica) return null;
    if (metadata !== undefined) meta.adopt(metadata);
    return POLL_INTERVAL_MS;
  });
}

/** Prefers the metadata leader and falls back to any live node. */
function pickSource({ raftStore, meta }: ClusterContext): NodeId | null {
  const leader = raftStore.leaders.get(META_GROUP);
  if (leader !== null && leader !== raftStore.node) return leader;
  const others = meta.metadata.nodes
    .map(({ id }) => nodeId(id))
    .filter((id) => id !== raftStore.node);
  return others.find((id) => raftStore.heartbeats.isAlive(id)) ?? null;
}

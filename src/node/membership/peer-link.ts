/**
 * Opens the node's peer transport and connects it to peer validation and the RaftStore. The
 * transport opens first; messages that arrive before the RaftStore exists are dropped, like network
 * loss.
 */

import { PeerRejections, PeerValidator } from '../../cluster/membership/peer-validator.js';
import type { Messenger } from '../../cluster/peers/messenger.js';
import { RkvError } from '../../common/errors.js';
import { createPrng } from '../../common/prng.js';
import type { EpochMs } from '../../common/time.js';
import type { PeerMessage, Transport, TransportHandler } from '../../rpc/transport/transport.js';
import { META_GROUP, type NodeId, nodeId } from '../../shard/ids.js';
import { failAsRemoved, maxClusterVersion, type NodeContext } from '../context.js';
import { transportLimits } from '../limits.js';
import type { LocalState } from '../startup/local-state.js';
import { fenceNode } from './fence.js';

export interface PeerLink {
  readonly transport: Transport;
  /** Peers connected in both directions, with the local wall-clock time of connection. */
  readonly connected: ReadonlyMap<NodeId, EpochMs>;
  /** The highest cluster version that each peer offered when it last connected. */
  readonly maxVersions: ReadonlyMap<NodeId, number>;
  /** Called whenever a peer connects. */
  onPeerConnected?: () => void;
  onPeerDisconnected?: (peer: NodeId) => void;
  /** Serves peer RPCs. Like join requests, they are ignored until their handler is set. */
  messenger?: Messenger;
  onJoin?: (request: unknown, isUnauthenticated?: boolean) => Promise<unknown>;
}

/** A restarted node holds Raft messages for half an election timeout, in this many steps. */
const HOLD_STEPS = 5;

const isPreVote = ({ message: { kind } }: PeerMessage): boolean =>
  kind === 'pre-vote' || kind === 'pre-vote-reply';

export async function openPeerLink(
  context: NodeContext,
  { meta, storage }: LocalState,
): Promise<PeerLink> {
  const { nodeOptions, self, dataDir, clock, logger, environment } = context;
  const { options } = nodeOptions;
  const { clusterId, diskId, bootCount, boots, bootEnds } = dataDir.identity;
  const maxVersions = new Map<NodeId, number>();
  const bootIds = new Map<NodeId, string>();
  const link: Omit<PeerLink, 'transport'> & { connected: Map<NodeId, EpochMs> } = {
    connected: new Map(),
    maxVersions,
  };
  const applied = () => context.raftStore?.replicas.get(META_GROUP)?.applied ?? null;
  const validator = new PeerValidator({ self, meta, dataDir, applied, log: storage.log });
  const rejections = new PeerRejections();
  // After a restart, Raft messages wait briefly for the remaining handshakes. Otherwise a restored disk
  // could vote for the first peer to connect, or acknowledge its entries, just before another peer
  // rejects it. Raft's flow control bounds what leaders send to a follower that does not reply.
  let heldBack: Parameters<TransportHandler['onMessages']>[] | null = dataDir.fresh ? null : [];
  let isRejected = false;
  const releaseMessages = (): void => {
    if (isRejected) return;
    for (const received of heldBack ?? []) context.raftStore?.onMessages(...received);
    heldBack = null;
  };
  // After a stall, timers run before a refusal that has arrived is read. A stall uses up only one step.
  const releaseAfter = (steps: number): void => {
    if (steps === 0 || heldBack === null) releaseMessages();
    else clock.after(options.electionMs / 2 / HOLD_STEPS, () => releaseAfter(steps - 1));
  };
  // The metadata's version cannot rise until every bootstrap node has registered, and one may be down.
  // A node that has joined therefore learns the version in use from its peers' handshakes.
  const adoptBootstrapVersion = (version: number): void => {
    if (version <= meta.bootstrapVersion) return;
    meta.bootstrapVersion = version;
    const clusterVersion = Math.max(version, dataDir.identity.clusterVersion);
    // If this write fails, the next start adopts the version again.
    dataDir.update({ bootstrapVersion: version, clusterVersion }).catch(() => undefined);
  };
  // A node that has not registered may have yet to bootstrap. It must choose the version that this node
  // chose, even if both were upgraded in between, or it would refuse older nodes that have joined since.
  const maxOfferedVersion = (): number =>
    dataDir.identity.bootstrapped && meta.metadata.nodes.some((node) => node.diskId === null)
      ? Math.max(meta.clusterVersion, dataDir.identity.clusterVersion)
      : maxClusterVersion(context);
  const handler: TransportHandler = {
    onMessages(from, messages) {
      // A pre-vote binds neither side, and a stale copy sends them before it is exposed.
      if (!messages.every(isPreVote)) validator.recordBoot(from);
      if (heldBack !== null) heldBack.push([from, messages]);
      else context.raftStore?.onMessages(from, messages);
    },
    // Replaying the log can sync frames, and reporting them would make peers record this boot.
    syncedFrame: () => (heldBack === null ? storage.log.syncedFrame : 0),
    onSyncedFrame: (from, frame) => validator.onSyncedFrame(from, frame, clock.monotonic()),
    onHeartbeat(from, beat) {
      validator.onHeartbeat(from, clock.monotonic());
      context.raftStore?.heartbeats.onHeartbeat(from, beat);
    },
    onPeerUp(peer, process) {
      validator.onPeerUp(peer, process, clock.monotonic());
      rejections.onPeerUp(peer);
      link.connected.set(peer, clock.wall() as EpochMs);
      maxVersions.set(peer, process.versions.max);
      if (dataDir.identity.bootstrapped) adoptBootstrapVersion(process.versions.min);
      link.onPeerConnected?.();
      context.raftStore?.heartbeats.onPeerUp(peer);
      if (bootIds.get(peer) !== process.bootId)
        context.raftStore?.heartbeats.outages.onPeerStarted();
      bootIds.set(peer, process.bootId);
      const members = meta.metadata.nodes.map(({ id }) => nodeId(id));
      if (members.every((id) => id === self || link.connected.has(id))) releaseMessages();
      else if (heldBack !== null) releaseAfter(HOLD_STEPS);
    },
    onPeerDown(peer) {
      validator.onPeerDown(peer);
      link.connected.delete(peer);
      link.onPeerDisconnected?.(peer);
      context.raftStore?.heartbeats.onPeerDown(peer);
    },
    onDropped: (peer, group) => context.raftStore?.heartbeats.onDropped(peer, group),
    onCall: (_from, method, body, respond) => link.messenger?.serve(method, body, respond),
    onSnapshot(from, header) {
      if (context.raftStore === null || heldBack !== null) throw new Error('the node is starting');
      return context.raftStore.snapshots.receive(from, header);
    },
    onRefused(peer, reason, mutual) {
      // One peer is enough: its metadata reflects a committed removal.
      if (reason === 'removed-node') void failAsRemoved(context);
      const { bootstrapped } = dataDir.identity;
      const local = { nodeCount: meta.metadata.nodes.length, bootstrapped };
      const explanation = rejections.onRejected(peer, reason, mutual, local);
      if (explanation === null) return;
      isRejected = true;
      if (reason !== 'old-boot') failAsRejected(context, explanation);
      else void fenceNode(context, { reason: `node ${peer} has seen a later state of its disk` });
    },
  };
  const { tls, peerAuth } = environment;
  const transport = await environment.openTransport({
    self,
    listen: options.listenPeer,
    // Behind fault proxies, advertise nothing so that peers cannot bypass them.
    advertise: nodeOptions.dialPeers === undefined ? options.advertisePeer : '',
    identity: {
      clusterId,
      diskId,
      bootId: dataDir.bootId,
      bootCount,
      earlierBoots: boots.slice(1),
      earlierBootEnds: boots.slice(1).map((boot) => bootEnds?.[boot] ?? 0),
      get versions() {
        // A peer that has joined adopts the minimum as its own `bootstrapVersion`.
        return { min: meta.bootstrapVersion, max: maxOfferedVersion() };
      },
      get metadataAt() {
        return validator.metadataAt;
      },
    },
    ...(tls && { tls: tls.certificates, terminateTls: tls.peers.terminator('grpc') }),
    ...(peerAuth && { tls: peerAuth.dialer(), terminateTls: peerAuth.terminator }),
    checkPeer: validator.check,
    handler,
    onPreJoin: (...args) => link.onJoin?.(...args) ?? null,
    limits: context.liveOptions.derive(transportLimits),
    clock,
    random: createPrng(environment.random(0xffff_ffff)),
    logger,
  });
  return Object.assign(link, { transport });
}

function failAsRejected({ self, failure }: NodeContext, explanation: string): void {
  failure.report(
    new RkvError('WRONG_IDENTITY', `the other nodes rejected node ${self}: ${explanation}`, {
      hint: `start it with its original data directory; if that is lost: rkv node replace ${self}`,
    }),
  );
}

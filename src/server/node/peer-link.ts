/**
 * Opens the node's peer transport and connects it to peer validation and the RaftStore. The
 * transport opens first; messages that arrive before the RaftStore exists are dropped, like network
 * loss.
 */

import type { MetadataState } from '../../cluster/metadata/metadata-state.js';
import { RkvError } from '../../common/errors.js';
import { type EpochMs, META_GROUP, type NodeId } from '../../common/ids.js';
import { createPrng } from '../../common/prng.js';
import type { GrpcTransport } from '../../rpc/transport/grpc-transport.js';
import type { TransportHandler } from '../../rpc/transport/transport.js';
import type { Assembly } from './assembly.js';
import { transportLimits } from './limits.js';
import { PeerRefusals } from './peer-refusals.js';
import { PeerRules } from './peer-rules.js';
import { leaveForGood } from './removed.js';
import { SPOKEN } from './versions.js';

type Serve = (method: number, body: Uint8Array, answer: (body: Uint8Array) => void) => void;
type Admit = (question: unknown) => Promise<unknown>;

/** Handlers that are installed after the transport has opened. */
interface Late {
  serve: Serve | null;
  admit: Admit | null;
  met: (() => void) | null;
}

export interface PeerLink {
  readonly transport: GrpcTransport;
  /** Peers connected in both directions, with the local wall-clock time of connection. */
  readonly connected: ReadonlyMap<NodeId, EpochMs>;
  /** Sets the listener that is called whenever a peer connects. */
  onMet(tell: () => void): void;
  /** Starts handling peer RPCs and join requests. */
  serve(calls: Serve, strangers: Admit): void;
}

export async function openPeerLink(assembly: Assembly, meta: MetadataState): Promise<PeerLink> {
  const { nodeOptions, self, dataDir, clock, logger, environment } = assembly;
  const { options } = nodeOptions;
  const { clusterId, diskId, bootCount, boots } = dataDir.identity;
  const late: Late = { serve: null, admit: null, met: null };
  const connected = new Map<NodeId, EpochMs>();
  const applied = () => assembly.host?.replicas.get(META_GROUP)?.applied ?? null;
  const rules = new PeerRules({ self, meta, dataDir, applied });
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
      versions: SPOKEN,
      get metadataAt() {
        return rules.metadataAt;
      },
    },
    checkPeer: rules.check,
    handler: handlerOf(assembly, { meta, late, connected, rules }),
    onPreJoin: (question) => late.admit?.(question) ?? null,
    limits: transportLimits(options),
    clock,
    random: createPrng(environment.random(0xffff_ffff)),
    logger,
  });
  return {
    transport,
    connected,
    onMet(tell) {
      late.met = tell;
    },
    serve(calls, strangers) {
      late.serve = calls;
      late.admit = strangers;
    },
  };
}

interface HandlerParts {
  readonly meta: MetadataState;
  readonly late: Readonly<Late>;
  readonly connected: Map<NodeId, EpochMs>;
  readonly rules: PeerRules;
}

function handlerOf(
  assembly: Assembly,
  { meta, late, connected, rules }: HandlerParts,
): TransportHandler {
  const refusals = new PeerRefusals({
    nodes: () => meta.metadata.nodes.length,
    bootstrapped: () => assembly.dataDir.identity.bootstrapped,
  });
  return {
    onMessages: (from, messages) => assembly.host?.onMessages(from, messages),
    onHeartbeat: (from, beat) => assembly.host?.onHeartbeat(from, beat),
    onPeerUp(peer, process) {
      rules.onPeerUp(peer, process);
      refusals.onPeerUp(peer);
      connected.set(peer, assembly.clock.wall() as EpochMs);
      late.met?.();
      assembly.host?.onPeerUp(peer);
    },
    onPeerDown(peer) {
      connected.delete(peer);
      assembly.host?.onPeerDown(peer);
    },
    onDropped: (peer, group) => assembly.host?.onDropped(peer, group),
    onCall: (_from, method, body, answer) => late.serve?.(method, body, answer),
    onSnapshot(from, header) {
      if (assembly.host === null) throw new Error('the node is starting');
      return assembly.host.onSnapshot(from, header);
    },
    onRefused(peer, reason, mutual) {
      // One peer is enough: its metadata reflects a committed removal.
      if (reason === 'removed-node') void leaveForGood(assembly);
      const why = refusals.judge(peer, reason, mutual);
      if (why !== null) void leaveRefused(assembly, reason, why);
    },
  };
}

async function leaveRefused(
  { self, dataDir, failure }: Assembly,
  reason: string,
  why: string,
): Promise<void> {
  if (reason === 'old-boot') await dataDir.markInVain().catch(() => undefined);
  failure.report(
    new RkvError('WRONG_IDENTITY', `the other nodes rejected node ${self}: ${why}`, {
      hint: `start it with its original data directory; if that is lost: rkv node replace ${self}`,
    }),
  );
}

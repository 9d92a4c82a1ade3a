/**
 * Decides which peers to accept: members with their registered disk, whose boot history includes
 * the last boot and WAL frame seen. The handshake has already checked the IDs and versions.
 *
 * A node that was down during a join does not know the new member. If that member now leads the
 * metadata group, no other node can deliver the update. A peer with newer metadata is therefore
 * trusted about its own membership. An empty or copied directory cannot have newer metadata that
 * lists its disk. In a cluster with users, only an authenticated peer gets that trust.
 *
 * A boot is recorded only once it takes part in the cluster. This node may have accepted a stale copy
 * that another peer is about to expose, and a record of its boot would fence the current directory.
 */

import type { PeerHello, PeerProcess, RefusalReason } from '../../rpc/transport/transport.js';
import type { LogIndex, NodeId } from '../../shard/ids.js';
import { findNode } from '../metadata/cluster-metadata.js';
import type { MetadataState } from '../metadata/metadata-state.js';
import type { DataDir } from './data-dir.js';
import type { PeerBoot } from './identity-file.js';

export interface PeerValidatorDeps {
  readonly self: NodeId;
  readonly meta: MetadataState;
  readonly dataDir: DataDir;
  /** Applied index of the local metadata replica, or null if there is none. */
  readonly applied: () => LogIndex | null;
  /** This node's WAL, whose position is saved with the peers' at no extra cost. */
  readonly log?: { readonly syncedFrame: number };
}

/** The average time between writes of peers.json under load, for all peers together. */
const SAVE_INTERVAL_MS = 1_000;
/** By then, every reachable node has had time to refuse the boot. */
const RECORD_IDLE_BOOT_AFTER_MS = 10_000;

/** The identity file knows of the users while the metadata is still being replayed. */
export const hasUsers = (meta: MetadataState, dataDir: DataDir): boolean =>
  meta.metadata.users !== undefined || dataDir.identity.hasUsers === true;

export class PeerValidator {
  /** The boot of each connected peer, so that a reported frame is never attributed to another. */
  readonly #connected = new Map<NodeId, PeerBoot & { frame: number }>();
  /** When each peer connected, until its boot is recorded. */
  readonly #unrecordedSince = new Map<NodeId, number>();
  /** The last boot of each peer that was accepted without authentication. */
  readonly #plaintextBoots = new Map<NodeId, string>();
  readonly #nextSaveAt = new Map<NodeId, number>();
  readonly #deps: PeerValidatorDeps;

  constructor(deps: PeerValidatorDeps) {
    this.#deps = deps;
  }

  /** The metadata index sent in the handshake, or 0 if the metadata does not list this disk. */
  get metadataAt(): number {
    const { self, meta, dataDir, applied } = this.#deps;
    const record = findNode(meta.metadata, self);
    const isMember = record?.diskId === dataDir.identity.diskId && record.lifecycle !== 'lost';
    return isMember ? (applied() ?? 0) : 0;
  }

  readonly check = (hello: PeerHello): RefusalReason | null => {
    const reason = this.#findRefusal(hello);
    if (reason === null && hello.isUnauthenticated)
      this.#plaintextBoots.set(hello.node, hello.bootId);
    return reason;
  };

  #findRefusal(hello: PeerHello): RefusalReason | null {
    const { meta, dataDir, applied } = this.#deps;
    // Node IDs are never reused, so a removal holds even if the local metadata is stale.
    if (meta.metadata.removedNodes.includes(hello.node)) return 'removed-node';
    const isTrusted = !hello.isUnauthenticated || !hasUsers(meta, dataDir);
    const hasNewerMetadata = isTrusted && hello.metadataAt > (applied() ?? Infinity);
    const rejection = hasNewerMetadata ? null : this.#checkAgainstMetadata(hello);
    if (rejection !== null) return rejection;
    const recorded = dataDir.peerBoot(hello.node);
    const connected = this.#connected.get(hello.node) ?? null;
    // Accepting a forged boot would disconnect the member, and then make it look like an old copy.
    // A real successor connects once the connection of its predecessor has closed or timed out.
    const isSamePlaintextBoot =
      hello.bootId === connected?.bootId && hello.bootId === this.#plaintextBoots.get(hello.node);
    if (!isTrusted && connected !== null && !isSamePlaintextBoot) return 'already-connected';
    if (!this.#unrecordedSince.has(hello.node))
      return isStaleCopy(hello, connected ?? recorded) ? 'old-boot' : null;
    if (isStaleCopy(hello, recorded)) return 'old-boot';
    // Either process may be the copy, so this refusal must not fence the node.
    return isStaleCopy(hello, connected) ? 'already-connected' : null;
  }

  /**
   * Tracks a boot only after reaching the peer at its known address. An inbound handshake could
   * come from a copy, and recording that boot would make the real node look stale.
   */
  onPeerUp(peer: NodeId, { bootId, bootCount: count, diskId }: PeerProcess, nowMs: number): void {
    const { dataDir } = this.#deps;
    const last = dataDir.peerBoot(peer);
    const frame = last?.bootId === bootId ? (last.frame ?? 0) : 0;
    this.#connected.set(peer, { count, bootId, diskId, frame });
    this.#unrecordedSince.set(peer, nowMs);
    // A copy is never on its first boot. For a later boot of an unknown disk, pin only the disk ID:
    // boot 0 precedes every history, so `isStaleCopy` has nothing to compare it with.
    if (count === 1 || last?.bootId === bootId) this.recordBoot(peer);
    else if (last?.diskId !== diskId)
      dataDir.recordPeerBoot(peer, { count: 0, bootId: '', diskId }).catch(() => undefined);
  }

  /** From now on, refuses directories that lack the connected boot. Call before relying on its messages. */
  recordBoot(peer: NodeId): void {
    if (this.#unrecordedSince.delete(peer)) this.#save(peer);
  }

  /** An idle boot is evidence too: this node may have missed the writes of the boots before it. */
  onHeartbeat(peer: NodeId, nowMs: number): void {
    const connectedMs = nowMs - (this.#unrecordedSince.get(peer) ?? nowMs);
    if (connectedMs >= RECORD_IDLE_BOOT_AFTER_MS) this.recordBoot(peer);
  }

  /** A boot reports no frame until its first sync. */
  onSyncedFrame(peer: NodeId, frame: number, nowMs: number): void {
    const boot = this.#connected.get(peer);
    if (boot === undefined) return;
    boot.frame = Math.max(boot.frame, frame);
    this.recordBoot(peer);
    if (nowMs < (this.#nextSaveAt.get(peer) ?? 0)) return;
    if (boot.frame === this.#deps.dataDir.peerBoot(peer)?.frame) return;
    this.#nextSaveAt.set(peer, nowMs + SAVE_INTERVAL_MS * this.#connected.size);
    this.#save(peer);
  }

  onPeerDown(peer: NodeId): void {
    if (!this.#unrecordedSince.delete(peer)) this.#save(peer);
    this.#connected.delete(peer);
  }

  /** Not awaited: a crash before the write completes only forgets evidence. */
  #save(peer: NodeId): void {
    const boot = this.#connected.get(peer);
    const { dataDir, log } = this.#deps;
    if (boot) dataDir.recordPeerBoot(peer, { ...boot }, log?.syncedFrame).catch(() => undefined);
  }

  #checkAgainstMetadata({ node, diskId }: PeerHello): RefusalReason | null {
    const known = findNode(this.#deps.meta.metadata, node);
    if (known === undefined) return 'unknown-node';
    if (known.lifecycle === 'lost') {
      // A new disk may have just been admitted, so give it the retryable reason.
      return known.diskId === diskId ? 'wrong-disk' : 'unknown-node';
    }
    const disk = known.diskId ?? this.#diskIdAtBootstrap(node) ?? diskId;
    return disk === diskId ? null : 'wrong-disk';
  }

  /**
   * Until a peer registers, its disk is the one seen at bootstrap. Before bootstrap nothing has
   * been promised, so a peer may restart with an empty directory.
   */
  #diskIdAtBootstrap(node: NodeId): string | null {
    const { dataDir } = this.#deps;
    return dataDir.identity.bootstrapped ? (dataDir.peerBoot(node)?.diskId ?? null) : null;
  }
}

/**
 * Whether the peer runs from a copy made before its last known boot, in which case its history
 * lacks that boot. The count alone proves nothing, since every start of the copy increments it.
 * Boots are persisted before peers see them, so a crash never causes a false positive. Beyond the
 * length of the history, only the counts are compared.
 *
 * A copy made during that boot has the boot, but its WAL ended before a frame that was synced.
 */
export function isStaleCopy(
  hello: Pick<PeerHello, 'diskId' | 'bootId' | 'bootCount' | 'earlierBoots' | 'earlierBootEnds'>,
  last: PeerBoot | null,
): boolean {
  if (last === null || last.diskId !== hello.diskId || last.bootId === hello.bootId) return false;
  const bootsSince = hello.bootCount - last.count;
  if (hasLostFrames(hello.earlierBootEnds[bootsSince - 1] ?? 0, last)) return true;
  return bootsSince <= 0 || (hello.earlierBoots[bootsSince - 1] ?? last.bootId) !== last.bootId;
}

/** Whether a boot's WAL ends before a frame that a peer saw synced. An end of 0 means unknown. */
export const hasLostFrames = (endFrame: number, seen: PeerBoot): boolean =>
  endFrame > 0 && endFrame < (seen.frame ?? 0);

/** Rejection reasons that a retry cannot fix, with their explanations. */
const PERMANENT_REASONS: Readonly<Record<string, string>> = {
  'wrong-disk': 'it is registered with a different disk, so its data was lost or replaced',
  'old-boot': 'this data directory is an old copy',
};

/** What this node knows when it is rejected. */
interface LocalView {
  /** The cluster size according to this node's metadata. */
  readonly nodeCount: number;
  /** Whether this node has finished bootstrapping or joining. */
  readonly bootstrapped: boolean;
}

/**
 * Decides whether handshake rejections mean that this node must shut down. In general that takes a
 * majority, so that one faulty peer cannot stop a healthy node.
 */
export class PeerRejections {
  readonly #rejectedBy = new Set<NodeId>();

  onPeerUp(peer: NodeId): void {
    this.#rejectedBy.delete(peer);
  }

  /**
   * Records a rejection. Returns why this node must shut down, or null if it can keep running.
   *
   * A single peer is enough before bootstrap, which needs every node's consent: the others may have
   * lost what that peer remembers. It is also enough if the peer has seen a boot that this
   * directory lacks, because the other nodes may have been down then and would accept the stale
   * copy.
   *
   * @param mutual - This node considers the peer stale too. One of the two has a diverged history
   *   (a copy that was started elsewhere), and the majority decides which.
   */
  onRejected(peer: NodeId, reason: string, mutual: boolean, local: LocalView): string | null {
    const explanation = PERMANENT_REASONS[reason];
    if (explanation === undefined) return null;
    this.#rejectedBy.add(peer);
    const isProvenStale = reason === 'old-boot' && !mutual;
    if (isProvenStale || !local.bootstrapped) return explanation;
    return this.#rejectedBy.size * 2 > local.nodeCount ? explanation : null;
  }
}

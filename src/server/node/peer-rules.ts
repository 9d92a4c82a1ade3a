/**
 * Which peers this node talks to (DESIGN section 6, "Identity"): members with the disk they are
 * known by, in a boot that follows the one seen last. The cluster id, the node number and the
 * protocol versions were checked by the handshake.
 *
 * Who was away while another was let in has a catalogue that does not tell of it. If the other
 * leads the meta group by now, nobody else can: so it is believed what it says of itself, when its
 * catalogue is the later one. An empty or copied directory has none that names its disk and is.
 */

import { findNode } from '../../cluster/metadata/cluster-metadata.js';
import type { MetadataState } from '../../cluster/metadata/metadata-state.js';
import type { LogIndex, NodeId } from '../../common/ids.js';
import type { PeerProcess } from '../../rpc/transport/transport.js';
import type { PeerHello, RefusalReason } from '../../rpc/transport/types.js';
import type { DataDir } from './identity.js';
import type { PeerBoot } from './identity-file.js';

export interface PeerRulesParts {
  readonly self: NodeId;
  readonly meta: MetadataState;
  readonly dataDir: DataDir;
  /** What this node's replica of the meta group has applied; null: it has none, or not yet. */
  readonly applied: () => LogIndex | null;
}

export class PeerRules {
  readonly #parts: PeerRulesParts;

  constructor(parts: PeerRulesParts) {
    this.#parts = parts;
  }

  /** What this node says of its own standing (`Identity`). */
  get metadataAt(): number {
    const { self, meta, dataDir, applied } = this.#parts;
    const own = findNode(meta.metadata, self);
    const isMember = own?.diskId === dataDir.identity.diskId && own.lifecycle !== 'lost';
    return isMember ? (applied() ?? 0) : 0;
  }

  readonly check = (hello: PeerHello): RefusalReason | null => {
    const { meta, dataDir, applied } = this.#parts;
    // Numbers are never given out again: that one stays true.
    if (meta.metadata.removedNodes.includes(hello.node)) return 'removed-node';
    const isNews = hello.metadataAt > (applied() ?? Number.POSITIVE_INFINITY);
    const refusal = isNews ? null : this.#refusalByMetadata(hello);
    if (refusal !== null) return refusal;
    return isOldCopy(hello, dataDir.peerBoot(hello.node)) ? 'old-boot' : null;
  };

  /**
   * The peer was reached where it is known to be, and has said this there. A hello alone may come
   * from anybody: who remembered it would take the right one for an old copy from then on.
   */
  onPeerUp(peer: NodeId, { bootId, bootCount: count, diskId }: PeerProcess): void {
    // Not waited for: until it is durable a crash here merely forgets this boot.
    this.#parts.dataDir.recordPeerBoot(peer, { count, bootId, diskId }).catch(() => undefined);
  }

  #refusalByMetadata({ node, diskId }: PeerHello): RefusalReason | null {
    const known = findNode(this.#parts.meta.metadata, node);
    if (known === undefined) return 'unknown-node';
    if (known.lifecycle === 'lost') {
      // The disk it comes with is a member in a moment, if it is one that was let in.
      return known.diskId === diskId ? 'wrong-disk' : 'unknown-node';
    }
    const disk = known.diskId ?? this.#diskAtBirth(node) ?? diskId;
    return disk === diskId ? null : 'wrong-disk';
  }

  /**
   * Before the first registration the disk met at this node's own birth is the one that counts.
   * Until then nobody has promised anything, and a founder may begin again with an empty directory.
   */
  #diskAtBirth(node: NodeId): string | null {
    const { dataDir } = this.#parts;
    return dataDir.identity.bootstrapped ? (dataDir.peerBoot(node)?.diskId ?? null) : null;
  }
}

/**
 * Whether a directory was copied before the boot of its disk that was seen last: then it does not
 * name that one among its own. Its count proves nothing, since every start of the copy raises it,
 * also one that met nobody. A boot is durable in its directory before any peer hears of it, so a
 * crash never makes a right one look like a copy. Further back than a hello tells, counts decide.
 */
function isOldCopy(hello: PeerHello, last: PeerBoot | null): boolean {
  if (last === null || last.diskId !== hello.diskId || last.bootId === hello.bootId) return false;
  const since = hello.bootCount - last.count;
  return since <= 0 || (hello.earlierBoots[since - 1] ?? last.bootId) !== last.bootId;
}

/**
 * Decides whether handshake rejections mean that this node must shut down. In general that takes a
 * majority, so that one faulty peer cannot stop a healthy node.
 */
import type { NodeId } from '../../common/ids.js';

/** Rejection reasons that a retry cannot fix, with their explanations. */
const FINAL: Readonly<Record<string, string>> = {
  'wrong-disk': 'it is registered with a different disk, so its data was lost or replaced',
  'old-boot': 'this data directory is an old copy',
};

export interface PeerRefusalsParts {
  /** The cluster size according to this node's metadata. */
  readonly nodes: () => number;
  /** Whether this node has finished bootstrapping or joining. */
  readonly bootstrapped: () => boolean;
}

export class PeerRefusals {
  readonly #parts: PeerRefusalsParts;
  readonly #refusers = new Set<NodeId>();

  constructor(parts: PeerRefusalsParts) {
    this.#parts = parts;
  }

  onPeerUp(peer: NodeId): void {
    this.#refusers.delete(peer);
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
  judge(peer: NodeId, reason: string, mutual: boolean): string | null {
    const why = FINAL[reason];
    if (why === undefined) return null;
    this.#refusers.add(peer);
    const isKnown = reason === 'old-boot' && !mutual;
    if (isKnown || !this.#parts.bootstrapped()) return why;
    return this.#refusers.size * 2 > this.#parts.nodes() ? why : null;
  }
}

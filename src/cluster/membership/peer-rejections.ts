/**
 * Decides whether handshake rejections mean that this node must shut down. In general that takes a
 * majority, so that one faulty peer cannot stop a healthy node.
 */
import type { NodeId } from '../../common/ids.js';

/** Rejection reasons that a retry cannot fix, with their explanations. */
const PERMANENT_REASONS: Readonly<Record<string, string>> = {
  'wrong-disk': 'it is registered with a different disk, so its data was lost or replaced',
  'old-boot': 'this data directory is an old copy',
};

export interface PeerRejectionsDeps {
  /** The cluster size according to this node's metadata. */
  readonly nodeCount: () => number;
  /** Whether this node has finished bootstrapping or joining. */
  readonly bootstrapped: () => boolean;
}

export class PeerRejections {
  readonly #deps: PeerRejectionsDeps;
  readonly #rejectedBy = new Set<NodeId>();

  constructor(deps: PeerRejectionsDeps) {
    this.#deps = deps;
  }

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
  onRejected(peer: NodeId, reason: string, mutual: boolean): string | null {
    const explanation = PERMANENT_REASONS[reason];
    if (explanation === undefined) return null;
    this.#rejectedBy.add(peer);
    const isProvenStale = reason === 'old-boot' && !mutual;
    if (isProvenStale || !this.#deps.bootstrapped()) return explanation;
    return this.#rejectedBy.size * 2 > this.#deps.nodeCount() ? explanation : null;
  }
}

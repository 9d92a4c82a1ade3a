/**
 * Whether peers that refuse this node mean that it can never be of their cluster again. One wrong
 * peer must not end a right node, so in general a majority has to say so.
 */
import type { NodeId } from '../../common/ids.js';

/** What peers say to a node that can never be of their cluster again. */
const FINAL: Readonly<Record<string, string>> = {
  'wrong-disk': 'they know this node with another disk: its data were lost or replaced',
  'old-boot': 'this data directory is an old copy',
};

export interface PeerRefusalsParts {
  /** Of the cluster, as far as this node knows. */
  readonly nodes: () => number;
  /** The cluster was founded, or joined. */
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
   * Why this node has to end; null: not yet. `mutual`: it finds the same of the peer.
   *
   * A single peer suffices before the birth, as a founder is not born without the word of each, and
   * the others may have lost what this one knows. It suffices also where it has met a boot that
   * this directory lacks: the third node may have been down at that time, and would take the copy
   * for the original. Only where each of the two lacks a boot that the other has met, one of them
   * has a past of its own, as a copy that was once started elsewhere: then the majority knows.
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

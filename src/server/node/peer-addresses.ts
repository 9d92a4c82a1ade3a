/**
 * Chooses the address at which to dial each peer. If all nodes change address at once, there is no
 * quorum to update the metadata, so an unreachable peer is dialed alternately at its registered
 * address and its `--bootstrap` address.
 */

import type { NodeRecord } from '../../cluster/metadata/cluster-metadata.js';
import type { Clock } from '../../common/clock.js';
import type { NodeId } from '../../common/ids.js';

/** Long enough for a dial and a handshake. */
const TURN_MS = 3_000;

export interface PeerAddressesParts {
  readonly clock: Pick<Clock, 'monotonic'>;
  /** The `--bootstrap` list, if given. */
  readonly bootstrap: ReadonlyMap<NodeId, string> | null;
  readonly connected: (node: NodeId) => boolean;
}

export class PeerAddresses {
  readonly #parts: PeerAddressesParts;
  readonly #startedAt: number;
  #told = 0;

  constructor(parts: PeerAddressesParts) {
    this.#parts = parts;
    this.#startedAt = parts.clock.monotonic();
  }

  /** Returns null if the node has not registered an address. */
  of(node: NodeId, { addresses: { peer } }: Pick<NodeRecord, 'addresses'>): string | null {
    const listed = this.#parts.bootstrap?.get(node);
    if (peer === null || listed === undefined || this.#parts.connected(node)) return peer;
    return this.#turn % 2 === 0 ? peer : listed;
  }

  /** Whether any peer's dial address has rotated since the last call. */
  hasTurned(nodes: readonly Pick<NodeRecord, 'id' | 'addresses'>[]): boolean {
    const turn = this.#turn;
    if (turn === this.#told) return false;
    this.#told = turn;
    const { bootstrap, connected } = this.#parts;
    return nodes.some(({ id, addresses }) => {
      const listed = bootstrap?.get(id as NodeId);
      return listed !== undefined && listed !== addresses.peer && !connected(id as NodeId);
    });
  }

  get #turn(): number {
    return Math.floor((this.#parts.clock.monotonic() - this.#startedAt) / TURN_MS);
  }
}

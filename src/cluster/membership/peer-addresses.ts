/**
 * Chooses the address at which to dial each peer. If all nodes change address at once, there is no
 * quorum to update the metadata, so an unreachable peer is dialed alternately at its registered
 * address and its `--bootstrap` address.
 */

import type { Clock } from '../../common/clock.js';
import type { NodeId } from '../../common/ids.js';
import type { NodeRecord } from '../metadata/cluster-metadata.js';

/** Long enough for a dial and a handshake. */
const ROTATION_INTERVAL_MS = 3_000;

export interface PeerAddressesDeps {
  readonly clock: Pick<Clock, 'monotonic'>;
  /** The `--bootstrap` list, if given. */
  readonly bootstrap: ReadonlyMap<NodeId, string> | null;
  readonly connected: (node: NodeId) => boolean;
}

export class PeerAddresses {
  readonly #deps: PeerAddressesDeps;
  readonly #startedAt: number;
  #lastRotation = 0;

  constructor(deps: PeerAddressesDeps) {
    this.#deps = deps;
    this.#startedAt = deps.clock.monotonic();
  }

  /** Returns null if the node has not registered an address. */
  dialAddress(node: NodeId, { addresses: { peer } }: Pick<NodeRecord, 'addresses'>): string | null {
    const listed = this.#deps.bootstrap?.get(node);
    if (peer === null || listed === undefined || this.#deps.connected(node)) return peer;
    return this.#rotation % 2 === 0 ? peer : listed;
  }

  /** Whether any peer's dial address has rotated since the last call. */
  needsRedial(nodes: readonly Pick<NodeRecord, 'id' | 'addresses'>[]): boolean {
    const rotation = this.#rotation;
    if (rotation === this.#lastRotation) return false;
    this.#lastRotation = rotation;
    const { bootstrap, connected } = this.#deps;
    return nodes.some(({ id, addresses }) => {
      const listed = bootstrap?.get(id as NodeId);
      return listed !== undefined && listed !== addresses.peer && !connected(id as NodeId);
    });
  }

  get #rotation(): number {
    return Math.floor((this.#deps.clock.monotonic() - this.#startedAt) / ROTATION_INTERVAL_MS);
  }
}

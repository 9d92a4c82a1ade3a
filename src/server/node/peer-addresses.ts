/**
 * Where peers are dialled. The catalogue knows where each node was last; when all of them have
 * moved (another network, new addresses), nobody is left to tell it. So who is not reached there is
 * looked for at the address of the `--bootstrap` list too, in turns.
 */

import type { NodeRecord } from '../../cluster/metadata/cluster-metadata.js';
import type { Clock } from '../../common/clock.js';
import type { NodeId } from '../../common/ids.js';

/** Time for a dial and its hello; then the other address has its turn. */
const TURN_MS = 3_000;

export interface PeerAddressesParts {
  readonly clock: Pick<Clock, 'monotonic'>;
  /** Null: none was given. */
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

  /** Null: it has none yet. */
  of(node: NodeId, { addresses: { peer } }: Pick<NodeRecord, 'addresses'>): string | null {
    const listed = this.#parts.bootstrap?.get(node);
    if (peer === null || listed === undefined || this.#parts.connected(node)) return peer;
    return this.#turn % 2 === 0 ? peer : listed;
  }

  /** Whether somebody is looked for elsewhere since this was asked last. */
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

/** Routes requests around a partial network partition. */

import type { MonoMs } from '../../common/time.js';
import type { GroupId, NodeId } from '../../shard/ids.js';
import type { Routing, ShardRoute } from './routing-table.js';

/** Delay before the first probe. Most elections after a leader crash finish within it. */
const ELECTION_GRACE_MS = 300;
/** Delay between a response and the next probe for the same shard. */
const PROBE_INTERVAL_MS = 100;
/** The next probe is sent after this long without a response. */
const PROBE_TIMEOUT_MS = 500;

interface RelaySearch {
  /** The node that last relayed successfully, or null while searching. */
  via: NodeId | null;
  nextProbeAt: MonoMs;
  probeCount: number;
}

/**
 * Finds a relay to a leader that this node cannot reach. In a partial partition the leader stays in
 * office, and another replica's node can still reach it. One request at a time probes the
 * candidates. The others wait as they would for an election, and use the relay once a probe
 * succeeds.
 */
export class Relays {
  readonly #routing: Routing;
  readonly #searches = new Map<GroupId, RelaySearch>();

  constructor(routing: Routing) {
    this.#routing = routing;
  }

  /** Ends the search because the leader is known again. */
  onLeader(group: GroupId): void {
    if (this.#searches.size > 0) this.#searches.delete(group);
  }

  /** Returns the node to relay a request through, or null if the request should wait. */
  next({ group, nodes }: ShardRoute): NodeId | null {
    const { node: self, clock, alive } = this.#routing;
    const now = clock.monotonic();
    const search = this.#searches.get(group);
    if (search === undefined) {
      const nextProbeAt = (now + ELECTION_GRACE_MS) as MonoMs;
      this.#searches.set(group, { via: null, nextProbeAt, probeCount: 0 });
      return null;
    }
    if (search.via !== null) return search.via;
    if (now < search.nextProbeAt) return null;
    const others = nodes.filter((node) => node !== self && alive(node));
    const node = others[search.probeCount % Math.max(1, others.length)];
    if (node === undefined) return null;
    search.probeCount += 1;
    search.nextProbeAt = (now + PROBE_TIMEOUT_MS) as MonoMs;
    return node;
  }

  /** Records the outcome of relaying through `node`. */
  onResponse(group: GroupId, node: NodeId, reachedLeader: boolean): void {
    const search = this.#searches.get(group);
    if (search === undefined) return;
    search.nextProbeAt = (this.#routing.clock.monotonic() + PROBE_INTERVAL_MS) as MonoMs;
    if (reachedLeader) search.via = node;
    else if (search.via === node) search.via = null;
  }
}

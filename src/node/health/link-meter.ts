/**
 * Estimates the delay of this node's network link from its round trips to its peers, for the
 * detection of slow nodes (delay-monitor.ts).
 *
 * A long round trip alone proves nothing: the peer may be far away, or the fault may be at the peer's
 * end. Suppose that node 1 has measured these round trips, in milliseconds:
 *
 * | Peer   | Best ever | Last five               | Delay          |
 * |--------|-----------|-------------------------|----------------|
 * | Node 2 | 1         | 201, 230, 205, 650, 210 | 201 - 1 = 200  |
 * | Node 3 | 70        | 72, 75, 71, 90, 73      | 71 - 70 = 1    |
 *
 * 1. The best round trip ever is the distance to the peer, and is subtracted. Node 3 is far away, but
 *    it is not delayed.
 * 2. Of the last five round trips, the fastest counts, because the others may have queued behind
 *    node 1's own traffic.
 * 3. Node 1's delay is the lower median over its peers, here 1 ms. That is the delay with which it
 *    reaches a quorum. If the fault is at node 2's end, node 2 sees 200 ms to both of its peers, and is
 *    the only node to find itself slow.
 */

import type { NodeId } from '../../shard/ids.js';
import { SlidingWindow } from './sliding-window.js';
import { lowerMedian } from './slowness.js';

interface Link {
  readonly roundTripsMs: SlidingWindow<number>;
  /** The shortest round trip since this node started. */
  readonly bestRoundTripMs: number;
}

const delayOf = ({ roundTripsMs, bestRoundTripMs }: Link): number =>
  Math.min(...roundTripsMs.samples) - bestRoundTripMs;

export class LinkMeter {
  readonly #links = new Map<NodeId, Link>();
  #delayMs = 0;

  /** The estimate of the latest `update`, in milliseconds. */
  get delayMs(): number {
    return this.#delayMs;
  }

  /**
   * Records a finished round trip.
   *
   * @param isExcused - Whether this node's own traffic explains a delay. The round trip is then
   *   recorded as if it had none.
   */
  record(peer: NodeId, roundTripMs: number, isExcused: boolean): void {
    const known = this.#links.get(peer);
    const roundTripsMs = known?.roundTripsMs ?? new SlidingWindow<number>();
    const bestRoundTripMs = Math.min(roundTripMs, known?.bestRoundTripMs ?? Infinity);
    roundTripsMs.add(isExcused ? bestRoundTripMs : roundTripMs);
    this.#links.set(peer, { roundTripsMs, bestRoundTripMs });
  }

  /**
   * Computes `delayMs` anew. Call it once a second.
   *
   * @param peers - The live peers. Those without a round trip so far are ignored.
   * @param isExcused - Whether this node's own traffic explains a delay at present. Each link then
   *   gets a sample without delay. `record` cannot do that alone: on a saturated link, the calls time
   *   out and record nothing, so a delay from before the traffic began would stay in the window.
   */
  update(peers: readonly NodeId[], isExcused: boolean): void {
    const links = peers.flatMap((peer) => this.#links.get(peer) ?? []);
    if (isExcused) for (const link of links) link.roundTripsMs.add(link.bestRoundTripMs);
    const measuredMs = lowerMedian(links.map(delayOf));
    // If node 3 in the example is down, nodes 1 and 2 both see 200 ms, and neither can tell which end
    // is at fault. A single link may therefore lower the estimate, but never raise it.
    this.#delayMs = links.length > 1 ? measuredMs : Math.min(measuredMs, this.#delayMs);
  }
}

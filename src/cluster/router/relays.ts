/**
 * Finds a relay to a leader that this node cannot reach. In a partial partition the leader stays in
 * office, and another replica's node can still reach it. One request at a time probes the
 * candidates. The others wait as they would for an election, and use the relay once a probe
 * succeeds.
 */
import type { GroupId, MonoMs, NodeId } from '../../common/ids.js';
import type { RouterPorts, ShardPlace } from './ports.js';

/** Delay before the first probe. Most elections after a leader crash finish within it. */
const PATIENCE_MS = 300;
/** Delay between a response and the next probe for the same shard. */
const ASK_EVERY_MS = 100;
/** The next probe is sent after this long without a response. */
const ASK_PATIENCE_MS = 500;

interface Search {
  /** The node that last relayed successfully, or null while searching. */
  via: NodeId | null;
  askAt: MonoMs;
  turn: number;
}

export class Relays {
  readonly #ports: RouterPorts;
  readonly #searches = new Map<GroupId, Search>();

  constructor(ports: RouterPorts) {
    this.#ports = ports;
  }

  /** Ends the search because the leader is known again. */
  onLeader(group: GroupId): void {
    if (this.#searches.size > 0) this.#searches.delete(group);
  }

  /** Returns the node to relay a request through, or null if the request should wait. */
  next({ group, nodes }: ShardPlace): NodeId | null {
    const { node: self, monotonic, alive } = this.#ports;
    const now = monotonic();
    const search = this.#searches.get(group);
    if (search === undefined) {
      const askAt = (now + PATIENCE_MS) as MonoMs;
      this.#searches.set(group, { via: null, askAt, turn: 0 });
      return null;
    }
    if (search.via !== null) return search.via;
    if (now < search.askAt) return null;
    const others = nodes.filter((node) => node !== self && alive(node));
    const node = others[search.turn % Math.max(1, others.length)];
    if (node === undefined) return null;
    search.turn += 1;
    search.askAt = (now + ASK_PATIENCE_MS) as MonoMs;
    return node;
  }

  /** Records the outcome of relaying through `node`. */
  onAnswer(group: GroupId, node: NodeId, gotThrough: boolean): void {
    const search = this.#searches.get(group);
    if (search === undefined) return;
    search.askAt = (this.#ports.monotonic() + ASK_EVERY_MS) as MonoMs;
    if (gotThrough) search.via = node;
    else if (search.via === node) search.via = null;
  }
}

/**
 * Tracks forwarded requests and abandons them when a different node becomes leader, so that the
 * router retries there. The connection to a partitioned leader would take seconds longer to time
 * out. The retry has the same request ID, so a write that did arrive is not applied twice.
 */
import type { Clock } from '../../common/clock.js';
import type { ForwardRequest, RouteResult } from '../../common/forward.js';
import type { GroupId, NodeId } from '../../common/ids.js';
import type { LeaderCache } from '../../raftstore/leader-cache.js';
import { lost, type PeerCalls } from './peer-calls.js';

/** After a transfer, the old leader still responds to the requests that it had committed. */
const LAST_WORDS_MS = 200;

interface Waiting {
  readonly to: NodeId;
  readonly forward: ForwardRequest;
  readonly done: (answer: RouteResult) => void;
}

export class Forwards {
  readonly #clock: Clock;
  readonly #leaders: LeaderCache;
  readonly #calls: PeerCalls;
  readonly #waiting = new Map<GroupId, Set<Waiting>>();

  constructor(clock: Clock, leaders: LeaderCache, calls: PeerCalls) {
    this.#clock = clock;
    this.#leaders = leaders;
    this.#calls = calls;
    leaders.onChange((group) => {
      if (this.#leaders.get(group) === null || !this.#waiting.get(group)?.size) return;
      this.#clock.after(LAST_WORDS_MS, () => this.#giveUp(group));
    });
  }

  readonly forward: PeerCalls['forward'] = (to, forward, timeoutMs, done) => {
    const { group } = forward;
    const waiting = { to, forward, done };
    const all = this.#waiting.get(group) ?? new Set();
    this.#waiting.set(group, all.add(waiting));
    this.#calls.forward(to, forward, timeoutMs, (answer) => {
      if (all.delete(waiting)) done(answer);
    });
  };

  #giveUp(group: GroupId): void {
    const leader = this.#leaders.get(group);
    const all = this.#waiting.get(group);
    if (leader === null || all === undefined) return;
    for (const waiting of [...all]) {
      if (waiting.to === leader) continue;
      all.delete(waiting);
      waiting.done(lost(waiting.forward));
    }
  }
}

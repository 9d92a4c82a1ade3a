/** What a node's shard requests share: the routing table, request IDs, flow control and the retry queue. */

import { DEFAULT_USER } from '../../api/users.js';
import { scopeSession } from '../../kv/sessions/owner.js';
import type { GroupId } from '../../shard/ids.js';
import { NodeSession } from './node-session.js';
import { Relays } from './relays.js';
import type { Routing } from './routing-table.js';
import { WriteWindows } from './write-window.js';

/** Retry delay when the routing has not changed. */
const RETRY_MS = 25;

/** A `ShardRequest`, as the retry queue sees it. */
type Retryable = { run(): void };

export class RoutingContext {
  readonly routing: Routing;
  readonly relays: Relays;
  readonly writeWindows: WriteWindows;
  /**
   * Keeps a client session's writes in order under flow control. While one of them waits for a
   * `WriteWindow`, the session has an entry here, with a function that resumes each of its later writes.
   */
  readonly heldWrites = new Map<string, Set<() => void>>();
  /** Number of routing changes so far. */
  changeCount = 0;
  /** By user, then indexed by group. */
  readonly #sessions = new Map<string, NodeSession[]>();
  #awaitingRetry: Retryable[] = [];
  #hasRetryTimer = false;

  constructor(routing: Routing) {
    this.routing = routing;
    this.relays = new Relays(routing);
    this.writeWindows = new WriteWindows(routing.clock);
    routing.onChange(() => {
      this.changeCount++;
      if (this.#awaitingRetry.length > 0) routing.clock.defer(this.#runRetries);
    });
  }

  /** The source of request IDs for a user's writes to a shard that arrive without one. */
  session(group: GroupId, user = DEFAULT_USER): NodeSession {
    let sessions = this.#sessions.get(user);
    if (sessions === undefined) {
      sessions = [];
      this.#sessions.set(user, sessions);
    }
    // A user name has no colon, so clients that choose their own IDs never share this owner.
    sessions[group] ??= new NodeSession(scopeSession(`node:${user}`, this.routing.newSession()));
    return sessions[group];
  }

  /** Schedules a retry: right away if the routing has changed since the failed try, otherwise after a delay. */
  retry(request: Retryable, changeCountAtTry: number): void {
    this.#awaitingRetry.push(request);
    // The new leader may become known before the old leader's rejection arrives.
    if (changeCountAtTry !== this.changeCount) this.routing.clock.defer(this.#runRetries);
    else if (!this.#hasRetryTimer) {
      this.#hasRetryTimer = true;
      this.routing.clock.after(RETRY_MS, () => {
        this.#hasRetryTimer = false;
        this.#runRetries();
      });
    }
  }

  readonly #runRetries = (): void => {
    for (const request of this.#awaitingRetry.splice(0)) request.run();
  };
}

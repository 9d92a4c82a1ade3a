/**
 * Stops a query on all nodes once its client has left, or once one of its parts has failed.
 *
 * A cancellation only saves work. If it is lost, the parts end at their deadline.
 */

import type { Clock } from '../../common/clock.js';
import { WaitQueue } from '../../common/wait-queue.js';
import type { SearchScheduler } from '../../kv/search/query/search-scheduler.js';
import type { NodeId } from '../../shard/ids.js';
import type { Messenger, RemoteCall } from '../peers/messenger.js';
import type { Requester } from '../router/types.js';

const REVIEW_INTERVAL_MS = 50;
/**
 * A client that has only finished sending, as in `echo FT.SEARCH ... | nc`, looks like one that has left.
 * It gets the reply of a query that takes no longer than this.
 */
export const HALF_CLOSE_GRACE_MS = 250;

interface Watch {
  readonly requester: Requester;
  readonly startedAt: number;
  readonly onLeft: () => void;
}

export interface RunningQuery {
  /** See `IndexRead.queryId`. */
  readonly queryId: string;
  /** Call exactly once. */
  end(hasUnfinishedParts: boolean): void;
}

interface Deps {
  readonly clock: Clock;
  readonly messenger: Pick<Messenger, 'node' | 'define'>;
  readonly searchScheduler: Pick<SearchScheduler, 'cancel'>;
  readonly livePeers: () => readonly NodeId[];
}

export class QueryCancellation {
  readonly #deps: Deps;
  readonly #sendCancel: RemoteCall<string, null>;
  readonly #watches: WaitQueue<Watch>;
  /** Includes the time of the start, since peers remember the canceled IDs of this node's earlier runs. */
  readonly #idPrefix: string;
  #count = 0;

  constructor(deps: Deps) {
    const { clock, messenger, searchScheduler } = deps;
    this.#deps = deps;
    this.#idPrefix = `${messenger.node}:${clock.wall()}:`;
    this.#sendCancel = messenger.define('cancelQuery', 'json', (queryId: string) => {
      searchScheduler.cancel(queryId);
      return null;
    });
    this.#watches = new WaitQueue(clock, REVIEW_INTERVAL_MS, (now) => {
      for (const { requester, startedAt, onLeft } of this.#watches)
        if (requester.hasLeft && now >= startedAt + HALF_CLOSE_GRACE_MS) onLeft();
    });
  }

  /** @param onLeft - Called once the client has left. It must end the query. */
  begin(requester: Requester | undefined, onLeft: () => void): RunningQuery {
    const { clock, messenger, livePeers } = this.#deps;
    const queryId = this.#idPrefix + ++this.#count;
    const watch = requester && { requester, startedAt: clock.monotonic(), onLeft };
    if (watch) this.#watches.add(watch);
    const end = (hasUnfinishedParts: boolean): void => {
      if (watch) this.#watches.delete(watch);
      if (!hasUnfinishedParts) return;
      for (const node of [messenger.node, ...livePeers()]) void this.#sendCancel(node, queryId);
    };
    return { queryId, end };
  }
}

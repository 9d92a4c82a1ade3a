/** A node's requests to the watch histories of the shards. */

import { MAX_NESTED_WATCH_PREFIXES, MAX_WATCH_SELECTORS } from '../../api/watch.js';
import { yieldToEventLoop } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/time.js';
import type { OperationOf, OperationResults } from '../../kv/operation.js';
import type { HistoryPage } from '../../kv/watch/query.js';
import { type SelectorId, selectorBuckets } from '../../kv/watch/selector.js';
import type { Cursor } from './token.js';
import type { WatchServiceDeps } from './types.js';

const shardFull = (): RkvError =>
  new RkvError(
    'OVERLOADED',
    `a shard is busy, or the user has reached its share of ${MAX_WATCH_SELECTORS} watched keys and ` +
      `prefixes, or ${MAX_NESTED_WATCH_PREFIXES} nested prefixes; closed watches count for watchRetentionMs`,
  );

/** Sends watch requests to the shards. Every method returns one reply per shard, in any order. */
export class HistoryClient {
  readonly #deps: WatchServiceDeps;
  readonly #registrationTtlMs: number;
  /** Watchers share only unsent reads. One in flight may predate the change that woke them. */
  readonly #unsentReads = new Map<string, Promise<(HistoryPage | null)[]>>();

  constructor(deps: WatchServiceDeps, registrationTtlMs: number) {
    this.#deps = deps;
    this.#registrationTtlMs = registrationTtlMs;
  }

  /** Creates registrations for a user, or without one renews them. Idempotent. */
  register(
    selectors: readonly SelectorId[],
    user: string | null = null,
  ): Promise<OperationResults['watch-register'][]> {
    const ranges = selectors.map(selectorBuckets);
    const first = Math.min(...ranges.map((range) => range.first));
    const last = Math.max(...ranges.map((range) => range.last));
    const ttlMs = this.#registrationTtlMs;
    const buckets = { first, last };
    return this.#send({ kind: 'watch-register', selectors, ttlMs, user, buckets }).catch(
      (error: RkvError) => {
        throw error.code === 'OVERLOADED' ? shardFull() : error;
      },
    );
  }

  /** Reads what follows a cursor, linearizably. See `HistoryQuery` for `maxBytes`. */
  read(
    selector: SelectorId,
    { first, last, position, scanFrom }: Cursor,
    maxBytes: number,
  ): Promise<(HistoryPage | null)[]> {
    const query = { selector, position, scanFrom, maxBytes };
    const id = JSON.stringify([query, first, last]);
    let replies = this.#unsentReads.get(id);
    if (replies === undefined) {
      replies = yieldToEventLoop(this.#deps.clock).then(() => {
        this.#unsentReads.delete(id);
        return this.#send({ kind: 'watch-read', query, buckets: { first, last } });
      });
      this.#unsentReads.set(id, replies);
    }
    return replies;
  }

  /** @throws {RkvError} Only retryable errors, since all requests are idempotent. */
  #send<Op extends OperationOf<'watch-register' | 'watch-read'>>(operation: Op) {
    const { operations, clock, options } = this.#deps;
    const deadline = (clock.monotonic() + options.requestTimeoutMs) as MonoMs;
    return operations.broadcast(operation, deadline).catch((error: RkvError) => {
      throw error.retryable
        ? error
        : new RkvError('TIMEOUT', 'a shard did not confirm the watch in time', error.details);
    });
  }
}

/** Watches as the HTTP and gRPC APIs serve them: validated, batched, and ended on shutdown. */

import { MAX_USER_DATABASE } from '../api/limits.js';
import type { WatchMessage, WatchRequest, WatchSource } from '../api/watch.js';
import { linkSignals } from '../common/abort.js';
import { type Clock, yieldToEventLoop } from '../common/clock.js';
import { RkvError, withResumeToken } from '../common/errors.js';
import type { Caller } from './auth/caller.js';

const BATCH_BYTES = 128 * 1024;
const MESSAGE_OVERHEAD_BYTES = 128;

const messageBytes = (message: WatchMessage): number =>
  MESSAGE_OVERHEAD_BYTES +
  message.token.length +
  ('key' in message ? message.key.length + (message.value?.length ?? 0) : 0);

/**
 * Groups the messages that are available in one event-loop iteration. With one write per message,
 * a busy node could send a watcher only one event per iteration.
 */
async function* inBatches(messages: AsyncIterable<WatchMessage>, clock: Clock) {
  const iterator = messages[Symbol.asyncIterator]();
  let next = iterator.next();
  try {
    for (let first = await next; !first.done; first = await next) {
      const batch: WatchMessage[] = [];
      const endOfIteration = yieldToEventLoop(clock).then(() => null);
      let result: IteratorResult<WatchMessage> | null = first;
      for (let bytes = 0; result !== null && !result.done && bytes < BATCH_BYTES;) {
        batch.push(result.value);
        bytes += messageBytes(result.value);
        next = iterator.next();
        // The outer loop throws any error, after the messages that preceded it.
        result = await Promise.race([next, endOfIteration]).catch(() => null);
      }
      await endOfIteration;
      yield batch;
    }
  } finally {
    // Not awaited: it queues behind `next`, which stays pending until the watch is aborted.
    iterator.return?.().catch(() => undefined);
  }
}

export class WatchApi {
  readonly #source: WatchSource;
  readonly #clock: Clock;
  readonly #active = new Set<AbortController>();
  #isClosed = false;

  constructor(source: WatchSource, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
  }

  /**
   * Yields batches of messages on demand, so a slow watcher buffers at most one batch here.
   *
   * @param ended - Aborts when the client has gone.
   * @throws {RkvError} `USAGE`, `NOT_ALLOWED`, `NOT_READY` when the node stops or the user changes,
   *   or the errors of `WatchSource`.
   *   `details.resumeToken` is the token of the last message, if there was one.
   */
  async *open(
    caller: Caller,
    request: WatchRequest,
    ended: AbortSignal,
  ): AsyncGenerator<WatchMessage[], void> {
    if (request.database < 0 || request.database > MAX_USER_DATABASE)
      throw new RkvError('USAGE', `databases are numbered 0 to ${MAX_USER_DATABASE}`);
    const target = request.isPrefix ? { prefix: request.key } : { key: request.key };
    caller.requireRead(target);
    const stop = linkSignals(ended);
    const unsubscribe = caller.onRevoked(() => stop.abort());
    this.#active.add(stop);
    let token: string | undefined;
    try {
      this.#checkRunning();
      const messages = this.#source.watch({ ...request, user: caller.user }, stop.signal);
      for await (const batch of inBatches(messages, this.#clock)) {
        if (!caller.isAuthenticated) break;
        token = batch.at(-1)?.token;
        yield batch;
      }
      this.#checkRunning();
      caller.requireRead(target);
    } catch (thrown) {
      throw withResumeToken(thrown, token);
    } finally {
      unsubscribe();
      this.#active.delete(stop);
      stop.abort();
    }
  }

  /** Ends every watch with a retryable error, so that its client moves to another node. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const stop of this.#active) stop.abort();
  }

  #checkRunning(): void {
    if (this.#isClosed) throw new RkvError('NOT_READY', 'this node is stopping');
  }
}

/** Runs watches, and resumes them on another node when theirs fails or goes silent. */

import type { WatchRequest } from '../api/watch.js';
import { linkSignals } from '../common/abort.js';
import { sleep } from '../common/clock.js';
import { RkvError, withResumeToken } from '../common/errors.js';
import { WATCH_METHOD } from '../rpc/codec/client/watch.js';
import type { Dispatcher } from './dispatcher.js';
import { resumeDelayMs, ServerStreams } from './server-streams.js';
import type { WatchEvent, WatchOptions } from './types.js';
import { toBytes, validateId } from './validation.js';

/** @throws {RkvError} `USAGE`. */
export function toWatchRequest(options: WatchOptions, defaultDatabase: number): WatchRequest {
  const { key, prefix, initial, resumeToken, database = defaultDatabase, ...rest } = options;
  if ((key === undefined) === (prefix === undefined))
    throw new RkvError('USAGE', 'a watch needs exactly one of the options key and prefix');
  // Ignoring a misspelled or empty token would silently skip events.
  const unknown = Object.keys(rest).find(
    (name) => !['progress', 'signal', 'onRetry'].includes(name),
  );
  if (unknown !== undefined) throw new RkvError('USAGE', `a watch has no option '${unknown}'`);
  if (resumeToken !== undefined && (typeof resumeToken !== 'string' || resumeToken === ''))
    throw new RkvError('WATCH_TOKEN_INVALID', 'the resume token must be a non-empty string');
  return {
    database: validateId('database', database),
    key: toBytes(key ?? prefix!),
    isPrefix: key === undefined,
    initial,
    resumeToken,
  };
}

async function* eventsOf(replies: AsyncIterable<Buffer>): AsyncGenerator<WatchEvent, void, void> {
  for await (const reply of replies) yield* WATCH_METHOD.response.decode(reply) as WatchEvent[];
}

export class WatchClient {
  readonly #dispatcher: Dispatcher;
  readonly #closed: AbortSignal;
  readonly #streams: ServerStreams;

  constructor(dispatcher: Dispatcher, closed: AbortSignal) {
    this.#dispatcher = dispatcher;
    this.#closed = closed;
    this.#streams = new ServerStreams(dispatcher);
  }

  /** Implements `Client.watch`. */
  async *follow(
    request: WatchRequest,
    options: WatchOptions,
  ): AsyncGenerator<WatchEvent, void, void> {
    const { clock } = this.#dispatcher;
    const stop = linkSignals(this.#closed, options.signal);
    const { signal } = stop;
    const tried = new Set<string>();
    // A watch that has never been established is retried only for this long.
    const startDeadline = clock.monotonic() + this.#dispatcher.timeoutMs;
    let token: string | undefined;
    try {
      for (let failures = 0; !signal.aborted; failures++) {
        const resumed = { ...request, resumeToken: token ?? request.resumeToken };
        try {
          const encoded = WATCH_METHOD.request.encode(resumed);
          const replies = this.#streams.open(WATCH_METHOD.path, encoded, tried, failures, signal);
          for await (const event of eventsOf(replies)) {
            if (signal.aborted) return;
            token = event.token;
            // A node that fails right after accepting the watch must not reset the backoff.
            if (event.type !== 'created') failures = 0;
            if (options.progress || 'revision' in event) yield event;
          }
        } catch (thrown) {
          if (signal.aborted) return;
          const error = withResumeToken(thrown, token);
          if (!error.retryable || (token === undefined && clock.monotonic() >= startDeadline))
            throw error;
          options.onRetry?.(error);
        }
        await sleep(clock, resumeDelayMs(failures));
      }
    } finally {
      stop.abort();
    }
  }
}

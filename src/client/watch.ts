/** Runs watches, and resumes them on another node when theirs fails or goes silent. */

import { type Client as GrpcClient, type ServiceError, status } from '@grpc/grpc-js';
import { STREAMS_PER_CONNECTION } from '../api/limits.js';
import { WATCH_PROGRESS_INTERVAL_MS, type WatchRequest } from '../api/watch.js';
import { linkSignals } from '../common/abort.js';
import { Backoff } from '../common/backoff.js';
import { sleep } from '../common/clock.js';
import { RkvError, toRkvError, withResumeToken } from '../common/errors.js';
import { systemRandom } from '../common/prng.js';
import { WATCH_METHOD } from '../rpc/codec/client/watch.js';
import { describeConnectionError, openChannel, reportedError } from './connection.js';
import type { Dispatcher } from './dispatcher.js';
import { setIoTimeout } from './timers.js';
import type { WatchEvent, WatchOptions } from './types.js';
import { toBytes, validateId } from './validation.js';

/** Detects a node that answers keepalive pings but makes no progress. Pings find a frozen one sooner. */
const MAX_SILENCE_MS = 3 * WATCH_PROGRESS_INTERVAL_MS;
/** The time allowed for a stream's first reply. */
const FIRST_REPLY_TIMEOUT = new Backoff(2000, MAX_SILENCE_MS);
const RESUME_BACKOFF = new Backoff(50, 1000);

/** Watches do not use the data connections, because a node disconnects a client that stops reading. */
interface SharedChannel {
  readonly address: string;
  readonly grpc: GrpcClient;
  streams: number;
}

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

function toStreamError(error: ServiceError, address: string): RkvError {
  if (error.details === undefined || error.code === status.UNIMPLEMENTED) return toRkvError(error);
  const reason = describeConnectionError(error.details);
  return new RkvError('UNREACHABLE', `cannot reach ${address} (${reason})`);
}

export class WatchClient {
  readonly #dispatcher: Dispatcher;
  readonly #closed: AbortSignal;
  /** The channels on which new streams may start. */
  readonly #channels = new Set<SharedChannel>();

  constructor(dispatcher: Dispatcher, closed: AbortSignal) {
    this.#dispatcher = dispatcher;
    this.#closed = closed;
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
        const firstReplyMs = FIRST_REPLY_TIMEOUT.delayMs(failures);
        try {
          const address = this.#nextAddress(tried);
          for await (const event of this.#stream(address, resumed, firstReplyMs, signal)) {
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
        await sleep(clock, RESUME_BACKOFF.fullJitterMs(failures, systemRandom));
      }
    } finally {
      stop.abort();
    }
  }

  /** Rotates through the nodes, starting with those that are known to be reachable. */
  #nextAddress(tried: Set<string>): string {
    const { addresses } = this.#dispatcher;
    if (addresses.every((address) => tried.has(address))) tried.clear();
    const next = addresses.find((address) => !tried.has(address))!;
    tried.add(next);
    return next;
  }

  /** Yields the events of one gRPC call. HTTP/2 flow control holds back those not yet taken. */
  async *#stream(
    address: string,
    request: WatchRequest,
    firstReplyMs: number,
    signal: AbortSignal,
  ) {
    const { clock } = this.#dispatcher;
    const channel = this.#acquireChannel(address);
    const { path, request: requestCodec, response } = WATCH_METHOD;
    const call = channel.grpc.makeServerStreamRequest(
      path,
      requestCodec.encode,
      (bytes) => bytes,
      request,
    );
    // Not left to `finally`, which does not run while the consumer holds on to an event.
    const ended = linkSignals(signal);
    ended.signal.addEventListener('abort', () => {
      call.on('error', () => undefined).cancel();
      this.#releaseChannel(channel);
    });
    const onSilence = () =>
      ended.abort(new RkvError('TIMEOUT', `${address} did not respond to the watch`));
    let timer = setIoTimeout(clock, firstReplyMs, onSilence);
    try {
      for await (const reply of call) {
        timer.cancel();
        yield* response.decode(reply) as WatchEvent[];
        timer = setIoTimeout(clock, MAX_SILENCE_MS, onSilence);
      }
    } catch (thrown) {
      if (signal.aborted) return;
      // gRPC would apply its own, much longer backoff to this channel.
      this.#channels.delete(channel);
      throw (
        ended.signal.reason ??
        reportedError(thrown as ServiceError) ??
        toStreamError(thrown as ServiceError, address)
      );
    } finally {
      timer.cancel();
      ended.abort();
    }
  }

  #acquireChannel(address: string): SharedChannel {
    const channel = [...this.#channels].find(
      (other) => other.address === address && other.streams < STREAMS_PER_CONNECTION,
    ) ?? {
      address,
      grpc: openChannel(address, this.#dispatcher),
      streams: 0,
    };
    this.#channels.add(channel);
    channel.streams++;
    return channel;
  }

  #releaseChannel(channel: SharedChannel): void {
    if (--channel.streams > 0) return;
    this.#channels.delete(channel);
    channel.grpc.close();
  }
}

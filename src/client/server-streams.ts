/** Opens the long-lived calls of watches and blocking commands, and detects a node that goes silent. */

import { type Client as GrpcClient, type ServiceError, status } from '@grpc/grpc-js';
import { STREAMS_PER_CONNECTION } from '../api/limits.js';
import { WATCH_PROGRESS_INTERVAL_MS } from '../api/watch.js';
import { linkSignals } from '../common/abort.js';
import { Backoff } from '../common/backoff.js';
import { RkvError, toRkvError } from '../common/errors.js';
import { systemRandom } from '../common/prng.js';
import { passThrough } from '../rpc/codec/wire.js';
import { describeConnectionError, openChannel, reportedError } from './connection.js';
import type { Dispatcher } from './dispatcher.js';
import { setIoTimeout } from './timers.js';

/** Detects a node that answers keepalive pings but makes no progress. Pings find a frozen one sooner. */
const MAX_SILENCE_MS = 3 * WATCH_PROGRESS_INTERVAL_MS;
/** The time allowed for a stream's first reply. */
const FIRST_REPLY_TIMEOUT = new Backoff(2000, MAX_SILENCE_MS);
const RESUME_BACKOFF = new Backoff(50, 1000);

/** How long to wait before the next call, after this many failures in a row. */
export const resumeDelayMs = (failures: number): number =>
  RESUME_BACKOFF.fullJitterMs(failures, systemRandom);

/** These calls do not use the data connections, because a node disconnects a client that stops reading. */
interface SharedChannel {
  readonly address: string;
  readonly grpc: GrpcClient;
  streams: number;
}

function toStreamError(error: ServiceError, address: string): RkvError {
  if (error.details === undefined) return toRkvError(error);
  // During a rolling upgrade, another node may have the method.
  if (error.code === status.UNIMPLEMENTED)
    return new RkvError('NOT_READY', `${address} does not support this call; upgrade that node`);
  const reason = describeConnectionError(error.details);
  return new RkvError('UNREACHABLE', `cannot reach ${address} (${reason})`);
}

export class ServerStreams {
  readonly #dispatcher: Dispatcher;
  readonly #keepIdleUntil: AbortSignal | undefined;
  /** The channels on which new streams may start. */
  readonly #channels = new Set<SharedChannel>();

  /** @param keepIdleUntil - Until this aborts, one channel per node stays open without a stream. */
  constructor(dispatcher: Dispatcher, { keepIdleUntil }: { keepIdleUntil?: AbortSignal } = {}) {
    this.#dispatcher = dispatcher;
    this.#keepIdleUntil = keepIdleUntil;
    keepIdleUntil?.addEventListener('abort', () => {
      for (const channel of this.#channels) this.#closeIfUnused(channel);
    });
  }

  /**
   * Yields the replies of one call. HTTP/2 flow control holds back those not yet taken.
   *
   * @param tried - The nodes that earlier calls went to. This call picks another, and adds it.
   * @param failures - How many calls in a row have failed. A slow node gets more time after each.
   * @param signal - Ends the call without an error.
   * @throws {RkvError} The node's error, `UNREACHABLE` or `TIMEOUT`.
   */
  async *open(
    path: string,
    request: Buffer,
    tried: Set<string>,
    failures: number,
    signal: AbortSignal,
  ): AsyncGenerator<Buffer, void, void> {
    const { clock } = this.#dispatcher;
    const address = this.#nextAddress(tried);
    const channel = this.#acquireChannel(address);
    const call = channel.grpc.makeServerStreamRequest(path, passThrough, passThrough, request);
    // Not left to `finally`, which does not run while the consumer holds on to a reply.
    const ended = linkSignals(signal);
    ended.signal.addEventListener('abort', () => {
      call.on('error', () => undefined).cancel();
      channel.streams--;
      this.#closeIfUnused(channel);
    });
    const onSilence = () => {
      this.#channels.delete(channel);
      ended.abort(new RkvError('TIMEOUT', `${address} did not respond`));
    };
    let timer = setIoTimeout(clock, FIRST_REPLY_TIMEOUT.delayMs(failures), onSilence);
    try {
      for await (const reply of call) {
        timer.cancel();
        yield reply;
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

  /** Rotates through the nodes, starting with those that are known to be reachable. */
  #nextAddress(tried: Set<string>): string {
    const { addresses } = this.#dispatcher;
    if (addresses.every((address) => tried.has(address))) tried.clear();
    const next = addresses.find((address) => !tried.has(address))!;
    tried.add(next);
    return next;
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

  #closeIfUnused(channel: SharedChannel): void {
    if (channel.streams > 0) return;
    const firstOfNode = [...this.#channels].find(({ address }) => address === channel.address);
    if (channel === firstOfNode && this.#keepIdleUntil?.aborted === false) return;
    this.#channels.delete(channel);
    channel.grpc.close();
  }
}

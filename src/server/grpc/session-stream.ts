/**
 * One client's stream at the gRPC door: frames in, each request through the gate to the router;
 * answers gather until the turn ends and leave in one frame. No promise per request. A client that
 * does not read its answers is not read from. A frame runs in slices: what is too much for a turn,
 * or over the limits, waits in it, and the next frame behind. Arguments are views of the frame: the
 * router may hold them until it has answered, what it keeps longer it copies.
 */

import { requestBytes } from '../../common/commands/grammar.js';
import { specByCode } from '../../common/commands/table.js';
import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/ids.js';
import type { RequestId } from '../../common/request.js';
import type { Topology } from '../../common/status.js';
import { ClientFrameReader, type WireRequest } from '../../rpc/codec/client/request.js';
import {
  encodeResponses,
  encodeTopologyFrame,
  type ReplyOrError,
  sizeOfResult,
  type WireResponse,
} from '../../rpc/codec/client/response.js';
import { WireError } from '../../rpc/codec/wire.js';
import { withPart } from './part.js';
import type { GrpcDoorLimits, GrpcDoorOptions } from './types.js';

/** All are read before the first runs: of a usual frame that is broken, nothing has run. */
const SLICE_REQUESTS = 256;
/** A stream takes no further slice in a turn that it has had so much of. */
const TURN_MS = 5;

/** The side of gRPC that a stream needs. */
export interface FrameCall {
  /** Calls back when the bytes have left this process, or the stream is gone. */
  write(frame: Buffer, sent: (error?: Error | null) => void): unknown;
  pause(): unknown;
  resume(): unknown;
  end(): unknown;
}

export class SessionStream {
  readonly #call: FrameCall;
  readonly #door: GrpcDoorOptions;
  readonly #limits: GrpcDoorLimits;
  readonly #onBroken: (error: WireError) => void;
  /** Has requests that have not run; the call is paused until they have. */
  #frame: ClientFrameReader | null = null;
  #arrived = 0;
  #outbox: WireResponse[] = [];
  #outboxBytes = 0;
  #flushing = false;
  #inFlight = 0;
  #inFlightBytes = 0;
  #unsentBytes = 0;
  #paused = false;
  #closed = false;
  #ending = false;
  #halfClosed = false;
  /** The newest topology that has not been sent. */
  #topology: Topology | null = null;
  readonly #flush = (): void => this.#onEndOfTurn();

  /** `onBroken`: what came is no frame. Nothing runs of the slice that shows it, nor after it. */
  constructor(
    call: FrameCall,
    door: GrpcDoorOptions,
    limits: GrpcDoorLimits,
    onBroken: (error: WireError) => void,
  ) {
    this.#call = call;
    this.#door = door;
    this.#limits = limits;
    this.#onBroken = onBroken;
  }

  get idle(): boolean {
    return this.#inFlight === 0 && this.#outbox.length === 0 && this.#frame === null;
  }

  onFrame(bytes: Buffer): void {
    if (this.#closed) return;
    this.#frame = new ClientFrameReader(bytes);
    this.#arrived = this.#door.clock.monotonic();
    this.#pump(this.#arrived);
    this.#maybePause();
    this.#maybeResume();
  }

  /** Runs the frame until nothing is left of it, too much is under way, or others are due. */
  #pump(now: number): void {
    try {
      while (this.#frame !== null && this.#isBelow(1)) {
        this.#runSlice(this.#frame);
        if (this.#frame.atEnd) this.#frame = null;
        else if (this.#door.clock.monotonic() >= now + TURN_MS) break;
      }
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.#frame = null;
      this.#onBroken(error);
    }
  }

  #runSlice(frame: ClientFrameReader): void {
    const room = this.#limits.inFlight - this.#inFlight - this.#outbox.length;
    const { session, requests } = frame.next(Math.min(room, SLICE_REQUESTS));
    for (const request of requests) {
      if (request.sequence !== 0 && (session === '' || request.ackWatermark > request.sequence)) {
        throw new WireError('a sequence wants a session and a mark not above it');
      }
    }
    for (const request of requests) this.#onRequest(session, request);
  }

  #onRequest(session: string, request: WireRequest): void {
    const { id, command } = request;
    const refused = this.#ending
      ? new RkvError('NOT_READY', 'this node is stopping')
      : this.#door.gate.check(command);
    if (refused !== null) {
      this.#reply(id, refused);
      return;
    }
    const bytes = requestBytes(command);
    this.#inFlight++;
    this.#inFlightBytes += bytes;
    const { defaultTimeoutMs, maxTimeoutMs } = this.#limits;
    const timeoutMs = Math.min(request.timeoutMs || defaultTimeoutMs, maxTimeoutMs);
    this.#door.router.execute(
      withPart({
        command,
        requestId: request.sequence === 0 ? null : stampOf(session, request),
        read: request.read,
        deadline: (this.#arrived + timeoutMs) as MonoMs,
      }),
      (answer) => {
        this.#inFlight--;
        this.#inFlightBytes -= bytes;
        this.#onAnswer(id, command.code, answer);
        this.#maybeResume();
      },
    );
  }

  #onAnswer(id: number, code: number, result: ReplyOrError): void {
    if (this.#closed) return;
    // The client's idea of our time is wrong (the cluster clock was stepped): tell it anew, first.
    if (result instanceof RkvError && result.code === 'EXPIRED') {
      this.#topology ??= this.#door.admin.topology();
    }
    if (result instanceof RkvError) {
      this.#reply(id, result);
      return;
    }
    const size = sizeOfResult(result);
    const isTooLarge = size > this.#limits.replyBytes;
    if (specByCode(code)?.access === 'write') {
      // It ran, whatever becomes of the reply.
      this.#reply(id, isTooLarge ? { kind: 'applied' } : result);
    } else if (isTooLarge) {
      this.#reply(id, new RkvError('LIMIT', `the reply has ${size} bytes: ask for fewer keys`));
    } else if (this.#unsentBytes > this.#limits.unsentBytes) {
      this.#reply(id, new RkvError('OVERLOADED', 'this client does not take its answers'));
    } else this.#push({ id, result, size });
  }

  #reply(id: number, result: ReplyOrError): void {
    this.#push({ id, result, size: sizeOfResult(result) });
  }

  #push(response: WireResponse): void {
    if (this.#closed) return;
    if (this.#outboxBytes + response.size > this.#limits.frameBytes) this.#writeOutbox();
    this.#outbox.push(response);
    this.#outboxBytes += response.size;
    this.#schedule();
  }

  /** The first one opens the stream; later ones replace each other until there is room. */
  onTopology(topology: Topology): void {
    if (this.#closed) return;
    this.#topology = topology;
    this.#schedule();
  }

  #schedule(): void {
    if (this.#flushing || this.#closed) return;
    this.#flushing = true;
    this.#door.clock.defer(this.#flush);
  }

  #onEndOfTurn(): void {
    this.#flushing = false;
    if (this.#closed) return;
    if (this.#topology !== null && this.#unsentBytes <= this.#limits.unsentBytes) {
      this.#write(encodeTopologyFrame(this.#topology, Math.floor(this.#door.now() ?? 0)));
      this.#topology = null;
    }
    this.#writeOutbox();
    if (this.#frame !== null) this.#pump(this.#door.clock.monotonic());
    if (this.#halfClosed && this.#inFlight === 0 && this.#frame === null) this.finish();
    this.#maybePause();
    this.#maybeResume();
  }

  #writeOutbox(): void {
    if (this.#outbox.length === 0) return;
    const frame = encodeResponses(this.#outbox);
    this.#outbox = [];
    this.#outboxBytes = 0;
    this.#write(frame);
  }

  #write(frame: Buffer): void {
    const bytes = frame.length;
    this.#unsentBytes += bytes;
    this.#call.write(frame, () => {
      this.#unsentBytes -= bytes;
      this.#maybeResume();
      if (this.#topology !== null) this.#schedule();
    });
  }

  /** Whether what this client has under way is below this share of every limit. */
  #isBelow(share: number): boolean {
    const { inFlight, inFlightBytes, unsentBytes } = this.#limits;
    return (
      // Refusals are answered at once, and cost as much as others until they have left.
      this.#inFlight + this.#outbox.length < inFlight * share &&
      this.#inFlightBytes < inFlightBytes * share &&
      this.#unsentBytes < unsentBytes * share
    );
  }

  #maybePause(): void {
    if (this.#paused || (this.#frame === null && this.#isBelow(1))) return;
    this.#paused = true;
    this.#call.pause();
  }

  /** At half of each limit, so that reading does not stop and start at every answer. */
  #maybeResume(): void {
    if (!this.#paused || this.#closed || !this.#isBelow(1 / 2)) return;
    if (this.#frame !== null) {
      this.#schedule();
      return;
    }
    this.#paused = false;
    this.#call.resume();
  }

  /** From now on requests are refused as not run; what is in flight is still answered. */
  startEnding(): void {
    this.#ending = true;
  }

  /** The client has said all it will say: the stream ends behind the last answer. */
  onHalfClosed(): void {
    this.#halfClosed = true;
    this.#schedule();
  }

  /** Sends what is there and ends the stream in order. */
  finish(): void {
    if (this.#closed) return;
    this.#writeOutbox();
    this.#closed = true;
    this.#call.end();
  }

  /** The stream is gone: late answers fall to the ground. */
  onGone(): void {
    this.#closed = true;
    this.#frame = null;
    this.#outbox = [];
    this.#topology = null;
  }
}

const stampOf = (session: string, request: WireRequest): RequestId => ({
  session,
  sequence: request.sequence,
  ackWatermark: request.ackWatermark,
  firstAttempt: request.firstAttempt,
});

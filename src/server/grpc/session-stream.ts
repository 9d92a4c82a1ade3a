/**
 * One client's gRPC Session stream: its flow control and its end. Frames pass from `SessionFrames` to
 * `SessionRequests`, whose results `SessionReplies` sends.
 *
 * Frames are processed in slices. The stream is paused while enough frames are waiting, too many
 * requests are in flight, or the client is not reading its replies.
 */

import type { Topology } from '../../api/status.js';
import { WireError } from '../../rpc/codec/wire.js';
import { type Frame, SessionFrames } from './session-frames.js';
import { type FrameCall, SessionReplies } from './session-replies.js';
import { type SessionClient, SessionRequests } from './session-requests.js';
import type { GrpcServerOptions } from './types.js';

/** A frame's part of a slice is decoded in full before it runs, so a malformed part has no effect. */
const SLICE_REQUESTS = 256;
/** Estimated cost of receiving a frame. It is charged, or a flood of empty frames would be free. */
const FRAME_RECEIVE_MS = 0.02;

export class SessionStream {
  readonly #call: FrameCall;
  readonly #options: GrpcServerOptions;
  readonly #onMalformed: (error: WireError) => void;
  readonly #frames: SessionFrames;
  readonly #requests: SessionRequests;
  readonly #replies: SessionReplies;
  #isPumpQueued = false;
  #isPaused = false;
  #isHalfClosed = false;

  /** @param onMalformed - Called for an invalid frame. The bad slice and later ones do not run. */
  constructor(
    call: FrameCall,
    client: SessionClient,
    options: GrpcServerOptions,
    onMalformed: (error: WireError) => void,
  ) {
    this.#call = call;
    this.#options = options;
    this.#onMalformed = onMalformed;
    this.#frames = new SessionFrames(client.memory);
    this.#replies = new SessionReplies(call, client.memory, options, {
      onFlushed: () => this.#onFlushed(),
      onSent: () => this.#maybeResume(),
    });
    this.#requests = new SessionRequests(client, options, this.#replies, () => this.#maybeResume());
  }

  get idle(): boolean {
    return this.#requests.count === 0 && this.#replies.queued === 0 && this.#frames.length === 0;
  }

  /** @param free - Called once no request refers to `bytes`. */
  onFrame(bytes: Buffer, free: () => void): void {
    if (this.#replies.isClosed) {
      free();
      return;
    }
    this.#frames.push(bytes, this.#options.clock.monotonic(), free);
    this.#pump();
    this.#maybePause();
  }

  /** Sends the topology, or a newer one. The first serves as the stream's handshake. */
  onTopology(topology: Topology): void {
    this.#replies.pushTopology(topology);
  }

  /** Rejects new requests without running them. In-flight requests still get replies. */
  startDraining(): void {
    this.#requests.startDraining();
  }

  /** The client has finished sending. The stream ends after the last reply. */
  onHalfClosed(): void {
    this.#isHalfClosed = true;
    this.#replies.scheduleFlush();
  }

  /** Flushes queued replies and ends the stream gracefully. */
  finish(): void {
    if (this.#replies.isClosed) return;
    this.#replies.finish();
    this.#requests.abandon();
    this.#call.end();
  }

  /** Discards queued work and any later replies. */
  onClose(): void {
    this.#replies.discard();
    this.#requests.abandon();
    this.#frames.drop(Infinity);
  }

  /** Processes the frames, as the scheduler allows, until they end or a limit is reached. */
  #pump(): void {
    if (this.#isPumpQueued || this.#frames.length === 0 || !this.#isBelowLimits(1)) return;
    this.#isPumpQueued = true;
    const { scheduler, clock } = this.#options;
    scheduler.run(() => {
      scheduler.startTiming(clock.monotonic() - this.#frames.length * FRAME_RECEIVE_MS);
      try {
        this.#runSlice();
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
        this.#frames.drop(Infinity);
        this.#onMalformed(error);
      }
      scheduler.charge(clock.monotonic());
      this.#isPumpQueued = false;
      this.#pump();
      if (this.#isHalfClosed) this.#replies.scheduleFlush();
      this.#maybePause();
      this.#maybeResume();
    });
  }

  #runSlice(): void {
    let remaining = SLICE_REQUESTS;
    while (remaining > 0 && this.#frames.first !== undefined && this.#isBelowLimits(1)) {
      const frame = this.#frames.first;
      remaining -= this.#runRequests(frame, remaining);
      if (!frame.reader.atEnd) return;
      this.#frames.drop(1);
    }
  }

  /** Starts up to `limit` requests of the frame, and returns their number. */
  #runRequests(frame: Frame, limit: number): number {
    const capacity = this.#options.limits.inFlight - this.#unanswered;
    const { session, requests, cancel } = this.#frames.decode(frame, Math.min(capacity, limit));
    this.#requests.start(frame, session, requests);
    if (cancel === undefined) return requests.length;
    this.#requests.cancel(cancel);
    return requests.length + 1;
  }

  #onFlushed(): void {
    this.#pump();
    if (this.#isHalfClosed && this.#requests.count === 0 && this.#frames.length === 0)
      this.finish();
    this.#maybePause();
    this.#maybeResume();
  }

  /** Rejected requests are never in flight, but their replies use memory until sent. */
  get #unanswered(): number {
    return this.#requests.count + this.#replies.queued;
  }

  /** Whether usage is below the given fraction of every flow-control limit. */
  #isBelowLimits(fraction: number): boolean {
    const { inFlight, inFlightBytes, unsentBytes } = this.#options.limits;
    return (
      this.#unanswered < inFlight * fraction &&
      this.#requests.bytes < inFlightBytes * fraction &&
      this.#replies.unsentBytes < unsentBytes * fraction
    );
  }

  #maybePause(): void {
    if (this.#isPaused || (this.#frames.mayReadAhead && this.#isBelowLimits(1))) return;
    this.#isPaused = true;
    this.#call.pause();
  }

  /** Resumes at half of each limit, to avoid pausing and resuming on every reply. */
  #maybeResume(): void {
    if (!this.#isPaused || this.#replies.isClosed) return;
    if (!this.#isBelowLimits(1 / 2)) return;
    if (this.#frames.length > 0) {
      this.#replies.scheduleFlush();
      return;
    }
    this.#isPaused = false;
    this.#call.resume();
  }
}

/**
 * Owns the control, append and call queues of one peer, decides when to flush them, and dispatches
 * incoming envelopes. Independent of the connection type, which is supplied as an `EnvelopeSink`.
 */
import type { Clock, Timer } from '../../common/clock.js';
import { monoMs, type NodeId } from '../../common/ids.js';
import type { CallFrame } from '../codec/call-codec.js';
import type { AppendFrame, ControlFrame } from '../codec/peer-codec.js';
import { AppendLane } from './append-lane.js';
import { type CallDone, CallLane, NO_BODY } from './call-lane.js';
import type { StreamName } from './channel.js';
import { ControlLane } from './control-lane.js';
import { CallError } from './errors.js';
import type { TransportLimits } from './limits.js';
import type { NodeBeat, PeerMessage, TransportHandler } from './transport.js';

/** The sending side of a connection. Its owner calls `onDrain` when a stream is writable again. */
export interface WayOut {
  open(name: StreamName): boolean;
  control(frame: ControlFrame): void;
  appends(frame: AppendFrame): void;
  calls(frame: CallFrame): void;
}

export interface LaneOptions {
  readonly limits: TransportLimits;
  readonly clock: Clock;
  readonly handler: TransportHandler;
}

export interface LaneEvents {
  /** Requests a flush at the end of the event-loop iteration. */
  wantsFlush(): void;
  /** Requests periodic checks for timed-out requests. */
  wantsSweep(): void;
  onOffer(offer: number): void;
  /** The peer violated the protocol. */
  onViolation(why: string): void;
}

export class PeerLanes {
  private readonly node: NodeId;
  private readonly options: LaneOptions;
  private readonly on: LaneEvents;
  private readonly control: ControlLane;
  private readonly append: AppendLane;
  private readonly calls: CallLane;
  /** Null while disconnected, when messages are dropped rather than queued. */
  private out: WayOut | null = null;
  private ackTimer: Timer | null = null;

  constructor(node: NodeId, options: LaneOptions, on: LaneEvents) {
    this.node = node;
    this.options = options;
    this.on = on;
    this.control = new ControlLane(options.limits.controlQueueMessages);
    this.append = new AppendLane(options.limits);
    this.calls = new CallLane(options.limits);
  }

  get callsWaiting(): number {
    return this.calls.waiting;
  }

  connect(out: WayOut): void {
    this.out = out;
  }

  /** Drops queued messages and fails pending requests. */
  disconnect(why: string): void {
    this.out = null;
    this.ackTimer?.cancel();
    this.ackTimer = null;
    this.control.reset();
    this.append.reset();
    this.calls.fail(`node ${this.node}: ${why}`);
  }

  send(message: PeerMessage): void {
    if (this.out === null) return;
    const { kind } = message.message;
    if (kind === 'append' || kind === 'append-reply') this.append.push(message);
    else this.control.push(message);
  }

  beat(beat: NodeBeat): void {
    if (this.out !== null) this.control.beat(beat);
  }

  offer(snapshot: number): void {
    if (this.out === null) return;
    this.control.offer(snapshot);
    this.on.wantsFlush();
  }

  request(method: number, body: Uint8Array, timeoutMs: number, done: CallDone): void {
    if (this.out === null) {
      done(new CallError('not-sent', `node ${this.node} is not connected`), NO_BODY);
      return;
    }
    const deadline = monoMs(this.options.clock.monotonic() + timeoutMs);
    this.calls.request(method, body, deadline, done);
    this.on.wantsFlush();
    this.on.wantsSweep();
  }

  sweep(): void {
    this.calls.sweep(this.options.clock.monotonic());
  }

  flush(): void {
    if (this.out === null) return;
    this.flushControl();
    this.flushAppends(false);
    this.flushCalls();
    const { handler } = this.options;
    for (const group of this.append.takeDropped() ?? []) handler.onDropped?.(this.node, group);
  }

  onDrain(name: StreamName): void {
    if (name === 'control') this.flushControl();
    // The delayed-ack timer may have fired while the stream was blocked.
    else if (name === 'append') this.flushAppends(true);
    else this.flushCalls();
  }

  onControl({ messages, beat, offers }: ControlFrame): void {
    const { handler } = this.options;
    if (beat !== null && beat.node !== this.node) {
      this.on.onViolation('node heartbeat has the wrong node ID');
      return;
    }
    if (beat !== null) handler.onBeat(this.node, beat);
    if (messages.length > 0) handler.onMessages(this.node, messages);
    for (const offer of offers) this.on.onOffer(offer);
  }

  onAppend({ messages, counted, acked }: AppendFrame): void {
    const { append, options } = this;
    if (!append.acknowledged(acked)) {
      this.on.onViolation('the peer acknowledged an envelope that was never sent');
      return;
    }
    if (counted) append.handedOver();
    if (messages.length > 0) options.handler.onMessages(this.node, messages);
    if (append.owesAck && this.ackTimer === null) {
      this.ackTimer = options.clock.after(options.limits.ackDelayMs, () => this.ackAlone());
    }
    // The ack may have opened the window for queued appends.
    if (append.mayAppend) this.on.wantsFlush();
  }

  onCall({ requests, answers }: CallFrame): void {
    for (const { id, body } of answers) this.calls.settle(id, body);
    const { out } = this;
    for (const { id, method, body } of requests) {
      this.options.handler.onCall(this.node, method, body, (answer, otherwise) => {
        // Drop the response if the request's connection has closed.
        if (out === null || this.out !== out) return;
        this.calls.answer(id, answer, otherwise);
        this.on.wantsFlush();
      });
    }
  }

  /** Sends a standalone ack when there was no envelope to piggyback it on. */
  private ackAlone(): void {
    this.ackTimer = null;
    if (this.append.owesAck) this.flushAppends(true);
  }

  private flushControl(): void {
    if (!this.out?.open('control')) return;
    const frame = this.control.next();
    if (frame !== null) this.out.control(frame);
  }

  private flushAppends(ack: boolean): void {
    while (this.out?.open('append')) {
      const frame = this.append.next(ack);
      if (frame === null) return;
      this.out.appends(frame);
    }
  }

  private flushCalls(): void {
    while (this.out?.open('call')) {
      const frame = this.calls.next();
      if (frame === null) return;
      this.out.calls(frame);
    }
  }
}

/**
 * One connection of two simulated nodes. Envelopes go through the real codecs; the messages inside
 * them may be lost, doubled or delayed on their own, as the wire is told to.
 */

import { type CallFrame, decodeCalls, encodeCalls } from '../../../src/rpc/codec/call-codec.js';
import {
  type AppendFrame,
  type ControlFrame,
  decodeAppends,
  decodeControl,
  encodeAppends,
  encodeControl,
  type Received,
} from '../../../src/rpc/codec/peer-codec.js';
import type { PeerMessage } from '../../../src/rpc/transport/transport.js';
import type { StreamKind, Wire } from './network.js';
import type { SimTransport } from './transport.js';

type Frame = ControlFrame | AppendFrame | CallFrame;
type Lanes = NonNullable<ReturnType<SimTransport['lanesTo']>>;

/** Maximum extra delay of a reordered message. */
const MAX_REORDER_MS = 400;

/**
 * A connection between two nodes. Frames use the real codecs; individual messages may be lost,
 * duplicated or delayed.
 */
export class Link {
  readonly ends: readonly [SimTransport, SimTransport];
  readonly #onEnd: ((reason: string) => void)[] = [];
  #ended = false;

  constructor(a: SimTransport, b: SimTransport) {
    this.ends = [a, b];
  }

  get ended(): boolean {
    return this.#ended;
  }

  otherEnd(end: SimTransport): SimTransport {
    const [a, b] = this.ends;
    return a === end ? b : a;
  }

  onEnd(run: (reason: string) => void): void {
    this.#onEnd.push(run);
  }

  end(reason: string): void {
    if (this.#ended) return;
    this.#ended = true;
    for (const run of this.#onEnd) run(reason);
  }

  control(from: SimTransport, frame: ControlFrame): void {
    const deliver = (lanes: Lanes, received: ControlFrame): void => lanes.onControl(received);
    this.#transmit(from, 'control', encodeControl(frame), decodeControl, (to, lanes, received) =>
      deliver(lanes, this.#applyFaults(from, to, received)),
    );
  }

  appends(from: SimTransport, frame: AppendFrame): void {
    this.#transmit(from, 'append', encodeAppends(frame), decodeAppends, (to, lanes, received) =>
      lanes.onAppend(this.#applyFaults(from, to, received)),
    );
  }

  calls(from: SimTransport, frame: CallFrame): void {
    this.#transmit(from, 'call', encodeCalls(frame), decodeCalls, (to, lanes, received) => {
      const wire = from.network.wire(from.self, to.self);
      const keep = (): boolean => !this.#shouldDrop(from, wire, 'call');
      lanes.onCall({
        requests: received.requests.filter(keep),
        responses: received.responses.filter(keep),
      });
    });
  }

  #transmit<F extends Frame>(
    from: SimTransport,
    stream: StreamKind,
    bytes: Buffer,
    decode: (bytes: Uint8Array) => Received<F>,
    deliver: (to: SimTransport, lanes: Lanes, frame: F) => void,
  ): void {
    if (!from.process.alive) return;
    const to = this.otherEnd(from);
    from.network.timeline.trace.bytes(bytes);
    from.network.transmit(from.self, to.self, stream, () => {
      to.process.receive(stream, () => {
        const lanes = to.lanesTo(from.self);
        // Frames in flight are lost when their connection closes.
        if (lanes === null || to.linkTo(from.self) !== this) return;
        const received = decode(bytes);
        if (received.kind === 'frame') deliver(to, lanes, received.frame);
        else throw new Error(`cannot decode a ${stream} frame`);
      });
    });
  }

  /** Drops, duplicates or delays the frame's messages. */
  #applyFaults<F extends ControlFrame | AppendFrame>(
    from: SimTransport,
    to: SimTransport,
    frame: F,
  ): F {
    const { network } = from;
    const wire = network.wire(from.self, to.self);
    for (const { message } of frame.messages) network.coverage.hitKind('message', message.kind);
    if (wire.loss === 0 && wire.duplication === 0 && wire.reordering === 0) return frame;
    const messages = frame.messages.filter((message) => {
      if (this.#shouldDrop(from, wire, 'message')) return false;
      if (network.rng.permille(wire.duplication)) {
        network.coverage.hit('network: message duplicated');
        this.#deliverLate(from, to, message);
      }
      if (!network.rng.permille(wire.reordering)) return true;
      network.coverage.hit('network: message reordered');
      this.#deliverLate(from, to, message);
      return false;
    });
    if (!('beat' in frame)) return { ...frame, messages };
    const heartbeat =
      frame.heartbeat !== null && this.#shouldDrop(from, wire, 'node heartbeat')
        ? null
        : frame.heartbeat;
    return { ...frame, messages, beat: heartbeat };
  }

  #shouldDrop(from: SimTransport, wire: Wire, kind: string): boolean {
    if (!from.network.rng.permille(wire.loss)) return false;
    from.network.coverage.hit(`network: ${kind} lost`);
    return true;
  }

  #deliverLate(from: SimTransport, to: SimTransport, message: PeerMessage): void {
    const delayMs = from.network.rng.between(0, MAX_REORDER_MS);
    to.process.schedule(delayMs, 'straggler', () => {
      if (to.linkTo(from.self) === this) to.options.handler.onMessages(from.self, [message]);
    });
  }
}

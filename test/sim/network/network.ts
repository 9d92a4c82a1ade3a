/**
 * The simulated network. Like TCP, a connection delivers each stream's frames in order, holds them
 * during a partition, and breaks when the keepalive expires. Unlike TCP, it can also lose,
 * duplicate or reorder individual messages, which Raft must tolerate.
 */

import type { GrpcTransportOptions } from '../../../src/rpc/transport/options.js';
import type { NodeId } from '../../../src/shard/ids.js';
import type { Coverage } from '../coverage.js';
import type { Process } from '../world/process.js';
import type { Rng } from '../world/rng.js';
import type { Timeline } from '../world/timeline.js';

/** One direction between two nodes. */
export interface Wire {
  cut: boolean;
  /** Latency range. */
  minLatencyMs: number;
  maxLatencyMs: number;
  /** Rates per thousand messages. */
  loss: number;
  duplication: number;
  reordering: number;
  /** Bandwidth. Appends, calls and snapshots queue for it, and control frames pass that queue. */
  bytesPerSecond: number;
}

export const HEALTHY_WIRE: Readonly<Wire> = {
  cut: false,
  minLatencyMs: 0.2,
  maxLatencyMs: 1,
  loss: 0,
  duplication: 0,
  reordering: 0,
  bytesPerSecond: Infinity,
};

export type StreamKind = 'control' | 'append' | 'call' | 'snapshot' | 'client';

const KEEPALIVE_MS = { min: 3_000, max: 6_000 } as const;

interface HeldFrame {
  readonly deliver: () => void;
}

interface WireState {
  readonly wire: Wire;
  /** Arrival time of each stream's last frame. */
  readonly arrivals: Map<StreamKind, number>;
  /** When the queued data will have been sent. */
  idleAt: number;
  /** Completes the transmission of each frame that is under way, in the order of sending. */
  readonly inFlight: Set<() => void>;
  held: HeldFrame[];
  /** Number of cuts so far, used to ignore the keepalive timer of an earlier cut. */
  cuts: number;
}

/** A node's transport, as the network sees it. */
interface Endpoint {
  readonly self: NodeId;
  readonly process: Process;
  readonly options: GrpcTransportOptions;
  /** Returns the current connection to a peer, for identity comparison only. */
  linkTo(node: NodeId): object | null;
  disconnect(node: NodeId, reason: string): void;
}

export class Network {
  readonly timeline: Timeline;
  readonly coverage: Coverage;
  readonly rng: Rng;
  /** Fault hook, called at the receiver for each step of a snapshot transfer. */
  onSnapshotStep: ((sender: NodeId, receiver: NodeId) => void) | null = null;
  readonly #wires = new Map<number, WireState>();
  readonly #transports = new Map<NodeId, Endpoint>();

  constructor(timeline: Timeline, rng: Rng, coverage: Coverage) {
    this.timeline = timeline;
    this.rng = rng;
    this.coverage = coverage;
  }

  wire(from: number, to: number): Wire {
    return this.#state(from, to).wire;
  }

  #state(from: number, to: number): WireState {
    const key = from * 1000 + to;
    let state = this.#wires.get(key);
    if (state === undefined) {
      state = {
        wire: { ...HEALTHY_WIRE },
        arrivals: new Map(),
        idleAt: 0,
        inFlight: new Set(),
        held: [],
        cuts: 0,
      };
      this.#wires.set(key, state);
    }
    return state;
  }

  /** Blocks delivery in one direction. */
  cut(from: NodeId, to: NodeId): void {
    const state = this.#state(from, to);
    if (state.wire.cut) return;
    state.wire.cut = true;
    const cutId = ++state.cuts;
    const keepalive = this.rng.between(KEEPALIVE_MS.min, KEEPALIVE_MS.max);
    this.timeline.after(keepalive, null, 'keepalive', () => {
      if (!state.wire.cut || state.cuts !== cutId) return;
      this.coverage.hit('network: keepalive timeout');
      this.disconnect(from, to, 'keepalive');
    });
  }

  heal(from: NodeId, to: NodeId): void {
    const state = this.#state(from, to);
    if (!state.wire.cut) return;
    state.wire.cut = false;
    const { held } = state;
    state.held = [];
    // Deliver in order; later frames must not overtake the held ones.
    for (const { deliver } of held) this.timeline.after(0.01, null, 'healed', deliver);
  }

  /** Closes the connection between two nodes. Each side notices independently. */
  disconnect(a: NodeId, b: NodeId, reason: string, withinMs = 50): void {
    for (const [node, other] of [
      [a, b],
      [b, a],
    ] as const) {
      const transport = this.#transports.get(node);
      if (transport === undefined) continue;
      transport.process.schedule(this.rng.between(0, withinMs), 'broken', () => {
        transport.disconnect(other, reason);
      });
    }
  }

  latency(from: number, to: number): number {
    const { minLatencyMs, maxLatencyMs } = this.#state(from, to).wire;
    return this.rng.between(minLatencyMs, maxLatencyMs);
  }

  /** Delivers a frame in stream order, holding it while the wire is cut. */
  transmit(from: number, to: number, stream: StreamKind, deliver: () => void, bytes = 0): void {
    const state = this.#state(from, to);
    const { now } = this.timeline;
    const sendMs = (1000 * bytes) / state.wire.bytesPerSecond;
    state.idleAt = Math.max(now, state.idleAt) + sendMs;
    const sentAt = stream === 'control' ? now + sendMs : state.idleAt;
    const arrival = Math.max(sentAt + this.latency(from, to), state.arrivals.get(stream) ?? 0);
    state.arrivals.set(stream, arrival);
    const arrive = (): void => {
      if (!state.inFlight.delete(arrive)) return;
      if (state.wire.cut || state.held.length > 0) {
        this.coverage.hit('network: frame held by a partition');
        state.held.push({ deliver });
      } else deliver();
    };
    state.inFlight.add(arrive);
    this.timeline.at(arrival, null, stream, arrive);
  }

  /**
   * Delivers the frames that still queue for bandwidth. Arrival times are fixed when a frame is sent,
   * so a backlog would otherwise keep draining at the limited rate after that fault has ended.
   */
  flushBacklogs(): void {
    for (const state of this.#wires.values()) {
      if (state.idleAt <= this.timeline.now) continue;
      state.idleAt = 0;
      state.arrivals.clear();
      // As in `heal`, whose frames are older and must arrive first.
      for (const arrive of state.inFlight) this.timeline.after(0.01, null, 'flushed', arrive);
    }
  }

  /** Whether neither direction is cut. */
  isReachable(a: number, b: number): boolean {
    return !this.wire(a, b).cut && !this.wire(b, a).cut;
  }

  // Transport registry.

  find(node: NodeId): Endpoint | undefined {
    return this.#transports.get(node);
  }

  add(transport: Endpoint): void {
    this.#transports.set(transport.self, transport);
  }

  /** With `socketsClosed`, peers notice immediately rather than at the keepalive timeout. */
  remove(transport: Endpoint, socketsClosed: boolean): void {
    if (this.#transports.get(transport.self) !== transport) return;
    this.#transports.delete(transport.self);
    for (const other of this.#transports.values()) {
      const { self, process } = other;
      const link = other.linkTo(transport.self);
      if (link === null) continue;
      const gone = (): void => {
        if (other.linkTo(transport.self) === link) other.disconnect(transport.self, 'gone');
      };
      const keepaliveMs = this.rng.between(KEEPALIVE_MS.min, KEEPALIVE_MS.max);
      const notified = socketsClosed && !this.wire(transport.self, self).cut;
      process.schedule(notified ? this.latency(transport.self, self) : keepaliveMs, 'gone', gone);
    }
  }
}

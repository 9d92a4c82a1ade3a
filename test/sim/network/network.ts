/**
 * The simulated network. Like TCP, a connection delivers each stream's frames in order, holds them
 * during a partition, and breaks when the keepalive expires. Unlike TCP, it can also lose,
 * duplicate or reorder individual messages, which Raft must tolerate.
 */
import type { NodeId } from '../../../src/common/ids.js';
import type { Coverage } from '../coverage.js';
import type { Chance } from '../world/chance.js';
import type { Timeline } from '../world/timeline.js';
import type { SimTransport } from './transport.js';

/** One direction between two nodes. */
export interface Wire {
  cut: boolean;
  /** Latency range. */
  fastMs: number;
  slowMs: number;
  /** Rates per thousand messages. */
  loss: number;
  doubling: number;
  reordering: number;
}

export const CALM: Readonly<Wire> = {
  cut: false,
  fastMs: 0.2,
  slowMs: 1,
  loss: 0,
  doubling: 0,
  reordering: 0,
};

export type StreamKind = 'control' | 'append' | 'call' | 'snapshot' | 'client';

const KEEPALIVE_MS = { least: 3_000, most: 6_000 } as const;

interface Held {
  readonly deliver: () => void;
}

interface WireState {
  readonly wire: Wire;
  /** Arrival time of each stream's last frame. */
  readonly arrivals: Map<StreamKind, number>;
  held: Held[];
  /** Number of cuts so far, used to ignore the keepalive timer of an earlier cut. */
  cuts: number;
}

export class Network {
  readonly timeline: Timeline;
  readonly coverage: Coverage;
  readonly chance: Chance;
  /** Fault hook, called at the receiver for each step of a snapshot transfer. */
  onSnapshotStep: ((sender: NodeId, receiver: NodeId) => void) | null = null;
  readonly #wires = new Map<number, WireState>();
  readonly #open = new Map<NodeId, SimTransport>();

  constructor(timeline: Timeline, chance: Chance, coverage: Coverage) {
    this.timeline = timeline;
    this.chance = chance;
    this.coverage = coverage;
  }

  wire(from: number, to: number): Wire {
    return this.#state(from, to).wire;
  }

  #state(from: number, to: number): WireState {
    const key = from * 1000 + to;
    let state = this.#wires.get(key);
    if (state === undefined) {
      state = { wire: { ...CALM }, arrivals: new Map(), held: [], cuts: 0 };
      this.#wires.set(key, state);
    }
    return state;
  }

  /** Blocks delivery in one direction. */
  cut(from: NodeId, to: NodeId): void {
    const state = this.#state(from, to);
    if (state.wire.cut) return;
    state.wire.cut = true;
    const mine = ++state.cuts;
    const keepalive = this.chance.between(KEEPALIVE_MS.least, KEEPALIVE_MS.most);
    this.timeline.in(keepalive, null, 'keepalive', () => {
      if (!state.wire.cut || state.cuts !== mine) return;
      this.coverage.hit('network: keepalive timeout');
      this.break(from, to, 'keepalive');
    });
  }

  mend(from: NodeId, to: NodeId): void {
    const state = this.#state(from, to);
    if (!state.wire.cut) return;
    state.wire.cut = false;
    const { held } = state;
    state.held = [];
    // Deliver in order; later frames must not overtake the held ones.
    for (const { deliver } of held) this.timeline.in(0.01, null, 'healed', deliver);
  }

  /** Closes the connection between two nodes. Each side notices independently. */
  break(a: NodeId, b: NodeId, why: string, withinMs = 50): void {
    for (const [one, other] of [
      [a, b],
      [b, a],
    ] as const) {
      const transport = this.#open.get(one);
      if (transport === undefined) continue;
      transport.process.later(this.chance.between(0, withinMs), 'broken', () => {
        transport.lose(other, why);
      });
    }
  }

  latency(from: number, to: number): number {
    const { fastMs, slowMs } = this.#state(from, to).wire;
    return this.chance.between(fastMs, slowMs);
  }

  /** Delivers a frame in stream order, holding it while the wire is cut. */
  carry(from: number, to: number, stream: StreamKind, deliver: () => void): void {
    const state = this.#state(from, to);
    const arrival = Math.max(
      this.timeline.now + this.latency(from, to),
      state.arrivals.get(stream) ?? 0,
    );
    state.arrivals.set(stream, arrival);
    this.timeline.at(arrival, null, stream, () => {
      if (state.wire.cut || state.held.length > 0) {
        this.coverage.hit('network: frame held by a partition');
        state.held.push({ deliver });
      } else deliver();
    });
  }

  /** Whether neither direction is cut. */
  passes(a: number, b: number): boolean {
    return !this.wire(a, b).cut && !this.wire(b, a).cut;
  }

  // Transport registry.

  find(node: NodeId): SimTransport | undefined {
    return this.#open.get(node);
  }

  add(transport: SimTransport): void {
    this.#open.set(transport.self, transport);
  }

  /** With `socketsClosed`, peers notice immediately rather than at the keepalive timeout. */
  remove(transport: SimTransport, told: boolean): void {
    if (this.#open.get(transport.self) !== transport) return;
    this.#open.delete(transport.self);
    for (const other of this.#open.values()) {
      const { self, process } = other;
      const link = other.linkTo(transport.self);
      if (link === null) continue;
      const gone = (): void => {
        if (other.linkTo(transport.self) === link) other.lose(transport.self, 'gone');
      };
      const silent = this.chance.between(KEEPALIVE_MS.least, KEEPALIVE_MS.most);
      const heard = told && !this.wire(transport.self, self).cut;
      process.later(heard ? this.latency(transport.self, self) : silent, 'gone', gone);
    }
  }
}

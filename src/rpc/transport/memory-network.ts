/**
 * In-process transport for tests, using the same queues and codecs as the gRPC transport. Envelopes
 * are delivered in order at the end of the event-loop iteration. Tests can partition nodes, drop
 * messages, and pause or single-step delivery.
 */
import type { Clock } from '../../common/clock.js';
import type { NodeId } from '../../common/ids.js';
import type { CallCallback } from './call-lane.js';
import type { TransportLimits } from './limits.js';
import { MemoryNode } from './memory-node.js';
import type { PeerMessage, Transport, TransportHandler } from './transport.js';

export interface MemoryNodeOptions {
  readonly self: NodeId;
  readonly bootId: string;
  readonly handler: TransportHandler;
  readonly limits: TransportLimits;
  readonly clock: Clock;
}

export interface MemoryTransport extends Transport {
  request(
    to: NodeId,
    method: number,
    body: Uint8Array,
    timeoutMs: number,
    done: CallCallback,
  ): void;
}

/** Returns true to drop a message silently. */
export type DropFilter = (from: NodeId, to: NodeId, message: PeerMessage) => boolean;

type Delivery = () => void;

export class MemoryNetwork {
  /** While set, deliveries wait for `deliverOne` or `deliverAll`. */
  paused = false;
  dropFilter: DropFilter | null = null;
  private readonly nodes = new Map<NodeId, MemoryNode>();
  private readonly cuts = new Set<string>();
  private queue: Delivery[] = [];
  private running = false;

  /** Opens the transport of node `self`. Any previous one must be closed first. */
  open(options: MemoryNodeOptions): MemoryTransport {
    if (this.nodes.has(options.self)) throw new Error(`node ${options.self} is already open`);
    const node = new MemoryNode(this, options);
    this.nodes.set(options.self, node);
    return node;
  }

  /** Partitions two nodes. Both see the disconnect immediately, as when a process dies. */
  cut(a: NodeId, b: NodeId): void {
    this.cuts.add(pairKey(a, b));
    this.nodes.get(a)?.disconnect(b, 'cut');
    this.nodes.get(b)?.disconnect(a, 'cut');
  }

  heal(a: NodeId, b: NodeId): void {
    this.cuts.delete(pairKey(a, b));
    const node = this.nodes.get(a);
    if (node !== undefined) this.tryConnect(node, b);
  }

  get pendingDeliveries(): number {
    return this.queue.length;
  }

  /**
   * Runs the queued delivery at `index` (the oldest by default). Returns false if there is none.
   */
  deliverOne(index = 0): boolean {
    const [next] = this.queue.splice(index, 1);
    next?.();
    return next !== undefined;
  }

  /** Runs the deliveries queued so far, but not those they trigger. */
  deliverAll(): void {
    const queue = this.queue;
    this.queue = [];
    for (const delivery of queue) delivery();
  }

  // Used by MemoryNode.

  find(node: NodeId): MemoryNode | undefined {
    return this.nodes.get(node);
  }

  remove(node: MemoryNode): void {
    if (this.nodes.get(node.self) !== node) return;
    this.nodes.delete(node.self);
    for (const other of this.nodes.values()) other.disconnect(node.self, 'closed');
  }

  /**
   * Connects two nodes if both are open, they are not partitioned, and one lists the other as a
   * peer.
   */
  tryConnect(node: MemoryNode, to: NodeId): void {
    this.enqueue(node.clock, () => {
      const other = this.nodes.get(to);
      if (other === undefined || this.nodes.get(node.self) !== node) return;
      if (this.cuts.has(pairKey(node.self, to)) || node.connected(to)) return;
      if (!node.hasConfiguredPeer(to) && !other.hasConfiguredPeer(node.self)) return;
      const link = { ends: [node, other] } as const;
      node.connect(link);
      other.connect(link);
    });
  }

  /** Connects a newly opened node to the nodes that list it as a peer. */
  announce(opened: MemoryNode): void {
    for (const node of this.nodes.values()) {
      if (node !== opened && node.hasConfiguredPeer(opened.self))
        this.tryConnect(node, opened.self);
    }
  }

  enqueue(clock: Clock, delivery: Delivery): void {
    this.queue.push(delivery);
    if (this.running || this.paused) return;
    this.running = true;
    clock.defer(() => {
      this.running = false;
      if (!this.paused) this.deliverAll();
    });
  }
}

const pairKey = (a: NodeId, b: NodeId): string => (a < b ? `${a}-${b}` : `${b}-${a}`);

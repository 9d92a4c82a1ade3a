/**
 * The network of a proxied cluster: one loopback TCP proxy for each ordered pair of nodes. As on a
 * real network, a link mode applies to a direction of traffic, regardless of which node dialed.
 */

import { once } from 'node:events';
import { type AddressInfo, createServer, connect as dial, type Socket } from 'node:net';

/**
 * How a link treats traffic:
 * - `pass`: forwards it immediately.
 * - `drop`: silently drops everything, including FIN and RST.
 * - `stall`: stops reading, so that the sender's buffers fill up.
 * - `delay`: forwards it in order after `ms` milliseconds.
 */
export type LinkMode =
  | { readonly kind: 'pass' }
  | { readonly kind: 'drop' }
  | { readonly kind: 'stall' }
  | { readonly kind: 'delay'; readonly ms: number };

export const PASS: LinkMode = { kind: 'pass' };

/** Queue size at which back-pressure is applied to the sender. */
const MAX_QUEUED_BYTES = 8 * 1024 * 1024;

type SocketEvent =
  | { readonly kind: 'bytes'; readonly bytes: Buffer }
  /** `close`: the source closed cleanly in both directions. */
  | { readonly kind: 'end' | 'close' | 'reset' };

/** One direction of traffic between two nodes, shared by all their connections. */
interface Wire {
  mode: LinkMode;
  /** How often traffic was dropped, held or delayed. */
  hits: number;
}

/**
 * One direction of a proxied TCP connection. Forwards bytes in order according to the link mode,
 * and records whether any were dropped: such a connection must be closed when the fault ends.
 */
class ProxyPipe {
  readonly #source: Socket;
  readonly #sink: Socket;
  readonly #wire: Wire;
  #queue: (SocketEvent & { readonly deliverAt: number })[] = [];
  #queuedBytes = 0;
  #timer: NodeJS.Timeout | null = null;
  #sinkFull = false;
  /** True once the byte stream has a gap. */
  droppedData = false;

  constructor(source: Socket, sink: Socket, wire: Wire) {
    this.#source = source;
    this.#sink = sink;
    this.#wire = wire;
    source.on('data', (bytes: Buffer) => this.#onSourceEvent({ kind: 'bytes', bytes }));
    source.on('end', () => this.#onSourceEvent({ kind: 'end' }));
    source.on('close', () =>
      this.#onSourceEvent({ kind: source.readableEnded ? 'close' : 'reset' }),
    );
    sink.on('drain', () => {
      this.#sinkFull = false;
      this.#updateBackPressure();
    });
    this.#updateBackPressure();
  }

  onModeChange(): void {
    if (this.#wire.mode.kind === 'drop') {
      this.droppedData ||= this.#queue.length > 0;
      this.stop();
    }
    this.#updateBackPressure();
    this.#deliver();
  }

  /** Discards queued events and cancels the delivery timer. */
  stop(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    this.#queue = [];
    this.#queuedBytes = 0;
  }

  #onSourceEvent(event: SocketEvent): void {
    const { mode } = this.#wire;
    if (mode.kind === 'drop' || mode.kind === 'delay') this.#wire.hits++;
    if (mode.kind === 'drop') {
      this.droppedData = true;
      return;
    }
    const dueAt = performance.now() + (mode.kind === 'delay' ? mode.ms : 0);
    this.#queue.push({ ...event, deliverAt: Math.max(dueAt, this.#queue.at(-1)?.deliverAt ?? 0) });
    if (event.kind === 'bytes') this.#queuedBytes += event.bytes.length;
    this.#deliver();
    this.#updateBackPressure();
  }

  #updateBackPressure(): void {
    const isStalled = this.#wire.mode.kind === 'stall';
    if (isStalled) this.#wire.hits++;
    const shouldPause = isStalled || this.#sinkFull || this.#queuedBytes > MAX_QUEUED_BYTES;
    if (shouldPause && this.#wire.mode.kind !== 'drop') this.#source.pause();
    else this.#source.resume();
  }

  #deliver(): void {
    if (this.#wire.mode.kind === 'stall') return;
    const now = performance.now();
    for (let next = this.#queue[0]; next !== undefined; next = this.#queue[0]) {
      if (next.deliverAt > now) break;
      this.#queue.shift();
      this.#forward(next);
    }
    const next = this.#queue[0];
    if (next === undefined || this.#timer !== null) return;
    this.#timer = setTimeout(
      () => {
        this.#timer = null;
        this.#deliver();
        this.#updateBackPressure();
      },
      Math.max(1, next.deliverAt - now),
    );
  }

  #forward(event: SocketEvent): void {
    const sink = this.#sink;
    switch (event.kind) {
      case 'bytes':
        this.#queuedBytes -= event.bytes.length;
        if (!sink.destroyed && sink.writable) this.#sinkFull = !sink.write(event.bytes);
        break;
      case 'end':
        if (!sink.destroyed) sink.end();
        break;
      case 'close':
        sink.destroySoon();
        break;
      case 'reset':
        sink.destroy();
        break;
    }
  }
}

/** A direction of traffic between two nodes. */
export interface Direction {
  readonly from: number;
  readonly to: number;
}

const HOST = '127.0.0.1';

const isBlocked = ({ mode }: Wire): boolean => mode.kind === 'drop' || mode.kind === 'stall';

interface ProxyConnection {
  readonly sockets: readonly Socket[];
  /** Empty if the connection was black-holed. */
  readonly pipes: readonly ProxyPipe[];
}

/** The proxy through which one node dials another. */
class Link {
  // Propagate half-closed connections.
  readonly server = createServer({ allowHalfOpen: true }, (socket) => this.#accept(socket));
  readonly direction: Direction;
  /** From the dialing node, and back to it. */
  readonly wires: readonly [Wire, Wire];
  readonly #targetPort: number;
  readonly #connections = new Set<ProxyConnection>();

  constructor(direction: Direction, wires: readonly [Wire, Wire], targetPort: number) {
    this.direction = direction;
    this.wires = wires;
    this.#targetPort = targetPort;
  }

  close(): void {
    this.server.close();
    for (const connection of this.#connections) this.#destroy(connection);
  }

  #accept(client: Socket): void {
    // A TCP handshake needs both directions. If either is blocked, black-hole the connection.
    const blocked = this.wires.find(isBlocked);
    if (blocked !== undefined) {
      blocked.hits++;
      this.#track({ sockets: [client.resume()], pipes: [] });
      return;
    }
    const target = dial({ host: HOST, port: this.#targetPort, allowHalfOpen: true });
    const [out, back] = this.wires;
    const pipes = [new ProxyPipe(client, target, out), new ProxyPipe(target, client, back)];
    this.#track({ sockets: [client, target], pipes });
  }

  #track(connection: ProxyConnection): void {
    this.#connections.add(connection);
    for (const socket of connection.sockets) {
      socket.setNoDelay(true);
      socket.on('error', () => socket.destroy());
      socket.on('close', () => {
        if (connection.sockets.every((peer) => peer.destroyed)) this.#destroy(connection);
      });
    }
  }

  #destroy(connection: ProxyConnection): void {
    if (!this.#connections.delete(connection)) return;
    for (const pipe of connection.pipes) pipe.stop();
    for (const socket of connection.sockets) socket.destroy();
  }

  /** Once the link is unblocked, closes the connections that lost data or were black-holed. */
  onModeChange(): void {
    for (const connection of this.#connections) {
      const { pipes } = connection;
      for (const pipe of pipes) pipe.onModeChange();
      const isDead = pipes.length === 0 || pipes.some((pipe) => pipe.droppedData);
      if (isDead && !this.wires.some(isBlocked)) this.#destroy(connection);
    }
  }
}

export class Proxies {
  #links: Link[] = [];
  /** Peer port by node ID. */
  readonly #ports = new Map<number, number>();
  readonly #wires = new Map<string, Wire>();

  /** Opens proxies in both directions between a new node and every existing node. */
  async add(node: number, port: number): Promise<void> {
    const link = (from: number, to: number, targetPort: number): Link =>
      new Link({ from, to }, [this.#wire(from, to), this.#wire(to, from)], targetPort);
    const links = [...this.#ports].flatMap(([other, otherPort]) => [
      link(node, other, otherPort),
      link(other, node, port),
    ]);
    this.#ports.set(node, port);
    this.#links.push(...links);
    await Promise.all(links.map(({ server }) => once(server.listen(0, HOST), 'listening')));
  }

  /** Closes all proxies to and from a node. */
  remove(node: number): void {
    this.#ports.delete(node);
    const involvesNode = ({ direction: { from, to } }: Link) => from === node || to === node;
    for (const link of this.#links.filter(involvesNode)) link.close();
    this.#links = this.#links.filter((link) => !involvesNode(link));
  }

  /** Returns the proxy address that a node must dial for each of its peers. */
  addressesFor(dialer: number): ReadonlyMap<number, string> {
    const outgoing = this.#links.filter(({ direction }) => direction.from === dialer);
    const address = ({ server }: Link) => `${HOST}:${(server.address() as AddressInfo).port}`;
    return new Map(outgoing.map((link) => [link.direction.to, address(link)]));
  }

  setMode({ from, to }: Direction, mode: LinkMode): void {
    const wire = this.#wire(from, to);
    wire.mode = mode;
    for (const link of this.#links) if (link.wires.includes(wire)) link.onModeChange();
  }

  /** Returns how many times a fault has affected traffic in this direction. */
  hitCount({ from, to }: Direction): number {
    return this.#wire(from, to).hits;
  }

  close(): void {
    for (const link of this.#links) link.close();
  }

  #wire(from: number, to: number): Wire {
    const wire = this.#wires.get(`${from}>${to}`) ?? { mode: PASS, hits: 0 };
    this.#wires.set(`${from}>${to}`, wire);
    return wire;
  }
}

/**
 * The network of a proxied cluster: one loopback TCP proxy for each ordered pair of nodes. As on a
 * real network, a link mode applies to a direction of traffic, regardless of which node dialed.
 */
import { createServer, connect as dial, type Server, type Socket } from 'node:net';
import { Flow, type LinkMode, PASS } from './flow.js';

/** A direction of traffic between two nodes. */
export interface Direction {
  readonly from: number;
  readonly to: number;
}

const HOST = '127.0.0.1';
const nameOf = ({ from, to }: Direction): string => `${from}>${to}`;

/** One connection through a proxy. */
interface Passage {
  readonly sockets: readonly Socket[];
  readonly up: Flow | null;
  readonly down: Flow | null;
}

/** The proxy through which `dialer` connects to `target`. */
class Link {
  readonly dialler: number;
  readonly target: number;
  readonly #targetPort: number;
  readonly #server: Server;
  readonly #network: Proxies;
  readonly #passages = new Set<Passage>();

  constructor(network: Proxies, dialler: number, target: number, targetPort: number) {
    this.dialler = dialler;
    this.target = target;
    this.#targetPort = targetPort;
    this.#network = network;
    // Propagate half-closed connections.
    this.#server = createServer({ allowHalfOpen: true }, (socket) => this.#accept(socket));
  }

  get port(): number {
    const address = this.#server.address();
    if (address === null || typeof address === 'string')
      throw new Error('the proxy is not listening');
    return address.port;
  }

  open(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#server.once('error', reject);
      this.#server.listen(0, HOST, () => resolve());
    });
  }

  close(): void {
    this.#server.close();
    for (const passage of this.#passages) this.#end(passage);
  }

  get #upward(): Direction {
    return { from: this.dialler, to: this.target };
  }

  get #downward(): Direction {
    return { from: this.target, to: this.dialler };
  }

  #accept(near: Socket): void {
    const network = this.#network;
    near.on('error', () => near.destroy());
    near.setNoDelay(true);
    // A TCP handshake needs both directions. If either is blocked, black-hole the connection.
    for (const direction of [this.#upward, this.#downward]) {
      const { kind } = network.modeOf(direction);
      if (kind !== 'cut' && kind !== 'clog') continue;
      network.hit(direction);
      near.resume();
      this.#keep({ sockets: [near], up: null, down: null });
      return;
    }
    const far = dial({ host: HOST, port: this.#targetPort, allowHalfOpen: true });
    far.on('error', () => far.destroy());
    far.setNoDelay(true);
    const flow = (direction: Direction, source: Socket, sink: Socket): Flow =>
      new Flow({
        source,
        sink,
        mode: network.modeOf(direction),
        onHit: () => network.hit(direction),
      });
    const up = flow(this.#upward, near, far);
    const down = flow(this.#downward, far, near);
    this.#keep({ sockets: [near, far], up, down });
  }

  #keep(passage: Passage): void {
    this.#passages.add(passage);
    for (const socket of passage.sockets) {
      socket.on('close', () => {
        if (passage.sockets.every((one) => one.destroyed)) this.#end(passage);
      });
    }
  }

  #end(passage: Passage): void {
    if (!this.#passages.delete(passage)) return;
    passage.up?.stop();
    passage.down?.stop();
    for (const socket of passage.sockets) socket.destroy();
  }

  /**
   * Applies the new modes. Once the link is unblocked, closes connections that lost data or were
   * black-holed.
   */
  onMode(): void {
    const upward = this.#network.modeOf(this.#upward);
    const downward = this.#network.modeOf(this.#downward);
    const blocked = [upward, downward].some(({ kind }) => kind === 'cut' || kind === 'clog');
    for (const passage of this.#passages) {
      const { up, down } = passage;
      up?.setMode(upward);
      down?.setMode(downward);
      const dead = up === null || up.lossy || down === null || down.lossy;
      if (dead && !blocked) this.#end(passage);
    }
  }
}

export class Proxies {
  #links: Link[] = [];
  /** Peer port by node ID. */
  readonly #ports = new Map<number, number>();
  readonly #modes = new Map<string, LinkMode>();
  readonly #hits = new Map<string, number>();

  /** Opens proxies between all nodes, given their peer ports by node ID. */
  static async open(peerPorts: ReadonlyMap<number, number>): Promise<Proxies> {
    const proxies = new Proxies();
    try {
      for (const [node, port] of peerPorts) await proxies.add(node, port);
    } catch (error) {
      proxies.close();
      throw error;
    }
    return proxies;
  }

  /** Opens proxies in both directions between a new node and every existing node. */
  async add(node: number, port: number): Promise<void> {
    const links = [...this.#ports].flatMap(([other, otherPort]) => [
      new Link(this, node, other, otherPort),
      new Link(this, other, node, port),
    ]);
    this.#ports.set(node, port);
    this.#links.push(...links);
    await Promise.all(links.map((link) => link.open()));
  }

  /** Closes all proxies to and from a node. */
  remove(node: number): void {
    this.#ports.delete(node);
    const isOf = ({ dialler, target }: Link): boolean => dialler === node || target === node;
    for (const link of this.#links.filter(isOf)) link.close();
    this.#links = this.#links.filter((link) => !isOf(link));
  }

  /** Returns the proxy address that a node must dial for each of its peers. */
  addressesFor(dialler: number): ReadonlyMap<number, string> {
    const own = this.#links.filter((link) => link.dialler === dialler);
    return new Map(own.map((link) => [link.target, `${HOST}:${link.port}`]));
  }

  modeOf(direction: Direction): LinkMode {
    return this.#modes.get(nameOf(direction)) ?? PASS;
  }

  setMode(direction: Direction, mode: LinkMode): void {
    this.#modes.set(nameOf(direction), mode);
    const { from, to } = direction;
    for (const link of this.#links) {
      const forth = link.dialler === from && link.target === to;
      const back = link.dialler === to && link.target === from;
      if (forth || back) link.onMode();
    }
  }

  /** Returns how many times a fault has affected traffic in this direction. */
  hitsOf(direction: Direction): number {
    return this.#hits.get(nameOf(direction)) ?? 0;
  }

  hit(direction: Direction): void {
    this.#hits.set(nameOf(direction), this.hitsOf(direction) + 1);
  }

  close(): void {
    for (const link of this.#links) link.close();
  }
}

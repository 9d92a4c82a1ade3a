/**
 * Limits connections that have not completed a handshake, so that they can neither
 * exhaust file descriptors nor lock out real peers. New connections are always accepted. At the
 * limit, the oldest one from the host with the most is closed, so a flooding host evicts itself.
 */
import type { Socket } from 'node:net';
import { socketAddress, splitAddress } from '../../common/address.js';
import { peerAddress } from '../../common/listener.js';
import { stripPort } from '../../common/logging/rate-limited-log.js';

/**
 * Enough for 32 peers connecting at once, and within the file descriptors reserved for non-client
 * use. An evicted peer dials again.
 */
export const MAX_PENDING_HANDSHAKES = 64;

export class PendingHandshakes {
  /** By host, then by remote `host:port`, oldest first. */
  readonly #byHost = new Map<string, Map<string, Socket>>();
  readonly #limit: number;
  readonly #onEvict: ((socket: Socket) => void) | undefined;
  #count = 0;

  /** @param onEvict - Called just before a connection is closed to make room. */
  constructor(limit = MAX_PENDING_HANDSHAKES, onEvict?: (socket: Socket) => void) {
    this.#limit = limit;
    this.#onEvict = onEvict;
  }

  add(socket: Socket): void {
    const remote = peerAddress(socket);
    const host = stripPort(remote);
    if (this.#count >= this.#limit) this.#evict();
    // One remote port can connect to several local addresses. Close the socket whose entry is
    // replaced.
    const previous = this.#byHost.get(host)?.get(remote);
    if (previous !== socket) previous?.destroy();
    if (previous === undefined) this.#count++;
    this.#byHost.set(host, (this.#byHost.get(host) ?? new Map()).set(remote, socket));
    socket.on('close', () => {
      // A newer connection may have reused the port.
      if (this.#byHost.get(host)?.get(remote) === socket) this.complete(remote);
    });
  }

  /** Stops tracking a connection whose handshake succeeded. */
  complete(address: string): void {
    // gRPC's `getPeer` spells IPv6 hosts differently.
    const peer = splitAddress(address);
    const remote = socketAddress(peer.host, peer.port);
    const host = stripPort(remote);
    const sockets = this.#byHost.get(host);
    if (sockets?.delete(remote)) this.#count--;
    if (sockets?.size === 0) this.#byHost.delete(host);
  }

  closeAll(): void {
    for (const sockets of this.#byHost.values())
      for (const socket of sockets.values()) socket.destroy();
  }

  /** Closes the oldest connection of the busiest host. */
  #evict(): void {
    const [oldest] = [...this.#byHost.values()].reduce((a, b) => (b.size > a.size ? b : a));
    const [remote, socket] = oldest!;
    this.#onEvict?.(socket);
    socket.destroy();
    this.complete(remote);
  }
}

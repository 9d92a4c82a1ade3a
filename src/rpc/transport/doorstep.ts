/**
 * Limits connections to the peer port that have not completed a handshake, so that they can neither
 * exhaust file descriptors nor lock out real peers. New connections are always accepted. At the
 * limit, the oldest one from the host with the most is closed, so a flooding host evicts itself.
 */
import type { Socket } from 'node:net';
import { peerAddress } from '../../common/listener.js';
import { stripPort } from '../../common/logging/rate-limited-log.js';

/**
 * Enough for a whole cluster connecting at once, and within the file descriptors reserved for
 * non-client use.
 */
export const MAX_STRANGERS = 64;

export class Doorstep {
  /** Keyed by remote `host:port`, oldest first. */
  private readonly waiting = new Map<string, Socket>();

  arrive(socket: Socket): void {
    const from = peerAddress(socket);
    if (this.waiting.size >= MAX_STRANGERS) this.sendAway();
    this.waiting.set(from, socket);
    socket.on('close', () => {
      // A newer connection may have reused the port.
      if (this.waiting.get(from) === socket) this.waiting.delete(from);
    });
  }

  /** Stops tracking a connection whose handshake succeeded. */
  letIn(from: string): void {
    this.waiting.delete(from);
  }

  private sendAway(): void {
    const byHost = new Map<string, string[]>();
    for (const from of this.waiting.keys()) {
      const host = stripPort(from);
      byHost.set(host, [...(byHost.get(host) ?? []), from]);
    }
    const [most = []] = [...byHost.values()].sort((a, b) => b.length - a.length);
    const [oldest = ''] = most;
    this.waiting.get(oldest)?.destroy();
    this.waiting.delete(oldest);
  }
}

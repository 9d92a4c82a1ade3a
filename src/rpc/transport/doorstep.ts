/**
 * Connections at the peers' port whose other end is not known yet. Strangers must neither use up
 * this node's descriptors nor keep a peer out, so nobody is refused here: a newcomer always has its
 * moment to say a hello, and where there are too many, one that has had it is closed. Of the
 * address with the most of them the oldest, so that whoever floods pushes out himself. Peers are
 * not counted: the first hello that is accepted takes a connection from here.
 */
import type { Socket } from 'node:net';
import { peerAddress } from '../../common/listener.js';
import { stripPort } from '../../common/logging/rate-limited-log.js';

/** A cluster that starts meets at once; what open files leave beside clients is for more. */
export const MAX_STRANGERS = 64;

export class Doorstep {
  /** By the other end, oldest first. */
  private readonly waiting = new Map<string, Socket>();

  arrive(socket: Socket): void {
    const from = peerAddress(socket);
    if (this.waiting.size >= MAX_STRANGERS) this.sendAway();
    this.waiting.set(from, socket);
    socket.on('close', () => {
      // Its port may be another's by now.
      if (this.waiting.get(from) === socket) this.waiting.delete(from);
    });
  }

  /** Who calls from there is a peer. */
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

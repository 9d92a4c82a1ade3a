import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { listen, readMessages } from './sockets.js';

const KINDS = ['append', 'appended', 'write', 'read', 'reply'] as const;
/** Total length (u32), kind (u8) and message ID (u32). */
const HEADER_BYTES = 9;

export type MessageKind = (typeof KINDS)[number];
type MessageHandler = (from: number, kind: MessageKind, id: number, body: Buffer) => void;

/** Plain TCP between the bare nodes, with one write per peer and event-loop iteration. */
export class Peers {
  readonly #onMessage: MessageHandler;
  readonly #sockets: Socket[] = [];
  readonly #outgoing = new Map<number, Buffer[]>();

  constructor(onMessage: MessageHandler) {
    this.#onMessage = onMessage;
  }

  /**
   * Connects to the nodes that started earlier and listens for later ones. Nodes start one at a
   * time, so the order of the connections identifies them.
   *
   * @returns The listening port.
   */
  async start(earlierPorts: readonly number[]): Promise<number> {
    for (const [peer, port] of earlierPorts.entries()) {
      const socket = connect(port, '127.0.0.1');
      await once(socket, 'connect');
      this.#register(peer, socket);
    }
    let nextPeer = earlierPorts.length + 1;
    return listen((socket) => this.#register(nextPeer++, socket));
  }

  send(to: number, kind: MessageKind, id: number, body: Buffer): void {
    const header = Buffer.allocUnsafe(HEADER_BYTES);
    header.writeUInt32LE(HEADER_BYTES + body.length, 0);
    header[4] = KINDS.indexOf(kind);
    header.writeUInt32LE(id, 5);
    if (this.#outgoing.size === 0) setImmediate(() => this.#flush());
    const buffers = this.#outgoing.get(to);
    if (buffers === undefined) this.#outgoing.set(to, [header, body]);
    else buffers.push(header, body);
  }

  #flush(): void {
    for (const [to, buffers] of this.#outgoing) this.#sockets[to]!.write(Buffer.concat(buffers));
    this.#outgoing.clear();
  }

  #register(peer: number, socket: Socket): void {
    this.#sockets[peer] = socket;
    readMessages(socket, (bytes, offset) => {
      if (bytes.length - offset < HEADER_BYTES) return 0;
      const length = bytes.readUInt32LE(offset);
      if (bytes.length - offset < length) return 0;
      const body = bytes.subarray(offset + HEADER_BYTES, offset + length);
      this.#onMessage(peer, KINDS[bytes[offset + 4]!]!, bytes.readUInt32LE(offset + 5), body);
      return length;
    });
  }
}

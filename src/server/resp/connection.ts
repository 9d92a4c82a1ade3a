/**
 * One Redis client's socket. Feeds the parser and the pipeline, and flushes replies once per
 * event-loop iteration.
 *
 * Applies back-pressure when too many commands are in flight or the client is not reading replies,
 * and disconnects a client that exceeds the output buffer limit.
 */
import type { Socket } from 'node:net';
import { Client, type ClientControl, type Mode } from './client.js';
import { type Protocol, ReplyWriter } from './codec/reply-writer.js';
import { RequestParser } from './codec/request-parser.js';
import type { DoorContext } from './context.js';
import { Pipeline } from './pipeline.js';

/** While the pipeline is blocked, the socket is paused once this much input is buffered. */
const UNREAD_BYTES = 64 * 1024;

export class Connection implements ClientControl {
  readonly client: Client;
  readonly #door: DoorContext;
  readonly #socket: Socket;
  readonly #parser: RequestParser;
  readonly #out = new ReplyWriter(2);
  readonly #pipeline: Pipeline;
  #arrived = 0;
  #pumping = false;
  #flushing = false;
  #paused = false;
  /** No more commands are accepted; the connection closes after the pending replies. */
  #ending = false;
  /** The client has finished sending, but still receives its replies. */
  #halfClosed = false;
  #closed = false;
  readonly #flush = (): void => this.#onEndOfTurn();

  constructor(door: DoorContext, socket: Socket, mode: Mode) {
    this.#door = door;
    this.#socket = socket;
    this.#parser = new RequestParser(door.limits);
    this.client = new Client({
      id: door.clients.takeId(),
      mode,
      address: `${socket.remoteAddress}:${socket.remotePort}`,
      localAddress: `${socket.localAddress}:${socket.localPort}`,
      since: door.clock.monotonic(),
      control: this,
    });
    this.#pipeline = new Pipeline(door, this.client, this.#out, {
      onProgress: () => this.#onProgress(),
    });
  }

  get unread(): number {
    return this.#parser.unreadBytes;
  }

  get unsent(): number {
    return this.#socket.writableLength + this.#out.pendingBytes + this.#pipeline.held;
  }

  get idle(): boolean {
    return this.#closed || (this.#pipeline.idle && this.#out.pendingBytes === 0);
  }

  setProtocol(protocol: Protocol): void {
    this.#out.protocol = protocol;
    this.client.protocol = protocol;
  }

  feed(line: string): void {
    this.#out.simple(line);
    // Monitors share one output limit, since all of them receive every line and may be slow.
    const share = this.#door.limits.outputBytes / this.#door.monitors.size;
    if (this.unsent > share) this.#tooSlow();
    this.#schedule();
  }

  onData(chunk: Buffer): void {
    if (this.#closed || this.#ending) return;
    this.#door.stats.inputBytes += chunk.length;
    this.#arrived = this.#door.clock.monotonic();
    this.#door.turns.begin(this.#arrived);
    this.#parser.push(chunk);
    this.#pump();
  }

  onEnd(): void {
    this.#halfClosed = true;
    this.#pump();
  }

  onDrain(): void {
    this.#goOn();
  }

  onClose(): void {
    this.#closed = true;
    this.#pipeline.close();
    this.#door.onGone(this.client);
  }

  endWhenSent(): void {
    this.#ending = true;
    this.#schedule();
  }

  destroy(): void {
    // Do not run commands that are already buffered.
    this.#ending = true;
    this.#socket.destroy();
  }

  #onProgress(): void {
    if (this.unsent > this.#door.limits.outputBytes) this.#tooSlow();
    this.#schedule();
    if (!this.#pumping) this.#pump();
  }

  /** Starts buffered commands until the input runs out or a limit is reached. */
  #pump(): void {
    if (this.#pumping || this.#closed) return;
    const { unsentBytes } = this.#door.limits;
    this.#pumping = true;
    let more = true;
    while (more && !this.#ending && this.#pipeline.open && this.unsent < unsentBytes) {
      more = this.#parser.next();
      if (more) this.#pipeline.onCommand(this.#parser.command, this.#arrived);
    }
    this.#pumping = false;
    const { error } = this.#parser;
    if (error !== null && !more && !this.#ending) {
      const { address } = this.client;
      this.#door.strangers.warn(
        address,
        { client: address, error },
        'closing redis connection after a protocol error',
      );
      this.endWhenSent();
      this.#pipeline.refuse(`ERR ${error}`);
    }
    if (this.#halfClosed && !more && this.#pipeline.idle && !this.#ending) this.endWhenSent();
    // Leave further input in the socket's buffer.
    const blocked = more && !this.#ending && this.unread >= UNREAD_BYTES;
    if (blocked !== this.#paused) {
      this.#paused = blocked;
      if (blocked) this.#socket.pause();
      else this.#socket.resume();
    }
  }

  #schedule(): void {
    if (this.#flushing || this.#closed) return;
    this.#flushing = true;
    this.#door.atTurnEnd(this.#flush);
  }

  #onEndOfTurn(): void {
    this.#flushing = false;
    if (this.#closed) return;
    const bytes = this.#out.pendingBytes;
    if (bytes > 0) this.#send(bytes);
    // Close both directions, or a client that never disconnects would keep its connection slot.
    if (this.#ending && this.#pipeline.idle) this.#socket.destroySoon();
    else this.#goOn();
  }

  #goOn(): void {
    if (this.unread > 0) this.#door.turns.begin(this.#door.clock.monotonic());
    this.#pump();
  }

  #send(bytes: number): void {
    const socket = this.#socket;
    this.#door.stats.outputBytes += bytes;
    const parts = this.#out.take();
    const [first] = parts;
    if (parts.length === 1) socket.write(first as Buffer);
    else {
      socket.cork();
      for (const part of parts) socket.write(part);
      socket.uncork();
    }
    if (socket.writableLength === 0) this.#out.rewind();
  }

  #tooSlow(): void {
    if (this.#closed) return;
    this.#closed = true;
    const { address } = this.client;
    this.#door.stats.outputLimit++;
    this.#door.strangers.warn(
      address,
      { client: address, unsent: this.unsent },
      'closed redis connection: output buffer limit exceeded',
    );
    this.destroy();
  }
}

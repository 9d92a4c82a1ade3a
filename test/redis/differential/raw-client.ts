/**
 * A client that returns replies as raw latin1 text, so that a bug in rkv's parser cannot hide a
 * difference between the servers.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';

/** A command's name and arguments, in latin1. */
export type Tokens = readonly string[];

export function encode(tokens: Tokens): Buffer {
  const parts = tokens.map((token) => `$${token.length}\r\n${token}\r\n`);
  return Buffer.from(`*${tokens.length}\r\n${parts.join('')}`, 'latin1');
}

/** Returns the end of the RESP2 or RESP3 reply that starts at `at`, or -1 if it is incomplete. */
export function endOfReply(text: string, at: number): number {
  const line = text.indexOf('\r\n', at);
  if (line < 0) return -1;
  const next = line + 2;
  const count = Number(text.slice(at + 1, line));
  switch (text[at]) {
    case '$':
    case '=':
    case '!':
      if (count < 0) return next;
      return next + count + 2 <= text.length ? next + count + 2 : -1;
    case '*':
    case '~':
    case '>':
      return endOfItems(text, next, count);
    case '%':
      return endOfItems(text, next, 2 * count);
    default:
      return next;
  }
}

function endOfItems(text: string, from: number, count: number): number {
  let end = from;
  for (let left = count; left > 0 && end >= 0; left--) end = endOfReply(text, end);
  return end;
}

/** Returned instead of a reply if the connection closed. */
export const CLOSED = 'closed';

export class RawClient {
  readonly #socket: Socket;
  #text = '';
  readonly #waiting: ((reply: string) => void)[] = [];
  #closed = false;

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.setNoDelay(true);
    socket.on('data', (bytes: Buffer) => this.#onData(bytes));
    socket.on('error', () => undefined);
    socket.on('close', () => this.#onClose());
  }

  static async connect(port: number, protocol: 2 | 3 = 2): Promise<RawClient> {
    const socket = connect(port, '127.0.0.1');
    await once(socket, 'connect');
    const client = new RawClient(socket);
    if (protocol === 3) await client.call(['HELLO', '3']);
    return client;
  }

  static async connectTls(port: number, ca: Buffer): Promise<RawClient> {
    const socket = connectTls(port, '127.0.0.1', { ca });
    await once(socket, 'secureConnect');
    return new RawClient(socket);
  }

  /** Resolves with the raw reply or `CLOSED`. Calls may be pipelined. */
  call(tokens: Tokens): Promise<string> {
    if (this.#closed) return Promise.resolve(CLOSED);
    const reply = new Promise<string>((resolve) => this.#waiting.push(resolve));
    this.#socket.write(encode(tokens));
    return reply;
  }

  /** Waits for the next unsolicited message. */
  push(): Promise<string> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Sends all commands in one write. */
  pipeline(commands: readonly Tokens[]): Promise<string[]> {
    if (this.#closed) return Promise.resolve(commands.map(() => CLOSED));
    const replies = commands.map(
      () => new Promise<string>((resolve) => this.#waiting.push(resolve)),
    );
    this.#socket.write(Buffer.concat(commands.map(encode)));
    return Promise.all(replies);
  }

  close(): void {
    this.#socket.destroy();
  }

  #onClose(): void {
    this.#closed = true;
    for (const resolve of this.#waiting.splice(0)) resolve(CLOSED);
  }

  #onData(bytes: Buffer): void {
    this.#text += bytes.toString('latin1');
    for (;;) {
      const end = this.#text === '' ? -1 : endOfReply(this.#text, 0);
      if (end < 0) return;
      const reply = this.#text.slice(0, end);
      this.#text = this.#text.slice(end);
      this.#waiting.shift()?.(reply);
    }
  }
}

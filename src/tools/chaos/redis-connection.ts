/**
 * A minimal pipelined RESP connection. It closes as soon as a reply times out, because a late reply
 * would be attributed to the next command.
 */
import { connect, type Socket } from 'node:net';
import { splitAddress } from '../../common/address.js';
import { RkvError } from '../../common/errors.js';
import { type Argument, encodeCommand } from '../../server/resp/codec/encode-command.js';
import { ReplyParser } from '../../server/resp/codec/reply-parser.js';
import type { RespValue } from '../../server/resp/codec/resp-value.js';

export type Words = readonly Argument[];

interface Asked {
  readonly count: number;
  readonly replies: RespValue[];
  readonly timer: NodeJS.Timeout;
  readonly resolve: (replies: readonly RespValue[]) => void;
  readonly reject: (error: RkvError) => void;
}

export class RedisConnection {
  readonly #socket: Socket;
  readonly #parser = new ReplyParser();
  #asked: Asked | null = null;
  #over = false;

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.setNoDelay(true);
    socket.on('data', (bytes: Buffer) => this.#onData(bytes));
    socket.on('error', () => undefined);
    socket.on('close', () => this.#end('connection closed before the reply arrived'));
  }

  /** `address` is host:port. Rejects with UNREACHABLE. */
  static open(address: string, timeoutMs: number): Promise<RedisConnection> {
    const socket = connect(splitAddress(address));
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => socket.destroy(new Error('connection timed out')), timeoutMs);
      const refuse = (error?: Error): void => {
        clearTimeout(timer);
        reject(new RkvError('UNREACHABLE', `${address}: ${error?.message ?? 'closed'}`));
      };
      socket.once('error', refuse);
      socket.once('close', () => refuse());
      socket.once('connect', () => {
        clearTimeout(timer);
        socket.removeAllListeners();
        resolve(new RedisConnection(socket));
      });
    });
  }

  get over(): boolean {
    return this.#over;
  }

  /**
   * Returns one reply per command. On timeout or disconnect, closes and rejects with
   * `OUTCOME_UNKNOWN`.
   */
  ask(commands: readonly Words[], timeoutMs: number): Promise<readonly RespValue[]> {
    if (this.#over) return Promise.reject(new RkvError('UNREACHABLE', 'connection is closed'));
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => this.#end(`no reply within ${timeoutMs} ms`), timeoutMs);
      this.#asked = { count: commands.length, replies: [], timer, resolve, reject };
      this.#socket.write(Buffer.concat(commands.map(encodeCommand)));
    });
  }

  close(): void {
    this.#end('closed');
  }

  #onData(bytes: Buffer): void {
    this.#parser.push(bytes);
    try {
      for (let value = this.#parser.next(); value !== undefined; value = this.#parser.next()) {
        this.#take(value);
      }
    } catch {
      this.#end('reply is not valid RESP');
    }
  }

  #take(value: RespValue): void {
    const asked = this.#asked;
    if (asked === null) {
      this.#end('unsolicited reply');
      return;
    }
    asked.replies.push(value);
    if (asked.replies.length < asked.count) return;
    clearTimeout(asked.timer);
    this.#asked = null;
    asked.resolve(asked.replies);
  }

  #end(why: string): void {
    this.#over = true;
    this.#socket.destroy();
    const asked = this.#asked;
    if (asked === null) return;
    this.#asked = null;
    clearTimeout(asked.timer);
    asked.reject(new RkvError('OUTCOME_UNKNOWN', why));
  }
}

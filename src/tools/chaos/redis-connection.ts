/**
 * A minimal pipelined RESP connection. It closes as soon as a reply times out, because a late reply
 * would be attributed to the next command.
 */
import { connect, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { splitAddress } from '../../common/address.js';
import { RkvError } from '../../common/errors.js';
import { type Argument, encodeCommand } from '../../server/resp/codec/encode-command.js';
import { ReplyParser } from '../../server/resp/codec/reply-parser.js';
import type { RespValue } from '../../server/resp/codec/resp-value.js';

export type CommandArgs = readonly Argument[];

interface PendingPipeline {
  readonly count: number;
  readonly replies: RespValue[];
  readonly timer: NodeJS.Timeout;
  readonly resolve: (replies: readonly RespValue[]) => void;
  readonly reject: (error: RkvError) => void;
}

export class RedisConnection {
  readonly #socket: Socket;
  readonly #parser = new ReplyParser();
  #pending: PendingPipeline | null = null;
  #closed = false;

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.setNoDelay(true);
    socket.on('data', (bytes: Buffer) => this.#onData(bytes));
    socket.on('error', () => undefined);
    socket.on('close', () => this.#destroy('connection closed before the reply arrived'));
  }

  /** `address` is host:port. Rejects with UNREACHABLE. */
  static open(
    address: string,
    timeoutMs: number,
    tls?: ConnectionOptions,
  ): Promise<RedisConnection> {
    const target = splitAddress(address);
    const socket: Socket = tls ? connectTls({ ...target, ...tls }) : connect(target);
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => socket.destroy(new Error('connection timed out')), timeoutMs);
      const fail = (error?: Error): void => {
        clearTimeout(timer);
        reject(new RkvError('UNREACHABLE', `${address}: ${error?.message ?? 'closed'}`));
      };
      socket.once('error', fail);
      socket.once('close', () => fail());
      socket.once(tls ? 'secureConnect' : 'connect', () => {
        clearTimeout(timer);
        resolve(new RedisConnection(socket));
      });
    });
  }

  get closed(): boolean {
    return this.#closed;
  }

  /**
   * Returns one reply per command. On timeout or disconnect, closes and rejects with
   * `OUTCOME_UNKNOWN`.
   */
  send(commands: readonly CommandArgs[], timeoutMs: number): Promise<readonly RespValue[]> {
    if (this.#closed) return Promise.reject(new RkvError('UNREACHABLE', 'connection is closed'));
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => this.#destroy(`no reply within ${timeoutMs} ms`), timeoutMs);
      this.#pending = { count: commands.length, replies: [], timer, resolve, reject };
      this.#socket.write(Buffer.concat(commands.map(encodeCommand)));
    });
  }

  close(): void {
    this.#destroy('closed');
  }

  #onData(bytes: Buffer): void {
    this.#parser.push(bytes);
    try {
      for (let value = this.#parser.next(); value !== undefined; value = this.#parser.next()) {
        this.#onReply(value);
      }
    } catch {
      this.#destroy('reply is not valid RESP');
    }
  }

  #onReply(value: RespValue): void {
    const pending = this.#pending;
    if (pending === null) {
      this.#destroy('unsolicited reply');
      return;
    }
    pending.replies.push(value);
    if (pending.replies.length < pending.count) return;
    clearTimeout(pending.timer);
    this.#pending = null;
    pending.resolve(pending.replies);
  }

  #destroy(reason: string): void {
    this.#closed = true;
    this.#socket.destroy();
    const pending = this.#pending;
    if (pending === null) return;
    this.#pending = null;
    clearTimeout(pending.timer);
    pending.reject(new RkvError('OUTCOME_UNKNOWN', reason));
  }
}

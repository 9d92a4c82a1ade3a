import type { Socket } from 'node:net';
import { COLON, DOLLAR, LF, MINUS, STAR, ZERO } from '../../../test/redis/support/ascii.js';
import { ReplyParser } from '../../../test/redis/support/reply-parser.js';
import { type Plain, plain } from '../../../test/redis/support/resp-client.js';

const TIMEOUT_MS = 60_000;

/** Finds the end of RESP2 replies without parsing them, which would take longer than Redis does. */
export class ReplyCounter {
  hasError = false;
  /** The values that have not begun, including the items of open arrays. */
  #missing: number;
  /** What remains of the current bulk string. */
  #skip = 0;
  /** The first byte of the current line, or 0 between lines. */
  #type = 0;
  /** The number on the current line, or -1 if it is negative. */
  #length = 0;

  constructor(replies: number) {
    this.#missing = replies;
  }

  /** Returns whether all replies are complete. */
  push(chunk: Uint8Array): boolean {
    let offset = this.#skip;
    while (offset < chunk.length) {
      const byte = chunk[offset++]!;
      if (this.#type === 0) {
        this.#type = byte;
        this.#length = 0;
      } else if (byte === LF) offset += this.#endLine();
      else if (byte === MINUS || this.#length < 0) this.#length = -1;
      else if (byte >= ZERO && byte < COLON) this.#length = 10 * this.#length + byte - ZERO;
    }
    this.#skip = offset - chunk.length;
    return this.#missing === 0 && this.#skip === 0;
  }

  /** Returns the number of bytes that belong to the value after its first line. */
  #endLine(): number {
    const type = this.#type;
    this.#type = 0;
    this.#missing += type === STAR ? Math.max(0, this.#length) - 1 : -1;
    this.hasError ||= type === MINUS;
    return type === DOLLAR && this.#length >= 0 ? this.#length + 2 : 0;
  }
}

export interface TimedReplies {
  readonly ms: number;
  readonly hasError: boolean;
  /** Parses the replies. */
  replies(): Plain[];
}

export const encodeLatin1 = (args: readonly string[]): string =>
  `*${args.length}\r\n${args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join('')}`;

function parse(chunks: readonly Buffer[]): Plain[] {
  const parser = new ReplyParser();
  const replies: Plain[] = [];
  parser.push(Buffer.concat(chunks));
  for (let value = parser.next(); value !== undefined; value = parser.next())
    replies.push(plain(value));
  return replies;
}

/** Sends a pipeline of Latin-1 arguments, and measures the time until the last byte of its replies. */
export function timePipeline(
  socket: Socket,
  commands: readonly (readonly string[])[],
): Promise<TimedReplies> {
  const request = Buffer.from(commands.map(encodeLatin1).join(''), 'latin1');
  const counter = new ReplyCounter(commands.length);
  const chunks: Buffer[] = [];
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`${commands[0]![0]} timed out`)), TIMEOUT_MS);
    const sentAt = performance.now();
    socket.on('data', function onData(chunk: Buffer) {
      chunks.push(chunk);
      if (!counter.push(chunk)) return;
      const ms = performance.now() - sentAt;
      resolve({ ms, hasError: counter.hasError, replies: () => parse(chunks) });
      socket.off('data', onData);
      clearTimeout(timer);
    });
    socket.write(request);
  });
}

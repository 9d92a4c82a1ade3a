/** Converts the messages of a RESP2 subscriber to server-sent events, such as `data: message,news,hello`. */

import { StringDecoder } from 'node:string_decoder';
import { type BulkPart, RespScanner } from './resp-scanner.js';

const LINE_BREAK = /[\r\n]/;

export class EventFormatter {
  /** Set if the subscription was refused. */
  failure: string | null = null;
  /** The size of the string that is being collected. */
  bufferedBytes = 0;
  readonly #scanner = new RespScanner();
  readonly #decoder = new StringDecoder();
  readonly #parts: string[] = [];
  #isInEvent = false;

  /** Whether the text so far ends in the middle of an event. */
  get isInEvent(): boolean {
    return this.#isInEvent;
  }

  /** Yields the text for the next bytes of the connection, in pieces of bounded size. */
  *format(chunk: Buffer): Generator<string, void, undefined> {
    for (const token of this.#scanner.scan(chunk)) {
      if (token.kind === 'error') this.failure = token.text;
      else if (token.kind === 'bulk') yield* this.#formatBulk(token);
      else if (token.kind === 'integer') yield `,${token.text}`;
      else if (token.kind === 'array-end') {
        this.#isInEvent = false;
        yield '\n\n';
      }
    }
  }

  /**
   * Upstash's client takes each line for a message, so a line break would let a payload forge one.
   * Such a payload is sent as a JSON string, which the client decodes.
   */
  *#formatBulk({ bytes, isLast }: BulkPart): Generator<string, void, undefined> {
    this.#parts.push(isLast ? this.#decoder.end(bytes) : this.#decoder.write(bytes));
    this.bufferedBytes += bytes.length;
    if (!isLast) return;
    const parts = this.#parts.splice(0);
    const prefix = this.#isInEvent ? ',' : 'data: ';
    this.#isInEvent = true;
    yield prefix;
    if (parts.some((part) => LINE_BREAK.test(part))) {
      yield '"';
      for (const part of parts) yield JSON.stringify(part).slice(1, -1);
      yield '"';
    } else yield* parts;
    this.bufferedBytes = 0;
  }
}

/** A key on a server, which may be Redis or rkv, and the ways to page through its value. */
import { toPairs } from '../../api/reply.js';
import { RkvError } from '../../common/errors.js';
import { CHUNK_BYTES, CHUNK_ITEMS, payloadBytes, type ReadOptions } from './records.js';

/** Runs a command. `Shape` is its known reply, with Buffers for strings. Rejects with an `RkvError`. */
export type Call = <Shape>(name: string, ...args: (string | number | Buffer)[]) => Promise<Shape>;

export interface SourceDatabase {
  readonly database: number;
  readonly call: Call;
  readonly hasFieldExpiry: boolean;
  readonly onOmitted?: ReadOptions['onOmitted'];
}

export interface KeyInfo {
  readonly key: Buffer;
  readonly type: string;
  /** Unix milliseconds. */
  readonly expiresAt: number | null;
  /** The length of a string whose `value` is unknown, or the estimated size of a collection. */
  readonly bytes: number;
  /** The value of a string, if it is already known. */
  readonly value?: Buffer;
}

export class SourceKey {
  readonly server: SourceDatabase;
  readonly info: KeyInfo;
  /** Adapts to the size of the elements, which is unknown until some have been read. */
  #pageSize: number;

  constructor(server: SourceDatabase, info: KeyInfo) {
    this.server = server;
    this.info = info;
    this.#pageSize = info.bytes > CHUNK_BYTES ? 1 : CHUNK_ITEMS;
  }

  /** Runs a command whose first argument is the key. */
  call<Shape>(name: string, ...args: (string | number | Buffer)[]): Promise<Shape> {
    return this.server.call(name, this.info.key, ...args);
  }

  /** Returns a page and the number of elements that were requested for it. */
  async fetch<Page>(
    request: (count: number) => Promise<Page>,
  ): Promise<{ page: Page; count: number }> {
    const count = this.#pageSize;
    try {
      const page = await request(count);
      const itemsPerChunk = Math.ceil((count * CHUNK_BYTES) / payloadBytes(page));
      this.#pageSize = Math.min(itemsPerChunk, 4 * count, CHUNK_ITEMS);
      return { page, count };
    } catch (error) {
      const code = error instanceof RkvError && error.code;
      if (count === 1 || (code !== 'REPLY_TOO_LARGE' && code !== 'TOO_LARGE')) throw error;
      this.#pageSize = 1;
      return this.fetch(request);
    }
  }

  /** Yields the nonempty pages of a command such as HSCAN. */
  async *scan(command: string): AsyncGenerator<Buffer[]> {
    let cursor = '0';
    do {
      const { page } = await this.fetch((count) =>
        this.call<[Buffer, Buffer[]]>(command, cursor, 'COUNT', count),
      );
      const [next, items] = page;
      if (items.length > 0) yield items;
      cursor = next.toString();
    } while (cursor !== '0');
  }
}

/** Decodes a map, which is flat in RESP2 and a list of pairs in rkv's client. */
export const toProperties = (reply: unknown[]): Record<string, unknown> =>
  Object.fromEntries(Array.isArray(reply[0]) ? (reply as [Buffer, unknown][]) : toPairs(reply));

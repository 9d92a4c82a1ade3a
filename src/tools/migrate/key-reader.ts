/** Reads keys of any size as records, with commands that both Redis and rkv understand. */
import { RkvError } from '../../api/errors.js';
import { bytesField, formatTimestamp } from '../../api/kv-json.js';
import { MAX_VALUE_BYTES } from '../../api/limits.js';
import { toPairs } from '../../api/reply.js';
import { formatId, MAX_ID, parseId } from '../../kv/types/stream-id.js';
import { OMISSIONS } from './omissions.js';
import {
  CHUNK_BYTES,
  CHUNK_ITEMS,
  describeKey,
  type Element,
  type HashField,
  type KeyRecord,
  lazyChunks,
  payloadBytes,
  type ReadOptions,
  type StreamItem,
  toChunks,
  toJsonBytes,
  toScore,
  withContext,
} from './records.js';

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

/** Yields each key's records in order. Keys that have disappeared are left out. */
export async function* readKeys(
  source: SourceDatabase,
  keys: readonly KeyInfo[],
): AsyncGenerator<KeyRecord> {
  for (const chunk of lazyChunks(keys, ({ bytes }) => bytes)) {
    // Most keys have one record, so fetching the first ones together hides nearly all round trips.
    const started = await Promise.all(
      chunk.map(async (info) => {
        const records = new KeyReader(source, info).records();
        return { records, first: await records.next() };
      }),
    );
    for (const { first, records } of started) {
      if (first.done) continue;
      yield first.value;
      if (first.value.more) yield* records;
    }
  }
}

/** Decodes a map, which is flat in RESP2 and a list of pairs in rkv's client. */
const toProperties = (reply: unknown[]): Record<string, unknown> =>
  Object.fromEntries(Array.isArray(reply[0]) ? (reply as [Buffer, unknown][]) : toPairs(reply));

/** A score is text in RESP2, and may be a number in rkv's client. */
export function parseScore(reply: Buffer | number): number | 'inf' | '-inf' {
  if (typeof reply === 'number') return toScore(reply);
  const text = reply.toString();
  return text === 'inf' || text === '-inf' ? text : Number(text);
}

class KeyReader {
  readonly #source: SourceDatabase;
  readonly #info: KeyInfo;
  /** Adapts to the size of the elements, which is unknown until some have been read. */
  #pageSize: number;

  constructor(source: SourceDatabase, info: KeyInfo) {
    this.#source = source;
    this.#info = info;
    this.#pageSize = info.bytes > CHUNK_BYTES ? 1 : CHUNK_ITEMS;
  }

  async *records(): AsyncGenerator<KeyRecord, void> {
    const { database, call } = this.#source;
    const { key, type, expiresAt, bytes } = this.#info;
    const header = {
      database,
      ...bytesField('key', key),
      type,
      expiresAt: formatTimestamp(expiresAt),
    };
    try {
      if (type === 'string' && bytes > MAX_VALUE_BYTES) {
        for (let part = 0, start = 0; start < bytes; part++, start += CHUNK_BYTES) {
          const end = Math.min(start + CHUNK_BYTES, bytes);
          const piece = await call<Buffer>('GETRANGE', key, start, end - 1);
          if (part === 0 && piece.length === 0) return;
          if (piece.length < end - start)
            throw new RkvError(
              'CONFLICT',
              'it was deleted or shortened while being read; try again',
            );
          // As text, each zero byte of a bitmap would take six characters.
          yield { ...header, type, part, more: end < bytes, valueBase64: piece.toString('base64') };
        }
        return;
      }
      if (type === 'string') {
        const value = this.#info.value ?? (await call<Buffer | null>('GET', key));
        if (value !== null) yield Object.assign(header, bytesField('value', value)) as KeyRecord;
        return;
      }
      if (type === 'ReJSON-RL') {
        const text = await call<Buffer | null>('JSON.GET', key);
        if (text !== null) yield { ...header, type, value: toJsonBytes(text) };
        return;
      }
      let part = 0;
      let rest: Element[] = [];
      for await (const page of this.#pages()) {
        const chunks = toChunks(rest.concat(page));
        rest = chunks.pop() ?? [];
        for (const value of chunks)
          yield { ...header, part: part++, more: true, value } as KeyRecord;
      }
      if (rest.length > 0)
        yield Object.assign(header, part > 0 && { part }, { value: rest }) as KeyRecord;
    } catch (error) {
      throw withContext(describeKey(header), error);
    }
  }

  #pages(): AsyncIterable<Element[]> {
    switch (this.#info.type) {
      case 'list':
        return this.#list();
      case 'set':
        return this.#scan('SSCAN', (members) => members.map(toJsonBytes));
      case 'hash':
        return this.#scan('HSCAN', (items) => this.#hashFields(toPairs(items)));
      case 'zset':
        return this.#scan('ZSCAN', (items) =>
          toPairs(items).map(([member, score]) => ({
            member: toJsonBytes(member),
            score: parseScore(score),
          })),
        );
      default:
        return this.#stream();
    }
  }

  /** Returns a page and the number of elements that were requested for it. */
  async #fetch<Page>(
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
      return this.#fetch(request);
    }
  }

  async *#list(): AsyncGenerator<Element[]> {
    for (let start = 0; ; ) {
      const { page, count } = await this.#fetch((size) =>
        this.#source.call<Buffer[]>('LRANGE', this.#info.key, start, start + size - 1),
      );
      yield page.map(toJsonBytes);
      if (page.length < count) return;
      start += count;
    }
  }

  async *#scan(
    command: string,
    decode: (items: Buffer[]) => Element[] | Promise<Element[]>,
  ): AsyncGenerator<Element[]> {
    let cursor = '0';
    do {
      const { page } = await this.#fetch((count) =>
        this.#source.call<[Buffer, Buffer[]]>(command, this.#info.key, cursor, 'COUNT', count),
      );
      const [next, items] = page;
      if (items.length > 0) yield decode(items);
      cursor = next.toString();
    } while (cursor !== '0');
  }

  async #hashFields(pairs: readonly [Buffer, Buffer][]): Promise<HashField[]> {
    const { call, hasFieldExpiry } = this.#source;
    const names = pairs.map(([name]) => name);
    const times = hasFieldExpiry
      ? await call<number[]>('HPEXPIRETIME', this.#info.key, 'FIELDS', names.length, ...names)
      : [];
    return pairs.flatMap(([name, value], i) => {
      const field = { field: toJsonBytes(name), value: toJsonBytes(value) };
      const time = times[i] ?? -1;
      if (time === -1) return field;
      return time < 0 ? [] : { ...field, expiresAt: formatTimestamp(time) };
    });
  }

  /** Pages through rows that start with a stream ID. Exclusive ranges would need Redis 6.2. */
  async *#byId<Row extends [Buffer, ...unknown[]]>(
    request: (start: Buffer, count: number) => Promise<Row[]>,
  ): AsyncGenerator<Row[]> {
    for (let start = 0n; start <= MAX_ID; ) {
      const { page, count } = await this.#fetch((size) =>
        request(Buffer.from(formatId(start)), size),
      );
      yield page;
      if (page.length < count) return;
      start = parseId((page.at(-1) as Row)[0]) + 1n;
    }
  }

  async *#stream(): AsyncGenerator<StreamItem[]> {
    const { call } = this.#source;
    const { key } = this.#info;
    let length = 0;
    for await (const entries of this.#byId<[Buffer, Buffer[]]>((start, count) =>
      call('XRANGE', key, start, '+', 'COUNT', count),
    )) {
      length += entries.length;
      yield entries.map(([id, fields]) => ({
        kind: 'entry',
        id: id.toString(),
        fields: fields.map(toJsonBytes),
      }));
    }
    try {
      // Read after the entries, so that the counters cover all of them.
      const info = toProperties(await call('XINFO', 'STREAM', key));
      if (Number(info['pids-tracked']) > 0) this.#source.onOmitted?.(OMISSIONS.producers);
      const entriesAdded = Number(info['entries-added'] ?? length);
      yield [
        {
          kind: 'counters',
          lastId: String(info['last-generated-id']),
          entriesAdded,
          maxDeletedId: String(info['max-deleted-entry-id'] ?? '0-0'),
        },
      ];
      for (const group of await call<unknown[][]>('XINFO', 'GROUPS', key))
        yield* this.#group(toProperties(group), entriesAdded);
    } catch (error) {
      // The stream may expire while it is being read.
      if ((await call<number>('EXISTS', key)) === 1) throw error;
    }
  }

  async *#group(info: Record<string, unknown>, entriesAdded: number): AsyncGenerator<StreamItem[]> {
    const { call } = this.#source;
    const { key } = this.#info;
    const name = info.name as Buffer;
    const group = toJsonBytes(name);
    const entriesRead = Number(info['entries-read'] ?? Infinity);
    yield [
      {
        kind: 'group',
        group,
        lastDeliveredId: String(info['last-delivered-id']),
        // The group may have read entries that were added after the counters were read.
        entriesRead: entriesRead > entriesAdded ? null : entriesRead,
      },
    ];
    const consumers = await call<unknown[][]>('XINFO', 'CONSUMERS', key, name);
    yield consumers.map((consumer) => ({
      kind: 'consumer',
      group,
      consumer: toJsonBytes(toProperties(consumer).name as Buffer),
    }));
    for await (const entries of this.#byId<[Buffer, Buffer, number, number]>((start, count) =>
      call('XPENDING', key, name, start, '+', count),
    )) {
      yield entries.map(([id, consumer, idleMs, deliveryCount]) => ({
        kind: 'pending',
        group,
        consumer: toJsonBytes(consumer),
        id: id.toString(),
        deliveredAt: new Date(Date.now() - idleMs).toISOString(),
        deliveryCount: Number(deliveryCount),
      }));
    }
  }
}

/** Reads keys of any type for the dashboard. */
import type { BytesPreview, KeyDetails, KeySize } from '../api/key-details.js';
import { type AggregateReply, bulk, type Reply, toPairs } from '../api/reply.js';
import type { ValueTypeName } from '../api/value-types.js';
import { asBuffer, toByteKey } from '../common/bytes.js';
import { formatInteger } from '../common/decimal.js';
import { formatDouble } from '../common/double.js';
import { RkvError } from '../common/errors.js';
import { type CallContext, checkInteger, type KvService } from './kv-service.js';

interface Page {
  /** '0' for the first page. */
  readonly cursor: string;
  /** Whether long values are returned whole, instead of their start. */
  readonly isWhole: boolean;
}

type ContentsPage = NonNullable<KeyDetails['contents']>;
type Elements = Pick<ContentsPage, 'cursor'> & {
  readonly elements: readonly (readonly Uint8Array[])[];
};

const INSPECT_ATTEMPTS = 3;
const ELEMENTS_PER_PAGE = 100;
export const ELEMENT_PREVIEW_BYTES = 1024;
const TEXT_PREVIEW_BYTES = 128 * 1024;
const STRING_PAGE_BYTES = 1024 * 1024;
/** Keeps one locked key from holding up a whole page of sizes. */
const SIZE_TIMEOUT_MS = 1000;

const isContinuationByte = (byte = 0): boolean => (byte & 0xc0) === 0x80;

/** Does not cut within a UTF-8 character, which would make text look binary. */
export function preview(bytes: Uint8Array, maxBytes: number): BytesPreview {
  let end = Math.min(bytes.length, maxBytes);
  while (end > maxBytes - 3 && isContinuationByte(bytes[end])) end--;
  return { base64: asBuffer(bytes).toString('base64', 0, end), totalBytes: bytes.length };
}

/** Pages an ordered collection. The cursor is the index of the page's first element. */
function indexPage(cursor: string, count: number, length: number) {
  const first = checkInteger('cursor', Number(cursor), 0);
  const end = first + count;
  return { first, last: end - 1, next: end < length ? String(end) : null };
}

/** Runs a command on the inspected key. `args` follow the key. */
type KeyCall = <Shape extends Reply>(name: string, ...args: (string | number)[]) => Promise<Shape>;

interface CollectionView {
  readonly lengthCommand: string;
  /** Reads about `count` of the collection's `length` elements. */
  read(call: KeyCall, cursor: string, count: number, length: number): Promise<Elements>;
}

const scanned = (
  lengthCommand: string,
  scanCommand: string,
  toElements: (items: Uint8Array[]) => Elements['elements'],
): CollectionView => ({
  lengthCommand,
  async read(call, cursor, count) {
    const reply = await call<[Uint8Array, Uint8Array[]]>(scanCommand, cursor, 'COUNT', count);
    const next = toByteKey(reply[0]);
    return { elements: toElements(reply[1]), cursor: next === '0' ? null : next };
  },
});

/** Null for a type that is shown as one text. */
const COLLECTIONS: Readonly<Record<ValueTypeName, CollectionView | null>> = {
  string: null,
  'ReJSON-RL': null,
  hash: scanned('hlen', 'hscan', toPairs),
  set: scanned('scard', 'sscan', (members) => members.map((member) => [member])),
  list: {
    lengthCommand: 'llen',
    async read(call, cursor, count, length) {
      const { first, last, next } = indexPage(cursor, count, length);
      const items = await call<Uint8Array[]>('lrange', first, last);
      return { elements: items.map((item, i) => [formatInteger(first + i), item]), cursor: next };
    },
  },
  zset: {
    lengthCommand: 'zcard',
    async read(call, cursor, count, length) {
      const { first, last, next } = indexPage(cursor, count, length);
      const { items } = await call<AggregateReply>('zrange', first, last, 'WITHSCORES');
      const pairs = toPairs(items) as [Uint8Array, Extract<Reply, { kind: 'double' }>][];
      const elements = pairs.map(([member, score]) => [member, bulk(formatDouble(score.value))]);
      return { elements, cursor: next };
    },
  },
  stream: {
    lengthCommand: 'xlen',
    async read(call, cursor, count) {
      const entries = await call<[Uint8Array, Uint8Array[]][]>(
        'xrange',
        cursor,
        '+',
        'COUNT',
        count + 1,
      );
      const [next] = entries.splice(count);
      const [equals, space] = [bulk('='), bulk(' ')];
      const elements = entries.map(([id, fields]) => [
        id,
        Buffer.concat(fields.flatMap((part, i) => [i % 2 === 0 ? space : equals, part]).slice(1)),
      ]);
      return { elements, cursor: next === undefined ? null : toByteKey(next[0]) };
    },
  },
};

/** Undefined for a type that only a newer node knows. */
const collectionView = (type: string): CollectionView | null | undefined =>
  COLLECTIONS[type as ValueTypeName];

export class KeyInspector {
  readonly #kv: KvService;

  constructor(kv: KvService) {
    this.#kv = kv;
  }

  /**
   * Returns the metadata of a key of any type, and one page of its contents. They belong to the
   * returned revision, unless the key changes during every attempt to read it. The revision is then
   * older than the contents, so a write that is conditional on it fails.
   *
   * @throws {RkvError} `NOT_FOUND`.
   */
  async inspect(context: CallContext, key: Uint8Array, page: Page) {
    const readRevision = async () =>
      (await this.#kv.call<[number]>(context, 'rkv.revision', [key]))[0];
    // A batch would be atomic, but it counts as a write, and the dashboard polls.
    for (let attempt = 1; ; attempt++) {
      const revision = await readRevision();
      if (revision <= 0) throw new RkvError('NOT_FOUND', 'the key does not exist');
      const details = this.#readDetails(context, key, page);
      // A concurrent write can also make a read fail, by changing the type.
      await details.catch(() => undefined);
      if (attempt === INSPECT_ATTEMPTS || (await readRevision()) === revision)
        return { revision, ...(await details) };
    }
  }

  /** Reads the size of a key from its metadata, without visiting its elements. Never rejects. */
  async size(context: CallContext, key: Uint8Array, type: string): Promise<KeySize> {
    const brief = { ...context, timeoutMs: SIZE_TIMEOUT_MS, isTimeoutStrict: true };
    const read = (name?: string) =>
      name === undefined
        ? null
        : this.#kv.call<number | null>(brief, name, [key]).catch(() => null);
    const storedBytes = read('memory|usage');
    return {
      elements: await read(collectionView(type)?.lengthCommand),
      storedBytes: await storedBytes,
    };
  }

  async #readDetails(context: CallContext, key: Uint8Array, page: Page) {
    const type = await this.#kv.call<string>(context, 'type', [key]);
    if (type === 'none') throw new RkvError('NOT_FOUND', 'the key does not exist');
    const contents = await this.#readContents(context, key, type, page);
    const ttlMs = Number(await this.#kv.call(context, 'pttl', [key]));
    return { type, ttlMs: ttlMs < 0 ? null : ttlMs, contents };
  }

  /** A page of large elements can exceed the limit of a reply, so it is read again with fewer. */
  async #readContents(
    context: CallContext,
    key: Uint8Array,
    type: string,
    page: Page,
  ): Promise<ContentsPage | null> {
    const view = collectionView(type);
    if (view === undefined) return null;
    if (view === null) return this.#readText(context, key, type, page);
    const call: KeyCall = (name, ...args) => this.#kv.call(context, name, [key, ...args]);
    const length = await call<number>(view.lengthCommand);
    for (let count = ELEMENTS_PER_PAGE; ; count /= 10) {
      try {
        const found = await view.read(call, page.cursor, count, length);
        const maxBytes = page.isWhole ? Infinity : ELEMENT_PREVIEW_BYTES;
        const toPreviews = (cells: readonly Uint8Array[]) =>
          cells.map((cell) => preview(cell, maxBytes));
        return { length, elements: found.elements.map(toPreviews), cursor: found.cursor };
      } catch (error) {
        if (count === 1 || (error as RkvError).code !== 'REPLY_TOO_LARGE') throw error;
      }
    }
  }

  /** The cursor of a string is an offset. A document has one page, because it is indented as a whole. */
  async #readText(
    context: CallContext,
    key: Uint8Array,
    type: string,
    { cursor, isWhole }: Page,
  ): Promise<ContentsPage | null> {
    if (type !== 'string') {
      const text = await this.#kv.call<Uint8Array | null>(context, 'json.get', [key]);
      const elements = text && [[preview(text, isWhole ? Infinity : TEXT_PREVIEW_BYTES)]];
      return elements && { length: text.length, elements, cursor: null };
    }
    const length = await this.#kv.call<number>(context, 'strlen', [key]);
    const start = checkInteger('cursor', Number(cursor), 0);
    const maxBytes = isWhole ? STRING_PAGE_BYTES : TEXT_PREVIEW_BYTES;
    // GETRANGE includes its end, and that byte shows whether the page would end within a character.
    const bytes = await this.#kv.call<Uint8Array>(context, 'getrange', [
      key,
      start,
      start + maxBytes,
    ]);
    const { base64 } = preview(bytes, maxBytes);
    const end = start + Buffer.byteLength(base64, 'base64');
    const elements = [[{ base64, totalBytes: (isWhole ? end : length) - start }]];
    return { length, elements, cursor: isWhole && end < length ? String(end) : null };
  }
}

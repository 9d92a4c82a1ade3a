/** Reads one run. What it returns may be shared with other readers, and must not be modified. */

import { partitionPoint } from '../../../../common/binary-search.js';
import { type ByteKey, EMPTY_BYTES } from '../../../../common/bytes.js';
import type { Revision } from '../../../../shard/ids.js';
import { setBit } from './bitmap.js';
import {
  type DecodedBlock,
  decodeBlobs,
  decodeNumbers,
  decodeStrings,
  decodeTable,
  type TableBlock,
} from './block-codec.js';
import { andThen, ByteCursor, PositionReader } from './byte-cursor.js';
import type { Checkpoint } from './checkpoint.js';
import {
  type BlockInfo,
  DEFAULT_BLOCK_LIMITS,
  MAX_FENCE_BYTES,
  type RunHeader,
  STREAMS,
} from './header.js';
import type {
  Bitmap,
  BlobBlock,
  BlockBounds,
  BlockSummary,
  DocumentRef,
  MaybePromise,
  NumberBlock,
  Postings,
  StringBlock,
  TermEntry,
} from './types.js';

/** Returns the payload of a block. Throws if the block is missing, or has another checksum. */
export type BlockSource = (stream: number, number: number, crc: number) => MaybePromise<Uint8Array>;

export interface DecodedBlocks {
  get(info: BlockInfo): DecodedBlock | undefined;
  set(info: BlockInfo, block: DecodedBlock): void;
}

/** An entry of the stream `documents`. */
export interface StoredRef extends DocumentRef {
  /** One of `DOCUMENT_STATUS`. */
  readonly status: number;
}

type Decode<T> = (payload: Uint8Array, bounds: BlockBounds) => T;

const NO_BLOCKS: readonly BlockInfo[] = [];
const ABSENT_DOCUMENTS = DEFAULT_BLOCK_LIMITS.columnDocuments;
const NO_NUMBERS = new Float64Array(ABSENT_DOCUMENTS).fill(Number.NaN);
const NO_ORDINALS = new Int32Array(ABSENT_DOCUMENTS).fill(-1);
const NO_OFFSETS = new Uint32Array(ABSENT_DOCUMENTS + 1);

const CHUNK_POSTINGS = 1024;
const CHUNK: Postings = {
  docs: new Uint32Array(CHUNK_POSTINGS),
  frequencies: new Uint32Array(CHUNK_POSTINGS),
};

const asPage: Decode<Uint8Array> = (payload) => payload;

export const documentAt = ({ names, fields }: TableBlock, i: number): StoredRef => ({
  key: names[i]!,
  bucket: fields[0]![i]! | 0,
  revision: fields[1]![i] as Revision,
  crc: fields[2]![i]!,
  status: fields[3]![i]! | 0,
});

export const termAt = ({ names, fields }: TableBlock, i: number): TermEntry => ({
  term: names[i]!,
  count: fields[0]![i]! | 0,
  postingsAt: fields[1]![i]!,
  postingsBytes: fields[2]![i]!,
  positionsAt: fields[3]![i]!,
  positionsBytes: fields[4]![i]!,
});

/** The number of the block's names that are below `name`. */
const rankIn = ({ names }: TableBlock, name: ByteKey): number =>
  partitionPoint(names.length, (i) => names[i]! < name);

export class Run {
  readonly header: RunHeader;
  /** The number of documents, including deleted ones. */
  readonly size: number;
  readonly bytes: number;
  readonly #source: BlockSource;
  readonly #cache: DecodedBlocks | null;
  readonly #streams: ReadonlyMap<number, readonly BlockInfo[]>;

  constructor(header: RunHeader, source: BlockSource, cache: DecodedBlocks | null) {
    this.header = header;
    this.size = header.size;
    this.bytes = header.bytes;
    this.#source = source;
    this.#cache = cache;
    this.#streams = new Map(header.streams.map(({ stream, blocks }) => [stream, blocks]));
  }

  /** The same run, for a reader that passes over all blocks once, and should evict none from the cache. */
  uncached(): Run {
    return new Run(this.header, this.#source, null);
  }

  // Documents.

  document(doc: number): MaybePromise<StoredRef> {
    const block = this.table(STREAMS.documents, this.#blockOf(STREAMS.documents, doc));
    return andThen(block, (found) => documentAt(found, doc - found.start));
  }

  /** Yields all documents in order, a block at a time. */
  async *documents(): AsyncGenerator<StoredRef[], void> {
    for (const number of this.#blocks(STREAMS.documents).keys()) {
      const block = await this.table(STREAMS.documents, number);
      yield block.names.map((_, i) => documentAt(block, i));
    }
  }

  /**
   * Finds the documents of some keys, and reads each block once.
   *
   * @param keys - Sorted.
   * @param checkpoint - Awaited after each block.
   */
  async findAll(
    keys: readonly ByteKey[],
    onFound: (position: number, doc: number, ref: StoredRef) => void,
    checkpoint?: Checkpoint,
  ): Promise<void> {
    const lastBlock = this.blocks(STREAMS.documents).length - 1;
    for (let next = 0; next < keys.length;) {
      const number = await this.#seek(STREAMS.documents, keys[next]!);
      const block = await this.table(STREAMS.documents, number);
      const last = block.names.at(-1)!;
      do {
        const i = rankIn(block, keys[next]!);
        if (block.names[i] === keys[next]) onFound(next, block.start + i, documentAt(block, i));
      } while (++next < keys.length && keys[next]! <= last);
      await checkpoint?.();
      if (number === lastBlock) return;
    }
  }

  // Terms.

  term(term: ByteKey): MaybePromise<TermEntry | null> {
    if (!this.#streams.has(STREAMS.terms)) return null;
    return andThen(this.#blockWith(STREAMS.terms, term), (block) => {
      const i = rankIn(block, term);
      return block.names[i] === term ? termAt(block, i) : null;
    });
  }

  /** Yields the terms with `from <= term < to` in order, a block at a time. A page may be empty. */
  async *terms(from: ByteKey, to: ByteKey): AsyncGenerator<TermEntry[], void> {
    const blocks = this.#blocks(STREAMS.terms);
    let number = await this.#seek(STREAMS.terms, from);
    for (; number < blocks.length && blocks[number]!.fence < to; number++) {
      const block = await this.table(STREAMS.terms, number);
      const end = rankIn(block, to);
      const entries: TermEntry[] = [];
      for (let i = rankIn(block, from); i < end; i++) entries.push(termAt(block, i));
      yield entries;
      if (end < block.names.length) return;
    }
  }

  postings(entry: TermEntry): MaybePromise<Postings> {
    const { count } = entry;
    const postings = { docs: new Uint32Array(count), frequencies: new Uint32Array(count) };
    return andThen(this.#postingsCursor(entry), (cursor) => {
      decodePostings(cursor, 0, count, postings);
      return postings;
    });
  }

  /**
   * Like `postings`, but allocates no arrays.
   *
   * @param visit - Receives the next `count` postings, in arrays that the next call overwrites.
   */
  visitPostings(
    entry: TermEntry,
    visit: (postings: Postings, count: number) => void,
  ): MaybePromise<void> {
    return andThen(this.#postingsCursor(entry), (cursor) => {
      for (let left = entry.count, doc = 0; left > 0; left -= CHUNK_POSTINGS) {
        const count = Math.min(left, CHUNK_POSTINGS);
        doc = decodePostings(cursor, doc, count, CHUNK);
        visit(CHUNK, count);
      }
    });
  }

  /** Adds the documents that have a term to `bitmap`. */
  addPostings(entry: TermEntry, bitmap: Bitmap): MaybePromise<void> {
    return this.visitPostings(entry, ({ docs }, count) => setBits(bitmap, docs, count));
  }

  #postingsCursor({ postingsAt, postingsBytes }: TermEntry): MaybePromise<ByteCursor> {
    const cursor = this.cursor(STREAMS.postings, postingsAt, postingsAt + postingsBytes);
    return andThen(cursor.ensure(postingsBytes), () => cursor);
  }

  /** The term must have positions. */
  positions({ positionsAt, positionsBytes }: TermEntry, postings: Postings): PositionReader {
    const cursor = this.cursor(STREAMS.positions, positionsAt, positionsAt + positionsBytes);
    return new PositionReader(cursor, postings);
  }

  // Columns.

  /** Empty if no document has the column. Otherwise the blocks cover all documents. */
  blocks(column: number): readonly BlockSummary[] {
    return this.#blocks(column);
  }

  /** The smallest number in a column, including those of deleted documents, or Infinity. */
  minOf(column: number): number {
    return this.#blocks(column).reduce((least, { min }) => Math.min(least, min), Infinity);
  }

  /** Returns the block that holds `doc`, like `strings` and `blobs`. */
  numbers(column: number, doc: number): MaybePromise<NumberBlock> {
    if (this.#streams.has(column))
      return this.#read(column, this.#blockOf(column, doc), decodeNumbers);
    const { start, end } = this.#absentBlock(doc);
    return { start, end, offsets: null, values: NO_NUMBERS.subarray(0, end - start) };
  }

  strings(column: number, doc: number): MaybePromise<StringBlock> {
    if (this.#streams.has(column))
      return this.#read(column, this.#blockOf(column, doc), decodeStrings);
    const { start, end } = this.#absentBlock(doc);
    const ordinals = NO_ORDINALS.subarray(0, end - start);
    return { start, end, dictionary: [], offsets: null, ordinals };
  }

  blobs(column: number, doc: number): MaybePromise<BlobBlock> {
    if (this.#streams.has(column))
      return this.#read(column, this.#blockOf(column, doc), decodeBlobs);
    const { start, end } = this.#absentBlock(doc);
    return { start, end, offsets: NO_OFFSETS.subarray(0, end - start + 1), bytes: EMPTY_BYTES };
  }

  // Whole streams.

  /** Reads every block, so that its source throws if one is damaged. */
  async verify(): Promise<void> {
    for (const [stream, blocks] of this.#streams)
      for (const [number, { crc }] of blocks.entries()) await this.#source(stream, number, crc);
  }

  table(stream: number, number: number): MaybePromise<TableBlock> {
    return this.#read(stream, number, decodeTable);
  }

  cursor(stream: number, start = 0, end = this.#blocks(stream).at(-1)?.end ?? 0): ByteCursor {
    const page = (number: number) => this.#read(stream, number, asPage);
    return new ByteCursor(page, this.header.pageBytes, start, end);
  }

  #blocks(stream: number): readonly BlockInfo[] {
    return this.#streams.get(stream) ?? NO_BLOCKS;
  }

  #blockOf(stream: number, doc: number): number {
    const blocks = this.#blocks(stream);
    return partitionPoint(blocks.length, (i) => blocks[i]!.end <= doc);
  }

  #absentBlock(doc: number): BlockBounds {
    const start = doc - (doc % ABSENT_DOCUMENTS);
    return { start, end: Math.min(start + ABSENT_DOCUMENTS, this.size) };
  }

  #blockWith(stream: number, name: ByteKey): MaybePromise<TableBlock> {
    return andThen(this.#seek(stream, name), (number) => this.table(stream, number));
  }

  /** Finds the last block of a table whose first name is not above `name`, or else the first block. */
  #seek(stream: number, name: ByteKey): MaybePromise<number> {
    const blocks = this.#blocks(stream);
    const end = partitionPoint(blocks.length, (i) => blocks[i]!.fence <= name);
    return name.length < MAX_FENCE_BYTES ? Math.max(0, end - 1) : this.#seekLong(stream, name, end);
  }

  /** Of the blocks before `end` whose fence is the start of this name, only their contents can tell. */
  async #seekLong(stream: number, name: ByteKey, end: number): Promise<number> {
    const blocks = this.#blocks(stream);
    const start = name.slice(0, MAX_FENCE_BYTES);
    let high = end;
    for (let low = partitionPoint(high, (i) => blocks[i]!.fence < start); low < high;) {
      const middle = (low + high) >>> 1;
      if ((await this.table(stream, middle)).names[0]! <= name) low = middle + 1;
      else high = middle;
    }
    return Math.max(0, high - 1);
  }

  #read<T extends DecodedBlock>(
    stream: number,
    number: number,
    decode: Decode<T>,
  ): MaybePromise<T> {
    const info = this.#blocks(stream)[number]!;
    const cached = this.#cache?.get(info);
    if (cached !== undefined) return cached as T;
    return andThen(this.#source(stream, number, info.crc), (payload) => {
      const block = decode(payload, info);
      this.#cache?.set(info, block);
      return block;
    });
  }
}

function setBits(bitmap: Bitmap, docs: Uint32Array, count: number): void {
  for (let i = 0; i < count; i++) setBit(bitmap, docs[i]!);
}

/** @returns The last document, which the next call needs as `previous`. */
function decodePostings(
  cursor: ByteCursor,
  previous: number,
  count: number,
  { docs, frequencies }: Postings,
): number {
  const { buffer } = cursor;
  let { offset } = cursor;
  let doc = previous;
  for (let i = 0; i < count; i++) {
    let code = buffer[offset]!;
    // In a long list, nearly all numbers have one byte. Those postings are decoded without a branch on
    // the frequency's flag, which the processor could not predict.
    const next = offset + 1 < buffer.length ? buffer[offset + 1]! : 0;
    const flag = code & 1;
    if ((code | (next & -flag)) < 0x80) {
      frequencies[i] = 1 + ((next - 1) & -flag);
      offset += 1 + flag;
    } else {
      cursor.offset = offset;
      code = cursor.varint();
      frequencies[i] = flag === 0 ? 1 : cursor.varint();
      offset = cursor.offset;
    }
    doc += code >>> 1;
    docs[i] = doc;
  }
  cursor.offset = offset;
  return doc;
}

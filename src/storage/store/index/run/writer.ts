/** Encodes a run from sorted input. It holds only one unfinished block of each stream. */

import { ByteWriter } from '../../../../common/byte-codec.js';
import { type ByteKey, EMPTY_BYTES, fromByteKey, toByteKey } from '../../../../common/bytes.js';
import { NameMap } from '../../../../common/map-key.js';
import { encodeBlobs, encodeNumbers, encodeStrings, encodeTable } from './block-codec.js';
import { addToFilter, hashKey, newFilter } from './bloom-filter.js';
import {
  type BlockInfo,
  type BlockLimits,
  MAX_FENCE_BYTES,
  type RunHeader,
  STREAMS,
  type StreamInfo,
} from './header.js';
import type { ColumnValues } from './types.js';

/** Takes a finished block, and returns the checksum by which the header is to recognize it. */
export type BlockSink = (stream: number, number: number, payload: Uint8Array) => number;

/** A block of a column ends once its values take this many pages. */
const COLUMN_PAGES = 8;

abstract class StreamWriter {
  bytes = 0;
  readonly info: StreamInfo;
  readonly #blocks: BlockInfo[] = [];
  readonly #sink: BlockSink;

  constructor(stream: number, kind: StreamInfo['kind'], sink: BlockSink) {
    this.info = { stream, kind, blocks: this.#blocks };
    this.#sink = sink;
  }

  /** The documents, entries or bytes in the finished blocks. */
  protected get written(): number {
    return this.#blocks.at(-1)?.end ?? 0;
  }

  protected emit(payload: Uint8Array, count: number, fence = '', min = Infinity, max = -Infinity) {
    const start = this.written;
    const crc = this.#sink(this.info.stream, this.#blocks.length, payload);
    this.#blocks.push({ start, end: start + count, min, max, crc, fence });
    this.bytes += payload.length;
  }

  /** Ends the current block, unless it is empty. */
  abstract flush(): void;
}

/** A stream of bytes in pages of one size, so that an offset tells the page. */
class PageWriter extends StreamWriter {
  readonly out = new ByteWriter();
  readonly #pageBytes: number;

  constructor(stream: number, sink: BlockSink, pageBytes: number) {
    super(stream, 'bytes', sink);
    this.#pageBytes = pageBytes;
  }

  get length(): number {
    return this.bytes + this.out.offset;
  }

  emitFullPages(): void {
    const { out } = this;
    if (out.offset < this.#pageBytes) return;
    let at = 0;
    for (; at + this.#pageBytes <= out.offset; at += this.#pageBytes)
      this.emit(Buffer.from(out.buffer.subarray(at, at + this.#pageBytes)), this.#pageBytes);
    out.offset = out.buffer.copy(out.buffer, 0, at, out.offset);
  }

  flush(): void {
    this.emitFullPages();
    if (this.out.offset > 0) this.emit(this.out.finish(), this.out.offset);
  }
}

class TableWriter extends StreamWriter {
  readonly #limits: BlockLimits;
  #names: ByteKey[] = [];
  #fields: number[][] = [];
  #nameBytes = 0;

  constructor(stream: number, sink: BlockSink, limits: BlockLimits) {
    super(stream, 'table', sink);
    this.#limits = limits;
  }

  add(name: ByteKey, numbers: readonly number[]): void {
    if (this.#names.length === 0) this.#fields = numbers.map(() => []);
    for (let i = 0; i < numbers.length; i++) this.#fields[i]!.push(numbers[i]!);
    this.#nameBytes += name.length;
    const { tableEntries, pageBytes } = this.#limits;
    if (this.#names.push(name) >= tableEntries || this.#nameBytes >= pageBytes) this.flush();
  }

  flush(): void {
    const [first] = this.#names;
    if (first === undefined) return;
    // A slice would keep the whole string alive.
    const fence = toByteKey(fromByteKey(first.slice(0, MAX_FENCE_BYTES)));
    this.emit(encodeTable(this.#names, this.#fields), this.#names.length, fence);
    this.#names = [];
    this.#nameBytes = 0;
  }
}

/** For each document of the run, add its values if it has any, and then call `endDocument`. */
export class ColumnWriter extends StreamWriter {
  readonly #limits: BlockLimits;
  #counts: number[] = [];
  /** Numbers, or positions in `#dictionary`. */
  #values: number[] = [];
  #documentStart = 0;
  #dictionary: ByteKey[] = [];
  #ordinals = new NameMap<number>();
  #blobs: Uint8Array[] = [];
  #valueBytes = 0;

  constructor(column: number, kind: ColumnValues['kind'], sink: BlockSink, limits: BlockLimits) {
    super(column, kind, sink);
    this.#limits = limits;
  }

  addNumber(value: number): void {
    this.#values.push(value);
    this.#valueBytes += 8;
  }

  addString(value: ByteKey): void {
    let ordinal = this.#ordinals.get(value);
    if (ordinal === undefined) {
      ordinal = this.#dictionary.push(value) - 1;
      this.#ordinals.set(value, ordinal);
      this.#valueBytes += value.length;
    }
    this.addNumber(ordinal);
  }

  setBlob(bytes: Uint8Array): void {
    this.#blobs[this.#counts.length] = bytes;
    this.#valueBytes += bytes.length;
  }

  /** @returns The size of the block that this has finished, or 0. */
  endDocument(): number {
    const { columnDocuments, pageBytes } = this.#limits;
    const count = this.#counts.push(this.#values.length - this.#documentStart);
    this.#documentStart = this.#values.length;
    const isFull = this.#valueBytes >= COLUMN_PAGES * pageBytes;
    if (!isFull && (this.written + count) % columnDocuments !== 0) return 0;
    const { bytes } = this;
    this.flush();
    return this.bytes - bytes;
  }

  flush(): void {
    const counts = this.#counts;
    const values = this.#values;
    if (counts.length === 0) return;
    if (this.info.kind === 'numbers') {
      const min = values.reduce((a, b) => Math.min(a, b), Infinity);
      const max = values.reduce((a, b) => Math.max(a, b), -Infinity);
      this.emit(encodeNumbers(counts, values), counts.length, '', min, max);
    } else if (this.info.kind === 'strings') {
      this.emit(encodeStrings(counts, values, this.#dictionary), counts.length);
      this.#dictionary = [];
      this.#ordinals = new NameMap();
    } else {
      this.emit(encodeBlobs(counts.map((_, i) => this.#blobs[i] ?? EMPTY_BYTES)), counts.length);
      this.#blobs = [];
    }
    this.#counts = [];
    this.#values = [];
    this.#documentStart = 0;
    this.#valueBytes = 0;
  }
}

export class RunWriter {
  readonly #sink: BlockSink;
  readonly #limits: BlockLimits;
  readonly #documents: TableWriter;
  readonly #terms: TableWriter;
  readonly #postings: PageWriter;
  readonly #positions: PageWriter;
  readonly #columns: ColumnWriter[] = [];
  readonly #keyFilter: Uint8Array;
  #size = 0;
  #minRevision = Infinity;
  #postingCount = 0;
  /** The state of the current term. */
  #termCount = 0;
  #lastDoc = 0;
  #postingsAt = 0;
  #positionsAt = 0;

  /** @param size - The number of documents that will be added. */
  constructor(size: number, sink: BlockSink, limits: BlockLimits) {
    this.#keyFilter = newFilter(size);
    this.#sink = sink;
    this.#limits = limits;
    this.#documents = new TableWriter(STREAMS.documents, sink, limits);
    this.#terms = new TableWriter(STREAMS.terms, sink, limits);
    this.#postings = new PageWriter(STREAMS.postings, sink, limits.pageBytes);
    this.#positions = new PageWriter(STREAMS.positions, sink, limits.pageBytes);
  }

  /** Keys must ascend. */
  addDocument(key: ByteKey, bucket: number, revision: number, crc: number, status: number): void {
    this.#documents.add(key, [bucket, revision, crc, status]);
    this.#minRevision = Math.min(this.#minRevision, revision);
    addToFilter(this.#keyFilter, hashKey(key));
    this.#size++;
  }

  /** Takes the positions of the next posting. */
  get positions(): ByteWriter {
    return this.#positions.out;
  }

  /** Adds to the current term. Documents must ascend. */
  addPosting(doc: number, frequency: number): void {
    const { out } = this.#postings;
    out.varint(2 * (doc - this.#lastDoc) + Number(frequency > 1));
    if (frequency > 1) out.varint(frequency);
    this.#lastDoc = doc;
    this.#termCount++;
    this.#postings.emitFullPages();
    this.#positions.emitFullPages();
  }

  /** Names the postings that were added since the last call, if any. Terms must ascend. */
  endTerm(term: ByteKey): void {
    if (this.#termCount === 0) return;
    const postingsEnd = this.#postings.length;
    const positionsEnd = this.#positions.length;
    this.#terms.add(term, [
      this.#termCount,
      this.#postingsAt,
      postingsEnd - this.#postingsAt,
      this.#positionsAt,
      positionsEnd - this.#positionsAt,
    ]);
    this.#postingCount += this.#termCount;
    this.#termCount = 0;
    this.#lastDoc = 0;
    this.#postingsAt = postingsEnd;
    this.#positionsAt = positionsEnd;
  }

  /** Ends the previous column, if any. */
  startColumn(column: number, kind: ColumnValues['kind']): ColumnWriter {
    this.#columns.at(-1)?.flush();
    const writer = new ColumnWriter(column, kind, this.#sink, this.#limits);
    this.#columns.push(writer);
    return writer;
  }

  finish(): RunHeader {
    const all = [this.#documents, this.#terms, this.#postings, this.#positions, ...this.#columns];
    for (const stream of all) stream.flush();
    return {
      size: this.#size,
      bytes: all.reduce((sum, { bytes }) => sum + bytes, this.#keyFilter.length),
      postings: this.#postingCount,
      minRevision: this.#minRevision,
      pageBytes: this.#limits.pageBytes,
      keyFilter: this.#keyFilter,
      streams: all.map(({ info }) => info).filter(({ blocks }) => blocks.length > 0),
    };
  }
}

/** A run in the store: its records, its deletions, and the views that still need it. */

import type { BucketRange } from '../../../shard/descriptor.js';
import { BUCKETS } from '../../../shard/slot.js';
import { crcOfStored } from '../encoding/records.js';
import { openRecord, type SegmentKeys, sealRecord } from './encoding.js';
import type { RunEntry } from './manifest.js';
import { countBits, difference, fullBitmap, newBitmap } from './run/bitmap.js';
import { andThen } from './run/byte-cursor.js';
import type { Checkpoint } from './run/checkpoint.js';
import { decodeHeader, encodeHeader, type RunHeader, STREAMS } from './run/header.js';
import { type DecodedBlocks, Run } from './run/run.js';
import { RunView } from './run/run-view.js';
import { type Bitmap, type MaybePromise, SYSTEM_COLUMNS } from './run/types.js';
import type { BlockSink } from './run/writer.js';

/** Where the runs of one segment are read: the live store, or a view of it. */
export interface RunSource {
  readonly keys: SegmentKeys;
  readonly read: (storeKey: Buffer) => MaybePromise<Uint8Array | undefined>;
  readonly cache: DecodedBlocks | null;
  /** Called for a block that is missing or damaged. It must throw. */
  readonly fail: () => never;
}

export type StoreRecord = readonly [key: Buffer, value: Buffer];

/** A run, and its deleted documents at one instant. The bitmap is never modified. */
export interface RunState {
  readonly stored: StoredRun;
  readonly deleted: Bitmap;
  readonly deletedCount: number;
}

/** A block of deletions has this many times fewer bytes than a page. Each deletion rewrites one. */
const DELETION_BLOCKS_PER_PAGE = 8;
const WORD_BYTES = 4;
/** The heap of a `BlockInfo`, without its fence. */
const BLOCK_INFO_BYTES = 160;

function readBlock(source: RunSource, id: number, stream: number, number: number, crc: number) {
  const storeKey = source.keys.block(id, stream, number);
  return andThen(source.read(storeKey), (stored) => {
    const payload = stored && openRecord(storeKey, stored);
    return payload && crcOfStored(stored) === crc ? payload : source.fail();
  });
}

export class StoredRun {
  readonly id: number;
  readonly headerCrc: number;
  readonly run: Run;
  /** The smallest and the largest bucket of its documents. */
  readonly buckets: BucketRange;
  /** Estimates what the header and the bitmaps take, in bytes. */
  readonly memoryBytes: number;
  /** The number of open views that have this run. */
  readers = 0;
  readonly #keys: SegmentKeys;
  readonly #deletionWords: number;
  /** For each range of buckets that was asked for: all its documents, and those that were left last. */
  readonly #views = new Map<number, { whole: RunView; deleted: Bitmap | null; rest: RunView }>();

  constructor(source: RunSource, id: number, headerCrc: number, header: RunHeader) {
    this.id = id;
    this.headerCrc = headerCrc;
    this.run = new Run(
      header,
      (stream, number, crc) => readBlock(source, id, stream, number, crc),
      source.cache,
    );
    const last = Math.max(...this.run.blocks(SYSTEM_COLUMNS.bucket).map(({ max }) => max));
    this.buckets = { first: this.run.minOf(SYSTEM_COLUMNS.bucket), last };
    this.memoryBytes = header.streams
      .flatMap(({ blocks }) => blocks)
      .reduce(
        (bytes, { fence }) => bytes + BLOCK_INFO_BYTES + fence.length,
        header.size + header.keyFilter.length,
      );
    this.#keys = source.keys;
    this.#deletionWords = Math.ceil(header.pageBytes / DELETION_BLOCKS_PER_PAGE / WORD_BYTES);
  }

  /** Reads a run's header and deletions. */
  static async read(source: RunSource, { id, headerCrc, deletions }: RunEntry): Promise<RunState> {
    const header = decodeHeader(await readBlock(source, id, STREAMS.header, 0, headerCrc));
    const stored = new StoredRun(source, id, headerCrc, header);
    const deleted = newBitmap(header.size);
    for (const [storeKey, first, end] of deletions > 0 ? stored.#deletionBlocks() : []) {
      const record = await source.read(storeKey);
      if (record === undefined) continue;
      const payload = openRecord(storeKey, record);
      if (payload?.length !== WORD_BYTES * (end - first)) return source.fail();
      for (let i = first; i < end; i++) deleted[i] = payload.readUInt32LE(WORD_BYTES * (i - first));
    }
    if (countBits(deleted) !== deletions) source.fail();
    return { stored, deleted, deletedCount: deletions };
  }

  /** The records that take the deletions from `before` to `after`. A block without any has no record. */
  *deletionRecords(before: Bitmap | undefined, after: Bitmap): Generator<StoreRecord> {
    for (const [storeKey, first, end] of this.#deletionBlocks()) {
      const words = after.subarray(first, end);
      if (words.every((word, i) => word === (before?.[first + i] ?? 0))) continue;
      const payload = Buffer.allocUnsafe(words.byteLength);
      for (let i = 0; i < words.length; i++) payload.writeUInt32LE(words[i]!, WORD_BYTES * i);
      yield [storeKey, sealRecord(storeKey, payload)];
    }
  }

  /** The store keys of all records that the run has, given whether it has deletions. */
  *storeKeys(hasDeletions: boolean): Generator<Buffer> {
    for (const { stream, blocks } of this.run.header.streams)
      for (const number of blocks.keys()) yield this.#keys.block(this.id, stream, number);
    yield this.#keys.block(this.id, STREAMS.header, 0);
    if (hasDeletions) for (const [storeKey] of this.#deletionBlocks()) yield storeKey;
  }

  /** The documents in `buckets` that are not `deleted`. Successive queries share the result. */
  async view(buckets: BucketRange, deleted: Bitmap, checkpoint: Checkpoint): Promise<RunView> {
    const range = buckets.first * BUCKETS + buckets.last;
    const known = this.#views.get(range);
    if (known?.deleted === deleted) return known.rest;
    const whole = known?.whole ?? (await RunView.of(this.run, buckets, checkpoint));
    const rest = whole.withoutBits(deleted);
    if (this.#views.size >= BUCKETS) this.#views.clear();
    this.#views.set(range, { whole, deleted, rest });
    return rest;
  }

  /** Yields each block's key, and the words of the bitmap that it holds. */
  *#deletionBlocks(): Generator<readonly [storeKey: Buffer, first: number, end: number]> {
    const words = Math.ceil(this.run.size / 32);
    for (let first = 0; first < words; first += this.#deletionWords) {
      const storeKey = this.#keys.block(this.id, STREAMS.deletions, first / this.#deletionWords);
      yield [storeKey, first, Math.min(first + this.#deletionWords, words)];
    }
  }
}

/** Turns the blocks of a new run into records. */
export class RunOutput {
  readonly id: number;
  /** The size of the records that have not been taken. */
  bytes = 0;
  readonly #keys: SegmentKeys;
  #records: StoreRecord[] = [];

  constructor(keys: SegmentKeys, id: number) {
    this.#keys = keys;
    this.id = id;
  }

  readonly sink: BlockSink = (stream, number, payload) => {
    const storeKey = this.#keys.block(this.id, stream, number);
    const stored = sealRecord(storeKey, payload);
    this.#records.push([storeKey, stored]);
    this.bytes += stored.length;
    return crcOfStored(stored);
  };

  /** Adds the header, and returns its checksum. */
  finish(header: RunHeader): number {
    return this.sink(STREAMS.header, 0, encodeHeader(header));
  }

  take(): StoreRecord[] {
    const records = this.#records;
    this.#records = [];
    this.bytes = 0;
    return records;
  }
}

export const toEntry = ({ stored, deletedCount }: RunState): RunEntry => ({
  id: stored.id,
  headerCrc: stored.headerCrc,
  deletions: deletedCount,
});

export const remainingDocuments = ({ stored, deleted }: RunState): Bitmap =>
  difference(fullBitmap(stored.run.size), deleted);

/** The share of a run's documents that are not deleted. */
export const liveShare = ({ stored, deletedCount }: RunState): number =>
  1 - deletedCount / stored.run.size;

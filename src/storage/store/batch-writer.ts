/**
 * Serializes all writes to a node's store: one batch at a time, in submission order.
 *
 * LevelDB silently skips damaged records when it replays its own log. To detect this, each synced
 * batch stores a sequence number, and the numbers of the last 64 MiB are retained: a gap at startup
 * means that a batch was lost. A failed write is fatal, and nothing is written after it.
 */
import { type Clock, yieldToEventLoop } from '../../common/clock.js';
import { putUint56 } from '../../common/integers.js';
import { BUCKETS } from '../../shard/slot.js';
import type { BatchBuilder, OrderedStore } from '../engine/ordered-store.js';
import type { BatchHistory } from './batch-history.js';
import {
  bucketOfKey,
  INDEX_BUCKET,
  NODE_RECORDS,
  nodeKey,
  TABLE_CODES,
  tableOfKey,
} from './encoding/keys.js';
import { encodeRecord, recordLength } from './encoding/records.js';
import type { KeyFilter } from './read/key-filter.js';
import type { RecordCache } from './read/record-cache.js';

/** Exceeds the capacity of LevelDB's two logs, so older batches are already in SSTables. */
export const LOSS_DETECTION_WINDOW_BYTES = 64 * 1024 * 1024;

/** Caching this many records blocks the event loop for a few milliseconds. */
const CACHED_RECORDS_PER_STEP = 2000;

export interface PrefixCounter {
  /** The next storage prefix to allocate. `durable` is its last persisted value. */
  next: number;
  durable: number;
}

type Fill = (batch: BatchBuilder) => Promise<void> | void;

/** `CompactionDebt`, which documents the members. It cannot be imported here without a cycle. */
interface BatchAdmission {
  admit(bytes: number): Promise<void>;
  onWritten(bucketBytes: Float64Array): void;
}

export interface BatchWriterOptions {
  readonly store: OrderedStore;
  readonly numbers: BatchHistory;
  readonly prefixes: PrefixCounter;
  /** Updated with each key before the key is written. */
  readonly keyFilter: KeyFilter;
  /** Updated after a batch is written. Until then, its keys and values must not be modified. */
  readonly records: RecordCache;
  /** Limits the garbage that synced batches leave on a nearly full disk. */
  readonly debt: BatchAdmission;
  readonly clock: Clock;
  readonly onFatal: (error: unknown) => void;
  /** For tests; see LOSS_DETECTION_WINDOW_BYTES. */
  readonly lossDetectionWindowBytes?: number | undefined;
}

export class BatchWriter {
  readonly #options: BatchWriterOptions;
  #tail: Promise<void> = Promise.resolve();
  #failure: { readonly error: unknown } | null = null;
  /** Batches written since the start. */
  written = 0;
  /** Size of the keys and values in all written batches. */
  writtenBytes = 0;

  constructor(options: BatchWriterOptions) {
    this.#options = options;
  }

  /** The error that stopped the writer, or null. */
  get failure(): { readonly error: unknown } | null {
    return this.#failure;
  }

  /**
   * Queues a batch, fills it when earlier batches are done, and resolves once it is written. If
   * `fill` throws, nothing is written and the error goes to the caller.
   *
   * A batch with `sync: false` has no sequence number and can be lost undetected until
   * `makeDurable` resolves. Use it only for records that nothing refers to yet.
   */
  write(fill: Fill, { sync } = { sync: true }): Promise<void> {
    const written = this.#tail.then(() => this.#run(fill, sync));
    this.#tail = written.catch(() => undefined);
    return written;
  }

  /** Delays later batches until the returned function is called. Passing it an error fails them. */
  pause(): (error?: Error) => void {
    let resume: (error?: Error) => void = () => undefined;
    const resumed = new Promise<Error | undefined>((resolve) => {
      resume = resolve;
    });
    this.#tail = this.#tail.then(async () => {
      const error = await resumed;
      if (error !== undefined) this.#failure ??= { error };
    });
    return resume;
  }

  /** Makes all earlier writes durable, without blocking other writers. */
  async makeDurable(): Promise<void> {
    if (this.#failure) throw this.#failure.error;
    await this.#options.store.makeDurable().catch((error: unknown) => this.fail(error));
  }

  /** Resolves when all batches queued so far have finished. */
  idle(): Promise<void> {
    return this.#tail;
  }

  /** Stops the writer for good, and throws `error`. Only the first failure goes to `onFatal`. */
  fail(error: unknown): never {
    if (this.#failure === null) {
      this.#failure = { error };
      this.#options.onFatal(error);
    }
    throw error;
  }

  async #run(fill: Fill, sync: boolean): Promise<void> {
    if (this.#failure) throw this.#failure.error;
    const { store, keyFilter, prefixes, debt } = this.#options;
    const batch = store.batch();
    const tracked = new TrackedBatch(batch, keyFilter);
    try {
      await fill(tracked);
    } catch (error) {
      await batch.abandon();
      throw error;
    }
    if (batch.length === 0) {
      await batch.abandon();
      return;
    }
    await debt.admit(tracked.bytes);
    const nextPrefix = prefixes.next;
    if (sync) this.#seal(tracked);
    await batch.write({ sync }).catch((error: unknown) => this.fail(error));
    if (sync) prefixes.durable = Math.max(prefixes.durable, nextPrefix);
    // An unsynced batch holds new records, such as those of a snapshot, so it replaces nothing.
    if (sync) debt.onWritten(tracked.bucketBytes);
    this.written++;
    this.writtenBytes += tracked.bytes;
    // Not before the write, or a read in between could put the old record back into the cache.
    const { records, clock } = this.#options;
    for (const [i, { key, value }] of tracked.keyRecords.entries()) {
      records.set(key, value);
      if ((i + 1) % CACHED_RECORDS_PER_STEP === 0) await yieldToEventLoop(clock);
    }
  }

  /** Adds the batch's sequence number, deletes obsolete ones, and persists the prefix counter. */
  #seal(batch: TrackedBatch): void {
    const { prefixes, numbers } = this.#options;
    const windowBytes = this.#options.lossDetectionWindowBytes ?? LOSS_DETECTION_WINDOW_BYTES;
    const { bytes } = batch;
    const number = numbers.append(bytes);
    numbers.trim(windowBytes, (old) => batch.del(nodeKey(NODE_RECORDS.batch, old)));
    putNodeRecord(batch, NODE_RECORDS.batch, number, encodeUint56s(bytes, numbers.oldest));
    if (prefixes.next > prefixes.durable)
      putNodeRecord(batch, NODE_RECORDS.nextPrefix, 0, encodeUint56s(prefixes.next));
  }
}

export function putNodeRecord(
  batch: BatchBuilder,
  kind: number,
  number: number,
  payload: Uint8Array,
): void {
  const key = nodeKey(kind, number);
  batch.put(key, encodeRecord(key, payload));
}

function encodeUint56s(...numbers: number[]): Buffer {
  const value = Buffer.alloc(7 * numbers.length);
  for (const [i, number] of numbers.entries()) putUint56(value, 7 * i, number);
  return value;
}

/** A class rather than per-batch closures, so that V8 reuses optimized code across flushes. */
class TrackedBatch implements BatchBuilder {
  bytes = 0;
  /**
   * `bytes` by bucket, followed by those of index records. Node-level records, which are few and small,
   * may be left out.
   */
  readonly bucketBytes = new Float64Array(BUCKETS + 1);
  /** The changes to the record cache, in order. A null value removes a record. */
  readonly keyRecords: { readonly key: Uint8Array; readonly value: Uint8Array | null }[] = [];
  readonly #batch: BatchBuilder;
  readonly #keyFilter: KeyFilter;

  constructor(batch: BatchBuilder, keyFilter: KeyFilter) {
    this.#batch = batch;
    this.#keyFilter = keyFilter;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#count(key, key.length + value.length);
    // Runs and manifests replace others. Counting markers, or the deletion of records, would make a drop wait
    // for one compaction of all indexes after another.
    if (value.length > recordLength(0) && bucketOfKey(key) === INDEX_BUCKET)
      (this.bucketBytes[BUCKETS] as number) += key.length + value.length;
    this.#keyFilter.add(key);
    if (tableOfKey(key) === TABLE_CODES.keys) this.keyRecords.push({ key, value });
    this.#batch.put(key, value);
  }

  del(key: Uint8Array): void {
    this.#count(key, key.length);
    if (tableOfKey(key) === TABLE_CODES.keys) this.keyRecords.push({ key, value: null });
    this.#batch.del(key);
  }

  #count(key: Uint8Array, bytes: number): void {
    this.bytes += bytes;
    const bucket = bucketOfKey(key);
    if (bucket < BUCKETS) (this.bucketBytes[bucket] as number) += bytes;
  }
}

/**
 * Reclaims disk space after large deletions. LevelDB compacts only in response to new writes, so
 * the store would not shrink after FLUSHALL or a replica removal. This module compacts such ranges
 * manually, one slice at a time because each compaction occupies a thread pool thread. A bloat
 * check at startup finds work interrupted by a restart.
 */

import type { Span } from '../../../shard/descriptor.js';
import type { StoragePrefix } from '../../../shard/ids.js';
import type { OrderedStore, StoreRange } from '../../engine/ordered-store.js';
import { ALL_PREFIXES, bucketStart, DATA_KEY_HEADER_BYTES } from '../encoding/keys.js';
import { CRC_BYTES, KEY_META_BYTES } from '../encoding/records.js';
import type { ReplicaRegistry } from '../replica-registry.js';
import type { ShardStore } from '../shard-store.js';
import { fullSpan, spanRange, spansOverlap } from '../spans.js';
import type { GcContext } from './context.js';
import type { PageGc } from './page-gc.js';
import type { ReaderTracker } from './reader-tracker.js';

const MIB = 1024 * 1024;
/** Smaller amounts are left to LevelDB's automatic compaction. */
const MIN_RECLAIM_BYTES = 16 * MIB;
/** Approximate amount of data per manual compaction. */
export const SLICE_BYTES = 64 * MIB;
/** Size of a key record beyond its key and value. */
const KEY_OVERHEAD_BYTES = DATA_KEY_HEADER_BYTES + KEY_META_BYTES + CRC_BYTES;
const EMPTY_RANGE = { gte: ALL_PREFIXES.lt, lt: ALL_PREFIXES.lt };

/** Key ranges to compact, one at a time. */
interface QueuedCompaction {
  readonly ranges: readonly StoreRange[];
  /** True once the deletes have reached the store. */
  flushed: boolean;
}

export class Reclaimer {
  readonly #context: GcContext;
  readonly #readers: ReaderTracker;
  readonly #pageGc: PageGc;
  /** Each shard's largest size since its last compaction, and its range epoch at the time. */
  readonly #peaks = new WeakMap<ShardStore, { rangeEpoch: number; bytes: number }>();
  readonly #queue: QueuedCompaction[] = [];
  #running = false;
  /** LevelDB keeps replaced SSTables that a reader had open during the compaction. */
  #mayHaveObsoleteFiles = false;
  /** Storage prefixes below this await the bloat check; 0 if no check is pending. */
  #bloatCheckEnd = 0;
  /** `OrderedStore.tableBytesWritten` when obsolete files were last deleted. */
  #tableBytesAtCleanup = 0;

  constructor(context: GcContext, readers: ReaderTracker, pageGc: PageGc) {
    this.#context = context;
    this.#readers = readers;
    this.#pageGc = pageGc;
  }

  /** Whether a compaction is due, and only open snapshots or iterators delay it. */
  get isWaitingForReaders(): boolean {
    return this.#queue.length > 0 && !this.#running;
  }

  get diskLow(): boolean {
    return this.#context.disk.level !== 'ok';
  }

  /** Call when the last reader closes, and when disk space becomes low. */
  releaseSpace(): void {
    // LevelDB's own compactions leave obsolete files too. Normally its next one deletes them, but a
    // full disk may accept no write that would cause another.
    const tableBytes = this.diskLow ? this.#context.store.tableBytesWritten?.() : undefined;
    if (tableBytes !== undefined && tableBytes !== this.#tableBytesAtCleanup) {
      this.#tableBytesAtCleanup = tableBytes;
      this.#mayHaveObsoleteFiles = true;
    }
    this.maybeCompact();
  }

  /** With little disk space, deletions that are spread over many shards must be reclaimed too. */
  get #minReclaimBytes(): number {
    return MIN_RECLAIM_BYTES / (this.diskLow ? Math.max(1, this.#context.replicas.shards.size) : 1);
  }

  /** Checks the storage prefixes below `end` for uncompacted deletes once GC is idle. */
  scheduleBloatCheck(end: number): void {
    this.#bloatCheckEnd = end;
    this.maybeCompact();
  }

  /**
   * Compacts shards that have shrunk to half their peak size. When disk space is low,
   * `MIN_RECLAIM_BYTES` of deletions is enough, so that deleting data lets the node recover. Called
   * after deletes are written.
   */
  maybeCompact(): void {
    if (this.#pageGc.size > 0) return;
    this.#runNext();
    for (const shard of this.#context.replicas.shards.values()) {
      if (shard.counters.cleared.size > 0) continue;
      const { rangeEpoch, spans } = shard.descriptor;
      const bytes = estimateStoredBytes(shard.counters.total());
      const peak = this.#peaks.get(shard);
      // Data that moved to a split child was not deleted.
      const deletedBytes = peak?.rangeEpoch === rangeEpoch ? peak.bytes - bytes : 0;
      const minBytes = Math.max(this.#minReclaimBytes, this.diskLow ? 0 : bytes);
      if (deletedBytes > 0 && deletedBytes < minBytes) continue;
      this.#peaks.set(shard, { rangeEpoch, bytes });
      if (deletedBytes > 0) this.compact(spans, deletedBytes + bytes);
    }
  }

  /** Queues compaction of spans that held `bytes` before the deletions. */
  compact(spans: readonly Span[], bytes: number): void {
    if (bytes < this.#minReclaimBytes) return;
    this.#queue.push({ ranges: Array.from(sliceSpans(spans, bytes), spanRange), flushed: false });
    this.#runNext();
  }

  /** Like `compact`, for a range outside the buckets that is small enough for one compaction. */
  compactRange(range: StoreRange, bytes: number): void {
    if (bytes < this.#minReclaimBytes) return;
    this.#queue.push({ ranges: [range], flushed: true });
    this.#runNext();
  }

  /** Starts the next task unless one is running. */
  #runNext(): void {
    if (this.#running) return;
    const work = this.#nextTask();
    if (work === null) return;
    this.#running = true;
    this.#context.tasks.run(async () => {
      try {
        await work();
      } finally {
        this.#running = false;
      }
      this.#runNext();
    });
  }

  /**
   * A premature compaction keeps the deleted data, and nothing would trigger another. So first
   * flush the deletes (the counters run ahead of the store), then check for open readers
   * immediately before compacting.
   */
  #nextTask(): (() => Promise<void>) | null {
    const [compaction] = this.#queue;
    if (compaction !== undefined && !compaction.flushed) {
      return async () => {
        await this.#context.flusher.flush();
        compaction.flushed = true;
      };
    }
    if (!this.#readers.isIdle) return null;
    if (compaction !== undefined) {
      this.#queue.shift();
      this.#mayHaveObsoleteFiles = true;
      return () => this.#runCompaction(compaction);
    }
    if (this.#bloatCheckEnd > 0 && this.#isIdle()) return () => this.#compactBloated();
    if (!this.#mayHaveObsoleteFiles) return null;
    this.#mayHaveObsoleteFiles = false;
    return () => this.#deleteObsoleteFiles();
  }

  /** True if no GC is running and no reader is open. */
  #isIdle(): boolean {
    const { replicas, tasks } = this.#context;
    if (tasks.stopped || this.#pageGc.size > 0 || !this.#readers.isIdle) return false;
    for (const shard of replicas.shards.values()) if (shard.counters.cleared.size > 0) return false;
    return true;
  }

  /**
   * Compacts the most bloated ranges first. Stops at the first one that barely shrinks, since the
   * size estimate is then probably too low for the rest as well. This avoids rewriting a healthy
   * store on every start.
   */
  async #compactBloated(): Promise<void> {
    await this.#context.flusher.flush();
    const { store, replicas } = this.#context;
    const slices = await findBloatedRanges(store, replicas, this.#bloatCheckEnd);
    for (const { range, bytes } of slices) {
      // The check is repeated when the store is idle again.
      if (!this.#isIdle()) return;
      await this.#compactSlice(range);
      this.#mayHaveObsoleteFiles = true;
      if ((await store.size(range)) > bytes / 2) break;
    }
    this.#bloatCheckEnd = 0;
  }

  /** LevelDB deletes obsolete files on any compaction request, even for an empty range. */
  async #deleteObsoleteFiles(): Promise<void> {
    if (!this.#context.tasks.stopped) await this.#context.store.compact(EMPTY_RANGE);
  }

  async #runCompaction({ ranges }: QueuedCompaction): Promise<void> {
    for (const range of ranges) {
      if (this.#context.tasks.stopped) return;
      await this.#compactSlice(range);
    }
  }

  async #compactSlice(range: StoreRange): Promise<void> {
    const { store, pacer, disk } = this.#context;
    await disk.makeRoom(0);
    await (this.diskLow ? store.compact(range) : pacer.run(() => store.compact(range)));
  }
}

/** Includes the per-key overhead, which dominates for small keys. */
const estimateStoredBytes = ({ keys, bytes }: { keys: number; bytes: number }): number =>
  bytes + keys * KEY_OVERHEAD_BYTES;

/** Cuts spans that together occupy `bytes` into pieces of about `SLICE_BYTES`. */
function* sliceSpans(spans: readonly Span[], bytes: number): Generator<Span> {
  const buckets = spans.reduce((sum, { range }) => sum + range.last - range.first + 1, 0);
  const step = Math.max(1, Math.floor((buckets * SLICE_BYTES) / bytes));
  for (const { storagePrefix, range } of spans) {
    for (let first = range.first; first <= range.last; first += step)
      yield { storagePrefix, range: { first, last: Math.min(first + step - 1, range.last) } };
  }
}

interface BloatedRange {
  readonly range: StoreRange;
  /** Size on disk. */
  readonly bytes: number;
  /** Live bytes divided by size on disk. */
  readonly liveRatio: number;
}

/**
 * Finds ranges under storage prefixes below `end` that occupy at least twice their live size, worst
 * first. Per-element overhead is not counted, so there may be false positives.
 *
 * These are deletes from before a restart. Peak shard sizes are not persisted, so this compares
 * LevelDB's size estimates with the bucket counters. It reads no records.
 */
async function findBloatedRanges(
  store: OrderedStore,
  replicas: ReplicaRegistry,
  end: number,
): Promise<readonly BloatedRange[]> {
  const found: BloatedRange[] = [];
  for (const { storagePrefix, bytes } of await largePrefixes(store, 1, end)) {
    const bloated: BloatedRange[] = [];
    let excess = 0;
    for (const slice of sliceSpans([fullSpan(storagePrefix)], bytes)) {
      const range = spanRange(slice);
      const size = await store.size(range);
      const liveBytes = liveBytesIn(replicas.shards.values(), slice);
      if (size === 0 || size < 2 * liveBytes) continue;
      bloated.push({ range, bytes: size, liveRatio: liveBytes / size });
      excess += size - liveBytes;
    }
    if (excess >= MIN_RECLAIM_BYTES) found.push(...bloated);
  }
  return found.sort((a, b) => a.liveRatio - b.liveRatio);
}

/** Searches by bisection, since most storage prefixes ever allocated are empty. */
async function largePrefixes(
  store: OrderedStore,
  first: number,
  end: number,
): Promise<readonly { readonly storagePrefix: StoragePrefix; readonly bytes: number }[]> {
  const [gte, lt] = [bucketStart(first as StoragePrefix, 0), bucketStart(end as StoragePrefix, 0)];
  const bytes = await store.size({ gte, lt });
  if (bytes < MIN_RECLAIM_BYTES) return [];
  if (end - first === 1) return [{ storagePrefix: first as StoragePrefix, bytes }];
  const middle = Math.floor((first + end) / 2);
  const before = await largePrefixes(store, first, middle);
  return [...before, ...(await largePrefixes(store, middle, end))];
}

function liveBytesIn(shards: Iterable<ShardStore>, slice: Span): number {
  let sum = 0;
  for (const shard of shards) {
    for (const span of shard.descriptor.spans) {
      if (!spansOverlap(span, slice)) continue;
      const range = {
        first: Math.max(slice.range.first, span.range.first),
        last: Math.min(slice.range.last, span.range.last),
      };
      sum += estimateStoredBytes(shard.counters.total(undefined, range));
    }
  }
  return sum;
}

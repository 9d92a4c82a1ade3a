/**
 * Bounds the garbage that writes leave in the store while disk space is low.
 *
 * A write that adds no data still takes space. EXPIRE writes a key's whole record again, and the old
 * version stays until a compaction brings the two together. LevelDB is in no hurry to do that, so
 * setting a TTL on every key could take as much space again as the keys have.
 *
 * While space is low, every byte that is written therefore counts as debt of its bucket. Compacting a
 * range of buckets pays their debt. For example, with 136 MiB of spare space:
 *
 * 1. Clients rewrite 45 MiB, which leaves 91 MiB. The debt is half of the spare space, so compactions
 *    start in the background, at the range with the most debt.
 * 2. The clients are faster than the compactions. At 68 MiB the debt equals the spare space, and the
 *    next batch waits until a compaction has ended.
 * 3. The overlay fills up behind that batch. Leaders stop evaluating writes before it is full
 *    (`NodeState.admitsWrites`), so apply and reads continue. On followers, apply pauses.
 *
 * A batch waits only for a compaction that is running, and a compaction waits for no batch or reader.
 * So the wait always ends.
 *
 * A long reader, such as a backup, keeps LevelDB from deleting the tables that it has replaced. Every
 * compaction then takes space instead of freeing it. So this class starts none, and allows much less
 * debt, because LevelDB still runs its own.
 */

import type { Span } from '../../../shard/descriptor.js';
import { BUCKETS } from '../../../shard/slot.js';
import type { DiskSpace } from '../../disk-space.js';
import { INDEX_RANGE } from '../encoding/keys.js';
import { spanRange } from '../spans.js';
import type { GcContext } from './context.js';
import type { ReaderTracker } from './reader-tracker.js';
import { SLICE_BYTES } from './reclaimer.js';

const MIB = 1024 * 1024;
/** This much debt is always allowed, so that deletes continue when there is no spare space. */
const MIN_LIMIT_BYTES = 8 * MIB;
/** LevelDB writes a batch to its log, and then to a table. */
const BATCH_SPACE_AMPLIFICATION = 2;
/** Moving a byte down one level of LevelDB rewrites this many bytes of the next level. */
const WRITE_AMPLIFICATION = 10;

/** The records of all secondary indexes count as one more bucket. */
const INDEXES = { first: BUCKETS, last: BUCKETS };

type DebtContext = Pick<GcContext, 'store' | 'disk' | 'replicas' | 'tasks'>;

export class CompactionDebt {
  readonly #context: DebtContext;
  readonly #disk: DiskSpace;
  readonly #readers: ReaderTracker;
  /** Bytes written to each bucket since it was last compacted. The last entry is for `INDEXES`. */
  readonly #debts = new Float64Array(BUCKETS + 1);
  #totalBytes = 0;
  /** The buckets from this one on may hold garbage from before space was low, or before a restart. */
  #firstUnswept = 0;
  /** The compaction of one range. It never rejects. */
  #running: Promise<void> | null = null;

  constructor(context: DebtContext, readers: ReaderTracker) {
    this.#context = context;
    this.#disk = context.disk;
    this.#readers = readers;
  }

  /** Whether new writes must wait for a long reader to close. Even deletes could free nothing before that. */
  get isWaitingForReader(): boolean {
    if (this.#disk.level === 'ok' || !this.#readers.hasLongReader) return false;
    return (
      this.#totalBytes > Math.max(MIN_LIMIT_BYTES, this.#disk.spareBytes / WRITE_AMPLIFICATION)
    );
  }

  /** Resolves when a batch of this size may be written. */
  async admit(bytes: number): Promise<void> {
    // Writes can use up space much faster than the periodic check would notice.
    await this.#disk.check();
    this.maybeCompact();
    while (this.#running !== null && this.#totalBytes > this.#limitBytes) await this.#running;
    await this.#disk.makeRoom(BATCH_SPACE_AMPLIFICATION * bytes);
  }

  /** @param bucketBytes - The bytes that a batch has written to each bucket. */
  onWritten(bucketBytes: Float64Array): void {
    if (this.#disk.level === 'ok') return;
    for (const [bucket, bytes] of bucketBytes.entries()) this.#add(bucket, bytes);
    this.maybeCompact();
  }

  /** Starts to compact if there is a reason. Call it at a start, and when readers have closed. */
  maybeCompact(): void {
    const { store, tasks } = this.#context;
    if (this.#disk.level === 'ok') this.#firstUnswept = 0;
    if (this.#disk.level === 'ok' || this.#running !== null || tasks.stopped) return;
    // LevelDB keeps the tables that a reader has open, so a compaction would only take more space.
    if (this.#readers.hasLongReader) return;
    const range = this.#nextRange(store.tables?.diskBytes() ?? 0);
    if (range === null) return;
    const compacted = this.#compact(range);
    tasks.run(() => compacted);
    this.#running = compacted.then(
      () => {
        this.#running = null;
        this.maybeCompact();
      },
      // `tasks` reports the error.
      () => {
        this.#running = null;
      },
    );
  }

  get #limitBytes(): number {
    return Math.max(MIN_LIMIT_BYTES, this.#disk.spareBytes);
  }

  #add(bucket: number, bytes: number): void {
    (this.#debts[bucket] as number) += bytes;
    this.#totalBytes += bytes;
  }

  /** Returns the buckets to compact next, or null if no compaction is due. */
  #nextRange(storeBytes: number): Span['range'] | null {
    const step = Math.max(
      1,
      Math.floor((BUCKETS * SLICE_BYTES) / Math.max(SLICE_BYTES, storeBytes)),
    );
    const rangeFrom = (first: number) => ({ first, last: Math.min(first + step, BUCKETS) - 1 });
    if (this.#totalBytes > this.#limitBytes / 2) {
      let largest = { first: 0, bytes: 0 };
      for (let first = 0; first < BUCKETS; first += step) {
        const bytes = this.#debts
          .subarray(first, rangeFrom(first).last + 1)
          .reduce((sum, debt) => sum + debt);
        if (bytes > largest.bytes) largest = { first, bytes };
      }
      const indexBytes = this.#debts[INDEXES.first] as number;
      return indexBytes > largest.bytes ? INDEXES : rangeFrom(largest.first);
    }
    // Without spare space, the writes that would cause a compaction are refused. So one pass over
    // the store looks for garbage that was never counted.
    if (this.#disk.spareBytes > 0 || this.#firstUnswept === BUCKETS) return null;
    const range = rangeFrom(this.#firstUnswept);
    this.#firstUnswept = range.last + 1;
    return range;
  }

  async #compact({ first, last }: Span['range']): Promise<void> {
    const { store, replicas, tasks } = this.#context;
    await this.#disk.makeRoom(0);
    // What is written during the compaction remains owed.
    const paid = this.#debts.slice(first, last + 1);
    if (first === INDEXES.first) await store.compact(INDEX_RANGE);
    for (const { storagePrefix, range } of replicas.liveSpans) {
      const overlap = { first: Math.max(first, range.first), last: Math.min(last, range.last) };
      if (overlap.first <= overlap.last && !tasks.stopped)
        await store.compact(spanRange({ storagePrefix, range: overlap }));
    }
    for (const [i, bytes] of paid.entries()) this.#add(first + i, -bytes);
    await this.#disk.check();
  }
}

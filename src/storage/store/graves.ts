/**
 * Cleans up behind collections whose heads are gone. A flush that takes a head away puts a grave
 * into table `b` in the same batch; from then on the generation's elements are nobody's, and they
 * are deleted in slices, the grave with the last of them. So a crash at any moment leaves a grave
 * for what is left, and the next start goes on. Not replicated: each store has its own pace.
 */
import { asBuffer, type ByteKey } from '../../common/bytes.js';
import type { StoragePrefix } from '../../common/ids.js';
import type { OrderedStore, StoreBatch } from '../engine/ordered-store.js';
import type { BatchWriter } from './batch-writer.js';
import { generationEnd, generationPrefix } from './element-codec.js';
import { recordKey } from './keys.js';
import { PrefixReader } from './run-reader.js';
import { iterateShard, ownedBuckets } from './shard-iterator.js';
import type { ShardStore } from './shard-rows.js';
import { storedRecords } from './table-stream.js';

const SLICE_RECORDS = 1000;
const PAGE_SIZE = 64;
const READ_AHEAD_BYTES = 256 * 1024;
const ZERO = Buffer.alloc(1);
/** Graves that are put in order at once: this thread is others', too. */
const MAX_SORT_BATCH = 8192;

/** A generation to be deleted; `name` as in `element-codec.ts`. */
export interface GcMarker {
  readonly storagePrefix: StoragePrefix;
  readonly bucket: number;
  readonly name: ByteKey;
}

interface PendingMarker extends GcMarker {
  /** Where the next slice begins; null: at the beginning. */
  from: Buffer | null;
}

export interface CollectionGcDeps {
  readonly store: OrderedStore;
  readonly writer: BatchWriter;
  /** False: the bucket's rows in this space are going to be deleted as a whole. */
  readonly isOwned: (storagePrefix: StoragePrefix, bucket: number) => boolean;
  /** The node closes: what is left is found at the next start. */
  readonly stopped: () => boolean;
  readonly runInBackground: (work: () => Promise<void>) => void;
  /** Rows of a slice; undefined: as many as suit a disk. */
  readonly sliceRecords: number | undefined;
  /** No grave is left. */
  readonly onIdle: () => void;
}

export class CollectionGc {
  private readonly deps: CollectionGcDeps;
  private queue: PendingMarker[] = [];
  /** So many of them, from the first, are in order. */
  private sortedCount = 0;
  private running = false;

  constructor(deps: CollectionGcDeps) {
    this.deps = deps;
  }

  get size(): number {
    return this.queue.length;
  }

  /** Graves that a flush has made durable. */
  add(markers: readonly GcMarker[]): void {
    if (markers.length === 0) return;
    for (const marker of markers) this.queue.push({ ...marker, from: null });
    if (this.running) return;
    this.running = true;
    this.deps.runInBackground(async () => {
      try {
        await this.clean();
      } finally {
        this.running = false;
      }
    });
  }

  /** Finds what is left from before, of a replica that was opened or has got other buckets. */
  loadMarkers(shard: ShardStore): void {
    this.deps.runInBackground(async () => {
      if (this.deps.stopped()) return;
      const found: GcMarker[] = [];
      const snapshot = this.deps.store.snapshot();
      const iterator = iterateShard(shard.descriptor, snapshot, {});
      const reader = new PrefixReader(iterator, PAGE_SIZE);
      try {
        for (const bucket of ownedBuckets(shard.descriptor)) {
          // A bucket that left meanwhile is looked after by whoever has it now.
          const storagePrefix = shard.prefixForBucket(bucket);
          if (storagePrefix === 0) continue;
          const records = await storedRecords(shard, reader, 'b', bucket);
          for (const name of records.keys()) found.push({ storagePrefix, bucket, name });
        }
      } finally {
        await iterator.close();
        await snapshot.close();
      }
      this.add(found);
    });
  }

  private async clean(): Promise<void> {
    const { writer, stopped } = this.deps;
    while (this.queue.length > 0 && !stopped()) {
      await writer.write((batch) => this.fillSlice(batch));
    }
    this.deps.onIdle();
  }

  /** As many generations as go into one slice; runs in the writer's turn, behind every flush. */
  private async fillSlice(batch: StoreBatch): Promise<void> {
    let remaining = this.deps.sliceRecords ?? SLICE_RECORDS;
    let done = 0;
    if (this.sortedCount === 0) this.sortNext();
    for (const marker of this.queue) {
      if (remaining <= 0 || done === this.sortedCount) break;
      if (this.deps.isOwned(marker.storagePrefix, marker.bucket)) {
        const records = await this.deleteElements(batch, marker, remaining);
        remaining -= records + 1;
        if (marker.from !== null) break;
      }
      done++;
    }
    this.queue = this.queue.slice(done);
    this.sortedCount -= done;
  }

  /**
   * Whoever reads a generation to its end goes on to the next row that is there. In the order of
   * the store that is the next generation; in another all those that were deleted lie between.
   */
  private sortNext(): void {
    const next = this.queue.slice(0, MAX_SORT_BATCH).sort(inStoreOrder);
    this.queue.splice(0, next.length, ...next);
    this.sortedCount = next.length;
  }

  /** Deletes up to `count` elements; the grave too, and `from` null, when there were fewer. */
  private async deleteElements(
    batch: StoreBatch,
    marker: PendingMarker,
    count: number,
  ): Promise<number> {
    const { storagePrefix, bucket, name } = marker;
    const prefix = generationPrefix(storagePrefix, bucket, name);
    const iterator = this.deps.store.iterate({
      gte: marker.from ?? prefix,
      lt: generationEnd(prefix),
      readAheadBytes: READ_AHEAD_BYTES,
    });
    try {
      let records = 0;
      let last: Buffer | null = null;
      // One `next` may bring less than it was asked for.
      while (records < count) {
        const pairs = await iterator.next(count - records);
        if (pairs.length === 0) break;
        for (const [key] of pairs) batch.del(key);
        records += pairs.length;
        last = asBuffer((pairs.at(-1) as (typeof pairs)[number])[0]);
      }
      if (records < count) {
        marker.from = null;
        batch.del(recordKey(storagePrefix, bucket, 'b', name));
      } else if (last !== null) {
        marker.from = Buffer.concat([last, ZERO]);
      }
      return records;
    } finally {
      await iterator.close();
    }
  }
}

function inStoreOrder(a: GcMarker, b: GcMarker): number {
  if (a.storagePrefix !== b.storagePrefix) return a.storagePrefix - b.storagePrefix;
  if (a.bucket !== b.bucket) return a.bucket - b.bucket;
  return a.name < b.name ? -1 : 1;
}

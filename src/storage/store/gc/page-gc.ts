/**
 * Deletes the pages of deleted trees and removed subtrees in the background.
 *
 * The flush that unlinks subtrees also writes a GC marker that refers to them. Each GC batch deletes
 * some of a marker's pages and, atomically, makes the marker refer to their children instead. So
 * every stored page always has exactly one reference, which `RecordVerifier` checks, and GC resumes
 * after a crash. Not replicated: each node collects at its own pace.
 */
import { type ByteKey, fromByteKey } from '../../../common/bytes.js';
import { TimeSlice } from '../../../common/steps.js';
import type { BatchBuilder } from '../../engine/ordered-store.js';
import { isValueRef, type PageRef, references } from '../../tree/page.js';
import { reportCorruption } from '../context.js';
import { recordKey, TREE_ID_BYTES } from '../encoding/keys.js';
import { encodeRecord } from '../encoding/records.js';
import type { GcMarker } from '../overlay/cached-records.js';
import { decodeStoredPage, describeDamage, encodeMarker, pageKey } from '../pages/page-store.js';
import { PrefixReader } from '../scan/prefix-reader.js';
import { storedRecords } from '../scan/table-scan.js';
import type { ShardStore } from '../shard-store.js';
import { ownedBuckets, withShardIterator } from '../spans.js';
import type { GcContext } from './context.js';

/** Pages deleted per batch. Small, because flushes wait while the batch is filled. */
const SLICE_RECORDS = 1000;
/** Ends a batch early if its pages come from a slow disk. */
const MAX_FILL_MS = 200;
/** Pages per store read. A read counts as this many records, however few it finds. */
const PAGES_PER_READ = 32;
const MARKERS_PER_READ = 64;

export class PageGc {
  readonly #context: GcContext;
  readonly #onIdle: () => void;
  /** Markers to collect, by store key. Some may have been collected already. */
  readonly #queue = new Map<ByteKey, GcMarker>();
  #running = false;

  /** @param onIdle - Called when GC stops running. */
  constructor(context: GcContext, onIdle: () => void) {
    this.#context = context;
    this.#onIdle = onIdle;
  }

  get size(): number {
    return this.#queue.size;
  }

  /** Queues markers that are durable. */
  add(markers: readonly GcMarker[]): void {
    for (const marker of markers) {
      const key = recordKey(marker.storagePrefix, marker.bucket, 'gcMarkers', marker.name);
      this.#queue.set(key.toString('latin1'), marker);
    }
    if (this.#running || this.#queue.size === 0) return;
    this.#running = true;
    this.#context.tasks.run(() => this.#collect());
  }

  /** Queues the stored markers of a replica that was just opened or has gained buckets. */
  loadMarkers(shard: ShardStore): void {
    const { tasks } = this.#context;
    const load = async (): Promise<void> => {
      if (tasks.stopped) return;
      const found: GcMarker[] = [];
      await withShardIterator(shard, {}, async (iterator) => {
        const reader = new PrefixReader(iterator, MARKERS_PER_READ);
        for (const bucket of ownedBuckets(shard.descriptor)) {
          // If the bucket has left the shard, its new owner loads the markers.
          const storagePrefix = shard.prefixForBucket(bucket);
          if (storagePrefix === 0) continue;
          const records = await storedRecords(shard, reader, 'gcMarkers', bucket);
          for (const name of records.keys()) found.push({ storagePrefix, bucket, name });
        }
      });
      this.add(found);
    };
    tasks.run(() => tasks.retryReads(load));
  }

  async #collect(): Promise<void> {
    const { writer, tasks, pacer } = this.#context;
    try {
      while (this.#queue.size > 0 && !tasks.stopped)
        await tasks.retryReads(() =>
          pacer.run(() => writer.write((batch) => this.#fillSlice(batch))),
        );
    } finally {
      this.#running = false;
    }
    this.#onIdle();
  }

  /** Runs inside `BatchWriter.write`, so that no pending batch can change the pages that it reads. */
  async #fillSlice(batch: BatchBuilder): Promise<void> {
    const { store, clock, sliceRecords = SLICE_RECORDS } = this.#context;
    const markers: [ByteKey, GcMarker][] = [];
    for (const entry of this.#queue) if (markers.push(entry) === MARKERS_PER_READ) break;
    const stored = await store.getMany(markers.map(([key]) => fromByteKey(key)));
    const time = new TimeSlice(clock, MAX_FILL_MS);
    let budget = sliceRecords;
    const finished: ByteKey[] = [];
    for (const [i, [key, marker]] of markers.entries()) {
      const value = stored[i];
      const step =
        value && (await this.#advance(batch, fromByteKey(key), value, marker, budget, time));
      if (step?.hasMore) break;
      finished.push(key);
      budget -= step?.cost ?? 0;
      if (budget <= 0 || time.isSpent) break;
    }
    // Only now, because a failed read abandons the whole batch.
    for (const key of finished) this.#queue.delete(key);
  }

  /** Deletes about `budget` pages of one marker. Returns undefined if GC must leave it alone. */
  async #advance(
    batch: BatchBuilder,
    markerKey: Buffer,
    storedMarker: Uint8Array,
    { storagePrefix, bucket, name }: GcMarker,
    budget: number,
    time: TimeSlice,
  ): Promise<{ cost: number; hasMore: boolean } | undefined> {
    const { store, replicas } = this.#context;
    const owner = replicas.findOwner(storagePrefix, bucket);
    // If no shard owns the bucket, `SpanGc` deletes all of it.
    if (owner === undefined) return undefined;
    const giveUp = (reason: string): undefined =>
      void reportCorruption(owner.context, owner.descriptor.shard, reason);
    const marker = decodeStoredPage(markerKey, storedMarker);
    if (marker === null) return giveUp(`checksum mismatch in a GC marker of bucket ${bucket}`);
    const tree = { storagePrefix, bucket, id: name.slice(0, TREE_ID_BYTES) };
    const keyOf = ({ id }: PageRef): Buffer => fromByteKey(pageKey(tree, id));
    // Depth first, which keeps the marker small.
    const stack = references(marker);
    const deleted: PageRef[] = [];
    let cost = 0;
    for (; stack.length > 0 && cost < budget; cost += PAGES_PER_READ) {
      const refs = stack.splice(-Math.min(budget, PAGES_PER_READ));
      const parents = refs.filter((ref) => !isValueRef(ref));
      const keys = parents.map(keyOf);
      const stored = await store.getMany(keys);
      for (const [i, ref] of parents.entries()) {
        const page = decodeStoredPage(keys[i] as Buffer, stored[i]);
        if (page?.version !== ref.version) return giveUp(describeDamage(tree, ref));
        stack.push(...references(page));
      }
      deleted.push(...refs);
      if (time.isSpent) break;
    }
    for (const ref of deleted) batch.del(keyOf(ref));
    if (stack.length === 0) batch.del(markerKey);
    else batch.put(markerKey, encodeRecord(markerKey, encodeMarker(stack)));
    return { cost, hasMore: stack.length > 0 };
  }
}

/**
 * Deletes spans that no descriptor refers to: the data of dropped or replaced replicas and of
 * aborted snapshots. Uses small batches so that flushes are not delayed.
 */
import { contains, type Span } from '../../../shard/descriptor.js';
import type { StoragePrefix } from '../../../shard/ids.js';
import { readFirstPage, readPages, type StoreRange } from '../../engine/ordered-store.js';
import {
  ALL_PREFIXES,
  bucketOfKey,
  bucketStart,
  decodeNodeKey,
  NODE_RECORDS,
  nodeKey,
  storagePrefixOf,
} from '../encoding/keys.js';
import { fullSpan, spanRange } from '../spans.js';
import type { GcContext } from './context.js';
import type { Reclaimer } from './reclaimer.js';

const SLICE_RECORDS = 1000;
const READ_AHEAD_BYTES = 256 * 1024;

export class SpanGc {
  readonly #context: GcContext;
  readonly #reclaimer: Reclaimer;

  constructor(context: GcContext, reclaimer: Reclaimer) {
    this.#context = context;
    this.#reclaimer = reclaimer;
  }

  /**
   * Deletes these spans, except for buckets that are in use. Flushes first so that no descriptor on
   * disk refers to them: after a crash, a parent whose split was not flushed would replay its log
   * against this data.
   */
  async remove(spans: readonly Span[]): Promise<void> {
    await this.#context.flusher.flush();
    for (const span of spans) await this.#removeRange(spanRange(span));
  }

  /** Deletes all unreferenced spans. Runs once after startup. */
  async sweep(): Promise<void> {
    // Spans that are released during the sweep are left to `remove`.
    const excluded = this.#context.replicas.liveSpans;
    await this.#context.flusher.flush();
    await this.#context.tasks.retryReads(() => this.#removeIncoming());
    if (this.#context.tasks.stopped) return;
    await this.#removeRange(ALL_PREFIXES, excluded);
  }

  /**
   * Deletes the completion records of snapshots that were received but not logged in the WAL before
   * the process ended. This must precede deleting their data, so that a partial snapshot never
   * looks complete.
   */
  #removeIncoming(): Promise<void> {
    const { store, writer, replicas } = this.#context;
    const range = {
      gte: nodeKey(NODE_RECORDS.incoming, 0),
      lt: nodeKey(NODE_RECORDS.incoming + 1, 0),
    };
    return writer.write(async (batch) => {
      for await (const pairs of readPages(store, range, SLICE_RECORDS)) {
        const prefixes = new Set<number>(
          replicas.liveSpans.map(({ storagePrefix }) => storagePrefix),
        );
        for (const [key] of pairs) {
          const found = decodeNodeKey(key);
          if (found !== null && !prefixes.has(found.number)) batch.del(key);
        }
      }
    });
  }

  async #removeRange({ gte, lt }: StoreRange, excluded: readonly Span[] = []): Promise<void> {
    const { store, tasks } = this.#context;
    const removed = new Map<StoragePrefix, number>();
    let cursor = gte;
    for (;;) {
      const [first] = await tasks.retryReads(() => readFirstPage(store, { gte: cursor, lt }, 1));
      if (tasks.stopped) return;
      if (first === undefined) break;
      const storagePrefix = storagePrefixOf(first[0]) as StoragePrefix;
      const bucket = bucketOfKey(first[0]);
      const bytes = await tasks.retryReads(() =>
        this.#removeBucket(storagePrefix, bucket, excluded),
      );
      removed.set(storagePrefix, (removed.get(storagePrefix) ?? 0) + bytes);
      cursor = bucketStart(storagePrefix, bucket + 1);
    }
    for (const [storagePrefix, bytes] of removed)
      this.#reclaimer.compact([fullSpan(storagePrefix)], bytes);
  }

  /** Returns the number of bytes deleted. */
  async #removeBucket(
    storagePrefix: StoragePrefix,
    bucket: number,
    excluded: readonly Span[],
  ): Promise<number> {
    const range = spanRange({ storagePrefix, range: { first: bucket, last: bucket } });
    const coversBucket = (span: Span): boolean =>
      span.storagePrefix === storagePrefix && contains(span.range, bucket);
    let removed = 0;
    for (let gte: Uint8Array = range.gte; ;) {
      if (this.#context.tasks.stopped) return removed;
      if (excluded.some(coversBucket) || this.#context.replicas.liveSpans.some(coversBucket))
        return removed;
      const slice = { ...range, gte, readAheadBytes: READ_AHEAD_BYTES };
      const { bytes, lastKey } = await this.#context.pacer.run(() => this.#removeSlice(slice));
      if (lastKey === undefined && gte === range.gte) return removed;
      removed += bytes;
      // Resume at the last key, to skip the tombstones so far. Only the final check rereads the
      // bucket.
      gte = lastKey ?? range.gte;
    }
  }

  /** Deletes one batch of records. Returns their size, and their last key unless there were none. */
  async #removeSlice(range: StoreRange) {
    const { store, writer } = this.#context;
    let bytes = 0;
    let lastKey: Uint8Array | undefined;
    await writer.write(async (batch) => {
      // Read inside the writer's queue, after any flush that could still write to this range.
      for (const [key, value] of await readFirstPage(store, range, SLICE_RECORDS)) {
        batch.del(key);
        bytes += key.length + value.length;
        lastKey = key;
      }
    });
    return { bytes, lastKey };
  }
}

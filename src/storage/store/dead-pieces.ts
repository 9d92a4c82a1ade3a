/**
 * Deletes what no descriptor lists: spaces of dropped and replaced replicas and of snapshots that
 * were broken off. In slices, each a batch of the one writer, so that a flush never waits long
 * behind it.
 */
import { asBuffer } from '../../common/bytes.js';
import type { StoragePrefix } from '../../common/ids.js';
import { contains, type Span } from '../../common/shard/descriptor.js';
import type { OrderedStore, StoreRange } from '../engine/ordered-store.js';
import type { BatchWriter } from './batch-writer.js';
import {
  ALL_PREFIXES,
  bucketOfKey,
  bucketStart,
  decodeNodeKey,
  NODE_RECORDS,
  nodeKey,
  prefixOfKey,
} from './keys.js';

const SLICE_RECORDS = 1000;
const READ_AHEAD_BYTES = 256 * 1024;

export interface SpanGcDeps {
  readonly store: OrderedStore;
  readonly writer: BatchWriter;
  /** What must not be deleted, as of now. */
  readonly liveSpans: () => readonly Span[];
  /** Descriptors are on the disk as they are now when it resolves. */
  readonly flush: () => Promise<void>;
  /** The node closes: what is left is found by the next sweep. */
  readonly stopped: () => boolean;
  /** So many bytes of this space were deleted. */
  readonly onRemoved: (storagePrefix: StoragePrefix, bytes: number) => void;
}

export class SpanGc {
  private readonly deps: SpanGcDeps;

  constructor(deps: SpanGcDeps) {
    this.deps = deps;
  }

  /**
   * Deletes the rows of these pieces but for what is listed by then. First goes every descriptor on
   * the disk that still lists them: a parent that has not written its split yet applies it again
   * after a crash, and the entries before it, on these rows.
   */
  async remove(spans: readonly Span[]): Promise<void> {
    await this.deps.flush();
    for (const { space: storagePrefix, range } of spans) {
      const from = bucketStart(storagePrefix, range.first);
      await this.removeBetween(from, bucketStart(storagePrefix, range.last + 1));
    }
  }

  /** Looks through the whole store; once after the start. */
  async sweep(): Promise<void> {
    // What is listed now and given up later goes by `remove`.
    const excluded = this.deps.liveSpans();
    await this.deps.flush();
    await this.removeIncoming();
    if (this.deps.stopped()) return;
    await this.removeBetween(ALL_PREFIXES.gte, ALL_PREFIXES.lt, excluded);
  }

  /**
   * Received whole, and the process ended before the log had heard of it: nobody installs that any
   * more. This row goes before those of the space, which are not whole from then on.
   */
  private removeIncoming(): Promise<void> {
    const { store, writer, liveSpans } = this.deps;
    const range = {
      gte: nodeKey(NODE_RECORDS.incoming, 0),
      lt: nodeKey(NODE_RECORDS.incoming + 1, 0),
    };
    return writer.write(async (batch) => {
      const iterator = store.iterate(range);
      try {
        for (;;) {
          const pairs = await iterator.next(SLICE_RECORDS);
          if (pairs.length === 0) return;
          const prefixes = new Set<number>(
            liveSpans().map(({ space: storagePrefix }) => storagePrefix),
          );
          for (const [key] of pairs) {
            const found = decodeNodeKey(key);
            if (found !== null && !prefixes.has(found.number)) batch.del(key);
          }
        }
      } finally {
        await iterator.close();
      }
    });
  }

  private async removeBetween(
    from: Buffer,
    to: Buffer,
    excluded: readonly Span[] = [],
  ): Promise<void> {
    const removed = new Map<StoragePrefix, number>();
    let cursor = from;
    for (;;) {
      const found = await this.firstNonEmptyBucket(cursor, to);
      if (this.deps.stopped()) return;
      if (found === null) break;
      const bytes = await this.removeBucket(found.space, found.bucket, excluded);
      removed.set(found.space, (removed.get(found.space) ?? 0) + bytes);
      cursor = bucketStart(found.space, found.bucket + 1);
    }
    for (const [storagePrefix, bytes] of removed) this.deps.onRemoved(storagePrefix, bytes);
  }

  /** Tells how many bytes went. */
  private async removeBucket(
    storagePrefix: StoragePrefix,
    bucket: number,
    excluded: readonly Span[],
  ): Promise<number> {
    const range = {
      gte: bucketStart(storagePrefix, bucket),
      lt: bucketStart(storagePrefix, bucket + 1),
    };
    const coversBucket = (span: Span): boolean =>
      span.space === storagePrefix && contains(span.range, bucket);
    let removed = 0;
    for (;;) {
      if (this.deps.stopped()) return removed;
      if (excluded.some(coversBucket) || this.deps.liveSpans().some(coversBucket)) return removed;
      const bytes = await this.removeSlice(range);
      if (bytes === 0) return removed;
      removed += bytes;
    }
  }

  /** Deletes one slice and tells its bytes; 0 when the range holds nothing more. */
  private async removeSlice(range: StoreRange): Promise<number> {
    const { store, writer } = this.deps;
    let bytes = 0;
    await writer.write(async (batch) => {
      // Read in the writer's turn: a flush that still put rows here is behind us.
      const iterator = store.iterate({ ...range, readAheadBytes: READ_AHEAD_BYTES });
      try {
        const pairs = await iterator.next(SLICE_RECORDS);
        for (const [key, value] of pairs) {
          batch.del(key);
          bytes += key.length + value.length;
        }
      } finally {
        await iterator.close();
      }
    });
    return bytes;
  }

  /** The first bucket at or after this place that has a row. */
  private async firstNonEmptyBucket(from: Buffer, to: Buffer) {
    const iterator = this.deps.store.iterate({ gte: from, lt: to });
    try {
      const [pair] = await iterator.next(1);
      if (pair === undefined) return null;
      const key = asBuffer(pair[0]);
      return { space: prefixOfKey(key) as StoragePrefix, bucket: bucketOfKey(key) };
    } finally {
      await iterator.close();
    }
  }
}

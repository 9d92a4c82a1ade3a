/**
 * Writes the overlay (changes that are applied but not yet stored) to the store. The WAL already
 * makes them durable, so the store can lag, and a key that changes often is written once per flush.
 *
 * One flush runs at a time, triggered by size or age, while apply continues:
 *
 * 1. Seal. Between two log entries, and without yielding, capture every changed shard's dirty
 *    records, counters and descriptor. Later changes belong to the next flush.
 * 2. Fill one batch, yielding to the event loop. A sealed record that apply changes before its turn
 *    saves its sealed state first (`atFlushStart`).
 * 3. Write and sync the batch. It is atomic, and the descriptor holds the applied index, so the
 *    store always has an exact prefix of each log. After a crash, apply resumes from there. Only now
 *    may the WAL discard those entries.
 * 4. Release. Mark the records clean, unless they have changed again. Until then they stay in memory,
 *    so a read never falls through to an older stored version. See also `ReadValidator`.
 */

import type { Timer } from '../../../common/clock.js';
import { forEachYielding, SLICE_MS } from '../../../common/steps.js';
import type { EntryId } from '../../../raft/types.js';
import type { GroupId, StoragePrefix } from '../../../shard/ids.js';
import type { BatchBuilder } from '../../engine/ordered-store.js';
import { type BatchWriter, putNodeRecord } from '../batch-writer.js';
import type { Overlay, StoreContext } from '../context.js';
import { encodeDescriptor } from '../encoding/descriptor.js';
import { dataKey, expiryKey, NODE_RECORDS } from '../encoding/keys.js';
import { dataKeyLength, earliestExpiry, encodeRecord } from '../encoding/records.js';
import type { SegmentTable } from '../index/segment-table.js';
import { deleteReplica } from '../node-records.js';
import { writePage } from '../pages/page-store.js';
import type { ReplicaRegistry } from '../replica-registry.js';
import type { ShardStore } from '../shard-store.js';
import type { AuxRecord, CachedKey, GcMarker } from './cached-records.js';

export interface FlusherOptions {
  /** Flush when this many bytes of changes are pending. Default: 4 MiB. */
  readonly flushBytes?: number;
  /** Flush when the oldest pending change reaches this age. Default: 1,000 ms. */
  readonly flushAgeMs?: number;
  /** Pause apply when this many bytes are pending while a flush is running. Default: 16 MiB. */
  readonly writeStallBytes?: number;
  /** False leaves out the expiry index, for a temporary store that is never purged or scrubbed. */
  readonly indexesExpiry?: boolean;
}

type FlusherContext = Pick<StoreContext, 'clock' | 'hooks' | 'overlay' | 'pages' | 'segments'>;

const MIB = 1024 * 1024;

/**
 * How much a dirty page counts toward `flushBytes`. Random edits share pages, especially inner ones,
 * so fewer and larger flushes write much less. The page cache gives up memory for them.
 */
const PAGE_FLUSH_WEIGHT = 1 / 3;

const EMPTY_PAYLOAD = Buffer.alloc(0);

export class Flusher {
  readonly #options: Required<FlusherOptions>;
  readonly #context: FlusherContext;
  readonly #writer: BatchWriter;
  readonly #overlay: Overlay;
  readonly #replicas: ReplicaRegistry;
  readonly #onFlushed: (sealedShards: readonly SealedShard[]) => void;
  #running: Promise<void> | null = null;
  /** The flush that follows the running one. All callers that arrive meanwhile share it. */
  #queuedFlush: Promise<void> | null = null;
  #ageTimer: Timer | null = null;
  #isFlushDeferred = false;
  /** When `saturated` first told a caller to wait. If set, `onDrained` is due after this flush. */
  #saturatedAt: number | null = null;
  #pastStallMs = 0;
  #closed = false;

  constructor(
    options: FlusherOptions,
    context: FlusherContext,
    writer: BatchWriter,
    replicas: ReplicaRegistry,
    onFlushed: (sealedShards: readonly SealedShard[]) => void,
  ) {
    this.#options = {
      flushBytes: options.flushBytes ?? 4 * MIB,
      flushAgeMs: options.flushAgeMs ?? 1000,
      writeStallBytes: options.writeStallBytes ?? 16 * MIB,
      indexesExpiry: options.indexesExpiry ?? true,
    };
    this.#context = context;
    this.#writer = writer;
    this.#overlay = context.overlay;
    this.#replicas = replicas;
    this.#onFlushed = onFlushed;
  }

  /** Back-pressure: while true, apply must wait for `onDrained`. */
  get saturated(): boolean {
    const pending = this.#overlay.activeBytes + this.#context.pages.dirtyBytes;
    const full = this.#running !== null && pending >= this.#options.writeStallBytes;
    if (full) this.#saturatedAt ??= this.#context.clock.monotonic();
    return full;
  }

  /** Whether this many more bytes would use less than half of the room before apply has to pause. */
  hasRoomFor(bytes: number): boolean {
    const pending = this.#overlay.activeBytes + this.#context.pages.dirtyBytes;
    return this.#running === null || pending + bytes < this.#options.writeStallBytes / 2;
  }

  /** Cumulative milliseconds that apply has waited for flushes, including a wait in progress. */
  get stallMs(): number {
    const now = this.#context.clock.monotonic();
    return this.#pastStallMs + (now - (this.#saturatedAt ?? now));
  }

  /** Schedules a flush. Called on every change, so it must be cheap. */
  onDirty(): void {
    if (this.#isFlushDeferred || this.#closed) return;
    const { clock, pages, segments } = this.#context;
    const pending = this.#overlay.activeBytes + PAGE_FLUSH_WEIGHT * pages.dirtyBytes;
    if (pending >= this.#options.flushBytes || segments.needsFlush) {
      this.#isFlushDeferred = true;
      // Defer, because a log entry is being applied.
      clock.defer(() => this.#flushInBackground());
    } else if (this.#ageTimer === null) {
      this.#ageTimer = clock.after(this.#options.flushAgeMs, () => this.#flushInBackground());
    }
  }

  /** Resolves when everything applied so far is durable. */
  flush(): Promise<void> {
    const { failure } = this.#writer;
    if (failure) return Promise.reject(failure.error);
    if (!this.#isDirty()) return this.#running ?? Promise.resolve();
    if (this.#running === null) return this.#start();
    // Wait for the release phase too: cached records track only one running flush.
    this.#queuedFlush ??= this.#running.then(() => {
      this.#queuedFlush = null;
      return this.flush();
    });
    return this.#queuedFlush;
  }

  close(): void {
    this.#closed = true;
    this.#ageTimer?.cancel();
    this.#ageTimer = null;
  }

  #isDirty(): boolean {
    for (const shard of this.#replicas.shards.values()) if (shard.needsFlush) return true;
    return false;
  }

  #flushInBackground(): void {
    this.#isFlushDeferred = false;
    this.#ageTimer?.cancel();
    this.#ageTimer = null;
    // The writer has already reported any failure through `onFatal`.
    if (!this.#closed) this.flush().catch(() => undefined);
  }

  /**
   * Any error in a flush is fatal, and not only a failed write. Suppose that a flush seals key `a` at
   * log index 10, and then cannot allocate its batch. The key is no longer on the dirty list, so the
   * next flush would store index 11 without it, and the WAL would discard the only durable copy.
   */
  #start(): Promise<void> {
    const run = this.#run()
      .catch((error: unknown) => this.#writer.fail(error))
      .finally(() => {
        if (this.#running === run) this.#running = null;
      });
    this.#running = run;
    return run;
  }

  async #run(): Promise<void> {
    let sealedShards: SealedShard[] = [];
    let flushNumber = 0;
    const { clock, pages } = this.#context;
    await this.#writer.write(async (batch) => {
      flushNumber = this.#overlay.nextFlush;
      sealedShards = this.#seal();
      this.#context.segments.beginFlush(batch);
      const sealedPages = pages.seal(
        ({ storagePrefix, bucket }) =>
          this.#replicas.findOwner(storagePrefix, bucket) !== undefined,
      );
      await this.#fill(sealedShards, flushNumber, batch);
      await forEachYielding(clock, SLICE_MS.storeWrites, sealedPages, batch, writePage);
    });
    for (const shard of this.#replicas.shards.values()) shard.readValidator.onWritten(flushNumber);
    this.#context.segments.writtenFlush = flushNumber;
    this.#onFlushed(sealedShards);
    await this.#release(sealedShards, flushNumber);
    pages.release();
    this.#overlay.flushingBytes = 0;
    this.#finishRun();
  }

  /** Atomically captures the changes of all shards. */
  #seal(): SealedShard[] {
    const sealedShards: SealedShard[] = [];
    for (const shard of this.#replicas.shards.values())
      if (shard.needsFlush) sealedShards.push(sealShard(shard));
    this.#replicas.resharded.clear();
    this.#overlay.nextFlush++;
    this.#overlay.flushingBytes = this.#overlay.activeBytes + this.#context.pages.dirtyBytes;
    this.#overlay.activeBytes = 0;
    this.#ageTimer?.cancel();
    this.#ageTimer = null;
    return sealedShards;
  }

  async #fill(
    sealedShards: readonly SealedShard[],
    flushNumber: number,
    batch: BatchBuilder,
  ): Promise<void> {
    const { clock, segments } = this.#context;
    const { indexesExpiry } = this.#options;
    for (const sealed of sealedShards) {
      const { shard } = sealed;
      // Write the shard even if it has been detached since sealing: a split or merge may have given
      // its records to another shard. Obsolete data is deleted by a later batch.
      const context = {
        shard,
        flushNumber,
        batch,
        prefixes: sealed.prefixes,
        indexesExpiry,
        segments,
      };
      await forEachYielding(clock, SLICE_MS.storeWrites, sealed.keys, context, writeKey);
      await forEachYielding(clock, SLICE_MS.storeWrites, sealed.aux, context, writeAux);
      const group = shard.descriptor.shard;
      putNodeRecord(batch, NODE_RECORDS.replica, group, sealed.descriptor);
      if (sealed.counts !== null) putNodeRecord(batch, NODE_RECORDS.counts, group, sealed.counts);
      for (const source of sealed.mergedSources) deleteReplica(batch, source);
    }
  }

  async #release(sealedShards: readonly SealedShard[], flushNumber: number): Promise<void> {
    const { clock } = this.#context;
    for (const { shard, prefixes, keys, aux } of sealedShards) {
      const context = { shard, flushNumber, prefixes };
      await forEachYielding(clock, SLICE_MS.storeWrites, keys, context, releaseKey);
      await forEachYielding(clock, SLICE_MS.storeWrites, aux, context, releaseAux);
      shard.keys.flushing = [];
    }
  }

  #finishRun(): void {
    this.#running = null;
    if (this.#queuedFlush === null && this.#isDirty()) this.onDirty();
    if (this.#saturatedAt !== null) {
      this.#pastStallMs = this.stallMs;
      this.#saturatedAt = null;
      this.#context.hooks.onDrained();
    }
  }
}

interface ReleaseContext {
  readonly shard: ShardStore;
  readonly flushNumber: number;
  /** Storage prefix of each bucket when the flush started. */
  readonly prefixes: Uint32Array;
}

interface WriteContext extends ReleaseContext {
  readonly batch: BatchBuilder;
  readonly indexesExpiry: boolean;
  readonly segments: SegmentTable;
}

/** The bucket's current owner, which a split or merge may have changed during the flush. */
function findOwner({ shard, prefixes }: ReleaseContext, bucket: number): ShardStore {
  const storagePrefix = prefixes[bucket] as StoragePrefix;
  if (shard.prefixForBucket(bucket) === storagePrefix) return shard;
  return shard.context.findOwner(storagePrefix, bucket) ?? shard;
}

const writeAux = ({ shard, flushNumber, batch, prefixes }: WriteContext, item: AuxRecord): void => {
  shard.aux.writeTo(item, flushNumber, prefixes[item.bucket] as StoragePrefix, batch);
};
const releaseKey = (context: ReleaseContext, item: CachedKey): void =>
  findOwner(context, item.bucket).keys.release(item, context.flushNumber);
const releaseAux = (context: ReleaseContext, item: AuxRecord): void =>
  findOwner(context, item.bucket).aux.release(item, context.flushNumber);

/** Writes a key's state as of the start of the flush, updates the expiry index, and marks the key for secondary indexes. */
function writeKey(
  { prefixes, flushNumber, batch, indexesExpiry, segments }: WriteContext,
  item: CachedKey,
): void {
  const { meta, record } = item.atFlushStart ?? item;
  item.atFlushStart = null;
  item.batchedFlushNumber = flushNumber;
  const { bucket, database, key } = item;
  const storagePrefix = prefixes[bucket] as StoragePrefix;
  const expiresAt = earliestExpiry(meta);
  if (record !== null) {
    const keyLength = dataKeyLength(key.length);
    // A cached record is the store's key followed by its value.
    batch.put(record.subarray(0, keyLength), record.subarray(keyLength));
  } else if (item.storedType !== null) {
    batch.del(dataKey(storagePrefix, bucket, database, key));
  }
  if (indexesExpiry && item.storedExpiry !== expiresAt) {
    if (item.storedExpiry !== null) {
      batch.del(expiryKey(storagePrefix, bucket, item.storedExpiry, database, key));
    }
    if (expiresAt !== null) {
      const indexKey = expiryKey(storagePrefix, bucket, expiresAt, database, key);
      batch.put(indexKey, encodeRecord(indexKey, EMPTY_PAYLOAD));
    }
  }
  segments.mark(batch, flushNumber, storagePrefix, item, meta, item.storedType);
  item.storedType = meta === null ? null : meta.type;
  item.storedExpiry = expiresAt;
}

/** What one flush writes for one replica, as of the flush's start. */
export interface SealedShard {
  readonly shard: ShardStore;
  /** Storage prefix of each bucket. */
  readonly prefixes: Uint32Array;
  readonly keys: readonly CachedKey[];
  readonly aux: readonly AuxRecord[];
  /** GC markers that this flush makes durable. */
  readonly gcMarkers: readonly GcMarker[];
  readonly descriptor: Buffer;
  /** Encoded counters, or null if unchanged. */
  readonly counts: Buffer | null;
  /** Replicas merged into this one, whose descriptors this flush deletes. */
  readonly mergedSources: readonly GroupId[];
  readonly applied: EntryId;
}

/** Captures a shard's pending changes for a flush. Must run between log entries. */
function sealShard(shard: ShardStore): SealedShard {
  for (const collect of shard.beforeSealHooks) collect();
  const { descriptor, counters, mergedSources } = shard;
  const writeCounts = counters.changed || shard.unwritten;
  shard.readValidator.onSealed(shard.context.overlay.nextFlush);
  shard.keys.flushing = shard.keys.dirty;
  shard.keys.dirty = [];
  shard.needsFlush = false;
  shard.unwritten = false;
  shard.mergedSources = [];
  return {
    shard,
    prefixes: shard.prefixes,
    keys: shard.keys.flushing,
    aux: shard.aux.seal(),
    gcMarkers: shard.gcMarkers.splice(0),
    descriptor: encodeDescriptor(descriptor),
    counts: writeCounts ? counters.encode() : null,
    mergedSources,
    applied: { ...descriptor.applied },
  };
}

/**
 * Deletes the keys removed by FLUSHDB and FLUSHALL in the background.
 *
 * Applying the command only records a revision watermark per bucket and database
 * (`BucketCounters.cleared`). This module deletes the stored keys at or below it through the
 * overlay, one slice per flush, which also removes their expiry records and pages. The watermark
 * is dropped last, so GC resumes after a crash.
 */

import { asBuffer, type ByteKey } from '../../../common/bytes.js';
import { yieldToEventLoop } from '../../../common/clock.js';
import { RkvError } from '../../../common/errors.js';
import type { GroupId } from '../../../shard/ids.js';
import { readFirstPage } from '../../engine/ordered-store.js';
import { reportCorruption } from '../context.js';
import { DATA_KEY_HEADER_BYTES, dataKey } from '../encoding/keys.js';
import { decodeKeyMeta, keyRecordValue } from '../encoding/records.js';
import { CachedKey } from '../overlay/cached-records.js';
import type { ShardStore } from '../shard-store.js';
import type { KeyRef } from '../types.js';
import type { GcContext } from './context.js';

const SLICE_RECORDS = 2000;
const READ_AHEAD_BYTES = 256 * 1024;

export class ClearedKeyGc {
  readonly #context: GcContext;
  readonly #running = new Map<ShardStore, Promise<void>>();

  constructor(context: GcContext) {
    this.#context = context;
  }

  /** Starts GC in the background if the shard has any watermarks. */
  schedule(shard: ShardStore): void {
    if (shard.counters.cleared.size === 0 || this.#running.has(shard)) return;
    this.#context.tasks.run(() => this.clean(shard));
  }

  /** Resolves when all of the shard's cleared keys are deleted and flushed, or GC is stopped. */
  async clean(shard: ShardStore): Promise<void> {
    const running =
      this.#running.get(shard) ?? this.#run(shard).finally(() => this.#running.delete(shard));
    this.#running.set(shard, running);
    await running;
    if (shard.counters.cleared.size > 0 && !this.#shouldStop(shard)) await this.clean(shard);
  }

  /**
   * Waits until no cleared keys are stored, so that a snapshot matches its counters. Rejects with
   * `NOT_READY` during shutdown.
   */
  async drain(group: GroupId): Promise<void> {
    for (;;) {
      const shard = this.#context.replicas.shards.get(group);
      if (shard === undefined || shard.counters.cleared.size === 0) return;
      if (this.#context.tasks.stopped) throw new RkvError('NOT_READY', 'the node is stopping');
      await this.clean(shard);
      await this.#context.flusher.flush();
    }
  }

  #shouldStop(shard: ShardStore): boolean {
    return shard.detached || this.#context.tasks.stopped;
  }

  async #run(shard: ShardStore): Promise<void> {
    // Wait until the FLUSHDB entry has been fully applied.
    await yieldToEventLoop(shard.context.clock);
    for (const [index, revision] of [...shard.counters.cleared]) {
      const done = await this.#cleanBucket(shard, index >>> 8, index & 0xff);
      if (!done) return;
      shard.counters.markPurged(index, revision);
      shard.markChanged(0);
    }
    await this.#context.flusher.flush();
  }

  /** Deletes the cleared keys of one bucket and database. Returns false if interrupted. */
  async #cleanBucket(shard: ShardStore, bucket: number, database: number): Promise<boolean> {
    let from: ByteKey = '';
    for (;;) {
      if (this.#shouldStop(shard)) return false;
      // The bucket has moved to another shard, along with its watermark.
      if (shard.prefixForBucket(bucket) === 0) return true;
      const { tasks, pacer } = this.#context;
      const next = await tasks.retryReads(() =>
        pacer.run(() => this.#cleanSlice(shard, bucket, database, from)),
      );
      if (next === from) continue;
      await this.#context.flusher.flush();
      if (next === null) return true;
      from = next;
    }
  }

  /**
   * Returns the next slice's start key, null at the end, or `from` if the slice must be retried.
   */
  async #cleanSlice(
    shard: ShardStore,
    bucket: number,
    database: number,
    from: ByteKey,
  ): Promise<ByteKey | null> {
    const { store } = shard.context;
    const { version } = shard.readValidator;
    const storagePrefix = shard.prefixForBucket(bucket);
    const range = {
      gte: dataKey(storagePrefix, bucket, database, from),
      // Database numbers are below 255, so this cannot overflow.
      lt: dataKey(storagePrefix, bucket, database + 1, ''),
      readAheadBytes: READ_AHEAD_BYTES,
    };
    const pairs = await readFirstPage(store, range, this.#context.sliceRecords ?? SLICE_RECORDS);
    // The shard was detached or lost the bucket during the read.
    if (shard.detached || shard.prefixForBucket(bucket) === 0) return null;
    // A flush completed during the read, so the records may be stale.
    if (!shard.readValidator.isValid(version)) return from;
    for (const [raw, stored] of pairs)
      this.#cleanRecord(shard, { bucket, database, key: userKey(raw) }, raw, stored);
    const last = pairs.at(-1);
    return last === undefined ? null : `${userKey(last[0])}\0`;
  }

  #cleanRecord(shard: ShardStore, ref: KeyRef, raw: Uint8Array, stored: Uint8Array): void {
    const { bucket, database } = ref;
    // A cached key is either newer than the watermark or already deleted.
    if (shard.keys.lookup(ref) !== undefined) return;
    const meta = decodeKeyMeta(raw, stored);
    // Skipping the record would resurrect the key once the watermark is dropped.
    if (meta === null) {
      const reason = `checksum mismatch in key ${JSON.stringify(ref.key)} of bucket ${bucket}`;
      throw reportCorruption(shard.context, shard.descriptor.shard, reason);
    }
    if (!shard.counters.isCleared(bucket, database, meta.revision)) return;
    const cachedKey = new CachedKey(ref, meta);
    shard.keys.cache(cachedKey);
    shard.keys.deleteCleared(cachedKey, keyRecordValue(asBuffer(stored)));
  }
}

const userKey = (key: Uint8Array): ByteKey =>
  asBuffer(key).toString('latin1', DATA_KEY_HEADER_BYTES);

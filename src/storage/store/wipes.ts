/**
 * Cleans up behind FLUSHDB and FLUSHALL. The entry only writes down, per bucket and database, up to
 * which revision rows are gone (`Counts.wiped`); here the rows that the store still has are found
 * and deleted through the overlay like any others, a slice and a flush at a time, so that their
 * deadlines and elements go with them. What is written down goes last. A crash at any moment leaves
 * it for what is left, and the next start goes on.
 */

import { asBuffer, type ByteKey } from '../../common/bytes.js';
import { yieldToEventLoop } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { reportCorruption } from './context.js';
import { DATA_KEY_HEADER_BYTES, dataKey } from './keys.js';
import { decodeKeyMeta } from './row-codec.js';
import { CachedKey } from './rows.js';
import type { ShardStore } from './shard-rows.js';

const SLICE_RECORDS = 2000;
const READ_AHEAD_BYTES = 256 * 1024;

export interface ClearedKeyGcDeps {
  readonly flush: () => Promise<void>;
  /** The node closes: what is left is found at the next start. */
  readonly stopped: () => boolean;
  readonly runInBackground: (work: () => Promise<void>) => void;
  /** Rows of a slice; undefined: as many as suit a disk. */
  readonly sliceRecords: number | undefined;
}

export class ClearedKeyGc {
  private readonly deps: ClearedKeyGcDeps;
  private readonly running = new Map<ShardStore, Promise<void>>();

  constructor(deps: ClearedKeyGcDeps) {
    this.deps = deps;
  }

  /** Something was wiped, now or before the last stop. */
  schedule(shard: ShardStore): void {
    if (shard.counters.cleared.size === 0 || this.running.has(shard)) return;
    this.deps.runInBackground(() => this.clean(shard));
  }

  /** Resolves when the store has no wiped row of this replica, and a flush has said so. */
  async clean(shard: ShardStore): Promise<void> {
    const running = this.running.get(shard) ?? this.begin(shard);
    await running;
    if (shard.counters.cleared.size > 0 && !this.shouldStop(shard)) await this.clean(shard);
  }

  /**
   * Nothing wiped is left in the store: for a snapshot, whose rows are counted. Rejects NOT_READY
   * when the node closes.
   */
  async drain(current: () => ShardStore | undefined): Promise<void> {
    for (;;) {
      const shard = current();
      if (shard === undefined || shard.counters.cleared.size === 0) return;
      if (this.deps.stopped()) throw new RkvError('NOT_READY', 'the node is stopping');
      await this.clean(shard);
      await this.deps.flush();
    }
  }

  private begin(shard: ShardStore): Promise<void> {
    const work = this.run(shard).finally(() => this.running.delete(shard));
    this.running.set(shard, work);
    return work;
  }

  private shouldStop(shard: ShardStore): boolean {
    return shard.detached || this.deps.stopped();
  }

  private async run(shard: ShardStore): Promise<void> {
    // Not inside the entry that wiped.
    await yieldToEventLoop(shard.context.clock);
    for (const [index, revision] of [...shard.counters.cleared]) {
      const done = await this.cleanBucket(shard, index >>> 8, index & 0xff);
      if (!done) return;
      shard.counters.markPurged(index, revision);
      shard.markChanged(0);
    }
    await this.deps.flush();
  }

  /** The wiped rows of one bucket and database; false: there was no time for all. */
  private async cleanBucket(shard: ShardStore, bucket: number, database: number): Promise<boolean> {
    let from: ByteKey = '';
    for (;;) {
      if (this.shouldStop(shard)) return false;
      // Another shard's by now: it has the same row of `wiped`, and looks after it.
      if (shard.prefixForBucket(bucket) === 0) return true;
      const next = await this.cleanSlice(shard, bucket, database, from);
      if (next === from) continue;
      await this.deps.flush();
      if (next === null) return true;
      from = next;
    }
  }

  /** Where the next slice begins, null: nowhere; `from` itself: a flush came between, once more. */
  private async cleanSlice(
    shard: ShardStore,
    bucket: number,
    database: number,
    from: ByteKey,
  ): Promise<ByteKey | null> {
    const { store } = shard.context;
    const { version } = shard.readValidator;
    const storagePrefix = shard.prefixForBucket(bucket);
    const keyPrefix = dataKey(storagePrefix, bucket, database, '');
    const end = Buffer.from(keyPrefix);
    // A database's number is below 255, so the byte has room.
    end[end.length - 1] = database + 1;
    const iterator = store.iterate({
      gte: dataKey(storagePrefix, bucket, database, from),
      lt: end,
      readAheadBytes: READ_AHEAD_BYTES,
    });
    try {
      const pairs = await iterator.next(this.deps.sliceRecords ?? SLICE_RECORDS);
      // Gone, or gone to another shard, while we read.
      if (shard.detached || shard.prefixForBucket(bucket) === 0) return null;
      // As in the loader: a row that was read before a flush may be older than what is stored now.
      if (!shard.readValidator.isValid(version)) return from;
      for (const [raw, stored] of pairs) this.cleanRecord(shard, bucket, database, raw, stored);
      const last = pairs.at(-1);
      return last === undefined ? null : `${userKey(last[0])}\0`;
    } finally {
      await iterator.close();
    }
  }

  private cleanRecord(
    shard: ShardStore,
    bucket: number,
    database: number,
    raw: Uint8Array,
    stored: Uint8Array,
  ): void {
    const ref = { bucket, database, key: userKey(raw) };
    // In memory it is newer, or deleted already.
    if (shard.lookup(ref) !== undefined) return;
    const meta = decodeKeyMeta(raw, stored);
    // Were it left, it would be back once nothing says that it is gone.
    if (meta === null) {
      const reason = `key ${JSON.stringify(ref.key)} of bucket ${bucket} fails its check`;
      throw reportCorruption(shard.context, shard.descriptor.shard, reason);
    }
    if (!shard.counters.isCleared(bucket, database, meta.revision)) return;
    const cachedKey = new CachedKey(ref);
    cachedKey.initFromStore(meta);
    shard.cache(cachedKey);
    shard.deleteCleared(cachedKey);
  }
}

const userKey = (key: Uint8Array): ByteKey =>
  asBuffer(key).toString('latin1', DATA_KEY_HEADER_BYTES);

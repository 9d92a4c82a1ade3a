/**
 * Implements `OrderedStore` on an abstract-level database (LevelDB or memory-level). Batches are
 * synced by default, errors are wrapped in `StoreFailed`, and concurrent reads are limited.
 */

import {
  type OrderedStore,
  type StoreBatch,
  StoreFailed,
  type StoreIterator,
  type StoreRange,
  type StoreSnapshot,
} from './ordered-store.js';

/** Naming the encodings spares abstract-level from copying the options. */
const NO_WAIT = { wait: false, keyEncoding: 'buffer', valueEncoding: 'buffer' } as const;

export type Pair = readonly [Uint8Array, Uint8Array];

/**
 * The subset of abstract-level 3 that is used here. The types shipped with `level` are incomplete.
 */
export interface LevelDatabase {
  getSync(key: Uint8Array): Uint8Array | undefined;
  /** With this option, the patched binary returns null instead of waiting for the disk. */
  getSync(key: Uint8Array, options: typeof NO_WAIT): Uint8Array | null | undefined;
  getMany(
    keys: readonly Uint8Array[],
    options?: Pick<LevelIteratorOptions, 'snapshot'> & { readonly implicitSnapshot?: boolean },
  ): Promise<(Uint8Array | undefined)[]>;
  batch(): LevelBatch;
  iterator(options: LevelIteratorOptions): LevelIterator;
  snapshot(): LevelSnapshot;
  close(): Promise<void>;
}

export interface LevelIteratorOptions {
  readonly snapshot?: LevelSnapshot | undefined;
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
  readonly reverse: boolean;
  readonly values?: boolean;
  readonly valueEncoding?: 'utf8' | undefined;
  readonly highWaterMarkBytes: number;
}

export interface LevelIterator {
  nextv(count: number): Promise<Pair[]>;
  seek(key: Uint8Array): void;
  close(): Promise<void>;
}

interface LevelBatch {
  readonly length: number;
  put(key: Uint8Array, value: Uint8Array): unknown;
  del(key: Uint8Array): unknown;
  write(options: { readonly sync: boolean }): Promise<void>;
  close(): Promise<void>;
}

export interface LevelSnapshot {
  close(): Promise<void>;
}

const READ_AHEAD_BYTES = 16 * 1024;

export type Maintenance = Pick<
  OrderedStore,
  'makeDurable' | 'size' | 'compact' | 'tableBytesWritten' | 'tables'
> & {
  /** Reports native bytes that only a GC frees: a closed iterator's last page, or a written batch. */
  readonly onGarbage?: (bytes: number) => void;
  readonly onReadError?: (error: StoreFailed) => void;
};

/** What classic-level allocates for a pair, besides its bytes. */
const PAIR_OVERHEAD_BYTES = 96;

async function wrapErrors<T>(operation: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw new StoreFailed(operation, error);
  }
}

export function wrapLevelDatabase(
  db: LevelDatabase,
  slots: ReadSlots,
  maintenance: Maintenance,
): OrderedStore {
  const throwReadError = (operation: string, cause: unknown): never => {
    const error = new StoreFailed(operation, cause);
    maintenance.onReadError?.(error);
    throw error;
  };
  // Iterators and snapshots leave most slots to point reads. In return they skip the queue, in which
  // a scan or a backup would wait once for each of its thousands of reads.
  const rangeSlots = createReadSlots(Math.ceil(slots.size / 3));
  const readRange = <T>(operation: string, read: () => Promise<T>): Promise<T> =>
    rangeSlots
      .run(() => slots.run(read, 'front'))
      .catch((error: unknown) => throwReadError(operation, error));
  const iterate = (range: StoreRange, snapshot?: LevelSnapshot): StoreIterator => {
    const iterator = db.iterator({
      gte: range.gte,
      lt: range.lt,
      reverse: range.reverse === true,
      values: range.keysOnly !== true,
      // classic-level would allocate an empty buffer for each omitted value. An empty string is free.
      valueEncoding: range.keysOnly ? 'utf8' : undefined,
      highWaterMarkBytes: range.readAheadBytes ?? READ_AHEAD_BYTES,
      snapshot,
    });
    let lastPage: readonly Pair[] = [];
    const read = async (count: number): Promise<Pair[]> => {
      const page = await iterator.nextv(count);
      if (page.length > 0) lastPage = page;
      return page;
    };
    return {
      next: (count) => readRange('iterate', () => read(count)),
      seek: (key) => iterator.seek(key),
      close() {
        for (const [key, value] of lastPage)
          maintenance.onGarbage?.(key.length + (value?.length ?? 0) + PAIR_OVERHEAD_BYTES);
        return iterator.close();
      },
    };
  };
  const getIfCached = (key: Uint8Array): Uint8Array | null | undefined => {
    try {
      const value = db.getSync(key, NO_WAIT);
      // abstract-level reserves undefined for a missing record, whereas rkv uses it for an unknown one.
      return value === null ? undefined : (value ?? null);
    } catch (error) {
      return throwReadError('read', error);
    }
  };

  return {
    getIfCached: maintenance.tables?.isPatched ? getIfCached : undefined,
    getSync(key) {
      try {
        return db.getSync(key);
      } catch (error) {
        return throwReadError('read', error);
      }
    },
    getMany: (keys) =>
      slots.run(() => db.getMany(keys)).catch((error: unknown) => throwReadError('read', error)),
    batch: () => new LevelStoreBatch(db.batch(), maintenance),
    iterate: (range) => iterate(range),
    snapshot(): StoreSnapshot {
      const snapshot = db.snapshot();
      return {
        iterate: (range) => iterate(range, snapshot),
        getMany: (keys) => readRange('read', () => db.getMany(keys, { snapshot })),
        close: () => snapshot.close(),
      };
    },
    makeDurable: () => wrapErrors('flush its memtable', () => maintenance.makeDurable()),
    size: (range) =>
      slots.run(() => wrapErrors('estimate a range size', () => maintenance.size(range))),
    compact: (range) => wrapErrors('compact', () => maintenance.compact(range)),
    tables: maintenance.tables,
    tableBytesWritten: maintenance.tableBytesWritten,
    close: () => wrapErrors('close', () => db.close()),
  };
}

/** A class rather than per-batch closures, so that V8 reuses optimized code across flushes. */
class LevelStoreBatch implements StoreBatch {
  readonly #batch: LevelBatch;
  readonly #maintenance: Maintenance;
  #bytes = 0;

  constructor(batch: LevelBatch, maintenance: Maintenance) {
    this.#batch = batch;
    this.#maintenance = maintenance;
  }

  get length(): number {
    return this.#batch.length;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#bytes += key.length + value.length;
    this.#batch.put(key, value);
  }

  del(key: Uint8Array): void {
    this.#bytes += key.length;
    this.#batch.del(key);
  }

  write(options = { sync: true }): Promise<void> {
    this.#maintenance.onGarbage?.(this.#bytes);
    return wrapErrors('write', () => this.#batch.write(options));
  }

  abandon(): Promise<void> {
    return this.#batch.close();
  }
}

type ReadSlots = ReturnType<typeof createReadSlots>;

/**
 * Limits concurrent store reads, so that scans cannot starve WAL syncs and flushes of thread pool
 * threads. Excess reads wait in a queue, which callers must bound.
 */
export function createReadSlots(slots: number) {
  if (!(slots >= 1)) throw new RangeError(`read slots must be at least 1, not ${slots}`);
  const waiting: (() => void)[] = [];
  let free = slots;

  const release = (): void => {
    const next = waiting.shift();
    if (next) next();
    else free++;
  };

  return {
    size: slots,
    async run<T>(read: () => Promise<T>, queueAt: 'front' | 'back' = 'back'): Promise<T> {
      if (free > 0) free--;
      else if (queueAt === 'front') await new Promise<void>((resolve) => waiting.unshift(resolve));
      else await new Promise<void>((resolve) => waiting.push(resolve));
      try {
        return await read();
      } finally {
        release();
      }
    },
  };
}

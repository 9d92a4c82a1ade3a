/**
 * The OrderedStore port over an abstract-level database; LevelDB and memory-level differ only in
 * how they are opened and in their upkeep. Promise kept here: every write is one batch, synced
 * unless told otherwise, every failure a StoreFailed with a code, and reads take no more threads of
 * the pool than they were given.
 */

import { StoreFailed } from './errors.js';
import type {
  OrderedStore,
  StoreBatch,
  StoreIterator,
  StoreRange,
  StoreSnapshot,
} from './ordered-store.js';
import type { ReadSlots } from './read-slots.js';

export type Pair = readonly [Uint8Array, Uint8Array];

/** What is used of abstract-level 3; `level`'s own types leave half of it out. */
export interface LevelDatabase {
  getSync(key: Uint8Array): Uint8Array | undefined;
  getMany(
    keys: readonly Uint8Array[],
    options?: LevelReadOptions,
  ): Promise<(Uint8Array | undefined)[]>;
  batch(): LevelBatch;
  iterator(options: LevelIteratorOptions): LevelIterator;
  snapshot(): LevelSnapshot;
  close(): Promise<void>;
}

export interface LevelReadOptions {
  readonly snapshot?: LevelSnapshot | undefined;
}

export interface LevelIteratorOptions extends LevelReadOptions {
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
  readonly reverse: boolean;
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

export type Upkeep = Pick<OrderedStore, 'settle' | 'size' | 'compact'>;

async function guarded<T>(doing: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw new StoreFailed(doing, error);
  }
}

export function storeOver(db: LevelDatabase, slots: ReadSlots, upkeep: Upkeep): OrderedStore {
  const getMany = (keys: readonly Uint8Array[], snapshot?: LevelSnapshot) =>
    slots.run(() => guarded('read', () => db.getMany(keys, snapshot ? { snapshot } : {})));

  const iterate = (range: StoreRange, snapshot?: LevelSnapshot): StoreIterator => {
    const iterator = db.iterator({
      gte: range.gte,
      lt: range.lt,
      reverse: range.reverse === true,
      highWaterMarkBytes: range.readAheadBytes ?? READ_AHEAD_BYTES,
      snapshot,
    });
    return {
      next: (count) => slots.run(() => guarded('iterate', () => iterator.nextv(count))),
      seek: (key) => iterator.seek(key),
      close: () => iterator.close(),
    };
  };

  return {
    getSync(key) {
      try {
        return db.getSync(key);
      } catch (error) {
        throw new StoreFailed('read', error);
      }
    },
    getMany: (keys) => getMany(keys),
    batch: () => new BatchOver(db.batch()),
    iterate: (range) => iterate(range),
    snapshot(): StoreSnapshot {
      const snapshot = db.snapshot();
      return {
        iterate: (range) => iterate(range, snapshot),
        getMany: (keys) => getMany(keys, snapshot),
        close: () => snapshot.close(),
      };
    },
    settle: () => guarded('settle', () => upkeep.settle()),
    size: (range) => slots.run(() => guarded('measure', () => upkeep.size(range))),
    compact: (range) => guarded('compact', () => upkeep.compact(range)),
    close: () => guarded('close', () => db.close()),
  };
}

/** A class, and not closures over each batch: code compiled for one flush then serves the next. */
class BatchOver implements StoreBatch {
  readonly #batch: LevelBatch;

  constructor(batch: LevelBatch) {
    this.#batch = batch;
  }

  get length(): number {
    return this.#batch.length;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#batch.put(key, value);
  }

  del(key: Uint8Array): void {
    this.#batch.del(key);
  }

  write(how = { sync: true }): Promise<void> {
    return guarded('write', () => this.#batch.write(how));
  }

  abandon(): Promise<void> {
    return this.#batch.close();
  }
}

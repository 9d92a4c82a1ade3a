/**
 * The storage engine interface: a key-value store sorted in unsigned byte order, one per node.
 * Implementations must pass test/storage/engine/conformance.
 */

export interface StoreRange {
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
  readonly reverse?: boolean;
  /**
   * `next` returns fewer than `count` pairs once it has read this many bytes. Raise it for bulk
   * reads.
   */
  readonly readAheadBytes?: number;
}

export interface StoreIterator {
  /** Up to `count` pairs; an empty array is the end. */
  next(count: number): Promise<readonly (readonly [Uint8Array, Uint8Array])[]>;
  /** Forward: to the first key not below `key`; reverse: to the last one not above it. */
  seek(key: Uint8Array): void;
  close(): Promise<void>;
}

/** A point-in-time view of the entire store. */
export interface StoreSnapshot {
  iterate(range: StoreRange): StoreIterator;
  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]>;
  close(): Promise<void>;
}

/** An atomic write batch, which may be filled over several event-loop iterations. */
export interface StoreBatch {
  put(key: Uint8Array, value: Uint8Array): void;
  del(key: Uint8Array): void;
  readonly length: number;
  /**
   * Writes atomically, and syncs by default. Until `makeDurable`, a power failure can lose an
   * unsynced batch even if a later batch was synced.
   */
  write(options?: { readonly sync: boolean }): Promise<void>;
  abandon(): Promise<void>;
}

export interface OrderedStore {
  /** Blocks the event loop, so callers must limit how often they use it. */
  getSync(key: Uint8Array): Uint8Array | undefined;
  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]>;
  batch(): StoreBatch;
  iterate(range: StoreRange): StoreIterator;
  snapshot(): StoreSnapshot;
  /**
   * Moves all earlier writes into synced SSTables, where neither a power failure nor damage to the
   * engine's log can silently lose them. Other writes may run concurrently.
   */
  makeDurable(): Promise<void>;
  /**
   * Approximate bytes on disk, including uncompacted deletes but not the memtable. Returns 0 for
   * engines that free deleted data immediately.
   */
  size(range: StoreRange): Promise<number>;
  /** Compacts the range to reclaim deleted data. Occupies a thread pool thread. */
  compact(range: StoreRange): Promise<void>;
  close(): Promise<void>;
}

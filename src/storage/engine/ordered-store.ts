/**
 * The ordered store under the state machine: byte keys in unsigned byte order. One database per
 * node. Adapters (LevelDB, memory) live in engine/ and pass test/conformance/store.
 */

export interface StoreRange {
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
  readonly reverse?: boolean;
  /**
   * Bytes one `next` may gather before it answers with less than `count`; small unless bulk is
   * read.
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

/** One unchanging view of the whole store. */
export interface StoreSnapshot {
  iterate(range: StoreRange): StoreIterator;
  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]>;
  close(): Promise<void>;
}

/** A batch that is filled over several turns and then written at once. */
export interface StoreBatch {
  put(key: Uint8Array, value: Uint8Array): void;
  del(key: Uint8Array): void;
  readonly length: number;
  /**
   * All or nothing. Synced, unless told otherwise: a power cut may take an un-synced batch, also
   * one from before a synced one, until `settle`.
   */
  write(how?: { readonly sync: boolean }): Promise<void>;
  abandon(): Promise<void>;
}

export interface OrderedStore {
  /** Blocks this thread for one look-up: only within a budget. */
  getSync(key: Uint8Array): Uint8Array | undefined;
  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]>;
  batch(): StoreBatch;
  iterate(range: StoreRange): StoreIterator;
  snapshot(): StoreSnapshot;
  /**
   * Everything written so far lies in tables, synced: no power cut takes it, and no damage to a log
   * of the store can lose a batch of it in silence. Others may write meanwhile.
   */
  settle(): Promise<void>;
  /**
   * Bytes that the range takes on the disk, about: also for what was deleted and not compacted. Not
   * what has just been written, nor anything where deletes give their space back at once.
   */
  size(range: StoreRange): Promise<number>;
  /** Gives the disk space of what was deleted in the range back; holds one thread meanwhile. */
  compact(range: StoreRange): Promise<void>;
  close(): Promise<void>;
}

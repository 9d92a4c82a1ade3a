/**
 * The storage engine interface: a key-value store sorted in unsigned byte order, one per node.
 * Implementations must pass test/storage/engine/conformance.
 */

import type { ReadMeter } from './read-meter.js';

export interface StoreRange {
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
  readonly reverse?: boolean;
  /** Lets the engine omit the values, which the caller must then not access. */
  readonly keysOnly?: boolean;
  /** `next` returns early once it has read this many bytes. Raise it for bulk reads. */
  readonly readAheadBytes?: number;
}

export type StorePage = readonly (readonly [key: Uint8Array, value: Uint8Array])[];

export interface StoreIterator {
  /** Up to `count` pairs; an empty array is the end. */
  next(count: number): Promise<StorePage>;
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

/** The part of a batch that its producers use. */
export interface BatchBuilder {
  put(key: Uint8Array, value: Uint8Array): void;
  del(key: Uint8Array): void;
}

/** An atomic write batch, which may be filled over several event-loop iterations. */
export interface StoreBatch extends BatchBuilder {
  readonly length: number;
  /**
   * Writes atomically, and syncs by default. Until `makeDurable`, a power failure can lose an
   * unsynced batch even if a later batch was synced.
   */
  write(options?: { readonly sync: boolean }): Promise<void>;
  abandon(): Promise<void>;
}

/**
 * The SSTables of an on-disk engine, and the binary that reads them
 * (docs/internals/storage.md#the-patched-leveldb).
 */
export interface StoreTables {
  /** Whether the binary compresses blocks and verifies their checksums. */
  readonly isPatched: boolean;
  /** Whether some tables may be compressed. */
  readonly isCompressed: boolean;
  /** Whether an operator has turned compactions off, to read what is intact in a damaged store. */
  readonly isSalvaging: boolean;
  /** Measures the store's `getSync` and `getMany`. */
  readonly reads: ReadMeter;
  /** LevelDB delays writes from 8 tables in level 0, and stops them at 12. */
  level0Count(): number;
  /** The size of all tables, to about a MiB, plus the capacity of the memtables. */
  diskBytes(): number;
  /** Memory held by the indexes and filters of open tables. 0 on the stock binary. */
  indexBytes(): number;
  /** The first corruption that any read has found, or null. */
  damage(): StoreFailed | null;
}

export interface OrderedStore {
  /** Absent for engines without tables. */
  readonly tables?: StoreTables | undefined;
  /** Blocks the event loop, so callers must limit how often they use it. */
  getSync(key: Uint8Array): Uint8Array | undefined;
  /**
   * Returns a record, null if there is none, or undefined if finding out would wait for the disk. It
   * blocks on a file system that cannot tell. Absent if the engine cannot.
   */
  readonly getIfCached?: ((key: Uint8Array) => Uint8Array | null | undefined) | undefined;
  /** Not atomic: a concurrent batch may be visible for only some of the keys. */
  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]>;
  /** Bytes written to SSTables since the store was opened, to about a MiB. Absent without tables. */
  readonly tableBytesWritten?: (() => number) | undefined;
  /** Returns and forgets the last failed read, which may be a compaction's. Absent without a disk. */
  takeReadError?(): StoreFailed | null;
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

/** Yields the first `limit` records of a range, in nonempty pages of at most `pageSize`. */
export async function* readPages(
  source: OrderedStore | StoreSnapshot,
  range: StoreRange,
  pageSize: number,
  limit = Infinity,
): AsyncGenerator<StorePage> {
  const iterator = source.iterate(range);
  try {
    for (let remaining = limit; remaining > 0;) {
      const page = await iterator.next(Math.min(remaining, pageSize));
      if (page.length === 0) return;
      remaining -= page.length;
      yield page;
    }
  } finally {
    await iterator.close();
  }
}

/** Reads one page of up to `count` records. It is empty only if the range is. */
export async function readFirstPage(
  store: OrderedStore | StoreSnapshot,
  range: StoreRange,
  count: number,
): Promise<StorePage> {
  for await (const page of readPages(store, range, count)) return page;
  return [];
}

// Storage engine errors. The server derives its exit code from `code`: the operating system's code
// if there is one (ENOSPC, EIO), otherwise LevelDB's (LEVEL_LOCKED, LEVEL_CORRUPTION).

/** LevelDB reports only "IO error", so the errno is recovered from the strerror text. */
const SYSTEM_CODES: readonly (readonly [phrase: string, code: string])[] = [
  ['No space left on device', 'ENOSPC'],
  ['Disk quota exceeded', 'EDQUOT'],
  ['Quota exceeded', 'EDQUOT'], // musl
  ['Input/output error', 'EIO'],
  ['I/O error', 'EIO'], // musl
  ['Read-only file system', 'EROFS'],
  ['Too many open files', 'EMFILE'],
  ['No file descriptors available', 'EMFILE'], // musl
  ['Permission denied', 'EACCES'],
];

interface ErrorLike {
  readonly code?: unknown;
  readonly cause?: unknown;
  readonly message?: unknown;
}

/** The error and its causes, from the outermost to the innermost. */
const causeChain = (error: unknown): ErrorLike[] =>
  error ? [error, ...causeChain((error as ErrorLike).cause)] : [];

/** The most specific code in an error's cause chain, or `UNKNOWN`. */
export function storeErrorCode(error: unknown): string {
  let best = 'UNKNOWN';
  for (const current of causeChain(error)) {
    const message = String(current.message ?? '');
    const system = SYSTEM_CODES.find(([phrase]) => message.includes(phrase));
    if (system) return system[1];
    // Prefer inner codes: the outermost one only reports that the database is not open.
    if (typeof current.code === 'string') best = current.code;
  }
  return best;
}

/** The innermost message: LevelDB names the file there. */
export const storeErrorText = (error: unknown): string =>
  String(causeChain(error).at(-1)?.message ?? error);

/** The store could not be opened; nothing was changed. */
export class StoreOpenFailed extends Error {
  override readonly name = 'StoreOpenFailed';
  readonly code: string;
  readonly dir: string;
  /** See `StoreFailed.reread`. */
  reread: (() => Promise<void>) | undefined;

  constructor(dir: string, cause: unknown) {
    super(`cannot open the store in ${dir}: ${storeErrorText(cause)}`, { cause });
    this.code = storeErrorCode(cause);
    this.dir = dir;
  }
}

/** A read or write of an open store failed. */
export class StoreFailed extends Error {
  override readonly name = 'StoreFailed';
  readonly code: string;
  /** Set by the engine if it could not read a file. Reads the same place again, even after `close`. */
  reread: (() => Promise<void>) | undefined;

  constructor(operation: string, cause: unknown) {
    super(`the store failed to ${operation}: ${storeErrorText(cause)}`, { cause });
    this.code = storeErrorCode(cause);
  }
}

/** Whether LevelDB found its files corrupt or incomplete, as opposed to being unable to use the disk. */
export function isStoreCorruption(error: unknown): boolean {
  if (!(error instanceof StoreOpenFailed || error instanceof StoreFailed)) return false;
  return /^Corruption:|MANIFEST.*No such file|create_if_missing is false/.test(
    storeErrorText(error),
  );
}

/** The on-disk `OrderedStore`: one LevelDB database per node, through classic-level. */

import { createReadStream, existsSync } from 'node:fs';
import { open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { finished } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { getHeapStatistics } from 'node:v8';
import { requestCollection } from '../../memory/gc.js';
import { nodeDiskSpaceFs } from '../disk-space.js';
import { isDiskFull } from '../wal/log.js';
import { createReadSlots, type LevelDatabase, wrapLevelDatabase } from './abstract-store.js';
import { isMarkedCompressed, tryMarkCompressed } from './compression-marker.js';
import { limitInfoLog } from './info-log.js';
import { withIteratorSnapshots } from './iterator-snapshots.js';
import { type LevelBinary, levelBinary } from './level-binary.js';
import { deleteOrphanTables } from './manifest.js';
import {
  isStoreCorruption,
  type OrderedStore,
  StoreFailed,
  StoreOpenFailed,
  type StoreRange,
  storeErrorCode,
  storeErrorText,
} from './ordered-store.js';
import { ReadMeter } from './read-meter.js';
import { splitRange } from './split-range.js';

export interface LevelStoreOptions {
  /** Bytes of uncompressed blocks kept in memory. */
  readonly blockCacheBytes: number;
  /** Memtable size. Up to two memtables are in memory at once. */
  readonly writeBufferBytes: number;
  /**
   * Maximum concurrent reads in the thread pool. The WAL, a batch write, a compaction and a
   * memtable flush each need one more thread.
   */
  readonly readSlots: number;
  /**
   * Limits the indexes and filters of open tables on the patched binary; the stock one opens up to
   * 990 tables. Beyond a fifth of the process's file descriptors, a table is opened for each read.
   */
  readonly tableIndexBytes: number;
  readonly binary: LevelBinary;
  /** Returns the free space on a directory's disk, which limits the SSTable size. */
  readonly freeBytes: (dir: string) => Promise<number>;
}

const DEFAULTS: Omit<LevelStoreOptions, 'binary'> = {
  blockCacheBytes: 32 * 1024 * 1024,
  writeBufferBytes: 8 * 1024 * 1024,
  readSlots: 2,
  tableIndexBytes: 64 * 1024 * 1024,
  // Assume unlimited space if the directory does not exist yet.
  freeBytes: (dir) => nodeDiskSpaceFs.freeBytes(dir).catch(() => Number.POSITIVE_INFINITY),
};

const MIB = 1024 * 1024;
/** A point read fetches, verifies and decompresses one whole block. */
const PATCHED_OPTIONS = {
  mmap: false,
  compactOnGet: false,
  verifyChecksums: true,
  blockSize: 8 * 1024,
};
/**
 * The stock binary reads mapped blocks in place, so large ones cost little, and save system calls
 * when they are written.
 */
const STOCK_OPTIONS = { blockSize: 32 * 1024 };
/** An operator creates this file to keep a store with a damaged table running on the patched binary. */
export const NO_COMPACTION_MARKER = 'NO_COMPACTION';
/** Each open table takes a file descriptor or one of 1,000 mappings. The default is 2 MiB. */
const TABLE_BYTES = 8 * MIB;
/**
 * A compaction may read this many tables (`ExpandedCompactionByteSizeLimit`) and needs as much
 * space for its output. Running out of space is fatal.
 */
const TABLES_PER_COMPACTION = 25;
/**
 * A small disk gets smaller tables, so that a compaction takes at most two thirds of the working space
 * that is left when the disk is full (see `diskLimits`).
 */
const TABLES_PER_DISK = 2000;
const SMALL_DISK_TABLE_BYTES = 2 * MIB;
/** The share of the free space that one manual compaction may cover. It also rewrites adjacent tables. */
const FREE_SHARE_PER_PIECE = 1 / 4;

interface ClassicLevel extends LevelDatabase {
  readonly status: string;
  getProperty(name: string): string;
  open(): Promise<void>;
  del(key: Uint8Array, options: { readonly sync: boolean }): Promise<void>;
  approximateSize(start: Uint8Array, end: Uint8Array): Promise<number>;
  compactRange(start: Uint8Array, end: Uint8Array): Promise<void>;
}

/** Sorts after every stored key. */
const MAX_KEY = Buffer.alloc(8, 0xff);

/**
 * Opens or creates the database in `dir`.
 *
 * @throws `StoreOpenFailed`.
 */
export async function openLevelStore(
  dir: string,
  options: Partial<LevelStoreOptions> = {},
): Promise<OrderedStore> {
  const config = { ...DEFAULTS, binary: levelBinary(), ...options };
  const { isPatched } = config.binary;
  // Opening a store already writes and compacts tables.
  if (isPatched) await tryMarkCompressed(dir);
  const db = await openDatabase(dir, config)
    .catch((error: unknown) => {
      // LevelDB locks before writing, so a disk-full error implies that no other process has it
      // open.
      if (!isDiskFull(storeErrorCode(error)) || deleteOrphanTables(dir) === 0) throw error;
      return openDatabase(dir, config);
    })
    .catch((error: unknown) => {
      throw withReread(new StoreOpenFailed(dir, error));
    });
  const property = (name: string): string =>
    db.status === 'open' ? db.getProperty(`leveldb.${name}`) : '';
  /** Sums a column of a report whose rows are: level, files, MiB, seconds, MiB read, MiB written. */
  const sumLevelBytes = (column: RegExp): number =>
    [...property('stats').matchAll(column)].reduce((sum, [, mib]) => sum + Number(mib) * MIB, 0);
  let damage: StoreFailed | null = null;
  let readError: StoreFailed | null = null;
  // LevelDB runs one compaction at a time, and each waiting call would block a thread.
  const compactions = createReadSlots(1);
  const size = ({ gte, lt }: StoreRange): Promise<number> => db.approximateSize(gte, lt);
  /**
   * A manual compaction escapes LevelDB's size limit. If two small tables lie at opposite ends of the
   * range, it rewrites everything between them at once. So the range is cut into pieces that fit.
   */
  async function compact(range: StoreRange): Promise<void> {
    const maxBytes = Math.max(TABLE_BYTES, (await config.freeBytes(dir)) * FREE_SHARE_PER_PIECE);
    for (const { gte, lt } of await splitRange(range, maxBytes, size))
      await db.compactRange(gte, lt);
  }
  const reads = new ReadMeter();
  const store = wrapLevelDatabase(
    withIteratorSnapshots(db, isPatched),
    createReadSlots(config.readSlots),
    {
      size,
      compact: (range) => compactions.run(() => compact(range)),
      makeDurable: createMemtableFlusher(dir, db),
      ...(!isPatched && { onGarbage: createGarbageCounter() }),
      onReadError(error) {
        if (isStoreCorruption(error)) damage ??= error;
        else if (withReread(error).reread) readError = error;
      },
      tableBytesWritten: () => sumLevelBytes(/(\d+)$/gm),
      tables: {
        isPatched,
        isCompressed: isMarkedCompressed(dir),
        isSalvaging: isPatched && existsSync(join(dir, NO_COMPACTION_MARKER)),
        reads,
        level0Count: () => Number(property('num-files-at-level0')),
        diskBytes: () => sumLevelBytes(/^ *\d+ +\d+ +(\d+)/gm) + 2 * config.writeBufferBytes,
        indexBytes: () => Number(property('table-cache-usage')),
        damage: () => damage,
      },
    },
  );
  const stopLimitingInfoLog = limitInfoLog(dir);
  return {
    ...store,
    async close() {
      await Promise.all([stopLimitingInfoLog(), store.close()]);
    },
    getSync: reads.wrapSync(store.getSync),
    getIfCached: store.getIfCached && reads.wrapSync(store.getIfCached),
    getMany: reads.wrapPool(store.getMany),
    takeReadError() {
      const error = readError;
      readError = null;
      if (error !== null) return error;
      const status = property('take-read-error');
      return status === '' ? null : withReread(new StoreFailed('compact', new Error(status)));
    },
  };
}

/** The patched binary's message for a failed read. */
const READ_ERROR = /^IO error: (.+): reading from byte (\d+): /;
/** The stock binary does not say what failed. An open also writes tables, so this only suits reads. */
const TABLE_ERROR = /^IO error: (.+\.ldb): (?!No such file)/;

/** Sets `reread` if the error is a failed read. */
function withReread<Failure extends StoreFailed | StoreOpenFailed>(error: Failure): Failure {
  const text = storeErrorText(error);
  const match = READ_ERROR.exec(text) ?? (error instanceof StoreFailed && TABLE_ERROR.exec(text));
  if (!match) return error;
  const [, path = '', offset = 0] = match;
  error.reread = async () => {
    const file = await open(path);
    await file.read({ position: Number(offset) }).finally(() => file.close());
  };
  return error;
}

/** Native garbage that may accumulate between full collections, unless the heap is large. */
const MAX_GARBAGE_BYTES = 32 * MIB;

/**
 * The stock binary frees an iterator's last page and a batch's buffer only in a full collection, and
 * does not report their size to V8. A long scan causes no such collection, and would hold hundreds
 * of megabytes. Returns a function that counts these bytes and requests a collection.
 */
function createGarbageCounter(): (bytes: number) => void {
  let remaining = MAX_GARBAGE_BYTES;
  return (bytes) => {
    remaining -= bytes;
    if (remaining > 0) return;
    remaining = Math.max(MAX_GARBAGE_BYTES, getHeapStatistics().used_heap_size / 4);
    requestCollection();
  };
}

async function openDatabase(dir: string, config: LevelStoreOptions) {
  const freeBytes = await config.freeBytes(dir);
  const fittingBytes = Math.max(MIB, Math.floor(freeBytes / (2 * TABLES_PER_COMPACTION)));
  const tableBytes = Math.max(SMALL_DISK_TABLE_BYTES, Math.floor(freeBytes / TABLES_PER_DISK));
  const names = await readdir(dir).catch((error: unknown): string[] => {
    if (storeErrorCode(error) === 'ENOENT') return [];
    throw error;
  });
  const { Level, isPatched } = config.binary;
  // The stock binary skips a log that it cannot read, and deletes it. Once read, the log is cached.
  for (const name of isPatched ? [] : names)
    if (name.endsWith('.log'))
      await finished(createReadStream(join(dir, name), { start: 0 }).resume());
  const db = new Level<Buffer, Buffer>(dir, {
    keyEncoding: 'buffer',
    valueEncoding: 'buffer',
    // If only the CURRENT file is lost, creating a database would delete every table.
    createIfMissing: !names.some((name) => name.endsWith('.ldb')),
    cacheSize: config.blockCacheBytes,
    // Level-0 tables are compacted at least four at a time, so a low disk limits their size too.
    writeBufferSize: Math.min(config.writeBufferBytes, fittingBytes),
    ...(isPatched ? { ...PATCHED_OPTIONS, tableCacheSize: config.tableIndexBytes } : STOCK_OPTIONS),
    ...(names.includes(NO_COMPACTION_MARKER) && { compactTables: false }),
    compression: isPatched && isMarkedCompressed(dir),
    maxFileSize: Math.min(TABLE_BYTES, tableBytes, fittingBytes),
    // A lookup scans linearly from a restart point. The default of 16 can span an entire block.
    blockRestartInterval: 2,
  }) as unknown as ClassicLevel;
  await db.open();
  return db;
}

// Forces LevelDB to flush its memtable. `DBImpl::CompactRange` first writes the memtable to a
// synced SSTable and deletes its log, even during another compaction. It then waits for that
// compaction, which can take seconds, so this module watches for the log to disappear instead.

/** LevelDB gives no notification when it deletes a log. */
const POLL_INTERVAL_MS = 5;
/**
 * The flush request is an empty write, which LevelDB drops if it is grouped with an earlier write
 * (`DBImpl::BuildBatchGroup`). With concurrent writers, it may take several attempts.
 */
const MAX_ATTEMPTS = 100;

const listLogFiles = async (dir: string): Promise<string[]> =>
  (await readdir(dir)).filter((name) => name.endsWith('.log'));

/** Returns a function that resolves once all writes made before the call are in synced SSTables. */
export function createMemtableFlusher(
  dir: string,
  db: Pick<ClassicLevel, 'compactRange' | 'del'>,
): () => Promise<void> {
  const compactEmptyRange = () => db.compactRange(MAX_KEY, MAX_KEY);
  /** Compactions are serialized because each occupies a thread pool thread. */
  let last: Promise<void> = Promise.resolve();

  /** Requests a flush. Returns the name of a log that survived the compaction, if any. */
  const tryFlush = async (logs: readonly string[]): Promise<string | undefined> => {
    let finished = false;
    const end = (): void => {
      finished = true;
    };
    const compaction = last.then(compactEmptyRange).then(end, end);
    last = compaction;
    for (;;) {
      const wasFinished = finished;
      const remainingLog = (await listLogFiles(dir)).find((name) => logs.includes(name));
      if (remainingLog === undefined || wasFinished) return remainingLog;
      await Promise.race([compaction, sleep(POLL_INTERVAL_MS)]);
    }
  };

  return async () => {
    await last;
    const logs = await listLogFiles(dir);
    for (let attempt = 1; ; attempt++) {
      const remainingLog = await tryFlush(logs);
      if (remainingLog === undefined) return;
      // Throws LevelDB's background error, if it has one.
      await db.del(MAX_KEY, { sync: true });
      if (attempt === MAX_ATTEMPTS)
        throw new Error(`LevelDB did not flush ${remainingLog} to an SSTable`);
    }
  };
}

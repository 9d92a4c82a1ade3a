/**
 * The ordered store on disk: LevelDB through classic-level. One database per node, opened by the
 * node before anything else of the state machine.
 */
import { statfs } from 'node:fs/promises';
import { Level } from 'level';
import { type LevelDatabase, storeOver } from './abstract-store.js';
import { StoreOpenFailed, storeErrorCode } from './errors.js';
import { deleteLeftovers } from './leftovers.js';
import { withoutSnapshots } from './level-views.js';
import type { OrderedStore } from './ordered-store.js';
import { createReadSlots } from './read-slots.js';
import { createSettler } from './settle.js';

export interface LevelStoreOptions {
  /** Bytes of uncompressed blocks kept in memory. */
  readonly blockCacheBytes: number;
  /** Bytes of LevelDB's own log before it becomes a table; up to two of them are in memory. */
  readonly writeBufferBytes: number;
  /**
   * Reads that may hold a thread of the pool at once: the log, a batch, a compaction and a settling
   * need one each.
   */
  readonly readSlots: number;
  readonly maxOpenFiles: number;
  /** Of the disk that a directory lies on: large tables need room to be merged. */
  readonly freeBytes: (dir: string) => Promise<number>;
}

const DEFAULTS: LevelStoreOptions = {
  blockCacheBytes: 32 * 1024 * 1024,
  writeBufferBytes: 8 * 1024 * 1024,
  readSlots: 2,
  maxOpenFiles: 1000,
  freeBytes: freeBytesAt,
};

const MIB = 1024 * 1024;
/** A table is written block by block, each with a system call of its own; the default is 4 KiB. */
const BLOCK_BYTES = 32 * 1024;
/**
 * Blocks of the first 1,000 tables are mapped memory, of all others they are read whole: with
 * larger tables (the default is 2 MiB) that begins at 8 GB.
 */
const TABLE_BYTES = 8 * MIB;
/**
 * One merge may take so many tables' worth of rows, and as much room again until it has ended
 * (`ExpandedCompactionByteSizeLimit`). What does not find it ends the process.
 */
const TABLES_A_MERGE = 25;

interface ClassicLevel extends LevelDatabase {
  open(): Promise<void>;
  del(key: Uint8Array, options: { readonly sync: boolean }): Promise<void>;
  approximateSize(start: Uint8Array, end: Uint8Array): Promise<number>;
  compactRange(start: Uint8Array, end: Uint8Array): Promise<void>;
}

/** Behind every row. */
const END = Buffer.alloc(8, 0xff);

/** Opens (or makes) the database in `dir`. Throws StoreOpenFailed. */
export async function openLevelStore(
  dir: string,
  options: Partial<LevelStoreOptions> = {},
): Promise<OrderedStore> {
  const rows = { ...DEFAULTS, ...options };
  const db = await openDatabase(dir, rows)
    .catch((error: unknown) => {
      // It takes its lock before it writes: nobody else has the database.
      const isFull = ['ENOSPC', 'EDQUOT'].includes(storeErrorCode(error));
      if (!isFull || deleteLeftovers(dir) === 0) throw error;
      return openDatabase(dir, rows);
    })
    .catch((error: unknown) => {
      throw new StoreOpenFailed(dir, error);
    });
  // LevelDB does one at a time, and who waits for it holds a thread.
  const compactions = createReadSlots(1);
  return storeOver(withoutSnapshots(db), createReadSlots(rows.readSlots), {
    size: ({ gte, lt }) => db.approximateSize(gte, lt),
    compact: ({ gte, lt }) => compactions.run(() => db.compactRange(gte, lt)),
    settle: createSettler({
      dir,
      compactNothing: () => db.compactRange(END, END),
      complain: () => db.del(END, { sync: true }),
    }),
  });
}

async function openDatabase(dir: string, rows: LevelStoreOptions): Promise<ClassicLevel> {
  const tableBytes = tableBytesWith(await rows.freeBytes(dir));
  const db = new Level<Buffer, Buffer>(dir, {
    keyEncoding: 'buffer',
    valueEncoding: 'buffer',
    createIfMissing: true,
    cacheSize: rows.blockCacheBytes,
    // What comes from memory is merged four tables at a time, or more.
    writeBufferSize: Math.min(rows.writeBufferBytes, tableBytes),
    maxOpenFiles: rows.maxOpenFiles,
    // Each look-up beside the block cache would decompress on the node's only thread.
    compression: false,
    blockSize: BLOCK_BYTES,
    maxFileSize: tableBytes,
    // A look-up walks entry by entry from the restart before it; with 16 that is all of a block.
    blockRestartInterval: 2,
  }) as unknown as ClassicLevel;
  await db.open();
  return db;
}

/** Smaller tables where room is short. */
function tableBytesWith(freeBytes: number): number {
  const fits = Math.floor(freeBytes / (2 * TABLES_A_MERGE));
  return Math.max(MIB, Math.min(TABLE_BYTES, fits));
}

/** A directory that is not there yet has room enough. */
function freeBytesAt(dir: string): Promise<number> {
  return statfs(dir).then(
    ({ bavail, bsize }) => bavail * bsize,
    () => Number.POSITIVE_INFINITY,
  );
}

import type { Mutant } from './mutant.js';

/** Durability and recovery bugs in the write-ahead log. */
export const WAL_MUTANTS: readonly Mutant[] = [
  {
    name: 'wal: no fdatasync after a write',
    edits: [
      {
        file: 'src/storage/wal/writer.ts',
        find: 'if (error || files.durableWrites) written(error); else files.datasync(fd, written);',
        replace: 'written(error);',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/wal.test.ts',
        test: 'keeps the write on platforms that need an explicit fdatasync',
      },
      {
        file: 'test/storage/wal/file-log.test.ts',
        test: 'at most one frame is in flight, and writes complete only after its sync',
      },
      { file: 'test/storage/wal/rotation.test.ts', test: 'recovers from a crash before each step' },
    ],
  },
  {
    name: 'wal: segment opened without O_DSYNC',
    edits: [
      {
        file: 'src/storage/wal/fs.ts',
        find: 'durable: fs.constants.O_RDWR | DSYNC,',
        replace: 'durable: fs.constants.O_RDWR,',
      },
    ],
    caughtBy: [
      { file: 'test/integration/syscalls.test.ts', test: 'syncs a write before acknowledging it' },
      { file: 'test/storage/wal/fs.test.ts', test: 'durable files are opened with O_DSYNC' },
    ],
  },
  {
    name: 'wal: write acknowledged before sync',
    edits: [
      {
        file: 'src/storage/wal/writer.ts',
        find: 'writeAll(files, fd, buffer, 0, total,',
        replace:
          'for (const callback of done) callback(); done = []; writeAll(files, fd, buffer, 0, total,',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/wal.test.ts',
        test: 'right after acknowledging a write keeps it',
      },
      {
        file: 'test/storage/wal/file-log.test.ts',
        test: 'at most one frame is in flight, and writes complete only after its sync',
      },
      { file: 'test/storage/wal/rotation.test.ts', test: 'recovers from a crash before each step' },
    ],
  },
  {
    name: 'wal: frame checksum not verified',
    edits: [
      {
        file: 'src/storage/wal/format.ts',
        find: 'payloadCrc(payload, seed, sequence) !==',
        replace: 'false && payloadCrc(payload, seed, sequence) !==',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/wal.test.ts', test: 'during a write recovers all of it or none' },
      {
        file: 'test/storage/wal/scan.test.ts',
        test: 'a flipped bit is corruption, or a torn tail if in or after the last frame',
      },
    ],
  },
  {
    name: 'wal: last frame not rewritten at startup',
    edits: [
      {
        file: 'src/storage/wal/file-log.ts',
        find: 'verifyNoGaps(state, dir);',
        replace: 'verifyNoGaps(state, dir); tail = null;',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/wal.test.ts',
        test: 'after a failed sync does not lose a value it has since served',
      },
      {
        file: 'test/storage/wal/file-log.test.ts',
        test: 'a batch spanning frames stays atomic if an unsynced frame is lost',
      },
      {
        file: 'test/storage/wal/file-log.test.ts',
        test: 'a batch spanning frames stays atomic if an unsynced frame is lost',
      },
    ],
  },
  {
    name: 'wal: directory not synced after rotation',
    edits: [
      {
        file: 'src/storage/wal/segments.ts',
        find: 'await files.rename(spare.path, file); await this.#syncDirectory();',
        replace: 'await files.rename(spare.path, file);',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/wal.test.ts',
        test: 'right after creating a segment keeps its contents',
      },
      { file: 'test/storage/wal/rotation.test.ts', test: 'recovers from a crash before each step' },
    ],
  },
  {
    name: 'wal: directory sync is a no-op',
    edits: [
      {
        file: 'src/storage/wal/fs.ts',
        find: 'dirsync: syncDirectory,',
        replace: 'dirsync: async () => undefined,',
      },
    ],
    caughtBy: [
      {
        file: 'test/integration/syscalls.test.ts',
        test: 'syncs the directory before writing to a new segment',
      },
      { file: 'test/storage/wal/fs.test.ts', test: 'dirsync waits for fsync of the directory' },
    ],
  },
  {
    name: 'wal: tail truncation not synced',
    edits: [
      {
        file: 'src/storage/wal/fs.ts',
        find: 'await file.truncate(size); await syncFile(file);',
        replace: 'await file.truncate(size);',
      },
    ],
    caughtBy: [
      {
        file: 'test/integration/syscalls.test.ts',
        test: 'syncs the truncation of a torn tail before creating the next segment',
      },
      { file: 'test/storage/wal/fs.test.ts', test: 'truncate waits for fsync of the file' },
    ],
  },
  {
    name: 'wal: torn tail truncated after the next segment is created',
    edits: [
      {
        file: 'src/storage/wal/file-log.ts',
        find: 'await truncateTail(files, scan, options.logger);',
        replace: '',
      },
      {
        file: 'src/storage/wal/file-log.ts',
        find: 'await log.begin(tail, replayer);',
        replace:
          'await log.begin(tail, replayer); await truncateTail(files, scan, options.logger);',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/wal.test.ts', test: 'starts and persists later writes' },
      {
        file: 'test/storage/wal/torn-first-frame.test.ts',
        test: 'recovers from a crash at any startup step',
      },
    ],
  },
];

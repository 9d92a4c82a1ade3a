/**
 * The log's file port with a disk that can be slow, hang or fail. Only what makes bytes durable
 * meets it: reads of a hanging disk would mostly come from the page cache.
 */
import type { LogFs } from '../../../storage/wal/fs.js';
import type { FaultInjector } from './board.js';

/** The error that the operating system reports for a failing disk. */
export function diskError(syscall: string): NodeJS.ErrnoException {
  const error: NodeJS.ErrnoException = new Error(`EIO: injected i/o error, ${syscall}`);
  error.code = 'EIO';
  error.syscall = syscall;
  return error;
}

/** Injects faults into WAL writes and syncs. Reads are exempt: most would hit the page cache. */
export function faultyLogFs(files: LogFs, injector: FaultInjector): LogFs {
  const guarded = <T>(syscall: string, run: () => Promise<T>): Promise<T> =>
    new Promise<void>((resolve, reject) => {
      injector.beforeDiskWrite((outcome) =>
        outcome === 'go' ? resolve() : reject(diskError(syscall)),
      );
    }).then(run);
  return {
    ...files,
    write(fd, buffer, at, length, position, done) {
      injector.beforeDiskWrite((outcome) => {
        if (outcome === 'go') files.write(fd, buffer, at, length, position, done);
        else process.nextTick(done, diskError('write'), 0);
      });
    },
    datasync(fd, done) {
      injector.beforeDiskWrite((outcome) => {
        if (outcome === 'go') files.datasync(fd, done);
        else process.nextTick(done, diskError('fdatasync'));
      });
    },
    truncate: (path, size) => guarded('ftruncate', () => files.truncate(path, size)),
    dirsync: (dir) => guarded('fsync', () => files.dirsync(dir)),
  };
}

/**
 * Wraps an `Environment` with injectable disk and clock faults. Used only with `--inject-faults`.
 */

import type { Clock } from '../../../common/clock.js';
import type { EpochMs } from '../../../common/ids.js';
import { StoreFailed } from '../../../storage/engine/errors.js';
import type { OrderedStore, StoreBatch } from '../../../storage/engine/ordered-store.js';
import type { LogFs } from '../../../storage/wal/fs.js';
import type { Environment } from '../environment.js';
import type { DiskOutcome, FaultInjector } from './fault-injector.js';

export function faultyEnvironment(environment: Environment, injector: FaultInjector): Environment {
  return {
    ...environment,
    clock: shiftedClock(environment.clock, injector),
    files: faultyLogFs(environment.files, injector),
    openStore: async (dir, options) =>
      faultyStore(await environment.openStore(dir, options), injector),
  };
}

/** Offsets the wall clock. Monotonic time is unaffected. */
export function shiftedClock(clock: Clock, injector: FaultInjector): Clock {
  return {
    monotonic: () => clock.monotonic(),
    wall: () => (clock.wall() + injector.clockOffset()) as EpochMs,
    suspendedMs: () => clock.suspendedMs?.() ?? 0,
    after: (ms, run) => clock.after(ms, run),
    defer: (run) => clock.defer(run),
  };
}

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
        outcome === 'proceed' ? resolve() : reject(diskError(syscall)),
      );
    }).then(run);
  return {
    ...files,
    write(fd, buffer, at, length, position, done) {
      injector.beforeDiskWrite((outcome) => {
        if (outcome === 'proceed') files.write(fd, buffer, at, length, position, done);
        else process.nextTick(done, diskError('write'), 0);
      });
    },
    datasync(fd, done) {
      injector.beforeDiskWrite((outcome) => {
        if (outcome === 'proceed') files.datasync(fd, done);
        else process.nextTick(done, diskError('fdatasync'));
      });
    },
    truncate: (path, size) => guarded('ftruncate', () => files.truncate(path, size)),
    dirsync: (dir) => guarded('fsync', () => files.dirsync(dir)),
  };
}

/** Injects faults into storage engine writes. Reads are exempt, as for the WAL. */
export function faultyStore(store: OrderedStore, injector: FaultInjector): OrderedStore {
  return {
    getSync: (key) => store.getSync(key),
    getMany: (keys) => store.getMany(keys),
    batch: () => faultyBatch(store.batch(), injector),
    iterate: (range) => store.iterate(range),
    snapshot: () => store.snapshot(),
    async makeDurable() {
      await injectDiskFault(injector);
      await store.makeDurable();
    },
    size: (range) => store.size(range),
    compact: (range) => store.compact(range),
    close: () => store.close(),
  };
}

async function injectDiskFault(injector: FaultInjector): Promise<void> {
  const outcome = await new Promise<DiskOutcome>((resolve) => injector.beforeDiskWrite(resolve));
  if (outcome === 'fail') throw new StoreFailed('write', diskError('write'));
}

function faultyBatch(batch: StoreBatch, injector: FaultInjector): StoreBatch {
  return {
    put: (key, value) => batch.put(key, value),
    del: (key) => batch.del(key),
    get length() {
      return batch.length;
    },
    async write(options) {
      await injectDiskFault(injector);
      await batch.write(options);
    },
    abandon: () => batch.abandon(),
  };
}

/**
 * The disk and clock faults injected into this node with `--inject-faults`. The wrappers of
 * `faultyEnvironment` consult the `FaultInjector` on every operation, and the launcher updates it
 * over IPC.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Clock } from '../common/clock.js';
import type { EpochMs } from '../common/time.js';
import {
  type ChildReport,
  type ChildRequest,
  NO_FAULTS,
  type NodeFaults,
  reportToParent,
} from '../config/launcher-ipc.js';
import { parseBootstrap } from '../config/membership.js';
import type { NodeId } from '../shard/ids.js';
import { type OrderedStore, StoreFailed } from '../storage/engine/ordered-store.js';
import type { LogFs } from '../storage/wal/fs.js';
import type { Environment } from './environment.js';

export class FaultInjector {
  /** Change with `set`. */
  faults = NO_FAULTS;
  /** Number of operations affected by any fault so far. */
  readonly hits = { disk: 0, clock: 0 };
  /** Operations that hang until the disk fault changes. */
  readonly #blocked: (() => void)[] = [];

  set(faults: NodeFaults): void {
    this.faults = faults;
    for (const resume of this.#blocked.splice(0)) resume();
  }

  /** Milliseconds to add to the wall clock. */
  clockOffset(): number {
    const { clockOffsetMs } = this.faults;
    if (clockOffsetMs !== 0) this.hits.clock += 1;
    return clockOffsetMs;
  }

  /** Resolves when a write or sync may proceed, or rejects as a failing disk would. */
  async beforeDiskWrite(syscall: string): Promise<void> {
    const { disk } = this.faults;
    if (disk.kind === 'none') return;
    this.hits.disk += 1;
    switch (disk.kind) {
      case 'slow':
        return sleep(disk.delayMs);
      case 'hang':
        await new Promise<void>((resume) => this.#blocked.push(resume));
        return this.beforeDiskWrite(syscall);
      case 'error':
        throw Object.assign(new Error(`EIO: injected i/o error, ${syscall}`), {
          code: 'EIO',
          syscall,
        });
    }
  }
}

/**
 * Serves the requests that only the launcher can send, over IPC: set faults, and add peer proxy
 * addresses. Each is acknowledged with the current fault hit counts.
 */
export function handleLauncherRequests(
  injector: FaultInjector,
  dialPeers: Map<NodeId, string>,
): void {
  process.on('message', (message: ChildRequest) => {
    if (message.kind === 'faults') injector.set(message.faults);
    else if (message.kind === 'dial-peers') {
      for (const [peer, address] of parseBootstrap(message.list)) dialPeers.set(peer, address);
    } else return;
    void reportToParent<ChildReport>({
      kind: 'ack',
      requestId: message.requestId,
      hits: injector.hits,
    });
  });
}

/** Wraps an `Environment` with injectable disk and clock faults. */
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
  return { ...clock, wall: () => (clock.wall() + injector.clockOffset()) as EpochMs };
}

/** Injects faults into WAL writes and syncs. Reads are exempt: most would hit the page cache. */
export function faultyLogFs(files: LogFs, injector: FaultInjector): LogFs {
  const before = (syscall: string) => injector.beforeDiskWrite(syscall);
  return {
    ...files,
    write(fd, buffer, at, length, position, done) {
      before('write').then(
        () => files.write(fd, buffer, at, length, position, done),
        (error) => done(error, 0),
      );
    },
    datasync: (fd, done) => void before('fdatasync').then(() => files.datasync(fd, done), done),
    truncate: (path, size) => before('ftruncate').then(() => files.truncate(path, size)),
    dirsync: (dir) => before('fsync').then(() => files.dirsync(dir)),
  };
}

/** Injects faults into storage engine writes. Reads are exempt, as for the WAL. */
export function faultyStore(store: OrderedStore, injector: FaultInjector): OrderedStore {
  const beforeWrite = () =>
    injector.beforeDiskWrite('write').catch((error) => {
      throw new StoreFailed('write', error);
    });
  return {
    ...store,
    makeDurable: () => beforeWrite().then(() => store.makeDurable()),
    batch() {
      const batch = store.batch();
      const write = batch.write.bind(batch);
      batch.write = (options) => beforeWrite().then(() => write(options));
      return batch;
    },
  };
}

/**
 * The ordered store with a disk that can be slow, hang or fail: every write meets it. Reads do not,
 * as in the log.
 */
import { StoreFailed } from '../../../storage/engine/errors.js';
import type { OrderedStore, StoreBatch } from '../../../storage/engine/ordered-store.js';
import type { DiskOutcome, FaultInjector } from './board.js';
import { diskError } from './log-fs.js';

/** Injects faults into storage engine writes. Reads are exempt, as for the WAL. */
export function faultyStore(store: OrderedStore, injector: FaultInjector): OrderedStore {
  return {
    getSync: (key) => store.getSync(key),
    getMany: (keys) => store.getMany(keys),
    batch: () => faultyBatch(store.batch(), injector),
    iterate: (range) => store.iterate(range),
    snapshot: () => store.snapshot(),
    async settle() {
      await injectDiskFault(injector);
      await store.settle();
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

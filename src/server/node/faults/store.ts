/**
 * The ordered store with a disk that can be slow, hang or fail: every write meets it. Reads do not,
 * as in the log.
 */
import { StoreFailed } from '../../../storage/engine/errors.js';
import type { OrderedStore, StoreBatch } from '../../../storage/engine/ordered-store.js';
import type { FaultBoard, Verdict } from './board.js';
import { diskError } from './log-fs.js';

/** Injects faults into storage engine writes. Reads are exempt, as for the WAL. */
export function faultyStore(store: OrderedStore, board: FaultBoard): OrderedStore {
  return {
    getSync: (key) => store.getSync(key),
    getMany: (keys) => store.getMany(keys),
    batch: () => faultyBatch(store.batch(), board),
    iterate: (range) => store.iterate(range),
    snapshot: () => store.snapshot(),
    async settle() {
      await meetDisk(board);
      await store.settle();
    },
    size: (range) => store.size(range),
    compact: (range) => store.compact(range),
    close: () => store.close(),
  };
}

async function meetDisk(board: FaultBoard): Promise<void> {
  const verdict = await new Promise<Verdict>((resolve) => board.beforeDisk(resolve));
  if (verdict === 'fail') throw new StoreFailed('write', diskError('write'));
}

function faultyBatch(batch: StoreBatch, board: FaultBoard): StoreBatch {
  return {
    put: (key, value) => batch.put(key, value),
    del: (key) => batch.del(key),
    get length() {
      return batch.length;
    },
    async write(how) {
      await meetDisk(board);
      await batch.write(how);
    },
    abandon: () => batch.abandon(),
  };
}

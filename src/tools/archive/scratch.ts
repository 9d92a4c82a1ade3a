/** Temporary disk space for a replay. */
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { RkvError } from '../../common/errors.js';
import { MIB } from '../../config/units.js';
import { openLevelStore } from '../../storage/engine/level-store.js';
import {
  type OrderedStore,
  StoreFailed,
  StoreOpenFailed,
  storeErrorCode,
  storeErrorText,
} from '../../storage/engine/ordered-store.js';
import { isDiskFull } from '../../storage/wal/log.js';
import { fileError } from '../output-file.js';

/** A replay mostly writes, and larger memtables need fewer compactions. */
const STORE_OPTIONS = { blockCacheBytes: 8 * MIB, writeBufferBytes: 24 * MIB };
/** On exit, a compaction may still be creating files. */
const REMOVE_ATTEMPTS = 5;

/** Explains a failure of the store or of a file in `parent`. Returns any other error unchanged. */
function scratchError(parent: string, cause: unknown): unknown {
  const details = { hint: 'choose another directory with --scratch-dir', cause };
  if (cause instanceof StoreFailed || cause instanceof StoreOpenFailed) {
    const code = isDiskFull(storeErrorCode(cause)) ? 'FULL' : 'STORAGE_FAILED';
    return new RkvError(code, `cannot write in ${parent}: ${storeErrorText(cause)}`, details);
  }
  const error = fileError('write', `in ${parent}`, cause);
  return error !== cause && error instanceof RkvError
    ? new RkvError(error.code, error.message, details)
    : cause;
}

function removeDirectory(dir: string): void {
  for (let attempt = 1; ; attempt++) {
    try {
      rmSync(dir, { recursive: true, force: true });
      return;
    } catch (error) {
      if (attempt === REMOVE_ATTEMPTS) throw error;
    }
  }
}

/**
 * Creates a directory with mode 0700, and removes it after `use` or when the process exits.
 *
 * @throws {RkvError} `USAGE`, `FULL` or `STORAGE_FAILED` if writing in it fails.
 */
export async function withScratchDirectory<T>(
  parent: string,
  use: (dir: string) => Promise<T>,
): Promise<T> {
  let dir: string | undefined;
  const remove = (): void => {
    if (dir !== undefined) removeDirectory(dir);
  };
  process.once('exit', remove);
  try {
    dir = mkdtempSync(join(parent, 'rkv-restore-'));
    return await use(dir);
  } catch (thrown) {
    throw scratchError(parent, thrown);
  } finally {
    process.off('exit', remove);
    remove();
  }
}

/** Like `withScratchDirectory`, for an empty store. */
export function withScratchStore<T>(
  parent: string,
  use: (store: OrderedStore) => Promise<T>,
): Promise<T> {
  return withScratchDirectory(parent, async (dir) => {
    const store = await openLevelStore(dir, STORE_OPTIONS);
    try {
      return await use(store);
    } finally {
      await store.close();
    }
  });
}

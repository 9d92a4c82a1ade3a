/**
 * The empty file `COMPRESSED`, which keeps the stock LevelDB out of a store that the patched one has
 * compressed. The stock binary skips a damaged compressed block, and returns the values that it replaced.
 *
 * @see docs/internals/storage.md#the-patched-leveldb
 */
import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { syncDirectory } from '../../common/atomic-file.js';
import { RkvError } from '../../common/errors.js';
import type { LevelBinary } from './level-binary.js';

const MARKER = 'COMPRESSED';

/** Whether the store in `dir` may hold compressed tables. */
export const isMarkedCompressed = (dir: string): boolean => existsSync(join(dir, MARKER));

/**
 * Creates the marker durably. Never rejects: on a full disk, the store must still open, and stays
 * uncompressed until the next start.
 */
export async function tryMarkCompressed(dir: string): Promise<void> {
  if (isMarkedCompressed(dir)) return;
  try {
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await writeFile(join(dir, MARKER), '', { mode: 0o600 });
    await syncDirectory(dir);
  } catch {
    // Opening the store reports a directory that is unusable.
  }
}

/** @throws {RkvError} `USAGE`, which causes neither a restart nor a rebuild, if `dir` has the marker. */
export function refuseCompressedStore(dir: string, { loadError }: LevelBinary): void {
  if (!isMarkedCompressed(dir)) return;
  throw new RkvError(
    'USAGE',
    `the store in ${dir} is compressed and needs the patched LevelDB, which did not load (${loadError}). ` +
      'Use the container image, or build rkv for this system with `npm run build -- --require-patch`. ' +
      'To open it with the stock LevelDB, which can return overwritten values from a damaged table, ' +
      'set RKV_ALLOW_STOCK_LEVELDB=true',
  );
}

/**
 * The empty file `COMPRESSED`, which marks a store that the patched LevelDB may have
 * compressed. The stock binary skips a damaged compressed block, and returns the values that it replaced.
 *
 * @see docs/internals/storage.md#the-patched-leveldb
 */
import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { syncDirectory } from '../../common/atomic-file.js';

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

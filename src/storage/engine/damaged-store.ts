/** Moves the files of a damaged LevelDB database aside, so that an empty one can take its place. */
import { mkdir, mkdtemp, readdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { syncDirectory } from '../../common/atomic-file.js';
import { RkvError } from '../../common/errors.js';
import { lockStore, type StoreLock } from './store-lock.js';

export interface DamagedStore extends StoreLock {
  /** Empties the store and returns the directory that now holds its files. */
  setAside(): Promise<string>;
}

/**
 * LevelDB refuses to open while CURRENT names a missing manifest. With this order, a crash cannot
 * leave a subset of the files that passes for a database.
 */
const MOVE_ORDER = [/^MANIFEST-/, /\.(ldb|log)$|^LOG/, /^CURRENT$/];

/** @throws {RkvError} `IN_USE` if another process has the store open. */
export async function lockDamagedStore(dir: string): Promise<DamagedStore> {
  await mkdir(dir, { recursive: true, mode: 0o700 });
  const lock = await lockStore(dir, dir);
  if (lock === null) throw new RkvError('IN_USE', `${dir} is in use by another process`);
  return { release: () => lock.release(), setAside: () => setAside(dir) };
}

/** Uses a subdirectory, because `dir` holds the lock and may be a mount point. */
async function setAside(dir: string): Promise<string> {
  const names = await readdir(dir);
  const target = await mkdtemp(join(dir, 'damaged-'));
  for (const pattern of MOVE_ORDER) {
    for (const name of names) {
      if (pattern.test(name)) await rename(join(dir, name), join(target, name));
    }
    await syncDirectory(target);
    await syncDirectory(dir);
  }
  return target;
}

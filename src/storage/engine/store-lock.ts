/**
 * The lock of a store that is not opened. It is the kernel's: it is seen from other containers and,
 * over most network file systems, from other machines, and it ends with its process.
 */
import { existsSync } from 'node:fs';
import { mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Level } from 'level';
import { StoreOpenFailed, storeErrorCode } from './errors.js';

export interface StoreLock {
  release(): Promise<void>;
}

const isFull = (error: unknown): boolean => ['ENOSPC', 'EDQUOT'].includes(storeErrorCode(error));
const free: StoreLock = { release: () => Promise.resolve() };

/**
 * Keeps every other process from opening the store in `dir`, of which nothing is read or changed;
 * null: another process has it. Where no store is there is nothing to lock.
 */
export async function lockStore(dir: string): Promise<StoreLock | null> {
  const lock = resolve(dir, 'LOCK');
  if (!existsSync(lock)) return free;
  const standIn = await makeStandIn(lock);
  const remove = async (): Promise<void> => {
    if (standIn !== null) await rm(standIn, { recursive: true, force: true });
  };
  // Without a folder it is the store itself: LevelDB takes the lock before it writes.
  const db = new Level(standIn ?? dir);
  try {
    await db.open();
    return { release: () => db.close().finally(remove) };
  } catch (error) {
    await remove();
    if (storeErrorCode(error) === 'LEVEL_LOCKED') return null;
    if (isFull(error)) return free;
    throw new StoreOpenFailed(dir, error);
  }
}

/**
 * Node has no such locks, but LevelDB takes one: here for an empty store that shares the file.
 * Null: no folder can be made, as on a full disk, and who wants to make room must not fail for it.
 */
async function makeStandIn(lock: string): Promise<string | null> {
  let folder: string | null = null;
  try {
    folder = await mkdtemp(join(tmpdir(), 'rkv-lock-'));
    await symlink(lock, join(folder, 'LOCK'));
    return folder;
  } catch {
    if (folder !== null) await rm(folder, { recursive: true, force: true });
    return null;
  }
}

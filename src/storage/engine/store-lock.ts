/**
 * Locks a store without opening it. This is a kernel file lock: it is visible across containers and
 * most network file systems, and is released when the process exits.
 */
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, open, readdir, rename, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { syncDirectory } from '../../common/atomic-file.js';
import { RkvError } from '../../common/errors.js';
import { HAS_ADVISORY_LOCKS } from '../../common/platform.js';
import { isDiskFull } from '../wal/log.js';
import { isMarkedCompressed } from './compression-marker.js';
import { levelBinary } from './level-binary.js';
import { StoreOpenFailed, storeErrorCode } from './ordered-store.js';

export interface StoreLock {
  release(): Promise<void>;
}

const PROXY_PREFIX = 'rkv-lock-';
const NO_LOCK: StoreLock = { release: () => Promise.resolve() };

/**
 * Prevents other processes from opening the store in `dir`. Returns null if another process holds
 * the lock, and a no-op lock if there is no store.
 */
export async function lockStore(dir: string, scratchDir = tmpdir()): Promise<StoreLock | null> {
  const lock = resolve(dir, 'LOCK');
  if (!existsSync(lock)) return NO_LOCK;
  if (!HAS_ADVISORY_LOCKS) return openExclusively(dir, lock);
  const proxyDir = await createProxyDir(lock, scratchDir);
  const remove = async (): Promise<void> => {
    if (proxyDir !== null) await rm(proxyDir, { recursive: true, force: true });
  };
  // Fall back to opening the store itself. LevelDB takes the lock before it writes.
  const { Level, isPatched } = levelBinary();
  // The stock binary must not open a compressed store. With `errorIfExists`, it only tests the lock.
  const errorIfExists = proxyDir === null && !isPatched && isMarkedCompressed(dir);
  // Opening can start a compaction, which must not give a damaged block a new checksum.
  const options = { compression: false, verifyChecksums: true, errorIfExists };
  const db = new Level(proxyDir ?? dir, options);
  try {
    await db.open();
    return { release: () => db.close().finally(remove) };
  } catch (error) {
    await remove();
    if (storeErrorCode(error) === 'LEVEL_LOCKED') return null;
    if (errorIfExists || isDiskFull(storeErrorCode(error))) return NO_LOCK;
    throw new StoreOpenFailed(dir, error);
  }
}

/** libuv's flag for opening a file without sharing it. Node.js does not export it. */
const UV_FS_O_EXLOCK = 0x1000_0000;

/** Takes the lock as LevelDB does on Windows. Until it is released, the file cannot be deleted. */
async function openExclusively(dir: string, lock: string): Promise<StoreLock | null> {
  try {
    const file = await open(lock, UV_FS_O_EXLOCK);
    return { release: () => file.close() };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EBUSY') return null;
    throw new StoreOpenFailed(dir, error);
  }
}

/**
 * Node.js has no file locking API, so the lock is taken by an empty LevelDB whose LOCK file is a
 * symlink to the real one. Returns null if the directory cannot be created: a full disk must not
 * block the commands that free space.
 */
async function createProxyDir(lock: string, scratchDir: string): Promise<string | null> {
  let folder: string | null = null;
  try {
    folder = await mkdtemp(join(scratchDir, PROXY_PREFIX));
    await symlink(lock, join(folder, 'LOCK'));
    return folder;
  } catch {
    if (folder !== null) await rm(folder, { recursive: true, force: true });
    return null;
  }
}

// Moves the files of a damaged LevelDB database aside, so that an empty one can take its place.

export interface DamagedStore extends StoreLock {
  /** Empties the store and returns the directory that now holds its files. */
  setAside(): Promise<string>;
}

/**
 * LevelDB refuses to open while CURRENT names a missing manifest. With this order, a crash cannot
 * leave a subset of the files that passes for a database.
 */
const MOVE_ORDER = [/^MANIFEST-/, /\.(ldb|log)$|^LOG|^(COMPRESSED|NO_COMPACTION)$/, /^CURRENT$/];

/** @throws {RkvError} `IN_USE` if another process has the store open. */
export async function lockDamagedStore(dir: string): Promise<DamagedStore> {
  await mkdir(dir, { recursive: true, mode: 0o700 });
  const leftovers = (await readdir(dir)).filter((name) => name.startsWith(PROXY_PREFIX));
  const lock = await lockStore(dir, dir);
  if (lock === null) throw new RkvError('IN_USE', `${dir} is in use by another process`);
  // A node that exits while it holds the lock leaves its proxy behind.
  for (const name of leftovers) await rm(join(dir, name), { recursive: true, force: true });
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

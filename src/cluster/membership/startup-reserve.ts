/**
 * Lets a node start on a full disk. It must lock its directory before it can reclaim space, but the
 * lock file itself needs a block. A small reserve file is deleted to provide it, and is rewritten
 * before anything else can use the space. If that is not enough, the ballast file is deleted too.
 */
import { rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { BALLAST_NAME, nodeDiskSpaceFs } from '../../storage/wal/disk-space.js';
import { isDiskFull, systemErrorCode } from '../../storage/wal/errors.js';

/** Shares the ballast's prefix, so the data directory check accepts it. */
const RESERVE_FILE = `${BALLAST_NAME}.first`;
const RESERVE_BYTES = 256 * 1024;

/** Call after taking the lock. On a full disk, reserves as much as fits. */
export async function writeStartupReserve(dir: string): Promise<void> {
  const file = join(dir, RESERVE_FILE);
  if ((await nodeDiskSpaceFs.fileSize(file)) === RESERVE_BYTES) return;
  await nodeDiskSpaceFs.fill(file, RESERVE_BYTES).catch((error: unknown) => {
    if (!isDiskFull(systemErrorCode(error))) throw error;
  });
}

/** Runs `start`. If the disk is full, retries after deleting the reserve, and then the ballast. */
export async function retryWithReserve<T>(
  dir: string,
  isUnlocked: () => Promise<boolean>,
  start: () => Promise<T>,
): Promise<T> {
  for (const name of [RESERVE_FILE, BALLAST_NAME]) {
    try {
      return await start();
    } catch (error) {
      if (!isDiskFull(systemErrorCode(error))) throw error;
      const existing = await stat(join(dir, name)).catch(() => null);
      if (existing !== null && (await isUnlocked())) await rm(join(dir, name), { force: true });
    }
  }
  return start();
}

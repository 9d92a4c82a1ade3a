/**
 * Crash-safe file replacement: write a temporary file, sync it, rename it, and sync the directory.
 * Readers see either the old contents or the new.
 */
import { open, rename } from 'node:fs/promises';
import { dirname } from 'node:path';
import { syncFile } from './file-handle.js';
import { CAN_SYNC_DIRECTORIES, retryWhileBusy } from './platform.js';

/** Atomically and durably replaces the file at `path` with `contents`, using mode 0600. */
export async function replaceFile(path: string, contents: string | Uint8Array): Promise<void> {
  const tempPath = `${path}.tmp`;
  const file = await open(tempPath, 'w', 0o600);
  try {
    await file.writeFile(contents);
    await syncFile(file);
  } finally {
    await file.close();
  }
  await retryWhileBusy(() => rename(tempPath, path));
  await syncDirectory(dirname(path));
}

/** Makes file creations, renames and deletions in a directory durable. */
export async function syncDirectory(path: string): Promise<void> {
  if (CAN_SYNC_DIRECTORIES) return openAndSync(path, 'r');
  // Windows syncs a directory only with write access, and not on every file system.
  await openAndSync(path, 'r+').catch((error) => {
    if (['ENOENT', 'EIO', 'ENOSPC'].includes(error.code)) throw error;
  });
}

async function openAndSync(path: string, flags: string): Promise<void> {
  const handle = await open(path, flags);
  try {
    await syncFile(handle);
  } finally {
    await handle.close();
  }
}

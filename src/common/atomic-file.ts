/**
 * Crash-safe file replacement: write a temporary file, sync it, rename it, and sync the directory.
 * Readers see either the old contents or the new.
 */
import { open, rename } from 'node:fs/promises';
import { dirname } from 'node:path';
import { syncFile } from './file-handle.js';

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
  await rename(tempPath, path);
  await syncDirectory(dirname(path));
}

/** Makes file creations, renames and deletions in a directory durable. */
export async function syncDirectory(path: string): Promise<void> {
  const handle = await open(path, 'r');
  try {
    await syncFile(handle);
  } finally {
    await handle.close();
  }
}

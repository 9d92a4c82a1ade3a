/** Writes backups and exports, so that an interrupted run leaves no file that looks complete. */
import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { type FileHandle, link, lstat, open, rename, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { getSystemErrorMap } from 'node:util';
import { syncDirectory } from '../common/atomic-file.js';
import { RkvError } from '../common/errors.js';
import { syncFile } from '../common/file-handle.js';
import { retryWhileBusy } from '../common/platform.js';

/** Converts a system error to a user-facing one, and returns any other unchanged. */
export function fileError(action: 'read' | 'write', path: string, thrown: unknown): unknown {
  const { code = '', errno } = thrown as NodeJS.ErrnoException;
  if (errno === undefined) return thrown;
  const message = `cannot ${action} ${path}: ${getSystemErrorMap().get(errno)?.[1] ?? code}`;
  if (['ENOSPC', 'EDQUOT', 'EFBIG'].includes(code)) return new RkvError('FULL', message);
  return new RkvError(code === 'EIO' ? 'STORAGE_FAILED' : 'USAGE', message);
}

async function checkTarget(path: string, overwrite: boolean): Promise<void> {
  const existing = await lstat(path).catch(() => null);
  if (existing === null) return;
  // Follows a link, such as the /dev/fd/63 of a shell's process substitution.
  if ((await stat(path).catch(() => null))?.isFIFO())
    throw new RkvError('USAGE', `${path} is a pipe, but the output must be a regular file`, {
      hint: "'rkv backup create' and 'rkv export' write to a pipe if you pass - and redirect stdout",
    });
  if (!existing.isFile()) throw new RkvError('USAGE', `${path} is not a regular file`);
  if (!overwrite)
    throw new RkvError('CONFLICT', `${path} already exists`, { hint: '--force replaces it' });
}

async function publish(partialPath: string, path: string, overwrite: boolean): Promise<void> {
  try {
    // Unlike a rename, a link cannot replace a file that another process has just created.
    if (!overwrite) return await link(partialPath, path);
  } catch {
    // The file exists, or the file system has no hard links, like FAT and many FUSE mounts.
  }
  await checkTarget(path, overwrite);
  await retryWhileBusy(() => rename(partialPath, path));
}

/** Whether `name` is that of a file which `createOutputFile` has not finished. */
export const isPartialFile = (name: string): boolean => /\.[0-9a-f]{8}\.partial$/.test(name);

/**
 * Creates a file with mode 0600, which appears at `path` only when it is complete and durable.
 *
 * @throws {RkvError} `CONFLICT` if it exists; `USAGE`, `FULL` or `STORAGE_FAILED` if writing fails.
 */
export async function createOutputFile<T>(
  path: string,
  overwrite: boolean,
  fill: (file: FileHandle) => Promise<T>,
): Promise<T> {
  await checkTarget(path, overwrite);
  const partialPath = `${path}.${randomBytes(4).toString('hex')}.partial`;
  const file = await open(partialPath, 'wx', 0o600).catch((thrown: unknown) => {
    throw fileError('write', path, thrown);
  });
  const removePartial = (): void => rmSync(partialPath, { force: true });
  process.once('exit', removePartial);
  try {
    const result = await fill(file);
    await syncFile(file);
    await publish(partialPath, path, overwrite);
    removePartial();
    await syncDirectory(dirname(path));
    return result;
  } catch (thrown) {
    throw fileError('write', path, thrown);
  } finally {
    process.off('exit', removePartial);
    removePartial();
    await file.close();
  }
}

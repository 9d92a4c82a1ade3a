import { readdirSync } from 'node:fs';
import { join } from 'node:path';

/** What file systems, file managers and version control leave in an otherwise empty directory. */
const PLACEHOLDER =
  /^(lost\+found|\.(gitkeep|gitignore|keep|placeholder|empty|DS_Store|snapshots?|zfs|Trash.*))$/;

/** Filters placeholders, which do not count as data, out of a directory listing. */
export const withoutPlaceholders = (names: readonly string[]): string[] =>
  names.filter((name) => !PLACEHOLDER.test(name));

/** Subdirectories of the data directory that hold a node's data. */
export const DATA_FOLDERS = ['wal', 'db', 'incoming'];

/**
 * Returns the first data subdirectory that is non-empty or unreadable, or null if `dataDir` is
 * fresh. Shared by the node and its supervisor so that they agree.
 */
export function findData(dataDir: string): string | null {
  const isNonEmpty = (folder: string): boolean => {
    try {
      return withoutPlaceholders(readdirSync(join(dataDir, folder))).length > 0;
    } catch (error) {
      return !['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '');
    }
  };
  return DATA_FOLDERS.find(isNonEmpty) ?? null;
}

/**
 * Whether the error or a cause of it is EIO, or EROFS, as from a file system that has turned
 * read-only after such an error. Both can end without any change to the files.
 */
export function isDiskError(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const { code } = error as NodeJS.ErrnoException;
  return code === 'EIO' || code === 'EROFS' || isDiskError(error.cause);
}

import { readdirSync } from 'node:fs';
import { join } from 'node:path';

/** Created by mkfs in the root of a new volume, so it does not count as data. */
const LOST_AND_FOUND = 'lost+found';

/** Filters file system artifacts out of a directory listing. */
export const withoutSystemEntries = (names: readonly string[]): string[] =>
  names.filter((name) => name !== LOST_AND_FOUND);

/** Subdirectories of the data directory that hold a node's data. */
export const DATA_FOLDERS = ['wal', 'db', 'incoming'];

/**
 * Returns the first data subdirectory that is non-empty or unreadable, or null if `dataDir` is
 * fresh. Shared by the node and its supervisor so that they agree.
 */
export function findData(dataDir: string): string | null {
  const isNonEmpty = (folder: string): boolean => {
    try {
      return withoutSystemEntries(readdirSync(join(dataDir, folder))).length > 0;
    } catch (error) {
      return !['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '');
    }
  };
  return DATA_FOLDERS.find(isNonEmpty) ?? null;
}

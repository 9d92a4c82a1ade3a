import { readdirSync } from 'node:fs';
import { join } from 'node:path';

/** Made by the system in the root of a new volume: whoever holds no more is empty. */
const LOST_AND_FOUND = 'lost+found';

/** Names of a directory that may be a volume of its own, but for what the system put there. */
export const putThere = (names: readonly string[]): string[] =>
  names.filter((name) => name !== LOST_AND_FOUND);

/** Where a node keeps its data, below its data directory. */
export const DATA_FOLDERS = ['wal', 'db', 'incoming'];

/**
 * The first of these folders with anything in it, or that cannot be read; null: the directory may
 * be taken for new. Whoever supervises a node must judge this as the node itself does.
 */
export function findData(dataDir: string): string | null {
  const holdsAny = (folder: string): boolean => {
    try {
      return putThere(readdirSync(join(dataDir, folder))).length > 0;
    } catch (error) {
      return !['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '');
    }
  };
  return DATA_FOLDERS.find(holdsAny) ?? null;
}

/** Helpers shared by the `wal` commands. */
import { readdir } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { RkvError } from '../common/errors.js';
import { lockHolder } from '../common/lockfile.js';
import { containsWal } from '../tools/wal-verify.js';

const namesIn = (dir: string): Promise<string[]> =>
  readdir(dir).catch((error: NodeJS.ErrnoException) => {
    throw new RkvError('USAGE', `cannot read the directory ${dir}: ${error.code}`);
  });

/**
 * Resolves a data directory or WAL directory to the WAL directory.
 *
 * @throws {RkvError} `USAGE` if there is no WAL, `IN_USE` if the node is running.
 */
export async function mustWalDir(word: string): Promise<string> {
  const dir = resolve(word);
  const names = await namesIn(dir);
  const inside = names.includes('wal');
  const wal = inside ? join(dir, 'wal') : dir;
  const files = inside ? await namesIn(wal) : names;
  if (!containsWal(files)) {
    throw new RkvError('USAGE', `no WAL found in ${word}`, {
      hint: "a node's data directory or its wal subdirectory",
    });
  }
  const holder = await lockHolder(join(inside ? dir : dirname(dir), 'LOCK'));
  if (holder === null) return wal;
  throw new RkvError(
    'IN_USE',
    `${word} is in use by a node running as process ${holder.pid}; stop the node first`,
  );
}

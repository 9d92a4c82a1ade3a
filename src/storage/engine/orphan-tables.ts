/**
 * A compaction that fills the disk leaves SSTables that are not in the manifest. LevelDB deletes
 * them on open, but only after writing new files, which fails because the disk is still full.
 */
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { liveTables } from './manifest.js';

const TABLE_FILE_NAME = /^(\d+)\.ldb$/;

/**
 * Deletes orphan SSTables and returns their number. Call only right after holding the database
 * lock. It is synchronous to minimize the window in which another process could open the database.
 */
export function deleteOrphanTables(dir: string): number {
  const currentPath = join(dir, 'CURRENT');
  if (!existsSync(currentPath)) return 0;
  const current = readFileSync(currentPath, 'latin1');
  const live = liveTables(readFileSync(join(dir, current.trim())));
  if (live === null) return 0;
  const names = readdirSync(dir);
  const tables = new Map(
    names.flatMap((name) => {
      const number = TABLE_FILE_NAME.exec(name)?.[1];
      return number === undefined ? [] : [[Number(number), name] as const];
    }),
  );
  // Do not trust a manifest that lists a missing table.
  if ([...live].some((number) => !tables.has(number))) return 0;
  const orphans = [...tables].filter(([number]) => !live.has(number));
  for (const [, name] of orphans) {
    // Stop if another process has opened the database, which switches to a new manifest.
    if (readFileSync(currentPath, 'latin1') !== current) return 0;
    rmSync(join(dir, name));
  }
  return orphans.length;
}

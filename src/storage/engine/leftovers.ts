/**
 * Tables that no database lists: what a merge had written when the disk was full. LevelDB deletes
 * them when it opens, but first it wants to write, and has no room because of them.
 */
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { liveTables } from './manifest.js';

const TABLE = /^(\d+)\.ldb$/;

/**
 * Deletes them; returns how many. Only for who has just had the database's lock: in one turn, so
 * that hardly anybody else can have opened it meanwhile.
 */
export function deleteLeftovers(dir: string): number {
  const named = join(dir, 'CURRENT');
  if (!existsSync(named)) return 0;
  const current = readFileSync(named, 'latin1');
  const live = liveTables(readFileSync(join(dir, current.trim())));
  if (live === null) return 0;
  const names = readdirSync(dir);
  const tables = new Map(
    names.flatMap((name) => {
      const number = TABLE.exec(name)?.[1];
      return number === undefined ? [] : [[Number(number), name] as const];
    }),
  );
  // One that is listed and not there: this list is not to be believed.
  if ([...live].some((number) => !tables.has(number))) return 0;
  const leftovers = [...tables].filter(([number]) => !live.has(number));
  for (const [, name] of leftovers) {
    // Whoever opens the database gives it a new list before anything else is written.
    if (readFileSync(named, 'latin1') !== current) return 0;
    rmSync(join(dir, name));
  }
  return leftovers.length;
}

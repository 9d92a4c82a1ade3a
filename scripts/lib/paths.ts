import { existsSync, readdirSync, statSync } from 'node:fs';
import { join, relative, resolve, sep } from 'node:path';

/** Absolute path of the repository. */
export const ROOT = resolve(import.meta.dirname, '../..');

/** A path as Git writes it: relative to the repository, with forward slashes. */
export const repositoryPath = (path: string): string => relative(ROOT, path).replaceAll(sep, '/');

/** Lists the files at or below `path`, sorted. Returns an empty list if `path` does not exist. */
export function listFiles(path: string): string[] {
  if (!existsSync(path)) return [];
  if (statSync(path).isFile()) return [path];
  return readdirSync(path, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort();
}

import { statSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { ROOT } from './paths.js';

/**
 * Installs the dependencies of a directory that has its own package.json, unless they are current.
 *
 * @param path - Relative to the repository root.
 * @returns The absolute path.
 */
export async function installSubproject(path: string): Promise<string> {
  const cwd = join(ROOT, path);
  const modifiedAt = (file: string) =>
    statSync(join(cwd, file), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  if (modifiedAt('node_modules/.package-lock.json') < modifiedAt('package-lock.json')) {
    await execa({ cwd })`npm ci --ignore-scripts --prefer-offline --no-audit --no-fund`;
  }
  return cwd;
}
